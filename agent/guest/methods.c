/* guest.*: asked of the driver in a worker, done by it in a task. */
#include "agent/agent.h"
#include "agent/core/figure.h"
#include "agent/core/inventory.h"
#include "agent/guest/configure.h"
#include "agent/guest/create.h"
#include "agent/guest/disks.h"
#include "agent/guest/guests.h"
#include "agent/guest/pools.h"
#include "agent/rpc/handlers.h"
#include "agent/stream/stream.h"
#include "agent/task/board.h"
#include "backend/guest/driver.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>

enum { READ_DEADLINE = 5000, SECONDS_EXEC = 60, TAGS_MAX = 64 };

static Guest *asked_guest(Request *request, GError **error)
{
    Guest *guest = guest_table_resolve(request->agent->guests,
                                       wire_get_string(request->params, "guest", ""), error);
    if (guest && !request->object)
        request->object = g_strdup(guest->id);
    return guest;
}

/* Each a field that guests have, and named once. */
static gboolean check_fields(const json_t *fields, GError **error)
{
    const ObjectField *known = object_kind_fields(OBJECT_GUEST);
    guint64 seen = 0;
    size_t index;
    const json_t *name;
    json_array_foreach(fields, index, name)
    {
        guint at = 0;
        while (known[at].name && !g_str_equal(known[at].name, json_string_value(name)))
            at++;
        if (!known[at].name || seen & G_GUINT64_CONSTANT(1) << at)
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "fields",
                                   known[at].name ? "the field '%s' is named twice"
                                                  : "guests have no field '%s'",
                                   json_string_value(name));
        seen |= G_GUINT64_CONSTANT(1) << at;
    }
    return TRUE;
}

static void serve_list(Request *request)
{
    const json_t *fields = json_object_get(request->params, "fields");
    GError *error = NULL;
    if (!check_fields(fields, &error)) {
        request_fail(request, error);
        return;
    }
    guest_table_publish_figures(request->agent->guests);
    request_answer_list(request, "guests",
                        inventory_list(request->agent->inventory, OBJECT_GUEST, fields,
                                       wire_get_boolean(request->params, "rows", FALSE)));
}

static void serve_cluster_guests(Request *request)
{
    const char *node = wire_get_string(request->params, "node", NULL);
    request_answer(request,
                   json_pack("{s:o}", "guests", guest_table_all(request->agent->guests, node)));
}

/* ---- reading, in a worker ---- */

typedef struct {
    const GuestDriver *driver;
    GuestSettings settings;
    char *uri;
    GStrv paths;
    char *native;
    gboolean saved;
    json_t *params;
} Reading;

static void reading_free(gpointer data)
{
    Reading *reading = data;
    g_free(reading->uri);
    g_strfreev(reading->paths);
    g_free(reading->native);
    json_decref(reading->params);
    g_free(reading);
}

static void read_in_worker(Request *request, const Guest *guest, WorkerFunction run,
                           WorkerDone done)
{
    const AgentConfig *config = request->agent->config;
    Reading *reading = g_new0(Reading, 1);
    /* Copies: a reload may replace the configuration while the worker reads. */
    reading->uri = g_strdup(config->libvirt_uri);
    reading->paths = g_strdupv(config->lxc_paths);
    reading->settings = (GuestSettings){reading->uri, (const char *const *)reading->paths};
    reading->driver = guest->driver;
    reading->native = g_strdup(guest->summary->native);
    reading->saved = wire_get_boolean(request->params, "saved", FALSE);
    reading->params = json_deep_copy(request->params);
    /* A container or a guest's agent that hangs must not keep the others from being read. */
    g_autofree char *key = json_object_get(request->params, "command")
                               ? g_strdup_printf("the agent in %s", guest->id)
                           : guest->driver->hangs_alone
                               ? g_strdup_printf("LXC on %s", guest->id)
                               : g_strdup("libvirt");
    worker_submit(request->agent->workers, &(WorkerJob){.key = key,
                                                        .deadline = READ_DEADLINE,
                                                        .run = run,
                                                        .data = reading,
                                                        .free_data = reading_free,
                                                        .free_result = wire_json_free,
                                                        .done = done,
                                                        .user = request});
}

