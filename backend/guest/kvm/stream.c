/* Connects a VM's serial console or screen to a file descriptor.
 *
 * For a console two threads copy, one in each direction, with blocking calls. A slow reader
 * thus applies backpressure as far as libvirtd and the guest, and nothing is lost. This
 * requires a connection without libvirt's event loop, which would read ahead into memory, and
 * without keepalive, which would end a console whose reader pauses.
 *
 * The threads and the caller, which only waits, signal the end to each other with an eventfd
 * that stays readable. */
#include "backend/base/io.h"
#include "backend/base/pump.h"
#include "backend/guest/kvm/action.h"
#include "backend/guest/kvm/spec/xml.h"

#include <errno.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    PIECE = 16384,
    STUCK_MS = 300,               /* ms after which a send counts as stuck */
    END_TIMEOUT = G_USEC_PER_SEC, /* how long to wait for the threads to end */
};

typedef struct {
    KvmConnection *connection; /* libvirt connection, kept alive by the stream */
    virStreamPtr stream;
    gint sends;         /* atomic: incremented before and after each send, so odd during one */
    int data;           /* a duplicate of the caller's descriptor */
    int end;            /* eventfd */
    GAsyncQueue *ended; /* each copying thread pushes an item here when it exits */
    GError *failure;    /* atomic: set if the stream broke, but not if the guest stopped */
} Console;

static void console_free_members(gpointer pointer)
{
    Console *console = pointer;
    close(console->data);
    close(console->end);
    g_async_queue_unref(console->ended);
    g_clear_error(&console->failure);
    (void)virStreamFree(console->stream);
}

static void console_unref(Console *console)
{
    g_atomic_rc_box_release_full(console, console_free_members);
}

static void announce_console_thread_exit(Console *console)
{
    (void)eventfd_write(console->end, 1);
    g_async_queue_push(console->ended, console);
    console_unref(console);
}

static gpointer copy_from_guest(gpointer pointer)
{
    Console *console = pointer;
    char piece[PIECE];
    for (;;) {
        int length = virStreamRecv(console->stream, piece, sizeof piece);
        if (length < 0) {
            GError *failure = NULL;
            kvm_error_set(&failure, "the console connection failed");
            g_atomic_pointer_set(&console->failure, failure);
        }
        if (length <= 0 || !io_write_all(console->data, piece, (size_t)length))
            break;
    }

    announce_console_thread_exit(console);
    return NULL;
}

static gboolean send_all(virStreamPtr stream, const char *bytes, size_t length)
{
    while (length > 0) {
        int sent = virStreamSend(stream, bytes, length);
        if (sent <= 0)
            return FALSE;
        bytes += sent;
        length -= (size_t)sent;
    }
    return TRUE;
}

static gpointer copy_to_guest(gpointer pointer)
{
    Console *console = pointer;
    char piece[PIECE];
    for (;;) {
        struct pollfd wait[] = {{console->data, POLLIN, 0}, {console->end, POLLIN, 0}};
        if ((poll(wait, G_N_ELEMENTS(wait), -1) < 0 && errno != EINTR) || wait[1].revents)
            break;
        if (!wait[0].revents)
            continue;

        ssize_t length = read(console->data, piece, sizeof piece);
        if (length < 0 && (errno == EINTR || errno == EAGAIN))
            continue;

        g_atomic_int_inc(&console->sends);
        if (length <= 0 || !send_all(console->stream, piece, (size_t)length))
            break;
        g_atomic_int_inc(&console->sends);
    }

    announce_console_thread_exit(console);
    return NULL;
}

/* Wakes the thread that is blocked in libvirt reading the guest's output, which also writes the
 * other thread's input. libvirt 9.0 fails to wake that thread if it was just going to sleep,
 * and then no key arrives until the guest prints something. Any further libvirt call wakes
 * it. */
