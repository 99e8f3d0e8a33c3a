/* Implements https://libvirt.org/html/libvirt-libvirt-event.html
 *
 * Identifiers start at 1 and are never reused. Callbacks run in the loop's thread without the
 * lock, so they may call any function here. A removed handle or timer is freed in that thread
 * too, and so never while its callback runs. */
#include "backend/guest/kvm/observe/events.h"

#include "backend/base/each.h"

#include <libvirt/libvirt.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>

enum { BATCH = 16, TIMER_KEY = 0 };

/* A watched descriptor or a timer. */
typedef struct {
    int key; /* its identifier */
    int descriptor, events;
    virEventHandleCallback handle;
    int interval; /* milliseconds; below 0: off */
    gint64 due;   /* monotonic microseconds */
    virEventTimeoutCallback timer;
    void *opaque;
    virFreeCallback release;
} Entry;

static struct {
    GMutex lock;
    int poll, clock; /* the epoll descriptor, and the timerfd that it watches */
    gint64 alarm;    /* the timerfd's expiry time; 0: disarmed */
    int last_key;
    GHashTable *handles, *timers; /* of Entry by key */
    GSList *removed;              /* removed handles and timers, for the event loop to free */
} loop;

static uint32_t to_epoll_events(int events)
{
    return (events & VIR_EVENT_HANDLE_READABLE ? (uint32_t)EPOLLIN : 0) |
           (events & VIR_EVENT_HANDLE_WRITABLE ? (uint32_t)EPOLLOUT : 0);
}

static int events_from_epoll(uint32_t events)
{
    return (events & EPOLLIN ? VIR_EVENT_HANDLE_READABLE : 0) |
           (events & EPOLLOUT ? VIR_EVENT_HANDLE_WRITABLE : 0) |
           (events & EPOLLERR ? VIR_EVENT_HANDLE_ERROR : 0) |
           (events & EPOLLHUP ? VIR_EVENT_HANDLE_HANGUP : 0);
}

/* Call with the lock held. A descriptor without events is removed from epoll, which would
 * otherwise keep reporting its hang-up. */
static int update_epoll(Entry *entry, int events)
{
    struct epoll_event event = {.events = to_epoll_events(events),
                                .data.u32 = (uint32_t)entry->key};
    gboolean was_in = to_epoll_events(entry->events) != 0, is_in = event.events != 0;
    entry->events = events;
    if (!was_in && !is_in)
        return 0;
    return epoll_ctl(loop.poll,
                     !was_in ? EPOLL_CTL_ADD
                     : is_in ? EPOLL_CTL_MOD
                             : EPOLL_CTL_DEL,
                     entry->descriptor, &event);
}

/* Arms the timerfd for the next timer, or to fire at once if entries are waiting to be freed.
 * Call with the lock held. Only the event loop (`again`) moves the expiry later, after waking
 * up, because libvirt postpones its keepalive timer with each message. */
static void arm_timerfd(gboolean again)
{
    gint64 next = loop.removed ? 1 : G_MAXINT64;
    HASH_EACH (const Entry, entry, loop.timers)
        if (entry->interval >= 0)
            next = MIN(next, MAX(entry->due, 1));
    if (!again && loop.alarm && loop.alarm <= next)
        return;

    loop.alarm = next == G_MAXINT64 ? 0 : next;
    const struct itimerspec when = {
        .it_value = {loop.alarm / G_USEC_PER_SEC, loop.alarm % G_USEC_PER_SEC * 1000}};
    (void)timerfd_settime(loop.clock, TFD_TIMER_ABSTIME, &when, NULL);
}

static Entry *register_event_loop_callback(GHashTable *table, void *opaque,
                                           virFreeCallback release)
{
    Entry *entry = g_new0(Entry, 1);
    entry->key = ++loop.last_key;
    entry->opaque = opaque;
    entry->release = release;
    g_hash_table_insert(table, GINT_TO_POINTER(entry->key), entry);
    return entry;
}

static Entry *find_fd_watch_or_timer(GHashTable *table, int key)
{
    return g_hash_table_lookup(table, GINT_TO_POINTER(key));
}

static int add_event_handle(int descriptor, int events, virEventHandleCallback callback,
                            void *opaque, virFreeCallback release)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&loop.lock);
    Entry *entry = register_event_loop_callback(loop.handles, opaque, release);
    entry->descriptor = descriptor;
    entry->handle = callback;
    if (update_epoll(entry, events) == 0)
        return entry->key;

    g_hash_table_remove(loop.handles, GINT_TO_POINTER(entry->key));
    g_free(entry); /* the caller still owns opaque */
    return -1;
}

static void update_libvirt_fd_watch(int key, int events)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&loop.lock);
    Entry *entry = find_fd_watch_or_timer(loop.handles, key);
    if (entry && entry->events != events)
        (void)update_epoll(entry, events);
}

static int remove_callback_entry(GHashTable *table, int key)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&loop.lock);
    Entry *entry = find_fd_watch_or_timer(table, key);
    if (!entry)
        return -1;

    if (entry->handle)
        (void)update_epoll(entry, 0);
    g_hash_table_remove(table, GINT_TO_POINTER(key));
    loop.removed = g_slist_prepend(loop.removed, entry);
    arm_timerfd(FALSE);
    return 0;
}

static int remove_event_handle(int key)
{
    return remove_callback_entry(loop.handles, key);
}

