#include "agent/rpc/dry_run.h"

#include "agent/core/inventory.h"
#include "backend/base/text.h"
#include "backend/store/transaction.h"
#include "backend/wire/action/plan.h"
#include "backend/wire/task_text.h"

void dry_run_reply_unchecked(Request *request)
{
    g_autofree char *title = task_text_format_title(
        &(TaskTextFacts){.method = request->method->name, .params = request->params});

    json_t *plan = json_object();
    plan_append(plan, "unchecked",
                json_sprintf("%s: some checks run only when it is carried out", title));
    request_reply_with_result(request, plan);
}

void dry_run_note_unchecked(const Request *request, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    plan_append(request->notes, "unchecked", wire_json_string_new(text));
}

#define CONFIRMED(X) X(STRING, confirm) X(STRING, guest) X(STRING, storage) X(STRING, volume)
WIRE_STRUCT(Confirmed, confirmed, CONFIRMED)

/* word: an ID, a number or a name. What is left of a missing guest is confirmed by the word. */
static const char *find_guest_name(const Inventory *inventory, const char *word)
{
    const json_t *guest = inventory_find(inventory, OBJECT_GUEST, word);
    for (GuestKind kind = GUEST_KIND_VM; !guest && kind <= GUEST_KIND_CT; kind++) {
        g_autofree char *id = g_strjoin("/", guest_kind_name(kind), word, NULL);
        guest = inventory_find(inventory, OBJECT_GUEST, id);
    }
    return wire_get_string(guest, "name", word);
}

/* Returns NULL if the call is about something else. */
static const char *find_confirming_word(const Request *request)
{
    const Confirmed params = confirmed(request->params);
    if (!params.guest)
        return params.volume ? params.volume : params.storage;

    return find_guest_name(request->agent->inventory, params.guest);
}

void dry_run_fill_confirmation(Request *request)
{
    const WireParameter *row = wire_parameter_find(request->method, "confirm");
    if (!row || !row->required || confirmed(request->params).confirm)
        return;

    const char *word = find_confirming_word(request);
    if (!word)
        return;

    json_t *params = json_copy(request->params);
    wire_set_string(params, "confirm", word);
    wire_json_unref_and_set(&request->params, params);
}

/* ---- predicting documents ---- */

typedef struct {
    json_t *documents;
    DryRunPredicted done;
    gpointer user;
} Forecast;

static void on_forecast_answered(const json_t *result, const GError *error, gpointer user)
{
    g_autofree Forecast *forecast = user;
    g_autoptr(json_t) documents = forecast->documents;
    forecast->done(error ? NULL : documents, error, forecast->user);
}

void dry_run_predict_documents(const Request *request, DryRunPredicted done, gpointer user)
{
    g_return_if_fail(request->caller->is_dry_run);

    Forecast *forecast = g_new(Forecast, 1);
    *forecast = (Forecast){json_object(), done, user};

    Request *copy = request_new(request->agent, request->caller, request->method,
                                json_deep_copy(request->params));
    copy->role = request->role;
    copy->object = g_strdup(request->object);
    copy->done = on_forecast_answered;
    copy->done_user = forecast;
    request_dispatch(copy);
}

gboolean dry_run_is_prediction(const Request *request)
{
    return request->done == on_forecast_answered;
}

static void collect_documents(const StoreTransaction *transaction, json_t *documents)
{
    ARRAY_EACH (const StoreOperation, operation, transaction->operations) {
        if (operation->kind == STORE_DELETE)
            json_object_set_new(documents, operation->path, json_null());
        if (operation->kind != STORE_PUT)
            continue;

        gsize size;
        const char *text = g_bytes_get_data(operation->content, &size);
        json_object_set_new(documents, operation->path, json_loadb(text, size, 0, NULL));
    }
}

static void predict(const Request *request, DocumentBuild build, StoreDone done, gpointer user)
{
    const Forecast *forecast = request->done_user;
    g_autoptr(GError) failure = NULL;
    g_autoptr(StoreTransaction) transaction = build(request->agent->store, user, &failure);
    if (transaction)
        collect_documents(transaction, forecast->documents);

    done(0, failure, user);
}

/* ---- dropping a transaction ---- */

typedef struct {
    DocumentBuild build;
    StoreDone done;
    gpointer user;
} Rehearsal;

static StoreTransaction *build_and_drop(const Store *store, gpointer user, GError **error)
{
    const Rehearsal *rehearsal = user;
    g_autoptr(StoreTransaction) transaction = rehearsal->build(store, rehearsal->user, error);
    if (!transaction)
        return NULL;

    /* It has met a limit of the store. */
    if (transaction->error)
        return wire_pass_null(error, &transaction->error);
    return store_transaction_new();
}

static void on_rehearsed(guint64 revision, const GError *error, gpointer user)
{
    g_autofree Rehearsal *rehearsal = user;
    rehearsal->done(revision, error, rehearsal->user);
}

void dry_run_commit_or_drop(Request *request, DocumentBuild build, StoreDone done,
                            gpointer user)
{
    Store *store = request->agent->store;
    if (!request->caller->is_dry_run) {
        document_commit_change(store, build, done, user);
        return;
    }
    if (dry_run_is_prediction(request)) {
        predict(request, build, done, user);
        return;
    }

    /* A node notices only after seconds that it is cut off, so the majority has to answer. */
    Rehearsal *rehearsal = g_new(Rehearsal, 1);
    *rehearsal = (Rehearsal){build, done, user};
    document_commit_change(store, build_and_drop, on_rehearsed, rehearsal);
}

void dry_run_commit_or_reply(Request *request, DocumentBuild build, StoreDone done)
{
    if (request->caller->is_dry_run)
        done = request_answer_on_store_commit;
    dry_run_commit_or_drop(request, build, done, request);
}

static StoreTransaction *build_nothing(const Store *store, gpointer user, GError **error)
{
    return store_transaction_new();
}

void dry_run_reply_if_store_works(Request *request)
{
    dry_run_commit_or_reply(request, build_nothing, request_answer_on_store_commit);
}
