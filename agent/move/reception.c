#include "agent/move/reception.h"

#include "agent/guest/volumes.h"
#include "agent/ha/gate.h"
#include "agent/move/file.h"
#include "agent/move/place.h"
#include "agent/move/route.h"
#include "agent/move/tree.h"
#include "backend/guest/driver.h"
#include "backend/guest/file.h"
#include "backend/guest/move_offer.h"
#include "backend/storage/tree_extras.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

typedef struct Reception {
    const TaskRequest *request;
    const Job *job;
    GuestSettings settings;
    MoveRoute route; /* to the source */
    MoveOffer *offer;
    MoveVerdict *verdict; /* NULL until it was asked for */
    uid_t uid;            /* who QEMU runs as */
    gid_t gid;
    int listening, control; /* -1: none */
    GString *input;         /* of control, not yet taken as lines */
    json_t *note;
} Reception;

/* ---- files: each is noted before it is made, so that a recovery can remove it ---- */

static gboolean reception_note(Reception *reception, const char *step, GError **error)
{
    if (!reception->note)
        reception->note = json_pack("{s:[],s:O}", "files", "offer",
                                    json_object_get(reception->request->params, "offer"));
    if (step)
        json_object_set_new(reception->note, "step", json_string(step));
    return job_note(reception->job, reception->note, error);
}

/* Gives the name free for a file that comes: what has it is renamed, if nobody here needs it.
 */
static gboolean reception_put_aside(Reception *reception, const char *path, GError **error)
{
    g_autofree char *aside = g_strdup_printf("%s.before-%s", path, reception->offer->id);
    g_autofree char *directory = g_path_get_dirname(path);
    struct stat status;
    if (!guest_directories_make(directory))
        return wire_fail(error, WIRE_ERROR_STORAGE, "the directory %s can't be made: %s",
                         directory, g_strerror(errno));
    if (lstat(path, &status) < 0)
        return TRUE;
    g_autoptr(GuestNeeds) here = guest_needs_here(
        &reception->settings, NULL, reception->offer->kind, reception->offer->native, error);
    g_autofree char *whom = here ? guest_needs_find(here, path) : NULL;
    if (whom)
        wire_error_set(error, WIRE_ERROR_BUSY, "%s is there already, and used by %s", path,
                       whom);
    else if (here && rename(path, aside) < 0)
        wire_error_set(error, WIRE_ERROR_STORAGE, "%s is there already: %s", path,
                       g_strerror(errno));
    else if (here)
        job_log(reception->job, "%s was there already: it is %s now", path, aside);
    return here && !whom && lstat(path, &status) < 0;
}

/* On record before it is there, and with its inode after: a file of that name that is
 * neither empty nor that inode is somebody else's. */
static int reception_make_file(Reception *reception, const char *path, GError **error)
{
    struct stat status;
    if (!guest_volumes_prepare_at(reception->request, path, error))
        return -1;
    json_t *entry = json_pack("{s:o}", "path", wire_string(path));
    json_array_append_new(json_object_get(reception->note, "files"), entry);
    if (!reception_note(reception, NULL, error))
        return -1;
    int file = open(path, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file < 0 || fstat(file, &status) < 0) {
        wire_error_set(error, WIRE_ERROR_STORAGE, "%s can't be made: %s", path,
                       g_strerror(errno));
        json_array_remove(json_object_get(reception->note, "files"),
                          json_array_size(json_object_get(reception->note, "files")) - 1);
        (void)reception_note(reception, NULL, NULL);
        return -1;
    }
    json_object_set_new(entry, "device", json_integer((json_int_t)status.st_dev));
    json_object_set_new(entry, "inode", json_integer((json_int_t)status.st_ino));
    if (reception_note(reception, NULL, error))
        return file;
    (void)close(file);
    return -1;
}

