#include "backend/guest/passthrough.h"

#include "backend/guest/binds.h"
#include "backend/guest/host_lvm.h"
#include "backend/guest/kvm/kvm.h"
#include "backend/guest/lxc/spec/mounts.h"
#include "backend/guest/migration/migration.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"

#include <glob.h>
#include <string.h>
#include <sys/stat.h>

#define CPUS_ONLINE  "/sys/devices/system/cpu/online"
#define NODES_ONLINE "/sys/devices/system/node/online"

#define MAPPING(X) X(STRING, kind) X(STRING, source) X(STRING, id)
WIRE_STRUCT(Mapping, mapping_of, MAPPING)

/* A device or a passed-through disk. */
typedef struct {
    const char *name, *kind, *source, *mapping, *id, *target;
    bool optional, readonly;
    GuestDeviceSpec *device; /* exactly one of `device` and `disk` is set */
    GuestDiskSpec *disk;
} Item;

static GArray *list_passthrough_items(const GuestSpec *spec)
{
    GArray *items = g_array_new(FALSE, FALSE, sizeof(Item));
    for (GuestDeviceSpec *one = spec->devices; one; one = one->next) {
        const Item item = {one->name,   one->kind,     one->source,   one->mapping, one->id,
                           one->target, one->optional, one->readonly, .device = one};
        if (one->kind)
            g_array_append_val(items, item);
    }

    for (GuestDiskSpec *one = spec->disks; one; one = one->next) {
        const Item item = {.name = one->name ? one->name : "the new disk",
                           .kind = one->path ? "directory" : "disk",
                           .source = one->source ? one->source : one->volume,
                           .mapping = one->mapping,
                           .target = one->path,
                           .optional = one->optional,
                           .readonly = one->readonly,
                           .disk = one};
        if (one->passthrough)
            g_array_append_val(items, item);
    }
    return items;
}

static gboolean str_equal(const char *a, const char *b)
{
    return g_strcmp0(a, b) == 0;
}

static void set_passthrough_source(GuestSpec *spec, Item *item, const HostDevice *found)
{
    item->source = guest_spec_strdup(spec, found->source);
    if (item->device) {
        item->device->source = item->source;
        item->device->id = guest_spec_strdup(spec, found->id);
        return;
    }

    VolumeLocator address = {STORAGE_AT_BLOCK, found->source, NULL, STORAGE_RAW};
    if (item->disk->path)
        address = (VolumeLocator){STORAGE_AT_FILE, found->source, NULL, STORAGE_TREE};
    guest_spec_set_disk_source(spec, item->disk, &address);
    item->disk->is_file = str_equal(found->kind, "file");
}

/* ---- finding ---- */

/* Checks the PCI device's ID: addresses shift when a card is added and differ between nodes. */
static gboolean check_pci_id_unchanged(const HostDevice *found, const char *id, GError **error)
{
    return !str_equal(found->kind, "pci") || !id || str_equal(found->id, id) ||
           wire_fail_remedy(
               error, REMEDY("node.devices"), WIRE_ERROR_STATE, NULL,
               "the PCI device at %s is %s, not the %s that was chosen: look for it with "
               "'gantry node devices', and choose it again",
               found->source, found->id ? found->id : "unknown", id);
}

gboolean guest_passthrough_find_device(const GuestSettings *settings, const char *text,
                                       gboolean by_root, HostDevice *found, GError **error)
{
    const Mapping mapping = mapping_of(json_object_get(settings->mappings, text));
    if (host_device_is_address_or_path(text)) {
        if (!by_root)
            return wire_fail_field(error, WIRE_ERROR_NOT_ALLOWED, "source",
                                   "only root may pass the node's %s to a guest: ask "
                                   "root to add a mapping, and use its name",
                                   text);
        return host_device_find("", text, found, error);
    }

    if (!mapping.source)
        return wire_fail_remedy(
            error, REMEDY("mapping.add"), WIRE_ERROR_NOT_FOUND, "source",
            "there is no mapping %s%s: root adds it with 'gantry mapping add "
            "%s SOURCE'",
            text, mapping.kind ? " on this node" : "", text);

    g_auto(HostDevice) there = {0};
    if (!host_device_find("", mapping.source, &there, error) ||
        !check_pci_id_unchanged(&there, mapping.id, error))
        return wire_fail_prefix(error, "mapping %s: ", text);

    *found = there;
    there = (HostDevice){0};
    return TRUE;
}

