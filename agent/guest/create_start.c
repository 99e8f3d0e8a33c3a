/* What a guest gets before the task that makes it: see create.h. */
#include "agent/guest/create.h"

#include "agent/guest/bridge.h"
#include "agent/guest/configure.h"
#include "agent/guest/guests.h"
#include "agent/task/board.h"
#include "agent/task/start.h"
#include "backend/guest/driver.h"
#include "backend/guest/fields.h"
#include "backend/wire/error.h"

#include <string.h>

typedef struct {
    Request *request;
    GuestKind kind;
    json_t *params; /* with all defaults */
    int number;     /* that it shall have; 0: any */
    char *name, *native, *object;
} Beginning;

static void beginning_free(Beginning *beginning)
{
    json_decref(beginning->params);
    g_free(beginning->name);
    g_free(beginning->native);
    g_free(beginning->object);
    g_free(beginning);
}

static void fail(Beginning *beginning, GError *error)
{
    request_fail(beginning->request, error);
    beginning_free(beginning);
}

/* ---- what is checked and decided at once ---- */

static gboolean check_name(const char *name, GError **error)
{
    if (g_regex_match_simple("^(?=.*[A-Za-z])[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$", name, 0,
                             0))
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                           "'%s' can't be a guest's name: it is its host name too, of letters, "
                           "digits, '-' and '.', with a letter in it",
                           name);
}

/* A VM that is told nothing needs no seed, and asks for an address by itself. */
static void choose_addresses(GuestKind kind, json_t *params)
{
    g_autofree char *mac = guest_mac_new();
    if (guest_fields_remove_card(params, 0))
        return;
    if (!json_object_get(params, "mac"))
        json_object_set_new(params, "mac", json_string(mac));
    if (guest_fields_default_to_dhcp(params) && !guest_driver_of(kind)->seeded)
        json_object_set_new(params, "address", json_string("dhcp"));
}

static gboolean check_source(GuestKind kind, const json_t *params, GError **error)
{
    int bytes = (int)MIN(wire_get_integer(params, "disk", 0), 1 << 20);
    if (bytes > 0 && bytes < 1 << 20)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "disk",
                               "a disk of %d bytes is too small: give its unit, as in %dG",
                               bytes, bytes);
    if (guest_driver_of(kind)->volume_format != STORAGE_TREE ||
        json_object_get(params, "template"))
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_PARAMS, "template",
                           "a %s is made from a template: name one, as STORAGE:VOLUME",
                           guest_driver_of(kind)->noun);
}

static char *choose_native(const Agent *agent, GuestKind kind, const char *name, GError **error)
{
    const GuestSettings settings = {.lxc_paths = (const char *const *)agent->config->lxc_paths};
    return guest_driver_of(kind)->native_new(&settings, name, error);
}

/* ---- the steps ---- */

static void on_submitted(const char *id, const GError *error, gpointer user)
{
    Beginning *beginning = user;
    if (error)
        guest_table_forget(beginning->request->agent->guests, beginning->object);
    task_start_answer(id, error, beginning->request);
    beginning_free(beginning);
}

static void on_claimed(int number, const GError *error, gpointer user)
{
    Beginning *beginning = user;
    Request *request = beginning->request;
    if (error) {
        fail(beginning, g_error_copy(error));
        return;
    }
    beginning->object = g_strdup_printf("%s/%d", guest_kind_name(beginning->kind), number);
    if (beginning->number && beginning->number != number) {
        GError *taken = NULL;
        guest_table_set_taken(beginning->number, &taken);
        guest_table_forget(request->agent->guests, beginning->object);
        fail(beginning, taken);
        return;
    }
    request->object = g_strdup(beginning->object);
    task_engine_submit(task_board_engine(request->agent->tasks),
                       &(TaskSubmission){.method = request->method->name,
                                         .object = beginning->object,
                                         .name = beginning->name,
                                         .native = beginning->native,
                                         .params = beginning->params,
                                         .owner = request->user,
                                         .uid = request->uid},
                       on_submitted, beginning);
}

