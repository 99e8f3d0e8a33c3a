#include "backend/net/config.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/net/files.h"
#include "backend/wire/values/ip/net_address.h"

#include <string.h>

/* ---- loading ---- */

static void net_config_file_free(gpointer data)
{
    NetConfigFile *file = data;
    g_free(file->path);
    g_free(file->text);
    interfaces_free(file->read);
    g_free(file);
}

NetConfig *net_config_new(void)
{
    NetConfig *config = g_new(NetConfig, 1);
    config->files = g_ptr_array_new_with_free_func(net_config_file_free);
    return config;
}

void net_config_free(NetConfig *config)
{
    if (config)
        g_ptr_array_unref(config->files);
    g_free(config);
}

const NetConfigFile *net_config_add_file(NetConfig *config, const char *path, const char *text,
                                         gboolean by_directory)
{
    NetConfigFile *file = g_new(NetConfigFile, 1);
    *file =
        (NetConfigFile){g_strdup(path), g_strdup(text), interfaces_parse(text), by_directory};
    g_ptr_array_add(config->files, file);
    return file;
}

static gboolean has_file(const NetConfig *config, const char *path)
{
    PTR_EACH (const NetConfigFile, file, config->files)
        if (strcmp(file->path, path) == 0)
            return TRUE;
    return FALSE;
}

static gboolean load_file(NetConfig *config, const char *path, gboolean by_directory,
                          GError **error)
{
    if (has_file(config, path))
        return TRUE;
    if (config->files->len == NET_FILES_MAX)
        return wire_fail(error, WIRE_ERROR_LIMIT, "%s: more than %u files are sourced", path,
                         NET_FILES_MAX);

    g_autofree char *text = net_file_read(path, error);
    if (!text)
        return FALSE;

    if (net_config_add_file(config, path, text, by_directory)->read->unfinished)
        return wire_fail(error, WIRE_ERROR_CONFIG,
                         "%s: the last line ends in a backslash; remove it", path);
    return TRUE;
}

