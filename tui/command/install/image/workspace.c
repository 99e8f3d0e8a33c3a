#include "tui/command/install/image/workspace.h"

#include "backend/base/directory.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/base/subprocess.h"
#include "backend/storage/tree/tree.h"
#include "tui/command/context.h"

#include <glob.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(glob_t, globfree)

struct Workspace {
    Client *client;
    char *directory;
    GStringChunk *paths;
};

Workspace *workspace_new(Client *client, GError **error)
{
    /* Not /tmp, which is often in memory and allows no device files. */
    g_autofree char *directory = g_strdup("/var/tmp/gantry-image-XXXXXX");
    if (!g_mkdtemp(directory))
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE,
                                    "cannot create a directory in /var/tmp");

    Workspace *workspace = g_new(Workspace, 1);
    *workspace = (Workspace){
        .client = client,
        .directory = g_steal_pointer(&directory),
        .paths = g_string_chunk_new(PATH_MAX),
    };
    return workspace;
}

void workspace_free(Workspace *workspace)
{
    g_autoptr(GError) failure = NULL;
    if (!dir_tree_remove(workspace->directory, &failure))
        command_print_notice("%s is left behind: %s", workspace->directory, failure->message);

    g_string_chunk_free(workspace->paths);
    g_free(workspace->directory);
    g_free(workspace);
}

/* ---- files ---- */

const char *workspace_path(Workspace *workspace, const char *name)
{
    g_autofree char *path = g_build_filename(workspace->directory, name, NULL);
    return g_string_chunk_insert_const(workspace->paths, path);
}

static gboolean find_matches(Workspace *workspace, const char *pattern, glob_t *matches,
                             GError **error)
{
    const int result = glob(workspace_path(workspace, pattern), 0, NULL, matches);
    if (result != 0 && result != GLOB_NOMATCH)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot search for %s", pattern);
    return TRUE;
}

const char *workspace_find(Workspace *workspace, const char *pattern, GError **error)
{
    g_auto(glob_t) matches = {0};
    if (!find_matches(workspace, pattern, &matches, error))
        return NULL;

    if (matches.gl_pathc != 1)
        return wire_fail_null(error, WIRE_ERROR_FAILED,
                              "expected one file %s from Debian's packages, but found %zu",
                              pattern, matches.gl_pathc);
    return g_string_chunk_insert_const(workspace->paths, matches.gl_pathv[0]);
}

static gboolean make_parent(const char *path, GError **error)
{
    g_autofree char *parent = g_path_get_dirname(path);
    return directory_make(parent, error);
}