/* A new image of that format and size. */
static gboolean reception_make_image(Reception *reception, const char *path,
                                     const MoveDisk *disk, GError **error)
{
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT, disk->size);
    g_autofree char *said = NULL;
    g_autoptr(GError) failure = NULL;
    const char *const words[] = {"qemu-img",   "create", "-q", "-f",
                                 disk->format, path,     size, NULL};
    int status = 0, file = -1;
    if (strcmp(disk->format, "qcow2") != 0 && strcmp(disk->format, "raw") != 0)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "disk %s is of format %s: only qcow2 and raw are copied live",
                         disk->target, disk->format);
    file = reception_make_file(reception, path, error);
    if (file < 0)
        return FALSE;
    (void)close(file);
    job_log(reception->job, "making %s, %s bytes", path, size);
    if (g_spawn_sync("/", (char **)(gintptr)words, NULL, G_SPAWN_SEARCH_PATH, NULL, NULL, NULL,
                     &said, &status, &failure) &&
        g_spawn_check_wait_status(status, &failure))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STORAGE, "the image %s can't be made: %s", path,
                     said && *said ? g_strchomp(said) : failure->message);
}

static gboolean reception_make_directory(Reception *reception, GError **error)
{
    struct stat status;
    const char *path = reception->offer->native;
    if (json_object_get(reception->note, "directory"))
        return TRUE;
    if (!guest_driver_of(reception->offer->kind)->mover->make(path, error))
        return FALSE;
    if (stat(path, &status) < 0)
        status = (struct stat){0};
    json_object_set_new(reception->note, "directory", wire_string(path));
    json_object_set_new(reception->note, "inode", json_integer((json_int_t)status.st_ino));
    return reception_note(reception, NULL, error);
}

/* The volume of a container, unless this move has made it already. */
static gboolean reception_make_tree(Reception *reception, const MoveDisk *disk, GError **error)
{
    json_t *files = json_object_get(reception->note, "files");
    GuestFile made = {0};
    for (size_t i = 0; i < json_array_size(files); i++)
        if (strcmp(wire_get_string(json_array_get(files, i), "path", ""), disk->path) == 0 &&
            json_object_get(json_array_get(files, i), "inode"))
            return TRUE;
    json_t *entry = json_pack("{s:o}", "path", wire_string(disk->path));
    json_array_append_new(files, entry);
    if (!reception_note(reception, NULL, error) ||
        !guest_volumes_make_at(reception->request, disk->path, disk->owner, error))
        return FALSE;
    (void)guest_file_read(disk->path, &made, NULL);
    json_object_set_new(entry, "device", json_integer((json_int_t)made.device));
    json_object_set_new(entry, "inode", json_integer((json_int_t)made.inode));
    return reception_note(reception, NULL, error);
}

static gboolean unmake_file(Reception *reception, const json_t *entry, GError **error)
{
    struct stat status;
    const char *path = wire_get_string(entry, "path", "");
    if (*path != '/' || lstat(path, &status) < 0)
        return TRUE;
    gboolean known = json_object_get(entry, "inode") != NULL;
    if (!known && S_ISDIR(status.st_mode))
        (void)rmdir(path);
    if (!known && (!S_ISREG(status.st_mode) || status.st_size != 0))
        return TRUE;
    GuestFile meant = {status.st_dev, status.st_ino};
    if (known)
        meant = (GuestFile){(dev_t)wire_get_integer(entry, "device", 0),
                            (ino_t)wire_get_integer(entry, "inode", 0)};
    job_log(reception->job, "removing %s", path);
    return guest_volumes_remove_at(reception->request, path, meant, error);
}

/* Somebody may have come to use what was half made: only this node can, as it made it. */
static gboolean is_free(const Reception *reception, const json_t *files, const char *directory,
                        GError **error)
{
    g_autoptr(GuestNeeds) here = guest_needs_here(
        &reception->settings, NULL, reception->offer->kind, reception->offer->native, error);
    for (size_t i = 0; here && i <= json_array_size(files); i++) {
        const char *path = i < json_array_size(files)
                               ? wire_get_string(json_array_get(files, i), "path", "")
                               : directory;
        g_autofree char *whom = path ? guest_needs_find(here, path) : NULL;
        if (!whom)
            continue;
        return wire_fail(error, WIRE_ERROR_BUSY, "%s is used by %s by now", path, whom);
    }
    return here != NULL;
}

