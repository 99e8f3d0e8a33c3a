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
#include <string.h>

enum { LOOK_UP_DEADLINE = 5000 /* ms */, ENTRY_MAX = 1 << 20 /* bytes */ };

/* group: that of the agent's socket, if it has one. */
#define ACCOUNT_CHECK(X) X(STRING, who) X(STRING, node) X(STRING, group) X(BOOLEAN, has_token)
WIRE_STRUCT(AccountCheck, account_check, ACCOUNT_CHECK)

/* Returns a new array of the IDs of the guests that the request names. */
static json_t *list_named_guests(const Request *request, GError **error)
{
    const RoleSetParams params = role_set_params(request->params);
    g_autoptr(json_t) words = json_pack("[s*]", params.guest);
    STRINGS_EACH (word, params.guests)
        wire_array_add(words, word);

    g_autoptr(json_t) ids = json_array();
    STRINGS_EACH (word, wire_strings_from_json(words)) {
        g_autofree char *id = acl_find_visible_guest(request, word, error);
        if (!id)
            return NULL;
        wire_array_add(ids, id);
    }
    return g_steal_pointer(&ids);
}

/* A new user's pool is created with the user. */
static gboolean check_pool(const Request *request, const char *pool, GError **error)
{
    if (request->method == wire_method_find("user.add"))
        return resource_pool_check_name(pool, error);
    return resource_pool_check_exists(request->agent->store, pool, error);
}

/* Returns a new object with the path of each role that the request means. Its value is the ID
 * of the role's guest, or null. */
static json_t *list_role_paths(const Request *request, GError **error)
{
    const RoleSetParams params = role_set_params(request->params);
    if (params.pool && (params.guest || params.guests.count))
        return wire_fail_field_null(
            error, WIRE_ERROR_PARAMS, params.guest ? "guest" : "guests",
            "a role applies to either a pool or a guest: give only one of them");

    /* An empty list must not stand for the whole cluster. */
    if (params.given.guests && !params.guests.count && !params.guest && !params.pool)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "guests",
                                    "the list of guests is empty: name at least one");
    if (params.pool && !check_pool(request, params.pool, error))
        return NULL;

    g_autoptr(json_t) guests = list_named_guests(request, error);
    if (!guests)
        return NULL;
    if (json_array_size(guests) == 0)
        json_array_append_new(guests, json_null());

    g_autoptr(json_t) paths = json_object();
    JSON_EACH (guest, guests) {
        const char *scope = params.pool ? params.pool : json_string_value(guest);
        g_autofree char *path = roles_path(request->object, scope, error);
        if (!path)
            return NULL;
        json_object_set(paths, path, guest);
    }
    return g_steal_pointer(&paths);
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

/* id: that of the role's guest, or NULL. */
static gboolean put_role(const Request *request, StoreTransaction *transaction,
                         const char *path, const char *id, GError **error)
{
    const Store *store = request->agent->store;
    if (!check_revision(store, request, path, error))
        return FALSE;

    g_autoptr(json_t) guest = roles_read_guest_document(store, id);
    json_t *identity = json_object_get(guest, "identity");
    if (id && !identity)
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "guest %s is not in the cluster's configuration store yet: try again",
                         id);

    /* A role of an earlier release keeps its view until that is migrated. */
    const RoleSetParams params = role_set_params(request->params);
    g_autoptr(json_t) content = role_record_json(
        &(RoleRecord){.role = params.role, .confines = params.pool && !store_get(store, path)});
    wire_set_nonempty_string(content, "guest", id);
    (void)json_object_set(content, "identity", identity);
    document_preserve_unknown_keys(store, path, content, "for_pools");

    g_autofree char *text = json_dumps(content, JSON_COMPACT | JSON_SORT_KEYS);
    document_require_unchanged(store, transaction, path);
    store_transaction_put(transaction, path, text, strlen(text));
    return TRUE;
}

StoreTransaction *role_build_set_transaction(const Store *store, gpointer user, GError **error)
{
    const Request *request = user;
    g_autoptr(json_t) paths = list_role_paths(request, error);
    if (!paths)
        return NULL;

    g_autoptr(StoreTransaction) transaction = store_transaction_new();
    JSON_MEMBERS (path, guest, paths)
        if (!put_role(request, transaction, path, json_string_value(guest), error))
            return NULL;

    const char *pool = role_set_params(request->params).pool;
    if (pool && resource_pool_create_if_missing(store, transaction, pool))
        request_warn(request,
                     "the pool %s is new and empty: 'gantry guest set GUEST --pool %s' puts a "
                     "guest into it",
                     pool, pool);
    return g_steal_pointer(&transaction);
}

