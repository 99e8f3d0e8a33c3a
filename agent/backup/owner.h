/* backup/owner - which guest a backup is of.
 *
 * Names and numbers are reused, so a backup belongs to the guest that has both its ID and its
 * identity (guest/inventory/documents.h), or else its UUID, which a restore keeps. Backups of
 * hand-made containers from before 0.3.0 have only a path to go by. Another cluster's backups
 * belong to no guest here: see foreign.h, also for `claims`. A guest that a join has renumbered
 * also owns its backups under its former IDs, which stay in those groups.
 *
 * A `word` is what a user calls a guest: vm/100, 100, ns/a/vm/100 or a name. The functions
 * that take no Agent are pure. */
#pragma once

#include "agent/agent.h"
#include "backend/backup/backup.h"

/* uuid: a container's, if it has one. created: seconds since
 * 1970, or 0. */
#define BACKUP_OWNER(X)                                                                        \
    X(STRING, id)                                                                              \
    X(TEXT, node)                                                                              \
    X(TEXT, name)                                                                              \
    X(STRING, identity)                                                                        \
    X(TEXT, native)                                                                            \
    X(STRING, uuid) X(INTEGER, created) X(STRING, interim_identity) X(STRINGS, former_ids)
WIRE_STRUCT(BackupOwner, backup_owner, BACKUP_OWNER)

/* What a backup records of its guest. Borrowed; all but the group may be NULL. */
typedef struct {
    const char *group, *name, *identity;
    const char *uuid; /* or the path of a container that has none */
    const char *cluster, *node;
    gint64 time;
} BackupOrigin;

/* Returns a new object with a BackupOwner for each guest of the cluster, by ID. */
json_t *backup_owners_read(const Agent *agent);
/* Whether some guest is called that now. */
gboolean backup_owners_contain(const json_t *owners, const char *word);
/* Returns a new array with the present and former IDs of the guests that are called that now.
 * word may be NULL. */
json_t *backup_owners_list_ids(const json_t *owners, const char *word);
/* Returns the backup's guest. Its `id` is NULL if the cluster does not have it. */
BackupOwner backup_find_owner(const json_t *owners, const json_t *claims,
                              const BackupOrigin *origin);
/* Likewise, but for a foreign backup returns the guest that adopting it would give it to. */
BackupOwner backup_match_guest(const json_t *owners, const BackupOrigin *origin);

BackupOrigin backup_origin_of(const Backup *backup);
/* Whether two backups are of one guest, in whichever namespaces and clusters. */
gboolean backup_origins_match(const BackupOrigin *one, const BackupOrigin *other);

/* Returns vm/100 for ns/a/vm/100, borrowed. */
const char *backup_group_guest_id(const char *group);
/* Returns the group (g_free) of the guest with that ID, in the namespace of `group`. */
char *backup_group_with_guest_id(const char *group, const char *id);
/* Whether the word is the group, or its number. */
gboolean backup_group_is_called(const char *group, const char *word);

/* These return a new array that borrows from `all`, in the same order. */

/* Selects the backups of the same guest as `sample`. */
GPtrArray *backup_select_same_guest(const GPtrArray *all, const Backup *sample);
/* Selects the backups of the guest that is called `word` now, or else of the last deleted one
 * that was. A number or ID also selects the backups in its group that identify no guest.
 * Includes the foreign ones that the user may mean, so that a plan shows them as spared. */
GPtrArray *backup_select_by_word(const GPtrArray *all, const json_t *owners,
                                 const json_t *claims, const char *word);
/* Selects the backups that deleted guests got while they had the name. Leaves out namespaces,
 * where another cluster's guests would look deleted. */
GPtrArray *backup_select_deleted(const GPtrArray *all, const json_t *owners, const char *name);
