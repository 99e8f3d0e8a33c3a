/* Read-only commands. */
#include "backend/base/error_reason.h"
#include "backend/base/text.h"
#include "backend/doctor/prometheus.h"
#include "backend/wire/params/audit.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/volume.h"
#include "backend/wire/task.h"
#include "backend/wire/values/json_text.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/guest/guests.h"
#include "tui/command/guest/names.h"
#include "tui/command/guest/unreached.h"
#include "tui/command/output.h"
#include "tui/command/spelling.h"
#include "tui/command/warning.h"
#include "tui/model/audit.h"

#include <string.h>
#include <unistd.h>

enum { AUDIT_ENTRIES_DEFAULT = 200 };

/* Clusters may share their nodes' names, but not their addresses. */
static gboolean are_in_one_cluster(const RpcPeer *a, const RpcPeer *b)
{
    const json_t *as_peer = wire_array_find(a->peers, "name", b->node);
    const json_t *as_itself = wire_array_find(b->peers, "name", b->node);

    return json_equal(peer_item(as_peer).addresses, peer_item(as_itself).addresses);
}

/* Returns the index of the first connected node of this node's cluster. */
static guint find_first_of_cluster(const CommandContext *cmd, guint index)
{
    const RpcPeer *own = connection_peer(client_node_at(cmd->client, index)->connection);
    for (guint i = 0; own && i < index; i++) {
        const ClientNode *node = client_node_at(cmd->client, i);
        const RpcPeer *other = node->error ? NULL : connection_peer(node->connection);
        if (other && are_in_one_cluster(other, own))
            return i;
    }
    return index;
}

/* ---- lists in which several nodes report the same thing ---- */

/* Keys are space-separated members that every release sends. On a storage that is not declared
 * shared, two nodes may have different things of one name, or may still see one directory. */
typedef struct {
    const char *method;
    const char *shared_key; /* NULL: the rows name no storage */
    const char *other_key;
} MergeRule;

static const MergeRule merge_rules[] = {
    {.method = "backup.list",
     .shared_key = "storage id",
     .other_key = "storage id name size state protected"},
    {.method = "volume.list",
     .shared_key = "volume",
     .other_key = "volume size allocation modified users"},
    {.method = "backup.prune", .other_key = "id name kept"},
};

static const MergeRule *find_merge_rule(const CommandContext *cmd)
{
    for (size_t i = 0; i < G_N_ELEMENTS(merge_rules); i++)
        if (g_str_equal(merge_rules[i].method, cmd->method->name))
            return &merge_rules[i];
    return NULL;
}

static gboolean is_on_shared_storage(const json_t *row, const json_t *storages)
{
    const char *place = wire_get_string(row, "storage", wire_get_string(row, "volume", ""));
    g_autofree char *name = g_strndup(place, strcspn(place, ":"));

    return storage_item(wire_array_find(storages, "id", name)).shared;
}

/* Each node measures a plain directory at a time of its own, so their figures may differ. */
static gboolean is_plain_directory(const json_t *row)
{
    const VolumeItem volume = volume_item(row);
    return g_str_has_prefix(volume.name, "rootdir/") && volume.size == 0;
}

static char *make_row_key(const MergeRule *rule, const json_t *row, const json_t *storages,
                          guint cluster)
{
    const gboolean shared = is_on_shared_storage(row, storages);
    g_autoptr(json_t) values = json_array();

    if (shared)
        json_array_append_new(values, json_integer(cluster));
    SPLIT_EACH (member, shared ? rule->shared_key : rule->other_key, " ") {
        if (g_str_equal(member, "allocation") && is_plain_directory(row))
            continue;

        json_t *value = json_object_get(row, member);
        json_array_append(values, value ? value : json_null());
    }
    return json_dumps(values, JSON_COMPACT);
}

/* Names both nodes. Of two releases, the later one sends more members and knows more. */
static void merge_row(json_t *first, json_t *row)
{
    g_autofree char *nodes = g_strjoin(" ", wire_get_string(first, "node", ""),
                                       wire_get_string(row, "node", ""), NULL);

    if (json_object_size(row) > json_object_size(first))
        (void)json_object_update(first, row);
    if (json_object_get(first, "node"))
        wire_set_string(first, "node", nodes);
}

