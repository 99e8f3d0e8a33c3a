#include "agent/rpc/roles.h"

#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"

#include <string.h>

#define FOLDER "role"
#define POOLS  FOLDER "/pool"

static WireRole role_of(const StoreDocument *document)
{
    WireRole role = WIRE_ROLE_NONE;
    g_autoptr(json_t) object = document ? document_parse(document->content) : NULL;
    const char *name = wire_get_string(object, "role", NULL);
    return name && wire_role_from_name(name, &role) ? role : WIRE_ROLE_NONE;
}

static WireRole role_at(const Store *store, const char *kind, const char *name,
                        const char *without)
{
    g_autofree char *path = g_strdup_printf(FOLDER "/%s/%s", kind, name);
    return g_strcmp0(path, without) == 0 ? WIRE_ROLE_NONE : role_of(store_get(store, path));
}

typedef struct {
    const Identity *identity;
    const char *without;
    json_t *found;
} PoolSearch;

static gboolean add_pool_role(const StoreDocument *document, gpointer user)
{
    const PoolSearch *search = user;
    g_auto(GStrv) words = g_strsplit(document->path + strlen(POOLS), "/", -1);
    if (g_strv_length(words) == 4 && g_strcmp0(document->path, search->without) != 0 &&
        (g_str_equal(words[2], "user")
             ? g_str_equal(words[3], search->identity->user)
             : g_strv_contains((const char *const *)search->identity->groups, words[3])) &&
        role_of(document) > wire_get_integer(search->found, words[1], WIRE_ROLE_NONE))
        json_object_set_new(search->found, words[1], json_integer(role_of(document)));
    return TRUE;
}

json_t *roles_on_pools(const Store *store, const Identity *identity, const char *without)
{
    PoolSearch search = {identity, without, json_object()};
    store_each(store, POOLS, add_pool_role, &search);
    return search.found;
}

WireRole roles_find(const Store *store, const Identity *identity, const char *without)
{
    WireRole role = role_at(store, "user", identity->user, without);
    for (char **group = identity->groups; *group; group++)
        role = MAX(role, role_at(store, "group", *group, without));
    g_autoptr(json_t) pools =
        role == WIRE_ROLE_NONE ? roles_on_pools(store, identity, without) : NULL;
    return json_object_size(pools) > 0 ? WIRE_ROLE_VIEWER : role;
}

static gboolean list_one(const StoreDocument *document, gpointer list)
{
    g_auto(GStrv) words = g_strsplit(document->path, "/", -1);
    guint count = g_strv_length(words);
    gboolean on_pool = count == 5 && g_str_has_prefix(document->path, POOLS "/");
    if ((count != 3 && !on_pool) ||
        !g_strv_contains((const char *const[]){"user", "group", NULL}, words[count - 2]))
        return TRUE;
    g_autofree char *who =
        g_strconcat(*words[count - 2] == 'g' ? "@" : "", words[count - 1], NULL);
    json_array_append_new(list, json_pack("{s:o,s:s,s:I,s:s*}", "who", wire_string(who), "role",
                                          wire_role_name(role_of(document)), "revision",
                                          (json_int_t)document->revision, "pool",
                                          on_pool ? words[2] : NULL));
    return TRUE;
}

json_t *roles_list(const Store *store)
{
    json_t *list = json_array();
    store_each(store, FOLDER, list_one, list);
    return list;
}

void roles_record_revocation(StoreTransaction *transaction)
{
    g_autofree char *text =
        g_strdup_printf("{\"time\":%" G_GINT64_FORMAT "}", (gint64)wire_now());
    store_transaction_put(transaction, ROLES_REVOKED_PATH, text, strlen(text));
}

gint64 roles_last_revocation(const Store *store)
{
    g_autoptr(json_t) revoked = document_read(store, ROLES_REVOKED_PATH, NULL);
    return wire_get_integer(revoked, "time", 0);
}

char *roles_path(const char *who, const char *pool, GError **error)
{
    gboolean group = *who == '@';
    const char *name = who + (group ? 1 : 0);
    size_t length = strlen(name);
    gboolean good = length > 0 && length <= ROLES_NAME_MAX && !strpbrk(name, "/: @") &&
                    g_utf8_validate(name, (gssize)length, NULL) && !g_str_equal(name, ".") &&
                    !g_str_equal(name, "..");
    if (good && pool)
        return g_strdup_printf(POOLS "/%s/%s/%s", pool, group ? "group" : "user", name);
    if (good)
        return g_strdup_printf(FOLDER "/%s/%s", group ? "group" : "user", name);
    return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "who",
                                "\"%s\" is neither a user's name nor a group's as @GROUP", who);
}
