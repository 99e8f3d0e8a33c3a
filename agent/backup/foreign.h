/* backup/foreign - tells other clusters' backups from this one's, in a storage that they share.
 *
 * A restore keeps a guest's number and UUID, but gives it a new identity. So a backup is
 * foreign if it records another cluster, and another identity than that of the guest that has
 * its ID here, or had it until a join. A foreign backup can be listed, restored, copied and
 * deleted by name. Nothing prunes it, or counts it for a guest. A backup that records no
 * cluster is never foreign. Where both sides of a split may have the guest
 * (cluster/store/parting.h), the identity proves nothing.
 *
 * An adoption makes a guest's foreign backups count as this cluster's, on every storage:
 *
 *    cluster/adopted/THIS   {"OTHER/IDENTITY": TIME}, where THIS and OTHER are clusters' IDs
 *
 * It covers those up to TIME, so what the other cluster writes later is foreign again. It is
 * not in the manifests, which may be locked or read-only. Its path keeps it out of the settings
 * in backups, and voids it on a node that leaves: no third cluster inherits it. */
#pragma once

#include "agent/backup/owner.h"
#include "agent/rpc/request.h"
#include "backend/store/store.h"

/* What makes a backup this cluster's. cluster: BackupInfo.cluster of its new backups. A single
 * node keeps that when it founds a cluster, and gets another when it joins or leaves one; its
 * guests keep their identities. identities: by guest ID. adopted: the document above.
 * doubted: the IDs of guests whose backups nothing prunes (guest/inventory/identity.h).
 * partings: from cluster_partings_read(). cut_off: this node's name, if it has no quorum.
 * renumbered: {FORMER ID: {IDENTITY: ID}}, of all guests that a join has renumbered.
 * `claims` is any object with these members, such as a task's parameters. */
#define BACKUP_CLAIMS(X)                                                                       \
    X(STRING, cluster)                                                                         \
    X(JSON, identities)                                                                        \
    X(JSON, adopted) X(JSON, doubted) X(JSON, partings) X(STRING, cut_off) X(JSON, renumbered)
WIRE_STRUCT(BackupClaims, backup_claims, BACKUP_CLAIMS)

/* Returns BackupClaims.cluster (g_free). */
char *backup_cluster_id(const Store *store);
/* Returns new claims, for judging the backups of one guest ID, or of all if that is NULL. */
json_t *backup_claims_read(const Agent *agent, const char *guest);
/* Changes with each adoption. */
guint64 backup_adoptions_get_revision(const Agent *agent);

/* These five are pure. */

/* Returns the ID that the backup's guest has now, or else that of its group. Borrowed. */
const char *backup_origin_get_present_id(const json_t *claims, const BackupOrigin *origin);
/* Returns a new array with the former IDs of the guest that has this one. */
json_t *backup_claims_list_former_ids(const json_t *claims, const char *guest);
gboolean backup_origin_is_adopted(const json_t *claims, const BackupOrigin *origin);
gboolean backup_origin_is_foreign(const json_t *claims, const BackupOrigin *origin);
gboolean backup_is_foreign(const json_t *claims, const Backup *backup);

/* Returns what to do about a cluster's backups (g_free), for the end of a message. */
char *backup_foreign_format_advice(const char *cluster);

/* The RequestHandler of backup.adopt. */
void backup_serve_adopt(Request *request);
