#include "backend/guest/spec/check.h"

#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/size.h"
#include "backend/guest/spec/application.h"
#include "backend/guest/spec/fields.h"
#include "backend/guest/spec/health_check.h"
#include "backend/guest/spec/list_syntax.h"
#include "backend/wire/message.h"

#include <string.h>

enum { DISK_MIN = 1 << 20 };

static gboolean is_set_and_equal(const char *text, const char *other)
{
    return text && g_strcmp0(text, other) == 0;
}

static gboolean is_same_disk(const GuestDiskSpec *disk, const GuestDiskSpec *old)
{
    if (disk->cdrom != old->cdrom || disk->seed != old->seed ||
        (disk->bus && !is_set_and_equal(disk->bus, old->bus)) ||
        g_strcmp0(disk->path, old->path) != 0)
        return FALSE;
    if (disk->cdrom)
        return disk->name ? is_set_and_equal(disk->name, old->name)
                          : is_set_and_equal(disk->label, old->label);

    if (disk->seed)
        return TRUE;
    if (disk->volume)
        return is_set_and_equal(disk->volume, old->volume);
    if (is_set_and_equal(disk->mapping, old->mapping))
        return TRUE;
    return !old->volume && is_set_and_equal(disk->name, old->name);
}

const GuestDiskSpec *guest_spec_find_disk_in_old_spec(const GuestSpec *old,
                                                      const GuestDiskSpec *disk)
{
    const GuestDiskSpec *before = guest_spec_disk(old, disk->name);
    if (before && is_same_disk(disk, before))
        return before;
    for (before = old ? old->disks : NULL; before && !is_same_disk(disk, before);)
        before = before->next;
    return before;
}

/* ---- completing a spec ---- */

static void copy_unset_fields_from_old(GuestSpec *spec, const GuestSpecPart *part,
                                       const char *const *names, const void *old, void *object)
{
    for (; old && *names; names++) {
        const WireMember *field = guest_spec_find_field(part, *names);
        g_autoptr(json_t) value = guest_field_get(field, object);
        if (!value)
            (void)guest_field_set(spec, field, object, guest_field_get(field, old));
    }
}

/* Sets unset fields to their defaults, unless the old spec left them unset too. */
static void fill_defaults(GuestSpec *spec, const GuestSpecPart *part, const char *const *names,
                          const void *old, void *object)
{
    for (; *names; names++) {
        const WireMember *field = guest_spec_find_field(part, *names);
        const WireParameter *row = &part->rows[field - part->fields];
        g_autoptr(json_t) value = guest_field_get(field, object);
        if (!value && (!old || guest_field_differs(field, old, object)))
            (void)guest_field_set(spec, field, object,
                                  wire_parameter_from_text(row, row->initial, NULL));
    }
}

#define NAMES(...) ((const char *const[]){__VA_ARGS__, NULL})

static void fill_disk_defaults(GuestSpec *spec, GuestDiskSpec *disk, const GuestSpec *old)
{
    const GuestDiskSpec *before = guest_spec_find_disk_in_old_spec(old, disk);
    if (!before && guest_spec_disk(old, disk->name)) /* inherit the replaced disk's order */
        disk->boot_order = guest_spec_disk(old, disk->name)->boot_order;

    if (disk->path)
        disk->name = disk->path;
    else if (before || guest_spec_disk(old, disk->name))
        disk->name = before ? guest_spec_strdup(spec, before->name) : NULL;

    copy_unset_fields_from_old(spec, &guest_spec_part_disk, guest_spec_part_disk.fixed, before,
                               disk);
    copy_unset_fields_from_old(spec, &guest_spec_part_disk,
                               NAMES("bus", "format", "size", "passthrough", "mapping"), before,
                               disk);

    if (disk->mapping) {
        disk->passthrough = true;
        copy_unset_fields_from_old(spec, &guest_spec_part_disk, NAMES("volume"), before, disk);
    }
    if ((disk->cdrom || disk->seed) && !disk->given.readonly)
        GUEST_SET(disk, readonly, true);
    if (!before || !is_set_and_equal(disk->volume, before->volume))
        return;

    if (!disk->source) { /* it comes from JSON, which lacks these */
        disk->is_file = before->is_file;
        disk->recursive = before->recursive;
    }

    const char *volume = disk->volume;
    guest_spec_set_disk_source(spec, disk, &before->address);
    disk->source = guest_spec_strdup(spec, before->source);
    disk->volume = volume;
}

