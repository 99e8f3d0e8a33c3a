#include "backend/storage/storage.h"

#include "backend/base/error.h"
#include "backend/base/text.h"

#include <libvirt/libvirt.h>
#include <libvirt/virterror.h>
#include <libxml/parser.h>
#include <libxml/tree.h>
#include <stdlib.h>
#include <string.h>

enum { XML_MAX = 1 << 20, POOLS_MAX = 1000 };

G_DEFINE_AUTOPTR_CLEANUP_FUNC(virConnect, virConnectClose)
G_DEFINE_AUTOPTR_CLEANUP_FUNC(virStoragePool, virStoragePoolFree)

static const char *const state_names[] = {
    [STORAGE_AVAILABLE] = "available",
    [STORAGE_INACTIVE] = "inactive",
    [STORAGE_FAILED] = "failed",
};

const char *storage_state_name(StorageState state)
{
    return state_names[state];
}

void storage_free(Storage *storage)
{
    if (!storage)
        return;
    g_free(storage->name);
    g_free(storage->type);
    g_free(storage->path);
    g_free(storage->filesystem);
    g_free(storage->reason);
    g_free(storage);
}

/* libvirt prints each error to stderr unless told otherwise. */
static void ignore_libvirt_error(void *user, virErrorPtr error)
{
}

static virConnectPtr connect_libvirt(const char *uri, GError **error)
{
    virSetErrorFunc(NULL, ignore_libvirt_error);
    virConnectPtr connection = virConnectOpenReadOnly(uri);
    if (!connection)
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE, "libvirt at %s can't be reached: %s", uri,
                       virGetLastErrorMessage());
    return connection;
}

static const xmlNode *find_xml_child_element(const xmlNode *node, const char *name)
{
    for (const xmlNode *at = node ? node->children : NULL; at; at = at->next)
        if (at->type == XML_ELEMENT_NODE && strcmp((const char *)at->name, name) == 0)
            return at;
    return NULL;
}

/* Frees a libxml2 string and returns a copy, or NULL if it is empty. */
static char *dup_and_free_xml_text(xmlChar *text)
{
    char *copy = text && *text ? g_strdup((const char *)text) : NULL;
    xmlFree(text);
    return copy;
}

static char *xml_node_text(const xmlNode *node)
{
    return node ? dup_and_free_xml_text(xmlNodeGetContent(node)) : NULL;
}

/* Reads <pool type='dir'><target><path>/x</path></target></pool>; the path of a pool without a
 * target (rbd, gluster) comes from <source><name>. */
gboolean storage_pool_parse(const char *xml, Storage *storage)
{
    size_t length = strnlen(xml, XML_MAX + 1);
    if (length > XML_MAX)
        return FALSE;

    xmlDoc *document = xmlReadMemory(xml, (int)length, NULL, NULL,
                                     XML_PARSE_NONET | XML_PARSE_NOERROR | XML_PARSE_NOWARNING);
    const xmlNode *pool = document ? xmlDocGetRootElement(document) : NULL;
    char *type = pool && strcmp((const char *)pool->name, "pool") == 0
                     ? dup_and_free_xml_text(xmlGetProp(pool, (const xmlChar *)"type"))
                     : NULL;

    if (type) {
        char *path = xml_node_text(
            find_xml_child_element(find_xml_child_element(pool, "target"), "path"));
        if (!path)
            path = xml_node_text(
                find_xml_child_element(find_xml_child_element(pool, "source"), "name"));
        text_replace_owned(&storage->type, type);
        text_replace_owned(&storage->path, path);
    }

    xmlFreeDoc(document);
    return type != NULL;
}

