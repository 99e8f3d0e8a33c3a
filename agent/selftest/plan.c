#include "agent/selftest/plan.h"

#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/base/size.h"
#include "backend/wire/message.h"
#include "backend/wire/params/cluster.h"
#include "backend/wire/params/storage.h"

/* What must be free, so that a test guest takes nothing that other guests need. */
#define SPACE_MIN  (G_GINT64_CONSTANT(8) << 30)
#define MEMORY_MIN (G_GINT64_CONSTANT(1) << 30)

static const TrialProfile profiles[] = {
    {"ct", "ct", STORAGE_ROOTDIR},
    {"vm", "vm", STORAGE_IMAGES, .is_machine = TRUE},
    {"uefi", "vm", STORAGE_IMAGES, .is_machine = TRUE, .is_uefi = TRUE},
};

/* A node that takes part. storages: its usable ones, as in storage.list. definitions: the
 * settings of the cluster's storages, by name. */
#define SITE(X) X(TEXT, node) X(JSON, storages) X(JSON, definitions) X(STRING, backup_storage)
WIRE_STRUCT(Site, site_of, SITE)

#define STORAGE_LIST(X) X(JSON, storages) X(JSON, definitions)
WIRE_STRUCT(StorageList, storage_list_of, STORAGE_LIST)

typedef struct {
    const TaskRequest *request;
    const Job *job;
    ClusterTestParams params;
    json_t *rows;
    json_t *sites; /* an array of Site */
} Survey;

void selftest_add_row(json_t *rows, const TestStepItem *step, const Job *job)
{
    g_autoptr(GString) subject = g_string_new(step->node);
    if (step->storage)
        g_string_append_printf(subject, ", %s", step->storage);
    if (step->type)
        g_string_append_printf(subject, ", %s", step->type);

    job_log(job, "%s: %s %s%s%s", subject->str, step->step, step->state, step->text ? ": " : "",
            step->text ? step->text : "");
    json_array_append_new(rows, test_step_item_json(step));
}

static gboolean is_chosen(WireStrings chosen, const char *name)
{
    return chosen.count == 0 || wire_strings_contain(chosen, name);
}

/* ---- storages ---- */

static gboolean holds_content(const json_t *definition, StorageContent content)
{
    const StorageAddParams settings = storage_add_params(definition);
    const StorageDriver *driver = storage_driver_find(WIRE_OR(settings, kind, ""));
    if (!driver || driver->ability_count == 0)
        return FALSE;
    if (!(driver->abilities[0].stopped & STORAGE_CAN_CREATE))
        return FALSE;

    const unsigned held = settings.content.count
                              ? storage_content_from_names(settings.content.items)
                              : driver->contents;
    return (held & content) != 0;
}

/* Adds a row if it is not. */
static gboolean is_storage_usable(const Survey *survey, const char *node,
                                  const StorageItem *storage, const json_t *definition)
{
    TestStepItem row = {.node = node, .storage = storage->id, .step = "storage"};
    g_autofree char *room = size_format((guint64)MAX(storage->total - storage->used, 0));
    g_autofree char *needed = size_format(SPACE_MIN);
    g_autofree char *too_full =
        g_strdup_printf("it has %s free, and the test wants %s", room, needed);

    if (g_strcmp0(storage->state, "available") != 0) {
        row.state = "failed";
        row.text = WIRE_OR(*storage, reason, "it is not available");
    } else if (!holds_content(definition, STORAGE_IMAGES | STORAGE_ROOTDIR)) {
        row.state = "skipped";
        row.text = "no guest's disk can be made there";
    } else if (storage->total - storage->used < SPACE_MIN) {
        row.state = "skipped";
        row.text = too_full;
    } else {
        return TRUE;
    }

    selftest_add_row(survey->rows, &row, survey->job);
    return FALSE;
}

