/* migration/switchover - a step of our own at the end of a live migration.
 *
 * libvirt has no place for one: when the source's QEMU has stopped, its client asks the target
 * to finish, and then has the source's QEMU ended. This filter stands in the client's
 * connection to the target's libvirtd (calls.h), and holds that call back while the step is
 * taken. If the step fails, the connection is cut, and libvirt lets the VM go on at the source.
 */
#pragma once

#include <glib.h>

typedef struct Switchover Switchover;

/* Is called in a thread, and only once all of the memory has gone and the VM has stopped. */
typedef gboolean (*SwitchoverStep)(gpointer user, GError **error);

/* Listens at path, and leads one connection to the socket at upstream. */
Switchover *switchover_new(const char *path, const char *upstream, SwitchoverStep step,
                           gpointer user, GError **error);
/* Waits for the step, cuts the connection and frees all. Returns the step's error, or NULL. */
GError *switchover_end(Switchover *switchover);
