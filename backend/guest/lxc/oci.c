#include "backend/guest/lxc/oci.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/guest/spec/application.h"
#include "backend/wire/message.h"
#include "backend/wire/values/variables.h"
#include "init/protocol.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RUN(error, ...) program_run((const char *[]){__VA_ARGS__, NULL}, SECONDS, NULL, error)
#define BUSYBOX         "/" LXC_OCI_BUSYBOX

enum { SECONDS = 60, BUSYBOX_MAX = 16 << 20 };

/* ---- busybox ---- */

/* ldd fails for a static program. */
static GString *read_static_busybox(GError **error)
{
    g_autofree char *found = g_find_program_in_path("busybox");
    if (!found || RUN(NULL, "ldd", found))
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE,
                              "this node cannot use OCI images: run 'apt install skopeo umoci "
                              "busybox-static bubblewrap'");

    g_auto(Descriptor) file = open(found, O_RDONLY | O_CLOEXEC);
    GString *program = file < 0 ? NULL : io_read_to_end(file, BUSYBOX_MAX);
    if (!program)
        return wire_fail_errno_null(error, WIRE_ERROR_UNAVAILABLE, "cannot read %s", found);
    return program;
}

gboolean lxc_oci_check_busybox(GError **error)
{
    g_autoptr(GString) busybox = read_static_busybox(error);
    return busybox != NULL;
}

/* A minimal image lacks the mount points. */
static gboolean make_directories(int top, const struct stat *owner, GError **error)
{
    static const char *const names[] = {INIT_FOLDER, "dev", "proc", "sys"};

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        if (mkdirat(top, names[i], 0755) < 0)
            continue;
        if (fchmodat(top, names[i], 0755, 0) < 0)
            return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create /%s", names[i]);
        if (fchownat(top, names[i], owner->st_uid, owner->st_gid, AT_SYMLINK_NOFOLLOW) < 0)
            return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create /%s", names[i]);
    }
    return TRUE;
}