static gboolean decide_create(Beginning *beginning, GError **error)
{
    const Request *request = beginning->request;
    json_t *params = beginning->params;
    (void)guest_kind_from_name(wire_get_string(params, "type", ""), &beginning->kind);
    if (!guest_bridge_resolve(params, TRUE, error))
        return FALSE;
    wire_method_fill(request->method, params);
    choose_addresses(beginning->kind, params);
    if (!check_name(beginning->name, error) || !check_source(beginning->kind, params, error) ||
        !guest_configure_prepare(params, error))
        return FALSE;
    beginning->native = choose_native(request->agent, beginning->kind, beginning->name, error);
    return beginning->native != NULL;
}

/* Takes params over. */
static void begin(Request *request, json_t *params, gboolean (*decide)(Beginning *, GError **))
{
    GError *error = NULL;
    Beginning *beginning = g_new0(Beginning, 1);
    beginning->request = request;
    beginning->params = params;
    beginning->name = g_strdup(wire_get_string(params, "name", ""));
    beginning->number = (int)wire_get_integer(request->params, "number", 0);
    int first = beginning->number ? beginning->number
                                  : (int)wire_get_integer(params, "preferred_number", 0);
    if (!decide(beginning, &error) ||
        !guest_table_claim(request->agent->guests, beginning->kind, first, beginning->native,
                           beginning->name, on_claimed, beginning, &error))
        fail(beginning, error);
}

void guest_create_serve(Request *request)
{
    begin(request, json_copy(request->params), decide_create);
}

/* Guests that others have made may have names that are no host names. */
static gboolean decide_as_said(Beginning *beginning, GError **error)
{
    (void)guest_kind_from_name(wire_get_string(beginning->params, "type", ""),
                               &beginning->kind);
    if (!g_regex_match_simple("^\\w[\\w .+-]{0,127}$", beginning->name, G_REGEX_DOLLAR_ENDONLY,
                              0))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                               "'%s' can't be a guest's name: say another", beginning->name);
    const char *native = wire_get_string(beginning->params, "native", NULL);
    beginning->native = native ? g_strdup(native)
                               : choose_native(beginning->request->agent, beginning->kind,
                                               beginning->name, error);
    return beginning->native != NULL;
}

void guest_create_serve_as(Request *request, json_t *params)
{
    begin(request, params, decide_as_said);
}

/* The task is about the new guest, and holds the other one. */
static gboolean decide_clone(Beginning *beginning, GError **error)
{
    const Request *request = beginning->request;
    const char *text = wire_get_string(request->params, "guest", "");
    const Guest *source = guest_table_resolve(request->agent->guests, text, error);
    if (!source || !guest_permits(source, GUEST_ACT_CLONE, error) ||
        !check_name(beginning->name, error) ||
        !guest_fields_check_addresses(request->params, error))
        return FALSE;
    if (wire_get_boolean(request->params, "linked", FALSE) && !source->template)
        return wire_fail_field(
            error, WIRE_ERROR_STATE, "linked",
            "%s %s is no template, and could write below a linked clone: make "
            "it one with 'gantry guest template', or copy it whole",
            source->id, source->summary->name);
    beginning->kind = source->summary->kind;
    json_object_set_new(beginning->params, "guest", json_string(source->id));
    json_object_set_new(beginning->params, "source", wire_string(source->summary->native));
    beginning->native = choose_native(request->agent, beginning->kind, beginning->name, error);
    return beginning->native != NULL;
}

void guest_clone_serve(Request *request)
{
    begin(request, json_copy(request->params), decide_clone);
}

/* libvirt and LXC know the name only when the task is nearly over. */
void guest_name_locks(const TaskInfo *info, GPtrArray *objects)
{
    g_ptr_array_add(
        objects,
        g_strdup_printf("the name %s", wire_get_string(info->params, "name", info->name)));
}

void guest_create_ended(Agent *agent, const TaskInfo *info)
{
    if (info->state != TASK_DONE && !guest_table_find(agent->guests, info->object))
        guest_table_forget(agent->guests, info->object);
}
