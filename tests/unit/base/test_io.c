#include "backend/base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static void test_io_limits(void)
{
    char bytes[4];
    int file = io_create_memfd("test", "one\nthree\nrest");

    g_autofree char *line = io_read_line(file, 3);
    g_assert_cmpstr(line, ==, "one");
    g_assert_true(!io_read_line(file, 4) && errno == EFBIG);

    g_autoptr(GString) rest = io_read_to_end(file, 5);
    g_assert_cmpstr(rest->str, ==, "\nrest");
    g_assert_true(!io_read_all(file, bytes, 1) && errno == EIO);

    g_assert_cmpint(io_pread_up_to(file, bytes, sizeof bytes, 12), ==, 2);
    g_assert_cmpint(lseek(file, 0, SEEK_SET), ==, 0);
    g_assert_true(!io_read_to_end(file, 13) && errno == EFBIG);

    (void)close(file);
}

static gpointer read_rest(gpointer socket)
{
    return io_read_to_end(*(int *)socket, G_MAXSIZE);
}

static void test_io_waits(void)
{
    int pair[2];
    g_autofree char *text = g_strnfill(4 << 20, 'x');
    g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), ==, 0);
    GThread *reader = g_thread_new("reader", read_rest, &pair[1]);
    g_assert_true(io_write_text(pair[0], text));
    g_assert_cmpint(shutdown(pair[0], SHUT_WR), ==, 0);
    g_autoptr(GString) got = g_thread_join(reader);
    g_assert_true(g_str_equal(got->str, text));
    g_assert_true(!io_send_all(pair[0], "x", 1) && errno == EPIPE);

    /* The timeout of a blocking socket is not waited out. */
    const struct timeval moment = {.tv_usec = 1000};
    g_assert_cmpint(fcntl(pair[0], F_SETFL, 0), ==, 0);
    g_assert_cmpint(setsockopt(pair[0], SOL_SOCKET, SO_RCVTIMEO, &moment, sizeof moment), ==,
                    0);
    g_assert_true(!io_read_all(pair[0], text, 1) && errno == EAGAIN);
    (void)close(pair[0]);
    (void)close(pair[1]);
}

/* ---- whole files by their path ---- */

typedef struct {
    const char *name;
    gboolean (*write)(const char *path, const char *data, gssize length, mode_t mode,
                      GError **error);
    gboolean in_place;
} Writer;

typedef struct {
    const Writer *writer;
    char *directory;
    char *path, *other; /* in the directory, and absent at first */
} Fixture;

static void set_up(Fixture *fixture, gconstpointer writer)
{
    fixture->writer = writer;
    fixture->directory = g_dir_make_tmp("io-XXXXXX", NULL);
    g_assert_nonnull(fixture->directory);
    fixture->path = g_build_filename(fixture->directory, "file", NULL);
    fixture->other = g_build_filename(fixture->directory, "other", NULL);
}

/* Fails if a draft is left in the directory. */
static void tear_down(Fixture *fixture, gconstpointer unused)
{
    (void)remove(fixture->path);
    (void)remove(fixture->other);
    g_assert_no_errno(rmdir(fixture->directory));

    g_free(fixture->directory);
    g_free(fixture->path);
    g_free(fixture->other);
}

static void put(const Fixture *fixture, const char *data, gssize length, mode_t mode)
{
    g_autoptr(GError) error = NULL;
    const gboolean written = fixture->writer->write(fixture->path, data, length, mode, &error);
    g_assert_no_error(error);
    g_assert_true(written);
}

static void assert_content(const char *path, const char *expected, gsize length)
{
    g_autofree char *content = NULL;
    gsize size = 0;
    g_assert_true(g_file_get_contents(path, &content, &size, NULL));
    g_assert_cmpmem(content, size, expected, length);
}

static void assert_regular_file(const char *path, mode_t mode)
{
    struct stat status = {0};
    g_assert_no_errno(lstat(path, &status));
    g_assert_cmpuint(status.st_mode, ==, S_IFREG | mode);
}

static void test_content(Fixture *fixture, gconstpointer unused)
{
    put(fixture, "a string", -1, 0600);
    assert_content(fixture->path, "a string", 8);

    put(fixture, "a\0bc", 3, 0600);
    assert_content(fixture->path, "a\0b", 3);

    put(fixture, NULL, 0, 0600);
    assert_content(fixture->path, "", 0);
}

static void test_mode(Fixture *fixture, gconstpointer unused)
{
    put(fixture, "old", -1, 0660);
    assert_regular_file(fixture->path, 0640); /* less the umask */

    put(fixture, "new", -1, 0600);
    assert_regular_file(fixture->path, fixture->writer->in_place ? 0640 : 0600);
}

static void test_hard_link(Fixture *fixture, gconstpointer unused)
{
    put(fixture, "old", -1, 0600);
    g_assert_no_errno(link(fixture->path, fixture->other));

    put(fixture, "new", -1, 0600);
    assert_content(fixture->other, fixture->writer->in_place ? "new" : "old", 3);
}

