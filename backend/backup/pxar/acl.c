#include "backend/backup/pxar/private.h"
#include "backend/base/bytes.h"

#include <string.h>

/* The kernel's attribute: version 2 as 4 bytes, then entries of 8 bytes. See
 * linux/posix_acl_xattr.h. */
enum { VERSION = 2, ENTRY = 8, ENTRIES_MAX = 4096 };
enum {
    USER_OBJECT = 0x01,
    USER = 0x02,
    GROUP_OBJECT = 0x04,
    GROUP = 0x08,
    MASK = 0x10,
    OTHER = 0x20,
};
static const guint32 NO_ID = G_MAXUINT32;
static const guint64 NO_MASK = G_MAXUINT64;

typedef struct {
    guint16 tag, permissions;
    guint32 id;
} AclEntry;

/* ---- writing ---- */

static GArray *parse_acl(const guint8 *value, size_t length)
{
    if (length < 4 || (length - 4) % ENTRY != 0 || value[0] != VERSION)
        return NULL;

    GArray *entries = g_array_new(FALSE, FALSE, sizeof(AclEntry));
    for (const guint8 *at = value + 4; at < value + length; at += ENTRY) {
        AclEntry entry = {.tag = (guint16)bytes_get_le(at, 2),
                          .permissions = (guint16)bytes_get_le(at + 2, 2),
                          .id = (guint32)bytes_get_le(at + 4, 4)};
        g_array_append_val(entries, entry);
    }
    return entries;
}

static guint64 find_acl_permissions_by_tag(const GArray *entries, guint16 tag, guint64 fallback)
{
    ARRAY_EACH (const AclEntry, entry, entries)
        if (entry->tag == tag)
            return entry->permissions;
    return fallback;
}

static void put_acl_entries_with_tag(GByteArray *items, const GArray *entries, guint16 tag,
                                     guint64 type)
{
    ARRAY_EACH (const AclEntry, entry, entries)
        if (entry->tag == tag)
            archive_put_le64_array_item(items, type, (guint64[]){entry->id, entry->permissions},
                                        2);
}

void archive_acl_from_xattr(GByteArray *items, const char *name, const guint8 *value,
                            size_t length)
{
    g_autoptr(GArray) entries = parse_acl(value, length);
    if (!entries)
        return;

    if (g_str_equal(name, ACL_ACCESS)) {
        /* The permissions of owner and others need no item: they are in the file mode, whose
         * group bits hold the mask. */
        put_acl_entries_with_tag(items, entries, USER, ITEM_ACL_USER);
        put_acl_entries_with_tag(items, entries, GROUP, ITEM_ACL_GROUP);
        archive_put_le64_array_item(
            items, ITEM_ACL_GROUP_OBJECT,
            (guint64[]){find_acl_permissions_by_tag(entries, GROUP_OBJECT, 0)}, 1);
        return;
    }

    archive_put_le64_array_item(
        items, ITEM_ACL_DEFAULT,
        (guint64[]){find_acl_permissions_by_tag(entries, USER_OBJECT, 0),
                    find_acl_permissions_by_tag(entries, GROUP_OBJECT, 0),
                    find_acl_permissions_by_tag(entries, OTHER, 0),
                    find_acl_permissions_by_tag(entries, MASK, NO_MASK)},
        4);
    put_acl_entries_with_tag(items, entries, USER, ITEM_ACL_DEFAULT_USER);
    put_acl_entries_with_tag(items, entries, GROUP, ITEM_ACL_DEFAULT_GROUP);
}

/* ---- reading ---- */

void archive_acl_clear(ArchiveAcl *acl)
{
    g_clear_pointer(&acl->access, g_array_unref);
    g_clear_pointer(&acl->fallback, g_array_unref);
}

static gboolean add_acl_entry(GArray **entries, guint16 tag, guint64 permissions, guint64 id)
{
    if (permissions > 7 || id > NO_ID || (*entries && (*entries)->len >= ENTRIES_MAX))
        return FALSE;

    if (!*entries)
        *entries = g_array_new(FALSE, FALSE, sizeof(AclEntry));
    AclEntry entry = {.tag = tag, .permissions = (guint16)permissions, .id = (guint32)id};
    g_array_append_val(*entries, entry);
    return TRUE;
}

