/* spec/traits - tells whether the guest at a path is still the one that was there before.
 *
 * libvirt knows a VM by its UUID, so a VM needs none of this. LXC knows a container only by its
 * directory, which the next one of that name gets too. Pure. */
#pragma once

#include "backend/wire/struct.h"

/* uuid: from the definition, or NULL. root: where the definition has the root file system, or
 * "" if it has none; NULL only if nothing is known of the guest.
 *
 * A stamp tells a directory from every other that has had its path or its inode number on this
 * node. It is NULL if unknown. directory_stamp is that of the directory with the definition,
 * which stays when Gantry replaces the root. born: when that directory was made, in seconds
 * since 1970, or 0. copied: the definition or the root is older than that, as after `cp -a`. */
#define GUEST_TRAITS(X)                                                                        \
    X(STRING, uuid)                                                                            \
    X(STRING, root)                                                                            \
    X(STRING, root_stamp) X(STRING, directory_stamp) X(INTEGER, born) X(BOOLEAN, copied)
WIRE_STRUCT(GuestTraits, guest_traits, GUEST_TRAITS)

typedef enum { GUEST_MATCH_SAME, GUEST_MATCH_OTHER, GUEST_MATCH_UNSURE } GuestMatch;

/* was_absent: the path is known to have had no guest between the two. */
GuestMatch guest_traits_compare(const GuestTraits *known, const GuestTraits *seen,
                                gboolean was_absent);
