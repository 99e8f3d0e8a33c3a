/* The driver of directories, on a directory of its own. */
#include "backend/base/error.h"
#include "backend/storage/handle.h"
#include "backend/storage/snapshot.h"

#include <glib/gstdio.h>
#include <string.h>

#define MIB (1024 * 1024ULL)

typedef struct {
    char *path;
    json_t *parameters;
    StorageConfig place;
    GError *error;
} Fixture;

static const StorageDriver *const driver = &storage_driver_dir;

static void set_up(Fixture *self, gconstpointer data)
{
    self->path = g_dir_make_tmp("gantry-storage-XXXXXX", NULL);
    self->parameters = json_pack("{s:s}", "path", self->path);
    self->place = (StorageConfig){"fast", self->parameters};
}

static void tear_down(Fixture *self, gconstpointer data)
{
    static const char *const folders[] = {"images", "rootdir", "."};
    g_assert_no_error(self->error);

    for (size_t i = 0; i < G_N_ELEMENTS(folders); i++) {
        g_autofree char *path = g_build_filename(self->path, folders[i], NULL);
        /* Empty: nothing was left, hidden files neither. */
        if (g_file_test(path, G_FILE_TEST_EXISTS))
            g_assert_cmpint(g_rmdir(i == 2 ? self->path : path), ==, 0);
    }

    json_decref(self->parameters);
    g_free(self->path);
}

static char *make(Fixture *self, StorageFormat format, guint64 size)
{
    char *volume = NULL;
    const VolumeSpec spec = {.name = "vm-101-disk-0", .format = format, .size = size};
    g_assert_true(driver->allocate(&self->place, &spec, &volume, &self->error));
    return volume;
}

static guint64 size_of(Fixture *self, const char *volume)
{
    StorageListing listing = {0};
    guint64 size = 0;
    g_assert_true(driver->list(&self->place, &listing, &self->error));

    for (guint i = 0; i < listing.volumes->len; i++) {
        const StorageVolume *one = listing.volumes->pdata[i];
        if (strcmp(one->name, volume) == 0)
            size = one->size;
    }

    storage_listing_clear(&listing);
    return size;
}

static void expect(Fixture *self, WireErrorCode code)
{
    g_assert_error(self->error, WIRE_ERROR, (int)code);
    g_clear_error(&self->error);
}

static void test_life(Fixture *self, gconstpointer data)
{
    g_autofree char *volume = make(self, STORAGE_QCOW2, 8 * MIB);
    char *second = NULL;
    const VolumeSpec spec = {.name = "vm-101-disk-0", .format = STORAGE_QCOW2, .size = MIB};
    g_assert_cmpstr(volume, ==, "images/vm-101-disk-0.qcow2");
    g_assert_cmpuint(size_of(self, volume), ==, 8 * MIB);

    g_assert_false(driver->allocate(&self->place, &spec, &second, &self->error));
    expect(self, WIRE_ERROR_STATE);

    g_auto(VolumeLocator) address = {0};
    g_auto(VolumeHandle) disk = {0};
    g_assert_true(driver->locate(&self->place, volume, &address, &self->error));
    g_assert_true(volume_handle_find_and_mount(NULL, &address, &disk, &self->error));
    g_assert_nonnull(disk.adhoc);

    g_assert_true(driver->resize(&disk, 16 * MIB, &self->error));
    g_assert_false(driver->resize(&disk, 15 * MIB, &self->error));
    expect(self, WIRE_ERROR_PARAMS);
    g_assert_cmpuint(size_of(self, volume), ==, 16 * MIB);

    g_assert_true(driver->snapshot(&disk, "before", NULL, &self->error));
    g_assert_true(storage_snapshot_check_exists(&disk, "before", &self->error));
    g_assert_true(storage_roll_back(&disk, "before", NULL, &self->error));

    g_assert_true(driver->snapshot_delete(&disk, "before", &self->error));
    g_assert_false(storage_snapshot_check_exists(&disk, "before", &self->error));
    expect(self, WIRE_ERROR_NOT_FOUND);

    g_assert_true(driver->delete_volume(&self->place, volume, &self->error));
    g_assert_true(driver->delete_volume(&self->place, volume, &self->error));
}

static void test_clone(Fixture *self, gconstpointer data)
{
    g_autofree char *volume = make(self, STORAGE_RAW, 2 * MIB), *clone = NULL;
    g_auto(VolumeLocator) from = {0};
    const VolumeSpec spec = {.name = "vm-102-disk-0", .format = STORAGE_QCOW2, .size = 4 * MIB};
    g_assert_true(driver->locate(&self->place, volume, &from, &self->error));
    g_assert_cmpint(from.format, ==, STORAGE_RAW);

    g_assert_true(driver->clone(&self->place, &from, NULL, &spec, NULL, &clone, &self->error));
    g_assert_cmpuint(size_of(self, clone), ==, 4 * MIB);

    g_assert_true(driver->delete_volume(&self->place, volume, &self->error));
    g_assert_true(driver->delete_volume(&self->place, clone, &self->error));
}

static void test_tree(Fixture *self, gconstpointer data)
{
    g_autofree char *volume = make(self, STORAGE_TREE, 0), *clone = NULL;
    g_auto(VolumeLocator) from = {0}, to = {0};
    const VolumeSpec spec = {.name = "ct-102-disk-0", .format = STORAGE_TREE};
    g_assert_true(driver->locate(&self->place, volume, &from, &self->error));
    g_autofree char *file = g_build_filename(from.path, "hostname", NULL);
    g_assert_true(g_file_set_contents(file, "web\n", -1, NULL));

    g_assert_true(driver->clone(&self->place, &from, NULL, &spec, NULL, &clone, &self->error));
    g_assert_true(driver->locate(&self->place, clone, &to, &self->error));
    g_autofree char *copy = g_build_filename(to.path, "hostname", NULL);
    g_assert_true(g_file_test(copy, G_FILE_TEST_IS_REGULAR));

    g_assert_true(driver->delete_volume(&self->place, volume, &self->error));
    g_assert_true(driver->delete_volume(&self->place, clone, &self->error));
}

static void test_refusals(Fixture *self, gconstpointer data)
{
    static const char *const names[] = {"", "..", "images/../../etc/passwd", "/etc/passwd",
                                        "images/.hidden"};
    char *volume = NULL;

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_assert_false(driver->delete_volume(&self->place, names[i], &self->error));
        expect(self, WIRE_ERROR_PARAMS);
    }

    const VolumeSpec huge = {.name = "big", .format = STORAGE_QCOW2, .size = 1ULL << 60};
    g_assert_false(driver->allocate(&self->place, &huge, &volume, &self->error));
    expect(self, WIRE_ERROR_STORAGE);

    json_object_set_new(self->parameters, "mountpoint", json_true());
    g_assert_false(driver->activate(&self->place, &self->error));
    g_assert_nonnull(strstr(self->error->message, "nothing is mounted"));
    expect(self, WIRE_ERROR_UNAVAILABLE);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
#define ADD(name, function)                                                                    \
    g_test_add("/storage-dir/" name, Fixture, NULL, set_up, function, tear_down)
    ADD("life", test_life);
    ADD("clone", test_clone);
    ADD("tree", test_tree);
    ADD("refusals", test_refusals);
    return g_test_run();
}
