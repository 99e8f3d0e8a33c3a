/* Guests with a running task, which Proxmox shows as locks.
 *
 *  Proxmox has two kinds. Long operations write a `lock` into the configuration, and any other
 *  operation is then refused at once. For all others a caller waits.
 */
#include "agent/proxmox/routes/route.h"

enum { PAUSE_US = 500000 };

/* Proxmox's lock name for each method. at_once: the method's task takes long, so other calls on
 * the guest fail instead of waiting for it. */
static const struct {
    const char *method, *lock;
    gboolean at_once;
} locks[] = {{"backup.run", "backup", TRUE},     {"guest.migrate", "migrate", TRUE},
             {"backup.restore", "create", TRUE}, {"guest.create", "create"},
             {"guest.clone", "clone"},           {"guest.rollback", "rollback"},
             {"guest.snapshot", "snapshot"},     {"guest.snapshot_delete", "snapshot-delete"},
             {"guest.save", "suspending"}};

/* Returns the index in locks[] of the guest's running task, or G_N_ELEMENTS(locks) if none. */
static size_t find_lock_index(const ProxmoxCall *call, GuestItem guest)
{
    const char *id = guest.task;
    const ProxmoxCall there = proxmox_call_on_node(call, WIRE_OR(guest, node, call->node));
    g_autoptr(json_t) task =
        id ? proxmox_call_gantryd(&there, "task.show", json_pack("{s:s}", "task", id), NULL)
           : NULL;
    const TaskItem item = task_item(task);

    size_t i = 0;
    while (i < G_N_ELEMENTS(locks) && !g_str_equal(locks[i].method, WIRE_OR(item, method, "")))
        i++;
    return i;
}

void proxmox_guest_add_lock_field(const ProxmoxCall *call, GuestItem guest, json_t *made)
{
    size_t i = find_lock_index(call, guest);
    if (i < G_N_ELEMENTS(locks))
        wire_set_nonempty_string(made, "lock", locks[i].lock);
    else if (g_str_equal(WIRE_OR(guest, state, ""), guest_state_name(GUEST_STATE_SAVED)))
        wire_set_nonempty_string(made, "lock", "suspended");
}

/* Waits for the task that locks the guest, if it is known, instead of retrying the call: every
 * retry is written to the audit log. */
gboolean proxmox_guest_await_unlock(const ProxmoxCall *call, gint64 deadline, GError **refusal)
{
    gint64 left = (deadline - g_get_monotonic_time()) / G_USEC_PER_SEC;
    if (left < 1)
        return FALSE;

    g_autoptr(json_t) guest = proxmox_call_gantryd_for_guest(call, "guest.show", NULL);
    const GuestItem item = guest_item(guest);
    size_t i = find_lock_index(call, item);
    if (i < G_N_ELEMENTS(locks) && locks[i].at_once) {
        g_prefix_error(refusal,
                       "%s is locked (%s): ", call->kind == GUEST_KIND_CT ? "CT" : "VM",
                       locks[i].lock);
        return FALSE;
    }

    g_auto(TaskWatch) watch = proxmox_task_watch(call->agents, call->node, item.task);
    if (!watch.id || !task_await(&watch, (guint)left, NULL, NULL))
        g_usleep(PAUSE_US);
    return TRUE;
}
