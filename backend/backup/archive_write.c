#include "backend/backup/archive_before.h"
#include "backend/backup/archive_private.h"
#include "backend/backup/archive_tree.h"
#include "backend/wire/error.h"

#include <errno.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

enum { VERSION = 2, LEASE_POLL_US = 50000 };
/* btrfs: the inode of a subvolume's top, and of what a snapshot has in the place of one. */
enum { SUBVOLUME_INODE = 256, HOLLOW_INODE = 2 };

/* The first of several links to a file. */
typedef struct {
    guint64 position;
    char *path;
} FirstLink;

typedef struct {
    const ArchiveSource *source;
    ChunkStream *metadata, *payload, *stamps;
    ArchiveStats *stats;
    BeforeWalk *walk;
    gboolean *worth;   /* chunks of the last payload that may be named again */
    gint64 named;      /* place of the chunk that was just named again; -1: none */
    guint64 named_end; /* in the old payload: where the last file taken from it ended */
    guint64 shift;     /* from the old payload's offsets to the new one's */
    GHashTable *links; /* "device:inode" -> FirstLink */
    GString *path;
    GByteArray *items; /* of the entry that is being written */
    char *names;       /* XATTR_LIST_MAX bytes, and */
    guint8 *value;     /* XATTR_SIZE_MAX: too much for the stack of a deep tree */
} Writer;

typedef struct {
    const char *name; /* NULL: the root */
    int parent, file; /* file: open, or -1 */
    struct stat status;
    const ArchiveEntry *before;
    dev_t device;   /* of its parent, */
    guint64 volume; /* and that one's archive_volume() */
} Node;

static gboolean write_tree(Writer *writer, const Node *node, guint depth, GError **error);

static gboolean unreadable(const Writer *writer, GError **error)
{
    return wire_fail(error, WIRE_ERROR_FAILED, "can't read /%s: %s", writer->path->str,
                     g_strerror(errno));
}

/* ---- items ---- */

static void put_head(GByteArray *items, guint64 type, guint64 length)
{
    archive_put_number(items, type);
    archive_put_number(items, ITEM_HEAD + length);
}

static void put_item(GByteArray *items, guint64 type, const void *content, size_t length)
{
    put_head(items, type, length);
    g_byte_array_append(items, content, (guint)length);
}

static void put_text(GByteArray *items, guint64 type, const char *text)
{
    put_item(items, type, text, strlen(text) + 1);
}

static void put_status(GByteArray *items, const struct stat *status, guint64 flags)
{
    put_head(items, ITEM_ENTRY, 40);
    archive_put_number(items, status->st_mode);
    archive_put_number(items, flags);
    archive_put_number(items, status->st_uid | (guint64)status->st_gid << 32);
    archive_put_number(items, (guint64)status->st_mtim.tv_sec);
    archive_put_number(items, (guint64)status->st_mtim.tv_nsec);
}

/* Where an attribute belongs; 0: it is none of the file's own. */
static guint64 type_of_attribute(const char *name)
{
    if (g_str_equal(name, "security.capability"))
        return ITEM_FCAPS;
    if (g_str_equal(name, ACL_ACCESS) || g_str_equal(name, ACL_DEFAULT))
        return ITEM_ACL_USER;
    if (g_str_has_prefix(name, "trusted.SGI_ACL_")) /* XFS shows its ACLs a second time */
        return 0;
    return g_str_has_prefix(name, "user.") || g_str_has_prefix(name, "security.") ||
                   g_str_has_prefix(name, "trusted.")
               ? ITEM_XATTR
               : 0;
}

static gboolean put_attribute(const Writer *writer, const char *path, const char *name,
                              guint64 type)
{
    GByteArray *items = writer->items;
    const guint8 *value = writer->value;
    ssize_t length = lgetxattr(path, name, writer->value, XATTR_SIZE_MAX);
    if (length < 0)
        return errno == ENODATA || errno == ENOENT;
    if (type == ITEM_FCAPS) {
        put_item(items, type, value, (size_t)length);
    } else if (type == ITEM_ACL_USER) {
        archive_acl_write(items, name, value, (size_t)length);
    } else {
        put_head(items, type, strlen(name) + 1 + (size_t)length);
        g_byte_array_append(items, (const guint8 *)name, (guint)strlen(name) + 1);
        g_byte_array_append(items, value, (guint)length);
    }
    return TRUE;
}

