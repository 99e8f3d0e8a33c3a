#include "backend/guest/kvm/refs.h"

#include "backend/base/directory.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/guest/index.h"
#include "backend/guest/kvm/backup/live.h"
#include "backend/guest/kvm/observe/files.h"
#include "backend/guest/refs_bridge.h"
#include "backend/storage/credentials.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"

#include <string.h>

enum { CHAIN_MAX = 64, DEPTH_MAX = 64 };

VolumeLocator kvm_resolve_disk_source(KvmConnection *connection, const GuestDiskSpec *disk)
{
    VolumeLocator address = volume_locator_copy(&disk->address);
    g_autoptr(virStoragePool) pool = connection && disk->pool && disk->source && !address.path
                                         ? virStoragePoolLookupByName(connection, disk->pool)
                                         : NULL;
    g_autoptr(virStorageVol) volume =
        pool ? virStorageVolLookupByName(pool, disk->source) : NULL;
    virStorageVolInfo info;
    if (volume) {
        address.path = virStorageVolGetPath(volume);
        address.kind =
            virStorageVolGetInfo(volume, &info) == 0 && info.type == VIR_STORAGE_VOL_FILE
                ? STORAGE_AT_FILE
                : STORAGE_AT_BLOCK;
    }

    /* A Ceph disk without <auth> uses the key of the storage that has its pool. */
    const char *config = wire_get_string(address.network, "config", NULL);
    g_autofree char *user = NULL;
    g_autofree char *storage =
        config && disk->source && !json_object_get(address.network, "user")
            ? storage_credential_find(config, disk->source, &user)
            : NULL;
    if (storage) {
        json_t *network = json_pack("{s:s*,s:s}", "user", user, "credential", storage);
        (void)json_object_update_missing_new(network, address.network);
        address.network = network;
    }
    return address;
}

/* Adds an image and its backing chain, as read from the image headers. */
static void add_backing_chain(GuestRefs *refs, const char *path, const char *format)
{
    g_autofree char *next = g_strdup(path), *kind = g_strdup(format);
    for (int depth = 0; next && depth < CHAIN_MAX; depth++) {
        guest_refs_mark_path_in_use(refs, next);
        if (*next != '/') {
            guest_refs_add_paths_from_text(refs, next); /* json:{...,"filename":"/a"} */
            return;
        }

        g_auto(FileBacking) below = guest_index_read_backing(refs, next, kind);
        if (below.data)
            guest_refs_add_paths_from_text(refs, below.data);
        text_replace_with_copy(&next, below.path);
        text_replace_with_copy(&kind, below.format);
    }
}

void kvm_mark_disk_paths_in_use(GuestRefs *refs, KvmConnection *connection,
                                const GuestDiskSpec *disk)
{
    g_auto(VolumeLocator) address = kvm_resolve_disk_source(connection, disk);
    if (disk->pool) /* only libvirt knows where a pool has its volumes now */
        guest_index_set_volatile(refs);

    if (address.path)
        add_backing_chain(refs, address.path, disk->format);
    else if (disk->source)
        guest_refs_mark_path_in_use(refs, disk->source);
    if (address.network && disk->source) { /* matches any queried path with this basename */
        g_autofree char *image = g_path_get_basename(disk->source);
        guest_refs_mark_path_in_use(refs, image);
    }
    for (const GuestDiskSpec *below = disk->backing; below; below = below->backing)
        if (below->source)
            guest_refs_mark_path_in_use(refs, below->source);
}

/* Adds each value that holds a path: firmware, NVRAM, kernels, media, shared directories and
 * QEMU arguments. */
static void mark_file_paths_in_xml_used(GuestRefs *refs, const xmlNode *node, int depth)
{
    for (; node && depth < DEPTH_MAX; node = node->next) {
        if (node->type == XML_TEXT_NODE && node->content)
            guest_refs_add_paths_from_text(refs, (const char *)node->content);
        /* Free text about a guest is not searched for paths. */
        if (node->type != XML_ELEMENT_NODE ||
            text_is_any((const char *)node->name, "description", "title"))
            continue;

        /* A Ceph image, including one in a snapshot's saved definition. */
        if (kvm_xml_attribute(node, "protocol") && kvm_xml_attribute(node, "name"))
            guest_refs_mark_path_in_use(refs, kvm_xml_attribute(node, "name"));
        if (kvm_xml_attribute(node, "bridge"))
            guest_refs_add_bridge(refs, kvm_xml_attribute(node, "bridge"));
        for (const xmlAttr *one = node->properties; one; one = one->next)
            if (one->children && one->children->content)
                guest_refs_add_paths_from_text(refs, (const char *)one->children->content);
        mark_file_paths_in_xml_used(refs, node->children, depth + 1);
    }
}