/* Call with the lock held. */
static void set_timer_interval(Entry *entry, int milliseconds)
{
    entry->interval = milliseconds;
    entry->due = g_get_monotonic_time() + (gint64)milliseconds * 1000;
    arm_timerfd(FALSE);
}

static int add_timer(int milliseconds, virEventTimeoutCallback callback, void *opaque,
                     virFreeCallback release)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&loop.lock);
    Entry *entry = register_event_loop_callback(loop.timers, opaque, release);
    entry->timer = callback;
    set_timer_interval(entry, milliseconds);
    return entry->key;
}

static void update_libvirt_timer_interval(int key, int milliseconds)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&loop.lock);
    Entry *entry = find_fd_watch_or_timer(loop.timers, key);
    if (entry && (entry->interval >= 0 || milliseconds >= 0))
        set_timer_interval(entry, milliseconds);
}

static int remove_timer(int key)
{
    return remove_callback_entry(loop.timers, key);
}

/* ---- the event loop's thread ---- */

/* Returns all zeros if the entry has been removed. */
static Entry copy_fd_watch_or_timer(GHashTable *table, int key)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&loop.lock);
    const Entry *entry = find_fd_watch_or_timer(table, key);
    return entry ? *entry : (Entry){0};
}

static void call_libvirt_fd_callback(int key, uint32_t events)
{
    const Entry copy = copy_fd_watch_or_timer(loop.handles, key);
    /* The handle may have been removed or switched off since epoll saw it. */
    if (to_epoll_events(copy.events))
        copy.handle(key, copy.descriptor, events_from_epoll(events), copy.opaque);
}

/* Runs each due timer once. A callback may remove any of them. */
static void run_timers(void)
{
    gint64 now = g_get_monotonic_time();
    g_autoptr(GArray) due = g_array_new(FALSE, FALSE, sizeof(Entry));

    g_mutex_lock(&loop.lock);
    HASH_EACH (Entry, entry, loop.timers) {
        if (entry->interval >= 0 && entry->due <= now) {
            entry->due = now + (gint64)entry->interval * 1000;
            g_array_append_val(due, *entry);
        }
    }
    g_mutex_unlock(&loop.lock);

    ARRAY_EACH (const Entry, copy, due)
        if (copy_fd_watch_or_timer(loop.timers, copy->key).timer)
            copy->timer(copy->key, copy->opaque);
}

static void free_removed_watches_and_timers(void)
{
    g_mutex_lock(&loop.lock);
    GSList *removed = g_steal_pointer(&loop.removed);
    g_mutex_unlock(&loop.lock);

    for (GSList *item = removed; item; item = item->next) {
        Entry *entry = item->data;
        if (entry->release)
            entry->release(entry->opaque);
        g_free(entry);
    }
    g_slist_free(removed);
}

static gpointer event_thread(gpointer unused)
{
    for (;;) {
        struct epoll_event events[BATCH];
        int count = epoll_wait(loop.poll, events, BATCH, -1);
        gboolean clock = FALSE;
        for (int i = 0; i < count; i++) {
            if (events[i].data.u32 == TIMER_KEY)
                clock = TRUE;
            else
                call_libvirt_fd_callback((int)events[i].data.u32, events[i].events);
        }
        if (!clock)
            continue;

        run_timers();
        free_removed_watches_and_timers();
        g_mutex_lock(&loop.lock);
        arm_timerfd(TRUE); /* also clears the timerfd's readiness */
        g_mutex_unlock(&loop.lock);
    }
    return NULL;
}

static gboolean is_running; /* atomic */

static gboolean start_thread(void)
{
    struct epoll_event event = {.events = EPOLLIN, .data.u32 = TIMER_KEY};
    loop.poll = epoll_create1(EPOLL_CLOEXEC);
    loop.clock = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    if (loop.poll < 0 || loop.clock < 0 ||
        epoll_ctl(loop.poll, EPOLL_CTL_ADD, loop.clock, &event) < 0)
        return FALSE;

    loop.handles = g_hash_table_new(NULL, NULL);
    loop.timers = g_hash_table_new(NULL, NULL);
    virEventRegisterImpl(add_event_handle, update_libvirt_fd_watch, remove_event_handle,
                         add_timer, update_libvirt_timer_interval, remove_timer);
    g_thread_unref(g_thread_new("libvirt-events", event_thread, NULL));
    return TRUE;
}

gboolean kvm_events_are_running(void)
{
    return g_atomic_int_get(&is_running);
}

gboolean kvm_events_start(void)
{
    static gsize once;
    if (g_once_init_enter(&once)) {
        g_atomic_int_set(&is_running, start_thread());
        g_once_init_leave(&once, 1);
    }
    return kvm_events_are_running();
}

static void on_flush(int timer, void *done)
{
    (void)remove_timer(timer);
    g_async_queue_push(done, done);
}

/* Waits until pending events are delivered. libvirt delivers them from a zero-delay timer, and
 * due timers run in any order, so only a second round is certain to run after that timer. */
void kvm_events_flush(void)
{
    g_autoptr(GAsyncQueue) done = g_async_queue_new();
    for (int round = 0; round < 2 && kvm_events_start(); round++)
        if (add_timer(0, on_flush, done, NULL) >= 0)
            (void)g_async_queue_pop(done);
}
