/* The connection to libvirt's daemon, and its errors. */
#include "backend/guest/kvm/busy.h"
#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/observe/events.h"
#include "backend/guest/kvm/snapshot/definition_cache.h"
#include "backend/guest/kvm/spec/xml.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"

#include <string.h>
#include <unistd.h>

enum { CONNECT_SECONDS = 60, RETRY_US = 500000 };

/* libvirt prints each error to stderr unless told otherwise. */
static void ignore_libvirt_error(void *user, virErrorPtr error)
{
}

KvmConnection *kvm_connect(const char *uri, GError **error)
{
    static gsize once;
    if (g_once_init_enter(&once)) {
        (void)virInitialize();
        virSetErrorFunc(NULL, ignore_libvirt_error);
        g_once_init_leave(&once, 1);
    }

    virConnectPtr connection = virConnectOpen(uri);
    if (!connection)
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE,
                       "libvirt at %s can't be reached: %s; install libvirt-daemon-system, or "
                       "start it with systemctl start libvirtd",
                       uri, virGetLastErrorMessage());
    return connection;
}

typedef struct {
    KvmConnection *connection;
    const char *uri; /* interned */
    gboolean has_events;
    pid_t process;
} ThreadConnection;

static void thread_connection_free(gpointer data)
{
    ThreadConnection *own = data;

    /* In a forked child, any call on the parent's connection hangs. */
    if (own->process == getpid())
        kvm_disconnect(own->connection);
    g_free(own);
}

static gboolean can_reuse(const ThreadConnection *own, const char *uri)
{
    if (!own || own->process != getpid())
        return FALSE;
    if (!g_str_equal(own->uri, uri) || own->has_events != kvm_events_are_running())
        return FALSE;

    /* Without the event loop, only a call shows that libvirtd has been restarted. */
    unsigned long version;
    return virConnectGetLibVersion(own->connection, &version) == 0;
}

KvmConnection *kvm_thread_connection(const char *uri, GError **error)
{
    static GPrivate key = G_PRIVATE_INIT(thread_connection_free);
    ThreadConnection *own = g_private_get(&key);

    if (!can_reuse(own, uri)) {
        g_private_replace(&key, NULL);
        const gboolean has_events = kvm_events_are_running();
        KvmConnection *connection = kvm_connect(uri, error);
        if (!connection)
            return NULL;

        own = g_new(ThreadConnection, 1);
        *own = (ThreadConnection){connection, g_intern_string(uri), has_events, getpid()};
        g_private_set(&key, own);
    }

    (void)virConnectRef(own->connection);
    return own->connection;
}

KvmConnection *kvm_connect_with_retry(const char *uri, GError **error)
{
    Waiter waiter = waiter_with_retry_timeout(NULL, CONNECT_SECONDS, RETRY_US);
    for (;;) {
        g_autoptr(GError) failure = NULL;
        KvmConnection *connection = kvm_connect(uri, &failure);
        if (connection)
            return connection;
        if (!wait_before_retry(&waiter))
            return wire_pass_null(error, &failure);
    }
}

void kvm_disconnect(KvmConnection *connection)
{
    if (connection)
        (void)virConnectClose(connection);
}

void kvm_domain_free(KvmDomain *domain)
{
    if (domain)
        (void)virDomainFree(domain);
}

KvmDomain *kvm_domain_find(KvmConnection *connection, const char *native, GError **error)
{
    kvm_domain_wait_while_marked_busy(native);
    virDomainPtr domain = virDomainLookupByUUIDString(connection, native);
    if (domain)
        return domain;

    if (virGetLastErrorCode() == VIR_ERR_NO_DOMAIN)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND,
                              "libvirt has no domain %s any more: it was undefined, or it was "
                              "transient and has stopped",
                              native);
    return kvm_fail_null(error, "the libvirt domain %s can't be looked up", native);
}

gboolean kvm_domain_find_optional(KvmConnection *connection, const char *native,
                                  KvmDomain **domain, GError **error)
{
    g_autoptr(GError) failure = NULL;
    *domain = kvm_domain_find(connection, native, &failure);
    return *domain || failure->code == WIRE_ERROR_NOT_FOUND || wire_pass(error, &failure);
}

KvmDomain *kvm_domain_open(const GuestSettings *settings, const char *native, GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_thread_connection(settings->libvirt_uri, error);
    if (!connection)
        return NULL;
    return kvm_domain_find(connection, native, error);
}

char *kvm_domain_xml_text(KvmDomain *domain, unsigned flags, GError **error)
{
    char *text = flags == VIR_DOMAIN_XML_INACTIVE ? kvm_definition_cache_read(domain)
                                                  : virDomainGetXMLDesc(domain, flags);
    if (!text)
        return kvm_domain_fail_null(error, domain, "the definition of ", "can't be read");
    return text;
}

