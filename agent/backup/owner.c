#include "agent/backup/owner.h"

#include "agent/backup/foreign.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/inventory/missing.h"
#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "agent/store/paths.h"
#include "backend/guest/spec/traits.h"

#include <string.h>

/* ---- the cluster's guests ---- */

/* The document of a guest that was removed with virsh or lxc-destroy stays. */
static gboolean has_vanished(const Agent *agent, const char *node, const char *id)
{
    const GuestDriver *driver = guest_driver_for_guest_id(id);
    if (!driver || !g_str_equal(node, agent->node))
        return FALSE;
    return guest_kind_is_listed(agent, driver->kind) && !guest_table_find(agent->guests, id);
}

/* Returns NULL for a VM, and without a stored definition. */
static json_t *parse_stored_traits(const Agent *agent, const StoreDocument *record,
                                   const char *id)
{
    const GuestDriver *driver = guest_driver_for_guest_id(id);
    if (!driver || !driver->parse_traits)
        return NULL;

    g_autofree char *path = g_strconcat(record->path, "/definition", NULL);
    g_autofree char *definition = document_dup_content_string(store_get(agent->store, path));
    return definition ? driver->parse_traits(definition) : NULL;
}

static void add_owner(json_t *owners, const Agent *agent, const StoreDocument *document,
                      const char *number)
{
    g_autoptr(json_t) content = document_parse(document->content);
    const GuestRecord record = guest_record(content);
    g_autofree char *id = g_strconcat(record.kind, "/", number, NULL);
    if (!record.native || has_vanished(agent, record.node, id))
        return;

    g_autoptr(json_t) traits = parse_stored_traits(agent, document, id);
    const BackupOwner owner = {.id = id,
                               .node = record.node,
                               .name = record.name,
                               .identity = record.identity,
                               .interim_identity =
                                   guest_last_seen(record.sighting).interim_identity,
                               .former_ids = record.former_ids,
                               .native = record.native,
                               .uuid = guest_traits(traits).uuid,
                               .created = (gint64)wire_get_number(content, "created", 0)};
    json_object_set_new(owners, id, backup_owner_json(&owner));
}

json_t *backup_owners_read(const Agent *agent)
{
    json_t *owners = json_object();
    DOCUMENT_EACH (document, agent->store, GUEST_DOCUMENTS_FOLDER) {
        const char *slash = strchr(document->path, '/');
        if (slash && !strchr(slash + 1, '/'))
            add_owner(owners, agent, document, slash + 1);
    }
    return owners;
}

static gboolean is_owner_called(const char *id, const json_t *owner, const char *word)
{
    return backup_group_is_called(id, backup_group_guest_id(word)) ||
           g_str_equal(backup_owner(owner).name, word);
}

gboolean backup_owners_contain(const json_t *owners, const char *word)
{
    JSON_MEMBERS (id, owner, owners)
        if (is_owner_called(id, owner, word))
            return TRUE;
    return FALSE;
}

json_t *backup_owners_list_ids(const json_t *owners, const char *word)
{
    json_t *ids = json_array();
    JSON_MEMBERS (id, owner, owners) {
        if (!word || !is_owner_called(id, owner, word))
            continue;

        wire_array_add(ids, id);
        STRINGS_EACH (former, backup_owner(owner).former_ids)
            wire_array_add(ids, former);
    }
    return ids;
}

static GuestEvidence get_evidence(const BackupOrigin *origin)
{
    return (GuestEvidence){.identity = origin->identity, .native = origin->uuid};
}

static gboolean owns(const BackupOwner *guest, const BackupOrigin *origin)
{
    const GuestEvidence saved = get_evidence(origin);
    const GuestEvidence present = {.identity = guest->identity,
                                   .interim_identity = guest->interim_identity,
                                   .native = guest->native,
                                   .traits.uuid = guest->uuid};
    const GuestMatch match = guest_compare(&saved, &present);
    if (match == GUEST_MATCH_UNSURE)
        return !origin->identity && origin->time >= guest->created;
    return match == GUEST_MATCH_SAME;
}

static gboolean has_identity(const BackupOrigin *origin, const char *identity)
{
    return identity && g_strcmp0(origin->identity, identity) == 0;
}

BackupOwner backup_match_guest(const json_t *owners, const BackupOrigin *origin)
{
    const char *id = backup_group_guest_id(origin->group);
    const BackupOwner holder = backup_owner(json_object_get(owners, id));
    if (has_identity(origin, holder.identity))
        return holder;

    const gboolean is_holders = owns(&holder, origin);
    JSON_MEMBERS (present_id, owner, owners) {
        if (!wire_array_has(json_object_get(owner, "former_ids"), id))
            continue;

        /* One of the two may be a restored copy of the other, with the same UUID. */
        const BackupOwner former = backup_owner(owner);
        if (has_identity(origin, former.identity) || (!is_holders && owns(&former, origin)))
            return former;
    }
    return is_holders ? holder : backup_owner(NULL);
}

BackupOwner backup_find_owner(const json_t *owners, const json_t *claims,
                              const BackupOrigin *origin)
{
    if (backup_origin_is_foreign(claims, origin))
        return backup_owner(NULL);
    return backup_match_guest(owners, origin);
}

/* ---- comparing backups ---- */

