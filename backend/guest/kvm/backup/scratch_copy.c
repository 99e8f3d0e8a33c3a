#include "backend/guest/kvm/backup/scratch_copy.h"

#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/base/wait.h"
#include "backend/guest/kvm/monitor.h"
#include "backend/storage/image/copy.h"
#include "backend/wire/message.h"

#include <unistd.h>

enum { POLL_US = 100000, CANCEL_SECONDS = 60, FORMAT_SECONDS = 300 };

/* An item of query-jobs. */
#define QEMU_JOB(X) X(TEXT, status) X(STRING, error)
FOREIGN_STRUCT(QemuJob, qemu_job, QEMU_JOB)

/* ---- QEMU's jobs ---- */

static gboolean send_to_job(KvmDomain *domain, const char *command, const char *id,
                            GError **error)
{
    return kvm_monitor_run(domain, command, json_pack("{s:s}", "id", id), error);
}

/* Returns a new QemuJob object. */
static json_t *query_job(KvmDomain *domain, const char *id, GError **error)
{
    g_autoptr(json_t) jobs = kvm_monitor_call(domain, "query-jobs", NULL, -1, error);
    if (!jobs)
        return NULL;

    const json_t *job = wire_array_find(jobs, "id", id);
    if (!job)
        return wire_fail_null(error, WIRE_ERROR_CONFLICT,
                              "somebody else has removed QEMU's job %s", id);
    return json_deep_copy(job);
}

static gboolean await_job(const KvmFleecing *frozen, const KvmFleecingDisk *disk,
                          GError **error)
{
    g_autofree char *id = kvm_fleecing_format_name("job", disk->target);
    do {
        if (!kvm_fleecing_check_scratch_space(frozen, error))
            return FALSE;

        g_autoptr(json_t) reply = query_job(frozen->domain, id, error);
        if (!reply)
            return FALSE;

        const QemuJob job = qemu_job(reply);
        if (job.error)
            return wire_fail(error, WIRE_ERROR_STORAGE, "cannot copy the disk %s to %s: %s",
                             disk->target, frozen->backup->scratch, job.error);
        if (g_str_equal(job.status, "concluded"))
            return send_to_job(frozen->domain, "job-dismiss", id, error);
    } while (wait_sleep_cancellable(frozen->backup->job, POLL_US, error));
    return FALSE;
}

void kvm_scratch_copy_cancel(KvmDomain *domain, const char *target)
{
    g_autofree char *id = kvm_fleecing_format_name("job", target);
    Waiter waiter = waiter_with_retry_timeout(NULL, CANCEL_SECONDS, POLL_US);
    do {
        g_autoptr(json_t) job = query_job(domain, id, NULL);
        if (!job)
            return;

        (void)send_to_job(domain, "job-cancel", id, NULL);
        if (send_to_job(domain, "job-dismiss", id, NULL))
            return;
    } while (wait_before_retry(&waiter));
}

/* ---- the copy ---- */

/* In a raw file the job would allocate the disk's holes. The VM's own blockdev-create is not
 * safe: QEMU 7.2 aborts if libvirt asks for the block nodes meanwhile, as for statistics. */
gboolean kvm_scratch_copy_format(const KvmFleecing *frozen, const KvmFleecingDisk *disk,
                                 GError **error)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/fd/%d", (int)getpid(), disk->scratch);
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT, disk->size);
    if (!QEMU_IMG(FORMAT_SECONDS, NULL, error, "create", "-q", "-f", "qcow2", path, size))
        return wire_fail_prefix(
            error, "cannot create a scratch image in %s: ", frozen->backup->scratch);
    return TRUE;
}

gboolean kvm_scratch_copy_open(const KvmFleecing *frozen, const KvmFleecingDisk *disk,
                               GError **error)
{
    g_autofree char *file = kvm_fleecing_format_name("scratch", disk->target);
    g_autofree char *image = kvm_fleecing_format_name("snap", disk->target);
    json_t *node =
        json_pack("{s:s,s:s,s:s}", "driver", "qcow2", "node-name", image, "file", file);
    return kvm_monitor_run(frozen->domain, "blockdev-add", node, error);
}

/* Takes ownership of data. */
static void add_action(json_t *actions, const char *type, json_t *data)
{
    json_array_append_new(actions, json_pack("{s:s,s:o}", "type", type, "data", data));
}

static void add_disk_actions(const KvmFleecing *frozen, const KvmFleecingDisk *disk,
                             json_t *actions)
{
    json_t *bitmap = json_pack("{s:s,s:s}", "node", disk->node, "name", frozen->bitmap);
    wire_set_integer(bitmap, "granularity", disk->chunk_size);
    add_action(actions, "block-dirty-bitmap-add", bitmap);

    g_autofree char *id = kvm_fleecing_format_name("job", disk->target);
    g_autofree char *image = kvm_fleecing_format_name("snap", disk->target);
    json_t *job =
        json_pack("{s:s,s:s,s:s}", "job-id", id, "device", disk->node, "target", image);
    wire_set_string(job, "filter-node-name", id);
    wire_set_boolean(job, "auto-dismiss", FALSE);
    wire_set_string(job, "sync", disk->changes ? "bitmap" : "full");
    if (disk->changes) {
        add_action(actions, "block-dirty-bitmap-disable",
                   json_pack("{s:s,s:s}", "node", disk->node, "name", frozen->before));
        wire_set_string(job, "bitmap", frozen->before);
        wire_set_string(job, "bitmap-mode", "never");
    }

    const Job *task = frozen->backup->job;
    if (task && task->limit)
        wire_set_integer(job, "speed", (gint64)(task->limit->rate / frozen->disks->len));

    add_action(actions, "blockdev-backup", job);
}

gboolean kvm_scratch_copy_start(const KvmFleecing *frozen, GError **error)
{
    json_t *actions = json_array();
    PTR_EACH (const KvmFleecingDisk, disk, frozen->disks)
        add_disk_actions(frozen, disk, actions);

    return kvm_monitor_run(frozen->domain, "transaction",
                           json_pack("{s:o}", "actions", actions), error);
}

gboolean kvm_scratch_copy_finish(const KvmFleecing *frozen, const KvmFleecingDisk *disk,
                                 GError **error)
{
    if (!await_job(frozen, disk, error))
        return FALSE;

    /* The job has taken the image into the disk's thread. */
    g_autofree char *image = kvm_fleecing_format_name("snap", disk->target);
    return kvm_monitor_run(frozen->domain, "x-blockdev-set-iothread",
                           json_pack("{s:s,s:n}", "node-name", image, "iothread"), error);
}
