/* recovery/start_gate - keeps a guest that was, or may have been, recovered elsewhere from
 * starting by itself.
 *
 * A cluster member learns of its originals (originals.h) only once it has quorum. libvirt and
 * LXC start their guests long before, so their hook (conf/before-start) refuses the guests that
 * the first of these files lists, one native identifier per line:
 *
 *    /run/gantry-held-guests             the originals, and guests that still wait for quorum
 *    /var/lib/gantry/autostart-guests    if that is missing, as after a boot: all guests with
 * autostart
 *
 * The agent then makes up for these starts (guest/lifecycle/boot.h). A person's guest.start
 * opens the gate for that guest until it stops.
 *
 * The guests that another site holds (site_marks.h) are listed too, also on a single node.
 *
 * Before that first quorum, a guest with local disks starts if the shared backup storages have
 * no mark of its recovery (agent/backup/recovery/mark.h). */
#pragma once

#include "agent/guest/inventory/guests.h"
#include "agent/rpc/request.h"

typedef struct StartGate StartGate;

StartGate *start_gate_new(GuestTable *table);
void start_gate_free(StartGate *gate);

/* Call when a guest's SiteMark has changed. */
void start_gate_update_site_holds(GuestTable *table);

/* For the hook, in any process. Fails with WIRE_ERROR_STATE. */
gboolean start_gate_check(const char *native, GError **error);

/* Whether the gate has stopped the autostart of libvirt or LXC for this guest (NULL: for any)
 * before this agent began. */
gboolean start_gate_has_deferred(const GuestTable *table, const Guest *guest);

/* Why a guest must not start by itself before its node has had quorum. */
typedef enum {
    START_DOUBT_NONE,
    START_DOUBT_SHARED, /* its disks are */
    START_DOUBT_MARKED,
    START_DOUBT_MIGRATED,
    START_DOUBT_UNREAD, /* the marks are unknown */
} StartDoubt;

/* Returns START_DOUBT_NONE once this node has had quorum. */
StartDoubt start_gate_find_doubt(const GuestTable *table, const Guest *guest);
/* Returns a static clause about the guest; NULL for START_DOUBT_NONE. */
const char *start_doubt_describe(StartDoubt doubt);
/* Returns a new array with a text for each guest that has local disks, and would still wait for
 * quorum at the next boot. */
json_t *start_gate_list_advice(const Agent *agent);

/* Whether a mark can decide the start of that guest, which may be on any node. */
gboolean start_gate_relies_on_marks(const GuestTable *table, int number);
/* Returns a new array with the names of the storages on which the node looks for marks. */
json_t *start_gate_list_mark_storages(const Agent *agent, const char *node);

/* The RequestHandler of guest.start. */
void start_gate_serve_start(Request *request);
