#include "agent/guest/marks.h"
#include "agent/guest/subject.h"

#include "agent/guest/guests.h"
#include "agent/guest/task_needs.h"
#include "agent/guest/tasks.h"
#include "backend/guest/driver.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>
#include <sys/stat.h>

/* ---- into the document ---- */

static json_t *edit_marks(const json_t *document, gpointer words, GError **error)
{
    return json_incref(words);
}

static void on_saved(const GError *error, gpointer words)
{
    if (error)
        g_warning("what is to be kept of a guest could not be written: %s", error->message);
    json_decref(words);
}

/* words is taken over. */
static void put_marks(const Agent *agent, const char *id, json_t *words)
{
    const Guest *guest = guest_table_find(agent->guests, id);
    if (guest)
        guest_table_change_document(agent->guests, guest, words, edit_marks, on_saved, words);
    else
        json_decref(words);
}

/* ---- templates ---- */

static gboolean is_off(const json_t *params)
{
    return wire_get_boolean(params, "off", FALSE);
}

gboolean guest_template_check(TaskStart *start, GError **error)
{
    const Guest *guest = guest_of_task(start);
    if (!guest_permits(guest, GUEST_ACT_TEMPLATE, error))
        return FALSE;
    if (guest->template == is_off(start->params))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE, "%s %s is %s template", guest->id,
                     guest->summary->name, guest->template ? "already a" : "no");
}

void guest_template_changed(Agent *agent, const TaskInfo *info)
{
    Guest *guest = guest_table_find(agent->guests, info->object);
    if (!guest || guest->template || is_off(info->params) || task_info_ended(info))
        return;
    guest->template = TRUE;
    put_marks(agent, info->object, json_pack("{s:b}", "template", TRUE));
}

void guest_template_ended(Agent *agent, const TaskInfo *info)
{
    gboolean off = is_off(info->params) == (info->state == TASK_DONE);
    Guest *guest = guest_table_find(agent->guests, info->object);
    if (!guest || !off)
        return;
    guest->template = FALSE;
    put_marks(agent, info->object, json_pack("{s:b}", "template", FALSE));
}

static void add_path(const GuestVolume *volume, gpointer paths)
{
    if (volume->address->path)
        g_ptr_array_add(paths, g_strdup(volume->address->path));
}

/* Nobody writes below the clones by mistake, as by virsh start: QEMU is not root. */
static void set_writable(const GPtrArray *paths, gboolean writable)
{
    struct stat status;
    for (guint i = 0; i < paths->len; i++)
        if (stat(paths->pdata[i], &status) == 0 && S_ISREG(status.st_mode))
            (void)chmod(paths->pdata[i],
                        writable ? status.st_mode | S_IWUSR : status.st_mode & ~0222U);
}

static gboolean stay_off(const GuestDriver *driver, const GuestSettings *settings,
                         const char *native, const Job *job, GError **error)
{
    g_autoptr(json_t) never = json_pack("{s:b}", "enable", FALSE);
    json_t *result = NULL;
    gboolean done =
        driver->act(settings, native, GUEST_ACT_AUTOSTART, never, job, &result, error);
    json_decref(result);
    return done;
}

gboolean guest_template_run(const TaskRequest *request, const Job *job, json_t **result,
                            GError **error)
{
    GuestSettings settings = {0};
    GuestNeedsDoor door = task_needs_door(request);
    g_autoptr(GPtrArray) lxc_paths = guest_task_settings_read(request->settings, &settings);
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    const GuestDriver *driver = guest_driver_of_id(request->object);
    settings.needs = &door;
    if (!driver->volumes(&settings, request->native, add_path, paths, error))
        return FALSE;
    if (!is_off(request->params)) {
        set_writable(paths, FALSE);
        return stay_off(driver, &settings, request->native, job, error);
    }
    const GuestNeedsQuestion question = {
        .paths = paths, .kind = driver->kind, .native = request->native};
    if (!guest_needs_allow(&settings, &question, error)) {
        g_prefix_error(error, "%s %s must stay a template: ", request->object, request->name);
        return FALSE;
    }
    set_writable(paths, TRUE);
    return TRUE;
}

/* ---- turns ---- */

/* The driver hears that it does not start by itself. */
gboolean guest_turn_check(TaskStart *start, GError **error)
{
    json_t *order = json_object_get(start->params, "order");
    json_t *delay = json_object_get(start->params, "delay");
    if (!guest_permits(guest_of_task(start), GUEST_ACT_AUTOSTART, error))
        return FALSE;
    if (!order && !delay)
        return TRUE;
    if (!wire_get_boolean(start->params, "enable", FALSE))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "order",
                               "%s %s has no turn when it does not start with the node",
                               guest_of_task(start)->id, guest_of_task(start)->summary->name);
    json_object_set_new(start->params, "startup",
                        json_pack("{s:I,s:I}", "order", (json_int_t)json_integer_value(order),
                                  "delay", (json_int_t)json_integer_value(delay)));
    json_object_set_new(start->params, "enable", json_false());
    return TRUE;
}

void guest_turn_ended(Agent *agent, const TaskInfo *info)
{
    json_t *startup = json_object_get(info->params, "startup");
    if (info->state == TASK_DONE)
        put_marks(agent, info->object,
                  json_pack("{s:O}", "startup", startup ? startup : json_null()));
}
