#include "backend/guest/lxc/network/network.h"

#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/base/text_file.h"
#include "backend/guest/lxc/identity.h"
#include "backend/guest/lxc/network/files.h"
#include "backend/guest/lxc/network/ports.h"
#include "backend/guest/lxc/oci.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/lxc/spec/spec.h"
#include "backend/guest/lxc/template/interfaces.h"
#include "backend/guest/spec/application.h"
#include "backend/wire/message.h"
#include "init/protocol.h"

#include <arpa/inet.h>
#include <string.h>

#define RESOLVER "etc/resolv.conf"
#define DHCPCD   "sbin/dhcpcd"
#define WANTS    "etc/systemd/system/multi-user.target.wants/"
#define UNITS    "/lib/systemd/system/"

/* ---- detecting the container's network manager ---- */

typedef struct {
    const char *signs[3]; /* this network manager is in use if all these files exist */
    const LxcNetworkFormat *format;
    const char *link, *service; /* symlink that enables the service; NULL if none is needed */
    const char *unless;         /* a file that rules this entry out, or NULL */
} NetworkBackend;

/* Network managers; the first match wins. Enabled ones precede merely installed ones. */
static const NetworkBackend managers[] = {
    {{"sbin/ifup", "etc/alpine-release"},
     &lxc_format_alpine,
     "etc/runlevels/boot/networking",
     "/etc/init.d/networking"},
    {{"sbin/ifup", "etc/network", DHCPCD}, &lxc_format_dhcpcd, .unless = "sbin/dhclient"},
    {{"sbin/ifup", "etc/network"}, .format = &lxc_format_ifupdown},
    {{WANTS "systemd-networkd.service"}, .format = &lxc_format_networkd},
    {{WANTS "NetworkManager.service"}, .format = &lxc_format_network_manager},
    {{"etc/sysconfig/network-scripts/ifup-eth"}, .format = &lxc_format_network_scripts},
    {{"usr/sbin/wicked"}, .format = &lxc_format_wicked},
    {{"usr/sbin/NetworkManager"},
     &lxc_format_network_manager,
     WANTS "NetworkManager.service",
     "/usr" UNITS "NetworkManager.service"},
    {{"lib/systemd/systemd-networkd"},
     &lxc_format_networkd,
     WANTS "systemd-networkd.service",
     UNITS "systemd-networkd.service"},
};

static gboolean uses_manager(const LxcRootfs *root, const NetworkBackend *manager)
{
    for (size_t i = 0; i < G_N_ELEMENTS(manager->signs) && manager->signs[i]; i++)
        if (!lxc_rootfs_exists(root, manager->signs[i]))
            return FALSE;

    return !manager->unless || !lxc_rootfs_exists(root, manager->unless);
}

static const NetworkBackend *find_network_manager(const LxcRootfs *root)
{
    if (lxc_rootfs_exists(root, LXC_OCI_BUSYBOX)) /* an OCI container starts no services */
        return NULL;
    for (const NetworkBackend *manager = managers; manager < managers + G_N_ELEMENTS(managers);
         manager++)
        if (uses_manager(root, manager))
            return manager;
    return NULL;
}

gboolean lxc_network_is_set_by_lxc(const LxcRootfs *root)
{
    return !find_network_manager(root);
}

gboolean lxc_network_manager_sets_dns(const LxcRootfs *root)
{
    const NetworkBackend *manager = find_network_manager(root);
    return manager && manager->format->sets_resolver &&
           lxc_rootfs_is_dangling_symlink(root, RESOLVER);
}

/* ---- addresses that LXC assigns ---- */

static const char *const address_keys[] = {"ipv4.address", "ipv6.address"};
static const char *const gateway_keys[] = {"ipv4.gateway", "ipv6.gateway"};

/* Appends the broadcast address to an IPv4 address, since LXC 5.0.2 computes it wrongly. A /31
 * or /32 has none. Returns NULL for NULL. The caller frees the result. */
