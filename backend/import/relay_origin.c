#include "backend/import/relay_origin.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/wire/relay.h"

#include <string.h>

/* These limits are all counted in blocks. */
enum {
    /* More than one, since a sparse disk's allocation tables are far from its data. */
    CACHED_BLOCKS = 4,
    AHEAD_MAX = 256, /* maximum per request */
    SKIP_MAX = 4,    /* largest gap to read and discard rather than send a new request */
    ZERO_RUN = 16    /* after this many zero blocks, ask the host where the zeros end */
};

typedef struct {
    guint file; /* file number; 0: this cache slot is empty */
    guint64 index, used;
    guint8 *data;
} Block;

typedef struct {
    ImportOrigin base;
    ImportRelay *relay;
    /* Kind of import source; first argument of each request to the client. */
    const char *system;
    const ImportFileOps *file_ops;
    guint files;
    guint64 clock;
    Block blocks[CACHED_BLOCKS];
    struct {
        guint operation, file;
        guint64 next, end, count; /* in blocks */
    } ahead;
} Origin;

typedef struct {
    ImportFile base;
    guint number;
    GArray *map;      /* guint64 start and end of each data extent; NULL: not loaded */
    guint64 zero_run; /* number of consecutive all-zero blocks last received */
} File;

static GString *run_file_operation_via_relay(const ImportOrigin *base, const char *operation,
                                             const char *name, const char *more, GError **error)
{
    const Origin *origin = (const Origin *)base;
    return import_relay_run_remote_command(
        origin->relay, RELAY_ARGV(origin->system, operation, name, more), error);
}

static gboolean read_number(const ImportOrigin *origin, char *text, guint64 *number,
                            GError **error)
{
    return g_ascii_string_to_unsigned(g_strstrip(text), 10, 0, G_MAXINT64, number, NULL) ||
           wire_fail(error, WIRE_ERROR_PARSE,
                     "import source %s: expected a number in the reply", origin->name);
}

/* ---- reading ---- */

static gboolean request_readahead(Origin *origin, const File *file, guint64 index,
                                  GError **error)
{
    const gboolean same = origin->ahead.file == file->number && index >= origin->ahead.next;
    if (same && index < MIN(origin->ahead.end, origin->ahead.next + SKIP_MAX) &&
        import_relay_has_unfinished_output(origin->relay, origin->ahead.operation))
        return TRUE;

    const guint64 count = same && index < origin->ahead.next + SKIP_MAX
                              ? MIN(4 * origin->ahead.count, AHEAD_MAX)
                              : 1;
    g_autofree char *from = g_strdup_printf("%" G_GUINT64_FORMAT, index),
                    *many = g_strdup_printf("%" G_GUINT64_FORMAT, count);
    const char *const *argv = RELAY_ARGV(origin->system, "read", file->base.name, from, many);
    origin->ahead.operation = import_relay_start_remote_command(origin->relay, argv, error);

    origin->ahead.file = file->number;
    origin->ahead.next = index;
    origin->ahead.end = index + count;
    origin->ahead.count = count;
    return origin->ahead.operation != 0;
}

static gboolean fetch_block_of_remote_file(Origin *origin, File *file, guint64 index,
                                           guint8 *data, GError **error)
{
    if (!request_readahead(origin, file, index, error))
        return FALSE;

    for (; origin->ahead.next <= index; origin->ahead.next++) {
        const size_t length =
            MIN(file->base.size - origin->ahead.next * RELAY_BLOCK, RELAY_BLOCK);
        const gssize got = import_relay_read_command_output(origin->relay, data, length, error);
        if (got < 0)
            return FALSE;
        if ((size_t)got < length)
            return wire_fail(error, WIRE_ERROR_CONFLICT,
                             "%s has become shorter while it was read", file->base.name);
        file->zero_run = bytes_are_zero(data, length) ? file->zero_run + 1 : 0;
    }
    return TRUE;
}

static const guint8 *get_cached_or_fetch_block(Origin *origin, File *file, guint64 index,
                                               GError **error)
{
    Block *oldest = origin->blocks;
    g_autoptr(GError) failure = NULL;
    for (Block *block = origin->blocks; block < origin->blocks + CACHED_BLOCKS; block++) {
        if (block->file == file->number && block->index == index) {
            block->used = ++origin->clock;
            return block->data;
        }
        if (block->used < oldest->used)
            oldest = block;
    }

    oldest->file = 0;
    if (!oldest->data)
        oldest->data = g_malloc(RELAY_BLOCK);
    while (!fetch_block_of_remote_file(origin, file, index, oldest->data, &failure))
        if (!import_relay_should_retry(origin->relay, &failure))
            return wire_pass_null(error, &failure);

    *oldest = (Block){file->number, index, ++origin->clock, oldest->data};
    return oldest->data;
}

static gboolean file_read(ImportFile *file, guint64 offset, void *data, size_t length,
                          GError **error)
{
    for (size_t done = 0; done < length;) {
        const guint64 at = offset + done;
        const size_t piece = MIN(length - done, RELAY_BLOCK - at % RELAY_BLOCK);
        const guint8 *block = get_cached_or_fetch_block((Origin *)file->origin, (File *)file,
                                                        at / RELAY_BLOCK, error);
        if (!block)
            return FALSE;
        memcpy((guint8 *)data + done, block + at % RELAY_BLOCK, piece);
        done += piece;
    }
    return TRUE;
}

/* ---- holes ---- */

