#include "backend/guest/kvm/snapshot/snapshots.h"

#include "backend/guest/backup/snapshots.h"
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/refs.h"
#include "backend/guest/kvm/snapshot/damage.h"
#include "backend/guest/kvm/spec/discard.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"

#include <string.h>

#define URI "urn:gantry:snapshots:1"

/* ---- the snapshot record ---- */

/* libvirt takes all elements out of our namespace, but removes only one declaration of it. It
 * would refuse to store a record that still has another. */
static void drop_spare_declarations(xmlNode *root)
{
    xmlNs **link = &root->nsDef;
    while (*link) {
        xmlNs *space = *link;
        if (space == root->ns || !xmlStrEqual(space->href, BAD_CAST URI)) {
            link = &space->next;
            continue;
        }

        *link = space->next;
        xmlFreeNs(space);
    }
}

KvmXml *kvm_snapshots_load(KvmDomain *domain, GError **error)
{
    g_autofree char *text = virDomainGetMetadata(domain, VIR_DOMAIN_METADATA_ELEMENT, URI,
                                                 VIR_DOMAIN_AFFECT_CONFIG);
    if (!text && virGetLastErrorCode() == VIR_ERR_NO_DOMAIN_METADATA)
        return kvm_xml_parse_with_any_root("<snapshots/>");
    if (!text)
        return kvm_domain_fail_null(error, domain, "the snapshots of ", "can't be read");

    KvmXml *record = kvm_xml_parse_with_any_root(text);
    if (!record)
        return wire_fail_null(error, WIRE_ERROR_PARSE,
                              "cannot parse the snapshot metadata in the definition of vm %s",
                              virDomainGetName(domain));

    drop_spare_declarations(kvm_xml_root(record));
    kvm_damage_mark_record(domain, kvm_xml_root(record));
    return record;
}

gboolean kvm_snapshots_write_metadata(KvmDomain *domain, KvmXml *record, GError **error)
{
    gboolean any = kvm_edit_find_element(kvm_xml_root(record), "snapshot") != NULL;
    unsigned flags = VIR_DOMAIN_AFFECT_CONFIG;
    if (virDomainIsActive(domain) == 1)
        flags |= VIR_DOMAIN_AFFECT_LIVE;
    g_autofree char *text = any ? kvm_edit_print_element(kvm_xml_root(record)) : NULL;
    return virDomainSetMetadata(domain, VIR_DOMAIN_METADATA_ELEMENT, text, "gantry", URI,
                                flags) == 0 ||
           kvm_domain_fail(error, domain, "the record of the snapshots of ",
                           "can't be written");
}

xmlNode *kvm_snapshot_find(KvmXml *record, const char *name)
{
    return kvm_edit_find_element_by_attr(kvm_xml_root(record), "snapshot", "", "name", name);
}

void kvm_snapshots_describe(KvmDomain *domain, json_t *list)
{
    g_autoptr(KvmXml) record = kvm_snapshots_load(domain, NULL);
    const xmlNode *root = kvm_xml_root(record);
    const char *current = kvm_xml_attribute(root, "current");
    XML_EACH (one, root, "snapshot") {
        const char *name = kvm_xml_attribute(one, "name");
        const char *state = kvm_xml_attribute(one, "state");
        json_t *object = json_object();
        guint64 created;

        wire_set_nonempty_string(object, "name", name);
        wire_set_nonempty_string(object, "parent", kvm_xml_attribute(one, "parent"));
        wire_set_nonempty_string(object, "description", kvm_xml_text_at(one, "description"));
        wire_set_nonempty_string(object, "state",
                                 g_strcmp0(state, "made") != 0      ? state
                                 : kvm_xml_attribute(one, "memory") ? "with memory"
                                                                    : "disks");
        if (kvm_xml_parse_number(kvm_xml_attribute(one, "created"), &created) &&
            created <= G_MAXINT64)
            wire_set_integer(object, "created", created);
        wire_set_boolean(object, "current", g_strcmp0(name, current) == 0);
        if (kvm_xml_attribute(one, KVM_SNAPSHOT_DAMAGED))
            wire_set_boolean(object, "possibly_damaged", TRUE);

        guest_snapshot_decode_marks(object);
        json_array_append_new(list, object);
    }
}

