#include "agent/replication/context.h"

#include "agent/guest/inventory/settings.h"
#include "agent/peer/session.h"
#include "agent/task/config.h"
#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

ReplicaContext replica_context_init(int number, const json_t *settings, const json_t *document,
                                    const Job *job)
{
    const TaskConfig config = task_config(settings);
    return (ReplicaContext){.number = number,
                            .own = config.node,
                            .port = (guint)WIRE_OR(config, cluster_port, PEER_PORT),
                            .link = (guint)config.move_link,
                            .network = config.move_addresses,
                            .leaving = wire_get_integer(settings, "leaving", 0),
                            .person = "replication",
                            .document = document,
                            .record = replica_record_read(number),
                            .job = job,
                            .settings = guest_task_settings_read(settings)};
}

void replica_context_clear(ReplicaContext *site)
{
    json_decref(g_steal_pointer(&site->record));
}

/* ---- this node's replication record ---- */

json_t *replica_record_read(int number)
{
    g_autofree char *path = replica_state_file_path(REPLICA_DIRECTORY, number, "json");
    json_t *record = json_load_file(path, 0, NULL);

    const ReplicaRecord fields = replica_record(record);
    const char *renamed = fields.renamed;
    const char *native = replica_sync_point(fields.moment).native;
    if (renamed && native && access(native, F_OK) != 0 && access(renamed, F_OK) == 0)
        wire_set_nonempty_string(json_object_get(record, "moment"), "native", renamed);
    return record ? record : json_object();
}

ReplicaSyncPoint replica_recorded_sync_point(const ReplicaContext *site)
{
    return replica_sync_point(replica_record(site->record).moment);
}

/* Sets errno on failure. */
static gboolean replace_state_file(const char *name, const char *text)
{
    const gboolean fresh = access(REPLICA_DIRECTORY, F_OK) != 0;
    if (g_mkdir_with_parents(REPLICA_DIRECTORY, 0700) != 0)
        return FALSE;
    g_auto(Descriptor) directory = open(REPLICA_DIRECTORY, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return FALSE;
    if (fresh && !io_sync_path(REPLICA_DIRECTORY "/.."))
        return FALSE;

    return io_replace_file(directory, name, text, strlen(text), 0600, TRUE);
}

static gboolean write_guest_json(int number, const char *ending, const json_t *content,
                                 GError **error)
{
    g_autofree char *name = g_strdup_printf("%d.%s", number, ending);
    g_autofree char *text = json_dumps(content, JSON_COMPACT);
    if (!text || !replace_state_file(name, text))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE,
                               REPLICA_DIRECTORY "/%s can't be written", name);
    return TRUE;
}

static gboolean write_replica_claim_file(int number, const ReplicaRecord *record,
                                         GError **error)
{
    const ReplicaSyncPoint moment = replica_sync_point(record->moment);
    g_autoptr(json_t) paths = json_array();
    WIRE_EACH (replicated_disk, disk, record->source ? NULL : record->volumes)
        wire_array_add(paths, disk.where);
    g_autoptr(json_t) claim = replica_claim_json(
        &(ReplicaClaim){number, moment.kind, moment.native, moment.name, record->source,
                        wire_strings_from_json(paths), moment.shared, record->renamed});

    g_autofree char *path = replica_state_file_path(REPLICA_DIRECTORY, number, "claim");
    g_autoptr(json_t) before = json_load_file(path, 0, NULL);
    return json_equal(before, claim) || write_guest_json(number, "claim", claim, error);
}

gboolean replica_record_write_local(ReplicaContext *site, const ReplicaRecord *record,
                                    GError **error)
{
    g_autoptr(json_t) next = replica_record_json(record);
    if (!json_equal(next, site->record) &&
        (!write_replica_claim_file(site->number, record, error) ||
         !write_guest_json(site->number, "json", next, error)))
        return FALSE;
    wire_json_unref_and_set(&site->record, g_steal_pointer(&next));
    return TRUE;
}

void replica_record_delete(ReplicaContext *site)
{
    g_autofree char *record = replica_state_file_path(REPLICA_DIRECTORY, site->number, "json");
    g_autofree char *claim = replica_state_file_path(REPLICA_DIRECTORY, site->number, "claim");
    (void)unlink(record);
    (void)unlink(claim);
    guest_replica_mark_outdated(site->number);
    (void)json_object_clear(site->record);
}

