#include "backend/guest/migration/replicated.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/guest/index.h"
#include "backend/ha/gate_files.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"

#include <stdlib.h>
#include <unistd.h>

char *replica_state_file_path(const char *directory, int number, const char *ending)
{
    return g_strdup_printf("%s/%d.%s", directory, number, ending);
}

/* Reads the guest's ReplicaClaim. If that file is damaged, rebuilds it from the agent's
 * ReplicaRecord, which has the same facts. Returns NULL if neither can be read. */
static json_t *read_or_rebuild_replica_claim(int number)
{
    g_autofree char *claim_path = replica_state_file_path(REPLICA_DIRECTORY, number, "claim");
    g_autoptr(json_t) claim = json_load_file(claim_path, 0, NULL);
    if (replica_claim(claim).number == number)
        return g_steal_pointer(&claim);

    g_autofree char *record_path = replica_state_file_path(REPLICA_DIRECTORY, number, "json");
    g_autoptr(json_t) record = json_load_file(record_path, 0, NULL), paths = json_array();
    if (!json_is_object(record))
        return NULL;

    /* Parse both the ReplicaRecord and its nested object "moment" as a ReplicaClaim: they use
     * the same JSON keys. */
    const ReplicaClaim state = replica_claim(record);
    const ReplicaClaim guest = replica_claim(json_object_get(record, "moment"));
    JSON_EACH (disk, state.source ? NULL : json_object_get(record, "volumes"))
        wire_array_add(paths, wire_get_string(disk, "where", NULL));
    return replica_claim_json(&(ReplicaClaim){number, guest.kind, guest.native, guest.name,
                                              state.source, wire_strings_from_json(paths),
                                              guest.shared, state.renamed});
}

static json_t *read_all_replica_claim_files(GError **error)
{
    g_autoptr(GPtrArray) names = directory_list(REPLICA_DIRECTORY, error);
    json_t *claims = names ? json_array() : NULL;
    PTR_EACH (const char, name, names)
        if (g_str_has_suffix(name, ".claim"))
            (void)json_array_append_new(
                claims, read_or_rebuild_replica_claim((int)strtol(name, NULL, 10)));
    return claims;
}

static gboolean read_claimed_paths(GuestRefs *entry, gpointer user, GError **error)
{
    const ReplicaClaim *claim = user;
    STRINGS_EACH (path, claim->paths)
        guest_refs_mark_path_in_use(entry, path);
    return TRUE;
}

static gboolean include_replica(GuestRefs *refs, int number, GError **error)
{
    g_autofree char *path = replica_state_file_path(REPLICA_DIRECTORY, number, "claim");
    g_autoptr(json_t) json = read_or_rebuild_replica_claim(number);
    if (!json && access(path, F_OK) == 0) {
        guest_refs_set_current_path_user(refs, "a replica");
        guest_index_set_unreadable(refs, path);
        return TRUE;
    }

    ReplicaClaim claim = replica_claim(json);
    GuestKind kind;
    if (!claim.paths.count || !claim.native || !guest_kind_from_name(claim.kind, &kind))
        return TRUE;

    g_autofree char *name = g_strdup_printf("%s (its replica)", WIRE_OR(claim, name, "?"));
    if (!guest_refs_set_current_guest(refs, kind, claim.native, name))
        return TRUE;

    /* A claim with other paths is another entry. */
    g_autofree char *key = json_dumps(claim.paths.items, JSON_COMPACT);
    return guest_index_include(refs, key, read_claimed_paths, &claim, error);
}

gboolean guest_replicas_mark_disks_in_use(GuestRefs *refs, GError **error)
{
    g_autoptr(GPtrArray) names = directory_list(REPLICA_DIRECTORY, error);
    if (!names)
        return FALSE;

    PTR_EACH (const char, name, names) {
        if (!g_str_has_suffix(name, ".claim"))
            continue;
        if (!include_replica(refs, (int)strtol(name, NULL, 10), error))
            return FALSE;
    }
    return TRUE;
}

void guest_replica_find_unreachable_disks(int number, GPtrArray *paths)
{
    g_autoptr(json_t) claim = read_or_rebuild_replica_claim(number);
    STRINGS_EACH (path, replica_claim(claim).shared)
        if (!guest_refs_path_exists(path))
            g_ptr_array_add(paths, g_strdup(path));
}

gboolean guest_is_replicated_under_number(int number, const char *native)
{
    g_autoptr(json_t) json = read_or_rebuild_replica_claim(number);
    const ReplicaClaim claim = replica_claim(json);
    return g_strcmp0(claim.native, native) == 0 || g_strcmp0(claim.renamed, native) == 0;
}

void guest_replica_mark_outdated(int number)
{
    g_autofree char *rest = replica_state_file_path(REPLICA_RUN, number, "rest");
    g_autofree char *final = replica_state_file_path(REPLICA_DIRECTORY, number, "final");
    (void)unlink(rest);
    if (unlink(final) == 0)
        (void)io_sync_path(REPLICA_DIRECTORY);
}

gboolean guest_replicas_check_guest_may_start(const char *native, gboolean starting,
                                              GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) claims = read_all_replica_claim_files(&failure);
    if (!claims && !(starting && ha_has_force_start_marker(native)))
        return wire_pass_prefix(
            error, &failure,
            "cannot tell whether the guest is replicated and runs elsewhere: ");

    WIRE_EACH (replica_claim, claim, claims) {
        g_autofree char *open = replica_state_file_path(REPLICA_RUN, (int)claim.number, "open");
        /* On a node that holds only a replica, a container with the same path is a different
         * guest. */
        if ((g_strcmp0(claim.native, native) != 0 && g_strcmp0(claim.renamed, native) != 0) ||
            (!claim.source && *native == '/'))
            continue;

        if (access(open, F_OK) != 0 && !(starting && ha_has_force_start_marker(native)))
            return wire_fail_remedy(
                error, REMEDY("replica.list"), WIRE_ERROR_STATE, NULL,
                claim.source
                    ? "the guest is replicated, and may have been started from its "
                      "replica while this node was away: it can start once this node "
                      "is in touch with a majority of the cluster"
                    : "this node has only a replica of the guest: see 'gantry replica ls'");
        if (starting)
            guest_replica_mark_outdated((int)claim.number);
    }
    return TRUE;
}