void kvm_snapshot_add_state_files(const xmlNode *entry, GPtrArray *paths)
{
    static const char *const keys[] = {KVM_SNAPSHOT_FILES};
    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++)
        if (kvm_xml_attribute(entry, keys[i]))
            g_ptr_array_add(paths, g_strdup(kvm_xml_attribute(entry, keys[i])));
}

GPtrArray *kvm_snapshots_list_state_files(KvmDomain *domain)
{
    GPtrArray *files = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(KvmXml) record = kvm_snapshots_load(domain, NULL);
    XML_EACH (one, kvm_xml_root(record), "snapshot")
        kvm_snapshot_add_state_files(one, files);
    return files;
}

char *kvm_find_pending_rollback(KvmDomain *domain)
{
    /* Each start asks, and the record costs several times as much as the definition's text. */
    g_autofree char *text = kvm_domain_xml_text(domain, VIR_DOMAIN_XML_INACTIVE, NULL);
    if (text && !strstr(text, "rolling-back"))
        return NULL;

    g_autoptr(KvmXml) record = kvm_snapshots_load(domain, NULL);
    return g_strdup(
        kvm_xml_attribute_at(kvm_xml_root(record), "snapshot[@state=rolling-back]", "name"));
}

gboolean kvm_check_no_pending_rollback(KvmDomain *domain, const char *verb, GError **error)
{
    g_autofree char *snapshot = kvm_find_pending_rollback(domain);
    return !snapshot ||
           wire_fail(error, WIRE_ERROR_STATE,
                     "cannot %s vm %s: its rollback to '%s' is not finished, so its "
                     "disks may be half old and half new. Roll it back again, or delete "
                     "that snapshot to accept the disks as they are",
                     verb, virDomainGetName(domain), snapshot);
}

/* ---- the snapshot's definition ---- */

KvmXml *kvm_snapshot_dup_domain_xml(xmlNode *entry)
{
    KvmXml *xml = xmlNewDoc((const xmlChar *)"1.0");
    (void)xmlDocSetRootElement(xml,
                               xmlDocCopyNode(kvm_edit_find_element(entry, "domain"), xml, 1));
    return xml;
}

void kvm_snapshots_strip_metadata(xmlNode *domain)
{
    xmlNode *metadata = kvm_edit_find_element(domain, "metadata");
    if (!metadata)
        return;
    kvm_edit_remove_children(metadata, "snapshots", NULL, NULL);
    if (!xmlFirstElementChild(metadata))
        kvm_edit_remove_children(domain, "metadata", NULL, NULL);
}

/* Copies the current VNC and SPICE passwords into a definition that has none of its own. A
 * snapshot's saved definition omits them, since every viewer of the VM can read it. */
static void copy_graphics_passwords(xmlNode *domain, const KvmXml *now)
{
    static const char *const keys[] = {"passwd", "passwdValidTo"};
    XML_EACH (old, domain, "devices/graphics") {
        const xmlNode *new = kvm_edit_find_element_by_attr(
            kvm_xml_root(now), "devices/graphics", "", "type", kvm_xml_attribute(old, "type"));
        for (size_t i = 0; i < G_N_ELEMENTS(keys); i++)
            if (kvm_xml_attribute(new, keys[i]) && !kvm_xml_attribute(old, keys[i]))
                kvm_edit_set_attr(old, keys[i], kvm_xml_attribute(new, keys[i]));
    }
}

