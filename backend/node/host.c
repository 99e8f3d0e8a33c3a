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

/* ---- inotify ---- */

/* LXC's package sets this limit in /etc/sysctl.d/30-lxc-inotify.conf. A file that came after
 * that one would also override the administrator's edits of it. */
#define INOTIFY      "fs.inotify.max_user_instances"
#define INOTIFY_PATH "/proc/sys/fs/inotify/max_user_instances"
#define INOTIFY_LXC  1024
#define INOTIFY_OWN  "65536" /* as in conf/sysctl.conf */

static gboolean has_inotify_limit_of_lxc(const char *root)
{
    g_autofree char *path = g_strconcat(root, INOTIFY_PATH, NULL);
    return proc_attribute_read_number(AT_FDCWD, path, 0) == INOTIFY_LXC;
}

static gboolean raise_inotify_limit(const char *root, GError **error)
{
    if (!has_inotify_limit_of_lxc(root))
        return TRUE;

    g_autofree char *path = g_strconcat(root, INOTIFY_PATH, NULL);
    g_auto(Descriptor) file = open(path, O_WRONLY | O_CLOEXEC);
    if (file < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot open %s", path);

    if (!io_write_text(file, INOTIFY_OWN "\n"))
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot raise " INOTIFY);
    return TRUE;
}

/* ---- systemd-networkd ---- */

/* Returns "missing" or "out of date", or NULL if the file is right. */
static const char *examine_networkd_file(const char *root)
{
    g_autofree char *found = io_read_text("%s" NET_UNMANAGED_FILE, root);
    if (!found)
        return "missing";

    g_autofree char *wanted = net_unmanaged_format(root);
    return g_str_equal(found, wanted) ? NULL : "out of date";
}

static gboolean write_networkd_file(const char *root, GError **error)
{
    if (!examine_networkd_file(root))
        return TRUE;

    g_autofree char *path = g_strconcat(root, NET_UNMANAGED_FILE, NULL);
    g_autofree char *text = net_unmanaged_format(root);
    return net_file_install(&(NetFile){.path = path, .text = text, .mode = NET_FILE_MODE},
                            error);
}

/* ---- both ---- */

gboolean host_prepare(const char *root, GError **error)
{
    g_autoptr(GString) failures = g_string_new(NULL);
    g_autoptr(GError) of_limit = NULL, of_file = NULL;
    if (!raise_inotify_limit(root, &of_limit))
        text_append_item(failures, "; ", "%s", of_limit->message);
    if (!write_networkd_file(root, &of_file))
        text_append_item(failures, "; ", "%s", of_file->message);

    if (failures->len > 0)
        return wire_fail(error, WIRE_ERROR_FAILED, "%s", failures->str);
    return TRUE;
}

json_t *host_list_unprepared(const char *root)
{
    json_t *faults = json_object();
    if (has_inotify_limit_of_lxc(root))
        wire_set_string_printf(faults, INOTIFY,
                               INOTIFY " is %d instead of " INOTIFY_OWN
                                       ", so services in containers can fail to watch files",
                               INOTIFY_LXC);

    const char *fault = examine_networkd_file(root);
    if (fault)
        wire_set_string_printf(faults, "networkd",
                               NET_UNMANAGED_FILE
                               " is %s, so systemd-networkd can take guests off their bridges",
                               fault);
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
