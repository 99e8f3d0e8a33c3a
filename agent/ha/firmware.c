#include "agent/ha/firmware.h"

#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/guest/file.h"
#include "backend/wire/message.h"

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

/* What is known of one guest's files between two polls. */
typedef struct {
    GStrv paths;      /* paths of its UEFI and TPM state files; NULL: not known */
    guint64 revision; /* store revision of the guest definition that `paths` came from */
    gboolean ran;     /* whether the guest was running when `paths` was determined */
    char *stamp;      /* stat data of the state files when last saved; or NULL */
    char *error;      /* why the state files cannot be saved to the store, or NULL */
} SyncState;

struct HaFirmware {
    const Agent *agent;
    const HaOwners *owners;
    GHashTable *states; /* number -> SyncState */
    gboolean is_reading;
};

/* A write of a guest's files to the store. */
typedef struct {
    HaFirmware *firmware;
    int number;
} Saving;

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
static json_t *read_saved_nvram_and_tpm(const Store *store, const HaGuestDocument *document)
{
    g_autofree char *path = nvram_and_tpm_document_path(document->number);
    json_t *saved = document_read(store, path, NULL);
    if (!g_str_equal(saved_state(saved).native, document->native))
        json_object_clear(saved);
    return saved;
}

static const StoreDocument *find_guest_definition_in_store(const Store *store,
                                                           const HaGuestDocument *document)
{
    g_autofree char *path =
        g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d/definition", document->number);
    return guest_driver_of(document->kind)->mover->state_files ? store_get(store, path) : NULL;
}

