/* The disk reader and writer, against qemu-nbd. */
#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/storage/block/disk_io.h"
#include "backend/storage/image/copy.h"
#include "backend/storage/image/qcow2.h"
#include "backend/storage/throttle.h"
#include "backend/wire/message.h"

#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define MIB (G_GUINT64_CONSTANT(1) << 20)
#define FAR (2500 * MIB) /* beyond the second block status query */

static void set_up(VolumeLocator *disk, gconstpointer unused)
{
    *disk = (VolumeLocator){STORAGE_AT_FILE, .format = STORAGE_RAW};
    g_auto(Descriptor) file = g_file_open_tmp("disk-XXXXXX", &disk->path, NULL);
    g_assert_cmpint(ftruncate(file, FAR + 8 * MIB), ==, 0);
}

static void tear_down(VolumeLocator *disk, gconstpointer unused)
{
    (void)unlink(disk->path);
    volume_locator_clear(disk);
}

static void fill(DiskTarget target, guint64 offset, size_t length, char byte)
{
    g_autofree char *data = byte ? g_strnfill(length, byte) : NULL;
    g_autoptr(DiskWriter) writer = disk_writer_new(&(DiskServer){0}, target, NULL);
    g_assert_true(disk_writer_write(writer, offset, data, length, NULL));
    g_assert_true(disk_writer_close(writer, NULL));
}

static guint64 next_data(DiskReader *reader, guint64 offset)
{
    StorageExtent found;
    g_assert_true(disk_reader_next_extent(reader, offset, &found, NULL));
    return found.offset;
}

static void test_holes(VolumeLocator *disk, gconstpointer unused)
{
    g_auto(DiskReader) reader = {0};
    guint8 bytes[1024] = {[1000] = 1};
    fill((DiskTarget){disk}, 2 * MIB, 2 * MIB, 'a');
    fill((DiskTarget){disk}, FAR, 2 * MIB, 'b');

    g_assert_true(disk_reader_open_volume(&reader, disk, NULL, NULL, NULL));
    g_assert_cmpuint(next_data(&reader, 0), ==, 2 * MIB);
    g_assert_cmpuint(next_data(&reader, 4 * MIB), ==, FAR);
    g_assert_cmpuint(next_data(&reader, 5 * MIB), ==, FAR);
    g_assert_cmpuint(next_data(&reader, FAR + 2 * MIB), ==, G_MAXUINT64);
    g_assert_cmpuint(next_data(&reader, 3 * MIB), ==, 3 * MIB);

    g_assert_true(disk_reader_read(&reader, reader.size - 512, bytes, sizeof bytes, NULL));
    g_assert_true(bytes_are_zero(bytes, sizeof bytes));
}

/* A new disk's blocks are zeroed around the first write; an update keeps what they hold. */
static void test_stale_blocks(VolumeLocator *disk, gconstpointer unused)
{
    g_auto(DiskReader) reader = {0};
    guint8 bytes[512];
    fill((DiskTarget){disk}, 0, 3 * MIB, 'S');

    disk->stale_block = MIB;
    fill((DiskTarget){disk}, MIB + 1, 4, 'n');
    fill((DiskTarget){disk, .has_data = TRUE}, MIB + 2, 1, 'u');
    fill((DiskTarget){disk, .has_data = TRUE}, MIB + 3, 1, 0);

    g_assert_true(disk_reader_open_volume(&reader, disk, NULL, NULL, NULL));
    g_assert_true(disk_reader_read(&reader, MIB, bytes, sizeof bytes, NULL));
    g_assert_cmpmem(bytes, 6, "\0nu\0n\0", 6);
    g_assert_true(disk_reader_read(&reader, MIB / 2, bytes, sizeof bytes, NULL));
    g_assert_true(bytes_are_zero(bytes, sizeof bytes));
}

static guint64 cached_bytes(const char *path)
{
    g_autoptr(GMappedFile) file = g_mapped_file_new(path, FALSE, NULL);
    g_assert_nonnull(file);

    const size_t page = (size_t)getpagesize();
    const size_t pages = g_mapped_file_get_length(file) / page;
    g_autofree guint8 *resident = g_malloc0(pages);
    g_assert_no_errno(mincore(g_mapped_file_get_contents(file), pages * page, resident));

    guint64 cached = 0;
    for (size_t i = 0; i < pages; i++)
        if (resident[i] & 1)
            cached += page;
    return cached;
}

