#include "agent/rpc/roles.h"

#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "agent/store/paths.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"

#include <string.h>

static WireRole parse_role(const StoreDocument *document)
{
    g_autoptr(json_t) object = document ? document_parse(document->content) : NULL;
    return caller_parse_role(wire_get_string(object, "role", NULL));
}

static WireRole read_role_from_store(const Store *store, const char *kind, const char *name,
                                     const char *without)
{
    g_autofree char *path = g_strdup_printf(ROLES_FOLDER "/%s/%s", kind, name);
    if (g_strcmp0(path, without) == 0)
        return WIRE_ROLE_NONE;

    g_autoptr(json_t) document = document_read(store, path, NULL);
    const RoleRecord record = role_record(document);
    return record.for_pools ? WIRE_ROLE_NONE : caller_parse_role(record.role);
}

json_t *roles_read_guest_document(const Store *store, const char *id)
{
    GuestKind kind;
    int number;
    if (!id || !guest_id_parse(id, &kind, &number))
        return NULL;

    g_autofree char *path = g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d", number);
    g_autoptr(json_t) guest = document_read(store, path, NULL);
    return g_str_equal(wire_get_string(guest, "kind", ""), guest_kind_name(kind))
               ? g_steal_pointer(&guest)
               : NULL;
}

/* Returns the pool or the guest ID that a role is limited to, or NULL. words: the components of
 * its path. The caller frees it. */
static char *read_role_scope(const Store *store, const StoreDocument *document, GStrv words)
{
    if (g_strv_length(words) != 5)
        return NULL;
    if (g_str_equal(words[1], "pool"))
        return g_strdup(words[2]);

    g_autoptr(json_t) role = document_parse(document->content);
    const char *id = wire_get_string(role, "guest", NULL);
    g_autoptr(json_t) guest = roles_read_guest_document(store, id);
    return json_equal(json_object_get(role, "identity"), json_object_get(guest, "identity"))
               ? g_strdup(id)
               : NULL;
}

/* Whether the scope is a guest that may have been replaced by another. */
static gboolean is_doubted_guest(const Store *store, const char *scope)
{
    g_autoptr(json_t) guest = roles_read_guest_document(store, scope);
    return guest_last_seen(guest_record(guest).sighting).doubted;
}

json_t *roles_highest_per_scope(const Store *store, const Identity *identity,
                                const char *without)
{
    json_t *found = json_object();
    DOCUMENT_EACH (document, store, ROLES_FOLDER) {
        g_auto(GStrv) words = g_strsplit(document->path, "/", -1);
        if (g_strv_length(words) != 5 || g_strcmp0(document->path, without) == 0)
            continue;
        const gboolean applies =
            g_str_equal(words[3], "user")
                ? g_str_equal(words[4], identity->user)
                : g_strv_contains((const char *const *)identity->groups, words[4]);
        if (!applies)
            continue;

        g_autofree char *scope = read_role_scope(store, document, words);
        if (!scope || is_doubted_guest(store, scope))
            continue;
        if (parse_role(document) > wire_get_integer(found, scope, WIRE_ROLE_NONE))
            wire_set_integer(found, scope, parse_role(document));
    }
    return found;
}

static WireRole find_highest_cluster_wide_role(const Store *store, const Identity *identity,
                                               const char *without)
{
    WireRole role = read_role_from_store(store, "user", identity->user, without);
    for (char **group = identity->groups; *group; group++)
        role = MAX(role, read_role_from_store(store, "group", *group, without));
    return role;
}

/* Whether a user or group has the view that a role on this pool gave before 0.6.0. */
static gboolean has_earlier_view(const Store *store, const char *pool, const char *kind,
                                 const char *name)
{
    g_autofree char *pool_path =
        g_strdup_printf(ROLES_FOLDER "/pool/%s/%s/%s", pool, kind, name);
    g_autoptr(json_t) on_pool = document_read(store, pool_path, NULL);
    if (!role_record(on_pool).role)
        return FALSE;
    if (!role_record(on_pool).confines) /* its migration waits for the other nodes */
        return TRUE;

    g_autofree char *path = g_strdup_printf(ROLES_FOLDER "/%s/%s", kind, name);
    g_autoptr(json_t) everywhere = document_read(store, path, NULL);
    return role_record(everywhere).for_pools;
}

