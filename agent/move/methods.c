/* migration.*: what the agents of other nodes ask, and tasks of this one. What libvirt must be
 * asked is asked in a worker. */
#include "agent/agent.h"
#include "agent/guest/guests.h"
#include "agent/move/place.h"
#include "agent/rpc/handlers.h"
#include "agent/storage/catalog.h"
#include "agent/task/board.h"
#include "agent/task/start.h"
#include "backend/guest/driver.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>

enum { CHECK_DEADLINE = 30000, LOOK_DEADLINE = 15000 /* ms */ };

/* A node may have guests brought to it, and this one's own task may send them away; no
 * node sends another's to a third. */
static void serve_send(Request *request)
{
    const char *node = wire_get_string(request->params, "node", "");
    GError *error = NULL;
    if (g_strcmp0(request->peer, request->agent->node) != 0 &&
        g_strcmp0(request->peer, node) != 0) {
        wire_error_set_field(&error, WIRE_ERROR_NOT_ALLOWED, "node",
                             "%s may have guests of %s brought to itself only", request->peer,
                             request->agent->node);
        request_fail(request, error);
        return;
    }
    task_start_serve_as(request, wire_get_boolean(request->params, "plan", FALSE)
                                     ? "guest.plan"
                                     : "guest.migrate");
}

static void serve_cancel(Request *request)
{
    GError *error = NULL;
    TaskEngine *engine = task_board_engine(request->agent->tasks);
    const char *id = wire_get_string(request->params, "task", "");
    const TaskInfo *task = task_engine_find(engine, id);
    const TaskKind *kind =
        task ? task_board_hooks(request->agent->tasks)->find(task->method) : NULL;
    if (task && !(kind && kind->peers_cancel))
        wire_error_set_field(&error, WIRE_ERROR_NOT_ALLOWED, "task", "%s moves no guest", id);
    else
        (void)task_engine_cancel(engine, id, request->user, &error);
    request_finish(request, error ? NULL : json_object(), error);
}

typedef struct {
    GuestSettings settings;
    char *uri;
    GStrv paths;
    MoveOffer *offer; /* of a check */
    char *storage;
    GuestKind kind; /* of a look */
    char *native;
} Question;

static Question *question_new(const Request *request)
{
    const AgentConfig *config = request->agent->config;
    Question *question = g_new0(Question, 1);
    question->uri = g_strdup(config->libvirt_uri);
    question->paths = g_strdupv(config->lxc_paths);
    question->settings = (GuestSettings){question->uri, (const char *const *)question->paths};
    return question;
}

static void question_free(gpointer data)
{
    Question *question = data;
    move_offer_free(question->offer);
    g_strfreev(question->paths);
    g_free(question->uri);
    g_free(question->storage);
    g_free(question->native);
    g_free(question);
}

static void ask(Request *request, Question *question, WorkerFunction run, guint deadline,
                WorkerDone done)
{
    worker_submit(request->agent->workers, &(WorkerJob){.key = "moves of other nodes",
                                                        .deadline = deadline,
                                                        .run = run,
                                                        .data = question,
                                                        .free_data = question_free,
                                                        .free_result = wire_json_free,
                                                        .done = done,
                                                        .user = request});
}

static MoveOffer *read_offer(const Request *request, GError **error)
{
    const char *text = wire_get_string(request->params, "offer", "");
    return move_offer_parse(text, strlen(text), error);
}

/* NULL for a storage that is no directory: only those take disks that move. */
static char *storage_path(const Agent *agent, const char *name)
{
    g_autoptr(json_t) catalog = storage_catalog(agent);
    const json_t *storage = name ? json_object_get(catalog, name) : NULL;
    return g_strdup(wire_get_string(json_object_get(storage, "parameters"), "path", NULL));
}

static gpointer run_check(gpointer data, GError **error)
{
    const Question *question = data;
    const GuestMover *mover = guest_driver_of(question->offer->kind)->mover;
    g_autoptr(MoveVerdict) verdict = move_verdict_new();
    return mover->check(&question->settings, question->offer, question->storage, verdict, error)
               ? move_verdict_json(verdict)
               : NULL;
}

