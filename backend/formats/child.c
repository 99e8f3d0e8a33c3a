#include "backend/formats/child.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { MESSAGES_MAX = 400 };

gboolean import_child_start(ImportChild *child, const char *const *argv, int input, int output,
                            GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_auto(GStrv) environment = g_environ_setenv(g_get_environ(), "LC_ALL", "C", TRUE);
    /* It can't grow, however much an archive gives the program to complain of. */
    child->messages = memfd_create("messages", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (ftruncate(child->messages, sysconf(_SC_PAGESIZE)) == 0)
        (void)fcntl(child->messages, F_ADD_SEALS, F_SEAL_GROW);
    GSpawnFlags flags = G_SPAWN_SEARCH_PATH | G_SPAWN_DO_NOT_REAP_CHILD |
                        (output < 0 ? G_SPAWN_STDOUT_TO_DEV_NULL : 0);
    if (g_spawn_async_with_pipes_and_fds("/", argv, (const char *const *)environment, flags,
                                         NULL, NULL, input, output, child->messages, NULL, NULL,
                                         0, &child->process, NULL, NULL, NULL, &failure))
        return TRUE;
    (void)close(child->messages);
    child->process = 0;
    return program_start_failed(argv[0], failure, error);
}

gboolean import_child_finish(ImportChild *child, char **messages)
{
    char text[MESSAGES_MAX + 1] = "";
    int status = -1;
    while (waitpid(child->process, &status, 0) < 0 && errno == EINTR)
        ;
    (void)io_read_up_to_at(child->messages, text, MESSAGES_MAX, 0);
    (void)close(child->messages);
    child->process = 0;
    for (char *letter = g_strstrip(text); *letter; letter++)
        if (g_ascii_iscntrl(*letter))
            *letter = ' ';
    *messages = g_utf8_make_valid(text, -1);
    return status == 0;
}

void import_child_clear(ImportChild *child)
{
    g_autofree char *messages = NULL;
    if (child->process && kill(child->process, SIGKILL) == 0)
        (void)import_child_finish(child, &messages);
}
