/* change/tenant - the limits of a task whose caller is not an admin of the whole cluster.
 *
 * session/pool_roles.h judges a call's parameters. What a name stands for, and what a snapshot
 * holds, only the task finds out. The checks pass every task that has no such limits, and fail
 * with WIRE_ERROR_NOT_ALLOWED.
 */
#pragma once

#include "agent/task/kind.h"
#include "backend/guest/driver.h"
#include "backend/guest/spec/spec.h"
#include "backend/storage/driver.h"
#include "backend/wire/struct.h"

/* What is added to the task's parameters. tenant_bridges: the pool's networks. fixed_nics: the
 * guest's firewall names NICs, so it may get no other. */
#define GUEST_TENANT(X) X(STRING, tenant_pool) X(STRINGS, tenant_bridges) X(BOOLEAN, fixed_nics)
WIRE_STRUCT(GuestTenant, guest_tenant, GUEST_TENANT)

/* That the volume which was found for the parameter `field` is for everybody, and so is no
 * guest's disk and no backup. */
gboolean guest_tenant_check_medium(const TaskRequest *request, const json_t *catalog,
                                   const StorageAddress *address, StorageContent content,
                                   const char *field, GError **error);
/* That the guest which results from a change has gained nothing that only an admin of the
 * cluster may give it, whichever parameters led to it. */
gboolean guest_tenant_check_change(const TaskRequest *request, const GuestSpec *old,
                                   const GuestSpec *spec, GError **error);
/* That a rollback gives the guest nothing back which it has lost since, and which only an admin
 * of the cluster could give it. Blocks. */
gboolean guest_tenant_check_rollback(const TaskRequest *request, const GuestDriver *driver,
                                     const GuestSettings *settings, GError **error);