/* Returns the files included by a `source` or `source-directory` line; none for others. */
static GStrv expand_source_directive(const NetConfigFile *file, const InterfaceLine *line)
{
    gboolean directory = strcmp(line->name, "source-directory") == 0;
    g_autoptr(GStrvBuilder) paths = g_strv_builder_new();
    if (!directory && strcmp(line->name, "source") != 0)
        return g_strv_builder_end(paths);

    g_autofree char *parent = g_path_get_dirname(file->path);
    g_autofree char *absolute = g_canonicalize_filename(line->value, parent);
    g_autofree char *pattern = g_strconcat(absolute, directory ? "/*" : "", NULL);
    g_auto(GStrv) found = net_file_list_matching_paths(pattern);

    for (size_t i = 0; found[i]; i++) {
        const char *path = found[i], *name = strrchr(path, '/') + 1;
        /* In a directory, ifupdown skips names such as br0.bak. */
        if (g_file_test(path, G_FILE_TEST_IS_REGULAR) &&
            (!directory || !name[strspn(name, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_-")]))
            g_strv_builder_add(paths, path);
    }
    return g_strv_builder_end(paths);
}

GStrv net_config_find_unloaded_files(const NetConfig *config)
{
    g_autoptr(GPtrArray) strays = g_ptr_array_new_null_terminated(1, g_free, TRUE);
    PTR_EACH (const NetConfigFile, file, config->files) {
        PTR_EACH (const InterfaceLine, line, file->read->directives) {
            g_auto(GStrv) paths = expand_source_directive(file, line);
            for (char **path = paths; *path; path++)
                if (!has_file(config, *path) &&
                    !g_ptr_array_find_with_equal_func(strays, *path, g_str_equal, NULL))
                    g_ptr_array_add(strays, g_strdup(*path));
        }
    }

    return g_strdupv((GStrv)strays->pdata);
}

NetConfig *net_config_load(const char *path, GError **error)
{
    g_autoptr(NetConfig) config = net_config_new();
    if (!load_file(config, path, FALSE, error))
        return NULL;

    PTR_EACH (const NetConfigFile, file, config->files)
        PTR_EACH (const InterfaceLine, line, file->read->directives) {
            gboolean by_directory =
                file->by_directory || strcmp(line->name, "source-directory") == 0;
            g_auto(GStrv) sourced = expand_source_directive(file, line);
            for (char **one = sourced; *one; one++)
                if (!load_file(config, *one, by_directory, error))
                    return NULL;
        }
    return g_steal_pointer(&config);
}

NetConfig *net_config_from_text(const char *text)
{
    NetConfig *config = net_config_new();
    (void)net_config_add_file(config, NET_INTERFACES, text, FALSE);
    return config;
}

NetConfig *net_config_copy(const NetConfig *config)
{
    NetConfig *copy = net_config_new();
    PTR_EACH (const NetConfigFile, file, config->files)
        (void)net_config_add_file(copy, file->path, file->text, file->by_directory);
    return copy;
}

/* ---- stanzas and options ---- */

GPtrArray *net_config_find_stanzas(const NetConfig *config, const char *name,
                                   const char *family)
{
    GPtrArray *found = g_ptr_array_new();
    PTR_EACH (const NetConfigFile, file, config->files)
        PTR_EACH (InterfaceStanza, stanza, file->read->stanzas)
            if ((!name || strcmp(stanza->name, name) == 0) &&
                (!family || strcmp(stanza->family, family) == 0))
                g_ptr_array_add(found, stanza);
    return found;
}

const InterfaceStanza *net_config_nth_stanza(const NetConfig *config, const char *name,
                                             const char *family, guint nth)
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(config, name, family);
    return nth < stanzas->len ? stanzas->pdata[nth] : NULL;
}

gboolean net_config_has_network(const NetConfig *config, const char *name)
{
    return net_config_nth_stanza(config, name, NULL, 0) != NULL;
}

const char *net_config_value(const NetConfig *config, const char *name, const char *family,
                             const char *option)
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(config, name, family);
    const char *value = NULL;
    for (guint i = 0; i < stanzas->len && !value; i++)
        value = interface_stanza_value(stanzas->pdata[i], option);
    return value;
}

const char *net_config_mac_address(const NetConfig *config, const char *name)
{
    /* The value may begin with a class: "ether 02:00:00:00:00:01". */
    const char *mac = net_config_value(config, name, NULL, "hwaddress");
    while (mac && strpbrk(mac, " \t"))
        mac = strpbrk(mac, " \t") + 1;
    return mac && strchr(mac, ':') ? mac : NULL;
}

gboolean net_config_uses_address_method(const NetConfig *config, const char *name,
                                        const char *family, const char *method)
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(config, name, family);
    PTR_EACH (const InterfaceStanza, stanza, stanzas)
        if (strcmp(stanza->method, method) == 0)
            return TRUE;
    return FALSE;
}

/* Appends the prefix to an address. The netmask is either dotted or a prefix length. */
static char *format_cidr(const char *address, const char *netmask)
{
    int family, bits = 0;
    guint8 bytes[16] = {0};
    guint unused;
    if (!netmask || strchr(address, '/'))
        return g_strdup(address);
    if (!net_address_parse(netmask, &family, bytes, &unused))
        return g_strconcat(address, "/", netmask, NULL);

    for (size_t i = 0; i < sizeof bytes; i++)
        bits += __builtin_popcount(bytes[i]);
    return g_strdup_printf("%s/%d", address, bits);
}

GStrv net_config_addresses(const NetConfig *config, const char *name, const char *family)
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(config, name, NULL);
    g_autoptr(GStrvBuilder) addresses = g_strv_builder_new();

    PTR_EACH (const InterfaceStanza, stanza, stanzas) {
        gboolean is_static = !*stanza->method || strcmp(stanza->method, "static") == 0;
        PTR_EACH (const InterfaceLine, line, is_static ? stanza->options : NULL) {
            if (strcmp(line->name, "address") != 0 ||
                (family && strcmp(net_address_family(line->value), family) != 0))
                continue;

            g_autofree char *address =
                format_cidr(line->value, interface_stanza_value(stanza, "netmask"));
            g_strv_builder_add(addresses, address);
        }
    }
    return g_strv_builder_end(addresses);
}

NetConfigFile *net_config_stanza_file(const NetConfig *config, const InterfaceStanza *stanza)
{
    PTR_EACH (NetConfigFile, file, config->files)
        if (g_ptr_array_find(file->read->stanzas, stanza, NULL))
            return file;
    return config->files->pdata[0];
}

gboolean net_config_starts_at_boot(const NetConfig *config, const char *name)
{
    PTR_EACH (const NetConfigFile, file, config->files) {
        PTR_EACH (const InterfaceLine, line, file->read->directives) {
            g_auto(GStrv) names = interfaces_split_value(line->value);
            if (text_is_any(line->name, "auto", "allow-auto", "allow-hotplug") &&
                g_strv_contains((const char *const *)names, name))
                return TRUE;
        }
    }
    return FALSE;
}

