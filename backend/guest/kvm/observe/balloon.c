/* The virtio balloon of a running VM: GuestBalloonOps. */
#include "backend/guest/spec/balloon.h"
#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/spec/balloon.h"
#include "backend/guest/kvm/spec/spec.h"

/* A backup is a job too, but it leaves the memory alone, and may last for hours. */
static gboolean read_is_moving(KvmDomain *domain, gboolean *is_moving, GError **error)
{
    virTypedParameterPtr parameters = NULL;
    int type = VIR_DOMAIN_JOB_NONE, count = 0, operation = VIR_DOMAIN_JOB_OPERATION_UNKNOWN;
    if (virDomainGetJobStats(domain, &type, &parameters, &count, 0) < 0)
        return kvm_domain_fail(error, domain, "cannot read the job of ", "");

    (void)virTypedParamsGetInt(parameters, count, VIR_DOMAIN_JOB_OPERATION, &operation);
    virTypedParamsFree(parameters, count);
    *is_moving = type != VIR_DOMAIN_JOB_NONE && operation != VIR_DOMAIN_JOB_OPERATION_BACKUP;
    return TRUE;
}

static gboolean read_settings(KvmDomain *domain, GuestBalloon *balloon, GError **error)
{
    g_autoptr(GuestSpec) saved = kvm_domain_spec(domain, TRUE, error);
    if (!saved)
        return FALSE;
    g_autoptr(KvmXml) xml = kvm_domain_settings_xml(domain, 0, error);
    if (!xml)
        return FALSE;

    g_autoptr(GuestSpec) live = kvm_spec_read(xml);
    balloon->least = saved->balloon_min;
    balloon->most = MIN(live->memory, saved->balloon ? saved->balloon : saved->memory);
    balloon->size = live->balloon ? live->balloon : live->memory;
    balloon->is_pinned = !kvm_balloon_deflates(xml) || kvm_balloon_find_obstacle(live) != NULL;
    return TRUE;
}

static gboolean read_statistics(KvmDomain *domain, GuestBalloon *balloon, GError **error)
{
    virDomainMemoryStatStruct stats[VIR_DOMAIN_MEMORY_STAT_NR];
    const int count = virDomainMemoryStats(domain, stats, G_N_ELEMENTS(stats), 0);
    if (count < 0)
        return kvm_domain_fail(error, domain, "cannot read the memory use of ", "");

    kvm_balloon_read_statistics(stats, count, balloon);
    return TRUE;
}

static gboolean read_balloon(const GuestSettings *settings, const char *native,
                             GuestBalloon *balloon, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;

    GuestBalloon found = {0};
    if (!read_is_moving(domain, &found.is_moving, error))
        return FALSE;
    if (!read_settings(domain, &found, error))
        return FALSE;
    if (!found.is_moving && !read_statistics(domain, &found, error))
        return FALSE;

    *balloon = found;
    return TRUE;
}

static gboolean resize_balloon(const GuestSettings *settings, const char *native, gint64 size,
                               GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;

    if (virDomainSetMemoryFlags(domain, (unsigned long)(size / 1024), VIR_DOMAIN_AFFECT_LIVE) <
        0)
        return kvm_domain_fail(error, domain, "cannot resize the balloon of ", "");
    return TRUE;
}

const GuestBalloonOps guest_balloon_kvm = {.read = read_balloon, .resize = resize_balloon};
