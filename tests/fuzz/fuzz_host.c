/* Bytes as what a Proxmox VE or an ESXi host answers through a relay. The first byte says what
 * is asked. In the rest, 0xff ends one answer; after 0xfe all is the client's frames as they
 * are. */
#include "backend/base/io.h"
#include "backend/import/host_blocks.h"
#include "backend/import/relay_origin.h"
#include "backend/wire/relay.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size);

enum { INPUT_MAX = 1 << 16, DISK = 24 };

static void write_answers(int client, const guint8 *data, size_t size)
{
    g_autoptr(GByteArray) frames = g_byte_array_new();
    const guint8 *raw = memchr(data, 0xfe, size), *end = raw ? raw : data + size;
    for (const guint8 *at = data; at < end;) {
        const guint8 *stop = memchr(at, 0xff, (size_t)(end - at));
        relay_frame_append(frames, RELAY_DATA, at, (size_t)((stop ? stop : end) - at));
        relay_frame_append(frames, RELAY_END, NULL, 0);
        at = stop ? stop + 1 : end;
    }
    if (raw)
        g_byte_array_append(frames, raw + 1, (guint)(data + size - raw - 1));

    (void)send(client, frames->data, frames->len, MSG_DONTWAIT);
    (void)shutdown(client, SHUT_WR);
}

/* Or the node would wait for room to ask. */
static gpointer drain(gpointer client)
{
    char piece[4096];
    while (io_read_up_to(GPOINTER_TO_INT(client), piece, sizeof piece) > 0)
        ;
    return NULL;
}

static void try_blocks(ImportRelay *relay)
{
    static const HostOps ops = {"proxmox"};
    char id[] = "7";
    g_autofree guint8 *disk = g_malloc0(DISK);
    g_autoptr(ImportBlockChecksums) blocks = import_block_checksums_new("scsi0", DISK);
    for (HostPass pass = HOST_LIVE; pass <= HOST_LAST; pass++)
        (void)import_run_disk_block_copy_pass(
            blocks, &(ImportRemoteGuest){&ops, relay, id}, pass,
            &(ImportBlockTarget){.memory = disk, .capacity = DISK}, NULL);
}

static void try_file(ImportRelay *relay)
{
    g_autoptr(ImportOrigin) origin = import_client_file_source_new(relay);
    g_autoptr(ImportFile) file = import_origin_open_file(origin, "a.vmdk", NULL);
    guint64 begin, end;
    guint8 bytes[DISK];

    if (file && import_file_find_data_extent(file, 1, &begin, &end, NULL)) {
        g_assert_true(begin <= end && end <= file->size);
        (void)import_file_read(file, begin, bytes, MIN(end - begin, sizeof bytes), NULL);
    }
}

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size)
{
    int ends[2];
    if (size < 1 || size > INPUT_MAX || socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0)
        return 0;

    write_answers(ends[1], data + 1, size - 1);
    GThread *client = g_thread_new("client", drain, GINT_TO_POINTER(ends[1]));
    const ImportSourceRef from = {.relay = import_relay_new(ends[0], "host")};

    const guint what = data[0] % 6;
    const ImportFormat *format =
        what % 2 ? &import_format_esxi_host : &import_format_proxmox_host;
    if (what < 2) {
        g_autoptr(GPtrArray) entries = import_list_source_guests(format, &from, NULL, NULL);
    } else if (what < 4) {
        restore_source_free(format->open(&from, "7", NULL, NULL));
    } else if (what == 4) {
        try_blocks(from.relay);
    } else {
        try_file(from.relay);
    }

    import_relay_close(from.relay);
    (void)g_thread_join(client);
    (void)close(ends[1]);
    return 0;
}