/* Adds one node's rows to `all`. seen: the rows of earlier nodes, by key. */
static void add_rows(const CommandContext *cmd, guint index, json_t *rows, json_t *all,
                     json_t *seen)
{
    const MergeRule *rule = find_merge_rule(cmd);
    if (!rule || client_node_count(cmd->client) == 1 || json_array_size(rows) == 0) {
        (void)json_array_extend(all, rows);
        return;
    }

    /* Without an answer no storage counts as shared, which hides no row. */
    g_autoptr(json_t) answer = NULL;
    if (rule->shared_key)
        answer = command_call_node(cmd, index, "storage.list", json_object(), NULL);
    const json_t *storages = storage_list_result(answer).storages;
    const guint cluster = find_first_of_cluster(cmd, index);

    g_autoptr(json_t) added = json_object();
    JSON_EACH (row, rows) {
        g_autofree char *key = make_row_key(rule, row, storages, cluster);
        json_t *first = json_object_get(seen, key);
        if (first) {
            merge_row(first, row);
            continue;
        }
        json_array_append(all, row);
        json_object_set(added, key, row);
    }
    (void)json_object_update(seen, added);
}

/* ---- lists ---- */

/* Says what a node's list lacks, in every output format, and sets *status if it lacks rows. */
static void report_gaps(const json_t *result, const char *node, int *status)
{
    const VolumeListResult list = volume_list_result(result);
    JSON_MEMBERS (storage, reason, list.silent) {
        g_autofree char *cause = output_format_cell(NULL, reason);
        command_print_notice("gantry: %s could not list storage %s: %s", node, storage, cause);
        *status = MAX(*status, wire_error_exit_status(WIRE_ERROR_PARTIAL));
    }

    WIRE_EACH (volume_item, volume, list.volumes)
        if (volume.damaged)
            command_print_warning("%s on %s is damaged or cannot be opened", volume.volume,
                                  node);
}

/* Notes that a node has no rows, if that is known. */
static void note_empty_list(const CommandContext *cmd, const json_t *result, const char *node,
                            json_t *notices)
{
    json_t *rows = json_object_get(result, cmd->command->key);
    /* backup_list_result() also reads volume lists, which have the same members. */
    const BackupListResult list = backup_list_result(result);
    g_autofree char *hint = wire_text_sanitize(list.hint, -1, FALSE);
    const char *filter = "";
    if (volume_list_params(cmd->params).unused)
        filter = "unused ";
    else if (json_object_get(cmd->params, "of") || json_object_get(cmd->params, "storage"))
        filter = "such ";

    if (!json_array_size(rows) && !json_object_size(list.silent) &&
        command_is_human_output(cmd))
        json_array_append_new(
            notices, json_pack("{s:o,s:s}", "text",
                               json_sprintf("%s has no %s%s", node, filter, cmd->command->key),
                               "hint", hint));
}

/* Above another node's rows, advice on where to look would read like a fault. */
static void print_empty_lists(const json_t *notices, gboolean with_hints)
{
    JSON_EACH (notice, notices) {
        const char *hint = with_hints ? wire_get_string(notice, "hint", "") : "";
        command_print_notice("%s%s%s", wire_get_string(notice, "text", ""), *hint ? "; " : "",
                             hint);
    }
}

/* A node of the previous release refuses a field that it does not know. See
 * request_only_displayed_fields(). */
static gboolean lacks_a_column(const CommandContext *cmd, const GError *error)
{
    return g_error_matches(error, WIRE_ERROR, WIRE_ERROR_PARAMS) &&
           wire_get_boolean(cmd->params, "fields_are_columns", FALSE);
}

/* Queries every node, reporting failures and continuing. Some nodes may lack a storage.
 * gap_status: for report_gaps(). */
