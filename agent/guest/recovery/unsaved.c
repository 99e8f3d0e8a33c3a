#include "agent/guest/recovery/unsaved.h"

#include "agent/core/alarms.h"
#include "agent/rpc/handlers.h"
#include "backend/base/directory.h"
#include "backend/base/io.h"
#include "backend/wire/params/node.h"
#include "backend/wire/remedy.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define STORED_DIRECTORY  "/var/lib/gantry/stored"
#define UNSAVED_DIRECTORY "/var/lib/gantry/unsaved"
#define WORKER_KEY        "unsaved definitions"

enum { DEADLINE = 60000 /* ms */ };

/* ---- what the cluster has ---- */

typedef struct {
    int number;
    guint64 hash;
} Note;

static char *format_hash(guint64 hash)
{
    return g_strdup_printf("%016" G_GINT64_MODIFIER "x", hash);
}

static gboolean is_noted(int number, const char *hash)
{
    g_autofree char *path = g_strdup_printf(STORED_DIRECTORY "/%d", number), *noted = NULL;
    return g_file_get_contents(path, &noted, NULL, NULL) && g_str_equal(noted, hash);
}

/* Not synced: a lost note can only cause a definition to be kept needlessly. */
static void write_note(gpointer data, gpointer unused)
{
    g_autofree Note *note = data;
    g_autofree char *path = g_strdup_printf(STORED_DIRECTORY "/%d", note->number);
    if (!note->hash) {
        (void)unlink(path);
        return;
    }

    g_autofree char *hash = format_hash(note->hash);
    if (is_noted(note->number, hash))
        return;

    g_autoptr(GError) error = NULL;
    if (directory_make(STORED_DIRECTORY, &error))
        (void)io_write_path(path, hash, -1, 0600, &error);
    if (error)
        g_info("cannot note the stored definition of guest %d: %s", note->number,
               error->message);
}

void guest_unsaved_note_stored(int number, guint64 hash)
{
    /* Unlike the workers, a single thread keeps the order. */
    static GThreadPool *writer;
    if (!writer)
        writer = g_thread_pool_new(write_note, NULL, 1, FALSE, NULL);

    const Note note = {number, hash};
    (void)g_thread_pool_push(writer, g_memdup2(&note, sizeof note), NULL);
}

/* ---- setting aside ---- */

gboolean guest_unsaved_set_aside(const GuestSettings *settings, GuestKind kind,
                                 const char *native, int number, const char *known,
                                 GError **error)
{
    g_autofree char *text =
        guest_driver_of(kind)->get_definition(settings, native, TRUE, error);
    if (!text)
        return FALSE;

    g_autofree char *hash = format_hash(guest_definition_hash(text, strlen(text)));
    if (g_strcmp0(text, known) == 0 || is_noted(number, hash))
        return TRUE;

    if (!directory_make(UNSAVED_DIRECTORY, error))
        return FALSE;

    g_autofree char *path =
        g_strdup_printf(UNSAVED_DIRECTORY "/%s-%d-%.8s", guest_kind_name(kind), number, hash);
    return io_replace_path(path, text, -1, 0600, error);
}

/* ---- the problems ---- */

static gboolean is_valid_name(const char *name)
{
    return g_regex_match_simple("\\A[a-z]+-[0-9]+-[0-9a-f]{8}\\z", name, 0, 0);
}

static gpointer list_names(gpointer unused, GError **error)
{
    g_autoptr(GPtrArray) files = directory_list(UNSAVED_DIRECTORY, error);
    if (!files)
        return NULL;

    json_t *names = json_array();
    g_ptr_array_sort(files, wire_compare_strings);
    PTR_EACH (const char, file, files)
        if (is_valid_name(file))
            wire_array_add(names, file);
    return names;
}