static void fill_nic_defaults(GuestSpec *spec, GuestNicSpec *nic, const GuestSpec *old)
{
    const GuestNicSpec *before = guest_spec_find_old_nic(old, spec, nic);
    copy_unset_fields_from_old(spec, &guest_spec_part_nic, guest_spec_part_nic.fixed, before,
                               nic);
    copy_unset_fields_from_old(spec, &guest_spec_part_nic, NAMES("mac", "ifname"), before, nic);

    const char *trunks = guest_spec_own_pointer(spec, guest_vlans_normalize(nic->trunks));
    nic->trunks = trunks ? trunks : nic->trunks;
    if (!nic->mac && !before)
        nic->mac = guest_spec_own_pointer(spec, guest_mac_new());
    if (spec->kind == GUEST_KIND_CT && !nic->ifname && !before)
        nic->ifname = guest_spec_own_pointer(spec, g_strdup_printf("eth%d", (int)nic->index));

    if (spec->kind != GUEST_KIND_VM)
        return;
    if (nic->mac) /* lower-case the MAC address, as libvirt does */
        nic->mac = guest_spec_own_pointer(spec, g_ascii_strdown(nic->mac, -1));
    fill_defaults(spec, &guest_spec_part_nic, NAMES("model"), before, nic);
}

static void fill_device_defaults(GuestSpec *spec, GuestDeviceSpec *device, const GuestSpec *old)
{
    const GuestDeviceSpec *before = guest_spec_find_device(old, device->name);
    if (spec->kind == GUEST_KIND_CT && !device->mode &&
        (device->uid || device->gid || device->readonly))
        device->mode = "0660";

    if (!before)
        return;
    copy_unset_fields_from_old(spec, &guest_spec_part_device, NAMES("kind", "id", "managed"),
                               before, device);
    if (is_set_and_equal(device->mapping, before->mapping))
        copy_unset_fields_from_old(spec, &guest_spec_part_device, NAMES("source", "target"),
                                   before, device);
}

static void fill_vm_defaults(GuestSpec *spec, const GuestSpec *old)
{
    if (!spec->machine && spec->machine_type)
        spec->machine = strstr(spec->machine_type, "q35") ? "q35" : "pc";
    fill_defaults(
        spec, &guest_spec_part_guest,
        NAMES("memory", "sockets", "cores", "cpu", "cpuunits", "machine", "bios", "vga"), old,
        spec);

    if (old && is_set_and_equal(spec->machine, old->machine))
        copy_unset_fields_from_old(spec, &guest_spec_part_guest, NAMES("machine_type"), old,
                                   spec);
    if (spec->ostype && !spec->given.localtime)
        GUEST_SET(spec, localtime, g_str_has_prefix(spec->ostype, "win"));
}

