#include "backend/guest/kvm/snapshots.h"

#include "backend/guest/kvm/monitor.h"
#include "backend/guest/kvm/needs.h"
#include "backend/wire/message.h"

#include <libxml/parser.h>
#include <string.h>

#define URI "urn:gantry:snapshots:1"

/* ---- the record ---- */

static KvmXml *parse(const char *text)
{
    return xmlReadMemory(text, (int)strlen(text), NULL, NULL,
                         XML_PARSE_NONET | XML_PARSE_NOERROR | XML_PARSE_NOWARNING |
                             XML_PARSE_NOBLANKS);
}

KvmXml *kvm_snapshots_load(KvmDomain *domain, GError **error)
{
    char *text = virDomainGetMetadata(domain, VIR_DOMAIN_METADATA_ELEMENT, URI,
                                      VIR_DOMAIN_AFFECT_CONFIG);
    if (!text && virGetLastErrorCode() == VIR_ERR_NO_DOMAIN_METADATA)
        return parse("<snapshots/>");
    if (!text) {
        kvm_domain_error_set(error, domain, "the snapshots of ", "can't be read");
        return NULL;
    }
    KvmXml *record = strlen(text) <= KVM_XML_MAX ? parse(text) : NULL;
    free(text);
    if (!record)
        wire_error_set(
            error, WIRE_ERROR_PARSE,
            "the record of the snapshots of vm %s, which stands in its definition as "
            "metadata, can't be read",
            virDomainGetName(domain));
    return record;
}

gboolean kvm_snapshots_store(KvmDomain *domain, KvmXml *record, GError **error)
{
    gboolean any = kvm_edit_find(kvm_edit_root(record), "snapshot") != NULL;
    unsigned flags = VIR_DOMAIN_AFFECT_CONFIG;
    if (virDomainIsActive(domain) == 1)
        flags |= VIR_DOMAIN_AFFECT_LIVE;
    xmlBuffer *buffer = xmlBufferCreate();
    (void)xmlNodeDump(buffer, record, kvm_edit_root(record), 0, 0);
    int stored = virDomainSetMetadata(domain, VIR_DOMAIN_METADATA_ELEMENT,
                                      any ? (const char *)xmlBufferContent(buffer) : NULL,
                                      "gantry", URI, flags);
    xmlBufferFree(buffer);
    if (stored == 0)
        return TRUE;
    kvm_domain_error_set(error, domain, "the record of the snapshots of ", "can't be written");
    return FALSE;
}

xmlNode *kvm_snapshot_find(KvmXml *record, const char *name)
{
    xmlNode *one = kvm_edit_find(kvm_edit_root(record), "snapshot");
    while (one && g_strcmp0(kvm_xml_attribute(one, "name"), name) != 0)
        one = kvm_edit_next(one);
    return one;
}

static void copy_text(json_t *object, const char *key, const char *text)
{
    if (text && *text)
        json_object_set_new(object, key, wire_string(text));
}

void kvm_snapshots_describe(KvmDomain *domain, json_t *list)
{
    g_autoptr(KvmXml) record = kvm_snapshots_load(domain, NULL);
    const xmlNode *root = record ? kvm_xml_root(record) : NULL;
    const char *current = kvm_xml_attribute(root, "current");
    const xmlNode *one = kvm_xml_child(root, "snapshot");
    for (; one; one = kvm_xml_next(one)) {
        const char *name = kvm_xml_attribute(one, "name");
        const char *state = kvm_xml_attribute(one, "state");
        json_t *object = json_object();
        guint64 created;
        copy_text(object, "name", name);
        copy_text(object, "parent", kvm_xml_attribute(one, "parent"));
        copy_text(object, "description", kvm_xml_text(kvm_xml_child(one, "description")));
        copy_text(object, "state",
                  g_strcmp0(state, "made") != 0      ? state
                  : kvm_xml_attribute(one, "memory") ? "with memory"
                                                     : "disks");
        if (kvm_xml_number(kvm_xml_attribute(one, "created"), &created) &&
            created <= G_MAXINT64)
            json_object_set_new(object, "created", json_integer((json_int_t)created));
        json_object_set_new(object, "current", json_boolean(g_strcmp0(name, current) == 0));
        json_array_append_new(list, object);
    }
}