/* In the order of the format: attributes, access lists, capabilities. */
static gboolean put_attributes(const Writer *writer, const Node *node, GError **error)
{
    static const guint64 order[] = {ITEM_XATTR, ITEM_ACL_USER, ITEM_FCAPS};
    const char *names = writer->names;
    g_autofree char *path =
        node->name ? g_strdup_printf("/proc/self/fd/%d/%s", node->parent, node->name)
                   : g_strdup_printf("/proc/self/fd/%d/.", node->parent);
    ssize_t length = llistxattr(path, writer->names, XATTR_LIST_MAX);
    if (length < 0 && errno != ENOTSUP && errno != ENOENT)
        return unreadable(writer, error);
    for (size_t i = 0; length > 0 && i < G_N_ELEMENTS(order); i++)
        for (const char *name = names; name < names + length; name += strlen(name) + 1)
            if (type_of_attribute(name) == order[i] &&
                !put_attribute(writer, path, name, order[i]))
                return unreadable(writer, error);
    return TRUE;
}

static gboolean flush_items(Writer *writer, GError **error)
{
    gboolean good =
        chunk_stream_write(writer->metadata, writer->items->data, writer->items->len, error);
    g_byte_array_set_size(writer->items, 0);
    return good;
}

/* ---- content ---- */

/* The new offset of a file whose chunks the last backup has; FALSE: read it. */
static gboolean name_again(Writer *writer, const Node *node, const Stamp *stamp,
                           guint64 *offset, GError **error)
{
    const Archive *before = writer->source->before;
    const ArchiveEntry *entry = node->before;
    if (!entry || !before_walk_is_same(writer->walk, &node->status, stamp))
        return FALSE;
    guint64 start = entry->content - ITEM_HEAD, end = entry->content + entry->size;
    guint first = backup_index_find(before->payload, start);
    guint last = backup_index_find(before->payload, end - 1);
    for (guint i = first; i <= last; i++)
        if (!writer->worth[i])
            return FALSE;
    if (writer->named != first || start < writer->named_end) {
        if (!chunk_stream_cut(writer->payload, error))
            return FALSE;
        writer->shift =
            chunk_stream_position(writer->payload) - backup_index_start(before->payload, first);
        writer->named = (gint64)first - 1;
    }
    for (guint i = (guint)(writer->named + 1); i <= last; i++)
        if (!chunk_stream_add_known(writer->payload, backup_index_digest(before->payload, i),
                                    backup_index_length(before->payload, i), error))
            return FALSE;
    writer->named = last;
    writer->named_end = end;
    *offset = start + writer->shift;
    return TRUE;
}

/* Reads just as many bytes as the head has promised; what a file has lost meanwhile is
 * zeros. */
static gboolean read_content(Writer *writer, const Node *node, GError **error)
{
    guint64 left = (guint64)node->status.st_size;
    gboolean ended = FALSE;
    struct stat after;
    while (left > 0) {
        size_t room;
        guint8 *to = chunk_stream_room(writer->payload, &room, error);
        if (!to || !job_continue(writer->source->job, error))
            return FALSE;
        room = MIN(room, left);
        ssize_t got = ended ? 0 : read(node->file, to, room);
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return unreadable(writer, error);
        if (got == 0) {
            ended = TRUE;
            memset(to, 0, room);
            got = (ssize_t)room;
        }
        chunk_stream_filled(writer->payload, (size_t)got);
        left -= (guint64)got;
        writer->stats->read += (guint64)got;
    }
    if (ended || fstat(node->file, &after) != 0 || after.st_size != node->status.st_size ||
        after.st_mtim.tv_sec != node->status.st_mtim.tv_sec ||
        after.st_mtim.tv_nsec != node->status.st_mtim.tv_nsec)
        writer->stats->torn++;
    return TRUE;
}

static void tell_progress(const Writer *writer)
{
    const ArchiveSource *source = writer->source;
    double part = source->expected > 0
                      ? MIN(1, (double)writer->stats->bytes / (double)source->expected)
                      : 0;
    job_progress(source->job, source->from + (source->to - source->from) * part,
                 "saving files");
}

static gint64 change_time(const struct stat *status)
{
    return (gint64)status->st_ctim.tv_sec * G_USEC_PER_SEC + status->st_ctim.tv_nsec / 1000;
}

