/* Commands that read, and finding the node that an object is on. */
#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "backend/wire/task.h"
#include "backend/wire/text.h"
#include "tui/command/act.h"
#include "tui/command/output.h"
#include "tui/command/own.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* An older agent refuses the parameters that only spare it work. */
static gboolean all_speak_minor(const Act *act, int minor)
{
    for (guint i = 0; i < client_count(act->client); i++) {
        const ClientNode *node = client_node(act->client, i);
        const RpcPeer *peer = node->error ? NULL : connection_peer(node->connection);
        if (!node->error && (!peer || peer->minor < minor))
            return FALSE;
    }
    return TRUE;
}

/* The parameter that names an object, and the method that looks it up. */
static const WireParameter *object_parameter(const Act *act, const char **look_up)
{
    const WireMethod *method = act->method;
    for (const WireParameter *p = method ? method->parameters : NULL; p && p->name; p++) {
        *look_up = p->type == WIRE_TYPE_GUEST  ? "guest.show"
                   : p->type == WIRE_TYPE_TASK ? "task.show"
                                               : NULL;
        if (!*look_up && act->command->object == OBJECT_STORAGE &&
            p->names == WIRE_NAMES_STORAGE)
            *look_up = method->name;
        if (*look_up)
            return p;
    }
    return NULL;
}

/* One of several nodes has it: ask them all, so that a name that two of them
 * have is not taken for either. */
static Connection *search(const Act *act, const WireParameter *parameter, const char *look_up,
                          GError **error)
{
    const json_t *name = json_object_get(act->params, parameter->name);
    g_autoptr(GError) worst = NULL;
    Connection *found = NULL;
    for (guint i = 0; i < client_count(act->client); i++) {
        const ClientNode *node = client_node(act->client, i);
        g_autoptr(GError) failure = node->error ? g_error_copy(node->error) : NULL;
        g_autoptr(json_t) result = NULL;
        if (!failure) {
            json_t *params = json_object();
            json_object_set(params,
                            parameter->type == WIRE_TYPE_GUEST ? "guest" : parameter->name,
                            (json_t *)(gintptr)name);
            if (parameter->type == WIRE_TYPE_GUEST && all_speak_minor(act, 1))
                json_object_set_new(params, "brief", json_true());
            result = act_call(act, node->connection, look_up, params, &failure);
        }
        if (result && found)
            return wire_fail_field_null(
                error, WIRE_ERROR_AMBIGUOUS, parameter->name,
                "both %s and %s have '%s': name one of them with -H", connection_name(found),
                connection_name(node->connection), json_string_value(name));
        if (result)
            found = node->connection;
        /* A node that could not say weighs more than one that has it not. */
        if (failure && (!worst || wire_error_code(worst) == WIRE_ERROR_NOT_FOUND)) {
            g_clear_error(&worst);
            worst = g_steal_pointer(&failure);
        }
    }
    if (!found)
        g_propagate_error(error, g_steal_pointer(&worst));
    return found;
}

static gboolean is_meant(const json_t *guest, const char *text)
{
    const char *id = wire_get_string(guest, "id", ""), *number = strchr(id, '/');
    return strcmp(id, text) == 0 || (number && strcmp(number + 1, text) == 0) ||
           strcmp(wire_get_string(guest, "name", ""), text) == 0;
}

/* Then it is to be said why, and nobody else can speak for its guests. */
static gboolean was_tried(const Act *act, const char *name)
{
    for (guint i = 0; i < client_count(act->client); i++) {
        const ClientNode *node = client_node(act->client, i);
        if (node->error && node->connection && g_strcmp0(node->name, name) == 0)
            return TRUE;
    }
    return FALSE;
}

/* The guest's node is not there: then the first node that is speaks for it, from what the
 * cluster knows. */
static Connection *find_speaker(const Act *act, const char *guest)
{
    for (guint i = 0; i < client_count(act->client); i++) {
        const ClientNode *node = client_node(act->client, i);
        g_autoptr(json_t) known = node->error ? NULL
                                              : act_call(act, node->connection,
                                                         "cluster.guests", json_object(), NULL);
        size_t index;
        const json_t *one;
        json_array_foreach(json_object_get(known, "guests"), index, one)
        {
            if (is_meant(one, guest))
                return was_tried(act, wire_get_string(one, "node", "")) ? NULL
                                                                        : node->connection;
        }
        if (known)
            return NULL;
    }
    return NULL;
}

/* In a cluster whoever is asked for may be on another node than the one that was named: it
 * is asked first, and the others are reached only when it has it not. */