/* Removes all that the note says was made, unless it is not that any more. */
static gboolean reception_unmake(Reception *reception, GError **error)
{
    const json_t *files = json_object_get(reception->note, "files");
    const char *directory = wire_get_string(reception->note, "directory", NULL);
    struct stat status;
    if ((directory || json_array_size(files)) && !is_free(reception, files, directory, error))
        return FALSE;
    for (size_t i = 0; i < json_array_size(files); i++)
        if (!unmake_file(reception, json_array_get(files, i), error))
            return FALSE;
    if (!directory || g_strcmp0(directory, reception->offer->native) != 0 ||
        lstat(directory, &status) < 0 ||
        (gint64)status.st_ino != wire_get_integer(reception->note, "inode", 0))
        return TRUE;
    job_log(reception->job, "removing %s", directory);
    return guest_driver_of(reception->offer->kind)->mover->clear(directory, error);
}

/* ---- the conversation with the source ---- */

enum {
    LINE_MAX_BYTES = PEER_LINE_MAX,
    SLICE_MS = 200,
    COME_SECONDS = 90,
    CONNECT_SECONDS = 30,
    WARNINGS_MAX = 100
};

static gboolean reception_listen(Reception *reception, GError **error)
{
    g_autofree char *path = move_place_path(reception->offer->id, MOVE_DOOR);
    if (!move_place_make(reception->offer->id, reception->uid, reception->gid, error))
        return FALSE;
    reception->listening = peer_socket_listen(path, 0, 0, error);
    return reception->listening >= 0;
}

/* Until there is something, or the job is cancelled, or the time is over (0: never). */
static gboolean await(const Reception *reception, int descriptor, int seconds, const char *what,
                      GError **error)
{
    gint64 deadline = g_get_monotonic_time() + (gint64)seconds * G_USEC_PER_SEC;
    for (;;) {
        struct pollfd one = {descriptor, POLLIN, 0};
        if (!job_continue(reception->job, error))
            return FALSE;
        if (poll(&one, 1, SLICE_MS) > 0)
            return TRUE;
        if (seconds && g_get_monotonic_time() > deadline)
            return wire_fail(error, WIRE_ERROR_TIMEOUT, "%s", what);
    }
}

static int accept_one(const Reception *reception, int listening, int seconds, GError **error)
{
    g_autofree char *what =
        g_strdup_printf("%s did not come within %d s", reception->offer->from, seconds);
    int made = await(reception, listening, seconds, what, error)
                   ? accept4(listening, NULL, NULL, SOCK_CLOEXEC)
                   : -1;
    if (made < 0 && error && !*error)
        wire_error_set(error, WIRE_ERROR_FAILED, "accepting a connection: %s",
                       g_strerror(errno));
    return made;
}

static gboolean reception_answer(Reception *reception, json_t *done, const GError *failure,
                                 GError **error)
{
    g_autoptr(json_t) answer = failure
                                   ? json_pack("{s:{s:s,s:o}}", "error", "code",
                                               wire_error_name(wire_error_code(failure)),
                                               "message", wire_string(failure->message))
                                   : json_pack("{s:o}", "done", done ? done : json_object());
    char *dumped = json_dumps(answer, WIRE_DUMP);
    g_autofree char *line = g_strconcat(dumped, "\n", NULL);
    free(dumped);
    if (failure)
        json_decref(done);
    if (send(reception->control, line, strlen(line), MSG_NOSIGNAL) == (ssize_t)strlen(line))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_UNREACHABLE, "the connection to %s ended",
                     reception->offer->from);
}