static char *address_with_broadcast(const char *address)
{
    g_auto(GStrv) halves = g_strsplit(address ? address : "", "/", 2);
    struct in_addr host;
    char text[INET_ADDRSTRLEN];
    if (g_strv_length(halves) != 2 || inet_pton(AF_INET, halves[0], &host) != 1)
        return g_strdup(address);

    guint64 prefix = g_ascii_strtoull(halves[1], NULL, 10);
    host.s_addr = prefix < 31 ? host.s_addr | htonl(G_MAXUINT32 >> prefix) : 0;
    return g_strconcat(address, " ", inet_ntop(AF_INET, &host, text, sizeof text), NULL);
}

/* Writes the changed addresses and gateways as LXC keys. liblxc itself adds the route to a
 * gateway outside the subnet. */
static void write_lxc_addresses(const GuestSpec *before, const GuestSpec *after,
                                GString *config, const Job *job)
{
    for (int index = 0; index < GUEST_NICS_MAX; index++)
        for (GuestIpFamily family = 0; family < GUEST_IP_FAMILIES; family++) {
            GuestIp old = guest_nic_ip(guest_spec_nic(before, index), family);
            GuestIp new = guest_nic_ip(guest_spec_nic(after, index), family);
            gboolean moved = old.mode != new.mode || g_strcmp0(old.address, new.address) != 0;
            gboolean unaddressed = moved ? !new.address : new.mode == GUEST_IP_DHCP;
            g_autofree char *address = address_with_broadcast(new.address);

            if (moved)
                lxc_spec_write_nic_key(config, index, address_keys[family], address);
            if (g_strcmp0(old.gateway, new.gateway) != 0 ||
                (moved && (unaddressed || new.gateway)))
                lxc_spec_write_nic_key(config, index, gateway_keys[family],
                                       unaddressed ? NULL : new.gateway);

            if (moved && new.mode == GUEST_IP_DHCP)
                job_warn(job,
                         "the container has no network manager that Gantry knows: run a DHCP "
                         "client on eth%d inside it, or set a static address",
                         index);
        }
}

/* Removes the addresses that Gantry had LXC assign before it supported the container's network
 * manager. Returns whether there were any. */
static gboolean remove_lxc_addresses(const GuestSpec *before, GString *config)
{
    gboolean dropped = FALSE;
    for (int index = 0; index < GUEST_NICS_MAX; index++)
        for (GuestIpFamily family = 0; family < GUEST_IP_FAMILIES; family++) {
            g_autofree char *key =
                g_strdup_printf("lxc.net.%d.%s", index, address_keys[family]);
            g_autofree char *address = lxc_config_find(config->str, key);
            if (address) /* without the broadcast address */
                address[strcspn(address, " ")] = '\0';
            if (!address ||
                g_strcmp0(address,
                          guest_nic_ip(guest_spec_nic(before, index), family).address) != 0)
                continue;

            lxc_spec_write_nic_key(config, index, address_keys[family], NULL);
            lxc_spec_write_nic_key(config, index, gateway_keys[family], NULL);
            dropped = TRUE;
        }
    return dropped;
}

/* ---- the network manager's files ---- */

static const char *lookup_text_by_path(GHashTable *files, const char *path)
{
    const GString *text = g_hash_table_lookup(files, path);
    return text ? text->str : "";
}

/* Detects a template's default ifcfg file, which enables DHCP and sets nothing else
 * important. */
static gboolean is_template_default_ifcfg(const char *text)
{
    return g_regex_match_simple(
        "\\A((DEVICE|ONBOOT|TYPE|STARTMODE|NM_CONTROLLED|(DHCP_)?HOSTNAME)"
        "=.*+\\n?|MTU=\\n|BOOTPROTO='?dhcp'?\\n?|\\n){1,16}\\z",
        text, 0, 0);
}

