#include "backend/net/kernel.h"

#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <string.h>

/* One repair can require another: deleting an address also deletes its routes. */
enum { IP_SECONDS = 20, REPAIR_ROUNDS = 4, POLL_MS = 250 };

/* ---- reading ---- */

static json_t *run_ip_json(const char *const *argv, GError **error)
{
    g_autofree char *output = NULL;
    if (!program_run(argv, IP_SECONDS, &output, error))
        return NULL;

    json_t *list = json_loads(output, 0, NULL);
    if (!list)
        return wire_fail_null(error, WIRE_ERROR_FAILED, "the output of 'ip -json' is not JSON");
    return list;
}

json_t *net_kernel_read(GError **error)
{
    const char *const show_links[] = {"ip", "-json", "-details", "address", "show", NULL};
    const char *const show_routes[] = {"ip", "-json", "route", "show", "table", "all", NULL};

    g_autoptr(json_t) list = run_ip_json(show_links, error);
    if (!list)
        return NULL;

    json_t *routes = run_ip_json(show_routes, error);
    if (!routes)
        return NULL;

    json_t *links = json_object();
    JSON_EACH (entry, list) {
        const IpLink link = ip_link(entry);
        json_object_set(links, WIRE_OR(link, ifname, ""), entry);
    }
    return json_pack("{s:o,s:o}", "links", links, "routes", routes);
}

const json_t *net_kernel_find_link(const json_t *state, const char *name)
{
    const json_t *link = json_object_getn(net_kernel(state).links, name, strcspn(name, ":"));
    return json_is_object(link) ? link : NULL;
}

const char *net_kernel_link_kind(const json_t *link)
{
    return wire_get_string(ip_link(link).linkinfo, "info_kind", "");
}

const json_t *net_kernel_link_settings(const json_t *link)
{
    return json_object_get(ip_link(link).linkinfo, "info_data");
}

gboolean net_kernel_link_is_up(const json_t *link)
{
    return wire_strings_contain(ip_link(link).flags, "UP");
}

gboolean net_kernel_is_tap_or_veth(const json_t *link)
{
    return text_is_any(net_kernel_link_kind(link), "tun", "veth");
}

gboolean net_kernel_link_is_virtual(const json_t *link)
{
    return text_is_any(net_kernel_link_kind(link), "bridge", "bond", "vlan", "vxlan");
}

static char *address_text(const json_t *address)
{
    const IpAddress fields = ip_address(address);
    return g_strdup_printf("%s/%d", fields.local, (int)fields.prefixlen);
}

GStrv net_kernel_addresses(const json_t *link, const char *family)
{
    g_autoptr(GStrvBuilder) list = g_strv_builder_new();
    JSON_EACH (address, ip_link(link).addr_info) {
        g_autofree char *text = address_text(address);
        if (!net_address_in_subnet(text, "fe80::/10") &&
            (!family || strcmp(net_address_family(text), family) == 0))
            g_strv_builder_add(list, text);
    }
    return g_strv_builder_end(list);
}

const json_t *net_kernel_find_address(const json_t *link, const char *address)
{
    JSON_EACH (entry, ip_link(link).addr_info) {
        /* On a point-to-point address, the prefix length belongs to the peer. */
        const IpAddress own = ip_address(entry);
        g_autofree char *text = own.given.address ? g_strdup(own.local) : address_text(entry);
        if (net_address_equal(text, address))
            return entry;
    }
    return NULL;
}

const char *net_kernel_route_family(const json_t *route)
{
    return ip_route(route).given.pref ? "inet6" : "inet";
}

gboolean net_kernel_has_default_route(const json_t *state, const char *link,
                                      const char *gateway)
{
    /* A VRF's table is not compared: the link gives its number, but a route may give a name. */
    const json_t *info = ip_link(net_kernel_find_link(state, link)).linkinfo;
    const gboolean in_vrf = g_str_equal(wire_get_string(info, "info_slave_kind", ""), "vrf");
    WIRE_EACH (ip_route, route, net_kernel(state).routes)
        if (g_str_equal(route.dst, "default") && g_str_equal(route.dev, link) &&
            (in_vrf || g_str_equal(WIRE_OR(route, table, "main"), "main")) &&
            net_address_equal(route.gateway, gateway))
            return TRUE;
    return FALSE;
}

