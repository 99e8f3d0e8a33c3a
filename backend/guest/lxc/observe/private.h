/* observe/private - what the parts of observe.h share.
 *
 *   observe.c        the thread: what it does once a second, and the face
 *   paths.c  the container paths: which containers there are, by scans that may
 *                        hang, and by inotify's news of their directories; and the driver's
 *                        health, which is that of the paths
 *   watched.h        one container
 *
 * All but the face runs in the observer's thread, and there the struct needs no lock.
 */
#pragma once

#include "backend/guest/lxc/observe/observe.h"
#include "backend/guest/lxc/observe/watched.h"

/* A directory of containers. */
typedef struct {
    GuestObserver *observer;
    char *path;
    gboolean busy;     /* it is being scanned: */
    gboolean again;    /* and is to be once more */
    gboolean late;     /* it does not answer */
    gboolean known;    /* it has answered once: */
    gboolean exists;   /* and is there */
    GHashTable *looks; /* natives that were asked for and are not watched: a scan decides */
} LxcPath;

struct GuestObserver {
    GThread *thread;
    GMainContext *context;
    GMainLoop *loop;
    LxcWatchedOwner shared;
    GPtrArray *paths;       /* of LxcPath */
    GHashTable *containers; /* native to LxcWatched */
    GHashTable *watches;    /* inotify watch to the native it is about, or the path */
    int notify, root_watch;
    GSource *tick, *soon, *news;
    gint64 slow_due; /* seconds of monotonic time */
    GuestDriverHealth health;
    char *health_reason;
    gboolean health_told;
    gint64 answered; /* seconds since 1970 */
};

/* ---- observe.c ---- */

/* Ticks on the next full second, however long it was to sleep. */
void lxc_observer_wake(GuestObserver *observer);
/* Looks whether containers that do not run have been started. */
void lxc_observer_probe(GuestObserver *observer);
/* It has gone. An LxcWatchedOwner's vanished. */
void lxc_observer_forget(LxcWatched *watched, gpointer observer);

/* ---- paths.c ---- */

void lxc_path_free(gpointer path);
/* Finds out which containers there are; again when a scan is under way. */
void lxc_path_scan(LxcPath *path);
/* observe_look(). A container that was made a moment ago is found first. */
void lxc_paths_look(GuestObserver *observer, const char *native);
/* Tells the first health, if that waited for a container. An LxcWatchedOwner's listed. */
void lxc_paths_review(gpointer observer);
/* A GUnixFDSourceFunc for the observer's inotify descriptor. */
gboolean lxc_paths_take_news(int descriptor, GIOCondition condition, gpointer observer);