static gpointer run_describe(gpointer data, GError **error)
{
    const Reading *reading = data;
    return reading->driver->describe(&reading->settings, reading->native, error);
}

static gpointer run_definition(gpointer data, GError **error)
{
    const Reading *reading = data;
    g_autofree char *text =
        reading->driver->definition(&reading->settings, reading->native, reading->saved, error);
    if (!text)
        return NULL;
    return json_pack("{s:s,s:o}", "driver", reading->driver->name, "text", wire_string(text));
}

/* Programs are given passwords there; who may run programs in the guest sees them anyway. */
static void hide_command_lines(json_t *detail)
{
    size_t index;
    json_t *process;
    json_array_foreach(json_object_get(detail, "processes"), index, process)
    {
        json_object_set(process, "command", json_object_get(process, "name"));
    }
}

/* What is known anyway comes even when the driver is silent. */
static void on_described(gpointer result, const GError *error, gpointer user)
{
    Request *request = user;
    GError *gone = NULL;
    const Guest *guest = asked_guest(request, &gone);
    if (!guest) {
        json_decref(result);
        request_fail(request, gone);
        return;
    }
    const json_t *known = inventory_find(request->agent->inventory, OBJECT_GUEST, guest->id);
    json_t *answer = json_copy((json_t *)(gintptr)known);
    json_t *document = guest_table_document(request->agent->guests, guest);
    const json_t *turn = json_object_get(document, "startup");
    if (result && json_is_object(turn)) {
        json_object_set(result, "autostart_order", json_object_get(turn, "order"));
        json_object_set(result, "autostart_delay", json_object_get(turn, "delay"));
    }
    json_object_set(answer, "start_order", json_object_get(turn, "order"));
    json_object_set_new(answer, "notes", json_incref(json_object_get(document, "notes")));
    json_object_set_new(answer, "description",
                        json_incref(json_object_get(document, "description")));
    json_decref(document);
    guint64 revision = guest_table_document_revision(request->agent->guests, guest);
    json_object_set_new(answer, "revision", json_integer((json_int_t)revision));
    if (guest->figures.vcpu) {
        json_t *vcpu = json_array();
        for (int i = 0; i < guest->figures.vcpu_count; i++)
            json_array_append_new(vcpu, figure_json(guest->figures.vcpu[i], 0.1));
        json_object_set_new(answer, "vcpu_cpu", vcpu);
    }
    if (!wire_role_permits(request->role, WIRE_ROLE_ADMIN))
        hide_command_lines(result);
    json_object_set_new(answer, "detail", result ? result : json_null());
    json_object_set_new(answer, "problem", error ? wire_string(error->message) : json_null());
    request_answer(request, answer);
}

static void serve_show(Request *request)
{
    GError *error = NULL;
    const Guest *guest = asked_guest(request, &error);
    if (!guest) {
        request_fail(request, error);
        return;
    }
    guest_table_publish_figures(request->agent->guests);
    if (wire_get_boolean(request->params, "brief", FALSE)) {
        on_described(NULL, NULL, request);
        return;
    }
    guest_table_look(request->agent->guests, guest);
    if (guest_answers(guest, &error)) {
        read_in_worker(request, guest, run_describe, on_described);
        return;
    }
    on_described(NULL, error, request);
    g_error_free(error);
}

/* ---- what it is set to ---- */

static char *digest_of(const Guest *guest)
{
    return g_strdup_printf("%016" G_GINT64_MODIFIER "x", guest->summary->definition);
}

static void hide_password(json_t *fields)
{
    if (json_is_string(json_object_get(fields, "password")))
        json_object_set_new(fields, "password", json_string(GUEST_PASSWORD_HIDDEN));
}

