#include "agent/site/roster.h"

#include "agent/backup/owner.h"
#include "agent/backup/recovery/untrusted.h"
#include "agent/backup/storage.h"
#include "agent/backup/tasks.h"
#include "agent/guest/inventory/guests.h"
#include "agent/site/ledger.h"
#include "backend/backup/name.h"
#include "backend/base/error.h"
#include "backend/wire/params/results.h"

#include <string.h>

typedef struct {
    const SiteCalls *calls;
    const SitePlanOrder *order;
    SiteState state;
    json_t *entries; /* of the other site's record */
    json_t *keys;    /* of both records */
    json_t *chosen;  /* a row by key */
} Roster;

static gboolean is_called(const char *uuid, SiteEntry entry, const char *word)
{
    const char *slash = strchr(entry.id, '/');
    return text_is_any(word, uuid, entry.name, entry.id) ||
           (slash && g_str_equal(word, slash + 1));
}

static SiteEntry get_entry(const Roster *self, const char *uuid)
{
    const SiteEntry other = site_record_get_entry(self->state.other, uuid);
    return other.json ? other : site_record_get_entry(self->state.own, uuid);
}

static gboolean allows(const Roster *self, const char *uuid, SiteStep step)
{
    SiteClaim claim = site_record_get_claim(self->state.own, uuid);
    return site_claim_advance(&claim, site_record_get_claim(self->state.other, uuid), step);
}

/* The rule must allow the step. */
static void choose(const Roster *self, const char *uuid, SiteStep step)
{
    const SiteEntry own = site_record_get_entry(self->state.own, uuid);
    const SiteEntry other = site_record_get_entry(self->state.other, uuid);
    SiteClaim claim = site_record_get_claim(self->state.own, uuid);
    const gboolean is_due = claim.standing == SITE_DUE;
    const gboolean is_newer_here = is_due || own.generation > other.generation;
    (void)site_claim_advance(&claim, site_record_get_claim(self->state.other, uuid), step);

    const SiteEntry entry = get_entry(self, uuid);
    const SitePlanItem row = {.uuid = uuid,
                              .name = entry.name,
                              .id = entry.id,
                              .runs = is_newer_here ? own.runs : other.runs,
                              .given.runs = true,
                              .way = SITE_WAY_NONE};
    json_t *json = site_plan_item_json(&row);
    wire_set_integer(json, "generation", claim.generation);
    wire_set_boolean(json, "due", is_due);
    wire_set_boolean(json, "revives", step == SITE_REVIVE);
    json_object_set_new(json, "obstacles", json_array());
    json_object_set_new(json, "warnings", json_array());
    json_object_set_new(self->chosen, uuid, json);
}

/* ---- guests that exist ---- */

/* A guest that has taken a deleted one's name is not meant by a time before that. */
static gboolean is_too_young(const Roster *self, SiteEntry entry)
{
    return self->order->before && entry.generation == 1 && entry.since > self->order->before;
}

/* Returns whether the word fits a guest. young: whether those count that are too young. */
static gboolean choose_existing(const Roster *self, const char *word, gboolean young)
{
    gboolean fits = FALSE;
    JSON_MEMBERS (uuid, unused, self->keys) {
        const SiteEntry entry = get_entry(self, uuid);
        if (!is_called(uuid, entry, word) || !allows(self, uuid, SITE_SEIZE))
            continue;
        if (!young && is_too_young(self, entry))
            continue;

        choose(self, uuid, SITE_SEIZE);
        fits = TRUE;
    }
    return fits;
}

/* ---- deleted guests ---- */

/* Returns the whole backups in the other site's namespace that have the word as their guest's
 * name or ID, newest first. */
static GPtrArray *list_backups_called(const Roster *self, BackupStore *store, const char *word,
                                      GError **error)
{
    g_autoptr(GPtrArray) groups = g_ptr_array_new_with_free_func(g_free);
    if (!store->ops->list_groups(store, groups, error))
        return NULL;

    g_autoptr(GPtrArray) called = g_ptr_array_new_with_free_func((GDestroyNotify)backup_free);
    PTR_EACH (const char, group, groups) {
        const char *id = backup_group_guest_id(group);
        g_autofree char *wanted = backup_group_path(self->calls->site, id);
        if (!g_str_equal(group, wanted) || !guest_number_in_id(id))
            continue;

        g_autoptr(GPtrArray) backups = backup_list(store, group, error);
        if (!backups)
            return NULL;

        for (guint i = backups->len; i-- > 0;) {
            const Backup *backup = backups->pdata[i];
            if (!backup->manifest || backup_is_partial(backup->manifest))
                continue;
            if (backup_group_is_called(id, word) ||
                g_strcmp0(backup_origin_of(backup).name, word) == 0)
                g_ptr_array_add(called, g_ptr_array_steal_index(backups, i));
        }
    }

    g_ptr_array_sort(called, backup_compare_newest_first);
    return g_steal_pointer(&called);
}

/* Returns the key (g_free) of the guest in a signed backup, if that guest is deleted. A record
 * forgets one that has never changed sites, so that gets an entry again. */
