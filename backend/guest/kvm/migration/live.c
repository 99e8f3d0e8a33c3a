/* Runs libvirt's migration in a thread, with this process connected to both daemons. The
 * calling thread reports progress and handles cancellation. */
#include "backend/base/text.h"
#include "backend/guest/kvm/host_io.h"
#include "backend/guest/kvm/migration/migration.h"
#include "backend/guest/kvm/observe/events.h"
#include "backend/guest/kvm/observe/files.h"
#include "backend/guest/kvm/spec/edit.h"

enum { LOOK_US = 250000 };
enum { DOWNTIME_FIRST = 300 }; /* ms */
/* Limits on the memory sent, in multiples of the first pass's bytes: while the VM's CPUs are
 * fully throttled, and in total. */
enum { COPIES_THROTTLED = 5, COPIES_MAX = 30, THROTTLE_MAX = 99 };
/* Keepalive after which libvirt drops a connection; long, since a busy host may stall. */
enum { KEEPALIVE_INTERVAL = 5, KEEPALIVE_COUNT = 24 };

typedef struct {
    const GuestLiveMigration *move;
    KvmDomain *domain;
    KvmConnection *target;
    virTypedParameterPtr params;
    int count, capacity;
    unsigned flags;
    GAsyncQueue *ended; /* receives an item when libvirt's migration call has returned */
    /* The members below are used only by the thread that monitors the migration. */
    guint64 first_pass;  /* bytes sent in the first pass over the RAM; 0 until it has ended */
    guint64 unthrottled; /* memory sent before full throttling, in units of first_pass */
    guint downtime;      /* QEMU's current limit */
    gboolean is_hopeless;
} MigrationThread;

/* Runs libvirt's migration call. Returns a GError, or NULL on success. */
static gpointer migrate_thread(gpointer data)
{
    const MigrationThread *work = data;
    GError *error = NULL;
    g_autoptr(KvmDomain) moved = virDomainMigrate3(work->domain, work->target, work->params,
                                                   (unsigned)work->count, work->flags);
    if (!moved)
        kvm_error_set(&error, "libvirt could not migrate the VM");

    g_async_queue_push(work->ended, data);
    return error;
}

/* ---- migration parameters ---- */

static gboolean add_string_param(MigrationThread *work, const char *key, const char *text)
{
    return !text || virTypedParamsAddString(&work->params, &work->count, &work->capacity, key,
                                            text) == 0;
}

/* QEMU 7.2 aborts when an NBD client leaves an export that runs in an I/O thread. On the target
 * this affects only SCSI disks: virtio disks move to their thread when the VM resumes. The
 * guest cannot see the thread, so omit it from the live definition. */
static void strip_scsi_iothreads_for_old_qemu(const MigrationThread *work, char **live)
{
    enum { QEMU_FIXED = 9000000 };
    unsigned long version = 0;
    gboolean changed = FALSE;
    if (virConnectGetVersion(work->target, &version) == 0 && version >= QEMU_FIXED)
        return;

    g_autoptr(KvmXml) xml = kvm_xml_parse_with_any_root(*live);
    xmlNode *one = kvm_edit_find_element(kvm_xml_root(xml), "devices/controller");
    for (; one; one = xmlNextElementSibling(one)) {
        xmlNode *driver = kvm_edit_find_element(one, "driver");
        if (!kvm_xml_attribute(driver, "iothread") ||
            !kvm_xml_has_attribute(one, "model", "virtio-scsi"))
            continue;

        kvm_edit_set_attr(driver, "iothread", NULL);
        /* Set a default to keep <driver> non-empty: libvirt sees an empty one as a different
         * device. */
        kvm_edit_set_attr(driver, "ioeventfd", "on");
        changed = TRUE;
    }
    if (!changed)
        return;

    text_replace_owned(live, kvm_edit_serialize_xml(xml));
    job_warn(work->move->job,
             "the VM's SCSI disks run without their I/O thread until its next "
             "start: QEMU before 9.0 may crash when it receives them with one");
}

