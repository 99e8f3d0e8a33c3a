#include "agent/guest/disks/refs.h"

#include "agent/cluster/cluster.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/missing.h"
#include "agent/guest/inventory/settings.h"
#include "agent/peer/purpose.h"
#include "agent/peer/session.h"
#include "agent/storage/catalog.h"
#include "agent/store/paths.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/base/parallel.h"
#include "backend/guest/driver.h"
#include "backend/peer/directory.h"
#include "backend/storage/device.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/values/volume_name.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define PROBE ".gantry-probe-"

enum { GFS2_MAGIC = 0x01161970 };

struct ClusterPathUsage {
    char *node, *person;
    guint port;
    char *unknown;      /* why some node cannot be checked; or NULL */
    GPtrArray *members; /* names of the other online nodes */
    json_t *stored;   /* guests that no node reports: {type, name, native, node, definition} */
    json_t *storages; /* this node's storage_catalog_build() */
    GuestRefsResolver callback;
    GuestSettings settings;
};

/* ---- in the main loop ---- */

/* Lists the other online nodes. Sets refs->unknown to a reason unless every other node in
 * corosync.conf is online or certainly down. */
static void collect_online_members(ClusterPathUsage *refs, const Agent *agent)
{
    const CorosyncText *conf =
        agent->cluster ? cluster_manager_corosync_conf(agent->cluster) : NULL;
    const char *problem = agent->cluster ? cluster_manager_conf_error(agent->cluster) : NULL;
    if (problem)
        refs->unknown = g_strdup_printf("corosync.conf can't be used: %s", problem);
    if (!conf || problem)
        return;

    const Membership *membership = cluster_manager_membership(agent->cluster);
    const MembershipView *view = membership_get_view(membership);
    gboolean up = view && membership_state(membership, NULL) == MEMBERSHIP_UP;
    g_autoptr(GPtrArray) nodes = corosync_conf_nodes(conf);
    for (guint i = 0; i < nodes->len && !refs->unknown; i++) {
        const char *name = ((const CorosyncNode *)nodes->pdata[i])->name;
        const MembershipNode *seen =
            up && name ? membership_view_find_by_name(view, name) : NULL;
        if (!name || g_str_equal(name, refs->node))
            continue;

        if (seen && seen->member && cluster_manager_agent_is_silent(agent->cluster, seen->id))
            refs->unknown = g_strdup_printf(
                "gantryd on %s does not answer: restart it there, and try again", name);
        else if (seen && seen->member)
            g_ptr_array_add(refs->members, g_strdup(name));
        else if (!up || !view->quorate)
            refs->unknown = g_strdup_printf("%s is not seen, and %s", name,
                                            up ? "this side of the cluster has no majority"
                                               : "corosync does not answer on this node");
    }
}

static gboolean is_asked(const ClusterPathUsage *refs, const char *node)
{
    return g_str_equal(node, refs->node) ||
           g_ptr_array_find_with_equal_func(refs->members, node, g_str_equal, NULL);
}

/* Much quicker than listing the cluster's guests. */
static gboolean are_all_guests_on_asked_nodes(const ClusterPathUsage *refs,
                                              const GuestTable *table)
{
    g_autoptr(json_t) nodes = guest_documents_list_nodes(table->documents);
    JSON_MEMBERS (node, unused, nodes)
        if (!is_asked(refs, node) || guest_is_reported_missing(table->agent, node, NULL))
            return FALSE;
    return TRUE;
}

static void collect_stored_guests(ClusterPathUsage *refs, const Agent *agent)
{
    if (refs->unknown || are_all_guests_on_asked_nodes(refs, agent->guests))
        return;

    g_autoptr(json_t) guests = guest_table_list_cluster_guests(agent->guests, NULL);
    WIRE_EACH (cluster_guest_item, guest, guests) {
        const char *node = WIRE_OR(guest, node, ""), *id = WIRE_OR(guest, id, "");
        if (is_asked(refs, node) && !guest_is_reported_missing(agent, node, id))
            continue;

        const int number = guest_number_in_id(id);
        g_autofree char *text =
            guest_documents_dup_text(agent->guests->documents, number, "/definition");
        if (!text) {
            refs->unknown = g_strdup_printf("the definition of %s %s on %s is not known", id,
                                            WIRE_OR(guest, name, ""), node);
            return;
        }
        g_autofree char *files = guest_table_get_guest_file_paths(agent->guests, number);
        wire_set_string(guest.json, "definition", text);
        wire_set_string(guest.json, "files", files ? files : "");
        json_array_append(refs->stored, guest.json);
    }
}

