/* effects/abilities - asks admission, storages, replication and migration what is in a guest's
 * way, for a spec that need not be written yet. Other nodes are not asked. */
#pragma once

#include "agent/effects/case.h"
#include "backend/guest/driver.h"

/* All members are borrowed. */
typedef struct {
    const GuestSettings *settings;
    const json_t *present_storages; /* also those that `settings` has lost by the change */
    const char *native;
    const GuestSpec *saved; /* the present definition */
    const GuestSpec *spec;  /* the one to judge: see edit.h */
    GuestDuties duties;
    gboolean runs;
    gboolean is_idle;   /* a template or a hibernated VM, which snapshot jobs leave out */
    gboolean has_peers; /* the cluster has other nodes */
    json_t *cache;      /* see GuestAdmission */
} AbilitiesQuery;

/* Returns a new object, as in EffectsFinding. Fails if a storage does not answer. Blocks. */
json_t *abilities_find(const AbilitiesQuery *query, GError **error);
