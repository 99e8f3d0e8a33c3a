/* Operations that wait for the guest: shutdown, reboot, stop. */
#include "backend/guest/kvm/action.h"
#include "backend/guest/kvm/spec/xml.h"
#include "backend/wire/params/guest.h"

#include <signal.h>

enum {
    TIMEOUT_DEFAULT = 180,              /* seconds */
    ASK_JOB_EVERY = G_USEC_PER_SEC / 5, /* interval between checks for cancellation */
};

typedef struct {
    const KvmAction *act;
    gboolean reboot;     /* wait for a reboot or a stop; if FALSE, only for a stop */
    GAsyncQueue *events; /* one entry is pushed per awaited reboot or stop event */
    gint64 deadline;
} Wait;

static void on_lifecycle(virConnectPtr connection, virDomainPtr domain, int event, int detail,
                         void *events)
{
    if (event == VIR_DOMAIN_EVENT_STOPPED)
        g_async_queue_push(events, events);
}

static void on_reboot(virConnectPtr connection, virDomainPtr domain, void *events)
{
    g_async_queue_push(events, events);
}

static gint64 shutdown_timeout_seconds(const KvmAction *action)
{
    const GuestShutdownParams params = guest_shutdown_params(action->params);
    return WIRE_OR(params, timeout, TIMEOUT_DEFAULT);
}

/* Returns libvirt's callback ID, or -1. The callback holds its own reference to the queue,
 * since it may still run after it is deregistered. */
static int subscribe_to_domain_event(const Wait *wait, int event,
                                     virConnectDomainEventGenericCallback callback)
{
    int id = virConnectDomainEventRegisterAny(wait->act->connection, wait->act->domain, event,
                                              callback, g_async_queue_ref(wait->events),
                                              (virFreeCallback)g_async_queue_unref);
    if (id < 0)
        g_async_queue_unref(wait->events);
    return id;
}

/* Returns TRUE if the event arrived, or FALSE without an error on timeout. */
static gboolean wait_for_event(const Wait *wait, gint64 until, GError **error)
{
    while (g_get_monotonic_time() < until) {
        if (!job_may_continue(wait->act->job, error))
            return FALSE;
        if (virConnectIsAlive(wait->act->connection) != 1)
            return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                             "lost the connection to libvirt while waiting for vm %s; the "
                             "guest may still carry out the request",
                             wait->act->name);

        gint64 left = until - g_get_monotonic_time();
        if (g_async_queue_timeout_pop(wait->events, (guint64)CLAMP(left, 0, ASK_JOB_EVERY)))
            return TRUE;
    }
    return FALSE;
}

static int send_power_request(const Wait *wait, unsigned reboot_flags, unsigned shutdown_flags)
{
    return wait->reboot ? virDomainReboot(wait->act->domain, reboot_flags)
                        : virDomainShutdownFlags(wait->act->domain, shutdown_flags);
}

/* Tries the guest agent, if connected, for half of the timeout, then ACPI. Returns TRUE if the
 * guest complied, or FALSE without an error on timeout. */
static gboolean request_power_change_and_wait(const Wait *wait, GError **error)
{
    const KvmAction *action = wait->act;
    const char *verb = wait->reboot ? "reboot" : "shut down";
    gboolean asked = FALSE;

    g_autoptr(KvmXml) xml = kvm_domain_settings_xml(action->domain, 0, NULL);
    if (xml && kvm_xml_summary(xml).agent) {
        job_log(action->job, "asking the guest agent to %s", verb);
        job_report_progress(action->job, -1, "waiting for the guest agent");
        if (send_power_request(wait, VIR_DOMAIN_REBOOT_GUEST_AGENT,
                               VIR_DOMAIN_SHUTDOWN_GUEST_AGENT) == 0) {
            GError *failure = NULL;
            asked = TRUE;
            gint64 now = g_get_monotonic_time();
            if (wait_for_event(wait, now + (wait->deadline - now) / 2, &failure))
                return TRUE;
            if (failure)
                return wire_pass(error, &failure);
            job_log(action->job, "the guest did not %s when asked through its agent", verb);
        } else {
            job_log(action->job, "the request to the guest agent failed: %s",
                    virGetLastErrorMessage());
        }
    }

    job_log(action->job, "pressing the power button (ACPI)");
    job_report_progress(action->job, -1,
                        wait->reboot ? "waiting for the reboot" : "waiting for the guest");
    if (send_power_request(wait, VIR_DOMAIN_REBOOT_ACPI_POWER_BTN,
                           VIR_DOMAIN_SHUTDOWN_ACPI_POWER_BTN) < 0) {
        /* The VM may have stopped just now. */
        if (wait_for_event(wait, g_get_monotonic_time() + ASK_JOB_EVERY, NULL))
            return TRUE;
        if (!asked)
            return kvm_fail(error, "vm %s can't be asked to %s", action->name, verb);
    }
    return wait_for_event(wait, wait->deadline, error);
}