gboolean net_kernel_route_is_static(const json_t *route)
{
    const IpRoute fields = ip_route(route);
    if (fields.given.type)
        return FALSE;

    /* ifupdown2 adds its gateway routes with the protocol "kernel". */
    const char *protocol = WIRE_OR(fields, protocol, "static");
    if (strcmp(protocol, "kernel") == 0)
        return fields.given.gateway;
    return strcmp(protocol, "static") == 0;
}

/* ---- commands ---- */

/* Adds "WORD VALUE" if the object has that member. */
static void append_option_from_json(GStrvBuilder *argv, const char *word, const json_t *object,
                                    const char *member)
{
    const json_t *value = json_object_get(object, member);
    g_autofree char *text = json_is_integer(value) ? g_strdup_printf("%" JSON_INTEGER_FORMAT,
                                                                     json_integer_value(value))
                                                   : g_strdup(json_string_value(value));
    if (text)
        g_strv_builder_add_many(argv, word, text, NULL);
}

GStrv net_kernel_build_ip_address_argv(const char *verb, const json_t *address,
                                       const char *link)
{
    g_autoptr(GStrvBuilder) argv = g_strv_builder_new();
    const IpAddress fields = ip_address(address);
    g_autofree char *peer =
        g_strdup_printf("%s/%d", WIRE_OR(fields, address, fields.local), (int)fields.prefixlen);

    g_strv_builder_add_many(argv, "ip", "address", verb, NULL);
    if (fields.given.address)
        g_strv_builder_add_many(argv, fields.local, "peer", NULL);
    g_strv_builder_add_many(argv, peer, "dev", link, NULL);
    if (strcmp(verb, "add") == 0) {
        append_option_from_json(argv, "broadcast", address, "broadcast");
        append_option_from_json(argv, "scope", address, "scope");
        append_option_from_json(argv, "valid_lft", address, "valid_life_time");
        append_option_from_json(argv, "preferred_lft", address, "preferred_life_time");
    }
    return g_strv_builder_end(argv);
}

GStrv net_kernel_build_ip_route_argv(const char *verb, const json_t *route, const char *link)
{
    static const char *const members[][2] = {
        {"via", "gateway"}, {"from", "from"},   {"src", "prefsrc"},   {"metric", "metric"},
        {"table", "table"}, {"scope", "scope"}, {"proto", "protocol"}};
    g_autoptr(GStrvBuilder) argv = g_strv_builder_new();
    const IpRoute fields = ip_route(route);

    g_strv_builder_add_many(argv, "ip", "-family", net_kernel_route_family(route), "route",
                            verb, fields.dst, "dev", link, NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(members); i++)
        append_option_from_json(argv, members[i][0], route, members[i][1]);
    if (wire_strings_contain(fields.flags, "onlink"))
        g_strv_builder_add(argv, "onlink");
    return g_strv_builder_end(argv);
}

gboolean net_kernel_run_iproute2(GStrv command, const Job *job)
{
    g_autoptr(GError) error = NULL;
    gboolean done = program_run((const char *const *)command, IP_SECONDS, NULL, &error);
    if (!done)
        job_log(job, "%s", error->message);
    g_strfreev(command);
    return done;
}

/* ---- repairing until the kernel matches ---- */

struct NetMismatches {
    GString *text;
    GPtrArray *repairs; /* of GStrv */
    gboolean pending;
    int round; /* how many rounds of repairs have run */
};

void net_mismatch_add(NetMismatches *list, GStrv repair, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    text_append_item(list->text, ", ", "%s", text);
    if (repair)
        g_ptr_array_add(list->repairs, repair);
}

void net_mismatch_add_as_pending(NetMismatches *list, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    text_append_item(list->text, ", ", "%s", text);
    list->pending = TRUE;
}