void kvm_definition_keep_protected_xml(KvmXml *xml, const KvmXml *now)
{
    static const char *const records[] = {"metadata/snapshots", "metadata/unused"};
    xmlNode *domain = kvm_xml_root(xml);
    copy_graphics_passwords(domain, now);
    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, "metadata/unused"));
    kvm_snapshots_strip_metadata(domain);

    /* The snapshots have not seen the discards of this definition, and get no mark for it. */
    (void)kvm_discard_fit(domain);

    for (size_t i = 0; i < G_N_ELEMENTS(records); i++) {
        xmlNode *record = kvm_edit_find_element(kvm_xml_root(now), records[i]);
        if (!record)
            continue;

        /* The copy declares its own namespace: libvirt drops declarations on <domain>. */
        (void)xmlAddChild(kvm_edit_ensure_element(domain, "metadata"),
                          xmlDocCopyNode(record, xml, 1));
    }
}

static gboolean disk_has_path_or_image(KvmConnection *connection, const GuestDiskSpec *disk,
                                       const char *where)
{
    g_auto(VolumeLocator) address = kvm_resolve_disk_source(connection, disk);
    return where && g_strcmp0(volume_locator_path_or_rbd_image(&address), where) == 0;
}

gboolean kvm_snapshots_replace_volume(KvmConnection *connection, KvmXml *xml, const char *where,
                                      const VolumeLocator *to)
{
    gboolean found = FALSE;
    XML_EACH (entry, kvm_xml_root(xml), "metadata/snapshots/snapshot") {
        g_autoptr(KvmXml) then = kvm_snapshot_dup_domain_xml(entry);
        g_autoptr(GuestSpec) spec = kvm_spec_read(then);
        const GuestDiskSpec *disk = spec->disks;
        while (disk && !disk_has_path_or_image(connection, disk, where))
            disk = disk->next;
        found |= disk && disk->own && !disk->seed;
        if (!disk || !to)
            continue;

        kvm_disk_replace_source(kvm_disk_find(then, disk->name), to);
        xmlNode *old = kvm_edit_find_element(entry, "domain");
        (void)xmlReplaceNode(old, xmlDocCopyNode(kvm_xml_root(then), xml, 1));
        xmlFreeNode(old);
    }
    return found;
}

/* ---- disks ---- */

static void snapshot_disk_free(gpointer data)
{
    KvmSnapshotDisk *disk = data;
    g_free(disk->target);
    volume_handle_clear(&disk->volume);
    g_free(disk->alias);
    g_free(disk);
}

/* Matches by volume, since the running VM may have it under another disk name. */
static char *find_disk_alias_in_running_vm(KvmXml *live, const GuestDiskSpec *disk)
{
    g_autoptr(GuestSpec) spec = live ? kvm_spec_read(live) : NULL;
    for (const GuestDiskSpec *one = spec ? spec->disks : NULL; one; one = one->next)
        if (g_strcmp0(one->source, disk->source) == 0 && g_strcmp0(one->pool, disk->pool) == 0)
            return g_strdup(kvm_disk_alias(live, one->name));
    return NULL;
}

GPtrArray *kvm_snapshot_list_disks(const KvmAction *action, const KvmXml *xml, KvmXml *live,
                                   GError **error)
{
    g_autoptr(GuestSpec) spec = kvm_spec_read(xml);
    g_autoptr(GPtrArray) disks = g_ptr_array_new_with_free_func(snapshot_disk_free);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->own || disk->seed)
            continue;

        g_auto(VolumeLocator) address = kvm_resolve_disk_source(action->connection, disk);
        if (!volume_locator_path_or_rbd_image(&address))
            return wire_fail_null(
                error, WIRE_ERROR_STATE,
                "the disk %s of vm %s was not found on this node: is its pool active?",
                disk->name, action->name);

        KvmSnapshotDisk *one = g_new0(KvmSnapshotDisk, 1);
        *one = (KvmSnapshotDisk){.target = g_strdup(disk->name),
                                 .alias = find_disk_alias_in_running_vm(live, disk)};
        g_ptr_array_add(disks, one);
        if (!volume_handle_find_and_mount(action->settings->storages, &address, &one->volume,
                                          error))
            return NULL;
    }
    return g_steal_pointer(&disks);
}
