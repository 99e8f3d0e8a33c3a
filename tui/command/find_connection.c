/* Finds the node that a command must be sent to. */
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "tui/command/context.h"
#include "tui/command/guest/names.h"

#include <string.h>

/* Returns the method's parameter that names a guest, task or storage, or NULL. */
static const WireParameter *find_param_naming_target_object(const CommandContext *cmd)
{
    const WireMethod *method = cmd->method;
    for (const WireParameter *p = method ? method->parameters : NULL; p && p->name; p++)
        if (p->type == WIRE_TYPE_GUEST || p->type == WIRE_TYPE_TASK ||
            (cmd->command->object == OBJECT_STORAGE && p->names == WIRE_NAMES_STORAGE))
            return p;
    return NULL;
}

/* Finds the node that has the object. Queries all nodes, so that a name that exists on two of
 * them is reported as ambiguous. */
static Connection *find_node_owning_named_object(const CommandContext *cmd,
                                                 const WireParameter *parameter, GError **error)
{
    const char *look_up = cmd->method->name;
    if (parameter->type == WIRE_TYPE_GUEST)
        look_up = "guest.show";
    else if (parameter->type == WIRE_TYPE_TASK)
        look_up = "task.show";

    const json_t *name = json_object_get(cmd->params, parameter->name);
    g_autoptr(GError) worst = NULL;
    Connection *found = NULL;
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        const ClientNode *node = client_node_at(cmd->client, i);
        g_autoptr(GError) failure = NULL;
        GuestShowParams guest = {.guest = json_string_value(name), .brief = true};
        json_t *params = parameter->type == WIRE_TYPE_GUEST
                             ? guest_show_params_json(&guest)
                             : json_pack("{s:O}", parameter->name, name);
        g_autoptr(json_t) result = command_call_node(cmd, i, look_up, params, &failure);
        if (result && found)
            return wire_fail_field_null(
                error, WIRE_ERROR_AMBIGUOUS, parameter->name,
                "both %s and %s have '%s': name one of them with -H", connection_name(found),
                connection_name(node->connection), json_string_value(name));
        if (result)
            found = node->connection;

        /* Prefer any other error to "not found". */
        if (failure && (!worst || (wire_error_code(worst) == WIRE_ERROR_NOT_FOUND &&
                                   wire_error_code(failure) != WIRE_ERROR_NOT_FOUND))) {
            g_clear_error(&worst);
            worst = g_steal_pointer(&failure);
        }
    }

    if (!found)
        return wire_pass_null(error, &worst);
    return found;
}

/* Returns whether connecting to the node failed. That error must then be reported, and no other
 * node may answer for its guests. */
static gboolean has_node_connection_error(const CommandContext *cmd, const char *name)
{
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        const ClientNode *node = client_node_at(cmd->client, i);
        if (node->error && node->connection && g_strcmp0(node->name, name) == 0)
            return TRUE;
    }
    return FALSE;
}

/* If the guest's node is offline, returns the first reachable node, which answers from the
 * cluster's records. */
static Connection *find_node_with_guest_record(const CommandContext *cmd, const char *guest)
{
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        Connection *connection = client_node_at(cmd->client, i)->connection;
        g_autoptr(json_t) known =
            command_call_node(cmd, i, "cluster.guests", json_object(), NULL);
        WIRE_EACH (cluster_guest_item, one, cluster_guests_result(known).guests)
            if (command_id_or_name_matches(one.json, guest))
                return has_node_connection_error(cmd, WIRE_OR(one, node, "")) ? NULL
                                                                              : connection;
        if (known)
            return NULL;
    }
    return NULL;
}

/* The store has a guest's node, and a task's ID ends in its node. */
static gboolean connect_to_likely_owners(const CommandContext *cmd,
                                         const WireParameter *parameter, GError **error)
{
    const char *word = wire_get_string(cmd->params, parameter->name, "");
    g_autoptr(json_t) words = json_array();
    if (parameter->type == WIRE_TYPE_GUEST) {
        wire_array_add(words, word);
        return command_connect_to_owners(cmd, words, error);
    }

    const char *dash = strchr(word, '-');
    if (parameter->type == WIRE_TYPE_TASK && dash)
        wire_array_add(words, dash + 1);
    return client_connect_named_nodes(cmd->client, words, error);
}

