#include "backend/net/plan_private.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/net/dns.h"
#include "backend/net/files.h"
#include "backend/net/kernel.h"
#include "backend/wire/action/diff.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"
#include "backend/wire/values/ip/net_address.h"

#include <string.h>

static const char *const families[] = {"inet", "inet6"};

void net_plan_free(NetPlan *plan)
{
    if (!plan)
        return;

    g_free(plan->network);
    json_decref(plan->kernel);
    net_config_free(plan->before);
    net_config_free(plan->after);
    g_ptr_array_unref(plan->files);
    g_string_free(plan->difference, TRUE);
    g_ptr_array_unref(plan->warnings);
    g_strfreev(plan->dns_servers);
    g_free(plan->resolv_conf);
    g_free(plan);
}

void net_plan_warn(NetPlan *plan, const char *format, ...)
{
    g_ptr_array_add(plan->warnings, TEXT_FROM_ARGUMENTS(format));
}

/* ---- the options: an object of name -> array of values, in the order of first mention ---- */

static void append_option_value(json_t *options, const char *name, const char *value)
{
    if (!json_object_get(options, name))
        json_object_set_new(options, name, json_array());
    if (*value)
        json_array_append_new(json_object_get(options, name), json_string_nocheck(value));
}

static const char *first_option_value(const json_t *options, const char *name)
{
    return json_string_value(json_array_get(json_object_get(options, name), 0));
}

/* Returns the option's values or, if family is not NULL, only the addresses of that family. */
static GStrv get_given_option_values(const json_t *options, const char *name,
                                     const char *family)
{
    g_autoptr(GStrvBuilder) values = g_strv_builder_new();
    JSON_EACH (value, json_object_get(options, name))
        if (!family || strcmp(net_address_family(json_string_value(value)), family) == 0)
            g_strv_builder_add(values, json_string_value(value));
    return g_strv_builder_end(values);
}

static gboolean is_per_family_option(const char *option)
{
    return text_is_any(option, "address", "gateway");
}

static gboolean read_options(NetPlan *plan, const NetChange *change, json_t *options,
                             GError **error)
{
    for (const char *const *option = change->options; *option; option++) {
        const char *equals = strchr(*option, '=');
        if (!equals || equals == *option)
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "options",
                                   "'%s' is not OPTION=VALUE, such as mtu=9000", *option);

        g_autofree char *name = g_strndup(*option, (gsize)(equals - *option));
        g_autofree char *value = g_strstrip(g_strdup(equals + 1));
        if (!net_plan_check_option(plan, g_strdelimit(name, "_", '-'), value, error))
            return FALSE;
        if (*value && change->family && is_per_family_option(name) &&
            strcmp(net_address_family(value), change->family) != 0)
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "options",
                                   "%s %s is not of the family %s", name, value,
                                   change->family);

        append_option_value(options, name, value);
    }
    return TRUE;
}

/* Adds implied options. Each row is: triggering option, implied option, default value. */
static void add_implied_options(const NetPlan *plan, json_t *options)
{
    static const char *const defaults[][3] = {{"bridge-ports", "bridge-stp", "off"},
                                              {"bridge-ports", "bridge-fd", "0"},
                                              {"bond-slaves", "bond-mode", "active-backup"},
                                              {"bond-slaves", "bond-miimon", "100"},
                                              {"bridge-vlan-aware", "bridge-vids", "2-4094"}};
    for (size_t i = 0; i < G_N_ELEMENTS(defaults); i++) {
        const char *cause = first_option_value(options, defaults[i][0]), *name = defaults[i][1];
        if (cause && strcmp(cause, "no") != 0 && !json_object_get(options, name) &&
            !net_config_value(plan->before, plan->network, NULL, defaults[i][0]) &&
            !net_config_value(plan->before, plan->network, NULL, name))
            append_option_value(options, name, defaults[i][2]);
    }
}

/* Returns the IP family that "method=", and an empty "address=" or "gateway=", apply to. */
static const char *default_address_family(const NetPlan *plan, const NetChange *change,
                                          const json_t *options)
{
    const char *method = first_option_value(options, "method");
    g_auto(GStrv) inet = get_given_option_values(options, "address", "inet");
    const InterfaceStanza *first = net_config_nth_stanza(plan->before, plan->network, NULL, 0);

    if (change->family)
        return change->family;
    if (g_strcmp0(method, "auto") == 0)
        return "inet6";
    if (first_option_value(options, "address") && g_strcmp0(method, "dhcp") != 0)
        return *inet ? "inet" : "inet6";
    return first ? first->family : "inet";
}

/* ---- editing the network ---- */

