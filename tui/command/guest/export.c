/* export: writes a VM as an OVA, on the node or, through a relay, on this machine. */
#include "backend/wire/params/export.h"
#include "backend/wire/task.h"
#include "tui/command/atomic_file.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/guest/import_plan.h"
#include "tui/command/guest/relay.h"

#include <unistd.h>

/* Runs the export into the local file `part`. Returns the finished task. */
static json_t *export_guest_to_local_file(const CommandContext *cmd, Connection *connection,
                                          const char *part, GError **error)
{
    ExportGuestParams params = export_guest_params(cmd->params);
    g_autoptr(Relayed) relayed =
        file_relay_serve_local_file(cmd, connection, part, TRUE, error);
    if (!relayed)
        return NULL;

    params.relay = file_relay_get_id(relayed);
    g_autoptr(json_t) reply = command_send_rpc(cmd, connection, cmd->method->name,
                                               export_guest_params_json(&params), error);
    const TaskReply begun = task_reply(reply);
    if (!begun.given.task)
        return NULL;

    const char *task = begun.task;
    g_autoptr(json_t) ended = NULL;
    g_autoptr(GError) failure = NULL;
    if (command_follow_task(cmd, connection, task, &ended, &failure))
        return g_steal_pointer(&ended);

    if (!ended)
        json_decref(command_send_rpc(cmd, connection, "task.cancel",
                                     command_build_task_id_params(task), NULL));
    if (ended || wire_error_code(failure) != WIRE_ERROR_CANCELLED)
        return wire_pass_null(error, &failure);
    return wire_fail_null(error, WIRE_ERROR_CANCELLED,
                          "the export is cancelled, since this command was interrupted and the "
                          "node cannot write the file without it");
}

static json_t *save_exported_guest_atomically(const CommandContext *cmd, Connection *connection,
                                              const char *path, GError **error)
{
    g_auto(AtomicFile) file = {0};
    if (!atomic_file_create(&file, path, "file", error))
        return NULL;
    g_autoptr(json_t) ended = export_guest_to_local_file(cmd, connection, file.part, error);
    return ended && atomic_file_sync_and_rename(&file, error) ? g_steal_pointer(&ended) : NULL;
}

static json_t *export_guest_to_node_file(const CommandContext *cmd, Connection *connection,
                                         const char *file, GError **error)
{
    ExportGuestParams params = export_guest_params(cmd->params);
    params.file = file;
    g_autoptr(json_t) reply = command_send_rpc(cmd, connection, cmd->method->name,
                                               export_guest_params_json(&params), error);
    return command_await_task_from_reply(cmd, connection, reply, error);
}

gboolean command_export(const CommandContext *cmd, GError **error)
{
    const char *file = export_guest_params(cmd->params).file;
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;
    if (!g_regex_match_simple("\\.ova$", file, G_REGEX_CASELESS, 0))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "file",
            "an export is an OVA, so its name must end in .ova, and %s does not", file);

    const Target *target = connection_target(connection);
    g_autofree char *path = import_make_path_absolute(file);
    const gboolean on_node =
        export_arguments(cmd->params).on_node || g_regex_match_simple("^[\\w.-]+:", file, 0, 0);

    g_autoptr(json_t) ended = NULL;
    if (on_node || (target->path && !target->relay && geteuid() == 0))
        ended = export_guest_to_node_file(cmd, connection, on_node ? file : path, error);
    else
        ended =
            save_exported_guest_atomically(cmd, connection, *file == '~' ? path : file, error);
    return ended && (command_is_human_output(cmd) || command_print_result(cmd, ended));
}
