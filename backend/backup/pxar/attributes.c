/* A file's owner, extended attributes and chattr flags, as its archive entry has them. */
#include "backend/backup/pxar/private.h"
#include "backend/base/text.h"
#include "backend/storage/tree/subvolume.h"

#include <errno.h>
#include <linux/fs.h>
#include <linux/limits.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/xattr.h>

/* Returns the item type for an attribute, or 0 if it is not part of the file and is skipped. */
static guint64 pxar_item_type_for_xattr(const char *name)
{
    if (g_str_equal(name, CAPABILITIES))
        return ITEM_FCAPS;
    if (text_is_any(name, ACL_ACCESS, ACL_DEFAULT))
        return ITEM_ACL_USER;
    if (g_str_has_prefix(name, "trusted.SGI_ACL_")) /* XFS's own copies of the ACLs */
        return 0;
    return g_str_has_prefix(name, "user.") || g_str_has_prefix(name, "security.") ||
                   g_str_has_prefix(name, "trusted.") || g_str_has_prefix(name, ARCHIVE_NODE)
               ? ITEM_XATTR
               : 0;
}

static GBytes *xattr_bytes_new(const char *prefix, const char *name, const void *value,
                               size_t length)
{
    GString *bytes = g_string_append(g_string_new(prefix), name);
    g_string_append_len(g_string_append_c(bytes, '\0'), value, (gssize)length);
    return g_string_free_to_bytes(bytes);
}

/* Adds an extended attribute with the container's UIDs and GIDs, and also with the host's
 * unless that form can be derived from the first. */
static void add_id_mapped_xattr(GPtrArray *attributes, const ArchiveIdmap *ids,
                                const char *name, const guint8 *value, size_t length)
{
    gboolean whole;
    g_autoptr(GBytes) node = xattr_bytes_new("", name, value, length);
    const gboolean hidden = ids->count && pxar_item_type_for_xattr(name) == ITEM_XATTR &&
                            !g_str_has_prefix(name, "user.");
    GBytes *inside =
        hidden ? NULL : archive_map_ids_in_xattr(ids, ARCHIVE_TO_INSIDE, node, &whole);
    g_autoptr(GBytes) back =
        inside ? archive_map_ids_in_xattr(ids, ARCHIVE_TO_NODE, inside, &whole) : NULL;

    if (inside)
        g_ptr_array_add(attributes, inside);
    if (!back || !g_bytes_equal(back, node))
        g_ptr_array_add(attributes, xattr_bytes_new(ARCHIVE_NODE, name, value, length));
}

static gboolean read_file_xattrs(const ArchiveFile *file, const ArchiveIdmap *ids,
                                 guint8 *buffer, GPtrArray *attributes)
{
    char *names = (char *)buffer;
    guint8 *value = buffer + XATTR_LIST_MAX;
    g_autofree char *path =
        file->open < 0 ? g_strdup_printf("/proc/self/fd/%d/%s", file->parent, file->name)
                       : NULL;
    const ssize_t all = path ? llistxattr(path, names, XATTR_LIST_MAX)
                             : flistxattr(file->open, names, XATTR_LIST_MAX);
    if (all < 0)
        return errno == ENOTSUP || errno == ENOENT;

    for (const char *name = names; name < names + all; name += strlen(name) + 1) {
        if (!pxar_item_type_for_xattr(name) || g_str_has_prefix(name, ARCHIVE_NODE))
            continue;
        const ssize_t length = path ? lgetxattr(path, name, value, XATTR_SIZE_MAX)
                                    : fgetxattr(file->open, name, value, XATTR_SIZE_MAX);
        if (length >= 0)
            add_id_mapped_xattr(attributes, ids, name, value, (size_t)length);
        else if (errno != ENODATA && errno != ENOENT)
            return FALSE;
    }
    return TRUE;
}

static void append_xattr_as_pxar_item(GByteArray *items, guint64 type, GBytes *attribute)
{
    gsize length;
    const char *name = g_bytes_get_data(attribute, &length);
    const size_t head = type == ITEM_XATTR ? 0 : strlen(name) + 1;
    if (type == ITEM_ACL_USER)
        archive_acl_from_xattr(items, name, (const guint8 *)name + head, length - head);
    else
        archive_put_item(items, type, name + head, length - head);
}

