#include "backend/node/setup.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/base/text.h"
#include "backend/net/files.h"
#include "backend/node/units.h"
#include "backend/wire/message.h"

#include <glib/gstdio.h>
#include <string.h>
#include <unistd.h>

#define ZONES                "/usr/share/zoneinfo"
#define CHRONY               "/etc/chrony/sources.d"
#define TIMESYNCD            "/etc/systemd/timesyncd.conf.d"
#define HOST_NAME_LENGTH_MAX 63

enum { SECONDS = 35 /* a service may first have to load from a slow medium */ };

/* ---- host name ---- */

static gboolean check_hostname(const char *name, GError **error)
{
    gsize length = strlen(name);
    gboolean ok = length > 0 && length <= HOST_NAME_LENGTH_MAX && name[0] != '-' &&
                  name[length - 1] != '-' &&
                  !name[strspn(name, G_CSET_a_2_z G_CSET_DIGITS "-")];
    if (!ok)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                               "'%s' is not a valid host name: use lower-case letters, digits "
                               "and dashes, with a letter or a digit at both ends",
                               name);
    return TRUE;
}

/* Returns the next occurrence of name in text, at or after `from`, or NULL. */
static const char *find_hostname_in_text(const char *text, const char *from, const char *name)
{
    const gsize length = strlen(name);
    for (const char *at = from; length && (at = strstr(at, name)); at += length)
        if ((at == text || g_ascii_isspace(at[-1])) &&
            (!at[length] || at[length] == '.' || g_ascii_isspace(at[length])))
            return at;
    return NULL;
}

char *node_rename_in_etc_hosts_text(const char *text, const char *old, const char *name)
{
    if (g_str_equal(old, "localhost")) {
        const char *newline = *text && !g_str_has_suffix(text, "\n") ? "\n" : "";
        return find_hostname_in_text(text, text, name)
                   ? g_strdup(text)
                   : g_strdup_printf("%s%s127.0.1.1\t%s\n", text, newline, name);
    }

    GString *out = g_string_new(NULL);
    const char *rest = text;
    for (const char *at; (at = find_hostname_in_text(text, rest, old));
         rest = at + strlen(old)) {
        g_string_append_len(out, rest, at - rest);
        g_string_append(out, name);
    }
    g_string_append(out, rest);
    return g_string_free(out, FALSE);
}

static gboolean rename_in_hosts(const char *old, const char *name, GError **error)
{
    g_autofree char *text = net_file_read("/etc/hosts", NULL);
    g_autofree char *changed = text ? node_rename_in_etc_hosts_text(text, old, name) : NULL;
    return !changed || strcmp(text, changed) == 0 ||
           net_file_write("/etc/hosts", changed, error);
}

gboolean node_hostname_set(const char *name, GError **error)
{
    const char *const argv[] = {"hostnamectl", "set-hostname", name, NULL};
    char old[256] = "";
    (void)gethostname(old, sizeof old - 1);
    old[strcspn(old, ".")] = '\0';

    if (!check_hostname(name, error))
        return FALSE;

    if (node_has_systemd()) {
        if (!program_run(argv, SECONDS, NULL, error))
            return FALSE;
    } else {
        g_autofree char *line = g_strconcat(name, "\n", NULL);
        if (!net_file_write("/etc/hostname", line, error))
            return FALSE;
        if (sethostname(name, strlen(name)) < 0)
            return wire_fail_errno(error, WIRE_ERROR_STORAGE,
                                   "cannot set the host name from /etc/hostname");
    }

    return rename_in_hosts(old, name, error);
}

/* ---- time zone and time servers ---- */

char *node_timezone_read(void)
{
    g_autofree char *target = g_file_read_link("/etc/localtime", NULL);
    const char *zone = target ? strstr(target, "zoneinfo/") : NULL;
    if (zone)
        return g_strdup(zone + strlen("zoneinfo/"));
    g_autofree char *text = io_read_text("/etc/timezone");
    return text && *g_strstrip(text) ? g_steal_pointer(&text) : NULL;
}

