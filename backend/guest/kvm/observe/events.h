/* observe/events - libvirt's event loop, in a dedicated thread.
 *
 * libvirt's default implementation runs in GLib's default main context, i.e. the program's main
 * loop, and wakes it several times for each call made in another thread. This one waits in
 * epoll, so other threads can change the watched set without waking it; only libvirt's traffic
 * and timers do. */
#pragma once

#include <glib.h>

/* Starts libvirt's event loop. Call before the first libvirt connection; later calls do
 * nothing. Returns FALSE if file descriptors are exhausted; no events are then delivered. */
gboolean kvm_events_start(void);
gboolean kvm_events_are_running(void);
/* Returns when the callbacks have run for all events that libvirt's client has received. */
void kvm_events_flush(void);
