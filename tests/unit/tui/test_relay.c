/* What a node can get from the client's end of a relay, and what it cannot. */
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "tui/connection/relay_private.h"

#include <glib/gstdio.h>
#include <unistd.h>

static char *folder;

static void put(const char *name, const char *text)
{
    g_autofree char *path = g_build_filename(folder, name, NULL),
                    *above = g_path_get_dirname(path);
    g_assert_cmpint(g_mkdir_with_parents(above, 0700), ==, 0);
    g_assert_true(g_file_set_contents(path, text, -1, NULL));
}

static void link_to(const char *target, const char *name)
{
    g_autofree char *path = g_build_filename(folder, name, NULL);
    g_assert_cmpint(symlink(target, path), ==, 0);
}

/* The answer, or the name of the error's code. */
static void assert_answer(const char *line, const char *expected)
{
    g_autofree char *named = g_build_filename(folder, "vm/web.ovf", NULL);
    g_auto(GStrv) words = g_strsplit(line, " ", -1);
    g_autoptr(GError) error = NULL;
    RelayOperation *work = relay_spawn_file_io_thread(named, FALSE, words, &error);
    g_autoptr(GString) answer = work ? io_read_to_end(work->descriptor, 1000) : NULL;

    const GError *failure = work ? work->error : error;
    g_test_message("%s", line);
    const char *output = answer ? answer->str : NULL;
    g_assert_cmpstr(failure ? wire_error_name(wire_error_code(failure)) : output, ==, expected);

    if (work) {
        (void)close(work->descriptor);
        relay_operation_unref(work);
    }
}

static void test_files(void)
{
    folder = g_dir_make_tmp("relay-XXXXXX", NULL);
    put("vm/web.ovf", "<ovf/>");
    put("vm/disks/Web.VMDK.000000001", "disk");
    put("vm/disks/diary.txt", "dear");
    put("vm/.ssh/key.img", "key");
    put("vm2/other.vmdk", "other");
    link_to("../vm2/other.vmdk", "vm/out.vmdk");
    link_to("disks/diary.txt", "vm/diary.vmdk");

    assert_answer("read web.ovf 0 9", "<ovf/>");
    assert_answer("read web.ovf 1 1", "");
    assert_answer("size disks/Web.VMDK.000000001", "4\n");
    assert_answer("map web.ovf", "0\n6\n");
    assert_answer("list disks", "Web.VMDK.000000001\n");
    assert_answer("size gone.vmdk", "not-found");

    static const char *const refused[] = {"size disks/diary.txt",
                                          "size diary.vmdk",
                                          "size .ssh/key.img",
                                          "size ../vm2/other.vmdk",
                                          "read out.vmdk 0 1",
                                          "list ..",
                                          "list .ssh",
                                          "read web.ovf -1 1"};
    for (size_t i = 0; i < G_N_ELEMENTS(refused); i++)
        assert_answer(refused[i], "params");
    assert_answer("remove web.ovf", "method");
    assert_answer("read web.ovf", "method");

    const char *const clean[] = {"rm", "-r", folder, NULL};
    g_assert_true(g_spawn_sync(NULL, (char **)(gintptr)clean, NULL, G_SPAWN_SEARCH_PATH, NULL,
                               NULL, NULL, NULL, NULL, NULL));
    g_free(folder);
}

/* Its configuration is missing, so nothing is dialled. */
static void test_host(void)
{
    static const struct {
        const char *line;
        WireErrorCode code;
    } refused[] = {{"proxmox shutdown 100", WIRE_ERROR_NOT_ALLOWED},
                   {"esxi shutdown 7", WIRE_ERROR_NOT_ALLOWED},
                   {"proxmox", WIRE_ERROR_METHOD},
                   {"sh -c true", WIRE_ERROR_METHOD},
                   {"file size web.ovf", WIRE_ERROR_METHOD}};

    g_autoptr(Target) target = connect_target_parse("root@host.invalid", NULL);
    const RelaySource source = {
        .host = target, .ssh_config = "/nonexistent", .unattended = TRUE};
    RelayServer relay = {0};
    RelayImportSourceHost *host = relay.host = relay_import_source_host_new(&relay, &source);

    for (size_t i = 0; i < G_N_ELEMENTS(refused); i++) {
        g_auto(GStrv) words = g_strsplit(refused[i].line, " ", -1);
        g_autoptr(GError) error = NULL;
        g_assert_null(relay_run_script_on_source_host(host, words, &error));
        g_assert_cmpint(wire_error_code(error), ==, refused[i].code);
    }

    relay_import_source_host_free(host);
    connection_join_threads(60000);
}

static void test_shutdown(void)
{
    g_autoptr(Target) target = connect_target_parse("root@host.invalid", NULL);
    g_auto(GStrv) chosen = g_strsplit("proxmox shutdown 100", " ", -1),
                  other = g_strsplit("proxmox shutdown 101", " ", -1);
    const RelaySource source = {NULL, target, "/nonexistent", TRUE};
    g_autoptr(GError) error = NULL;
    RelayServer relay = {0};
    RelayImportSourceHost *host = relay.host = relay_import_source_host_new(&relay, &source);

    g_assert_null(relay_run_script_on_source_host(host, chosen, NULL));

    relay_server_allow_guest_shutdown(&relay, "100");
    g_assert_null(relay_run_script_on_source_host(host, other, &error));
    g_assert_cmpint(wire_error_code(error), ==, WIRE_ERROR_NOT_ALLOWED);

    RelayOperation *work = relay_run_script_on_source_host(host, chosen, NULL);
    g_assert_nonnull(work);

    (void)close(work->descriptor);
    relay_operation_unref(work);
    relay_import_source_host_free(host);
    connection_join_threads(60000);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/relay/files", test_files);
    g_test_add_func("/relay/host", test_host);
    g_test_add_func("/relay/shutdown", test_shutdown);
    return g_test_run();
}
