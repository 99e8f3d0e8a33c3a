#include "tui/model/file_query.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/results.h"

#include <string.h>

enum { PATHS_MAX = 50000 };

/* How far the answer of the guest or of one backup has come. */
typedef struct {
    char *cursor;
    gint64 from, percent;
    bool is_waiting;
} Paging;

struct FileQuery {
    FileQueryKind kind;
    char *guest, *text, *storage;
    bool is_gone;
    bool is_unknown; /* to the node: it is deleted, or on a node that is lost */

    bool has_present; /* it has answered, or failed */
    char *present_trouble;
    json_t *present; /* key -> FileRow */
    Paging present_paging;

    GPtrArray *backups; /* of BackupItem objects that are left, the oldest first; or NULL */
    guint read;         /* the number of those that have answered */
    Paging paging;
    json_t *saved;    /* key -> FileRow */
    json_t *variants; /* in a search: a member for each version of each path */
    json_t *gaps, *remarks;
};

FileQuery *file_query_new(FileQueryKind kind, const char *guest, gboolean is_gone,
                          const char *text, const char *storage)
{
    FileQuery *query = g_new(FileQuery, 1);
    *query = (FileQuery){.kind = kind,
                         .guest = g_strdup(guest),
                         .text = g_strdup(text),
                         .storage = g_strdup(storage),
                         .is_gone = is_gone,
                         .has_present = is_gone,
                         .present = json_object(),
                         .saved = json_object(),
                         .variants = json_object(),
                         .gaps = json_array(),
                         .remarks = json_array()};
    return query;
}

static void paging_reset(Paging *paging)
{
    g_free(paging->cursor);
    *paging = (Paging){0};
}

void file_query_free(FileQuery *query)
{
    g_free(query->guest);
    g_free(query->text);
    g_free(query->storage);
    g_free(query->present_trouble);
    paging_reset(&query->present_paging);
    paging_reset(&query->paging);
    g_clear_pointer(&query->backups, g_ptr_array_unref);
    json_decref(query->present);
    json_decref(query->saved);
    json_decref(query->variants);
    json_decref(query->gaps);
    json_decref(query->remarks);
    g_free(query);
}

gboolean file_query_has_present(const FileQuery *query)
{
    return query->has_present;
}

void file_query_renew_present(FileQuery *query)
{
    query->has_present = query->is_gone;
    g_clear_pointer(&query->present_trouble, g_free);
    paging_reset(&query->present_paging);
    (void)json_object_clear(query->present);
}

/* ---- asking ---- */

static BackupItem get_next_backup(const FileQuery *query)
{
    const GPtrArray *left = query->backups;
    return backup_item(left && left->len ? left->pdata[left->len - 1] : NULL);
}

/* The parameters that guest.files and backup.files share. */
static BackupFilesParams build_question(const FileQuery *query, const Paging *paging)
{
    if (query->kind == FILE_QUERY_FIND)
        return (BackupFilesParams){.pattern = query->text, .cursor = paging->cursor};
    return (BackupFilesParams){.path = query->text,
                               .from = paging->from,
                               .itself = query->kind == FILE_QUERY_VERSIONS};
}

json_t *file_query_build_call(const FileQuery *query, const char **method)
{
    if (!query->has_present) {
        const BackupFilesParams question = build_question(query, &query->present_paging);
        json_t *params = backup_files_params_json(&question);
        wire_set_string(params, "guest", query->guest);
        *method = "guest.files";
        return params;
    }

    if (!query->backups) {
        *method = "backup.list";
        return backup_list_params_json(&(BackupListParams){query->guest, query->storage});
    }

    const BackupItem backup = get_next_backup(query);
    if (!backup.json)
        return NULL;

    /* Whoever browses will want the newest backup again. */
    BackupFilesParams question = build_question(query, &query->paging);
    question.backup = backup.id;
    question.storage = backup.storage;
    question.once = query->kind != FILE_QUERY_DIRECTORY;
    *method = "backup.files";
    return backup_files_params_json(&question);
}

/* ---- files ---- */

