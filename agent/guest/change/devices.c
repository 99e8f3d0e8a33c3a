/* change/devices - guest.device_add, device_set and device_remove, as edits for change.h. The
 * type of the source determines whether it becomes a device or a passthrough disk in the
 * spec. */
#include "agent/guest/change/change.h"
#include "backend/base/error.h"
#include "backend/guest/passthrough.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/remedy.h"

static const char *device_mapping_name_or_null(const char *text)
{
    return host_device_is_address_or_path(text) ? NULL : text;
}

static GuestDiskSpec *add_passthrough_disk(GuestSpec *spec, const GuestDeviceSetParams *params,
                                           const char *source, gboolean is_block)
{
    GuestDiskSpec *disk = guest_spec_add_disk(spec);
    *disk = (GuestDiskSpec){.passthrough = true,
                            .volume = source,
                            .mapping = device_mapping_name_or_null(params->source),
                            .path = params->target,
                            .readonly = params->readonly};

    if (is_block) {
        disk->cache = "none";
        disk->discard = true;
    } else if (!disk->path) {
        disk->path = source;
    }
    return disk;
}

/* disk is NULL for a device. */
static gboolean set_recursive(const GuestSpec *spec, const GuestDeviceSetParams *params,
                              GuestDiskSpec *disk, gboolean is_file, GError **error)
{
    if (!params->given.recursive)
        return TRUE;

    const gboolean is_tree = disk && disk->path && !is_file;
    if (params->recursive && !is_tree)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "recursive",
                               "only a container's directory has mounts below it");

    if (is_tree && !params->recursive && spec->unprivileged && disk->recursive)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "recursive",
            "the kernel gives an unprivileged container a directory only with "
            "the mounts below it: bind a directory that has none");

    if (is_tree)
        disk->recursive = params->recursive;
    return TRUE;
}

/* device is NULL for a disk, directory or file. */
static gboolean set_group(const GuestDeviceSetParams *params, GuestDeviceSpec *device,
                          GError **error)
{
    if (!params->given.gid)
        return TRUE;
    if (!device || g_strcmp0(device->kind, "device") != 0)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "gid",
                               "only a container's device file has a gid: leave it out");

    /* Only with a mode does the container get a file of its own, also for the group 0. */
    device->gid = params->gid;
    if (!device->mode)
        device->mode = "0660";
    return TRUE;
}

gboolean guest_device_add(GuestChange *change, GError **error)
{
    const TaskRequest *request = change->task.request;
    const GuestDeviceSetParams params = guest_device_set_params(request->params);
    GuestSpec *spec = change->spec;
    gboolean blocks = change->task.driver->volume_format != STORAGE_TREE;
    g_auto(HostDevice) found = {0};
    if (!guest_passthrough_find_device(&change->task.settings, params.source,
                                       caller_is_root(request->caller), &found, error))
        return FALSE;

    const char *source = guest_spec_strdup(spec, found.source);
    const gboolean is_file = g_str_equal(found.kind, "file");
    if (is_file && blocks)
        return wire_fail_remedy(error, REMEDY("guest.disk_import"), WIRE_ERROR_PARAMS, "source",
                                "%s is neither a directory nor a device in /dev; for a disk "
                                "image use 'gantry guest disk-import'",
                                source);

    if (is_file || g_str_equal(found.kind, blocks ? "disk" : "directory")) {
        if (params.optional || (blocks && params.target))
            return wire_fail_field(error, WIRE_ERROR_PARAMS,
                                   params.optional ? "optional" : "target",
                                   "%s is a %s, which has no such setting", source, found.kind);

        if (!set_group(&params, NULL, error))
            return FALSE;

        GuestDiskSpec *disk = add_passthrough_disk(spec, &params, source, blocks);
        change->added = disk;
        return set_recursive(spec, &params, disk, is_file, error);
    }

    if (!set_recursive(spec, &params, NULL, FALSE, error))
        return FALSE;

    GuestDeviceSpec *device = guest_spec_add_device(spec);
    *device = (GuestDeviceSpec){.kind = g_str_equal(found.kind, "disk") ? "device" : found.kind,
                                .source = source,
                                .mapping = device_mapping_name_or_null(params.source),
                                .target = params.target,
                                .readonly = params.readonly,
                                .optional = params.optional};
    if (!set_group(&params, device, error))
        return FALSE;

    /* Avoid the name of a device that the running guest still has. */
    for (int number = 0; !device->name; number++) {
        g_autofree char *name =
            g_strdup_printf("%s%d", guest_device_name_prefix(device->kind), number);
        if (!guest_spec_find_device(spec, name) &&
            !guest_spec_find_device(change->running, name))
            device->name = guest_spec_strdup(spec, name);
    }
    change->added_device = device;
    return TRUE;
}

/* Finds the named device or passthrough disk, and sets either *device or *disk. */
static gboolean find_device_or_disk(const GuestChange *change, GuestDeviceSpec **device,
                                    GuestDiskSpec **disk, GError **error)
{
    const char *name = guest_device_remove_params(change->task.request->params).device;
    *device = guest_spec_find_device(change->spec, name);
    *disk = *device ? NULL : guest_spec_disk(change->spec, name);
    return *device || (*disk && (*disk)->passthrough) ||
           wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "device",
                           "%s has no device '%s': 'gantry guest devices' lists them",
                           change->old->name, name);
}

gboolean guest_device_set(GuestChange *change, GError **error)
{
    const GuestDeviceSetParams params = guest_device_set_params(change->task.request->params);
    GuestDeviceSpec *device;
    GuestDiskSpec *disk;
    if (!find_device_or_disk(change, &device, &disk, error))
        return FALSE;
    if (!set_recursive(change->spec, &params, disk, disk && disk->is_file, error))
        return FALSE;
    if (!set_group(&params, device, error))
        return FALSE;

    change->result = json_object();
    if (!device) {
        GUEST_SET(disk, readonly, WIRE_OR(params, readonly, disk->readonly));
        return !(params.source || params.target || params.optional) ||
               wire_fail(error, WIRE_ERROR_PARAMS,
                         "only readonly and recursive can be changed on %s: for other changes, "
                         "remove "
                         "it, and add it again",
                         disk->name);
    }

    device->target = WIRE_OR(params, target, device->target);
    device->readonly = WIRE_OR(params, readonly, device->readonly);
    device->optional = WIRE_OR(params, optional, device->optional);
    if (params.source) {
        device->mapping = device_mapping_name_or_null(params.source);
        device->source = params.source;
    }
    device->located = false;
    return TRUE;
}

gboolean guest_device_remove(GuestChange *change, GError **error)
{
    GuestDeviceSpec *device;
    GuestDiskSpec *disk;
    if (!find_device_or_disk(change, &device, &disk, error))
        return FALSE;

    guest_spec_remove_device(change->spec, device ? (void *)device : (void *)disk);
    change->result = json_object();
    return TRUE;
}
