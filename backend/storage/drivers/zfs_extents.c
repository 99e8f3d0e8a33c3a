#include "backend/storage/drivers/zfs_extents.h"

#include "backend/base/io.h"
#include "backend/base/subprocess.h"
#include "backend/storage/block/extents.h"
#include "backend/storage/tool.h"

#include <string.h>
#include <unistd.h>

enum { BEGIN, OBJECT, FREE_OBJECTS, WRITE, FREE, END };
enum { DISK_OBJECT = 1, PAYLOAD_MAX = 128 << 10 /* without --large-block */ };

/* A send stream record, in the sender's byte order. A payload may follow it. */
typedef struct {
    guint32 type, begin_payload;
    guint64 object, ignored;
    union {
        guint64 offset; /* in a WRITE record */
        struct {
            guint32 block_size, bonus; /* in an OBJECT record */
        };
    };
    guint64 length; /* in a WRITE record */
    guint64 guid;   /* in BEGIN and WRITE records: the snapshot's GUID */
    guint8 rest[264];
} Record;
G_STATIC_ASSERT(sizeof(Record) == 312);

/* Returns the payload length, or more than PAYLOAD_MAX for a record that is unexpected in a
 * plain zvol stream. */
static guint64 zfs_stream_record_payload_size(const Record *record, guint64 guid)
{
    switch (record->type) {
    case OBJECT:
        return ((guint64)record->bonus + 7) / 8 * 8;
    case WRITE:
        return record->guid == guid ? record->length : G_MAXUINT64;
    case FREE_OBJECTS:
    case FREE:
        return 0;
    default:
        return G_MAXUINT64;
    }
}

static void add_extent(GArray *extents, StorageExtent extent)
{
    StorageExtent *last =
        extents->len ? &g_array_index(extents, StorageExtent, extents->len - 1) : NULL;
    if (last && last->offset + last->length == extent.offset)
        last->length += extent.length;
    else
        g_array_append_val(extents, extent);
}

static gboolean parse_send_stream(int stream, GArray *extents)
{
    g_autofree guint8 *payload = g_malloc(PAYLOAD_MAX);
    Record first, record;
    if (!io_read_all(stream, &first, sizeof first) || first.type != BEGIN)
        return FALSE;

    for (guint64 length = first.begin_payload;
         length <= PAYLOAD_MAX && io_read_all(stream, payload, length) &&
         io_read_all(stream, &record, sizeof record);
         length = zfs_stream_record_payload_size(&record, first.guid)) {
        if (record.type == END)
            return io_read_up_to(stream, payload, 1) == 0;
        if (record.type == WRITE && record.object == DISK_OBJECT)
            add_extent(extents, (StorageExtent){record.offset, record.length});
    }
    return FALSE;
}

/* Only a snapshot can be sent, so this script takes a temporary one. If this process is killed,
 * the pipe closes, zfs send ends, and the snapshot is still destroyed. */
static const char present_script[] = "zfs snapshot \"$1\" || exit; zfs send \"$1\"; status=$?; "
                                     "zfs destroy \"$1\"; exit $status";

GArray *zfs_extents_read(const char *name)
{
    g_autofree char *moment =
        g_strdup_printf("%s@" STORAGE_SEND_SNAPSHOT ":%08x", name, g_random_int());
    const char *of_snapshot[] = {"zfs", "send", name, NULL};
    const char *of_present[] = {"setsid",       "-fw", "sh",   "-c",
                                present_script, "sh",  moment, NULL};
    const char *const *argv = strchr(name, '@') ? of_snapshot : of_present;

    g_autoptr(GArray) extents = storage_extents_new();
    Subprocess child = {0};
    if (!subprocess_start(&child, argv, SUBPROCESS_NULL, SUBPROCESS_PIPE, NULL))
        return NULL;

    gboolean whole = parse_send_stream(child.pipes[STDOUT_FILENO], extents);
    (void)close(child.pipes[STDOUT_FILENO]);
    return subprocess_wait(&child, NULL) == 0 && whole ? g_steal_pointer(&extents) : NULL;
}
