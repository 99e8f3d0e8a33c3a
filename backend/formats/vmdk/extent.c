#include "backend/formats/vmdk/extent.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/formats/vmdk/format.h"

#include <string.h>

enum { WINDOW = 32 << 10, GRAIN_SECTORS_MAX = 1 << 15, TABLE_ENTRIES_MAX = 4096 };
enum { COWD_CAPACITY = 12, COWD_GRAIN = 16, COWD_DIRECTORY = 20 };
/* The SEsparse header is an array of 8-byte numbers. */
enum {
    SE_VERSION = 1,
    SE_CAPACITY,
    SE_GRAIN,
    SE_TABLE_SECTORS,
    SE_FLAGS,
    SE_STATE = 10,
    SE_DIRECTORY = 16,
    SE_TABLES = 18,
    SE_GRAINS = 24,
};
enum { SE_STATE_REPLAY = 24 };
#define SE_MAGIC 0xcafebabe
/* The top four bits of an SEsparse entry. */
enum { SE_NONE, SE_UNMAPPED, SE_ZEROS, SE_DATA, SE_HAS_TABLE = 1 };

/* A cached part of the grain directory or of a grain table. */
typedef struct {
    guint64 at;
    size_t length;
    guint8 bytes[WINDOW];
} Window;

struct VmdkExtent {
    ImportFile *file;
    gboolean flat;
    guint64 start;                         /* file offset of a flat extent */
    guint64 cached_offset, data, data_end; /* cached result of the last hole lookup */

    size_t entry_size;            /* 8 for SEsparse */
    gboolean zero_grains;         /* a grain table entry of 1 means a grain of zeros */
    guint64 capacity, grain;      /* sectors */
    guint64 directory_at, tables; /* sectors; tables, grains: start of SEsparse's areas */
    guint64 grains, entries;      /* entries: per grain table */
    Window directory, table;
};

/* ---- headers ---- */

static gboolean read_hosted_sparse_header(VmdkExtent *extent, const guint8 *head,
                                          GError **error)
{
    const guint64 flags = bytes_get_le(head + VMDK_FLAGS, 4);
    if (flags & VMDK_FLAG_COMPRESSED)
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s is compressed and holds only part of its disk: merge the parts "
                         "with 'qemu-img convert'",
                         extent->file->name);

    extent->zero_grains = (flags & VMDK_FLAG_ZERO_GRAINS) != 0;
    extent->capacity = bytes_get_le(head + VMDK_CAPACITY, 8);
    extent->grain = bytes_get_le(head + VMDK_GRAIN, 8);
    extent->entries = bytes_get_le(head + VMDK_TABLE_ENTRIES, 4);
    extent->directory_at = bytes_get_le(head + VMDK_DIRECTORY, 8);

    /* A text-mode transfer corrupts these line endings. */
    if (flags & VMDK_FLAG_LINE_ENDS && memcmp(head + VMDK_LINE_ENDS, "\n \r\n", 4) != 0)
        return import_fail_damaged(extent->file->name, error);
    return TRUE;
}

static gboolean read_cowd_header(VmdkExtent *extent, const guint8 *head, GError **error)
{
    extent->capacity = bytes_get_le(head + COWD_CAPACITY, 4);
    extent->grain = bytes_get_le(head + COWD_GRAIN, 4);
    extent->entries = TABLE_ENTRIES_MAX;
    extent->directory_at = bytes_get_le(head + COWD_DIRECTORY, 4);
    return TRUE;
}