void guest_spec_fill_defaults(GuestSpec *spec, const GuestSpec *old)
{
    const GuestSpecPart *guest = &guest_spec_part_guest;
    copy_unset_fields_from_old(spec, guest, guest->fixed, old, spec);
    copy_unset_fields_from_old(spec, guest,
                               NAMES("name", "uuid", "hostname", "unprivileged", "emulated",
                                     "acpi", "scsi_controller", "keyctl", "identity"),
                               old, spec);

    if (is_set_and_equal(spec->password, GUEST_PASSWORD_HIDDEN))
        spec->password = old ? guest_spec_strdup(spec, old->password) : NULL;
    if (is_set_and_equal(spec->userdata, GUEST_PASSWORD_HIDDEN))
        spec->userdata = old ? guest_spec_strdup(spec, old->userdata) : NULL;
    if (is_set_and_equal(spec->args, GUEST_PASSWORD_HIDDEN))
        spec->args = old ? guest_spec_strdup(spec, old->args) : NULL;
    if (is_set_and_equal(spec->lxc, GUEST_PASSWORD_HIDDEN))
        spec->lxc = old ? guest_spec_strdup(spec, old->lxc) : NULL;
    if (is_set_and_equal(spec->check, HEALTH_CHECK_HIDDEN))
        spec->check = old ? guest_spec_strdup(spec, old->check) : NULL;
    guest_application_restore_secrets(spec, old);

    if (guest_is_application(spec) && !spec->restart)
        spec->restart = "no";
    if (spec->kind == GUEST_KIND_VM)
        fill_vm_defaults(spec, old);
    else
        fill_defaults(spec, guest, NAMES("unprivileged", "keyctl"), old, spec);

    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        fill_disk_defaults(spec, disk, old);
    for (GuestNicSpec *nic = spec->nics; nic; nic = nic->next)
        fill_nic_defaults(spec, nic, old);
    for (GuestDeviceSpec *device = spec->devices; device; device = device->next)
        fill_device_defaults(spec, device, old);
    guest_spec_name_devices(spec);
}

/* ---- checking ---- */

/* item: "net1", or NULL for the guest itself. */
static gboolean fail_invalid_field(const char *item, const char *field, const char *reason,
                                   GError **error)
{
    g_autofree char *name = item ? g_strconcat(item, ".", field, NULL) : g_strdup(field);
    return wire_fail_field(error, WIRE_ERROR_PARAMS, name, "%s: %s", name, reason);
}

static gboolean fail_without_bridge(const char *nic, const char *text, GError **error)
{
    (void)fail_invalid_field(nic, "bridge", text, error);
    wire_error_set_reason(error, WIRE_REASON_NO_BRIDGE);
    return FALSE;
}

static gboolean check_balloon_min(const GuestSpec *spec, GError **error)
{
    const gint64 most = spec->balloon ? spec->balloon : spec->memory;
    if (spec->balloon_min <= most)
        return TRUE;

    g_autofree char *size = size_format((guint64)most);
    g_autofree char *reason = g_strdup_printf("it cannot be more than %s, which is %s",
                                              spec->balloon ? "balloon" : "the memory", size);
    return fail_invalid_field(NULL, "balloon_min", reason, error);
}

static gboolean check_changed_fields(const GuestSpec *spec, const GuestSpecPart *part,
                                     const void *old, const void *object, const char *item,
                                     GError **error)
{
    const WireMethod rows = {.name = "spec", .parameters = part->rows};
    for (const WireMember *field = part->fields; field->name; field++) {
        g_autoptr(GError) failure = NULL;
        g_autoptr(json_t) one =
            json_pack("{s:o*}", field->name, guest_field_get(field, object));
        g_autoptr(json_t) before = guest_field_get(field, old);
        if (!guest_field_differs(field, old, object) ||
            (!before && json_is_false(json_object_get(one, field->name))))
            continue;

        if (g_strv_contains(part->fixed, field->name))
            return fail_invalid_field(
                item, field->name,
                "this field is read-only; change it with 'gantry guest edit'", error);
        if (!guest_field_applies(part, field, spec->kind))
            return fail_invalid_field(item, field->name,
                                      spec->kind == GUEST_KIND_VM
                                          ? "a VM has no such field"
                                          : "a container has no such field",
                                      error);

        g_autofree char *expected =
            wire_parameter_describe_valid_values(&part->rows[field - part->fields]);
        g_autofree char *reason = g_strconcat(
            "it must be ", expected,
            field->type == WIRE_MEMBER_STRING ? ", without control characters" : "", NULL);
        if (!wire_method_check_params(&rows, one, NULL))
            return fail_invalid_field(item, field->name, reason, error);
        if (!guest_fields_check(one, &failure))
            return fail_invalid_field(item, field->name, failure->message, error);
    }
    return TRUE;
}

