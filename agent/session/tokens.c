#include "agent/session/tokens.h"

#include "agent/agent.h"
#include "agent/core/random_secret.h"
#include "agent/rpc/handlers.h"
#include "agent/rpc/roles.h"
#include "agent/session/scope.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/token.h"
#include "backend/wire/struct.h"

#include <string.h>

/* An API token's document in the store. expires: 0 for never. parent: the fingerprint of the
 * token that created this one. */
#define TOKEN_RECORD(X) X(TEXT, hash) X(TEXT, role) X(INTEGER, expires) X(STRING, parent)
WIRE_STRUCT(TokenRecord, token_record, TOKEN_RECORD)

#define FOLDER "token"

enum { PARENTS_MAX = 16 };

static gboolean name_is_valid(const char *name)
{
    size_t length = strspn(name, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "-_.");
    return length > 0 && length <= TOKENS_NAME_MAX && !name[length] && *name != '.';
}

static char *store_path_of_api_token(const char *user, const char *name)
{
    return name_is_valid(user) && name_is_valid(name)
               ? g_strdup_printf(FOLDER "/%s/%s", user, name)
               : NULL;
}

/* Returns the token, with its role capped at its ancestors' current roles. Returns NULL if the
 * token or an ancestor is expired or deleted, or if it has more than `parents` ancestors. */
static json_t *read_api_token_with_capped_role(const Store *store, const char *path,
                                               guint parents)
{
    const StoreDocument *document = path ? store_get(store, path) : NULL;
    g_autoptr(json_t) token = document ? document_parse(document->content) : NULL;
    const TokenRecord record = token_record(token);
    if (record.expires && record.expires <= wire_now_unix_seconds())
        return NULL;
    if (!record.parent)
        return g_steal_pointer(&token);

    g_autofree char *above = g_path_get_dirname(record.parent);
    g_autofree char *hash = g_path_get_basename(record.parent);
    g_autoptr(json_t) parent =
        parents ? read_api_token_with_capped_role(store, above, parents - 1) : NULL;
    const TokenRecord parent_record = token_record(parent);
    if (!g_str_equal(hash, parent_record.hash))
        return NULL;

    json_t *limited = json_copy(token);
    if (caller_parse_role(parent_record.role) < caller_parse_role(record.role))
        json_object_set(limited, "role", json_object_get(parent, "role"));
    return limited;
}

static json_t *read_api_token(const Store *store, const char *path)
{
    return read_api_token_with_capped_role(store, path, PARENTS_MAX);
}

/* The fingerprint includes the role, so that a role change ends the token's open sessions. */
static char *make_token_fingerprint(const char *path, const json_t *token)
{
    const TokenRecord record = token_record(token);
    return g_strdup_printf("%s/%s-%s", path, record.hash, record.role);
}

char *api_token_authenticate(const Store *store, const char *presented, char **user,
                             WireRole *role)
{
    const char *mark = strchr(presented, '!'), *equals = mark ? strchr(mark, '=') : NULL;
    g_autofree char *id = mark ? g_strndup(presented, (gsize)(mark - presented)) : NULL;
    g_autofree char *name = equals ? g_strndup(mark + 1, (gsize)(equals - mark - 1)) : NULL;
    if (!name || !g_str_has_suffix(id, "@pam"))
        return NULL;
    id[strlen(id) - strlen("@pam")] = '\0';

    g_autofree char *path = store_path_of_api_token(id, name);
    g_autoptr(json_t) token = read_api_token(store, path);
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, equals + 1, -1);
    const TokenRecord record = token_record(token);
    /* strcmp() is safe here: its timing on hashes reveals nothing about the secret. */
    if (!token || strcmp(hash, record.hash) != 0 || !wire_role_from_name(record.role, role))
        return NULL;

    *user = g_steal_pointer(&id);
    return make_token_fingerprint(path, token);
}

gboolean api_token_fingerprint_is_current(const Store *store, const char *mark)
{
    g_autofree char *path = g_path_get_dirname(mark);
    g_autoptr(json_t) token = read_api_token(store, path);
    g_autofree char *present = token ? make_token_fingerprint(path, token) : NULL;
    return g_strcmp0(mark, present) == 0;
}

char *api_token_hash_from_fingerprint(const char *mark)
{
    char *hash = g_path_get_basename(mark);
    hash[strcspn(hash, "-")] = '\0';
    return hash;
}

json_t *api_token_list_users(const Store *store)
{
    json_t *users = json_object();
    DOCUMENT_EACH (document, store, FOLDER) {
        g_auto(GStrv) parts = g_strsplit(document->path, "/", 3);
        g_autoptr(json_t) token = document_parse(document->content);
        const char *hash = token_record(token).hash;
        if (g_strv_length(parts) == 3 && name_is_valid(hash))
            wire_set_string(users, hash, parts[1]);
    }
    return users;
}

/* ---- token.*: users manage their own tokens, admins manage all ---- */

typedef struct {
    Request *request;
    TokenAddParams token; /* the request's parameters, with user and role filled in */
    char *path, *secret;  /* secret is NULL when a token is changed or removed */
} Change;

