#include "agent/backup/foreign.h"

#include "agent/cluster/store/parting.h"
#include "agent/guest/inventory/identity.h"
#include "agent/rpc/roles.h"
#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "agent/store/paths.h"
#include "backend/guest/spec/traits.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/results.h"

/* ---- claims ---- */

char *backup_cluster_id(const Store *store)
{
    return g_strdup_printf("%016" G_GINT64_MODIFIER "x", store_get_cluster_id(store));
}

static char *format_adoptions_path(const Store *store)
{
    g_autofree char *cluster = backup_cluster_id(store);
    return g_strconcat("cluster/adopted/", cluster, NULL);
}

/* identity may be NULL. */
static char *format_adoption_key(const char *cluster, const char *identity)
{
    return g_strconcat(cluster, "/", identity, NULL);
}

static json_t *read_identities(const Agent *agent, const char *guest)
{
    json_t *identities = json_object();
    if (guest) {
        g_autoptr(json_t) document = roles_read_guest_document(agent->store, guest);
        wire_set_nonempty_string(identities, guest, guest_record(document).identity);
        return identities;
    }

    g_autoptr(json_t) owners = backup_owners_read(agent);
    JSON_MEMBERS (id, owner, owners)
        wire_set_nonempty_string(identities, id, backup_owner(owner).identity);
    return identities;
}

static void add_former_ids(json_t *renumbered, const GuestRecord *record, int number)
{
    g_autofree char *id = g_strdup_printf("%s/%d", record->kind, number);
    STRINGS_EACH (former, record->former_ids) {
        if (!json_object_get(renumbered, former))
            json_object_set_new(renumbered, former, json_object());
        wire_set_string(json_object_get(renumbered, former), record->identity, id);
    }
}

static json_t *read_renumbered(const Store *store)
{
    json_t *renumbered = json_object();
    DOCUMENT_EACH (document, store, GUEST_DOCUMENTS_FOLDER) {
        const char *rest;
        const int number = guest_store_path_parse(document->path, &rest);
        if (!number || *rest)
            continue;

        g_autoptr(json_t) content = document_parse(document->content);
        const GuestRecord record = guest_record(content);
        if (record.identity)
            add_former_ids(renumbered, &record, number);
    }
    return renumbered;
}

json_t *backup_claims_read(const Agent *agent, const char *guest)
{
    g_autofree char *cluster = backup_cluster_id(agent->store);
    g_autofree char *path = format_adoptions_path(agent->store);
    g_autoptr(json_t) adopted = document_read(agent->store, path, NULL);
    g_autoptr(json_t) identities = read_identities(agent, guest);
    g_autoptr(json_t) doubted = guest ? NULL : guest_identity_list_doubted(agent->guests);
    g_autoptr(json_t) partings = cluster_partings_read(agent->store);
    g_autoptr(json_t) renumbered = read_renumbered(agent->store);
    const gboolean is_cut_off =
        !store_is_standalone(agent->store) && store_state(agent->store) != STORE_WORKING;

    return backup_claims_json(&(BackupClaims){.cluster = cluster,
                                              .identities = identities,
                                              .adopted = adopted,
                                              .doubted = doubted,
                                              .partings = partings,
                                              .renumbered = renumbered,
                                              .cut_off = is_cut_off ? agent->node : NULL});
}

guint64 backup_adoptions_get_revision(const Agent *agent)
{
    g_autofree char *path = format_adoptions_path(agent->store);
    return document_get_store_revision(agent->store, path);
}

/* Returns the present ID of the backup's guest, if that has been renumbered since; or NULL. */
static const char *find_renumbered(const json_t *claims, const BackupOrigin *origin)
{
    if (!origin->identity)
        return NULL;

    const json_t *by_identity =
        json_object_get(backup_claims(claims).renumbered, backup_group_guest_id(origin->group));
    return wire_get_string(by_identity, origin->identity, NULL);
}

const char *backup_origin_get_present_id(const json_t *claims, const BackupOrigin *origin)
{
    const char *id = find_renumbered(claims, origin);
    return id ? id : backup_group_guest_id(origin->group);
}

json_t *backup_claims_list_former_ids(const json_t *claims, const char *guest)
{
    json_t *ids = json_array();
    JSON_MEMBERS (former, by_identity, backup_claims(claims).renumbered)
        JSON_MEMBERS (identity, id, by_identity)
            if (g_strcmp0(json_string_value(id), guest) == 0 && !g_str_equal(former, guest))
                wire_array_add(ids, former);
    return ids;
}

gboolean backup_origin_is_adopted(const json_t *claims, const BackupOrigin *origin)
{
    if (!origin->cluster)
        return FALSE;

    g_autofree char *key = format_adoption_key(origin->cluster, origin->identity);
    return origin->time <= wire_get_integer(backup_claims(claims).adopted, key, G_MININT64);
}