static gboolean read_sesparse_header(VmdkExtent *extent, const guint8 *head, GError **error)
{
    guint8 state[VMDK_SECTOR];
    guint64 field[SE_GRAINS + 1];
    for (size_t i = 0; i < G_N_ELEMENTS(field); i++)
        field[i] = bytes_get_le(head + i * 8, 8);

    extent->entry_size = 8;
    extent->capacity = field[SE_CAPACITY];
    extent->grain = field[SE_GRAIN];
    extent->entries = TABLE_ENTRIES_MAX;
    extent->directory_at = field[SE_DIRECTORY];
    extent->tables = field[SE_TABLES];
    extent->grains = field[SE_GRAINS];

    if (field[SE_VERSION] != G_GUINT64_CONSTANT(0x200000001) || extent->grain != 8 ||
        field[SE_TABLE_SECTORS] != 64 || field[SE_FLAGS])
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s is a snapshot in a format that Gantry does not know: delete the "
                         "VM's snapshots in VMware, which keeps its present state",
                         extent->file->name);
    if ((field[SE_STATE] | extent->tables | extent->grains) >= 2 * VMDK_SECTORS_MAX)
        return import_fail_damaged(extent->file->name, error);

    if (!import_file_read(extent->file, field[SE_STATE] * VMDK_SECTOR, state, sizeof state,
                          error))
        return FALSE;
    if (bytes_get_le(state, 8) != 0xcafecafe)
        return import_fail_damaged(extent->file->name, error);
    if (bytes_get_le(state + SE_STATE_REPLAY, 8))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "%s has a journal that VMware has not replayed: shut the VM down properly, or "
            "delete the VM's snapshots in VMware (the VM keeps its present state)",
            extent->file->name);
    return TRUE;
}

typedef gboolean (*ReadHead)(VmdkExtent *extent, const guint8 *head, GError **error);

static ReadHead choose_header_parser_by_magic(const guint8 *head, size_t length)
{
    if (length >= 4 && memcmp(head, VMDK_MAGIC, 4) == 0)
        return read_hosted_sparse_header;
    if (length >= 4 && memcmp(head, "COWD", 4) == 0)
        return read_cowd_header;
    return length >= 8 && bytes_get_le(head, 8) == SE_MAGIC ? read_sesparse_header : NULL;
}

gboolean vmdk_extent_is_sparse(const guint8 *head, size_t length)
{
    return choose_header_parser_by_magic(head, length) != NULL;
}

static gboolean read_sparse_header(VmdkExtent *extent, guint64 size, GError **error)
{
    guint8 head[VMDK_SECTOR];
    if (!import_file_read(extent->file, 0, head, sizeof head, error))
        return FALSE;

    const ReadHead read = choose_header_parser_by_magic(head, sizeof head);
    if (!read)
        return import_fail_damaged(extent->file->name, error);
    if (!read(extent, head, error))
        return FALSE;

    const gboolean grain_valid = extent->grain && extent->grain <= GRAIN_SECTORS_MAX;
    const gboolean table_valid = extent->entries && extent->entries <= TABLE_ENTRIES_MAX;
    const gboolean directory_valid =
        extent->directory_at && extent->directory_at <= VMDK_SECTORS_MAX;
    if (!grain_valid || !table_valid || !directory_valid ||
        extent->capacity < size / VMDK_SECTOR)
        return import_fail_damaged(extent->file->name, error);
    return TRUE;
}

VmdkExtent *vmdk_extent_open(ImportFile *file, gboolean flat, guint64 start, guint64 size,
                             GError **error)
{
    g_autoptr(VmdkExtent) extent = g_new0(VmdkExtent, 1);
    extent->file = import_file_ref(file);
    extent->flat = flat;
    extent->start = start;
    extent->entry_size = 4;

    if (flat && file->size < start + size)
        return wire_fail_null(error, WIRE_ERROR_PARSE, "%s is cut short: copy it again",
                              file->name);
    if (!flat && !read_sparse_header(extent, size, error))
        return NULL;
    return g_steal_pointer(&extent);
}

void vmdk_extent_free(VmdkExtent *extent)
{
    if (extent)
        import_file_unref(extent->file);
    g_free(extent);
}

/* ---- mapping offsets to runs of grains ---- */

/* Reads entry `position` of a table of `count` entries that starts at `sector`. */
static gboolean read_vmdk_table_entry(const VmdkExtent *extent, Window *window, guint64 sector,
                                      guint64 position, guint64 count, guint64 *entry,
                                      GError **error)
{
    const guint64 at = sector * VMDK_SECTOR + position * extent->entry_size;
    if (at < window->at || at + extent->entry_size > window->at + window->length) {
        const guint64 first = position * extent->entry_size / WINDOW * WINDOW;
        const size_t length = MIN(count * extent->entry_size - first, WINDOW);
        window->at = sector * VMDK_SECTOR + first;
        window->length = 0;
        if (!import_file_read(extent->file, window->at, window->bytes, length, error))
            return FALSE;
        window->length = length;
    }

    *entry = bytes_get_le(window->bytes + (at - window->at), extent->entry_size);
    return TRUE;
}

