/* Samples the statistics of all domains once a second, in a dedicated thread. */
#include "backend/guest/kvm/observe/metrics.h"
#include "backend/guest/kvm/observe/private.h"

#include <string.h>

enum {
    SECOND = G_USEC_PER_SEC,
    SLOW_TURNS = 5,          /* seconds between samples of rarely viewed statistics */
    LOOKED_AT = 10 * SECOND, /* how long after a guest is viewed all statistics stay at 1 Hz */
};

/* A sampler thread's state between samples. */
typedef struct {
    KvmMetrics *figures;
    KvmConnection *connection; /* its own connection: statistics block on any locked domain */
    guint generation, turns;
    GHashTable *uuids; /* of domains, by name */
    guint happened;    /* count of libvirt events when `uuids` was last cleared */
} Sampler;

/* Gets a domain's UUID, cached by name. libvirt formats the UUID for its log in each call on a
 * domain, which costs more than all of that domain's statistics; getting the name is free. Any
 * domain event clears the cache, which covers a name that passes to another domain. */
static gboolean get_domain_uuid_cached(const Sampler *sampler, virDomainPtr domain,
                                       unsigned char *uuid)
{
    const char *name = virDomainGetName(domain);
    const unsigned char *known = name ? g_hash_table_lookup(sampler->uuids, name) : NULL;
    if (known) {
        memcpy(uuid, known, VIR_UUID_BUFLEN);
        return TRUE;
    }

    if (!name || virDomainGetUUID(domain, uuid) < 0)
        return FALSE;
    g_hash_table_insert(sampler->uuids, g_strdup(name), g_memdup2(uuid, VIR_UUID_BUFLEN));
    return TRUE;
}

static void add_stats_records(GuestObserver *observer, Sampler *sampler,
                              virDomainStatsRecordPtr *records, int count)
{
    guint happened = (guint)g_atomic_int_get(&observer->happened);
    if (sampler->happened != happened)
        g_hash_table_remove_all(sampler->uuids);
    sampler->happened = happened;

    for (int i = 0; i < count; i++) {
        unsigned char uuid[VIR_UUID_BUFLEN];
        char native[VIR_UUID_STRING_BUFLEN];
        if (get_domain_uuid_cached(sampler, records[i]->dom, uuid) &&
            kvm_metrics_add_domain_sample(sampler->figures, uuid, records[i]->params,
                                          records[i]->nparams) &&
            virDomainGetUUIDString(records[i]->dom, native) == 0)
            kvm_observer_post_to_inbox(observer, native,
                                       (KvmObserverMessage){KVM_MESSAGE_DOMAIN});
    }
}

/* Call with the lock held. */
static guint choose_stats_flags(const GuestObserver *observer, Sampler *sampler)
{
    gboolean looked = observer->looked && g_get_monotonic_time() - observer->looked < LOOKED_AT;
    return sampler->turns++ % SLOW_TURNS == 0 || looked ? KVM_METRICS_STATS
                                                        : KVM_METRICS_STATS & ~KVM_METRICS_SLOW;
}

static void collect_stats(GuestObserver *observer, Sampler *sampler, guint statistics)
{
    if (sampler->connection && virConnectIsAlive(sampler->connection) != 1)
        kvm_disconnect(g_steal_pointer(&sampler->connection));
    if (!sampler->connection && !(sampler->connection = kvm_connect(observer->uri, NULL)))
        return;

    virDomainStatsRecordPtr *records = NULL;
    gint64 before = g_get_monotonic_time();
    int count = virConnectGetAllDomainStats(sampler->connection, statistics, &records,
                                            VIR_CONNECT_GET_ALL_DOMAINS_STATS_ACTIVE |
                                                VIR_CONNECT_GET_ALL_DOMAINS_STATS_NOWAIT);
    if (count < 0)
        return; /* the connection's close callback or the watchdog timer handles the failure */

    g_mutex_lock(&observer->lock);
    gboolean current = observer->generation == sampler->generation && !observer->stop;
    g_mutex_unlock(&observer->lock);
    if (current) {
        kvm_observer_note_libvirt_reply(observer, TRUE);
        /* Use the midpoint: each domain was sampled at some time during the call. */
        kvm_metrics_begin_round(sampler->figures,
                                before + (g_get_monotonic_time() - before) / 2);
        add_stats_records(observer, sampler, records, count);
        KvmMetricsBatch *batch = kvm_metrics_finish_batch(sampler->figures);
        guest_event_emit_metrics(observer->report, batch->figures, batch->count, batch,
                                 (GDestroyNotify)kvm_metrics_batch_free);
    }
    virDomainStatsRecordListFree(records);
}

static gpointer sample_vm_stats_thread(gpointer pointer)
{
    GuestObserver *observer = pointer;
    Sampler sampler = {
        .figures = kvm_metrics_new(),
        .uuids = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free),
    };

    g_mutex_lock(&observer->lock);
    sampler.generation = observer->generation;
    gint64 next = g_get_monotonic_time();
    while (!observer->stop && observer->generation == sampler.generation) {
        if (!observer->connection) {
            g_cond_wait(&observer->wake, &observer->lock);
            next = g_get_monotonic_time();
            continue;
        }
        if (g_get_monotonic_time() < next) {
            (void)g_cond_wait_until(&observer->wake, &observer->lock, next);
            continue;
        }

        guint statistics = choose_stats_flags(observer, &sampler);
        g_mutex_unlock(&observer->lock);
        collect_stats(observer, &sampler, statistics);
        g_mutex_lock(&observer->lock);
        /* A late sample does not shorten the next interval. */
        next = MAX(next + SECOND, g_get_monotonic_time() + SECOND / 2);
    }
    g_mutex_unlock(&observer->lock);

    kvm_disconnect(sampler.connection);
    g_mutex_lock(&observer->lock);
    observer->samplers--;
    observer->threads--;
    g_cond_broadcast(&observer->wake);
    g_mutex_unlock(&observer->lock);

    kvm_metrics_free(sampler.figures);
    g_hash_table_unref(sampler.uuids);
    kvm_observer_unref(observer);
    return NULL;
}

void kvm_observer_start_metrics(GuestObserver *observer)
{
    observer->generation++;
    observer->threads++;
    observer->samplers++;
    g_thread_unref(
        g_thread_new("kvm-figures", sample_vm_stats_thread, kvm_observer_ref(observer)));
}