static const InterfaceStanza *stanza_at(const NetPlan *plan, const char *family, guint nth)
{
    return net_config_nth_stanza(plan->after, plan->network, family, nth);
}

/* Returns the family's nth stanza, adding it if needed. nth is at most the stanza count. */
static const InterfaceStanza *ensure_stanza(NetPlan *plan, const char *family, guint nth)
{
    if (!stanza_at(plan, family, nth))
        net_config_add_stanza(plan->after, plan->network, family ? family : "inet", FALSE);
    return stanza_at(plan, family, nth);
}

/* Sets the option in the first stanza that has it, else in the first stanza, and removes it
 * from the others. */
static void set_option(NetPlan *plan, const char *family, const char *option,
                       const char *const *values)
{
    static const char *const none[] = {NULL};
    const InterfaceStanza *stanza;
    gboolean written = FALSE;

    for (guint i = 0; (stanza = stanza_at(plan, family, i)); i++) {
        if (!interface_stanza_value(stanza, option) || (written && net_option_is_hook(option)))
            continue;
        net_config_set_values(plan->after, stanza, option, written ? none : values);
        written = TRUE;
    }

    if (!written && *values)
        net_config_set_values(plan->after, ensure_stanza(plan, family, 0), option, values);
}

static void remove_addresses(NetPlan *plan, const char *family, guint nth)
{
    static const char *const options[] = {"address", "netmask",     "broadcast",
                                          "network", "pointopoint", "gateway"};
    for (size_t i = 0; i < G_N_ELEMENTS(options); i++)
        net_config_set_option(plan->after, stanza_at(plan, family, nth), options[i], NULL);

    const InterfaceStanza *stanza = stanza_at(plan, family, nth);
    if (!stanza->options->len && stanza != stanza_at(plan, NULL, 0) &&
        !strstr("dhcp auto", stanza->method))
        net_config_remove_stanza(plan->after, stanza);
    else if (strcmp(stanza->method, "static") == 0)
        net_config_set_method(plan->after, stanza, "manual");
}

/* ifupdown reads one address in a stanza, ifupdown2 any number. */
static void set_addresses_in_stanzas(NetPlan *plan, const char *family, char *const *addresses)
{
    gboolean single = plan->manager == NET_MANAGER_IFUPDOWN;
    guint used = single ? g_strv_length((GStrv)(gintptr)addresses) : *addresses != NULL;
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(plan->after, plan->network, family);
    for (guint i = stanzas->len; i-- > used;)
        remove_addresses(plan, family, i);

    for (guint i = 0; i < used; i++) {
        const char *const one[] = {addresses[i], NULL};
        const char *old = interface_stanza_value(ensure_stanza(plan, family, i), "address");
        gboolean renumbered = g_strcmp0(old, addresses[i]) != 0;
        net_config_set_values(plan->after, stanza_at(plan, family, i), "address",
                              single ? one : (const char *const *)addresses);

        /* Remove the options that would override the new prefix length. */
        for (const char *const *stale =
                 (const char *const[]){"netmask", "broadcast", "network", NULL};
             *stale && renumbered && strchr(addresses[i], '/'); stale++)
            net_config_set_option(plan->after, stanza_at(plan, family, i), *stale, NULL);

        if (*stanza_at(plan, family, i)->method)
            net_config_set_method(plan->after, stanza_at(plan, family, i), "static");
    }
}

/* The method "static" is implied by an address, and needs no separate edit. */
static gboolean set_address_method(NetPlan *plan, const char *family, const json_t *options,
                                   GError **error)
{
    const char *method = first_option_value(options, "method");
    g_auto(GStrv) addresses = get_given_option_values(options, "address", family);
    if (!method || (*addresses && strstr("static manual", method)))
        return TRUE;
    if (*addresses)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "options",
                               "method=%s and address=%s exclude each other", method,
                               *addresses);
    if (strcmp(method, "auto") == 0 && strcmp(family, "inet6") != 0)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "options",
                               "method=auto requires the family inet6");

    if (strcmp(method, "static") != 0) {
        set_addresses_in_stanzas(plan, family, addresses);
        net_config_set_method(plan->after, ensure_stanza(plan, family, 0), method);
    } else if (net_config_uses_address_method(plan->after, plan->network, family, "dhcp")) {
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "options",
                               "method=static needs an address, as address=192.0.2.10/24");
    }
    return TRUE;
}

