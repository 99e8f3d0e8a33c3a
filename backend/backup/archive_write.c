#include "backend/backup/archive_before.h"
#include "backend/backup/archive_private.h"
#include "backend/backup/archive_tree.h"
#include "backend/wire/error.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

enum { VERSION = 2 };

/* The first of several links to a file. */
typedef struct {
    guint64 position;
    char *path;
} FirstLink;

typedef struct {
    const ArchiveSource *source;
    ChunkStream *metadata, *payload;
    ArchiveFigures *figures;
    BeforeWalk *walk;
    gboolean *worth;   /* chunks of the last payload that may be named again */
    gint64 named;      /* place of the chunk that was just named again; -1: none */
    guint64 named_end; /* in the old payload: where the last file taken from it ended */
    guint64 shift;     /* from the old payload's offsets to the new one's */
    GHashTable *links; /* "device:inode" -> FirstLink */
    GString *path;
    GByteArray *items; /* of the entry that is being written */
    dev_t device;
} Writer;

typedef struct {
    const char *name; /* NULL: the root */
    int parent, file; /* file: open, or -1 */
    struct stat status;
    const ArchiveEntry *before;
} Node;

static gboolean write_tree(Writer *writer, const Node *node, guint depth, GError **error);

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

static void put_status(GByteArray *items, const struct stat *status)
{
    put_head(items, ITEM_ENTRY, 40);
    archive_put_number(items, status->st_mode);
    archive_put_number(items, 0);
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
    return g_str_has_prefix(name, "user.") || g_str_has_prefix(name, "security.") ? ITEM_XATTR
                                                                                  : 0;
}

static void put_attribute(GByteArray *items, const char *path, const char *name, guint64 type)
{
    guint8 value[XATTR_SIZE_MAX];
    ssize_t length = lgetxattr(path, name, value, sizeof value);
    if (length < 0)
        return;
    if (type == ITEM_FCAPS) {
        put_item(items, type, value, (size_t)length);
    } else if (type == ITEM_ACL_USER) {
        archive_acl_write(items, name, value, (size_t)length);
    } else {
        put_head(items, type, strlen(name) + 1 + (size_t)length);
        g_byte_array_append(items, (const guint8 *)name, (guint)strlen(name) + 1);
        g_byte_array_append(items, value, (guint)length);
    }
}

/* In the order of the format: attributes, access lists, capabilities. */
static void put_attributes(GByteArray *items, const Node *node)
{
    static const guint64 order[] = {ITEM_XATTR, ITEM_ACL_USER, ITEM_FCAPS};
    char names[XATTR_LIST_MAX];
    g_autofree char *path =
        node->name ? g_strdup_printf("/proc/self/fd/%d/%s", node->parent, node->name)
                   : g_strdup_printf("/proc/self/fd/%d/.", node->parent);
    ssize_t length = llistxattr(path, names, sizeof names);
    for (size_t i = 0; length > 0 && i < G_N_ELEMENTS(order); i++)
        for (const char *name = names; name < names + length; name += strlen(name) + 1)
            if (type_of_attribute(name) == order[i])
                put_attribute(items, path, name, order[i]);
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
static gboolean name_again(Writer *writer, const Node *node, guint64 *offset, GError **error)
{
    const ArchiveBefore *before = writer->source->before;
    const ArchiveEntry *entry = node->before;
    if (!entry || !before_is_same(before, entry, &node->status))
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
        if (got < 0) {
            wire_error_set(error, WIRE_ERROR_FAILED, "can't read %s: %s", writer->path->str,
                           g_strerror(errno));
            return FALSE;
        }
        if (got == 0) {
            ended = TRUE;
            memset(to, 0, room);
            got = (ssize_t)room;
        }
        chunk_stream_filled(writer->payload, (size_t)got);
        left -= (guint64)got;
        writer->figures->read += (guint64)got;
    }
    if (ended || fstat(node->file, &after) != 0 || after.st_size != node->status.st_size ||
        after.st_mtim.tv_sec != node->status.st_mtim.tv_sec ||
        after.st_mtim.tv_nsec != node->status.st_mtim.tv_nsec)
        writer->figures->torn++;
    return TRUE;
}

static void tell_progress(const Writer *writer)
{
    const ArchiveSource *source = writer->source;
    double part = source->expected > 0
                      ? MIN(1, (double)writer->figures->bytes / (double)source->expected)
                      : 0;
    job_progress(source->job, source->from + (source->to - source->from) * part,
                 "saving files");
}

