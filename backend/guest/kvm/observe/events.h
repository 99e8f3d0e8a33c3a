/* observe/events - libvirt's event loop, in a dedicated thread.
 *
 * libvirt's default implementation runs in GLib's default main context, i.e. the program's main
 * loop, and wakes it several times for each call made in another thread. This one waits in
 * epoll, so other threads can change the watched set without waking it; only libvirt's traffic
 * and timers do. */
#pragma once

#include <glib.h>

/* Starts the loop. Call before the first connection; later calls do nothing. Returns FALSE if
 * descriptors are exhausted, and then there are no events. */
gboolean kvm_events_start(void);
/* Returns when the callbacks have run for all events that libvirt's client has received. */
void kvm_events_flush(void);