static gboolean find_host_device(const GuestSettings *settings, const Item *item,
                                 gboolean by_root, HostDevice *found, GError **error)
{
    const char *text = item->mapping ? item->mapping : item->source;
    if (!guest_passthrough_find_device(settings, text, by_root, found, error))
        return FALSE;

    /* For a container, a disk is a device file like any other, and a file is bound like a
     * directory. */
    if (str_equal(found->kind, "disk") && str_equal(item->kind, "device"))
        return TRUE;
    if (str_equal(found->kind, "file") && item->disk && item->disk->path)
        return TRUE;

    if (!str_equal(found->kind, item->kind))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "source",
                               "%s needs a %s source, but %s is a %s source", item->name,
                               item->kind, text, found->kind);
    return TRUE;
}

/* ---- conflicts with other guests ---- */

/* With `all`, returns the saved specs of all VMs; else the live specs of the running ones. The
 * array is empty if libvirt does not answer. */
static GPtrArray *read_vm_specs(const GuestSettings *settings, gboolean all)
{
    GPtrArray *specs = g_ptr_array_new_with_free_func((GDestroyNotify)guest_spec_free);
    g_autoptr(KvmConnection) connection = kvm_thread_connection(settings->libvirt_uri, NULL);
    virDomainPtr *domains = NULL;
    int count = connection ? virConnectListAllDomains(connection, &domains,
                                                      all ? 0 : VIR_CONNECT_LIST_DOMAINS_ACTIVE)
                           : 0;

    for (int i = 0; i < count; i++) {
        GuestSpec *spec = kvm_domain_spec(domains[i], all, NULL);
        if (spec)
            g_ptr_array_add(specs, spec);
        kvm_domain_free(domains[i]);
    }
    free(domains);
    return specs;
}

/* Returns the name of the guest's device or disk that conflicts with source, or NULL. except
 * may be NULL. */
static const char *find_conflicting_device(const GuestSpec *spec, const char *kind,
                                           const char *source, const void *except)
{
    for (const GuestDeviceSpec *one = spec->devices; one; one = one->next)
        if (one != except && str_equal(one->kind, kind) && one->source &&
            host_devices_conflict("", kind, source, one->source))
            return one->name;

    for (const GuestDiskSpec *one = spec->disks; one; one = one->next)
        if (one != except && str_equal(kind, "disk") && one->address.kind == STORAGE_AT_BLOCK &&
            one->source && host_devices_conflict("", kind, source, one->source))
            return one->name ? one->name : "another disk";
    return NULL;
}

static const GuestSpec *find_guest_using_host_device(const GPtrArray *running, const char *kind,
                                                     const char *source,
                                                     const char *except_uuid)
{
    PTR_EACH (const GuestSpec, spec, running)
        if (!str_equal(spec->uuid, except_uuid) &&
            find_conflicting_device(spec, kind, source, NULL))
            return spec;
    return NULL;
}

static GStrv list_pci_functions(const GuestSpec *spec)
{
    g_autoptr(GString) all = g_string_new(NULL);
    for (const GuestDeviceSpec *one = spec->devices; one; one = one->next)
        if (str_equal(one->kind, "pci") && one->source)
            g_string_append_printf(all, "%s;", one->source);
    return g_strsplit(all->str, ";", -1);
}

/* libvirt finds virtiofsd via a JSON descriptor: see QEMU's docs/interop/vhost-user.json. */
static gboolean check_virtiofsd(GError **error)
{
    glob_t files = {0};
    gboolean found = FALSE;

    (void)glob("/{usr/share,etc}/qemu/vhost-user/*.json", GLOB_BRACE, NULL, &files);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        g_autoptr(json_t) backend = json_load_file(files.gl_pathv[i], 0, NULL);
        found |= str_equal(wire_get_string(backend, "type", NULL), "fs") &&
                 g_file_test(wire_get_string(backend, "binary", ""), G_FILE_TEST_IS_EXECUTABLE);
    }
    globfree(&files);

    return found || wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                              "a VM needs virtiofsd to share a directory, and it is not "
                              "installed on %s: run 'apt install virtiofsd' there",
                              g_get_host_name());
}

