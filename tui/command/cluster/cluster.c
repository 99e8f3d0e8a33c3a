/* cluster status: one node's view of the cluster, in human-readable form. */
#include "tui/command/act.h"
#include "tui/command/output.h"
#include "tui/model/cluster_words.h"
#include "tui/screen/text.h"

#include <string.h>

static const CommandColumn node_columns[] = {{"name", "NODE"},
                                             {"id", "ID"},
                                             {"state", "STATE"},
                                             {"votes", "VOTES"},
                                             {"config_version", "CONFIG"},
                                             {"store", "STORE"},
                                             {"clock", "CLOCK"},
                                             {"addresses", "ADDRESSES"},
                                             {NULL}};

static const CommandColumn link_columns[] = {
    {"node", "LINK TO"},      {"link", "NO"},       {"address", "ADDRESS"}, {"state", "STATE"},
    {"latency_ms", "MS"},     {"lost", "LOST"},     {"mtu", "MTU"},         {"sent", "SENT"},
    {"received", "RECEIVED"}, {"retries", "AGAIN"}, {"errors", "ERRORS"},   {NULL}};

static void append_head(GString *text, const json_t *status)
{
    const char *state = wire_get_string(status, "state", "?");
    const char *cluster = wire_get_string(status, "cluster", "?");
    const char *node = wire_get_string(status, "node", "?");
    if (g_str_equal(state, "none")) {
        g_string_append_printf(
            text, "%s is in no cluster. Make one with: gantry cluster create NAME\n", node);
        return;
    }
    g_string_append_printf(text, "cluster %s as %s sees it: ", cluster, node);
    if (!g_str_equal(state, "up")) {
        g_string_append(text, "not known");
        if (json_object_get(status, "nodes"))
            g_string_append_printf(text, ", the status below is %.0f s old",
                                   wire_get_number(status, "age", 0));
        g_string_append_c(text, '\n');
        return;
    }
    g_string_append_printf(text, "%s %d/%zu",
                           wire_get_boolean(status, "quorate", FALSE) ? "quorate"
                                                                      : "NOT QUORATE",
                           (int)wire_get_integer(status, "members", 0),
                           json_array_size(json_object_get(status, "nodes")));
    g_string_append_printf(text, ", %d of %d votes (%d needed), config version %d, ring %s\n",
                           (int)wire_get_integer(status, "votes", 0),
                           (int)wire_get_integer(status, "expected", 0),
                           (int)wire_get_integer(status, "quorum", 0),
                           (int)wire_get_integer(status, "config_version", 0),
                           wire_get_string(status, "ring", "?"));
}

static void append_ring(GString *text, const json_t *ring)
{
    if (!json_is_object(ring))
        return;
    g_string_append_printf(
        text,
        "ring: the token times out after %d ms; since corosync started, %d tokens were lost, "
        "%d messages were retransmitted, and the ring re-formed %d times\n",
        (int)wire_get_integer(ring, "token_timeout_ms", 0),
        (int)wire_get_integer(ring, "lost_tokens", 0),
        (int)wire_get_integer(ring, "retransmitted", 0),
        (int)wire_get_integer(ring, "gathers", 0));
}

/* Formats how far a node's clock is ahead of the queried node's, and the uncertainty: "+3 ms,
 * to 12". */
static json_t *format_clock_offset(const json_t *node)
{
    if (!json_is_real(json_object_get(node, "clock_ms")))
        return json_null();
    return json_sprintf("%+.0f ms, to %.0f", wire_get_number(node, "clock_ms", 0),
                        wire_get_number(node, "clock_uncertainty_ms", 0));
}

/* Formats the revision of a node's store, and its state if it is not working. */
static json_t *format_store_state(const json_t *store)
{
    if (!json_is_object(store))
        return json_null();
    const char *state = wire_get_string(store, "state", "?");
    gint64 revision = wire_get_integer(store, "revision", 0);
    return g_str_equal(state, "working")
               ? json_integer(revision)
               : json_sprintf("%" G_GINT64_FORMAT " %s", revision, state);
}

/* Builds the rows of the node table, with each node's state as a word. */
static json_t *node_rows(const json_t *nodes)
{
    double now = (double)g_get_real_time() / G_USEC_PER_SEC;
    json_t *rows = json_array();
    JSON_EACH (node, nodes) {
        json_t *row = json_copy(node);
        g_autofree char *words = member_words(node, now);
        json_object_set_new(row, "state", wire_string(words));
        json_object_set_new(row, "clock", format_clock_offset(node));
        json_object_set_new(row, "store", format_store_state(json_object_get(node, "store")));
        json_array_append_new(rows, row);
    }
    return rows;
}

static void append_table(GString *text, const CommandColumn *columns, const json_t *rows)
{
    if (json_array_size(rows) == 0)
        return;
    g_autofree char *table = output_table(columns, rows);
    g_string_append_printf(text, "\n%s", table);
}

/* Sets exit status 1 if there is an error, so that a script need not parse the output. */
static gboolean print_status(const Act *act, const json_t *status)
{
    const json_t *problems = json_object_get(status, "problems");
    JSON_EACH (problem, problems)
        if (g_str_equal(wire_get_string(problem, "severity", ""), "error"))
            *act->status = 1;
    if (!act_is_table(act))
        return act_print(act, status);
    g_autoptr(GString) text = g_string_new(NULL);
    g_autoptr(json_t) nodes = node_rows(json_object_get(status, "nodes"));
    append_head(text, status);
    const char *description =
        wire_get_string(json_object_get(status, "settings"), "description", "");
    if (*description)
        g_string_append_printf(text, "%s\n", description);
    g_autofree char *device = qdevice_words(json_object_get(status, "device"));
    if (device)
        g_string_append_printf(text, "quorum device %s\n", device);
    append_ring(text, json_object_get(status, "ring_statistics"));
    append_table(text, node_columns, nodes);
    append_table(text, link_columns, json_object_get(status, "links"));
    g_string_append(text, json_array_size(problems) ? "\n" : "");
    JSON_EACH (problem, problems)
        g_string_append_printf(text, "%s: %s\n", wire_get_string(problem, "severity", "error"),
                               wire_get_string(problem, "text", ""));
    g_autofree char *clean = text_clean(text->str);
    return act_write(act, clean);
}

gboolean act_cluster_status(const Act *act, GError **error)
{
    g_autoptr(json_t) status = act_call_method(act, NULL, error);
    return status && print_status(act, status);
}