/* A socket of that name; waits for one connection to it. -1. */
static int reception_accept(Reception *reception, const char *name, GError **error)
{
    g_autofree char *path = move_place_path(reception->offer->id, name);
    (void)unlink(path);
    int listening = peer_socket_listen(path, 0, 0, error);
    if (listening < 0)
        return -1;
    g_autoptr(json_t) ready = json_pack("{s:s}", "socket", name);
    int made = reception_answer(reception, json_incref(ready), NULL, error)
                   ? accept_one(reception, listening, CONNECT_SECONDS, error)
                   : -1;
    (void)close(listening);
    (void)unlink(path);
    return made;
}

static json_t *take_line(Reception *reception, GError **error)
{
    const char *end = memchr(reception->input->str, '\n', reception->input->len);
    size_t length = (size_t)(end - reception->input->str);
    json_t *line = json_loadb(reception->input->str, length, JSON_REJECT_DUPLICATES, NULL);
    g_string_erase(reception->input, 0, (gssize)length + 1);
    if (json_is_object(line))
        return line;
    json_decref(line);
    return wire_fail_null(error, WIRE_ERROR_PARSE, "%s sent a line that is no JSON",
                          reception->offer->from);
}

/* Waits for the source, or for its next line. NULL when it has gone (UNREACHABLE). */
static json_t *reception_receive(Reception *reception, GError **error)
{
    char piece[4096];
    if (reception->control < 0) {
        reception->control = accept_one(reception, reception->listening, COME_SECONDS, error);
        if (reception->control < 0)
            return NULL;
    }
    while (!memchr(reception->input->str, '\n', reception->input->len)) {
        if (!await(reception, reception->control, 0, NULL, error))
            return NULL;
        ssize_t got = read(reception->control, piece, sizeof piece);
        if (got <= 0 || reception->input->len > LINE_MAX_BYTES)
            return wire_fail_null(error, WIRE_ERROR_UNREACHABLE, "the connection to %s ended",
                                  reception->offer->from);
        g_string_append_len(reception->input, piece, got);
    }
    return take_line(reception, error);
}

/* ---- the guest itself ---- */

static gboolean reception_guest_define(Reception *reception, GError **error)
{
    const MoveOffer *offer = reception->offer;
    const GuestMover *mover = guest_driver_of(offer->kind)->mover;
    g_autofree char *definition = mover->placed
                                      ? mover->placed(offer, reception->verdict, error)
                                      : g_strdup(offer->definition);
    return definition && mover->define(&reception->settings, offer->native, definition,
                                       offer->autostart, error);
}

/* A live one was started by libvirt and waits; another is started if it shall run. */
static gboolean reception_guest_run(Reception *reception, gboolean run, GError **error)
{
    const MoveOffer *offer = reception->offer;
    const GuestDriver *driver = guest_driver_of(offer->kind);
    GuestPresence here;
    if (!driver->mover->look(&reception->settings, offer->native, &here, error))
        return FALSE;
    if (offer->mode == MOVE_LIVE)
        driver->mover->complete(&reception->settings, offer);
    if (!run || (here.active && !here.paused))
        return TRUE;
    if (!ha_gate_await(offer->native, error))
        return FALSE;
    if (here.active)
        return driver->mover->resume(&reception->settings, offer->native, error);
    g_autoptr(json_t) none = json_object(), result = NULL;
    return driver->act(&reception->settings, offer->native, GUEST_ACT_START, none,
                       reception->job, &result, error);
}

/* Removes what is here of it; it never ran here. */
static gboolean reception_guest_remove(Reception *reception, GError **error)
{
    return guest_driver_of(reception->offer->kind)
        ->mover->remove(&reception->settings, reception->offer->native, reception->job, error);
}

enum { ASK_AGAIN_US = 2000000, SHUT_US = 100000, SETTLE_US = 500000, SETTLE_SECONDS = 60 };

