#include "agent/guest/unused.h"
#include "agent/guest/volumes.h"
#include "agent/move/file.h"
#include "agent/move/place.h"
#include "agent/move/source_private.h"
#include "agent/move/tree.h"
#include "backend/guest/file.h"
#include "backend/storage/tree_extras.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    COMMAND_SECONDS = 120,
    COPY_SECONDS = 3600, /* for the last answer after a copy: fsync of slow disks */
    SHUTDOWN_SECONDS = 180
};

/* ---- what there is ---- */

MoveOffer *move_guest_offer(MoveSource *source, MoveVerdict *verdict, GError **error)
{
    const json_t *params = source->request->params;
    const MoveWish wish = {.id = source->id,
                           .node = source->route.node,
                           .from = source->route.own,
                           .number = source->number,
                           .mode = source->mode,
                           .with_disks = wire_get_boolean(params, "with_disks", FALSE),
                           .storage = wire_get_string(params, "storage", NULL)};
    return source->driver->mover->offer(&source->route.settings, source->request->native, &wish,
                                        verdict, error);
}

/* ---- commands ---- */

static gboolean command(MoveSource *source, const char *word, const char *target, guint seconds,
                        GError **error)
{
    json_t *line = json_pack("{s:s}", "do", word);
    if (target)
        json_object_set_new(line, "target", wire_string(target));
    g_autoptr(json_t) done =
        move_command(source->control, &source->route, line, seconds, NULL, error);
    return done != NULL;
}

/* The second answer of a command that takes bytes. result, which may be NULL, gets a new
 * reference to what it says. */
static gboolean await_answer(MoveSource *source, json_t **result, GError **error)
{
    g_autoptr(json_t) answer = peer_stream_receive(source->control, COPY_SECONDS, NULL, error);
    const json_t *failure = json_object_get(answer, "error");
    if (answer && !failure && result)
        *result = json_incref(json_object_get(answer, "done"));
    if (answer && !failure)
        return TRUE;
    if (failure) {
        g_clear_error(error);
        wire_error_set(error, wire_error_from_name(wire_get_string(failure, "code", "failed")),
                       "%s: %s", source->route.node,
                       wire_get_string(failure, "message", "failed"));
    }
    return FALSE;
}

/* ---- live ---- */

static gboolean migrate(MoveSource *source, const char *target, const char *memory,
                        const char *disks, GError **error)
{
    const GuestLiveMove move = {.offer = source->offer,
                                .verdict = source->verdict,
                                .target = target,
                                .memory_socket = memory,
                                .disk_socket = disks,
                                .bandwidth = source->bandwidth,
                                .job = source->job};
    json_t *figures = NULL;
    job_progress(source->job, 10, "moving its memory");
    if (!source->driver->mover->live(&source->route.settings, &move, &figures, error))
        return FALSE;
    json_object_update_new(source->result, figures);
    return TRUE;
}

static gboolean copy_file(MoveSource *source, const MoveDisk *disk, double from, double to,
                          GError **error)
{
    g_autofree char *name = g_strconcat("file-", disk->target, NULL);
    g_autofree char *local = move_place_path(source->id, name);
    const MoveFile file = {.path = disk->path,
                           .what = disk->target,
                           .bandwidth = source->bandwidth,
                           .from = from,
                           .to = to,
                           .job = source->job};
    guint64 bytes = 0;
    if (!command(source, "file", disk->target, COMMAND_SECONDS, error))
        return FALSE;
    g_autoptr(PeerRelay) relay =
        move_route_relay(&source->route, source->id, name, local, 0, 0, error);
    int stream = relay ? peer_socket_connect(local, error) : -1;
    if (stream < 0)
        return FALSE;
    job_log(source->job, "copying %s", disk->path);
    g_autoptr(GError) failure = NULL;
    gboolean sent = move_file_send(&file, stream, &bytes, &failure);
    (void)shutdown(stream, SHUT_WR);
    /* What the other end says of it is nearer to the cause than a broken pipe. */
    gboolean good = g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_CANCELLED)
                        ? FALSE
                        : await_answer(source, NULL, error) && sent;
    (void)close(stream);
    if (!good && error && !*error)
        g_propagate_error(error, g_steal_pointer(&failure));
    json_object_set_new(
        source->result, "bytes",
        json_integer(wire_get_integer(source->result, "bytes", 0) + (json_int_t)bytes));
    return good;
}

