#include "backend/guest/kvm/inside/clock.h"

#include "backend/base/wait.h"
#include "backend/guest/kvm/spec/xml.h"

enum { DATE_SECONDS = 10, CONNECT_SECONDS = 5 };

/* The guest agent needs hwclock, which Debian's and Ubuntu's images lack. */
static gboolean run_date(KvmDomain *domain, GError **error)
{
    const gint64 now = (g_get_real_time() + G_USEC_PER_SEC / 2) / G_USEC_PER_SEC;
    g_autofree char *time = g_strdup_printf("@%" G_GINT64_FORMAT, now);
    const char *const command[] = {"/bin/date", "-s", time, NULL};

    return kvm_exec_quietly(domain, command, DATE_SECONDS, error);
}

static gboolean set_time(KvmDomain *domain, GError **error)
{
    const gint64 now = g_get_real_time();
    const unsigned nanoseconds = (unsigned)(now % G_USEC_PER_SEC) * 1000;
    if (virDomainSetTime(domain, now / G_USEC_PER_SEC, nanoseconds, 0) == 0)
        return TRUE;

    if (virGetLastErrorCode() == VIR_ERR_AGENT_UNRESPONSIVE)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "its guest agent does not answer");
    return run_date(domain, error);
}

static gboolean has_guest_agent(KvmDomain *domain)
{
    g_autoptr(KvmXml) xml = kvm_domain_settings_xml(domain, 0, NULL);
    return xml && kvm_xml_summary(xml).agent;
}

void kvm_clock_set(const KvmAction *action)
{
    if (!has_guest_agent(action->domain)) {
        job_log(action->job, "the clock of %s is not set: it has no guest agent", action->name);
        return;
    }

    g_autoptr(GError) failure = NULL;
    if (!set_time(action->domain, &failure))
        job_warn(action->job, "the clock of %s may be behind, so set it in the VM: %s",
                 action->name, failure->message);
}

void kvm_clock_set_after_restore(const KvmAction *action)
{
    Waiter waiter =
        waiter_with_retry_timeout(action->job, CONNECT_SECONDS, G_USEC_PER_SEC / 10);
    while (!has_guest_agent(action->domain) && wait_before_retry(&waiter))
        ;

    kvm_clock_set(action);
}
