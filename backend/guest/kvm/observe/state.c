/* Maps a domain's libvirt state to a GuestState, and builds its summary. */
#include "backend/base/io.h"
#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/spec/xml.h"
#include "backend/guest/spec/health_check.h"
#include "backend/guest/spec/spec.h"

#include <fcntl.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

GuestState kvm_state_from_libvirt(int state, int reason, gboolean saved)
{
    switch (state) {
    case VIR_DOMAIN_RUNNING:
    case VIR_DOMAIN_BLOCKED:
        return GUEST_STATE_RUNNING;
    case VIR_DOMAIN_PAUSED:
        return reason == VIR_DOMAIN_PAUSED_STARTING_UP ? GUEST_STATE_STARTING
               : reason == VIR_DOMAIN_PAUSED_CRASHED   ? GUEST_STATE_CRASHED
                                                       : GUEST_STATE_PAUSED;
    case VIR_DOMAIN_PMSUSPENDED:
        return GUEST_STATE_PAUSED;
    case VIR_DOMAIN_SHUTDOWN:
        return GUEST_STATE_STOPPING;
    case VIR_DOMAIN_CRASHED:
        return GUEST_STATE_CRASHED;
    case VIR_DOMAIN_SHUTOFF:
        return saved                                  ? GUEST_STATE_SAVED
               : reason == VIR_DOMAIN_SHUTOFF_CRASHED ? GUEST_STATE_CRASHED
                                                      : GUEST_STATE_STOPPED;
    default:
        return GUEST_STATE_UNKNOWN;
    }
}

static const char *const running_reasons[] = {
    [VIR_DOMAIN_RUNNING_MIGRATED] = "migrated here",
    [VIR_DOMAIN_RUNNING_RESTORED] = "restored",
    [VIR_DOMAIN_RUNNING_FROM_SNAPSHOT] = "from snapshot",
    [VIR_DOMAIN_RUNNING_MIGRATION_CANCELED] = "migration cancelled",
    [VIR_DOMAIN_RUNNING_SAVE_CANCELED] = "saving cancelled",
    [VIR_DOMAIN_RUNNING_WAKEUP] = "woke up",
    [VIR_DOMAIN_RUNNING_CRASHED] = "guest crashed",
    [VIR_DOMAIN_RUNNING_POSTCOPY] = "post-copy migration",
    [VIR_DOMAIN_RUNNING_POSTCOPY_FAILED] = "post-copy migration failed",
};

static const char *const paused_reasons[] = {
    [VIR_DOMAIN_PAUSED_USER] = "by somebody",
    [VIR_DOMAIN_PAUSED_MIGRATION] = "migrating",
    [VIR_DOMAIN_PAUSED_SAVE] = "being saved",
    [VIR_DOMAIN_PAUSED_DUMP] = "being dumped",
    [VIR_DOMAIN_PAUSED_IOERROR] = "disk error",
    [VIR_DOMAIN_PAUSED_WATCHDOG] = "watchdog",
    [VIR_DOMAIN_PAUSED_FROM_SNAPSHOT] = "from snapshot",
    [VIR_DOMAIN_PAUSED_SHUTTING_DOWN] = "shutting down",
    [VIR_DOMAIN_PAUSED_SNAPSHOT] = "snapshot being taken",
    [VIR_DOMAIN_PAUSED_CRASHED] = "guest crashed",
    [VIR_DOMAIN_PAUSED_POSTCOPY] = "post-copy migration",
    [VIR_DOMAIN_PAUSED_POSTCOPY_FAILED] = "post-copy migration failed",
};

static const char *const off_reasons[] = {
    [VIR_DOMAIN_SHUTOFF_SHUTDOWN] = "shut down",
    [VIR_DOMAIN_SHUTOFF_DESTROYED] = "stopped hard",
    [VIR_DOMAIN_SHUTOFF_CRASHED] = "QEMU ended",
    [VIR_DOMAIN_SHUTOFF_MIGRATED] = "migrated away",
    [VIR_DOMAIN_SHUTOFF_SAVED] = "saved",
    [VIR_DOMAIN_SHUTOFF_FAILED] = "did not start",
    [VIR_DOMAIN_SHUTOFF_FROM_SNAPSHOT] = "from snapshot",
    [VIR_DOMAIN_SHUTOFF_DAEMON] = "stopped by libvirt",
};

