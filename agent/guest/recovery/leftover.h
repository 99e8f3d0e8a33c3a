/* recovery/leftover - removes the local definition of a guest that now belongs to another node.
 * Its disks, UEFI variables and TPM state stay, and so does a copy if it is newer: unsaved.h.
 */
#pragma once

#include "agent/guest/inventory/guests.h"

/* Carries out RECONCILE_REMOVE in a worker, and tells the ledger if that fails. number: the
 * guest's on its new node. A guest that turns out to run is left alone. */
void guest_leftover_remove(GuestTable *table, const char *native, int number);
