#include "backend/node/host.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/base/text.h"
#include "backend/net/files.h"
#include "backend/net/unmanaged.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>

/* Either a sysctl with its `minimum`, or a file at `path`. */
typedef struct {
    const char *name;
    const char *harm; /* what happens without it */
    gint64 minimum;
    /* A file that a package puts in /etc/sysctl.d, and its value there as shipped. */
    const char *packaged_file, *packaged_value;
    const char *path;
    char *(*format_file)(const char *root);
} Setting;

#define NO_KEYS       "containers can run out of kernel keys"
#define NO_INOTIFY    "services in containers can fail to watch files"
#define NO_NEIGHBOURS "containers can lose packets to a full neighbour table"

/* All unprivileged containers have the same root user, and so share each limit for one user. */
static const Setting settings[] = {
    {"kernel.keys.maxkeys", NO_KEYS, .minimum = 100000}, /* systemd takes about 20 */
    {"kernel.keys.maxbytes", NO_KEYS, .minimum = 10000000},
    {"fs.inotify.max_user_instances", NO_INOTIFY, .minimum = 65536,
     .packaged_file = "/30-lxc-inotify.conf", .packaged_value = "1024"},
    {"fs.inotify.max_user_watches", NO_INOTIFY, .minimum = 4194304},
    {"fs.aio-max-nr", "VMs and databases can fail to set up asynchronous I/O",
     .minimum = 1048576},
    {"kernel.pty.max", "containers can run out of terminals", .minimum = 65536},
    {"vm.max_map_count", "databases in containers can refuse to start", .minimum = 1048576},
    {"net.ipv4.neigh.default.gc_thresh2", NO_NEIGHBOURS, .minimum = 8192},
    {"net.ipv4.neigh.default.gc_thresh3", NO_NEIGHBOURS, .minimum = 16384},
    {"net.ipv6.neigh.default.gc_thresh2", NO_NEIGHBOURS, .minimum = 8192},
    {"net.ipv6.neigh.default.gc_thresh3", NO_NEIGHBOURS, .minimum = 16384},
    {"networkd", "systemd-networkd can take guests off their bridges",
     .path = NET_UNMANAGED_FILE, .format_file = net_unmanaged_format},
};

/* ---- the administrator's values ---- */

/* Returns the value (g_free) if a line of sysctl.d(5) assigns one to that name, or NULL. */
static char *parse_assignment(const char *line, const char *name)
{
    g_auto(GStrv) halves = g_strsplit(line, "=", 2);
    if (g_strv_length(halves) != 2)
        return NULL;

    const char *pattern = g_strdelimit(g_strstrip(halves[0]), "/", '.');
    if (*pattern == '-')
        pattern++;
    if (fnmatch(pattern, name, 0) != 0)
        return NULL;

    return g_strdup(g_strstrip(halves[1]));
}

static gboolean is_as_packaged(const Setting *setting, const char *path, const char *value)
{
    return setting->packaged_file && g_str_has_suffix(path, setting->packaged_file) &&
           g_str_equal(value, setting->packaged_value);
}

static gboolean is_set_in_file(const Setting *setting, const char *path)
{
    g_autofree char *text = io_read_text("%s", path);
    SPLIT_EACH (line, text, "\n") {
        g_autofree char *value = parse_assignment(line, setting->name);
        if (value && !is_as_packaged(setting, path, value))
            return TRUE;
    }
    return FALSE;
}

static gboolean is_set_on_command_line(const char *root, const Setting *setting)
{
    g_autofree char *text = io_read_text("%s/proc/cmdline", root);
    g_autofree char *name = g_strconcat("sysctl.", setting->name, NULL);

    SPLIT_EACH (word, text, " ") {
        g_autofree char *value = parse_assignment(word, name);
        if (value)
            return TRUE;
    }
    return FALSE;
}

static gboolean is_set_by_administrator(const char *root, const Setting *setting)
{
    /* /etc/sysctl.conf takes effect only through a link in sysctl.d, which Debian 13 lacks. */
    static const char *const places[] = {"/etc/sysctl.d/*.conf", "/run/sysctl.d/*.conf",
                                         "/usr/local/lib/sysctl.d/*.conf"};

    for (size_t i = 0; i < G_N_ELEMENTS(places); i++) {
        g_autofree char *pattern = g_strconcat(root, places[i], NULL);
        g_auto(GStrv) paths = net_file_list_matching_paths(pattern);
        for (char **path = paths; *path; path++)
            if (is_set_in_file(setting, *path))
                return TRUE;
    }
    return is_set_on_command_line(root, setting);
}

/* ---- limits ---- */

static char *build_sysctl_path(const char *root, const Setting *setting)
{
    g_autofree char *relative = g_strdelimit(g_strdup(setting->name), ".", '/');
    return g_strconcat(root, "/proc/sys/", relative, NULL);
}

