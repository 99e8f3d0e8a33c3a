#include "agent/backup/files/browse.h"

#include "agent/backup/files/appliance.h"
#include "agent/backup/storage.h"
#include "agent/core/helper.h"
#include "agent/guest/inventory/settings.h"
#include "agent/rpc/handlers.h"
#include "agent/storage/catalog.h"
#include "agent/stream/stream.h"
#include "agent/task/manager.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/socket.h"
#include "backend/formats/vzdump/vzdump.h"
#include "backend/guest/driver.h"
#include "backend/import/browse/present.h"
#include "backend/import/browse/search.h"
#include "backend/storage/filesystem/mount.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/remedy.h"

#include <errno.h>
#include <poll.h>
#include <string.h>

enum { LIST_SECONDS = 55, FRAME_HEAD = 4, BUFFER = 1 << 16, WARNINGS_MAX = 20 };
enum { STAY_MS = 1000 };

/* ---- writing the reply ---- */

static gboolean write_reply_frame(int to, const void *data, size_t length)
{
    const guint32 head = GUINT32_TO_BE((guint32)length);
    return io_write_all(to, &head, sizeof head) && io_write_all(to, data, length);
}

gboolean files_write_end_frame_and_result(int to, json_t *result, const GError *failure)
{
    if (failure)
        json_decref(result);
    g_autofree char *line = failure ? wire_message_serialize_error(1, failure)
                                    : wire_message_format_response(1, result);
    return write_reply_frame(to, "", 0) && io_write_text(to, line) && io_write_text(to, "\n");
}

typedef struct {
    int to;
    GByteArray *waiting; /* buffers tar's small writes into frames */
    json_t *warnings;
} FilesReply;

static gboolean flush_reply(const FilesReply *answer, GError **error)
{
    GByteArray *bytes = answer->waiting;
    gboolean ok = !bytes->len || write_reply_frame(answer->to, bytes->data, bytes->len);
    g_byte_array_set_size(bytes, 0);
    return ok || wire_fail(error, WIRE_ERROR_CANCELLED,
                           "the client that was reading the file has disconnected");
}

static gboolean append_to_reply(gpointer user, const void *data, size_t length, GError **error)
{
    const FilesReply *answer = user;
    g_byte_array_append(answer->waiting, data, (guint)length);
    return answer->waiting->len < BUFFER || flush_reply(answer, error);
}

static void collect_warning(const char *line, gpointer user)
{
    json_t *warnings = ((const FilesReply *)user)->warnings;
    if (g_str_has_prefix(line, JOB_WARNING) && json_array_size(warnings) < WARNINGS_MAX)
        wire_array_add(warnings, line + strlen(JOB_WARNING));
}

static json_t *list_files(BackupBrowser *files, const char *path, gint64 from, const Job *job,
                          GError **error)
{
    g_autoptr(json_t) rows = json_array();
    BackupBrowserListing listing = {.from = (guint64)from, .rows = rows};
    if (!files->ops->list(files, path, &listing, job, error))
        return NULL;
    return json_pack("{s:O,s:I,s:b}", "files", rows, "total", (json_int_t)listing.total,
                     "directory", listing.directory);
}

static json_t *find_files(BackupBrowser *files, const BackupFilesParams *params, GError **error)
{
    g_autoptr(json_t) rows = json_array();
    BackupBrowserListing listing = {.rows = rows};
    g_auto(FileSearch) search = file_search_begin(params->pattern, params->cursor, &listing);
    if (!files->ops->find(files, &search, error))
        return NULL;

    return json_pack("{s:O,s:s*,s:i}", "files", rows, "cursor", search.next, "percent",
                     search.percent);
}

static json_t *identify_file(BackupBrowser *files, const char *path, const Job *job,
                             GError **error)
{
    json_t *row = backup_browser_identify(files, path, job, error);
    return row ? json_pack("{s:[o],s:i}", "files", row, "total", 1) : NULL;
}

static json_t *read_text(BackupBrowser *files, const char *path, const Job *job, GError **error)
{
    g_autofree char *text = backup_browser_read_text(files, path, job, error);
    return text ? json_pack("{s:s}", "text", text) : NULL;
}

