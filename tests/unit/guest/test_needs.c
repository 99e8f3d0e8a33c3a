/* Whose a path is, by definitions and by what lies beside it. */
#include "backend/guest/driver.h"
#include "backend/guest/kvm/spec/xml.h"

#include <glib/gstdio.h>
#include <string.h>

static char *user_of(const char *definition, const char *path)
{
    g_autoptr(GuestRefs) refs = guest_refs_new_path_index(NULL);
    g_assert_true(guest_refs_set_current_guest(refs, GUEST_KIND_CT, "/var/lib/lxc/app", "app"));
    g_assert_true(guest_driver_lxc.collect_definition_paths(definition, refs, NULL));
    return guest_refs_find_users_of_path(refs, path);
}

static void test_mounts(void)
{
    static const struct {
        const char *entry;
        gboolean needed;
    } cases[] = {
        {"/srv/data data none bind,create=dir 0 0", TRUE},
        {"/srv data none rw,bind 0 0", TRUE},
        {"/srv/data/disk disk none bind,ro 0 0", TRUE},
        {"/srv/data data none ro,bind 0 0", FALSE},
        {"/srv/data data none bind,ro,create=dir 0 0", FALSE},
        {"/srv/dat data none bind 0 0", FALSE},
        {"/ host none bind 0 0", FALSE},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *definition = g_strdup_printf(
            "lxc.rootfs.path = dir:/srv/app\nlxc.mount.entry = %s\n", cases[i].entry);
        g_autofree char *whom = user_of(definition, "/srv/data/disk");
        g_assert_cmpstr(whom, ==, cases[i].needed ? "ct app" : NULL);
    }
}

static void test_indented(void)
{
    static const char *const definitions[] = {
        "  lxc.rootfs.path = dir:/srv/data\n",
        "\t\tlxc.rootfs.path=/srv/data\r\n",
        "    lxc.mount.entry = /srv/data data none bind 0 0\n",
    };
    for (size_t i = 0; i < G_N_ELEMENTS(definitions); i++) {
        g_autofree char *user = user_of(definitions[i], "/srv/data/disk");
        g_assert_cmpstr(user, ==, "ct app");
    }
}

static void make_image(const char *directory, const char *name, const char *below)
{
    const char *with[] = {"qemu-img", "create", "-q",  "-f", "qcow2", "-F",
                          "qcow2",    "-b",     below, name, NULL};
    const char *without[] = {"qemu-img", "create", "-q", "-f", "qcow2", name, "1M", NULL};
    int status = 0;
    g_assert_true(g_spawn_sync(directory, (char **)(gintptr)(below ? with : without), NULL,
                               G_SPAWN_SEARCH_PATH, NULL, NULL, NULL, NULL, &status, NULL));
    g_assert_cmpint(status, ==, 0);
}

/* What needs images of that directory, asked about the first `count` of these. */
static char *image_user(const char *directory, const char *const *names, guint count)
{
    g_autoptr(GuestRefs) refs = guest_refs_new_path_index(NULL);
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < count; i++)
        g_ptr_array_add(paths, g_build_filename(directory, names[i], NULL));
    g_assert_true(guest_refs_record_overlays_of_paths(refs, paths, NULL));
    return guest_refs_find_users_of_path(refs, paths->pdata[0]);
}

static void test_images(void)
{
    static const char *const names[] = {"base", "clone", "other"};
    g_autofree char *found = g_find_program_in_path("qemu-img");
    g_autofree char *directory = g_dir_make_tmp("gantry-needs-XXXXXX", NULL);
    if (!found) {
        g_test_skip("there is no qemu-img");
        return;
    }

    make_image(directory, "base", NULL);
    make_image(directory, "clone", "base");
    make_image(directory, "other", NULL);

    g_autofree char *whom = image_user(directory, names, 1);
    g_assert_nonnull(strstr(whom, "/clone"));
    /* Both go together. */
    g_assert_null(image_user(directory, names, 2));
    g_assert_null(image_user(directory, names + 2, 1));

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_autofree char *path = g_build_filename(directory, names[i], NULL);
        g_assert_cmpint(g_unlink(path), ==, 0);
    }
    g_assert_cmpint(g_rmdir(directory), ==, 0);
}

/* A linked clone's disk that no guest has lies in another folder than its template's. */
static void test_folders(void)
{
    static const char *const folders[] = {"images", "images/100", "images/101"};
    static const char *const cases[][3] = {
        {"images/100/base", "images/101/clone", "../100/base"},
        {"images/100/base", "images/clone", "100/base"},
        {"images/base", "images/101/clone", "../base"},
    };

    g_autofree char *found = g_find_program_in_path("qemu-img");
    if (!found) {
        g_test_skip("there is no qemu-img");
        return;
    }

    g_autofree char *directory = g_dir_make_tmp("gantry-needs-XXXXXX", NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(folders); i++) {
        g_autofree char *path = g_build_filename(directory, folders[i], NULL);
        g_assert_cmpint(g_mkdir(path, 0700), ==, 0);
    }

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        make_image(directory, cases[i][0], NULL);
        make_image(directory, cases[i][1], cases[i][2]);
        g_autofree char *whom = image_user(directory, cases[i], 1);
        g_assert_true(whom && strstr(whom, cases[i][1]));

        for (size_t n = 0; n < 2; n++) {
            g_autofree char *path = g_build_filename(directory, cases[i][n], NULL);
            g_assert_cmpint(g_unlink(path), ==, 0);
        }
    }

    for (size_t i = G_N_ELEMENTS(folders); i-- > 0;) {
        g_autofree char *path = g_build_filename(directory, folders[i], NULL);
        g_assert_cmpint(g_rmdir(path), ==, 0);
    }
    g_assert_cmpint(g_rmdir(directory), ==, 0);
}

static void test_tpm(void)
{
    static const struct {
        const char *backend, *path;
    } cases[] = {
        {"<backend type='emulator' version='2.0'/>",
         "/var/lib/libvirt/swtpm/u-1/tpm2/tpm2-00.permall"},
        {"<backend type='emulator' version='1.2'/>",
         "/var/lib/libvirt/swtpm/u-1/tpm1.2/tpm-00.permall"},
        {"<backend type='passthrough'/>", NULL},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text =
            g_strdup_printf("<domain><uuid>u-1</uuid><devices><tpm>%s</tpm></devices></domain>",
                            cases[i].backend);
        g_autoptr(KvmXml) xml = kvm_xml_parse(text, strlen(text), NULL);
        g_autofree char *path = kvm_xml_tpm_path(xml);
        g_assert_cmpstr(path, ==, cases[i].path);
    }
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/needs/mounts", test_mounts);
    g_test_add_func("/needs/indented", test_indented);
    g_test_add_func("/needs/images", test_images);
    g_test_add_func("/needs/folders", test_folders);
    g_test_add_func("/needs/tpm", test_tpm);
    return g_test_run();
}