static gboolean write_file(const char *path, const char *data, gsize size, mode_t mode,
                           GError **error)
{
    if (!make_parent(path, error))
        return FALSE;

    if (!io_replace_path(path, data, (gssize)size, 0644, error))
        return FALSE;

    if (chmod(path, mode) != 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot set the mode of %s", path);
    return TRUE;
}

gboolean workspace_write(Workspace *workspace, const char *name, const char *text,
                         GError **error)
{
    const mode_t mode = g_str_has_prefix(text, "#!") ? 0755 : 0644;
    return write_file(workspace_path(workspace, name), text, strlen(text), mode, error);
}

gboolean workspace_write_bytes(Workspace *workspace, const char *name, GBytes *bytes,
                               GError **error)
{
    return write_file(workspace_path(workspace, name), g_bytes_get_data(bytes, NULL),
                      g_bytes_get_size(bytes), 0644, error);
}

gboolean workspace_copy(Workspace *workspace, const char *pattern, const char *name,
                        GError **error)
{
    const char *source = workspace_find(workspace, pattern, error);
    if (!source)
        return FALSE;

    const char *target = workspace_path(workspace, name);
    if (!make_parent(target, error))
        return FALSE;

    return workspace_run(workspace, TOOL("cp", "-RT", source, target), error);
}

gboolean workspace_remove(Workspace *workspace, const char *pattern, GError **error)
{
    g_auto(glob_t) matches = {0};
    if (!find_matches(workspace, pattern, &matches, error))
        return FALSE;

    for (size_t i = 0; i < matches.gl_pathc; i++)
        if (!dir_tree_remove(matches.gl_pathv[i], error))
            return FALSE;
    return TRUE;
}

/* ---- tools ---- */

static GStrv build_environment(void)
{
    static const char *const inherited[] = {"TERM", "http_proxy", "https_proxy", "no_proxy"};
    const char *own_path = g_getenv("PATH");
    g_autofree char *path =
        g_strconcat(own_path ? own_path : "/bin", ":/usr/sbin:/usr/bin", NULL);

    GStrv environment = g_environ_setenv(NULL, "PATH", path, TRUE);
    environment = g_environ_setenv(environment, "LC_ALL", "C.UTF-8", TRUE);
    environment = g_environ_setenv(environment, "DEBIAN_FRONTEND", "noninteractive", TRUE);
    /* An initrd that the kernel's package made would describe this machine's disks. */
    environment = g_environ_setenv(environment, "INITRD", "No", TRUE);

    for (size_t i = 0; i < G_N_ELEMENTS(inherited); i++) {
        const char *value = g_getenv(inherited[i]);
        if (value)
            environment = g_environ_setenv(environment, inherited[i], value, TRUE);
    }
    return environment;
}

static void set_up_tool(void)
{
    (void)program_reset_umask();
}

/* Returns FALSE at the end of the output. */
static gboolean relay_output(int output)
{
    char buffer[4096];
    const ssize_t length = read(output, buffer, sizeof buffer);
    if (length <= 0)
        return FALSE;

    (void)io_write_all(STDERR_FILENO, buffer, (size_t)length);
    return TRUE;
}

/* Also waits for the tool's children, which share its output, so that none goes on writing. */
static void kill_tool(const Subprocess *tool, int output)
{
    (void)kill(tool->pid, SIGKILL);
    while (relay_output(output))
        continue;
}

static gboolean run_tool(Workspace *workspace, const char *name, const char *const *argv,
                         GError **error)
{
    g_auto(GStrv) environment = build_environment();
    g_auto(Subprocess) tool = {
        .errors = SUBPROCESS_ERRORS_INHERIT,
        .environment = (const char *const *)environment,
        .death_signal = SIGKILL,
        .set_up = set_up_tool,
    };
    if (!subprocess_start(&tool, argv, SUBPROCESS_NULL, SUBPROCESS_PIPE, error))
        return FALSE;

    g_auto(Descriptor) output = tool.pipes[1];
    do {
        if (!client_wait_for_io(workspace->client, output, G_IO_IN | G_IO_HUP, error)) {
            kill_tool(&tool, output);
            return FALSE;
        }
    } while (relay_output(output));

    if (subprocess_wait(&tool, NULL) != 0)
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "%s failed, and no image was made: see its messages above", name);
    return TRUE;
}

gboolean workspace_run(Workspace *workspace, const char *const *argv, GError **error)
{
    return run_tool(workspace, argv[0], argv, error);
}

gboolean workspace_run_isolated(Workspace *workspace, const char *root, const char *const *argv,
                                GError **error)
{
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_strv_builder_add_many(builder, "unshare", "--mount", "--pid", "--kill-child", NULL);
    /* Without /proc and /sys, a tool cannot learn of this machine's hardware. */
    if (root)
        g_strv_builder_add_many(builder, "--root", workspace_path(workspace, root), NULL);
    else
        g_strv_builder_add(builder, "--mount-proc");
    for (const char *const *word = argv; *word; word++)
        g_strv_builder_add(builder, *word);

    g_auto(GStrv) words = g_strv_builder_end(builder);
    return run_tool(workspace, argv[0], (const char *const *)words, error);
}