static gboolean add_site(const Survey *survey, const char *node, GError **error)
{
    g_autoptr(json_t) reply =
        task_call_node(survey->request, node, "storage.list", json_object(), error);
    if (!reply)
        return FALSE;

    g_autoptr(json_t) defaults =
        task_call_node(survey->request, node, "storage.defaults", json_object(), error);
    if (!defaults)
        return FALSE;

    const StorageList list = storage_list_of(reply);
    g_autoptr(json_t) usable = json_array();
    WIRE_EACH (storage_item, storage, list.storages) {
        if (!is_chosen(survey->params.storages, storage.id))
            continue;
        if (is_storage_usable(survey, node, &storage,
                              json_object_get(list.definitions, storage.id)))
            json_array_append(usable, storage.json);
    }

    const Site site = {.node = node,
                       .storages = usable,
                       .definitions = list.definitions,
                       .backup_storage = WIRE_OR(survey->params, backup_storage,
                                                 wire_get_string(defaults, "backup", NULL))};
    json_array_append_new(survey->sites, site_of_json(&site));
    return TRUE;
}

/* ---- nodes ---- */

/* Returns NULL if the node can take part. */
static const char *find_reason_to_skip(const NodeItem *node)
{
    if (node->maintenance)
        return "it is in maintenance";
    if (node->mem_total - node->mem_used < MEMORY_MIN)
        return "it has less than 1 GiB of free memory";
    return NULL;
}

static void report_kvm(const Survey *survey, const NodeItem *node)
{
    if (!is_chosen(survey->params.types, "vm") && !is_chosen(survey->params.types, "uefi"))
        return;

    g_autofree char *emulated = g_strdup_printf(
        "its VMs are emulated: %s", WIRE_OR(*node, kvm_reason, "it cannot use /dev/kvm"));
    const TestStepItem row = {.node = node->id,
                              .step = "kvm",
                              .state = node->kvm ? "passed" : "skipped",
                              .text = node->kvm ? NULL : emulated};
    selftest_add_row(survey->rows, &row, survey->job);
}

static gboolean survey_node(const Survey *survey, const ClusterNodeItem *member, GError **error)
{
    if (!WIRE_OR(*member, member, TRUE))
        return wire_fail(error, WIRE_ERROR_UNREACHABLE,
                         "it is not online: see 'gantry cluster status'");

    g_autoptr(json_t) shown =
        task_call_node(survey->request, member->name, "node.show", json_object(), error);
    if (!shown)
        return FALSE;

    const NodeItem node = node_item(shown);
    const TestStepItem row = {.node = member->name,
                              .step = "node",
                              .state = "skipped",
                              .text = find_reason_to_skip(&node)};
    if (row.text) {
        selftest_add_row(survey->rows, &row, survey->job);
        return TRUE;
    }

    report_kvm(survey, &node);
    return add_site(survey, member->name, error);
}

static void survey_nodes(const Survey *survey, const json_t *members)
{
    WIRE_EACH (cluster_node_item, member, members) {
        g_autoptr(GError) failure = NULL;
        if (!is_chosen(survey->params.nodes, member.name))
            continue;
        if (survey_node(survey, &member, &failure))
            continue;

        const TestStepItem row = {
            .node = member.name, .step = "node", .state = "failed", .text = failure->message};
        selftest_add_row(survey->rows, &row, survey->job);
    }
}

/* ---- the names in the parameters ---- */

static gboolean check_node_names(const Survey *survey, const json_t *members, GError **error)
{
    STRINGS_EACH (name, survey->params.nodes)
        if (!wire_array_find(members, "name", name))
            return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "nodes",
                                   "there is no node '%s': see 'gantry node ls'", name);
    return TRUE;
}

static gboolean check_storage_name(const Survey *survey, const char *name, const char *field,
                                   GError **error)
{
    if (!name || json_array_size(survey->sites) == 0)
        return TRUE;

    WIRE_EACH (site_of, site, survey->sites)
        if (json_object_get(site.definitions, name))
            return TRUE;

    return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, field,
                           "there is no storage '%s': see 'gantry storage ls'", name);
}

