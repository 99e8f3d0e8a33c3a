#include "agent/replication/state_files.h"

#include "agent/guest/disks/lookup.h"
#include "agent/replication/tasks.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/guest/file.h"
#include "backend/guest/spec/spec.h"
#include "backend/peer/stream.h"
#include "backend/wire/message.h"

#include <unistd.h>

enum { READ_MS = 20000 };

/* ---- on the replica's node ---- */

static gpointer read_replicated_state_files(gpointer data, GError **error)
{
    const int number = (int)replica_files_params(data).number;
    g_autoptr(json_t) record = replica_record_read(number), files = json_object();
    WIRE_EACH (replica_file, file, replica_sync_point(replica_record(record).moment).files) {
        g_autofree char *copy = replica_staged_file_path(number, file), *content = NULL;
        gsize size = 0;
        if (guest_volume_belongs_to_snapshot(file.path))
            continue;
        if (file.size > PEER_LINE_MAX / 3)
            return wire_fail_null(error, WIRE_ERROR_LIMIT, "%s is too large to send", copy);

        if (!g_file_get_contents(copy, &content, &size, NULL))
            return wire_fail_null(error, WIRE_ERROR_STORAGE, "cannot read %s", copy);
        g_autofree char *text = g_base64_encode((const guchar *)content, size);
        json_object_set_new(files, file.path, json_string(text));
    }
    return json_pack("{s:O}", "files", files);
}

void replica_serve_state_files_read(Request *request)
{
    g_autoptr(json_t) document = replica_document_read(
        request->agent->store, (int)replica_files_params(request->params).number);
    if (!request->peer || g_strcmp0(request->peer, replica_document(document).source) != 0) {
        request_refuse(request, WIRE_ERROR_NOT_ALLOWED, NULL,
                       "only a guest's own node may read the files of its replica");
        return;
    }
    request_serve_in_worker(request, "records of replicas", READ_MS,
                            read_replicated_state_files, json_deep_copy(request->params),
                            wire_json_free);
}

/* ---- on the guest's node ---- */

static gboolean decode_base64_to_file(const char *path, const char *base64, GError **error)
{
    gsize size = 0;
    g_autofree guchar *content = g_base64_decode(base64, &size);
    g_autofree char *directory = g_path_get_dirname(path);
    return (guest_directories_make(directory) &&
            io_replace_path(path, (const char *)content, (gssize)size, 0600, NULL)) ||
           wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot write %s", path);
}

static gboolean fetch_efi_tpm_from_replica(const ReplicaContext *site, const char *node,
                                           const char *definition, GError **error)
{
    g_autoptr(json_t) answer = replica_call_node(
        site, node, "replica.files",
        replica_files_params_json(&(ReplicaFilesParams){site->number}), error);

    JSON_MEMBERS (path, data, json_object_get(answer, "files")) {
        if (!json_is_string(data) || access(path, F_OK) == 0)
            continue;
        if (!guest_driver_of(site->kind)->mover->is_state_file(definition, path)) {
            job_warn(site->job,
                     "%s was not restored from the replica on %s: the guest's definition has "
                     "no such file",
                     path, node);
            continue;
        }

        job_log(site->job, "restoring %s from the replica on %s", path, node);
        if (!decode_base64_to_file(path, json_string_value(data), error))
            return FALSE;
    }
    return answer != NULL;
}

/* Returns whether the VM's UEFI and TPM files exist. Compares only their number, since a
 * definition need not name the file with the UEFI variables. */
static gboolean has_state_files(const GuestDriver *driver, const char *definition)
{
    g_autoptr(GuestSpec) spec =
        driver->mover->state_files ? driver->read_spec(definition, NULL) : NULL;
    if (!spec)
        return TRUE;

    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    int missing = (g_strcmp0(spec->bios, "ovmf") == 0) + spec->tpm;
    driver->mover->state_files(definition, paths);
    PTR_EACH (const char, path, paths)
        missing -= access(path, F_OK) == 0;
    return missing <= 0;
}

gboolean replica_fetch_efi_tpm_files(const ReplicaContext *site, const char *definition,
                                     GError **error)
{
    const GuestDriver *driver = guest_driver_of(site->kind);
    if (!definition || has_state_files(driver, definition))
        return TRUE;

    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) note =
        replica_task_update_document(site, (ReplicaNoteParams){.what = "read"}, error);
    const ReplicaDocument document = replica_document(json_object_get(note, "document"));
    if (!note)
        return FALSE;

    JSON_MEMBERS (node, stored,
                  g_strcmp0(document.source, site->own) ? NULL : document.copies) {
        const ReplicaCopy copy = replica_copy(stored);
        if (!replica_copy_is_in_state(copy, REPLICA_KEPT) || copy.last_copy)
            (void)fetch_efi_tpm_from_replica(site, node, definition, failure ? NULL : &failure);
    }
    if (has_state_files(driver, definition))
        return TRUE;

    job_warn(
        site->job,
        "%s will start with new UEFI variables or TPM state, as %s has no copy of them%s%s",
        site->guest, site->own,
        failure ? ". Replication is suspended to keep those of the replica: " : "",
        failure ? failure->message : "");
    if (!failure)
        return TRUE;

    g_autoptr(json_t) kept =
        replica_task_update_document(site, (ReplicaNoteParams){.what = "keep"}, error);
    return kept != NULL;
}