static gboolean check_nic(const GuestSpec *spec, const GuestSpec *old, const GuestNicSpec *nic,
                          GError **error)
{
    const GuestNicSpec *before = guest_spec_find_old_nic(old, spec, nic);
    g_autofree char *item = g_strdup_printf("net%" G_GINT64_FORMAT, nic->index);
    if (guest_spec_nic(spec, nic->index) != nic)
        return fail_invalid_field(item, "index", "two NICs have this index", error);

    /* A new NIC may omit the bridge if it explicitly asks for the connection type that needs
     * none ("user" or "veth"). */
    const GuestNicSpec fresh = {.connection = spec->kind == GUEST_KIND_VM ? "user" : "veth"};
    gboolean alone = !before && is_set_and_equal(nic->connection, fresh.connection);
    if (!nic->bridge && before && before->bridge)
        return fail_without_bridge(item, "the bridge of a NIC cannot be unset", error);
    if (nic->bridge ? is_set_and_equal(nic->bridge, "none") : !before && !alone)
        return fail_without_bridge(item, "a NIC needs a bridge", error);
    if (spec->kind == GUEST_KIND_CT && (nic->rate || nic->disconnect) && nic->connection &&
        !is_set_and_equal(nic->connection, "veth"))
        return fail_invalid_field(item, nic->rate ? "rate" : "disconnect",
                                  "this setting needs a NIC of type veth", error);

    const GuestNicSpec *there = guest_spec_nic(old, nic->index);
    for (const GuestNicSpec *other = spec->nics; other; other = other->next)
        if (other != nic && is_set_and_equal(nic->mac, other->mac) &&
            !(there && is_set_and_equal(nic->mac, there->mac)))
            return fail_invalid_field(item, "mac", "another NIC of the guest has this address",
                                      error);

    return check_changed_fields(spec, &guest_spec_part_nic,
                                before  ? before
                                : alone ? &fresh
                                        : &(GuestNicSpec){0},
                                nic, item, error);
}

/* Checks a new or relabelled disk for conflicts with the other disks. */
static gboolean check_disk_unique(const GuestSpec *spec, const GuestDiskSpec *disk,
                                  const char *item, GError **error)
{
    for (const GuestDiskSpec *other = spec->disks; other; other = other->next) {
        if (other == disk)
            continue;
        if (is_set_and_equal(disk->path, other->path))
            return fail_invalid_field(item, "path", "a disk is mounted there already", error);
        if (is_set_and_equal(disk->label, other->label))
            return fail_invalid_field(item, "label", "another disk has this label", error);
        if (disk->seed && other->seed)
            return fail_invalid_field(item, "seed", "a VM has only one cloud-init seed", error);
    }
    return TRUE;
}

static gboolean check_new_disk(const GuestSpec *spec, const GuestDiskSpec *disk,
                               const char *item, GError **error)
{
    g_autofree char *clean = disk->path ? g_canonicalize_filename(disk->path, "/") : NULL;
    if (spec->kind == GUEST_KIND_CT && !disk->path)
        return fail_invalid_field(
            item, "path", "give its mount point in the container, such as --path=/srv", error);
    /* Also refuse a leading "//", which GLib keeps, as POSIX allows; LXC would mount such a
     * path on the node. */
    if (disk->path && (!is_set_and_equal(disk->path, clean) || g_str_has_prefix(clean, "//")))
        return fail_invalid_field(
            item, "path", "its mount point must be a canonical absolute path, such as /srv",
            error);

    if (disk->passthrough &&
        (disk->cdrom || disk->seed || disk->image || is_set_and_equal(disk->path, "/")))
        return fail_invalid_field(
            item, "passthrough", "only an additional disk or mount point can be passed through",
            error);
    if (disk->passthrough)
        return disk->mapping || (disk->volume && *disk->volume == '/') ||
               fail_invalid_field(item, "volume", "give a path on the node, or a mapping",
                                  error);

    if (disk->volume || disk->cdrom || disk->seed)
        return TRUE;
    if (disk->size > 0 && disk->size < DISK_MIN)
        return fail_invalid_field(item, "size",
                                  "the disk is too small: give its unit, as in 32G", error);
    if (spec->kind == GUEST_KIND_VM)
        return disk->size || disk->image ||
               fail_invalid_field(item, "size", "a disk needs a size, an image or a volume",
                                  error);
    return is_set_and_equal(disk->path, "/") == (disk->image != NULL) ||
           fail_invalid_field(
               item, "image",
               "a container's root needs a template, and no other disk can have one", error);
}