/* Returns the paths whose texts differ, borrowed from the tables; with `all`, every path. */
static GPtrArray *find_changed_files(GHashTable *old, GHashTable *new, gboolean all)
{
    GPtrArray *paths = g_ptr_array_new();
    HASH_EACH (const GString, text, new)
        if (all || strcmp(lookup_text_by_path(old, HASH_KEY(text)), text->str) != 0)
            g_ptr_array_add(paths, HASH_KEY(text));

    HASH_EACH (const GString, text, old)
        if (!g_hash_table_contains(new, HASH_KEY(text)))
            g_ptr_array_add(paths, HASH_KEY(text));
    return paths;
}

/* own: NULL-terminated list of file contents that Gantry itself may have written. */
static gboolean check_file_unedited(const LxcRootfs *root, const char *path,
                                    const char *const *own, GError **error)
{
    g_autofree char *text = lxc_rootfs_read_file(root, path, error);
    if (!text)
        return FALSE;

    lxc_interfaces_cut_to_own(text);
    if (!*text || g_strv_contains(own, text) || is_template_default_ifcfg(text))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_CONFLICT,
                     "/%s in the container was edited by hand: change the address in "
                     "that file, or delete the file",
                     path);
}

static gboolean write_network_file(const LxcRootfs *root, const char *path, mode_t mode,
                                   const char *text, gboolean is_first, const Job *job,
                                   GError **error)
{
    if (!*text)
        return lxc_rootfs_remove(root, path, error);
    if (!g_str_equal(path, LXC_INTERFACES))
        return lxc_rootfs_write_file(root, path, mode, text, error);

    g_autofree char *merged = lxc_interfaces_merge(root, text, is_first, job);
    return lxc_rootfs_write_file(root, path, mode, merged, error);
}

/* Returns the other format that a container's files may have, or the same: its DHCP client may
 * have been replaced since they were written. */
static const LxcNetworkFormat *find_twin_format(const LxcNetworkFormat *format)
{
    if (format == &lxc_format_dhcpcd)
        return &lxc_format_ifupdown;
    return format == &lxc_format_ifupdown ? &lxc_format_dhcpcd : format;
}

static gboolean write_network_files(const LxcRootfs *root, const NetworkBackend *manager,
                                    const GuestSpec *before, const GuestSpec *after,
                                    GString *config, const Job *job, GError **error)
{
    g_autoptr(GHashTable) old = lxc_network_render(manager->format, before, FALSE);
    g_autoptr(GHashTable) legacy = lxc_network_render(manager->format, before, TRUE);
    g_autoptr(GHashTable) twin =
        lxc_network_render(find_twin_format(manager->format), before, FALSE);
    g_autoptr(GHashTable) legacy_twin =
        lxc_network_render(find_twin_format(manager->format), before, TRUE);
    g_autoptr(GHashTable) new = lxc_network_render(manager->format, after, FALSE);
    g_autoptr(GPtrArray) changed = find_changed_files(old, new, !before);
    if (changed->len == 0)
        return TRUE;
    g_autoptr(GPtrArray) paths =
        find_changed_files(old, new, !before || remove_lxc_addresses(before, config));
    for (guint i = paths->len; i-- > 0;)
        if (lxc_identity_leaves_file(root, paths->pdata[i], job))
            g_ptr_array_remove_index(paths, i);

    PTR_EACH (const char, path, paths) {
        const char *own[] = {
            lookup_text_by_path(old, path),  lookup_text_by_path(legacy, path),
            lookup_text_by_path(twin, path), lookup_text_by_path(legacy_twin, path),
            lookup_text_by_path(new, path),  NULL};
        if (before && !check_file_unedited(root, path, own, error))
            return FALSE;
    }
    PTR_EACH (const char, path, paths) {
        const char *text = lookup_text_by_path(new, path);
        if (!write_network_file(root, path, manager->format->mode, text, !before, job, error))
            return FALSE;
    }
    return !manager->link ||
           lxc_rootfs_create_symlink(root, manager->link, manager->service, error);
}

/* ---- DNS ---- */

