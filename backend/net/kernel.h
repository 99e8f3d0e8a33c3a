/* net/kernel - the links, addresses and routes that the kernel has, and how to get them back.
 *
 * A state is JSON as ip(8) prints it, so it can be stored in a task's journal:
 *
 *   {"links": {NAME: an element of `ip -json -details address`}, "routes": [...]}
 *
 * Values are borrowed from the state; a link that is NULL has no properties. Functions that
 * take a GError run ip and block.
 */
#pragma once

#include "backend/job/job.h"

json_t *net_kernel_read(GError **error);

/* NULL when there is none. An alias (eth0:1) stands for its link. */
const json_t *net_kernel_link(const json_t *state, const char *name);
/* "bridge", "veth"; "" for hardware. */
const char *net_kernel_kind(const json_t *link);
/* Settings of that kind: the id of a VLAN, the mode of a bond. */
const json_t *net_kernel_settings(const json_t *link);
gboolean net_kernel_is_up(const json_t *link);
/* Whether it is of a kind that connects a guest: a tap, or one end of a veth pair. */
gboolean net_kernel_is_guest_kind(const json_t *link);
/* Whether an interfaces file can create it. */
gboolean net_kernel_is_virtual(const json_t *link);

/* Its addresses without the link-local ones, as "192.0.2.1/24"; of one family, or (NULL) all.
 * The caller frees them. */
GStrv net_kernel_addresses(const json_t *link, const char *family);
/* The entry of that address, whose prefix is optional; or NULL. */
const json_t *net_kernel_address(const json_t *link, const char *address);
const char *net_kernel_route_family(const json_t *route);
gboolean net_kernel_has_default_route(const json_t *state, const char *link,
                                      const char *gateway);
/* Whether a person or a script added it, and neither the kernel nor a routing daemon. */
gboolean net_kernel_route_is_static(const json_t *route);

/* Commands for ip, to be freed with g_strfreev(). verb: "add", "append" or "del". */
GStrv net_kernel_address_command(const char *verb, const json_t *address, const char *link);
GStrv net_kernel_route_command(const char *verb, const json_t *route, const char *link);
/* Runs and frees such a command. A failure goes to the job's log. */
gboolean net_kernel_run(GStrv command, const Job *job);
/* The command of these words. */
#define NET_IP(...) g_strdupv((GStrv)(gintptr)(const char *[]){"ip", __VA_ARGS__, NULL})

/* The ways in which a state is not what it should be. */
typedef struct NetMismatches NetMismatches;
/* repair: a command (taken) that removes the mismatch, or NULL. */
void net_mismatch(NetMismatches *list, GStrv repair, const char *format, ...)
    G_GNUC_PRINTF(3, 4);
/* One that may go away by itself, as when a DHCP server is slow. */
void net_mismatch_pending(NetMismatches *list, const char *format, ...) G_GNUC_PRINTF(2, 3);

typedef void (*NetCompare)(const json_t *state, gconstpointer goal, NetMismatches *list);
/* Reads the state, compares it and runs the repairs, until nothing differs. Waits up to
 * NET_PENDING_SECONDS for what is pending. WIRE_ERROR_FAILED lists what still differs. */
gboolean net_kernel_converge(NetCompare compare, gconstpointer goal, const Job *job,
                             GError **error);
#define NET_PENDING_SECONDS 20

/* A new state of only these links, the links below them and their routes. A link that does not
 * exist is null in it. */
json_t *net_kernel_snapshot(const json_t *state, const char *const *names);
/* Makes these links, addresses and static routes what they were, and checks it. It removes
 * links but creates none. */
gboolean net_kernel_restore(const json_t *snapshot, const Job *job, GError **error);