static gboolean fail_volume_in_use(const GuestDiskSpec *first, const char *item, GError **error)
{
    if (!first->passthrough || !first->path)
        return fail_invalid_field(item, "volume", "the guest has this volume already", error);

    g_autofree char *field = g_strconcat(item, ".volume", NULL);
    return wire_fail_field(error, WIRE_ERROR_PARAMS, field,
                           "%s is already bound at %s, and a container gets each source only "
                           "once: remove that bind first, or link to it inside the container",
                           first->volume, first->path);
}

static gboolean validate_disk_spec(const GuestSpec *spec, const GuestSpec *old,
                                   const GuestDiskSpec *disk, const char *item, GError **error)
{
    const GuestDiskSpec *before = guest_spec_find_disk_in_old_spec(old, disk);
    gboolean drive = disk->cdrom || disk->seed;
    if (!check_changed_fields(spec, &guest_spec_part_disk,
                              before ? before : &(GuestDiskSpec){0}, disk, item, error))
        return FALSE;
    if ((!before || g_strcmp0(before->label, disk->label) != 0) &&
        !check_disk_unique(spec, disk, item, error))
        return FALSE;

    for (const GuestDiskSpec *other = disk->next; other; other = other->next)
        if (!drive && is_set_and_equal(disk->volume, other->volume) &&
            (!before || before == guest_spec_find_disk_in_old_spec(old, other) ||
             !guest_spec_find_disk_in_old_spec(old, other)))
            return fail_volume_in_use(disk, item, error);
        else if (!disk->path && is_set_and_equal(disk->name, other->name))
            return fail_invalid_field(item, "name", "two disks have this name", error);

    if (disk->wwn && !(before && before->wwn) &&
        (is_set_and_equal(disk->bus, "sata") || is_set_and_equal(disk->bus, "virtio")))
        return fail_invalid_field(item, "wwn", "libvirt supports a WWN only on scsi disks",
                                  error);
    if (disk->seed && (disk->cdrom || disk->label))
        return fail_invalid_field(
            item, "seed", "the cloud-init seed cannot be a CD drive or have a label", error);
    if ((disk->volume || drive) && (disk->image || (disk->storage && !disk->seed)))
        return fail_invalid_field(item, disk->image ? "image" : "storage",
                                  "this setting is only for a new disk", error);

    if (!before)
        return check_new_disk(spec, disk, item, error);
    if (disk->passthrough != before->passthrough ||
        g_strcmp0(disk->mapping, before->mapping) != 0)
        return fail_invalid_field(item, "passthrough", "remove the disk, and add it again",
                                  error);
    if (!drive && disk->size != before->size)
        return fail_invalid_field(item, "size", "change it with 'gantry guest disk-resize'",
                                  error);
    return drive || g_strcmp0(disk->format, before->format) == 0 ||
           fail_invalid_field(item, "format", "change it with 'gantry guest disk-move'", error);
}

static gboolean check_boot_devices_exist(const GuestSpec *spec, GError **error)
{
    STRINGS_EACH (name, spec->boot)
        if (!guest_spec_disk(spec, name) && !guest_spec_nic(spec, guest_nic_index(name)))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "boot",
                                   "vm %s has no boot device '%s': 'gantry guest disks' lists "
                                   "its disks, net0 is its first NIC",
                                   spec->name, name);
    return TRUE;
}