static gboolean load_extent_map(File *file, GError **error)
{
    const ImportOrigin *origin = file->base.origin;
    g_autoptr(GString) answer =
        run_file_operation_via_relay(origin, "map", file->base.name, NULL, error);
    if (!answer)
        return FALSE;

    g_autoptr(GArray) map = g_array_new(FALSE, FALSE, sizeof(guint64));
    SPLIT_EACH (line, g_strchomp(answer->str), "\n") {
        guint64 edge;
        if (!read_number(origin, line, &edge, error))
            return FALSE;
        edge = MIN(edge, file->base.size);
        g_array_append_val(map, edge);
    }
    file->map = g_steal_pointer(&map);
    return TRUE;
}

static gboolean find_data_in_extent_map(ImportFile *base, guint64 offset, guint64 *begin,
                                        guint64 *end, GError **error)
{
    File *file = (File *)base;
    if (!file->map && !load_extent_map(file, error))
        return FALSE;

    for (guint i = 0; i + 1 < file->map->len; i += 2) {
        *begin = MAX(offset, g_array_index(file->map, guint64, i));
        *end = g_array_index(file->map, guint64, i + 1);
        if (*begin < *end)
            return TRUE;
    }

    *begin = *end = base->size;
    return TRUE;
}

/* ESXi's shell can find a hole only by reading it. That is still faster than transferring it,
 * and pays off once a run of zeros has begun. */
static gboolean find_data_by_scanning(ImportFile *base, guint64 offset, guint64 *begin,
                                      guint64 *end, GError **error)
{
    File *file = (File *)base;
    guint64 index = 0;

    if (file->zero_run >= ZERO_RUN) {
        g_autofree char *from = g_strdup_printf("%" G_GUINT64_FORMAT, offset / RELAY_BLOCK);
        g_autoptr(GString) answer =
            run_file_operation_via_relay(base->origin, "zeros", base->name, from, error);
        if (!answer || !read_number(base->origin, answer->str, &index, error))
            return FALSE;
        file->zero_run = 0;
    }

    *begin = MIN(MAX(offset, MIN(index, base->size / RELAY_BLOCK) * RELAY_BLOCK), base->size);
    *end = MIN(*begin + (guint64)ZERO_RUN * RELAY_BLOCK, base->size);
    return TRUE;
}

static void clear_relayed_import_file(ImportFile *file)
{
    g_clear_pointer(&((File *)file)->map, g_array_unref);
}

/* ---- origins ---- */

static ImportFile *open_remote_file(ImportOrigin *base, const char *name, GError **error)
{
    Origin *origin = (Origin *)base;
    guint64 size;
    g_autoptr(GString) answer = run_file_operation_via_relay(base, "size", name, NULL, error);
    if (!answer || !read_number(base, answer->str, &size, error))
        return NULL;

    File *file = import_file_new(sizeof *file, origin->file_ops, name, size);
    file->number = ++origin->files;
    return &file->base;
}

static ImportFile *open_esxi_datastore_file(ImportOrigin *origin, const char *path,
                                            GError **error)
{
    if (!g_str_has_prefix(path, RELAY_DATASTORES))
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "the file %s is not on a datastore of the ESXi host", path);
    return open_remote_file(origin, path, error);
}

static GStrv list_folder(ImportOrigin *origin, const char *folder, GError **error)
{
    g_autoptr(GString) answer =
        run_file_operation_via_relay(origin, "list", folder, NULL, error);
    return answer ? g_strsplit(g_strchomp(answer->str), "\n", -1) : NULL;
}

static char *get_remote_file_change_stamp(ImportOrigin *origin, const char *name,
                                          GError **error)
{
    g_autoptr(GString) answer =
        run_file_operation_via_relay(origin, "stamp", name, NULL, error);
    return answer ? g_strdup(answer->str) : NULL;
}

static void remote_file_source_clear(ImportOrigin *base)
{
    Origin *origin = (Origin *)base;
    import_relay_close(origin->relay);
    for (size_t i = 0; i < CACHED_BLOCKS; i++)
        g_free(origin->blocks[i].data);
}

static ImportOrigin *remote_file_source_new(const ImportOriginOps *ops,
                                            const ImportFileOps *file_ops, ImportRelay *relay,
                                            const char *name, const char *system)
{
    Origin *origin = import_origin_new(sizeof *origin, ops, name);
    origin->relay = import_relay_ref(relay);
    origin->system = system;
    origin->file_ops = file_ops;
    return &origin->base;
}

ImportOrigin *import_client_file_source_new(ImportRelay *relay)
{
    static const ImportOriginOps ops = {.open = open_remote_file,
                                        .list = list_folder,
                                        .clear = remote_file_source_clear,
                                        .stamp = get_remote_file_change_stamp};
    static const ImportFileOps file_ops = {file_read, find_data_in_extent_map,
                                           clear_relayed_import_file};
    g_autofree char *folder = g_path_get_dirname(import_relay_get_remote_name(relay));
    return remote_file_source_new(&ops, &file_ops, relay, folder, "file");
}

ImportOrigin *import_esxi_file_source_new(ImportRelay *relay)
{
    static const ImportOriginOps ops = {.open = open_remote_file,
                                        .clear = remote_file_source_clear,
                                        .open_absolute = open_esxi_datastore_file};
    static const ImportFileOps file_ops = {file_read, find_data_by_scanning,
                                           clear_relayed_import_file};
    return remote_file_source_new(&ops, &file_ops, relay, import_relay_get_remote_name(relay),
                                  "esxi");
}