/* Equal for two files that count as one version. A directory's own entry tells nothing of what
 * is in it. */
static char *describe_version(const FileRow *file)
{
    const bool has_content = file->digest || file->target;
    return g_strdup_printf("%s %s %" G_GINT64_FORMAT " %" G_GINT64_FORMAT " %" G_GINT64_FORMAT
                           " %" G_GINT64_FORMAT " %s%s",
                           file->type, file->mode ? file->mode : "", file->uid, file->gid,
                           file->size, has_content ? 0 : file->modified,
                           file->digest ? file->digest : "", file->target ? file->target : "");
}

static bool is_directory(const FileRow *file)
{
    return g_str_equal(file->type, "directory");
}

/* A VM's listing has no targets, so the times of its links are compared. */
static bool are_same_version(FileRow one, FileRow other)
{
    if (!one.target || !other.target)
        one.target = other.target = NULL;

    g_autofree char *first = describe_version(&one), *second = describe_version(&other);
    return g_str_equal(first, second);
}

static json_t *build_row(const FileQuery *query, const json_t *listed)
{
    const BackupFileItem file = backup_file_item(listed);
    json_t *row = json_deep_copy(listed);
    const char *name = WIRE_OR(file, name, "");
    g_autofree char *path = query->kind == FILE_QUERY_FIND ? g_strdup(name)
                            : query->kind == FILE_QUERY_VERSIONS
                                ? g_strdup(query->text)
                                : g_build_filename(query->text, name, NULL);
    wire_set_string(row, "path", path);
    (void)json_object_del(row, "name");
    return row;
}

static char *build_key(const FileQuery *query, const FileRow *file, const BackupItem *backup)
{
    if (query->kind != FILE_QUERY_VERSIONS)
        return g_strdup(file->path);
    if (is_directory(file))
        return g_strdup(backup->id);
    return describe_version(file);
}

static void count_variant(FileQuery *query, const FileRow *file, json_t *known)
{
    g_autofree char *version = describe_version(file);
    g_autofree char *key = g_strconcat(version, file->path, NULL);
    if (is_directory(file) || json_object_get(query->variants, key))
        return;

    wire_set_boolean(query->variants, key, true);
    wire_set_integer(known, "versions", file_row(known).versions + 1);
}

static void add_saved_file(FileQuery *query, const json_t *listed, const BackupItem *backup)
{
    g_autoptr(json_t) row = build_row(query, listed);
    const FileRow file = file_row(row);
    g_autofree char *key = build_key(query, &file, backup);

    json_t *known = json_object_get(query->saved, key);
    if (!known) {
        known = row;
        wire_set_string(row, "backup", backup->id);
        wire_set_string(row, "storage", backup->storage);
        wire_set_integer(row, "time", backup->time);
        (void)json_object_set(query->saved, key, row);
    }

    wire_set_integer(known, "since", backup->time);
    wire_set_integer(known, "backups", file_row(known).backups + 1);
    if (query->kind == FILE_QUERY_FIND)
        count_variant(query, &file, known);
}

/* ---- answers ---- */

static void add_once(json_t *sentences, const char *text)
{
    if (!wire_array_has(sentences, text))
        wire_array_add(sentences, text);
}

/* Returns whether more of this answer is to come. */
static bool turn_page(Paging *paging, const BackupFilesResult *page)
{
    paging->is_waiting = page->waiting;
    if (page->waiting)
        return true;

    const gint64 count = (gint64)json_array_size(page->files);
    paging->from += count;
    paging->percent = page->percent;
    text_replace_with_copy(&paging->cursor, page->cursor);
    return page->cursor || (count > 0 && paging->from < page->total);
}

static bool says_path_is_absent(const GError *error)
{
    return wire_error_code(error) == WIRE_ERROR_NOT_FOUND &&
           g_strcmp0(wire_error_get_field_name(error), "path") == 0;
}