static void set_option_per_address_family(NetPlan *plan, const char *main,
                                          const json_t *options, const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(families); i++) {
        g_auto(GStrv) values = get_given_option_values(options, name, families[i]);
        if (!*values && (first_option_value(options, name) || strcmp(families[i], main) != 0))
            continue;

        if (strcmp(name, "address") == 0)
            set_addresses_in_stanzas(plan, families[i], values);
        else
            set_option(plan, families[i], name, (const char *const *)values);
    }
}

/* Returns whether `options` set an address, or a non-static method, for this address family. */
static gboolean has_options_for_address_family(const json_t *options, const char *main,
                                               const char *family)
{
    const char *method = first_option_value(options, "method");
    g_auto(GStrv) addresses = get_given_option_values(options, "address", family);
    return *addresses || (method && strcmp(method, "static") != 0 && strcmp(main, family) == 0);
}

static gboolean edit_network(NetPlan *plan, const NetChange *change, json_t *options,
                             GError **error)
{
    const char *main = default_address_family(plan, change, options);
    add_implied_options(plan, options);
    if (!net_config_has_network(plan->after, plan->network))
        net_config_add_stanza(plan->after, plan->network, main, TRUE);

    if (!set_address_method(plan, main, options, error))
        return FALSE;

    JSON_MEMBERS (name, unused, options) {
        g_auto(GStrv) values = get_given_option_values(options, name, NULL);
        if (is_per_family_option(name))
            set_option_per_address_family(plan, main, options, name);
        else if (strcmp(name, "method") != 0)
            set_option(plan, change->family, name, (const char *const *)values);
    }

    if (!net_plan_move_port_config_to_master(
            plan, has_options_for_address_family(options, main, "inet"),
            has_options_for_address_family(options, main, "inet6"), error))
        return FALSE;

    net_plan_keep_slaac(plan);
    net_plan_propagate_mtu(plan);
    return net_plan_check_new_config(plan, error);
}

/* ---- the actions: add, set, bridge and remove ---- */

static gboolean check_network_exists(const NetPlan *plan, GError **error)
{
    return net_config_has_network(plan->before, plan->network) ||
           wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "network",
                           "%s and its sourced files define no network interface %s",
                           NET_INTERFACES, plan->network);
}

static gboolean is_network_name_in_use(const NetPlan *plan, const char *name)
{
    return net_config_has_network(plan->before, name) ||
           net_kernel_find_link(plan->kernel, name);
}

gboolean net_plan_choose_bridge_name(NetPlan *plan, const NetChange *change, GError **error)
{
    const char *nic = change->network;
    g_autofree char *name = g_strdup(change->bridge ? change->bridge : "vmbr0");
    if (!net_plan_check_name(nic, error))
        return FALSE;
    if (!net_kernel_find_link(plan->kernel, nic))
        return wire_fail_remedy(error, REMEDY("link.list"), WIRE_ERROR_NOT_FOUND, "network",
                                "this node has no link %s: 'gantry link ls' lists them", nic);

    for (guint number = 1; !change->bridge && is_network_name_in_use(plan, name); number++)
        text_set_printf(&name, "vmbr%u", number);
    if (is_network_name_in_use(plan, name))
        return wire_fail_field(error, WIRE_ERROR_STATE, "name",
                               "%s exists already: choose another name for the bridge", name);

    text_replace_owned(&plan->network, g_steal_pointer(&name));
    return net_plan_check_name(plan->network, error);
}

static gboolean apply_change_to_planned_config(NetPlan *plan, const NetChange *change,
                                               GError **error)
{
    g_autoptr(json_t) options = json_object();
    if (!read_options(plan, change, options, error))
        return FALSE;

    switch (change->action) {
    case NET_SET:
        if (!check_network_exists(plan, error))
            return FALSE;
        return edit_network(plan, change, options, error);
    case NET_ADD:
        if (!net_plan_check_name(plan->network, error))
            return FALSE;
        /* Adding an existing network is allowed if it has no stanza of this address family. */
        if (net_config_nth_stanza(plan->before, plan->network,
                                  default_address_family(plan, change, options), 0))
            return wire_fail_field(
                error, WIRE_ERROR_STATE, "network",
                "there is a network %s already: gantry network set changes it", plan->network);
        return edit_network(plan, change, options, error);
    case NET_BRIDGE:
        append_option_value(options, "bridge-ports", change->network);
        if (!net_plan_choose_bridge_name(plan, change, error))
            return FALSE;
        return edit_network(plan, change, options, error);
    case NET_REMOVE:
        break;
    }

    net_config_remove_network(plan->after, plan->network);
    if (!check_network_exists(plan, error))
        return FALSE;
    return net_plan_check_removal(plan, error);
}

