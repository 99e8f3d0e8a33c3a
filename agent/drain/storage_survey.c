#include "agent/drain/storage_survey.h"

#include "agent/action/links.h"
#include "agent/storage/change.h"
#include "agent/task/config.h"
#include "backend/base/error_reason.h"
#include "backend/base/text.h"
#include "backend/storage/template_cache.h"
#include "backend/wire/message.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/storage.h"
#include "backend/wire/params/volume.h"

#include <string.h>

/* What is read of the answer of guest.spec, and of a storage's listing. */
/* clang-format off */
#define SPEC_ANSWER(X) X(JSON, spec) X(JSON, running)
WIRE_STRUCT(SpecAnswer, spec_answer, SPEC_ANSWER)
#define SPEC_PARTS(X) X(JSON, disks) X(JSON, devices) X(STRING, nvram)
WIRE_STRUCT(SpecParts, spec_parts, SPEC_PARTS)
#define SPEC_PART(X)                                                                           \
    X(TEXT, name) X(TEXT, volume) X(TEXT, source) X(TEXT, format) X(INTEGER, size)             \
    X(BOOLEAN, cdrom) X(BOOLEAN, seed) X(BOOLEAN, passthrough)
WIRE_STRUCT(SpecPart, spec_part, SPEC_PART)
#define LAYER(X) X(STRING, backing)
WIRE_STRUCT(Layer, layer_of, LAYER)
/* clang-format on */

typedef struct {
    const TaskRequest *request;
    const Job *job;
    Links *links;
    StorageSurvey *survey;
    const char *storage;
    char *prefix;     /* "STORAGE:" */
    json_t *listings; /* by place: an array of VolumeItem, or null if it cannot be listed */
    json_t *users;    /* by "PLACE/VOLUME": the names of the guests that have it attached */
    json_t *examined; /* the nodes whose guests have been examined */
    json_t *found;    /* by a guest's ID: a StorageMover, before its obstacles are known */
    json_t *places;   /* by node: its place */
} Surveyor;

/* A place is where a storage's volumes are: a node, or this for a shared storage. */
#define EVERYWHERE ""

/* ---- helpers ---- */

void storage_survey_add_stay(StorageSurvey *survey, StorageStay stay)
{
    (void)json_array_append_new(survey->stays, storage_stay_json(&stay));
}

void storage_survey_clear(StorageSurvey *survey)
{
    json_decref(survey->movers);
    json_decref(survey->stays);
    json_decref(survey->unchecked);
    json_decref(survey->unlisted);
    json_decref(survey->targets);
}

static void surveyor_clear(Surveyor *self)
{
    links_free(self->links);
    g_free(self->prefix);
    json_decref(self->listings);
    json_decref(self->users);
    json_decref(self->examined);
    json_decref(self->found);
    json_decref(self->places);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Surveyor, surveyor_clear)

/* Steals params. */
static json_t *ask(const Surveyor *self, const char *node, const char *method, json_t *params,
                   GError **error)
{
    const TaskWatch watch = links_watch_new(self->links, node);
    return watch.call(&watch, method, params ? params : json_object(), error);
}

static const char *get_own_node(const Surveyor *self)
{
    return task_config(self->request->settings).node;
}

static const char *get_place(const Surveyor *self, const char *node)
{
    return wire_get_string(self->places, node, node);
}

static json_t *get_users(const Surveyor *self, const char *place, const char *volume)
{
    g_autofree char *key = g_strconcat(place, "/", volume, NULL);
    if (!json_object_get(self->users, key))
        (void)json_object_set_new(self->users, key, json_array());
    return json_object_get(self->users, key);
}

static gboolean is_below(const char *path, const char *directory)
{
    if (!path || !directory || *directory != '/' || !g_str_has_prefix(path, directory))
        return FALSE;

    const char next = path[strlen(directory)];
    return next == '\0' || next == '/' || g_str_has_suffix(directory, "/");
}