/* Returns a setting as text_file_edit_resolv_conf() takes it: NULL if it has not changed. */
static const char *changed_dns_setting(const char *before, const char *after)
{
    if (g_strcmp0(before, after) == 0)
        return NULL;
    return after ? after : "";
}

/* Rewrites only the lines that change. A dangling symlink (to a resolver that would not get the
 * new settings) is replaced with a file. */
static gboolean edit_resolver_file(const LxcRootfs *root, const char *path, const char *servers,
                                   const char *search, GError **error)
{
    if (!servers && !search)
        return TRUE;

    g_autofree char *old = lxc_rootfs_read_file(root, path, error);
    if (!old)
        return FALSE;
    if (lxc_rootfs_is_dangling_symlink(root, path) && !lxc_rootfs_remove(root, path, error))
        return FALSE;

    g_autofree char *text = text_file_edit_resolv_conf(old, servers, search);
    return lxc_rootfs_write_file(root, path, 0644, text, error);
}

static gboolean has_address_change(const GuestSpec *before, const GuestSpec *after)
{
    g_autoptr(json_t) changed = before ? guest_fields_diff(before, after, FALSE) : NULL;
    JSON_MEMBERS (name, value, changed)
        if (guest_field_is_address(name))
            return TRUE;
    return FALSE;
}

/* dhcpcd rebuilds resolv.conf with each lease and when it stops, between a head and a tail. The
 * first servers count, but the last search list. A change of address repeats the settings,
 * since it stops dhcpcd, and the container may lack those two files. */
static gboolean write_dns(const LxcRootfs *root, const GuestSpec *before,
                          const GuestSpec *after, const Job *job, GError **error)
{
    const gboolean has_dhcpcd = lxc_rootfs_exists(root, DHCPCD);
    const gboolean repeats = has_dhcpcd && has_address_change(before, after);
    const char *servers =
        changed_dns_setting(before ? before->nameserver : NULL, after->nameserver);
    const char *search =
        changed_dns_setting(before ? before->searchdomain : NULL, after->searchdomain);
    if (repeats && !servers)
        servers = after->nameserver;
    if (repeats && !search)
        search = after->searchdomain;

    if ((!servers && !search) || lxc_network_manager_sets_dns(root))
        return TRUE;
    if (lxc_identity_leaves_file(root, RESOLVER, job))
        return TRUE;

    if (has_dhcpcd && !edit_resolver_file(root, RESOLVER ".head", servers, NULL, error))
        return FALSE;
    if (has_dhcpcd && !edit_resolver_file(root, RESOLVER ".tail", NULL, search, error))
        return FALSE;
    return edit_resolver_file(root, RESOLVER, servers, search, error);
}

gboolean lxc_network_write(const LxcRootfs *root, const GuestSpec *before,
                           const GuestSpec *after, GString *config, const Job *job,
                           GError **error)
{
    const NetworkBackend *manager = find_network_manager(root);
    /* Pass no job for an OCI image, to suppress the DHCP warning: its init has a DHCP
     * client. */
    if (!manager)
        write_lxc_addresses(before, after, config,
                            lxc_rootfs_exists(root, LXC_OCI_BUSYBOX) ? NULL : job);
    if (manager && !write_network_files(root, manager, before, after, config, job, error))
        return FALSE;
    if (!write_dns(root, before, after, job, error))
        return FALSE;

    lxc_identity_update_domain(root, before, after, job);
    return TRUE;
}

void lxc_network_write_after_restore(const GuestSpec *before, const GuestSpec *after,
                                     GString *config, const Job *job)
{
    const GuestDiskSpec *disk = guest_spec_disk(after, "/");
    g_autoptr(json_t) changed = guest_fields_diff(before, after, FALSE);
    g_autoptr(GError) failure = NULL;
    if (!disk || !guest_fields_have_os_setting(changed))
        return;

    g_autoptr(LxcRootfs) root = lxc_rootfs_open(disk->source, &failure);
    if (!root || !lxc_network_write(root, before, after, config, job, &failure))
        job_fall_short(job, "the system in the container has its old addresses: %s",
                       failure->message);
}