gboolean net_plan_set_options(NetPlan *plan, const char *family, const char *const *options,
                              GError **error)
{
    const NetChange change = {
        .action = NET_SET, .network = plan->network, .family = family, .options = options};
    g_autoptr(NetPlan) step =
        net_plan_new_empty(plan->network, plan->kernel, plan->manager,
                           net_config_copy(plan->after), net_config_copy(plan->after));
    if (!apply_change_to_planned_config(step, &change, error))
        return FALSE;

    net_config_free(plan->after);
    plan->after = g_steal_pointer(&step->after);
    PTR_EACH (const char, warning, step->warnings)
        net_plan_warn(plan, "%s", warning);
    return TRUE;
}

gboolean net_plan_collect_files(NetPlan *plan, GError **error)
{
    for (guint i = 0; i < plan->after->files->len; i++) {
        const NetConfigFile *was = plan->before->files->pdata[i];
        const NetConfigFile *is = plan->after->files->pdata[i];
        if (strlen(is->text) > INTERFACES_MAX)
            return wire_fail(error, WIRE_ERROR_LIMIT,
                             "the file %s would be larger than %u bytes", is->path,
                             INTERFACES_MAX);
        if (strcmp(was->text, is->text) == 0)
            continue;

        g_autofree char *difference = diff_texts(was->text, is->text);
        g_string_append(plan->difference, difference);
        g_ptr_array_add(plan->files, net_file_new(is->path, is->text));
    }
    return TRUE;
}

NetPlan *net_plan_new_empty(const char *network, json_t *kernel, NetManager manager,
                            NetConfig *before, NetConfig *after)
{
    NetPlan *plan = g_new(NetPlan, 1);
    *plan = (NetPlan){.network = g_strdup(network),
                      .manager = manager,
                      .kernel = json_incref(kernel),
                      .before = before,
                      .after = after,
                      .files = g_ptr_array_new_with_free_func(net_file_free),
                      .difference = g_string_new(NULL),
                      .warnings = g_ptr_array_new_with_free_func(g_free)};
    return plan;
}

NetPlan *net_plan_new_for_kernel_state(const NetChange *change, const NetConfig *config,
                                       json_t *kernel, NetManager manager, GError **error)
{
    g_autoptr(NetPlan) plan = net_plan_new_empty(
        change->network, kernel, manager, net_config_copy(config), net_config_copy(config));
    if (!apply_change_to_planned_config(plan, change, error))
        return NULL;
    if (!net_plan_collect_files(plan, error))
        return NULL;

    if (!plan->files->len)
        return wire_fail_null(error, WIRE_ERROR_STATE, "%s already has these settings",
                              plan->network);
    return g_steal_pointer(&plan);
}

gboolean net_plan_check_managers(NetPlan *plan, GError **error)
{
    g_autoptr(GError) missing = NULL;
    if (!net_manager_check_dhcp(plan->manager, plan->after, plan->network, &missing))
        net_plan_warn(plan, "%s.", missing->message);

    g_auto(GStrv) names = net_config_changed_networks(plan->before, plan->after);
    for (char **name = names; *name; name++) {
        g_auto(GStrv) ports = net_config_list_member_links(plan->after, *name);
        for (char **port = ports; *port; port++)
            if (!net_check_link_has_no_other_manager(plan->kernel, *port, error))
                return FALSE;

        if (!net_check_link_has_no_other_manager(plan->kernel, *name, error))
            return FALSE;
        if (!net_config_has_network(plan->after, *name))
            continue;
        if (!net_manager_check_support(plan->manager, plan->after, *name, error))
            return FALSE;
    }
    return TRUE;
}

NetPlan *net_plan_new(const NetChange *change, GError **error)
{
    g_autoptr(json_t) kernel = net_kernel_read(error);
    if (!kernel)
        return NULL;
    NetManager networkd = net_plan_pick_netplan_or_networkd(change, kernel);
    if (networkd)
        return net_plan_new_for_networkd(change, kernel, networkd, error);
    g_autoptr(NetConfig) config = net_manager_load_config(kernel, error);
    if (!config || !net_check_link_has_no_other_manager(kernel, change->network, error))
        return NULL;
    g_autoptr(NetPlan) plan = net_plan_new_for_kernel_state(
        change, config, kernel, net_manager_detect_ifupdown(), error);
    if (!plan)
        return NULL;
    if (!net_plan_check_managers(plan, error))
        return NULL;

    /* Options that only move to a bridge, or go with their network, are no wish for other DNS.
     */
    for (const char *const *option = change->options; *option && !plan->dns_servers; option++)
        if (g_str_has_prefix(*option, "dns"))
            net_dns_follow_stanzas(plan);
    return g_steal_pointer(&plan);
}
