/* recovery/site_marks - which guests must not start because of another site (store/sites.h).
 *
 * Requests, autostart, HA and the hook of libvirt and LXC (start_gate.h) all ask here. The
 * answers follow from the cluster's store alone, so nothing waits for a backup storage. */
#pragma once

#include "agent/guest/inventory/guests.h"
#include "agent/store/sites.h"

typedef enum {
    SITE_HOLD_NONE,
    /* A person can still start the guest: */
    SITE_HOLD_UNREAD,   /* since its boot, the cluster has not read the other site's record */
    SITE_HOLD_UNPAIRED, /* it is the original of a site that was removed */
    /* From here on, no request starts or resumes it: */
    SITE_HOLD_ARRIVING,
    SITE_HOLD_LEAVING,
    SITE_HOLD_ORIGINAL,
    SITE_HOLD_FOREIGN, /* it has no mark, but the other site owns the guest with its UUID */
} SiteHold;

typedef struct GuestSiteMarks GuestSiteMarks;

/* changed is called when a guest's mark has changed. */
GuestSiteMarks *guest_site_marks_new(GuestTable *table, void (*changed)(GuestTable *table));
void guest_site_marks_free(GuestSiteMarks *marks);

/* These are for the guests of all nodes, and borrowed until the store changes. */

/* Returns the SiteMarks as JSON, by number. */
GHashTable *guest_site_marks_get_all(const GuestTable *table);
SiteMark guest_site_mark_get(const GuestTable *table, int number);

/* Whether no guest has a mark, and no other site owns any. */
gboolean guest_site_marks_are_empty(const GuestTable *table);

/* Only a guest of this node can have SITE_HOLD_FOREIGN. */
SiteHold guest_site_hold_get(const GuestTable *table, int number);
/* Returns the site that holds the guest or has marked it, or NULL. */
const char *guest_site_hold_get_site(const GuestTable *table, int number);
/* Whether the guest is not meant to run, now or later. */
gboolean guest_site_hold_is_lasting(const GuestTable *table, int number);
/* Fails with WIRE_ERROR_STATE if the guest's hold is `least` or a stronger one. */
gboolean guest_site_hold_check(const GuestTable *table, const Guest *guest, SiteHold least,
                               GError **error);
/* Likewise for a guest without a mark, which need not exist yet. uuid may be NULL. */
gboolean guest_site_check_uuid(const GuestTable *table, const char *uuid, const char *name,
                               GError **error);