static char *examine_limit(const char *root, const Setting *setting)
{
    /* A kernel without the feature, such as IPv6, has no limit to raise. */
    g_autofree char *path = build_sysctl_path(root, setting);
    const gint64 value = proc_attribute_read_number(AT_FDCWD, path, G_MAXINT64);
    if (value >= setting->minimum)
        return NULL;
    if (is_set_by_administrator(root, setting))
        return NULL;

    return g_strdup_printf("%s is %" G_GINT64_FORMAT " instead of %" G_GINT64_FORMAT,
                           setting->name, value, setting->minimum);
}

static gboolean raise_limit(const char *root, const Setting *setting, GError **error)
{
    g_autofree char *path = build_sysctl_path(root, setting);
    g_auto(Descriptor) file = open(path, O_WRONLY | O_CLOEXEC);
    if (file < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot open %s", path);

    g_autofree char *value = g_strdup_printf("%" G_GINT64_FORMAT "\n", setting->minimum);
    if (!io_write_text(file, value))
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot raise %s", setting->name);
    return TRUE;
}

/* ---- files ---- */

static char *examine_file(const char *root, const Setting *setting)
{
    g_autofree char *wanted = setting->format_file(root);
    g_autofree char *found = io_read_text("%s%s", root, setting->path);
    if (g_strcmp0(found, wanted) == 0)
        return NULL;

    return g_strdup_printf("%s is %s", setting->path, found ? "out of date" : "missing");
}

static gboolean write_file(const char *root, const Setting *setting, GError **error)
{
    g_autofree char *path = g_strconcat(root, setting->path, NULL);
    g_autofree char *text = setting->format_file(root);
    return net_file_install(&(NetFile){.path = path, .text = text, .mode = NET_FILE_MODE},
                            error);
}

/* ---- the table ---- */

/* Returns what is wrong (g_free), or NULL. */
static char *examine_setting(const char *root, const Setting *setting)
{
    return setting->path ? examine_file(root, setting) : examine_limit(root, setting);
}

static gboolean apply_setting(const char *root, const Setting *setting, GError **error)
{
    g_autofree char *fault = examine_setting(root, setting);
    if (!fault)
        return TRUE;

    if (setting->path)
        return write_file(root, setting, error);
    return raise_limit(root, setting, error);
}

gboolean host_prepare(const char *root, GError **error)
{
    g_autoptr(GString) failures = g_string_new(NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(settings); i++) {
        g_autoptr(GError) failure = NULL;
        if (!apply_setting(root, &settings[i], &failure))
            text_append_item(failures, "; ", "%s", failure->message);
    }

    if (failures->len > 0)
        return wire_fail(error, WIRE_ERROR_FAILED, "%s", failures->str);
    return TRUE;
}

json_t *host_list_unprepared(const char *root)
{
    json_t *faults = json_object();
    for (size_t i = 0; i < G_N_ELEMENTS(settings); i++) {
        g_autofree char *fault = examine_setting(root, &settings[i]);
        if (fault)
            wire_set_string_printf(faults, settings[i].name, "%s, so %s", fault,
                                   settings[i].harm);
    }
    return faults;
}

/* ---- the key quota ---- */

/* The numbers in a line of /proc/key-users; see keyrings(7). */
enum { USER, KEYS = 4, KEYS_QUOTA, BYTES, BYTES_QUOTA, COLUMNS };

static gboolean parse_key_user(char *line, guint64 *columns)
{
    const char *cursor = g_strdelimit(line, ":/", ' ');
    for (int i = 0; i < COLUMNS; i++)
        if (!proc_scan_number(&cursor, &columns[i]))
            return FALSE;
    return TRUE;
}

static void add_quota(json_t *quotas, guint64 user, const char *limit, guint64 used,
                      guint64 quota)
{
    json_t *row = json_object();
    wire_set_integer(row, "user", (gint64)user);
    wire_set_string_printf(row, "limit", "kernel.keys.%s%s", user == 0 ? "root_" : "", limit);
    wire_set_integer(row, "used", (gint64)used);
    wire_set_integer(row, "quota", (gint64)quota);
    json_array_append_new(quotas, row);
}

json_t *host_list_key_quotas(const char *root)
{
    json_t *quotas = json_array();
    g_autofree char *text = io_read_text("%s/proc/key-users", root);
    SPLIT_EACH (line, text, "\n") {
        guint64 columns[COLUMNS];
        if (!parse_key_user(line, columns))
            continue;

        add_quota(quotas, columns[USER], "maxkeys", columns[KEYS], columns[KEYS_QUOTA]);
        add_quota(quotas, columns[USER], "maxbytes", columns[BYTES], columns[BYTES_QUOTA]);
    }
    return quotas;
}
