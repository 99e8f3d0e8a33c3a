/* storage/storages - the node's storages in the inventory: those of the catalog (catalog.h) and
 * libvirt's pools.
 *
 * Each storage is measured every STORAGE_EVERY seconds by a process of its own (ask.h), and
 * libvirt's pools by a worker; a storage that does not answer is shown "silent" with its last
 * figures and their time, raises an alarm, and costs the others nothing.
 *
 * That a storage is shared is proved: it holds a marker (driver.h), which the first node that
 * finds it writes into the storage's document, and a node that finds another one does not use
 * it.
 *
 * A task holds the storages that its parameters name, and any number of tasks may hold one. The
 * task's own node refuses to remove such a storage. When another node removes it, this node
 * keeps the storage for the tasks that hold it already, so that none of them loses a mount.
 * That is in memory only: after a restart of the agent, a task that has not begun fails.
 */
#pragma once

#include "agent/agent.h"
#include "agent/local/task_info.h"
#include "agent/rpc/request.h"

#define STORAGE_EVERY 10

typedef struct StorageTable StorageTable;

StorageTable *storage_table_new(Agent *agent);
void storage_table_free(StorageTable *table);
/* The store is read: from now on its documents are followed. The store must live as long. */
void storage_table_follow(StorageTable *table);
/* The catalog may have changed. */
void storage_table_reload(StorageTable *table);

/* The newest task of this node that holds the storage, or NULL. Borrowed from the engine. */
const TaskInfo *storage_find_user(const Agent *agent, const char *storage);
/* Adds the documents of storages that are removed, and that tasks still hold. */
void storage_table_add_held(const StorageTable *table, json_t *catalog);

/* Why nobody is to touch the storage now, in words: it does not answer, or is not the one that
 * the other nodes have. NULL: nothing is known against it. */
const char *storage_table_trouble(const StorageTable *table, const char *name);

/* Answers with the storage and its volumes, read in a worker. */
void storage_table_show(StorageTable *table, const char *name, Request *request);