static gpointer run_fields(gpointer data, GError **error)
{
    const Reading *reading = data;
    g_autoptr(json_t) fields =
        reading->driver->fields(&reading->settings, reading->native, TRUE, error);
    g_autoptr(json_t) now =
        fields ? reading->driver->fields(&reading->settings, reading->native, FALSE, error)
               : NULL;
    if (!now)
        return NULL;
    json_t *pending = guest_configure_pending(fields, now);
    hide_password(fields);
    hide_password(pending);
    return json_pack("{s:O,s:o}", "fields", fields, "pending", pending);
}

static void on_fields(gpointer result, const GError *error, gpointer user)
{
    Request *request = user;
    GError *gone = NULL;
    const Guest *guest = error ? NULL : asked_guest(request, &gone);
    if (guest) {
        g_autofree char *digest = digest_of(guest);
        json_object_set_new(result, "digest", json_string(digest));
        json_object_set_new(result, "type", json_string(guest_kind_name(guest->summary->kind)));
    } else {
        g_clear_pointer((json_t **)&result, json_decref);
    }
    request_finish(request, result, error ? g_error_copy(error) : gone);
}

static void serve_fields(Request *request)
{
    GError *error = NULL;
    const Guest *guest = asked_guest(request, &error);
    if (guest && guest_answers(guest, &error))
        read_in_worker(request, guest, run_fields, on_fields);
    else
        request_fail(request, error);
}

/* What the driver lists, whatever it knows of each. */
static void on_snapshots(gpointer result, const GError *error, gpointer user)
{
    json_t *list = json_incref(json_object_get(result, "snapshots"));
    json_decref(result);
    request_finish(user, error ? NULL : json_pack("{s:o}", "snapshots", list),
                   error ? g_error_copy(error) : NULL);
}

static void serve_snapshots(Request *request)
{
    GError *error = NULL;
    const Guest *guest = asked_guest(request, &error);
    if (guest && guest_answers(guest, &error))
        read_in_worker(request, guest, run_describe, on_snapshots);
    else
        request_fail(request, error);
}

/* Only administrators read all of it: people keep passwords in environments and such. */
static json_t *definition_answer(const Request *request, const GuestDriver *driver,
                                 const char *text)
{
    g_autofree char *shown = wire_role_permits(request->role, WIRE_ROLE_ADMIN)
                                 ? g_strdup(text)
                                 : driver->public_definition(text);
    return json_pack("{s:s,s:o,s:b}", "format", driver->definition_format, "text",
                     wire_string(shown), "whole", strcmp(shown, text) == 0);
}

static void on_definition(gpointer result, const GError *error, gpointer user)
{
    Request *request = user;
    const GuestDriver *driver =
        result ? guest_driver_find(wire_get_string(result, "driver", "")) : NULL;
    json_t *answer =
        driver ? definition_answer(request, driver, wire_get_string(result, "text", "")) : NULL;
    json_decref(result);
    const Guest *guest = answer ? asked_guest(request, NULL) : NULL;
    if (guest) {
        g_autofree char *digest = digest_of(guest);
        json_object_set_new(answer, "digest", json_string(digest));
    }
    request_finish(request, answer, error ? g_error_copy(error) : NULL);
}

static void serve_definition(Request *request)
{
    GError *error = NULL;
    g_autofree char *node = NULL;
    const Guest *guest = asked_guest(request, &error);
    const GuestTable *table = request->agent->guests;
    const char *asked = wire_get_string(request->params, "guest", "");
    const GuestDriver *driver = guest ? NULL : guest_table_driver_elsewhere(table, asked);
    g_autofree char *copy = driver ? guest_table_definition(table, asked, &node) : NULL;
    if (copy) {
        g_clear_error(&error);
        json_t *answer = definition_answer(request, driver, copy);
        json_object_set_new(answer, "node", wire_string(node));
        request_answer(request, answer);
    } else if (guest && guest_answers(guest, &error)) {
        read_in_worker(request, guest, run_definition, on_definition);
    } else {
        request_fail(request, error);
    }
}

