#include "agent/guest/rules/sole.h"

#include "agent/guest/recovery/writers.h"
#include "agent/task/agent_call.h"
#include "backend/guest/refs.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"

#include <stdlib.h>

/* Another guest may name a disk by the target of a link. */
static json_t *list_disks_and_targets(const GuestSpec *spec)
{
    g_autoptr(json_t) named = guest_list_written_disks(spec);
    json_t *disks = json_copy(named);

    STRINGS_EACH (path, wire_strings_from_json(named)) {
        if (*path != '/' || guest_refs_path_is_unresponsive(path))
            continue;

        g_autofree char *target = realpath(path, NULL);
        if (target && !wire_array_has(disks, target))
            wire_array_add(disks, target);
    }
    return disks;
}

gboolean guest_sole_check(const GuestAdmission *admission, GError **error)
{
    const TaskRequest *request = admission->request;
    if (!admission->starts)
        return TRUE;

    /* A copy gets new volumes, but its spec still has those of its source. */
    const gboolean is_copy = admission->reason == GUEST_ADMIT_COPY;
    const GuestSpec *spec = is_copy ? NULL : admission->after;
    g_autoptr(json_t) disks = spec ? list_disks_and_targets(spec) : json_array();

    const GuestMayRunParams params = {.id = request->object,
                                      .name = request->name,
                                      .native = request->native,
                                      .uuid = spec ? spec->uuid : NULL,
                                      .disks = wire_strings_from_json(disks),
                                      .plan = admission->plan,
                                      .restores = is_copy};
    g_autoptr(json_t) answer =
        task_call_agent(request, "guest.may_run", guest_may_run_params_json(&params), error);
    return answer != NULL;
}