static gboolean pool_shows_cluster(const Store *store, const Identity *identity,
                                   const char *pool, const json_t *privacy)
{
    if (json_is_false(privacy))
        return TRUE;

    for (char **group = identity->groups; *group; group++)
        if (has_earlier_view(store, pool, "group", *group))
            return TRUE;
    return has_earlier_view(store, pool, "user", identity->user);
}

gboolean roles_user_sees_only_own_scopes(const Store *store, const Identity *identity,
                                         const json_t *scopes)
{
    if (find_highest_cluster_wide_role(store, identity, NULL) != WIRE_ROLE_NONE)
        return FALSE;

    gboolean sees_cluster = FALSE;
    JSON_MEMBERS (scope, role, scopes) {
        if (strchr(scope, '/')) /* a guest */
            continue;

        g_autofree char *path = g_strconcat(POOL_FOLDER "/", scope, NULL);
        g_autoptr(json_t) pool = document_read(store, path, NULL);
        const json_t *privacy = json_object_get(pool, "private");
        if (json_is_true(privacy))
            return TRUE;

        sees_cluster |= pool_shows_cluster(store, identity, scope, privacy);
    }
    return !sees_cluster;
}

WireRole roles_effective_role(const Store *store, const Identity *identity, const char *without)
{
    WireRole role = find_highest_cluster_wide_role(store, identity, without);
    g_autoptr(json_t) pools =
        role == WIRE_ROLE_NONE ? roles_highest_per_scope(store, identity, without) : NULL;
    return json_object_size(pools) > 0 ? WIRE_ROLE_VIEWER : role;
}

gint64 roles_get_user_creation_time(const Store *store, const char *user)
{
    g_autofree char *path = g_strconcat("user/", user, NULL);
    g_autoptr(json_t) document = document_read(store, path, NULL);
    return wire_get_integer(document, "created", 0);
}

json_t *roles_list(const Store *store)
{
    json_t *list = json_array();
    DOCUMENT_EACH (document, store, ROLES_FOLDER) {
        g_auto(GStrv) words = g_strsplit(document->path, "/", -1);
        guint count = g_strv_length(words);
        g_autofree char *scope = read_role_scope(store, document, words);
        if ((count != 3 && !scope) || !text_is_any(words[count - 2], "user", "group"))
            continue;

        g_autofree char *who =
            g_strconcat(*words[count - 2] == 'g' ? "@" : "", words[count - 1], NULL);
        json_array_append_new(list, json_pack("{s:o,s:s,s:I,s:s*}", "who",
                                              wire_json_string_new(who), "role",
                                              wire_role_name(parse_role(document)), "revision",
                                              (json_int_t)document->revision, words[1], scope));
    }
    return list;
}

void roles_record_revocation(StoreTransaction *transaction)
{
    g_autofree char *text =
        g_strdup_printf("{\"time\":%" G_GINT64_FORMAT "}", (gint64)wire_now_unix_seconds());
    store_transaction_put(transaction, ROLES_REVOKED_PATH, text, strlen(text));
}

gint64 roles_last_revocation(const Store *store)
{
    g_autoptr(json_t) revoked = document_read(store, ROLES_REVOKED_PATH, NULL);
    return wire_get_integer(revoked, "time", 0);
}

char *roles_path(const char *who, const char *scope, GError **error)
{
    gboolean group = *who == '@';
    const char *name = who + (group ? 1 : 0);
    size_t length = strlen(name);
    gboolean ok = length > 0 && length <= ROLES_NAME_MAX && !strpbrk(name, "/: @") &&
                  g_utf8_validate(name, (gssize)length, NULL) && !text_is_any(name, ".", "..");
    const char *slash = scope ? strchr(scope, '/') : NULL;
    if (!ok)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "who",
                                    "\"%s\" is neither a user's name nor a group's as @GROUP",
                                    who);

    const char *kind = group ? "group" : "user";
    if (scope)
        return g_strdup_printf(ROLES_FOLDER "/%s/%s/%s/%s", slash ? "guest" : "pool",
                               slash ? slash + 1 : scope, kind, name);
    return g_strdup_printf(ROLES_FOLDER "/%s/%s", kind, name);
}
