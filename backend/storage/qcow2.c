#include "backend/storage/qcow2.h"

#include "backend/proc/program.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <unistd.h>

enum { SECONDS = 600 /* for a program that changes an image's tables */ };

static json_t *read_info(const char *path, GError **error)
{
    const char *argv[] = {"qemu-img", "info", "-U", "--output=json", "-f", "qcow2", path, NULL};
    g_autofree char *output = NULL;
    if (access(path, F_OK) < 0 && errno == ENOENT)
        return json_object();
    if (!program_run(argv, SECONDS, &output, error))
        return NULL;
    json_t *info = json_loads(output, 0, NULL);
    if (!info)
        wire_error_set(error, WIRE_ERROR_PARSE, "what qemu-img says of %s can't be read", path);
    return info;
}

GPtrArray *qcow2_snapshots(const char *path, GError **error)
{
    g_autoptr(json_t) info = read_info(path, error);
    const json_t *list = json_object_get(info, "snapshots");
    GPtrArray *names = info ? g_ptr_array_new_with_free_func(g_free) : NULL;
    for (size_t i = 0; i < json_array_size(list); i++)
        g_ptr_array_add(names, g_strdup(wire_get_string(json_array_get(list, i), "name", "")));
    return names;
}

static gboolean change(const char *path, const char *option, const char *snapshot,
                       GError **error)
{
    const char *argv[] = {"qemu-img", "snapshot", "-q", option, snapshot, path, NULL};
    return program_run(argv, SECONDS, NULL, error);
}

gboolean qcow2_snapshot(const char *path, const char *snapshot, GError **error)
{
    return change(path, "-c", snapshot, error);
}

gboolean qcow2_snapshot_delete(const char *path, const char *snapshot, GError **error)
{
    g_autoptr(GPtrArray) names = qcow2_snapshots(path, error);
    return names && (!g_ptr_array_find_with_equal_func(names, snapshot, g_str_equal, NULL) ||
                     change(path, "-d", snapshot, error));
}

gboolean qcow2_roll_back(const char *path, const char *snapshot, GError **error)
{
    g_autoptr(json_t) info = read_info(path, error);
    const json_t *bitmaps = json_object_get(
        json_object_get(json_object_get(info, "format-specific"), "data"), "bitmaps");
    for (size_t i = 0; i < json_array_size(bitmaps); i++) {
        const char *name = wire_get_string(json_array_get(bitmaps, i), "name", "");
        const char *argv[] = {"qemu-img", "bitmap", "--remove", "-f",
                              "qcow2",    path,     name,       NULL};
        if (!program_run(argv, SECONDS, NULL, error))
            return FALSE;
    }
    return info && change(path, "-a", snapshot, error);
}

gboolean qcow2_repair(const char *path, const Job *job, GError **error)
{
    const char *argv[] = {"qemu-img", "check", "-q", "-r", "all", "-f", "qcow2", path, NULL};
    return program_work(argv, job, "checking its disks", error);
}