static void take_present(FileQuery *query, const json_t *result, const GError *error)
{
    if (error) {
        query->has_present = true;
        if (!says_path_is_absent(error) || query->kind == FILE_QUERY_FIND)
            query->present_trouble = g_strdup(error->message);
        query->is_unknown =
            wire_error_code(error) == WIRE_ERROR_NOT_FOUND && query->present_trouble;
        return;
    }

    const BackupFilesResult page = backup_files_result(result);
    JSON_EACH (listed, page.files) {
        json_t *row = build_row(query, listed);
        (void)json_object_set_new(query->present, file_row(row).path, row);
    }

    query->has_present = !turn_page(&query->present_paging, &page);
    if (!query->has_present && json_object_size(query->present) >= PATHS_MAX) {
        query->has_present = true;
        query->present_trouble = g_strdup_printf("it has over %d such files", PATHS_MAX);
    }
}

static gint compare_oldest_first(gconstpointer a, gconstpointer b)
{
    const gint64 first = backup_item(*(json_t *const *)a).time;
    const gint64 second = backup_item(*(json_t *const *)b).time;
    return (first > second) - (first < second);
}

static void take_backup_list(FileQuery *query, const json_t *result, const GError *error)
{
    query->backups = g_ptr_array_new_with_free_func(wire_json_free);
    if (error) {
        wire_array_add(query->gaps, error->message);
        return;
    }

    const BackupListResult list = backup_list_result(result);
    JSON_MEMBERS (storage, why, list.silent)
        wire_array_add_printf(query->gaps, "storage %s: %s", storage,
                              json_is_string(why) ? json_string_value(why) : "no answer");

    /* A guest that exists has no use for those of another with its name or number. */
    bool exists = !query->is_gone && !query->is_unknown;
    WIRE_EACH (backup_item, backup, list.backups)
        exists |= backup.current_name != NULL;

    WIRE_EACH (backup_item, backup, list.backups) {
        const bool is_others = backup.earlier_guest || backup.other_cluster;
        if ((is_others && exists) || g_str_equal(backup.state, "unfinished"))
            continue;

        if (g_str_has_prefix(backup.id, "vzdump-"))
            add_once(query->remarks, "vzdump archives are left out: they have no index");
        else
            g_ptr_array_add(query->backups, json_incref(backup.json));
    }

    g_ptr_array_sort(query->backups, compare_oldest_first);
    if (query->backups->len == 0)
        add_once(query->remarks, "the guest has no backup that its node can read");
}

/* Drops the backups that are left and have this value. */
static void drop_backups_on(FileQuery *query, const char *storage)
{
    for (guint i = query->backups->len; i-- > 0;)
        if (g_str_equal(backup_item(query->backups->pdata[i]).storage, storage))
            g_ptr_array_remove_index(query->backups, i);
}

/* Two backups of one second, on two storages, have the same ID too. */
static void drop_with_copies(FileQuery *query, const BackupItem *backup)
{
    for (guint i = query->backups->len; i-- > 0;) {
        const BackupItem other = backup_item(query->backups->pdata[i]);
        if (g_str_equal(other.id, backup->id) && other.size == backup->size)
            g_ptr_array_remove_index(query->backups, i);
    }
}

/* Its copies on other storages are not needed. */
static void finish_backup(FileQuery *query, const BackupItem *backup)
{
    query->read++;
    paging_reset(&query->paging);
    drop_with_copies(query, backup);
    if (query->kind == FILE_QUERY_DIRECTORY)
        g_ptr_array_set_size(query->backups, 0);
}

/* A storage that does not answer, or a node without libguestfs, would fail each one slowly. */
static void fail_backup(FileQuery *query, const BackupItem *backup, const GError *error)
{
    const WireErrorCode code = wire_error_code(error);
    paging_reset(&query->paging);
    g_ptr_array_set_size(query->backups, (gint)query->backups->len - 1);

    if (code == WIRE_ERROR_UNAVAILABLE || code == WIRE_ERROR_TIMEOUT ||
        code == WIRE_ERROR_UNREACHABLE) {
        wire_array_add_printf(query->gaps, "storage %s: %s", backup->storage, error->message);
        drop_backups_on(query, backup->storage);
    } else {
        wire_array_add_printf(query->gaps, "%s: %s", backup->id, error->message);
    }
}