static gpointer wake_reader(gpointer pointer)
{
    Console *console = pointer;
    unsigned long version;
    (void)virConnectGetLibVersion(console->connection, &version);
    console_unref(console);
    return NULL;
}

/* Waits until a thread ends, or until the caller's peer hangs up while both threads are blocked
 * on something else. */
static void wait_for_console_end(Console *console)
{
    struct pollfd wait[] = {{console->data, 0, 0}, {console->end, POLLIN, 0}};
    int ready, before = 0;
    guint stuck = 0;
    while ((ready = poll(wait, G_N_ELEMENTS(wait), STUCK_MS)) == 0 ||
           (ready < 0 && errno == EINTR)) {
        int sends = g_atomic_int_get(&console->sends);
        stuck = sends % 2 && sends == before ? stuck + 1 : 0;
        before = sends;
        /* Back off exponentially: a guest that reads no input also blocks a send. */
        if (stuck > 0 && (stuck & (stuck - 1)) == 0)
            g_thread_unref(
                g_thread_new("console-wake", wake_reader, g_atomic_rc_box_acquire(console)));
    }

    (void)eventfd_write(console->end, 1);
}

/* Aborts the stream and waits for the threads. One that is still blocked is abandoned, and ends
 * with the process. Returns the error that ended the stream, or NULL. */
static GError *abort_console_stream(Console *console)
{
    gint64 until = g_get_monotonic_time() + END_TIMEOUT;
    /* Take the error first: aborting the stream causes a second, expected error. */
    GError *failure = g_atomic_pointer_exchange(&console->failure, NULL);

    (void)virStreamAbort(console->stream);
    for (int thread = 0; thread < 2; thread++) {
        gint64 left = until - g_get_monotonic_time();
        (void)g_async_queue_timeout_pop(console->ended, (guint64)MAX(left, 0));
    }
    return failure;
}

static gboolean has_console(KvmDomain *domain)
{
    g_autoptr(KvmXml) xml = kvm_domain_settings_xml(domain, 0, NULL);
    if (!xml)
        return TRUE; /* opening the console will report the error */
    const xmlNode *devices = kvm_xml_child(kvm_xml_root(xml), "devices");
    return kvm_xml_child(devices, "console") || kvm_xml_child(devices, "serial");
}

/* libvirt has no specific error code for a console that is in use. */
static gboolean is_console_busy_error(void)
{
    return virGetLastErrorCode() == VIR_ERR_OPERATION_FAILED;
}

/* Returns whether another client has the console now. Called after our stream broke. */
static gboolean was_console_taken_over(KvmConnection *connection, KvmDomain *domain)
{
    g_autoptr(virStream) stream = virStreamNew(connection, 0);
    if (!stream)
        return FALSE;

    gboolean taken = virDomainOpenConsole(domain, NULL, stream, VIR_DOMAIN_CONSOLE_SAFE) < 0 &&
                     is_console_busy_error();
    if (!taken)
        (void)virStreamAbort(stream);
    return taken;
}

static virStreamPtr open_console(KvmConnection *connection, KvmDomain *domain, gboolean take,
                                 GError **error)
{
    const char *name = virDomainGetName(domain);
    if (!has_console(domain))
        return wire_fail_null(
            error, WIRE_ERROR_STATE,
            "vm %s has no serial console; give it a <console type='pty'> device", name);

    g_autoptr(virStream) stream = virStreamNew(connection, 0);
    unsigned flags = VIR_DOMAIN_CONSOLE_SAFE | (take ? VIR_DOMAIN_CONSOLE_FORCE : 0u);
    if (stream && virDomainOpenConsole(domain, NULL, stream, flags) == 0)
        return g_steal_pointer(&stream);

    if (!take && is_console_busy_error())
        return wire_fail_null(
            error, WIRE_ERROR_BUSY,
            "the console of vm %s is in use by somebody else; it can be taken over", name);
    return kvm_fail_null(error, "the console of vm %s can't be opened", name);
}