/* Returns the connected node that has the guest on record, but misses it; or NULL. */
static Connection *find_node_missing_guest(const CommandContext *cmd, const char *word)
{
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        Connection *connection = client_node_at(cmd->client, i)->connection;
        g_autoptr(json_t) known =
            command_call_node(cmd, i, "cluster.guests", json_object(), NULL);

        WIRE_EACH (cluster_guest_item, guest, cluster_guests_result(known).guests)
            if (command_id_or_name_matches(guest.json, word) &&
                g_strcmp0(guest.state, "missing") == 0 &&
                g_strcmp0(guest.node, connection_name(connection)) == 0)
                return connection;
    }
    return NULL;
}

/* Asks all nodes only as a last resort, since any of them may hang. */
static Connection *find_on_other_nodes(const CommandContext *cmd,
                                       const WireParameter *parameter, GError **error)
{
    if (!connect_to_likely_owners(cmd, parameter, error))
        return NULL;

    g_autoptr(GError) failure = NULL;
    Connection *found = find_node_owning_named_object(cmd, parameter, &failure);
    if (found)
        return found;

    const WireErrorCode code = wire_error_code(failure);
    if (code != WIRE_ERROR_NOT_FOUND && code != WIRE_ERROR_UNREACHABLE)
        return wire_pass_null(error, &failure);

    /* Only its own node can delete what is left of a missing guest. */
    if (code == WIRE_ERROR_NOT_FOUND && parameter->type == WIRE_TYPE_GUEST &&
        cmd->method->loses)
        found = find_node_missing_guest(cmd, wire_get_string(cmd->params, parameter->name, ""));
    if (found)
        return found;

    if (!client_connect_other_nodes(cmd->client, error))
        return NULL;
    return find_node_owning_named_object(cmd, parameter, error);
}

/* In a cluster the object may be on a node other than the named one. Queries the named node
 * first, and connects to the others only if it does not have the object. */
static Connection *find_owning_node_in_cluster(const CommandContext *cmd,
                                               const WireParameter *parameter, GError **error)
{
    g_autoptr(GError) failure = NULL;
    Connection *found = find_node_owning_named_object(cmd, parameter, &failure);
    if (!found && wire_error_code(failure) == WIRE_ERROR_NOT_FOUND) {
        g_clear_error(&failure);
        found = find_on_other_nodes(cmd, parameter, &failure);
    }
    if (found)
        return found;

    WireErrorCode code = wire_error_code(failure);
    if (parameter->type == WIRE_TYPE_GUEST &&
        (code == WIRE_ERROR_NOT_FOUND || code == WIRE_ERROR_UNREACHABLE))
        found = find_node_with_guest_record(
            cmd, wire_get_string(cmd->params, parameter->name, NULL));
    if (!found)
        return wire_pass_null(error, &failure);
    return found;
}

static gboolean is_in_cluster(const CommandContext *cmd)
{
    const ClientNode *node = client_node_at(cmd->client, 0);
    return !node->error && connection_peer(node->connection)->peers;
}

Connection *command_find_connection(const CommandContext *cmd, GError **error)
{
    if (cmd->connection)
        return cmd->connection;

    const WireParameter *parameter = find_param_naming_target_object(cmd);
    gboolean named = parameter && json_object_get(cmd->params, parameter->name) &&
                     !(cmd->command->takes_over && client_node_count(cmd->client) == 1);
    if (named && is_in_cluster(cmd))
        return find_owning_node_in_cluster(cmd, parameter, error);
    if (named && client_node_count(cmd->client) > 1)
        return find_node_owning_named_object(cmd, parameter, error);

    if (client_node_count(cmd->client) > 1)
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "this command works on one node: use -H only once");
    return client_connection(cmd->client, 0, error);
}