/* A backing is a path, or POOL/IMAGE@SNAPSHOT. */
static gboolean is_based_on(const json_t *clone, const char *volume_name)
{
    const char *backing = layer_of(clone).backing;
    if (!backing)
        return FALSE;

    g_autofree char *base = g_strdelimit(g_path_get_basename(backing), "@", '\0');
    g_autofree char *name = g_path_get_basename(volume_name);
    return g_str_equal(base, name);
}

/* ---- guests ---- */

static void add_part_stay(const Surveyor *self, const StorageMover *guest, const char *kind,
                          const char *part, const char *why)
{
    g_autofree char *what = g_strdup_printf("%s of %s", part, guest->name);
    if (!wire_array_find(self->survey->stays, "what", what))
        storage_survey_add_stay(self->survey,
                                (StorageStay){kind, what, why, guest->guest, guest->node});
}

static void add_bind(const Surveyor *self, const StorageMover *guest, const char *path)
{
    g_autofree char *part = g_strconcat("the bound directory ", path, NULL);
    add_part_stay(self, guest, "bind", part,
                  "copy the files yourself, and bind their new directory");
}

static void add_volume(const Surveyor *self, const StorageMover *guest, const SpecPart *disk,
                       json_t *disks)
{
    if (wire_array_find(disks, "volume", disk->volume))
        return;

    json_t *users = get_users(self, get_place(self, guest->node), disk->volume);
    wire_array_add(users, guest->name);

    if (disk->cdrom && !disk->seed) {
        g_autofree char *part = g_strdup_printf("the CD %s in the drive", disk->volume);
        add_part_stay(self, guest, "cd", part, "eject it, or insert one of another storage");
        return;
    }

    const DrainedDisk moved = {disk->name, disk->volume, disk->format, disk->size};
    (void)json_array_append_new(disks, drained_disk_json(&moved));
}

static void add_parts(const Surveyor *self, const StorageMover *guest, const char *directory,
                      SpecParts spec, json_t *disks)
{
    WIRE_EACH (spec_part, disk, spec.disks) {
        if (g_str_has_prefix(disk.volume, self->prefix))
            add_volume(self, guest, &disk, disks);
        else if (is_below(disk.volume, directory))
            add_bind(self, guest, disk.volume);
    }

    WIRE_EACH (spec_part, device, spec.devices)
        if (is_below(device.source, directory))
            add_bind(self, guest, device.source);

    if (is_below(spec.nvram, directory))
        add_part_stay(self, guest, "file", "the UEFI variables",
                      "copy the file yourself, and name the copy with 'gantry guest edit'");
}

/* The cluster's store knows who refers to the storage, so only those are missed for certain. */
static void add_unread_guest(const Surveyor *self, const StorageMover *guest,
                             const GError *failure)
{
    const json_t *users = storage_drain_facts(self->request->params).users;
    if (wire_array_find(users, "guest", guest->guest))
        storage_survey_add_stay(
            self->survey,
            (StorageStay){STAY_DISK, guest->name, failure->message, guest->guest, guest->node});
    else
        wire_array_add_printf(self->survey->unchecked, "the disks of %s: %s", guest->name,
                              failure->message);
}

static void examine_guest(const Surveyor *self, StorageMover guest, const char *directory)
{
    g_autoptr(GError) failure = NULL;
    const GuestSpecParams params = {.guest = guest.guest};
    g_autoptr(json_t) answer =
        ask(self, guest.node, "guest.spec", guest_spec_params_json(&params), &failure);
    if (!answer) {
        add_unread_guest(self, &guest, failure);
        return;
    }

    g_autoptr(json_t) disks = json_array();
    add_parts(self, &guest, directory, spec_parts(spec_answer(answer).running), disks);
    add_parts(self, &guest, directory, spec_parts(spec_answer(answer).spec), disks);

    guest.disks = disks;
    if (json_array_size(disks) > 0)
        (void)json_object_set_new(self->found, guest.guest, storage_mover_json(&guest));
}

