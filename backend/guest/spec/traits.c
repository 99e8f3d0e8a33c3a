#include "backend/guest/spec/traits.h"

static gboolean agree(const char *one, const char *other)
{
    return one && other && g_str_equal(one, other);
}

static gboolean differ(const char *one, const char *other)
{
    return one && other && !g_str_equal(one, other);
}

GuestMatch guest_traits_compare(const GuestTraits *known, const GuestTraits *seen,
                                gboolean was_absent)
{
    if (!known->root || agree(known->uuid, seen->uuid))
        return GUEST_MATCH_SAME;

    const gboolean same_root = agree(known->root_stamp, seen->root_stamp);
    const gboolean other_root =
        differ(known->root, seen->root) || differ(known->root_stamp, seen->root_stamp);
    const gboolean same_directory = agree(known->directory_stamp, seen->directory_stamp);
    const gboolean other_directory = differ(known->directory_stamp, seen->directory_stamp);

    if (differ(known->uuid, seen->uuid))
        return same_root || same_directory ? GUEST_MATCH_UNSURE : GUEST_MATCH_OTHER;
    if (same_root)
        return GUEST_MATCH_SAME;

    /* Only the root's path is known, and a new root may have got it. */
    if (!other_root) {
        const gboolean may_be_new = other_directory || (was_absent && !same_directory);
        return may_be_new ? GUEST_MATCH_UNSURE : GUEST_MATCH_SAME;
    }

    if (known->uuid)
        return same_directory || seen->copied ? GUEST_MATCH_UNSURE : GUEST_MATCH_OTHER;
    if (other_directory)
        return seen->copied ? GUEST_MATCH_UNSURE : GUEST_MATCH_OTHER;
    return was_absent ? GUEST_MATCH_UNSURE : GUEST_MATCH_SAME;
}
