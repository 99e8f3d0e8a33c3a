/* spec/spec - the one description of a VM or container.
 *
 *     for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
 *         if (disk->own) ...
 *     GUEST_SET(spec, memory, 2 * GIB);
 *
 * A field is a row of wire/spec_rows.h, which has its type, limits and meaning, and becomes a
 * member here. A number or boolean is set if it is nonzero or has its flag in `given`; a string
 * if it is not NULL. Each driver has one reader that makes a spec from its native definition,
 * and one writer that applies the differences between two specs to a definition. So settings
 * that a spec cannot express are preserved.
 *
 * A spec owns its disks, NICs, devices and values. A text that is assigned must outlive the
 * spec, or go through guest_spec_strdup(). Copies share that memory, so they belong to one
 * thread.
 *
 * Pure: nothing here needs libvirt, LXC or a storage. */
#pragma once

#include "backend/storage/driver.h"
#include "backend/wire/params/spec.h"
#include "backend/wire/spec_rows.h"

#define GUEST_NICS_MAX  32
#define GUEST_DISKS_MAX 256
/* Placeholder that clients see instead of a password hash, and that non-administrators see
 * instead of user data, `args` and `lxc`. Sending it back changes nothing. */
#define GUEST_PASSWORD_HIDDEN "**********"
/* LXC configuration key, in the spec field `lxc`, that sets a variable for init. */
#define GUEST_ENV_KEY "lxc.environment.runtime"

#define GUEST_SPEC_MEMBERS(FIELDS)                                                             \
    FIELDS(WIRE_STRUCT_VALUE)                                                                  \
    struct {                                                                                   \
        FIELDS(WIRE_STRUCT_GIVEN)                                                              \
    } given

/* A VM's disk, CD drive or cloud-init seed; a container's root file system or mount point. */
#define GUEST_DISCARD_WITHHELD "discard has no effect on qcow2 on LVM"

typedef struct GuestDiskSpec {
    struct GuestDiskSpec *next;
    GUEST_SPEC_MEMBERS(SPEC_DISK_FIELDS);

    /* The members below are not serialized to JSON. The guest driver fills them, and also
     * copies `source` to the member `volume`. */
    const char *source;    /* a path, pool/image, or a volume of `pool`; NULL: no medium */
    VolumeLocator address; /* parsed `source`; don't clear it. Has no path for a pool volume */
    const char *pool;      /* the libvirt storage pool */
    const char *type;      /* libvirt's: file, block, network, volume */
    const char *device;    /* libvirt's: disk, cdrom, floppy, lun */
    bool own;              /* owned by the guest, so snapshotted, cloned and backed up */
    bool optional;         /* the guest may start even if this disk is missing */
    bool is_file;          /* a container's bind of one file, not of a directory */
    bool recursive;        /* a container's bind that has the mounts below its source too */
    bool leaks_discards;   /* a running VM passes discards to this qcow2 image on LVM */
    gint64 boot_order;     /* 0: none */
    /* Size limit that the storage cannot enforce: see storage_reapply_size_limit(). Saved only
     * if `source` changes. */
    guint64 unenforced_size;
    struct GuestDiskSpec *backing; /* the backing image, if the definition names it */
    const char *archive; /* for GuestDriver.create: template archive to unpack as the rootfs */
    bool is_from_cache;  /* the root has that template's files already */
    bool fresh;          /* a container's volume that this task has created */
    bool takes_files; /* a fresh volume starts with the files of the directory that it covers */
} GuestDiskSpec;

typedef struct GuestNicSpec {
    struct GuestNicSpec *next;
    GUEST_SPEC_MEMBERS(SPEC_NIC_FIELDS);

    /* The following members are not serialized to JSON. */
    const char *source; /* the bridge, network or device that it is connected to */
    const char *tap;    /* the NIC's host-side interface, if the definition names one */
    gint64 boot_order;
} GuestNicSpec;

/* A host resource that the guest uses: a PCI or USB device, a directory shared with a VM, or a
 * container's device file. See passthrough.h. */
typedef struct GuestDeviceSpec {
    struct GuestDeviceSpec *next;
    GUEST_SPEC_MEMBERS(SPEC_DEVICE_FIELDS);
    bool located; /* `source` comes from an existing guest definition; not in the JSON */
} GuestDeviceSpec;

typedef struct GuestSpec {
    GuestKind kind;
    GUEST_SPEC_MEMBERS(SPEC_GUEST_FIELDS);
    GuestDiskSpec *disks; /* in the definition's order; a container's root first */
    GuestNicSpec *nics;   /* sorted by NIC index, if parsed from a guest definition */
    GuestDeviceSpec *devices;
    const char *definition; /* the text that GuestDriver.read_spec or .get_spec parsed */

    /* Read-only, and not in the spec's JSON: derived from Proxmox keys (remembered.h). */
    bool disks_in_folder;  /* disk files go into a folder named after the guest's number */
    bool iso_as_disk;      /* an ISO is accepted as a raw disk image */
    bool follows_node_dns; /* the guest inherits the node's DNS servers if it has none */
    bool named_by_host;    /* a container is listed under its host name */
    bool wants_mknod;      /* the container has the Proxmox feature mknod=1 */
    struct {
        const char *from, *to;
    } rename; /* pending; use guest_spec_pending_new_name() */

    bool lacks_ssh_server; /* set by GuestDriver.create, if it can tell; not in the JSON */
    /* For GuestDriver.change: take away what these fields gave earlier. Not in the JSON. */
    bool revokes_sshkeys, revokes_password;

    GPtrArray *memory_kept;
    json_t *values_kept;
} GuestSpec;

GuestSpec *guest_spec_new(GuestKind kind);
GuestSpec *guest_spec_copy(const GuestSpec *spec);
void guest_spec_free(GuestSpec *spec);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestSpec, guest_spec_free)