gboolean archive_put_entry(GByteArray *items, const ArchiveFile *file, guint64 flags,
                           const ArchiveIdmap *ids, guint8 *buffer)
{
    static const guint64 order[] = {ITEM_XATTR, ITEM_ACL_USER, ITEM_FCAPS};
    g_autoptr(GPtrArray) attributes =
        g_ptr_array_new_with_free_func((GDestroyNotify)g_bytes_unref);
    guint32 user = file->status.st_uid, group = file->status.st_gid;
    const guint32 owner[] = {GUINT32_TO_LE(user), GUINT32_TO_LE(group)};
    const gboolean has_user = archive_idmap_translate(ids, ARCHIVE_TO_INSIDE, FALSE, &user),
                   has_group = archive_idmap_translate(ids, ARCHIVE_TO_INSIDE, TRUE, &group);
    if (!has_user || !has_group)
        g_ptr_array_add(attributes,
                        xattr_bytes_new("", ARCHIVE_NODE_OWNER, owner, sizeof owner));

    if ((file->open >= 0 || file->parent >= 0) &&
        !read_file_xattrs(file, ids, buffer, attributes))
        return FALSE;

    const guint64 uid = has_user ? user : ARCHIVE_NOBODY,
                  gid = has_group ? group : ARCHIVE_NOBODY;
    const guint64 fields[] = {file->status.st_mode, flags, uid | gid << 32,
                              (guint64)file->status.st_mtim.tv_sec,
                              (guint64)file->status.st_mtim.tv_nsec};
    archive_put_le64_array_item(items, ITEM_ENTRY, fields, G_N_ELEMENTS(fields));

    for (size_t i = 0; i < G_N_ELEMENTS(order); i++)
        PTR_EACH (GBytes, attribute, attributes)
            if (pxar_item_type_for_xattr(g_bytes_get_data(attribute, NULL)) == order[i])
                append_xattr_as_pxar_item(items, order[i], attribute);
    return TRUE;
}

/* ---- chattr flags ---- */

/* Maps the pxar flag bits, as Proxmox's client writes them, to the kernel's. */
static const struct {
    guint64 archive;
    int kernel;
} flag_bits[] = {
    {0x00010000, FS_APPEND_FL},    {0x00020000, FS_NOATIME_FL},
    {0x00040000, FS_COMPR_FL},     {0x00080000, FS_NOCOW_FL},
    {0x00100000, FS_NODUMP_FL},    {0x00200000, FS_DIRSYNC_FL},
    {0x00800000, FS_SYNC_FL},      {0x01000000, FS_NOCOMP_FL},
    {0x00400000, FS_IMMUTABLE_FL}, /* must be last: it blocks setting any other flag */
};

guint64 archive_read_inode_flags(int file, gboolean subvolume)
{
    int present = 0;
    guint64 flags = subvolume ? ARCHIVE_SUBVOLUME : 0;
    if (subvolume && subvolume_is_read_only(file))
        flags |= ARCHIVE_SUBVOLUME_READ_ONLY;

    if (ioctl(file, FS_IOC_GETFLAGS, &present) != 0)
        return flags;
    for (size_t i = 0; i < G_N_ELEMENTS(flag_bits); i++)
        if (present & flag_bits[i].kernel)
            flags |= flag_bits[i].archive;
    return flags;
}

/* Sets the flags one by one, so that an unsupported flag does not prevent the others. */
gboolean archive_apply_inode_flags(int file, guint64 flags)
{
    gboolean all = TRUE;
    for (size_t i = 0; i < G_N_ELEMENTS(flag_bits); i++) {
        int wanted = 0;
        if (!(flags & flag_bits[i].archive))
            continue;
        gboolean known = ioctl(file, FS_IOC_GETFLAGS, &wanted) == 0;
        wanted |= flag_bits[i].kernel;
        all = known && ioctl(file, FS_IOC_SETFLAGS, &wanted) == 0 && all;
    }

    if (flags & ARCHIVE_SUBVOLUME_READ_ONLY)
        all = subvolume_set_read_only(file, TRUE) == 0 && all;
    return all;
}
