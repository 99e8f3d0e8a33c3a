#include "agent/guest/rules/restoring.h"
#include "agent/peer/purpose.h"
#include "agent/replication/handover.h"
#include "agent/replication/lost_disks.h"
#include "agent/replication/send_private.h"
#include "backend/base/error.h"
#include "backend/base/socket.h"
#include "backend/guest/backup/backup.h"
#include "backend/peer/directory.h"
#include "backend/storage/block/delta.h"
#include "backend/storage/handle.h"
#include "backend/storage/image/copy.h"
#include "backend/storage/image/server.h"
#include "backend/wire/message.h"
#include "backend/wire/params/replica.h"

#include <fcntl.h>
#include <openssl/crypto.h>
#include <unistd.h>

ReplicatedDisk sender_get_replicated_disk(const Sender *sender, guint index)
{
    return replicated_disk(
        json_array_get(replica_sync_point(sender->survey.moment).disks, index));
}

RunHave sender_get_replica_disk_state(const Sender *sender, guint index)
{
    return run_have(json_array_get(run_answer(sender->answer).disks, index));
}

const VolumeHandle *sender_get_volume_by_index(const Sender *sender, guint index)
{
    return &g_array_index(sender->survey.volumes, VolumeHandle, index);
}

void sender_update_replicated_disk(const Sender *sender, guint index, ReplicatedDisk found)
{
    json_object_update_new(
        json_array_get(json_object_get(sender->survey.moment, "disks"), index),
        replicated_disk_json(&found));
}

/* ---- a run's journal: kept in /run, since it matters only while the guest runs ---- */

#define RUN_NOTE(X) X(STRING, kind) X(STRING, native) X(JSON, note)
WIRE_STRUCT(RunNote, run_note, RUN_NOTE)

static gboolean save_journal(const json_t *note, gpointer user, GError **error)
{
    const Sender *sender = user;
    g_autofree char *path = replica_state_file_path(REPLICA_RUN, sender->site->number, "note");
    if (!note) {
        (void)unlink(path);
        return TRUE;
    }

    g_autoptr(json_t) all = run_note_json(
        &(RunNote){guest_kind_name(sender->site->kind), sender->site->native, note});
    g_autofree char *text = json_dumps(all, JSON_COMPACT);
    if (!io_replace_path(path, text, -1, 0600, NULL))
        return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be written", path);
    return TRUE;
}

static const JobEvents run_events = {.save_journal = save_journal};

gboolean replica_recover_interrupted_run(const ReplicaContext *site, GError **error)
{
    g_autofree char *path = replica_state_file_path(REPLICA_RUN, site->number, "note");
    g_autoptr(json_t) all = json_load_file(path, 0, NULL);
    const RunNote left = run_note(all);
    GuestKind kind;
    if (!left.native || !guest_kind_from_name(left.kind, &kind))
        return TRUE;

    if (!guest_driver_of(kind)->saver->save_recover(&site->settings, left.native, left.note,
                                                    site->job, error)) {
        if (error && *error)
            return FALSE;
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "cannot clean up after an earlier replication run of the guest");
    }

    (void)unlink(path);
    return TRUE;
}

/* Deletes the replication snapshots of previously sent volumes that are not in `disks`. */
static gboolean delete_stale_replica_snapshots(const ReplicaContext *site, const json_t *disks,
                                               GError **error)
{
    WIRE_EACH (replicated_disk, disk, replica_recorded_sync_point(site).disks) {
        g_auto(VolumeHandle) volume = {0};
        if (disk.stream && !replica_disks_find_by_volume(disks, disk) &&
            replica_disk_open(site, disk, &volume, NULL) &&
            !replica_delete_run_snapshots(&volume, error))
            return FALSE;
    }
    return TRUE;
}

gboolean replica_stop_change_tracking(const ReplicaContext *site, GError **error)
{
    const ReplicaSyncPoint moment = replica_recorded_sync_point(site);
    const GuestReplicator *replicator =
        guest_replicator_for_kind(replica_driver_for_sync_point(moment)->kind);
    if (!replica_recover_interrupted_run(site, error))
        return FALSE;

    if (replicator->add_bitmaps && moment.native)
        (void)replicator->add_bitmaps(&site->settings, moment.native, REPLICA_BITMAP, NULL,
                                      NULL);
    return delete_stale_replica_snapshots(site, NULL, error);
}