static json_t *query_all_nodes(const CommandContext *cmd, int *gap_status)
{
    const gboolean same = cmd->command->run == command_list_rows_from_given_nodes ||
                          cmd->command->run == command_pool_list;
    gboolean answered = FALSE;
    json_t *all = json_array();
    g_autoptr(json_t) seen = json_object(), empty = json_array();
    g_autoptr(GPtrArray) lacking = g_ptr_array_new_with_free_func((GDestroyNotify)g_error_free);
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        const ClientNode *node = client_node_at(cmd->client, i);
        if (same && !node->error && find_first_of_cluster(cmd, i) != i)
            continue;
        g_autoptr(GError) error = NULL;
        g_autoptr(json_t) result = command_call_node(
            cmd, i, cmd->method->name, command_params_for_method(cmd, cmd->method), &error);
        if (lacks_a_column(cmd, error)) {
            g_clear_error(&error);
            result = command_call_node(cmd, i, cmd->method->name, json_object(), &error);
        }
        if (error && !node->error && client_node_count(cmd->client) > 1 &&
            wire_error_code(error) != WIRE_ERROR_UNREACHABLE)
            g_prefix_error(&error, "%s: ", connection_name(node->connection));
        if (wire_error_reason(error) == WIRE_REASON_NO_SUCH_STORAGE)
            g_ptr_array_add(lacking, g_steal_pointer(&error));
        else if (error)
            *cmd->status = command_report_error(error);
        else if (cmd->command->key)
            add_rows(cmd, i, json_object_get(result, cmd->command->key), all, seen);
        else
            json_array_append(all, result);

        if (result && cmd->command->run == command_list_from_all_members) {
            note_empty_list(cmd, result, connection_name(node->connection), empty);
            report_gaps(result, connection_name(node->connection), gap_status);
            if (result_notes(result).warnings.count > 0) /* each names a guest without rows */
                *gap_status = MAX(*gap_status, wire_error_exit_status(WIRE_ERROR_PARTIAL));
        }
        JSON_EACH (warning, cmd->command->key ? result_notes(result).warnings.items : NULL)
            if (json_is_string(warning))
                command_print_notice("warning: %s", json_string_value(warning));
        answered |= result != NULL;
    }

    print_empty_lists(empty, json_array_size(all) == 0);
    for (guint i = 0; !answered && i < lacking->len; i++)
        *cmd->status = command_report_error(lacking->pdata[i]);
    return all;
}

json_t *command_query_all_nodes(const CommandContext *cmd)
{
    return query_all_nodes(cmd, cmd->status);
}

/* Requests only the table's columns, which takes a fifth of the work for many rows. */
static void request_only_displayed_fields(const CommandContext *cmd)
{
    GuestListParams params = guest_list_params(cmd->params);
    if (!wire_parameter_find(cmd->method, "rows") || !command_is_human_output(cmd))
        return;

    g_autoptr(json_t) keys = json_array();
    for (const CommandColumn *column = cmd->command->columns; column->key; column++)
        json_array_append_new(keys, json_string(column->key));

    /* Request rows as arrays only without --fields, since the user's field order may differ
     * from the order of the columns. */
    params.rows = !params.given.fields;
    params.given.rows = true;
    wire_set_boolean(cmd->params, "fields_are_columns", params.rows);
    params.fields = WIRE_OR(params, fields, wire_strings_from_json(keys));
    (void)json_object_update_new(cmd->params, guest_list_params_json(&params));
}

gboolean command_list(const CommandContext *cmd, GError **error)
{
    const WireParameter *guest = wire_parameter_find(cmd->method, "guest");
    if (guest && guest->required) {
        Connection *connection = NULL;
        g_autoptr(json_t) result = command_call_method(cmd, &connection, error);
        if (!result)
            return FALSE;

        report_gaps(result, connection_name(connection), cmd->status);
        return command_print_result(cmd, json_object_get(result, cmd->command->key));
    }
    return client_connect_other_nodes(cmd->client, error) &&
           command_list_rows_from_given_nodes(cmd, error);
}