gboolean net_stanza_has_address(const InterfaceStanza *stanza)
{
    return interface_stanza_value(stanza, "address") ||
           text_is_any(stanza->method, "dhcp", "auto");
}

gboolean net_option_is_hook(const char *option)
{
    return text_is_any(option, "pre-up", "up", "post-up", "pre-down", "down", "post-down");
}

gboolean net_value_is_true(const char *value)
{
    return text_is_any(value, "yes", "on", "1");
}

/* ---- link stacking ---- */

const char *net_config_link_kind(const NetConfig *config, const char *name)
{
    static const char *const signs[][2] = {{"bridge-ports", "bridge"},
                                           {"bond-slaves", "bond"},
                                           {"bond-mode", "bond"},
                                           {"vxlan-id", "vxlan"},
                                           {"vlan-raw-device", "vlan"}};

    if (net_config_value(config, name, NULL, "bond-master"))
        return NULL; /* a bond's port, which may repeat the bond's options for ifenslave */
    for (size_t i = 0; i < G_N_ELEMENTS(signs); i++)
        if (net_config_value(config, name, NULL, signs[i][0]))
            return signs[i][1];
    return g_regex_match_simple("^[^:]+\\.[0-9]+$", name, 0, 0) ? "vlan" : NULL;
}

static void add_member_link_names(GStrvBuilder *ports, const char *list)
{
    g_auto(GStrv) words = interfaces_split_value(list);
    for (char **word = words; *word && !text_is_any(*word, "all", "regex", "glob"); word++)
        if (strcmp(*word, "none") != 0)
            g_strv_builder_add(ports, *word);
}

GStrv net_config_list_member_links(const NetConfig *config, const char *name)
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(config, NULL, NULL);
    g_autoptr(GStrvBuilder) ports = g_strv_builder_new();

    PTR_EACH (const InterfaceStanza, stanza, stanzas) {
        if (g_strcmp0(interface_stanza_value(stanza, "bond-master"), name) == 0)
            g_strv_builder_add(ports, stanza->name);
        if (strcmp(stanza->name, name) != 0)
            continue;
        PTR_EACH (const InterfaceLine, line, stanza->options)
            if (text_is_any(line->name, "bridge-ports", "bond-slaves"))
                add_member_link_names(ports, line->value);
    }
    return g_strv_builder_end(ports);
}

char *net_config_parent_link(const NetConfig *config, const char *name)
{
    const char *device = net_config_value(config, name, NULL, "vlan-raw-device");
    const char *end = strchr(name, ':');
    if (!end && !device && g_strcmp0(net_config_link_kind(config, name), "vlan") == 0)
        end = strrchr(name, '.');
    return end ? g_strndup(name, (gsize)(end - name)) : g_strdup(device);
}

const char *net_config_master_of_port(const NetConfig *config, const char *port)
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(config, NULL, NULL);
    PTR_EACH (const InterfaceStanza, stanza, stanzas) {
        g_auto(GStrv) ports = net_config_list_member_links(config, stanza->name);
        if (g_strv_contains((const char *const *)ports, port))
            return stanza->name;
    }
    return NULL;
}

gboolean net_config_is_stacked_on(const NetConfig *config, const char *name, const char *lower)
{
    g_autofree char *parent = net_config_parent_link(config, name);
    g_auto(GStrv) ports = net_config_list_member_links(config, name);

    for (char **port = ports; *port; port++) {
        g_autofree char *below = net_config_has_network(config, *port)
                                     ? NULL
                                     : net_config_parent_link(config, *port);
        if (strcmp(*port, lower) == 0 || g_strcmp0(below, lower) == 0)
            return TRUE;
    }
    return g_strcmp0(parent, lower) == 0;
}

char *net_config_render(const NetConfig *config, const char *name,
                        gboolean (*keep)(const char *option))
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(config, name, NULL);
    GString *text = g_string_new(NULL);

    PTR_EACH (const InterfaceStanza, stanza, stanzas) {
        g_string_append_printf(text, "iface %s\n", stanza->head.value);
        PTR_EACH (const InterfaceLine, line, stanza->options)
            if (*line->value && (!keep || keep(line->name)))
                g_string_append_printf(text, "\t%s %s\n", interfaces_respell_option(line->name),
                                       line->value);
    }
    return g_string_free(text, FALSE);
}

