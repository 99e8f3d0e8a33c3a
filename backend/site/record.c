#include "backend/site/record.h"

#include "backend/backup/name.h"
#include "backend/base/error.h"
#include "backend/wire/vocabulary.h"

#include <string.h>

#define GROUP  "host/gantry-site-"
#define BLOB   "record.json.blob"
#define SERIAL "site-serial" /* in the manifest, unsigned: it only says which one to read */

enum { KEPT = 3, KEY_MAX = 64 };
#define NUMBER_MAX (G_GINT64_CONSTANT(1) << 50)

SiteEntry site_record_get_entry(const json_t *record, const char *uuid)
{
    return site_entry(json_object_get(site_record(record).guests, uuid));
}

SiteClaim site_record_get_claim(const json_t *record, const char *uuid)
{
    const SiteEntry entry = site_record_get_entry(record, uuid);
    return (SiteClaim){.generation = entry.generation,
                       .standing = site_standing_from_name(entry.standing),
                       .offer = entry.offer,
                       .agreed = entry.agreed};
}

/* Before 0.6.0 no record has `kept`, but each forgets a deleted guest's first generation. An
 * entry of that generation with a backup was made up from that backup. */
gboolean site_entry_is_unprotected(SiteEntry entry)
{
    if (site_standing_from_name(entry.standing) != SITE_GONE)
        return FALSE;
    return entry.kept || (entry.generation == 1 && !entry.backup);
}

gboolean site_record_has_group(const char *group)
{
    return strstr(group, "/" GROUP) != NULL;
}

gboolean site_record_is_below(BackupStore *store, const char *prefix, const char *reader)
{
    g_autofree char *group = g_strconcat(prefix, GROUP, reader, NULL);
    g_autoptr(GPtrArray) all = backup_list(store, group, NULL);
    return all && all->len > 0;
}

static char *format_group(const char *writer, const char *reader)
{
    g_autofree char *group = g_strconcat(GROUP, reader, NULL);
    return backup_group_path(writer, group);
}

static gint64 get_listed_serial(const json_t *manifest)
{
    return wire_get_integer(backup_manifest(manifest).unprotected, SERIAL, 0);
}

/* ---- reading ---- */

static gpointer fail_unusable(GError **error, const char *name, const char *writer,
                              const char *fault)
{
    return wire_fail_null(error, WIRE_ERROR_PARSE,
                          "the record of site %s is damaged or forged: %s. That site replaces "
                          "it if it runs. Otherwise check who can write there, and delete the "
                          "backup %s",
                          writer, fault, name);
}

char *site_record_find(BackupStore *store, const char *writer, const char *reader,
                       GError **error)
{
    g_autofree char *group = format_group(writer, reader);
    g_autoptr(GPtrArray) all = backup_list(store, group, error);
    if (!all)
        return NULL;

    const Backup *best = NULL;
    PTR_EACH (const Backup, backup, all)
        if (get_listed_serial(backup->manifest) >
            get_listed_serial(best ? best->manifest : NULL))
            best = backup;

    PTR_EACH (const Backup, backup, all) {
        if (backup == best)
            break;
        if (backup->unreadable)
            return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE, "cannot read %s: %s",
                                  backup->name, backup->problem);

        if (backup->problem)
            return fail_unusable(error, backup->name, writer, backup->problem);
        if (backup->manifest && get_listed_serial(backup->manifest) <= 0)
            return fail_unusable(error, backup->name, writer, "it has no serial number");
    }
    return g_strdup(best ? best->name : "");
}

static gboolean is_valid_entry(const char *uuid, const json_t *json)
{
    const SiteEntry entry = site_entry(json);
    if (strlen(uuid) > KEY_MAX || !backup_name_part_is_valid(uuid, strlen(uuid)))
        return FALSE;
    if (site_standing_from_name(entry.standing) == SITE_UNKNOWN)
        return FALSE;
    if (entry.generation < 1 || entry.generation > NUMBER_MAX)
        return FALSE;
    if (entry.offer < 0 || entry.offer > NUMBER_MAX || entry.since < 0)
        return FALSE;
    if (entry.backup && !backup_name_split(entry.backup, NULL, NULL, NULL))
        return FALSE;

    GuestKind kind;
    int number;
    return guest_id_parse(entry.id, &kind, &number);
}

/* Returns a static text, or NULL. */
static const char *find_fault(const json_t *json, gint64 serial, const char *writer,
                              const char *reader)
{
    const SiteRecord record = site_record(json);
    if (record.format != SITE_RECORD_FORMAT || !json_is_object(record.guests))
        return "it is no record";
    if (record.every <= 0 || record.every > NUMBER_MAX)
        return "its interval is invalid";
    if (!g_str_equal(record.site, writer) || !g_str_equal(record.partner, reader))
        return "it was written for another pair of sites";
    if (record.serial != serial || serial > NUMBER_MAX)
        return "its serial number was changed";

    JSON_MEMBERS (uuid, entry, record.guests)
        if (!is_valid_entry(uuid, entry))
            return "a guest's entry is invalid";
    return NULL;
}