gboolean net_kernel_reconcile_state(NetCompare compare, gconstpointer goal, const Job *job,
                                    GError **error)
{
    Waiter waiter =
        waiter_with_retry_timeout(NULL, NET_PENDING_SECONDS, POLL_MS * G_TIME_SPAN_MILLISECOND);
    for (int rounds = 0;;) {
        g_autoptr(json_t) state = net_kernel_read(error);
        g_autoptr(GString) text = g_string_new(NULL);
        g_autoptr(GPtrArray) repairs =
            g_ptr_array_new_with_free_func((GDestroyNotify)g_strfreev);
        NetMismatches list = {.text = text, .repairs = repairs, .round = rounds};
        if (!state)
            return FALSE;

        compare(state, goal, &list);
        if (!text->len)
            return TRUE;

        if (repairs->len && rounds++ < REPAIR_ROUNDS) {
            PTR_EACH (char *, repair, repairs)
                (void)net_kernel_run_iproute2(g_strdupv(repair), job);
        } else if (!list.pending || !wait_before_retry(&waiter)) {
            return wire_fail(error, WIRE_ERROR_FAILED, "%s", text->str);
        }
    }
}

/* ---- snapshots ---- */

json_t *net_kernel_take_snapshot_of_links(const json_t *state, const char *const *names)
{
    json_t *links = json_object(), *routes = json_array();
    for (; *names; names++)
        json_object_setn_new(links, *names, strcspn(*names, ":"), json_null());

    g_autoptr(json_t) named = json_copy(links);
    const NetKernel kernel = net_kernel(state);
    JSON_MEMBERS (name, link, kernel.links) {
        if (json_object_get(named, name)) {
            json_object_set(links, name, link);
        } else if (json_object_get(named, ip_link(link).master)) {
            /* Guests may start and stop after this snapshot, so identify their ports by
             * ifindex. */
            json_object_set_new(links, name,
                                net_kernel_is_tap_or_veth(link)
                                    ? json_pack("{s:b,s:O,s:O,s:O}", "guest", TRUE, "ifindex",
                                                json_object_get(link, "ifindex"), "mtu",
                                                json_object_get(link, "mtu"), "master",
                                                json_object_get(link, "master"))
                                    : json_incref(link));
        }
    }

    JSON_EACH (route, kernel.routes)
        if (net_kernel_route_is_static(route) && json_object_get(links, ip_route(route).dev))
            json_array_append(routes, route);
    return json_pack("{s:o,s:o}", "links", links, "routes", routes);
}

static gboolean json_members_equal(const json_t *a, const json_t *b, const char *member)
{
    const json_t *one = json_object_get(a, member), *other = json_object_get(b, member);
    return one == other || json_equal(one, other);
}

/* A DHCP server may assign a different address than before. Dynamic IPv6 addresses are ignored,
 * because routers advertise them again. */
static void compare_addresses(const char *name, const json_t *was, const json_t *is,
                              NetMismatches *list)
{
    g_auto(GStrv) before = net_kernel_addresses(was, NULL);
    g_auto(GStrv) now = net_kernel_addresses(is, NULL);
    gboolean had_lease = FALSE, has_lease = FALSE;

    for (char **text = before; *text; text++)
        had_lease |=
            !strchr(*text, ':') && ip_address(net_kernel_find_address(was, *text)).dynamic;

    for (char **text = now; *text; text++) {
        const json_t *address = net_kernel_find_address(is, *text);
        gboolean lease = ip_address(address).dynamic && (strchr(*text, ':') || had_lease);
        has_lease |= lease && !strchr(*text, ':');
        if (!lease && !net_kernel_find_address(was, *text))
            net_mismatch_add(list, net_kernel_build_ip_address_argv("del", address, name),
                             "%s still has the address %s", name, *text);
    }

    for (char **text = before; *text; text++) {
        const json_t *address = net_kernel_find_address(was, *text);
        const gboolean renewed =
            ip_address(address).dynamic && (strchr(*text, ':') || has_lease);
        if (!renewed && !net_kernel_find_address(is, *text))
            net_mismatch_add(list, net_kernel_build_ip_address_argv("add", address, name),
                             "%s lacks the address %s", name, *text);
    }
}

