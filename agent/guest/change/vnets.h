/* change/vnets - assigns virtual network addresses to a guest's NICs, in its tasks.
 *
 * The agent reserves the addresses (vnet.assign), and replies once this node serves them. A NIC
 * without an address gets a free one. The address, gateway and DNS server are written into a
 * container, or into a VM's seed if it has one; other VMs use DHCP.
 *
 * The task's settings list the networks under "vnets". For a guest on none of them, these
 * functions do nothing. All but the first may block. */
#pragma once

#include "agent/guest/create/creation.h"

/* For a clone, before guest_vnets_assign(): takes the original's addresses out of its spec. */
void guest_vnets_forget(const GuestCreation *task, GuestSpec *spec);
/* Assigns addresses in a completed spec that is about to be written. old is NULL for a new
 * guest. */
gboolean guest_vnets_assign(const GuestCreation *task, GuestSpec *spec, const GuestSpec *old,
                            GError **error);
/* The same for guest.create, where a container uses DHCP only if that was asked for. */
gboolean guest_vnets_assign_new(const GuestCreation *task, GuestSpec *spec, GError **error);
/* Call before a start. Fails only if the guest would have another guest's address. */
gboolean guest_vnets_prepare_start(const TaskRequest *request, const GuestDriver *driver,
                                   const GuestSettings *settings, const Job *job,
                                   GError **error);