/* ---- the network manager of a running container ---- */

enum { MANAGER_SECONDS = 30 };

#define BUSYBOX "/" LXC_OCI_BUSYBOX

/* Shell commands. $1 is the interface, and $2 the former text of the file that all NICs share:
 * ifdown must know how the interface was brought up. $3 is set if it uses DHCP for IPv4, and $4
 * is its MTU or 0. A manager without `stop` finds out by itself what has changed. */
typedef struct {
    const LxcNetworkFormat *format; /* NULL for an OCI container, which has no such files */
    const char *stop, *start;
} ManagerCommands;

#define IFDOWN_AS_BEFORE                                                                       \
    "old=$(mktemp) && printf %s \"$2\" >\"$old\" && ifdown -f -i \"$old\" \"$1\"; rm \"$old\""

/* dhcpcd takes the IPv6 link-local address over from the kernel, and does not hand it back. */
#define RESTORE_LINK_LOCAL                                                                     \
    "cd /proc/sys/net/ipv6/conf && grep -qx 1 \"$1/addr_gen_mode\" && "                        \
    "cat default/addr_gen_mode >\"$1/addr_gen_mode\"; :"

static const ManagerCommands manager_commands[] = {
    {&lxc_format_dhcpcd, IFDOWN_AS_BEFORE "; " RESTORE_LINK_LOCAL, "ifup -f \"$1\""},
    {&lxc_format_ifupdown, IFDOWN_AS_BEFORE, "ifup -f \"$1\""},
    {&lxc_format_alpine, IFDOWN_AS_BEFORE, "ifup -f \"$1\""},
    /* networkctl needs D-Bus, so fall back to a restart. */
    {&lxc_format_networkd, NULL,
     "networkctl reload && networkctl reconfigure \"$1\" || "
     "systemctl restart systemd-networkd"},
    {&lxc_format_network_manager, NULL,
     "nmcli connection reload; nmcli --wait 0 connection up \"$1\" || "
     "nmcli --wait 0 device disconnect \"$1\""},
    {&lxc_format_network_scripts, "ifdown \"$1\"; :", "ifup \"$1\""},
    {&lxc_format_wicked, "ifdown \"$1\"; :", "ifup \"$1\""},
    {NULL, "nic=$1; read -r pid <" LXC_OCI_DHCP_PID " && kill \"$pid\"; :",
     "nic=$1; [ -z \"$3\" ] || " LXC_OCI_DHCP},
};

static const ManagerCommands application_commands = {
    .stop = INIT_NETWORK " release \"$1\"",
    .start = "[ -z \"$3\" ] || " INIT_NETWORK " dhcp \"$1\" \"$4\"",
};

/* Returns NULL if the container has no known network manager. */
static const ManagerCommands *find_network_manager_commands(LxcHandle *handle)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/root/.", (int)handle->init_pid(handle));
    g_autoptr(LxcRootfs) root = lxc_rootfs_open(path, NULL);
    g_autofree char *init = lxc_get_config_item(handle, "lxc.init.cmd");
    if (text_is_any(init, INIT_PROGRAM))
        return &application_commands;

    const NetworkBackend *manager = root ? find_network_manager(root) : NULL;
    if (!root || (!manager && !lxc_rootfs_exists(root, LXC_OCI_BUSYBOX)))
        return NULL;
    const ManagerCommands *commands = manager_commands;
    while (commands->format != (manager ? manager->format : NULL))
        commands++;
    return commands;
}

static gboolean has_addresses(const GuestNicSpec *nic)
{
    return guest_nic_ip(nic, GUEST_IPV4).mode || guest_nic_ip(nic, GUEST_IPV6).mode;
}

