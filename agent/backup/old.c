#include "agent/backup/old.h"

#include "backend/wire/message.h"

#include <string.h>

gboolean backup_is_of(const Backup *backup, const char *guest)
{
    const json_t *words = backup_words(backup->manifest);
    const char *number = strrchr(backup->group, '/');
    return !guest || g_str_equal(backup->group, guest) || g_str_equal(number + 1, guest) ||
           g_strcmp0(wire_get_string(words, "name", NULL), guest) == 0;
}

PruneKeep backup_keep_read(const json_t *params, const char *prefix)
{
    static const char *const names[] = {"last",   "hourly",  "daily",
                                        "weekly", "monthly", "yearly"};
    guint counts[G_N_ELEMENTS(names)];
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_autofree char *name = g_strconcat(prefix, names[i], NULL);
        counts[i] = (guint)wire_get_integer(params, name, 0);
    }
    return (PruneKeep){counts[0], counts[1], counts[2], counts[3], counts[4], counts[5]};
}

/* The backups of one group, [from, to) of all. Adds a row for each to rows. */
static gboolean prune_group(const Datastore *store, const PruneKeep *keep, GPtrArray *group,
                            gboolean preview, json_t *rows, GError **error)
{
    g_autofree const char **why = g_new0(const char *, group->len + 1);
    prune_choose(keep, group, why);
    for (guint i = 0; i < group->len; i++) {
        const Backup *backup = group->pdata[i];
        const json_t *words = backup_words(backup->manifest);
        if (!why[i] && !preview && !backup_delete(store, backup->name, error))
            return FALSE;
        json_array_append_new(rows,
                              json_pack("{s:s,s:o,s:b,s:o}", "id", backup->name, "name",
                                        wire_string(wire_get_string(words, "name", NULL)),
                                        "kept", why[i] != NULL, "why", wire_string(why[i])));
    }
    return TRUE;
}

static const json_t *identity_of(const Backup *backup)
{
    const json_t *words = backup_words(backup->manifest),
                 *uuid = json_object_get(words, "uuid");
    return uuid ? uuid : json_object_get(words, "native");
}

/* The number of a guest that was deleted goes to the next one that is made, whose backups must
 * not push out the last ones of the first. */
static gboolean are_of_one_guest(const Backup *one, const Backup *other)
{
    const json_t *first = identity_of(one), *second = identity_of(other);
    return g_str_equal(one->group, other->group) &&
           (!one->manifest || !other->manifest || first == second || json_equal(first, second));
}

static gboolean is_spared(const Backup *backup, const json_t *jobs)
{
    const json_t *job = json_object_get(backup_words(backup->manifest), "job");
    for (size_t i = 0; i < json_array_size(jobs); i++)
        if (json_equal(json_array_get(jobs, i), job))
            return TRUE;
    return FALSE;
}

json_t *backup_prune(const Datastore *store, const PruneKeep *keep, const char *of,
                     const json_t *spared, gboolean preview, GError **error)
{
    g_autoptr(GPtrArray) all = backup_list(store, NULL, error);
    if (!all)
        return NULL;
    g_autoptr(json_t) rows = json_array();
    for (guint from = 0, to; from < all->len; from = to) {
        const Backup *first = all->pdata[from];
        g_autoptr(GPtrArray) group = g_ptr_array_new();
        for (to = from; to < all->len; to++) {
            if (!are_of_one_guest(first, all->pdata[to]))
                break;
            if (!first->manifest)
                first = all->pdata[to];
            if (!is_spared(all->pdata[to], spared))
                g_ptr_array_add(group, all->pdata[to]);
        }
        if (backup_is_of(first, of) && !prune_group(store, keep, group, preview, rows, error))
            return NULL;
    }
    return g_steal_pointer(&rows);
}