static GPtrArray *find_path_users_in_cluster(const GuestRefsQuery *query, gconstpointer user,
                                             GError **error);

ClusterPathUsage *cluster_path_usage_new(const Agent *agent, const char *person)
{
    ClusterPathUsage *refs = g_new0(ClusterPathUsage, 1);
    refs->node = g_strdup(agent->node);
    refs->person = g_strdup(person);
    refs->port = agent->config->cluster_port;
    refs->members = g_ptr_array_new_with_free_func(g_free);
    refs->stored = json_array();
    refs->storages = storage_catalog_build(agent);
    refs->callback = (GuestRefsResolver){find_path_users_in_cluster, refs};
    refs->settings = agent_get_guest_settings(agent);
    refs->settings.needs = &refs->callback;

    collect_online_members(refs, agent);
    if (agent->guests)
        collect_stored_guests(refs, agent);
    else if (!refs->unknown)
        refs->unknown = g_strdup("the store has not been loaded yet");
    return refs;
}

void cluster_path_usage_free(ClusterPathUsage *refs)
{
    if (!refs)
        return;
    g_ptr_array_unref(refs->members);
    json_decref(refs->stored);
    json_decref(refs->storages);
    g_free(refs->node);
    g_free(refs->person);
    g_free(refs->unknown);
    g_free(refs);
}

const GuestSettings *cluster_path_usage_guest_settings(const ClusterPathUsage *refs)
{
    return &refs->settings;
}

/* ---- in a worker ---- */

/* Appends `whom` to users[index], a comma-separated list of what uses that file path. */
static void append_path_referrers(GPtrArray *users, guint index, const char *whom)
{
    char *before = users->pdata[index];
    if (!whom)
        return;
    users->pdata[index] = before ? g_strdup_printf("%s, %s", before, whom) : g_strdup(whom);
    g_free(before);
}

static void find_path_users(GPtrArray *users, const GuestRefs *refs, const GPtrArray *paths)
{
    for (guint i = 0; i < paths->len; i++) {
        g_autofree char *whom = guest_refs_find_possible_users(refs, paths->pdata[i]);
        append_path_referrers(users, i, whom);
    }
}

/* Counts storage directories as users of their paths, so that a storage inside a guest's
 * directory is not deleted with the guest. A guest inside a storage is unaffected. */
static void mark_storage_paths_in_use(GuestRefs *refs, const json_t *storages)
{
    JSON_MEMBERS (name, storage, storages) {
        const char *path =
            wire_get_string(json_object_get(storage, "parameters"), "path", NULL);
        g_autofree char *whom = g_strdup_printf("storage %s", name);
        if (!path || *path != '/')
            continue;

        guest_refs_set_current_path_user(refs, whom);
        guest_refs_mark_path_in_use(refs, path);
    }
}

static gboolean find_local_users_of_paths(const ClusterPathUsage *self,
                                          const GuestRefsQuery *query, GPtrArray *users,
                                          GError **error)
{
    g_autoptr(GuestRefs) here = guest_refs_collect_local_used_paths(
        &self->settings, NULL, query->kind, query->native, error);
    if (!here)
        return FALSE;

    mark_storage_paths_in_use(here, self->storages);
    if (!guest_refs_record_overlays_of_paths(here, query->paths, error))
        return FALSE;

    find_path_users(users, here, query->paths);
    return TRUE;
}

/* Checks the stored definitions of missing guests, and of those on nodes that are down or too
 * old to query. Their paths are assumed to refer to the same files as here. */
static gboolean find_path_users_in_stored_guests(const ClusterPathUsage *self,
                                                 const GuestRefsQuery *query, GPtrArray *users,
                                                 GError **error)
{
    g_autoptr(GHashTable) by_node = g_hash_table_new_full(
        g_str_hash, g_str_equal, g_free, (GDestroyNotify)guest_refs_free_path_index);

    WIRE_EACH (cluster_guest_item, guest, self->stored) {
        const char *node = WIRE_OR(guest, node, "");
        const char *native = WIRE_OR(guest, native, "");
        GuestKind kind = GUEST_KIND_VM;
        (void)guest_kind_from_name(WIRE_OR(guest, type, ""), &kind);

        if (!g_hash_table_contains(by_node, node))
            g_hash_table_insert(by_node, g_strdup(node), guest_refs_new_path_index(node));
        GuestRefs *refs = g_hash_table_lookup(by_node, node);
        if (g_str_equal(self->node, node) || g_strcmp0(query->beside, node) == 0)
            guest_refs_ignore_paths_of_guest(refs, query->kind, query->native);
        if (!guest_refs_set_current_guest(refs, kind, native, WIRE_OR(guest, name, "")))
            continue;
        if (!guest_driver_of(kind)->collect_definition_paths(
                wire_get_string(guest.json, "definition", ""), refs, error))
            return FALSE;
        guest_refs_deserialize_used_paths(refs, wire_get_string(guest.json, "files", ""));
    }

    HASH_EACH (const GuestRefs, refs, by_node)
        find_path_users(users, refs, query->paths);
    return TRUE;
}

