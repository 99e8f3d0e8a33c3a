/* Firewall changes. Each is sent to the affected node, which replies once it is in force. A
 * change to node rules is then on trial: the command opens a new connection, as the user would,
 * and confirms the change over it. */
#include "tui/command/network/firewall.h"

#include "backend/base/error_reason.h"
#include "backend/base/text_file.h"
#include "backend/wire/params/firewall.h"
#include "backend/wire/params/results.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/steps.h"
#include "tui/command/warning.h"
#include "tui/prompt/ask.h"
#include "tui/screen/edit.h"

#include <string.h>
#include <unistd.h>

#define SUFFIX ".fw"

enum {
    FILE_MAX = 512 << 10,
    POLL_INTERVAL = 100 /* ms */,
    JOINED_SECONDS = 60,
    JOINER_DEADLINE = 15000 /* ms */,
    START_TIME_FIELD = 20
};

/* Returns the connection to the node, or NULL if it is not connected. */
static Connection *find_node(Client *client, const char *name)
{
    for (guint i = 0; i < client_node_count(client); i++) {
        const ClientNode *node = client_node_at(client, i);
        if (!node->error && g_str_equal(connection_name(node->connection), name))
            return node->connection;
    }
    return NULL;
}

Connection *firewall_get_node_rpc_connection(const CommandContext *cmd, const char *node,
                                             GError **error)
{
    Connection *first = client_connection(cmd->client, 0, error);
    if (!first || !node)
        return first;

    g_autoptr(json_t) names = json_pack("[s]", node);
    if (!client_connect_named_nodes(cmd->client, names, error))
        return NULL;
    Connection *its = find_node(cmd->client, node);
    return its ? its : first;
}

json_t *firewall_fetch_rules(const CommandContext *cmd, const char *target, GError **error)
{
    return command_send_rpc(cmd, firewall_get_node_rpc_connection(cmd, NULL, error),
                            "firewall.list",
                            firewall_list_params_json(&(FirewallListParams){target}), error);
}

/* ---- the trial ---- */

/* Returns a copy of the node's unconfirmed firewall change, or JSON null if none. */
static json_t *fetch_trial(const CommandContext *cmd, Connection *connection, GError **error)
{
    g_autoptr(json_t) status =
        command_call_rpc(cmd, connection, "firewall.status", NULL, error);
    return json_deep_copy(firewall_status_result(status).trial);
}

/* Waits until the node has applied the provisional rules; they take time to propagate. */
static gboolean await_rules_applied(const CommandContext *cmd, Connection *connection,
                                    const FirewallTrialStatus *trial, GError **error)
{
    const gint64 end = g_get_monotonic_time() + trial->left * G_USEC_PER_SEC;
    while (g_get_monotonic_time() < end) {
        g_autoptr(json_t) there = fetch_trial(cmd, connection, error);
        if (!there)
            return FALSE;

        const FirewallTrialStatus seen = firewall_trial_status(there);
        if (seen.in_force && g_strcmp0(seen.id, trial->id) == 0)
            return TRUE;
        if (!client_sleep(cmd->client, POLL_INTERVAL, error))
            return FALSE;
    }

    return wire_fail(error, WIRE_ERROR_TIMEOUT,
                     "the new rules did not take effect on %s: see 'gantry firewall status'",
                     connection_name(connection));
}

static double read_proc_field(const char *path, int field)
{
    g_autofree char *text = NULL;
    if (!g_file_get_contents(path, &text, NULL, NULL))
        return 0;
    g_auto(GStrv) fields = g_strsplit(strchr(text, ')') ? strrchr(text, ')') : text, " ", -1);
    return (int)g_strv_length(fields) > field ? g_ascii_strtod(fields[field], NULL) : 0;
}

static gboolean ssh_login_began_after_rule_change(const FirewallTrialStatus *trial)
{
    g_autofree char *leader = g_strdup_printf("/proc/%d/stat", (int)getsid(0));
    double began = read_proc_field(leader, START_TIME_FIELD) / (double)sysconf(_SC_CLK_TCK);
    return g_getenv("SSH_CONNECTION") && !g_getenv("TMUX") && !g_getenv("STY") &&
           read_proc_field("/proc/uptime", 0) - began < trial->age;
}

