/* ha/tasks - ha.start: defines a guest here if it is not, from the store's copy, and starts it
 * if it is to run. */
#include "agent/guest/tasks.h"
#include "agent/agent.h"
#include "agent/ha/guest.h"
#include "agent/ha/manager.h"
#include "agent/task/kind.h"
#include "agent/task/start.h"
#include "backend/guest/driver.h"
#include "backend/wire/error.h"

static void put(char **place, const char *text)
{
    g_free(*place);
    *place = g_strdup(text);
}

static gboolean check_start(TaskStart *start, GError **error)
{
    int number = (int)wire_get_integer(start->params, "number", 0);
    const Store *store = start->agent->store;
    g_autofree char *path = ha_guest_path(number);
    g_autofree char *definition = g_strdup_printf("guest/%d/definition", number);
    g_autoptr(HaGuestDocument) guest = ha_guest_read(store_get(store, path));
    const StoreDocument *copy = store_get(store, definition);
    if (!guest || !copy)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND,
                         guest ? "the store has no definition of guest %d"
                               : "guest %d is not under high availability",
                         number);
    if (!ha_manager_lets_define(start->agent->ha, number, error))
        return FALSE;
    g_autoptr(GBytes) bytes = store_content_bytes(copy->content);
    gsize size;
    const char *text = g_bytes_get_data(bytes, &size);
    json_object_set_new(start->params, "definition", json_stringn(text, size));
    json_object_set_new(start->params, "stopped", json_boolean(!guest->wanted));
    json_object_set_new(start->params, "autostart", json_boolean(guest->autostart));
    put(&start->object, guest->id);
    put(&start->name, guest->name);
    put(&start->native, guest->native);
    return TRUE;
}

static gboolean run_start(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error)
{
    GuestSettings settings;
    GuestPresence here;
    g_autoptr(GPtrArray) paths = guest_task_settings_read(request->settings, &settings);
    const GuestDriver *driver = guest_driver_of_id(request->object);
    if (!driver->mover->define(&settings, request->native,
                               wire_get_string(request->params, "definition", ""),
                               wire_get_boolean(request->params, "autostart", FALSE), error) ||
        !driver->mover->look(&settings, request->native, &here, error))
        return FALSE;
    g_autoptr(json_t) none = json_object();
    return here.active || wire_get_boolean(request->params, "stopped", FALSE) ||
           guest_start(driver, &settings, request->native, none, job, result, error);
}

static void end_start(Agent *agent, const TaskInfo *info)
{
    ha_manager_note_start(agent->ha, info);
}

const TaskKind ha_task_kinds[] = {
    {.method = "ha.start",
     .lane = TASK_LANE_POWER,
     .power = TRUE,
     .check = check_start,
     .run = run_start,
     .ended = end_start},
    {.method = NULL},
};