/* ---- the commands: each answers what is done ---- */

static json_t *do_verdict(Reception *reception, const json_t *command, GError **error)
{
    const char *storage =
        move_settings_storage(reception->request->settings, reception->offer->storage);
    g_autoptr(MoveVerdict) verdict = move_verdict_new();
    if (!guest_driver_of(reception->offer->kind)
             ->mover->check(&reception->settings, reception->offer, storage, verdict, error))
        return NULL;
    move_verdict_free(reception->verdict);
    reception->verdict = g_steal_pointer(&verdict);
    return move_verdict_json(reception->verdict);
}

/* Nothing is made for a guest that this node has not found good. */
static gboolean is_agreed(const Reception *reception, GError **error)
{
    if (reception->verdict)
        return move_verdict_allows(reception->verdict, reception->offer->name, error);
    return wire_fail(error, WIRE_ERROR_STATE, "the verdict was not asked for");
}

/* The source tells QEMU where to listen, and the preview names the place itself. */
static gboolean admit_preview(const Reception *reception, GError **error)
{
    g_auto(PeerSession) session = {.to = move_route_target(&reception->route)};
    gboolean preview;
    return peer_session_is_preview(&session, &preview, error) &&
           (!preview || move_place_share(reception->offer->id, reception->gid, error));
}

static json_t *do_images(Reception *reception, const json_t *command, GError **error)
{
    const MoveOffer *offer = reception->offer;
    if (!offer->host && !admit_preview(reception, error))
        return NULL;
    for (guint i = 0; i < offer->disks->len; i++) {
        const MoveDisk *disk = offer->disks->pdata[i];
        const MovePlace *place = move_verdict_find(reception->verdict, disk->target);
        if (place && place->copy && !disk->seed &&
            !reception_make_image(reception, place->path, disk, error))
            return NULL;
    }
    return json_object();
}

static json_t *do_file(Reception *reception, const json_t *command, GError **error)
{
    const char *target = wire_get_string(command, "target", NULL);
    const MovePlace *place = move_verdict_find(reception->verdict, target);
    if (!place || !place->copy || !peer_socket_name_is_valid(target))
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "there is no disk to copy of that name");
    if (move_target_goes_along(target) && !reception_put_aside(reception, place->path, error))
        return NULL;
    int file = reception_make_file(reception, place->path, error);
    if (file < 0)
        return NULL;
    g_autofree char *name = g_strconcat("file-", target, NULL);
    const MoveFile what = {.path = place->path, .what = target, .job = reception->job};
    int stream = reception_accept(reception, name, error);
    job_log(reception->job, "receiving %s", place->path);
    gboolean good = stream >= 0 && move_file_receive(&what, stream, file, error);
    if (stream >= 0)
        (void)close(stream);
    (void)close(file);
    return good ? json_object() : NULL;
}

static void collect_warning(const char *line, gpointer warnings)
{
    if (g_str_has_prefix(line, JOB_WARNING) && json_array_size(warnings) < WARNINGS_MAX)
        json_array_append_new(warnings, wire_string(line + strlen(JOB_WARNING)));
}

/* The warnings go to the source: its task is the one that the user follows. */
static json_t *finish_tree(const Reception *reception, const char *path, const json_t *command,
                           GError **error)
{
    g_autoptr(json_t) warnings = json_array();
    const Job job = {&(const JobEvents){.log = collect_warning}, warnings};
    gint64 limit = wire_get_integer(command, "limit", 0);
    gboolean last = wire_get_boolean(command, "last", FALSE);
    if (last && !tree_extras_apply(path, json_object_get(command, "extras"), &job, error))
        return NULL;
    if (last && limit > 0)
        guest_volumes_limit_at(reception->request, path, (guint64)limit, &job);
    return json_pack("{s:O}", "warnings", warnings);
}

