/* The process that serves the client's stream passes its descriptor to the import task over an
 * abstract socket, which disappears when that process exits. */
#include "backend/import/relay.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/socket.h"
#include "backend/base/wait.h"
#include "backend/import/relay_origin.h"
#include "backend/wire/relay.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

enum {
    OFFERS_MAX = 32,            /* concurrent offers per identifier */
    SLICE = 100,                /* ms between cancellation checks */
    FIRST_CONTACT_TIMEOUT = 90, /* seconds to wait for the client's first contact */
    PAUSE = 2,                  /* seconds before an interrupted relay operation is retried */
    INTERRUPTIONS_MAX = 100,
    MESSAGE_MAX = 1000
};

struct ImportRelay {
    char *id, *name; /* without an id the relay cannot reconnect */
    const Job *job;
    int stream, offer; /* sockets or -1; closing `offer` ends the process that sent `stream` */
    guint slot;        /* first socket slot to try when looking for a client's stream */
    guint operation;
    guint unended;       /* operations awaiting RELAY_END; the last is the current one */
    size_t left;         /* unread bytes of the current data frame */
    gint64 broken_since; /* monotonic time at which the stream broke; 0: it is intact */
    guint interruptions;
};

/* ---- handing over the stream ---- */

static char *format_relay_socket_address(const char *id, guint slot)
{
    return g_strdup_printf("@gantry-relay-%s-%u", id, slot);
}

/* Checks the peer's uid, since an abstract socket has no permissions. */
static gboolean peer_has_our_uid(int socket)
{
    struct ucred peer;
    socklen_t size = sizeof peer;
    return getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
           peer.uid == geteuid();
}

/* Sends *descriptor, or receives it if it is -1. */
static gboolean send_or_receive_fd(int socket, int *descriptor)
{
    union {
        struct cmsghdr head;
        char bytes[CMSG_SPACE(sizeof(int))];
    } control = {.bytes = {0}};
    char byte = 0;
    struct msghdr message = {.msg_iov = &(struct iovec){&byte, 1},
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = sizeof control};

    if (*descriptor >= 0) {
        control.head.cmsg_len = CMSG_LEN(sizeof(int));
        control.head.cmsg_level = SOL_SOCKET;
        control.head.cmsg_type = SCM_RIGHTS;
        memcpy(CMSG_DATA(&control.head), descriptor, sizeof(int));
        return sendmsg(socket, &message, MSG_NOSIGNAL) == 1;
    }

    if (recvmsg(socket, &message, MSG_CMSG_CLOEXEC) != 1 ||
        control.head.cmsg_type != SCM_RIGHTS)
        return FALSE;
    memcpy(descriptor, CMSG_DATA(&control.head), sizeof(int));
    return TRUE;
}

/* Waits for the task and passes it the stream. Returns its socket, or -1 if the client left. */
static int pass_stream_fd_to_task(int listener, int stream)
{
    for (;;) {
        struct pollfd set[] = {{stream, POLLIN, 0}, {listener, POLLIN, 0}};
        guint8 pulse[RELAY_HEAD];
        int ready = poll(set, G_N_ELEMENTS(set), RELAY_SILENCE * 1000);
        if (ready == 0 || (set[0].revents && !io_read_all(stream, pulse, sizeof pulse)))
            return -1;

        int task = set[1].revents ? accept4(listener, NULL, NULL, SOCK_CLOEXEC) : -1;
        if (task >= 0 && peer_has_our_uid(task) && send_or_receive_fd(task, &stream))
            return task;
        io_close(&task);
    }
}

gboolean import_relay_hand_stream_to_task(const char *id, int stream, GError **error)
{
    char byte;
    int listener = -1;
    for (guint slot = 0; listener < 0 && slot < OFFERS_MAX; slot++) {
        g_autofree char *address = format_relay_socket_address(id, slot);
        listener = socket_listen(address, SOCK_STREAM, 1);
    }
    if (listener < 0)
        return wire_fail(
            error, WIRE_ERROR_LIMIT,
            "the limit of %d client connections that send data to this import is reached",
            OFFERS_MAX);

    g_auto(Descriptor) task = pass_stream_fd_to_task(listener, stream);
    (void)close(listener);
    if (task >= 0)
        (void)io_read_up_to(task, &byte, 1);
    return TRUE;
}

static gboolean receive_relay_stream_fd(ImportRelay *relay)
{
    for (guint tried = 0; tried < OFFERS_MAX; tried++) {
        g_autofree char *address = format_relay_socket_address(relay->id, relay->slot);
        relay->slot = (relay->slot + 1) % OFFERS_MAX;

        g_auto(Descriptor) offer = socket_connect(address, SOCK_STREAM | SOCK_NONBLOCK, 0);
        if (offer >= 0 && peer_has_our_uid(offer) &&
            poll(&(struct pollfd){offer, POLLIN, 0}, 1, RELAY_SILENCE * 1000) == 1 &&
            send_or_receive_fd(offer, &relay->stream)) {
            relay->offer = g_steal_fd(&offer);
            return TRUE;
        }
    }
    return FALSE;
}