/* The link is replaced, not followed. */
static void test_symbolic_link(Fixture *fixture, gconstpointer unused)
{
    g_assert_true(g_file_set_contents(fixture->other, "old", -1, NULL));
    g_assert_no_errno(symlink("other", fixture->path));

    put(fixture, "new", -1, 0600);
    assert_regular_file(fixture->path, 0600);
    assert_content(fixture->path, "new", 3);
    assert_content(fixture->other, "old", 3);
}

static void test_missing_directory(Fixture *fixture, gconstpointer unused)
{
    g_autofree char *path = g_build_filename(fixture->other, "file", NULL);
    g_autoptr(GError) error = NULL;

    g_assert_false(fixture->writer->write(path, "new", -1, 0600, &error));
    g_assert_error(error, G_FILE_ERROR, G_FILE_ERROR_NOENT);
    g_assert_true(error && strstr(error->message, "/other/file"));
    g_assert_false(g_file_test(fixture->other, G_FILE_TEST_EXISTS));
}

/* A draft is complete by the time that it cannot be renamed. */
static void test_directory_in_the_way(Fixture *fixture, gconstpointer unused)
{
    g_autoptr(GError) error = NULL;
    g_assert_no_errno(mkdir(fixture->path, 0700));

    g_assert_false(fixture->writer->write(fixture->path, "new", -1, 0600, &error));
    g_assert_error(error, G_FILE_ERROR, G_FILE_ERROR_ISDIR);
    g_assert_true(g_file_test(fixture->path, G_FILE_TEST_IS_DIR));
}

static void test_failed_write(Fixture *fixture, gconstpointer unused)
{
    g_autoptr(GError) error = NULL;
    struct rlimit usual = {0};
    g_assert_no_errno(getrlimit(RLIMIT_FSIZE, &usual));
    const struct rlimit tiny = {.rlim_cur = 4, .rlim_max = usual.rlim_max};
    put(fixture, "old", -1, 0600);

    g_assert_no_errno(setrlimit(RLIMIT_FSIZE, &tiny));
    const gboolean written =
        fixture->writer->write(fixture->path, "too long", -1, 0600, &error);
    g_assert_no_errno(setrlimit(RLIMIT_FSIZE, &usual));

    g_assert_false(written);
    g_assert_error(error, G_FILE_ERROR, (gint)g_file_error_from_errno(EFBIG));
    if (!fixture->writer->in_place)
        assert_content(fixture->path, "old", 3);
}

static void add_for_both(const char *name, void (*test)(Fixture *, gconstpointer))
{
    static const Writer writers[] = {
        {.name = "replace-path", .write = io_replace_path},
        {.name = "write-path", .write = io_write_path, .in_place = TRUE},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(writers); i++) {
        g_autofree char *path = g_strdup_printf("/io/%s/%s", writers[i].name, name);
        g_test_add(path, Fixture, &writers[i], set_up, test, tear_down);
    }
}

/* left: the file's content after the kill, or NULL if there is no file. */
static void check_killed_writer(gboolean (*writer)(const char *, const void *, size_t, mode_t,
                                                   GError **),
                                const char *left)
{
    g_autofree char *directory = g_dir_make_tmp("gantry-io-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(directory, "file", NULL);

    const pid_t child = fork();
    if (child == 0) {
        (void)signal(SIGXFSZ, _exit);
        (void)setrlimit(RLIMIT_FSIZE, &(struct rlimit){2, 2});
        _exit(writer(path, "four", 4, 0600, NULL));
    }
    int status;
    g_assert_cmpint(waitpid(child, &status, 0), ==, child);
    g_assert_cmpint(WEXITSTATUS(status), ==, SIGXFSZ);
    g_autofree char *part = io_read_text("%s", path);
    g_assert_cmpstr(part, ==, left);

    g_assert_true(writer(path, "whole", 5, 0600, NULL));
    g_autofree char *text = io_read_text("%s", path);
    g_assert_cmpstr(text, ==, "whole");
    g_assert_no_errno(unlink(path));
    g_assert_no_errno(rmdir(directory));
}

static void test_killed_creation(void)
{
    check_killed_writer(io_create_path, "fo");
    check_killed_writer(io_replace_own_path, NULL);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    (void)umask(022);
    (void)signal(SIGXFSZ, SIG_IGN);

    g_test_add_func("/io/limits", test_io_limits);
    g_test_add_func("/io/waits", test_io_waits);
    g_test_add_func("/io/killed-creation", test_killed_creation);
    add_for_both("content", test_content);
    add_for_both("mode", test_mode);
    add_for_both("hard-link", test_hard_link);
    add_for_both("symbolic-link", test_symbolic_link);
    add_for_both("missing-directory", test_missing_directory);
    add_for_both("directory-in-the-way", test_directory_in_the_way);
    add_for_both("failed-write", test_failed_write);
    return g_test_run();
}