static void find_network_link_mismatches(const char *name, const json_t *was, const json_t *is,
                                         NetMismatches *list)
{
    gboolean guest = wire_get_boolean(was, "guest", FALSE);
    const IpLink before = ip_link(was), now = ip_link(is);
    const char *master = WIRE_OR(before, master, NULL);
    const char *mac = WIRE_OR(before, address, NULL);
    g_autofree char *mtu = g_strdup_printf("%d", (int)before.mtu);

    if (guest && !json_members_equal(was, is, "ifindex"))
        return;
    if (guest && now.given.master && !json_members_equal(was, is, "master"))
        return;
    if (!is) {
        net_mismatch_add(list, NULL, "there is no link %s", name);
        return;
    }

    if (!json_members_equal(was, is, "master"))
        net_mismatch_add(
            list, NET_IP("link", "set", "dev", name, master ? "master" : "nomaster", master),
            "%s is %s a port of %s", name, master ? "not" : "still",
            WIRE_OR(now, master, master));

    if (!json_members_equal(was, is, "mtu"))
        net_mismatch_add(list, NET_IP("link", "set", "dev", name, "mtu", mtu),
                         "the MTU of %s is not %s", name, mtu);
    if (guest)
        return;

    /* Skip a port's MAC address, since a bond sets that of its ports. */
    if (mac && !master && !json_members_equal(was, is, "address")) {
        /* Some NICs accept a new address only while they are down. Try that once, so that
         * the remaining rounds bring the link and its routes back in any case. */
        if (list->round == 1 && !net_kernel_link_is_virtual(is))
            g_ptr_array_add(list->repairs, NET_IP("link", "set", "dev", name, "down"));
        net_mismatch_add(list, NET_IP("link", "set", "dev", name, "address", mac),
                         "the MAC address of %s is not %s", name, mac);
    }

    const char *state = net_kernel_link_is_up(was) ? "up" : "down";
    if (net_kernel_link_is_up(was) != net_kernel_link_is_up(is))
        net_mismatch_add(list, NET_IP("link", "set", "dev", name, state), "%s is not %s", name,
                         state);

    compare_addresses(name, was, is, list);
}

static gboolean has_route(const json_t *state, const json_t *wanted)
{
    JSON_EACH (route, net_kernel(state).routes)
        if (json_members_equal(route, wanted, "dst") &&
            json_members_equal(route, wanted, "dev") &&
            json_members_equal(route, wanted, "gateway") &&
            json_members_equal(route, wanted, "table") &&
            json_members_equal(route, wanted, "metric"))
            return TRUE;
    return FALSE;
}

/* Records a mismatch for each static route that is in state `one` but not in `other`. Ignores
 * routes whose link is not in `snapshot`. */
static void compare_routes(const json_t *snapshot, const json_t *one, const json_t *other,
                           NetMismatches *list)
{
    gboolean missing = one == snapshot;
    WIRE_EACH (ip_route, route, net_kernel(one).routes)
        if (net_kernel_route_is_static(route.json) &&
            net_kernel_find_link(snapshot, route.dev) && !has_route(other, route.json))
            net_mismatch_add(list,
                             net_kernel_build_ip_route_argv(missing ? "append" : "del",
                                                            route.json, route.dev),
                             "%s %s the route to %s", route.dev,
                             missing ? "lacks" : "still has", route.dst);
}

static void diff_kernel_against_saved_state(const json_t *state, gconstpointer snapshot,
                                            NetMismatches *list)
{
    JSON_MEMBERS (name, was, json_object_get(snapshot, "links")) {
        const json_t *is = net_kernel_find_link(state, name);
        if (json_is_object(was))
            find_network_link_mismatches(name, was, is, list);
        else if (net_kernel_link_is_virtual(is))
            net_mismatch_add(list, NET_IP("link", "delete", "dev", name), "%s still exists",
                             name);
    }

    compare_routes(snapshot, state, snapshot, list);
    compare_routes(snapshot, snapshot, state, list);
}

gboolean net_kernel_restore(const json_t *snapshot, const Job *job, GError **error)
{
    return net_kernel_reconcile_state(diff_kernel_against_saved_state, snapshot, job, error);
}
