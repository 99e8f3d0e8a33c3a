#include "tui/command/guest/unreached.h"

#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"

/* Returns the set of their names. */
static json_t *find_unreached_nodes(Client *client)
{
    json_t *names = json_object();
    for (guint i = 0; i < client_node_count(client); i++) {
        const ClientNode *node = client_node_at(client, i);
        if (node->error)
            wire_set_boolean(names, node->name ? node->name : connection_name(node->connection),
                             TRUE);
    }
    return names;
}

static json_t *make_row(const CommandContext *cmd, const json_t *guest)
{
    g_autoptr(json_t) known = json_pack("{s:s}", "state", "unknown");
    SPLIT_EACH (member, "id name node type pool tags", " ")
        (void)json_object_set(known, member, json_object_get(guest, member));

    const GuestListParams params = guest_list_params(cmd->params);
    if (!params.given.fields)
        return g_steal_pointer(&known);

    json_t *row = params.rows ? json_array() : json_object();
    STRINGS_EACH (field, params.fields) {
        json_t *value = json_object_get(known, field);
        if (params.rows)
            json_array_append(row, value ? value : json_null());
        else if (value)
            json_object_set(row, field, value);
    }
    return row;
}

void unreached_add_guests(const CommandContext *cmd, json_t *rows)
{
    if (cmd->command->object != OBJECT_GUEST)
        return;

    g_autoptr(json_t) unreached = find_unreached_nodes(cmd->client);
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        if (json_object_size(unreached) == 0)
            return;

        g_autoptr(json_t) answer =
            command_call_node(cmd, i, "cluster.guests", json_object(), NULL);
        const json_t *guests = cluster_guests_result(answer).guests;
        WIRE_EACH (cluster_guest_item, guest, guests)
            if (json_object_get(unreached, WIRE_OR(guest, node, "")))
                json_array_append_new(rows, make_row(cmd, guest.json));

        /* The other nodes of that cluster would repeat them. */
        WIRE_EACH (cluster_guest_item, guest, guests)
            (void)json_object_del(unreached, WIRE_OR(guest, node, ""));
    }
}
