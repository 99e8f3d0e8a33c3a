#include "backend/formats/vzdump/vzdump.h"

#include "backend/backup/name.h"
#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/formats/backup.h"
#include "backend/wire/remedy.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NOTES_MAX = 64 << 10, LOG_HEAD = 4096 };

typedef struct {
    char *name, *group;
    gint64 time;
} Entry;

typedef struct {
    BackupStore base;
    int directory;
    GArray *entries; /* archives found when the store was opened; by group, newest first */
} DumpStore;

gboolean vzdump_name_split(const char *name, char **group, gint64 *time, GError **error)
{
    static const char pattern[] =
        "^vzdump-(?=qemu.*[.]vma|lxc.*[.]t)(?:qemu|lxc)-([1-9]\\d{0,8})-"
        "(\\d{4})_(\\d\\d)_(\\d\\d)-(\\d\\d)_(\\d\\d)_(\\d\\d)[.](?:tgz|(?:vma|tar)(?:[.](?:"
        "zst|gz|lzo))?)\\z";
    static GRegex *regex;
    if (g_once_init_enter(&regex))
        g_once_init_leave(&regex, g_regex_new(pattern, G_REGEX_RAW, 0, NULL));

    g_autoptr(GMatchInfo) match = NULL;
    int numbers[7];
    g_autoptr(GDateTime) moment = NULL;
    if (g_regex_match(regex, name, 0, &match)) {
        for (size_t i = 0; i < G_N_ELEMENTS(numbers); i++) {
            g_autofree char *digits = g_match_info_fetch(match, (gint)i + 1);
            numbers[i] = (int)g_ascii_strtoll(digits, NULL, 10);
        }
        moment = g_date_time_new_local(numbers[1], numbers[2], numbers[3], numbers[4],
                                       numbers[5], numbers[6]);
    }
    if (!moment)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "backup",
                               "an archive of vzdump is named like "
                               "vzdump-qemu-100-2026_12_17-20_00_00.vma.zst, not %s",
                               name);

    *group = g_strdup_printf("%s/%d", g_str_has_prefix(name, "vzdump-qemu") ? "vm" : "ct",
                             numbers[0]);
    *time = g_date_time_to_unix(moment);
    return TRUE;
}

char *vzdump_archive_name(const char *group, gint64 time)
{
    GuestKind kind = GUEST_KIND_VM;
    (void)guest_backup_parse_kind(group, &kind, NULL);
    g_autoptr(GDateTime) moment = g_date_time_new_from_unix_local(time);
    g_autofree char *when = g_date_time_format(moment, "%Y_%m_%d-%H_%M_%S");
    return g_strdup_printf(kind == GUEST_KIND_VM ? "vzdump-qemu-%s-%s.vma.zst"
                                                 : "vzdump-lxc-%s-%s.tar.zst",
                           strrchr(group, '/') + 1, when);
}

static int get_dump_directory_fd(const BackupStore *store)
{
    return ((const DumpStore *)store)->directory;
}

/* Returns the name of a file that accompanies an archive. ".log" replaces the archive's
 * extensions; other endings are appended. */
static char *archive_sidecar_file_name(const char *name, const char *ending)
{
    int length = (int)(g_str_equal(ending, ".log") ? strcspn(name, ".") : strlen(name));
    return g_strdup_printf("%.*s%s", length, name, ending);
}