#define GUEST_SET(object, member, value)                                                       \
    ((object)->member = (value), (void)((object)->given.member = true))
#define GUEST_UNSET(object, member)                                                            \
    ((object)->member = 0, (void)((object)->given.member = false))

/* Tie a value to the spec's lifetime: a copy of text (NULL stays NULL), a g_malloc() block, or
 * a JSON value. The last two take ownership. */
const char *guest_spec_strdup(GuestSpec *spec, const char *text);
void *guest_spec_own_pointer(GuestSpec *spec, void *block);
json_t *guest_spec_own_json_ref(GuestSpec *spec, json_t *value);

/* ---- disks, NICs and devices ---- */

/* These append an empty disk, NIC or device to the spec, and return it. */
GuestDiskSpec *guest_spec_add_disk(GuestSpec *spec);
GuestNicSpec *guest_spec_add_nic(GuestSpec *spec, gint64 index);
GuestDeviceSpec *guest_spec_add_device(GuestSpec *spec);
/* Removes a disk, NIC or device from its list. It stays readable, so a loop may continue. */
void guest_spec_remove_device(GuestSpec *spec, const void *item);

/* Each returns NULL if not found, or if spec or name is NULL. A disk matches by name, else by
 * label. */
GuestDiskSpec *guest_spec_disk(const GuestSpec *spec, const char *name);
GuestDeviceSpec *guest_spec_find_device(const GuestSpec *spec, const char *name);
GuestDiskSpec *guest_spec_find_cloud_init_disk(const GuestSpec *spec);
GuestNicSpec *guest_spec_nic(const GuestSpec *spec, gint64 index);
GuestNicSpec *guest_spec_nic_by_mac(const GuestSpec *spec, const char *mac);
/* Returns the index in a NIC name, e.g. 1 for "net1"; -1 if it is not a NIC name. */
int guest_nic_index(const char *name);
/* Returns the NIC of old that corresponds to a NIC of spec: the one with the same MAC address,
 * or else the one with the same index, unless that one has another index in spec. */
GuestNicSpec *guest_spec_find_old_nic(const GuestSpec *old, const GuestSpec *spec,
                                      const GuestNicSpec *nic);

/* Returns the name prefix for devices of a kind, e.g. "hostpci" for "pci". */
const char *guest_device_name_prefix(const char *kind);
/* Gives each device without a name the first free one. */
void guest_spec_name_devices(GuestSpec *spec);
/* Returns whether the field `hotplug` lists the resource: "cpu" or "memory". */
gboolean guest_spec_can_hotplug(const GuestSpec *spec, const char *resource);
/* Returns the number of a VM's CPUs that are plugged in; with `all`, of those that can be. */
gint64 guest_spec_count_vcpus(const GuestSpec *spec, gboolean all);
/* Returns the guest's huge page size in bytes, or 0 if it uses none. */
gint64 guest_spec_hugepage_size(const GuestSpec *spec);

/* Sets the disk's address (copied), source and volume. A NULL address empties a drive. */
void guest_spec_set_disk_source(GuestSpec *spec, GuestDiskSpec *disk,
                                const VolumeLocator *address);

/* ---- fields by their rows ---- */

/* Describes GuestSpec, GuestDiskSpec, GuestNicSpec or GuestDeviceSpec. */
typedef struct {
    const WireParameter *rows;
    const WireMember *fields; /* the struct member for each of `rows`, in the same order */
    const char *const *fixed; /* names of the read-only fields, NULL-terminated */
} GuestSpecPart;

extern const GuestSpecPart guest_spec_part_guest, guest_spec_part_disk, guest_spec_part_nic,
    guest_spec_part_device;

/* A WireMember, for the table of a format: GUEST_FIELD(GuestNicSpec, mtu). */
/* clang-format off */
#define GUEST_FIELD(Type, member)                                                              \
    {#member,                                                                                  \
     _Generic(((Type *)0)->member, const char *: WIRE_MEMBER_STRING,                           \
              gint64: WIRE_MEMBER_INTEGER, bool: WIRE_MEMBER_BOOLEAN,                          \
              WireStrings: WIRE_MEMBER_STRINGS),                                               \
     offsetof(Type, member), offsetof(Type, given.member)}
/* clang-format on */

/* Looks up a field of a spec part (guest, disk, NIC or device) by name; NULL if none. */
const WireMember *guest_spec_find_field(const GuestSpecPart *part, const char *name);
gboolean guest_field_applies(const GuestSpecPart *part, const WireMember *field,
                             GuestKind kind);
/* Returns a field as a new value, or NULL if it is unset. object is the spec, or one of its
 * disks, NICs or devices. */
json_t *guest_field_get(const WireMember *field, const void *object);
/* Sets a field, taking ownership of value. NULL or a value of the wrong type unsets the field
 * and returns FALSE. */
gboolean guest_field_set(GuestSpec *spec, const WireMember *field, void *object, json_t *value);
/* Returns whether the field has changed and must be written. Unsetting a value that was 0,
 * false or empty is not a change. */
gboolean guest_field_differs(const WireMember *field, const void *old, const void *object);

/* Returns whether any field of the device has changed. One of the two may be NULL. */
gboolean guest_device_differs(const GuestDeviceSpec *old, const GuestDeviceSpec *device);

/* ---- the JSON form: the fields that are set, and the lists disks, nics and devices ---- */

json_t *guest_spec_to_json(const GuestSpec *spec);
/* Fails with WIRE_ERROR_PARAMS for an unknown key or a wrong type; guest_spec_check() checks
 * limits. A NIC without index follows the one before it. */
GuestSpec *guest_spec_from_json(GuestKind kind, const json_t *json, GError **error);