/* definition may be NULL. */
static StateFiles *nvram_and_tpm_files_new(const HaGuestDocument *document,
                                           const StoreDocument *definition)
{
    StateFiles *guest = g_new(StateFiles, 1);
    *guest = (StateFiles){document->number, document->kind};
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
static gboolean local_nvram_and_tpm_are_current(const Agent *agent,
                                                const HaFirmwareGuest *local,
                                                const json_t *saved)
{
    return local->document->moved == 0 || local->is_defined ||
           g_str_equal(saved_state(saved).node, agent->node);
}

static gint64 mtime_usec(const struct stat *status)
{
    return status->st_mtim.tv_sec * G_USEC_PER_SEC + status->st_mtim.tv_nsec / 1000;
}

static void sync_state_free(gpointer data)
{
    SyncState *sync = data;
    g_strfreev(sync->paths);
    g_free(sync->stamp);
    g_free(sync->error);
    g_free(sync);
}

HaFirmware *ha_firmware_new(const Agent *agent, const HaOwners *owners)
{
    HaFirmware *firmware = g_new(HaFirmware, 1);
    *firmware =
        (HaFirmware){agent, owners, g_hash_table_new_full(NULL, NULL, NULL, sync_state_free)};
    return firmware;
}

void ha_firmware_free(HaFirmware *firmware)
{
    g_hash_table_unref(firmware->states);
    g_free(firmware);
}

/* Returns NULL if the guest was not polled since it came to this node. */
static SyncState *find_sync_state(const HaFirmware *firmware, int number)
{
    return g_hash_table_lookup(firmware->states, GINT_TO_POINTER(number));
}

const char *ha_firmware_get_error(const HaFirmware *firmware, int number)
{
    const SyncState *sync = find_sync_state(firmware, number);
    return sync ? sync->error : NULL;
}

void ha_firmware_forget(HaFirmware *firmware, int number)
{
    g_hash_table_remove(firmware->states, GINT_TO_POINTER(number));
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
    g_autofree Saving *saving = user;
    if (!error || wire_error_code(error) == WIRE_ERROR_CANCELLED)
        return;

    SyncState *sync = find_sync_state(saving->firmware, saving->number);
    if (sync)
        g_clear_pointer(&sync->stamp, g_free);
}

/* Saves the guest's NVRAM and TPM files, provided that this node still owns the guest. */
static void save_nvram_and_tpm_to_cluster(HaFirmware *firmware, const HaGuestDocument *document,
                                          SyncState *sync, StateFiles *guest)
{
    const Agent *agent = firmware->agent;
    g_strfreev(sync->paths);
    sync->paths = g_steal_pointer(&guest->paths);
    if (!guest->files && !guest->error)
        return;

    text_replace_with_copy(&sync->error, guest->error);
    text_replace_with_copy(&sync->stamp, guest->stamp);
    if (!guest->files)
        return;

    g_autofree char *path = nvram_and_tpm_document_path(document->number);
    g_autofree char *owner = ha_guest_store_path(document->number);
    g_autoptr(json_t) saved = saved_state_json(
        &(SavedState){document->native, agent->node, guest->stamp, guest->files});
    document_preserve_unknown_keys(agent->store, path, saved, "");

    StoreTransaction *transaction = document_replace(agent->store, path, saved);
    store_transaction_require_revision(transaction, owner, document->revision);
    Saving *saving = g_new(Saving, 1);
    *saving = (Saving){firmware, document->number};
    store_commit(agent->store, transaction, on_nvram_and_tpm_saved, saving);
}

static void on_nvram_and_tpm_files_read(gpointer result, const GError *error, gpointer user)
{
    HaFirmware *firmware = user;
    g_autoptr(GPtrArray) guests = result;
    firmware->is_reading = FALSE;
    if (error)
        g_warning("UEFI variables and TPM state can't be saved: %s", error->message);

    PTR_EACH (StateFiles, guest, guests) {
        const HaGuestDocument *document =
            ha_owners_find_managed(firmware->owners, guest->number).document;
        SyncState *sync = find_sync_state(firmware, guest->number);
        if (document && g_str_equal(document->node, firmware->agent->node) && sync)
            save_nvram_and_tpm_to_cluster(firmware, document, sync, guest);
    }
}

/* Returns the input for the worker that reads the guest's NVRAM and TPM files, or NULL if the
 * guest has none or the local ones are outdated. */
static StateFiles *prepare_nvram_and_tpm_read(HaFirmware *firmware,
                                              const HaFirmwareGuest *local)
{
    const Agent *agent = firmware->agent;
    const HaGuestDocument *document = local->document;
    const Guest *here = local->here;
    const StoreDocument *definition =
        here ? find_guest_definition_in_store(agent->store, document) : NULL;
    if (!definition)
        return NULL;

    SyncState *sync = find_sync_state(firmware, document->number);
    if (!sync) {
        sync = g_new0(SyncState, 1);
        g_hash_table_insert(firmware->states, GINT_TO_POINTER(document->number), sync);
    }

    /* libvirt assigns the NVRAM file's path at the first start. */
    gboolean runs = here->summary->state == GUEST_STATE_RUNNING;
    if (definition->revision != sync->revision || runs != sync->ran)
        g_clear_pointer(&sync->paths, g_strfreev);
    sync->revision = definition->revision;
    sync->ran = runs;
    if (sync->paths && !sync->paths[0])
        return NULL;

    if (!sync->stamp) {
        g_autoptr(json_t) saved = read_saved_nvram_and_tpm(agent->store, document);
        if (!runs && !local_nvram_and_tpm_are_current(agent, local, saved))
            return NULL;

        const SavedState state = saved_state(saved);
        const gboolean is_own = g_str_equal(state.node, document->node);
        sync->stamp = g_strdup(is_own ? state.stamp : "");
    }

    StateFiles *guest = nvram_and_tpm_files_new(document, sync->paths ? NULL : definition);
    guest->paths = g_strdupv(sync->paths);
    guest->stamp = g_strdup(sync->stamp);
    return guest;
}

void ha_firmware_save_changes(HaFirmware *firmware, const GArray *guests)
{
    if (firmware->is_reading)
        return;

    g_autoptr(GPtrArray) reads = g_ptr_array_new_with_free_func(state_files_free);
    ARRAY_EACH (const HaFirmwareGuest, local, guests) {
        StateFiles *guest = prepare_nvram_and_tpm_read(firmware, local);
        if (guest)
            g_ptr_array_add(reads, guest);
    }
    if (reads->len == 0)
        return;

    firmware->is_reading = TRUE;
    worker_submit(firmware->agent->workers,
                  &(WorkerJob){.key = "ha: state files",
                               .deadline = DEADLINE,
                               .run = read_nvram_and_tpm_files_in_worker,
                               .data = g_steal_pointer(&reads),
                               .free_data = (GDestroyNotify)g_ptr_array_unref,
                               .free_result = (GDestroyNotify)g_ptr_array_unref,
                               .done = on_nvram_and_tpm_files_read,
                               .user = firmware});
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

void ha_firmware_restore(const HaFirmware *firmware, const HaFirmwareGuest *local,
                         WorkerDone done, gpointer user)
{
    const Agent *agent = firmware->agent;
    const HaGuestDocument *document = local->document;
    const StoreDocument *definition = find_guest_definition_in_store(agent->store, document);
    /* Restore even a guest that never moved if it is not defined here: a reinstalled node has
     * lost its files. */
    const gboolean has_files = (document->moved == 0 && local->here) || local->is_defined;
    if (!definition || has_files) {
        done(NULL, NULL, user);
        return;
    }

    g_autoptr(json_t) saved = read_saved_nvram_and_tpm(agent->store, document);
    StateFiles *guest = nvram_and_tpm_files_new(document, definition);
    guest->files = json_deep_copy(saved_state(saved).files);
    guest->is_newest = local_nvram_and_tpm_are_current(agent, local, saved);

    worker_submit(agent->workers, &(WorkerJob){.key = "ha: state files",
                                               .deadline = DEADLINE,
                                               .run = run_restore,
                                               .data = guest,
                                               .free_data = state_files_free,
                                               .done = done,
                                               .user = user});
}
