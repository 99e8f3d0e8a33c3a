#include "tui/connection/routes.h"

#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

#include <string.h>

static void connection_route_clear(gpointer data)
{
    connect_target_free(((Route *)data)->target);
}

static void add_route(GArray *routes, const char *host, const Target *reporter,
                      gboolean through)
{
    /* Force ssh://, because "local" and unix: refer to this machine, never to another node. */
    g_autofree char *user =
        reporter->user ? g_strconcat(reporter->user, "@", NULL) : g_strdup("");
    g_autofree char *text =
        g_strdup_printf(strchr(host, ':') ? "ssh://%s[%s]" : "ssh://%s%s", user, host);
    g_autoptr(Target) target = connect_target_parse(text, NULL);
    if (!target || routes->len >= ROUTES_MAX)
        return;

    text_replace_with_copy(&target->name, host);
    Route route = {g_steal_pointer(&target), through};
    g_array_append_val(routes, route);
}

GArray *routes_list_ways_to_reach_node(const json_t *peer, const Target *reporter)
{
    const PeerItem node = peer_item(peer);
    GArray *routes = g_array_new(FALSE, FALSE, sizeof(Route));
    g_array_set_clear_func(routes, connection_route_clear);

    add_route(routes, node.name, reporter, FALSE);
    JSON_EACH (address, node.addresses)
        if (json_is_string(address))
            add_route(routes, json_string_value(address), reporter, FALSE);
    JSON_EACH (address, reporter->path ? NULL : node.addresses)
        if (json_is_string(address))
            add_route(routes, json_string_value(address), reporter, TRUE);
    return routes;
}