/* ---- the agent inside ---- */

static gpointer run_agent(gpointer data, GError **error)
{
    const Reading *reading = data;
    g_autofree char *command =
        g_strconcat("guest-", wire_get_string(reading->params, "command", ""), NULL);
    g_autoptr(json_t) arguments =
        json_loads(wire_get_string(reading->params, "arguments", "{}"), 0, NULL);
    if (!json_is_object(arguments))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "arguments",
                                    "arguments must be a JSON object");
    json_t *result = reading->driver->ask_agent(&reading->settings, reading->native, command,
                                                arguments, error);
    return result ? json_pack("{s:o}", "result", result) : NULL;
}

static void on_agent(gpointer result, const GError *error, gpointer user)
{
    request_finish(user, result, error ? g_error_copy(error) : NULL);
}

static void serve_agent(Request *request)
{
    GError *error = NULL;
    const Guest *guest = asked_guest(request, &error);
    if (guest && guest_answers(guest, &error) && guest_permits(guest, GUEST_ACT_EXEC, &error) &&
        (!guest->driver->ask_agent || !guest->summary->agent))
        wire_error_set(&error, WIRE_ERROR_STATE, "QEMU guest agent is not running in %s %s",
                       guest->id, guest->summary->name);
    if (guest && !error)
        read_in_worker(request, guest, run_agent, on_agent);
    else
        request_fail(request, error);
}

/* ---- tags and notes ---- */

