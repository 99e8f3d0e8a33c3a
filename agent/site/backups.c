#include "agent/site/backups.h"

#include "agent/backup/recovery/untrusted.h"
#include "agent/backup/storage.h"
#include "agent/site/ledger.h"
#include "agent/storage/catalog.h"
#include "backend/backup/name.h"
#include "backend/wire/params/site.h"

enum { DEADLINE = 140000 /* ms */, OPENED_MAX = 20 };

#define ORDER(X) X(JSON, catalog) X(JSON, pairing) X(JSON, guests)
WIRE_STRUCT(Order, order_of, ORDER)

/* The shared storage or the copy. */
typedef struct {
    BackupStore *store; /* NULL if it cannot be read, or there is no copy */
    GError *failure;
    GPtrArray *listed; /* the Backups of the group that is being searched */
} Place;

typedef struct {
    Place shared, copy;
    const char *uuid;
    SiteWanted wanted;
    json_t *warnings;
} Search;

static void place_clear(Place *place)
{
    backup_store_close(place->store);
    g_clear_error(&place->failure);
    g_clear_pointer(&place->listed, g_ptr_array_unref);
}

static void search_clear(Search *search)
{
    place_clear(&search->shared);
    place_clear(&search->copy);
    json_decref(search->warnings);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Search, search_clear)

/* A place that has failed once is not asked again, since each try may take a timeout. */
static void list_group(Place *place, const char *group)
{
    g_clear_pointer(&place->listed, g_ptr_array_unref);
    if (place->store && !place->failure)
        place->listed = backup_list(place->store, group, &place->failure);
}

static gboolean is_good(const Backup *backup)
{
    return backup->manifest && !backup->problem && !backup_is_damaged(backup);
}

static gboolean has_good(const Place *place, const char *name)
{
    PTR_EACH (const Backup, backup, place->listed)
        if (g_str_equal(backup->name, name))
            return is_good(backup);
    return FALSE;
}

/* A backup that is dated in the future may be of any age, so it comes last. */
static gint compare_best_first(gconstpointer a, gconstpointer b)
{
    const Backup *first = *(Backup *const *)a, *second = *(Backup *const *)b;
    if (first->future != second->future)
        return first->future - second->future;
    return backup_compare_newest_first(a, b);
}

/* Returns the finished backups of both places, borrowed. */
static GPtrArray *list_candidates(Search *search, const char *group)
{
    list_group(&search->shared, group);
    list_group(&search->copy, group);

    GPtrArray *all = g_ptr_array_new();
    g_autoptr(GHashTable) names = g_hash_table_new(g_str_hash, g_str_equal);
    const Place *places[] = {&search->shared, &search->copy};
    for (size_t i = 0; i < G_N_ELEMENTS(places); i++)
        PTR_EACH (Backup, backup, places[i]->listed)
            if ((backup->manifest || backup->problem) && g_hash_table_add(names, backup->name))
                g_ptr_array_add(all, backup);

    g_ptr_array_sort(all, compare_best_first);
    return all;
}

static json_t *measure_disks(RestoreSource *source, const json_t *known, GError **error)
{
    g_autoptr(json_t) sizes = json_object();
    for (const GuestDiskSpec *disk = source->spec->disks; disk; disk = disk->next) {
        if (!disk->name || !restore_source_get_disk_file_name(source, disk))
            continue;

        const SiteDiskSize last = site_disk_size(json_object_get(known, disk->name));
        guint64 data = (guint64)last.data;
        if (disk->path)
            data = g_str_equal(disk->path, "/") ? source->stored : 0;
        else if (!last.json &&
                 !source->ops->data_size(source, disk, &(RestoreSourceRead){0}, &data, error))
            return NULL;

        const SiteDiskSize size = {.size = disk->size,
                                   .data = (gint64)MIN(data, G_MAXINT64 >> 16)};
        json_object_set_new(sizes, disk->name, site_disk_size_json(&size));
    }
    return g_steal_pointer(&sizes);
}

/* generation: 0 for any. Returns NULL without an error for another guest or generation. */
static json_t *examine(const Search *search, const Backup *backup, gint64 generation,
                       GError **error)
{
    SiteFound found = {.backup = backup->name,
                       .time = backup->time,
                       .shared = has_good(&search->shared, backup->name),
                       .copied = has_good(&search->copy, backup->name)};
    if (!found.shared && !found.copied)
        return wire_fail_null(error, WIRE_ERROR_PARSE, "%s",
                              backup->problem ? backup->problem : "it is damaged");

    BackupStore *store = found.copied ? search->copy.store : search->shared.store;
    g_autoptr(RestoreSource) source =
        backup_storage_open_guest_backup(store, backup->name, NULL, error);
    if (!source)
        return NULL;

    const gint64 has = backup_get_signed_generation(source, search->uuid);
    if (!has || (generation && has != generation))
        return NULL;

    g_autoptr(json_t) sizes = measure_disks(source, search->wanted.sizes, error);
    if (!sizes)
        return NULL;

    /* The last backup of a handover leaves nothing out, whichever one its plan goes by. */
    PTR_EACH (const char, warning, source->warnings)
        if (!search->wanted.is_offered || !g_ptr_array_find(source->omissions, warning, NULL))
            wire_array_add(search->warnings, warning);
    found.type = guest_kind_name(source->spec->kind);
    found.definition = source->spec->definition;
    found.facts = source->facts;
    found.sizes = sizes;
    found.warnings = wire_strings_from_json(search->warnings);
    return site_found_json(&found);
}