/* Checks that a VM can have the host device to itself. Containers' devices and VMs' shared
 * directories are exempt, since the node keeps using them. */
static gboolean check_host_device_available(const GuestSettings *settings,
                                            const GuestSpec *spec, const Item *item,
                                            GError **error)
{
    if (spec->kind != GUEST_KIND_VM)
        return TRUE;
    if (str_equal(item->kind, "directory"))
        return check_virtiofsd(error);

    g_auto(GStrv) together = list_pci_functions(spec);
    g_autofree char *source = g_strdup(item->source);
    g_autoptr(GPtrArray) running = read_vm_specs(settings, FALSE);
    const GuestSpec *user =
        find_guest_using_host_device(running, item->kind, source, spec->uuid);
    if (user)
        return wire_fail(
            error, WIRE_ERROR_BUSY, "the running vm %s has the device %s%s: shut it down first",
            user->name, source,
            str_equal(item->kind, "pci") ? ", or a device of its IOMMU group" : "");

    return host_device_check_assignable("", &(HostDevice){item->kind, source, NULL},
                                        (const char *const *)together, error);
}

/* ---- adding devices ---- */

static gboolean is_new_passthrough(const Item *item, const GuestSpec *old)
{
    if (item->disk)
        return !item->disk->source;
    const GuestDeviceSpec *before = guest_spec_find_device(old, item->name);
    return !item->device->located && !(before && str_equal(before->kind, item->kind) &&
                                       str_equal(before->source, item->source) &&
                                       g_strcmp0(before->mapping, item->mapping) == 0);
}

/* Refuses to pass through a disk that is a volume of a storage: a volume belongs to one guest,
 * whose snapshots and deletion rely on that. */
static gboolean check_passthrough_source_allowed(const GuestSettings *settings,
                                                 const GuestSpec *spec, const Item *item,
                                                 GError **error)
{
    g_autofree char *volume = NULL;
    const char *storage =
        str_equal(item->kind, "disk") && settings->storages
            ? storage_name_for_location(settings->storages, item->source, &volume)
            : NULL;
    const void *self = item->disk ? (void *)item->disk : (void *)item->device;
    const char *twin = find_conflicting_device(spec, item->kind, item->source, self);
    const GuestDeviceSpec *other = guest_spec_find_device(spec, twin);

    if (storage || (str_equal(item->kind, "directory") && lxc_mounts_is_volume(item->source)))
        return wire_fail_remedy(error, REMEDY("guest.disk_attach"), WIRE_ERROR_PARAMS, "source",
                                "%s is a volume of a storage: use 'gantry guest disk-attach'",
                                item->source);

    /* Refuse a duplicate, but allow two different devices of the same IOMMU group in one VM. */
    if (twin && (!other || !str_equal(item->kind, "pci") ||
                 strstr(other->source, item->source) || strstr(item->source, other->source)))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "source",
                               "guest %s has %s already, as device %s", spec->name,
                               item->source, twin);
    return TRUE;
}

/* Warns if the container cannot access the source: a bind mount keeps its owner, and an
 * unprivileged container's root has no rights on the node. */
static void warn_if_ct_cannot_access_host_path(const GuestSpec *spec, const Item *item,
                                               const Job *job)
{
    if (!spec->unprivileged || (item->device && item->device->mode))
        return;

    struct stat status;
    mode_t needed = item->readonly ? S_IROTH : S_IROTH | S_IWOTH;
    if (stat(item->source, &status) == 0 && status.st_uid < 65536 &&
        (status.st_mode & needed) != needed)
        job_warn(job,
                 "the container is unprivileged, so it may not %s %s: grant access to the "
                 "node's user that its root maps to (lxc.idmap), for example with 'setfacl -m "
                 "u:100000:rwX'",
                 item->readonly ? "read" : "write to", item->source);
}