static StoreTransaction *build_remove_role_transaction(const Store *store, gpointer user,
                                                       GError **error)
{
    const Request *request = user;
    g_autoptr(json_t) paths = list_role_paths(request, error);
    if (!paths)
        return NULL;

    const char *path = json_object_iter_key(json_object_iter(paths)); /* the only one */
    if (!store_get(store, path))
        return wire_fail_field_null(error, WIRE_ERROR_NOT_FOUND, "who",
                                    "%s has no such role in the cluster; one in a node's "
                                    "/etc/gantry/gantryd.yaml is removed there",
                                    request->object);
    if (!check_revision(store, request, path, error))
        return NULL;

    StoreTransaction *transaction = document_replace(store, path, NULL);
    roles_record_revocation(transaction);
    return transaction;
}

/* What the user database says of a role's holder. identity: NULL for a group. */
typedef struct {
    Identity *identity;
    char *warning;
} Account;

static void account_free(gpointer data)
{
    Account *account = data;
    if (!account)
        return;

    identity_free_rpc_caller(account->identity);
    g_free(account->warning);
    g_free(account);
}

/* Returns a warning if the user or group cannot use the role on this node. That is not an
 * error: the account may be created later, or exist on other nodes. */
static char *describe_unusable_account(const AccountCheck *check, const Identity *identity)
{
    const char *who = check->who, *node = check->node, *needed = check->group;
    g_autofree char *buffer = g_malloc(ENTRY_MAX);
    struct passwd user, *found_user = NULL;
    struct group group, *found_group = NULL;

    if (!identity)
        return getgrnam_r(who + 1, &group, buffer, ENTRY_MAX, &found_group) == 0 && !found_group
                   ? g_strdup_printf("%s has no group %s: create it with addgroup %s", node,
                                     who + 1, who + 1)
                   : NULL;

    const gboolean is_missing =
        getpwnam_r(who, &user, buffer, ENTRY_MAX, &found_user) == 0 && !found_user;
    if (is_missing && check->has_token)
        return NULL; /* a token needs no account */
    if (is_missing)
        return g_strdup_printf(
            "%s has no user %s: create it with 'gantry user add', or on each "
            "node with adduser %s. A program needs only a token: 'gantry token "
            "add NAME --user %s'",
            node, who, who, who);

    if (!needed || identity_is_root_account(identity->uid) ||
        g_strv_contains((const char *const *)identity->groups, needed))
        return NULL;
    return g_strdup_printf(
        "%s can't reach the agent on %s until it is in the group %s: adduser %s %s", who, node,
        needed, who, needed);
}

static gpointer look_up_account(gpointer data, GError **error)
{
    const AccountCheck check = account_check(data);
    Account *account = g_new0(Account, 1);
    if (*check.who != '@')
        account->identity = identity_resolve_user_name(check.who, WIRE_ROLE_ADMIN);

    account->warning = describe_unusable_account(&check, account->identity);
    return account;
}

/* Roles add up, so one on a pool or a guest does not confine a user who has a wider one. */
static void warn_of_wider_role(Request *request, const Identity *identity)
{
    const Agent *agent = request->agent;
    const RoleSetParams params = role_set_params(request->params);
    if (!params.pool && !params.guest && !params.guests.count)
        return;

    const WireRole in_file = identity_role_from_config(identity, agent->config);
    if (in_file != WIRE_ROLE_NONE && !identity_is_root_account(identity->uid))
        request_warn(request,
                     "%s stays %s of all guests, by /etc/gantry/gantryd.yaml on %s: to confine "
                     "the user, remove that role on each node",
                     params.who, wire_role_name(in_file), agent->node);

    const WireRole stored = roles_effective_role(agent->store, identity, NULL);
    if (stored != WIRE_ROLE_NONE)
        request_warn(request,
                     "%s stays %s of all guests, by a role of the user or a group: to confine "
                     "the user, see 'gantry role ls'",
                     params.who, wire_role_name(stored));
}

static void on_account_checked(gpointer result, const GError *error, gpointer request)
{
    Account *account = result;
    if (account && account->warning)
        request_warn(request, "%s", account->warning);
    if (account && account->identity)
        warn_of_wider_role(request, account->identity);

    account_free(account);
    request_reply_with_result(request, json_object());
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
                                                            .run = look_up_account,
                                                            .data = account_check_json(&check),
                                                            .free_data = wire_json_free,
                                                            .free_result = account_free,
                                                            .done = on_account_checked,
                                                            .user = request});
}

static gboolean check_role_change(const Request *request, GError **error)
{
    g_autoptr(json_t) paths = list_role_paths(request, error);
    if (!paths)
        return FALSE;

    WireRole role = WIRE_ROLE_NONE;
    if (request->row->build == role_build_set_transaction)
        role = caller_parse_role(role_set_params(request->params).role);

    JSON_MEMBERS (path, guest, paths)
        if (!check_caller_stays_admin(request, path, role, error))
            return FALSE;
    return TRUE;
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
