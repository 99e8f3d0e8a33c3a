/* site/record - what one site tells the other: its claims on their guests (ownership.h).
 *
 * A record is a small encrypted backup in the group ns/WRITER/host/gantry-site-READER, so that
 * every kind of store can hold one, and only a holder of the key can write one. Records are
 * ordered by their serial numbers, never by their dates. A site writes only in its own
 * namespace. The functions that take a store block. */
#pragma once

#include "backend/backup/backup.h"
#include "backend/site/ownership.h"

enum {
    SITE_RECORD_FORMAT = 1,
    SITE_RECORD_MAX = 900 << 10, /* bytes, so that it fits a document of the cluster */
};

/* site: the writer. partner: the reader. cluster: the writer's ID, as in its backups. every:
 * seconds between its backups. guests: a SiteEntry by key, which is the guest's UUID. time: the
 * date of the backup that it was read from. */
/* clang-format off */
#define SITE_RECORD(X)                                                                         \
    X(INTEGER, format) X(TEXT, site) X(TEXT, partner) X(TEXT, cluster) X(INTEGER, serial)      \
    X(INTEGER, every) X(JSON, guests) X(INTEGER, time)
WIRE_STRUCT(SiteRecord, site_record, SITE_RECORD)

/* generation, standing, offer, agreed: a SiteClaim.
 * id, name, runs: the guest at the writer; while it is due, at the other site.
 * since: when the writer began to protect it, in seconds since 1970.
 * backup: the one that this generation began with; none for the first.
 * seized: the writer has begun this generation without asking.
 * obstacles, warnings: the answer to an offer.
 * task, node: the handover or arrival that is under way.
 * target, new_name: where an arrival restores it, and as what. failure: why that has failed.
 * lingers: the writer's original still runs. kept: it is gone from the pairing, but exists.
 * offered: the backup that the other site shall judge an offer by. */
#define SITE_ENTRY(X)                                                                          \
    X(INTEGER, generation) X(TEXT, standing) X(INTEGER, offer) X(BOOLEAN, agreed)              \
    X(TEXT, id) X(TEXT, name) X(BOOLEAN, runs) X(INTEGER, since) X(STRING, backup)             \
    X(BOOLEAN, seized) X(STRINGS, obstacles) X(STRINGS, warnings) X(STRING, task)              \
    X(STRING, node) X(STRING, target) X(STRING, new_name) X(STRING, failure) X(BOOLEAN, lingers) \
    X(BOOLEAN, kept) X(STRING, offered)
/* clang-format on */
WIRE_STRUCT(SiteEntry, site_entry, SITE_ENTRY)

/* record may be NULL. A guest that it lacks has an empty entry, and no claim. */
SiteEntry site_record_get_entry(const json_t *record, const char *uuid);
SiteClaim site_record_get_claim(const json_t *record, const char *uuid);
/* Whether the writer still has a guest that is gone from the pairing. */
gboolean site_entry_is_unprotected(SiteEntry entry);

/* Whether a backup group holds records. No retention or copy job touches those. */
gboolean site_record_has_group(const char *group);
/* Whether some site keeps its records for `reader` in the namespace whose groups begin with
 * `prefix`. FALSE if the store cannot tell. */
gboolean site_record_is_below(BackupStore *store, const char *prefix, const char *reader);

/* Returns the name (g_free) of the writer's current record, or "" if it has none. Fails with
 * WIRE_ERROR_PARSE if one that may be newer is damaged. */
char *site_record_find(BackupStore *store, const char *writer, const char *reader,
                       GError **error);
/* Returns that record. Fails with WIRE_ERROR_PARSE if it is damaged or forged, and with
 * WIRE_ERROR_STATE if its key is missing or its format is too new. */
json_t *site_record_read(BackupStore *store, const char *name, const char *writer,
                         const char *reader, GError **error);
/* Writes the record, and removes all but a few earlier ones. replaces_all: also those that
 * claim to be later. The store must have a key for new backups. */
gboolean site_record_write(BackupStore *store, const json_t *record, gboolean replaces_all,
                           GError **error);