static json_t *do_tree(Reception *reception, const json_t *command, GError **error)
{
    const char *target = wire_get_string(command, "target", "rootfs");
    const MoveDisk *disk = move_offer_find(reception->offer, target);
    const MovePlace *place = move_verdict_find(reception->verdict, target);
    if (!disk || !place || !place->copy ||
        !guest_driver_of(reception->offer->kind)->mover->make)
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "only a container has a tree");
    if (!reception_make_directory(reception, error) ||
        (!move_disk_is_within(reception->offer, disk) &&
         !reception_make_tree(reception, disk, error)))
        return NULL;
    int stream = reception_accept(reception, "tree", error);
    if (stream < 0)
        return NULL;
    gboolean good = move_tree_receive(disk->path, json_object_get(command, "extras"), stream,
                                      reception->job, error);
    (void)close(stream);
    return good ? finish_tree(reception, disk->path, command, error) : NULL;
}

static json_t *do_define(Reception *reception, const json_t *command, GError **error)
{
    if (guest_driver_of(reception->offer->kind)->mover->make &&
        !reception_make_directory(reception, error))
        return NULL;
    return reception_guest_define(reception, error) ? json_object() : NULL;
}

static json_t *do_commit(Reception *reception, const json_t *command, GError **error)
{
    gboolean run = wire_get_boolean(command, "run", FALSE);
    gboolean live = reception->offer->mode == MOVE_LIVE;
    json_object_set_new(reception->note, "run", json_boolean(run));
    /* What came live is nowhere else any more: whoever recovers from here on knows it. */
    if (live && !reception_note(reception, "committed", error))
        return NULL;
    if (!reception_guest_run(reception, run, error)) {
        /* One that can't be started here is given back before the source hears of it. */
        if (!live && !reception_guest_remove(reception, NULL))
            job_log(reception->job, "it could not be removed either");
        return NULL;
    }
    job_log(reception->job, "%s is this node's%s", reception->offer->name,
            run ? ", and runs here" : "");
    return live || reception_note(reception, "committed", error) ? json_object() : NULL;
}

static const struct {
    const char *word;
    json_t *(*run)(Reception *reception, const json_t *command, GError **error);
    gboolean agreed; /* only after a verdict without obstacles */
    gboolean last;   /* a success ends the reception */
} commands[] = {
    {"verdict", do_verdict, FALSE, FALSE}, {"images", do_images, TRUE, FALSE},
    {"file", do_file, TRUE, FALSE},        {"tree", do_tree, TRUE, FALSE},
    {"define", do_define, TRUE, FALSE},    {"commit", do_commit, TRUE, TRUE},
};

/* TRUE: go on, unless *done. FALSE: the reception has failed. */
static gboolean serve(Reception *reception, const json_t *command, gboolean *done,
                      GError **error)
{
    const char *word = wire_get_string(command, "do", "");
    g_autoptr(GError) failure = NULL;
    for (size_t i = 0; i < G_N_ELEMENTS(commands); i++) {
        if (strcmp(commands[i].word, word) != 0)
            continue;
        json_t *result = commands[i].agreed && !is_agreed(reception, &failure)
                             ? NULL
                             : commands[i].run(reception, command, &failure);
        *done = result && commands[i].last;
        gboolean told = reception_answer(reception, result, failure, *done ? NULL : error);
        if (failure)
            g_propagate_error(error && *error ? NULL : error, g_steal_pointer(&failure));
        return *done || (told && result);
    }
    return wire_fail(error, WIRE_ERROR_METHOD, "a reception can't '%s'", word);
}

/* ---- the task ---- */

static void reception_clear(Reception *reception)
{
    if (reception->control >= 0)
        (void)close(reception->control);
    if (reception->listening >= 0)
        (void)close(reception->listening);
    if (reception->input)
        g_string_free(reception->input, TRUE);
    move_route_clear(&reception->route);
    move_offer_free(reception->offer);
    move_verdict_free(reception->verdict);
    json_decref(reception->note);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Reception, reception_clear)

