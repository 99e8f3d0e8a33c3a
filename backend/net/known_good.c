#include "backend/net/known_good.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/net/dns.h"
#include "backend/net/files.h"
#include "backend/net/kernel.h"
#include "backend/net/plan_private.h"
#include "backend/wire/action/diff.h"
#include "backend/wire/message.h"
#include "backend/wire/struct.h"
#include "backend/wire/values/ip/net_address.h"

#include <string.h>

static const char *const families[] = {"inet", "inet6"};

/* ---- the record of known-good configurations ---- */

/* Paths and texts need not be UTF-8, so they are in base64. */
#define KEPT_FILE(X) X(STRING, path) X(STRING, text) X(BOOLEAN, by_directory) X(INTEGER, mode)
WIRE_STRUCT(KeptFile, kept_file, KEPT_FILE)
#define KEPT(X) X(INTEGER, time) X(JSON, files)
WIRE_STRUCT(Kept, kept_network, KEPT)

static char *record_path(const char *state)
{
    return g_build_filename(state, "network", "good.json", NULL);
}

/* Returns the known-good configurations as an array; NULL if missing or unreadable. */
static json_t *read_known_good_configs(const char *state)
{
    g_autofree char *path = record_path(state);
    g_autoptr(json_t) record = json_load_file(path, 0, NULL);
    return json_array_size(record) ? g_steal_pointer(&record) : NULL;
}

static char *decode_base64(const char *encoded)
{
    gsize length = 0;
    g_autofree guchar *bytes = g_base64_decode(encoded, &length);
    return g_strndup(length ? (const char *)bytes : "", length);
}

static NetConfig *config_from_known_good_record(const json_t *kept)
{
    NetConfig *config = net_config_new();
    WIRE_EACH (kept_file, file, kept_network(kept).files) {
        g_autofree char *path = decode_base64(WIRE_OR(file, path, "")),
                        *text = decode_base64(WIRE_OR(file, text, ""));
        (void)net_config_add_file(config, path, text, file.by_directory);
    }
    return config;
}

static json_t *config_files_to_json(const NetConfig *config)
{
    json_t *files = json_array();
    PTR_EACH (const NetConfigFile, file, config->files) {
        g_autofree char *path = g_base64_encode((const guchar *)file->path, strlen(file->path));
        g_autofree char *text = g_base64_encode((const guchar *)file->text, strlen(file->text));
        const KeptFile kept = {path, text, file->by_directory,
                               net_file_get_permissions(file->path, NET_FILE_MODE)};
        json_array_append_new(files, kept_file_json(&kept));
    }
    return files;
}

gboolean net_config_files_equal(const NetConfig *one, const NetConfig *other)
{
    g_autoptr(json_t) these = config_files_to_json(one), those = config_files_to_json(other);
    return json_equal(these, those);
}

gboolean net_known_good_config_exists(const char *state)
{
    g_autoptr(json_t) record = read_known_good_configs(state);
    return record != NULL;
}

gboolean net_known_good_save(const char *state, const NetConfig *config, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) before = read_known_good_configs(state),
                      files = config_files_to_json(config);
    g_autoptr(json_t) record =
        json_pack("[o]", kept_network_json(&(Kept){wire_now_unix_seconds(), files}));
    JSON_EACH (kept, before)
        if (json_array_size(record) < NET_GOOD_KEPT &&
            !json_equal(kept_network(kept).files, files))
            json_array_append_new(record, json_deep_copy(kept));

    g_autofree char *path = record_path(state), *directory = g_path_get_dirname(path);
    g_autofree char *text = json_dumps(record, WIRE_DUMP);
    (void)g_mkdir_with_parents(directory, 0700); /* if this fails, so does the write below */
    if (!io_replace_path(path, text, -1, 0600, &failure))
        return wire_fail(error, WIRE_ERROR_STORAGE, "%s", failure->message);
    return TRUE;
}

/* ---- checking that a configuration works ---- */

