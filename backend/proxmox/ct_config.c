/* LXC's configuration as the keys of a container. */
#include "backend/proxmox/keys.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>

enum { LINES_MAX = 4096, NICS_MAX = 32, MOUNTS_MAX = 256 };

typedef enum {
    TEXT,
    NUMBER,
    BYTES_AS_MIB, /* "512M" too */
} Form;

/* Both versions of control groups have a row. */
static const struct {
    const char *key, *setting;
    Form form;
} rows[] = {
    {"hostname", "lxc.uts.name", TEXT},
    {"memory", "lxc.cgroup.memory.limit_in_bytes", BYTES_AS_MIB},
    {"memory", "lxc.cgroup2.memory.max", BYTES_AS_MIB},
    {"swap", "lxc.cgroup2.memory.swap.max", BYTES_AS_MIB},
    {"cpuunits", "lxc.cgroup.cpu.shares", NUMBER},
    {"cpuunits", "lxc.cgroup2.cpu.weight", NUMBER},
    {"tty", "lxc.tty.max", NUMBER},
};

static const struct {
    const char *part, *setting;
} nic_rows[] = {
    {"name", "name"},        {"bridge", "link"},     {"hwaddr", "hwaddr"},
    {"mtu", "mtu"},          {"type", "type"},       {"tag", "veth.vlan.id"},
    {"ip", "ipv4.address"},  {"gw", "ipv4.gateway"}, {"ip6", "ipv6.address"},
    {"gw6", "ipv6.gateway"},
};

static const struct {
    const char *ours, *theirs;
} architectures[] = {{"x86_64", "amd64"},  {"linux64", "amd64"}, {"amd64", "amd64"},
                     {"aarch64", "arm64"}, {"arm64", "arm64"},   {"i686", "i386"},
                     {"linux32", "i386"},  {"x86", "i386"}};

typedef struct {
    char *name, *value;
    gboolean used;
} Setting;

static void setting_clear(gpointer data)
{
    g_free(((Setting *)data)->name);
    g_free(((Setting *)data)->value);
}

/* "lxc.uts.name = web" a line; # begins a comment at its start. */
static GArray *read_settings(const char *text)
{
    GArray *settings = g_array_new(FALSE, FALSE, sizeof(Setting));
    g_auto(GStrv) lines = g_strsplit(text, "\n", LINES_MAX + 1);
    g_array_set_clear_func(settings, setting_clear);
    for (char **line = lines; *line && line - lines < LINES_MAX; line++) {
        char *equals = strchr(*line, '=');
        g_strchug(*line);
        if (**line == '#' || !equals)
            continue;
        *equals = '\0';
        const Setting setting = {.name = g_strdup(g_strstrip(*line)),
                                 .value = g_strdup(g_strstrip(equals + 1))};
        g_array_append_val(settings, setting);
    }
    return settings;
}

/* The last one counts. NULL: there is none. */
static const char *take(GArray *settings, const char *name)
{
    const char *value = NULL;
    for (guint i = 0; i < settings->len; i++) {
        Setting *setting = &g_array_index(settings, Setting, i);
        if (strcmp(setting->name, name) != 0)
            continue;
        setting->used = TRUE;
        value = setting->value;
    }
    return value && *value ? value : NULL;
}

static json_t *as_json(const char *text, Form form)
{
    static const char units[] = "KMGT";
    char *end;
    if (form == TEXT)
        return wire_string(text);
    guint64 number = g_ascii_strtoull(text, &end, 10);
    const char *unit = *end ? strchr(units, g_ascii_toupper(*end)) : NULL;
    if (end == text || (*end && !unit) || number > G_MAXINT64 >> 40)
        return form == BYTES_AS_MIB && end != text && !*end
                   ? json_integer((json_int_t)MIN(number >> 20, G_MAXINT32))
                   : NULL;
    if (unit)
        number <<= 10 * (unit - units + 1);
    return json_integer((json_int_t)(form == BYTES_AS_MIB ? number >> 20 : number));
}

/* ---- what is more than one setting ---- */

static void read_nics(GArray *settings, json_t *made)
{
    for (int i = 0; i < NICS_MAX; i++) {
        g_autoptr(json_t) parts = json_object();
        for (size_t r = 0; r < G_N_ELEMENTS(nic_rows); r++) {
            g_autofree char *name = g_strdup_printf("lxc.net.%d.%s", i, nic_rows[r].setting);
            const char *value = take(settings, name);
            if (value && !strchr(value, ','))
                json_object_set_new(parts, nic_rows[r].part, wire_string(value));
        }
        g_autofree char *flags = g_strdup_printf("lxc.net.%d.flags", i);
        (void)take(settings, flags);
        if (json_object_size(parts) == 0 ||
            strcmp(wire_get_string(parts, "type", ""), "empty") == 0)
            continue;
        if (!json_object_get(parts, "name"))
            json_object_set_new(parts, "name", json_sprintf("eth%d", i));
        g_autofree char *key = g_strdup_printf("net%d", i);
        g_autofree char *text = proxmox_property_print(parts, NULL);
        json_object_set_new(made, key, wire_string(text));
    }
}

