#include "backend/storage/block/extents.h"

#include "backend/base/error.h"
#include "backend/base/wait.h"
#include "backend/storage/handle.h"
#include "backend/storage/image/server.h"

#include <libnbd.h>
#include <string.h>

enum {
    BLOCK = 64 << 10, /* all-zero blocks are not written */
    PIECE = 2 << 20,
    COPIERS = 6, /* enough to keep the disks of a Ceph cluster busy; qemu-nbd serves 8 */
};

static StorageExtent *extent_at(const GArray *extents, guint index)
{
    return &g_array_index(extents, StorageExtent, index);
}

static guint64 end_of(const StorageExtent *extent)
{
    return extent->offset + extent->length;
}

GArray *storage_extents_new(void)
{
    return g_array_new(FALSE, FALSE, sizeof(StorageExtent));
}

static gint compare_offsets(gconstpointer a, gconstpointer b)
{
    const StorageExtent *one = a, *other = b;
    return (one->offset > other->offset) - (one->offset < other->offset);
}

void storage_extents_sort(GArray *extents)
{
    guint count = 0;
    g_array_sort(extents, compare_offsets);
    for (guint i = 0; i < extents->len; i++) {
        const StorageExtent one = *extent_at(extents, i);
        StorageExtent *last = count ? extent_at(extents, count - 1) : NULL;
        if (last && one.offset <= end_of(last))
            last->length = MAX(end_of(last), end_of(&one)) - last->offset;
        else if (one.length)
            *extent_at(extents, count++) = one;
    }
    (void)g_array_set_size(extents, count);
}

guint64 storage_extents_bytes(const GArray *extents)
{
    guint64 bytes = 0;
    for (guint i = 0; i < extents->len; i++)
        bytes += extent_at(extents, i)->length;
    return bytes;
}

/* Returns the first extent that ends after offset, or NULL. */
static const StorageExtent *find_from(const GArray *extents, guint64 offset)
{
    guint low = 0, high = extents->len;
    while (low < high) {
        guint middle = low + (high - low) / 2;
        if (end_of(extent_at(extents, middle)) <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low < extents->len ? extent_at(extents, low) : NULL;
}

guint64 storage_extents_next(const GArray *extents, guint64 offset)
{
    const StorageExtent *extent = find_from(extents, offset);
    return extent ? MAX(extent->offset, offset) : G_MAXUINT64;
}

GArray *storage_extents_read(const StorageHandle *volume, const char *snapshot)
{
    const StorageDriver *driver = volume->driver;
    GArray *extents = driver->extents ? driver->extents(volume, snapshot) : NULL;
    if (extents)
        storage_extents_sort(extents);
    return extents;
}

/* ---- copying ---- */

typedef struct {
    const char *where;
    ImageServer server;
} Endpoint;

typedef struct {
    Endpoint from, to;
    const GArray *extents;
    guint64 total; /* bytes */
    JobLimit limit;
    const Job *job;
    GMutex lock; /* protects the fields below */
    guint64 next, taken;
    GError *failure; /* the first error */
} Copy;

typedef struct nbd_handle Connection;

static void connection_end(Connection *nbd)
{
    (void)nbd_shutdown(nbd, 0);
    nbd_close(nbd);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Connection, connection_end)

static gboolean endpoint_failed(const Endpoint *side, const char *act, GError **error)
{
    return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be %s: %s", side->where, act,
                     nbd_get_error());
}

static gboolean endpoint_connect(const Endpoint *side, Connection **nbd, GError **error)
{
    *nbd = nbd_create();
    return (*nbd && nbd_connect_unix(*nbd, side->server.socket) == 0) ||
           endpoint_failed(side, "opened", error);
}

/* Its length is 0 when nothing is left to do. The last
 * extent may reach beyond the disk's size. */
static StorageExtent claim_next_piece(Copy *copy, guint64 size)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&copy->lock);
    const StorageExtent *extent = find_from(copy->extents, copy->next);
    guint64 begin = extent ? MAX(extent->offset, copy->next) : size;
    if (copy->failure || !extent || begin >= size)
        return (StorageExtent){0};

    copy->next = MIN(MIN(end_of(extent), size), (begin / PIECE + 1) * PIECE);
    copy->taken += copy->next - begin;
    job_progress(copy->job, 100.0 * (double)copy->taken / (double)copy->total,
                 "copying the disk");
    return (StorageExtent){begin, copy->next - begin};
}