/* The raw file shows what this file system caches in spite of direct I/O. */
static void test_new_qcow2_bypasses_cache(VolumeLocator *disk, gconstpointer unused)
{
    fill((DiskTarget){disk}, 0, 16 * MIB, 'r');
    const guint64 unavoidable = cached_bytes(disk->path);

    g_autofree char *quoted = g_shell_quote(disk->path);
    g_autofree char *create = g_strdup_printf("qemu-img create -q -f qcow2 %s 4G", quoted);
    int status = -1;
    g_assert_true(g_spawn_command_line_sync(create, NULL, NULL, &status, NULL));
    g_assert_cmpint(status, ==, 0);

    disk->format = STORAGE_QCOW2;
    fill((DiskTarget){disk}, 1, 16 * MIB, 'q');
    g_assert_cmpuint(cached_bytes(disk->path), <, unavoidable + 4 * MIB);

    g_auto(DiskReader) reader = {0};
    guint8 bytes[512];
    g_assert_true(disk_reader_open_volume(&reader, disk, NULL, NULL, NULL));
    g_assert_true(disk_reader_read(&reader, 16 * MIB, bytes, sizeof bytes, NULL));
    g_assert_cmpmem(bytes, 2, "q\0", 2);
}

static gboolean always(gpointer user)
{
    return TRUE;
}