gboolean command_guest_history(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) reply = command_call_method(cmd, NULL, error);
    if (!reply)
        return FALSE;

    const GuestHistoryResult result = guest_history_result(reply);
    STRINGS_EACH (gap, result.gaps)
        command_print_notice("warning: %s", gap);
    return command_print_result(cmd, result.history);
}

gboolean command_list_rows_from_given_nodes(const CommandContext *cmd, GError **error)
{
    GroupArguments groups = group_arguments(cmd->params);
    gboolean filters = cmd->command->object == OBJECT_GUEST &&
                       (cmd->command->type || groups.given.tag || groups.given.pool);
    const GuestListParams params = guest_list_params(cmd->params);
    if (filters && (params.given.fields || params.rows))
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "--fields and --rows cannot be combined with a tag or a pool");

    if (!filters) /* must follow connecting, since it needs every node's protocol version */
        request_only_displayed_fields(cmd);
    g_autoptr(json_t) rows = command_query_all_nodes(cmd);
    unreached_add_guests(cmd, rows);
    for (size_t i = json_array_size(rows); filters && i-- > 0;)
        if (!guests_match_filter(cmd, json_array_get(rows, i)))
            json_array_remove(rows, i);

    return (json_array_size(rows) == 0 && *cmd->status != 0) || command_print_result(cmd, rows);
}

static void mark_backups_of_other_guests(json_t *rows)
{
    WIRE_EACH (backup_item, backup, rows)
        if (backup.earlier_guest)
            json_object_set_new(backup.json, "name",
                                json_sprintf("%s (earlier guest)", backup.name));
        else if (backup.other_cluster)
            json_object_set_new(backup.json, "name",
                                json_sprintf("%s (other cluster %s)", backup.name,
                                             WIRE_OR(backup, cluster, "?")));
}

/* A guest's backups may be on any node, but its snapshots are only on its own. */
static gboolean connect_to_nodes_with_rows(const CommandContext *cmd, GError **error)
{
    json_t *guest = json_object_get(cmd->params, "of");
    if (!guest || !g_str_equal(cmd->command->key, "snapshots"))
        return client_connect_other_nodes(cmd->client, error);

    g_autoptr(json_t) words = json_pack("[O]", guest);
    return command_connect_to_owners(cmd, words, error);
}

/* A directory without a limit has no size, and it is measured late or, on Ceph, never. Only a
 * file is known to take nothing. */
static void blank_unknown_volume_sizes(json_t *rows)
{
    WIRE_EACH (volume_item, volume, rows) {
        if (!volume.given.allocation)
            continue;

        if (volume.size == 0 && g_str_equal(volume.format, "tree"))
            json_object_set_new(volume.json, "size", json_null());
        if (volume.allocation == 0 && wire_get_integer(volume.json, "file_size", 0) == 0)
            json_object_set_new(volume.json, "allocation", json_null());
    }
}

gboolean command_list_from_all_members(const CommandContext *cmd, GError **error)
{
    if (!connect_to_nodes_with_rows(cmd, error))
        return FALSE;
    g_autoptr(json_t) rows = command_query_all_nodes(cmd);
    if (command_is_human_output(cmd)) {
        mark_backups_of_other_guests(rows);
        blank_unknown_volume_sizes(rows);
    }

    gboolean is_told = *cmd->status != 0 || command_is_human_output(cmd);
    return (json_array_size(rows) == 0 && is_told) || command_print_result(cmd, rows);
}