static gboolean is_zeros(const guint8 *bytes, guint64 length)
{
    return !*bytes && memcmp(bytes, bytes + 1, length - 1) == 0;
}

static gboolean write_data(Connection *nbd, const guint8 *bytes, StorageExtent piece)
{
    for (guint64 begin = 0, end; begin < piece.length; begin = end + BLOCK) {
        end = begin;
        while (end < piece.length && !is_zeros(bytes + end, MIN(BLOCK, piece.length - end)))
            end = MIN(end + BLOCK, piece.length);
        if (end > begin &&
            nbd_pwrite(nbd, bytes + begin, end - begin, piece.offset + begin, 0) < 0)
            return FALSE;
    }
    return TRUE;
}

static gboolean copy_pieces(Copy *copy, GError **error)
{
    g_autoptr(Connection) from = NULL, to = NULL;
    g_autofree guint8 *bytes = g_malloc(PIECE);

    if (!endpoint_connect(&copy->from, &from, error) ||
        !endpoint_connect(&copy->to, &to, error))
        return FALSE;
    gint64 size = nbd_get_size(from);
    if (size < 0)
        return endpoint_failed(&copy->from, "opened", error);
    for (StorageExtent piece; (piece = claim_next_piece(copy, (guint64)size)).length;) {
        if (!wait_for_rate(copy->job, &copy->limit, piece.length, error))
            return FALSE;
        if (nbd_pread(from, bytes, piece.length, piece.offset, 0) < 0)
            return endpoint_failed(&copy->from, "read", error);
        if (!write_data(to, bytes, piece))
            return endpoint_failed(&copy->to, "written", error);
    }
    return nbd_flush(to, 0) == 0 || endpoint_failed(&copy->to, "written", error);
}

static gpointer run_copier(gpointer user)
{
    Copy *copy = user;
    g_autoptr(GError) failure = NULL;
    (void)copy_pieces(copy, &failure);
    g_mutex_lock(&copy->lock);
    if (!copy->failure)
        copy->failure = g_steal_pointer(&failure);
    g_mutex_unlock(&copy->lock);
    return NULL;
}

static gboolean run_copiers(Copy *copy, GError **error)
{
    GThread *threads[COPIERS];
    g_mutex_init(&copy->lock);

    for (size_t i = 0; i < COPIERS; i++)
        threads[i] = g_thread_new("copy", run_copier, copy);
    for (size_t i = 0; i < COPIERS; i++)
        (void)g_thread_join(threads[i]);
    g_mutex_clear(&copy->lock);
    if (copy->failure)
        g_propagate_error(error, copy->failure);
    return !copy->failure;
}

static gboolean endpoint_start(Endpoint *side, const StorageAddress *address,
                               gboolean read_only, GError **error)
{
    side->where = storage_address_where(address);
    return image_server_start(&side->server, address, storage_format_name(address->format),
                              read_only, error);
}

gboolean storage_extents_copy(const StorageAddress *from, const GArray *extents,
                              const StorageHandle *to, const Job *job, GError **error)
{
    Copy copy = {.extents = extents,
                 .total = storage_extents_bytes(extents),
                 .limit = {.rate = storage_place_limit(&to->place)},
                 .job = job};
    gboolean good = endpoint_start(&copy.from, from, TRUE, error) &&
                    endpoint_start(&copy.to, &to->address, FALSE, error) &&
                    run_copiers(&copy, error);
    (void)image_server_stop(&copy.from.server, NULL);
    return image_server_stop(&copy.to.server, good ? error : NULL) && good;
}