/* Adds the disks to mirror, and sets *copies if there is one. */
static gboolean add_mirrored_disk_params(MigrationThread *work, gboolean *copies)
{
    const GuestLiveMigration *move = work->move;
    PTR_EACH (const MigrationDisk, disk, move->offer->disks) {
        if (!migration_disk_is_live_mirrored(move->offer, move->verdict, disk))
            continue;

        *copies = TRUE;
        if (!add_string_param(work, VIR_MIGRATE_PARAM_MIGRATE_DISKS, disk->target))
            return FALSE;
    }
    return TRUE;
}

static gboolean add_migration_params(MigrationThread *work, char **live, const char *saved,
                                     gboolean *copies)
{
    const GuestLiveMigration *move = work->move;
    g_autofree char *memory = g_strconcat("unix://", move->memory_socket, NULL);
    g_autofree char *disks = g_strconcat("unix://", move->disk_socket, NULL);

    if (!add_string_param(work, VIR_MIGRATE_PARAM_URI, memory))
        return FALSE;
    if (!add_string_param(work, VIR_MIGRATE_PARAM_PERSIST_XML,
                          move->offer->persistent ? saved : NULL))
        return FALSE;
    if (move->bandwidth &&
        virTypedParamsAddULLong(&work->params, &work->count, &work->capacity,
                                VIR_MIGRATE_PARAM_BANDWIDTH, move->bandwidth) != 0)
        return FALSE;

    if (!add_mirrored_disk_params(work, copies))
        return FALSE;
    if (*copies)
        strip_scsi_iothreads_for_old_qemu(work, live);
    if (!add_string_param(work, VIR_MIGRATE_PARAM_DEST_XML, *live))
        return FALSE;
    if (!add_string_param(work, VIR_MIGRATE_PARAM_DISKS_URI, *copies ? disks : NULL))
        return FALSE;

    if (move->streams <= 1)
        return TRUE;
    return virTypedParamsAddInt(&work->params, &work->count, &work->capacity,
                                VIR_MIGRATE_PARAM_PARALLEL_CONNECTIONS,
                                (int)move->streams) == 0;
}

static gboolean build_migration_params(MigrationThread *work, GError **error)
{
    const GuestLiveMigration *move = work->move;
    g_autofree char *live =
        kvm_migration_target_xml(move->offer->live, move->offer, move->verdict, error);
    if (!live)
        return FALSE;
    g_autofree char *saved =
        kvm_migration_target_xml(move->offer->definition, move->offer, move->verdict, error);
    if (!saved)
        return FALSE;

    const MigrationTargetIo io = move->verdict->io;
    const KvmHostIo host = {
        .io_uring = io.io_uring, .native = io.native, .iothreads = !io.no_iothreads};
    kvm_host_io_fit_text(&live, kvm_host_io_fit_modes, host);
    kvm_host_io_fit_text(&saved, kvm_host_io_fit_definition, host);

    gboolean copies = FALSE;
    if (!add_migration_params(work, &live, saved, &copies))
        return wire_fail(error, WIRE_ERROR_INTERNAL,
                         "cannot build libvirt's migration parameters");

    /* PAUSED: the VM resumes on the target only when both sides agree, see migration.h. UNSAFE:
     * libvirt does not recognize every kind of shared directory, and Gantry has verified the
     * sharing. */
    work->flags = VIR_MIGRATE_LIVE | VIR_MIGRATE_PAUSED | VIR_MIGRATE_AUTO_CONVERGE |
                  VIR_MIGRATE_ABORT_ON_ERROR | VIR_MIGRATE_UNSAFE;
    if (move->offer->persistent)
        work->flags |= VIR_MIGRATE_PERSIST_DEST | VIR_MIGRATE_UNDEFINE_SOURCE;
    if (move->streams > 1)
        work->flags |= VIR_MIGRATE_PARALLEL;
    /* Synchronous writes slow down a guest that would otherwise outrun the mirror. */
    if (copies)
        work->flags |= VIR_MIGRATE_NON_SHARED_DISK | VIR_MIGRATE_NON_SHARED_SYNCHRONOUS_WRITES;
    return TRUE;
}

/* ---- progress ---- */

static guint64 get_ullong_param(virTypedParameterPtr params, int count, const char *key)
{
    unsigned long long value = 0;
    (void)virTypedParamsGetULLong(params, count, key, &value);
    return value;
}

