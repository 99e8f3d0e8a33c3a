#include "tui/command/backup/location.h"

#include "backend/wire/action/action.h"
#include "backend/wire/params/action.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task.h"
#include "tui/command/action/print_plan.h"
#include "tui/command/extra_parameters.h"

typedef enum { BACKUP_UNKNOWN, BACKUP_ABSENT, BACKUP_PRESENT } Presence;

static Presence look_for_backup(const CommandContext *cmd, guint node)
{
    const BackupFilesParams params = backup_files_params(cmd->params);
    const BackupListParams query = {.storage = params.storage};
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) answer =
        command_call_node(cmd, node, "backup.list", backup_list_params_json(&query), &failure);
    if (!answer)
        return wire_error_code(failure) == WIRE_ERROR_NOT_FOUND ? BACKUP_ABSENT
                                                                : BACKUP_UNKNOWN;

    const BackupListResult list = backup_list_result(answer);
    if (wire_array_find(list.backups, "id", params.backup))
        return BACKUP_PRESENT;
    return json_object_size(list.silent) > 0 ? BACKUP_UNKNOWN : BACKUP_ABSENT;
}

/* Returns the node that has the backup; NULL if none has, or the one that was asked may. */
static Connection *find_other_node_with_backup(const CommandContext *cmd)
{
    if (look_for_backup(cmd, 0) != BACKUP_ABSENT)
        return NULL;
    if (!client_connect_other_nodes(cmd->client, NULL))
        return NULL;

    for (guint i = 1; i < client_node_count(cmd->client); i++)
        if (look_for_backup(cmd, i) == BACKUP_PRESENT)
            return client_node_at(cmd->client, i)->connection;
    return NULL;
}

gboolean command_run_at_backup(const CommandContext *cmd, CommandFunction *run, GError **error)
{
    CommandContext there = *cmd;
    there.connection = command_find_connection(cmd, error);
    if (!there.connection)
        return FALSE;

    g_autoptr(GError) failure = NULL;
    if (run(&there, &failure))
        return TRUE;
    if (wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        return wire_pass(error, &failure);

    there.connection = find_other_node_with_backup(cmd);
    if (!there.connection)
        return wire_pass(error, &failure);

    return run(&there, error);
}

/* ---- restoring several guests ---- */

static gboolean check_options_fit_several(const CommandContext *cmd, GError **error)
{
    static const char *const for_one[] = {"name", "number", "over", "hostname"};
    for (size_t i = 0; i < G_N_ELEMENTS(for_one); i++)
        if (json_object_get(cmd->params, for_one[i]))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, for_one[i],
                                   "--%s is for one guest: leave it out, or give one backup",
                                   for_one[i]);
    return TRUE;
}

/* Adds the node's rows of those backups that `found` lacks, by their IDs. A node that does not
 * answer has none. */
static void collect_backups(const CommandContext *cmd, Connection *connection,
                            const json_t *ids, json_t *found)
{
    const BackupListParams query = {.storage = backup_restore_params(cmd->params).storage};
    g_autoptr(json_t) answer =
        command_send_rpc(cmd, connection, "backup.list", backup_list_params_json(&query), NULL);

    WIRE_EACH (backup_item, backup, backup_list_result(answer).backups)
        if (wire_array_has(ids, backup.id) && !json_object_get(found, backup.id))
            (void)json_object_set(found, backup.id, backup.json);
}

/* Returns the rows of the backups by their IDs. The asked node goes first, and with --node it
 * is the only one. */
static json_t *locate_backups(const CommandContext *cmd, Connection *asked, const json_t *ids)
{
    json_t *found = json_object();
    collect_backups(cmd, asked, ids, found);
    if (json_object_size(found) == json_array_size(ids) || node_arguments(cmd->params).node)
        return found;
    if (!client_connect_other_nodes(cmd->client, NULL))
        return found;

    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        Connection *other = client_node_at(cmd->client, i)->connection;
        if (other && other != asked)
            collect_backups(cmd, other, ids, found);
    }
    return found;
}

/* Two copies of one guest would want the same name. */
static gboolean check_guests_differ(const json_t *ids, const json_t *found, GError **error)
{
    g_autoptr(json_t) seen = json_object();
    STRINGS_EACH (id, wire_strings_from_json(ids)) {
        const BackupItem backup = backup_item(json_object_get(found, id));
        const char *name = *backup.name ? backup.name : id;
        const char *earlier = wire_get_string(seen, name, NULL);
        if (earlier)
            return wire_fail(error, WIRE_ERROR_PARAMS,
                             "%s and %s are both backups of %s: restore one of them "
                             "separately, with --name",
                             earlier, id, name);
        wire_set_string(seen, name, id);
    }
    return TRUE;
}

