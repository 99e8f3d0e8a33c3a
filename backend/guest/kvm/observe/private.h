/* observe/private - finding domains and noticing what happens to them.
 *
 * libvirt can keep a domain locked for a long time, for example while a hook runs. Every call
 * that touches that domain then blocks, including those that list all domains, and libvirtd
 * serves only five calls per connection at once. So the work is split among threads:
 *   reader   (reader.c) owns the main connection, and sleeps on its inbox. It queues
 *            a query whenever an event names a domain, and never waits for one. What has no
 *            event (autostart, a changed saved definition) is told by libvirt's files; where
 *            they can't be watched it lists again after a quiet minute. What it knows of
 *            domains, and what it reports of them, is in known.c.
 *   queries  (queries.c) each read one domain, or the list of domains.
 *   figures  (sampler.c) asks for the statistics of all domains once a second.
 *            Those of virtual processors, which only who looks at a guest sees, it leaves out
 *            of four turns of five while nobody does.
 *   finder   (finder.h) asks for addresses.
 *   libvirt  (events.h) runs its event loop; callbacks (subscribe.h) only write to
 *            the inbox.
 * What they find goes to the main context as sources (guest/report.h), in the order it was
 * found.
 *
 * Silence is noticed by a timer in the main context (observe.c) that is set to a while
 * after the last answer, so it hardly ever fires while answers come. It first pings the daemon
 * on a new connection. If that is answered, the statistics are only waiting for one guest:
 * another figures thread takes over, which skips a guest whose QEMU has a request pending, and
 * the old one ends when it is answered. If not, the driver is reported as stale. A domain
 * whose query is pending while the daemon answers other calls is reported as busy.
 *
 * The connection is dropped only when it breaks. A daemon that was stopped and goes on
 * delivers the events of the time between; one that was killed is connected to again with
 * growing pauses, and everything is listed and compared with what was known.
 *
 * Each thread, and each callback that may still come, holds a reference to the observer: one
 * that waits for an answer when the observer is stopped is left behind, and ends when that
 * comes.
 */
#pragma once

#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/observe/finder.h"
#include "backend/guest/kvm/observe/subscribe.h"
#include "backend/guest/report.h"

#define KVM_PING_AFTER ((gint64)3 * G_USEC_PER_SEC) /* of silence */

typedef enum {
    KVM_NOTE_DOMAIN,    /* something happened to the domain `native` */
    KVM_NOTE_LOOK,      /* somebody wants to see it as it is now */
    KVM_NOTE_ADDRESSES, /* the finder found its addresses */
    KVM_NOTE_FILE,      /* a file of the domain `name` changed */
    KVM_NOTE_CLOSED,    /* the connection broke */
    KVM_NOTE_QUERY,     /* `query` has finished */
    KVM_NOTE_STOP
} KvmNoteKind;

typedef struct KvmQuery KvmQuery;

/* What stands in the reader's inbox. */
typedef struct {
    KvmNoteKind kind;
    char native[VIR_UUID_STRING_BUFLEN];
    GStrv addresses;
    char *name; /* NULL: any domain's */
    KvmQuery *query;
} KvmNote;

struct GuestObserver {
    char *uri;
    GuestReport *report;
    GAsyncQueue *inbox; /* of KvmNote * */
    GSource *watchdog;
    KvmFinder *finder;             /* reader's */
    KvmSubscription *subscription; /* reader's: while there is a connection */
    GHashTable *edited;            /* reader's: natives whose files changed */
    gint64 edited_due;             /* reader's: when to read them; 0: there are none */
    gboolean connecting; /* reader's: the domains of a new connection are being read */
    GQueue queued;       /* reader's: KvmQuery that have not started */
    GPtrArray *running;  /* reader's: KvmQuery, borrowed from their threads */
    GHashTable *known;   /* reader's: GuestSummary by native */
    guint happened;      /* atomic: what libvirt told of domains so far */

    GMutex lock; /* for what follows */
    GCond wake;  /* stop, a connection, the end of a thread */
    gboolean stop;
    virConnectPtr connection; /* NULL while there is none */
    guint generation;         /* of the figures thread at work; others end */
    guint threads;            /* that have not ended */
    guint figures_threads;
    gint64 looked;        /* monotonic: when somebody last looked at a guest; 0: never */
    gint64 answered;      /* monotonic: last answer, or begin of connecting */
    gint64 answered_real; /* seconds since 1970; 0: never */
    gboolean pinged;
    gboolean pong; /* the ping was answered, but no statistics since */
    GuestDriverHealth health;
    gboolean health_known;
    json_t *versions;
};

/* ---- observe.c ---- */

GuestObserver *kvm_observer_ref(GuestObserver *observer);
void kvm_observer_unref(gpointer observer);
gboolean kvm_observer_is_stopped(GuestObserver *observer);

/* The daemon answered. statistics: it was a figures thread that heard it. */
void kvm_observer_note_answer(GuestObserver *observer, gboolean statistics);
/* With the lock held, so that reports go out in the order of their making. Reports it if it
 * is news; reason may be NULL. */
void kvm_observer_set_health(GuestObserver *observer, GuestDriverHealth health,
                             const char *reason);
/* With the lock held: sets the timer so long after the last answer. */
void kvm_observer_arm_watchdog(GuestObserver *observer, gint64 after);

/* Puts a note into the inbox; native may be NULL. */
void kvm_observer_push(GuestObserver *observer, KvmNoteKind kind, const char *native);
void kvm_note_free(gpointer note);

/* ---- sampler.c ---- */

/* With the lock held: begins a figures thread, in place of the one at work. */
void kvm_observer_start_figures(GuestObserver *observer);

/* ---- reader.c ---- */

/* The reader's thread; takes a reference to the observer. */
gpointer kvm_observer_read(gpointer observer);

/* ---- queries.c: in the reader's thread ---- */

/* Queues a query for one domain, or for the list and then all domains (NULL). With `look`,
 * GuestEvents.looked follows its result. */
void kvm_queries_add(GuestObserver *observer, const char *native, gboolean look);
/* Starts the queries whose turn it is, and reports busy domains. Returns the monotonic time at
 * which to call it again; 0: no query is pending. */
gint64 kvm_queries_run(GuestObserver *observer, virConnectPtr connection);
/* Reports the result of a KVM_NOTE_QUERY. FALSE when libvirt failed to list the domains. */
gboolean kvm_queries_finish(GuestObserver *observer, virConnectPtr connection, KvmQuery *query);
/* Whether every domain has been reported since the connection was opened, if only as busy. */
gboolean kvm_queries_have_listed(const GuestObserver *observer);
/* Drops the queued queries; the results of running ones will be ignored. */
void kvm_queries_cancel(GuestObserver *observer);
void kvm_query_free(gpointer query); /* in any thread; accepts NULL */

/* ---- known.c: in the reader's thread. Each reports what is new. ---- */

/* Takes the summary. reconnected: it is the first one on this connection. */
void kvm_known_update(GuestObserver *observer, virConnectPtr connection, GuestSummary *summary,
                      gboolean reconnected);
void kvm_known_remove(GuestObserver *observer, const char *native);
/* since: seconds since 1970; 0: it is not busy. Ignores an unknown domain. */
void kvm_known_set_busy(GuestObserver *observer, const char *native, gint64 since);
/* What the finder found; may take the note's addresses. */
void kvm_known_take_addresses(GuestObserver *observer, KvmNote *note);
