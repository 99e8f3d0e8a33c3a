/* A VM's UEFI variables and TPM state are local files and would be lost with its node. So the
 * node copies them into the store within about a second of each change:
 *
 *   ha/firmware/NUMBER
 *     {"native","node","stamp","files":[{"path","inode","mtime","size","data"}]}
 *
 * node is the node that saved them, stamp detects changes of its files, and data is
 * zlib-compressed, in base64. The node that takes over the guest restores the files before it
 * defines the guest. They contain keys, so they never appear in task parameters or method
 * results. */
#include "agent/ha/manager/private.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/guest/file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <zlib.h>

enum {
    DEADLINE = 20000 /* ms */,
    FILE_MAX = 64 << 20 /* the size of Arm's UEFI variable store */
};

/* clang-format off */
#define SAVED_STATE(X) X(TEXT, native) X(TEXT, node) X(TEXT, stamp) X(JSON, files)
WIRE_STRUCT(SavedState, saved_state, SAVED_STATE)
#define SAVED_FILE(X)                                                                          \
    X(TEXT, path) X(TEXT, data) X(INTEGER, inode) X(INTEGER, mtime) X(INTEGER, size)
WIRE_STRUCT(SavedFile, saved_file, SAVED_FILE)
/* clang-format on */

/* A guest's state files, as a worker reads or restores them. */
typedef struct {
    int number;
    GuestKind kind;
    char *definition; /* the guest's definition; may be NULL if `paths` is set */
    GStrv paths;      /* NULL: not known yet */
    char *stamp;
    json_t *files; /* of SavedFile, or NULL */
    char *error;
    gboolean is_newest; /* result of local_nvram_and_tpm_are_current() */
} StateFiles;

static void state_files_free(gpointer data)
{
    StateFiles *guest = data;
    g_free(guest->definition);
    g_strfreev(guest->paths);
    g_free(guest->stamp);
    json_decref(guest->files);
    g_free(guest->error);
    g_free(guest);
}

static char *nvram_and_tpm_document_path(int number)
{
    return g_strdup_printf(HA_FIRMWARE_FOLDER "/%d", number);
}

/* Returns the guest's saved firmware state as a new object; empty if there is none. */
static json_t *read_saved_nvram_and_tpm(const HaEntry *entry)
{
    g_autofree char *path = nvram_and_tpm_document_path(entry->document->number);
    json_t *saved = document_read(entry->manager->agent->store, path, NULL);
    if (!g_str_equal(saved_state(saved).native, entry->document->native))
        json_object_clear(saved);
    return saved;
}

static const StoreDocument *find_guest_definition_in_store(const HaEntry *entry)
{
    g_autofree char *path =
        g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d/definition", entry->document->number);
    return guest_driver_of(entry->document->kind)->mover->state_files
               ? store_get(entry->manager->agent->store, path)
               : NULL;
}

/* definition may be NULL. */
static StateFiles *nvram_and_tpm_files_new(const HaEntry *entry,
                                           const StoreDocument *definition)
{
    StateFiles *guest = g_new(StateFiles, 1);
    *guest = (StateFiles){entry->document->number, entry->document->kind};
    guest->definition = document_dup_content_string(definition);
    return guest;
}

static GStrv list_nvram_and_tpm_paths(const StateFiles *guest)
{
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);
    guest_driver_of(guest->kind)
        ->mover->state_files(guest->definition ? guest->definition : "", paths);
    return text_array_to_strv(paths);
}

/* Returns TRUE if the local NVRAM and TPM files are current: migrated or created here, not left
 * over from an earlier time when the guest ran here. */
static gboolean local_nvram_and_tpm_are_current(const HaEntry *entry, const json_t *saved)
{
    return entry->document->moved == 0 || entry->starts.is_defined ||
           g_str_equal(saved_state(saved).node, entry->manager->agent->node);
}

static gint64 mtime_usec(const struct stat *status)
{
    return status->st_mtim.tv_sec * G_USEC_PER_SEC + status->st_mtim.tv_nsec / 1000;
}

void ha_entry_clear_nvram_sync_state(HaEntry *entry)
{
    g_strfreev(entry->firmware.paths);
    g_free(entry->firmware.stamp);
    g_free(entry->firmware.error);
    memset(&entry->firmware, 0, sizeof entry->firmware);
}

/* ---- saving ---- */

/* Returns {path, inode, mtime, size} for each of the paths that is a regular file. */
static json_t *stat_files(GStrv paths)
{
    json_t *files = json_array();
    struct stat status;
    for (char **path = paths; *path; path++)
        if (stat(*path, &status) == 0 && S_ISREG(status.st_mode))
            json_array_append_new(files, json_pack("{s:o,s:I,s:I,s:I}", "path",
                                                   wire_json_string_new(*path), "inode",
                                                   (json_int_t)status.st_ino, "mtime",
                                                   (json_int_t)mtime_usec(&status), "size",
                                                   (json_int_t)status.st_size));
    return files;
}