/* ---- the stream ---- */

void import_relay_close_stream(ImportRelay *relay)
{
    io_close(&relay->stream);
    io_close(&relay->offer);
    relay->unended = 0;
    relay->left = 0;
}

static gboolean fail_connection_lost(GError **error)
{
    return wire_fail(error, WIRE_ERROR_UNREACHABLE,
                     "lost the connection to the gantry client that began this import");
}

static gboolean connect_stream(ImportRelay *relay, GError **error)
{
    Waiter waiter =
        waiter_with_retry_timeout(relay->job, RELAY_PULSE, SLICE * G_TIME_SPAN_MILLISECOND);
    while (relay->stream < 0 && !(relay->id && receive_relay_stream_fd(relay)))
        if (!relay->id || !wait_before_retry(&waiter))
            return job_may_continue(relay->job, error) && fail_connection_lost(error);
    return TRUE;
}

/* events: POLLIN to receive, POLLOUT to send. Does not modify the relay. */
static gboolean transfer_bytes(const ImportRelay *relay, short events, guint8 *data,
                               size_t length, GError **error)
{
    for (int waited = 0; length > 0;) {
        ssize_t moved = events == POLLIN
                            ? recv(relay->stream, data, length, MSG_DONTWAIT)
                            : send(relay->stream, data, length, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (moved > 0) {
            data += moved;
            length -= (size_t)moved;
            waited = 0;
        } else if (moved == 0 || errno != EAGAIN || waited >= RELAY_SILENCE * 1000) {
            return fail_connection_lost(error);
        } else if (poll(&(struct pollfd){relay->stream, events, 0}, 1, SLICE) == 0) {
            waited += SLICE;
            if (!job_may_continue(relay->job, error))
                return FALSE;
        }
    }
    return TRUE;
}

static gboolean send_frame(ImportRelay *relay, RelayType type, const void *data, size_t length,
                           GError **error)
{
    g_autoptr(GByteArray) frame = g_byte_array_new();
    relay_frame_append(frame, type, data, length);
    if (transfer_bytes(relay, POLLOUT, frame->data, frame->len, error))
        return TRUE;
    import_relay_close_stream(relay);
    return FALSE;
}

/* Turns the text of a RELAY_END into a one-line error, if it reports a failure. */
static gboolean parse_end_frame(char *text, GError **error)
{
    char *space = strchr(text, ' ');
    if (!space)
        return TRUE;

    *space = '\0';
    g_autofree char *message =
        g_utf8_make_valid(space + 1, (gssize)strnlen(space + 1, MESSAGE_MAX));
    for (char *letter = message; *letter; letter++)
        if (g_ascii_iscntrl(*letter))
            *letter = ' ';

    /* Only cancelling the task itself counts as WIRE_ERROR_CANCELLED. */
    WireErrorCode code = wire_error_from_name(text);
    return wire_fail(error, code == WIRE_ERROR_CANCELLED ? WIRE_ERROR_FAILED : code, "%s",
                     message);
}

/* Advances to the current operation's next data, or past its end. Sets *broken if the stream is
 * unusable. */
static gboolean read_next_relay_frame(ImportRelay *relay, gboolean *broken, GError **error)
{
    guint8 head[RELAY_HEAD];
    RelayType type;
    size_t length;

    *broken = TRUE;
    if (!job_may_continue(relay->job, error) ||
        !transfer_bytes(relay, POLLIN, head, sizeof head, error))
        return FALSE;
    if (!relay_parse_frame_header(head, &type, &length) || type == RELAY_ASK)
        return wire_fail(error, WIRE_ERROR_PARSE, "the client sent an invalid reply");

    const gboolean current = relay->unended == 1;
    if (type == RELAY_DATA && current) {
        relay->left = length;
        relay->broken_since = 0;
        return TRUE;
    }

    g_autofree char *text = g_malloc0(length + 1);
    if (!transfer_bytes(relay, POLLIN, (guint8 *)text, length, error))
        return FALSE;

    *broken = FALSE;
    relay->unended -= type == RELAY_END;
    if (type != RELAY_END || !current)
        return TRUE;
    if (!parse_end_frame(text, error))
        return FALSE;
    relay->broken_since = 0;
    return TRUE;
}

/* Reads up to length bytes from one frame. Returns 0 at the end of the operation. */
static gssize read_relay_frame_payload(ImportRelay *relay, guint8 *data, size_t length,
                                       gboolean *broken, GError **error)
{
    while (!relay->left && relay->unended)
        if (!read_next_relay_frame(relay, broken, error))
            return -1;

    length = MIN(length, relay->left);
    *broken = !transfer_bytes(relay, POLLIN, data, length, error);
    relay->left -= length;
    return *broken ? -1 : (gssize)length;
}

/* ---- operations ---- */

guint import_relay_start_remote_command(ImportRelay *relay, const char *const *argv,
                                        GError **error)
{
    g_autoptr(GString) lines = g_string_new(NULL);
    gboolean fits = TRUE;
    for (const char *const *word = argv; *word; word++) {
        fits = fits && !strchr(*word, '\n');
        g_string_append_printf(lines, "%s%s", word == argv ? "" : "\n", *word);
    }
    if (!fits || lines->len > RELAY_ASK_MAX) {
        wire_error_set(error, WIRE_ERROR_PARAMS, "a name is too long or has a line break");
        return 0;
    }

    g_autofree guint8 *unwanted = g_malloc(relay->left);
    if (!transfer_bytes(relay, POLLIN, unwanted, relay->left, NULL))
        import_relay_close_stream(relay);
    relay->left = 0;

    if (!connect_stream(relay, error) ||
        !send_frame(relay, RELAY_ASK, lines->str, lines->len, error))
        return 0;

    relay->unended++;
    return ++relay->operation;
}

gboolean import_relay_has_unfinished_output(const ImportRelay *relay, guint operation)
{
    return relay->unended && relay->operation == operation;
}

gboolean import_relay_send_input(ImportRelay *relay, const void *data, size_t length,
                                 GError **error)
{
    for (size_t done = 0; done < length; done += RELAY_FRAME_MAX)
        if (!send_frame(relay, RELAY_DATA, (const guint8 *)data + done,
                        MIN(length - done, RELAY_FRAME_MAX), error))
            return FALSE;
    return TRUE;
}

gssize import_relay_read_command_output(ImportRelay *relay, void *data, size_t length,
                                        GError **error)
{
    size_t done = 0;
    for (gssize got = 1; got > 0 && done < length; done += (size_t)got) {
        gboolean broken = FALSE;
        got = read_relay_frame_payload(relay, (guint8 *)data + done, length - done, &broken,
                                       error);
        if (broken)
            import_relay_close_stream(relay);
        if (got < 0)
            return -1;
    }
    return (gssize)done;
}

typedef struct {
    int socket, stream;
} Input;

/* Runs in a thread, since either side may write for a long time before it reads. */
static gpointer forward_socket_to_relay(gpointer data)
{
    const Input *input = data;
    g_autofree guint8 *frame = g_malloc(RELAY_HEAD + RELAY_FRAME_MAX);
    for (ssize_t got; (got = read(input->socket, frame + RELAY_HEAD, RELAY_FRAME_MAX)) != 0;) {
        if (got < 0 && errno == EINTR)
            continue;
        relay_encode_frame_header(frame, RELAY_DATA, (size_t)got);
        if (got < 0 || !io_send_all(input->stream, frame, RELAY_HEAD + (size_t)got))
            break;
    }

    /* The local program has exited; signal EOF, or the remote one would wait forever. */
    (void)shutdown(input->socket, SHUT_RDWR);
    relay_encode_frame_header(frame, RELAY_DATA, 0);
    (void)io_send_all(input->stream, frame, RELAY_HEAD);
    return NULL;
}

gboolean import_relay_pump(ImportRelay *relay, int socket,
                           void (*moved)(size_t bytes, gpointer user), gpointer user,
                           GError **error)
{
    g_autofree guint8 *piece = g_malloc(RELAY_FRAME_MAX);
    Input input = {socket, relay->stream};
    GThread *sender = g_thread_new("relay", forward_socket_to_relay, &input);

    gboolean broken = FALSE;
    gssize got;
    while ((got = read_relay_frame_payload(relay, piece, RELAY_FRAME_MAX, &broken, error)) >
           0) {
        (void)io_send_all(socket, piece, (size_t)got);
        moved((size_t)got, user);
    }

    (void)shutdown(socket, SHUT_RDWR);
    if (broken)
        (void)shutdown(relay->stream, SHUT_RDWR);
    (void)g_thread_join(sender);
    if (broken)
        import_relay_close_stream(relay);
    return got == 0;
}

gboolean import_relay_should_retry(ImportRelay *relay, GError **failure)
{
    const gint64 now = g_get_monotonic_time();
    const int timeout = relay->name ? IMPORT_RELAY_RECONNECT_TIMEOUT : FIRST_CONTACT_TIMEOUT;
    if (wire_error_code(*failure) != WIRE_ERROR_UNREACHABLE || !relay->id)
        return FALSE;

    if (!relay->broken_since) {
        relay->broken_since = now;
        relay->interruptions++;
        if (relay->name)
            job_log(relay->job, "%s; waiting up to %d minutes to resume", (*failure)->message,
                    timeout / 60);
    }

    if (relay->interruptions > INTERRUPTIONS_MAX)
        return wire_fail_prefix(failure,
                                "given up after %d interruptions: ", INTERRUPTIONS_MAX);
    if (now - relay->broken_since > (gint64)timeout * G_USEC_PER_SEC)
        return wire_fail_prefix(failure, "given up after waiting for %d s: ", timeout);

    g_clear_error(failure);
    job_report_progress(relay->job, -1,
                        relay->stream < 0 ? "waiting for the client: run the same command again"
                                          : "waiting for the source host");
    return wait_sleep_cancellable(relay->job,
                                  relay->stream >= 0 ? PAUSE * G_TIME_SPAN_SECOND : 0, failure);
}

static gboolean run_remote_command_once(ImportRelay *relay, const char *const *argv,
                                        GString *answer, GError **error)
{
    char piece[1 << 14];
    g_string_truncate(answer, 0);
    if (!import_relay_start_remote_command(relay, argv, error))
        return FALSE;

    for (gssize got;
         (got = import_relay_read_command_output(relay, piece, sizeof piece, error)) != 0;) {
        if (got < 0)
            return FALSE;
        if (g_string_append_len(answer, piece, got)->len > IMPORT_RELAY_ANSWER_MAX)
            return wire_fail(error, WIRE_ERROR_LIMIT, "a reply is longer than %u MiB",
                             IMPORT_RELAY_ANSWER_MAX >> 20);
    }
    return TRUE;
}

GString *import_relay_run_remote_command(ImportRelay *relay, const char *const *argv,
                                         GError **error)
{
    g_autoptr(GString) answer = g_string_new(NULL);
    g_autoptr(GError) failure = NULL;
    while (!run_remote_command_once(relay, argv, answer, &failure))
        if (!import_relay_should_retry(relay, &failure))
            return wire_pass_null(error, &failure);
    return g_steal_pointer(&answer);
}

/* ---- opening and closing ---- */

ImportRelay *import_relay_new(int stream, const char *name)
{
    ImportRelay *relay = g_atomic_rc_box_new0(ImportRelay);
    *relay = (ImportRelay){.name = g_strdup(name), .stream = stream, .offer = -1};
    return relay;
}

static void clear_import_relay(gpointer data)
{
    ImportRelay *relay = data;
    import_relay_close_stream(relay);
    g_free(relay->id);
    g_free(relay->name);
}

ImportRelay *import_relay_ref(ImportRelay *relay)
{
    return g_atomic_rc_box_acquire(relay);
}

void import_relay_close(ImportRelay *relay)
{
    if (relay)
        g_atomic_rc_box_release_full(relay, clear_import_relay);
}

const char *import_relay_get_remote_name(const ImportRelay *relay)
{
    return relay->name;
}

static const ImportFormat *detect_proxmox_or_esxi(ImportRelay *relay, GError **error)
{
    g_autoptr(GString) system =
        import_relay_run_remote_command(relay, RELAY_ARGV("system", "name"), error);
    if (!system)
        return NULL;

    if (g_str_equal(system->str, "proxmox\n"))
        return &import_format_proxmox_host;
    if (g_str_equal(system->str, "esxi\n"))
        return &import_format_esxi_host;
    return wire_fail_null(
        error, WIRE_ERROR_PARAMS,
        "%s is neither a Proxmox VE nor an ESXi host: it has no /etc/pve and no "
        "vim-cmd",
        relay->name);
}

gboolean import_relay_open(const char *id, const Job *job, ImportSourceRef *from,
                           const ImportFormat **host_format, GError **error)
{
    g_autoptr(ImportRelay) relay = import_relay_new(-1, NULL);
    relay->id = g_strndup(id, RELAY_ID_LENGTH);
    relay->job = job;

    g_autoptr(GString) about =
        import_relay_run_remote_command(relay, RELAY_ARGV("about"), error);
    if (!about)
        return FALSE;

    g_auto(GStrv) lines = g_strsplit(about->str, "\n", 3);
    if (g_strv_length(lines) != 3)
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "the client sent an invalid description of the import source");
    relay->name = g_utf8_make_valid(lines[1], -1);

    *host_format = NULL;
    if (g_str_equal(lines[0], "file")) {
        g_autoptr(ImportOrigin) origin = import_client_file_source_new(relay);
        if (!(from->file = import_origin_open_file(origin, lines[2], error)))
            return FALSE;
    } else if (!(*host_format = detect_proxmox_or_esxi(relay, error))) {
        return FALSE;
    }

    from->relay = g_steal_pointer(&relay);
    return TRUE;
}