/* libvirt copies nothing that is read-only. */
static gboolean copy_seeds(MoveSource *source, GError **error)
{
    for (guint i = 0; i < source->offer->disks->len; i++) {
        const MoveDisk *disk = source->offer->disks->pdata[i];
        const MovePlace *place = move_verdict_find(source->verdict, disk->target);
        if (disk->seed && place && place->copy && !copy_file(source, disk, 5, 5, error))
            return FALSE;
    }
    return TRUE;
}

/* The relays live as long as libvirt needs them, and end with this process. */
static gboolean transfer_live(MoveSource *source, GError **error)
{
    const char *id = source->id, *name = source->offer->name;
    g_autofree char *memory_name = move_place_socket("memory", name);
    g_autofree char *disk_name = move_place_socket("disks", name);
    g_autofree char *memory = move_place_path(id, memory_name);
    g_autofree char *disks = move_place_path(id, disk_name);
    g_autofree char *libvirt = move_place_path(id, "libvirt");
    uid_t uid = 0;
    gid_t gid = 0;
    if (!command(source, "images", NULL, COMMAND_SECONDS, error) ||
        !source->driver->mover->owner(&source->route.settings, &uid, &gid, error) ||
        !move_place_make(id, 0, 0, error) || !copy_seeds(source, error))
        return FALSE;
    g_autoptr(PeerRelay) one = move_route_relay(&source->route, id, NULL, libvirt, 0, 0, error);
    g_autoptr(PeerRelay) two =
        one ? move_route_relay(&source->route, id, memory_name, memory, uid, gid, error) : NULL;
    g_autoptr(PeerRelay) three =
        two ? move_route_relay(&source->route, id, disk_name, disks, uid, gid, error) : NULL;
    return three && migrate(source, libvirt, memory, disks, error);
}

/* ---- by files ---- */

/* The target says in its result that it has seen to the extras; one of version 0.1.0 has not.
 */
static gboolean check_extras(const MoveSource *source, const MoveDisk *disk, const json_t *line,
                             const json_t *result, GError **error)
{
    const json_t *warnings = json_object_get(result, "warnings");
    const json_t *extras = json_object_get(line, "extras");
    for (size_t i = 0; i < json_array_size(warnings); i++)
        if (json_is_string(json_array_get(warnings, i)))
            job_warn(source->job, "%s", json_string_value(json_array_get(warnings, i)));
    if (warnings)
        return TRUE;
    if (tree_extras_need_flags(extras))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "files in %s have flags (see lsattr) that the older gantryd of %s would "
            "drop: upgrade that node first",
            disk->path, source->route.node);
    if (json_array_size(extras) || wire_get_integer(line, "limit", 0))
        job_warn(source->job,
                 "%s has all its files, but no size limit, nested subvolumes or btrfs flags on "
                 "%s, whose gantryd is older",
                 disk->path, source->route.node);
    return TRUE;
}

/* {"do": "tree", "target", "extras", "limit", "last"}: a new object. */
static json_t *tree_command(const MoveSource *source, const MoveDisk *disk, gboolean last,
                            GError **error)
{
    const json_t *catalog = json_object_get(source->request->settings, "storages");
    g_autoptr(json_t) extras = tree_extras_read(disk->path, source->job, error);
    if (extras && json_dumpb(extras, NULL, 0, JSON_COMPACT) > PEER_LINE_MAX / 2)
        wire_error_set(
            error, WIRE_ERROR_LIMIT,
            "%s has %zu subvolumes and files with flags (see lsattr), too many for a "
            "migration: move it to a shared storage first",
            disk->path, json_array_size(extras));
    else if (extras)
        return json_pack("{s:s,s:o,s:O,s:I,s:b}", "do", "tree", "target",
                         wire_string(disk->target), "extras", extras, "limit",
                         (json_int_t)guest_volumes_limit(catalog, disk->path), "last", last);
    return NULL;
}

/* last: the container is stopped, and no further pass follows. */
static gboolean copy_tree(MoveSource *source, const MoveDisk *disk, const char *doing,
                          double from, double to, gboolean last, GError **error)
{
    g_autofree char *local = move_place_path(source->id, "tree");
    const MoveTree tree = {.path = disk->path,
                           .socket = local,
                           .bandwidth = source->bandwidth,
                           .from = from,
                           .to = to,
                           .doing = doing,
                           .job = source->job};
    g_autoptr(json_t) line = tree_command(source, disk, last, error), result = NULL;
    g_autoptr(json_t) ready =
        line ? move_command(source->control, &source->route, json_incref(line), COMMAND_SECONDS,
                            NULL, error)
             : NULL;
    if (!ready)
        return FALSE;
    g_autoptr(PeerRelay) relay =
        move_route_relay(&source->route, source->id, "tree", local, 0, 0, error);
    if (!relay)
        return FALSE;
    job_log(source->job, "%s", doing);
    g_autoptr(GError) failure = NULL;
    gboolean sent = move_tree_send(&tree, &failure);
    gboolean good = g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_CANCELLED)
                        ? FALSE
                        : await_answer(source, &result, error) && sent;
    if (!good && error && !*error)
        g_propagate_error(error, g_steal_pointer(&failure));
    return good && check_extras(source, disk, line, result, error);
}

