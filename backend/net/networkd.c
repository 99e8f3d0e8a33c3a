#include "backend/net/networkd.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"
#include "backend/net/files.h"
#include "backend/net/kernel.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define GENERATED "/run/systemd/network/"

enum { SETTLE_SECONDS = 30, POLL_MS = 250 };

/* ---- reading ---- */

static gboolean append_unit_file_lines(json_t *lines, const char *path, GError **error)
{
    g_autofree char *text = net_file_read(path, error);
    if (!text)
        return FALSE;

    g_autoptr(GString) joined = g_string_new(text);
    (void)g_string_replace(joined, "\\\n", " ", 0);
    g_auto(GStrv) each = g_strsplit(g_strchomp(joined->str), "\n", -1);

    const char *section = "";
    for (char **line = each; *line; line++) {
        if (*g_strstrip(*line) == '[')
            section = *line;
        g_auto(GStrv) halves =
            g_strsplit(g_ascii_isalpha(**line) && strchr(*line, '=') ? *line : "=", "=", 2);
        json_array_append_new(
            lines, networkd_line_json(&(NetworkdLine){*line, section, g_strstrip(halves[0]),
                                                      g_strstrip(halves[1])}));
    }
    return TRUE;
}

json_t *networkd_read(const char *path, GError **error)
{
    g_autoptr(json_t) lines = json_array();
    g_autofree char *name = g_path_get_basename(path);
    g_autofree char *pattern =
        g_strdup_printf("{/usr/lib,/run,/etc}/systemd/network/%s.d/*.conf", name);

    /* Drop-ins apply in name order, and one in /etc overrides one of the same name
     * elsewhere. */
    g_autoptr(GTree) dropins = g_tree_new((GCompareFunc)strcmp);
    glob_t found = {0};
    (void)glob(pattern, GLOB_BRACE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++)
        g_tree_insert(dropins, strrchr(found.gl_pathv[i], '/'), found.gl_pathv[i]);

    gboolean ok = append_unit_file_lines(lines, path, error);
    for (GTreeNode *node = g_tree_node_first(dropins); ok && node;
         node = g_tree_node_next(node))
        if (g_file_test(g_tree_node_value(node), G_FILE_TEST_IS_REGULAR))
            ok = append_unit_file_lines(lines, g_tree_node_value(node), error);

    globfree(&found);
    return ok ? g_steal_pointer(&lines) : NULL;
}

/* Returns whether the gateway in lines[index] is for a default route of the main table. */
static gboolean is_default_gateway(const json_t *lines, size_t index)
{
    while (index > 0 && *networkd_line(json_array_get(lines, index)).text != '[')
        index--;

    while (++index < json_array_size(lines)) {
        const NetworkdLine line = networkd_line(json_array_get(lines, index));
        if (*line.text == '[')
            break;
        if (g_str_equal(line.key, "Table") ||
            (g_str_equal(line.key, "Destination") && !g_str_has_suffix(line.value, "/0")))
            return FALSE;
    }
    return TRUE;
}

/* Returns the name of the interfaces(5) option for a line with an address, or NULL. */
static const char *ifupdown_option_for_networkd_line(const json_t *lines, size_t index)
{
    const NetworkdLine line = networkd_line(json_array_get(lines, index));
    if (!text_is_any(line.section, "[Network]", "[Address]", "[Route]") ||
        !strpbrk(line.value, ".:") || g_str_has_suffix(line.value, "/0"))
        return NULL;

    if (g_str_equal(line.key, "Gateway"))
        return is_default_gateway(lines, index) ? "gateway" : NULL;
    if (g_str_equal(line.key, "Address"))
        return "address";
    return g_str_equal(line.key, "DNS")           ? "dns-nameservers"
           : g_str_equal(line.key, "Destination") ? "route"
                                                  : NULL;
}

static void append_family_stanza(GString *out, const char *name, const json_t *lines,
                                 const char *family)
{
    gboolean is_ipv4 = g_str_equal(family, "inet"), dhcp = FALSE;
    g_autoptr(GString) options = g_string_new(NULL);

    for (size_t i = 0; i < json_array_size(lines); i++) {
        const NetworkdLine line = networkd_line(json_array_get(lines, i));
        const char *option = ifupdown_option_for_networkd_line(lines, i);
        if (option && g_str_equal(net_address_family(line.value), family))
            g_string_append_printf(options, "\t%s %s\n", option, line.value);
        else if (g_str_equal(line.key, "DHCP"))
            dhcp = g_regex_match_simple("^(y|yes|t|true|on|1|both)$", line.value,
                                        G_REGEX_CASELESS, 0) ||
                   g_str_equal(line.value, is_ipv4 ? "ipv4" : "ipv6");
        else if (is_ipv4 && g_str_equal(line.section, "[Link]") &&
                 g_str_equal(line.key, "MTUBytes") &&
                 g_ascii_string_to_unsigned(line.value, 10, 1, G_MAXINT, NULL, NULL))
            g_string_append_printf(options, "\tmtu %s\n", line.value);
    }

    if (is_ipv4 || dhcp || options->len)
        g_string_append_printf(out, "iface %s %s %s\n%s", name, family,
                               dhcp                                 ? "dhcp"
                               : strstr(options->str, "\taddress ") ? "static"
                                                                    : "manual",
                               options->str);
}

char *networkd_to_stanzas(const char *name, const json_t *lines)
{
    GString *out = g_string_new(NULL);
    g_string_printf(out, "auto %s\n", name);
    append_family_stanza(out, name, lines, "inet");
    append_family_stanza(out, name, lines, "inet6");
    return g_string_free(out, FALSE);
}