static void serve_api_token_list(Request *request)
{
    json_t *rows = json_array();
    DOCUMENT_EACH (document, request->agent->store, FOLDER) {
        g_auto(GStrv) parts = g_strsplit(document->path, "/", 3);
        g_autoptr(json_t) token = document_parse(document->content);
        const TokenRecord record = token_record(token);
        gint64 expires = record.expires;
        g_autofree char *named = g_strdup(record.parent);
        g_autofree char *parent = caller_token_name(&(Caller){.token = named});

        if (g_strv_length(parts) == 3 && token &&
            (request->role == WIRE_ROLE_ADMIN || g_str_equal(parts[1], request->user)))
            json_array_append_new(rows, json_pack("{s:o,s:o,s:O?,s:O?,s:o,s:o}", "user",
                                                  wire_json_string_new(parts[1]), "name",
                                                  wire_json_string_new(parts[2]), "role",
                                                  json_object_get(token, "role"), "created",
                                                  json_object_get(token, "created"), "expires",
                                                  expires ? json_integer(expires) : json_null(),
                                                  "parent", wire_json_string_new(parent)));
    }

    request_reply_with_result(request, json_pack("{s:o}", "tokens", rows));
}

static void on_token_written(guint64 revision, const GError *error, gpointer user)
{
    Change *change = user;
    json_t *answer = error ? NULL : json_object();
    if (answer && change->secret)
        wire_set_string_printf(answer, "token", "%s@pam!%s=%s", change->token.user,
                               change->token.name, change->secret);
    request_finish_with_worker_result(answer, error, change->request);

    g_free(change->path);
    g_free(change->secret);
    g_free(change);
}

static void remove_derived_api_tokens(const Store *store, StoreTransaction *transaction,
                                      const char *path, guint depth)
{
    if (depth > PARENTS_MAX)
        return;

    DOCUMENT_EACH (document, store, FOLDER) {
        g_autoptr(json_t) token = document_parse(document->content);
        const TokenRecord record = token_record(token);
        g_autofree char *parent = g_path_get_dirname(WIRE_OR(record, parent, ""));
        if (!g_str_equal(parent, path))
            continue;

        store_transaction_add_delete(transaction, document->path);
        remove_derived_api_tokens(store, transaction, document->path, depth + 1);
    }
}

/* Also removes the token's descendants. */
static StoreTransaction *build_token_removal(const Store *store, gpointer user, GError **error)
{
    const char *path = ((const Change *)user)->path;
    if (!store_get(store, path))
        return wire_fail_field_null(
            error, WIRE_ERROR_NOT_FOUND, "name",
            "there is no token %s: see 'gantry token ls'; another user's needs --user",
            path + strlen(FOLDER "/"));

    StoreTransaction *transaction = document_replace(store, path, NULL);
    remove_derived_api_tokens(store, transaction, path, 0);
    roles_record_revocation(transaction);
    return transaction;
}

static gboolean is_below_token_limit(const Store *store, const Change *change, GError **error)
{
    g_autofree char *folder = g_path_get_dirname(change->path);
    g_autoptr(GPtrArray) tokens = document_list(store, folder);
    return tokens->len < TOKENS_PER_USER || change->request->role == WIRE_ROLE_ADMIN ||
           wire_fail(error, WIRE_ERROR_LIMIT,
                     "cannot create a token: %s has %u, and the limit is %d; remove one first",
                     change->token.user, tokens->len, TOKENS_PER_USER);
}

static gboolean link_to_parent_api_token(const Store *store, json_t *token, const char *mark,
                                         GError **error)
{
    g_autofree char *path = g_path_get_dirname(mark),
                    *hash = api_token_hash_from_fingerprint(mark);
    g_autoptr(json_t) parent = read_api_token_with_capped_role(store, path, PARENTS_MAX - 1);
    wire_set_string_printf(token, "parent", "%s/%s", path, hash);
    return parent ||
           wire_fail(error, WIRE_ERROR_LIMIT,
                     "cannot create a token: the token you are using is revoked, or is at the "
                     "nesting limit for tokens created by tokens (%d levels)",
                     PARENTS_MAX + 1);
}

static StoreTransaction *build_add_token_transaction(const Store *store, gpointer user,
                                                     GError **error)
{
    const Change *change = user;
    if (store_get(store, change->path))
        return wire_fail_field_null(error, WIRE_ERROR_STATE, "name",
                                    "%s already exists: remove it first",
                                    change->path + strlen(FOLDER "/"));
    if (!is_below_token_limit(store, change, error))
        return NULL;

    gint64 days = change->token.days;
    g_autofree char *hash =
        g_compute_checksum_for_string(G_CHECKSUM_SHA256, change->secret, -1);
    g_autoptr(json_t) content =
        json_pack("{s:s,s:s,s:I,s:I}", "hash", hash, "role", change->token.role, "created",
                  (json_int_t)wire_now_unix_seconds(), "expires",
                  (json_int_t)(days ? wire_now_unix_seconds() + days * 86400 : 0));
    const char *mark = change->request->caller->token;
    if (mark && !link_to_parent_api_token(store, content, mark, error))
        return NULL;

    return document_replace(store, change->path, content);
}

