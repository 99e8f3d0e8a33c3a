/* inventory/identity - what follows when guest_reconcile() finds another container in a guest's
 * place, or cannot tell.
 *
 * Another guest gets a new number, and the old records go as after guest.delete. In doubt the
 * guest keeps its records, but the roles on it do not apply, its backups are not pruned, and
 * there is an alarm, until the old guest is back or guest.identify decides. What a task of
 * Gantry does to a guest raises no doubt. */
#pragma once

#include "agent/guest/inventory/guests.h"
#include "agent/guest/reconcile/ledger.h"
#include "agent/rpc/request.h"

/* Logs that the guest was replaced, and drops its metrics. */
void guest_identity_tell_replacement(GuestTable *table, const GuestEntry *old);
void guest_identity_update_alarm(const GuestTable *table, const Guest *guest);
void guest_identity_clear_alarm(const GuestTable *table, const Guest *guest);

/* Returns a new array with the IDs of the guests in doubt, on all nodes. */
json_t *guest_identity_list_doubted(const GuestTable *table);
/* For a task: whether an answer of alarm.list reports a doubt about the guest with this ID. */
gboolean guest_identity_has_alarm(const json_t *answer, const char *id);
/* Returns the identity (g_free) that a new backup of the guest records, or NULL. */
char *guest_identity_dup_for_backup(const GuestTable *table, int number);

/* guest.identify */
void guest_identity_serve_decision(Request *request);