static void test_copy(VolumeLocator *disk, gconstpointer unused)
{
    g_autoptr(json_t) parameters = json_pack("{s:i}", "limit", 8 << 20);
    g_autoptr(GArray) extents = storage_extents_new();
    g_autoptr(GError) error = NULL;
    g_auto(DiskReader) reader = {0};
    VolumeHandle to = {.storage = {"slow", parameters}};
    guint8 bytes[512];
    set_up(&to.address, NULL);
    fill((DiskTarget){disk}, FAR, 8 * MIB, 'c');
    g_array_append_vals(extents, &(StorageExtent){FAR - 4 * MIB, 20 * MIB}, 1);

    const Job cancelled = {&(JobEvents){.cancelled = always}};
    g_assert_false(storage_extents_copy(disk, extents, &to, &cancelled, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_CANCELLED);

    const gint64 began = g_get_monotonic_time();
    g_assert_true(storage_extents_copy(disk, extents, &to, NULL, NULL));
    g_assert_cmpint(storage_get_throttle(&to.storage)->due - began, >=, G_USEC_PER_SEC);

    g_assert_true(disk_reader_open_volume(&reader, &to.address, NULL, NULL, NULL));
    g_assert_cmpuint(next_data(&reader, 0), ==, FAR);
    for (guint64 at = FAR + MIB - sizeof bytes; at < reader.size; at += MIB)
        g_assert_true(disk_reader_read(&reader, at, bytes, sizeof bytes, NULL) &&
                      bytes[511] == 'c');

    tear_down(&to.address, NULL);
}

/* With clusters of 4 KiB, each L2 table maps 2 MiB. */
static void test_qcow2_changes(VolumeLocator *disk, gconstpointer unused)
{
    const char *path = disk->path;
    disk->format = STORAGE_QCOW2;
    g_assert_true(QEMU_IMG(600, NULL, NULL, "create", "-q", "-f", "qcow2", "-o",
                           "cluster_size=4096", path, "16M"));
    fill((DiskTarget){disk}, 0, 8 * MIB, 'a');
    g_assert_true(qcow2_snapshot_create(path, "old", NULL));

    const DiskTarget target = {disk, .has_data = TRUE};
    fill(target, MIB, 2 * MIB, 'b');
    fill(target, 6 * MIB, MIB, 0);
    fill(target, 15 * MIB, 4096, 'c');
    g_assert_true(qcow2_snapshot_create(path, "new", NULL));
    struct stat status;
    g_assert_cmpint(stat(path, &status), ==, 0);
    g_assert_cmpint(status.st_size % 4096, ==, 0);
    fill(target, 4 * MIB, MIB, 'd');

    const StorageExtent expected[] = {{MIB, 2 * MIB}, {6 * MIB, MIB}, {15 * MIB, 4096}};
    g_autoptr(GArray) changes = qcow2_list_changes(path, "old", "new");
    g_assert_nonnull(changes);
    g_assert_cmpmem(changes->data, changes->len * sizeof(StorageExtent), expected,
                    sizeof expected);
    g_assert_null(qcow2_list_changes(path, "old", "absent"));

    g_assert_true(QEMU_IMG(600, NULL, NULL, "create", "-q", "-f", "qcow2", "-o",
                           "extended_l2=on", path, "16M"));
    g_assert_true(qcow2_snapshot_create(path, "old", NULL));
    g_assert_null(qcow2_list_changes(path, "old", "old"));
}

static guint64 read_checked_end(const char *path)
{
    g_autofree char *output = NULL;
    g_assert_true(QEMU_IMG(600, &output, NULL, "check", "--output=json", path));

    g_autoptr(json_t) report = json_loads(output, 0, NULL);
    return (guint64)wire_get_integer(report, "image-end-offset", 0);
}

static void assert_space(const char *path, guint64 owned, guint snapshots)
{
    Qcow2Space space;
    g_assert_true(qcow2_measure(path, &space, NULL));

    g_assert_cmpuint(space.size, ==, 32 * MIB);
    g_assert_cmpuint(space.end, ==, read_checked_end(path));
    g_assert_cmpuint(space.owned, ==, owned);
    g_assert_cmpuint(space.snapshots, ==, snapshots);
}

/* Each block of counts covers 32 MiB here, and stays behind in what a rollback frees. */
static void test_qcow2_space_after_rollback(VolumeLocator *disk, gconstpointer unused)
{
    const char *path = disk->path;
    const DiskTarget target = {disk, .has_data = TRUE};
    disk->format = STORAGE_QCOW2;
    g_assert_true(QEMU_IMG(600, NULL, NULL, "create", "-q", "-f", "qcow2", "-o",
                           "cluster_size=16k,refcount_bits=64", path, "64M"));
    g_assert_true(qcow2_snapshot_create(path, "empty", NULL));
    fill(target, 0, 64 * MIB, 'a');
    g_assert_true(qcow2_roll_back(path, "empty", NULL));

    Qcow2Space space;
    g_assert_true(qcow2_measure(path, &space, NULL));
    g_assert_cmpuint(space.end, >=, 64 * MIB);
    g_assert_cmpuint(space.filled, <, 33 * MIB);

    fill(target, 0, 64 * MIB, 'b');
    g_assert_cmpuint(read_checked_end(path), <=, space.filled + 64 * MIB);
}

/* With clusters of 4 KiB, each L2 table maps 2 MiB, and each block of counts 8 MiB. */
static void test_qcow2_space(VolumeLocator *disk, gconstpointer unused)
{
    const guint64 table = 4096;
    const char *path = disk->path;
    g_assert_false(qcow2_measure(path, &(Qcow2Space){0}, NULL));

    disk->format = STORAGE_QCOW2;
    g_assert_true(QEMU_IMG(600, NULL, NULL, "create", "-q", "-f", "qcow2", "-o",
                           "cluster_size=4096", path, "32M"));
    fill((DiskTarget){disk}, 0, 20 * MIB, 'a');
    assert_space(path, 20 * MIB + 10 * table, 0);

    g_assert_true(qcow2_snapshot_create(path, "old", NULL));
    assert_space(path, 0, 1);

    fill((DiskTarget){disk, .has_data = TRUE}, MIB, 2 * MIB, 'b');
    assert_space(path, 2 * MIB + 2 * table, 1);

    g_assert_true(qcow2_snapshot_delete(path, "old", NULL));
    assert_space(path, 20 * MIB + 10 * table, 0);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    if (geteuid() != 0)
        return 77; /* skipped: the server's socket is in /run */

    g_test_add("/disk/holes", VolumeLocator, NULL, set_up, test_holes, tear_down);
    g_test_add("/disk/stale-blocks", VolumeLocator, NULL, set_up, test_stale_blocks, tear_down);
    g_test_add("/disk/new-qcow2-bypasses-cache", VolumeLocator, NULL, set_up,
               test_new_qcow2_bypasses_cache, tear_down);
    g_test_add("/disk/qcow2-changes", VolumeLocator, NULL, set_up, test_qcow2_changes,
               tear_down);
    g_test_add("/disk/qcow2-space", VolumeLocator, NULL, set_up, test_qcow2_space, tear_down);
    g_test_add("/disk/qcow2-space-after-rollback", VolumeLocator, NULL, set_up,
               test_qcow2_space_after_rollback, tear_down);
    g_test_add("/disk/copy", VolumeLocator, NULL, set_up, test_copy, tear_down);
    return g_test_run();
}
