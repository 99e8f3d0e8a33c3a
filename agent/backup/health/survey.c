#include "agent/backup/health/survey.h"

#include "agent/backup/foreign.h"
#include "agent/backup/health/days.h"
#include "agent/backup/health/health.h"
#include "agent/backup/storage.h"
#include "backend/backup/check/verdict.h"
#include "backend/backup/datastore/datastore.h"
#include "backend/storage/drivers/s3.h"

#include <time.h>

/* Seconds after its last backup for which a cluster counts as a writer: covers a weekly job. */
enum { WRITER_LIFETIME = 8 * 86400 };

/* anonymous: it has a manifest, or a part of one, that identifies no guest. */
#define SURVEYED_BACKUP(X)                                                                     \
    X(TEXT, id)                                                                                \
    X(TEXT, group)                                                                             \
    X(INTEGER, time)                                                                           \
    X(BOOLEAN, damaged)                                                                        \
    X(BOOLEAN, partial)                                                                        \
    X(BOOLEAN, unreadable)                                                                     \
    X(BOOLEAN, anonymous) X(STRING, cluster) X(STRING, node) X(STRING, identity) X(STRING, uuid)
WIRE_STRUCT(SurveyedBackup, surveyed_backup, SURVEYED_BACKUP)

static BackupOwner find_id_holder(const SurveyOrder *order, const char *group)
{
    return backup_owner(json_object_get(order->owners, backup_group_guest_id(group)));
}

/* Returns {IDENTITY: ID} for the guests that had the group's ID until a join, or NULL. */
static const json_t *find_former_holders(const SurveyOrder *order, const char *group)
{
    return json_object_get(backup_claims(order->claims).renumbered,
                           backup_group_guest_id(group));
}

/* Whether a guest of this node has the group's ID, or had it. */
static gboolean is_local_group(const SurveyOrder *order, const char *group)
{
    JSON_MEMBERS (identity, id, find_former_holders(order, group))
        if (g_str_equal(find_id_holder(order, json_string_value(id)).node, order->node))
            return TRUE;
    return g_str_equal(find_id_holder(order, group).node, order->node);
}

static BackupOrigin origin_of_row(const SurveyedBackup *row)
{
    return (BackupOrigin){.group = row->group,
                          .identity = row->identity,
                          .uuid = row->uuid,
                          .cluster = row->cluster,
                          .node = row->node,
                          .time = row->time};
}

/* ---- listing ---- */

static json_t *describe_backup(const Backup *backup, gconstpointer order)
{
    const gboolean is_finished = backup->manifest || backup_is_damaged(backup);
    if (!is_finished || backup->future || backup->lacks_key)
        return NULL;
    if (!find_id_holder(order, backup->group).id && !find_former_holders(order, backup->group))
        return NULL;

    const BackupOrigin origin = backup_origin_of(backup);
    const gboolean unreadable = g_str_equal(backup_get_state_name(backup), "unreadable");
    return surveyed_backup_json(
        &(SurveyedBackup){.id = backup->name,
                          .group = backup->group,
                          .time = backup->time,
                          .damaged = backup_is_damaged(backup),
                          .partial = backup_is_partial(backup->manifest),
                          .unreadable = unreadable,
                          .anonymous = backup->manifest && !origin.uuid,
                          .cluster = origin.cluster,
                          .node = origin.node,
                          .identity = origin.identity,
                          .uuid = origin.uuid});
}

/* The counts of a BackupSurvey, which include the backups of deleted guests. They are atomic.
 */
typedef struct {
    gint backups, marked, rewritten, lost, archived, small_chunks;
} Counts;

typedef struct {
    const SurveyOrder *order;
    Counts *counts;
} Census;

/* A container's manifest has a chunk size too, which applies to nothing. */
static gboolean has_small_chunks(const Backup *backup)
{
    if (backup_info_from_manifest(backup->manifest).chunk_size != CHUNK_SIZE_SMALL)
        return FALSE;

    JSON_EACH (file, json_object_get(backup->manifest, "files"))
        if (g_str_has_suffix(wire_get_string(file, "filename", ""), ".fidx"))
            return TRUE;
    return FALSE;
}