const char *kvm_state_reason(int state, int reason)
{
    switch (state) {
    case VIR_DOMAIN_RUNNING:
        return (size_t)reason < G_N_ELEMENTS(running_reasons) ? running_reasons[reason] : NULL;
    case VIR_DOMAIN_PAUSED:
        return (size_t)reason < G_N_ELEMENTS(paused_reasons) ? paused_reasons[reason] : NULL;
    case VIR_DOMAIN_PMSUSPENDED:
        return "asleep";
    case VIR_DOMAIN_SHUTOFF:
        return (size_t)reason < G_N_ELEMENTS(off_reasons) ? off_reasons[reason] : NULL;
    case VIR_DOMAIN_CRASHED:
        return reason == VIR_DOMAIN_CRASHED_PANICKED ? "guest panicked" : NULL;
    default:
        return NULL;
    }
}

static GuestCause cause_of_shutoff(int reason)
{
    switch (reason) {
    case VIR_DOMAIN_SHUTOFF_SHUTDOWN:
        return GUEST_CAUSE_SHUT_DOWN;
    case VIR_DOMAIN_SHUTOFF_DESTROYED:
        return GUEST_CAUSE_FORCED_OFF;
    case VIR_DOMAIN_SHUTOFF_MIGRATED:
        return GUEST_CAUSE_MIGRATED;
    default:
        return GUEST_CAUSE_OTHER;
    }
}

static GuestCause cause_from_libvirt(int state, int reason)
{
    if (state == VIR_DOMAIN_SHUTOFF)
        return cause_of_shutoff(reason);
    if (state == VIR_DOMAIN_PMSUSPENDED)
        return GUEST_CAUSE_OPERATION;
    if (state != VIR_DOMAIN_PAUSED)
        return GUEST_CAUSE_OTHER;

    switch (reason) {
    case VIR_DOMAIN_PAUSED_USER:
        return GUEST_CAUSE_PAUSE_REQUEST;
    case VIR_DOMAIN_PAUSED_IOERROR:
        return GUEST_CAUSE_DISK_ERROR;
    case VIR_DOMAIN_PAUSED_MIGRATION:
    case VIR_DOMAIN_PAUSED_POSTCOPY:
    case VIR_DOMAIN_PAUSED_POSTCOPY_FAILED:
    case VIR_DOMAIN_PAUSED_SAVE:
    case VIR_DOMAIN_PAUSED_DUMP:
    case VIR_DOMAIN_PAUSED_SNAPSHOT:
    case VIR_DOMAIN_PAUSED_FROM_SNAPSHOT:
    case VIR_DOMAIN_PAUSED_SHUTTING_DOWN:
        return GUEST_CAUSE_OPERATION;
    default:
        return GUEST_CAUSE_OTHER;
    }
}

typedef struct {
    GuestState state;
    GuestCause cause;
    const char *reason;
} DomainStatus;

static gboolean read_status(KvmDomain *domain, DomainStatus *status, GError **error)
{
    int number, why;
    if (virDomainGetState(domain, &number, &why, 0) < 0)
        return kvm_domain_fail(error, domain, "the state of ", "can't be read");
    gboolean saved =
        number == VIR_DOMAIN_SHUTOFF && virDomainHasManagedSaveImage(domain, 0) == 1;
    *status = (DomainStatus){.state = kvm_state_from_libvirt(number, why, saved),
                             .cause = cause_from_libvirt(number, why),
                             .reason = kvm_state_reason(number, why)};
    return TRUE;
}

gboolean kvm_state_read(KvmDomain *domain, GuestState *state, GError **error)
{
    DomainStatus status = {0};
    if (!read_status(domain, &status, error))
        return FALSE;

    *state = status.state;
    return TRUE;
}

/* Returns a process's start time in seconds since 1970, from field 22 of /proc/PID/stat (ticks
 * since boot, see proc(5)). */
static gint64 process_start_time(gint64 pid)
{
    guint64 ticks;
    g_autofree char *text = io_read_text("/proc/%" G_GINT64_FORMAT "/stat", pid);
    /* The process name may contain any character. */
    const char *rest = text ? strrchr(text, ')') : NULL;
    if (!rest)
        return 0;

    g_auto(GStrv) fields = g_strsplit(rest, " ", 32);
    if (g_strv_length(fields) < 21 ||
        !g_ascii_string_to_unsigned(fields[20], 10, 0, G_MAXINT64, &ticks, NULL))
        return 0;

    struct timespec up;
    clock_gettime(CLOCK_BOOTTIME, &up);
    double age = (double)up.tv_sec + (double)up.tv_nsec / 1e9 -
                 (double)ticks / (double)sysconf(_SC_CLK_TCK);
    return (gint64)((double)g_get_real_time() / 1e6 - age);
}

