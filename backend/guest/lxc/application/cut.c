#include "backend/guest/lxc/application/cut.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/guest/lxc/application/config.h"
#include "backend/guest/lxc/container.h"
#include "init/protocol.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#define ATTRIBUTE "trusted.gantry.cut"

enum { SEARCHED_BYTES = 2 << 20, TIME_LENGTH = 20 };

typedef struct {
    double since;
    guint64 offset;
} Mark;

/* Returns the offset of the first record that is certainly later, or else the size. */
static guint64 find_later_record(int file, guint64 size, double since)
{
    const gsize wanted = MIN(size, SEARCHED_BYTES);
    g_autofree char *bytes = g_malloc0(wanted + 1);
    (void)io_pread_up_to(file, bytes, wanted, 0);

    const gsize tag = strlen(INIT_RECORD_TAG);
    const char *record = bytes;
    for (; (record = memmem(record, (gsize)(bytes + wanted - record), INIT_RECORD_TAG, tag));
         record += tag) {
        g_autofree char *text = g_strndup(record + tag, TIME_LENGTH);
        g_autoptr(GDateTime) time = g_date_time_new_from_iso8601(text, NULL);
        if (time && (double)g_date_time_to_unix(time) > since)
            return (guint64)(record - bytes);
    }
    return size;
}

static double to_seconds(struct statx_timestamp time)
{
    return (double)time.tv_sec + time.tv_nsec / 1e9;
}

/* A copy of an earlier log is a new file too, but has that one's records or time of change. */
static gboolean was_begun_after(int file, const struct statx *status, double since)
{
    const double born = to_seconds(status->stx_btime);
    if (!(status->stx_mask & STATX_BTIME) || born <= since)
        return FALSE;
    if (to_seconds(status->stx_mtime) < born)
        return FALSE;

    /* A record has whole seconds. */
    const guint64 first = find_later_record(file, status->stx_size, 0);
    return first == find_later_record(file, status->stx_size, since - 1);
}

/* Sets *mark in any case. Returns FALSE, with errno, if the file does not keep it. */
static gboolean ensure_mark(int file, double since, Mark *mark)
{
    if (fgetxattr(file, ATTRIBUTE, mark, sizeof *mark) != sizeof *mark)
        *mark = (Mark){0};
    if (mark->since >= since)
        return TRUE;

    *mark = (Mark){since, G_MAXUINT64};
    struct statx status;
    if (statx(file, "", AT_EMPTY_PATH, STATX_SIZE | STATX_BTIME | STATX_MTIME, &status) < 0)
        return FALSE;

    if (was_begun_after(file, &status, since))
        mark->offset = 0;
    else
        mark->offset = find_later_record(file, status.stx_size, since);
    return fsetxattr(file, ATTRIBUTE, mark, sizeof *mark, 0) == 0;
}

guint64 lxc_cut_find_offset(int file, double since)
{
    if (since == LXC_CUT_NONE)
        return 0;

    Mark mark;
    (void)ensure_mark(file, since, &mark);
    return mark.offset;
}

static gboolean mark_file(const char *native, const char *name, double since, GError **error)
{
    g_autofree char *path = g_build_filename(native, name, NULL);
    g_auto(Descriptor) file = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file < 0 && errno == ENOENT)
        return TRUE;
    if (file < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot open %s", path);

    if (!ensure_mark(file, since, &(Mark){0}))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot set an attribute of %s",
                               path);
    return TRUE;
}

gboolean lxc_cut_output(const char *native, double since, gboolean is_news, GError **error)
{
    if (!mark_file(native, LXC_APPLICATION_LOG, since, error))
        return FALSE;
    if (!mark_file(native, LXC_APPLICATION_OLD_LOG, since, error))
        return FALSE;
    if (!is_news || !lxc_monitor_is_listening(native))
        return TRUE;

    g_autoptr(LxcHandle) handle = lxc_open_container_handle(native, error);
    if (!handle)
        return FALSE;

    /* This fails for a container without a buffer, such as an application. */
    guint64 length = 0;
    (void)handle->console_log(handle,
                              &(struct lxc_console_log){.clear = true, .read_max = &length});
    return TRUE;
}