/* ---- volumes and backups ---- */

static void list_volumes(const Surveyor *self, const char *node, const char *place)
{
    g_autoptr(GError) failure = NULL;
    const VolumeListParams params = {.storage = self->storage};
    g_autoptr(json_t) answer =
        ask(self, node, "volume.list", volume_list_params_json(&params), &failure);

    const VolumeListResult listing = volume_list_result(answer);
    const char *problem =
        answer ? wire_get_string(listing.silent, self->storage, NULL) : failure->message;
    if (problem)
        wire_array_add_printf(self->survey->unlisted, "the volumes on %s: %s", node, problem);
    else
        (void)json_object_set_new(self->listings, place, json_deep_copy(listing.volumes));
}

static void count_backups(const Surveyor *self, const char *node, const char *place)
{
    g_autoptr(GError) failure = NULL;
    const BackupListParams params = {.storage = self->storage, .brief = true};
    g_autoptr(json_t) answer =
        ask(self, node, "backup.list", backup_list_params_json(&params), &failure);

    /* These codes say that the storage has none, or can hold none. */
    if (!answer && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND &&
        wire_error_code(failure) != WIRE_ERROR_PARAMS)
        wire_array_add_printf(self->survey->unlisted, "the backups on %s: %s", node,
                              failure->message);

    const size_t count = json_array_size(backup_list_result(answer).backups);
    if (count == 0)
        return;

    g_autofree char *what = g_strdup_printf("%zu backup%s", count, count == 1 ? "" : "s");
    storage_survey_add_stay(self->survey, (StorageStay){"backups", what,
                                                        "'gantry backup copy' copies backups",
                                                        .node = *place ? place : NULL});
}

/* A container's snapshots are named after its volume, and move with it. */
static gboolean is_snapshot_of_mover(const Surveyor *self, const char *place,
                                     const char *volume)
{
    WIRE_EACH (storage_mover, guest, self->survey->movers) {
        if (!g_str_equal(get_place(self, guest.node), place))
            continue;

        WIRE_EACH (drained_disk, disk, guest.disks)
            if (g_str_has_prefix(volume, disk.volume) && volume[strlen(disk.volume)] == '.')
                return TRUE;
    }
    return FALSE;
}

static void add_unattached_volume(const Surveyor *self, const char *place,
                                  const VolumeItem *volume)
{
    StorageStay stay = {.what = volume->volume, .node = *place ? place : NULL};
    g_autofree char *needed = NULL;

    /* Only a guest's volume has this member, which is null if nobody needs it. */
    if (!json_object_get(volume->json, "users")) {
        stay.kind = "image";
        stay.why = "images, CDs and templates of containers are not moved";
    } else if (template_cache_is_name(volume->volume)) {
        stay.kind = "unused";
        stay.why = "a template's cache, which no guest needs; see 'gantry volume delete'";
    } else if (volume->users) {
        needed = g_strdup_printf("needed by %s, as a snapshot, a replica or a disk's base",
                                 volume->users);
        stay.kind = "needed";
        stay.why = needed;
    } else {
        stay.kind = "unused";
        stay.why = "unused; see 'gantry volume copy' and 'gantry volume delete'";
    }
    storage_survey_add_stay(self->survey, stay);
}

static void add_unattached_volumes(const Surveyor *self)
{
    JSON_MEMBERS (place, volumes, self->listings) {
        WIRE_EACH (volume_item, volume, volumes) {
            if (json_array_size(get_users(self, place, volume.volume)) > 0)
                continue;
            if (!is_snapshot_of_mover(self, place, volume.volume))
                add_unattached_volume(self, place, &volume);
        }
    }
}

/* ---- which guests can move ---- */