gboolean files_serve_backup_list_or_get(BackupBrowser *files, const FilesWork *work, int to,
                                        GError **error)
{
    static const JobEvents events = {.log = collect_warning};
    g_autoptr(GByteArray) waiting = g_byte_array_new();
    g_autoptr(json_t) warnings = json_array();
    g_autoptr(GError) failure = NULL;
    FilesReply answer = {to, waiting, warnings};
    const Job job = {&events, &answer};
    const BackupFilesParams params = backup_files_params(work->params);
    const BackupBrowserOutput output = {append_to_reply, &answer,
                                        backup_get_params(work->params).no_tar, work->as_tar};

    g_autofree char *path = backup_browser_unescape_path(WIRE_OR(params, path, "/"));
    json_t *result = NULL;
    if (work->read)
        result = read_text(files, path, &job, &failure);
    else if (params.pattern)
        result = find_files(files, &params, &failure);
    else if (params.itself)
        result = identify_file(files, path, &job, &failure);
    else if (!work->get)
        result = list_files(files, path, params.from, &job, &failure);
    else if (files->ops->get(files, path, &output, &job, &failure) &&
             flush_reply(&answer, &failure))
        result = json_object();

    (void)json_object_set(result, "warnings", warnings);
    if (failure && wire_error_code(failure) == WIRE_ERROR_NOT_FOUND &&
        json_array_size(warnings))
        g_prefix_error(&failure, "%s; ", json_string_value(json_array_get(warnings, 0)));
    (void)files_write_end_frame_and_result(to, result, failure);
    return !failure || wire_pass(error, &failure);
}

/* ---- in the stream's process ---- */

gboolean files_open_backup_for_browsing(OpenedBackup *backup, const FilesWork *work,
                                        GError **error)
{
    const BackupFilesParams params = backup_files_params(work->params);
    g_autofree char *group = NULL;
    g_autoptr(GError) failure = NULL;
    gint64 time;
    if (vzdump_name_split(params.backup, &group, &time, NULL))
        return wire_fail_remedy(error, REMEDY("backup.restore"), WIRE_ERROR_STATE, "backup",
                                "a vzdump archive has no index to find single files by: run "
                                "'gantry backup restore %s' and take them from the new guest",
                                params.backup);

    backup->store = backup_storage_open(work->catalog, params.storage, params.backup, &failure);
    if (backup->store)
        backup->source =
            backup_storage_open_guest_backup(backup->store, params.backup, NULL, &failure);

    if (!failure || wire_error_code(failure) != WIRE_ERROR_NOT_FOUND ||
        wire_error_reason(failure) == WIRE_REASON_NO_SUCH_STORAGE)
        return backup->source || wire_pass(error, &failure);
    return wire_fail_remedy(error, REMEDY("backup.list"), WIRE_ERROR_NOT_FOUND,
                            wire_error_get_field_name(failure),
                            "%s: %s; 'gantry backup ls' shows which node has each backup",
                            work->node, failure->message);
}

void opened_backup_clear(OpenedBackup *backup)
{
    restore_source_free(backup->source);
    backup_store_close(backup->store);
}

static gboolean serve_present_files(const FilesWork *work, int data, GError **error)
{
    const GuestSettings settings = guest_task_settings_read(work->settings);
    g_autoptr(GError) failure = NULL;
    GuestFiles *files =
        guest_files_open(guest_driver_find(work->driver), &settings, work->native, &failure);
    if (!files) {
        (void)files_write_end_frame_and_result(data, NULL, failure);
        return wire_pass(error, &failure);
    }

    const gboolean is_done = files_serve_backup_list_or_get(&files->browser, work, data, error);
    guest_files_close(files);
    filesystem_release_all_mounts();
    return is_done;
}

static gboolean serve_backup(const FilesWork *work, ChunkCache *cache, int data, GError **error)
{
    g_auto(OpenedBackup) backup = {0};
    g_autoptr(GError) failure = NULL;
    if (files_open_backup_for_browsing(&backup, work, &failure) &&
        guest_driver_of(backup.source->spec->kind)->volume_format != STORAGE_TREE) {
        if (libguestfs_helper_forward_request(work, backup.store->label, data, &failure))
            return TRUE;
    } else if (!failure) {
        g_autoptr(BackupBrowser) files =
            backup_browser_open_container(backup.source, cache, &failure);
        if (files)
            return files_serve_backup_list_or_get(files, work, data, error);
    }

    (void)files_write_end_frame_and_result(data, NULL, failure);
    return wire_pass(error, &failure);
}

static json_t *await_next_work(int data)
{
    if (poll(&(struct pollfd){data, POLLIN}, 1, STAY_MS) <= 0)
        return NULL;

    g_autofree char *line = io_read_line(data, WIRE_MESSAGE_MAX);
    return line ? json_loads(line, 0, NULL) : NULL;
}

