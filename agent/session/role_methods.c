/* role.*: cluster-wide roles (rpc/roles.h). */
#include "agent/agent.h"
#include "agent/core/worker.h"
#include "agent/guest/inventory/pools.h"
#include "agent/rpc/audit.h"
#include "agent/rpc/handlers.h"
#include "agent/rpc/identity.h"
#include "agent/rpc/roles.h"
#include "agent/session/scope.h"
#include "agent/session/session.h"
#include "agent/session/tokens.h"
#include "agent/session/users.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/role.h"

#include <grp.h>
#include <pwd.h>

enum { LOOK_UP_DEADLINE = 5000 /* ms */, ENTRY_MAX = 1 << 20 /* bytes */ };

/* group: that of the agent's socket, if it has one. */
#define ACCOUNT_CHECK(X) X(STRING, who) X(STRING, node) X(STRING, group) X(BOOLEAN, has_token)
WIRE_STRUCT(AccountCheck, account_check, ACCOUNT_CHECK)

static char *role_document_path_from_request(const Request *request, GError **error)
{
    const RoleSetParams params = role_set_params(request->params);
    if (params.pool && params.guest)
        return wire_fail_field_null(
            error, WIRE_ERROR_PARAMS, "guest",
            "a role applies to either a pool or a guest: give only one of them");

    if (params.guest) {
        g_autofree char *guest = acl_find_visible_guest(request, params.guest, error);
        if (!guest)
            return NULL;
        return roles_path(request->object, guest, error);
    }

    if (params.pool && !resource_pool_check_exists(request->agent->store, params.pool, error))
        return NULL;
    return roles_path(request->object, params.pool, error);
}

static void serve_role_list(Request *request)
{
    request_reply_with_result(request,
                              json_pack("{s:o}", "roles", roles_list(request->agent->store)));
}

/* Refuses a change that would take the admin role from the caller. */
static gboolean check_caller_stays_admin(const Request *request, const char *path,
                                         WireRole role, GError **error)
{
    if (role == WIRE_ROLE_ADMIN || !request->client ||
        session_role_if_grant_removed(session_of_requesting_client(request), path) ==
            WIRE_ROLE_ADMIN)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE,
                     "%s would lose the admin role: ask another admin to make this change",
                     request->user);
}

static gboolean check_revision(const Store *store, const Request *request, const char *path,
                               GError **error)
{
    g_autofree char *what = g_strdup_printf("the role of %s", request->object);
    return document_check_revision(store, path, request->params, what, error);
}

StoreTransaction *role_build_set_transaction(const Store *store, gpointer user, GError **error)
{
    const Request *request = user;
    const RoleSetParams params = role_set_params(request->params);
    g_autofree char *path = role_document_path_from_request(request, error);
    if (!path)
        return NULL;
    if (!check_revision(store, request, path, error))
        return NULL;

    g_autofree char *id = acl_find_visible_guest(request, params.guest, NULL);
    g_autoptr(json_t) guest = roles_read_guest_document(store, id);
    json_t *identity = json_object_get(guest, "identity");
    if (id && !identity)
        return wire_fail_null(
            error, WIRE_ERROR_BUSY,
            "guest %s is not in the cluster's configuration store yet: try again", id);

    g_autoptr(json_t) content =
        json_pack("{s:s,s:s*,s:O*}", "role", params.role, "guest", id, "identity", identity);
    document_preserve_unknown_keys(store, path, content, "");
    return document_replace(store, path, content);
}

static StoreTransaction *build_remove_role_transaction(const Store *store, gpointer user,
                                                       GError **error)
{
    const Request *request = user;
    g_autofree char *path = role_document_path_from_request(request, error);
    if (path && !store_get(store, path))
        return wire_fail_field_null(
            error, WIRE_ERROR_NOT_FOUND, "who",
            "%s has no role assigned in the cluster's configuration store", request->object);
    if (!path || !check_revision(store, request, path, error))
        return NULL;

    StoreTransaction *transaction = document_replace(store, path, NULL);
    roles_record_revocation(transaction);
    return transaction;
}