/* Asks the user to confirm that logins still work. This is needed on the agent's local socket,
 * which works under any rules. */
static gboolean ask_whether_login_still_works(const CommandContext *cmd,
                                              const FirewallTrialStatus *trial, GError **error)
{
    const char *question =
        "The new rules are in force. The node itself cannot check that you can still log in: "
        "try it from another terminal.\nKeep them?";
    if (confirm_arguments(cmd->params).yes || ssh_login_began_after_rule_change(trial))
        return TRUE;
    if (!ask_can_prompt_user())
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the new rules are undone in %d s, unless you log in again and run "
                         "'gantry firewall confirm'",
                         (int)trial->left);
    return command_ask_yes_no(cmd, question, (int)trial->left) ||
           wire_fail(error, WIRE_ERROR_CANCELLED,
                     "the firewall change was not confirmed at this prompt");
}

/* A node that has dropped out of the cluster gets the new firewall rules when it returns. */
static gboolean is_node_lost(Connection *connection, const char *name)
{
    const PeerItem peer =
        peer_item(wire_array_find(connection_peer(connection)->peers, "name", name));
    return peer.given.member && !peer.member;
}

static gboolean confirm_firewall_over_new_connection(const CommandContext *cmd,
                                                     Connection *first,
                                                     const FirewallTrialStatus *trial,
                                                     GError **error)
{
    g_autoptr(Client) fresh = client_new(cmd->options, error);
    if (!fresh)
        return FALSE;

    Connection *witness = NULL;
    STRINGS_EACH (name, trial->nodes) {
        if (!client_node_at(fresh, 0)->error && !find_node(fresh, name) &&
            !client_connect_named_nodes(fresh, trial->nodes.items, error))
            return FALSE;
        if (!find_node(fresh, name) && (trial->nodes.count == 1 || !is_node_lost(first, name)))
            return wire_fail(error, WIRE_ERROR_UNREACHABLE,
                             "%s accepts no new connection under the new rules", name);
        witness = witness ? witness : find_node(fresh, name);
    }
    if (!witness)
        return wire_fail(error, WIRE_ERROR_UNREACHABLE,
                         "none of the nodes whose firewall rules changed is reachable");

    FirewallConfirmParams params = {trial->id, connection_name(first)};
    g_autoptr(json_t) done =
        client_call(fresh, witness, "firewall.confirm", firewall_confirm_params_json(&params),
                    ANSWER_DEADLINE, error);
    return done != NULL;
}

/* Reverts the firewall change without waiting for its timeout. This is possible because
 * established connections still work. */
static gboolean revert_change(const CommandContext *cmd, Connection *connection,
                              const FirewallTrialStatus *trial, GError **failure,
                              GError **error)
{
    WireErrorCode code = wire_error_code(*failure);
    if (code != WIRE_ERROR_UNREACHABLE && code != WIRE_ERROR_CANCELLED)
        return wire_pass(error, failure);
    (void)client_clear_interrupt(cmd->client);
    g_autoptr(json_t) done =
        command_send_rpc(cmd, connection, "firewall.revert",
                         firewall_revert_params_json(&(FirewallRevertParams){trial->id}), NULL);
    return wire_fail(error, code, "%s: %s%s", (*failure)->message,
                     done ? "the earlier rules are back"
                          : "the earlier rules are restored automatically, unless the change "
                            "was confirmed elsewhere",
                     code == WIRE_ERROR_UNREACHABLE
                         ? ". To keep your access, first run 'gantry firewall ipset-add "
                           "cluster management YOUR-ADDRESS', or add a rule for SSH"
                         : "");
}

static gboolean confirm_firewall_change(const CommandContext *cmd, Connection *connection,
                                        GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) json = fetch_trial(cmd, connection, error);
    if (!json)
        return FALSE;

    const FirewallTrialStatus trial = firewall_trial_status(json);
    const char *wanted = firewall_confirm_params(cmd->params).trial;
    if (!trial.id || (wanted && !g_str_equal(wanted, trial.id)))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "no %schange to the firewall awaits confirmation: it was "
                         "confirmed, or was undone",
                         trial.id ? "such " : "");

    STRINGS_EACH (name, trial.nodes) {
        if (!firewall_get_node_rpc_connection(cmd, name, error))
            return FALSE;
        Connection *node = find_node(cmd->client, name);
        if (node && !await_rules_applied(cmd, node, &trial, error))
            return FALSE;
    }

    Connection *first = firewall_get_node_rpc_connection(cmd, NULL, NULL);
    if (!connection_target(first)->host &&
        !ask_whether_login_still_works(cmd, &trial, &failure))
        return revert_change(cmd, connection, &trial, &failure, error);
    if (!confirm_firewall_over_new_connection(cmd, first, &trial, &failure))
        return revert_change(cmd, connection, &trial, &failure, error);
    return TRUE;
}