static void mark_vm_resources_in_use(GuestRefs *refs, KvmConnection *connection,
                                     const KvmXml *xml)
{
    g_autoptr(GuestSpec) spec = kvm_spec_read(xml);
    mark_file_paths_in_xml_used(refs, kvm_xml_root(xml), 0);

    /* The VM uses the whole tree of each writable shared directory. */
    XML_EACH (one, kvm_xml_root(xml), "devices/filesystem") {
        const char *path = kvm_xml_attribute_at(one, "source", "dir");
        if (path && path[strspn(path, "/")] && !kvm_xml_child(one, "readonly"))
            guest_refs_add_directory_tree(refs, path);
    }

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        kvm_mark_disk_paths_in_use(refs, connection, disk);
}

gboolean kvm_collect_paths_in_definition(const char *definition, GuestRefs *refs,
                                         GError **error)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse(definition, strlen(definition), error);
    if (xml)
        mark_vm_resources_in_use(refs, NULL, xml);
    return xml != NULL;
}

/* ---- unreachable disks ---- */

static gboolean has_pool_disk(const GuestSpec *spec)
{
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (disk->pool)
            return TRUE;
    return FALSE;
}

gboolean kvm_find_unreachable_disks(const GuestSettings *settings, const GuestRefs *here,
                                    const char *definition, GPtrArray *disks, GError **error)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse_settings(definition, error);
    if (!xml)
        return FALSE;

    /* A drain asks about hundreds of VMs, and reaching libvirt costs more than the rest. */
    g_autoptr(GuestSpec) spec = kvm_spec_read(xml);
    g_autoptr(KvmConnection) connection = NULL;
    if (has_pool_disk(spec) || !guest_index_has_reached_libvirt(here)) {
        connection = kvm_thread_connection(settings->libvirt_uri, error);
        if (!connection)
            return FALSE;
    }

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->own)
            continue;
        g_auto(VolumeLocator) address = kvm_resolve_disk_source(connection, disk);
        if (address.path && kvm_live_restore_lists_disk(xml, disk->name))
            g_ptr_array_add(disks, g_steal_pointer(&address.path)); /* its export is local */
        else if (!address.path && disk->pool)
            text_array_add_printf(disks, "%s/%s", disk->pool, disk->source);
        else if (address.path && !guest_refs_path_exists_and_is_unused(
                                     disk->shareable ? NULL : here, address.path))
            g_ptr_array_add(disks, g_steal_pointer(&address.path));
    }
    return TRUE;
}

/* ---- snapshots ---- */

/* After a failed call. A domain or snapshot that has just been removed references nothing. */
static gboolean fail_unless_snapshot_is_gone(GError **error)
{
    const int code = virGetLastErrorCode();
    return code == VIR_ERR_NO_DOMAIN || code == VIR_ERR_NO_DOMAIN_SNAPSHOT ||
           code == VIR_ERR_NO_SUPPORT || kvm_fail(error, "cannot read libvirt's snapshots");
}

/* Returns a new array with the KvmXml of each of libvirt's snapshots of a domain. */
static GPtrArray *read_snapshots(KvmDomain *domain, GError **error)
{
    g_autoptr(GPtrArray) documents = g_ptr_array_new_with_free_func((GDestroyNotify)xmlFreeDoc);
    g_autofree virDomainSnapshotPtr *snapshots = NULL;
    int count = virDomainListAllSnapshots(domain, &snapshots, 0);
    gboolean ok = count >= 0 || fail_unless_snapshot_is_gone(error);
    for (int i = 0; i < count; i++) {
        g_autoptr(virDomainSnapshot) snapshot = snapshots[i];
        g_autofree char *text = virDomainSnapshotGetXMLDesc(snapshot, 0);
        ok = ok && (text || fail_unless_snapshot_is_gone(error));
        KvmXml *xml = kvm_xml_parse_with_any_root(text);
        if (ok && text && !xml)
            ok = wire_fail(error, WIRE_ERROR_PARSE,
                           "cannot parse a snapshot's XML from libvirt");
        if (xml)
            g_ptr_array_add(documents, xml);
    }
    return ok ? g_steal_pointer(&documents) : NULL;
}

/* The writable disks of a snapshot's embedded definition were the top layers when it was taken,
 * and are backing layers now. */
GPtrArray *kvm_snapshot_overlay_paths(KvmDomain *domain)
{
    GPtrArray *layers = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) snapshots = read_snapshots(domain, NULL);
    PTR_EACH (const KvmXml, xml, snapshots)
        XML_EACH (disk, kvm_xml_root(xml), "domain/devices/disk") {
            const char *path = kvm_xml_attribute_at(disk, "source", "file");
            if (path && !kvm_xml_child(disk, "readonly"))
                g_ptr_array_add(layers, g_strdup(path));
        }
    return layers;
}

/* ---- all domains ---- */

static gboolean collect_domain_paths_in_use(GuestRefs *refs, KvmDomain *domain, unsigned flags,
                                            GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(KvmXml) xml = kvm_domain_xml(domain, flags, &failure);
    if (xml)
        mark_vm_resources_in_use(refs, virDomainGetConnect(domain), xml);
    /* A domain that has just been removed references nothing. */
    return xml || failure->code == WIRE_ERROR_NOT_FOUND || wire_pass(error, &failure);
}

typedef struct {
    KvmDomain *domain;
    gboolean is_active;
    GStrv directories; /* from kvm_find_directories(); may be NULL */
} DomainReading;

