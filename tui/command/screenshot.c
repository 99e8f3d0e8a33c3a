/* guest screenshot: what a VM's screen shows, in a file. */
#include "backend/wire/error.h"
#include "backend/wire/io.h"
#include "backend/wire/message.h"
#include "tui/command/act.h"
#include "tui/command/own.h"

#include <errno.h>
#include <fcntl.h>

#include <sys/socket.h>
#include <unistd.h>

enum { PIECE = 65536 };

typedef struct {
    int stream, file;
    int failure; /* an errno, or 0 */
    gint ended;
} Copy;

static gpointer run_copy(gpointer data)
{
    Copy *copy = data;
    char piece[PIECE];
    ssize_t length;
    do
        length = io_read_up_to(copy->stream, piece, sizeof piece);
    while (length > 0 && io_write_all(copy->file, piece, (size_t)length));
    copy->failure = length ? errno : 0;
    g_atomic_int_set(&copy->ended, 1);
    g_main_context_wakeup(NULL);
    return NULL;
}

/* The session needs the main loop meanwhile. */
static gboolean save(const Act *act, int stream, int file, GError **error)
{
    Copy copy = {stream, file, 0, 0};

    GThread *thread = g_thread_new("screenshot", run_copy, &copy);
    gboolean good = TRUE;
    while (good && !g_atomic_int_get(&copy.ended))
        good = client_iterate(act->client, error);
    (void)shutdown(stream, SHUT_RDWR);
    g_thread_join(thread);
    (void)close(stream);
    if (good && copy.failure)
        wire_error_set(error, WIRE_ERROR_FAILED, "the picture can't be written: %s",
                       g_strerror(copy.failure));
    return good && !copy.failure;
}

gboolean act_screenshot(const Act *act, GError **error)
{
    const char *path = screenshot_arguments(act->params).file;
    Connection *connection;
    g_autoptr(json_t) answer = act_call_method(act, &connection, error);
    int stream = act_open_stream(connection, answer, error);
    if (stream < 0)
        return FALSE;
    int file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (file < 0) {
        wire_error_set(error, WIRE_ERROR_FAILED, "%s can't be made: %s", path,
                       g_strerror(errno));
        (void)close(stream);
        return FALSE;
    }
    gboolean good = save(act, stream, file, error);
    (void)close(file);
    g_autoptr(json_t) ended = good ? act_end_stream(act, connection, answer, error) : NULL;
    if (!ended)
        (void)unlink(path);
    return ended != NULL;
}