/* A person chooses a partial backup by giving its very time. */
static gboolean needs_choice(const Search *search, const Backup *backup)
{
    if (!backup_is_partial(backup->manifest))
        return FALSE;
    return backup->time != search->wanted.before &&
           g_strcmp0(backup->name, search->wanted.source) != 0;
}

/* whole: the time of the newest whole backup, or 0. */
static json_t *describe_choice(gint64 partial, gint64 whole)
{
    char time[BACKUP_TIME_LENGTH + 1];
    g_autoptr(GString) text = g_string_new(NULL);
    backup_time_format(partial, time);
    g_string_printf(text, "its newest backup is partial: choose that with --at %s", time);

    backup_time_format(whole, time);
    if (whole)
        g_string_append_printf(text, ", or the last whole one with --at %s", time);
    return site_found_json(&(SiteFound){.failure = text->str});
}

/* only: a backup's name, or NULL for the newest of that generation. */
static json_t *search_group(Search *search, const char *group, gint64 generation,
                            const char *only)
{
    g_autoptr(GPtrArray) candidates = list_candidates(search, group);
    guint opened = 0;
    gint64 partial = 0; /* the time of the newest backup, if that needs a choice */

    PTR_EACH (const Backup, backup, candidates) {
        if (only && !g_str_equal(backup->name, only))
            continue;
        if (search->wanted.before && backup->time > search->wanted.before)
            continue;
        if (partial && needs_choice(search, backup))
            continue;
        if (opened++ == OPENED_MAX)
            break;

        g_autoptr(GError) failure = NULL;
        g_autoptr(json_t) found = examine(search, backup, generation, &failure);
        if (failure)
            wire_array_add_printf(search->warnings, "the backup %s cannot be used: %s",
                                  backup->name, failure->message);
        if (!found)
            continue;

        if (partial)
            return describe_choice(partial, backup->time);
        if (!needs_choice(search, backup))
            return g_steal_pointer(&found);
        partial = backup->time;
    }
    return partial ? describe_choice(partial, 0) : NULL;
}

static json_t *describe_failure(const Search *search)
{
    const char *reason = "it has no backup yet: wait for its site's job, or start that with "
                         "'gantry schedule run'";
    if (search->wanted.before)
        reason = "it has no backup that is old enough";
    if (json_array_size(search->warnings) > 0)
        reason = json_string_value(json_array_get(search->warnings, 0));
    if (search->shared.failure)
        reason = search->shared.failure->message;
    return site_found_json(&(SiteFound){.failure = reason});
}

static json_t *find_backup(Search *search)
{
    const SiteWanted *wanted = &search->wanted;
    wire_json_unref_and_set(&search->warnings, json_array());

    json_t *found = NULL;
    if (wanted->group)
        found = search_group(search, wanted->group, wanted->generation, NULL);
    if (!found && wanted->source) {
        g_autofree char *group = g_path_get_dirname(wanted->source);
        found = search_group(search, group, 0, wanted->source);
    }
    return found ? found : describe_failure(search);
}

static gpointer find_backups(gpointer data, GError **error)
{
    const Order order = order_of(data);
    const SitePairing pairing = site_pairing(order.pairing);
    g_auto(Search) search = {0};
    search.shared.store =
        backup_storage_open(order.catalog, pairing.storage, NULL, &search.shared.failure);
    if (pairing.copy_to)
        search.copy.store =
            backup_storage_open(order.catalog, pairing.copy_to, NULL, &search.copy.failure);

    json_t *guests = json_object();
    JSON_MEMBERS (uuid, wanted, order.guests) {
        search.uuid = uuid;
        search.wanted = site_wanted(wanted);
        json_object_set_new(guests, uuid, find_backup(&search));
    }
    return json_pack("{s:o}", "guests", guests);
}

void site_serve_backups(Request *request)
{
    GError *error = NULL;
    const SiteBackupsParams params = site_backups_params(request->params);
    if (!site_check_exists(request->agent, params.site, &error)) {
        request_fail(request, error);
        return;
    }

    g_autoptr(json_t) catalog = storage_catalog_build(request->agent);
    g_autoptr(json_t) pairing = site_document_read(request->agent->store, params.site, "");
    const Order order = {.catalog = catalog, .pairing = pairing, .guests = params.guests};
    g_autofree char *key = g_strconcat("the backups of site ", params.site, NULL);
    request_serve_in_worker(request, key, DEADLINE, find_backups, order_of_json(&order),
                            wire_json_free);
}
