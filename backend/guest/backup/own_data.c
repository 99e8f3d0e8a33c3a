#include "backend/guest/backup/own_data.h"

#include "backend/base/error.h"
#include "backend/base/mounts.h"
#include "backend/guest/backup/binds.h"
#include "backend/guest/kvm/firmware.h"
#include "backend/wire/message.h"

#include <stdlib.h>
#include <string.h>

static gboolean check_binds(const GuestSpec *spec, GError **error)
{
    const GuestDiskSpec *root = guest_spec_disk(spec, "/");
    g_autoptr(json_t) binds = guest_binds_list_excluded(spec, root ? root->source : NULL);

    WIRE_EACH (excluded_bind, bind, binds)
        if (bind.image_data)
            return wire_fail(error, WIRE_ERROR_STATE,
                             "its data at %s is in the node's directory %s, which no backup "
                             "has: move that into a volume of its own",
                             bind.name, bind.source);
    return TRUE;
}

/* A backup reads a disk of the node only through the running VM, and never a LUN. */
static gboolean check_disk_of_node(const GuestDiskSpec *disk, gboolean runs, GError **error)
{
    if (disk->own || disk->readonly || disk->cdrom || !disk->source)
        return TRUE;
    if (disk->passthrough && runs)
        return TRUE;

    return wire_fail(error, WIRE_ERROR_STATE,
                     "its disk %s is the node's %s, which its last backup would lack: %s",
                     disk->name, disk->source,
                     disk->passthrough ? "start the VM, or detach the disk" : "detach it");
}

/* A backup stays within each volume's file system. */
static gboolean check_no_mount_within(const GuestDiskSpec *disk, const GPtrArray *mounts,
                                      GError **error)
{
    if (!disk->own || !disk->source)
        return TRUE;

    g_autofree char *real = realpath(disk->source, NULL);
    g_autofree char *prefix = g_strconcat(real ? real : disk->source, "/", NULL);
    PTR_EACH (const Mount, mount, mounts)
        if (g_str_has_prefix(mount->path, prefix))
            return wire_fail(error, WIRE_ERROR_STATE,
                             "another file system is mounted in its volume %s, at %s, and no "
                             "backup has that: move the files into the volume, and unmount it",
                             disk->name, mount->path);
    return TRUE;
}

static gboolean check_container(const GuestSpec *spec, GError **error)
{
    g_autoptr(GPtrArray) mounts = mounts_read(error);
    if (!mounts)
        return FALSE;

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (!check_no_mount_within(disk, mounts, error))
            return FALSE;
    return check_binds(spec, error);
}

static gboolean check_tpm(const GuestSpec *spec, GError **error)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse(spec->definition, strlen(spec->definition), error);
    if (!xml)
        return FALSE;

    const char *path = kvm_xml_attribute(kvm_firmware_find_tpm_state_source(xml), "path");
    if (!path)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE,
                     "its TPM's state is in %s, which no backup has: let libvirt keep it in "
                     "its usual place",
                     path);
}

gboolean guest_own_data_check(const GuestSpec *spec, gboolean runs, GError **error)
{
    if (spec->kind == GUEST_KIND_CT)
        return check_container(spec, error);

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (!check_disk_of_node(disk, runs, error))
            return FALSE;
    return check_tpm(spec, error);
}

char *guest_own_data_describe_excluded(const GuestSpec *spec, WireStrings disks,
                                       WireStrings paths)
{
    GString *text = g_string_new(NULL);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->own || !disk->name)
            continue;

        if (disk->no_backup || wire_strings_contain(disks, disk->name) ||
            (disk->label && wire_strings_contain(disks, disk->label)))
            text_append_item(text, ", ", "%s", disk->name);
    }

    if (spec->kind == GUEST_KIND_CT)
        STRINGS_EACH (pattern, paths)
            text_append_item(text, ", ", "%s", pattern);
    return g_string_free(text, FALSE);
}