static gboolean is_protected(const BackupStore *store, const char *name)
{
    g_autofree char *mark = archive_sidecar_file_name(name, ".protected");
    return faccessat(get_dump_directory_fd(store), mark, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

/* What ARCHIVE.damaged holds, so that it does not apply to a new copy of the archive. */
static char *describe_file_version(const struct stat *status)
{
    return g_strdup_printf("size %" G_GINT64_FORMAT ", modified %" G_GINT64_FORMAT "\n",
                           (gint64)status->st_size, (gint64)status->st_mtime);
}

static gboolean is_marked_damaged(const BackupStore *store, const char *name,
                                  const struct stat *status)
{
    g_autofree char *file = archive_sidecar_file_name(name, ".damaged");
    g_autoptr(GString) mark = io_read_file(get_dump_directory_fd(store), file, NOTES_MAX);
    if (!mark)
        return FALSE;

    g_autofree char *version = describe_file_version(status);
    return g_str_equal(mark->str, version);
}

/* ---- listing archives ---- */

static json_t *get_word_after_label(const char *head, const char *label)
{
    const char *found = strstr(head, label), *text = found ? found + strlen(label) : "";
    size_t length = strspn(text, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_.-/");
    return length ? json_stringn(text, length) : NULL;
}

/* Leaves `head` empty if the archive has no log. */
static void read_log_head(const BackupStore *store, const char *name, char head[LOG_HEAD + 1])
{
    g_autofree char *log = archive_sidecar_file_name(name, ".log");
    g_auto(Descriptor) file = openat(get_dump_directory_fd(store), log,
                                     O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file >= 0)
        (void)io_pread_up_to(file, head, LOG_HEAD, 0);
}

/* Reads BackupInfo from the log: the archive has the guest's name too, but needs unpacking. */
static json_t *parse_backup_info(const char *head)
{
    static const struct {
        const char *member, *label;
    } lines[] = {
        {"name", " Name: "},       {"native", VZDUMP_LOG_GUEST},
        {"job", VZDUMP_LOG_JOB},   {"identity", VZDUMP_LOG_IDENTITY},
        {"node", VZDUMP_LOG_NODE}, {"cluster", VZDUMP_LOG_CLUSTER},
    };
    json_t *info = json_object();
    for (size_t i = 0; i < G_N_ELEMENTS(lines); i++) {
        json_t *word = get_word_after_label(head, lines[i].label);
        if (word)
            json_object_set_new(info, lines[i].member, word);
    }
    return info;
}

static Backup *read_backup(const BackupStore *store, const Entry *entry)
{
    char head[LOG_HEAD + 1] = "";
    read_log_head(store, entry->name, head);

    struct stat status = {0};
    g_autofree char *notes_name = archive_sidecar_file_name(entry->name, ".notes");
    g_autoptr(GString) notes =
        io_read_file(get_dump_directory_fd(store), notes_name, NOTES_MAX);
    Backup *backup = g_new(Backup, 1);
    *backup = (Backup){g_strdup(entry->name), g_strdup(entry->group), entry->time,
                       .is_protected = is_protected(store, entry->name)};
    if (fstatat(get_dump_directory_fd(store), entry->name, &status, 0) != 0 ||
        !S_ISREG(status.st_mode))
        backup->problem = g_strdup("it is not a file that can be read");
    else
        backup->manifest =
            json_pack("{s:[{s:s,s:I}],s:{s:o,s:o}}", "files", "filename", entry->name, "size",
                      (json_int_t)status.st_size, "unprotected", "notes",
                      wire_json_string_new(notes ? g_strchomp(notes->str) : NULL), "gantry",
                      parse_backup_info(head));

    if (backup->manifest && strstr(head, VZDUMP_LOG_PARTIAL))
        json_array_append_new(
            json_object_get(backup->manifest, "files"),
            json_pack("{s:s,s:i}", "filename", BACKUP_PARTIAL_MARK, "size", 0));

    if (backup->manifest && is_marked_damaged(store, entry->name, &status))
        json_object_set_new(json_object_get(backup->manifest, "unprotected"), "verify_state",
                            json_pack("{s:s}", "state", "failed"));
    return backup;
}

static gboolean vzdump_store_list_groups(BackupStore *store, GPtrArray *groups, GError **error)
{
    ARRAY_EACH (const Entry, entry, ((DumpStore *)store)->entries)
        if (EACH_INDEX(entry) == 0 || !g_str_equal(entry->group, entry[-1].group))
            g_ptr_array_add(groups, g_strdup(entry->group));
    return TRUE;
}

static char *vzdump_store_stamp_group(BackupStore *store, const char *group)
{
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
    ARRAY_EACH (const Entry, entry, ((DumpStore *)store)->entries)
        if (g_str_equal(entry->group, group))
            g_checksum_update(sum, (const guchar *)entry->name, -1);
    return g_strdup(g_checksum_get_string(sum));
}

static gboolean vzdump_store_list_backups(BackupStore *store, const char *group,
                                          GPtrArray *backups, GError **error)
{
    ARRAY_EACH (const Entry, entry, ((DumpStore *)store)->entries)
        if (g_str_equal(entry->group, group))
            g_ptr_array_add(backups, read_backup(store, entry));
    return TRUE;
}

/* ---- operations on one archive ---- */

static gboolean fail_with_errno(GError **error, const char *what, const char *name)
{
    return wire_fail_errno(error, WIRE_ERROR_STORAGE, "can't %s the backup %s", what, name);
}

static gboolean check_archive_exists(const BackupStore *store, const char *name, GError **error)
{
    ARRAY_EACH (const Entry, entry, ((const DumpStore *)store)->entries)
        if (g_str_equal(entry->name, name))
            return TRUE;
    return wire_fail(error, WIRE_ERROR_NOT_FOUND, "there is no backup %s in %s", name,
                     store->label);
}

static gboolean remove_vzdump_file(const BackupStore *store, const char *name,
                                   const char *ending)
{
    g_autofree char *file = archive_sidecar_file_name(name, ending);
    return unlinkat(get_dump_directory_fd(store), file, 0) == 0 || errno == ENOENT;
}

static gboolean write_vzdump_sidecar_file(const BackupStore *store, const char *name,
                                          const char *ending, const char *text)
{
    g_autofree char *file = archive_sidecar_file_name(name, ending);
    return io_replace_file(get_dump_directory_fd(store), file, text, strlen(text), 0644, TRUE);
}

static gboolean vzdump_store_remove_backup(BackupStore *store, const char *name, GError **error)
{
    if (!check_archive_exists(store, name, error))
        return FALSE;
    if (is_protected(store, name))
        return wire_fail_remedy(
            error, REMEDY("backup.set"), WIRE_ERROR_STATE, NULL,
            "the backup %s is protected: unprotect it with 'gantry backup set --protected=no'",
            name);

    static const char *const endings[] = {"", ".notes", ".log", ".damaged"};
    for (size_t i = 0; i < G_N_ELEMENTS(endings); i++)
        if (!remove_vzdump_file(store, name, endings[i]))
            return fail_with_errno(error, "delete", name);
    return TRUE;
}

gboolean vzdump_store_set_damaged(BackupStore *store, const char *name, gboolean damaged,
                                  GError **error)
{
    struct stat status;
    if (fstatat(get_dump_directory_fd(store), name, &status, 0) != 0)
        return fail_with_errno(error, "open", name);
    if (damaged == is_marked_damaged(store, name, &status))
        return TRUE;

    g_autofree char *version = describe_file_version(&status);
    const gboolean ok = damaged ? write_vzdump_sidecar_file(store, name, ".damaged", version)
                                : remove_vzdump_file(store, name, ".damaged");
    if (!ok)
        return fail_with_errno(error, "record the state of", name);
    return TRUE;
}

static gboolean vzdump_store_set_protected(BackupStore *store, const char *name, gboolean on,
                                           GError **error)
{
    if (!check_archive_exists(store, name, error))
        return FALSE;

    gboolean changed;
    if (on)
        changed = write_vzdump_sidecar_file(store, name, ".protected", "");
    else
        changed = remove_vzdump_file(store, name, ".protected");
    if (!changed)
        return fail_with_errno(error, "change", name);
    return TRUE;
}

static gboolean vzdump_store_set_notes(BackupStore *store, const char *name, const char *notes,
                                       GError **error)
{
    return check_archive_exists(store, name, error) &&
           (write_vzdump_sidecar_file(store, name, ".notes", notes) ||
            fail_with_errno(error, "change", name));
}

int vzdump_store_open_archive(BackupStore *store, const char *name, GError **error)
{
    struct stat status;
    if (!check_archive_exists(store, name, error))
        return -1;

    int file = -1;
    errno = EINVAL;
    if (fstatat(get_dump_directory_fd(store), name, &status, 0) == 0 && S_ISREG(status.st_mode))
        file = openat(get_dump_directory_fd(store), name,
                      O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (file < 0)
        (void)fail_with_errno(error, "open", name);
    return file;
}

/* ---- the BackupStore interface ---- */

static gint compare_by_group_then_newest(gconstpointer a, gconstpointer b)
{
    const Entry *one = a, *other = b;
    int order = strcmp(one->group, other->group);
    return order ? order : strcmp(other->name, one->name);
}

char *vzdump_store_add_archive(BackupStore *store, RestoreSource *source, const Job *job,
                               guint64 *size, GError **error)
{
    const BackupInfo info =
        backup_info_from_manifest(backup_source_get_reader(source)->manifest);
    struct stat status = {0};
    gint64 time;
    g_autofree char *group = NULL;
    if (!backup_name_split(source->name, &group, &time, error))
        return NULL;
    g_autofree char *name = vzdump_archive_name(group, time);
    g_autofree char *path = g_build_filename(store->label, name, NULL);

    g_autoptr(GString) log = g_string_new(NULL);
    g_string_printf(log, VZDUMP_LOG_GUEST "%s\n",
                    info.uuid ? info.uuid : WIRE_OR(info, native, ""));
    if (info.identity)
        g_string_append_printf(log, VZDUMP_LOG_IDENTITY "%s\n", info.identity);
    if (info.node)
        g_string_append_printf(log, VZDUMP_LOG_NODE "%s\n", info.node);
    if (info.cluster)
        g_string_append_printf(log, VZDUMP_LOG_CLUSTER "%s\n", info.cluster);
    if (info.job)
        g_string_append_printf(log, VZDUMP_LOG_JOB "%s\n", info.job);

    if (!vzdump_export(source, path, log->str, job, error))
        return NULL;
    (void)stat(path, &status);
    *size = (guint64)status.st_size;
    GArray *entries = ((DumpStore *)store)->entries;
    g_array_append_val(entries, ((Entry){g_strdup(name), g_steal_pointer(&group), time}));
    g_array_sort(entries, compare_by_group_then_newest);
    return g_steal_pointer(&name);
}

static void vzdump_store_close(BackupStore *store)
{
    (void)close(get_dump_directory_fd(store));
    ARRAY_EACH (Entry, entry, ((DumpStore *)store)->entries) {
        g_free(entry->name);
        g_free(entry->group);
    }
    g_array_unref(((DumpStore *)store)->entries);
    g_free(store->label);
    g_free(store);
}

BackupStore *vzdump_store_open(const char *directory, GError **error)
{
    static const BackupStoreOps operations = {.close = vzdump_store_close,
                                              .list_groups = vzdump_store_list_groups,
                                              .stamp_group = vzdump_store_stamp_group,
                                              .list = vzdump_store_list_backups,
                                              .remove = vzdump_store_remove_backup,
                                              .protect = vzdump_store_set_protected,
                                              .set_notes = vzdump_store_set_notes};

    g_auto(Descriptor) opened = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (opened < 0)
        return wire_fail_errno_null(
            error,
            errno == ENOENT || errno == ENOTDIR ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_UNAVAILABLE,
            "cannot open the archive directory %s", directory);

    g_autoptr(GPtrArray) names = directory_list(directory, error);
    if (!names)
        return NULL;

    DumpStore *dumps = g_new(DumpStore, 1);
    *dumps = (DumpStore){{&operations, g_strdup(directory)},
                         g_steal_fd(&opened),
                         g_array_new(FALSE, FALSE, sizeof(Entry))};
    PTR_EACH (const char, name, names) {
        Entry entry;
        if (!vzdump_name_split(name, &entry.group, &entry.time, NULL))
            continue;
        entry.name = g_strdup(name);
        g_array_append_val(dumps->entries, entry);
    }
    g_array_sort(dumps->entries, compare_by_group_then_newest);
    return &dumps->base;
}