GStrv node_timezones_list(void)
{
    g_autofree char *text = io_read_text(ZONES "/zone1970.tab");
    GPtrArray *zones = g_ptr_array_new();
    /* The columns are country, coordinates, zone and remark. */
    SPLIT_EACH (line, text, "\n") {
        g_auto(GStrv) cells = g_strsplit(line, "\t", -1);
        if (*line != '#' && g_strv_length(cells) >= 3)
            g_ptr_array_add(zones, g_strdup(cells[2]));
    }

    g_ptr_array_add(zones, g_strdup("UTC"));
    g_ptr_array_sort(zones, wire_compare_strings);
    return text_array_to_strv(zones);
}

/* Sets the time zone as timedatectl would, on nodes without systemd. */
static gboolean link_localtime(const char *zone, const char *target, GError **error)
{
    g_autofree char *line = g_strconcat(zone, "\n", NULL);
    (void)g_unlink("/etc/localtime.gantry");
    if (symlink(target, "/etc/localtime.gantry") < 0 ||
        g_rename("/etc/localtime.gantry", "/etc/localtime") < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot write /etc/localtime");
    return net_file_write("/etc/timezone", line, error);
}

gboolean node_timezone_set(const char *zone, GError **error)
{
    const char *const argv[] = {"timedatectl", "set-timezone", zone, NULL};
    g_autofree char *path = g_build_filename(ZONES, zone, NULL);
    if (!*zone || *zone == '/' || strstr(zone, "..") ||
        !g_file_test(path, G_FILE_TEST_IS_REGULAR))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "zone",
            "there is no time zone %s here: they have names such as Europe/Berlin "
            "or UTC; gantry node zones lists them",
            zone);

    if (node_has_systemd())
        return program_run(argv, SECONDS, NULL, error);
    return link_localtime(zone, path, error);
}

static gboolean check_server_names(const char *const *servers, GError **error)
{
    static const char letters[] = G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS ".-:";
    for (; *servers; servers++)
        if (!**servers || **servers == '-' || strspn(*servers, letters) != strlen(*servers))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "servers",
                                   "'%s' is neither a name nor an address", *servers);
    return TRUE;
}

static gboolean write_or_remove_file(const char *directory, const char *name, const char *text,
                                     GError **error)
{
    g_autofree char *path = g_build_filename(directory, name, NULL);
    return directory_make(directory, error) && net_file_write(path, *text ? text : NULL, error);
}

static gboolean configure_chrony(const char *const *servers, GError **error)
{
    static const char *const reload[] = {"chronyc", "reload", "sources", NULL};
    g_autoptr(GString) text = g_string_new(NULL);
    for (; *servers; servers++)
        g_string_append_printf(text, "server %s iburst\n", *servers);
    return write_or_remove_file(CHRONY, "gantry.sources", text->str, error) &&
           program_run(reload, SECONDS, NULL, error);
}

static gboolean configure_timesyncd(const char *const *servers, GError **error)
{
    static const char *const on[] = {"timedatectl", "set-ntp", "true", NULL};
    static const char *const restart[] = {"systemctl", "try-restart",
                                          "systemd-timesyncd.service", NULL};
    g_autofree char *words = g_strjoinv(" ", (char **)(gintptr)servers);
    g_autofree char *text = *words ? g_strdup_printf("[Time]\nNTP=%s\n", words) : g_strdup("");

    if (!write_or_remove_file(TIMESYNCD, "gantry.conf", text, error))
        return FALSE;
    if (!program_run(on, SECONDS, NULL, error))
        return FALSE;
    return program_run(restart, SECONDS, NULL, error);
}

gboolean node_time_servers_set(const char *const *servers, GError **error)
{
    g_autofree char *chrony = g_find_program_in_path("chronyd");
    if (!check_server_names(servers, error))
        return FALSE;

    if (chrony)
        return configure_chrony(servers, error);
    if (node_has_systemd() && access("/usr/lib/systemd/systemd-timesyncd", X_OK) == 0)
        return configure_timesyncd(servers, error);
    return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                     "no time synchronization service is installed: run apt install chrony");
}