static gboolean check_storage_names(const Survey *survey, GError **error)
{
    STRINGS_EACH (name, survey->params.storages)
        if (!check_storage_name(survey, name, "storages", error))
            return FALSE;

    return check_storage_name(survey, survey->params.backup_storage, "backup_storage", error);
}

/* ---- trials ---- */

static void trial_plan_free(gpointer data)
{
    TrialPlan *plan = data;
    g_free(plan->node);
    g_free(plan->storage);
    g_free(plan->target);
    g_free(plan->why_no_target);
    g_free(plan->backup_storage);
    g_free(plan->why_no_backup);
    g_free(plan);
}

static void choose_target(TrialPlan *plan, const json_t *sites, size_t from)
{
    const size_t count = json_array_size(sites);
    for (size_t i = 1; i < count; i++) {
        const Site next = site_of(json_array_get(sites, (from + i) % count));
        if (wire_array_find(next.storages, "id", plan->storage)) {
            plan->target = g_strdup(next.node);
            return;
        }
    }

    plan->why_no_target = g_strdup("no other node of the test can use this storage");
}

static void choose_backup_storage(TrialPlan *plan, const Site *site)
{
    if (!site->backup_storage) {
        plan->why_no_backup = g_strdup("the node has no storage for backups");
        return;
    }

    const json_t *definition = json_object_get(site->definitions, site->backup_storage);
    if (storage_add_params(definition).lock_days > 0) {
        plan->why_no_backup =
            g_strdup_printf("%s would lock the backup: name another with --backup-storage",
                            site->backup_storage);
        return;
    }

    plan->backup_storage = g_strdup(site->backup_storage);
}

static gboolean has_trial(const GPtrArray *trials, const TrialProfile *profile)
{
    PTR_EACH (const TrialPlan, plan, trials)
        if (plan->profile == profile)
            return TRUE;
    return FALSE;
}

static void add_trials(const Survey *survey, size_t index, const StorageItem *storage,
                       GPtrArray *trials)
{
    const Site site = site_of(json_array_get(survey->sites, index));
    for (size_t i = 0; i < G_N_ELEMENTS(profiles); i++) {
        const TrialProfile *profile = &profiles[i];
        if (!is_chosen(survey->params.types, profile->name))
            continue;
        if (profile->is_uefi && has_trial(trials, profile))
            continue;

        if (!holds_content(json_object_get(site.definitions, storage->id), profile->content)) {
            const TestStepItem row = {.node = site.node,
                                      .storage = storage->id,
                                      .type = profile->name,
                                      .step = "create",
                                      .state = "skipped",
                                      .text = "the storage is not for this type of guest"};
            selftest_add_row(survey->rows, &row, survey->job);
            continue;
        }

        TrialPlan *plan = g_new(TrialPlan, 1);
        *plan = (TrialPlan){.profile = profile,
                            .node = g_strdup(site.node),
                            .storage = g_strdup(storage->id),
                            .is_shared = storage->shared};
        choose_target(plan, survey->sites, index);
        choose_backup_storage(plan, &site);
        g_ptr_array_add(trials, plan);
    }
}

GPtrArray *selftest_plan_trials(const TaskRequest *request, const Job *job, json_t *rows,
                                GError **error)
{
    g_autoptr(json_t) listed = task_call_agent(request, "cluster.nodes", json_object(), error);
    if (!listed)
        return NULL;

    g_autoptr(json_t) sites = json_array();
    const Survey survey = {request, job, cluster_test_params(request->params), rows, sites};
    const json_t *members = cluster_nodes_result(listed).nodes;
    if (!check_node_names(&survey, members, error))
        return NULL;

    survey_nodes(&survey, members);
    if (!check_storage_names(&survey, error))
        return NULL;

    GPtrArray *trials = g_ptr_array_new_with_free_func(trial_plan_free);
    for (size_t i = 0; i < json_array_size(sites); i++)
        WIRE_EACH (storage_item, storage, site_of(json_array_get(sites, i)).storages)
            add_trials(&survey, i, &storage, trials);
    return trials;
}
