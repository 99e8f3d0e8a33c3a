/* routes/objects - what several lists have in common. For the files of this folder.
 *
 * Each makes an object from one of Gantry's lists, with the fields that all of Proxmox's lists
 * of its kind have, and returns a new reference.
 */
#pragma once

#include "agent/proxmox/routes/row.h"
#include "backend/formats/pveconf/config.h"

/* guest: of guest.list; node: of node.list, or NULL; cpus: what the number of processors is
 * called (cpus, maxcpu). */
json_t *proxmox_guest_make(const json_t *guest, const json_t *node, const char *cpus);

/* Adds maxdisk, disk, pid and the configured name to made, as far as sizes (of guest.sizes, or
 * NULL) has them. */
void proxmox_sizes_add(const json_t *sizes, const json_t *guest, json_t *made);

/* What it reads of guest.list: to ask for more costs both sides. A new array of names. */
json_t *proxmox_guest_fields(void);

/* node: of node.list. */
json_t *proxmox_node_make(const json_t *node);
/* One that does not answer; seen: it is in the cluster all the same. */
json_t *proxmox_node_make_silent(const char *name, gboolean seen);

/* storage: of storage.list. The words of its content are separated by commas. */
json_t *proxmox_storage_make(const json_t *storage);
/* Before the volume STORAGE:NAME is deleted: if it is a VM's own CD, takes it out of the drive.
 */
gboolean proxmox_image_eject(const ProxmoxCall *call, const char *id, GError **error);
/* Gantry's STORAGE:VOLUME for any name that a script may have for it, by what the storage
 * lists. The caller frees it. WIRE_ERROR_AMBIGUOUS when it fits several. */
char *proxmox_volume_find(const ProxmoxCall *call, const char *id, GError **error);

/* The zones of virtual networks, each with its status at the call's node: an answer of a row.
 */
json_t *proxmox_zones_at(const ProxmoxCall *call, GError **error);

/* The tasks of the path's node, or of all: an answer of a row. */
json_t *proxmox_tasks_answer(const ProxmoxCall *call, GError **error);

/* ---- the configuration of the path's guest (guest/create.c) ---- */

typedef struct {
    GuestSpec *spec;    /* as from its next start on */
    const char *digest; /* of that, for guest.change */
    json_t *config;     /* its keys, with unusedN and Proxmox's digest */
    json_t *current;    /* the same as it runs now */
} ProxmoxGuest;

/* Also an error when the call has the digest of other keys. guest is to be cleared either way.
 */
gboolean proxmox_guest_read(const ProxmoxCall *call, ProxmoxGuest *guest, GError **error);
void proxmox_guest_clear(ProxmoxGuest *guest);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ProxmoxGuest, proxmox_guest_clear)
/* The name under which the node knows the guest of that number, whose keys have `name`. That is
 * NAME-NUMBER when a guest of its kind there has the name. The caller frees it. */
char *proxmox_guest_free_name(const ProxmoxCall *call, const char *name, int number);
/* Before a start: renames a guest whose keys have another name. Where the node
 * refuses that, as under high availability, only the keys have the name. */
void proxmox_guest_take_name(const ProxmoxCall *call);
/* Whether it is a VM that its creation has started. Telmate's library starts such a one again.
 */
gboolean proxmox_guest_runs_as_created(const ProxmoxCall *call);
/* FALSE when its key `protection` forbids what would lose data. act: "remove". */
gboolean proxmox_guest_permits(const ProxmoxCall *call, const char *act, GError **error);

/* ---- locks (guest/lock.c) ---- */

/* Adds `lock` to made, if that guest of guest.list has one. */
void proxmox_lock_add(const ProxmoxCall *call, const json_t *guest, json_t *made);
/* The call was refused as busy. TRUE when it is worth trying again, after waiting at most until
 * the deadline (monotonic); else the refusal may have got the lock's name. */
gboolean proxmox_lock_await(const ProxmoxCall *call, gint64 deadline, GError **refusal);

/* ---- groups of high availability (ha_rules.c) ---- */

/* What rule.list has: a new array. */
json_t *proxmox_ha_rules(const ProxmoxCall *call, GError **error);
/* Borrowed from the rules; NULL: the guest is in none. */
const char *proxmox_ha_group_of(const json_t *rules, const char *guest);
/* group "": none. */
gboolean proxmox_ha_group_put(const ProxmoxCall *call, const char *guest, const char *group,
                              GError **error);

/* ---- asking all nodes ---- */

typedef struct {
    const char *name; /* borrowed from the greeting */
    gboolean seen;    /* by the node that is asked first */
    guint first;      /* of its questions */
} ProxmoxMember;

typedef struct {
    GArray *members; /* of ProxmoxMember, one for each node of the cluster */
    ProxmoxQuestion *questions;
    guint count;
} ProxmoxMembers;

/* Asks every node that is seen for the methods (ended by NULL), all at once. */
void proxmox_members_ask(const ProxmoxCall *call, const char *const *methods,
                         ProxmoxMembers *members);
void proxmox_members_clear(ProxmoxMembers *members);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ProxmoxMembers, proxmox_members_clear)

/* The list of that name in a node's answer to the method of that index; NULL when it did not
 * answer. */
const json_t *proxmox_members_list(const ProxmoxMembers *members, const ProxmoxMember *member,
                                   guint method, const char *list);
