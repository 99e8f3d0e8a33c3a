/* change/vnets - the addresses of a guest's NICs in virtual networks, for its tasks.
 *
 * The agent reserves them (vnet.assign), and answers when this node serves them. A NIC that is
 * given no address gets a free one. That is written into a container, or into the seed of a VM
 * that has one, together with the gateway and the DNS server; other VMs get it by DHCP.
 *
 * The task's settings have the networks, as "vnets". For a guest that is on none of them,
 * nothing here asks or changes anything. All functions but the first may block.
 */
#pragma once

#include "agent/guest/create/creation.h"

/* For a clone, before guest_vnets_assign(): takes the original's addresses out of its spec. */
void guest_vnets_forget(const GuestCreation *task, GuestSpec *spec);
/* For a completed spec that is about to be written. old: NULL for a new guest. */
gboolean guest_vnets_assign(const GuestCreation *task, GuestSpec *spec, const GuestSpec *old,
                            GError **error);
/* The same for guest.create, where a container uses DHCP only if that was asked for. */
gboolean guest_vnets_assign_new(const GuestCreation *task, GuestSpec *spec, GError **error);
/* Before a start. It fails only if the guest would have another guest's address. */
gboolean guest_vnets_prepare_start(const TaskRequest *request, const GuestDriver *driver,
                                   const GuestSettings *settings, const Job *job,
                                   GError **error);