static void on_answer(gpointer result, const GError *error, gpointer user)
{
    request_finish(user, result, error ? g_error_copy(error) : NULL);
}

static void serve_check(Request *request)
{
    GError *error = NULL;
    MoveOffer *offer = read_offer(request, &error);
    if (!offer) {
        request_fail(request, error);
        return;
    }
    Question *question = question_new(request);
    question->offer = offer;
    question->storage = storage_path(request->agent, offer->storage);
    ask(request, question, run_check, CHECK_DEADLINE, on_answer);
}

static gpointer run_look(gpointer data, GError **error)
{
    const Question *question = data;
    GuestPresence here;
    if (!guest_driver_of(question->kind)
             ->mover->look(&question->settings, question->native, &here, error))
        return NULL;
    return json_pack("{s:b,s:b,s:b,s:b}", "working", here.working, "defined", here.defined,
                     "active", here.active, "paused", here.paused);
}

/* Whether a task is at work on it is looked at after where it is: see reception.c. */
static void on_looked(gpointer result, const GError *error, gpointer user)
{
    Request *request = user;
    const TaskEngine *engine = task_board_engine(request->agent->tasks);
    const char *native = wire_get_string(request->params, "native", "");
    if (!result) {
        request_fail(request, g_error_copy(error));
        return;
    }
    g_autoptr(GPtrArray) tasks = task_engine_list(engine, TASK_KEPT_IN_MEMORY);
    gboolean busy = FALSE;
    for (guint i = 0; i < tasks->len && !busy; i++) {
        const TaskInfo *task = tasks->pdata[i];
        busy = !task_info_ended(task) && g_strcmp0(task->native, native) == 0;
    }
    json_object_set_new(result, "busy", json_boolean(busy));
    request_answer(request, result);
}

static void serve_outcome(Request *request)
{
    Question *question = question_new(request);
    (void)guest_kind_from_name(wire_get_string(request->params, "kind", ""), &question->kind);
    question->native = g_strdup(wire_get_string(request->params, "native", ""));
    ask(request, question, run_look, LOOK_DEADLINE, on_looked);
}

typedef struct {
    Request *request;
    int number;
} Receiving;

static void on_receiving(const char *task, const GError *error, gpointer user)
{
    g_autofree Receiving *receiving = user;
    request_finish(receiving->request,
                   task ? json_pack("{s:s,s:i}", "task", task, "number", receiving->number)
                        : NULL,
                   error ? g_error_copy(error) : NULL);
}

static void serve_receive(Request *request)
{
    GError *error = NULL;
    g_autoptr(MoveOffer) offer = read_offer(request, &error);
    if (offer && !peer_id_is_valid(offer->id))
        wire_error_set_field(&error, WIRE_ERROR_PARAMS, "offer", "the move has no identifier");
    if (!offer || error) {
        request_fail(request, error);
        return;
    }
    /* Before it comes, or it would get a number of its own. */
    Receiving *receiving = g_new(Receiving, 1);
    receiving->request = request;
    receiving->number = offer->number;
    guest_table_expect_move(request->agent->guests, offer->kind, offer->number, offer->native,
                            offer->name);
    request->object = g_strdup_printf("%s/%d", guest_kind_name(offer->kind), receiving->number);
    task_engine_submit(task_board_engine(request->agent->tasks),
                       &(TaskSubmission){.method = request->method->name,
                                         .object = request->object,
                                         .name = offer->name,
                                         .native = offer->native,
                                         .params = request->params,
                                         .owner = request->user,
                                         .uid = request->uid},
                       on_receiving, receiving);
}

const HandlerRow handlers_move[] = {
    {"migration.check", serve_check},     {"migration.receive", serve_receive},
    {"migration.outcome", serve_outcome}, {"migration.send", serve_send},
    {"migration.cancel", serve_cancel},   {NULL, NULL},
};
