#include "backend/guest/lxc/application/supply.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/guest/lxc/application/config.h"
#include "backend/guest/lxc/application/log.h"
#include "backend/guest/lxc/network/ports.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/spec/fields.h"
#include "init/protocol.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#define STARTED "application.started" /* in the container's directory */

enum { PROGRAM_MAX = 3 << 20 };

/* ---- the settings ---- */

static void add_entry(GString *settings, const char *key, const char *value)
{
    g_string_append_printf(settings, "%s=%s", key, value ? value : "");
    g_string_append_c(settings, '\0');
}

static void add_number(GString *settings, const char *key, gint64 number)
{
    g_autofree char *text = g_strdup_printf("%" G_GINT64_FORMAT, number);
    add_entry(settings, key, text);
}

/* The command of a base image is an interpreter, which exits at the end of its input. An entry
 * point may come before it. */
static gboolean ends_with_interpreter(GStrv command)
{
    const char *last = "";
    guint count = 0;
    for (char **word = command; *word; word++) {
        if (!text_is_any(*word, "-i", "-l", "--login")) {
            last = *word;
            count++;
        }
    }
    if (count > 2)
        return FALSE;

    return g_regex_match_simple("^(\\S*/)?((a|ba|da|k|z)?sh|python[0-9.]*|node|irb|jshell)$",
                                last, G_REGEX_RAW, 0);
}

/* Nothing inside could give an address to a NIC that has no setting. */
static gboolean uses_dhcp(const GuestNicSpec *nic)
{
    if (nic->address)
        return guest_nic_ip(nic, GUEST_IPV4).mode == GUEST_IP_DHCP;
    return guest_nic_ip(nic, GUEST_IPV6).mode != GUEST_IP_STATIC;
}

static void add_network_command(GString *settings, const GuestSpec *spec)
{
    add_entry(settings, "network", INIT_NETWORK);
    add_entry(settings, "network", "start");
    add_entry(settings, "network", spec->nameserver);
    add_entry(settings, "network", spec->searchdomain);

    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        if (!uses_dhcp(nic))
            continue;

        add_entry(settings, "network", lxc_ports_guest_ifname(nic));
        add_number(settings, "network", nic->mtu);
    }
}

static GString *format_settings(const GuestSpec *spec)
{
    g_auto(GuestLaunch) launch = guest_application_resolve(spec);
    GString *settings = g_string_new(NULL);

    /* An administrator's own lines also win over the image. */
    g_auto(GStrv) lines = lxc_config_find_all(spec->definition, "lxc.environment");
    for (char **line = lines; *line; line++)
        if (strchr(*line, '='))
            add_entry(settings, "override", *line);
    STRINGS_EACH (variable, spec->env)
        add_entry(settings, "override", variable);

    for (char **word = launch.command; *word; word++)
        add_entry(settings, "argument", *word);
    STRINGS_EACH (variable, wire_strings_from_json(launch.variables))
        add_entry(settings, "variable", variable);

    add_entry(settings, "user", launch.user);
    add_entry(settings, "directory", launch.directory);
    add_entry(settings, "restart", spec->restart);

    /* A shell ignores some of the signals that are meant for an image's server. */
    const gboolean waits = !launch.closes_input && ends_with_interpreter(launch.command);
    add_entry(settings, "input", waits ? "open" : "");
    add_number(settings, "signal", waits && !spec->stop_signal ? SIGHUP : launch.stop_signal);

    const gboolean has_own_command = spec->entrypoint || spec->command;
    add_number(settings, "script_signal", has_own_command ? 0 : launch.stop_signal);

    add_network_command(settings, spec);
    return settings;
}

/* ---- the files ---- */

typedef struct {
    const char *name; /* NULL ends a list */
    const GString *content;
    mode_t mode;
} SuppliedFile;

