/* key/needs - finds out whether backups need a key, on the storages of all nodes. */
#pragma once

#include "agent/agent.h"
#include "agent/core/worker.h"

/* key: its document (agent/storage/encryption.h). done gets a new array with a text for each
 * place that has backups which need the key, or may have them since it cannot be read. It is
 * not complete, but empty only if there is no such place. An error means that nobody knows. */
void backup_key_find_needs(const Agent *agent, const json_t *key, WorkerDone done,
                           gpointer user);