static json_t *count_and_describe_backup(const Backup *backup, gconstpointer user)
{
    const Census *census = user;
    Counts *counts = census->counts;
    if (backup->manifest && !g_str_has_prefix(backup->name, "vzdump-"))
        g_atomic_int_inc(&counts->backups);
    if (backup->is_rewritten)
        g_atomic_int_inc(&counts->rewritten);
    if (has_small_chunks(backup))
        g_atomic_int_inc(&counts->small_chunks);

    const BackupMark mark = backup_mark_from_manifest(backup->manifest);
    if (backup_mark_is_from_audit(mark)) {
        g_atomic_int_inc(&counts->marked);
        if (!backup_is_foreign(census->order->claims, backup))
            g_atomic_int_inc(mark == BACKUP_MARK_ARCHIVED ? &counts->archived : &counts->lost);
    }
    return describe_backup(backup, census->order);
}

/* Adds the origins of these guests' backups, from their manifests. */
static gboolean read_origins(const SurveyOrder *order, WireStrings guests, json_t *origins,
                             GError **error)
{
    if (guests.count == 0)
        return TRUE;

    const BackupListing listing = {
        .row = describe_backup,
        .user = order,
        .search = {.word = wire_strings_get_nth(guests, 0), .ids = guests}};
    g_autoptr(json_t) rows = json_array();
    if (!backup_storage_list_backups(order->catalog, order->storage, &listing, rows, error))
        return FALSE;

    WIRE_EACH (surveyed_backup, row, rows) {
        const SurveyedBackup origin = {.partial = row.partial,
                                       .cluster = row.cluster,
                                       .node = row.node,
                                       .identity = row.identity,
                                       .uuid = row.uuid};
        if (row.uuid || row.anonymous)
            json_object_set_new(origins, row.id, surveyed_backup_json(&origin));
    }
    return TRUE;
}

/* A server's list identifies no guest, and each manifest costs a request. So they are read only
 * for this node's guests, when one has a new backup. Returns BackupSurvey.origins. */
static json_t *identify_rows(const SurveyOrder *order, json_t *rows, GError **error)
{
    g_autoptr(json_t) origins = json_object();
    g_autoptr(json_t) unread = json_array();
    WIRE_EACH (surveyed_backup, row, rows) {
        if (!row.anonymous)
            continue;

        const char *id = backup_group_guest_id(row.group);
        const json_t *known = json_object_get(order->origins, row.id);
        if (known)
            json_object_set_new(origins, row.id, json_deep_copy(known));
        else if (is_local_group(order, row.group) && !wire_array_has(unread, id))
            wire_array_add(unread, id);
    }

    if (!read_origins(order, wire_strings_from_json(unread), origins, error))
        return NULL;

    WIRE_EACH (surveyed_backup, row, rows)
        (void)json_object_update_missing(row.json, json_object_get(origins, row.id));
    return g_steal_pointer(&origins);
}

/* A backup that was pruned before its manifest could be read may have been anybody's. */
static gboolean has_unknown_origin(const SurveyOrder *order, const json_t *origins,
                                   const SurveyedBackup *row)
{
    if (!row->anonymous || row->damaged || json_object_get(origins, row->id))
        return FALSE;
    return is_local_group(order, row->group);
}

/* Returns the ID of the backup's guest, or NULL if the cluster does not have it. Number and
 * time decide for a backup that identifies no guest. */
static const char *find_present_guest(const SurveyOrder *order, const SurveyedBackup *row)
{
    if (!row->uuid) {
        const BackupOwner holder = find_id_holder(order, row->group);
        return row->time >= holder.created ? holder.id : NULL;
    }

    const BackupOrigin origin = origin_of_row(row);
    return backup_find_owner(order->owners, order->claims, &origin).id;
}

/* ---- other writers ---- */

static void keep_if_newer(json_t *newest, const char *key, const SurveyedBackup *row)
{
    if (row->time > surveyed_backup(json_object_get(newest, key)).time)
        json_object_set(newest, key, row->json);
}

/* Backups from before a guest was restored here do not show that their cluster still exists. */
static gboolean is_by_other_writer(const SurveyOrder *order, const SurveyedBackup *row)
{
    const BackupOrigin origin = origin_of_row(row);
    if (!backup_origin_is_foreign(order->claims, &origin))
        return FALSE;

    const BackupOwner restored = backup_match_guest(order->owners, &origin);
    return !restored.id || row->time > restored.created;
}

/* Returns BackupSurvey.other_writers. Only each cluster's newest backup of a guest ID counts,
 * so the first one in another namespace ends the conflict for both. */
