/* storage/secrets - the secret parameters of storages in the cluster's store.
 *
 * A parameter that the row of storage.add marks secret is sealed (backend/storage/secret.h)
 * before its document is written. A kind of storage that needs a password adds such a row, and
 * its driver calls storage_read_secret(). No method returns one.
 */
#pragma once

#include "agent/rpc/request.h"

/* Replaces the secret parameters of storage.add with their sealed form, then passes the request
 * to next. On error, fails the request. */
void storage_secrets_seal(Request *request, RequestHandler next);
/* Completes the new document's parameters. Users cannot read secrets back, so an omitted secret
 * keeps its stored value if the storage kind is unchanged. An empty secret is removed. */
void storage_secrets_keep_existing(const Request *request, json_t *parameters);

/* In the background, requests the secrets that this node lacks, and shares its own with members
 * that request them. Also updates the backup keys' files. Failures are retried at the next
 * call. */
void storage_secrets_sync_with_members(Agent *agent);
/* Calls next once the secrets in the document at path have reached all nodes whose agents run.
 * If that takes too long, the request gets a warning. */
void storage_secrets_await_shared(Request *request, const char *path,
                                  void (*next)(gpointer user), gpointer user);
gboolean storage_secrets_missing_on_node(const Agent *agent, const json_t *document);
/* In the background: brings libvirt's secrets up to date (backend/storage/credentials.h). */
void storage_secrets_sync_to_libvirt(Agent *agent);
