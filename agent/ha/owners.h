/* ha/owners - which node has which guest, HA or not: the records of the guests' ledger, joined
 * with what the manager knows. They are borrowed until the store changes. */
#pragma once

#include "agent/agent.h"
#include "agent/guest/reconcile/ledger.h"
#include "agent/ha/guest.h"
#include "backend/guest/spec/spec.h"

/* The memory assumed for a guest without a limit. Usage above it is counted in steps of this
 * size, to limit store writes. */
#define HA_MEMORY_STEP (G_GINT64_CONSTANT(256) << 20)

/* What placement needs of a guest's definition. */
typedef struct {
    gint64 memory;         /* bytes */
    gboolean is_restoring; /* its live restore has not ended */
} HaDefinitionFacts;

/* What the manager knows of a guest; borrowed until the main context runs again. */
typedef struct {
    const HaGuestDocument *document; /* NULL: the guest is not under HA */
    const char *failed_storage;      /* holds one of its disks, and has failed here; or NULL */
} HaManagedGuest;
typedef HaManagedGuest (*HaManagedLookup)(gconstpointer user, int number);

typedef struct HaOwners HaOwners;

HaOwners *ha_owners_new(const Agent *agent, HaManagedLookup find_managed, gconstpointer user);
void ha_owners_free(HaOwners *owners);
/* Call when one of the guest's documents has changed. */
void ha_owners_forget_definition(HaOwners *owners, int number);

/* Returns the table number -> LedgerRecord, borrowed. */
GHashTable *ha_owners_get_all(const HaOwners *owners);
/* Both return NULL if there is no such guest. */
const LedgerRecord *ha_owners_find(const HaOwners *owners, int number);
const LedgerRecord *ha_owners_find_by_id(const HaOwners *owners, const char *id);
HaManagedGuest ha_owners_find_managed(const HaOwners *owners, int number);
/* Whether some guest with that native identifier is under HA. */
gboolean ha_owners_has_managed(const HaOwners *owners, const char *native);
/* Returns another guest with the same native identifier that is on `node` or migrates there, or
 * NULL. */
const LedgerRecord *ha_owners_find_namesake(const HaOwners *owners, int number, GuestKind kind,
                                            const char *native, const char *node);
/* Cached until ha_owners_forget_definition(). */
HaDefinitionFacts ha_owners_read_definition(const HaOwners *owners, const LedgerRecord *guest);
/* Parses the store's definition of a guest; NULL if there is none. */
GuestSpec *ha_read_guest_spec(const Store *store, GuestKind kind, int number);
