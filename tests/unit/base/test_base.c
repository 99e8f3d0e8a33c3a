/* Sizes, loops, directories, sockets and threads of the base library. */
#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/parallel.h"
#include "backend/base/size.h"
#include "backend/base/socket.h"
#include "backend/base/text.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

static void test_sizes(void)
{
    static const struct {
        const char *text;
        guint64 bytes[4]; /* by SizeSyntax; 0: refused */
    } cases[] = {{"12", {12, 12, 12, 12}},
                 {"2K", {2048, 2048, 2048, 2048}},
                 {"2kB", {2048, 0, 2048, 2000}},
                 {"1.5K", {1536, 1536, 0, 1536}},
                 {"2 KiB", {2048, 0, 0, 2048}},
                 {"3 bytes", {0, 0, 0, 3}},
                 {""},
                 {"K"},
                 {"-1"},
                 {"nan"},
                 {"2K\n"},
                 {"2\xff"},
                 {"99999999T"}};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++)
        for (int syntax = SIZE_TYPED; syntax <= SIZE_SI; syntax++) {
            guint64 bytes = 0;
            g_assert_cmpint(size_parse(cases[i].text, (SizeSyntax)syntax, &bytes), ==,
                            cases[i].bytes[syntax] != 0);
            g_assert_cmpuint(bytes, ==, cases[i].bytes[syntax]);
        }
}

static void test_loops(void)
{
    g_autoptr(GString) seen = g_string_new(NULL);
    g_autoptr(GHashTable) set = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    SPLIT_EACH (part, "a,,b,stop,c", ",") {
        if (g_str_equal(part, "stop"))
            break;
        text_append_item(seen, "+", "%s", part);
        g_hash_table_add(set, g_strdup(part));
    }
    g_assert_cmpstr(seen->str, ==, "a++b");

    HASH_EACH (char, part, set)
        if (*part)
            HASH_REMOVE(part);
    g_assert_cmpuint(g_hash_table_size(set), ==, 1);
}

static void assert_lists_nothing(const char *path)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) names = directory_list(path, &error);
    g_assert_no_error(error);
    g_assert_cmpuint(names->len, ==, 0);
}

static void test_directory_list(void)
{
    g_autofree char *directory = g_dir_make_tmp("directory-XXXXXX", NULL);
    g_autofree char *file = g_build_filename(directory, ".file", NULL);
    g_autofree char *inner = g_build_filename(directory, "inner", NULL);

    assert_lists_nothing(directory);
    assert_lists_nothing(inner);

    g_assert_true(g_file_set_contents(file, "", 0, NULL));
    assert_lists_nothing(file);

    g_assert_no_errno(mkdir(inner, 0700));
    g_autoptr(GPtrArray) names = directory_list(directory, NULL);
    g_assert_cmpuint(names->len, ==, 2);
    g_assert_true(g_ptr_array_find_with_equal_func(names, ".file", g_str_equal, NULL));
    g_assert_true(g_ptr_array_find_with_equal_func(names, "inner", g_str_equal, NULL));

    g_assert_no_errno(unlink(file));
    g_assert_no_errno(rmdir(inner));
    g_assert_no_errno(rmdir(directory));
}

/* A link to itself, because no mode keeps root from reading a directory. */
static void test_directory_unreadable(void)
{
    g_autofree char *directory = g_dir_make_tmp("directory-XXXXXX", NULL);
    g_autofree char *loop = g_build_filename(directory, "loop", NULL);
    g_assert_no_errno(symlink("loop", loop));

    g_autoptr(GError) error = NULL;
    g_assert_null(directory_list(loop, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_STORAGE);

    g_assert_no_errno(unlink(loop));
    g_assert_no_errno(rmdir(directory));
}

static void test_sockets(void)
{
    g_autofree char *directory = g_dir_make_tmp("socket-XXXXXX", NULL),
                    *path = g_build_filename(directory, "socket", NULL),
                    *text = g_strnfill(40000, 'x');
    g_auto(Descriptor) listener = socket_listen(path, SOCK_STREAM, 1);
    g_auto(Descriptor) client = socket_connect(path, SOCK_STREAM, 1);
    g_auto(Descriptor) server = accept(listener, NULL, NULL);
    struct stat status;
    char next;

    g_assert_true(stat(path, &status) == 0 && (status.st_mode & 0777) == 0600);
    g_assert_true(socket_connect(text, SOCK_STREAM, 0) < 0 && errno == ENAMETOOLONG);

    g_assert_true(io_write_text(server, text) && io_write_text(server, "\n!"));
    g_autofree char *line = io_read_line(client, 40000);
    g_assert_cmpstr(line, ==, text);
    g_assert_true(io_read_all(client, &next, 1) && next == '!');
    g_assert_true(!io_read_line(client, 1) && errno == EAGAIN);

    g_assert_true(unlink(path) == 0 && rmdir(directory) == 0);
}

static gboolean count_forever(gpointer count, gpointer item, GError **error)
{
    *(guint64 *)item = ++*(guint64 *)count;
    return TRUE;
}

static gboolean fail_once(gpointer count, gpointer item, GError **error)
{
    errno = ENOSPC;
    return *(guint64 *)item != 100 ||
           wire_fail_errno(error, WIRE_ERROR_STORAGE, "item %d", 100);
}

static void test_parallel_error(void)
{
    g_autoptr(GError) error = NULL;
    guint64 count = 0;
    g_assert_false(
        parallel_run(&(Parallel){4, sizeof count, count_forever, fail_once}, &count, &error));
    g_assert_cmpstr(error ? error->message : NULL, ==, "item 100: No space left on device");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/base/sizes", test_sizes);
    g_test_add_func("/base/loops", test_loops);
    g_test_add_func("/base/directory-list", test_directory_list);
    g_test_add_func("/base/directory-unreadable", test_directory_unreadable);
    g_test_add_func("/base/sockets", test_sockets);
    g_test_add_func("/base/parallel-error", test_parallel_error);
    return g_test_run();
}
