#include "backend/base/mounts.h"

#include "backend/base/error.h"

#include <fcntl.h>
#include <libmount/libmount.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define MOUNTINFO "/proc/thread-self/mountinfo"

/* libmount guesses the format from the first line. These decide it, and are not entries. */
#define MOUNTINFO_FIRST_LINE "0 0\n"
#define FSTAB_FIRST_LINE     "fstab\n"

/* libmount would look up the device behind this source, which can probe every disk. */
#define ROOT_DEVICE        "/dev/root"
#define MASKED_ROOT_DEVICE "/dev/root_"

static void mount_free(gpointer data)
{
    Mount *mount = data;
    g_free(mount->device);
    g_free(mount->root);
    g_free(mount->path);
    g_free(mount->type);
    g_free(mount->source);
    g_free(mount->options);
    g_free(mount);
}

static void fstab_entry_free(gpointer data)
{
    FstabEntry *entry = data;
    g_free(entry->source);
    g_free(entry->path);
    g_free(entry->type);
    g_free(entry->options);
    g_free(entry);
}

/* Returns a new array of what convert makes of each entry. Unlike libmount's functions for
 * the system's own tables, its stream parser does not merge /run/mount/utab. */
static GPtrArray *parse_table(GString *text, gpointer (*convert)(struct libmnt_fs *),
                              GDestroyNotify free_entry)
{
    FILE *stream = fmemopen(text->str, text->len, "r");
    struct libmnt_table *table = mnt_new_table();
    struct libmnt_iter *iter = mnt_new_iter(MNT_ITER_FORWARD);
    /* The file name is empty because libmount resolves any other. */
    if (!stream || !table || !iter || mnt_table_parse_stream(table, stream, "") < 0)
        g_error("cannot parse a mount table: out of memory");

    GPtrArray *entries = g_ptr_array_new_with_free_func(free_entry);
    struct libmnt_fs *fs;
    while (mnt_table_next_fs(table, iter, &fs) == 0)
        g_ptr_array_add(entries, convert(fs));

    mnt_free_iter(iter);
    mnt_unref_table(table);
    (void)fclose(stream);
    return entries;
}

static char *copy_unmasked(const char *field)
{
    GString *copy = g_string_new(field);
    (void)g_string_replace(copy, MASKED_ROOT_DEVICE, ROOT_DEVICE, 0);
    return g_string_free(copy, FALSE);
}

static gboolean has_option(const char *options, const char *name)
{
    return mnt_optstr_get_option(options, name, NULL, NULL) == 0;
}

static gboolean is_remote_type(const char *type)
{
    static const char *const types[] = {"nfs",  "nfs4", "cifs",      "smb3",   "smbfs",
                                        "9p",   "afs",  "ceph",      "ocfs2",  "gfs2",
                                        "coda", "fuse", "glusterfs", "lustre", NULL};
    return g_strv_contains(types, type) || g_str_has_prefix(type, "fuse.");
}

static gpointer mount_new(struct libmnt_fs *fs)
{
    const dev_t device = mnt_fs_get_devno(fs);
    Mount *mount = g_new(Mount, 1);
    *mount = (Mount){
        .id = (guint)mnt_fs_get_id(fs),
        .device = g_strdup_printf("%u:%u", major(device), minor(device)),
        .root = copy_unmasked(mnt_fs_get_root(fs)),
        .path = copy_unmasked(mnt_fs_get_target(fs)),
        .type = copy_unmasked(mnt_fs_get_fstype(fs)),
        .source = copy_unmasked(mnt_fs_get_source(fs)),
        .options = copy_unmasked(mnt_fs_get_fs_options(fs)),
        .read_only = has_option(mnt_fs_get_vfs_options(fs), "ro"),
    };
    mount->is_remote = is_remote_type(mount->type);

    /* After an error the kernel changes the file system's options, but not its mounts' flags.
     */
    if (!mount->read_only)
        mount->read_only_after_error =
            has_option(mount->options, "ro") || has_option(mount->options, "emergency_ro");
    return mount;
}

GPtrArray *mounts_parse(const char *text)
{
    g_autoptr(GString) table = g_string_new(text);
    g_string_prepend(table, MOUNTINFO_FIRST_LINE);
    (void)g_string_replace(table, ROOT_DEVICE, MASKED_ROOT_DEVICE, 0);
    return parse_table(table, mount_new, mount_free);
}

static gpointer fstab_entry_new(struct libmnt_fs *fs)
{
    const char *options = mnt_fs_get_options(fs);
    FstabEntry *entry = g_new(FstabEntry, 1);
    *entry = (FstabEntry){
        .source = g_strdup(mnt_fs_get_source(fs)),
        .path = g_strdup(mnt_fs_get_target(fs)),
        .type = g_strdup(mnt_fs_get_fstype(fs)),
        .options = g_strdup(options ? options : ""),
    };
    return entry;
}

/* libmount skips a line without a type, or with a comment after its options. getmntent(3)
 * accepts both, so their disks may be mounted at boot and must not look unused. */
static void append_regular_fstab_line(GString *table, const char *line)
{
    enum { WITHOUT_TYPE = 2, WITH_OPTIONS = 4 };
    const char *end = line;
    int fields = 0;
    for (; *end && fields < WITH_OPTIONS; fields++) {
        end += strspn(end, " \t");
        end += strcspn(end, " \t");
    }

    g_string_append_len(table, line, end - line);
    g_string_append(table, fields == WITHOUT_TYPE ? " auto\n" : "\n");
}

GPtrArray *mounts_parse_fstab(const char *text)
{
    g_autoptr(GString) table = g_string_new(FSTAB_FIRST_LINE);
    SPLIT_EACH (line, text, "\n")
        append_regular_fstab_line(table, g_strchomp(line));
    return parse_table(table, fstab_entry_new, fstab_entry_free);
}

GPtrArray *mounts_read(GError **error)
{
    g_autofree char *text = NULL;
    g_autoptr(GError) failure = NULL;
    if (!g_file_get_contents(MOUNTINFO, &text, NULL, &failure))
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE, "cannot read the mount table: %s",
                              failure->message);
    return mounts_parse(text);
}

gboolean mounts_is_mount_point(const char *path)
{
    struct statx status;
    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, 0, &status) < 0)
        return FALSE;
    return (status.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}
