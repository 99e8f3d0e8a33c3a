/* Taking out of QEMU all that frozen.c has put in. Everything is looked up in QEMU first, so
 * that it can be done at any point and again. */
#include "backend/guest/kvm/frozen_private.h"
#include "backend/guest/kvm/monitor.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <glib/gstdio.h>
#include <string.h>

enum { TRIES = 100, PAUSE_US = 50000, CONNECTIONS = 3 };

char *kvm_frozen_node(const char *kind, const char *target)
{
    return g_strdup_printf(KVM_NODE_PREFIX "%s-%s", kind, target);
}

/* The node below a drive now; to be freed. */
static char *drive_node(KvmDomain *domain, const char *device)
{
    size_t index;
    const json_t *drive;
    g_autoptr(json_t) drives = kvm_monitor(domain, "query-block", NULL, -1, NULL);
    json_array_foreach(drives, index, drive)
    {
        if (g_strcmp0(wire_get_string(drive, "qdev", NULL), device) == 0)
            return g_strdup(
                wire_get_string(json_object_get(drive, "inserted"), "node-name", NULL));
    }
    return NULL;
}

gboolean kvm_frozen_set_drive(KvmDomain *domain, const char *device, const char *node,
                              GError **error)
{
    g_autofree char *present = drive_node(domain, device);
    if (!present || g_str_equal(present, node)) {
        wire_error_set(error, WIRE_ERROR_CONFLICT, "the disk was changed by somebody else");
        return FALSE;
    }
    return kvm_monitor_do(
        domain, "qom-set",
        json_pack("{s:s,s:s,s:s}", "path", device, "property", "drive", "value", node), error);
}

/* Whether QEMU has a node of that name. */
static gboolean has_node(KvmDomain *domain, const char *name)
{
    size_t index;
    const json_t *node;
    g_autoptr(json_t) nodes =
        kvm_monitor(domain, "query-named-block-nodes", json_pack("{s:b}", "flat", 1), -1, NULL);
    json_array_foreach(nodes, index, node)
    {
        if (g_strcmp0(wire_get_string(node, "node-name", NULL), name) == 0)
            return TRUE;
    }
    return FALSE;
}

/* A reader's connection may hold it for a moment longer. */
static void remove_node(KvmDomain *domain, const char *kind, const char *target, const Job *job)
{
    g_autofree char *name = kvm_frozen_node(kind, target);
    g_autoptr(GError) error = NULL;
    for (int i = 0; i < TRIES && has_node(domain, name); i++) {
        g_clear_error(&error);
        if (kvm_monitor_do(domain, "blockdev-del", json_pack("{s:s}", "node-name", name),
                           &error))
            return;
        g_usleep(PAUSE_US);
    }
    if (error)
        job_log(job, "%s", error->message);
}

static void stop_server(KvmDomain *domain)
{
    size_t index;
    const json_t *export;
    gboolean ours = FALSE;
    g_autoptr(json_t) exports = kvm_monitor(domain, "query-block-exports", NULL, -1, NULL);
    json_array_foreach(exports, index, export)
    {
        ours |= g_str_has_prefix(wire_get_string(export, "id", ""), KVM_NODE_PREFIX);
    }
    /* libvirt has a server of its own for a moment when disks are migrated. */
    if (ours || json_array_size(exports) == 0)
        (void)kvm_monitor_do(domain, "nbd-server-stop", NULL, NULL);
}

static void remove_descriptors(KvmDomain *domain)
{
    size_t i, k;
    const json_t *set, *file;
    g_autoptr(json_t) sets = kvm_monitor(domain, "query-fdsets", NULL, -1, NULL);
    json_array_foreach(sets, i, set)
    {
        json_array_foreach(json_object_get(set, "fds"), k, file)
        {
            if (g_str_has_prefix(wire_get_string(file, "opaque", ""), KVM_NODE_PREFIX))
                (void)kvm_monitor_do(
                    domain, "remove-fd",
                    json_pack("{s:I}", "fdset-id",
                              (json_int_t)wire_get_integer(set, "fdset-id", 0)),
                    NULL);
        }
    }
}

static json_t *bitmap_words(const char *node, const char *name)
{
    return json_pack("{s:s,s:s}", "node", node, "name", name);
}

/* The old list gets what the new one has, and goes on alone. */
static void join_lists(KvmDomain *domain, const char *node, const char *before,
                       const char *bitmap)
{
    json_t *merge =
        json_pack("{s:s,s:s,s:[s]}", "node", node, "target", before, "bitmaps", bitmap);
    json_t *actions = json_pack(
        "[{s:s,s:o},{s:s,s:o},{s:s,s:o}]", "type", "block-dirty-bitmap-enable", "data",
        bitmap_words(node, before), "type", "block-dirty-bitmap-merge", "data", merge, "type",
        "block-dirty-bitmap-remove", "data", bitmap_words(node, bitmap));
    if (!kvm_monitor_do(domain, "transaction", json_pack("{s:o}", "actions", actions), NULL))
        (void)kvm_monitor_do(domain, "block-dirty-bitmap-remove", bitmap_words(node, bitmap),
                             NULL);
}