GPtrArray *kvm_snapshot_files(KvmDomain *domain)
{
    static const char *const keys[] = {"memory", "nvram"};
    GPtrArray *files = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(KvmXml) record = kvm_snapshots_load(domain, NULL);
    const xmlNode *one = record ? kvm_xml_child(kvm_xml_root(record), "snapshot") : NULL;
    for (; one; one = kvm_xml_next(one))
        for (size_t i = 0; i < G_N_ELEMENTS(keys); i++)
            if (kvm_xml_attribute(one, keys[i]))
                g_ptr_array_add(files, g_strdup(kvm_xml_attribute(one, keys[i])));
    return files;
}

/* ---- disks ---- */

static void disk_free(gpointer data)
{
    KvmSnapshotDisk *disk = data;
    g_free(disk->target);
    g_free(disk->path);
    g_free(disk->alias);
    g_free(disk);
}

static char *alias_of(const KvmXml *xml, const char *target)
{
    const xmlNode *devices = kvm_xml_child(kvm_xml_root(xml), "devices");
    const xmlNode *disk = kvm_xml_child(devices, "disk");
    while (disk &&
           g_strcmp0(kvm_xml_attribute(kvm_xml_child(disk, "target"), "dev"), target) != 0)
        disk = kvm_xml_next(disk);
    return g_strdup(kvm_xml_attribute(kvm_xml_child(disk, "alias"), "name"));
}

GPtrArray *kvm_snapshot_disks(KvmConnection *connection, const KvmXml *xml, const char *name,
                              GError **error)
{
    g_autoptr(GPtrArray) all = kvm_xml_disks(xml);
    g_autoptr(GPtrArray) disks = g_ptr_array_new_with_free_func(disk_free);
    for (guint i = 0; i < all->len; i++) {
        const KvmXmlDisk *disk = all->pdata[i];
        gboolean file = g_strcmp0(disk->type, "file") == 0;
        if (disk->readonly || (disk->device && strcmp(disk->device, "disk") != 0))
            continue;
        g_autofree char *path = kvm_disk_path(connection, disk, &file);
        if (!path || !file || g_strcmp0(disk->format, "qcow2") != 0)
            return wire_fail_null(
                error, WIRE_ERROR_STATE,
                "vm %s can have no snapshots: its disk %s is %s, and only qcow2 "
                "files have them; move it to a dir or nfs storage with 'gantry "
                "guest disk-move --format qcow2'",
                name, disk->target,
                !path || !file ? "no file"
                : disk->format ? disk->format
                               : "raw");
        KvmSnapshotDisk *one = g_new0(KvmSnapshotDisk, 1);
        *one = (KvmSnapshotDisk){g_strdup(disk->target), g_steal_pointer(&path),
                                 alias_of(xml, disk->target)};
        g_ptr_array_add(disks, one);
    }
    if (disks->len)
        return g_steal_pointer(&disks);
    return wire_fail_null(error, WIRE_ERROR_STATE,
                          "vm %s can have no snapshots: it has no disk that it writes to",
                          name);
}

gboolean kvm_snapshot_disks_live(KvmDomain *domain, const GPtrArray *disks,
                                 const char *snapshot, GError **error)
{
    g_autoptr(json_t) drives = kvm_monitor(domain, "query-block", NULL, -1, error);
    if (!drives)
        return FALSE;
    g_autofree char *name = g_strconcat(KVM_SNAPSHOT_PREFIX, snapshot, NULL);
    json_t *actions = json_array();
    for (guint i = 0; i < disks->len; i++) {
        const KvmSnapshotDisk *disk = disks->pdata[i];
        const json_t *drive = kvm_monitor_drive(drives, disk->alias);
        /* Another one after each start. */
        const char *node =
            wire_get_string(json_object_get(drive, "inserted"), "node-name", NULL);
        if (!node) {
            wire_error_set(error, WIRE_ERROR_UNAVAILABLE, "QEMU does not know the disk %s",
                           disk->target);
            json_decref(actions);
            return FALSE;
        }
        json_array_append_new(actions, json_pack("{s:s,s:{s:s,s:o}}", "type",
                                                 "blockdev-snapshot-internal-sync", "data",
                                                 "device", node, "name", wire_string(name)));
    }
    return kvm_monitor_do(domain, "transaction", json_pack("{s:o}", "actions", actions), error);
}