static gboolean is_stacked_on_any_interface(const NetConfig *config, const char *name,
                                            const GPtrArray *lowers)
{
    PTR_EACH (const char, lower, lowers)
        if (net_config_is_stacked_on(config, name, lower))
            return TRUE;
    return FALSE;
}

/* Returns the names of the affected networks, borrowed and unordered. */
static GPtrArray *find_affected_networks(const NetConfig *before, const NetConfig *after)
{
    GPtrArray *names = g_ptr_array_new();
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(before, NULL, NULL);
    g_ptr_array_extend_and_steal(stanzas, net_config_find_stanzas(after, NULL, NULL));

    for (guint known = G_MAXUINT; known != names->len;) {
        known = names->len;
        PTR_EACH (const InterfaceStanza, stanza, stanzas) {
            char *name = stanza->name;
            g_autofree char *was = net_config_render(before, name, NULL);
            g_autofree char *is = net_config_render(after, name, NULL);
            if (!g_ptr_array_find_with_equal_func(names, name, g_str_equal, NULL) &&
                (strcmp(was, is) != 0 || is_stacked_on_any_interface(after, name, names)))
                g_ptr_array_add(names, name);
        }
    }
    return names;
}

GStrv net_config_changed_networks(const NetConfig *before, const NetConfig *after)
{
    g_autoptr(GPtrArray) rest = find_affected_networks(before, after);
    g_autoptr(GStrvBuilder) ordered = g_strv_builder_new();

    while (rest->len) {
        guint i = 0; /* if the networks form a dependency cycle, take the last one */
        while (i + 1 < rest->len &&
               is_stacked_on_any_interface(
                   net_config_has_network(after, rest->pdata[i]) ? after : before,
                   rest->pdata[i], rest))
            i++;
        g_strv_builder_add(ordered, g_ptr_array_steal_index(rest, i));
    }
    return g_strv_builder_end(ordered);
}

/* ---- editing ---- */

/* Takes ownership of the text. */
static void set_file_text_and_reparse(NetConfigFile *file, char *text)
{
    text_replace_owned(&file->text, text);
    interfaces_free(file->read);
    file->read = interfaces_parse(text);
}

void net_config_set_values(NetConfig *config, const InterfaceStanza *stanza, const char *option,
                           const char *const *values)
{
    NetConfigFile *file = net_config_stanza_file(config, stanza);
    set_file_text_and_reparse(file, interfaces_set_option(file->text, stanza, option, values));
}

void net_config_set_option(NetConfig *config, const InterfaceStanza *stanza, const char *option,
                           const char *value)
{
    net_config_set_values(config, stanza, option, (const char *const[]){value, NULL});
}

void net_config_set_network_option(NetConfig *config, const char *name, const char *option,
                                   const char *value)
{
    net_config_set_option(config, net_config_nth_stanza(config, name, NULL, 0), option, value);
}

void net_config_set_method(NetConfig *config, const InterfaceStanza *stanza, const char *method)
{
    NetConfigFile *file = net_config_stanza_file(config, stanza);
    set_file_text_and_reparse(file, interfaces_set_method(file->text, stanza, method));
}

void net_config_add_stanza(NetConfig *config, const char *name, const char *family,
                           gboolean automatic)
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(config, name, NULL);
    const InterfaceStanza *last = stanzas->len ? stanzas->pdata[stanzas->len - 1] : NULL;
    NetConfigFile *file = net_config_stanza_file(config, last);
    set_file_text_and_reparse(file,
                              interfaces_add_stanza(file->text, last, name, family, automatic));
}

void net_config_prepend_auto_line(NetConfig *config, const char *name)
{
    NetConfigFile *file = config->files->pdata[0];
    g_autofree char *line = g_strdup_printf("auto %s\n", name);
    if (!g_str_has_prefix(file->text, line))
        set_file_text_and_reparse(file, g_strconcat(line, file->text, NULL));
}

void net_config_remove_stanza(NetConfig *config, const InterfaceStanza *stanza)
{
    NetConfigFile *file = net_config_stanza_file(config, stanza);
    set_file_text_and_reparse(file, interfaces_remove_stanza(file->text, stanza));
}

void net_config_remove_network(NetConfig *config, const char *name)
{
    PTR_EACH (NetConfigFile, file, config->files)
        set_file_text_and_reparse(file, interfaces_remove_network(file->text, name));
}