KvmXml *kvm_domain_xml(KvmDomain *domain, unsigned flags, GError **error)
{
    g_autofree char *text = kvm_domain_xml_text(domain, flags, error);
    if (!text)
        return NULL;
    return kvm_xml_parse(text, strlen(text), error);
}

KvmXml *kvm_domain_settings_xml(KvmDomain *domain, unsigned flags, GError **error)
{
    g_autofree char *text = kvm_domain_xml_text(domain, flags, error);
    if (!text)
        return NULL;
    return kvm_xml_parse_settings(text, error);
}

static WireErrorCode map_error_code(int code)
{
    switch (code) {
    case VIR_ERR_NO_DOMAIN:
    case VIR_ERR_NO_STORAGE_VOL:
    case VIR_ERR_NO_STORAGE_POOL:
        return WIRE_ERROR_NOT_FOUND;
    case VIR_ERR_OPERATION_INVALID:
        return WIRE_ERROR_STATE;
    case VIR_ERR_OPERATION_TIMEOUT:
        return WIRE_ERROR_TIMEOUT;
    case VIR_ERR_OPERATION_ABORTED:
        return WIRE_ERROR_CANCELLED;
    case VIR_ERR_RESOURCE_BUSY:
        return WIRE_ERROR_BUSY;
    case VIR_ERR_ACCESS_DENIED:
    case VIR_ERR_OPERATION_DENIED:
    case VIR_ERR_AUTH_FAILED:
        return WIRE_ERROR_NOT_ALLOWED;
    case VIR_ERR_NO_CONNECT:
    case VIR_ERR_INVALID_CONN:
    case VIR_ERR_RPC:
    case VIR_ERR_AGENT_UNRESPONSIVE:
        return WIRE_ERROR_UNAVAILABLE;
    default:
        return WIRE_ERROR_FAILED;
    }
}

/* Returns the words to append to libvirt's reason, or "". */
static const char *find_advice(const char *reason)
{
    static const char *const advice[][2] = {
        /* Gantry's installer omits the package with QXL, since it pulls in desktop libraries.
         */
        {"video model 'qxl'",
         "; install the package qemu-system-modules-spice, or choose another display"},
        {"does not support O_DIRECT",
         "; set that disk's cache mode to writeback, or move it to another storage"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(advice); i++)
        if (strstr(reason, advice[i][0]))
            return advice[i][1];
    return "";
}

static void set_gerror_from_libvirt(GError **error, const virError *last, const char *what)
{
    const char *reason = last && last->message ? last->message : "libvirt gave no reason";
    wire_error_set(error, map_error_code(last ? last->code : VIR_ERR_OK), "%s: %s%s", what,
                   reason, find_advice(reason));
}

void kvm_error_set(GError **error, const char *format, ...)
{
    g_autofree char *what = TEXT_FROM_ARGUMENTS(format);
    set_gerror_from_libvirt(error, virGetLastError(), what);
}

void kvm_domain_error_set(GError **error, KvmDomain *domain, const char *before,
                          const char *after)
{
    virErrorPtr last = virSaveLastError();
    g_autofree char *what =
        g_strdup_printf("%svm %s %s", before, virDomainGetName(domain), after);
    set_gerror_from_libvirt(error, last, what);
    virFreeError(last);
}

/* Detects a VM whose start was interrupted by the death of libvirtd, which leaves a status
 * file. The next libvirtd (seen with 9.0) regards the VM as starting, without a process, and
 * makes every operation on it wait for the old job. */
static gboolean is_stuck_starting(KvmDomain *domain)
{
    int state = VIR_DOMAIN_NOSTATE, reason = 0;
    return virDomainGetState(domain, &state, &reason, 0) == 0 && state == VIR_DOMAIN_PAUSED &&
           reason == VIR_DOMAIN_PAUSED_STARTING_UP;
}

gboolean kvm_fail_cannot_destroy(GError **error, KvmDomain *domain, const char *after)
{
    /* Take libvirt's error first, since reading the state resets it. */
    g_autoptr(GError) failure = NULL;
    kvm_domain_error_set(&failure, domain, "", after);
    if (failure->code != WIRE_ERROR_TIMEOUT || !is_stuck_starting(domain))
        return wire_pass(error, &failure);
    const char *name = virDomainGetName(domain);
    return wire_fail(error, WIRE_ERROR_TIMEOUT,
                     "vm %s %s: libvirt is waiting for it to finish starting. If libvirtd was "
                     "killed during the start, it waits forever: stop libvirtd, remove "
                     "/run/libvirt/qemu/%s.xml, and start it again; other VMs keep running",
                     name, after, name);
}
