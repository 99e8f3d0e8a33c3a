#include "backend/net/manager.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/proc.h"
#include "backend/net/files.h"
#include "backend/net/kernel.h"
#include "backend/wire/remedy.h"

#include <fcntl.h>
#include <string.h>

static gboolean has_program(const char *name)
{
    g_autofree char *path = g_find_program_in_path(name);
    return path != NULL;
}

NetManager net_manager_detect_ifupdown(void)
{
    return has_program("ifreload") ? NET_MANAGER_IFUPDOWN2
           : has_program("ifup")   ? NET_MANAGER_IFUPDOWN
                                   : NET_MANAGER_NONE;
}

const char *net_manager_name(NetManager manager)
{
    static const char *const names[] = {NULL, "ifupdown", "ifupdown2", "systemd-networkd",
                                        "netplan"};
    return names[manager];
}

/* ---- other managers ---- */

/* Returns whether the daemon runs in this network namespace. State files outlive their daemons,
 * and containers run the same daemons. */
static gboolean process_runs_in_our_netns(const char *command)
{
    g_autofree char *own = g_file_read_link("/proc/self/ns/net", NULL);

    /* In doubt, the daemon's state files count. */
    g_autoptr(GPtrArray) processes = directory_list("/proc", NULL);
    if (!processes)
        return TRUE;

    PTR_EACH (const char, pid, processes) {
        g_autofree char *path = g_strdup_printf("/proc/%s/comm", pid);
        g_autofree char *name =
            g_ascii_isdigit(*pid) ? proc_read_attribute_file(AT_FDCWD, path) : NULL;
        if (g_strcmp0(name, command) != 0)
            continue;

        g_autofree char *link = g_strdup_printf("/proc/%s/ns/net", pid);
        g_autofree char *namespace = g_file_read_link(link, NULL);
        if (!namespace || g_strcmp0(namespace, own) == 0)
            return TRUE;
    }
    return FALSE;
}

static gboolean file_matches_regex(const char *path, const char *pattern)
{
    g_autofree char *text = net_file_read(path, NULL);
    return text && g_regex_match_simple(pattern, text, G_REGEX_MULTILINE | G_REGEX_RAW, 0);
}

static gboolean netplan_mentions_interface(const char *name)
{
    g_autofree char *escaped = g_regex_escape_string(name, -1);
    g_autofree char *key = g_strdup_printf("^[^#\\n]*[\\s{\"']%s[\"']?:", escaped);

    g_auto(GStrv) files = net_file_list_matching_paths("/etc/netplan/*.yaml");
    for (char **file = files; *file; file++)
        if (file_matches_regex(*file, key))
            return TRUE;
    return FALSE;
}

/* NetworkManager also lists links configured by others, with a profile marked as external. */
static gboolean is_networkmanager_link(const char *name, int index)
{
    g_autofree char *device = g_strdup_printf("/run/NetworkManager/devices/%d", index);
    g_autofree char *profile =
        g_strdup_printf("/run/NetworkManager/system-connections/%s.nmconnection", name);
    return file_matches_regex(device, "^managed=true") &&
           file_matches_regex(device, "^connection-uuid=") &&
           !file_matches_regex(profile, "^external=true") &&
           process_runs_in_our_netns("NetworkManager");
}

gboolean net_manager_uses_networkd(NetManager manager)
{
    return manager == NET_MANAGER_NETWORKD || manager == NET_MANAGER_NETPLAN;
}

char *net_manager_networkd_unit_path(const json_t *kernel, const char *name)
{
    static const char key[] = "\nNETWORK_FILE=";
    g_autofree char *path =
        g_strdup_printf("/run/systemd/netif/links/%d",
                        (int)ip_link(net_kernel_find_link(kernel, name)).ifindex);
    g_autofree char *state = net_file_read(path, NULL);
    const char *line = state ? strstr(state, key) : NULL;
    return line && !strstr(state, "ADMIN_STATE=unmanaged") &&
                   process_runs_in_our_netns("systemd-network")
               ? g_strndup(line + strlen(key), strcspn(line + strlen(key), "\n"))
               : NULL;
}

gboolean net_check_link_has_no_other_manager(const json_t *kernel, const char *name,
                                             GError **error)
{
    int index = (int)ip_link(net_kernel_find_link(kernel, name)).ifindex;
    NetManager networkd = net_manager_detect_networkd(kernel, name);
    const char *manager, *how;

    if (netplan_mentions_interface(name) || networkd == NET_MANAGER_NETPLAN) {
        manager = "netplan";
        how = "edit /etc/netplan and run 'netplan try'";
    } else if (networkd == NET_MANAGER_NETWORKD) {
        manager = "systemd-networkd";
        how = "edit /etc/systemd/network (see systemd.netdev(5)) and run 'networkctl reload'";
    } else if (is_networkmanager_link(name, index)) {
        manager = "NetworkManager";
        how = "use nmtui or nmcli";
    } else {
        return TRUE;
    }

    return wire_fail_remedy(
        error, REMEDY("vnet.add"), WIRE_ERROR_UNAVAILABLE, NULL,
        "%s is managed by %s, %s: %s. Guests can use any bridge that you create "
        "with that network manager, or a NAT network: 'gantry vnet add lan "
        "--subnet 10.9.0.0/24 --nat'",
        name, manager,
        networkd ? "where Gantry can only add a plain bridge"
                 : "and Gantry changes only " NET_INTERFACES,
        how);
}