static gboolean write_content(Writer *writer, const Node *node, GError **error)
{
    guint64 offset, size = (guint64)node->status.st_size;
    GError *failure = NULL;
    Stamp stamp = {0};
    if (change_time(&node->status) < writer->source->settled)
        stamp = before_stamp(&node->status, node->volume, node->device);
    if (!chunk_stream_write(writer->stamps, &stamp, sizeof stamp, error))
        return FALSE;
    if (!name_again(writer, node, &stamp, &offset, &failure)) {
        g_autoptr(GByteArray) head = g_byte_array_new();
        if (failure) {
            g_propagate_error(error, failure);
            return FALSE;
        }
        writer->named = -1;
        offset = chunk_stream_position(writer->payload);
        put_head(head, ITEM_PAYLOAD, size);
        if (!chunk_stream_write(writer->payload, head->data, head->len, error) ||
            !read_content(writer, node, error))
            return FALSE;
    }
    put_head(writer->items, ITEM_PAYLOAD_REF, 16);
    archive_put_number(writer->items, offset);
    archive_put_number(writer->items, size);
    writer->stats->bytes += size;
    tell_progress(writer);
    return TRUE;
}

/* ---- nodes ---- */

static void first_link_free(gpointer data)
{
    FirstLink *first = data;
    g_free(first->path);
    g_free(first);
}

/* Whether the file is there already under another name; else it is noted for the next. */
static gboolean write_link(Writer *writer, const Node *node, guint64 position)
{
    if (S_ISDIR(node->status.st_mode) || node->status.st_nlink < 2)
        return FALSE;
    char *key = g_strdup_printf("%" G_GUINT64_FORMAT ":%" G_GUINT64_FORMAT,
                                (guint64)node->status.st_dev, (guint64)node->status.st_ino);
    FirstLink *first = g_hash_table_lookup(writer->links, key);
    if (!first) {
        first = g_new0(FirstLink, 1);
        first->position = position;
        first->path = g_strdup(writer->path->str);
        g_hash_table_insert(writer->links, key, first);
        return FALSE;
    }
    g_free(key);
    put_head(writer->items, ITEM_HARDLINK, 8 + strlen(first->path) + 1);
    archive_put_number(writer->items, position - first->position);
    g_byte_array_append(writer->items, (const guint8 *)first->path,
                        (guint)strlen(first->path) + 1);
    return TRUE;
}

static gboolean write_target(Writer *writer, const Node *node, GError **error)
{
    char *target = writer->names;
    ssize_t length = readlinkat(node->parent, node->name, target, PATH_MAX - 1);
    if (length <= 0)
        return wire_fail(error, WIRE_ERROR_FAILED, "can't read the link %s: %s",
                         writer->path->str, g_strerror(errno));
    target[length] = '\0';
    put_text(writer->items, ITEM_SYMLINK, target);
    return TRUE;
}

static void note_change(const Writer *writer, const struct stat *status)
{
    writer->stats->newest = MAX(writer->stats->newest, change_time(status));
}

static gboolean write_node(Writer *writer, const Node *node, guint depth, GError **error)
{
    note_change(writer, &node->status);
    put_text(writer->items, ITEM_NAME, node->name);
    writer->stats->files++;
    if (write_link(writer, node, chunk_stream_position(writer->metadata)))
        return flush_items(writer, error);
    if (S_ISDIR(node->status.st_mode))
        return write_tree(writer, node, depth, error);
    put_status(writer->items, &node->status,
               node->file < 0 ? 0 : archive_flags_read(node->file, FALSE));
    if (!put_attributes(writer, node, error))
        return FALSE;
    if (S_ISREG(node->status.st_mode) && !write_content(writer, node, error))
        return FALSE;
    if (S_ISLNK(node->status.st_mode) && !write_target(writer, node, error))
        return FALSE;
    if (S_ISCHR(node->status.st_mode) || S_ISBLK(node->status.st_mode)) {
        put_head(writer->items, ITEM_DEVICE, 16);
        archive_put_number(writer->items, major(node->status.st_rdev));
        archive_put_number(writer->items, minor(node->status.st_rdev));
    }
    return flush_items(writer, error);
}