static void set_migration_max_downtime(MigrationThread *work, guint64 wanted)
{
    const GuestLiveMigration *move = work->move;
    const guint downtime =
        (guint)MIN(wanted, move->downtime ? move->downtime : MIGRATION_DOWNTIME_MAX);
    if (downtime == work->downtime ||
        virDomainMigrateSetMaxDowntime(work->domain, downtime, 0) != 0)
        return;

    if (work->downtime)
        job_log(move->job, "the VM changes its memory quickly: allowing a pause of %u ms",
                downtime);
    work->downtime = downtime;
}

/* Doubles the allowed downtime each time the whole memory has been sent again, from the third
 * time on, and with each 20% that QEMU throttles the VM after the first: a large VM may never
 * be sent three times. Bytes are counted because QEMU's iterations may be of any length. */
static void raise_max_downtime_if_not_converging(MigrationThread *work,
                                                 virTypedParameterPtr params, int count)
{
    const guint64 sent = get_ullong_param(params, count, VIR_DOMAIN_JOB_MEMORY_PROCESSED);
    int throttle = 0;
    (void)virTypedParamsGetInt(params, count, VIR_DOMAIN_JOB_AUTO_CONVERGE_THROTTLE, &throttle);
    if (!work->first_pass &&
        get_ullong_param(params, count, VIR_DOMAIN_JOB_MEMORY_ITERATION) > 1)
        work->first_pass = sent;

    const guint64 copies = work->first_pass ? MIN(sent / work->first_pass, COPIES_MAX) : 0;
    const int doublings = MAX((int)copies - 2, (throttle + 1) / 20 - 1);
    if (doublings > 0)
        set_migration_max_downtime(work,
                                   MAX((guint64)DOWNTIME_FIRST << doublings, work->downtime));

    if (throttle < THROTTLE_MAX)
        work->unthrottled = copies;
    work->is_hopeless = copies >= MIN(work->unthrottled + COPIES_THROTTLED, COPIES_MAX);
}

