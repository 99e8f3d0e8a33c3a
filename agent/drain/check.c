/* Checks the migrations of this node's guests within the drain's own task. A task for each
 * guest would flood the task list and the audit log, and ask all nodes about each guest's
 * files. */
#include "agent/drain/private.h"
#include "agent/migration/outgoing/outgoing.h"
#include "agent/migration/protocol.h"
#include "agent/migration/snapshots.h"
#include "backend/base/text.h"
#include "backend/storage/drivers/lvm_active.h"
#include "backend/storage/filesystem/mount.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

#include <string.h>

/* ---- one guest ---- */

static void ignore_progress(double percent, const char *activity, gpointer user)
{
}

typedef struct {
    const Drain *drain;
    json_t *warnings;
} GuestCheck;

/* They go into the guest's plan, as a task of its own would return them. */
static void collect_warning(const char *line, gpointer user)
{
    const GuestCheck *check = user;
    if (!g_str_has_prefix(line, JOB_WARNING))
        return;

    g_autofree char *warning = wire_text_hide_url_secrets(line + strlen(JOB_WARNING));
    if (!wire_array_has(check->warnings, warning))
        wire_array_add(check->warnings, warning);
}

static gboolean save_probe_files(const json_t *journal, gpointer user, GError **error)
{
    const Drain *drain = ((const GuestCheck *)user)->drain;
    g_autoptr(json_t) own =
        drain_journal_json(&(DrainJournal){.check = (json_t *)(gintptr)journal});
    return job_save_journal(drain->job, own, error);
}

static void session_free(gpointer session)
{
    peer_session_clear(session);
    g_free(session);
}

/* A new session costs the target a process, which is more than the check itself. */
static PeerSession *get_session(Drain *drain, const char *node)
{
    if (!drain->checks)
        drain->checks = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, session_free);
    if (!g_hash_table_contains(drain->checks, node))
        g_hash_table_insert(drain->checks, g_strdup(node), g_new0(PeerSession, 1));
    return g_hash_table_lookup(drain->checks, node);
}

json_t *drain_check_local_guest(Drain *drain, DrainGuest *guest)
{
    g_autoptr(json_t) answer =
        drain_send_rpc_to_node(drain, drain->own, "migration.prepare",
                               drain_migration_params(drain, guest, TRUE), NULL, NULL);
    if (!answer)
        return NULL;

    const PreparedCheck prepared = prepared_check(answer);
    TaskRequest request = *drain->request;
    request.method = "guest.plan";
    request.object = guest->id;
    request.name = prepared.name;
    request.native = prepared.native;
    request.params = prepared.params;

    static const JobEvents events = {
        .progress = ignore_progress, .log = collect_warning, .save_journal = save_probe_files};
    g_autoptr(json_t) warnings = json_array();
    GuestCheck check = {.drain = drain, .warnings = warnings};
    const Job job = {.events = &events, .user = &check, .parent = drain->job};
    json_t *plan =
        migration_plan_with_snapshots(&request, &job, get_session(drain, guest->to), NULL);
    (void)job_save_journal(drain->job, NULL, NULL);

    (void)json_array_extend(warnings, json_object_get(plan, "warnings"));
    if (plan && json_array_size(warnings) > 0)
        json_object_set(plan, "warnings", warnings);

    /* The guest cannot migrate while this process holds its volumes. */
    filesystem_release_all_mounts();
    lvm_volume_release_all();

    text_replace_with_copy(&guest->native, prepared.native);
    return plan;
}

/* ---- the files that stay ---- */

/* Appends the paths in the plan's `kept` about which the check has not asked. */
static void add_undecided_paths(const DrainGuest *guest, GPtrArray *paths)
{
    WIRE_EACH (migration_kept, file, guest_plan_result(guest->plan).kept)
        if (file.path && !file.why)
            g_ptr_array_add(paths, g_strdup(file.path));
}

/* Returns a new object with the users of each undecided path that has any. */
static json_t *find_users_of_all_paths(const Drain *drain, const GuestSettings *settings,
                                       GError **error)
{
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    PTR_EACH (const DrainGuest, guest, drain->guests)
        add_undecided_paths(guest, paths);

    g_autoptr(GPtrArray) users =
        guest_refs_query_who_uses_paths(settings, &(GuestRefsQuery){.paths = paths}, error);
    if (!users)
        return NULL;

    json_t *by_path = json_object();
    PTR_EACH (const char, path, paths)
        wire_set_nonempty_string(by_path, path, users->pdata[EACH_INDEX(path)]);
    return by_path;
}

static gboolean is_only_user(const json_t *users, const GuestRefsQuery *query, const char *name)
{
    g_autofree char *self = guest_refs_name_guest(query->kind, name);
    PTR_EACH (const char, path, query->paths)
        if (!g_str_equal(wire_get_string(users, path, self), self))
            return FALSE;
    return TRUE;
}

/* users: from find_users_of_all_paths(); NULL after its `failure`. */
static void decide_kept_files(const DrainGuest *guest, const GuestSettings *settings,
                              const json_t *users, const GError *failure)
{
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    add_undecided_paths(guest, paths);
    if (paths->len == 0)
        return;

    const GuestPlanResult plan = guest_plan_result(guest->plan);
    if (failure) {
        JSON_EACH (file, plan.kept)
            wire_set_string(file, "why", failure->message);
        return;
    }

    const GuestRefsQuery query = {.paths = paths,
                                  .kind = guest_driver_for_guest_id(guest->id)->kind,
                                  .native = guest->native,
                                  .beside = plan.node};
    if (is_only_user(users, &query, plan.name))
        json_object_set_new(guest->plan, "kept", json_array());
    else
        json_object_set_new(guest->plan, "kept", outgoing_find_kept_paths(settings, &query));
}

gboolean drain_decide_kept_files(Drain *drain, GError **error)
{
    gboolean has_checked = FALSE;
    PTR_EACH (const DrainGuest, guest, drain->guests)
        has_checked |= guest->native != NULL;
    if (!has_checked)
        return TRUE;

    MigrationPeer own;
    if (!migration_peer_init(&own, drain->request, drain->job, drain->own, error)) {
        migration_peer_clear(&own);
        return FALSE;
    }

    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) users = find_users_of_all_paths(drain, &own.settings, &failure);
    PTR_EACH (const DrainGuest, guest, drain->guests)
        decide_kept_files(guest, &own.settings, users, failure);

    migration_peer_clear(&own);
    return TRUE;
}
