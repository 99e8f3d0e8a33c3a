/* storage/catalog - the defined storages: cluster documents, and this node's own.
 *
 *    storage/NAME   {"kind":"dir","parameters":{"path":..},"content":["images",..],
 *                    "nodes":[..],      if absent, all nodes have the storage
 *                    "marker":".."}     proves that all nodes see the same storage: storages.h
 *
 * backend/storage/document.h declares it.
 *
 * A directory under `storages` in gantryd.yaml is a node-local storage of kind dir; a document
 * with the same name overrides it. Names are unique, and are the first part of volume names
 * (fast:vm-101-disk-0). */
#pragma once

#include "agent/agent.h"

#include <jansson.h>

#define STORAGE_CATALOG_PATH "storage"

gboolean storage_catalog_is_enabled_on_node(const json_t *document, const char *name);
/* Returns this node's storages as a new object, name -> document. */
json_t *storage_catalog_read_for_this_node(const Agent *agent);
/* Like storage_catalog_read_for_this_node(), with only the storages in gantryd.yaml. */
json_t *storage_catalog_read_configured(const Agent *agent);
/* Like storage_catalog_read_for_this_node(), with the storages of other nodes too. */
json_t *storage_catalog_read_for_cluster(const Agent *agent);
/* Returns the path of a storage's document. The caller frees it. */
char *storage_catalog_path(const char *name);
/* Like storage_catalog_read_for_this_node(), for accessing the storages: those that must not be
 * accessed now have the reason in "trouble", and each has the backup keys (encryption.h). Tasks
 * get this as `storages` in their settings; backend/storage/driver.h reads it. */
json_t *storage_catalog_build(const Agent *agent);
/* Makes this process's checks for volumes in use skip the storages that must not be accessed
 * now, i.e. those with a "trouble" member (see guest_refs_set_hung_dirs_to_skip()). */
void storage_catalog_skip_unresponsive(const json_t *catalog);

/* Drops from the storage list `catalog` those deleted before the task was submitted. */
void storage_catalog_drop_deleted_entries(json_t *catalog, const char *task);
