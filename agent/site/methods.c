/* The methods of a second site. README.md explains how the parts fit together. */
#include "agent/rpc/audit.h"
#include "agent/rpc/handlers.h"
#include "agent/site/backups.h"
#include "agent/site/fit.h"
#include "agent/site/ledger.h"
#include "agent/site/monitor.h"
#include "agent/site/pairing.h"
#include "agent/site/steps.h"
#include "agent/site/views.h"
#include "backend/wire/params/site.h"

static const char *get_site(const Request *request)
{
    return site_state_params(request->params).site;
}

/* Returns FALSE once it has refused the request. */
static gboolean admit(Request *request)
{
    GError *error = NULL;
    text_replace_with_copy(&request->object, get_site(request));
    if (site_check_exists(request->agent, get_site(request), &error))
        return TRUE;

    request_fail(request, error);
    return FALSE;
}

static void serve_state(Request *request)
{
    if (!admit(request))
        return;

    g_auto(SiteLedger) ledger = site_ledger_read(request->agent, get_site(request));
    json_t *state = site_ledger_to_json(&ledger);
    wire_set_integer(state, "published",
                     site_monitor_get_published(request->agent->sites, get_site(request)));
    request_reply_with_result(request, state);
}

static void on_exchanged(const GError *error, gpointer request)
{
    if (error)
        request_fail(request, g_error_copy(error));
    else
        serve_state(request);
}

static void serve_exchange(Request *request)
{
    if (admit(request))
        site_monitor_sync(request->agent->sites, get_site(request), FALSE, on_exchanged,
                          request);
}

static void on_synced(const GError *error, gpointer request)
{
    request_answer_on_store_commit(0, error, request);
}

static void serve_sync(Request *request)
{
    if (admit(request))
        site_monitor_sync(request->agent->sites, get_site(request), TRUE, on_synced, request);
}

static void serve_change(Request *request)
{
    if (admit(request))
        audit_and_commit_document_change(request, site_build_step,
                                         request_answer_on_store_commit);
}

const HandlerRow handlers_site[] = {
    {"cluster.sites", site_serve_list},
    {"cluster.site_show", site_serve_show},
    {"cluster.site_add", site_serve_add},
    {"cluster.site_set", site_serve_set},
    {"cluster.site_remove", site_serve_remove},
    {"cluster.site_sync", serve_sync},
    {"site.state", serve_state},
    {"site.exchange", serve_exchange},
    {"site.change", serve_change},
    {"site.backups", site_serve_backups},
    {"site.fit", site_serve_fit},
    {NULL, NULL},
};