static void warn_if_restore_detaches(const GuestSpec *spec, const Item *item, const Job *job)
{
    if (str_equal(item->kind, "disk") && item->disk && !item->readonly &&
        !item->disk->no_backup)
        job_warn(job,
                 "backups of %s include %s, and a restore puts that data into a new volume in "
                 "its place: 'gantry guest disk-backup' leaves the disk out, and attached",
                 spec->name, item->source);
}

static void set_default_device_target(const Item *item)
{
    GuestDeviceSpec *device = item->device;
    if (!device || device->target)
        return;

    if (str_equal(item->kind, "device"))
        device->target = item->source;
    else if (str_equal(item->kind, "directory"))
        device->target = item->mapping ? item->mapping : item->name;
}

gboolean guest_passthrough_resolve(const GuestSettings *settings, GuestSpec *spec,
                                   const GuestSpec *old, gboolean by_root, const Job *job,
                                   GError **error)
{
    g_autoptr(GArray) items = list_passthrough_items(spec),
                      added = g_array_new(FALSE, FALSE, sizeof(Item));

    ARRAY_EACH (Item, item, items) {
        g_auto(HostDevice) found = {0};
        if (is_new_passthrough(item, old)) {
            if (!find_host_device(settings, item, by_root, &found, error))
                return FALSE;
            set_passthrough_source(spec, item, &found);
            g_array_append_val(added, *item);
        }
        set_default_device_target(item);
    }

    ARRAY_EACH (Item, item, added) {
        if (!check_passthrough_source_allowed(settings, spec, item, error) ||
            !check_host_device_available(settings, spec, item, error))
            return FALSE;
        warn_if_ct_cannot_access_host_path(spec, item, job);
        warn_if_restore_detaches(spec, item, job);
        if (item->disk && item->disk->path && !item->disk->is_file)
            guest_bind_choose_depth(spec, item->disk, job);
    }
    return TRUE;
}

/* ---- CPUs and memory ---- */

/* pages: which huge page count to check, "free" or "nr" (all reserved pages). */
static void list_missing_host_cpus_and_memory(const GuestSpec *spec, const char *pages,
                                              GPtrArray *lacks)
{
    int cpu = spec->affinity
                  ? host_find_offline_cpu_or_numa_node("", CPUS_ONLINE, spec->affinity)
                  : -1;
    int node = spec->hostnodes
                   ? host_find_offline_cpu_or_numa_node("", NODES_ONLINE, spec->hostnodes)
                   : -1;
    gint64 size = guest_spec_hugepage_size(spec) / 1024; /* KiB */
    gint64 needed = size ? spec->memory / 1024 / size : 0;
    gint64 there = needed ? host_count_huge_pages("", size, pages) : 0;

    if (cpu >= 0)
        text_array_add_printf(lacks, "the CPU %d of its affinity", cpu);
    if (node >= 0)
        text_array_add_printf(lacks, "the NUMA node %d of its hostnodes", node);
    if (there < needed)
        text_array_add_printf(lacks,
                              "%d huge pages of %s (add them to /sys/kernel/mm/"
                              "hugepages/hugepages-%dkB/nr_hugepages)",
                              (int)(needed - there), spec->hugepages, (int)size);
}

/* ---- incoming migration and start ---- */

/* Returns whether Gantry manages the passthrough device. Devices added by other tools are left
 * to libvirt and LXC, since users pass through the node's only GPU with their own hooks. */
static gboolean is_managed_by_gantry(const Item *item)
{
    return item->source &&
           (item->mapping || item->id || (str_equal(item->kind, "disk") && !item->readonly));
}

static gboolean resolve_passthrough_device_again(const GuestSettings *settings, GuestSpec *spec,
                                                 Item *item, gboolean *changed, GError **error)
{
    g_auto(HostDevice) found = {0};
    if (!find_host_device(settings, item, TRUE, &found, error) ||
        (!item->mapping && !check_pci_id_unchanged(&found, item->id, error)))
        return FALSE;

    /* A device file's major and minor numbers may change with each boot. */
    if ((item->mapping && !str_equal(found.source, item->source)) ||
        (item->device && g_strcmp0(found.id, item->id) != 0)) {
        set_passthrough_source(spec, item, &found);
        *changed = TRUE;
    }
    return TRUE;
}

