#include "tests/unit/proxmox/proxmox_node.h"

#include "backend/formats/pveconf/config.h"
#include "backend/guest/kvm/spec/spec.h"
#include "backend/guest/lxc/spec/spec.h"
#include "backend/guest/spec/check.h"
#include "backend/wire/message.h"

#include <string.h>

void copy_stored(GuestSpec *to, const GuestSpec *from)
{
    static const char *const names[] = {"name", "onboot", "start_order", "start_delay",
                                        "tags", "notes",  "is_template", "protection"};
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        const WireMember *field = guest_spec_find_field(&guest_spec_part_guest, names[i]);
        (void)guest_field_set(to, field, to, guest_field_get(field, from));
    }

    for (GuestDiskSpec *disk = to->disks; disk; disk = disk->next) {
        disk->volume =
            disk->source
                ? guest_spec_own_pointer(to, g_strdelimit(g_strdup(disk->source + 1), "+", ':'))
                : NULL;
        /* A seed has no size, and gets another name with the chipset q35. */
        disk->size = to->kind == GUEST_KIND_VM && !disk->seed
                         ? guest_spec_disk(from, disk->name)->size
                         : 0;
    }
}

/* The volume STORAGE:NAME is the file /STORAGE+NAME. */
static void give_volumes(GuestSpec *spec)
{
    static int count;
    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        g_autofree char *path =
            disk->volume ? g_strconcat("/", disk->volume, NULL)
                         : g_strdup_printf("/%s:images/vm-100-%s-%d", disk->storage,
                                           disk->seed ? "cloudinit" : "disk", count++);
        const VolumeLocator address = {
            .path = g_strdelimit(path, ":", '+'),
            .format = g_strcmp0(disk->format, "qcow2") == 0 ? STORAGE_QCOW2 : STORAGE_RAW};
        if (disk->volume || !disk->cdrom)
            guest_spec_set_disk_source(spec, disk, &address);
    }
}

/* The guest as it is read after it was created (old is NULL) or changed. */
static GuestSpec *define(const GuestSpec *old, const GuestSpec *wanted)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) sent = guest_spec_to_json(wanted);
    g_autoptr(GuestSpec) spec = guest_spec_from_json(wanted->kind, sent, &error);
    GuestSpec *read;
    g_assert_no_error(error);

    guest_spec_fill_defaults(spec, old);
    (void)guest_spec_check(spec, old, &error);
    g_assert_no_error(error);

    give_volumes(spec);
    if (spec->kind == GUEST_KIND_CT) {
        g_autoptr(GString) text =
            old ? g_string_new(old->definition)
                : lxc_spec_to_new_config(spec, spec->unprivileged ? 100000 : 0, 65536);
        if (old)
            lxc_spec_write(text, old, spec);
        read = lxc_spec_read(text->str);
    } else {
        kvm_spec_assign_disk_names(spec, old, NULL);
        g_autoptr(KvmXml) xml =
            old ? kvm_xml_parse(old->definition, strlen(old->definition), NULL)
                : kvm_spec_to_new_xml(spec);
        if (old)
            kvm_spec_write(xml, old, spec);
        g_autofree char *text = kvm_edit_serialize_xml(xml);
        read = kvm_spec_parse(text, NULL);
    }

    copy_stored(read, spec);
    return read;
}

GuestSpec *configure(GuestKind kind, const GuestSpec *old, const json_t *keys)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GuestSpec) spec = old ? guest_spec_copy(old) : guest_spec_new(kind);
    (void)proxmox_config_apply_to_spec(spec, keys, NULL, &error);
    g_assert_no_error(error);

    if (!old && kind == GUEST_KIND_CT)
        proxmox_disk_find(spec, "rootfs")->image = "local:busybox.tar.gz";
    return define(old, spec);
}
