#include "backend/import/host_blocks.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"

#include <string.h>

enum { SUM = 16, BLOCK_MIN = 256 << 10, BLOCK_MAX = 4 << 20, BLOCKS_WANTED = 1 << 20 };

struct ImportBlockChecksums {
    char *key, *salt;
    guint64 size, block;
    guint32 count;
    GByteArray *sums; /* checksum of each block, up to the last block that had data */
};

typedef struct {
    ImportBlockChecksums *blocks;
    const ImportRemoteGuest *guest;
    const ImportBlockTarget *target;
    guint32 next;
    guint64 sent;
    guint8 *data; /* buffer for one checksum followed by one block */
} Pass;

ImportBlockChecksums *import_block_checksums_new(const char *key, guint64 size)
{
    ImportBlockChecksums *blocks = g_new(ImportBlockChecksums, 1);
    guint64 block = BLOCK_MIN;
    while (block < BLOCK_MAX && size / block > BLOCKS_WANTED)
        block *= 2;
    *blocks = (ImportBlockChecksums){g_strdup(key),
                                     g_uuid_string_random(),
                                     size,
                                     block,
                                     (guint32)((size + block - 1) / block),
                                     g_byte_array_new()};
    return blocks;
}

void import_block_checksums_free(ImportBlockChecksums *blocks)
{
    if (!blocks)
        return;
    g_byte_array_unref(blocks->sums);
    g_free(blocks->key);
    g_free(blocks->salt);
    g_free(blocks);
}

static gboolean fail_invalid_data(const Pass *pass, GError **error)
{
    return wire_fail(error, WIRE_ERROR_PARSE, "%s sent invalid data for disk %s",
                     import_relay_get_remote_name(pass->guest->relay), pass->blocks->key);
}

static gboolean read_exact(const Pass *pass, void *data, size_t length, GError **error)
{
    const gssize got =
        import_relay_read_command_output(pass->guest->relay, data, length, error);
    return got >= 0 && ((size_t)got == length || fail_invalid_data(pass, error));
}

static gboolean begin_copy_pass(const Pass *pass, HostPass which, GError **error)
{
    const ImportBlockChecksums *blocks = pass->blocks;
    const ImportRemoteGuest *guest = pass->guest;
    g_autofree char *block = g_strdup_printf("%" G_GUINT64_FORMAT, blocks->block),
                    *first = g_strdup_printf("%u", pass->next),
                    *known = g_strdup_printf("%u", blocks->sums->len / SUM);
    const char *const *argv =
        RELAY_ARGV(guest->ops->system, "disk", guest->id, blocks->key, block, first, known,
                   blocks->salt, import_disk_copy_pass_name(which));

    if (!import_relay_start_remote_command(guest->relay, argv, error))
        return FALSE;
    if (!import_relay_send_input(guest->relay, blocks->sums->data, blocks->sums->len, error))
        return FALSE;

    guint64 size;
    if (!read_exact(pass, &size, sizeof size, error))
        return FALSE;
    if (GUINT64_FROM_BE(size) != blocks->size)
        return wire_fail(error, WIRE_ERROR_CONFLICT,
                         "the disk %s was resized during the import", blocks->key);
    return TRUE;
}

static gboolean receive_block(Pass *pass, guint32 index, gboolean has_data, GError **error)
{
    const ImportBlockChecksums *blocks = pass->blocks;
    const ImportBlockTarget *target = pass->target;
    const guint64 offset = index * blocks->block;
    const size_t length = MIN(blocks->block, blocks->size - offset);

    if (!has_data)
        memset(pass->data, 0, SUM + length);
    else if (!read_exact(pass, pass->data, SUM + length, error))
        return FALSE;

    if (target->image &&
        !disk_writer_write(target->image, offset, pass->data + SUM, length, error))
        return FALSE;
    if (offset < target->capacity)
        memcpy(target->memory + offset, pass->data + SUM,
               MIN(length, target->capacity - offset));

    const guint before = blocks->sums->len, needed = (index + 1) * SUM;
    if (needed > before)
        memset(g_byte_array_set_size(blocks->sums, needed)->data + before, 0, needed - before);
    memcpy(blocks->sums->data + needed - SUM, pass->data, SUM);
    pass->sent += has_data ? length : 0;
    return TRUE;
}

static gboolean receive_disk_blocks(Pass *pass, HostPass which, GError **error)
{
    const ImportBlockChecksums *blocks = pass->blocks;
    const ImportBlockTarget *target = pass->target;
    g_autofree char *activity = g_strdup_printf(
        which == HOST_LAST ? "copying the changes to %s" : "copying %s", blocks->key);

    for (guint8 record[5]; read_exact(pass, record, sizeof record, error);) {
        const guint32 index = (guint32)bytes_get_be(record + 1, 4);
        /* Wait for the operation to end, so that the host has released the volume. */
        if (*record == 'E' && index == blocks->count)
            return import_relay_read_command_output(pass->guest->relay, record, 1, error) >= 0;
        if (!*record || !strchr("DZS", *record) || index < pass->next || index >= blocks->count)
            return fail_invalid_data(pass, error);
        if (*record != 'S' && !receive_block(pass, index, *record == 'D', error))
            return FALSE;

        pass->next = index + 1;
        job_report_progress(target->job,
                            target->from + (target->to - target->from) * index / blocks->count,
                            activity);
    }
    return FALSE;
}

gboolean import_run_disk_block_copy_pass(ImportBlockChecksums *blocks,
                                         const ImportRemoteGuest *guest, HostPass which,
                                         const ImportBlockTarget *target, GError **error)
{
    g_autofree guint8 *data = g_malloc(SUM + blocks->block);
    g_autoptr(GError) failure = NULL;
    Pass pass = {blocks, guest, target, .data = data};

    while (!begin_copy_pass(&pass, which, &failure) ||
           !receive_disk_blocks(&pass, which, &failure))
        if (!import_relay_should_retry(guest->relay, &failure))
            return wire_pass(error, &failure);

    job_log(target->job, "%s: %" G_GUINT64_FORMAT " KiB %s", blocks->key, pass.sent >> 10,
            which == HOST_LAST ? "have changed" : "are copied");
    return TRUE;
}