static void set_state_from_pool_info(Storage *storage, const virStoragePoolInfo *info)
{
    switch (info->state) {
    case VIR_STORAGE_POOL_DEGRADED:
        storage->reason = g_strdup("libvirt reports the pool as degraded");
        G_GNUC_FALLTHROUGH;
    case VIR_STORAGE_POOL_RUNNING:
        storage->state = STORAGE_AVAILABLE;
        storage->total = info->capacity;
        storage->used = info->allocation;
        break;
    case VIR_STORAGE_POOL_INACCESSIBLE:
        storage->state = STORAGE_FAILED;
        storage->reason = g_strdup("libvirt can't reach the pool's source");
        break;
    default:
        storage->state = STORAGE_INACTIVE;
        storage->reason =
            g_strdup_printf("the pool is not started; 'virsh pool-start %s'", storage->name);
    }
}

static Storage *read_libvirt_pool(virStoragePoolPtr pool)
{
    virStoragePoolInfo info;
    const char *name = virStoragePoolGetName(pool);
    if (!name || virStoragePoolGetInfo(pool, &info) < 0)
        return NULL; /* the pool was removed meanwhile */

    Storage *storage = g_new(Storage, 1);
    *storage = (Storage){.name = g_strdup(name)};
    g_autofree char *xml = virStoragePoolGetXMLDesc(pool, 0);
    if (!xml || !storage_pool_parse(xml, storage))
        storage->type = g_strdup("pool");
    set_state_from_pool_info(storage, &info);
    return storage;
}

GPtrArray *storage_pools_read(const char *uri, const char *const *known, GError **error)
{
    g_autoptr(virConnect) connection = connect_libvirt(uri, error);
    if (!connection)
        return NULL;

    virStoragePoolPtr *pools = NULL;
    int count = virConnectListAllStoragePools(connection, &pools, 0);
    if (count < 0)
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE, "libvirt can't list its pools: %s",
                              virGetLastErrorMessage());

    GPtrArray *list = g_ptr_array_new_with_free_func((GDestroyNotify)storage_free);
    for (int i = 0; i < count; i++) {
        Storage *storage = i < POOLS_MAX ? read_libvirt_pool(pools[i]) : NULL;
        if (storage && !(known && storage->path && g_strv_contains(known, storage->path)))
            g_ptr_array_add(list, storage);
        else
            storage_free(storage);
        (void)virStoragePoolFree(pools[i]);
    }

    free(pools);
    return list;
}

static void fill_volume_listing(virStorageVolPtr *volumes, int count, StorageListing *listing)
{
    *listing = storage_listing_new();
    listing->more = count > STORAGE_VOLUMES_MAX;

    for (int i = 0; i < count; i++) {
        virStorageVolInfo info;
        const char *name = virStorageVolGetName(volumes[i]);
        if (i < STORAGE_VOLUMES_MAX && name && virStorageVolGetInfo(volumes[i], &info) == 0)
            storage_listing_add(listing, (StorageVolume){.name = g_strdup(name),
                                                         .size = info.capacity,
                                                         .allocation = info.allocation});
        (void)virStorageVolFree(volumes[i]);
    }

    g_ptr_array_sort(listing->volumes, storage_volume_compare);
}

gboolean storage_pool_volumes_read(const char *uri, const char *name, StorageListing *listing,
                                   GError **error)
{
    g_autoptr(virConnect) connection = connect_libvirt(uri, error);
    if (!connection)
        return FALSE;

    g_autoptr(virStoragePool) pool = virStoragePoolLookupByName(connection, name);
    virStorageVolPtr *volumes = NULL;
    int count = pool ? virStoragePoolListAllVolumes(pool, &volumes, 0) : -1;
    if (count < 0) {
        WireErrorCode code = virGetLastErrorCode() == VIR_ERR_NO_STORAGE_POOL
                                 ? WIRE_ERROR_NOT_FOUND
                                 : WIRE_ERROR_UNAVAILABLE;
        return wire_fail(error, code, "can't list the libvirt pool %s: %s", name,
                         virGetLastErrorMessage());
    }

    fill_volume_listing(volumes, count, listing);
    free(volumes);
    return TRUE;
}