/* Returns a warning if the user or group cannot use the role on this node. That is not an
 * error: the account may be created later, or exist on other nodes. data: the user or group,
 * this node, and the group of the agent's socket. */
static gpointer describe_unusable_account(gpointer data, GError **error)
{
    const AccountCheck check = account_check(data);
    const char *who = check.who, *node = check.node, *needed = check.group;
    g_autofree char *buffer = g_malloc(ENTRY_MAX);
    struct passwd user, *found_user = NULL;
    struct group group, *found_group = NULL;

    if (*who == '@')
        return getgrnam_r(who + 1, &group, buffer, ENTRY_MAX, &found_group) == 0 && !found_group
                   ? json_sprintf("%s has no group %s: create it with addgroup %s", node,
                                  who + 1, who + 1)
                   : NULL;

    const gboolean is_missing =
        getpwnam_r(who, &user, buffer, ENTRY_MAX, &found_user) == 0 && !found_user;
    if (is_missing && check.has_token)
        return NULL; /* a token needs no account */
    if (is_missing)
        return json_sprintf("%s has no user %s: create it with 'gantry user add', or on each "
                            "node with adduser %s. A program needs only a token: 'gantry token "
                            "add NAME --user %s'",
                            node, who, who, who);

    g_autoptr(Identity) identity = identity_resolve_user_name(who, WIRE_ROLE_ADMIN);
    if (!needed || identity_is_root_account(identity->uid) ||
        g_strv_contains((const char *const *)identity->groups, needed))
        return NULL;
    return json_sprintf(
        "%s can't reach the agent on %s until it is in the group %s: adduser %s %s", who, node,
        needed, who, needed);
}

static void on_account_checked(gpointer warning, const GError *error, gpointer request)
{
    request_reply_with_result(request, warning ? json_pack("{s:[o]}", "warnings", warning)
                                               : json_object());
}

static gboolean has_token(const Store *store, const char *who)
{
    g_autoptr(json_t) users = api_token_list_users(store);
    JSON_MEMBERS (hash, user, users)
        if (g_strcmp0(json_string_value(user), who) == 0)
            return TRUE;
    return FALSE;
}

static void on_role_stored(guint64 revision, const GError *error, gpointer user)
{
    Request *request = user;
    const Agent *agent = request->agent;
    const AccountCheck check = {request->object, agent->node, agent->config->group,
                                has_token(agent->store, request->object)};
    if (error)
        request_answer_on_store_commit(revision, error, request);
    else
        worker_submit(request->agent->workers, &(WorkerJob){.key = "accounts",
                                                            .deadline = LOOK_UP_DEADLINE,
                                                            .run = describe_unusable_account,
                                                            .data = account_check_json(&check),
                                                            .free_data = wire_json_free,
                                                            .free_result = wire_json_free,
                                                            .done = on_account_checked,
                                                            .user = request});
}

static gboolean check_role_change(const Request *request, GError **error)
{
    g_autofree char *path = role_document_path_from_request(request, error);
    if (!path)
        return FALSE;

    WireRole role = WIRE_ROLE_NONE;
    if (request->row->build == role_build_set_transaction)
        role = caller_parse_role(role_set_params(request->params).role);
    return check_caller_stays_admin(request, path, role, error);
}

/* A simultaneous change may take away the caller's other grant. */
static StoreTransaction *build_role_change(const Store *store, gpointer user, GError **error)
{
    const Request *request = user;
    if (!check_role_change(request, error))
        return NULL;
    return request->row->build(store, user, error);
}

/* Serves role.set and role.remove, which has the same parameters except for `role`. */
static void serve_role_change(Request *request)
{
    GError *error = NULL;
    const gboolean sets = request->row->build == role_build_set_transaction;
    request->object = g_strdup(role_set_params(request->params).who);

    if (!check_role_change(request, &error))
        request_fail(request, error);
    else
        audit_and_commit_document_change(
            request, build_role_change, sets ? on_role_stored : request_answer_on_store_commit);
}

const HandlerRow handlers_role[] = {
    {"role.list", serve_role_list},
    {"role.set", serve_role_change, .build = role_build_set_transaction},
    {"role.remove", serve_role_change, .build = build_remove_role_transaction},
    {NULL, NULL},
};