static gboolean copy_trees(MoveSource *source, const char *doing, double from, double to,
                           gboolean last, GError **error)
{
    const GPtrArray *disks = source->offer->disks;
    double share = (to - from) / disks->len;
    for (guint i = 0; i < disks->len; i++) {
        const MoveDisk *disk = disks->pdata[i];
        const MovePlace *place = move_verdict_find(source->verdict, disk->target);
        if (place && place->copy &&
            !copy_tree(source, disk, doing, from + share * i, from + share * (i + 1), last,
                       error))
            return FALSE;
    }
    return TRUE;
}

/* A container that runs is copied twice: the second time, stopped, only what differs. */
static gboolean transfer_tree(MoveSource *source, GError **error)
{
    gboolean restart = source->offer->mode == MOVE_RESTART;
    if (restart && !copy_trees(source, "copying its files while it runs", 10, 70, FALSE, error))
        return FALSE;
    gint64 stopped = g_get_monotonic_time();
    if (restart && !move_guest_stop(source, error))
        return FALSE;
    if (!copy_trees(source,
                    restart ? "copying what has changed meanwhile" : "copying its files",
                    restart ? 75 : 10, 90, TRUE, error))
        return FALSE;
    if (restart)
        json_object_set_new(source->result, "stopped_at", json_integer(stopped));
    return TRUE;
}

static gboolean transfer_files(MoveSource *source, GError **error)
{
    guint64 total = MAX(move_verdict_bytes(source->verdict, source->offer), 1), done = 0;
    gint64 stopped = g_get_monotonic_time();
    if (source->offer->mode == MOVE_RESTART) {
        if (!move_guest_stop(source, error))
            return FALSE;
        json_object_set_new(source->result, "stopped_at", json_integer(stopped));
    }
    for (guint i = 0; i < source->offer->disks->len; i++) {
        const MoveDisk *disk = source->offer->disks->pdata[i];
        const MovePlace *place = move_verdict_find(source->verdict, disk->target);
        if (!place || !place->copy)
            continue;
        double from = 10 + 80 * (double)done / (double)total;
        done += disk->allocation;
        if (!copy_file(source, disk, from, 10 + 80 * (double)done / (double)total, error))
            return FALSE;
    }
    return TRUE;
}

static void warn_unused(const MoveSource *source)
{
    const TaskRequest *request = source->request;
    const GuestOwner guest = {source->driver, &source->route.settings,
                              json_object_get(request->settings, "storages"), request->object,
                              request->native};
    g_autoptr(json_t) unused = guest_unused_recorded(&guest, NULL);
    const char *name;
    json_t *volume;
    json_object_foreach(unused, name, volume)
    {
        StoragePlace place;
        const char *text = json_string_value(volume);
        g_autofree char *storage = g_strndup(text, strcspn(text, ":"));
        const StorageDriver *driver = storage_place_name(guest.catalog, storage, &place, NULL);
        if (driver && !driver->shared && !wire_get_boolean(place.parameters, "shared", FALSE))
            job_warn(source->job, "%s is not migrated: %s stays on %s", name, text,
                     source->route.own);
    }
}

gboolean move_guest_transfer(MoveSource *source, GError **error)
{
    warn_unused(source);
    if (source->offer->mode == MOVE_LIVE)
        return transfer_live(source, error);
    if (!move_place_make(source->id, 0, 0, error))
        return FALSE;
    gboolean copied = move_offer_tree(source->offer) ? transfer_tree(source, error)
                                                     : transfer_files(source, error);
    return copied && job_continue(source->job, error) &&
           command(source, "define", NULL, COMMAND_SECONDS, error);
}

/* ---- the guest here ---- */

static gboolean act(MoveSource *source, GuestAct what, json_t *params, GError **error)
{
    g_autoptr(json_t) given = params, result = NULL;
    return source->driver->act(&source->route.settings, source->request->native, what, given,
                               source->job, &result, error);
}

gboolean move_guest_stop(MoveSource *source, GError **error)
{
    job_progress(source->job, 70, "shutting it down");
    job_log(source->job, "shutting it down");
    return act(source, GUEST_ACT_SHUTDOWN,
               json_pack("{s:i,s:s}", "timeout", SHUTDOWN_SECONDS, "then", "stop"), error);
}