static gboolean check_host_resources_available(const GuestSettings *settings,
                                               const GuestSpec *spec, GError **error)
{
    g_autoptr(GArray) items = list_passthrough_items(spec);
    g_autoptr(GPtrArray) lacks = g_ptr_array_new_with_free_func(g_free);
    ARRAY_EACH (Item, item, items)
        if (is_managed_by_gantry(item) &&
            !check_host_device_available(settings, spec, item, error))
            return FALSE;

    list_missing_host_cpus_and_memory(spec, "free", lacks);
    return lacks->len == 0 ||
           wire_fail(error, WIRE_ERROR_STATE, "this node lacks %s", (char *)lacks->pdata[0]);
}

gboolean guest_passthrough_update_addresses(const GuestSettings *settings, const char *native,
                                            const GuestSpec *saved, gboolean starts,
                                            const Job *job, GError **error)
{
    g_autoptr(GuestSpec) spec = guest_spec_copy(saved);
    g_autoptr(GArray) items = list_passthrough_items(spec);
    gboolean changed = FALSE;

    ARRAY_EACH (Item, item, items) {
        gboolean needed = starts && !item->optional;
        if (is_managed_by_gantry(item) &&
            !resolve_passthrough_device_again(settings, spec, item, &changed,
                                              needed ? error : NULL) &&
            needed)
            return FALSE;
    }

    if (starts) {
        changed |= guest_binds_mend_unmountable(spec, job);
        host_lvm_deactivate_guest_vgs(spec, settings->storages, job);
        if (!check_host_resources_available(settings, spec, error))
            return FALSE;
    }

    if (!changed)
        return TRUE;
    return guest_driver_of(spec->kind)->change(settings, native, saved, spec, job, error);
}

void guest_passthrough_apply_mappings(const GuestDriver *driver, const GuestSettings *settings,
                                      const char *native)
{
    g_autoptr(GuestSpec) spec = json_object_size(settings->mappings) > 0
                                    ? driver->get_spec(settings, native, TRUE, NULL)
                                    : NULL;
    if (spec)
        (void)guest_passthrough_update_addresses(settings, native, spec, FALSE, NULL, NULL);
}

/* ---- other nodes ---- */

static gboolean is_host_device_present(const GuestSettings *settings, const Item *item)
{
    g_auto(HostDevice) found = {0};
    const char *source =
        item->mapping ? mapping_of(json_object_get(settings->mappings, item->mapping)).source
                      : item->source;
    if (!source)
        return FALSE;
    if (*source == '/')
        return guest_refs_path_exists(source) || host_device_appears_on_demand(source);
    return find_host_device(settings, item, TRUE, &found, NULL) &&
           (item->mapping || check_pci_id_unchanged(&found, item->id, NULL));
}

static gboolean is_needed_and_missing(const GuestSettings *settings, const Item *item)
{
    if (item->optional || !item->source)
        return FALSE;
    if (*item->source != '/' && !text_is_any(item->kind, "pci", "usb"))
        return FALSE;
    return !is_host_device_present(settings, item);
}

void guest_passthrough_find_missing(const GuestSettings *settings, const GuestSpec *spec,
                                    GPtrArray *lacks)
{
    g_autoptr(GArray) items = list_passthrough_items(spec);
    ARRAY_EACH (Item, item, items) {
        if (!is_needed_and_missing(settings, item))
            continue;

        const char *noun = str_equal(item->kind, "pci")   ? "the PCI device "
                           : str_equal(item->kind, "usb") ? "the USB device "
                                                          : "";
        g_ptr_array_add(lacks, item->mapping ? g_strconcat("the mapping ", item->mapping, NULL)
                                             : g_strconcat(noun, item->source, NULL));
    }

    list_missing_host_cpus_and_memory(spec, "nr", lacks);
}

json_t *guest_passthrough_name_missing(const GuestSettings *settings, const GuestSpec *spec)
{
    json_t *names = json_array();
    g_autoptr(GArray) items = list_passthrough_items(spec);
    ARRAY_EACH (Item, item, items)
        if (is_needed_and_missing(settings, item))
            wire_array_add(names, item->name);
    return names;
}