void replica_set_guest_start_allowed(int number, gboolean open)
{
    g_autofree char *path = replica_state_file_path(REPLICA_RUN, number, "open");
    if (!open)
        (void)unlink(path);
    else if (access(path, F_OK) != 0 && g_mkdir_with_parents(REPLICA_RUN, 0700) == 0)
        (void)io_write_path(path, "", 0, 0600, NULL);
}

json_t *replica_list_on_this_node(GError **error)
{
    g_autoptr(GPtrArray) names = directory_list(REPLICA_DIRECTORY, error);
    if (!names)
        return NULL;

    json_t *holdings = json_object();
    PTR_EACH (const char, name, names) {
        if (!g_str_has_suffix(name, ".claim"))
            continue;

        int number = (int)strtol(name, NULL, 10);
        g_autofree char *key = g_strdup_printf("%d", number);
        g_autoptr(json_t) stored = replica_record_read(number), volumes = json_array();
        const ReplicaRecord record = replica_record(stored);
        WIRE_EACH (replicated_disk, disk, record.volumes)
            wire_array_add_printf(volumes, "%s:%s", disk.storage, disk.volume);

        double age = (double)g_get_real_time() / G_USEC_PER_SEC - record.time;
        g_autofree char *final = io_read_text(REPLICA_DIRECTORY "/%d.final", number);
        const ReplicaSyncPoint moment = replica_sync_point(record.moment);
        const ReplicaHolding holding = {
            .id = record.id,
            .native = moment.native,
            .source = record.source,
            .age = record.whole ? MAX(age, 0) : 0,
            .volumes = wire_strings_from_json(volumes),
            .unsent = moment.unsent,
            .excluded = moment.excluded,
            .final = final,
            .handed_over = record.whole && record.handed_over ? (gint64)record.time : 0,
            .given.age = record.whole};
        json_object_set_new(holdings, key, replica_holding_json(&holding));
    }
    return holdings;
}

/* ---- the disks and files of a ReplicaSyncPoint ---- */

const GuestDriver *replica_driver_for_sync_point(ReplicaSyncPoint moment)
{
    GuestKind kind = GUEST_KIND_VM;
    (void)guest_kind_from_name(moment.kind, &kind);
    return guest_driver_of(kind);
}

const json_t *replica_disks_find_by_volume(const json_t *disks, ReplicatedDisk disk)
{
    WIRE_EACH (replicated_disk, one, disks)
        if (g_strcmp0(one.storage, disk.storage) == 0 &&
            g_strcmp0(one.volume, disk.volume) == 0)
            return one.json;
    return NULL;
}

gboolean replica_disk_open(const ReplicaContext *site, ReplicatedDisk disk,
                           VolumeHandle *volume, GError **error)
{
    if (!volume_handle_open(site->settings.storages, disk.storage, disk.volume, volume, error))
        return FALSE;
    (void)storage_format_from_name(disk.format, &volume->address.format);
    return TRUE;
}

char *replica_staged_file_path(int number, ReplicaFile file)
{
    g_autofree char *both = g_strconcat(file.path, "\n", file.stamp, NULL);
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, both, -1);
    g_autofree char *beside = g_path_get_dirname(file.path);
    return g_strdup_printf("%s/.replica-%d-%.16s",
                           file.size > REPLICA_FILE_SMALL ? beside : REPLICA_DIRECTORY, number,
                           digest);
}

/* ---- other nodes ---- */

json_t *replica_call_node(const ReplicaContext *site, const char *node, const char *method,
                          json_t *params, GError **error)
{
    g_autoptr(json_t) given = params;
    g_autoptr(PeerDirectory) peers = peer_directory_from_corosync(error);
    if (!peers)
        return NULL;
    return peer_call((PeerTarget){peers, site->own, node, site->port, site->person}, method,
                     json_incref(given), error);
}

char *replica_socket_path(const char *id)
{
    return g_strdup_printf(REPLICA_RUN "/%s.socket", id);
}