/* A backup that no node lists is left to the asked node, which then says why. */
static json_t *build_target(const CommandContext *cmd, const char *id, BackupItem backup)
{
    g_autoptr(json_t) params = command_params_for_method(cmd, cmd->method);
    wire_set_string(params, "backup", id);

    const ActionStep step = {.method = cmd->method->name, .params = params};
    g_autoptr(json_t) calls = json_pack("[o]", action_step_json(&step));
    const ActionTarget target = {.name = *backup.name ? backup.name : id,
                                 .node = WIRE_OR(backup, node, NULL),
                                 .calls = calls};
    return action_target_json(&target);
}

/* Returns the parameters of the action. */
static json_t *build_action(const CommandContext *cmd, Connection *connection, GError **error)
{
    g_autoptr(json_t) ids = json_pack("[s]", backup_restore_params(cmd->params).backup);
    STRINGS_EACH (id, restore_arguments(cmd->params).backups)
        wire_array_add(ids, id);

    g_autoptr(json_t) found = locate_backups(cmd, connection, ids);
    if (!check_guests_differ(ids, found, error))
        return NULL;

    g_autoptr(json_t) targets = json_array();
    STRINGS_EACH (id, wire_strings_from_json(ids))
        (void)json_array_append_new(
            targets, build_target(cmd, id, backup_item(json_object_get(found, id))));

    g_autoptr(json_t) work = action_work_json(&(ActionWork){.targets = targets});
    g_autofree char *title = g_strdup_printf("Restore %zu guests", json_array_size(ids));
    return action_run_params_json(&(ActionRunParams){.work = work, .title = title});
}

/* As for one backup, the new IDs go to standard output, and the remarks to standard error. */
static void print_outcomes(const CommandContext *cmd, const json_t *outcomes)
{
    if (!command_is_human_output(cmd)) {
        (void)command_print_result(cmd, outcomes);
        return;
    }

    WIRE_EACH (action_outcome, outcome, outcomes) {
        STRINGS_EACH (remark, result_notes(outcome.result).remarks)
            command_print_notice("%s: %s", outcome.name, remark);

        const char *guest = backup_restore_result(outcome.result).guest;
        if (guest)
            (void)command_print_line(cmd, "%s", guest);
    }
}

static gboolean restore_several(const CommandContext *cmd, GError **error)
{
    if (!check_options_fit_several(cmd, error))
        return FALSE;

    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    json_t *action = build_action(cmd, connection, error);
    if (!action)
        return FALSE;

    if (restore_arguments(cmd->params).plan) {
        g_autoptr(json_t) plan = command_fetch_plan(cmd, connection, ACTION_RUN, action, error);
        return plan && command_print_plan(cmd, plan);
    }

    g_autoptr(json_t) reply = command_send_rpc(cmd, connection, ACTION_RUN, action, error);
    if (!reply || cmd->no_wait)
        return command_await_and_print_result(cmd, connection, reply, error);

    g_autoptr(json_t) ended = NULL;
    const gboolean is_done =
        command_follow_task(cmd, connection, task_reply(reply).task, &ended, error);

    const json_t *outcomes = action_result(task_result_of(ended)).targets;
    if (outcomes)
        print_outcomes(cmd, outcomes);
    return is_done;
}

/* ---- restoring one ---- */

/* A single guest is created only on the node that was asked, so another is named, not used. */
static void name_node_with_backup(const CommandContext *cmd)
{
    if (backup_restore_params(cmd->params).over || node_arguments(cmd->params).node)
        return;

    Connection *other = find_other_node_with_backup(cmd);
    if (other)
        command_print_notice("%s has that backup: add --node %s to restore it there",
                             connection_name(other), connection_name(other));
}

gboolean command_backup_restore(const CommandContext *cmd, GError **error)
{
    if (restore_arguments(cmd->params).backups.count > 0)
        return restore_several(cmd, error);

    g_autoptr(GError) failure = NULL;
    const gboolean is_done = command_run_method(cmd, &failure);

    /* A plan with an obstacle sets the status, and has no error. */
    const int status =
        is_done ? *cmd->status : wire_error_exit_status(wire_error_code(failure));
    if (status == wire_error_exit_status(WIRE_ERROR_NOT_FOUND))
        name_node_with_backup(cmd);

    if (!is_done)
        return wire_pass(error, &failure);
    return TRUE;
}
