/* cluster status: one node's view of the cluster, in human-readable form. */
#include "backend/wire/params/cluster.h"
#include "backend/wire/params/results.h"
#include "tui/command/context.h"
#include "tui/command/output.h"
#include "tui/model/cluster_text.h"
#include "tui/screen/text.h"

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

static void append_cluster_status_heading(GString *text, ClusterStatusResult status)
{
    const char *state = WIRE_OR(status, state, "?");
    const char *cluster = WIRE_OR(status, cluster, "?");
    const char *node = WIRE_OR(status, node, "?");

    if (g_str_equal(state, "none")) {
        g_string_append_printf(
            text, "%s is in no cluster. Make one with: gantry cluster create NAME\n", node);
        return;
    }

    g_string_append_printf(text, "cluster %s as %s sees it: ", cluster, node);
    if (!g_str_equal(state, "up")) {
        g_string_append(text, "not known");
        if (status.nodes)
            g_string_append_printf(text, ", the status below is %.0f s old", status.age);
        g_string_append_c(text, '\n');
        return;
    }

    g_string_append_printf(text, "%s %d/%zu", status.quorate ? "quorate" : "NOT QUORATE",
                           (int)status.members, json_array_size(status.nodes));
    g_string_append_printf(text, ", %d of %d votes (%d needed), config version %d, ring %s\n",
                           (int)status.votes, (int)status.expected, (int)status.quorum,
                           (int)status.config_version, WIRE_OR(status, ring, "?"));
}

static void append_corosync_ring_stats(GString *text, RingStatistics ring)
{
    if (!json_is_object(ring.json))
        return;
    g_string_append_printf(
        text,
        "ring: the token times out after %d ms; since corosync started, %d tokens were lost, "
        "%d messages were retransmitted, and the ring re-formed %d times\n",
        (int)ring.token_timeout_ms, (int)ring.lost_tokens, (int)ring.retransmitted,
        (int)ring.gathers);
}

/* Formats how far a node's clock is ahead of the queried node's, and the uncertainty: "+3 ms,
 * to 12" means 3 ms ahead, accurate to 12 ms. */
static json_t *format_clock_offset(MemberItem node)
{
    if (!node.given.clock_ms)
        return json_null();
    return json_sprintf("%+.0f ms, to %.0f", node.clock_ms, node.clock_uncertainty_ms);
}

/* Formats the revision of a node's store, and its state if it is not working. */
static json_t *format_store_state(StoreReport store)
{
    if (!json_is_object(store.json))
        return json_null();
    const char *state = WIRE_OR(store, state, "?");
    return g_str_equal(state, "working")
               ? json_integer(store.revision)
               : json_sprintf("%" G_GINT64_FORMAT " %s", store.revision, state);
}

/* Builds the rows of the node table, with each node's state as a word. */
static json_t *build_node_rows(const json_t *nodes)
{
    double now = (double)g_get_real_time() / G_USEC_PER_SEC;
    json_t *rows = json_array();
    WIRE_EACH (member_item, node, nodes) {
        json_t *row = json_copy(node.json);
        g_autofree char *words = member_format_membership_state(node.json, now);
        wire_set_string(row, "state", words);
        json_object_set_new(row, "clock", format_clock_offset(node));
        json_object_set_new(row, "store", format_store_state(store_report(node.store)));
        json_array_append_new(rows, row);
    }
    return rows;
}

static void append_text_table(GString *text, const CommandColumn *columns, const json_t *rows)
{
    if (json_array_size(rows) == 0)
        return;
    g_autofree char *table = output_format_table(columns, rows);
    g_string_append_printf(text, "\n%s", table);
}

/* Sets exit status 1 if there is an error, so that a script need not parse the output. */
gboolean command_cluster_status(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) reply = command_call_method(cmd, NULL, error);
    if (!reply)
        return FALSE;

    const ClusterStatusResult status = cluster_status_result(reply);
    const json_t *problems = status.problems;
    WIRE_EACH (cluster_problem_item, problem, problems)
        if (g_str_equal(problem.severity, "error"))
            *cmd->status = 1;
    if (!command_is_human_output(cmd))
        return command_print_result(cmd, status.json);

    g_autoptr(GString) text = g_string_new(NULL);
    g_autoptr(json_t) nodes = build_node_rows(status.nodes);
    append_cluster_status_heading(text, status);
    const char *description = cluster_settings_set_params(status.settings).description;
    if (description && *description)
        g_string_append_printf(text, "%s\n", description);
    g_autofree char *device = qdevice_describe(status.device);
    if (device)
        g_string_append_printf(text, "quorum device %s\n", device);
    append_corosync_ring_stats(text, ring_statistics(status.ring_statistics));

    append_text_table(text, node_columns, nodes);
    append_text_table(text, link_columns, status.links);
    g_string_append(text, json_array_size(problems) ? "\n" : "");
    WIRE_EACH (cluster_problem_item, problem, problems)
        g_string_append_printf(text, "%s: %s\n", WIRE_OR(problem, severity, "error"),
                               problem.text);

    g_autofree char *clean = text_sanitize(text->str);
    return command_print_text(cmd, clean);
}