static int compare_strings(gconstpointer a, gconstpointer b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static gboolean tag_is_good(const char *tag)
{
    size_t length = strlen(tag);
    return length > 0 && length <= 64 &&
           strspn(tag, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") ==
               length;
}

static json_t *sorted_tags(const json_t *tags, GError **error)
{
    g_autoptr(GPtrArray) words = g_ptr_array_new();
    size_t index;
    json_t *tag;
    json_array_foreach(tags, index, tag)
    {
        if (!tag_is_good(json_string_value(tag)))
            return wire_fail_field_null(
                error, WIRE_ERROR_PARAMS, "tags",
                "a tag is 1 to 64 letters, digits, '-', '_' or '.', not '%s'",
                json_string_value(tag));
        g_ptr_array_add(words, (gpointer)(gintptr)json_string_value(tag));
    }
    g_ptr_array_sort(words, compare_strings);
    json_t *sorted = json_array();
    for (guint i = 0; i < words->len; i++)
        if (i == 0 || strcmp(words->pdata[i], words->pdata[i - 1]) != 0)
            json_array_append_new(sorted, json_string(words->pdata[i]));
    return sorted;
}

/* All tags that it shall have, unsorted; NULL: as they are. */
static json_t *wanted_tags(const json_t *document, const json_t *params)
{
    const json_t *tags = json_object_get(params, "tags");
    const json_t *more = json_object_get(params, "add_tags");
    const json_t *less = json_object_get(params, "remove_tags");
    if (!tags && !more && !less)
        return NULL;
    const json_t *before = tags ? tags : json_object_get(document, "tags");
    json_t *wanted = json_array();
    size_t index, other;
    json_t *tag;
    const json_t *gone;
    json_array_foreach(before, index, tag)
    {
        gboolean stays = TRUE;
        json_array_foreach(less, other, gone)
        {
            stays = stays && !json_equal(tag, gone);
        }
        if (stays)
            json_array_append(wanted, tag);
    }
    (void)json_array_extend(wanted, (json_t *)(gintptr)more);
    return wanted;
}

static void on_saved(const GError *error, gpointer user)
{
    request_finish(user, error ? NULL : json_object(), error ? g_error_copy(error) : NULL);
}

static json_t *edit_words(const json_t *document, gpointer user, GError **error)
{
    static const char *const texts[] = {"notes", "description", "pool"};
    const Request *request = user;
    const json_t *params = request->params;
    g_autoptr(json_t) tags = wanted_tags(document, params);
    g_autoptr(json_t) sorted = tags ? sorted_tags(tags, error) : NULL;
    if ((tags && !sorted) ||
        !pools_check(request->agent->store, wire_get_string(params, "pool", ""), error))
        return NULL;
    if (json_array_size(sorted) > TAGS_MAX)
        return wire_fail_field_null(error, WIRE_ERROR_LIMIT, "tags",
                                    "a guest has at most %d tags", TAGS_MAX);
    json_t *changes = json_object();
    if (sorted)
        json_object_set(changes, "tags", sorted);
    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++)
        if (json_object_get(params, texts[i]))
            json_object_set(changes, texts[i], json_object_get(params, texts[i]));
    return changes;
}

static void serve_set(Request *request)
{
    GError *error = NULL;
    const Guest *guest = asked_guest(request, &error);
    if (guest)
        guest_table_change_document(request->agent->guests, guest, request->params, edit_words,
                                    on_saved, request);
    else
        request_fail(request, error);
}

/* ---- consoles and programs ---- */

static void open_stream(Request *request, GuestStreamKind kind)
{
    GError *error = NULL;
    const Guest *guest = asked_guest(request, &error);
    const json_t *params = request->params;
    GuestAct act = kind == GUEST_STREAM_EXEC ? GUEST_ACT_EXEC : GUEST_ACT_CONSOLE;
    if (!guest || !guest_permits(guest, act, &error)) {
        request_fail(request, error);
        return;
    }
    const char *stream = stream_new(
        request->agent->streams,
        &(StreamAsk){.driver = guest->driver,
                     .id = guest->id,
                     .native = guest->summary->native,
                     .kind = kind,
                     .take = wire_get_boolean(params, "take", FALSE),
                     .rows = (int)wire_get_integer(params, "rows", 0),
                     .columns = (int)wire_get_integer(params, "columns", 0),
                     .command = json_object_get(params, "command"),
                     .timeout = (int)wire_get_integer(params, "timeout", SECONDS_EXEC)},
        request->user, request->uid, &error);
    request_finish(request, stream ? json_pack("{s:s}", "stream", stream) : NULL, error);
}

static void serve_console(Request *request)
{
    GError *error = NULL;
    if (!g_str_equal(wire_get_string(request->params, "what", ""), "shell")) {
        open_stream(request, GUEST_STREAM_CONSOLE);
    } else if (request->role == WIRE_ROLE_ADMIN) {
        open_stream(request, GUEST_STREAM_SHELL);
    } else {
        wire_error_set_field(&error, WIRE_ERROR_NOT_ALLOWED, "what",
                             "a root shell in a container needs the role admin, %s is %s",
                             request->user, wire_role_name(request->role));
        request_fail(request, error);
    }
}

static void serve_display(Request *request)
{
    open_stream(request, GUEST_STREAM_SCREEN);
}

static void serve_screenshot(Request *request)
{
    open_stream(request, GUEST_STREAM_PICTURE);
}

static void serve_shell(Request *request)
{
    open_stream(request, GUEST_STREAM_SHELL);
}

static void serve_exec(Request *request)
{
    open_stream(request, GUEST_STREAM_EXEC);
}

const HandlerRow handlers_guest[] = {
    {"guest.list", serve_list},
    {"cluster.guests", serve_cluster_guests},
    {"guest.show", serve_show},
    {"guest.snapshots", serve_snapshots},
    {"guest.definition", serve_definition},
    {"guest.set", serve_set},
    {"guest.console", serve_console},
    {"guest.display", serve_display},
    {"guest.screenshot", serve_screenshot},
    {"guest.shell", serve_shell},
    {"guest.exec", serve_exec},
    {"guest.agent", serve_agent},
    {"guest.agent_info", serve_agent},
    {"guest.create", guest_create_serve},
    {"guest.clone", guest_clone_serve},
    {"guest.fields", serve_fields},
    {"guest.media", guest_media_serve},
    {"guest.disks", guest_disks_serve},
    {NULL, NULL},
};