/* The hook runs gantryd by its full path, which leads to an installation or a build. */
static GString *read_shipped_file(const char *name, GError **error)
{
    static const char *const folders[] = {"../lib/gantry/init", "../init"};

    g_autofree char *program = realpath(program_invocation_name, NULL);
    g_autofree char *directory = g_path_get_dirname(program ? program : "/usr/bin/gantryd");
    for (size_t i = 0; i < G_N_ELEMENTS(folders); i++) {
        g_autofree char *path = g_build_filename(directory, folders[i], name, NULL);
        GString *content = io_read_file(AT_FDCWD, path, PROGRAM_MAX);
        if (content)
            return content;
    }
    return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE,
                          "cannot read %s/%s/%s: install gantry-agent again", directory,
                          folders[0], name);
}

static gboolean write_files(int dev, const SuppliedFile *files, GError **error)
{
    if (mkdirat(dev, INIT_FOLDER, 0755) < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot create " INIT_DIRECTORY);

    g_auto(Descriptor) folder =
        openat(dev, INIT_FOLDER, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (folder < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot open " INIT_DIRECTORY);

    for (const SuppliedFile *file = files; file->name; file++)
        if (!io_replace_file(folder, file->name, file->content->str, file->content->len,
                             file->mode, FALSE))
            return wire_fail_errno(error, WIRE_ERROR_FAILED,
                                   "cannot write " INIT_DIRECTORY "/%s", file->name);
    return TRUE;
}

/* A file system of a user namespace takes no files from the node's root. */
static gboolean write_files_as_container(pid_t init, const SuppliedFile *files, GError **error)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/root/dev", (int)init);
    g_auto(Descriptor) dev = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (dev < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot open the container's /dev");

    struct stat status;
    if (fstat(dev, &status) < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot read the container's /dev");

    const gid_t group = (gid_t)setfsgid(status.st_gid);
    const uid_t user = (uid_t)setfsuid(status.st_uid);
    const gboolean written = write_files(dev, files, error);
    (void)setfsuid(user);
    (void)setfsgid(group);
    return written;
}

/* A full disk must not keep the application from starting. */
static void record_start(const char *native, const GuestSpec *spec)
{
    g_autofree char *path = g_build_filename(native, STARTED, NULL);
    g_autofree char *fields = guest_fields_serialize(spec, NULL, guest_application_has_field);
    if (!io_replace_file(AT_FDCWD, path, fields, strlen(fields), 0600, FALSE))
        (void)unlink(path);

    lxc_application_log_start(native);
}

gboolean lxc_application_supply_init(const char *native, const GuestSpec *spec, pid_t init,
                                     GError **error)
{
    if (!guest_is_application(spec))
        return wire_fail(error, WIRE_ERROR_CONFIG,
                         "the line gantry.application in %s/config is damaged", native);

    g_autoptr(GString) program = read_shipped_file("init", error);
    if (!program)
        return FALSE;

    g_autoptr(GString) network = read_shipped_file("network", error);
    if (!network)
        return FALSE;

    g_autoptr(GString) settings = format_settings(spec);
    g_autoptr(GString) empty = g_string_new(NULL);
    const char *tuned = lxc_application_is_tuned(spec->definition) ? "tuned" : NULL;
    const SuppliedFile files[] = {
        {.name = "init", .content = program, .mode = 0755},
        {.name = "network", .content = network, .mode = 0755},
        {.name = "settings", .content = settings, .mode = 0600},
        {.name = tuned, .content = empty, .mode = 0644},
        {.name = NULL},
    };
    if (!write_files_as_container(init, files, error))
        return FALSE;

    record_start(native, spec);
    return TRUE;
}

/* share_data takes effect at once. */
static gboolean is_fixed_at_start(const char *name)
{
    return guest_application_has_field(name) && !g_str_equal(name, "share_data");
}

void lxc_application_read_started(const char *native, GuestSpec *spec)
{
    if (!guest_is_application(spec))
        return;

    g_autofree char *fields = io_read_text("%s/" STARTED, native);
    if (!fields)
        return;

    for (const WireMember *field = guest_spec_part_guest.fields; field->name; field++)
        if (is_fixed_at_start(field->name))
            (void)guest_field_set(spec, field, spec, NULL);
    guest_fields_deserialize(spec, fields, is_fixed_at_start);
}
