/* store/paths - the layout of the store. Each kind of document has one module that writes it.
 * The paths here are those that other modules read, too.
 *
 * What the store holds, and where that is described:
 *
 *   guest/NUMBER, .../gantry, .../definition   guest/inventory/documents.h
 *   volume/HASH                                storage/owner.h
 *   pool/NAME                                  guest/inventory/pools.h
 *   mapping/NAME                               guest/inventory/mappings.h
 *   nodes/NAME                                 cluster/nodes.h
 *   cluster/settings                           cluster/settings/settings.h
 *   cluster/adopted/ID                         backup/foreign.h
 *   cluster/audits/STORAGE                     backup/health/audits.h
 *   cluster/restores/NODE                      storage/holds.h
 *   cluster/retired/FIRST-LAST                 retired.h
 *   cluster/site/...                           sites.h
 *   cluster/migrated                           ha/placement/rests.h
 *   cluster/holds/...                          task/holds.h
 *   console/settings                           cluster/settings/console_settings.h
 *   role/...                                   rpc/roles.h
 *   access/revoked                             rpc/roles.h
 *   access/guard/READ/WRITTEN                  guard.h
 *   user/NAME                                  session/users.h
 *   token/USER/NAME                            session/tokens.h
 *   ha/guest/NUMBER                            ha/guest.h
 *   ha/away/NAME                               ha/away.h
 *   ha/return/NAME                             ha/manager/away_drain.c
 *   ha/pair, ha/hold/NAME                      ha/alone.h
 *   ha/node/NAME                               ha/maintenance.h
 *   ha/rules                                   ha/placement/rules.h
 *   ha/freeze                                  ha/freeze.h
 *   replica/NUMBER                             replication/document.h
 *   firewall/cluster, .../node/NAME, .../trial firewall/documents.h
 *   notify/NAME                                notify/notifier.h
 *   notifier/claims                            notify/claims.h
 *   heartbeat/NAME                             notify/heartbeat.h
 *   schedule/NAME, .../NODE                    schedule/schedules.h
 *   doctor/accepted                            doctor/accepted.h
 *   doctor/addresses/NODE                      doctor/addresses.h
 *   encryption/key/HEX, .../storage/NAME       storage/encryption.h
 *   vnet/...                                   vnet/documents.h
 *   upgrade/rolling                            updates/manager.h
 *   audit/...                                  audit.h
 *
 * cluster/migrations.h converts the documents of earlier releases. */
#pragma once

#define AUDIT_FOLDER           "audit"
#define GUEST_DOCUMENTS_FOLDER "guest"
#define HA_GUEST_FOLDER        "ha/guest"
#define HEARTBEAT_FOLDER       "heartbeat"
#define POOL_FOLDER            "pool"
#define REPLICA_FOLDER         "replica"
#define SCHEDULE_FOLDER        "schedule"

/* Parses guest/101/gantry into 101, with "/gantry" in *rest. Returns 0 for a non-guest path. */
int guest_store_path_parse(const char *path, const char **rest);
int guest_number_from_path(const char *path);

/* Returns the path of a guest's HA document. The caller frees it. */
char *ha_guest_store_path(int number);