json_t *command_find_rows_by_name(const CommandContext *cmd, const char *name, GError **error)
{
    g_autoptr(json_t) filter = json_object(), found = json_array();
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    CommandOptions options = *cmd->options;
    options.format = OUTPUT_JSON; /* suppresses the notices about empty lists */
    CommandContext list = {cmd->client, command_find(cmd->command->noun, "ls"),
                           .options = &options, .params = filter, .status = cmd->status};
    list.method = command_find_rpc_method(list.command);
    if (list.method == cmd->method && json_object_get(cmd->params, "storage"))
        json_object_set(filter, "storage", json_object_get(cmd->params, "storage"));

    if (list.command->run == command_list_from_all_members &&
        !client_connect_other_nodes(cmd->client, error))
        return NULL;

    int gap_status = 0;
    g_autoptr(json_t) rows = query_all_nodes(&list, &gap_status);
    JSON_EACH (row, rows) {
        const char *first = wire_get_string(row, list.command->columns->key, "");
        if (command_id_or_name_matches(row, name) || g_str_equal(first, name))
            json_array_append(found, row);
        g_ptr_array_add(names, g_strdup(wire_get_string(row, "name", first)));
    }

    /* A storage that cannot be listed matters only if the object may be there. */
    if (json_array_size(found) == 0)
        *cmd->status = MAX(*cmd->status, gap_status);
    if (json_array_size(found) > 0 || *cmd->status != 0)
        return g_steal_pointer(&found);

    wire_error_set(error, WIRE_ERROR_NOT_FOUND,
                   "'%s' is not among the %s that gantry %s ls lists", name, list.command->key,
                   cmd->command->noun);
    command_add_did_you_mean_hint(error, match_nearest_spelling(name, names));
    return NULL;
}

static gboolean print_each_json_object(const CommandContext *cmd, const json_t *objects)
{
    JSON_EACH (object, objects) {
        command_print_text(cmd, EACH_INDEX(object) ? "\n" : "");
        command_print_result(cmd, object);
    }
    return TRUE;
}

gboolean command_show_listed_item(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) rows =
        command_find_rows_by_name(cmd, named_arguments(cmd->params).name, error);
    if (json_array_size(rows) == 0)
        return rows != NULL;

    if (!command_is_human_output(cmd))
        return command_print_result(cmd, json_array_size(rows) == 1 ? json_array_get(rows, 0)
                                                                    : rows);

    blank_unknown_volume_sizes(rows);
    return print_each_json_object(cmd, rows);
}

gboolean command_show(const CommandContext *cmd, GError **error)
{
    const WireParameter *first = cmd->command->parameters;
    gboolean located = first->name &&
                       wire_parameter_get_object_kind(first) != WIRE_NAMES_NOTHING &&
                       first->names != WIRE_NAMES_NODE;
    if (client_node_count(cmd->client) > 1 && !located) {
        /* node show prints several nodes one after another */
        g_autoptr(json_t) all = command_query_all_nodes(cmd);
        return command_is_human_output(cmd) ? print_each_json_object(cmd, all)
                                            : command_print_result(cmd, all);
    }

    Connection *connection = NULL;
    g_autoptr(json_t) result = command_call_method(cmd, &connection, error);
    if (!result)
        return FALSE;

    if (result_notes(result).silent)
        report_gaps(result, connection_name(connection), cmd->status);
    return command_print_result(cmd, result);
}

gboolean command_image_list_stored(const CommandContext *cmd, GError **error)
{
    Connection *connection = NULL;
    g_autoptr(json_t) media = command_call_method(cmd, &connection, error);
    if (!media)
        return FALSE;

    report_gaps(media, connection_name(connection), cmd->status);
    (void)json_object_del(media, "silent");

    g_autoptr(json_t) rows = json_array();
    JSON_MEMBERS (use, names, media) {
        /* Skip names without a storage, which are downloadable images. */
        STRINGS_EACH (name, wire_strings_from_json(names))
            if (strchr(name, ':'))
                json_array_append_new(rows,
                                      json_pack("{s:s,s:s}", "volume", name, "option", use));
    }
    return command_print_result(cmd, rows);
}

/* Prints a text or a list of lines as is; in JSON or YAML format, prints the whole result. */
gboolean command_call_and_print_text(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) result = command_call_method(cmd, NULL, error);
    if (!result)
        return FALSE;

    STRINGS_EACH (warning, result_notes(result).warnings)
        command_print_notice("warning: %s", warning);
    if (!command_is_human_output(cmd))
        return command_print_result(cmd, result);

    const json_t *value = json_object_get(result, cmd->command->key);
    g_autofree char *object = json_is_object(value) ? json_dumps(value, JSON_INDENT(2)) : NULL;
    g_autoptr(GString) text = g_string_new(object ? object : json_string_value(value));
    JSON_EACH (line, value) {
        g_autofree char *cell = json_is_string(line) ? NULL : output_format_cell(NULL, line);
        g_string_append_printf(text, "%s\n", cell ? cell : json_string_value(line));
    }
    if (text->len && text->str[text->len - 1] != '\n')
        g_string_append_c(text, '\n');
    return command_print_text(cmd, text->str);
}