static void poll_progress(MigrationThread *work)
{
    const GuestLiveMigration *move = work->move;
    virTypedParameterPtr params = NULL;
    int type = VIR_DOMAIN_JOB_NONE, count = 0;
    if (virDomainGetJobStats(work->domain, &type, &params, &count, 0) < 0)
        return;

    guint64 total = get_ullong_param(params, count, VIR_DOMAIN_JOB_DATA_TOTAL);
    guint64 done = get_ullong_param(params, count, VIR_DOMAIN_JOB_DATA_PROCESSED);
    guint64 left = get_ullong_param(params, count, VIR_DOMAIN_JOB_DATA_REMAINING);
    guint64 elapsed = get_ullong_param(params, count, VIR_DOMAIN_JOB_TIME_ELAPSED);
    gboolean running = type == VIR_DOMAIN_JOB_UNBOUNDED || type == VIR_DOMAIN_JOB_BOUNDED;
    raise_max_downtime_if_not_converging(work, params, count);
    virTypedParamsFree(params, count);
    if (!running || total == 0)
        return;

    g_autofree char *sent = g_format_size_full(done, G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *rest = g_format_size_full(left, G_FORMAT_SIZE_IEC_UNITS);
    g_autoptr(GString) text = g_string_new(NULL);
    g_string_printf(text, "moving: %s sent, %s left", sent, rest);
    if (elapsed > 1000 && done > 0)
        g_string_append_printf(text, ", %.0f s more",
                               (double)left / ((double)done / (double)elapsed) / 1000);
    job_report_progress(move->job, 10 + 80 * (1 - (double)left / (double)MAX(total, left)),
                        text->str);
}

static void read_migration_statistics(const MigrationThread *work,
                                      MigrationStatistics *statistics)
{
    virTypedParameterPtr params = NULL;
    int type, count = 0;
    g_autoptr(KvmDomain) there =
        virDomainLookupByUUIDString(work->target, work->move->offer->native);
    if (!there ||
        virDomainGetJobStats(there, &type, &params, &count, VIR_DOMAIN_JOB_STATS_COMPLETED) < 0)
        return;

    statistics->ms = (gint64)get_ullong_param(params, count, VIR_DOMAIN_JOB_TIME_ELAPSED);
    statistics->downtime_ms = (gint64)get_ullong_param(params, count, VIR_DOMAIN_JOB_DOWNTIME);
    statistics->bytes += (gint64)get_ullong_param(params, count, VIR_DOMAIN_JOB_DATA_PROCESSED);
    virTypedParamsFree(params, count);
}

/* Grows each source disk to the size of its copy: QEMU mirrors only between equal sizes, and
 * LVM and ZFS round a new volume up. */
static gboolean grow_source_disks_to_match_copies(const MigrationThread *work, GError **error)
{
    const GuestLiveMigration *move = work->move;
    PTR_EACH (const MigrationDisk, disk, move->offer->disks) {
        const MigrationDestination *to =
            migration_verdict_find_disk_to_copy(move->verdict, disk->target);
        if (!to || to->size <= disk->size)
            continue;

        g_autofree char *text = g_format_size_full(to->size, G_FORMAT_SIZE_IEC_UNITS);
        if (virDomainBlockResize(work->domain, disk->target, to->size,
                                 VIR_DOMAIN_BLOCK_RESIZE_BYTES) != 0)
            return kvm_fail(
                error,
                "disk %s cannot migrate live, since the target storage rounds its size up to "
                "%s. Grow the disk to that size first, or migrate with a restart",
                disk->target, text);
        job_warn(move->job, "disk %s has grown to %s, as its new storage rounds it up",
                 disk->target, text);
    }
    return TRUE;
}

static gboolean run_migration(MigrationThread *work, GError **error)
{
    /* A snapshot or an earlier attempt may have raised the downtime limit. */
    set_migration_max_downtime(work, DOWNTIME_FIRST);
    GThread *thread = g_thread_new("migrate", migrate_thread, work);
    gboolean cancelled = FALSE;
    while (!g_async_queue_timeout_pop(work->ended, LOOK_US)) {
        if (work->is_hopeless || !job_may_continue(work->move->job, NULL)) {
            if (!cancelled)
                job_log(work->move->job, "asking libvirt to abort the migration");
            cancelled = TRUE;
            (void)virDomainAbortJob(work->domain);
        } else {
            poll_progress(work);
        }
    }

    g_autoptr(GError) failure = g_thread_join(thread);
    if (!failure)
        return TRUE;
    if (work->is_hopeless)
        return wire_fail(error, WIRE_ERROR_LIMIT,
                         "the VM changes its memory too fast for a pause of %u ms: raise "
                         "--downtime%s, or migrate it with --restart",
                         work->downtime, work->move->bandwidth ? " or --bandwidth" : "");
    if (cancelled)
        return wire_fail(error, WIRE_ERROR_CANCELLED, "it was cancelled");
    return wire_pass(error, &failure);
}

gboolean kvm_migration_run_live(const GuestSettings *settings, const GuestLiveMigration *move,
                                MigrationStatistics *statistics, GError **error)
{
    if (!kvm_events_start())
        return wire_fail(error, WIRE_ERROR_LIMIT, "libvirt's event loop can't be started");

    g_autofree char *uri = g_strconcat("qemu+unix:///system?socket=", move->target, NULL);
    g_autoptr(KvmConnection) source = kvm_connect(settings->libvirt_uri, error);
    if (!source)
        return FALSE;
    g_autoptr(KvmConnection) target = kvm_connect(uri, error);
    if (!target)
        return FALSE;
    g_autoptr(KvmDomain) domain = kvm_domain_find(source, move->offer->native, error);
    if (!domain)
        return FALSE;

    (void)virConnectSetKeepAlive(source, KEEPALIVE_INTERVAL, KEEPALIVE_COUNT);
    (void)virConnectSetKeepAlive(target, KEEPALIVE_INTERVAL, KEEPALIVE_COUNT);
    g_autoptr(GAsyncQueue) ended = g_async_queue_new();
    MigrationThread work = {move, domain, target, .ended = ended};
    if (!grow_source_disks_to_match_copies(&work, error))
        return FALSE;

    gboolean ok = build_migration_params(&work, error) && run_migration(&work, error);
    virTypedParamsFree(work.params, work.count);
    if (!ok)
        return FALSE;

    read_migration_statistics(&work, statistics);
    kvm_fsync_definition_dir(settings->libvirt_uri);
    return TRUE;
}