/* Returns the PID in libvirt's NAME.pid, or 0 if there is none. */
static gint64 read_pid_file(const char *name)
{
    gint64 pid = 0;
    g_autofree char *path = g_strdup_printf("/run/libvirt/qemu/%s.pid", name);
    g_autoptr(GString) text = strchr(name, '/') ? NULL : io_read_file(AT_FDCWD, path, 32);
    if (text)
        (void)g_ascii_string_to_signed(g_strstrip(text->str), 10, 1, G_MAXINT32, &pid, NULL);
    return pid;
}

gint64 kvm_pid_read(const char *name)
{
    /* libvirt may escape the name as in XML. */
    g_autofree char *escaped = g_markup_escape_text(name, -1);
    gint64 pid = read_pid_file(name);
    return pid ? pid : read_pid_file(escaped);
}

static gboolean has_pending_changes(KvmDomain *domain, const KvmXml *live,
                                    const char *definition)
{
    g_autoptr(KvmXml) saved = kvm_xml_parse_settings(definition, NULL);
    if (!saved)
        return FALSE;
    if (kvm_xml_differ(live, saved))
        return TRUE;

    if (!kvm_xml_has_exact_cpu_model(saved))
        return FALSE;
    g_autoptr(KvmXml) migratable =
        kvm_domain_settings_xml(domain, VIR_DOMAIN_XML_MIGRATABLE, NULL);
    return migratable && kvm_xml_cpu_differs(migratable, saved);
}

static gboolean has_balloon_min(const char *definition)
{
    /* This runs at every event, and most VMs have none. */
    if (!strstr(definition, "balloon_min"))
        return FALSE;

    g_autoptr(GuestSpec) spec = guest_driver_kvm.read_spec(definition, NULL);
    return spec && spec->balloon_min;
}

static void summarize_saved_definition(GuestSummary *summary, const char *text)
{
    summary->definition = guest_definition_hash(text, strlen(text));
    summary->check = health_check_find(text, guest_driver_kvm.read_spec);
    summary->balloons = has_balloon_min(text);
}

GuestSummary *kvm_summary_read(KvmDomain *domain, GError **error)
{
    DomainStatus status = {0};
    char native[VIR_UUID_STRING_BUFLEN];
    int autostart = 0;
    if (virDomainGetUUIDString(domain, native) < 0)
        return NULL;

    g_autofree char *saved = kvm_domain_xml_text(domain, VIR_DOMAIN_XML_INACTIVE, error);
    if (!saved)
        return NULL;
    if (!read_status(domain, &status, error))
        return NULL;

    gboolean persistent = virDomainIsPersistent(domain) == 1;
    gboolean active = virDomainIsActive(domain) == 1;
    g_autoptr(KvmXml) xml = active ? kvm_domain_settings_xml(domain, 0, error)
                                   : kvm_xml_parse_settings(saved, error);
    if (!xml)
        return NULL;

    if (persistent)
        (void)virDomainGetAutostart(domain, &autostart);

    KvmXmlSummary brief = kvm_xml_summary(xml);
    GuestSummary *summary = g_new0(GuestSummary, 1);
    summary->kind = GUEST_KIND_VM;
    summary->native = g_strdup(native);
    summary->name = g_strdup(virDomainGetName(domain));
    summary->state = status.state;
    summary->cause = status.cause;
    summary->reason = g_strdup(status.reason);
    summary->vcpus = brief.vcpus;
    summary->memory_max = brief.memory_max;
    summary->agent = active && brief.agent;
    summary->autostart = autostart;
    summary->persistent = persistent;
    summary->pending = active && persistent && has_pending_changes(domain, xml, saved);
    if (persistent)
        summarize_saved_definition(summary, saved);
    if (active) {
        summary->pid = (int)kvm_pid_read(summary->name);
        summary->started = summary->pid ? process_start_time(summary->pid) : 0;
    }
    return summary;
}
