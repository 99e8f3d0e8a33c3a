#include "tui/command/guest/names.h"

#include "backend/wire/namesakes.h"
#include "backend/wire/params/results.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/warning.h"

#include <string.h>

static Connection *find_first_connected(Client *client)
{
    for (guint i = 0; i < client_node_count(client); i++)
        if (!client_node_at(client, i)->error)
            return client_node_at(client, i)->connection;
    return NULL;
}

/* Returns a new array of the nodes given with -H or --node, or NULL. The node that a command
 * happens to be typed on is not a choice. */
static json_t *list_chosen_nodes(const CommandContext *cmd, Connection *asked)
{
    const gboolean by_option = cmd->command->at_node && node_arguments(cmd->params).node;
    if (!by_option && cmd->options->targets->len == 0)
        return NULL;

    g_autoptr(json_t) nodes = json_array();
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        const Connection *connection = client_node_at(cmd->client, i)->connection;
        const char *name = connection_name(connection);

        /* In another cluster, the chosen ID would mean another guest. */
        if (connection != asked &&
            !wire_array_find(connection_peer(asked)->peers, "name", name))
            return NULL;
        wire_array_add(nodes, name);
    }
    return g_steal_pointer(&nodes);
}

/* Returns a reply of cluster.guests that has at least the guests that the words can mean. */
static json_t *query_store(const CommandContext *cmd, Connection *asked, json_t *words,
                           GError **error)
{
    const WireMethod *method = wire_method_find("cluster.guests");

    json_t *params = json_pack("{s:O}", "named", words);
    if (!wire_parameters_validate_values(method->name, method->parameters, params, NULL))
        json_object_clear(params);
    return command_send_rpc(cmd, asked, method->name, params, error);
}

gboolean command_connect_to_owners(const CommandContext *cmd, json_t *words, GError **error)
{
    /* The given nodes may be of several clusters. */
    g_autoptr(json_t) owners = json_array();
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        const ClientNode *node = client_node_at(cmd->client, i);
        if (node->error || node->name)
            continue;

        const RpcPeer *peer = connection_peer(node->connection);
        if (!peer || !peer->peers)
            continue;

        g_autoptr(json_t) reply = query_store(cmd, node->connection, words, NULL);
        if (!reply)
            return client_connect_other_nodes(cmd->client, error);

        WIRE_EACH (cluster_guest_item, guest, cluster_guests_result(reply).guests)
            JSON_EACH (word, words)
                if (namesakes_word_may_mean(json_string_value(word), guest.json))
                    wire_array_add(owners, guest.node);
    }
    return client_connect_named_nodes(cmd->client, owners, error);
}

/* Returns a new array of the guests that the command can mean. */
static json_t *fetch_guests(const CommandContext *cmd, Connection *asked, json_t *words,
                            GError **error)
{
    g_autoptr(json_t) reply = query_store(cmd, asked, words, error);
    if (!reply)
        return NULL;

    json_t *guests = json_array();
    WIRE_EACH (cluster_guest_item, guest, cluster_guests_result(reply).guests)
        if (!cmd->command->type || g_str_has_prefix(guest.id, cmd->command->type))
            json_array_append(guests, guest.json);
    return guests;
}

static gboolean check_without_guests(const NamesakeCheck *check, GError **failure,
                                     GError **error)
{
    const WireErrorCode code = wire_error_code(*failure);
    if (code == WIRE_ERROR_CANCELLED || code == WIRE_ERROR_TIMEOUT)
        return wire_pass(error, failure);

    /* The command's own call explains a lack of rights better. */
    if (code == WIRE_ERROR_NOT_ALLOWED || code == WIRE_ERROR_AUTH)
        return TRUE;
    if (!check->loses || check->previews || check->nodes)
        return TRUE;

    return wire_fail(error, code,
                     "cannot check that only one guest has this name: %s. Give the guest's ID, "
                     "such as vm/100",
                     (*failure)->message);
}

static gboolean check_call(const CommandContext *cmd, const WireMethod *method, json_t *params,
                           GError **error)
{
    g_autoptr(json_t) words = namesakes_list_words(method, params);
    if (json_array_size(words) == 0 && cmd->guests->len < 2)
        return TRUE;

    /* A standalone node sees all guests, and refuses an ambiguous name itself. */
    Connection *asked = find_first_connected(cmd->client);
    if (!asked || !connection_peer(asked)->peers)
        return TRUE;

    PTR_EACH (const char, word, cmd->guests)
        if (!wire_array_has(words, word))
            wire_array_add(words, word);

    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) guests = fetch_guests(cmd, asked, words, &failure);
    g_autoptr(json_t) nodes = list_chosen_nodes(cmd, asked);
    g_autoptr(json_t) warnings = json_array();
    const NamesakeCheck check = {
        .guests = guests,
        .nodes = nodes,
        .loses = cmd->command->loses || namesakes_call_loses_data(method, params),
        .previews = plan_arguments(params).plan || wire_get_boolean(params, "preview", FALSE) ||
                    g_str_has_suffix(method->name, "_plan"),
        .warnings = warnings};
    if (!guests)
        return check_without_guests(&check, &failure, error);

    if (!namesakes_check_params(&check, method, params, error))
        return FALSE;

    for (guint i = 0; i < cmd->guests->len; i++) {
        char **word = (char **)&cmd->guests->pdata[i];
        const char *meant = namesakes_check_word(&check, "guest", *word, error);
        if (!meant)
            return FALSE;

        text_replace_owned(word, g_strdup(meant));
    }

    JSON_EACH (warning, warnings)
        command_print_warning("%s", json_string_value(warning));
    return TRUE;
}

/* The command itself reports an unknown method, or parameters that are not JSON. */
static gboolean check_api_call(const CommandContext *cmd, GError **error)
{
    const ApiArguments given = api_arguments(cmd->params);
    const WireMethod *method = wire_method_find(given.method);
    g_autoptr(json_t) params = json_loads(WIRE_OR(given, params, ""), 0, NULL);
    if (!method || !json_is_object(params))
        return TRUE;

    /* The parameters stay as they are, since this command never turns to another node. */
    return check_call(cmd, method, params, error);
}

gboolean command_check_guest_names(const CommandContext *cmd, GError **error)
{
    if (cmd->command->run == command_api)
        return check_api_call(cmd, error);
    if (!cmd->method)
        return TRUE;

    return check_call(cmd, cmd->method, cmd->params, error);
}