static gboolean run_console(KvmDomain *domain, const GuestStreamRequest *request,
                            GError **error)
{
    KvmConnection *connection = virDomainGetConnect(domain);
    virStreamPtr stream = open_console(connection, domain, request->take, error);
    if (!stream)
        return FALSE;

    Console *console = g_atomic_rc_box_new0(Console);
    *console = (Console){connection, stream, .data = dup(request->data),
                         .end = eventfd(0, EFD_CLOEXEC), .ended = g_async_queue_new()};
    g_thread_unref(
        g_thread_new("console-out", copy_from_guest, g_atomic_rc_box_acquire(console)));
    g_thread_unref(g_thread_new("console-in", copy_to_guest, g_atomic_rc_box_acquire(console)));

    wait_for_console_end(console);
    g_autoptr(GError) failure = abort_console_stream(console);
    console_unref(console);
    if (!failure)
        return TRUE;

    if (virConnectIsAlive(connection) == 1 && was_console_taken_over(connection, domain))
        return wire_fail(error, WIRE_ERROR_BUSY, "the console of vm %s was taken over",
                         virDomainGetName(domain));
    return wire_pass(error, &failure);
}

/* Reaches QEMU's VNC server through libvirt, and so without a port or a password. */
static gboolean run_vnc_stream(KvmDomain *domain, const GuestStreamRequest *request,
                               GError **error)
{
    g_auto(Descriptor) screen =
        virDomainOpenGraphicsFD(domain, 0, VIR_DOMAIN_OPEN_GRAPHICS_SKIPAUTH);
    if (screen < 0)
        return kvm_domain_fail(error, domain, "the screen of ",
                               "can't be opened; it needs a VNC display, see guest set --vga");
    return pump_copy_both_ways((PumpEnd){request->data, request->data},
                               (PumpEnd){screen, screen}, error);
}

static int write_stream_chunk(virStreamPtr stream, const char *piece, size_t length,
                              void *descriptor)
{
    return io_write_all(*(int *)descriptor, piece, length) ? (int)length : -1;
}

static gboolean write_screenshot(KvmDomain *domain, const GuestStreamRequest *request,
                                 GError **error)
{
    int descriptor = request->data;
    g_autoptr(virStream) stream = virStreamNew(virDomainGetConnect(domain), 0);
    g_autofree char *type = stream ? virDomainScreenshot(domain, stream, 0, 0) : NULL;
    if (!type || virStreamRecvAll(stream, write_stream_chunk, &descriptor) != 0 ||
        virStreamFinish(stream) != 0)
        return kvm_domain_fail(error, domain, "the screen of ", "cannot be captured");
    return TRUE;
}

gboolean kvm_run_console_or_exec_stream(const GuestSettings *settings, const char *native,
                                        const GuestStreamRequest *request, int *exit_status,
                                        GError **error)
{
    g_auto(KvmAction) action = {.settings = settings, .native = native};
    action.kind = request->kind == GUEST_STREAM_EXEC ? GUEST_ACTION_EXEC : GUEST_ACTION_CONSOLE;
    if (!kvm_action_open_domain(&action, error))
        return FALSE;

    if (request->kind == GUEST_STREAM_SHELL)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "vm %s has no shell to attach to: VMs have a console only",
                         action.name);
    if (!kvm_action_check_state(&action, error))
        return FALSE;

    KvmDomain *domain = action.domain;
    if (request->kind == GUEST_STREAM_EXEC)
        return kvm_exec_via_guest_agent(domain, request, exit_status, error);

    gboolean ok;
    if (request->kind == GUEST_STREAM_SCREEN)
        ok = run_vnc_stream(domain, request, error);
    else if (request->kind == GUEST_STREAM_PICTURE)
        ok = write_screenshot(domain, request, error);
    else
        ok = run_console(domain, request, error);
    if (ok)
        *exit_status = -1;
    return ok;
}