static gboolean write_content(Writer *writer, const Node *node, GError **error)
{
    guint64 offset, size = (guint64)node->status.st_size;
    GError *failure = NULL;
    if (!name_again(writer, node, &offset, &failure)) {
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
    writer->figures->bytes += size;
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
    char target[PATH_MAX];
    ssize_t length = readlinkat(node->parent, node->name, target, sizeof target - 1);
    if (length <= 0) {
        wire_error_set(error, WIRE_ERROR_FAILED, "can't read the link %s: %s",
                       writer->path->str, g_strerror(errno));
        return FALSE;
    }
    target[length] = '\0';
    put_text(writer->items, ITEM_SYMLINK, target);
    return TRUE;
}

static void note_change(const Writer *writer, const struct stat *status)
{
    gint64 changed =
        (gint64)status->st_ctim.tv_sec * G_USEC_PER_SEC + status->st_ctim.tv_nsec / 1000;
    writer->figures->newest = MAX(writer->figures->newest, changed);
}

static gboolean write_node(Writer *writer, const Node *node, guint depth, GError **error)
{
    note_change(writer, &node->status);
    put_text(writer->items, ITEM_NAME, node->name);
    writer->figures->files++;
    if (write_link(writer, node, chunk_stream_position(writer->metadata)))
        return flush_items(writer, error);
    if (S_ISDIR(node->status.st_mode))
        return write_tree(writer, node, depth, error);
    put_status(writer->items, &node->status);
    put_attributes(writer->items, node);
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

/* Opens what has content. FALSE: it has gone since its name was read. */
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
    return fstat(node->file, &node->status) == 0 &&
           (S_ISREG(node->status.st_mode) || S_ISDIR(node->status.st_mode));
}

static gboolean write_child(Writer *writer, int parent, const char *name, gboolean known,
                            guint depth, GArray *rows, GError **error)
{
    gsize length = writer->path->len;
    Node node = {.name = name, .parent = parent};
    g_string_append_printf(writer->path, "%s%s", length ? "/" : "", name);
    gboolean good = TRUE;
    if (open_node(&node)) {
        GoodbyeRow row = {archive_name_hash(name), chunk_stream_position(writer->metadata), 0};
        node.before = known ? before_walk_find(writer->walk, depth, name) : NULL;
        good = write_node(writer, &node, depth, error);
        row.size = chunk_stream_position(writer->metadata) - row.offset;
        g_array_append_val(rows, row);
    } else {
        writer->figures->torn++;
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

/* A directory, behind its name if it has one. */
static gboolean write_tree(Writer *writer, const Node *node, guint depth, GError **error)
{
    g_autoptr(GArray) rows = g_array_new(FALSE, FALSE, sizeof(GoodbyeRow));
    guint64 entry = chunk_stream_position(writer->metadata) + writer->items->len;
    gboolean known = writer->walk && node->before && S_ISDIR(node->before->mode);
    if (depth >= ARCHIVE_DEPTH_MAX) {
        wire_error_set(error, WIRE_ERROR_LIMIT, "directories are nested too deeply at %s",
                       writer->path->str);
        return FALSE;
    }
    put_status(writer->items, &node->status);
    put_attributes(writer->items, node);
    if (!flush_items(writer, error) || !job_continue(writer->source->job, error))
        return FALSE;
    g_autoptr(GPtrArray) names =
        node->status.st_dev == writer->device ? tree_names(node->file) : NULL;
    /* The directory may have changed between its status and its names. */
    struct stat listed;
    if (node->status.st_dev == writer->device && fstat(node->file, &listed) == 0)
        note_change(writer, &listed);
    if (known)
        before_walk_enter(writer->walk);
    for (guint i = 0; names && i < names->len; i++)
        if (!write_child(writer, node->file, names->pdata[i], known, depth + 1, rows, error))
            return FALSE;
    if (known)
        before_walk_leave(writer->walk, depth + 1);
    put_goodbye(writer, rows, entry);
    return flush_items(writer, error);
}

/* ---- the whole ---- */

static gboolean write_all(Writer *writer, GError **error)
{
    static const ArchiveEntry root_before = {.mode = S_IFDIR};
    Node root = {.parent = writer->source->directory,
                 .file = writer->source->directory,
                 .before = writer->walk ? &root_before : NULL};
    if (fstat(root.file, &root.status) != 0) {
        wire_error_set(error, WIRE_ERROR_FAILED, "can't read the files: %s", g_strerror(errno));
        return FALSE;
    }
    writer->device = root.status.st_dev;
    put_head(writer->items, ITEM_VERSION, 8);
    archive_put_number(writer->items, VERSION);
    if (!flush_items(writer, error))
        return FALSE;
    put_head(writer->items, ITEM_PAYLOAD_START, 0);
    gboolean good =
        chunk_stream_write(writer->payload, writer->items->data, writer->items->len, error);
    g_byte_array_set_size(writer->items, 0);
    good = good && write_tree(writer, &root, 0, error);
    put_head(writer->items, ITEM_PAYLOAD_TAIL, 0);
    return good &&
           chunk_stream_write(writer->payload, writer->items->data, writer->items->len,
                              error) &&
           chunk_stream_cut(writer->payload, error) &&
           chunk_stream_cut(writer->metadata, error);
}

gboolean archive_write(const ArchiveSource *source, BackupIndex *metadata, BackupIndex *payload,
                       ArchiveFigures *figures, GError **error)
{
    ArchiveFigures found = {0};
    g_autoptr(ChunkStream) first = chunk_stream_new(source->packer, metadata);
    g_autoptr(ChunkStream) second = chunk_stream_new(source->packer, payload);
    g_autoptr(BeforeWalk) walk = before_walk_new(source->store, source->before);
    g_autofree gboolean *worth =
        source->before ? before_survey(source->store, source->before, source->directory) : NULL;
    Writer writer = {
        .source = source,
        .metadata = first,
        .payload = second,
        .figures = &found,
        .walk = walk,
        .worth = worth,
        .named = -1,
        .links = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, first_link_free),
        .path = g_string_new(NULL),
        .items = g_byte_array_new()};
    gboolean good = write_all(&writer, error);
    g_hash_table_unref(writer.links);
    g_string_free(writer.path, TRUE);
    g_byte_array_unref(writer.items);
    if (good)
        *figures = found;
    return good;
}
