#include "backend/node/log_and_updates.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/node/text.h"

#include <fcntl.h>
#include <string.h>
#include <sys/klog.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    TAIL_MAX = 1 << 20,
    KLOG_READ_ALL = 3, /* syslog(2) */
    KLOG_SIZE = 10,
};

static GPtrArray *read_journal(guint lines, guint seconds, GError **error)
{
    g_autofree char *count = g_strdup_printf("%u", lines);
    const char *command[] = {"journalctl", "--quiet", "--no-pager", "--output=short-iso",
                             "--lines",    count,     NULL};
    g_autofree char *output = NULL;
    if (!program_run(command, seconds, &output, error))
        return NULL;
    return untrusted_text_get_last_lines(output, strlen(output), lines, NODE_LOG_LINE_MAX);
}

static GPtrArray *read_file_tail(const char *path, guint lines)
{
    g_auto(Descriptor) descriptor = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    struct stat status;
    if (descriptor < 0 || fstat(descriptor, &status) < 0 || !S_ISREG(status.st_mode))
        return NULL;

    off_t start = MAX(status.st_size - TAIL_MAX, 0);
    g_autofree char *text = g_malloc(TAIL_MAX);
    ssize_t length = io_pread_up_to(descriptor, text, TAIL_MAX, start);
    return untrusted_text_get_last_lines(text, (size_t)MAX(length, 0), lines,
                                         NODE_LOG_LINE_MAX);
}

static GPtrArray *read_kernel_log(guint lines, GError **error)
{
    int size = klogctl(KLOG_SIZE, NULL, 0);
    g_autofree char *text = g_malloc((size_t)MAX(size, 1));
    int length = size > 0 ? klogctl(KLOG_READ_ALL, text, size) : -1;
    if (length < 0)
        return wire_fail_errno_null(
            error, WIRE_ERROR_UNAVAILABLE,
            "there is no system log: journald does not run, /var/log/syslog and "
            "/var/log/messages are missing, and the kernel log cannot be read");

    GPtrArray *tail =
        untrusted_text_get_last_lines(text, (size_t)length, lines, NODE_LOG_LINE_MAX);
    /* Strip the priority from "<6>[ 12.3] ...". */
    PTR_EACH (char, line, tail) {
        const char *end = *line == '<' ? strchr(line, '>') : NULL;
        if (end)
            memmove(line, end + 1, strlen(end + 1) + 1);
    }
    return tail;
}

GPtrArray *node_log_read(guint lines, guint seconds, const char **source, GError **error)
{
    static const char *const files[] = {"/var/log/syslog", "/var/log/messages"};
    lines = MIN(lines, NODE_LOG_LINES_MAX);

    if (access(JOURNAL_SOCKET, F_OK) == 0) {
        *source = "journal";
        return read_journal(lines, seconds, error);
    }

    for (size_t i = 0; i < G_N_ELEMENTS(files); i++) {
        GPtrArray *tail = read_file_tail(files[i], lines);
        if (tail) {
            *source = files[i];
            return tail;
        }
    }

    *source = "kernel";
    return read_kernel_log(lines, error);
}

guint64 node_package_db_mtime_hash(void)
{
    static const char *const paths[] = {"/var/lib/dpkg/status", "/var/lib/apt/lists",
                                        "/etc/apt/sources.list", "/etc/apt/sources.list.d",
                                        "/etc/apt/preferences.d"};
    guint64 stamp = 0;

    for (size_t i = 0; i < G_N_ELEMENTS(paths); i++) {
        struct stat status;
        if (stat(paths[i], &status) < 0)
            continue;
        guint64 time =
            (guint64)status.st_mtim.tv_sec * 1000000000 + (guint64)status.st_mtim.tv_nsec;
        stamp = stamp * 31 + time;
    }
    return stamp;
}
