#include "backend/storage/identity.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/storage/drivers/lvm_tool.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

/* For so long after a disk has left its definition, QEMU may flush it and libvirt give it back
 * to its owner. Both look like a rename. */
enum { RELEASE_SECONDS = 10 };

void volume_identity_clear(VolumeIdentity *identity)
{
    g_clear_pointer(&identity->id, g_free);
}

/* ---- files and directories ---- */

static double to_seconds(struct statx_timestamp time)
{
    return (double)time.tv_sec + time.tv_nsec / 1e9;
}

static char *format_inode(const struct statx *status, struct statx_timestamp time)
{
    return g_strdup_printf("%" G_GUINT64_FORMAT ":%" G_GINT64_FORMAT ".%09u",
                           (guint64)status->stx_ino, (gint64)time.tv_sec, time.tv_nsec);
}

/* Returns NULL if the file system has no handles. */
static char *format_file_handle(const char *path)
{
    g_autofree struct file_handle *handle = g_malloc0(sizeof *handle + MAX_HANDLE_SZ);
    handle->handle_bytes = MAX_HANDLE_SZ;

    int mount;
    if (name_to_handle_at(AT_FDCWD, path, handle, &mount, AT_SYMLINK_FOLLOW) < 0)
        return NULL;
    return g_base64_encode(handle->f_handle, handle->handle_bytes);
}

/* Inode numbers are used again. NFS tells no time of birth, but its handles have the inode's
 * generation. Without either, a write makes it another volume, which errs on the safe side. */
static gboolean identify_file(const char *path, VolumeIdentity *identity, GError **error)
{
    struct statx status;
    if (statx(AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_BASIC_STATS | STATX_BTIME, &status) <
        0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot examine %s", path);

    identity->renamed = to_seconds(status.stx_ctime);
    if (status.stx_mask & STATX_BTIME) {
        identity->id = format_inode(&status, status.stx_btime);
        identity->created = to_seconds(status.stx_btime);
        return TRUE;
    }

    identity->id = format_file_handle(path);
    if (!identity->id)
        identity->id = format_inode(&status, status.stx_mtime);
    return TRUE;
}

/* ---- LVM ---- */

/* text: as in "2024-05-06 07:08:09 +0200". Returns 0 for another format. */
static double parse_lvm_time(const char *text)
{
    g_auto(GStrv) words = g_strsplit(text, " ", 3);
    if (g_strv_length(words) != 3)
        return 0;

    g_autofree char *iso = g_strconcat(words[0], "T", words[1], words[2], NULL);
    g_autoptr(GDateTime) time = g_date_time_new_from_iso8601(iso, NULL);
    return time ? (double)g_date_time_to_unix(time) : 0;
}

static gboolean identify_logical_volume(const VolumeHandle *volume, VolumeIdentity *identity,
                                        GError **error)
{
    g_autofree char *name = lvm_full_name(&volume->storage, volume->volume);
    g_autoptr(json_t) rows =
        lvm_report(&volume->storage, "lvs", "lv_uuid,lv_time", name, error);
    if (!rows)
        return FALSE;

    const json_t *row = json_array_get(rows, 0);
    if (!row)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND, "%s does not exist", name);

    identity->id = g_strdup(lvm_row_text(row, "lv_uuid"));
    identity->created = parse_lvm_time(lvm_row_text(row, "lv_time"));
    return TRUE;
}

/* ---- any kind ---- */

static gboolean identify(const VolumeHandle *volume, VolumeIdentity *identity, GError **error)
{
    if (volume->lower)
        return identify(volume->lower, identity, error);
    if (volume->driver->identify)
        return volume->driver->identify(volume, identity, error);
    if (text_is_any(volume->driver->kind, "lvm", "lvmthin"))
        return identify_logical_volume(volume, identity, error);
    if (volume->address.kind == STORAGE_AT_FILE)
        return identify_file(volume->address.path, identity, error);

    /* A LUN has always been named after its worldwide identifier. */
    *identity = (VolumeIdentity){.id = g_strdup(volume->volume), .created = 1};
    return TRUE;
}

gboolean volume_identity_read(const json_t *catalog, const char *name, VolumeIdentity *identity,
                              GError **error)
{
    g_auto(GStrv) parts = g_strsplit(name, ":", 2);
    if (g_strv_length(parts) != 2)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND, "%s is in no storage", name);

    g_auto(VolumeHandle) volume = {0};
    if (!volume_handle_open(catalog, parts[0], parts[1], &volume, error))
        return FALSE;

    VolumeIdentity found = {0};
    if (!identify(&volume, &found, error))
        return FALSE;

    *identity = found;
    return TRUE;
}

gboolean volume_identity_predates(const VolumeIdentity *identity, double time)
{
    if (identity->created <= 0)
        return identity->renamed > 0 && identity->renamed <= time;
    return identity->created <= time && identity->renamed <= time + RELEASE_SECONDS;
}
