/* ha/tasks - ha.start: defines a guest on this node from the store's copy, if necessary, and
 * starts it if it should run. */
#include "agent/guest/inventory/settings.h"
#include "agent/guest/steps/define.h"
#include "agent/guest/steps/start.h"
#include "agent/ha/guest.h"
#include "agent/ha/manager/manager.h"
#include "agent/store/document.h"
#include "agent/task/kind.h"
#include "agent/task/start.h"
#include "backend/base/error.h"
#include "backend/guest/driver.h"
#include "backend/wire/params/ha.h"

/* Parameters added by check_start(). */
#define START_ORDER(X) X(STRING, definition) X(BOOLEAN, stopped) X(BOOLEAN, autostart)
WIRE_STRUCT(StartOrder, start_order, START_ORDER)

static gboolean check_start(TaskStart *start, GError **error)
{
    int number = (int)ha_start_params(start->params).number;
    const Store *store = start->agent->store;
    g_autofree char *path = ha_guest_store_path(number);
    g_autofree char *definition = g_strdup_printf("guest/%d/definition", number);
    g_autoptr(HaGuestDocument) guest = ha_guest_read(store_get(store, path));
    const StoreDocument *copy = store_get(store, definition);

    if (!guest)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND, "guest %d is not under high availability",
                         number);
    if (!copy)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND,
                         "the cluster store has no definition of guest %d", number);
    if (!ha_manager_check_no_name_conflict(start->agent->ha, number, error))
        return FALSE;

    g_autofree char *text = document_dup_content_string(copy);
    const StartOrder order = {text ? text : "", !guest->wanted, guest->autostart};
    json_object_update_new(start->params, start_order_json(&order));
    task_start_set_object(start, guest->id, guest->name, guest->native);
    guest_task_add_snapshots_param(start);
    return TRUE;
}

static gboolean run_ha_start_task(const TaskRequest *request, const Job *job, json_t **result,
                                  GError **error)
{
    GuestPresence here;
    const StartOrder order = start_order(request->params);
    const GuestSettings settings = guest_task_settings_read(request->settings);
    const GuestDriver *driver = guest_driver_for_guest_id(request->object);

    if (!guest_define_from_task_params(request, &settings, order.autostart, error))
        return FALSE;
    if (!driver->mover->probe_presence(&settings, request->native, &here, error))
        return FALSE;

    if (here.active || order.stopped)
        return TRUE;
    return guest_start(request, &settings, job, error);
}

const TaskKind ha_task_kinds[] = {
    {.method = "ha.start",
     .lane = TASK_LANE_POWER,
     .power = TRUE,
     .takes_over = TRUE,
     .overrules = (const char *const[]){"replica.test", NULL},
     .check = check_start,
     .run = run_ha_start_task,
     .ended = ha_on_start_ended},
    {.method = NULL},
};