static json_t *find_other_writers(const SurveyOrder *order, const json_t *rows, gint64 now)
{
    g_autoptr(json_t) own = json_object(), others = json_object();
    WIRE_EACH (surveyed_backup, row, rows) {
        if (!row.cluster || row.time < now - WRITER_LIFETIME)
            continue;

        const char *guest = backup_group_guest_id(row.group);
        g_autofree char *writer = g_strconcat(guest, " ", row.cluster, NULL);
        const char *owner = find_present_guest(order, &row);
        if (owner)
            keep_if_newer(own, owner, &row);
        else if (is_by_other_writer(order, &row))
            keep_if_newer(others, writer, &row);
    }

    json_t *writers = json_object();
    JSON_MEMBERS (writer, newest, others) {
        const SurveyedBackup other = surveyed_backup(newest);
        const char *guest = backup_group_guest_id(other.group);
        if (g_str_equal(surveyed_backup(json_object_get(own, guest)).group, other.group))
            wire_set_string(writers, guest, other.cluster);
    }
    return writers;
}

/* ---- the survey ---- */

static gint64 thread_cpu_microseconds(void)
{
    struct timespec time = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return time.tv_sec * G_USEC_PER_SEC + time.tv_nsec / 1000;
}

/* During an outage, what was known of the rules stands. */
static char *find_hazard(const SurveyOrder *order)
{
    char *hazard;
    g_autoptr(GError) failure = NULL;
    if (storage_s3_find_hazard(order->catalog, order->storage, &hazard, &failure))
        return hazard;
    return wire_error_code(failure) == WIRE_ERROR_NOT_ALLOWED ? NULL : g_strdup(order->hazard);
}

static gboolean is_used_by_server(const SurveyOrder *order)
{
    g_autoptr(BackupStore) store = NULL;
    if (!backup_storage_open_if_exists(order->catalog, order->storage, FALSE, &store, NULL))
        return FALSE;
    return store && datastore_is_used_by_server(store);
}

gpointer backup_survey_storage(gpointer data, GError **error)
{
    const SurveyOrder order = survey_order(data);
    const gint64 began = wire_now_unix_seconds();
    const gint64 cpu_before = thread_cpu_microseconds();
    Counts counts = {0};
    const Census census = {.order = &order, .counts = &counts};
    const BackupListing listing = {
        .row = count_and_describe_backup, .user = &census, .brief = TRUE};
    g_autoptr(json_t) rows = json_array();
    if (!backup_storage_list_backups(order.catalog, order.storage, &listing, rows, error))
        return NULL;

    g_autoptr(json_t) origins = identify_rows(&order, rows, error);
    if (!origins)
        return NULL;

    g_autoptr(json_t) newest = json_object();
    g_autoptr(json_t) good = json_object();
    g_autoptr(json_t) good_days = json_object();
    g_autoptr(json_t) bad_days = json_object();
    WIRE_EACH (surveyed_backup, row, rows) {
        const char *guest = find_present_guest(&order, &row);
        if (!guest || has_unknown_origin(&order, origins, &row))
            continue;
        if (row.partial)
            continue;

        const NewestBackup backup = {.guest = guest,
                                     .time = row.time,
                                     .damaged = row.damaged,
                                     .unreadable = row.unreadable};
        backup_days_add(backup.damaged ? bad_days : good_days, backup.guest, backup.time,
                        began);
        if (!backup.damaged && backup.time > wire_get_integer(good, backup.guest, 0))
            wire_set_integer(good, backup.guest, backup.time);
        if (backup.time > newest_backup(json_object_get(newest, backup.guest)).time)
            json_object_set_new(newest, backup.guest, newest_backup_json(&backup));
    }

    if (counts.small_chunks > 0 && !is_used_by_server(&order))
        counts.small_chunks = 0;

    g_autoptr(json_t) other_writers = find_other_writers(&order, rows, began);
    g_autofree char *hazard = find_hazard(&order);
    return backup_survey_json(&(BackupSurvey){.time = began,
                                              .newest = newest,
                                              .good = good,
                                              .good_days = good_days,
                                              .bad_days = bad_days,
                                              .other_writers = other_writers,
                                              .origins = origins,
                                              .backups = counts.backups,
                                              .marked = counts.marked,
                                              .rewritten = counts.rewritten,
                                              .lost = counts.lost,
                                              .archived = counts.archived,
                                              .hazard = hazard,
                                              .small_chunks = counts.small_chunks,
                                              .cpu = thread_cpu_microseconds() - cpu_before});
}