static Connection *search_cluster(const Act *act, const WireParameter *parameter,
                                  const char *look_up, GError **error)
{
    g_autoptr(GError) failure = NULL;
    Connection *found = search(act, parameter, look_up, &failure);
    if (!found && wire_error_code(failure) == WIRE_ERROR_NOT_FOUND) {
        if (!client_add_peers(act->client, act->options, error))
            return NULL;
        g_clear_error(&failure);
        found = search(act, parameter, look_up, &failure);
    }
    WireErrorCode code = found ? WIRE_ERROR_FAILED : wire_error_code(failure);
    if (!found && parameter->type == WIRE_TYPE_GUEST &&
        (code == WIRE_ERROR_NOT_FOUND || code == WIRE_ERROR_UNREACHABLE))
        found =
            find_speaker(act, json_string_value(json_object_get(act->params, parameter->name)));
    if (!found)
        g_propagate_error(error, g_steal_pointer(&failure));
    return found;
}

static gboolean in_cluster(const Act *act)
{
    const ClientNode *node = client_node(act->client, 0);
    return !node->error && connection_peer(node->connection)->peers;
}

Connection *act_find_connection(const Act *act, GError **error)
{
    const char *look_up = NULL;
    const WireParameter *parameter = object_parameter(act, &look_up);
    gboolean named = parameter && json_object_get(act->params, parameter->name);
    if (named && in_cluster(act))
        return search_cluster(act, parameter, look_up, error);
    if (named && client_count(act->client) > 1)
        return search(act, parameter, look_up, error);
    if (client_count(act->client) > 1)
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "%s is for one node: give -H once",
                              act->method ? act->method->name : act->command->noun);
    const ClientNode *node = client_node(act->client, 0);
    if (!node->error)
        return node->connection;
    g_propagate_error(error, g_error_copy(node->error));
    return NULL;
}

/* Another one of its cluster has answered already. */
static gboolean is_answered_for(const Act *act, guint index)
{
    const json_t *peers = connection_peer(client_node(act->client, index)->connection)->peers;
    for (guint i = 0; peers && i < index; i++) {
        const ClientNode *other = client_node(act->client, i);
        if (!other->error && json_equal(peers, connection_peer(other->connection)->peers))
            return TRUE;
    }
    return FALSE;
}

/* Adds the rows of one more node. One that was there already, but for its node, gets that
 * node's name, too: several nodes see a storage that they share. seen: text of a row -> the
 * row. */
static void join_rows(const Act *act, json_t *all, const json_t *result, const char *node,
                      GHashTable *seen)
{
    size_t index;
    json_t *row, *rows = json_object_get(result, act->command->key);
    g_autofree char *hint = wire_text_clean(wire_get_string(result, "hint", ""), -1, FALSE);
    if (!json_array_size(rows) && act->options->format == OUTPUT_TABLE)
        fprintf(stderr, "%s has no %s%s%s\n", node, act->command->key, *hint ? "; " : "", hint);
    json_array_foreach(rows, index, row)
    {
        g_autoptr(json_t) bare = json_copy(row);
        json_object_del(bare, "node");
        char *text = json_dumps(bare, JSON_COMPACT | JSON_SORT_KEYS);
        json_t *there = g_hash_table_lookup(seen, text);
        if (there)
            json_object_set_new(there, "node",
                                json_sprintf("%s %s", wire_get_string(there, "node", ""),
                                             wire_get_string(row, "node", "")));
        else
            json_array_append(all, row);
        g_hash_table_insert(seen, g_strdup(text), there ? there : row);
        free(text);
    }
}

/* Asks every node; tells of those that fail and goes on. */
static json_t *ask_all(const Act *act)
{
    gboolean same = act->command->run == act_list_once;
    json_t *all = json_array();
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    for (guint i = 0; i < client_count(act->client); i++) {
        const ClientNode *node = client_node(act->client, i);
        if (same && !node->error && is_answered_for(act, i))
            continue;
        g_autoptr(GError) error = node->error ? g_error_copy(node->error) : NULL;
        g_autoptr(json_t) result = NULL;
        if (!error)
            result = act_call(act, node->connection, act->method->name,
                              act_params(act, act->method), &error);
        if (error)
            *act->status = act_complain(error);
        else if (act->command->run == act_list_shared)
            join_rows(act, all, result, connection_name(node->connection), seen);
        else if (act->command->key)
            json_array_extend(all, json_object_get(result, act->command->key));
        else
            json_array_append(all, result);
    }
    return all;
}

/* A table needs only the values of its columns: a fifth of the work for many rows. */
static void ask_for_columns(const Act *act)
{
    json_t *params = act->params;
    if (!wire_parameter_find(act->method, "rows") || act->options->format != OUTPUT_TABLE ||
        !all_speak_minor(act, WIRE_PROTOCOL_MINOR)) /* an older one refuses a later column */
        return;
    /* The fields that a person names are not in the order of the columns. */
    gboolean named = json_object_get(params, "fields") != NULL;
    json_object_set_new(params, "rows", json_boolean(!named));
    if (named)
        return;
    json_t *fields = json_array();
    for (const CommandColumn *column = act->command->columns; column->key; column++)
        json_array_append_new(fields, json_string(column->key));
    json_object_set_new(params, "fields", fields);
}

