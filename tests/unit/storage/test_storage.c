#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/http/proxy.h"
#include "backend/storage/block/disk_io.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/image/checksum.h"
#include "backend/storage/image/copy.h"
#include "backend/storage/image/image.h"
#include "backend/storage/image/qcow2.h"
#include "backend/storage/image/server.h"
#include "backend/storage/storage.h"
#include "backend/storage/tree/rsync.h"
#include "backend/wire/values/image_name.h"

#include <fcntl.h>
#include <glib/gstdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void put_text(guint8 *head, size_t at, const char *text)
{
    for (size_t i = 0; text[i]; i++)
        head[at + i] = (guint8)text[i];
}

static void put_big(guint8 *head, size_t at, guint64 number, size_t size)
{
    for (size_t i = 0; i < size; i++)
        head[at + i] = (guint8)(number >> 8 * (size - 1 - i));
}

/* A header of version 3 with clusters of 64 KiB. */
static void make_qcow2(guint8 *head, guint64 size, const char *backing)
{
    memset(head, 0, 512);
    put_text(head, 0, "QFI\xfb");
    put_big(head, 4, 3, 4);
    put_big(head, 20, 16, 4);
    put_big(head, 24, size, 8);
    put_big(head, 100, 104, 4);

    if (backing) {
        put_big(head, 8, 256, 8);
        put_big(head, 16, strlen(backing), 4);
        put_text(head, 256, backing);
    }
}

static void test_qcow2(void)
{
    guint8 head[512];
    StorageImage image;
    make_qcow2(head, 10ull << 30, "/srv/base.img");
    storage_image_probe(head, sizeof head, &image);
    g_assert_cmpstr(image.format, ==, "qcow2");
    g_assert_cmpuint(image.size, ==, 10ull << 30);
    g_assert_cmpstr(image.backing, ==, "/srv/base.img");
    g_assert_false(image.damaged);
    g_assert_false(image.encrypted);

    put_big(head, 32, 2, 4);
    storage_image_probe(head, sizeof head, &image);
    g_assert_true(image.encrypted);
    put_big(head, 72, 2, 8); /* marked corrupt */
    storage_image_probe(head, sizeof head, &image);
    g_assert_true(image.damaged);
    g_assert_cmpuint(image.size, ==, 10ull << 30);
}

static void check_damaged(size_t at, guint64 number, size_t size)
{
    guint8 head[512];
    StorageImage image;
    make_qcow2(head, 1 << 20, "base");
    put_big(head, at, number, size);

    storage_image_probe(head, sizeof head, &image);
    g_assert_cmpstr(image.format, ==, "qcow2");
    g_assert_true(image.damaged);
}

static void test_qcow2_damaged(void)
{
    check_damaged(4, 4, 4);  /* version */
    check_damaged(20, 8, 4); /* cluster bits */
    check_damaged(20, 63, 4);
    check_damaged(24, G_MAXUINT64, 8);    /* size */
    check_damaged(8, G_MAXUINT64 - 1, 8); /* place of the backing file's name */
    check_damaged(8, 65535, 8);           /* it would leave the first cluster */
    check_damaged(16, 1024, 4);           /* its length */

    guint8 head[512];
    StorageImage image;
    make_qcow2(head, 1 << 20, "base");
    for (size_t length = 4; length < 104; length++) {
        storage_image_probe(head, length, &image);
        g_assert_true(image.damaged);
    }

    /* The name lies past what was read: not known, but sound. */
    put_big(head, 8, 4000, 8);
    storage_image_probe(head, sizeof head, &image);
    g_assert_false(image.damaged);
    g_assert_cmpstr(image.backing, ==, "");
}

static void test_other_formats(void)
{
    static guint8 head[STORAGE_IMAGE_HEAD];
    StorageImage image;

    storage_image_probe(head, STORAGE_IMAGE_HEAD, &image);
    g_assert_cmpstr(image.format, ==, "raw");

    storage_image_probe(head, 0, &image);
    g_assert_cmpstr(image.format, ==, "raw");

    put_text(head, 32769, "CD001");
    storage_image_probe(head, STORAGE_IMAGE_HEAD, &image);
    g_assert_cmpstr(image.format, ==, "iso");

    put_text(head, 0, "KDMV");
    head[13] = 1;
    storage_image_probe(head, STORAGE_IMAGE_HEAD, &image);
    g_assert_cmpstr(image.format, ==, "vmdk");
    g_assert_cmpuint(image.size, ==, 131072);

    memset(head + 12, 0xff, 8);
    storage_image_probe(head, STORAGE_IMAGE_HEAD, &image);
    g_assert_true(image.damaged);

    put_text(head, 0, "LUKS\xba\xbe");
    storage_image_probe(head, STORAGE_IMAGE_HEAD, &image);
    g_assert_true(image.encrypted);
}