static void end_disk(KvmDomain *domain, const json_t *disk, const char *before,
                     const char *bitmap, gboolean good, const Job *job)
{
    const char *target = wire_get_string(disk, "target", "");
    const char *device = wire_get_string(disk, "device", "");
    const char *node = wire_get_string(disk, "node", "");
    g_autofree char *filter = kvm_frozen_node("cbw", target);
    g_autofree char *present = drive_node(domain, device);
    g_autoptr(GError) error = NULL;
    remove_node(domain, "snap", target, job);
    if (g_strcmp0(present, filter) == 0 && !kvm_frozen_set_drive(domain, device, node, &error))
        job_log(job, "%s: %s", target, error->message);
    remove_node(domain, "cbw", target, job);
    remove_node(domain, "scratch", target, job);
    gboolean changes = wire_get_boolean(disk, "changes", FALSE);
    if (good && *before)
        (void)kvm_monitor_do(domain, "block-dirty-bitmap-remove", bitmap_words(node, before),
                             NULL);
    else if (!good && changes)
        join_lists(domain, node, before, bitmap);
    else if (!good)
        (void)kvm_monitor_do(domain, "block-dirty-bitmap-remove", bitmap_words(node, bitmap),
                             NULL);
}

static void resume(KvmDomain *domain)
{
    int state = 0, reason = 0;
    if (virDomainGetState(domain, &state, &reason, 0) == 0 && state == VIR_DOMAIN_PAUSED &&
        reason == VIR_DOMAIN_PAUSED_USER)
        (void)virDomainResume(domain);
    (void)virDomainFSThaw(domain, NULL, 0, 0);
}

static void end_from(KvmDomain *domain, const json_t *frozen, gboolean good, const Job *job)
{
    size_t index;
    const json_t *disk;
    const char *place = wire_get_string(frozen, "place", "");
    if (virDomainIsActive(domain) == 1) {
        stop_server(domain);
        json_array_foreach(json_object_get(frozen, "disks"), index, disk)
        {
            end_disk(domain, disk, wire_get_string(frozen, "before", ""),
                     wire_get_string(frozen, "bitmap", ""), good, job);
        }
        remove_descriptors(domain);
        if (wire_get_boolean(frozen, "paused", FALSE))
            resume(domain);
    }
    if (g_str_has_prefix(place, "/run/gantry-backup-")) {
        g_autofree char *socket = g_build_filename(place, "nbd", NULL);
        (void)g_unlink(socket);
        (void)g_rmdir(place);
    }
}

/* The same VM over a connection that works: when libvirtd was started anew while the disks were
 * read, the old one is of no use. */
static KvmDomain *reach(KvmDomain *domain, KvmConnection **connection, GError **error)
{
    char native[VIR_UUID_STRING_BUFLEN];
    if (virDomainIsActive(domain) >= 0)
        return virDomainRef(domain) == 0 ? domain : NULL;
    char *uri = virConnectGetURI(virDomainGetConnect(domain));
    *connection = kvm_connect_patiently(uri, error);
    free(uri);
    (void)virDomainGetUUIDString(domain, native);
    return *connection ? kvm_domain_find(*connection, native, error) : NULL;
}

gboolean kvm_frozen_end(KvmFrozen *frozen, gboolean good, GError **error)
{
    g_autoptr(json_t) all = kvm_frozen_describe(frozen);
    g_autoptr(GError) failure = NULL;
    /* When libvirtd ends in the middle, the next one does the rest. */
    for (int i = 0; i < CONNECTIONS; i++) {
        g_autoptr(KvmConnection) connection = NULL;
        g_autoptr(KvmDomain) domain = reach(frozen->domain, &connection, &failure);
        if (domain)
            end_from(domain, all, good, frozen->backup->job);
        if (!domain || virDomainIsActive(domain) >= 0)
            break;
    }
    for (guint i = 0; frozen->disks && i < frozen->disks->len; i++)
        kvm_frozen_drop_scratch(frozen->disks->pdata[i]);
    if (!failure || wire_error_code(failure) == WIRE_ERROR_NOT_FOUND)
        return TRUE;
    g_propagate_error(error, g_steal_pointer(&failure));
    return FALSE;
}

void kvm_frozen_recover(KvmDomain *domain, const json_t *note, const Job *job)
{
    const json_t *frozen = json_object_get(note, "frozen");
    if (frozen)
        end_from(domain, frozen, FALSE, job);
}
