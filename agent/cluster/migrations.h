/* cluster/migrations - brings the documents of earlier releases into this release's form.
 *
 * There is one list of migrations, in migrations.c. Nothing records which of them have run:
 * each recognizes the old form, and leaves the new one alone. So they also apply to documents
 * that arrive later, from a node with the previous release or from a backup.
 *
 * A migration that the previous release would misread waits until all nodes run this one. */
#pragma once

#include "backend/store/store.h"

#include <jansson.h>

typedef struct DocumentMigrator DocumentMigrator;

/* Migrates the store's documents whenever that is due and the store is writable, in one
 * transaction. The store must be loaded. Free it after store_shut_down(); NULL is accepted. */
DocumentMigrator *document_migrator_new(Store *store);
void document_migrator_free(DocumentMigrator *migrator);

/* Whether a migration is about to change that document, or any if path is NULL. One that waits
 * for other nodes does not count. */
gboolean document_migration_is_due(const Store *store, const char *path);

/* Applies all migrations to the documents of a settings backup, {PATH: TEXT}, in place. */
void document_migrate_saved(json_t *texts);