/* Each failure is in its reply. */
static void serve_backups_in_turn(const FilesWork *first, int data)
{
    g_autoptr(ChunkCache) cache = chunk_cache_new();
    (void)serve_backup(first, cache, data, NULL);

    for (json_t *json; (json = await_next_work(data)); json_decref(json)) {
        const FilesWork work = files_work(json);
        chunk_cache_drop_unused(cache);
        (void)serve_backup(&work, cache, data, NULL);
    }
}

gboolean files_serve_backup_download(const json_t *json, int data, GError **error)
{
    const FilesWork work = files_work(json);
    if (work.driver)
        return serve_present_files(&work, data, error);
    if (!work.stays)
        return serve_backup(&work, NULL, data, error);

    serve_backups_in_turn(&work, data);
    return TRUE;
}

/* ---- in the agent ---- */

static json_t *build_worker_params(const Request *request, bool get)
{
    g_autoptr(json_t) catalog = storage_catalog_build(request->agent);
    return files_work_json(
        &(FilesWork){.get = get,
                     .given.get = true,
                     .read = request->row->data != NULL,
                     .stays = !get && backup_files_params(request->params).once,
                     .params = request->params,
                     .catalog = catalog,
                     .node = request->agent->node,
                     .state = request->agent->config->state});
}

static void serve_backup_file_download(Request *request)
{
    GError *error = NULL;
    g_autoptr(json_t) work = build_worker_params(request, true);
    const char *stream = stream_open(
        request, &(StreamOptions){.kind = GUEST_STREAM_EXEC, .id = "", .upload = work}, &error);
    if (!stream) {
        request_fail(request, error);
        return;
    }

    request_reply_with_result(request, json_pack("{s:s}", "stream", stream));
}

/* A `gantryd stream` process that answers the agent. */
typedef struct {
    Helper *helper;
    int socket;
    char *group; /* of the backups that it may be given, with their storage */
} Reader;

/* That of the last request that `stays`. It may have exited. */
static Reader *idle_reader;

static char *name_group(const FilesWork *work)
{
    const BackupFilesParams params = backup_files_params(work->params);
    g_autofree char *group = g_path_get_dirname(WIRE_OR(params, backup, ""));
    return g_strconcat(WIRE_OR(params, storage, ""), ":", group, NULL);
}

static Reader *start_reader(const FilesWork *work, GError **error)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return wire_fail_errno_null(error, WIRE_ERROR_FAILED, "cannot create a socket");

    g_auto(Descriptor) from = ends[0];
    Helper *helper = helper_process_start(
        (HelperCall){"stream", NULL, json_pack("{s:O}", "upload", work->json), ends[1]}, error);
    if (!helper)
        return NULL;

    socket_set_timeout(from, LIST_SECONDS);
    const Reader reader = {helper, g_steal_fd(&from), name_group(work)};
    return g_memdup2(&reader, sizeof reader);
}

/* An idle reader exits by itself. It may hang on another storage than the caller's, so the wait
 * is short. reader may be NULL. */
static void release_reader(Reader *reader)
{
    if (!reader)
        return;

    io_close(&reader->socket);
    (void)helper_process_wait_exit(reader->helper, STAY_MS);
    helper_process_free(reader->helper);
    g_free(reader->group);
    g_free(reader);
}

/* Gives it time to close and unmount what it has opened. */
static void stop_reader(Reader *reader, int seconds)
{
    io_close(&reader->socket);
    (void)helper_process_wait_exit(reader->helper, seconds * 1000);

    helper_process_kill(reader->helper);
    (void)helper_process_wait_exit(reader->helper, -1);
    release_reader(reader);
}

/* Returns the reply's line (g_free), or NULL with errno set. */
static char *receive_reply(const Reader *reader)
{
    char head[FRAME_HEAD];
    if (!io_read_all(reader->socket, head, sizeof head))
        return NULL;
    return io_read_line(reader->socket, WIRE_MESSAGE_MAX);
}

/* Returns the result that the reader owes, and keeps or stops the reader. *has_died is set if
 * it has gone without a reply. */
static json_t *finish_request(Reader *reader, const FilesWork *work, gboolean *has_died,
                              GError **error)
{
    g_autofree char *line = receive_reply(reader);
    if (!line) {
        *has_died = errno != EAGAIN;
        stop_reader(reader, 0);
        if (*has_died)
            return helper_process_parse_reply(NULL, "backup", error);
        return wire_fail_null(error, WIRE_ERROR_TIMEOUT,
                              "the files could not be read within %d s", LIST_SECONDS);
    }

    /* A process that has met a damaged backup gets no other. */
    g_autoptr(GError) failure = NULL;
    json_t *result = helper_process_parse_reply(line, "backup", &failure);
    if (work->stays && (result || wire_error_code(failure) == WIRE_ERROR_NOT_FOUND))
        release_reader(g_atomic_pointer_exchange(&idle_reader, reader));
    else
        stop_reader(reader, LIST_SECONDS);

    if (!result)
        return wire_pass_null(error, &failure);
    return result;
}