void guest_passthrough_check_migration(const GuestSpec *spec, gboolean live,
                                       MigrationVerdict *verdict)
{
    g_autoptr(GArray) items = list_passthrough_items(spec);
    ARRAY_EACH (Item, item, items) {
        const char *what = str_equal(item->kind, "directory")
                               ? "it shares a directory of this node"
                               : "a device of this node is passed through to it";

        if (!item->mapping && !str_equal(item->kind, "directory"))
            migration_add_obstacle(
                verdict, "remove it, or pass it through a mapping that both nodes have",
                "%s (%s)", what, item->name);
        else if (live)
            migration_add_obstacle(verdict, "migrate it with a restart", "%s (%s)", what,
                                   item->name);
    }
}

/* ---- snapshots, clones and backups ---- */

gboolean guest_passthrough_check_ram_save(const GuestSpec *running, GError **error)
{
    for (const GuestDeviceSpec *one = running->devices; one; one = one->next)
        if (str_equal(one->kind, "pci") || str_equal(one->kind, "directory"))
            return wire_fail(error, WIRE_ERROR_STATE,
                             "the memory of vm %s can't be saved while it has the node's %s "
                             "(%s): leave out the memory, or remove the device",
                             running->name, one->source ? one->source : one->kind, one->name);
    return TRUE;
}

void guest_passthrough_warn_per_device(const GuestSpec *spec, gboolean only_data,
                                       const char *consequence, const Job *job)
{
    g_autoptr(GArray) items = list_passthrough_items(spec);
    ARRAY_EACH (Item, item, items)
        if (item->source && (!only_data || text_is_any(item->kind, "disk", "directory")))
            job_warn(job, "device %s is the node's %s: %s", item->name, item->source,
                     consequence);
}

/* ---- lists ---- */

static json_t *string_or_null(const char *text)
{
    return text ? wire_json_string_new(text) : NULL;
}

json_t *guest_passthrough_list(const GuestSpec *spec)
{
    g_autoptr(GArray) items = list_passthrough_items(spec);
    json_t *list = json_array();
    ARRAY_EACH (Item, item, items) {
        const char *kind = item->disk && item->disk->is_file ? "file" : item->kind;
        json_array_append_new(
            list, json_pack("{s:o,s:o,s:o*,s:o*,s:o*,s:b}", "device",
                            wire_json_string_new(item->name), "kind",
                            wire_json_string_new(kind), "source", string_or_null(item->source),
                            "mapping", string_or_null(item->mapping), "target",
                            string_or_null(item->target), "readonly", item->readonly));
    }
    return list;
}

json_t *guest_passthrough_list_host_devices(const GuestSettings *settings)
{
    g_autoptr(GPtrArray) running = read_vm_specs(settings, FALSE);
    json_t *list = host_devices_list("");
    JSON_EACH (entry, list) {
        const Mapping device = mapping_of(entry);
        const GuestSpec *user =
            find_guest_using_host_device(running, device.kind, device.source, "");
        if (user)
            wire_set_string_printf(entry, "used_by", "vm %s", user->name);

        JSON_MEMBERS (name, value, settings->mappings) {
            const Mapping mapping = mapping_of(value);
            g_auto(GStrv) sources = g_strsplit(WIRE_OR(mapping, source, ""), ";", -1);
            if (g_strv_contains((const char *const *)sources, device.source))
                wire_set_string(entry, "mapping", name);
        }
    }
    return list;
}

json_t *guest_passthrough_list_assigned(const GuestSettings *settings)
{
    g_autoptr(GPtrArray) specs = read_vm_specs(settings, TRUE);
    json_t *list = json_array();
    PTR_EACH (const GuestSpec, spec, specs) {
        for (const GuestDeviceSpec *one = spec->devices; one; one = one->next)
            SPLIT_EACH (source, one->source, ";")
                json_array_append_new(list, json_pack("{s:o,s:o}", "name",
                                                      wire_json_string_new(spec->name),
                                                      "source", wire_json_string_new(source)));
    }
    return list;
}