static gboolean add_compressed_file_to_json(SavedFile file, GError **error)
{
    g_autofree char *content = NULL;
    gsize size = 0;
    uLongf packed_size = STORE_DOCUMENT_MAX / 4;
    g_autofree guchar *packed = g_malloc(packed_size);

    gboolean fits = file.size <= FILE_MAX;
    if (fits && !g_file_get_contents(file.path, &content, &size, error))
        return FALSE;
    if (!fits || compress(packed, &packed_size, (const guchar *)content, size) != Z_OK)
        return wire_fail(error, WIRE_ERROR_LIMIT, "%s is too large for the cluster's store",
                         file.path);

    g_autofree char *text = g_base64_encode(packed, packed_size);
    json_object_set_new(file.json, "data", json_string(text));
    return TRUE;
}

/* Sets guest->paths. If the files no longer match guest->stamp, updates it and sets
 * guest->files or guest->error. Files that change during the read are left for the next
 * poll. */
static void read_changed_state_files(StateFiles *guest)
{
    g_autoptr(GError) error = NULL;
    if (!guest->paths)
        guest->paths = list_nvram_and_tpm_paths(guest);

    g_autoptr(json_t) before = stat_files(guest->paths), files = json_deep_copy(before);
    g_autofree char *stamp = json_dumps(before, JSON_COMPACT);
    if (json_array_size(files) == 0 || g_str_equal(stamp, guest->stamp))
        return;

    WIRE_EACH (saved_file, file, files)
        if (!add_compressed_file_to_json(file, &error))
            break;

    g_autoptr(json_t) after = stat_files(guest->paths);
    if (!json_equal(before, after))
        return;

    text_replace_with_copy(&guest->stamp, stamp);
    g_prefix_error(&error, "cannot save the guest's UEFI variables or TPM state: ");
    if (error)
        guest->error = g_utf8_make_valid(error->message, -1);
    else
        guest->files = g_steal_pointer(&files);
}

/* Reads each guest's changed firmware files into its StateFiles; returns the array, ref'd. */
static gpointer read_nvram_and_tpm_files_in_worker(gpointer guests, GError **error)
{
    PTR_EACH (StateFiles, guest, guests)
        read_changed_state_files(guest);
    return g_ptr_array_ref(guests);
}

static void on_nvram_and_tpm_saved(guint64 revision, const GError *error, gpointer user)
{
    g_autofree HaEntryKey *key = user;
    HaEntry *entry = error && wire_error_code(error) != WIRE_ERROR_CANCELLED
                         ? ha_manager_find_guest_entry(key->manager, key->number)
                         : NULL;
    if (entry)
        g_clear_pointer(&entry->firmware.stamp, g_free);
}

/* Saves the guest's NVRAM and TPM files, provided that this node still owns the guest. */
static void save_nvram_and_tpm_to_cluster(HaEntry *entry, StateFiles *guest)
{
    const Agent *agent = entry->manager->agent;
    g_strfreev(entry->firmware.paths);
    entry->firmware.paths = g_steal_pointer(&guest->paths);
    if (!guest->files && !guest->error)
        return;

    text_replace_with_copy(&entry->firmware.error, guest->error);
    text_replace_with_copy(&entry->firmware.stamp, guest->stamp);
    if (!guest->files)
        return;

    g_autofree char *path = nvram_and_tpm_document_path(entry->document->number);
    g_autofree char *owner = ha_guest_store_path(entry->document->number);
    g_autoptr(json_t) saved = saved_state_json(
        &(SavedState){entry->document->native, agent->node, guest->stamp, guest->files});
    document_preserve_unknown_keys(agent->store, path, saved, "");

    StoreTransaction *transaction = document_replace(agent->store, path, saved);
    store_transaction_require_revision(transaction, owner, entry->document->revision);
    store_commit(agent->store, transaction, on_nvram_and_tpm_saved, ha_entry_key_new(entry));
}

static void on_nvram_and_tpm_files_read(gpointer result, const GError *error, gpointer user)
{
    HaManager *manager = user;
    g_autoptr(GPtrArray) guests = result;
    manager->is_saving = FALSE;
    if (error)
        g_warning("UEFI variables and TPM state can't be saved: %s", error->message);

    PTR_EACH (StateFiles, guest, guests) {
        HaEntry *entry = ha_manager_find_guest_entry(manager, guest->number);
        if (entry && ha_entry_is_local(entry) && entry->firmware.revision)
            save_nvram_and_tpm_to_cluster(entry, guest);
    }
}

/* Returns the input for the worker that reads the guest's NVRAM and TPM files, or NULL if the
 * guest has none or the local ones are outdated. */
