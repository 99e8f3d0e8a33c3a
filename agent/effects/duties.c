#include "agent/effects/duties.h"

#include "agent/backup/job/jobs.h"
#include "agent/backup/selection.h"
#include "agent/backup/storage.h"
#include "agent/ha/manager/manager.h"
#include "agent/ha/placement/rules.h"
#include "agent/replication/document.h"
#include "agent/site/ledger.h"
#include "agent/storage/catalog.h"
#include "agent/storage/encryption.h"
#include "agent/store/document.h"
#include "agent/store/schedule_guests.h"
#include "agent/store/schedule_record.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/snapshot.h"

struct DutiesView {
    const Agent *agent;
    const json_t *documents;
    json_t *schedules, *encrypted; /* by name */
    json_t *stored, *storages;     /* the cluster's storages now, and in this view */
    json_t *backups;               /* a cache of BackupDuty, by "NODE/JOB" */
    json_t *sites;                 /* their names; NULL if they are not asked */
    PlacementRules *rules;
    PlacementCluster *cluster; /* NULL if placement is not asked */
};

/* ---- documents ---- */

/* Returns a new reference, or NULL if there is no such document. */
static json_t *read_document(const DutiesView *view, const char *path)
{
    json_t *changed = json_object_get(view->documents, path);
    if (json_is_null(changed))
        return NULL;
    if (changed)
        return json_incref(changed);

    if (!store_get(view->agent->store, path))
        return NULL;
    return document_read(view->agent->store, path, NULL);
}

static json_t *read_folder(const DutiesView *view, const char *folder)
{
    json_t *all = document_read_all_in_folder(view->agent->store, folder);
    g_autofree char *prefix = g_strconcat(folder, "/", NULL);

    JSON_MEMBERS (path, document, view->documents) {
        if (!g_str_has_prefix(path, prefix))
            continue;

        if (json_is_null(document))
            (void)json_object_del(all, path + strlen(prefix));
        else
            json_object_set(all, path + strlen(prefix), document);
    }
    return all;
}

static void prepare_placement(DutiesView *view)
{
    const HaPlacer *placer = ha_manager_get_placer(view->agent->ha);
    const json_t *rules = json_object_get(view->documents, HA_RULES_PATH);
    g_autoptr(json_t) none = json_object();

    view->cluster = g_new(PlacementCluster, 1);
    ha_placement_build_cluster_input(placer, view->cluster);
    if (!rules)
        return;

    view->rules = ha_rules_build(placer, json_is_null(rules) ? none : rules);
    ha_rules_add_to_placement_input(placer, view->rules, view->cluster);
}

DutiesView *duties_view_new(const Agent *agent, const json_t *documents, DutiesScope scope)
{
    DutiesView *view = g_new(DutiesView, 1);
    *view = (DutiesView){.agent = agent, .documents = documents, .backups = json_object()};
    view->schedules = read_folder(view, SCHEDULE_FOLDER);
    view->encrypted = read_folder(view, ENCRYPTION_STORAGES);
    view->stored = document_read_all_in_folder(agent->store, STORAGE_CATALOG_PATH);
    view->storages = read_folder(view, STORAGE_CATALOG_PATH);

    if (scope.places)
        prepare_placement(view);
    if (scope.sites)
        view->sites = site_list_names(agent->store);
    return view;
}

void duties_view_free(DutiesView *view)
{
    json_decref(view->schedules);
    json_decref(view->encrypted);
    json_decref(view->stored);
    json_decref(view->storages);
    json_decref(view->backups);
    json_decref(view->sites);
    g_clear_pointer(&view->rules, placement_rules_free);
    g_free(view->cluster);
    g_free(view);
}

/* ---- storages ---- */

static gboolean node_has_storage(const json_t *storages, const char *name, const char *node)
{
    const json_t *document = json_object_get(storages, name);
    return document && storage_catalog_is_enabled_on_node(document, node);
}

/* Another node's gantryd.yaml is taken to have the same storages as this node's. */
static json_t *list_storages_of_node(const DutiesView *view, const char *node)
{
    json_t *storages = storage_catalog_read_configured(view->agent);
    JSON_MEMBERS (name, document, view->storages)
        if (storage_catalog_is_enabled_on_node(document, node))
            json_object_set(storages, name, document);
    return storages;
}

static json_t *list_storages_gone(const DutiesView *view, const char *node)
{
    json_t *names = json_array();
    JSON_MEMBERS (name, document, view->stored)
        if (storage_catalog_is_enabled_on_node(document, node) &&
            !node_has_storage(view->storages, name, node))
            wire_array_add(names, name);
    return names;
}

/* ---- sites ---- */

static gboolean is_protected_by(const DutiesView *view, const char *site,
                                const ClusterGuestItem *guest)
{
    g_auto(SiteLedger) ledger = site_ledger_read(view->agent, site);
    JSON_MEMBERS (uuid, stored, ledger.copies) {
        SiteCopy copy = site_copy(stored);
        if (g_strcmp0(copy.id, guest->id) != 0)
            continue;

        copy.tags = guest->tags;
        copy.pool = guest->pool;
        return site_ledger_should_protect(&ledger, uuid, copy);
    }
    return FALSE;
}

/* Returns a borrowed name, or NULL. */
static const char *find_site(const DutiesView *view, const ClusterGuestItem *guest)
{
    STRINGS_EACH (site, wire_strings_from_json(view->sites))
        if (is_protected_by(view, site, guest))
            return site;
    return NULL;
}