static json_t *read_json(const BackupReader *opened, GError **error)
{
    if (!opened->session->key)
        return wire_fail_null(error, WIRE_ERROR_PARSE, "it is not signed");
    if (backup_file_size(opened->manifest, BLOB) > SITE_RECORD_MAX)
        return wire_fail_null(error, WIRE_ERROR_PARSE, "it is too large");

    g_autoptr(GBytes) blob = backup_reader_read_blob(opened, BLOB, error);
    if (!blob)
        return NULL;
    if (g_bytes_get_size(blob) > SITE_RECORD_MAX)
        return wire_fail_null(error, WIRE_ERROR_PARSE, "it is too large");

    json_t *json = json_loadb(g_bytes_get_data(blob, NULL), g_bytes_get_size(blob),
                              JSON_REJECT_DUPLICATES, NULL);
    if (!json)
        return wire_fail_null(error, WIRE_ERROR_PARSE, "it is not JSON");
    return json;
}

json_t *site_record_read(BackupStore *store, const char *name, const char *writer,
                         const char *reader, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(BackupReader) opened = backup_reader_open(store, name, NULL, &failure);
    g_autoptr(json_t) record = opened ? read_json(opened, &failure) : NULL;
    if (!record && backup_error_is_damage(failure))
        return fail_unusable(error, name, writer, failure->message);
    if (!record && wire_error_code(failure) == WIRE_ERROR_STATE)
        return wire_fail_null(
            error, WIRE_ERROR_STATE,
            "the record of site %s is forged, or its key is missing here: %s. "
            "Take a key only from that site; otherwise delete the backup %s",
            writer, failure->message, name);
    if (!record)
        return wire_pass_null(error, &failure);

    if (site_record(record).format > SITE_RECORD_FORMAT)
        return wire_fail_null(error, WIRE_ERROR_STATE,
                              "the record of site %s is of a newer release of Gantry: upgrade "
                              "this cluster",
                              writer);

    const char *fault = find_fault(record, get_listed_serial(opened->manifest), writer, reader);
    if (fault)
        return fail_unusable(error, name, writer, fault);

    wire_set_integer(record, "time", backup_manifest(opened->manifest).time);
    return g_steal_pointer(&record);
}

/* ---- writing ---- */

/* A backup server takes nothing older than a group's newest backup. One record of a wrong clock
 * must not hold back the next. */
static BackupWriter *open_writer(BackupStore *store, const char *group, GError **error)
{
    g_autoptr(GError) failure = NULL;
    BackupWriter *writer = backup_writer_new(store, group, NULL, &failure);
    if (writer)
        return writer;
    if (wire_error_code(failure) != WIRE_ERROR_CONFLICT)
        return wire_pass_null(error, &failure);

    g_autoptr(GPtrArray) all = backup_list(store, group, error);
    if (!all)
        return NULL;

    gint64 earliest = 0;
    PTR_EACH (const Backup, backup, all)
        earliest = MAX(earliest, backup->time + 1);
    return backup_writer_new_not_before(store, group, earliest, NULL, error);
}

static char *put_record(BackupStore *store, const char *group, const json_t *json,
                        GError **error)
{
    const SiteRecord record = site_record(json);
    if (!store->key)
        return wire_fail_null(error, WIRE_ERROR_STATE,
                              "storage %s has no key, so anybody could forge a site's record: "
                              "see 'gantry backup encrypt'",
                              store->storage);

    /* A locked record could not be removed, and there is one for each change. */
    if (store->ops->lock_new_backups)
        store->ops->lock_new_backups(store, 0);

    /* A storage that is too full for backups must still carry a recovery's claims. */
    store->uses_reserve = TRUE;
    g_autoptr(BackupWriter) writer = open_writer(store, group, error);
    if (!writer)
        return NULL;

    g_autofree char *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
    if (!backup_writer_add_secret_blob(writer, BLOB, text, error))
        return NULL;

    g_autoptr(json_t) unprotected = json_pack("{s:I}", SERIAL, (json_int_t)record.serial);
    wire_set_string_printf(unprotected, "notes",
                           "tells site %s which guests %s owns: keep this", record.partner,
                           record.site);
    if (!backup_writer_finish(writer, unprotected, error))
        return NULL;
    return g_strdup(backup_writer_get_backup_name(writer));
}

gboolean site_record_write(BackupStore *store, const json_t *json, gboolean replaces_all,
                           GError **error)
{
    const SiteRecord record = site_record(json);
    g_autofree char *group = format_group(record.site, record.partner);
    g_autofree char *name = put_record(store, group, json, error);
    if (!name)
        return FALSE;

    /* The other site may be reading one of the last few. What cannot be removed now is tried
     * again after the next change. */
    guint kept = 1;
    g_autoptr(GPtrArray) all = backup_list(store, group, NULL);
    PTR_EACH (const Backup, backup, all) {
        const gint64 serial = get_listed_serial(backup->manifest);
        if (g_str_equal(backup->name, name) || (!backup->manifest && !backup->problem))
            continue;
        if (!replaces_all && (serial >= record.serial || kept++ < KEPT))
            continue;

        (void)store->ops->remove(store, backup->name, NULL);
    }
    return TRUE;
}
