/* A ZFS dataset that is not mounted is never taken for an empty volume. OpenZFS needs its
 * kernel module, so a script stands in for zfs(8) here. */
#include "backend/base/error.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"

#include <glib/gstdio.h>

#define TREE "/tank/ct-100-disk-0"

/* The files "mounted" and "locked" beside the script are the dataset's state, and "pool-locked"
 * is the storage's. */
static const char script[] =
    "#!/bin/sh\n"
    "cd \"${0%/*}\" || exit\n"
    "case $* in\n"
    "*used,available*) printf '1\\n1\\n' ;;\n"
    "*keystatus\\ tank) if [ -e pool-locked ]; then echo unavailable; else echo -; fi ;;\n"
    "*encryptionroot*) echo tank ;;\n"
    "list*) printf 'tank/ct-100-disk-0\\tfilesystem\\t-\\t1\\t1\\t0\\n' ;;\n"
    "*plain) echo 'dataset does not exist' >&2; exit 1 ;;\n"
    "get*' type '*/vm-*) echo volume ;;\n"
    "get*' volsize '*/vm-100-*) echo 8912896 ;;\n" /* 8.5 MiB */
    "set*) printf %s \"$2\" >property ;;\n"
    "get*' type '*) echo filesystem ;;\n"
    "get*' mounted '*) if [ -e mounted ]; then echo yes; else echo no; fi ;;\n"
    "mount*) if [ -e locked ]; then echo 'key not loaded' >&2; exit 1; fi; : >mounted ;;\n"
    "*) exit 2 ;;\n"
    "esac\n";

static json_t *make_catalog(void)
{
    return json_pack("{s:{s:s,s:{s:s}}}", "tank", "kind", "zfs", "parameters", "pool", "tank");
}

static void test_nested_storages(void)
{
    static const char *const cases[][3] = {
        {"/dev/zvol/tank/vm-100-disk-0", "tank", "vm-100-disk-0"},
        {"/dev/zvol/tank/vm/vm-100-disk-0", "vms", "vm-100-disk-0"},
        {"/tank/vm/ct-100-disk-0/rootfs", "vms", "ct-100-disk-0"},
        {"/tank/f/images/vm-100-disk-0.raw", "files", "images/vm-100-disk-0.raw"},
        {"/tank/f/in/images/vm-100-disk-0.raw", "inner", "images/vm-100-disk-0.raw"},
        {TREE, "tank", "ct-100-disk-0"}, /* "all" has the same paths, but not this volume */
    };
    static const char *const storages[][4] = {{"vms", "zfs", "pool", "tank/vm"},
                                              {"files", "dir", "path", "/tank/f"},
                                              {"inner", "dir", "path", "/tank/f/in"},
                                              {"all", "dir", "path", "/tank"}};
    g_autoptr(json_t) catalog = make_catalog();
    for (size_t i = 0; i < G_N_ELEMENTS(storages); i++)
        json_object_set_new(catalog, storages[i][0],
                            json_pack("{s:s,s:{s:s}}", "kind", storages[i][1], "parameters",
                                      storages[i][2], storages[i][3]));

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *volume = NULL;
        g_assert_cmpstr(storage_name_for_location(catalog, cases[i][0], &volume), ==,
                        cases[i][1]);
        g_assert_cmpstr(volume, ==, cases[i][2]);
    }
}

static void test_is_mounted_first(void)
{
    g_autoptr(json_t) catalog = make_catalog();
    g_auto(VolumeHandle) handle = {0};

    g_assert_true(volume_handle_find_and_mount_dir(catalog, TREE, &handle, NULL));
    g_assert_cmpstr(handle.volume, ==, "ct-100-disk-0");
    g_assert_cmpint(g_unlink("mounted"), ==, 0);

    g_assert_true(storage_ensure_mounted(catalog, TREE "/rootfs", NULL));
    g_assert_cmpint(g_unlink("mounted"), ==, 0);

    g_assert_true(storage_ensure_mounted(catalog, "/tank/plain", NULL));
}