/* The output is discarded, since a DHCP client would keep a pipe open. */
static void run_network_manager_command(LxcHandle *handle, const ManagerCommands *commands,
                                        const char *command, const GuestNicSpec *nic,
                                        const char *old_file, const Job *job)
{
    const char *name = lxc_ports_guest_ifname(nic);
    g_autofree char *script = g_strconcat("exec </dev/null >/dev/null 2>&1; ", command, NULL);
    g_autofree char *mtu = g_strdup_printf("%d", (int)nic->mtu);

    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_strv_builder_add_many(builder, "lxc-attach", "-P", handle->config_path, "-n",
                            handle->name, "--clear-env", "-v",
                            "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                            "--", commands->format ? NULL : BUSYBOX, NULL);
    g_strv_builder_add_many(builder, "sh", "-c", script, "sh", name, old_file,
                            guest_nic_ip(nic, GUEST_IPV4).mode == GUEST_IP_DHCP ? "dhcp" : "",
                            mtu, NULL);
    g_auto(GStrv) argv = g_strv_builder_end(builder);

    const gboolean paused = lxc_state_parse(handle->state(handle)) != GUEST_STATE_RUNNING;
    if (paused || !program_run((const char *const *)argv, MANAGER_SECONDS, NULL, NULL))
        job_warn(job,
                 "the network manager in container '%s' has not reconfigured %s, because %s. "
                 "Static addresses apply anyway; reboot the container for the rest",
                 handle->name, name, paused ? "the container is paused" : "its command failed");
}

void lxc_network_update_application_dns(LxcHandle *handle, const GuestSpec *old,
                                        const GuestSpec *spec, const Job *job)
{
    if (!guest_is_application(spec))
        return;
    if (g_strcmp0(old->nameserver, spec->nameserver) == 0 &&
        g_strcmp0(old->searchdomain, spec->searchdomain) == 0)
        return;
    if (lxc_state_parse(handle->state(handle)) != GUEST_STATE_RUNNING) {
        job_warn(job, "container '%s' is paused: reboot it, or DHCP may undo the DNS settings",
                 handle->name);
        return;
    }

    const char *script = INIT_NETWORK;
    const char *servers = spec->nameserver ? spec->nameserver : "";
    const char *domains = spec->searchdomain ? spec->searchdomain : "";
    const char *argv[] = {"lxc-attach", "-P",         handle->config_path,
                          "-n",         handle->name, "--clear-env",
                          "--",         script,       "dns",
                          servers,      domains,      NULL};
    g_autoptr(GError) failure = NULL;
    if (!program_run(argv, MANAGER_SECONDS, NULL, &failure))
        job_warn(job, "reboot container '%s', or DHCP may undo the DNS settings: %s",
                 handle->name, failure->message);
}

void lxc_network_stop_nic(LxcHandle *handle, const GuestSpec *running, const GuestNicSpec *nic,
                          const Job *job)
{
    const ManagerCommands *commands =
        has_addresses(nic) ? find_network_manager_commands(handle) : NULL;
    if (!commands || !commands->stop)
        return;
    const char *path = commands->format ? commands->format->path : NULL;
    g_autoptr(GHashTable) files =
        path ? lxc_network_render(commands->format, running, FALSE) : NULL;
    run_network_manager_command(handle, commands, commands->stop, nic,
                                path ? lookup_text_by_path(files, path) : "", job);
}

/* Starts the NIC. DHCP runs in the background, since it can take a minute to fail. */
void lxc_network_start_nic(LxcHandle *handle, const GuestNicSpec *nic, const Job *job)
{
    const ManagerCommands *commands = find_network_manager_commands(handle);
    if (!commands || (commands->stop && !has_addresses(nic)))
        return;
    const gboolean dhcp = guest_nic_ip(nic, GUEST_IPV4).mode == GUEST_IP_DHCP ||
                          guest_nic_ip(nic, GUEST_IPV6).mode == GUEST_IP_DHCP;
    g_autofree char *command = commands->stop && dhcp
                                   ? g_strdup_printf("{ %s; } &", commands->start)
                                   : g_strdup(commands->start);
    run_network_manager_command(handle, commands, command, nic, "", job);
}
