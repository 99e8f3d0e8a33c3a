/* Proxmox API calls that need several Gantry methods, such as a clone to another node. Clients
 * follow a single task, so the node runs the methods in one task.sequence. */
#include "agent/guest/lifecycle/sequence_step.h"
#include "agent/proxmox/routes/route.h"
#include "backend/wire/method.h"
#include "backend/wire/params/task.h"

void proxmox_steps_append_agent_call(json_t *steps, const char *guest, const char *method,
                                     json_t *params)
{
    if (!params)
        return;
    if (guest)
        json_object_set_new(params, "guest", json_string(guest));
    json_array_append_new(steps, json_pack("{s:s,s:o}", "method", method, "params", params));
}

/* Starts the first task at once, so that the client sees why it is refused, and a new guest's
 * VMID is reserved when the call returns. */
json_t *proxmox_start_task_sequence(const ProxmoxCall *call, const json_t *steps,
                                    const char *as, GError **error)
{
    g_autoptr(json_t) rest = steps ? json_copy((json_t *)(gintptr)steps) : json_array(),
                      begun = NULL;
    const json_t *first = json_array_get(steps, 0);
    const WireMethod *first_method =
        first ? wire_method_find(sequence_step(first).method) : NULL;

    gboolean at_once = first && first_method->task;
    JSON_EACH (step, steps) {
        const WireMethod *method = wire_method_find(sequence_step(step).method);
        if (!wire_method_check_params(method, json_object_get(step, "params"), error))
            return NULL;
        /* Start the first step ahead of the sequence only if the role it requires suffices for
         * all steps: a caller who may run only the first must run none. */
        at_once = at_once && wire_role_permits(first_method->role, method->role);
    }

    if (at_once) {
        begun = proxmox_call_gantryd(call, first_method->name,
                                     json_incref(json_object_get(first, "params")), error);
        if (!begun || json_array_size(steps) == 1)
            return proxmox_result_to_upid(call, as, call->guest, begun);
        json_t *wait = json_pack("{s:s,s:O}", "method", "task.wait", "params", begun);
        (void)json_object_update_missing(wait, json_array_get(steps, 0));
        json_array_set_new(rest, 0, wait);
    }

    g_autofree char *text = json_dumps(rest, JSON_COMPACT | JSON_SORT_KEYS);
    const TaskSequenceParams params = {.title = call->guest ? call->guest : call->row->help,
                                       .steps = text};
    g_autoptr(json_t) all =
        proxmox_call_gantryd(call, "task.sequence", task_sequence_params_json(&params), error);
    return proxmox_result_to_upid(call, as, call->guest, all);
}
