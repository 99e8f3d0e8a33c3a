#include "tui/command/install/image/build.h"

#include "backend/base/text_file.h"
#include "conf/installer/answers.h"
#include "tui/command/atomic_file.h"
#include "tui/command/install/image/iso.h"
#include "tui/command/install/image/system.h"
#include "tui/command/steps.h"

#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { WORKSPACE_GIB = 3 };

static const struct {
    const char *program, *package;
    gboolean for_copy; /* --from needs it too */
} tools[] = {
    {.program = "mmdebstrap", .package = "mmdebstrap"},
    {.program = "mksquashfs", .package = "squashfs-tools"},
    {.program = "mformat", .package = "mtools"},
    {.program = "xorriso", .package = "xorriso", .for_copy = TRUE},
};

static gboolean is_absent_or_matches(const char *value, const char *pattern)
{
    return !value || g_regex_match_simple(pattern, value, G_REGEX_DOLLAR_ENDONLY, 0);
}

static gboolean check_arguments(const InstallerBuildArguments *given, GError **error)
{
    if (given->from && (given->packages || given->mirror))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "from",
                               "--from keeps the packages of that image: leave out --packages "
                               "and --mirror, or build a new one");

    if (!is_absent_or_matches(given->mirror, "^https?://[[:graph:]]+$"))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "mirror",
                               "--mirror must be a URL that begins with http:// or https://");

    if (!is_absent_or_matches(given->kernel_options, "^[A-Za-z0-9 _.,:=/@+-]+$"))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "kernel_options",
            "--kernel-options may have only letters, digits, spaces and _.,:=/@+-");
    return TRUE;
}

static gboolean check_tools(gboolean only_copy, GError **error)
{
    g_autoptr(GString) missing = g_string_new(NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(tools); i++) {
        if (only_copy && !tools[i].for_copy)
            continue;

        g_autofree char *path = g_find_program_in_path(tools[i].program);
        if (!path)
            g_string_append_printf(missing, " %s", tools[i].package);
    }

    if (missing->len)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "this machine lacks tools that make the image: run 'apt install%s'",
                         missing->str);
    return TRUE;
}

static gboolean check_space(Workspace *workspace, GError **error)
{
    g_autofree char *parent = g_path_get_dirname(workspace_path(workspace, ""));
    struct statvfs space;
    if (statvfs(parent, &space) != 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot examine %s", parent);

    if ((guint64)space.f_bavail * space.f_frsize < (guint64)WORKSPACE_GIB << 30)
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "building an image needs %d GiB of free space in %s", WORKSPACE_GIB,
                         parent);
    return TRUE;
}

/* Debian 13 has renamed GLib's package, and a package needs the one that it was built with. */
static gboolean check_release(const Packages *packages, GError **error)
{
    if (g_regex_match_simple("\\blibglib2\\.0-0[ ,]", packages->index, G_REGEX_RAW, 0))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "packages",
                               "the packages in %s were built for Debian 12, but the image has "
                               "Debian 13: run 'sudo ./dist.sh --iso' in Gantry's source",
                               packages->directory);
    return TRUE;
}

/* Leaves *text alone if path is NULL. */
static gboolean read_answers(const char *path, char **text, GError **error)
{
    if (!path)
        return TRUE;

    g_autofree char *content = text_file_read(path, CONF_SIZE_MAX, error);
    if (!content)
        return FALSE;

    g_autoptr(ConfNode) answers =
        conf_answers_parse(text_file_display_name(path), content, error);
    if (!answers)
        return FALSE;

    *text = g_steal_pointer(&content);
    return TRUE;
}

static gboolean make_image(const CommandContext *cmd, const InstallerBuildArguments *given,
                           const IsoSettings *settings, const char *output, GError **error)
{
    g_autoptr(Workspace) workspace = workspace_new(cmd->client, error);
    if (!workspace)
        return FALSE;

    if (given->from) {
        g_autofree char *source = g_canonicalize_filename(given->from, NULL);
        return iso_copy(workspace, source, settings, output, error);
    }

    g_autoptr(Packages) packages =
        packages_find(given->packages, SYSTEM_SUITE, SYSTEM_ARCHITECTURE, error);
    if (!packages)
        return FALSE;

    if (!check_release(packages, error))
        return FALSE;

    if (geteuid() != 0)
        return wire_fail(error, WIRE_ERROR_NOT_ALLOWED,
                         "only root can install Debian into an image: run this with sudo");

    if (!check_space(workspace, error))
        return FALSE;

    command_print_prose(cmd, "Installing Debian 13 and Gantry %s into the image.\n",
                        packages->version);
    if (!system_build(workspace, packages, given->mirror, error))
        return FALSE;

    command_print_prose(cmd, "Packing the image.\n");
    return iso_build(workspace, packages->version, settings, output, error);
}

static gboolean print_result(const CommandContext *cmd, const char *file, gboolean unattended)
{
    json_t *result = json_pack("{s:s, s:b}", "file", file, "unattended", unattended);
    const char *behavior =
        unattended ? "installs Gantry without asking" : "opens the installer";
    return command_print_prose_or_data(
        cmd, result, "%s is ready. A machine that boots it %s.\n", file, behavior);
}

gboolean command_installer_build(const CommandContext *cmd, GError **error)
{
    const InstallerBuildArguments given = installer_build_arguments(cmd->params);
    if (!check_arguments(&given, error))
        return FALSE;

    g_autofree char *answers = NULL;
    if (!read_answers(given.answers, &answers, error))
        return FALSE;

    if (!check_tools(given.from != NULL, error))
        return FALSE;

    g_auto(AtomicFile) image = {0};
    if (!atomic_file_create(&image, given.file, "file", error))
        return FALSE;

    const IsoSettings settings = {.answers = answers, .kernel_options = given.kernel_options};
    g_autofree char *output = g_canonicalize_filename(image.part, NULL);
    if (!make_image(cmd, &given, &settings, output, error))
        return FALSE;

    /* Answers can hold a password's hash and a cluster's code. */
    if (fchmod(image.descriptor, answers ? 0600 : 0644) != 0)
        command_print_notice("cannot set the permissions of %s: %s", given.file,
                             g_strerror(errno));

    if (!atomic_file_sync_and_rename(&image, error))
        return FALSE;

    return print_result(cmd, given.file, answers != NULL);
}