/* A linked clone becomes a full copy, so its base counts too. */
static void measure_disk(const json_t *volumes, const DrainedDisk *disk)
{
    const VolumeItem volume = volume_item(wire_array_find(volumes, "volume", disk->volume));
    const gboolean is_unmeasured = g_str_equal(volume.format, "tree") && !volume.allocation;
    if (!volume.json || is_unmeasured)
        return;

    gint64 data = volume.allocation;
    WIRE_EACH (volume_item, base, volumes)
        if (is_based_on(volume.json, base.name))
            data += base.allocation;

    const gint64 size = MAX(disk->size, volume.size);
    wire_set_integer(disk->json, "size", size);
    wire_set_integer(disk->json, "data", size ? MIN(data, size) : data);
}

/* Returns why the disk must stay (g_free), or NULL. */
static char *find_obstacle(const Surveyor *self, const char *place, const DrainedDisk *disk)
{
    const json_t *users = get_users(self, place, disk->volume);
    if (json_array_size(users) > 1)
        return g_strdup_printf("%zu guests have %s attached, and each would get its own copy: "
                               "detach it from all but one",
                               json_array_size(users), disk->volume);

    JSON_EACH (volume, json_object_get(self->listings, place))
        if (is_based_on(volume, disk->volume + strlen(self->prefix)))
            return g_strdup_printf("linked clones are based on %s. A clone that moves becomes "
                                   "a full copy, so drain again when all have moved",
                                   disk->volume);
    return NULL;
}

static void sort_guest(const Surveyor *self, StorageMover guest)
{
    const char *place = get_place(self, guest.node);
    WIRE_EACH (drained_disk, disk, guest.disks) {
        g_autofree char *why = find_obstacle(self, place, &disk);
        if (why) {
            storage_survey_add_stay(self->survey, (StorageStay){STAY_DISK, guest.name, why,
                                                                guest.guest, guest.node});
            return;
        }

        measure_disk(json_object_get(self->listings, place), &disk);
    }
    (void)json_array_append(self->survey->movers, guest.json);
}

/* The cluster's store knows the guests of nodes that cannot be asked. */
static void add_unreached_guests(const Surveyor *self)
{
    WIRE_EACH (storage_user, user, storage_drain_facts(self->request->params).users) {
        if (wire_array_has(self->examined, user.node))
            continue;

        g_autofree char *why =
            g_strdup_printf("its node %s is offline, or does not answer", user.node);
        storage_survey_add_stay(
            self->survey, (StorageStay){STAY_DISK, user.name, why, user.guest, user.node});
    }
}

/* ---- jobs ---- */

/* destination: "nas", or "local on node1, nas on node2". */
static gboolean is_destination(const char *destination, const char *storage)
{
    SPLIT_EACH (part, destination, ", ")
        if (strcspn(part, " ") == strlen(storage) && g_str_has_prefix(part, storage))
            return TRUE;
    return FALSE;
}

static void add_job(const Surveyor *self, const char *name, const char *why)
{
    g_autofree char *what = g_strconcat("the job ", name, NULL);
    if (!wire_array_find(self->survey->stays, "what", what))
        storage_survey_add_stay(self->survey, (StorageStay){"job", what, why});
}

static json_t *list_jobs(const Surveyor *self, const char *method)
{
    g_autoptr(GError) failure = NULL;
    json_t *answer = ask(self, get_own_node(self), method, NULL, &failure);
    if (!answer)
        wire_array_add_printf(self->survey->unlisted, "the jobs: %s", failure->message);
    return answer;
}

static void add_jobs(const Surveyor *self)
{
    g_autoptr(json_t) backups = list_jobs(self, "backup.jobs");
    WIRE_EACH (backup_job_item, job, backup_jobs_result(backups).jobs)
        if (is_destination(job.destination, self->storage))
            add_job(self, job.name, "writes backups there; see 'gantry backup job-set'");

    g_autoptr(json_t) copies = list_jobs(self, "backup.copies");
    WIRE_EACH (copy_item, job, backup_copies_result(copies).jobs)
        if (g_strcmp0(job.to, self->storage) == 0 || g_strcmp0(job.from, self->storage) == 0)
            add_job(self, job.name,
                    "copies backups from or to it; see 'gantry backup copy-set'");

    g_autoptr(json_t) others = list_jobs(self, "schedule.list");
    WIRE_EACH (schedule_item, job, schedule_list_result(others).schedules)
        if (g_strcmp0(storage_show_params(job.params).storage, self->storage) == 0)
            add_job(self, job.name, "names the storage; see 'gantry schedule set'");
}

