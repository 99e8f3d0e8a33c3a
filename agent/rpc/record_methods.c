/* event.list, audit.list: read the event and audit logs from the local database. */
#include "agent/agent.h"
#include "agent/local/database.h"
#include "agent/rpc/handlers.h"
#include "agent/store/audit.h"
#include "backend/wire/params/audit.h"
#include "backend/wire/params/event.h"

enum { ROWS_DEFAULT = 200 };

static guint requested_audit_limit(const Request *request)
{
    const AuditListParams params = audit_list_params(request->params);
    return (guint)WIRE_OR(params, limit, ROWS_DEFAULT);
}

static void answer_with_rows(Request *request, const char *name, json_t *rows,
                             const GError *error)
{
    request_finish_with_worker_result(error ? NULL : json_pack("{s:O}", name, rows), error,
                                      request);
}

static void on_event_rows_read(json_t *rows, const GError *error, gpointer user)
{
    const Request *request = user;
    JSON_EACH (row, rows)
        json_object_set_new(row, "node", json_string(request->agent->node));
    answer_with_rows(user, "events", rows, error);
}

static void on_audit_rows_read(json_t *rows, const GError *error, gpointer user)
{
    const Request *request = user;
    g_autoptr(json_t) merged =
        error ? NULL
              : cluster_audit_merge(request->agent, rows, requested_audit_limit(request));
    answer_with_rows(user, "entries", merged, error);
}

static void serve_events(Request *request)
{
    const EventListParams params = event_list_params(request->params);
    guint limit = (guint)WIRE_OR(params, limit, ROWS_DEFAULT);
    local_event_list(request->agent->local, NULL, limit, on_event_rows_read, request);
}

static void serve_audit(Request *request)
{
    local_audit_list(request->agent->local, NULL, requested_audit_limit(request),
                     on_audit_rows_read, request);
}

const HandlerRow handlers_record[] = {
    {"event.list", serve_events},
    {"audit.list", serve_audit},
    {NULL, NULL},
};