/* Returns the idle reader if it may have this request, and has been sent it. */
static Reader *ask_idle_reader(const FilesWork *work)
{
    Reader *reader = work->stays ? g_atomic_pointer_exchange(&idle_reader, NULL) : NULL;
    if (!reader)
        return NULL;

    g_autofree char *group = name_group(work);
    if (!g_str_equal(reader->group, group)) {
        release_reader(reader);
        return NULL;
    }

    /* If it has exited, the reply is missing too. */
    (void)io_send_line(reader->socket, json_dumps(work->json, WIRE_DUMP));
    return reader;
}

static gpointer list_backup_files_in_helper(gpointer json, GError **error)
{
    const FilesWork work = files_work(json);
    gboolean has_died = FALSE;

    Reader *reader = ask_idle_reader(&work);
    if (reader) {
        g_autoptr(GError) failure = NULL;
        json_t *result = finish_request(reader, &work, &has_died, &failure);
        if (result)
            return result;
        if (!has_died)
            return wire_pass_null(error, &failure);
    }

    reader = start_reader(&work, error);
    if (!reader)
        return NULL;
    return finish_request(reader, &work, &has_died, error);
}

static void serve_backup_files_list(Request *request)
{
    g_autofree char *key =
        g_strconcat("files ", backup_files_params(request->params).storage, NULL);
    request_serve_in_worker(request, key, (LIST_SECONDS + 2) * 1000,
                            list_backup_files_in_helper, build_worker_params(request, false),
                            wire_json_free);
}

gboolean files_check_guest_reachable(const Guest *guest, GError **error)
{
    if (guest->driver->roots)
        return TRUE;

    if (guest_state(guest) != GUEST_STATE_RUNNING)
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "%s is %s, and a VM's files are reached through its guest agent: start "
            "it",
            guest->summary->name, guest_state_name(guest_state(guest)));
    if (!guest->summary->agent)
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "no guest agent is connected in %s: install and start qemu-guest-agent "
            "in it",
            guest->summary->name);
    return TRUE;
}

/* Reading a stopped container may mount its volumes, which a task may be moving or deleting. */
static gboolean check_volumes_at_rest(const Agent *agent, const Guest *guest, GError **error)
{
    const TaskEngine *engine = task_manager_get_engine(agent->tasks);
    const TaskInfo *task = task_engine_find_by_object(engine, guest->id);
    if (!task || guest_state(guest) == GUEST_STATE_RUNNING)
        return TRUE;

    return wire_fail(error, WIRE_ERROR_BUSY, "task %s is working on %s: wait for its end",
                     task->id, guest->summary->name);
}

static const Guest *find_readable_guest(const Request *request, GError **error)
{
    const Guest *guest = guest_table_resolve(request->agent->guests,
                                             guest_files_params(request->params).guest, error);
    if (!guest)
        return NULL;
    if (!files_check_guest_reachable(guest, error))
        return NULL;
    if (!check_volumes_at_rest(request->agent, guest, error))
        return NULL;
    return guest;
}

static void serve_guest_files(Request *request)
{
    GError *error = NULL;
    const Guest *guest = find_readable_guest(request, &error);
    if (!guest) {
        request_fail(request, error);
        return;
    }

    const GuestSettings guests = agent_get_guest_settings(request->agent);
    g_autoptr(json_t) settings = guest_task_settings_to_json(&guests);
    const FilesWork work = {.given.get = true,
                            .read = request->row->data != NULL,
                            .params = request->params,
                            .driver = guest->driver->name,
                            .native = guest->summary->native,
                            .settings = settings};

    text_replace_with_copy(&request->object, guest->id);
    g_autofree char *key = g_strconcat("the reader of the files in ", guest->id, NULL);
    request_serve_in_worker(request, key, (LIST_SECONDS + 2) * 1000,
                            list_backup_files_in_helper, files_work_json(&work),
                            wire_json_free);
}

/* The rows with `data` read a text. */
const HandlerRow handlers_backup_files[] = {
    {"guest.files", serve_guest_files},
    {"guest.read", serve_guest_files, .data = "text"},
    {"backup.read", serve_backup_files_list, .data = "text"},
    {"backup.files", serve_backup_files_list},
    {"backup.get", serve_backup_file_download},
    {NULL, NULL},
};