/* Opens what has content. FALSE and errno; see has_gone(). */
static gboolean open_node(Node *node)
{
    node->file = -1;
    if (fstatat(node->parent, node->name, &node->status, AT_SYMLINK_NOFOLLOW) != 0)
        return FALSE;
    if (!S_ISREG(node->status.st_mode) && !S_ISDIR(node->status.st_mode))
        return TRUE;
    int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
    node->file = openat(node->parent, node->name, flags | O_NOATIME);
    if (node->file < 0 && errno == EPERM)
        node->file = openat(node->parent, node->name, flags);
    if (node->file < 0)
        return FALSE;
    /* It may have become another one between the two. */
    errno = ENOENT;
    return fstat(node->file, &node->status) == 0 &&
           (S_ISREG(node->status.st_mode) || S_ISDIR(node->status.st_mode));
}

/* It was removed or replaced since its name was read. */
static gboolean has_gone(int problem)
{
    return problem == ENOENT || problem == ELOOP || problem == ENXIO || problem == ESTALE;
}

/* A file server may hold a lease on it, which the kernel ends after a while. */
static gboolean open_patiently(const Writer *writer, Node *node)
{
    while (!open_node(node)) {
        if (errno != EWOULDBLOCK || !job_continue(writer->source->job, NULL))
            return FALSE;
        g_usleep(LEASE_POLL_US);
    }
    return TRUE;
}

static gboolean write_child(Writer *writer, Node node, gboolean known, guint depth,
                            GArray *rows, GError **error)
{
    gsize length = writer->path->len;
    const char *name = node.name;
    g_string_append_printf(writer->path, "%s%s", length ? "/" : "", name);
    gboolean good = TRUE;
    if (open_patiently(writer, &node)) {
        GoodbyeRow row = {archive_name_hash(name), chunk_stream_position(writer->metadata), 0};
        node.before = known ? before_walk_find(writer->walk, depth, name) : NULL;
        good = write_node(writer, &node, depth, error);
        row.size = chunk_stream_position(writer->metadata) - row.offset;
        g_array_append_val(rows, row);
    } else if (has_gone(errno)) {
        writer->stats->torn++;
    } else {
        good = unreadable(writer, error);
    }
    if (node.file >= 0)
        (void)close(node.file);
    g_string_truncate(writer->path, length);
    return good;
}

static void put_goodbye(Writer *writer, GArray *rows, guint64 entry)
{
    guint64 start = chunk_stream_position(writer->metadata);
    guint64 length = (rows->len + 1) * sizeof(GoodbyeRow);
    archive_goodbye_arrange(rows);
    put_head(writer->items, ITEM_GOODBYE, length);
    for (guint i = 0; i < rows->len; i++) {
        const GoodbyeRow *row = &g_array_index(rows, GoodbyeRow, i);
        archive_put_number(writer->items, row->hash);
        archive_put_number(writer->items, start - row->offset);
        archive_put_number(writer->items, row->size);
    }
    archive_put_number(writer->items, ITEM_GOODBYE_TAIL);
    archive_put_number(writer->items, start - entry);
    archive_put_number(writer->items, ITEM_HEAD + length);
}

static gboolean is_btrfs_inode(const Node *node, ino_t inode)
{
    struct statfs status;
    return node->name && node->status.st_ino == inode && fstatfs(node->file, &status) == 0 &&
           (guint32)status.f_type == BTRFS_SUPER_MAGIC;
}

/* Why the content of a directory stays out of the archive, or NULL. */
static const char *reason_to_omit(const Node *node, guint depth)
{
    if (tree_is_mount(node->file, &node->status, node->device))
        return "another file system is mounted there";
    return depth + 1 >= ARCHIVE_DEPTH_MAX ? "directories are nested too deeply" : NULL;
}

static gboolean write_children(Writer *writer, const Node *node, gboolean known, guint depth,
                               GArray *rows, GError **error)
{
    struct stat listed;
    Node child = {.parent = node->file,
                  .device = node->status.st_dev,
                  .volume = node->status.st_dev == node->device ? node->volume
                                                                : archive_volume(node->file)};
    g_autoptr(GPtrArray) names = tree_names(node->file);
    if (!names)
        return has_gone(errno) || unreadable(writer, error);
    /* The directory may have changed between its status and its names. */
    if (fstat(node->file, &listed) == 0)
        note_change(writer, &listed);
    for (guint i = 0; i < names->len; i++) {
        child.name = names->pdata[i];
        if (!write_child(writer, child, known, depth + 1, rows, error))
            return FALSE;
    }
    return TRUE;
}