gboolean act_list(const Act *act, GError **error)
{
    const WireParameter *guest = wire_parameter_find(act->method, "guest");
    if (guest && guest->required) {
        g_autoptr(json_t) result = act_call_method(act, NULL, error);
        return result && act_print(act, json_object_get(result, act->command->key));
    }
    return client_add_peers(act->client, act->options, error) && act_list_once(act, error);
}

gboolean act_list_once(const Act *act, GError **error)
{
    ask_for_columns(act); /* only now is it known what all nodes speak */
    g_autoptr(json_t) rows = ask_all(act);
    return (json_array_size(rows) == 0 && *act->status != 0) || act_print(act, rows);
}

gboolean act_list_shared(const Act *act, GError **error)
{
    if (!client_add_peers(act->client, act->options, error))
        return FALSE;
    g_autoptr(json_t) rows = ask_all(act);
    gboolean is_told = *act->status != 0 || act->options->format == OUTPUT_TABLE;
    return (json_array_size(rows) == 0 && is_told) || act_print(act, rows);
}

gboolean act_show(const Act *act, GError **error)
{
    const char *look_up;
    if (client_count(act->client) > 1 && !object_parameter(act, &look_up)) {
        /* node show over several nodes: one after the other */
        g_autoptr(json_t) all = ask_all(act);
        if (act->options->format != OUTPUT_TABLE)
            return act_print(act, all);
        size_t index;
        json_t *one;
        json_array_foreach(all, index, one)
        {
            if (index)
                output_print("\n");
            act_print(act, one);
        }
        return TRUE;
    }
    g_autoptr(json_t) result = act_call_method(act, NULL, error);
    if (!result)
        return FALSE;
    if (act->method->waits && task_state_of(result) != TASK_DONE)
        *act->status = 1;
    return act_print(act, result);
}

/* A text or lines: raw for people, the result itself in the other formats. */
gboolean act_text(const Act *act, GError **error)
{
    g_autoptr(json_t) result = act_call_method(act, NULL, error);
    if (!result)
        return FALSE;
    if (act->options->format != OUTPUT_TABLE)
        return act_print(act, result);
    const json_t *value = json_object_get(result, act->command->key);
    g_autoptr(GString) text = g_string_new(json_string_value(value));
    size_t index;
    json_t *line;
    json_array_foreach(value, index, line)
    {
        if (json_is_string(line))
            g_string_append_printf(text, "%s\n", json_string_value(line));
        else {
            g_autofree char *cell = output_cell(NULL, line);
            g_string_append_printf(text, "%s\n", cell);
        }
    }
    if (text->len && text->str[text->len - 1] != '\n')
        g_string_append_c(text, '\n');
    return act_write(act, text->str);
}

gboolean act_whoami(const Act *act, GError **error)
{
    g_autoptr(json_t) rows = json_array();
    for (guint i = 0; i < client_count(act->client); i++) {
        const ClientNode *node = client_node(act->client, i);
        if (node->error) {
            *act->status = act_complain(node->error);
            continue;
        }
        const RpcPeer *peer = connection_peer(node->connection);
        g_autofree char *protocol = g_strdup_printf("%d.%d", peer->major, peer->minor);
        json_array_append_new(rows, json_pack("{s:s,s:s,s:s,s:s,s:s}", "node", peer->node,
                                              "user", peer->user, "role", peer->role, "agent",
                                              peer->agent, "protocol", protocol));
    }
    return json_array_size(rows) == 0 || act_print(act, rows);
}

static json_t *read_parameters(const char *text, GError **error)
{
    json_error_t where;
    json_t *params = text ? json_loads(text, JSON_REJECT_DUPLICATES, &where) : json_object();
    if (json_is_object(params))
        return params;
    wire_error_set_field(error, WIRE_ERROR_PARAMS, "params",
                         "the parameters must be a JSON object: %s",
                         params ? "this is another value" : where.text);
    json_decref(params);
    return NULL;
}

gboolean act_api(const Act *act, GError **error)
{
    /* Any name goes: the agent may know methods that this program does not. */
    ApiArguments given = api_arguments(act->params);
    g_autoptr(json_t) params = read_parameters(given.params, error);
    Connection *connection = params ? act_find_connection(act, error) : NULL;
    g_autoptr(json_t) result = connection ? client_call(act->client, connection, given.method,
                                                        json_incref(params), 0, error)
                                          : NULL;
    if (!result)
        return FALSE;
    g_autofree char *text =
        act->options->format == OUTPUT_YAML ? output_yaml(result) : output_json(result);
    return act_write(act, text);
}