static gboolean may_add_token(const Request *request, const TokenAddParams *token,
                              GError **error)
{
    WireRole role = WIRE_ROLE_VIEWER;
    (void)wire_role_from_name(token->role, &role);
    g_autofree char *path =
        request->caller->token ? g_path_get_dirname(request->caller->token) : NULL;
    g_autoptr(json_t) asking = read_api_token(request->agent->store, path);
    gint64 expires = token_record(asking).expires,
           left = (expires - wire_now_unix_seconds()) / 86400;

    /* A token for root has root's privileges, which an admin may lack. */
    if (!request_caller_is_root(request) && strcmp(token->user, request->user) != 0)
        return wire_fail_field(error, WIRE_ERROR_NOT_ALLOWED, "user",
                               "only root may create tokens for other users");
    if (role > caller_highest_role(request->caller))
        return wire_fail_field(error, WIRE_ERROR_NOT_ALLOWED, "role",
                               "your role here is %s, and you cannot grant a higher one",
                               wire_role_name(caller_highest_role(request->caller)));

    g_autoptr(json_t) scopes =
        acl_demote_unless_self_service_pool(request->agent, request->caller->pools);
    if (role > caller_highest_role(&(Caller){.role = request->caller->role, .pools = scopes}))
        return wire_fail_field(
            error, WIRE_ERROR_NOT_ALLOWED, "role",
            "cannot create a token with the role %s: roles on pools do not count when creating "
            "tokens, except on self-service pools (private, or with a quota)",
            token->role);

    if (expires && (!token->days || token->days > left))
        return wire_fail_field(
            error, WIRE_ERROR_NOT_ALLOWED, "days",
            "a token cannot create one that outlives it, and yours has %d whole days left",
            (int)left);
    return TRUE;
}

/* After the update, the API token must still be one that the caller could have created. */
static StoreTransaction *build_update_token_transaction(const Store *store, gpointer user,
                                                        GError **error)
{
    const Change *change = user;
    g_autoptr(json_t) content = document_read(store, change->path, NULL);
    TokenAddParams token = change->token;
    if (!store_get(store, change->path))
        return wire_fail_field_null(error, WIRE_ERROR_NOT_FOUND, "name", "there is no token %s",
                                    change->path + strlen(FOLDER "/"));

    if (token.given.role)
        json_object_set_new(content, "role", json_string(token.role));
    if (token.given.days)
        wire_set_integer(content, "expires",
                         token.days ? wire_now_unix_seconds() + token.days * 86400 : 0);

    const TokenRecord record = token_record(content);
    token.role = WIRE_OR(record, role, "admin");
    if (!may_add_token(change->request, &token, error))
        return NULL;
    return document_replace(store, change->path, content);
}

/* A token must not revoke or weaken a token that has a higher role. */
static gboolean may_change_token(const Request *request, const char *path, GError **error)
{
    g_autoptr(json_t) target =
        request->caller->token ? read_api_token(request->agent->store, path) : NULL;
    WireRole role = caller_parse_role(token_record(target).role);
    return role <= caller_highest_role(request->caller) ||
           wire_fail_field(error, WIRE_ERROR_NOT_ALLOWED, "name",
                           "cannot change token %s: it has the role %s, and your token has "
                           "only the role %s",
                           path + strlen(FOLDER "/"), wire_role_name(role),
                           wire_role_name(caller_highest_role(request->caller)));
}

static void serve_token_change(Request *request)
{
    const gboolean add = request->row->build == build_add_token_transaction;
    GError *error = NULL;
    TokenAddParams token = token_add_params(request->params);
    token.user = WIRE_OR(token, user, request->user);
    token.role = WIRE_OR(token, role, wire_role_name(WIRE_ROLE_VIEWER));

    g_autofree char *path = store_path_of_api_token(token.user, token.name);
    if (!path)
        wire_error_set_field(&error, WIRE_ERROR_PARAMS, "name",
                             "token and user names may contain only letters, digits and -_. "
                             "(give the user without @REALM)");
    else if (request->role != WIRE_ROLE_ADMIN && strcmp(token.user, request->user) != 0)
        wire_error_set_field(&error, WIRE_ERROR_NOT_ALLOWED, "user",
                             "only an admin may change the tokens of other users");
    if (error || (add && !may_add_token(request, &token, &error)) ||
        !may_change_token(request, path, &error)) {
        request_fail(request, error);
        return;
    }

    Change *wanted = g_new0(Change, 1);
    *wanted = (Change){request, token, g_strdup(path), add ? random_secret_new() : NULL};
    request->object = g_strdup(path);
    document_commit_change(request->agent->store, request->row->build, on_token_written,
                           wanted);
}

const HandlerRow handlers_token[] = {
    {"token.list", serve_api_token_list},
    {"token.add", serve_token_change, .build = build_add_token_transaction},
    {"token.set", serve_token_change, .build = build_update_token_transaction},
    {"token.remove", serve_token_change, .build = build_token_removal},
    {NULL, NULL},
};