gboolean archive_acl_add(ArchiveAcl *acl, guint64 type, const guint8 *content, size_t length)
{
    guint64 numbers[4] = {0};
    size_t count = type == ITEM_ACL_DEFAULT ? 4 : type == ITEM_ACL_GROUP_OBJECT ? 1 : 2;
    if (length != count * sizeof *numbers)
        return FALSE;
    for (size_t i = 0; i < count; i++)
        numbers[i] = archive_get_le64(content + i * sizeof *numbers);

    switch (type) {
    case ITEM_ACL_USER:
        return add_acl_entry(&acl->access, USER, numbers[1], numbers[0]);
    case ITEM_ACL_GROUP:
        return add_acl_entry(&acl->access, GROUP, numbers[1], numbers[0]);
    case ITEM_ACL_GROUP_OBJECT:
        return add_acl_entry(&acl->access, GROUP_OBJECT, numbers[0], NO_ID);
    case ITEM_ACL_DEFAULT_USER:
        return add_acl_entry(&acl->fallback, USER, numbers[1], numbers[0]);
    case ITEM_ACL_DEFAULT_GROUP:
        return add_acl_entry(&acl->fallback, GROUP, numbers[1], numbers[0]);
    default:
        return add_acl_entry(&acl->fallback, USER_OBJECT, numbers[0], NO_ID) &&
               add_acl_entry(&acl->fallback, GROUP_OBJECT, numbers[1], NO_ID) &&
               add_acl_entry(&acl->fallback, OTHER, numbers[2], NO_ID) &&
               (numbers[3] == NO_MASK ||
                add_acl_entry(&acl->fallback, MASK, numbers[3], NO_ID));
    }
}

/* The kernel requires entries sorted by tag, then by ID. */
static gint compare_acl_entries(gconstpointer a, gconstpointer b)
{
    const AclEntry *first = a, *second = b;
    if (first->tag != second->tag)
        return first->tag < second->tag ? -1 : 1;
    return first->id < second->id ? -1 : first->id > second->id;
}

static void add_acl_xattr(GPtrArray *attributes, const char *name, GArray *entries)
{
    GByteArray *bytes = g_byte_array_new();
    g_byte_array_append(bytes, (const guint8 *)name, (guint)strlen(name) + 1);
    g_byte_array_append(bytes, (const guint8[]){VERSION, 0, 0, 0}, 4);

    g_array_sort(entries, compare_acl_entries);
    ARRAY_EACH (const AclEntry, entry, entries) {
        guint8 packed[ENTRY];
        bytes_put_le(packed, 2, entry->tag);
        bytes_put_le(packed + 2, 2, entry->permissions);
        bytes_put_le(packed + 4, 4, entry->id);
        g_byte_array_append(bytes, packed, sizeof packed);
    }

    g_ptr_array_add(attributes, g_byte_array_free_to_bytes(bytes));
}

void archive_acl_to_xattrs(ArchiveAcl *acl, mode_t mode, GPtrArray *attributes)
{
    if (acl->access) {
        (void)add_acl_entry(&acl->access, USER_OBJECT, mode >> 6 & 7, NO_ID);
        (void)add_acl_entry(&acl->access, MASK, mode >> 3 & 7, NO_ID);
        (void)add_acl_entry(&acl->access, OTHER, mode & 7, NO_ID);
        if (find_acl_permissions_by_tag(acl->access, GROUP_OBJECT, NO_MASK) == NO_MASK)
            (void)add_acl_entry(&acl->access, GROUP_OBJECT, mode >> 3 & 7, NO_ID);
        add_acl_xattr(attributes, ACL_ACCESS, acl->access);
    }

    if (acl->fallback)
        add_acl_xattr(attributes, ACL_DEFAULT, acl->fallback);
}