gboolean command_firewall_confirm(const CommandContext *cmd, GError **error)
{
    return confirm_firewall_change(cmd, firewall_get_node_rpc_connection(cmd, NULL, error),
                                   error) &&
           command_print_prose_or_data(cmd, json_object(),
                                       "the new rules of the firewall stay\n");
}

/* ---- joining nodes ---- */

gboolean firewall_is_enabled_on_node(const CommandContext *cmd, Connection *connection)
{
    g_autoptr(json_t) status = command_call_rpc(cmd, connection, "firewall.status", NULL, NULL);
    return firewall_status_result(status).enabled;
}

static gboolean node_accepts_new_connection(const CommandContext *cmd,
                                            const Connection *connection)
{
    g_autoptr(GError) failure = NULL;
    return !connection_target(connection)->host ||
           client_reconnect(cmd->client, connection, NULL, &failure) ||
           wire_error_code(failure) != WIRE_ERROR_UNREACHABLE;
}

static json_t *fetch_rules(const CommandContext *cmd, Connection *connection,
                           const char *target, GError **error)
{
    return client_call(cmd->client, connection, "firewall.list",
                       firewall_list_params_json(&(FirewallListParams){target}),
                       JOINER_DEADLINE, error);
}

/* Waits for the firewall rules after a join: it takes some seconds until the members know the
 * new node and it has their configuration. like: a reply whose digest must match, or NULL for
 * any. Also returns NULL if the agent stops responding: a node's first rules may cut a
 * connection that conntrack was not tracking. */
static json_t *await_firewall_rules_after_join(const CommandContext *cmd,
                                               Connection *connection, const char *target,
                                               const json_t *like)
{
    const gint64 end = g_get_monotonic_time() + (gint64)JOINED_SECONDS * G_USEC_PER_SEC;
    do {
        g_autoptr(GError) failure = NULL;
        g_autoptr(json_t) found = fetch_rules(cmd, connection, target, &failure);
        if (failure && wire_error_code(failure) == WIRE_ERROR_TIMEOUT)
            return NULL;
        if (found && (!like || g_strcmp0(firewall_list_result(like).digest,
                                         firewall_list_result(found).digest) == 0))
            return g_steal_pointer(&found);
    } while (g_get_monotonic_time() < end &&
             client_sleep(cmd->client, 5 * POLL_INTERVAL, NULL));
    return NULL;
}

static void disable_firewall_on_joined_node(const CommandContext *cmd, Connection *member,
                                            const char *name, const char *target)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) done = command_call_rpc(
        cmd, member, "firewall.disable",
        firewall_disable_params_json(&(FirewallDisableParams){target}), &failure);
    if (done)
        command_print_notice(
            "warning: the cluster's firewall would shut you out of %s, so it is off "
            "there: add a rule for your address, and run 'gantry firewall enable %s'",
            name, target);
    else
        command_print_notice(
            "warning: the cluster's firewall locks you out of %s: from another "
            "node, add a rule for your address (%s)",
            name, failure->message);
}