/* A directory, behind its name if it has one. */
static gboolean write_tree(Writer *writer, const Node *node, guint depth, GError **error)
{
    g_autoptr(GArray) rows = g_array_new(FALSE, FALSE, sizeof(GoodbyeRow));
    guint64 entry = chunk_stream_position(writer->metadata) + writer->items->len;
    gboolean known = writer->walk && node->before && S_ISDIR(node->before->mode);
    const char *omit = reason_to_omit(node, depth);
    writer->stats->hollow += !omit && is_btrfs_inode(node, HOLLOW_INODE);
    put_status(writer->items, &node->status,
               omit ? 0
                    : archive_flags_read(node->file, is_btrfs_inode(node, SUBVOLUME_INODE)));
    if (!put_attributes(writer, node, error) || !flush_items(writer, error) ||
        !job_continue(writer->source->job, error))
        return FALSE;
    if (omit && writer->source->omitted)
        g_ptr_array_add(writer->source->omitted,
                        g_strdup_printf("%.300s: %s", writer->path->str, omit));
    if (known)
        before_walk_enter(writer->walk);
    if (!omit && !write_children(writer, node, known, depth, rows, error))
        return FALSE;
    if (known)
        before_walk_leave(writer->walk, depth + 1);
    put_goodbye(writer, rows, entry);
    return flush_items(writer, error);
}

/* ---- the whole ---- */

static gboolean write_streams(Writer *writer, GError **error)
{
    static const ArchiveEntry root_before = {.mode = S_IFDIR};
    Node root = {.parent = writer->source->directory,
                 .file = writer->source->directory,
                 .volume = writer->source->volume,
                 .before = writer->walk ? &root_before : NULL};
    if (fstat(root.file, &root.status) != 0)
        return wire_fail(error, WIRE_ERROR_FAILED, "can't read the files: %s",
                         g_strerror(errno));
    root.device = root.status.st_dev;
    put_head(writer->items, ITEM_VERSION, 8);
    archive_put_number(writer->items, VERSION);
    if (!flush_items(writer, error))
        return FALSE;
    put_head(writer->items, ITEM_PAYLOAD_START, 0);
    gboolean good =
        chunk_stream_write(writer->payload, writer->items->data, writer->items->len, error);
    g_byte_array_set_size(writer->items, 0);
    /* A stamp for the root comes first, so that the stream is never empty. */
    good = good && chunk_stream_write(writer->stamps, &(Stamp){0}, sizeof(Stamp), error) &&
           write_tree(writer, &root, 0, error);
    put_head(writer->items, ITEM_PAYLOAD_TAIL, 0);
    return good &&
           chunk_stream_write(writer->payload, writer->items->data, writer->items->len,
                              error) &&
           chunk_stream_cut(writer->payload, error) &&
           chunk_stream_cut(writer->stamps, error) && chunk_stream_cut(writer->metadata, error);
}

void archive_clear(Archive *archive)
{
    g_clear_pointer(&archive->metadata, backup_index_free);
    g_clear_pointer(&archive->payload, backup_index_free);
    g_clear_pointer(&archive->stamps, backup_index_free);
}

gboolean archive_write(const ArchiveSource *source, Archive *archive, ArchiveStats *stats,
                       GError **error)
{
    ArchiveStats found = {0};
    tree_allow_depth();
    *archive = (Archive){backup_index_new_dynamic(), backup_index_new_dynamic(),
                         backup_index_new_dynamic(), source->session};
    g_autoptr(ChunkStream) first = chunk_stream_new(source->packer, archive->metadata, TRUE);
    g_autoptr(ChunkStream) second = chunk_stream_new(source->packer, archive->payload, FALSE);
    g_autoptr(ChunkStream) third = chunk_stream_new(source->packer, archive->stamps, TRUE);
    g_autoptr(BeforeWalk) walk = before_walk_new(source->before);
    g_autofree gboolean *worth = source->before ? before_survey(source) : NULL;
    Writer writer = {
        .source = source,
        .metadata = first,
        .payload = second,
        .stamps = third,
        .names = g_malloc(XATTR_LIST_MAX),
        .value = g_malloc(XATTR_SIZE_MAX),
        .stats = &found,
        .walk = walk,
        .worth = worth,
        .named = -1,
        .links = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, first_link_free),
        .path = g_string_new(NULL),
        .items = g_byte_array_new()};
    gboolean good = write_streams(&writer, error);
    g_hash_table_unref(writer.links);
    g_string_free(writer.path, TRUE);
    g_byte_array_unref(writer.items);
    g_free(writer.names);
    g_free(writer.value);
    if (good)
        *stats = found;
    return good;
}
