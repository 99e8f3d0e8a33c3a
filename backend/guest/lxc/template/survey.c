#include "backend/guest/lxc/template/survey.h"

#include "backend/base/directory.h"
#include "backend/base/text.h"
#include "backend/guest/lxc/template/changes.h"
#include "backend/guest/spec/root_ops.h"
#include "backend/wire/message.h"

#include <string.h>

/* Files are summed up by directories such as /var/lib/redis. Further ones count under "/". */
enum { GROUP_DEPTH = 3, GROUPS_MAX = 50 };

typedef struct {
    const GuestSpec *spec;
    json_t *groups; /* of GuestRootFiles */
} Survey;

static gboolean is_in_a_mount(const GuestSpec *spec, const char *path)
{
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (!g_str_equal(disk->path, "/") && path_is_within(path, disk->path))
            return TRUE;
    return FALSE;
}

static const char *const temporary_directories[] = {"/tmp", "/run", "/var/run", "/var/cache",
                                                    NULL};

static gboolean is_temporary(const char *path)
{
    for (size_t i = 0; temporary_directories[i]; i++)
        if (path_is_within(path, temporary_directories[i]))
            return TRUE;
    return FALSE;
}

static json_t *ensure_group(const Survey *survey, const char *path)
{
    JSON_EACH (group, survey->groups)
        if (g_str_equal(wire_get_string(group, "path", ""), path))
            return group;

    json_t *group =
        json_pack("{s:s,s:i,s:i,s:b}", "path", path, "files", 0, "bytes", 0, "is_data", FALSE);
    json_array_append_new(survey->groups, group);
    return group;
}

/* Returns NULL for a file that nobody would miss. */
static json_t *choose_group(const Survey *survey, const char *path)
{
    JSON_EACH (group, survey->groups)
        if (path_is_within(path, wire_get_string(group, "path", "")))
            return group;
    if (is_temporary(path))
        return NULL;
    if (json_array_size(survey->groups) >= GROUPS_MAX)
        return ensure_group(survey, "/");

    const char *end = path;
    for (int depth = 0; depth < GROUP_DEPTH && *end; depth++)
        end = strchrnul(end + 1, '/');

    g_autofree char *directory = wire_text_sanitize(path, end - path, FALSE);
    return ensure_group(survey, directory);
}

static void count_file(const char *path, guint64 bytes, gpointer user)
{
    const Survey *survey = user;
    if (is_in_a_mount(survey->spec, path))
        return;

    json_t *group = choose_group(survey, path);
    if (!group)
        return;

    const GuestRootFiles sum = guest_root_files(group);
    wire_set_integer(group, "files", sum.files + 1);
    wire_set_integer(group, "bytes", MIN((guint64)sum.bytes + bytes, (guint64)G_MAXINT64));
}

static void add_data_directory(const Survey *survey, const LxcRootfs *root, const char *name)
{
    g_autofree char *path = g_canonicalize_filename(name, "/");
    g_autofree char *real = lxc_rootfs_resolve(root, path);
    g_autofree char *shown = wire_text_sanitize(real ? real : path, -1, FALSE);
    if (is_in_a_mount(survey->spec, shown))
        return;

    /* VOLUME /tmp asks for scratch space, but VOLUME /run/NAME may hold an application's data.
     */
    if (g_strv_contains(temporary_directories, shown))
        return;

    wire_set_boolean(ensure_group(survey, shown), "is_data", TRUE);
}

json_t *lxc_survey_root(const GuestSpec *spec, WireStrings data_paths, GError **error)
{
    const char *source = guest_spec_disk(spec, "/")->source;
    g_autoptr(LxcRootfs) root = lxc_rootfs_open(source, error);
    if (!root)
        return NULL;

    g_autoptr(json_t) groups = json_array();
    Survey survey = {.spec = spec, .groups = groups};
    g_autoptr(json_t) config = spec->oci_config ? json_loads(spec->oci_config, 0, NULL) : NULL;
    JSON_MEMBERS (path, unused, json_object_get(config, "Volumes"))
        add_data_directory(&survey, root, path);
    STRINGS_EACH (path, data_paths)
        add_data_directory(&survey, root, path);

    if (!lxc_changes_find(source, count_file, &survey, error))
        return NULL;
    return g_steal_pointer(&groups);
}