/* Looks up a grain table. Sets *sector to 0 if it is not allocated. */
static gboolean find_grain_table(VmdkExtent *extent, guint64 position, guint64 *sector,
                                 GError **error)
{
    const guint64 count = (extent->capacity - 1) / (extent->grain * extent->entries) + 1;
    guint64 entry;
    if (!read_vmdk_table_entry(extent, &extent->directory, extent->directory_at, position,
                               MIN(count, VMDK_SECTORS_MAX), &entry, error))
        return FALSE;

    *sector = extent->zero_grains && entry == 1 ? 0 : entry;
    if (extent->entry_size == 4 || !entry)
        return TRUE;

    *sector = extent->tables + (entry & G_MAXUINT32) * (extent->entries * 8 / VMDK_SECTOR);
    if (entry >> 32 != (guint64)SE_HAS_TABLE << 28)
        return import_fail_damaged(extent->file->name, error);
    return TRUE;
}

/* Looks up one grain in its grain table, and describes it in *run. */
static gboolean find_grain(VmdkExtent *extent, guint64 table, guint64 position, VmdkRun *run,
                           GError **error)
{
    guint64 entry;
    if (!read_vmdk_table_entry(extent, &extent->table, table, position, extent->entries, &entry,
                               error))
        return FALSE;

    *run = (VmdkRun){entry ? VMDK_DATA : VMDK_ABSENT, extent->grain * VMDK_SECTOR};
    if (extent->entry_size == 4 || !entry) {
        run->kind = extent->zero_grains && entry == 1 ? VMDK_ZEROS : run->kind;
        run->at = entry * VMDK_SECTOR;
        return TRUE;
    }

    /* The low 12 bits of the grain number are stored above its other bits. */
    const guint64 kind = entry >> 60, number = (entry >> 48 & 0xfff) | (entry << 16 >> 4);
    if (kind == SE_UNMAPPED || kind == SE_ZEROS) {
        run->kind = VMDK_ZEROS;
        return TRUE;
    }

    run->at = (extent->grains + number * extent->grain) * VMDK_SECTOR;
    if (kind != SE_DATA || number > VMDK_SECTORS_MAX)
        return import_fail_damaged(extent->file->name, error);
    return TRUE;
}

static gboolean map_sparse_extent(VmdkExtent *extent, guint64 offset, guint64 wanted,
                                  VmdkRun *run, GError **error)
{
    const guint64 grain = extent->grain * VMDK_SECTOR, covered = grain * extent->entries;
    guint64 table, position = offset % covered / grain;
    if (!find_grain_table(extent, offset / covered, &table, error))
        return FALSE;
    if (!table) {
        *run = (VmdkRun){VMDK_ABSENT, covered - offset % covered};
        return TRUE;
    }

    if (!find_grain(extent, table, position, run, error))
        return FALSE;
    run->at += offset % grain;
    run->length -= offset % grain;

    for (VmdkRun next; ++position < extent->entries && run->length < wanted;
         run->length += grain) {
        if (!find_grain(extent, table, position, &next, error))
            return FALSE;
        if (next.kind != run->kind ||
            (next.kind == VMDK_DATA && next.at != run->at + run->length))
            break;
    }
    return TRUE;
}

static gboolean map_flat_extent(VmdkExtent *extent, guint64 offset, VmdkRun *run,
                                GError **error)
{
    const guint64 at = extent->start + offset;
    if (at < extent->cached_offset || at >= extent->data_end) {
        if (!import_file_find_data_extent(extent->file, at, &extent->data, &extent->data_end,
                                          error))
            return FALSE;
        extent->cached_offset = at;
    }

    *run = at < extent->data ? (VmdkRun){VMDK_ZEROS, extent->data - at}
                             : (VmdkRun){VMDK_DATA, extent->data_end - at, at};
    return TRUE;
}

gboolean vmdk_extent_map_offset(VmdkExtent *extent, guint64 offset, guint64 wanted,
                                VmdkRun *run, GError **error)
{
    gboolean ok;
    if (extent->flat)
        ok = map_flat_extent(extent, offset, run, error);
    else
        ok = map_sparse_extent(extent, offset, wanted, run, error);

    run->file = extent->file;
    return ok;
}