void firewall_check_access_after_join(const CommandContext *cmd, Connection *member,
                                      Connection *connection, gboolean filtered)
{
    const char *name = connection_name(connection);
    g_autofree char *target = g_strconcat("node/", name, NULL);
    g_autoptr(json_t) cluster = fetch_rules(cmd, member, NULL, NULL);
    if (!filtered && !firewall_list_result(cluster).enabled)
        return;

    g_autoptr(json_t) rules = await_firewall_rules_after_join(cmd, member, target, NULL);
    if (rules && !firewall_list_result(rules).enabled) {
        if (filtered)
            command_print_notice(
                "warning: node %s is no longer filtered, as it now has the cluster's settings, "
                "which leave its firewall off: see 'gantry firewall status'",
                name);
        return;
    }

    g_autoptr(json_t) shared = NULL, own = NULL, applied = NULL;
    if (rules)
        shared = await_firewall_rules_after_join(cmd, connection, NULL, cluster);
    if (shared)
        own = await_firewall_rules_after_join(cmd, connection, target, rules);
    if (own)
        applied = client_call(cmd->client, connection, "firewall.prepare", json_object(),
                              JOINER_DEADLINE, NULL);

    if (!node_accepts_new_connection(cmd, connection))
        disable_firewall_on_joined_node(cmd, member, name, target);
    else if (!applied)
        command_print_notice(
            "warning: the cluster's firewall is not in force on %s yet, and was "
            "not tested there: see 'gantry firewall status'",
            name);
}

/* ---- changes ---- */

/* Makes the change and sets *connection to the node that made it. Takes ownership of params. */
static json_t *change(const CommandContext *cmd, const char *method, json_t *params,
                      Connection **connection, GError **error)
{
    g_autoptr(json_t) given = params;
    const char *target = firewall_list_params(params).target;
    *connection = NULL;

    g_autoptr(json_t) known = NULL;
    if (target) {
        known = firewall_fetch_rules(cmd, target, error);
        if (!known)
            return NULL;
    }

    const char *node = firewall_list_result(known).node;
    *connection = firewall_get_node_rpc_connection(cmd, node, error);
    if (!*connection)
        return NULL;

    /* Connect to all nodes first: a cluster-wide change may cut this command off from them. */
    if (!node && !client_connect_other_nodes(cmd->client, error))
        return NULL;

    json_t *answer = command_send_rpc(cmd, *connection, method, json_incref(given), error);
    STRINGS_EACH (warning, firewall_set_result(answer).warnings)
        command_print_notice("warning: %s", warning);
    return answer;
}

/* Confirms a provisional firewall change, unless --trial was given. Fails on a NULL answer. */
static gboolean confirm_rules_unless_trial_option(const CommandContext *cmd,
                                                  Connection *connection, json_t *answer,
                                                  GError **error)
{
    if (!firewall_set_result(answer).trial)
        return answer != NULL;
    if (firewall_arguments(cmd->params).trial) {
        command_print_notice(
            "on trial: undone within a minute, unless you run 'gantry firewall confirm'");
        return TRUE;
    }

    (void)json_object_del(answer, "trial");
    return confirm_firewall_change(cmd, connection, error);
}

gboolean command_firewall_change(const CommandContext *cmd, GError **error)
{
    Connection *connection = NULL;
    g_autoptr(json_t) answer =
        change(cmd, cmd->method->name, command_params_for_method(cmd, cmd->method), &connection,
               error);
    return confirm_rules_unless_trial_option(cmd, connection, answer, error) &&
           (command_is_human_output(cmd) || command_print_result(cmd, answer));
}

/* Reports an invalid line, and asks whether to edit the file again. */
static gboolean ask_edit_again(GError **failure)
{
    if (!*failure || wire_error_code(*failure) != WIRE_ERROR_PARAMS || !ask_can_prompt_user())
        return FALSE;
    g_autofree char *question = g_strconcat((*failure)->message, "\nEdit it again?", NULL);
    g_autofree char *answer = ask_yes_or_no(question, 0);
    g_clear_error(failure);
    return (answer && g_ascii_tolower(*answer) == 'y') ||
           wire_fail(failure, WIRE_ERROR_CANCELLED, "nothing was changed");
}

