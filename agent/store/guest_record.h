/* store/guest_record - the members of the document guest/NUMBER that identify a guest. See
 * agent/guest/inventory/documents.h for the whole document. */
#pragma once

#include "backend/wire/struct.h"

#define GUEST_RECORD(X)                                                                        \
    X(TEXT, kind)                                                                              \
    X(TEXT, node)                                                                              \
    X(STRING, name)                                                                            \
    X(STRING, identity)                                                                        \
    X(STRING, native)                                                                          \
    X(STRING, next_native)                                                                     \
    X(TEXT, state)                                                                             \
    X(TEXT, from)                                                                              \
    X(STRINGS, former_ids)                                                                     \
    X(JSON, sighting)
WIRE_STRUCT(GuestRecord, guest_record, GUEST_RECORD)

/* The member "sighting": what a node last saw of a container
 * (agent/guest/inventory/identity.h). traits: GuestTraits. doubted: what is there now may be
 * another guest. interim_identity: backups that are made in doubt record it as the guest's
 * identity, so that they never displace the earlier ones. occupant: in doubt, the GuestTraits
 * of what is there now. */
#define GUEST_LAST_SEEN(X)                                                                     \
    X(TEXT, node)                                                                              \
    X(JSON, traits) X(BOOLEAN, doubted) X(STRING, interim_identity) X(JSON, occupant)
WIRE_STRUCT(GuestLastSeen, guest_last_seen, GUEST_LAST_SEEN)