static void test_lookup_does_not_mount(void)
{
    g_autoptr(json_t) catalog = make_catalog();
    g_auto(VolumeHandle) found = {0};
    g_auto(VolumeHandle) opened = {0};

    g_assert_true(volume_handle_open(catalog, "tank", "ct-100-disk-0", &opened, NULL));
    g_assert_true(volume_handle_from_locator(catalog, &opened.address, &found, NULL));
    g_assert_cmpstr(found.volume, ==, "ct-100-disk-0");
    g_assert_false(storage_check_name_unused(found.driver, &found.storage, found.volume, NULL));
    g_assert_false(g_file_test("mounted", G_FILE_TEST_EXISTS));
}

static void test_is_refused_without_key(void)
{
    g_autoptr(json_t) catalog = make_catalog();
    g_auto(VolumeHandle) handle = {0};
    g_autoptr(GError) error = NULL;
    g_assert_true(g_file_set_contents("locked", "", 0, NULL));

    g_assert_false(volume_handle_find_and_mount_dir(catalog, TREE, &handle, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_UNAVAILABLE);
    g_assert_nonnull(g_strrstr(error->message, "key not loaded"));
    g_assert_false(storage_ensure_mounted(catalog, TREE, NULL));

    /* This is how a deletion finds it. */
    g_assert_true(volume_handle_open(catalog, "tank", "ct-100-disk-0", &handle, NULL));

    g_assert_cmpint(g_unlink("locked"), ==, 0);
}

static void test_locked_storage_is_unavailable(void)
{
    g_autoptr(json_t) catalog = make_catalog();
    g_auto(VolumeHandle) handle = {0};
    g_autoptr(GError) error = NULL;
    g_assert_true(g_file_set_contents("pool-locked", "", 0, NULL));

    g_assert_false(volume_handle_open(catalog, "tank", "ct-100-disk-0", &handle, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_UNAVAILABLE);
    g_assert_nonnull(g_strrstr(error->message, "zfs load-key tank"));

    g_assert_cmpint(g_unlink("pool-locked"), ==, 0);
}

/* property: what the resize must set; NULL if it must fail and set nothing. */
static void check_resize(const char *volume, guint64 mebibytes, const char *property)
{
    g_autoptr(json_t) catalog = make_catalog();
    g_auto(VolumeHandle) handle = {0};
    g_autofree char *set = NULL;
    g_autoptr(GError) error = NULL;
    g_assert_true(volume_handle_open(catalog, "tank", volume, &handle, NULL));

    g_assert_cmpint(handle.driver->resize(&handle, mebibytes << 20, &error), ==,
                    property != NULL);
    if (error && g_strrstr(error->message, "cannot shrink"))
        g_assert_error(error, WIRE_ERROR, WIRE_ERROR_PARAMS);

    (void)g_file_get_contents("property", &set, NULL, NULL);
    (void)g_unlink("property");
    g_assert_cmpstr(set, ==, property);
}

static void test_disk_never_shrinks(void)
{
    check_resize("vm-100-disk-0", 8, NULL);
    check_resize("vm-100-disk-0", 9, "volsize=9437184");
    check_resize("vm-101-disk-0", 9, NULL); /* its size cannot be read */
    check_resize("ct-100-disk-0", 1, "refquota=1048576");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_autofree char *directory = g_dir_make_tmp("gantry-zfs-XXXXXX", NULL);
    g_autofree char *path = g_strconcat(directory, ":/usr/bin:/bin", NULL);
    g_assert_cmpint(g_chdir(directory), ==, 0);
    g_assert_true(
        g_file_set_contents_full("zfs", script, -1, G_FILE_SET_CONTENTS_NONE, 0755, NULL));
    g_assert_true(g_setenv("PATH", path, TRUE));

    g_test_add_func("/storage-zfs/nested", test_nested_storages);
    g_test_add_func("/storage-zfs/mounted-first", test_is_mounted_first);
    g_test_add_func("/storage-zfs/lookup", test_lookup_does_not_mount);
    g_test_add_func("/storage-zfs/no-key", test_is_refused_without_key);
    g_test_add_func("/storage-zfs/locked-storage", test_locked_storage_is_unavailable);
    g_test_add_func("/storage-zfs/resize", test_disk_never_shrinks);

    int status = g_test_run();
    (void)g_unlink("zfs");
    (void)g_rmdir(directory);
    return status;
}