/* The offer is a secret parameter, so a recovery finds it in the note. */
static gboolean reception_open(Reception *reception, const TaskRequest *request,
                               const json_t *note, const Job *job, GError **error)
{
    const char *text = wire_get_string(note ? note : request->params, "offer", "");
    *reception = (Reception){.request = request,
                             .job = job,
                             .listening = -1,
                             .control = -1,
                             .input = g_string_new(NULL)};
    reception->offer = move_offer_parse(text, strlen(text), error);
    if (reception->offer && !peer_id_is_valid(reception->offer->id)) {
        g_clear_pointer(&reception->offer, move_offer_free);
        wire_error_set(error, WIRE_ERROR_PARAMS, "the move has no identifier");
    }
    if (!reception->offer ||
        !move_route_open(&reception->route, request, job, reception->offer->from, error))
        return FALSE;
    reception->settings = reception->route.settings;
    return TRUE;
}

static gboolean find_owner(Reception *reception, GError **error)
{
    const GuestMover *mover = guest_driver_of(reception->offer->kind)->mover;
    return !mover->owner ||
           mover->owner(&reception->settings, &reception->uid, &reception->gid, error);
}

/* Unless it is done its place stays, for the recovery to see who is still in. */
gboolean move_reception_run(const TaskRequest *request, const Job *job, json_t **result,
                            GError **error)
{
    g_auto(Reception) reception = {.listening = -1, .control = -1};
    if (!reception_open(&reception, request, NULL, job, error) ||
        !find_owner(&reception, error) || !reception_note(&reception, "begun", error) ||
        !reception_listen(&reception, error))
        return FALSE;
    job_progress(job, -1, "receiving");
    for (gboolean done = FALSE; !done;) {
        g_autoptr(json_t) command = reception_receive(&reception, error);
        if (!command || !serve(&reception, command, &done, error))
            return FALSE;
    }
    move_place_remove(reception.offer->id);
    return TRUE;
}

/* ---- recovery ---- */

/* Whether the source has it. Asks until there is an answer: nothing may be guessed. */
static gboolean ask_source(Reception *reception, gboolean *has, GError **error)
{
    const MoveOffer *offer = reception->offer;
    for (gboolean told = FALSE;;) {
        g_autoptr(GError) failure = NULL;
        g_autoptr(json_t) answer =
            move_route_call(&reception->route, "migration.outcome",
                            json_pack("{s:s,s:s}", "kind", guest_kind_name(offer->kind),
                                      "native", offer->native),
                            &failure);
        const char *proof = offer->mode == MOVE_LIVE ? "active" : "defined";
        *has = wire_get_boolean(answer, proof, TRUE);
        /* While its task is at work it may be about to give the guest up. */
        if (answer && !(*has && wire_get_boolean(answer, "busy", FALSE)))
            return TRUE;
        if (!answer && move_route_is_given(&reception->route, offer->native)) {
            *has = FALSE;
            return TRUE;
        }
        if (!told)
            job_log(reception->job, "asking %s whether %s is there: %s", offer->from,
                    offer->name, failure ? failure->message : "its task is still at work");
        told = TRUE;
        job_progress(reception->job, -1, "waiting for the other node to say where it is");
        if (!job_continue(reception->job, error)) {
            g_prefix_error(error,
                           "%s waits here, stopped, until %s says whether it has it still; ",
                           offer->name, offer->from);
            return FALSE;
        }
        g_usleep(ASK_AGAIN_US);
    }
}

/* Shuts the door and waits until all who came in through it have gone, and libvirt has
 * answered what they asked: what they have begun may come to be here until then. */
static gboolean shut_door(Reception *reception, GError **error)
{
    while (!move_place_shut(reception->offer->id)) {
        job_progress(reception->job, -1, "waiting for libvirt to end what was coming in");
        if (!job_continue(reception->job, error))
            return FALSE;
        g_usleep(SHUT_US);
    }
    return TRUE;
}

