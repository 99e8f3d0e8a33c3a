/* storage/secrets - the secret parameters of storages in the cluster's store.
 *
 * A parameter that the row of storage.add marks secret is sealed (backend/storage/secret.h)
 * before its document is written. A kind of storage that needs a password adds such a row, and
 * its driver calls storage_secret(). No method returns one.
 */
#pragma once

#include "agent/rpc/request.h"

/* Replaces the secrets among the parameters of storage.add by their sealed form, then hands the
 * request on; or fails it. */
void storage_secrets_seal(Request *request, RequestHandler next);
/* Completes the parameters of the new document. Nobody can read a secret to give it again, so
 * one that is not given stays as it is in the store, for the same kind. An empty one is
 * removed. */
void storage_secrets_keep(const Request *request, json_t *parameters);

/* In the background: asks for the secrets that this node lacks, and gives those that it has to
 * the members that ask. What fails is tried again at the next call. */
void storage_secrets_share(Agent *agent);
/* Whether this node still lacks a secret of that storage. */
gboolean storage_secrets_awaited(const Agent *agent, const json_t *document);
/* In the background: brings libvirt's secrets up to date (backend/storage/credentials.h). */
void storage_secrets_publish(Agent *agent);