gboolean command_firewall_edit(const CommandContext *cmd, GError **error)
{
    Connection *connection = NULL;
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) answer = NULL;
    g_autoptr(json_t) shown =
        firewall_fetch_rules(cmd, firewall_list_params(cmd->params).target, error);
    if (!shown)
        return FALSE;

    command_print_reply_warnings(shown);
    const FirewallListResult firewall = firewall_list_result(shown);
    const char *before = firewall.text;
    const char *offered = *before ? before : "[RULES]\n\n";
    g_autofree char *text = ask_in_editor(offered, "rules.fw", FILE_MAX, error);
    if (!text)
        return FALSE;
    if (command_report_if_unchanged(*text ? offered : before, text))
        return TRUE;

    FirewallImportParams params = {firewall.target, text, .digest = firewall.digest};
    for (;;) {
        answer = change(cmd, cmd->method->name, firewall_import_params_json(&params),
                        &connection, &failure);
        if (!ask_edit_again(&failure))
            break;

        char *mended = ask_in_editor(text, "rules.fw", FILE_MAX, &failure);
        if (!mended)
            break;
        g_free(text);
        params.text = text = mended;
    }

    if (answer && confirm_rules_unless_trial_option(cmd, connection, answer, &failure))
        return command_is_human_output(cmd) || command_print_result(cmd, answer);

    g_autofree char *kept = edit_save_draft(text, "gantry-rules-XXXXXX.fw");
    if (kept)
        command_print_notice(
            "your edits are saved: apply them with 'gantry firewall import %s --target %s'",
            kept, params.target);
    return wire_pass(error, &failure);
}

/* ---- import ---- */

/* cluster.fw is imported first, since it defines names that node and guest files use. */
typedef enum { OF_CLUSTER, OF_NODE, OF_GUEST } FileKind;

static FileKind firewall_file_kind(const char *path)
{
    g_autofree char *name = g_path_get_basename(path);
    return g_str_equal(name, "cluster" SUFFIX) ? OF_CLUSTER
           : g_str_equal(name, "host" SUFFIX)  ? OF_NODE
                                               : OF_GUEST;
}

static gint compare_by_file_kind(gconstpointer a, gconstpointer b)
{
    const char *one = *(char *const *)a, *other = *(char *const *)b;
    int order = (int)firewall_file_kind(one) - (int)firewall_file_kind(other);
    return order ? order : strcmp(one, other);
}

static GPtrArray *list_firewall_files(WireStrings words)
{
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);
    STRINGS_EACH (word, words) {
        g_autoptr(GDir) directory = g_dir_open(word, 0, NULL);
        if (!directory)
            g_ptr_array_add(paths, g_strdup(word));
        for (const char *name; directory && (name = g_dir_read_name(directory));)
            if (g_str_has_suffix(name, SUFFIX))
                g_ptr_array_add(paths, g_build_filename(word, name, NULL));
    }

    g_ptr_array_sort(paths, compare_by_file_kind);
    return paths;
}

/* Proxmox VE keeps a node's file in nodes/NAME/. A host.fw elsewhere applies to the connected
 * node. */
static char *firewall_target_from_fw_filename(const char *path, Connection *connection,
                                              GError **error)
{
    g_autofree char *name = g_path_get_basename(path), *folder = g_path_get_dirname(path);
    g_autofree char *node = g_path_get_basename(folder), *above = g_path_get_dirname(folder);
    size_t digits = strspn(name, G_CSET_DIGITS);

    if (firewall_file_kind(path) == OF_NODE)
        return g_strconcat(
            "node/", g_str_has_suffix(above, "nodes") ? node : connection_name(connection),
            NULL);
    if (firewall_file_kind(path) == OF_CLUSTER ||
        (digits && g_str_equal(name + digits, SUFFIX)))
        return g_strndup(name, strcspn(name, "."));
    return wire_fail_null(error, WIRE_ERROR_PARAMS,
                          "the file is not named cluster.fw, host.fw or VMID.fw: specify its "
                          "target with --target");
}

static json_t *import_file(const CommandContext *cmd, const char *path,
                           FirewallImportParams params, Connection **connection, GError **error)
{
    Connection *first = firewall_get_node_rpc_connection(cmd, NULL, error);
    if (!first)
        return wire_fail_prefix_null(error, "%s: ", path);

    g_autofree char *target = g_strdup(params.target);
    if (!target)
        target = firewall_target_from_fw_filename(path, first, error);
    if (!target)
        return wire_fail_prefix_null(error, "%s: ", path);

    g_autofree char *text = text_file_read(path, FILE_MAX, error);
    if (!text)
        return wire_fail_prefix_null(error, "%s: ", path);

    params.target = target;
    params.text = text;
    json_t *answer =
        change(cmd, cmd->method->name, firewall_import_params_json(&params), connection, error);
    if (!answer)
        return wire_fail_prefix_null(error, "%s: ", path);
    return answer;
}