static gboolean network_matches_kernel(const NetConfig *config, const json_t *kernel,
                                       const char *name)
{
    const json_t *link = net_kernel_find_link(kernel, name);
    if (!net_kernel_link_is_up(link))
        return FALSE;

    g_auto(GStrv) addresses = net_config_addresses(config, name, NULL);
    for (char **address = addresses; *address; address++)
        if (!net_kernel_find_address(link, *address))
            return FALSE;

    g_auto(GStrv) ports = net_config_list_member_links(config, name);
    for (char **port = ports; *port; port++)
        if (!g_str_equal(ip_link(net_kernel_find_link(kernel, *port)).master, name))
            return FALSE;

    const IpLink present = ip_link(link);
    const char *device = WIRE_OR(present, ifname, name);
    for (size_t i = 0; i < G_N_ELEMENTS(families); i++) {
        const char *gateway = net_config_value(config, name, families[i], "gateway");
        if (gateway && !net_kernel_has_default_route(kernel, device, gateway))
            return FALSE;
    }
    return TRUE;
}

/* Returns the networks that start at boot, except the loopback. The names are borrowed. */
static GPtrArray *list_networks_started_at_boot(const NetConfig *config)
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(config, NULL, NULL);
    GPtrArray *names = g_ptr_array_new();
    PTR_EACH (const InterfaceStanza, stanza, stanzas)
        if (!g_str_equal(stanza->name, "lo") &&
            net_config_starts_at_boot(config, stanza->name) &&
            stanza == net_config_nth_stanza(config, stanza->name, NULL, 0))
            g_ptr_array_add(names, stanza->name);
    return names;
}

GStrv net_config_list_unapplied_links(const NetConfig *config, const json_t *kernel)
{
    g_autoptr(GPtrArray) names = list_networks_started_at_boot(config);
    g_autoptr(GStrvBuilder) missing = g_strv_builder_new();
    PTR_EACH (const char, name, names)
        if (!network_matches_kernel(config, kernel, name))
            g_strv_builder_add(missing, name);
    return g_strv_builder_end(missing);
}

static gboolean has_address_and_carrier(const json_t *link)
{
    g_auto(GStrv) addresses = net_kernel_addresses(link, NULL);
    gboolean addressed = FALSE;
    /* Ignore link-local addresses, which dhcpcd takes when no server answers. */
    for (char **address = addresses; *address; address++)
        addressed |= !net_address_in_subnet(*address, "169.254.0.0/16");
    return addressed && wire_strings_contain(ip_link(link).flags, "LOWER_UP");
}

static gboolean is_gateway_mac_resolved(const json_t *neighbours, const char *gateway)
{
    WIRE_EACH (ip_neighbour, neighbour, neighbours)
        if (neighbour.lladdr && net_address_equal(neighbour.dst, gateway))
            return TRUE;
    return FALSE;
}

gboolean net_config_has_connectivity(const NetConfig *config, const json_t *kernel,
                                     const json_t *neighbours)
{
    g_autoptr(GPtrArray) names = list_networks_started_at_boot(config);
    gboolean reachable = FALSE, routed = FALSE, answered = FALSE;

    PTR_EACH (const char, name, names) {
        if (!network_matches_kernel(config, kernel, name))
            return FALSE;
        reachable |= has_address_and_carrier(net_kernel_find_link(kernel, name));
        for (size_t f = 0; f < G_N_ELEMENTS(families); f++) {
            const char *gateway = net_config_value(config, name, families[f], "gateway");
            routed |= gateway != NULL;
            answered |= gateway && is_gateway_mac_resolved(neighbours, gateway);
        }
    }

    return reachable && answered == routed;
}

/* ---- restoring ---- */

/* Adds a file to the plan. If text is NULL, the existing file is removed. */
static void plan_file_restore(NetPlan *plan, const char *path, const char *text, mode_t mode)
{
    g_autofree char *present = net_file_read(path, NULL);
    if (text && g_strcmp0(present, text) == 0)
        return;

    g_autofree char *difference = diff_texts(present ? present : "", text ? text : "");
    const char *verb = text ? " is restored" : " is removed";
    g_string_append_printf(plan->difference, "%s%s:\n%s", path, text && present ? "" : verb,
                           difference);

    NetFile *file = net_file_new(path, text);
    file->mode = mode;
    g_ptr_array_add(plan->files, file);
}

/* Forces a restart of networks whose files are correct but which the kernel lacks. Only
 * networks that differ between before and after are restarted, so these get a dummy option in
 * `before`. They must stay in `before`: without ifdown, their commands and DHCP client would
 * run twice. A network whose NIC is gone cannot be repaired. */