/* *here: something of it is. */
static gboolean look_here(Reception *reception, gboolean *here, gboolean *runs, GError **error)
{
    const GuestDriver *driver = guest_driver_of(reception->offer->kind);
    g_autoptr(GError) failure = NULL;
    GuestPresence found;
    /* The other node named the guest's directory: only one that this task made may be touched.
     */
    gboolean foreign = driver->mover->make && !json_object_get(reception->note, "directory");
    for (int waited = 0; waited < SETTLE_SECONDS * 1000000; waited += SETTLE_US) {
        g_clear_error(&failure);
        if ((foreign ||
             driver->settle(&reception->settings, reception->offer->native, &failure)) &&
            driver->mover->look(&reception->settings, reception->offer->native, &found,
                                &failure)) {
            *here = found.defined;
            *runs = found.active && !found.paused;
            return TRUE;
        }
        g_usleep(SETTLE_US);
    }
    g_propagate_error(error, g_steal_pointer(&failure));
    return FALSE;
}

/* libvirt ends by itself what was coming in when the connection breaks. Whichever of the two
 * is later finds it not running, not to be undefined, locked or not there: only what is left
 * counts, so it is tried until that is nothing. */
static gboolean remove_all(Reception *reception, GError **error)
{
    gint64 deadline = g_get_monotonic_time() + (gint64)SETTLE_SECONDS * G_USEC_PER_SEC;
    for (gboolean told = FALSE;; told = TRUE) {
        g_autoptr(GError) failure = NULL;
        if (reception_guest_remove(reception, &failure) &&
            reception_unmake(reception, &failure))
            return TRUE;
        if (!told)
            job_log(reception->job, "not all of it could be removed yet: %s",
                    failure ? failure->message : "it is not said why");
        if (g_get_monotonic_time() > deadline) {
            g_propagate_error(error, g_steal_pointer(&failure));
            return FALSE;
        }
        g_usleep(SETTLE_US);
    }
}

static gboolean take_back(Reception *reception, char **outcome, GError **error)
{
    if (!remove_all(reception, error))
        return FALSE;
    *outcome = g_strdup_printf("%s stays on %s; nothing of it is left here",
                               reception->offer->name, reception->offer->from);
    return TRUE;
}

static gboolean keep_here(Reception *reception, gboolean run, char **outcome, GError **error)
{
    if (!reception_guest_run(reception, run, error))
        return FALSE;
    *outcome = g_strdup_printf("%s is on this node now%s", reception->offer->name,
                               run ? ", and runs" : "");
    return TRUE;
}

static gboolean settle(Reception *reception, char **outcome, GError **error)
{
    gboolean here = FALSE, runs = FALSE, has = TRUE;
    const MoveOffer *offer = reception->offer;
    gboolean committed = strcmp(wire_get_string(reception->note, "step", ""), "committed") == 0;
    if ((!committed && !shut_door(reception, error)) ||
        !look_here(reception, &here, &runs, error))
        return FALSE;
    if (here && committed)
        return keep_here(reception, wire_get_boolean(reception->note, "run", FALSE), outcome,
                         error);
    if (here && !ask_source(reception, &has, error))
        return FALSE;
    gboolean run = offer->mode == MOVE_RESTART || (offer->mode == MOVE_LIVE && !offer->paused);
    return here && !has ? keep_here(reception, run, outcome, error)
                        : take_back(reception, outcome, error);
}

gboolean move_reception_recover(const TaskRequest *request, const json_t *note, const Job *job,
                                char **outcome, GError **error)
{
    g_auto(Reception) reception = {.listening = -1, .control = -1};
    if (!reception_open(&reception, request, note, job, error))
        return FALSE;
    reception.note = json_deep_copy(note);
    if (!settle(&reception, outcome, error))
        return FALSE;
    move_place_remove(reception.offer->id);
    return TRUE;
}