static void test_pool(void)
{
    Storage storage = {0};
    g_assert_true(storage_pool_parse("<pool type='netfs'><name>x</name><source><name>n</name>"
                                     "</source><target><path>/mnt/x</path></target></pool>",
                                     &storage));
    g_assert_cmpstr(storage.type, ==, "netfs");
    g_assert_cmpstr(storage.path, ==, "/mnt/x");

    g_assert_true(storage_pool_parse("<pool type='rbd'><source><name>n</name></source></pool>",
                                     &storage));
    g_assert_cmpstr(storage.path, ==, "n");

    g_assert_false(storage_pool_parse("", &storage));
    g_assert_false(storage_pool_parse("<domain type='kvm'/>", &storage));
    g_assert_false(storage_pool_parse("<pool><target>", &storage));
    g_assert_cmpstr(storage.type, ==, "rbd"); /* untouched */

    g_free(storage.type);
    g_free(storage.path);
}

static void put_file(int directory, const char *name, const void *bytes, size_t length)
{
    int file = openat(directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    g_assert_cmpint(file, >=, 0);
    g_assert_cmpint(write(file, bytes, length), ==, (gssize)length);
    (void)close(file);
}

static void remove_tree(int directory, const char *const *names)
{
    for (; *names; names++)
        g_assert_cmpint(
            unlinkat(directory, *names, g_str_has_suffix(*names, "/") ? AT_REMOVEDIR : 0), ==,
            0);
}

/* Names of each length modulo 8, in a table that qemu-img has written. */
static void test_qcow2_snapshots(void)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *folder = g_dir_make_tmp("storage-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(folder, "a.qcow2", NULL);
    const char *argv[] = {"qemu-img", "create", "-q", "-f", "qcow2", path, "1M", NULL};
    const char *name = "abcdefgh";

    g_autoptr(GPtrArray) none = qcow2_snapshots(path, NULL);
    g_assert_cmpuint(none->len, ==, 0);

    g_assert_true(program_run(argv, 600, NULL, NULL));
    for (guint i = 0; i < 8; i++)
        g_assert_true(qcow2_snapshot_create(path, name + i, NULL));
    g_autoptr(GPtrArray) names = qcow2_snapshots(path, NULL);
    g_assert_cmpuint(names->len, ==, 8);
    for (guint i = 0; i < 8; i++)
        g_assert_cmpstr(names->pdata[i], ==, name + i);

    g_assert_cmpint(truncate(path, 512), ==, 0);
    g_assert_null(qcow2_snapshots(path, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_PARSE);

    g_assert_cmpint(unlink(path), ==, 0);
    g_assert_cmpint(rmdir(folder), ==, 0);
}

/* A rollback undoes a resize, and keeps the snapshot that was taken after it. */
static void test_snapshot_larger_than_disk(void)
{
    g_autofree char *folder = g_dir_make_tmp("storage-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(folder, "a.qcow2", NULL);
    g_autofree char *copy = g_build_filename(folder, "b.raw", NULL);
    const VolumeLocator from = {.kind = STORAGE_AT_FILE, .path = path, .format = STORAGE_QCOW2},
                        to = {.kind = STORAGE_AT_FILE, .path = copy, .format = STORAGE_RAW};
    const StorageConfig storage = {0};
    const char *argv[] = {"qemu-img", "create", "-q", "-f", "qcow2", path, "1M", NULL};
    g_assert_true(program_run(argv, 600, NULL, NULL));
    g_assert_true(qcow2_snapshot_create(path, "small", NULL));
    g_assert_true(storage_image_resize(&from, 2 << 20, NULL));
    g_assert_true(qcow2_snapshot_create(path, "large", NULL));
    g_assert_true(qcow2_roll_back(path, "small", NULL));

    guint64 size = 0;
    g_assert_true(
        storage_copy_image(&storage, &from, "large", &to, STORAGE_COPY_CREATE, NULL, NULL));
    g_assert_true(storage_image_size(&to, &size, NULL));
    g_assert_cmpuint(size, ==, 2 << 20);

    g_auto(DiskReader) reader = {0};
    g_assert_true(storage_image_resize(&from, 4 << 20, NULL));
    g_assert_true(disk_reader_open_volume(&reader, &from, "small", NULL, NULL));
    g_assert_cmpuint(reader.size, ==, 1 << 20);

    g_assert_cmpint(unlink(copy), ==, 0);
    g_assert_cmpint(unlink(path), ==, 0);
    g_assert_cmpint(rmdir(folder), ==, 0);
}

static void test_directory(void)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *path = g_dir_make_tmp("storage-XXXXXX", &error);
    g_assert_no_error(error);
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    guint8 head[512];
    make_qcow2(head, 1 << 30, "base.img");
    g_assert_cmpint(mkdirat(directory, "images", 0700), ==, 0);
    g_assert_cmpint(mkdirat(directory, "rootfs", 0700), ==, 0);
    put_file(directory, "notes", "hello", 5);
    put_file(directory, ".hidden.img", "x", 1);
    put_file(directory, "images/a.qcow2", head, sizeof head);
    put_file(directory, "images/b.img", "x", 1);
    put_file(directory, "images/readme", "x", 1);
    put_file(directory, "rootfs/c.img", "x", 1);
    g_assert_cmpint(symlinkat("/etc", directory, "out"), ==, 0);
    g_assert_cmpint(symlinkat("/etc/passwd", directory, "passwd.img"), ==, 0);
    g_assert_cmpint(mkfifoat(directory, "fifo.img", 0600), ==, 0);

    StorageListing listing = {0};
    g_assert_true(storage_volumes_read(path, &listing, &error));
    g_assert_no_error(error);
    g_assert_false(listing.more);
    g_assert_cmpuint(listing.volumes->len, ==, 3);
    const StorageVolume *a = listing.volumes->pdata[0], *notes = listing.volumes->pdata[2];
    g_assert_cmpstr(a->name, ==, "images/a.qcow2");
    g_assert_cmpstr(a->format, ==, "qcow2");
    g_assert_cmpuint(a->size, ==, 1 << 30);
    g_assert_cmpstr(a->backing, ==, "base.img");
    g_assert_cmpint(a->modified, >, 0);
    g_assert_cmpstr(((StorageVolume *)listing.volumes->pdata[1])->name, ==, "images/b.img");
    g_assert_cmpstr(notes->name, ==, "notes");
    g_assert_cmpstr(notes->format, ==, "raw");
    g_assert_cmpuint(notes->size, ==, 5);
    storage_listing_clear(&listing);

    StorageUsage usage = {0};
    g_assert_true(storage_measure_directory(path, &usage, NULL));
    g_assert_nonnull(usage.filesystem);
    g_assert_cmpuint(usage.total, >, 0);
    g_assert_cmpuint(usage.used, <=, usage.total);
    g_free(usage.filesystem);

    static const char *const names[] = {"notes",        ".hidden.img",   "images/a.qcow2",
                                        "images/b.img", "images/readme", "rootfs/c.img",
                                        "out",          "passwd.img",    "fifo.img",
                                        "images/",      "rootfs/",       NULL};
    remove_tree(directory, names);
    (void)close(directory);
    g_assert_cmpint(g_rmdir(path), ==, 0);
    g_assert_false(storage_volumes_read(path, &listing, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_NOT_FOUND);
    g_clear_error(&error);
    g_assert_false(storage_measure_directory(path, &usage, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_UNAVAILABLE);
    g_assert_false(storage_measure_directory("/etc/passwd", &usage, NULL));
}

/* libvirt's own driver for tests has a pool, and needs no daemon. */
static void test_libvirt_pools(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) pools = storage_pools_read("test:///default", NULL, &error);
    g_assert_no_error(error);
    g_assert_cmpuint(pools->len, ==, 1);
    const Storage *pool = pools->pdata[0];
    g_assert_cmpstr(pool->name, ==, "default-pool");
    g_assert_cmpstr(pool->type, ==, "dir");
    g_assert_cmpstr(storage_state_name(pool->state), ==, "available");
    g_assert_cmpuint(pool->total, >, 0);
    const char *const known[] = {pool->path, NULL};
    g_autoptr(GPtrArray) others = storage_pools_read("test:///default", known, &error);
    g_assert_cmpuint(others->len, ==, 0);

    StorageListing listing = {0};
    g_assert_true(
        storage_pool_volumes_read("test:///default", "default-pool", &listing, &error));
    g_assert_no_error(error);
    storage_listing_clear(&listing);
    g_assert_false(storage_pool_volumes_read("test:///default", "none", &listing, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_NOT_FOUND);
    g_clear_error(&error);
    g_assert_null(storage_pools_read("nonsense:///x", NULL, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_UNAVAILABLE);
}

#define SUM "9F86D081884C7D659A2FEAA0C55AD015A3BF4F1B2B0B822CD15D6C15B0F00A08"

#define OTHER "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define MD5   "0123456789abcdef0123456789abcdef"

/* Lists as distributions and their tools publish them. */
static void test_checksums(void)
{
    static const struct {
        const char *list, *found; /* the sum, or a part of the refusal */
    } lists[] = {
        {"0123  other.img\n" SUM "  a+b.img\n", SUM},
        {SUM " *a+b.img\r\n", SUM},
        {OTHER OTHER "  other.img\n" SUM SUM "  a+b.img", SUM SUM},
        {"-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n# a+b.img: 5 bytes\n"
         "SHA256 (a+b.img) = " SUM "\n",
         SUM},
        {SUM "\n", SUM},
        {SUM "  -\n", SUM},
        {"SHA256 (-) = " SUM "\n", SUM},
        {"SHA2-256(stdin)= " SUM "\n", SUM},
        {"SHA256(a+b.img)= " SUM, SUM},
        {"SHA2-256(a+b.img)= " SUM, SUM},
        {"\ufeff" SUM "  a+b.img\n", SUM},
        {SUM "  ./a+b.img\n", SUM},
        {SUM "  /home/build/out/a+b.img\n", SUM},
        {OTHER "  arm64/a+b.img\n" SUM "  amd64/a+b.img\n", SUM},
        {OTHER "  not a+b.img\n" SUM "  a+b.img\n", SUM},
        {MD5 "  a+b.img\n" SUM "  a+b.img\n", SUM},
        {"# BLAKE2B HASH\n" OTHER OTHER "  a+b.img\n# SHA512 HASH\n" SUM SUM "  a+b.img\n",
         "different sums of a+b.img"},
        {SUM "  a+b.img\n" OTHER OTHER "  a+b.img\n", SUM},
        {"BLAKE2b (a+b.img) = " OTHER OTHER "\nSHA512 (a+b.img) = " SUM SUM "\n", SUM SUM},
        {"other.img:\n" OTHER "\na+b.img:\n" SUM "\n", "different sums of a+b.img"},
        {"File: a+b.img\nSHA256: " SUM "\n", "no sum of a+b.img"},
        {OTHER "  other.img\n" SUM "\n", "no sum of a+b.img"},
        {SUM "  other.img\n", "no sum of a+b.img"},
        {SUM "  a+b.img.asc\n", "no sum of a+b.img"},
        {"<html>a+b.img</html>", "no sum of a+b.img"},
        {"", "no sum of a+b.img"},
        {MD5 "  a+b.img\n", "only one of another kind"},
        {"SHA1 (a+b.img) = " MD5 "01234567\n", "only one of another kind"},
        {"SHA3-256(a+b.img)= " OTHER "\n", "only one of another kind"},
    };

    g_autofree char *path =
        image_name_unescape_url("https://example.org/amd64/a%2Bb.img?mirror=1");
    for (size_t i = 0; i < 2 * G_N_ELEMENTS(lists); i++) {
        gsize size = 0;
        const char *list = lists[i / 2].list;
        g_autoptr(GError) error = NULL;
        g_autofree char *bytes =
            g_convert(list, -1, i % 2 ? "UTF-16" : "UTF-8", "UTF-8", NULL, &size, NULL);

        g_autofree char *sum =
            storage_checksum_find_in_sums_file(bytes, size, path, NULL, &error);
        g_autofree char *lower = g_ascii_strdown(lists[i / 2].found, -1);
        g_test_message("%s", list);
        if (sum)
            g_assert_cmpstr(sum, ==, lower);
        else
            g_assert_nonnull(strstr(error->message, lower));
    }
}

static void test_checksum_of_build(void)
{
    static const struct {
        const char *path, *list;
        gboolean is_found;
    } cases[] = {
        {"pub/a.img.sha256", SUM "  a-Build7.img\n", TRUE},
        {"pub/SHA256SUMS", OTHER "  caf\xe9.img\n" SUM "  a.img\n", TRUE},
        {"pub/a.img.CHECKSUM", "# a-7.img: 5 bytes\nSHA256 (a-7.img) = " SUM "\n", TRUE},
        {"pub/a.img.sha256", SUM "  a-Build7.img\n" OTHER "  a-Build8.img\n", FALSE},
        {"pub/a.img.sha256", SUM "  a.img.sig\n" MD5 "  a.img\n", FALSE},
        {"pub/b.img.sha256", SUM "  b.img\n", FALSE},
        {"pub/a.img.xz.sha256", SUM "  a.img.xz\n", FALSE},
        {"pub/SHA256SUMS", SUM "  a-Build7.img\n", FALSE},
    };

    g_autofree char *lower = g_ascii_strdown(SUM, -1);
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *sum = storage_checksum_find_in_sums_file(
            cases[i].list, strlen(cases[i].list), "pub/a.img", cases[i].path, NULL);
        g_assert_cmpstr(sum, ==, cases[i].is_found ? lower : NULL);
    }
}

static void test_checksum_alone(void)
{
    static const char *const good[] = {SUM, "sha256:" SUM, " SHA-256=" SUM " "};
    g_autofree char *lower = g_ascii_strdown(SUM, -1);

    for (size_t i = 0; i < G_N_ELEMENTS(good); i++) {
        g_autofree char *sum = storage_checksum_parse(good[i], NULL);
        g_assert_cmpstr(sum, ==, lower);
    }

    g_assert_null(storage_checksum_parse(MD5, NULL));
    g_assert_null(storage_checksum_parse("blake2b:" SUM, NULL));
}

static void test_image_names(void)
{
    static const struct {
        const char *name, *file, *clean;
        ImageKind kind;
    } rows[] = {
        {"debian-13.1_a.qcow2", NULL, "debian-13.1_a.qcow2", IMAGE_DISK},
        {"BIG.ISO", NULL, "BIG.iso", IMAGE_CD},
        {"my disc (1).iso", NULL, "my_disc_1.iso", IMAGE_CD},
        {"a+b [x].Tgz", NULL, "a_b_x.tgz", IMAGE_TEMPLATE},
        {"../-caf\u00e9.tar", NULL, "cafe.tar", IMAGE_TEMPLATE},
        {"root.tar.bz2", NULL, "root.tar.bz2", IMAGE_TEMPLATE},
        {"win", "Disk 1.VHDX.XZ", "win.vhdx.xz", IMAGE_DISK},
        {"win.raw", "download", "win.raw", IMAGE_DISK},
        {"cd.iso.gz", NULL, "cd.iso.gz", IMAGE_UNKNOWN},
        {"", NULL, "", IMAGE_UNKNOWN},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autofree char *clean = image_name_sanitize(rows[i].name, rows[i].file);
        g_autofree char *again = image_name_sanitize(clean, NULL);
        g_assert_cmpstr(clean, ==, rows[i].clean);
        g_assert_cmpstr(again, ==, clean);
        g_assert_cmpint(image_name_kind(clean, NULL), ==, rows[i].kind);
    }
}

static void test_rsync_versions(void)
{
    const char *old = "rsync  version 3.2.7  protocol version 31\n";
    g_assert_true(storage_rsync_is_fixed("rsync  version 3.4.1  protocol version 32\n", NULL));
    g_assert_true(storage_rsync_is_fixed("rsync  version 3.2.7  protocol version 32\n", NULL));
    g_assert_true(storage_rsync_is_fixed(old, "3.2.7-1ubuntu1.2"));
    g_assert_false(storage_rsync_is_fixed(old, "3.2.7-1ubuntu1"));
    g_assert_false(storage_rsync_is_fixed(old, "3.2.7-1"));
    g_assert_false(storage_rsync_is_fixed("", NULL));
}

static void test_proxy_exceptions(void)
{
    SPLIT_EACH (text, "|*|localhost,127.0.0.1,::1|.a.test, b-1.test|10.0.0.0/8,fd00::/64", "|")
        g_assert_true(http_proxy_check_settings(NULL, text, NULL));

    SPLIT_EACH (text, "a:9000|10.0.0.1:80|10.0.0.0/88|10.0.0.1-10.0.0.9|10.|a/8|*.a|a,|a\nb",
                "|")
        g_assert_false(http_proxy_check_settings(NULL, text, NULL));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/qcow2", test_qcow2);
    g_test_add_func("/storage/qcow2-snapshots", test_qcow2_snapshots);
    g_test_add_func("/storage/snapshot-larger-than-disk", test_snapshot_larger_than_disk);
    g_test_add_func("/storage/qcow2-damaged", test_qcow2_damaged);
    g_test_add_func("/storage/other-formats", test_other_formats);
    g_test_add_func("/storage/checksums", test_checksums);
    g_test_add_func("/storage/checksum-of-build", test_checksum_of_build);
    g_test_add_func("/storage/checksum-alone", test_checksum_alone);
    g_test_add_func("/storage/image-names", test_image_names);
    g_test_add_func("/storage/pool", test_pool);
    g_test_add_func("/storage/directory", test_directory);
    g_test_add_func("/storage/rsync-versions", test_rsync_versions);
    g_test_add_func("/storage/libvirt-pools", test_libvirt_pools);
    g_test_add_func("/storage/proxy-exceptions", test_proxy_exceptions);
    return g_test_run();
}
