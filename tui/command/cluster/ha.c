/* ha freeze and ha preview, whose results are not plain lists. */
#include "backend/base/error.h"
#include "backend/wire/params/replica.h"
#include "backend/wire/params/results.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/steps.h"

gboolean command_ha_freeze(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) freeze = command_call_method(cmd, NULL, error);
    return freeze && command_print_prose_or_data(
                         cmd, json_incref(freeze),
                         "%s\nNo guest fails over until then. 'gantry ha thaw' ends it "
                         "sooner.",
                         ha_freeze_result(freeze).text);
}

gboolean command_ha_preview(const CommandContext *cmd, GError **error)
{
    static const CommandColumn guest_columns[] = {{"id", "ID"},        {"name", "NAME"},
                                                  {"outcome", "WHAT"}, {"node", "ON"},
                                                  {"reason", "WHY"},   {NULL}};

    g_autoptr(json_t) answer = command_call_method(cmd, NULL, error);
    if (!answer)
        return FALSE;

    const HaPreviewResult preview = ha_preview_result(answer);
    if (!preview.guests)
        return command_print_result(cmd, preview.nodes);
    if (!command_is_human_output(cmd))
        return command_print_result(cmd, answer);

    const NodeLossItem node = node_loss_item(json_array_get(preview.nodes, 0));
    const char *verdict = "is only partly tolerated";
    if (g_str_equal(node.borne, "no"))
        verdict = "cannot be tolerated";
    else if (g_str_equal(node.borne, "yes"))
        verdict = "can be tolerated";

    if (json_array_size(preview.guests) > 0)
        command_print_table(cmd, guest_columns, preview.guests);
    return command_print_line(cmd, "The loss of %s %s: %s", WIRE_OR(node, node, "?"), verdict,
                              node.reason);
}

/* Without --node, tests the first replica that is complete. */
gboolean command_replica_test(const CommandContext *cmd, GError **error)
{
    const ReplicaTestParams params = replica_test_params(cmd->params);
    const char *guest = WIRE_OR(params, guest, "");
    if (node_arguments(cmd->params).node)
        return command_run_method(cmd, error);

    g_autoptr(json_t) list = command_call_node(cmd, 0, "replica.list", json_object(), error);
    if (!list)
        return FALSE;

    WIRE_EACH (replica_item, row, replica_list_result(list).replicas) {
        wire_set_nonempty_string(row.json, "id", row.guest);
        if (!command_id_or_name_matches(row.json, guest) || !row.given.age)
            continue;

        if (!client_select_node(cmd->client, WIRE_OR(row, node, ""), error))
            return FALSE;
        return command_run_method(cmd, error);
    }
    return wire_fail(error, WIRE_ERROR_NOT_FOUND,
                     "there is no complete replica of %s: see 'gantry replica ls'", guest);
}