static void plan_network_restarts(NetPlan *plan)
{
    g_auto(GStrv) missing = net_config_list_unapplied_links(plan->after, plan->kernel);
    g_auto(GStrv) changed = net_config_changed_networks(plan->before, plan->after);

    for (char **name = missing; *name; name++) {
        g_auto(GStrv) ports = net_config_list_member_links(plan->after, *name);
        const char *gone = net_config_link_kind(plan->after, *name) ||
                                   net_kernel_find_link(plan->kernel, *name)
                               ? NULL
                               : *name;
        for (char **port = ports; *port; port++)
            if (!net_kernel_find_link(plan->kernel, *port) &&
                !net_config_link_kind(plan->after, *port))
                gone = *port;

        if (gone) {
            net_plan_warn(plan,
                          "This node does not have the link %s any more, so %s cannot work.",
                          gone, *name);
        } else if (!g_strv_contains((const char *const *)changed, *name)) {
            g_string_append_printf(plan->difference,
                                   "%s does not match its configuration, and is restarted\n",
                                   *name);
            net_config_set_network_option(plan->before, *name, "gantry-stale", "yes");
        }
    }
}

GStrv net_plan_removed_bridges(const NetPlan *plan)
{
    g_auto(GStrv) changed = net_config_changed_networks(plan->before, plan->after);
    g_autoptr(GStrvBuilder) lost = g_strv_builder_new();
    for (char **name = changed; *name; name++)
        if (g_strcmp0(net_config_link_kind(plan->before, *name), "bridge") == 0 &&
            !net_config_has_network(plan->after, *name))
            g_strv_builder_add(lost, *name);
    return g_strv_builder_end(lost);
}

static NetPlan *plan_restore(const json_t *kept, json_t *kernel)
{
    NetConfig *present = net_config_load(NET_INTERFACES, NULL);
    NetPlan *plan = net_plan_new_empty("the network", kernel, net_manager_detect_ifupdown(),
                                       present ? present : net_config_from_text(""),
                                       config_from_known_good_record(kept));

    PTR_EACH (const NetConfigFile, file, plan->after->files) {
        const KeptFile was =
            kept_file(json_array_get(kept_network(kept).files, EACH_INDEX(file)));
        plan_file_restore(plan, file->path, file->text,
                          (mode_t)WIRE_OR(was, mode, NET_FILE_MODE));
    }

    g_auto(GStrv) strays = net_config_find_unloaded_files(plan->after);
    for (char **path = strays; *path; path++)
        plan_file_restore(plan, *path, NULL, 0);

    plan_network_restarts(plan);
    g_auto(GStrv) lost = net_plan_removed_bridges(plan);
    for (char **bridge = lost; *bridge; bridge++)
        net_plan_warn(plan, "The bridge %s is removed, and guests on it lose their network.",
                      *bridge);
    return plan;
}

NetPlan *net_known_good_make_restore_plan(const char *state, gint64 *kept, GError **error)
{
    g_autoptr(json_t) record = read_known_good_configs(state);
    if (!record)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND,
                              "this node has no known good network configuration: one is saved "
                              "when a change is confirmed, or after a successful boot. Change "
                              "the network with gantry network set");
    if (net_manager_detect_ifupdown() == NET_MANAGER_NONE)
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE,
                              "nothing applies " NET_INTERFACES
                              " on this node any more: install "
                              "ifupdown2");
    g_autoptr(json_t) kernel = net_kernel_read(error);
    if (!kernel)
        return NULL;
    g_autofree char *first_warning = NULL;
    JSON_EACH (entry, record) {
        g_autoptr(NetPlan) plan = plan_restore(entry, kernel);
        if (!first_warning && plan->warnings->len)
            first_warning = g_strdup(plan->warnings->pdata[0]);
        if (!plan->difference->len)
            continue;

        net_dns_follow_stanzas(plan);
        *kept = kept_network(entry).time;
        return net_plan_check_managers(plan, error) ? g_steal_pointer(&plan) : NULL;
    }
    if (first_warning)
        return wire_fail_null(
            error, WIRE_ERROR_STATE,
            "the network configuration files are already the last known good "
            "ones. %s A NIC can get a new name when hardware, firmware or kernel change: find "
            "it with gantry link ls, and use it with gantry network set",
            first_warning);
    return wire_fail_null(error, WIRE_ERROR_STATE,
                          "the network configuration is already the last known good one, and "
                          "no earlier one is saved: check cables and switches (gantry link "
                          "ls), or change it with gantry network set");
}