static void raise_problem(const Agent *agent, const char *name)
{
    g_auto(GStrv) parts = g_strsplit(name, "-", 3);
    g_autoptr(json_t) remedy = REMEDY("node.unsaved", "node", agent->node);
    g_autofree char *text = g_strdup_printf(
        "%s/%s moved to another node without its last change on %s, which the cluster never "
        "got. Compare 'gantry node unsaved %s' with 'gantry guest definition %s/%s', "
        "repeat what is needed, and run 'gantry node dismiss %s %s'",
        parts[0], parts[1], agent->node, agent->node, parts[0], parts[1], name, agent->node);

    alarms_raise_problem(agent->alarms, &(Problem){.type = PROBLEM_UNSAVED,
                                                   .subject = name,
                                                   .severity = EVENT_WARNING,
                                                   .object = agent->node,
                                                   .text = text,
                                                   .remedy = remedy});
}

static void on_names_listed(gpointer result, const GError *error, gpointer agent)
{
    g_autoptr(json_t) names = result;
    if (error)
        g_message("cannot list the definitions that were set aside: %s", error->message);

    JSON_EACH (name, names)
        raise_problem(agent, json_string_value(name));
}

void guest_unsaved_raise_problems(Agent *agent)
{
    worker_submit_json_in_out(agent->workers, WORKER_KEY, DEADLINE, list_names, NULL,
                              on_names_listed, agent);
}

/* ---- the methods ---- */

static gpointer fail_not_found(const char *name, GError **error)
{
    return wire_fail_remedy_null(
        error, REMEDY("node.unsaved"), WIRE_ERROR_NOT_FOUND, "definition",
        "this node has set no definition '%s' aside: see 'gantry node unsaved'", name);
}

static gpointer read_definitions(gpointer params, GError **error)
{
    const char *only = node_unsaved_params(params).definition;
    g_autoptr(json_t) names = list_names(NULL, error);
    if (!names)
        return NULL;
    if (only && !wire_array_has(names, only))
        return fail_not_found(only, error);

    g_autoptr(GString) all = g_string_new(NULL);
    STRINGS_EACH (name, wire_strings_from_json(names)) {
        if (only && !g_str_equal(name, only))
            continue;

        g_autofree char *path = g_build_filename(UNSAVED_DIRECTORY, name, NULL), *text = NULL;
        if (!g_file_get_contents(path, &text, NULL, error))
            return NULL;

        if (only)
            g_string_append(all, text);
        else
            g_string_append_printf(all, "==> %s <==\n%s\n", name, text);
    }
    return json_pack("{s:O,s:o}", "definitions", names, "text", wire_json_string_new(all->str));
}

static void serve_unsaved(Request *request)
{
    request_serve_in_worker(request, WORKER_KEY, DEADLINE, read_definitions,
                            json_deep_copy(request->params), wire_json_free);
}

static gpointer delete_definition(gpointer params, GError **error)
{
    const char *name = node_dismiss_params(params).definition;
    if (!is_valid_name(name))
        return fail_not_found(name, error);

    g_autofree char *path = g_build_filename(UNSAVED_DIRECTORY, name, NULL);
    if (unlink(path) == 0)
        return json_object();
    if (errno == ENOENT)
        return fail_not_found(name, error);

    (void)wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot delete %s", path);
    return NULL;
}

static void on_definition_deleted(gpointer result, const GError *error, gpointer user)
{
    Request *request = user;

    if (!error || wire_error_code(error) == WIRE_ERROR_NOT_FOUND)
        alarms_clear(request->agent->alarms, PROBLEM_UNSAVED,
                     node_dismiss_params(request->params).definition);
    request_finish_with_worker_result(result, error, request);
}

static void serve_dismiss(Request *request)
{
    worker_submit_json_in_out(request->agent->workers, WORKER_KEY, DEADLINE, delete_definition,
                              json_deep_copy(request->params), on_definition_deleted, request);
}

const HandlerRow handlers_unsaved[] = {
    {"node.unsaved", serve_unsaved},
    {"node.dismiss", serve_dismiss},
    {NULL, NULL},
};
