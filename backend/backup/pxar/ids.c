#include "backend/backup/pxar/ids.h"

#include "backend/base/bytes.h"
#include "backend/base/text.h"

#include <string.h>

/* The ACL attribute's layout, from linux/posix_acl_xattr.h. */
enum { ACL_HEAD = 4, ACL_ROW = 8, ACL_ID_AT = 4, NAMED_USER = 2, NAMED_GROUP = 8 };
/* linux/capability.h: version 3 is version 2 plus the root UID the capabilities apply to. */
enum { CAPS_VERSION_AT = 3, CAPS_2 = 20, CAPS_3 = 24 };

ArchiveIdmap archive_idmap_from_single_range(guint32 first, guint32 count)
{
    return (ArchiveIdmap){first ? 2 : 0, {{FALSE, 0, first, count}, {TRUE, 0, first, count}}};
}

ArchiveIdRange archive_idmap_find_root_uid_range(const ArchiveIdmap *ids)
{
    for (guint i = 0; i < ids->count; i++)
        if (!ids->ranges[i].groups && ids->ranges[i].inside == 0)
            return ids->ranges[i];
    return (ArchiveIdRange){0};
}

gboolean archive_idmap_translate(const ArchiveIdmap *ids, ArchiveIdDirection direction,
                                 gboolean group, guint32 *id)
{
    for (const ArchiveIdRange *range = ids->ranges; range < ids->ranges + ids->count; range++) {
        const guint32 from = direction == ARCHIVE_TO_NODE ? range->inside : range->first,
                      to = direction == ARCHIVE_TO_NODE ? range->first : range->inside;
        if (range->groups == group && *id >= from && *id - from < range->count) {
            *id = *id - from + to;
            return TRUE;
        }
    }
    return ids->count == 0;
}

static gboolean map_uid_or_gid_in_place(const ArchiveIdmap *ids, ArchiveIdDirection direction,
                                        gboolean group, guint8 *at)
{
    guint32 id = (guint32)bytes_get_le(at, sizeof id);
    gboolean known = archive_idmap_translate(ids, direction, group, &id);
    bytes_put_le(at, sizeof id, id);
    return known;
}

/* head: the length of the attribute's name, including the NUL. */
static gboolean map_uids_and_gids_in_acl(const ArchiveIdmap *ids, ArchiveIdDirection direction,
                                         GByteArray *acl, guint head)
{
    const guint length = acl->len;
    for (guint at = head + ACL_HEAD; at + ACL_ROW <= acl->len;) {
        const guint8 tag = acl->data[at];
        if ((tag != NAMED_USER && tag != NAMED_GROUP) ||
            map_uid_or_gid_in_place(ids, direction, tag == NAMED_GROUP,
                                    acl->data + at + ACL_ID_AT))
            at += ACL_ROW;
        else
            g_byte_array_remove_range(acl, at, ACL_ROW);
    }
    return acl->len == length;
}

/* Converts file capabilities between the container's and the node's view. Those for the
 * container's own root have version 2 inside it, but need version 3 on the node, where version
 * 2 would apply to everyone. */
static gboolean map_file_capability_root_id(const ArchiveIdmap *ids,
                                            ArchiveIdDirection direction, GByteArray *caps,
                                            guint head)
{
    static const guint8 root[CAPS_3 - CAPS_2];
    if (caps->len == head + CAPS_2 && direction == ARCHIVE_TO_INSIDE)
        return TRUE;

    if (caps->len == head + CAPS_2)
        g_byte_array_append(caps, root, sizeof root);
    if (caps->len != head + CAPS_3 ||
        !map_uid_or_gid_in_place(ids, direction, FALSE, caps->data + head + CAPS_2))
        return FALSE;

    const gboolean own = direction == ARCHIVE_TO_INSIDE &&
                         memcmp(caps->data + head + CAPS_2, root, sizeof root) == 0;
    caps->data[head + CAPS_VERSION_AT] = own ? 2 : 3;
    g_byte_array_set_size(caps, head + (own ? CAPS_2 : CAPS_3));
    return TRUE;
}

GBytes *archive_map_ids_in_xattr(const ArchiveIdmap *ids, ArchiveIdDirection direction,
                                 GBytes *attribute, gboolean *whole)
{
    const char *name = g_bytes_get_data(attribute, NULL);
    const gboolean is_acl = text_is_any(name, ACL_ACCESS, ACL_DEFAULT);
    const guint head = (guint)strlen(name) + 1;
    *whole = TRUE;
    if (ids->count == 0 || (!is_acl && !g_str_equal(name, CAPABILITIES)))
        return g_bytes_ref(attribute);

    g_autoptr(GByteArray) copy = g_bytes_unref_to_array(g_bytes_ref(attribute));
    *whole = is_acl ? map_uids_and_gids_in_acl(ids, direction, copy, head)
                    : map_file_capability_root_id(ids, direction, copy, head);
    return *whole || is_acl ? g_byte_array_free_to_bytes(g_steal_pointer(&copy)) : NULL;
}