/* ---- files ---- */

static gboolean fail_changed_during_replication(const char *what, GError **error)
{
    return wire_fail(error, WIRE_ERROR_BUSY, "%s changed during the replication run", what);
}

/* Sends a file. Its change stamp was read before the point in time being replicated, so an
 * unchanged stamp proves that the content is from that time. */
static gboolean send_file(Sender *sender, ReplicaFile file, GError **error)
{
    g_auto(Descriptor) descriptor = open(file.path, O_RDONLY | O_CLOEXEC);
    ssize_t got = -1;
    sender->sent.what = file.path;
    while (descriptor >= 0 &&
           (got = io_read_up_to(descriptor, sender->out.frame, STORAGE_FRAME_MAX)) > 0)
        if (!storage_stream_write_frame(&sender->out, sender->out.frame, (size_t)got, error))
            return FALSE;
    if (got < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s can't be read", file.path);

    return storage_stream_write_frame(&sender->out, NULL, 0, error);
}

static gboolean send_files(Sender *sender, GError **error)
{
    WIRE_EACH (replica_file, file, replica_sync_point(sender->survey.moment).files) {
        if (wire_strings_contain(run_answer(sender->answer).files, file.path) &&
            !send_file(sender, file, error))
            return FALSE;

        g_autofree char *stamp = replica_file_modification_stamp(file.path, NULL);
        if (g_strcmp0(stamp, file.stamp) != 0)
            return fail_changed_during_replication(file.path, error);
    }
    return TRUE;
}

/* ---- disks replicated by blocks ---- */

/* Returns a token that stays the same until a task operates on the guest or the guest starts.
 * Returns NULL on error. */
static char *ensure_guest_generation_id(const ReplicaContext *site)
{
    g_autofree char *path = replica_state_file_path(REPLICA_RUN, site->number, "rest");
    char *word = NULL;
    if (g_file_get_contents(path, &word, NULL, NULL))
        return word;

    word = g_uuid_string_random();
    if (!io_replace_path(path, word, -1, 0600, NULL))
        g_clear_pointer(&word, g_free);
    return word;
}

/* Returns a string that changes when the volume is modified. A block device has no modification
 * time, so ensure_guest_generation_id() is used for it. */
static char *read_volume_modification_stamp(const Sender *sender, const VolumeHandle *volume)
{
    return volume->address.kind == STORAGE_AT_FILE
               ? replica_file_modification_stamp(volume->address.path, NULL)
               : ensure_guest_generation_id(sender->site);
}

static gboolean announce_disk_transfer_mode(Sender *sender, const char *how, GError **error)
{
    return replica_say(&sender->out, run_step_json(&(RunStep){how}), error);
}

static gboolean send_blocks(Sender *sender, guint index, StorageDelta delta, guint64 size,
                            GError **error)
{
    const RunHave have = sender_get_replica_disk_state(sender, index);
    gboolean compares = !delta.bitmap && !have.empty;
    job_log(&sender->job, "replicating %s: sending %s", sender->sent.what,
            delta.bitmap ? "what has changed"
            : compares   ? "what differs, by a comparison"
                         : "all of it");
    if (!announce_disk_transfer_mode(sender, compares ? "compare" : "blocks", error))
        return FALSE;

    guint64 there = have.extent ? (guint64)have.extent : size;
    g_autoptr(GByteArray) digests = NULL;
    if (compares)
        digests = storage_digests_receive(MIN(size, there), &sender->in, error);

    delta.digests = digests;
    delta.grows = there < size;
    sender_update_replicated_disk(sender, index, (ReplicatedDisk){.extent = (gint64)size});
    if (compares && !digests)
        return FALSE;
    return storage_delta_send(&delta, &sender->out, error);
}

/* The caller stops the server, even after a failure. */
static gboolean export_and_send_blocks(Sender *sender, guint index, ImageNbdServer *server,
                                       GError **error)
{
    const VolumeHandle *volume = sender_get_volume_by_index(sender, index);
    guint64 size = 0;
    if (!storage_image_size(&volume->address, &size, error))
        return FALSE;
    if (!image_nbd_server_export_snapshot(server, &volume->address, NULL, error))
        return FALSE;

    return send_blocks(sender, index, (StorageDelta){server->socket, ""}, size, error);
}

/* Sends a disk that no QEMU is writing to. */
static gboolean send_offline_disk(Sender *sender, guint index, GError **error)
{
    const VolumeHandle *volume = sender_get_volume_by_index(sender, index);
    const RunHave have = sender_get_replica_disk_state(sender, index);
    g_autofree char *stamp = read_volume_modification_stamp(sender, volume);
    sender_update_replicated_disk(sender, index,
                                  (ReplicatedDisk){.stamp = stamp, .extent = have.extent});
    if (have.known && stamp && g_strcmp0(have.stamp, stamp) == 0)
        return announce_disk_transfer_mode(sender, "same", error);

    ImageNbdServer server = {0};
    const gboolean sent = export_and_send_blocks(sender, index, &server, error);
    (void)image_nbd_server_stop(&server, NULL);

    g_autofree char *after = read_volume_modification_stamp(sender, volume);
    if (!sent)
        return FALSE;
    if (g_strcmp0(stamp, after) != 0)
        return fail_changed_during_replication(sender->sent.what, error);
    return TRUE;
}

/* ---- sending one point in time ---- */

static gboolean receive_target_reply(Sender *sender, json_t **answer, GError **error)
{
    g_autoptr(json_t) heard = storage_stream_read_json(&sender->in, error);
    const RunAnswer said = run_answer(heard);
    if (said.error)
        return wire_fail(error, wire_error_from_name(WIRE_OR(said, code, "failed")), "%s: %s",
                         sender->run->node, said.error);

    if (answer)
        *answer = json_incref(heard);
    return heard != NULL;
}

static gboolean send_disk(Sender *sender, guint index, const GuestTracking *tracking,
                          const char *socket, GError **error)
{
    const GuestTrackedDisk *disk = tracking ? &tracking->disks[index] : NULL;
    guint count = sender->survey.volumes->len;
    const ReplicatedDisk replicated = sender_get_replicated_disk(sender, index);
    sender->sent.what = sender->heard.what = replicated.name;
    sender->sent.from = 98.0 * index / count;
    sender->sent.to = 98.0 * (index + 1) / count;
    sender->out.expected = sender_get_volume_by_index(sender, index)->size;

    if (disk && disk->open && !disk->clean)
        return send_blocks(sender, index,
                           (StorageDelta){socket, disk->name,
                                          disk->tracked ? tracking->before : NULL,
                                          .activator = tracking->activator},
                           disk->size, error);
    if (disk && disk->open)
        sender_update_replicated_disk(sender, index,
                                      (ReplicatedDisk){.extent = (gint64)disk->size});
    else if (!replicated.stream)
        return send_offline_disk(sender, index, error);
    else if (!tracking)
        return sender_stream_disk(sender, index, error);
    return announce_disk_transfer_mode(sender, "same", error);
}

/* Fails if a task or a start may have changed the stopped guest since it was inspected. */
static gboolean check_stopped_guest_unchanged(const Sender *sender, GError **error)
{
    g_autofree char *now = ensure_guest_generation_id(sender->site);
    return g_strcmp0(sender->idle_token, now) == 0 ||
           fail_changed_during_replication("the guest", error);
}

/* Sends the guest's files and disks, then commits. tracking: NULL unless bitmaps are used. */
static gboolean send_and_commit_replica_update(Sender *sender, const GuestTracking *tracking,
                                               const char *socket, GError **error)
{
    gboolean rests = FALSE;
    if (!sender->run->mirror && !send_files(sender, error))
        return FALSE;
    for (guint i = 0; i < sender->survey.volumes->len; i++) {
        if (!send_disk(sender, i, tracking, socket, error))
            return FALSE;
        rests = rests || (tracking && !tracking->disks[i].open);
    }
    if (rests && !check_stopped_guest_unchanged(sender, error))
        return FALSE;

    /* Also list the previous dirty bitmap, which stays in use if this process never receives
     * the target's acknowledgement. */
    g_autoptr(json_t) marks = json_array();
    if (tracking ? socket && tracking->bitmap : sender->run->tracks)
        json_array_append_new(marks, json_string(sender->mark));
    if (tracking && tracking->before)
        json_array_append_new(marks, json_string(tracking->before));
    const RunCommit commit = {sender->survey.moment, wire_strings_from_json(marks)};

    job_report_progress(&sender->job, 99, "flushing the replica to disk");
    sender->sent.what = sender->heard.what = "the guest";
    if (!replica_say(&sender->out, run_commit_json(&commit), error))
        return FALSE;
    return receive_target_reply(sender, NULL, error);
}

static gboolean send_tracked_changes(const GuestTracking *tracking, const char *socket,
                                     const Job *job, GError **error)
{
    Sender *sender = tracking->user;
    sender->sent.job = sender->heard.job = job;
    gboolean ok = send_and_commit_replica_update(sender, tracking, socket, error);
    sender->sent.job = sender->heard.job = &sender->job;
    return ok;
}

static gboolean send_disks_using_dirty_bitmaps(Sender *sender, GError **error)
{
    const ReplicaContext *site = sender->site;
    const guint count = sender->survey.volumes->len;
    g_autofree GuestTrackedDisk *disks = g_new0(GuestTrackedDisk, count);
    for (guint i = 0; i < count; i++) {
        const ReplicatedDisk disk = sender_get_replicated_disk(sender, i);
        const RunHave have = sender_get_replica_disk_state(sender, i);
        disks[i] = (GuestTrackedDisk){.name = disk.name,
                                      .source = disk.where,
                                      .known = have.known,
                                      .size = disk.stream ? 0 : (guint64)have.extent};
    }

    GuestTracking tracking = {
        .family = sender->family,
        .base_bitmaps = run_answer(sender->answer).marks,
        .bitmap = sender->run->last && !sender->run->mirror ? NULL : sender->mark,
        .mirror = sender->run->mirror,
        .disks = disks,
        .count = count,
        .scratch = REPLICA_DIRECTORY,
        .job = &sender->job,
        .read = send_tracked_changes,
        .user = sender};
    return guest_replicator_for_kind(site->kind)
        ->track_changes(&site->settings, site->native, &tracking, error);
}

/* Starts the bitmap, then flushes the disks: writes missing from the bitmap must be in the
 * snapshot, and ZFS does not see a device's page cache. */
static gboolean begin_dirty_tracking(const Sender *sender, GError **error)
{
    const ReplicaContext *site = sender->site;
    if (!guest_replicator_for_kind(site->kind)
             ->add_bitmaps(&site->settings, site->native, sender->family, sender->mark, error))
        return FALSE;

    for (guint i = 0; i < sender->survey.volumes->len; i++) {
        const char *path = sender_get_replicated_disk(sender, i).where;
        if (!io_sync_path(path))
            return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot flush %s", path);
    }
    return TRUE;
}

static gboolean take_and_send_snapshots(Sender *sender, GError **error)
{
    if (sender->run->tracks && !begin_dirty_tracking(sender, error))
        return FALSE;
    if (!sender_take_snapshots(sender, error))
        return FALSE;
    if (!check_stopped_guest_unchanged(sender, error))
        return FALSE;

    return send_and_commit_replica_update(sender, NULL, NULL, error);
}

/* ---- a whole replication run ---- */

static void replica_sender_clear(Sender *sender)
{
    replica_disk_inventory_clear(&sender->survey);
    storage_stream_clear(&sender->out);
    storage_stream_clear(&sender->in);
    json_decref(sender->answer);
    g_free(sender->family);
    g_free(sender->mark);
    g_free(sender->idle_token);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Sender, replica_sender_clear)

/* Records the guest's volumes on the source node, so that after an outage and a failover the
 * node still knows which volumes it has. */
static gboolean write_source_record(const Sender *sender, GError **error)
{
    ReplicaContext *site = sender->site;
    const json_t *moment = sender->survey.moment;
    replica_set_guest_start_allowed(site->number, TRUE);
    return delete_stale_replica_snapshots(site, replica_sync_point(moment).disks, error) &&
           replica_record_write_local(
               site,
               &(ReplicaRecord){
                   .id = replica_document(site->document).id, .source = TRUE, .moment = moment},
               error);
}

/* Inspects the guest's disks. Checks for lost disks before the replica record drops them. If
 * the inspection fails and a disk is lost, reports the lost disk as the error. */
static gboolean inspect_disks_and_check_none_lost(Sender *sender, GError **error)
{
    ReplicaContext *site = sender->site;
    g_autoptr(GError) failure = NULL;
    if (replica_record(site->record).lost && !replica_fail_if_disk_lost(site, error))
        return FALSE;

    if (replica_disk_inventory_collect(site, &sender->survey, &failure))
        return TRUE;

    if (!replica_fail_if_disk_lost(site, error))
        return FALSE;
    return wire_pass(error, &failure);
}

static gboolean is_guest_stopped(const ReplicaContext *site)
{
    const GuestMigrationOps *mover = guest_driver_of(site->kind)->mover;
    GuestPresence here = {0};
    return mover->probe_presence(&site->settings, site->native, &here, NULL) && !here.active;
}

/* Records that the disks match the final replication run. Without this record, a failover keeps
 * them as a `kept` copy instead of reusing them as the replica. */
static void mark_disks_as_fully_replicated(const Sender *sender)
{
    const char *token = replica_sync_point(sender->survey.moment).final;
    g_autofree char *path =
        replica_state_file_path(REPLICA_DIRECTORY, sender->site->number, "final");
    if (token && io_replace_path(path, token, -1, 0644, NULL) &&
        !(is_guest_stopped(sender->site) && check_stopped_guest_unchanged(sender, NULL)))
        guest_replica_mark_outdated(sender->site->number);
}

static gboolean prepare_replication_run(Sender *sender, GError **error)
{
    g_autofree char *id = peer_random_id_new();
    sender->job = (Job){&run_events, sender, .parent = sender->site->job};
    sender->family = g_strconcat(REPLICA_BITMAP, sender->run->node, ":", NULL);
    sender->mark = g_strconcat(sender->family, id, NULL);
    sender->idle_token = ensure_guest_generation_id(sender->site);

    if (!sender->run->last)
        replica_handover_void(sender->site);
    if (!replica_recover_interrupted_run(sender->site, error))
        return FALSE;

    if (!guest_check_not_restoring(sender->site->native, sender->site->guest, error))
        return FALSE;
    if (!inspect_disks_and_check_none_lost(sender, error))
        return FALSE;
    return write_source_record(sender, error);
}

/* If the connection broke, prefers an error that the target sent before that. */
static gboolean fail_preferring_receiver_error(Sender *sender, GError **failure, GError **error)
{
    g_autoptr(GError) reason = NULL;
    if (wire_error_code(*failure) != WIRE_ERROR_UNREACHABLE)
        return wire_pass(error, failure);
    if (!receive_target_reply(sender, NULL, &reason) &&
        wire_error_code(reason) != WIRE_ERROR_UNREACHABLE &&
        wire_error_code(reason) != WIRE_ERROR_PARSE)
        return wire_pass(error, &reason);
    return wire_fail(error, WIRE_ERROR_UNREACHABLE, "the connection to %s broke",
                     sender->run->node);
}

static gboolean check_stays_encrypted(Sender *sender, GError **error)
{
    for (guint i = 0; i < sender->survey.volumes->len; i++) {
        const ReplicatedDisk disk = sender_get_replicated_disk(sender, i);
        if (!disk.encrypted || !sender_get_replica_disk_state(sender, i).plain)
            continue;

        if (!job_check_consent(&sender->job, WIRE_REASON_PLAIN_STORAGE, error,
                               "disk %s is encrypted, but its replica would be plain: storage "
                               "%s has no encryption on %s",
                               disk.name, disk.storage, sender->run->node))
            return FALSE;
    }
    return TRUE;
}

static gboolean offer_and_send_guest(Sender *sender, GError **error)
{
    const ReplicaRun *run = sender->run;
    const RunOffer offer = {sender->survey.moment, run->last, run->mirror};
    if (!replica_say(&sender->out, run_offer_json(&offer), error))
        return FALSE;
    if (!receive_target_reply(sender, &sender->answer, error))
        return FALSE;
    if (run->is_first && !check_stays_encrypted(sender, error))
        return FALSE;

    if (sender->survey.streams && !run->last)
        return take_and_send_snapshots(sender, error);
    return send_disks_using_dirty_bitmaps(sender, error);
}

static gboolean run_sender_protocol(Sender *sender, int connection, GError **error)
{
    const ReplicaRun *run = sender->run;

    sender->heard = (StorageChannel){connection, .what = "the guest", .job = &sender->job};
    sender->sent = sender->heard;
    sender->sent.limit = (guint64)run->bandwidth << 20;
    sender->out = storage_stream_open(&sender->sent);
    sender->in = storage_stream_open(&sender->heard);

    g_autoptr(GError) failure = NULL;
    const gboolean ok = offer_and_send_guest(sender, &failure);
    sender->run->bytes += sender->sent.bytes;
    if (!ok) {
        (void)replica_recover_interrupted_run(sender->site, NULL);
        return fail_preferring_receiver_error(sender, &failure, error);
    }

    if (run->last)
        return TRUE;
    return sender_prune_snapshots(sender, error);
}

gboolean replica_send_on_socket(ReplicaContext *site, ReplicaRun *run, int connection,
                                GError **error)
{
    g_auto(Sender) sender = {site, run};
    const double began = (double)g_get_real_time() / G_USEC_PER_SEC;
    if (!prepare_replication_run(&sender, error))
        return FALSE;
    if (!run_sender_protocol(&sender, connection, error))
        return FALSE;

    /* The passes of a live migration take no snapshot, so streamed disks stay at the last one.
     */
    if (run->mirror || (run->last && sender.survey.streams))
        return TRUE;

    const ReplicaHandover handover = {
        .moment = sender.survey.moment, .time = began, .token = sender.idle_token};
    replica_handover_save(site, &handover);
    return TRUE;
}

enum { HANG_UP_US = 1000000 };

typedef struct {
    PeerStream *stream;
    int socket;
    GAsyncQueue *ended;
} Pump;

/* The caller waits only briefly for this thread: a node that lost power never closes the
 * connection. */
static gpointer run_relay_thread(gpointer data)
{
    g_autofree Pump *pump = data;
    (void)peer_stream_pump(pump->stream, pump->socket, NULL, NULL);
    (void)close(pump->socket);
    peer_stream_free(pump->stream);
    OPENSSL_thread_stop();

    g_async_queue_push(pump->ended, GINT_TO_POINTER(TRUE));
    g_async_queue_unref(pump->ended);
    return NULL;
}

static int connect_to_replica_node(const ReplicaContext *site, const char *node,
                                   GAsyncQueue *ended, GError **error)
{
    g_autofree char *id = peer_random_id_new();
    const ReplicaReceiveParams params = {.number = site->number, .id = id};
    const PeerPurpose purpose = {.kind = PEER_PURPOSE_SOCKET, .id = id, .name = REPLICA_SOCKET};
    g_autoptr(json_t) agreed = replica_call_node(site, node, "replica.receive",
                                                 replica_receive_params_json(&params), error);
    if (!agreed)
        return -1;

    g_autoptr(PeerDirectory) peers = peer_directory_from_corosync(error);
    if (!peers)
        return -1;
    peers->link = site->link;
    peers->network = site->network;
    g_autoptr(PeerStream) stream = peer_directory_open_service_stream(
        peers, site->own, node, site->port, peer_purpose_to_json(&purpose), error);
    if (!stream)
        return -1;

    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
        return wire_fail_errno_negative(error, WIRE_ERROR_FAILED, "cannot create a socket");
    socket_enlarge_send_buffer(ends[0]);

    Pump *pump = g_new(Pump, 1);
    *pump = (Pump){g_steal_pointer(&stream), ends[1], g_async_queue_ref(ended)};
    g_thread_unref(g_thread_new("replica-pump", run_relay_thread, pump));
    return ends[0];
}

gboolean replica_send_run(ReplicaContext *site, ReplicaRun *run, GError **error)
{
    g_auto(Sender) sender = {site, run};
    g_autoptr(GAsyncQueue) ended = g_async_queue_new();
    if (!prepare_replication_run(&sender, error))
        return FALSE;
    int connection = connect_to_replica_node(site, run->node, ended, error);
    if (connection < 0)
        return FALSE;

    if (site->leaving && sender.idle_token && is_guest_stopped(site))
        wire_set_string_printf(sender.survey.moment, "final", "%" G_GINT64_FORMAT ":%s",
                               site->leaving, sender.idle_token);
    gboolean ok = run_sender_protocol(&sender, connection, error);
    if (ok)
        mark_disks_as_fully_replicated(&sender);

    (void)close(connection);
    /* OpenSSL must not be in use when the process exits. */
    (void)g_async_queue_timeout_pop(ended, HANG_UP_US);
    return ok;
}