static StateFiles *prepare_nvram_and_tpm_read(HaEntry *entry)
{
    const Guest *here =
        ha_entry_is_local(entry) && !entry->adding ? ha_entry_find_local_guest(entry) : NULL;
    const StoreDocument *definition = here ? find_guest_definition_in_store(entry) : NULL;
    if (!definition)
        return NULL;

    /* libvirt assigns the NVRAM file's path at the first start. */
    gboolean runs = here->summary->state == GUEST_STATE_RUNNING;
    if (definition->revision != entry->firmware.revision || runs != entry->firmware.ran)
        g_clear_pointer(&entry->firmware.paths, g_strfreev);
    entry->firmware.revision = definition->revision;
    entry->firmware.ran = runs;
    if (entry->firmware.paths && !entry->firmware.paths[0])
        return NULL;

    if (!entry->firmware.stamp) {
        g_autoptr(json_t) saved = read_saved_nvram_and_tpm(entry);
        if (!runs && !local_nvram_and_tpm_are_current(entry, saved))
            return NULL;

        const SavedState state = saved_state(saved);
        const gboolean is_own = g_str_equal(state.node, entry->document->node);
        entry->firmware.stamp = g_strdup(is_own ? state.stamp : "");
    }

    StateFiles *guest =
        nvram_and_tpm_files_new(entry, entry->firmware.paths ? NULL : definition);
    guest->paths = g_strdupv(entry->firmware.paths);
    guest->stamp = g_strdup(entry->firmware.stamp);
    return guest;
}

void ha_save_changed_nvram_and_tpm(HaManager *manager)
{
    g_autoptr(GPtrArray) guests = g_ptr_array_new_with_free_func(state_files_free);
    HASH_EACH (HaEntry, entry, manager->is_saving ? NULL : manager->entries) {
        StateFiles *guest = prepare_nvram_and_tpm_read(entry);
        if (guest)
            g_ptr_array_add(guests, guest);
    }
    if (guests->len == 0)
        return;

    manager->is_saving = TRUE;
    worker_submit(manager->agent->workers,
                  &(WorkerJob){.key = "ha: state files",
                               .deadline = DEADLINE,
                               .run = read_nvram_and_tpm_files_in_worker,
                               .data = g_steal_pointer(&guests),
                               .free_data = (GDestroyNotify)g_ptr_array_unref,
                               .free_result = (GDestroyNotify)g_ptr_array_unref,
                               .done = on_nvram_and_tpm_files_read,
                               .user = manager});
}

/* ---- restoring ---- */

/* Writes a file, keeping any old one as a backup. libvirt sets the owner when the VM starts. */
static gboolean restore_nvram_or_tpm_file(SavedFile file, GError **error)
{
    const char *path = file.path;
    g_autofree char *directory = g_path_get_dirname(path);
    g_autofree char *aside = g_strconcat(path, ".before-failover", NULL);

    gsize packed_size;
    g_autofree guchar *packed = g_base64_decode(file.data, &packed_size);
    uLongf size = (uLongf)CLAMP(file.size, 0, FILE_MAX);
    g_autofree guchar *content = g_malloc(size + 1);
    if (*path != '/' || uncompress(content, &size, packed, packed_size) != Z_OK)
        return wire_fail(error, WIRE_ERROR_PARSE, "the cluster's copy of %s is damaged", path);

    if (!guest_directories_make(directory) || (rename(path, aside) < 0 && errno != ENOENT))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s can't be written", path);

    g_autoptr(GError) failure = NULL;
    if (!io_replace_path(path, (const char *)content, (gssize)size, 0600, &failure))
        return wire_fail(error, WIRE_ERROR_STORAGE, "%s", failure->message);
    return TRUE;
}

/* Returns TRUE if the file is the original of the saved firmware file, as on shared storage. */
static gboolean is_same_file(SavedFile file, const struct stat *status)
{
    return (gint64)status->st_ino == file.inode && mtime_usec(status) >= file.mtime &&
           !g_str_has_prefix(file.path, "/var/lib/libvirt/");
}

/* Restores the guest's NVRAM and TPM files. The result is TRUE if some have no saved copy. */
static gpointer run_restore(gpointer data, GError **error)
{
    const StateFiles *guest = data;
    struct stat status;
    WIRE_EACH (saved_file, file, guest->files) {
        gboolean stays =
            stat(file.path, &status) == 0 && (guest->is_newest || is_same_file(file, &status));
        if (!stays && !restore_nvram_or_tpm_file(file, error))
            return NULL;
    }

    g_auto(GStrv) paths = list_nvram_and_tpm_paths(guest);
    return GINT_TO_POINTER(g_strv_length(paths) > json_array_size(guest->files));
}

void ha_restore_nvram_and_tpm(const HaEntry *entry, WorkerDone done, gpointer user)
{
    const StoreDocument *definition = find_guest_definition_in_store(entry);
    /* Restore even a guest that never moved if it is not defined here: a reinstalled node has
     * lost its files. */
    const gboolean has_files =
        (entry->document->moved == 0 && ha_entry_find_local_guest(entry)) ||
        entry->starts.is_defined;
    if (!definition || has_files) {
        done(NULL, NULL, user);
        return;
    }

    g_autoptr(json_t) saved = read_saved_nvram_and_tpm(entry);
    StateFiles *guest = nvram_and_tpm_files_new(entry, definition);
    guest->files = json_deep_copy(saved_state(saved).files);
    guest->is_newest = local_nvram_and_tpm_are_current(entry, saved);

    worker_submit(entry->manager->agent->workers, &(WorkerJob){.key = "ha: state files",
                                                               .deadline = DEADLINE,
                                                               .run = run_restore,
                                                               .data = guest,
                                                               .free_data = state_files_free,
                                                               .done = done,
                                                               .user = user});
}