gboolean backup_origin_is_foreign(const json_t *claims, const BackupOrigin *origin)
{
    const BackupClaims own = backup_claims(claims);
    if (!origin->cluster || g_strcmp0(origin->cluster, own.cluster) == 0)
        return FALSE;

    const char *identity =
        wire_get_string(own.identities, backup_group_guest_id(origin->group), NULL);
    const gboolean has_parted =
        cluster_partings_include(own.partings, origin->cluster, origin->node, origin->time);

    /* A restore keeps the UUID, so here that proves nothing. */
    const GuestMatch match = guest_compare(&(GuestEvidence){.identity = identity},
                                           &(GuestEvidence){.identity = origin->identity});
    const gboolean is_known = match == GUEST_MATCH_SAME || find_renumbered(claims, origin);
    if (is_known && !has_parted)
        return FALSE;

    return !backup_origin_is_adopted(claims, origin);
}

gboolean backup_is_foreign(const json_t *claims, const Backup *backup)
{
    const BackupOrigin origin = backup_origin_of(backup);
    return backup_origin_is_foreign(claims, &origin);
}

char *backup_foreign_format_advice(const char *cluster)
{
    return g_strdup_printf("If both clusters are in use, give each its own --namespace; after "
                           "a rehearsal, disable the spare node's jobs and delete only the "
                           "spare's backups, which production lists as another cluster's. If "
                           "this cluster replaces the other, run 'gantry backup adopt %s'",
                           cluster);
}

/* ---- backup.adopt ---- */

typedef struct {
    Request *request;
    json_t *answer; /* a BackupAdoptResult */
} Adoption;

static StoreTransaction *build_adoption(const Store *store, gpointer user, GError **error)
{
    const Adoption *adoption = user;
    g_autofree char *path = format_adoptions_path(store);
    g_autoptr(json_t) adopted = document_read(store, path, NULL);

    WIRE_EACH (backup_item, backup, backup_adopt_result(adoption->answer).backups) {
        g_autofree char *key = format_adoption_key(backup.cluster, backup.identity);
        if (backup.time > wire_get_integer(adopted, key, 0))
            wire_set_integer(adopted, key, backup.time);
    }
    return document_replace(store, path, adopted);
}

static void on_adoption_stored(guint64 revision, const GError *error, gpointer user)
{
    g_autofree Adoption *adoption = user;
    g_autoptr(json_t) answer = adoption->answer;
    if (error)
        request_fail(adoption->request, g_error_copy(error));
    else
        request_reply_with_result(adoption->request, g_steal_pointer(&answer));
}

/* Returns a new BackupAdoptResult. */
static json_t *plan_adoption(const BackupAdoptParams *params, const BackupListResult *list)
{
    json_t *backups = json_array(), *report = json_array(), *warnings = json_array();
    const char *verb = params->preview ? "would adopt" : "adopted";

    JSON_MEMBERS (storage, reason, list->silent)
        wire_array_add_printf(warnings, "storage %s cannot be read, and may have more: %s",
                              storage, json_string_value(reason));

    WIRE_EACH (backup_item, backup, list->backups) {
        if (!backup.other_cluster || g_strcmp0(backup.cluster, params->cluster) != 0)
            continue;

        /* Its date would also cover the backups that are yet to be made. */
        if (backup.time > wire_now_unix_seconds() + BACKUP_CLOCK_SKEW_S) {
            wire_array_add_printf(warnings, "%s is not adopted: it is dated in the future",
                                  backup.id);
            continue;
        }

        json_array_append_new(backups, json_deep_copy(backup.json));
        wire_array_add_printf(report, "%s %s of %s on storage %s", verb, backup.id, backup.name,
                              backup.storage);
    }

    if (json_array_size(backups) == 0)
        wire_array_add(report, "no backup is left to adopt");
    return json_pack("{s:o,s:o,s:o}", "backups", backups, "report", report, "warnings",
                     warnings);
}

static void on_backups_listed(const json_t *result, const GError *error, gpointer user)
{
    Request *request = user;
    if (error) {
        request_fail(request, g_error_copy(error));
        return;
    }

    const BackupAdoptParams params = backup_adopt_params(request->params);
    const BackupListResult list = backup_list_result(result);
    if (!wire_array_find(list.backups, "cluster", params.cluster)) {
        request_refuse(request, WIRE_ERROR_NOT_FOUND, "cluster",
                       "%s can read no such backup by cluster %s: see 'gantry backup ls' for "
                       "the clusters, and add --node for another node's storage",
                       request->agent->node, params.cluster);
        return;
    }

    json_t *answer = plan_adoption(&params, &list);
    if (params.preview || json_array_size(backup_adopt_result(answer).backups) == 0) {
        request_reply_with_result(request, answer);
        return;
    }

    Adoption *adoption = g_new(Adoption, 1);
    *adoption = (Adoption){.request = request, .answer = answer};
    document_commit_change(request->agent->store, build_adoption, on_adoption_stored, adoption);
}

void backup_serve_adopt(Request *request)
{
    const BackupListParams params = {.of = backup_adopt_params(request->params).of};
    request_dispatch_as_caller(request->agent, request->caller, "backup.list",
                               backup_list_params_json(&params), on_backups_listed, request);
}