static gboolean check_rootfs_unchanged(const GuestSpec *spec, const GuestSpec *old,
                                       GError **error)
{
    const GuestDiskSpec *root = guest_spec_disk(spec, "/");
    if (root ? guest_spec_find_disk_in_old_spec(old, root) && !root->readonly && !root->label
             : !guest_spec_disk(old, "/"))
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_PARAMS, "disk",
                           "container '%s' cannot remove or change /, its root file system",
                           old->name);
}

static gboolean check_device_path_or_virtiofs_tag(const GuestSpec *spec,
                                                  const GuestDeviceSpec *device, GError **error)
{
    const char *pattern = is_set_and_equal(device->kind, "device")
                              ? "^/dev(/[\\w:+@-][\\w.:+@-]*)+$"
                          : is_set_and_equal(device->kind, "directory") ? "^[\\w.-]{1,36}$"
                                                                        : NULL;

    for (const GuestDeviceSpec *other = spec->devices; other; other = other->next)
        if (other != device && is_set_and_equal(other->target, device->target))
            return fail_invalid_field(device->name, "target", "another device has this target",
                                      error);

    if (!pattern)
        return fail_invalid_field(device->name, "target", "a PCI or USB device has no target",
                                  error);
    return g_regex_match_simple(pattern, device->target, G_REGEX_RAW, 0) ||
           fail_invalid_field(
               device->name, "target",
               spec->kind == GUEST_KIND_CT
                   ? "it must be a path in /dev"
                   : "a virtiofs tag has at most 36 letters, digits, '.', '-' and '_'",
               error);
}

static gboolean validate_passthrough_device(const GuestSpec *spec, const GuestSpec *old,
                                            const GuestDeviceSpec *device, GError **error)
{
    const GuestDeviceSpec *before = guest_spec_find_device(old, device->name);
    const char *item = device->name;
    g_autofree char *form =
        g_strconcat("^", guest_device_name_prefix(device->kind), "[0-9]{1,3}$", NULL);

    if (guest_spec_find_device(spec, item) != device)
        return fail_invalid_field(item, "name", "two devices have this name", error);
    if (!guest_device_differs(before, device))
        return TRUE;

    if (!check_changed_fields(spec, &guest_spec_part_device,
                              device->located ? device
                              : before        ? before
                                              : &(GuestDeviceSpec){0},
                              device, item, error))
        return FALSE;

    if (g_str_equal(guest_device_name_prefix(device->kind), "hostdev"))
        return fail_invalid_field(item, "kind", "it must be pci, usb, directory or device",
                                  error);
    if (is_set_and_equal(device->kind, "device") != (spec->kind == GUEST_KIND_CT))
        return fail_invalid_field(
            item, "kind",
            spec->kind == GUEST_KIND_CT
                ? "pass a PCI or USB device to a container by its file in /dev"
                : "pass a character device to a VM by its PCI or USB address",
            error);
    if (!g_regex_match_simple(form, item, 0, 0))
        return fail_invalid_field(
            item, "name",
            "it must be like hostpci0, usb0, virtiofs0 or dev0, depending on its kind", error);
    if (!device->source && !device->mapping)
        return fail_invalid_field(item, "source", "a device needs a source or a mapping",
                                  error);

    if (device->readonly && spec->kind == GUEST_KIND_VM &&
        !is_set_and_equal(device->kind, "directory"))
        return fail_invalid_field(item, "readonly",
                                  "this setting is only for a disk or a directory", error);
    if (device->readonly && spec->unprivileged && device->uid)
        return fail_invalid_field(
            item, "uid",
            "its owner could make a read-only device writable in an unprivileged "
            "container: give it a gid instead",
            error);
    if ((device->rom || device->primary) && !is_set_and_equal(device->kind, "pci"))
        return fail_invalid_field(item, device->rom ? "rom" : "primary",
                                  "this setting is only for a PCI device", error);
    if (device->optional && !is_set_and_equal(device->kind, "usb") &&
        !(before && before->optional))
        return fail_invalid_field(item, "optional", "this setting is only for a USB device",
                                  error);
    return !device->target || check_device_path_or_virtiofs_tag(spec, device, error);
}

/* Checks that the memory is a whole number of huge pages; QEMU checks only at the next
 * start. */
