/* ha/owners - which node has which guest, HA or not: a table of the store's guest/NUMBER. */
#pragma once

#include "agent/ha/guest.h"
#include "backend/guest/spec/spec.h"

/* The memory assumed for a guest without a limit. Usage above it is counted in steps of this
 * size, to limit store writes. */
#define HA_MEMORY_STEP (G_GINT64_CONSTANT(256) << 20)

/* The store's data on a guest of any node, HA or not. */
typedef struct {
    int number;
    GuestKind kind;
    char *id, *name, *native, *node, *from;
    GuestState state;
    gint64 memory;         /* bytes; 0: not read from its definition yet */
    gboolean is_restoring; /* read with `memory`; its live restore has not ended */
} HaOwner;

/* What the manager knows of a guest; borrowed until the main context runs again. */
typedef struct {
    const HaGuestDocument *document; /* NULL: the guest is not under HA */
    const char *failed_storage;      /* holds one of its disks, and has failed here; or NULL */
} HaManagedGuest;
typedef HaManagedGuest (*HaManagedLookup)(gconstpointer user, int number);

typedef struct HaOwners HaOwners;

/* Reads all guests. */
HaOwners *ha_owners_new(const Store *store, HaManagedLookup find_managed, gconstpointer user);
void ha_owners_free(HaOwners *owners);
/* Rereads the document guest/NUMBER after a change. */
void ha_owners_reload(HaOwners *owners, int number);

/* Returns the table number -> HaOwner, borrowed. */
GHashTable *ha_owners_get_all(const HaOwners *owners);
/* Both return NULL if there is no such guest. */
HaOwner *ha_owners_find(const HaOwners *owners, int number);
const HaOwner *ha_owners_find_by_id(const HaOwners *owners, const char *id);
HaManagedGuest ha_owners_find_managed(const HaOwners *owners, int number);
/* Whether some guest with that native identifier is under HA. */
gboolean ha_owners_has_managed(const HaOwners *owners, const char *native);
/* Returns another guest with the same native identifier that is on `node` or migrates there, or
 * NULL. */
const HaOwner *ha_owners_find_namesake(const HaOwners *owners, int number, GuestKind kind,
                                       const char *native, const char *node);
/* Returns the guest's memory in bytes, and sets owner->is_restoring. Both are cached until the
 * guest's definition changes. */
gint64 ha_owners_read_memory(const HaOwners *owners, HaOwner *owner);
/* Parses the store's definition of a guest; NULL if there is none. */
GuestSpec *ha_read_guest_spec(const Store *store, GuestKind kind, int number);