/* Subscribes to events before any request is sent, so that none is missed. */
static gboolean change_power_state(const KvmAction *action, gboolean reboot, GError **error)
{
    g_autoptr(GAsyncQueue) events = g_async_queue_new();
    Wait wait = {action, reboot, events};
    int ids[] = {-1, -1};
    ids[0] = subscribe_to_domain_event(&wait, VIR_DOMAIN_EVENT_ID_LIFECYCLE,
                                       VIR_DOMAIN_EVENT_CALLBACK(on_lifecycle));
    if (reboot)
        ids[1] = subscribe_to_domain_event(&wait, VIR_DOMAIN_EVENT_ID_REBOOT,
                                           VIR_DOMAIN_EVENT_CALLBACK(on_reboot));

    wait.deadline = g_get_monotonic_time() + shutdown_timeout_seconds(action) * G_USEC_PER_SEC;
    gboolean done = request_power_change_and_wait(&wait, error);

    for (size_t i = 0; i < G_N_ELEMENTS(ids); i++)
        if (ids[i] >= 0)
            (void)virConnectDomainEventDeregisterAny(action->connection, ids[i]);
    return done;
}

gboolean kvm_action_shutdown(const KvmAction *action, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (change_power_state(action, FALSE, &failure))
        return TRUE;

    gint64 timeout = shutdown_timeout_seconds(action);
    if (failure)
        return wire_pass(error, &failure);
    if (g_strcmp0(guest_shutdown_params(action->params).then, "stop") == 0) {
        job_log(action->job, "%s did not shut down within %d s, stopping it", action->name,
                (int)timeout);
        return kvm_action_stop(action, error);
    }
    return wire_fail(error, WIRE_ERROR_TIMEOUT,
                     "vm %s did not shut down within %d s; give it longer, or stop it",
                     action->name, (int)timeout);
}

/* QEMU lives on, and with it the bitmaps of the last backup. A VM that has powered off instead
 * writes nothing either. */
static gboolean pause_in_firmware(const KvmAction *action, GError **error)
{
    if (virDomainSuspend(action->domain) == 0)
        return TRUE;

    g_autoptr(GError) failure = NULL;
    kvm_error_set(&failure, "vm %s has rebooted, but can't be paused", action->name);
    if (virDomainIsActive(action->domain) == 0)
        return TRUE;
    return wire_pass(error, &failure);
}

gboolean kvm_action_reboot(const KvmAction *action, GError **error)
{
    GError *failure = NULL;
    gboolean done = change_power_state(action, TRUE, &failure);
    if (done && guest_reboot_params(action->params).pause)
        return pause_in_firmware(action, error);
    if (done && virDomainIsActive(action->domain) == 1)
        return TRUE;

    if (done)
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "vm %s stopped instead of rebooting: the guest powered off, or its "
                         "definition says so (on_reboot)",
                         action->name);
    if (failure)
        return wire_pass(error, &failure);
    return wire_fail(error, WIRE_ERROR_TIMEOUT,
                     "vm %s did not reboot within %d s; give it longer, or reset it",
                     action->name, (int)shutdown_timeout_seconds(action));
}

/* After a graceful stop has failed. A timeout means that another of libvirt's jobs blocks the
 * VM. While QEMU lives, that may be a query which hangs in it, and ends with it. */
static gboolean is_worth_killing(const KvmAction *action)
{
    const int code = virGetLastErrorCode();
    if (code != VIR_ERR_OPERATION_TIMEOUT)
        return code != VIR_ERR_OPERATION_INVALID && code != VIR_ERR_NO_DOMAIN;

    const pid_t qemu = (pid_t)kvm_pid_read(action->name);
    return qemu > 0 && kill(qemu, 0) == 0;
}

static gboolean has_stopped(KvmDomain *domain)
{
    const int active = virDomainIsActive(domain);
    return active == 0 || (active < 0 && virGetLastErrorCode() == VIR_ERR_NO_DOMAIN);
}

/* Stops gracefully first, so that QEMU can flush its disks; libvirt gives up on that after a
 * while. Then kills QEMU. */
gboolean kvm_action_stop(const KvmAction *action, GError **error)
{
    job_log(action->job, "stopping %s", action->name);
    if (virDomainDestroyFlags(action->domain, VIR_DOMAIN_DESTROY_GRACEFUL) == 0)
        return TRUE;

    if (is_worth_killing(action)) {
        job_log(action->job, "QEMU did not exit, killing it");
        if (virDomainDestroy(action->domain) == 0)
            return TRUE;
    }

    /* libvirt 11 closes the monitor when its graceful attempt fails, and so ends the VM. */
    g_autoptr(GError) failure = NULL;
    (void)kvm_fail_cannot_destroy(&failure, action->domain, "can't be stopped");
    if (failure->code != WIRE_ERROR_TIMEOUT && has_stopped(action->domain))
        return TRUE;
    return wire_pass(error, &failure);
}
