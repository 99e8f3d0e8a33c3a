/* Managed save: libvirt writes the guest's memory to a file and stops it.
 *
 * The save runs in libvirtd: it continues if this process is killed, and cannot be aborted once
 * all memory is written. So a journal is written first, and the outcome is read from libvirt at
 * the end, not inferred from the requests that were made. */
#include "backend/guest/kvm/action.h"
#include "backend/guest/passthrough.h"

#include "backend/base/wait.h"
#include "backend/wire/message.h"

enum {
    ASK_PROGRESS_EVERY = G_USEC_PER_SEC / 2,
    ASK_JOB_EVERY = G_USEC_PER_SEC / 5,
    ABORT_SECONDS = 120, /* how long to wait for an aborted managed save to end */
};

typedef struct {
    const KvmAction *act;
    GAsyncQueue *ended; /* the thread pushes an item here when libvirt's save call returns */
} SaveThread;

/* Thread that runs libvirt's managed save. Returns a GError, or NULL on success. */
static gpointer run_managed_save(gpointer pointer)
{
    const SaveThread *saving = pointer;
    GError *failure = NULL;
    if (virDomainManagedSave(saving->act->domain, 0) < 0)
        kvm_error_set(&failure, "vm %s can't be saved", saving->act->name);
    g_async_queue_push(saving->ended, pointer);
    return failure;
}

static void report_save_progress(const KvmAction *action)
{
    int type = VIR_DOMAIN_JOB_NONE, count = 0;
    virTypedParameterPtr parameters = NULL;
    unsigned long long total = 0, processed = 0;
    if (virDomainGetJobStats(action->domain, &type, &parameters, &count, 0) < 0)
        return;

    if (type != VIR_DOMAIN_JOB_NONE &&
        virTypedParamsGetULLong(parameters, count, VIR_DOMAIN_JOB_DATA_TOTAL, &total) == 1 &&
        virTypedParamsGetULLong(parameters, count, VIR_DOMAIN_JOB_DATA_PROCESSED, &processed) ==
            1 &&
        total > 0)
        job_report_progress(action->job, MIN(100.0, 100.0 * (double)processed / (double)total),
                            "writing memory to disk");
    virTypedParamsFree(parameters, count);
}

/* Waits until libvirt has finished the save. Returns TRUE if an abort was requested. */
static gboolean wait_for_domain_save(const KvmAction *action, GAsyncQueue *ended)
{
    gboolean aborted = FALSE;
    while (!g_async_queue_timeout_pop(ended, ASK_PROGRESS_EVERY)) {
        report_save_progress(action);
        if (!aborted && !job_may_continue(action->job, NULL)) {
            aborted = virDomainAbortJob(action->domain) == 0;
            if (aborted)
                job_log(action->job, "asked libvirt to abort the save");
        }
    }
    return aborted;
}

static gboolean has_managed_save(virDomainPtr domain)
{
    return virDomainIsActive(domain) == 0 && virDomainHasManagedSaveImage(domain, 0) == 1;
}

gboolean kvm_action_save(const KvmAction *action, GError **error)
{
    if (virDomainIsPersistent(action->domain) == 0)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "cannot save vm %s: it has no persistent definition to restart from",
                         action->name);
    g_autoptr(GuestSpec) running = kvm_domain_spec(action->domain, FALSE, error);
    if (!running || !guest_passthrough_check_ram_save(running, error))
        return FALSE;

    g_autoptr(json_t) note = json_pack("{s:o}", "name", wire_json_string_new(action->name));
    if (!job_may_continue(action->job, error) || !job_save_journal(action->job, note, error))
        return FALSE;

    g_autoptr(GAsyncQueue) ended = g_async_queue_new();
    SaveThread saving = {action, ended};
    job_log(action->job, "saving the memory of %s", action->name);
    GThread *thread = g_thread_new("kvm-save", run_managed_save, &saving);
    gboolean aborted = wait_for_domain_save(action, ended);
    g_autoptr(GError) failure = g_thread_join(thread);
    if (!failure)
        return TRUE;

    if (has_managed_save(action->domain)) {
        job_log(action->job, "the save finished before libvirt could abort it");
        return TRUE;
    }
    if (!job_save_journal(action->job, NULL, error))
        return FALSE;
    if (!aborted || job_may_continue(action->job, error))
        g_propagate_error(error, g_steal_pointer(&failure));
    return FALSE;
}

static gboolean domain_has_active_job(virDomainPtr domain)
{
    virDomainJobInfo info;
    return domain && virDomainGetJobInfo(domain, &info) == 0 &&
           info.type != VIR_DOMAIN_JOB_NONE;
}

gboolean kvm_save_recover_interrupted(const KvmAction *action, char **outcome, GError **error)
{
    Waiter waiter = waiter_with_retry_timeout(NULL, ABORT_SECONDS, ASK_JOB_EVERY);
    if (domain_has_active_job(action->domain))
        job_log(action->job, "libvirt is still saving: aborting the save");
    for (gboolean again = TRUE; again && domain_has_active_job(action->domain);
         again = wait_before_retry(&waiter))
        (void)virDomainAbortJob(action->domain);
    if (domain_has_active_job(action->domain))
        return wire_fail(error, WIRE_ERROR_TIMEOUT,
                         "libvirt is still saving vm %s and did not abort", action->name);

    if (action->domain && has_managed_save(action->domain))
        *outcome = g_strdup_printf(
            "the save of vm %s had already finished: start the VM to resume it", action->name);
    else if (action->domain && virDomainIsActive(action->domain) == 1)
        *outcome = g_strdup_printf("vm %s is still running and was not saved", action->name);
    else
        *outcome = g_strdup_printf("vm %s does not run, and has no saved memory", action->name);
    return job_save_journal(action->job, NULL, error);
}
