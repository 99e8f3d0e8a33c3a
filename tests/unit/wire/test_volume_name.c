/* Owners of volumes, and the names that scripts have for them. */
#include "backend/base/error.h"
#include "backend/wire/values/volume_name.h"

static void test_owner(void)
{
    static const struct {
        const char *volume;
        int owner;
        GuestKind kind;
    } cases[] = {
        {"local:images/vm-101-disk-0.qcow2", 101, GUEST_KIND_VM},
        {"local:images/101/any name.img", 101, GUEST_KIND_VM},
        {"images/101/vm-100-disk-0.raw", 101, GUEST_KIND_VM},
        {"/srv/images/images/101/ct-7-x.raw", 101, GUEST_KIND_VM},
        {"fast:ct-102-disk-0", 102, GUEST_KIND_CT},
        {"local:rootdir/ct-102-disk-0", 102, GUEST_KIND_CT},
        {"local:images/101/setup.ISO"},
        {"local:images/101/cloud.qcow2.xz"},
        {"local:images/101/cloud.img.zstd"},
        {"local:images/101/deeper/a.qcow2"},
        {"local:old/images/101/a.qcow2"},
        {"local:images/0101/a.qcow2"},
        {"local:images/12345678901/a.qcow2"},
        {"local:import/101/a.qcow2"},
        {"local:images/\xff.qcow2"},
        {NULL},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        GuestKind kind;
        g_assert_cmpint(volume_name_owner_vmid(cases[i].volume, &kind), ==, cases[i].owner);
        g_assert_true(!cases[i].owner || kind == cases[i].kind);
    }
}

static void test_means(void)
{
    static const struct {
        const char *given, *volume;
        gboolean means;
    } cases[] = {
        {"a:images/101/vm-101-disk-0.raw", "a:images/vm-101-disk-0.raw", TRUE},
        {"a:images/vm-101-disk-0.raw", "a:images/101/vm-101-disk-0.raw", TRUE},
        {"a:vm-101-disk-0", "a:images/101/vm-101-disk-0.qcow2", TRUE},
        {"a:images/101/vm-101-disk-0.raw", "a:images/vm-101-disk-0", TRUE},
        {"a:images/101/mine.raw", "a:101/mine.raw", TRUE},
        {"a:base-101-disk-0", "a:images/101/base-101-disk-0.raw", TRUE},
        {"a:base-101-disk-0", "a:vm-101-disk-0", TRUE},
        {"a:images/101/base-101-disk-0.raw", "a:images/101/vm-101-disk-0.raw", TRUE},
        {"a:subvol-102-disk-0", "a:ct-102-disk-0", TRUE},
        {"a:images/102/subvol-102-disk-0.subvol", "a:rootdir/ct-102-disk-0", TRUE},
        {"a:images/101/mine.raw", "a:images/mine.raw"},
        {"a:images/102/vm-101-disk-0.raw", "a:images/vm-101-disk-0.raw"},
        {"a:images/101/vm-101-disk-0.raw", "a:images/101/base-101-disk-0.raw"},
        {"a:vm-101-disk-0", "b:vm-101-disk-0"},
        {"a:vm-101-disk-1", "a:vm-101-disk-10"},
        {"a:images/101/vm-101-disk-0.raw", "a:images/101/vm-101-disk-0.qcow2"},
        {"a:images/101/disk.raw", "a:images/102/disk.raw"},
        {"a:vm-101-disk-0", "a:images/102/vm-101-disk-0.raw"},
        {"a:images/disk.raw", "a:images/101/disk.raw"},
        {"a:images/101/disk.raw", "a:import/disk.raw"},
        {"a:images/101/disk.raw", "a:disk.raw"},
        {"a:vm-101-disk-0", "a:import/vm-101-disk-0.raw"},
        {"/dev/vm-101-disk-0", "a:vm-101-disk-0"},
        {"a:", ""},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++)
        if (volume_name_matches(cases[i].given, cases[i].volume) != cases[i].means)
            g_test_fail_printf("%s for %s", cases[i].given, cases[i].volume);
}

static void test_choose(void)
{
    static char flat[] = "images/vm-101-disk-0.raw", inside[] = "images/101/vm-101-disk-0.raw";
    g_autoptr(GPtrArray) names = g_ptr_array_new();
    g_autoptr(GError) error = NULL;

    g_ptr_array_add(names, flat);
    g_assert_cmpstr(volume_name_find_unique_match(inside, names, TRUE, NULL), ==, flat);
    g_assert_cmpstr(volume_name_find_unique_match("other", names, TRUE, NULL), ==, "other");

    g_ptr_array_add(names, inside);
    g_assert_cmpstr(volume_name_find_unique_match(inside, names, TRUE, NULL), ==, inside);
    g_assert_null(volume_name_find_unique_match(inside, names, FALSE, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_AMBIGUOUS);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/volume-name/owner", test_owner);
    g_test_add_func("/volume-name/means", test_means);
    g_test_add_func("/volume-name/choose", test_choose);
    return g_test_run();
}