/* ---- other nodes ---- */

/* Returns the name (g_free) of a new probe file in the directory, or "" if none can be made. */
static char *create_probe_file(const char *directory)
{
    g_autofree char *one = peer_random_id_new(), *two = peer_random_id_new();
    g_autofree char *probe = g_strconcat(PROBE, one, two, NULL);
    g_autofree char *path = g_build_filename(directory, probe, NULL);

    g_auto(Descriptor) file =
        open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    return g_strdup(file < 0 ? "" : probe);
}

/* Such a directory is shared exactly if its parent is. */
static gboolean is_volume_on_parent_mount(const char *path)
{
    if (!volume_name_owner_vmid(path, NULL))
        return FALSE;
    if (g_file_test(path, G_FILE_TEST_IS_SYMLINK))
        return FALSE;
    return !mounts_is_mount_point(path);
}

/* Returns the directory (g_free) for the path's probe file, or NULL if it can have none. */
static char *find_probe_directory(const char *path)
{
    if (*path != '/' || guest_refs_path_is_unresponsive(path) || storage_device_is_shared(path))
        return NULL;

    /* A probe among a container's files would vanish under a copy or backup of them. */
    if (!g_file_test(path, G_FILE_TEST_IS_DIR) || is_volume_on_parent_mount(path))
        return g_path_get_dirname(path);
    return g_strdup(path);
}

/* Returns the parameters of migration.needs, and adds each probe file to `made`, by directory.
 * Of a path without one (a read-only or dead file system, a shared device), the other node
 * assumes that it is the same there. */
static json_t *prepare_question(const GPtrArray *paths, GHashTable *made)
{
    json_t *directories = json_array(), *probes = json_array();
    PTR_EACH (const char, path, paths) {
        g_autofree char *directory = find_probe_directory(path);
        if (directory && !g_hash_table_contains(made, directory))
            g_hash_table_insert(made, g_strdup(directory), create_probe_file(directory));

        const char *probe = directory ? g_hash_table_lookup(made, directory) : "";
        wire_array_add(directories, *probe ? directory : "");
        wire_array_add(probes, probe);
    }
    return json_pack("{s:o,s:o,s:o}", "paths", wire_array_from_ptr_array(paths), "directories",
                     directories, "probes", probes);
}

static void remove_probe_files(GHashTable *made)
{
    HASH_EACH (const char, probe, made) {
        g_autofree char *path = g_build_filename(HASH_KEY(probe), probe, NULL);
        if (*probe)
            (void)unlink(path);
    }
}

/* One question to all other members, each in a thread. */
typedef struct {
    const ClusterPathUsage *self;
    const GuestRefsQuery *query;
    const json_t *question;
    guint next;
    GPtrArray *answers; /* of json_t: each member's list of users */
} Poll;

static gboolean take_next_member(gpointer user, gpointer item, GError **error)
{
    Poll *poll = user;
    guint *index = item;
    *index = poll->next++;
    return *index < poll->self->members->len;
}

static json_t *call_member(const ClusterPathUsage *self, const char *node, const char *method,
                           json_t *params, GError **error)
{
    g_autoptr(PeerDirectory) peers = peer_directory_from_corosync(error);
    if (!peers) {
        json_decref(params);
        return NULL;
    }

    const PeerTarget to = {.peers = peers,
                           .local_node = self->node,
                           .node = node,
                           .port = self->port,
                           .user = self->person};
    return peer_call(to, method, params, error);
}

json_t *cluster_path_usage_call_member(const ClusterPathUsage *refs, const char *node,
                                       const char *method, json_t *params)
{
    if (is_asked(refs, node))
        return call_member(refs, node, method, params, NULL);

    json_decref(params);
    return NULL;
}

static gboolean ask_member(gpointer user, gpointer item, GError **error)
{
    const Poll *poll = user;
    const guint index = *(const guint *)item;
    const char *node = poll->self->members->pdata[index];

    json_t *params = json_deep_copy(poll->question);
    if (poll->query->native && g_strcmp0(poll->query->beside, node) == 0) {
        wire_set_string(params, "kind", guest_kind_name(poll->query->kind));
        wire_set_string(params, "native", poll->query->native);
    }

    g_autoptr(json_t) answer = call_member(poll->self, node, "migration.needs", params, error);
    if (!answer)
        return FALSE;

    json_t *users = json_object_get(answer, "users");
    if (json_array_size(users) != poll->query->paths->len)
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s sent an answer that does not match the query", node);

    poll->answers->pdata[index] = json_incref(users);
    return TRUE;
}

