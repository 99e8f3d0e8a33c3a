#include "agent/proxmox/pvefs/caller.h"

#include "backend/base/io.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum {
    STATUS_MAX = 65536,
    FLAGS_WORD = 7,     /* index of `flags` in /proc/THREAD/stat, counted from the ')' */
    PF_SIGNALED = 0x400 /* the kernel's include/linux/sched.h */
};

/* Returns a field of /proc/THREAD/status, or "" if it is missing. The caller frees it. */
static char *read_proc_status_field(pid_t thread, const char *name)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/status", (int)thread);
    g_autofree char *label = g_strconcat(name, ":\t", NULL);
    g_autoptr(GString) status = io_read_file(AT_FDCWD, path, STATUS_MAX);
    const char *line = status ? strstr(status->str, label) : NULL;
    const char *value = line ? line + strlen(label) : "";
    return g_strndup(value, strcspn(value, "\n"));
}

pid_t pvefs_caller_pid(pid_t thread)
{
    g_autofree char *number = read_proc_status_field(thread, "\nTgid");
    return (pid_t)g_ascii_strtoll(number, NULL, 10);
}

gboolean pvefs_caller_has_process_name(pid_t thread, const char *program)
{
    g_autofree char *name = read_proc_status_field(thread, "Name");
    return g_str_equal(name, program);
}

gboolean pvefs_caller_is_killed(pid_t thread)
{
    /* Read stat only if the process is exiting, which shows as having no memory. For any other
     * process, reading stat waits for execve(), which may be waiting for this very close(). */
    g_autofree char *memory = read_proc_status_field(thread, "\nVmSize");
    if (*memory)
        return FALSE;

    g_autofree char *path = g_strdup_printf("/proc/%d/stat", (int)thread);
    g_autoptr(GString) line = io_read_file(AT_FDCWD, path, STATUS_MAX);
    const char *rest = line ? strrchr(line->str, ')') : NULL;
    g_auto(GStrv) words = g_strsplit(rest ? rest : "", " ", -1);
    return g_strv_length(words) > FLAGS_WORD &&
           g_ascii_strtoull(words[FLAGS_WORD], NULL, 10) & PF_SIGNALED;
}

/* Opens the calling process's stderr, but only a pipe or a terminal. In a regular file the
 * process's next write would overwrite the message, and the file may be on this file system.
 * The O_PATH descriptor keeps stderr from being swapped between the check and the open. */
static int open_caller_stderr(pid_t thread)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/fd/2", (int)thread);
    g_auto(Descriptor) held = open(path, O_PATH | O_CLOEXEC);
    if (held < 0)
        return -1;

    g_autofree char *own = g_strdup_printf("/proc/self/fd/%d", held);
    g_autofree char *target = g_file_read_link(own, NULL);
    if (target &&
        g_regex_match_simple("^(pipe:|/dev/(pts/|tty)S?[0-9]+$)", target, G_REGEX_RAW, 0))
        return open(own, O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    return -1;
}

void pvefs_print_error_to_caller_stderr(pid_t thread, const char *message)
{
    g_autofree char *line = g_strdup_printf("gantry-pvefs: %s\n", message);
    for (char *at = line; at[1]; at++)
        if (g_ascii_iscntrl(*at))
            *at = '?';

    (void)fputs(line, stderr);
    g_auto(Descriptor) theirs = open_caller_stderr(thread);
    if (theirs < 0)
        return;
    G_GNUC_UNUSED ssize_t written = write(theirs, line, strlen(line));
}