/* Prints the merged audit logs of all nodes that reply. Fails if none does. */
gboolean command_audit(const CommandContext *cmd, GError **error)
{
    if (!client_connect_other_nodes(cmd->client, error))
        return FALSE;

    g_autoptr(json_t) logs = json_object();
    g_autoptr(GPtrArray) failures =
        g_ptr_array_new_with_free_func((GDestroyNotify)g_error_free);
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        const ClientNode *node = client_node_at(cmd->client, i);
        GError *failure = NULL;
        g_autoptr(json_t) result = command_call_node(
            cmd, i, cmd->method->name, command_params_for_method(cmd, cmd->method), &failure);
        if (result)
            json_object_set(logs, connection_peer(node->connection)->node,
                            json_object_get(result, cmd->command->key));
        else
            g_ptr_array_add(failures, failure);
    }

    if (json_object_size(logs) == 0 && failures->len > 0) {
        g_propagate_error(error, g_ptr_array_steal_index(failures, 0));
        return FALSE;
    }
    PTR_EACH (const GError, failure, failures)
        command_print_notice(
            "gantry: %s; for that node, only entries in the cluster store are listed",
            failure->message);

    const AuditListParams params = audit_list_params(cmd->params);
    g_autoptr(json_t) entries =
        audit_logs_merge(logs, (size_t)WIRE_OR(params, limit, AUDIT_ENTRIES_DEFAULT));
    return command_print_result(cmd, entries);
}

static json_t *call_for_metrics(const char *method, json_t *params, gconstpointer cmd,
                                GError **error)
{
    return command_call_node(cmd, 0, method, params, error);
}

gboolean command_node_metrics(const CommandContext *cmd, GError **error)
{
    if (client_node_count(cmd->client) > 1)
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "each node has its own metrics: name only one node");

    g_autofree char *text = prometheus_collect(call_for_metrics, cmd, error);
    if (!text)
        return FALSE;
    if (command_is_human_output(cmd))
        return command_print_text(cmd, text);

    g_autoptr(json_t) result = json_pack("{s:s}", "metrics", text);
    return command_print_result(cmd, result);
}

gboolean command_whoami(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) rows = json_array();
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        const ClientNode *node = client_node_at(cmd->client, i);
        if (node->error) {
            *cmd->status = command_report_error(node->error);
            continue;
        }

        const RpcPeer *peer = connection_peer(node->connection);
        g_autofree char *protocol = g_strdup_printf("%d.%d", peer->major, peer->minor);
        json_array_append_new(rows, json_pack("{s:s,s:s,s:s,s:s,s:s,s:s*}", "node", peer->node,
                                              "user", peer->user, "role", peer->role, "agent",
                                              peer->agent, "protocol", protocol, "pool_role",
                                              peer->pool_role));
    }
    return json_array_size(rows) == 0 || command_print_result(cmd, rows);
}

gboolean command_api(const CommandContext *cmd, GError **error)
{
    /* Accept any name: the agent may have methods that this program does not know. */
    ApiArguments given = api_arguments(cmd->params);
    g_autoptr(GError) cause = NULL;
    g_autoptr(json_t) params =
        json_text_parse_object(given.params ? given.params : "{}", 0, &cause);
    if (!params)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "params",
                               "the parameters must be a JSON object: %s", cause->message);

    Connection *connection = command_find_connection(cmd, error);
    g_autoptr(json_t) result =
        client_call(cmd->client, connection, given.method, json_incref(params), 0, error);
    if (!result)
        return FALSE;
    g_autofree char *text = cmd->options->format == OUTPUT_YAML ? output_format_yaml(result)
                                                                : output_format_json(result);
    return command_print_text(cmd, text);
}