static void copy_kernel_ports_to_config(NetConfig *config, const json_t *kernel,
                                        const char *master, const char *option)
{
    g_autoptr(GString) ports = g_string_new(NULL);
    JSON_MEMBERS (name, link, net_kernel(kernel).links)
        if (g_str_equal(ip_link(link).master, master) && net_config_has_network(config, name))
            g_string_append_printf(ports, " %s", name);
    net_config_set_network_option(config, master, option, ports->len ? ports->str + 1 : "none");
}

void networkd_add_links_to_config(NetConfig *config, const json_t *kernel)
{
    g_autoptr(json_t) added = json_object();
    JSON_MEMBERS (name, link, net_kernel(kernel).links) {
        g_autofree char *path = net_manager_networkd_unit_path(kernel, name);
        g_autoptr(json_t) lines =
            path && !net_config_has_network(config, name) ? networkd_read(path, NULL) : NULL;
        if (!lines)
            continue;

        g_autofree char *text = networkd_to_stanzas(name, lines);
        (void)net_config_add_file(config, path, text, FALSE);
        json_object_set(added, name, link);
    }

    JSON_MEMBERS (name, link, added) {
        gboolean is_bridge = g_str_equal(net_kernel_link_kind(link), "bridge");
        if (is_bridge || g_str_equal(net_kernel_link_kind(link), "bond"))
            copy_kernel_ports_to_config(config, kernel, name,
                                        is_bridge ? "bridge-ports" : "bond-slaves");
    }
}

/* ---- applying ---- */

/* Returns the backup path (g_free) for a networkd file that netplan has generated. */
static char *unit_file_backup_path(const char *path)
{
    return g_strconcat(GENERATED ".", path + strlen(GENERATED), "~", NULL);
}

static void restore_unit_file_if_unchanged(const char *path)
{
    g_autofree char *saved = unit_file_backup_path(path);
    g_autofree char *old = net_file_read(saved, NULL), *new = net_file_read(path, NULL);
    if (g_strcmp0(old, new) == 0)
        (void)rename(saved, path);
    (void)unlink(saved);
}

/* netplan rewrites all its units. networkd would then reconfigure every link, and drop the
 * addresses and routes of other programs. So unchanged units get their old inode back. */
gboolean networkd_run_netplan_generate(GError **error)
{
    glob_t units = {0};
    (void)glob(GENERATED "10-netplan-*.{network,netdev}", GLOB_BRACE, NULL, &units);
    for (size_t i = 0; i < units.gl_pathc; i++) {
        g_autofree char *saved = unit_file_backup_path(units.gl_pathv[i]);
        (void)unlink(saved);
        if (link(units.gl_pathv[i], saved) < 0)
            break;
    }

    mode_t mask = program_reset_umask();
    gboolean done = program_run((const char *[]){"netplan", "generate", NULL},
                                NET_APPLY_SECONDS, NULL, error);
    (void)umask(mask);

    for (size_t i = 0; i < units.gl_pathc; i++)
        restore_unit_file_if_unchanged(units.gl_pathv[i]);
    globfree(&units);
    return done;
}

static gboolean has_networkd_failed_link_setup(const json_t *kernel, const char *name)
{
    g_autofree char *state =
        io_read_text("/run/systemd/netif/links/%d",
                     (int)ip_link(net_kernel_find_link(kernel, name)).ifindex);
    return state && strstr(state, "ADMIN_STATE=failed");
}

/* A reload skips the links that have failed. The others must be left alone: a second
 * configuration, just as a DHCP lease arrives, can leave a link without its routes for good. */
static gboolean reconfigure_failed_links(const NetTransition *transition, char **names,
                                         GError **error)
{
    for (; *names; names++)
        if (net_config_has_network(transition->to, *names) &&
            has_networkd_failed_link_setup(transition->kernel, *names) &&
            !program_run((const char *[]){"networkctl", "reconfigure", "--", *names, NULL},
                         NET_APPLY_SECONDS, NULL, error))
            return FALSE;
    return TRUE;
}

/* A reload returns before the links are configured, and never deletes one. A port fails if its
 * bridge is deleted before the reload. */
gboolean networkd_apply(const NetTransition *transition, GError **error)
{
    g_auto(GStrv) names = net_config_changed_networks(transition->from, transition->to);
    g_autoptr(GError) failure = NULL;

    if (transition->manager == NET_MANAGER_NETPLAN && !networkd_run_netplan_generate(error))
        return FALSE;
    if (!program_run((const char *[]){"networkctl", "reload", NULL}, NET_APPLY_SECONDS, NULL,
                     error))
        return FALSE;

    for (char **name = names; *name; name++)
        if (!net_config_has_network(transition->to, *name) &&
            net_kernel_find_link(transition->kernel, *name))
            (void)net_kernel_run_iproute2(NET_IP("link", "delete", "dev", *name),
                                          transition->job);

    Waiter waiter =
        waiter_with_retry_timeout(NULL, SETTLE_SECONDS, POLL_MS * G_TIME_SPAN_MILLISECOND);
    do {
        g_clear_error(&failure);
        if (!reconfigure_failed_links(transition, names, error))
            return FALSE;
        if (net_verify_change_applied(transition, (const char *const *)names, &failure))
            return TRUE;
    } while (wait_before_retry(&waiter));
    return wire_pass(error, &failure);
}