/* Validates all files before the first is imported. With --partial, removes the files of
 * unknown guests from paths, since guests are often imported one by one. Appends each file's
 * reply to answers, which may be NULL. */
static gboolean validate_firewall_files(const CommandContext *cmd, GPtrArray *paths,
                                        json_t *answers, GError **error)
{
    FirewallImportParams params = firewall_import_params(cmd->params);
    g_autofree char *cluster = firewall_file_kind(paths->pdata[0]) == OF_CLUSTER
                                   ? text_file_read(paths->pdata[0], FILE_MAX, NULL)
                                   : NULL;
    params.check = true;
    params.cluster_text = cluster;

    for (guint i = 0; i < paths->len; i++) {
        Connection *connection = NULL;
        g_autoptr(GError) failure = NULL;
        g_autoptr(json_t) answer =
            import_file(cmd, paths->pdata[i], params, &connection, &failure);
        if (answer) {
            json_array_append(answers, answer);
            continue;
        }

        gboolean is_absent = firewall_file_kind(paths->pdata[i]) == OF_GUEST &&
                             wire_error_code(failure) == WIRE_ERROR_NOT_FOUND;
        if (!is_absent)
            return wire_pass(error, &failure);
        if (!params.partial)
            return wire_fail(error, WIRE_ERROR_NOT_FOUND,
                             "%s. Nothing is changed; --partial skips such files",
                             failure->message);

        command_print_notice("warning: skipped %s", failure->message);
        g_ptr_array_remove_index(paths, i--);
    }

    if (!paths->len)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND,
                         "none of the given files matches an existing guest");
    return TRUE;
}

static gboolean plan_import(const CommandContext *cmd, GPtrArray *paths, GError **error)
{
    g_autoptr(json_t) answers = json_array();
    if (!validate_firewall_files(cmd, paths, answers, error))
        return FALSE;
    if (!command_is_human_output(cmd))
        return command_print_result(cmd, answers);

    PTR_EACH (const char, path, paths)
        (void)command_print_line(
            cmd, "%s would get the rules of %s",
            firewall_set_result(json_array_get(answers, EACH_INDEX(path))).target, path);
    return command_print_line(cmd, "This is the plan: nothing was changed.");
}

/* The cluster and node files are confirmed as one change: each may depend on the others. */
gboolean command_firewall_import(const CommandContext *cmd, GError **error)
{
    const FirewallArguments arguments = firewall_arguments(cmd->params);
    g_autoptr(GPtrArray) paths = list_firewall_files(arguments.files);
    g_autoptr(json_t) answers = json_array();
    guint confirmed_count = 0;

    if (!paths->len || (arguments.target && paths->len > 1))
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         paths->len ? "--target is for a single file" : "there is no .fw file");
    if (arguments.plan)
        return plan_import(cmd, paths, error);
    if (paths->len > 1 && !validate_firewall_files(cmd, paths, NULL, error))
        return FALSE;

    for (guint i = 0; i < paths->len; i++) {
        Connection *connection = NULL;
        g_autoptr(GError) failure = NULL;
        json_t *answer = import_file(cmd, paths->pdata[i], firewall_import_params(cmd->params),
                                     &connection, &failure);
        if (!answer && firewall_set_result(json_array_get(answers, i - 1)).trial &&
            !arguments.trial)
            json_decref(command_send_rpc(cmd, firewall_get_node_rpc_connection(cmd, NULL, NULL),
                                         "firewall.revert", json_object(), NULL));
        for (guint done = 0; !answer && done < confirmed_count; done++)
            command_print_notice("%s was imported before the failure",
                                 (const char *)paths->pdata[done]);
        if (!answer)
            return wire_pass(error, &failure);

        json_array_append_new(answers, answer);
        if (i + 1 < paths->len && firewall_file_kind(paths->pdata[i + 1]) != OF_GUEST)
            continue;
        if (!confirm_rules_unless_trial_option(cmd, connection, answer, error))
            return FALSE;
        confirmed_count = i + 1;
    }

    if (!command_is_human_output(cmd))
        return command_print_result(cmd, answers);
    PTR_EACH (const char, path, paths)
        (void)command_print_line(
            cmd, "%s has the rules of %s",
            firewall_set_result(json_array_get(answers, EACH_INDEX(path))).target, path);
    return TRUE;
}
