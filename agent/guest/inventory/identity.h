/* inventory/identity - keeps a new container from inheriting the records of a destroyed one.
 *
 * A container's record has its traits (backend/guest/spec/traits.h), and each report of the
 * driver is compared with them. Another guest gets a new number, and the old records go as
 * after guest.delete. In doubt the guest keeps its records, but the roles on it do not apply,
 * its backups are not pruned, and there is an alarm, until the old guest is back or
 * guest.identify decides. What a task of Gantry does to a guest raises no doubt. */
#pragma once

#include "agent/guest/inventory/guests.h"
#include "agent/rpc/request.h"

/* Whether the report is of another guest than the one that has the number of its path. */
gboolean guest_identity_is_other(GuestTable *table, const GuestSummary *summary);
/* Deletes the records of the guest that had the path, which must have left the table, and gives
 * the reported one a number. */
void guest_identity_replace(GuestTable *table, const GuestSummary *summary);
/* Records the guest's traits, or the doubt. Call it while GuestTable.departed still has a guest
 * that is back, and before the new definition is stored. */
void guest_identity_update(GuestTable *table, const Guest *guest);
/* Whether the guest has got its number from the store since it was last compared. */
gboolean guest_identity_is_unchecked(const GuestTable *table, const Guest *guest);
void guest_identity_clear_alarm(const GuestTable *table, const Guest *guest);

/* Whether the local guest has taken the path of the one that had this number. */
gboolean guest_identity_has_replaced(const GuestTable *table, const Guest *guest, int number);
/* Returns a new array with the IDs of the guests in doubt, on all nodes. */
json_t *guest_identity_list_doubted(const GuestTable *table);
/* For a task: whether an answer of alarm.list reports a doubt about the guest with this ID. */
gboolean guest_identity_has_alarm(const json_t *answer, const char *id);
/* Returns the identity (g_free) that a new backup of the guest records, or NULL. */
char *guest_identity_dup_for_backup(const GuestTable *table, int number);

/* guest.identify */
void guest_identity_serve_decision(Request *request);