static char *identify_deleted(const Roster *self, BackupStore *store, const Backup *backup)
{
    g_autoptr(RestoreSource) source =
        backup_storage_open_guest_backup(store, backup->name, NULL, NULL);
    if (!source)
        return NULL;

    const char *uuid = site_mark_of(source->facts).uuid;
    const gint64 generation = backup_get_signed_generation(source, uuid);
    if (!generation || !allows(self, uuid, SITE_REVIVE))
        return NULL;
    if (json_object_get(self->entries, uuid))
        return g_strdup(uuid);
    if (generation > 1 || !self->entries)
        return NULL;

    const SiteEntry entry = {.generation = generation,
                             .standing = site_standing_name(SITE_GONE),
                             .id = backup_group_guest_id(backup->group),
                             .name = backup_origin_of(backup).name,
                             .backup = backup->name};
    json_object_set_new(self->entries, uuid, site_entry_json(&entry));
    return g_strdup(uuid);
}

/* Returns a key (g_free), or NULL; without an error if the storage knows no such guest. */
static char *search_storage(const Roster *self, const char *storage, const char *word,
                            GError **error)
{
    g_autoptr(BackupStore) store =
        backup_storage_open(backup_task_storages(self->calls->request), storage, NULL, error);
    if (!store)
        return NULL;

    g_autoptr(GPtrArray) backups = list_backups_called(self, store, word, error);
    PTR_EACH (const Backup, backup, backups) {
        if (self->order->before && backup->time > self->order->before)
            continue;

        char *uuid = identify_deleted(self, store, backup);
        if (uuid)
            return uuid;
    }
    return NULL;
}

/* As search_storage(), for both storages. Only the shared one's failure is an error. */
static char *search_backups(const Roster *self, const char *word, GError **error)
{
    const SitePairing pairing = site_pairing(self->state.pairing);
    g_autoptr(GError) failure = NULL;
    char *uuid = search_storage(self, pairing.storage, word, &failure);
    if (!uuid && pairing.copy_to)
        uuid = search_storage(self, pairing.copy_to, word, NULL);

    if (!uuid && failure)
        return wire_pass_null(error, &failure);
    return uuid;
}

/* Returns the key (g_free) of the last deleted guest of that name that the record has, or NULL.
 */
static char *search_record(const Roster *self, const char *word)
{
    const char *last = NULL;
    JSON_MEMBERS (uuid, json, self->entries) {
        const SiteEntry entry = site_entry(json);
        if (!is_called(uuid, entry, word) || !allows(self, uuid, SITE_REVIVE))
            continue;
        if (self->order->originals && !json_object_get(self->state.copies, uuid))
            continue;

        if (!last || entry.since > get_entry(self, last).since)
            last = uuid;
    }
    return g_strdup(last);
}

static gboolean choose_deleted(const Roster *self, const char *uuid, GError **error)
{
    const SiteEntry entry = get_entry(self, uuid);
    if (site_entry_is_unprotected(entry) && !self->order->force)
        return wire_fail_field(error, WIRE_ERROR_STATE, "guests",
                               "site %s still has %s, without protection, and would not hold "
                               "it after a boot. If that site is lost for good, add --force",
                               self->calls->site, entry.name);

    choose(self, uuid, SITE_REVIVE);
    if (!site_entry_is_unprotected(entry))
        wire_array_add_printf(json_object_get(json_object_get(self->chosen, uuid), "warnings"),
                              "site %s has deleted it", self->calls->site);
    return TRUE;
}

/* ---- names ---- */

/* Returns the key of the original that is called so here, borrowed, or NULL. */
static const char *find_original(const Roster *self, const char *word)
{
    JSON_MEMBERS (uuid, json, self->state.copies) {
        const SiteCopy copy = site_copy(json);
        if (g_str_equal(copy.name, word) && json_object_get(self->keys, uuid))
            return uuid;
    }
    return NULL;
}

static gboolean choose_named(const Roster *self, const char *word, GError **error)
{
    const char *original = self->order->originals ? find_original(self, word) : NULL;
    if (original && allows(self, original, SITE_REVIVE))
        return choose_deleted(self, original, error);
    if (choose_existing(self, word, FALSE))
        return TRUE;

    g_autoptr(GError) failure = NULL;
    g_autofree char *deleted =
        self->order->originals ? NULL : search_backups(self, word, &failure);
    if (!deleted)
        deleted = search_record(self, word);
    if (deleted)
        return choose_deleted(self, deleted, error);

    if (choose_existing(self, original ? original : word, TRUE))
        return TRUE;
    if (failure)
        return wire_pass(error, &failure);
    return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "guests",
                           "site %s has no protected guest %s, nor a backup of a deleted one: "
                           "see 'gantry cluster site-show %s'",
                           self->calls->site, word, self->calls->site);
}

static void choose_all(const Roster *self)
{
    JSON_MEMBERS (uuid, unused, self->keys)
        if (allows(self, uuid, SITE_SEIZE))
            choose(self, uuid, SITE_SEIZE);
}

gboolean site_roster_list(const SiteCalls *calls, const SitePlanOrder *order, json_t *other,
                          GPtrArray *rows, GError **error)
{
    g_autoptr(json_t) keys = json_object(), chosen = json_object();
    Roster self = {.calls = calls,
                   .order = order,
                   .state = site_state(order->state),
                   .entries = json_object_get(other, "guests"),
                   .keys = keys,
                   .chosen = chosen};
    self.state.other = other;
    json_object_update(keys, json_object_get(self.state.own, "guests"));
    json_object_update(keys, self.entries);

    if (order->guests.count == 0)
        choose_all(&self);
    STRINGS_EACH (word, order->guests)
        if (!choose_named(&self, word, error))
            return FALSE;

    JSON_MEMBERS (uuid, row, chosen)
        g_ptr_array_add(rows, json_incref(row));
    return TRUE;
}