static void take_backup(FileQuery *query, const json_t *result, const GError *error)
{
    g_autoptr(json_t) kept = json_incref(get_next_backup(query).json);
    const BackupItem backup = backup_item(kept);
    if (error && (!says_path_is_absent(error) || query->kind == FILE_QUERY_FIND)) {
        fail_backup(query, &backup, error);
        return;
    }

    const BackupFilesResult page = backup_files_result(result);
    JSON_EACH (listed, page.files)
        add_saved_file(query, listed, &backup);
    STRINGS_EACH (warning, page.warnings)
        add_once(query->remarks, warning);

    if (!turn_page(&query->paging, &page))
        finish_backup(query, &backup);

    if (json_object_size(query->saved) >= PATHS_MAX && query->backups->len) {
        wire_array_add_printf(query->gaps, "stopped after %d files", PATHS_MAX);
        g_ptr_array_set_size(query->backups, 0);
    }
}

void file_query_take_answer(FileQuery *query, const json_t *result, const GError *error)
{
    if (!query->has_present)
        take_present(query, result, error);
    else if (!query->backups)
        take_backup_list(query, result, error);
    else
        take_backup(query, result, error);
}

/* ---- rows ---- */

static const char *compare_with_present(const FileQuery *query, const FileRow *saved)
{
    if (!query->has_present || query->is_gone)
        return NULL;

    const FileRow present = file_row(json_object_get(query->present, saved->path));
    if (!present.json)
        return query->present_trouble ? NULL : "deleted";
    if (is_directory(saved) && is_directory(&present))
        return NULL;
    return are_same_version(*saved, present) ? "same" : "changed";
}

static gint compare_paths(gconstpointer a, gconstpointer b)
{
    return strcmp(((const FileRow *)a)->path, ((const FileRow *)b)->path);
}

static bool is_whole(const FileQuery *query)
{
    return query->backups && !query->backups->len && !json_array_size(query->gaps);
}

json_t *file_query_build_rows(const FileQuery *query)
{
    const bool has_versions = query->kind == FILE_QUERY_VERSIONS;
    g_autoptr(GArray) rows = g_array_new(FALSE, FALSE, sizeof(FileRow));

    JSON_MEMBERS (path, file, query->present) {
        if (!has_versions && json_object_get(query->saved, path))
            continue;

        json_t *row = json_copy(file);
        if (!has_versions && is_whole(query))
            wire_set_string(row, "now", "unsaved");
        const FileRow made = file_row(row);
        g_array_append_val(rows, made);
    }

    JSON_MEMBERS (key, file, query->saved) {
        const FileRow saved = file_row(file);
        json_t *row = json_copy(file);
        wire_set_nonempty_string(row, "now", compare_with_present(query, &saved));
        const FileRow made = file_row(row);
        g_array_append_val(rows, made);
    }

    /* The sort is stable, so versions stay in their order. */
    g_array_sort(rows, compare_paths);
    json_t *array = json_array();
    ARRAY_EACH (const FileRow, row, rows)
        (void)json_array_append_new(array, row->json);
    return array;
}

char *file_query_describe_progress(const FileQuery *query)
{
    if (!query->has_present)
        return g_strdup("reading the guest");
    if (!query->backups)
        return g_strdup("listing its backups");
    if (!query->backups->len)
        return NULL;

    GString *text = g_string_new(query->paging.is_waiting ? "opening " : "reading ");
    if (query->kind == FILE_QUERY_DIRECTORY)
        g_string_append(text, "the newest backup");
    else
        g_string_append_printf(text, "backup %u of %u", query->read + 1,
                               query->read + query->backups->len);
    if (query->paging.percent)
        g_string_append_printf(text, ", %d%%", (int)query->paging.percent);
    return g_string_free(text, FALSE);
}

WireStrings file_query_get_gaps(const FileQuery *query)
{
    return wire_strings_from_json(query->gaps);
}

WireStrings file_query_get_remarks(const FileQuery *query)
{
    return wire_strings_from_json(query->remarks);
}

const char *file_query_get_present_trouble(const FileQuery *query)
{
    return query->present_trouble;
}