/* ---- jobs ---- */

static gboolean job_covers(const ScheduleDocument *job, const ClusterGuestItem *guest)
{
    if (job->off || (job->node && !g_str_equal(job->node, guest->node)))
        return FALSE;

    const BackupAllParams selection = backup_all_params(job->params);
    if (selection.site && !guest->site)
        return FALSE;
    return backup_selection_includes(&selection, guest->json);
}

static json_t *judge_backup_job(const DutiesView *view, const ScheduleDocument *job,
                                const char *node)
{
    const BackupAllParams params = backup_all_params(job->params);
    g_autoptr(json_t) storages = list_storages_of_node(view, node);

    g_autoptr(GError) failure = NULL;
    const char *storage = backup_storage_choose(storages, params.storage, &failure);
    if (!storage)
        return backup_duty_json(&(BackupDuty){.obstacle = failure->message});

    /* A name that this node has never heard of may be in the other node's gantryd.yaml. */
    const gboolean is_known =
        g_str_equal(node, view->agent->node) || json_object_get(view->stored, storage) != NULL;
    g_autofree char *obstacle = NULL;
    if (json_object_get(storages, storage))
        obstacle =
            backup_job_find_obstacle(storages, storage, &params,
                                     json_object_get(view->encrypted, storage) != NULL, NULL);
    else if (is_known)
        obstacle = g_strdup_printf("%s has no storage %s", node, storage);

    return backup_duty_json(&(BackupDuty){.storage = storage, .obstacle = obstacle});
}

static json_t *get_backup_duty(const DutiesView *view, const char *name,
                               const ScheduleDocument *job, const char *node)
{
    g_autofree char *key = g_strconcat(node, "/", name, NULL);
    if (!json_object_get(view->backups, key))
        json_object_set_new(view->backups, key, judge_backup_job(view, job, node));
    return json_object_get(view->backups, key);
}

static void collect_jobs(const DutiesView *view, const ClusterGuestItem *guest, json_t *backups,
                         json_t *snapshots)
{
    JSON_MEMBERS (name, document, view->schedules) {
        const ScheduleDocument job = schedule_document(document);
        if (!text_is_any(job.method, SCHEDULE_BACKUP_METHOD, SCHEDULE_SNAPSHOT_METHOD))
            continue;
        if (!job_covers(&job, guest))
            continue;

        if (g_str_equal(job.method, SCHEDULE_BACKUP_METHOD))
            json_object_set(backups, name, get_backup_duty(view, name, &job, guest->node));
        else
            json_object_set_new(snapshots, name,
                                json_boolean(snapshot_all_params(job.params).expendable));
    }
}

/* ---- replicas and high availability ---- */

static json_t *list_replicas(const DutiesView *view, int number)
{
    g_autofree char *path = g_strdup_printf(REPLICA_FOLDER "/%d", number);
    g_autoptr(json_t) document = read_document(view, path);

    json_t *nodes = json_array();
    JSON_MEMBERS (node, copy, replica_document(document).copies)
        if (!replica_copy_is_in_state(replica_copy(copy), REPLICA_KEPT))
            wire_array_add(nodes, node);
    return nodes;
}

/* Returns why no other node could take the guest (g_free), or NULL. */
static char *find_placement_obstacle(const DutiesView *view, int number)
{
    PlacementGuest guest = ha_placement_build_guest_input(
        ha_manager_get_placer(view->agent->ha), number, PLACEMENT_FAILOVER);
    guest.ha = guest.runs = TRUE;

    const Placement placement = placement_choose_node(view->cluster, &guest);
    if (placement.suitable)
        return NULL;
    return placement_describe_rejections(view->cluster, &guest, &placement);
}

json_t *duties_of_guest(const DutiesView *view, const json_t *item)
{
    ClusterGuestItem guest = cluster_guest_item(item);
    const int number = guest_number_in_id(guest.id);

    /* A site's backup job follows the guest's mark, which follows the pairing's selection. */
    const char *site = find_site(view, &guest);
    if (view->sites && !site)
        guest.site = NULL;

    g_autoptr(json_t) backups = json_object();
    g_autoptr(json_t) snapshots = json_object();
    collect_jobs(view, &guest, backups, snapshots);

    g_autofree char *path = ha_guest_store_path(number);
    g_autoptr(json_t) ha = read_document(view, path);
    g_autofree char *unplaced = NULL;
    if (ha && view->cluster)
        unplaced = find_placement_obstacle(view, number);

    g_autoptr(json_t) replicas = list_replicas(view, number);
    g_autoptr(json_t) gone = list_storages_gone(view, guest.node);
    return guest_duties_json(&(GuestDuties){.backups = backups,
                                            .snapshots = snapshots,
                                            .replicas = wire_strings_from_json(replicas),
                                            .ha = ha != NULL,
                                            .unplaced = unplaced,
                                            .storages_gone = wire_strings_from_json(gone),
                                            .site = site});
}

gboolean duties_need_examination(const json_t *before, const json_t *after)
{
    g_autoptr(json_t) one = json_deep_copy(before);
    g_autoptr(json_t) other = json_deep_copy(after);
    SPLIT_EACH (member, "backups site", " ") {
        (void)json_object_del(one, member);
        (void)json_object_del(other, member);
    }

    return !json_equal(one, other);
}
