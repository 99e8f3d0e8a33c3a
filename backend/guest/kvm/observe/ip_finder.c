/* Polls for the IP addresses of running domains.
 *
 * There is no event for addresses, and a query may take seconds (a hung guest agent), so a
 * dedicated thread polls: at once, then with backoff until an address is found, then every few
 * minutes. A paused domain cannot get a new address and is queried once. The thread sleeps
 * while no domain runs. */
#include "backend/guest/kvm/observe/private.h"

#include "backend/base/text.h"
#include "backend/guest/kvm/busy.h"
#include "backend/guest/kvm/observe/describe.h"
#include "backend/wire/message.h"

#include <string.h>

enum {
    AGENT_WAIT_US = 3 * G_USEC_PER_SEC,
    PAUSE_FIRST = 2 * G_USEC_PER_SEC,
    PAUSE_MAX = 120 * G_USEC_PER_SEC,
    PAUSE_FOUND = 300 * G_USEC_PER_SEC,
};

typedef struct {
    virConnectPtr connection;
    guint64 serial; /* distinguishes this entry from an earlier one for the same domain */
    gboolean running, agent;
    gint64 due, pause; /* due: G_MAXINT64 for never */
} Entry;

struct KvmIpFinder {
    GuestObserver *observer;
    GMutex lock;
    GCond wake;
    gboolean stop;
    guint64 serial;
    GHashTable *entries; /* of Entry by native */
};

static void polled_domain_free(gpointer pointer)
{
    Entry *entry = pointer;
    (void)virConnectClose(entry->connection);
    g_free(entry);
}

static gboolean is_reportable_address(const char *address)
{
    return !g_str_has_prefix(address, "127.") && !g_str_has_prefix(address, "169.254.") &&
           g_ascii_strncasecmp(address, "fe80:", 5) != 0 && strcmp(address, "::1") != 0;
}

static GStrv reportable_addresses(const json_t *all)
{
    GPtrArray *list = g_ptr_array_new();
    JSON_MEMBERS (mac, nic, all) {
        JSON_EACH (text, json_object_get(nic, "addresses")) {
            g_auto(GStrv) parts = g_strsplit(json_string_value(text), "/", 2);
            if (parts[0] && is_reportable_address(parts[0]))
                g_ptr_array_add(list, g_strdup(parts[0]));
        }
    }

    g_ptr_array_sort(list, wire_compare_strings);
    return text_array_to_strv(list);
}

/* Returns the entry that is due first. Call with the lock held. */
static Entry *find_next_vm_to_query_for_ips(const KvmIpFinder *finder, const char **native)
{
    Entry *first = NULL;
    HASH_EACH (Entry, entry, finder->entries) {
        if (!first || entry->due < first->due) {
            first = entry;
            *native = HASH_KEY(entry);
        }
    }
    return first;
}

/* Call with the lock held; it is released during the query. */
static void query_vm_ip_addresses(KvmIpFinder *finder, Entry *entry, const char *key)
{
    if (kvm_domain_has_busy_marker(key)) {
        entry->due = g_get_monotonic_time() + PAUSE_FIRST;
        return;
    }

    g_autofree char *native = g_strdup(key);
    const Entry copy = *entry;
    (void)virConnectRef(copy.connection);
    entry->due = entry->running ? g_get_monotonic_time() + entry->pause : G_MAXINT64;
    entry->pause = MIN(entry->pause * 2, PAUSE_MAX);

    g_mutex_unlock(&finder->lock);
    virDomainPtr domain = virDomainLookupByUUIDString(copy.connection, native);
    g_autoptr(json_t) all =
        domain ? kvm_read_guest_ip_addresses(domain, copy.agent, AGENT_WAIT_US) : NULL;
    kvm_domain_free(domain);
    (void)virConnectClose(copy.connection);
    g_mutex_lock(&finder->lock);

    /* Discard the addresses if the domain's entry was removed or replaced during the query. */
    entry = g_hash_table_lookup(finder->entries, native);
    if (!entry || entry->serial != copy.serial || finder->stop)
        return;

    const KvmObserverMessage found = {KVM_MESSAGE_ADDRESSES,
                                      .addresses = reportable_addresses(all)};
    if (found.addresses[0] && entry->running)
        entry->due = g_get_monotonic_time() + PAUSE_FOUND;
    kvm_observer_post_to_inbox(finder->observer, native, found);
}

static gpointer ip_finder_thread(gpointer pointer)
{
    KvmIpFinder *finder = pointer;
    g_mutex_lock(&finder->lock);
    while (!finder->stop) {
        const char *native = NULL;
        Entry *entry = find_next_vm_to_query_for_ips(finder, &native);
        if (!entry || entry->due == G_MAXINT64)
            g_cond_wait(&finder->wake, &finder->lock);
        else if (entry->due <= g_get_monotonic_time())
            query_vm_ip_addresses(finder, entry, native);
        else
            (void)g_cond_wait_until(&finder->wake, &finder->lock, entry->due);
    }
    g_mutex_unlock(&finder->lock);

    g_hash_table_unref(finder->entries);
    g_mutex_clear(&finder->lock);
    g_cond_clear(&finder->wake);
    kvm_observer_unref(finder->observer);
    g_free(finder);
    return NULL;
}

KvmIpFinder *kvm_ip_finder_new(GuestObserver *observer)
{
    KvmIpFinder *finder = g_new0(KvmIpFinder, 1);
    finder->observer = kvm_observer_ref(observer);
    finder->entries =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, polled_domain_free);
    g_mutex_init(&finder->lock);
    g_cond_init(&finder->wake);

    g_thread_unref(g_thread_new("kvm-addresses", ip_finder_thread, finder));
    return finder;
}

void kvm_ip_finder_schedule(KvmIpFinder *finder, virConnectPtr connection,
                            const GuestSummary *summary)
{
    if (virConnectRef(connection) < 0)
        return;
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&finder->lock);
    const Entry entry = {connection,
                         ++finder->serial,
                         summary->state == GUEST_STATE_RUNNING,
                         summary->agent,
                         .due = g_get_monotonic_time(),
                         .pause = PAUSE_FIRST};
    g_hash_table_replace(finder->entries, g_strdup(summary->native),
                         g_memdup2(&entry, sizeof entry));
    g_cond_signal(&finder->wake);
}

void kvm_ip_finder_forget(KvmIpFinder *finder, const char *native)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&finder->lock);
    if (native)
        g_hash_table_remove(finder->entries, native);
    else
        g_hash_table_remove_all(finder->entries);
}

void kvm_ip_finder_stop(KvmIpFinder *finder)
{
    g_mutex_lock(&finder->lock);
    finder->stop = TRUE;
    g_cond_signal(&finder->wake);
    g_mutex_unlock(&finder->lock);
}
