/* routes/upid - Gantry's tasks as Proxmox's identifiers, and back, without a memory.
 *
 *   UPID:NODE:PID:PSTART:START:TYPE:ID:USER:
 *
 * A task of Gantry is known by its node and the microsecond at which it was asked for
 * (20261123T101500.123456-node1). START is the second, in hexadecimal as everything there, and
 * PID the microseconds of it: the process of the task may not be there yet, or another one
 * after a restart of the agent. PSTART is 0. TYPE, ID and USER are for people and clients to
 * read; on the way back they are looked at by nobody.
 */
#pragma once

#include <glib.h>
#include <jansson.h>

#define PROXMOX_REALM "pam" /* of the system's users, the only ones there are */

typedef struct {
    char *task; /* Gantry's identifier */
    char *node, *type, *id, *user;
    gint64 started; /* seconds since 1970 */
    guint pid, pstart;
} ProxmoxTask;

/* object: vm/100, or something else that it is about; owner: a user. NULL when task is no
 * identifier. */
char *proxmox_upid_make(const char *task, const char *method, const char *object,
                        const char *owner);
/* WIRE_ERROR_PARAMS */
gboolean proxmox_upid_parse(const char *upid, ProxmoxTask *task, GError **error);
void proxmox_task_clear(ProxmoxTask *task);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ProxmoxTask, proxmox_task_clear)

/* "anna" is anna@pam. Caller frees. */
char *proxmox_user_id(const char *user);
