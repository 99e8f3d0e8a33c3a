#include "tui/view/guest/lookup.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/values/volume_use.h"

enum { DEADLINE = 15000 /* ms */ };

static void ask_next_node(GuestLookup *lookup);

static void add_guest(const GuestLookup *lookup, const char *id)
{
    const ModelGuest *guest =
        model_find_guest_near(console_inventory(lookup->console), lookup->next_node - 1, id);
    if (guest)
        table_add_found(lookup->table, &guest->base);
}

/* A node that fails costs only its own matches. */
static void on_answer(const json_t *result, const GError *error, gpointer user)
{
    GuestLookup *lookup = user;
    lookup->call = NULL;
    if (!g_str_equal(lookup->filter, table_get_filter(lookup->table)))
        return;

    WIRE_EACH (cluster_guest_item, guest, cluster_guests_result(result).guests)
        add_guest(lookup, WIRE_OR(guest, id, NULL));
    WIRE_EACH (volume_item, volume, volume_list_result(result).volumes)
        if (volume_get_use(volume.json) != VOLUME_UNUSED)
            add_guest(lookup, volume.owner);

    console_queue_redraw(lookup->console);
    ask_next_node(lookup);
}

static void ask(GuestLookup *lookup, const ModelNode *node, const char *method,
                const char *parameter)
{
    json_t *params = json_pack("{s:o}", parameter, wire_json_string_new(lookup->filter));
    lookup->call = cluster_call(console_current_cluster(lookup->console), node->base.node,
                                method, params, DEADLINE, on_answer, lookup);
}

static bool is_part_of_mac_address(const char *text)
{
    return g_regex_match_simple("^[[:xdigit:]]{2}([:-][[:xdigit:]]{2}){2,5}$", text,
                                G_REGEX_RAW, 0);
}

/* One member knows the MAC addresses of its whole cluster. */
static void ask_next_node(GuestLookup *lookup)
{
    const Model *model = console_inventory(lookup->console);
    const ModelNode *member = action_choose_node_to_query(model, NULL);
    const bool is_mac = is_part_of_mac_address(lookup->filter);

    while (!lookup->call && lookup->next_node < model_node_count(model)) {
        const ModelNode *node = model_node_at(model, lookup->next_node++);
        if (!node || node->connection != MODEL_CONNECTION_UP)
            continue;

        if (is_mac && (!node->cluster || node == member))
            ask(lookup, node, "cluster.guests", "search");
        else if (model_find_object(model, node->base.node, OBJECT_STORAGE, lookup->filter))
            ask(lookup, node, "volume.list", "storage");
    }
}

void guest_lookup_follow_filter(GuestLookup *lookup)
{
    const char *filter = table_get_filter(lookup->table);
    if (g_strcmp0(filter, lookup->filter) == 0)
        return;

    guest_lookup_clear(lookup);
    lookup->filter = g_strdup(filter);
    if (*filter)
        ask_next_node(lookup);
}

void guest_lookup_clear(GuestLookup *lookup)
{
    cluster_call_cancel(&lookup->call);
    g_clear_pointer(&lookup->filter, g_free);
    lookup->next_node = 0;
}