/* ---- nodes ---- */

static gboolean examine_guests(const Surveyor *self, const char *node, const char *directory,
                               GError **error)
{
    g_autoptr(json_t) answer = ask(self, node, "guest.list", NULL, error);
    if (!answer)
        return FALSE;

    WIRE_EACH (cluster_guest_item, item, json_object_get(answer, "guests")) {
        if (!job_may_continue(self->job, error))
            return FALSE;

        const gboolean is_template = g_strcmp0(item.state, "template") == 0;
        examine_guest(self, (StorageMover){item.id, item.name, node, is_template}, directory);
    }

    wire_array_add(self->examined, node);
    return TRUE;
}

static gboolean examine_node(const Surveyor *self, const char *node, GError **error)
{
    g_autoptr(json_t) answer = ask(self, node, "storage.list", NULL, error);
    if (!answer)
        return FALSE;

    const json_t *storages = json_object_get(answer, "storages");
    const StorageItem source = storage_item(wire_array_find(storages, "id", self->storage));
    if (!source.json)
        return TRUE;

    const char *to = storage_drain_params(self->request->params).to;
    (void)json_object_set(self->survey->targets, node, wire_array_find(storages, "id", to));

    const char *place = source.shared ? EVERYWHERE : node;
    wire_set_string(self->places, node, place);
    if (!json_object_get(self->listings, place)) {
        list_volumes(self, node, place);
        count_backups(self, node, place);
    }
    return examine_guests(self, node, source.path, error);
}

static void examine_member(const Surveyor *self, const char *node, gboolean is_online)
{
    const WireStrings nodes = storage_drain_facts(self->request->params).nodes;
    if (nodes.count > 0 && !wire_strings_contain(nodes, node))
        return;

    g_autoptr(GError) failure = NULL;
    if (is_online && examine_node(self, node, &failure))
        return;

    /* Any node lists all of a shared storage, and the store knows the guests. */
    const gboolean is_listed = json_object_get(self->listings, EVERYWHERE) != NULL;
    wire_array_add_printf(is_listed ? self->survey->unchecked : self->survey->unlisted,
                          "what %s has: %s", node,
                          failure ? failure->message : "it is offline");
}

gboolean storage_survey_take(const TaskRequest *request, const Job *job, StorageSurvey *survey,
                             GError **error)
{
    *survey =
        (StorageSurvey){json_array(), json_array(), json_array(), json_array(), json_object()};
    const char *storage = storage_drain_params(request->params).storage;
    g_auto(Surveyor) self = {.request = request,
                             .job = job,
                             .links = links_new(request, FALSE),
                             .survey = survey,
                             .storage = storage,
                             .prefix = g_strconcat(storage, ":", NULL),
                             .listings = json_object(),
                             .users = json_object(),
                             .examined = json_array(),
                             .found = json_object(),
                             .places = json_object()};

    const char *own = get_own_node(&self);
    g_autoptr(json_t) cluster = ask(&self, own, "cluster.status", NULL, error);
    if (!cluster)
        return FALSE;

    examine_member(&self, own, TRUE);
    WIRE_EACH (member_item, node, cluster_status_result(cluster).nodes)
        if (!g_str_equal(node.name, own))
            examine_member(&self, node.name, node.member);
    if (!job_may_continue(job, error))
        return FALSE;

    JSON_MEMBERS (id, guest, self.found)
        sort_guest(&self, storage_mover(guest));
    add_unreached_guests(&self);
    add_unattached_volumes(&self);
    add_jobs(&self);
    return TRUE;
}