/* times: as for utimensat(2). */
static gboolean install_busybox(const LxcRootfs *root, const GString *busybox,
                                const struct timespec *times, GError **error)
{
    static const char name[] = "busybox";
    struct stat owner;
    g_auto(Descriptor) top = lxc_rootfs_open_directory(root, ".");
    if (fstat(top, &owner) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot open the container's root");
    if (!make_directories(top, &owner, error))
        return FALSE;

    g_auto(Descriptor) folder = lxc_rootfs_open_directory(root, INIT_FOLDER);
    if (folder < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot open /" INIT_FOLDER);

    (void)unlinkat(folder, name, 0);
    g_auto(Descriptor) file =
        openat(folder, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0700);
    if (file < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create " BUSYBOX);
    if (!io_write_all(file, busybox->str, busybox->len))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot write " BUSYBOX);

    if (fchown(file, owner.st_uid, owner.st_gid) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot set the owner of " BUSYBOX);
    if (fchmod(file, 0755) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot set the mode of " BUSYBOX);
    if (futimens(file, times) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot set the time of " BUSYBOX);
    return TRUE;
}

gboolean lxc_oci_adopt_root(const LxcRootfs *root, GError **error)
{
    if (lxc_rootfs_exists(root, LXC_OCI_BUSYBOX))
        return TRUE;

    g_autoptr(GString) busybox = read_static_busybox(error);
    if (!busybox)
        return FALSE;

    /* Files older than busybox count as the image's (template/changes.h). Here any may be data.
     */
    static const struct timespec epoch[2];
    return install_busybox(root, busybox, epoch, error);
}

/* ---- the application ---- */

/* An update keeps a stored "OpenStdin": false. */
static gboolean should_close_input(const GuestSpec *spec)
{
    if (!guest_is_application(spec))
        return FALSE;

    g_auto(GuestLaunch) launch = guest_application_resolve(spec);
    return launch.closes_input;
}

static gboolean set_image_fields(GuestSpec *spec, const char *template, const LxcImage *image,
                                 GError **error)
{
    static const char *const keys[] = {"Env",     "Entrypoint",  "Cmd",
                                       "User",    "WorkingDir",  "StopSignal",
                                       "Volumes", "Healthcheck", "Shell"};
    g_autoptr(json_t) config = json_object();
    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        json_t *value = json_object_get(image->config, keys[i]);
        const gboolean is_unset =
            json_is_null(value) || text_is_any(json_string_value(value), "");
        if (!is_unset)
            (void)json_object_set(config, keys[i], value);
    }
    if (should_close_input(spec))
        wire_set_boolean(config, "OpenStdin", FALSE);

    g_autofree char *text = json_dumps(config, JSON_COMPACT | JSON_SORT_KEYS);
    if (strlen(text) > GUEST_APPLICATION_BYTES_MAX)
        return wire_fail_field(error, WIRE_ERROR_LIMIT, "template",
                               "the image's command and variables have more than %d bytes",
                               GUEST_APPLICATION_BYTES_MAX);

    const GuestDiskSpec *root = guest_spec_disk(spec, "/");
    spec->oci_image = guest_spec_strdup(spec, root && root->image ? root->image : template);
    spec->oci_digest = guest_spec_strdup(spec, image->digest);
    spec->oci_config = guest_spec_strdup(spec, text);
    return TRUE;
}

/* pct sets variables as LXC lines until the container is known to be an application. */
static void adopt_raw_variables(GuestSpec *spec)
{
    json_t *variables = guest_spec_own_json_ref(spec, json_array());
    g_autoptr(GString) others = g_string_new(NULL);
    SPLIT_EACH (line, spec->lxc, "\n") {
        const char *value = variables_get_value(line);
        if (g_str_has_prefix(line, GUEST_ENV_KEY) && strchr(value, '='))
            variables_set(variables, value + strspn(value, " \t"));
        else
            text_append_item(others, "\n", "%s", line);
    }
    if (json_array_size(variables) == 0)
        return;

    variables_merge(variables, spec->env.items);
    GUEST_SET(spec, env, wire_strings_from_json(variables));
    spec->lxc = others->len ? guest_spec_strdup(spec, others->str) : NULL;
}

/* Returns the path of the application's program in the root, or NULL. */
static char *find_program(const LxcRootfs *root, const GuestLaunch *launch)
{
    const char *name = launch->command[0];
    if (strchr(name, '/')) {
        g_autofree char *path = g_canonicalize_filename(name, launch->directory);
        return lxc_rootfs_exists(root, path) ? g_steal_pointer(&path) : NULL;
    }

    const char *search = variables_get_value(variables_find(launch->variables, "PATH"));
    SPLIT_EACH (directory, search, ":") {
        g_autofree char *path = g_build_filename("/", directory, name, NULL);
        if (lxc_rootfs_exists(root, path))
            return g_steal_pointer(&path);
    }
    return NULL;
}

static void append_quoted(GString *script, const char *separator, const char *word)
{
    g_autofree char *quoted = g_shell_quote(word);
    g_string_append_printf(script, "%s%s", separator, quoted);
}

/* Programs edit the command `set`, so its layout is that of release 0.3.0. It has none of the
 * user's values, which are secret. */
static GString *format_init_script(const LxcRootfs *root, const char *oci_config)
{
    static const char next_line[] = " \\\n    ";
    const GuestSpec image = {.oci_config = oci_config};
    g_auto(GuestLaunch) launch = guest_application_resolve(&image);

    GString *script = g_string_new("#!" BUSYBOX " sh\n"
                                   "# Values from 'gantry guest set' win over these.\n"
                                   "trap 'exit 0' PWR TERM\n"
                                   "set --");
    STRINGS_EACH (variable, wire_strings_from_json(launch.variables))
        append_quoted(script, next_line, variable);

    if (launch.command[0]) {
        g_autofree char *program = find_program(root, &launch);
        append_quoted(script, next_line, program ? program : launch.command[0]);
        for (char **word = launch.command + 1; *word; word++)
            append_quoted(script, " ", *word);
    }
    return g_string_append(script, "\nexec " INIT_PROGRAM " " INIT_FROM_SCRIPT " \"$@\"\n");
}

static gboolean write_init_script(const LxcRootfs *root, const GuestSpec *spec, GError **error)
{
    /* The image's may be a link to a program that it needs. */
    if (!lxc_rootfs_remove(root, INIT_SCRIPT, error))
        return FALSE;

    g_autoptr(GString) script = format_init_script(root, spec->oci_config);
    if (!lxc_rootfs_write_file(root, INIT_SCRIPT, 0755, script->str, error))
        return FALSE;
    return lxc_rootfs_write_file(root, INIT_SCRIPT_ORIGINAL, 0644, script->str, error);
}

static gboolean set_up_system(const LxcRootfs *root, GuestSpec *spec, GError **error)
{
    spec->oci_image = spec->oci_digest = spec->oci_config = NULL;
    if (!guest_application_check_applies(spec, error))
        return FALSE;

    return lxc_rootfs_remove(root, LXC_OCI_BUSYBOX, error);
}

static gboolean set_up_application(const LxcRootfs *root, GuestSpec *spec, const Job *job,
                                   GError **error)
{
    g_auto(GuestLaunch) launch = guest_application_resolve(spec);
    if (!launch.command[0])
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "template",
            "the image cannot start: it has no entry point, so give --command");

    g_autofree char *program = find_program(root, &launch);
    if (program && g_str_has_suffix(program, "/sbin/init"))
        return set_up_system(root, spec, error);

    if (!program && !spec->entrypoint && !spec->command)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "template",
                               "the image cannot start: it lacks its entry point '%s'",
                               launch.command[0]);
    if (!program)
        job_warn(job, "the image lacks the program that your entry point or command names: the "
                      "container starts only if a volume has it");

    adopt_raw_variables(spec);
    if (!spec->restart)
        spec->restart = "no";

    if (!write_init_script(root, spec, error))
        return FALSE;

    /* The image has the resolv.conf of the machine that built it. */
    if (!lxc_rootfs_remove(root, "etc/resolv.conf", error))
        return FALSE;
    return lxc_rootfs_write_file(root, "etc/resolv.conf", 0644, "", error);
}

gboolean lxc_oci_set_up(const char *root, const char *template, const LxcImage *image,
                        GuestSpec *spec, const Job *job, GError **error)
{
    g_autoptr(GString) busybox = read_static_busybox(error);
    if (!busybox)
        return FALSE;

    g_autoptr(LxcRootfs) rootfs = lxc_rootfs_open(root, error);
    if (!rootfs)
        return FALSE;

    if (!install_busybox(rootfs, busybox, NULL, error))
        return FALSE;
    if (!set_image_fields(spec, template, image, error))
        return FALSE;
    return set_up_application(rootfs, spec, job, error);
}

gboolean lxc_oci_unpack(const char *root, const char *template, const LxcSubidRange *mapping,
                        GuestSpec *spec, const Job *job, GError **error)
{
    if (!lxc_oci_check_busybox(error)) /* before a long download */
        return FALSE;

    g_autoptr(LxcImage) image = lxc_image_unpack(root, template, mapping, job, error);
    if (!image)
        return FALSE;
    return lxc_oci_set_up(root, template, image, spec, job, error);
}