static gboolean check_hugepages(const GuestSpec *spec, GError **error)
{
    gint64 unit = guest_spec_hugepage_size(spec) * (spec->numa ? MAX(spec->sockets, 1) : 1);
    return !unit || spec->memory % unit == 0 ||
           fail_invalid_field(NULL, "hugepages",
                              spec->numa
                                  ? "each socket's memory must be a whole number of huge pages"
                                  : "the memory must be a whole number of huge pages",
                              error);
}

#define DIFFERS(member)                                                                        \
    guest_field_differs(&(const WireMember)GUEST_FIELD(GuestSpec, member), before, spec)

gboolean guest_spec_check(const GuestSpec *spec, const GuestSpec *old, GError **error)
{
    /* A guest from an archive brings its image's fields. */
    const GuestSpec blank = {.oci_image = spec->oci_image,
                             .oci_digest = spec->oci_digest,
                             .oci_config = spec->oci_config,
                             .copy_of = spec->copy_of,
                             .given.copy_of = spec->given.copy_of};
    const GuestSpec *before = old ? old : &blank;

    if (!check_changed_fields(spec, &guest_spec_part_guest, before, spec, NULL, error))
        return FALSE;

    const gboolean memory_layout_differs =
        DIFFERS(memory) || DIFFERS(hugepages) || DIFFERS(numa) || DIFFERS(sockets);
    if (memory_layout_differs && !check_hugepages(spec, error))
        return FALSE;
    if (DIFFERS(boot) && !check_boot_devices_exist(spec, error))
        return FALSE;

    /* A new container's image is not known yet. */
    if (old && !guest_application_check_applies(spec, error))
        return FALSE;
    if (old && (DIFFERS(uuid) || spec->unprivileged != old->unprivileged))
        return fail_invalid_field(NULL, DIFFERS(uuid) ? "uuid" : "unprivileged",
                                  "this setting cannot change after the guest is created",
                                  error);
    if (old && old->keyctl && DIFFERS(keyctl))
        STRINGS_EACH (line, old->unknown)
            if (g_str_has_prefix(line, "lxc.seccomp.profile "))
                return fail_invalid_field(
                    NULL, "keyctl",
                    "it has its own lxc.seccomp.profile: forbid keyctl in that profile", error);

    if ((DIFFERS(iommu) || DIFFERS(machine)) && spec->iommu &&
        is_set_and_equal(spec->machine, "pc"))
        return fail_invalid_field(NULL, "iommu", "an IOMMU needs the machine q35", error);
    if (DIFFERS(vcpus) && spec->vcpus > guest_spec_count_vcpus(spec, TRUE))
        return fail_invalid_field(NULL, "vcpus", "it cannot be more than sockets times cores",
                                  error);
    if ((DIFFERS(memory) || DIFFERS(balloon)) && spec->balloon > spec->memory)
        return fail_invalid_field(NULL, "balloon", "it cannot be more than the memory", error);
    if ((DIFFERS(memory) || DIFFERS(balloon) || DIFFERS(balloon_min)) &&
        !check_balloon_min(spec, error))
        return FALSE;

    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next)
        if (!check_nic(spec, old, nic, error))
            return FALSE;
    for (const GuestDeviceSpec *device = spec->devices; device; device = device->next)
        if (!validate_passthrough_device(spec, old, device, error))
            return FALSE;

    if (spec->kind == GUEST_KIND_CT && old && !check_rootfs_unchanged(spec, old, error))
        return FALSE;
    int place = 0;
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        g_autofree char *unnamed = g_strdup_printf("disks[%d]", place++);
        const char *item = disk->label ? disk->label : disk->name ? disk->name : unnamed;
        if (!validate_disk_spec(spec, old, disk, item, error))
            return FALSE;
    }

    if (spec->kind == GUEST_KIND_CT && !old && !guest_spec_disk(spec, "/"))
        return fail_invalid_field(NULL, "disks", "a container needs a disk with the path /",
                                  error);
    return TRUE;
}
