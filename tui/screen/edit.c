#include "tui/screen/edit.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/subprocess.h"
#include "backend/base/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <glib/gstdio.h>
#include <string.h>
#include <unistd.h>

static char **editor_argv(const char *path, GError **error)
{
    const char *editor = g_getenv("VISUAL");
    if (!editor || !*editor)
        editor = g_getenv("EDITOR");
    if (!editor || !*editor)
        editor = "vi";

    g_autoptr(GError) failure = NULL;
    char **words = NULL;
    int count;
    if (!g_shell_parse_argv(editor, &count, &words, &failure))
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "the editor \"%s\" ($VISUAL or $EDITOR): %s", editor,
                              failure->message);

    words = g_renew(char *, words, (gsize)count + 2);
    words[count] = g_strdup(path);
    words[count + 1] = NULL;
    return words;
}

/* The editor takes the terminal, for as long as the user likes. */
static gboolean run_editor(char **words, GError **error)
{
    Subprocess editor = {.interactive = TRUE, .errors = SUBPROCESS_ERRORS_INHERIT};
    if (!subprocess_start(&editor, (const char *const *)words, SUBPROCESS_INHERIT,
                          SUBPROCESS_INHERIT, error))
        return FALSE;

    return g_spawn_check_wait_status(subprocess_wait(&editor, NULL), error);
}

gboolean edit_file(const char *path, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_auto(GStrv) words = editor_argv(path, error);
    if (!words)
        return FALSE;

    if (run_editor(words, &failure))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_CANCELLED, "nothing was changed: the editor %s: %s",
                     words[0], failure->message);
}

char *edit_text(const char *text, const char *name, gsize max, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autofree char *directory = g_dir_make_tmp("gantry-edit-XXXXXX", &failure);
    char *edited = NULL;
    if (!directory)
        return wire_fail_null(error, WIRE_ERROR_FAILED,
                              "cannot create a file for the editor: %s", failure->message);

    g_autofree char *path = g_build_filename(directory, name, NULL);
    if (!io_write_path(path, text, -1, 0600, &failure))
        wire_error_set(error, WIRE_ERROR_FAILED, "cannot write the file for the editor: %s",
                       failure->message);
    else if (edit_file(path, error))
        edited = text_file_read(path, max, error);

    (void)g_unlink(path);
    (void)g_rmdir(directory);
    return edited;
}

char *edit_save_draft(const char *text, const char *name)
{
    g_autofree char *path = NULL;
    g_auto(Descriptor) descriptor = g_file_open_tmp(name, &path, NULL);
    if (descriptor < 0)
        return NULL;

    if (io_write_text(descriptor, text))
        return g_steal_pointer(&path);
    (void)g_unlink(path);
    return NULL;
}