static gboolean has_non_loopback_stanza(const NetConfig *config)
{
    g_autoptr(GPtrArray) all = net_config_find_stanzas(config, NULL, NULL);
    g_autoptr(GPtrArray) loopback = net_config_find_stanzas(config, "lo", NULL);
    return all->len > loopback->len;
}

NetManager net_manager_detect_networkd(const json_t *kernel, const char *name)
{
    g_autoptr(NetConfig) config = name ? NULL : net_config_load(NET_INTERFACES, NULL);
    if (config && has_non_loopback_stanza(config) && net_manager_detect_ifupdown())
        return NET_MANAGER_NONE;

    JSON_MEMBERS (one, link, net_kernel(kernel).links) {
        g_autofree char *file = !name || g_str_equal(one, name)
                                    ? net_manager_networkd_unit_path(kernel, one)
                                    : NULL;
        if (file)
            return strstr(file, "/10-netplan-") ? NET_MANAGER_NETPLAN : NET_MANAGER_NETWORKD;
    }
    return NET_MANAGER_NONE;
}

NetConfig *net_manager_load_config(const json_t *kernel, GError **error)
{
    g_autoptr(NetConfig) config = NULL;
    if (g_file_test(NET_INTERFACES, G_FILE_TEST_EXISTS)) {
        config = net_config_load(NET_INTERFACES, error);
        if (!config)
            return NULL;
    }

    gboolean installed = net_manager_detect_ifupdown() != NET_MANAGER_NONE;
    if (config && installed && has_non_loopback_stanza(config))
        return g_steal_pointer(&config);

    JSON_MEMBERS (name, link, net_kernel(kernel).links)
        if (!net_check_link_has_no_other_manager(kernel, name, error))
            return NULL;
    if (config && installed)
        return g_steal_pointer(&config);

    return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE, "%s",
                          installed ? "this node has no " NET_INTERFACES
                                      ": create it with a stanza "
                                      "for each link that has an address; see interfaces(5)"
                                    : "nothing on this node applies " NET_INTERFACES
                                      ": install the package ifupdown or ifupdown2");
}

/* ---- features of the installed manager ---- */

static gboolean require_net_manager_feature(gboolean present, const char *name,
                                            const char *what, const char *remedy,
                                            GError **error)
{
    if (!present)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "network %s cannot be set up: %s; %s",
                         name, what, remedy);
    return TRUE;
}

static gboolean has_pre_up_script(const char *name)
{
    g_autofree char *path = g_strconcat("/etc/network/if-pre-up.d/", name, NULL);
    return g_file_test(path, G_FILE_TEST_IS_EXECUTABLE);
}

static gboolean check_ifupdown_supports_kind(const NetConfig *config, const char *name,
                                             GError **error)
{
    const char *kind = net_config_link_kind(config, name);

    if (g_strcmp0(kind, "bridge") == 0)
        return require_net_manager_feature(has_pre_up_script("bridge") && has_program("brctl"),
                                           name, "ifupdown needs brctl for bridges",
                                           "install the package bridge-utils", error);
    if (g_strcmp0(kind, "bond") == 0)
        return require_net_manager_feature(has_pre_up_script("ifenslave"), name,
                                           "ifupdown needs a script for bonds",
                                           "install the package ifenslave", error);
    if (g_strcmp0(kind, "vlan") == 0)
        return require_net_manager_feature(
            strchr(name, '.') || has_pre_up_script("vlan"), name,
            "ifupdown knows a VLAN by its name",
            "name it LINK.TAG, as eth0.20, or install the package vlan", error);
    return require_net_manager_feature(g_strcmp0(kind, "vxlan") != 0, name,
                                       "ifupdown does not know VXLANs",
                                       "install the package ifupdown2", error);
}

gboolean net_manager_check_support(NetManager manager, const NetConfig *config,
                                   const char *name, GError **error)
{
    if (manager == NET_MANAGER_IFUPDOWN)
        return check_ifupdown_supports_kind(config, name, error);
    return require_net_manager_feature(
        !net_config_stanza_file(config, net_config_nth_stanza(config, name, NULL, 0))
             ->by_directory,
        name, "ifupdown2 does not follow the source-directory line that leads to it",
        "write 'source DIRECTORY/*' instead", error);
}

gboolean net_manager_check_dhcp(NetManager manager, const NetConfig *config, const char *name,
                                GError **error)
{
    if (net_manager_uses_networkd(manager))
        return TRUE;
    if (!net_config_uses_address_method(config, name, NULL, "dhcp"))
        return TRUE;
    if (has_program("dhclient"))
        return TRUE;

    gboolean any = manager == NET_MANAGER_IFUPDOWN; /* ifupdown2 supports only dhclient */
    gboolean has_other = any && (has_program("dhcpcd") || has_program("udhcpc"));
    return require_net_manager_feature(
        has_other, name, "its DHCP client is missing",
        any ? "install the package dhcpcd-base" : "install the package isc-dhcp-client", error);
}