static gboolean query_members(const ClusterPathUsage *self, const GuestRefsQuery *query,
                              GPtrArray *users, GError **error)
{
    if (self->members->len == 0)
        return TRUE;

    g_autoptr(GHashTable) probes =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(json_t) question = prepare_question(query->paths, probes);
    g_autoptr(GPtrArray) answers = g_ptr_array_new_with_free_func(wire_json_free);
    g_ptr_array_set_size(answers, (int)self->members->len);

    Poll poll = {.self = self, .query = query, .question = question, .answers = answers};
    const Parallel work = {.threads = self->members->len,
                           .item_size = sizeof(guint),
                           .next = take_next_member,
                           .process = ask_member};
    const gboolean have_all_answered = parallel_run(&work, &poll, error);
    remove_probe_files(probes);
    if (!have_all_answered)
        return FALSE;

    PTR_EACH (const json_t, answer, answers)
        JSON_EACH (whom, answer)
            append_path_referrers(users, (guint)EACH_INDEX(whom), json_string_value(whom));
    return TRUE;
}

static gboolean find_all_users(const ClusterPathUsage *self, const GuestRefsQuery *query,
                               GPtrArray *users, GError **error)
{
    if (self->unknown)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "%s", self->unknown);

    if (!find_local_users_of_paths(self, query, users, error))
        return FALSE;
    if (!find_path_users_in_stored_guests(self, query, users, error))
        return FALSE;
    return query_members(self, query, users, error);
}

static GPtrArray *find_path_users_in_cluster(const GuestRefsQuery *query, gconstpointer user,
                                             GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(GPtrArray) users = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_set_size(users, (int)query->paths->len);

    if (!find_all_users(user, query, users, &failure))
        return wire_fail_null(
            error, WIRE_ERROR_UNAVAILABLE,
            "no file is removed while it is not known whether other guests use it: %s",
            failure->message);
    return g_steal_pointer(&users);
}

/* ---- whether two nodes mean the same by a path ---- */

static gboolean is_in_shared_storage(const json_t *catalog, const char *path)
{
    g_autofree char *volume = NULL;
    return storage_is_shared_by_nodes(catalog,
                                      storage_name_for_location(catalog, path, &volume));
}

gboolean cluster_path_is_on_shared_storage(const json_t *catalog, const char *path)
{
    static const guint32 types[] = {NFS_SUPER_MAGIC,  CIFS_SUPER_MAGIC,  SMB2_SUPER_MAGIC,
                                    CEPH_SUPER_MAGIC, OCFS2_SUPER_MAGIC, GFS2_MAGIC,
                                    FUSE_SUPER_MAGIC};

    /* It may be the storage's own directory. */
    g_autofree char *inside = g_build_filename(path, "file", NULL);
    if (is_in_shared_storage(catalog, inside))
        return TRUE;

    struct statfs status;
    if (statfs(path, &status) < 0)
        return FALSE;

    for (size_t i = 0; i < G_N_ELEMENTS(types); i++)
        if ((guint32)status.f_type == types[i])
            return TRUE;
    return FALSE;
}

static gboolean can_be_probed(const char *path)
{
    if (g_str_has_prefix(path, "/dev/") || ext4_layer_is_container_mount(path))
        return FALSE;
    return guest_refs_path_exists(path);
}

gboolean cluster_path_usage_is_same_on_node(const ClusterPathUsage *refs, const char *path,
                                            const char *node)
{
    if (is_in_shared_storage(refs->storages, path) || storage_device_is_shared(path))
        return TRUE;
    if (!can_be_probed(path))
        return FALSE;
    if (!is_asked(refs, node))
        return cluster_path_is_on_shared_storage(refs->storages, path);

    g_autoptr(GPtrArray) members = g_ptr_array_new();
    g_ptr_array_add(members, (gpointer)(gintptr)node);
    ClusterPathUsage one = *refs;
    one.members = members;

    g_autoptr(GPtrArray) paths = g_ptr_array_new();
    g_ptr_array_add(paths, (gpointer)(gintptr)path);
    g_autoptr(GPtrArray) users = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_set_size(users, 1);

    if (!query_members(&one, &(GuestRefsQuery){.paths = paths}, users, NULL))
        return cluster_path_is_on_shared_storage(refs->storages, path);
    return users->pdata[0] != NULL;
}