/* libvirt rewrites one of these files before it reports any change to a domain as done. */
static void depend_on_domain_files(GuestRefs *entry, const DomainReading *reading)
{
    const char *name = virDomainGetName(reading->domain);
    char **directories = reading->directories;
    g_autofree char *saved =
        g_strdup_printf("%s/%s.xml", directories[KVM_DIR_DEFINITIONS], name);
    g_autofree char *live = g_strdup_printf("%s/%s.xml", directories[KVM_DIR_LIVE], name);
    g_autofree char *snapshots = g_build_filename(directories[KVM_DIR_SNAPSHOTS], name, NULL);

    (void)guest_index_depend_on_content(entry, snapshots);
    const FileStamp *stamp = guest_index_depend_on_content(entry, saved);
    if (reading->is_active)
        stamp = guest_index_depend_on_content(entry, live);
    if (stamp->error) /* this libvirt keeps its files elsewhere */
        guest_index_set_volatile(entry);
}

/* An edit by hand takes effect when libvirt reloads, and no file changes then. */
static void add_definition_file(GuestRefs *entry, const DomainReading *reading)
{
    g_autofree char *text = io_read_text("%s/%s.xml", reading->directories[KVM_DIR_DEFINITIONS],
                                         virDomainGetName(reading->domain));
    g_autoptr(KvmXml) xml = text ? kvm_xml_parse(text, strlen(text), NULL) : NULL;
    if (xml)
        mark_vm_resources_in_use(entry, virDomainGetConnect(reading->domain), xml);
}

static void add_snapshot(GuestRefs *entry, const KvmXml *snapshot)
{
    mark_file_paths_in_xml_used(entry, kvm_xml_root(snapshot), 0);
    XML_EACH (disk, kvm_xml_root(snapshot), "domain/devices/disk")
        add_backing_chain(entry, kvm_xml_attribute_at(disk, "source", "file"),
                          kvm_xml_attribute_at(disk, "driver", "type"));
}

static gboolean read_domain(GuestRefs *entry, gpointer user, GError **error)
{
    const DomainReading *reading = user;
    if (reading->directories)
        depend_on_domain_files(entry, reading);
    else
        guest_index_set_volatile(entry);

    if (reading->is_active) {
        if (!collect_domain_paths_in_use(entry, reading->domain, 0, error))
            return FALSE;
        guest_index_trust_images(entry); /* a live definition has the whole chains */
    }

    g_autoptr(GPtrArray) snapshots = read_snapshots(reading->domain, error);
    if (!snapshots)
        return FALSE;
    PTR_EACH (const KvmXml, snapshot, snapshots)
        add_snapshot(entry, snapshot);

    if (reading->directories)
        add_definition_file(entry, reading);
    return collect_domain_paths_in_use(entry, reading->domain, VIR_DOMAIN_XML_INACTIVE, error);
}

static gboolean include_domain(GuestRefs *refs, KvmDomain *domain, GStrv directories,
                               GError **error)
{
    char native[VIR_UUID_STRING_BUFLEN] = "";
    (void)virDomainGetUUIDString(domain, native);
    if (!guest_refs_set_current_guest(refs, GUEST_KIND_VM, native, virDomainGetName(domain)))
        return TRUE;

    DomainReading reading = {.domain = domain,
                             .is_active = virDomainGetID(domain) != (unsigned)-1,
                             .directories = directories};
    g_autofree char *key = g_strconcat(native, reading.is_active ? " active" : "", NULL);
    return guest_index_include(refs, key, read_domain, &reading, error);
}

static gboolean dir_has_xml_or_is_unreadable(const char *directory)
{
    g_autoptr(GPtrArray) names = directory_list(directory, NULL);
    PTR_EACH (const char, name, names)
        if (g_str_has_suffix(name, ".xml"))
            return TRUE;
    return !names;
}

static gboolean libvirt_may_have_domains(const char *uri)
{
    return strcmp(uri, "qemu:///system") != 0 ||
           dir_has_xml_or_is_unreadable("/etc/libvirt/qemu") ||
           dir_has_xml_or_is_unreadable("/run/libvirt/qemu");
}

gboolean kvm_collect_paths_in_use(const GuestSettings *settings, GuestRefs *refs,
                                  GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(KvmConnection) connection =
        kvm_thread_connection(settings->libvirt_uri, &failure);
    if (!connection)
        return !libvirt_may_have_domains(settings->libvirt_uri) || wire_pass(error, &failure);
    g_autofree virDomainPtr *domains = NULL;
    int count = virConnectListAllDomains(connection, &domains, 0);
    if (count < 0)
        return kvm_fail(error, "the domains can't be listed");

    guest_index_set_libvirt_reached(refs);

    g_auto(GStrv) directories = kvm_find_directories(settings->libvirt_uri);
    gboolean ok = TRUE;
    for (int i = 0; i < count; i++) {
        if (ok)
            ok = include_domain(refs, domains[i], directories, error);
        (void)virDomainFree(domains[i]);
    }
    return ok;
}