BackupOrigin backup_origin_of(const Backup *backup)
{
    const BackupInfo info = backup_info_from_manifest(backup->manifest);
    return (BackupOrigin){.group = backup->group,
                          .name = info.name,
                          .identity = info.identity,
                          .uuid = info.uuid ? info.uuid : info.native,
                          .cluster = info.cluster,
                          .node = info.node,
                          .time = backup->time};
}

gboolean backup_origins_match(const BackupOrigin *one, const BackupOrigin *other)
{
    if (has_identity(one, other->identity))
        return TRUE;
    if (!g_str_equal(backup_group_guest_id(one->group), backup_group_guest_id(other->group)))
        return FALSE;

    /* Other programs' backups have only their group to go by. */
    if (!one->uuid && !other->uuid && (!one->identity || !other->identity))
        return TRUE;

    const GuestEvidence first = get_evidence(one), second = get_evidence(other);
    return guest_compare(&first, &second) != GUEST_MATCH_OTHER;
}

const char *backup_group_guest_id(const char *group)
{
    const char *number = strrchr(group, '/');
    const char *before = number ? g_strrstr_len(group, number - group, "/") : NULL;
    return before ? before + 1 : group;
}

char *backup_group_with_guest_id(const char *group, const char *id)
{
    const int namespace_length = (int)(backup_group_guest_id(group) - group);
    return g_strdup_printf("%.*s%s", namespace_length, group, id);
}

gboolean backup_group_is_called(const char *group, const char *word)
{
    const char *number = strrchr(group, '/');
    return g_str_equal(group, word) || (number && g_str_equal(number + 1, word));
}

/* ---- selecting one guest's backups ---- */

/* A backup without a manifest identifies no guest, and goes with its group. */
static gboolean is_of_same_guest(const Backup *backup, const Backup *sample)
{
    if (!backup->manifest)
        return g_str_equal(backup->group, sample->group);

    const BackupOrigin one = backup_origin_of(backup);
    const BackupOrigin other = backup_origin_of(sample);
    return backup_origins_match(&one, &other);
}

GPtrArray *backup_select_same_guest(const GPtrArray *all, const Backup *sample)
{
    GPtrArray *selected = g_ptr_array_new();
    PTR_EACH (Backup, backup, all)
        if (is_of_same_guest(backup, sample))
            g_ptr_array_add(selected, backup);
    return selected;
}

static gboolean is_called(const Backup *backup, const char *name, const char *word)
{
    return backup_group_is_called(backup->group, word) || g_strcmp0(name, word) == 0;
}

static const Backup *find_newest_of_deleted_guest(const GPtrArray *all, const json_t *owners,
                                                  const json_t *claims, const char *word)
{
    const Backup *newest = NULL;
    PTR_EACH (const Backup, backup, all) {
        const BackupOrigin origin = backup_origin_of(backup);
        if (!origin.uuid || !is_called(backup, origin.name, word))
            continue;
        if (backup_match_guest(owners, &origin).id || backup_origin_is_foreign(claims, &origin))
            continue;
        if (!newest || backup->time > newest->time)
            newest = backup;
    }
    return newest;
}

/* deleted: a backup of the guest that the word means, if that is a deleted one. */
static gboolean is_selected(const Backup *backup, const json_t *owners, const json_t *claims,
                            const char *word, const Backup *deleted)
{
    const BackupOrigin origin = backup_origin_of(backup);
    const BackupOwner owner = backup_match_guest(owners, &origin);
    if (owner.id) {
        g_autofree char *group = backup_group_with_guest_id(backup->group, owner.id);
        return backup_group_is_called(group, word) || g_str_equal(owner.name, word);
    }

    if (backup_origin_is_foreign(claims, &origin))
        return is_called(backup, origin.name, word) && !backup_owners_contain(owners, word);

    if (!backup->manifest) {
        const json_t *holder = json_object_get(owners, backup_group_guest_id(backup->group));
        return is_called(backup, backup_owner(holder).name, word);
    }
    if (!origin.uuid)
        return backup_group_is_called(backup->group, word);

    if (!deleted || !is_of_same_guest(backup, deleted))
        return FALSE;
    return is_called(backup, backup_origin_of(deleted).name, word);
}

GPtrArray *backup_select_by_word(const GPtrArray *all, const json_t *owners,
                                 const json_t *claims, const char *word)
{
    const Backup *deleted = NULL;
    if (!backup_owners_contain(owners, word))
        deleted = find_newest_of_deleted_guest(all, owners, claims, word);

    GPtrArray *selected = g_ptr_array_new();
    PTR_EACH (Backup, backup, all)
        if (is_selected(backup, owners, claims, word, deleted))
            g_ptr_array_add(selected, backup);
    return selected;
}

GPtrArray *backup_select_deleted(const GPtrArray *all, const json_t *owners, const char *name)
{
    GPtrArray *selected = g_ptr_array_new();
    PTR_EACH (Backup, backup, all) {
        const BackupOrigin origin = backup_origin_of(backup);
        if (!origin.uuid || g_strcmp0(origin.name, name) != 0)
            continue;

        if (backup_group_guest_id(backup->group) != backup->group)
            continue;

        if (!backup_match_guest(owners, &origin).id)
            g_ptr_array_add(selected, backup);
    }
    return selected;
}