/* "dir:/var/lib/lxc/web/rootfs" */
static void read_root(GArray *settings, const ProxmoxFacts *facts, json_t *made)
{
    const char *path = take(settings, "lxc.rootfs.path");
    const char *plain = path ? strchr(path, '/') : NULL;
    if (!path || strchr(path, ','))
        return;
    g_autofree char *volume = proxmox_volume_name(plain ? plain : path, facts->storages);
    (void)json_object_set_new(facts->disks, "rootfs", json_string("/"));
    json_object_set_new(made, "rootfs", wire_string(volume));
}

#define MOUNT_LABEL ",x-label=mp"

/* The key under which a client has added it; else the lowest free one. */
static char *mount_key(const char *options, const json_t *made)
{
    const char *label = strstr(options, MOUNT_LABEL);
    for (guint64 number = label ? g_ascii_strtoull(label + strlen(MOUNT_LABEL), NULL, 10) : 0;;
         number++) {
        g_autofree char *key = g_strdup_printf("mp%u", (guint)number);
        if (!json_object_get(made, key))
            return g_steal_pointer(&key);
    }
}

/* "/srv/data srv/data none bind 0 0": what the administrator has mounted from the node. */
static void read_mounts(GArray *settings, gboolean labelled, const ProxmoxFacts *facts,
                        json_t *made)
{
    int count = 0;
    for (guint i = 0; i < settings->len && count < MOUNTS_MAX; i++) {
        Setting *setting = &g_array_index(settings, Setting, i);
        if (strcmp(setting->name, "lxc.mount.entry") != 0 || *setting->value != '/' ||
            labelled != (strstr(setting->value, MOUNT_LABEL) != NULL))
            continue;
        g_auto(GStrv) words = g_strsplit_set(setting->value, " \t", -1);
        if (g_strv_length(words) < 4 || !strstr(words[3], "bind") || strchr(words[0], ',') ||
            strchr(words[1], ','))
            continue;
        g_autofree char *volume = proxmox_volume_name(words[0], facts->storages);
        g_autofree char *key = mount_key(words[3], made);
        count++;
        (void)json_object_set_new(facts->disks, key,
                                  json_sprintf("/%s", words[1] + strspn(words[1], "/")));
        g_auto(GStrv) options = g_strsplit(words[3], ",", -1);
        json_object_set_new(
            made, key,
            json_sprintf("%s,mp=/%s%s", volume, words[1] + strspn(words[1], "/"),
                         g_strv_contains((const char *const *)options, "ro") ? ",ro=1" : ""));
        setting->used = TRUE;
    }
}

static void read_processors(GArray *settings, json_t *made)
{
    const char *quota = take(settings, "lxc.cgroup.cpu.cfs_quota_us");
    const char *period = take(settings, "lxc.cgroup.cpu.cfs_period_us");
    const char *both = take(settings, "lxc.cgroup2.cpu.max"); /* "200000 100000" */
    double part = g_ascii_strtod(both ? both : quota ? quota : "0", NULL);
    const char *second = both ? strchr(both, ' ') : period;
    double whole = second ? g_ascii_strtod(second, NULL) : 100000;
    if (part > 0 && whole > 0 && part / whole < G_MAXINT32)
        json_object_set_new(made, "cpulimit", json_sprintf("%g", part / whole));
}

static void read_features(GArray *settings, json_t *made)
{
    const char *architecture = take(settings, "lxc.arch");
    const char *nesting = take(settings, "lxc.apparmor.allow_nesting");
    json_object_set_new(made, "arch", json_string("amd64"));
    for (size_t i = 0; architecture && i < G_N_ELEMENTS(architectures); i++)
        if (strcmp(architecture, architectures[i].ours) == 0)
            json_object_set_new(made, "arch", json_string(architectures[i].theirs));
    if (nesting && strcmp(nesting, "1") == 0)
        json_object_set_new(made, "features", json_string("nesting=1"));
    for (guint i = 0; i < settings->len; i++)
        if (strcmp(g_array_index(settings, Setting, i).name, "lxc.idmap") == 0)
            json_object_set_new(made, "unprivileged", json_integer(1));
}

static void keep_others(const GArray *settings, json_t *made)
{
    json_t *others = json_array();
    for (guint i = 0; i < settings->len; i++) {
        const Setting *setting = &g_array_index(settings, Setting, i);
        if (!setting->used)
            json_array_append_new(others, json_pack("[o,o]", wire_string(setting->name),
                                                    wire_string(setting->value)));
    }
    if (json_array_size(others) > 0)
        json_object_set_new(made, "lxc", others);
    else
        json_decref(others);
}

json_t *proxmox_config_ct(const char *text, const ProxmoxFacts *facts)
{
    g_autoptr(GArray) settings = read_settings(text);
    /* Gantry does not know which distribution is inside. */
    json_t *made = json_pack("{s:s}", "ostype", "unmanaged");
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        const char *value = take(settings, rows[i].setting);
        json_t *typed = value ? as_json(value, rows[i].form) : NULL;
        if (typed)
            json_object_set_new(made, rows[i].key, typed);
    }
    read_processors(settings, made);
    read_features(settings, made);
    read_nics(settings, made);
    read_root(settings, facts, made);
    read_mounts(settings, TRUE, facts, made);
    read_mounts(settings, FALSE, facts, made);
    keep_others(settings, made);
    return made;
}
