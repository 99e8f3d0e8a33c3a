/* history-probe NODE TIME - the node's load in the hour before TIME (seconds since 1970), a
 * point a line, from the history file on standard input. An agent would answer for today only.
 */
#include "backend/node/history.h"

#include <math.h>
#include <stdio.h>

int main(int argc, char **argv)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(History) history = NULL;
    g_autofree char *file = NULL;
    gsize size;
    HistoryResult result;
    if (argc != 3)
        return 2;

    HistoryTime then = history_time_now();
    then.wall = g_ascii_strtoll(argv[2], NULL, 10) * 1000;
    if (g_file_get_contents("/dev/stdin", &file, &size, &error))
        history = history_deserialize_metrics((const guint8 *)file, size, then, "another boot",
                                              &error);
    if (!history ||
        !history_query_metrics(history, argv[1], HISTORY_HOUR, 0, then, &result, &error)) {
        fprintf(stderr, "%s\n", error->message);
        return 1;
    }

    for (size_t i = 0; i < result.points; i++)
        if (!isnan(result.values[HISTORY_NODE_LOAD * result.points + i]))
            printf("%.2f\n", result.values[HISTORY_NODE_LOAD * result.points + i]);
    history_result_clear(&result);
    return 0;
}