gboolean move_guest_give_up(MoveSource *source, GError **error)
{
    const GuestMover *mover = source->driver->mover;
    const char *native = source->request->native;
    GuestPresence here;
    if (source->offer->mode == MOVE_LIVE)
        return TRUE;
    if (!mover->look(&source->route.settings, native, &here, error))
        return FALSE;
    if (here.active)
        return wire_fail(error, WIRE_ERROR_CONFLICT,
                         "%s was started while it was being moved: it stays here",
                         source->request->name);
    return mover->remove(&source->route.settings, native, source->job, error);
}

gboolean move_guest_take_back(MoveSource *source, GError **error)
{
    return source->driver->mover->take_back(&source->route.settings, source->request->native,
                                            wire_get_string(source->note, "definition", ""),
                                            wire_get_boolean(source->note, "autostart", FALSE),
                                            error);
}

gboolean move_guest_go_on(MoveSource *source, const char *mode, gboolean paused, GError **error)
{
    const GuestMover *mover = source->driver->mover;
    const char *native = source->request->native;
    gboolean live = strcmp(mode, "live") == 0, restart = strcmp(mode, "restart") == 0;
    GuestPresence here;
    if (!mover->look(&source->route.settings, native, &here, error))
        return FALSE;
    if (live && here.active && here.paused && !paused)
        return mover->resume(&source->route.settings, native, error);
    return !restart || here.active || act(source, GUEST_ACT_START, json_object(), error);
}

json_t *move_guest_kept(const MoveSource *source, const json_t *files)
{
    g_autoptr(GPtrArray) paths = g_ptr_array_new();
    g_autoptr(GError) error = NULL;
    json_t *kept = json_array();
    for (size_t i = 0; i < json_array_size(files); i++)
        g_ptr_array_add(
            paths, (gpointer)(gintptr)wire_get_string(json_array_get(files, i), "path", ""));
    const GuestNeedsQuestion question = {.paths = paths,
                                         .kind = source->kind,
                                         .native = source->request->native,
                                         .beside = source->route.node};
    g_autoptr(GPtrArray) users =
        paths->len ? guest_needs_ask(&source->route.settings, &question, &error) : NULL;
    for (guint i = 0; i < paths->len; i++) {
        const char *whom = users ? users->pdata[i] : NULL;
        g_autofree char *why = whom ? g_strdup_printf("it is also used by %s", whom) : NULL;
        if (why || error)
            json_array_append_new(kept,
                                  json_pack("{s:o,s:o}", "path", wire_string(paths->pdata[i]),
                                            "why", wire_string(why ? why : error->message)));
    }
    return kept;
}

static const char *why_kept(const json_t *kept, const char *path)
{
    for (size_t i = 0; i < json_array_size(kept); i++) {
        const json_t *one = json_array_get(kept, i);
        if (strcmp(wire_get_string(one, "path", ""), path) == 0)
            return wire_get_string(one, "why", "it is needed");
    }
    return NULL;
}

static void clear_one(const MoveSource *source, const json_t *entry)
{
    const char *path = wire_get_string(entry, "path", "");
    g_autoptr(GError) error = NULL;
    GuestFile meant = {(dev_t)wire_get_integer(entry, "device", 0),
                       (ino_t)wire_get_integer(entry, "inode", 0)};
    gboolean gone = source->driver->mover->clear && strcmp(path, source->request->native) == 0
                        ? source->driver->mover->clear(path, &error)
                        : guest_volumes_remove_at(source->request, path, meant, &error);
    job_log(source->job, gone ? "removed %s, which is on %s now" : "%s stays here: %s", path,
            gone ? source->route.node : error->message);
}

void move_guest_clear(const MoveSource *source, const json_t *note)
{
    g_autoptr(json_t) files = json_copy(json_object_get(note, "files"));
    if (source->driver->mover->clear)
        json_array_append_new(files,
                              json_pack("{s:o}", "path", wire_string(source->request->native)));
    g_autoptr(json_t) kept = move_guest_kept(source, files);
    for (size_t i = 0; i < json_array_size(files); i++) {
        const json_t *entry = json_array_get(files, i);
        const char *path = wire_get_string(entry, "path", "");
        const char *why = why_kept(kept, path);
        if (why)
            job_log(source->job, "%s stays here: %s", path, why);
        else if (*path == '/')
            clear_one(source, entry);
    }
    if (json_array_size(kept) && source->result)
        json_object_set(source->result, "kept", kept);
}
