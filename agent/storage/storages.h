/* storage/storages - the node's storages in the inventory: those in the catalog (catalog.h),
 * and libvirt's pools.
 *
 * A separate process (query.h) measures each storage every STORAGE_EVERY seconds; a worker
 * measures libvirt's pools. An unresponsive storage is shown as "silent" with its last metrics
 * and their time, raises an alarm, and does not delay the others.
 *
 * Sharing is verified by a marker on the storage (driver.h). The first node that finds it
 * writes it into the storage's document; a node that then finds another marker, or none, does
 * not use the storage. A marker that cannot be read leaves the last verdict in force.
 *
 * A task holds the storages that its parameters name; any number of tasks may hold the same
 * one. The task's node refuses to remove a held storage. If another node removes it, this node
 * keeps it for the tasks that already hold it, so that none loses a mount. This state is only
 * in memory: after an agent restart, such a task fails if it has not begun. */
#pragma once

#include "agent/agent.h"
#include "agent/local/task_info.h"
#include "agent/rpc/request.h"
#include "backend/wire/struct.h"

#define STORAGE_EVERY 10

typedef struct StorageTable StorageTable;

StorageTable *storage_table_new(Agent *agent);
void storage_table_free(StorageTable *table);
/* Watches the storage documents, once the store is loaded. The store must outlive the table. */
void storage_table_watch_config(StorageTable *table);
/* Call when the set of storages or their definitions may have changed. */
void storage_table_reload(StorageTable *table);

/* Calls answer() once the inventory has a storage that was just added, which takes its first
 * measurement, or after some seconds if that hangs. storage: its name, or NULL for all. */
void storage_table_await_new(Request *request, const char *storage, RequestHandler answer);
/* Measures the storage anew. Until then, storage_table_await_new() treats it as new. */
void storage_table_note_grown(StorageTable *table, const char *storage);

/* Returns this node's newest unfinished task that uses the storage (borrowed), or NULL. */
const TaskInfo *storage_find_task_using(const Agent *agent, const char *storage);
/* Adds to catalog the documents of removed storages that tasks are still using. */
void storage_table_add_removed_but_in_use(const StorageTable *table, json_t *catalog);

/* Returns why the storage must not be accessed now (it is unresponsive, or differs from the one
 * that other nodes see), or NULL if no problem is known. */
const char *storage_table_get_access_problem(const StorageTable *table, const char *name);

/* What agent/volume/usage.h knows about a volume and its storage does not, in bytes. */
#define MEASURED_VOLUME(X) X(INTEGER, allocation) X(INTEGER, growth)
WIRE_STRUCT(MeasuredVolume, measured_volume, MEASURED_VOLUME)

/* volumes: a MeasuredVolume by name; stolen. */
void storage_table_set_measured_volumes(StorageTable *table, const char *storage,
                                        json_t *volumes);
/* Adds its MeasuredVolume, if there is one, to an entry of the storage's listing. */
void storage_table_add_measurement(const StorageTable *table, const char *storage,
                                   json_t *volume);

/* Answers storage.show with the storage and its volumes, read in a worker. */
void storage_table_reply_with_details(Request *request);
