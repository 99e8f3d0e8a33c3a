/* Executes the steps of a plan. The script installs packages and creates accounts; the agents
 * do the rest, through the same methods and commands that a user would use. */
#include "backend/base/text.h"
#include "backend/wire/params/cluster.h"
#include "backend/wire/params/network.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/role.h"
#include "backend/wire/params/storage.h"
#include "tui/command/install/private.h"
#include "tui/command/steps.h"

enum { RETRY_TIMEOUT = 300 /* s: total time for retries */, RETRY_MS = 300 /* ms */ };

typedef gboolean Step(const Install *install, Machine *machine, GError **error);

static const char *get_probed_host_fact(const Machine *machine, const char *key)
{
    return host_facts_get_first_value(machine->plan->facts, key);
}

static void add_host_install_warning(Machine *machine, const char *text)
{
    plan_warn(machine->plan, "%s", text);
    command_print_notice("%s: Warning: %s", machine->plan->host, text);
}

/* Retries the step until it succeeds, fails permanently, or RETRY_TIMEOUT runs out. */
static gboolean run_with_retry(Step *attempt, const Install *install, Machine *machine,
                               GError **error)
{
    gint64 end = g_get_monotonic_time() + (gint64)RETRY_TIMEOUT * G_USEC_PER_SEC;
    for (guint pause = RETRY_MS;; pause = MIN(pause + RETRY_MS, 10 * RETRY_MS)) {
        g_autoptr(GError) failure = NULL;
        if (attempt(install, machine, &failure))
            return TRUE;

        WireErrorCode code = wire_error_code(failure);
        const gboolean transient =
            code == WIRE_ERROR_UNREACHABLE || code == WIRE_ERROR_UNAVAILABLE ||
            code == WIRE_ERROR_TIMEOUT || code == WIRE_ERROR_STATE || code == WIRE_ERROR_BUSY;
        if (!transient || g_get_monotonic_time() > end)
            return wire_pass(error, &failure);

        if (!client_sleep(install->cmd->client, pause, error))
            return FALSE;
    }
}

/* ---- agents ---- */

static gboolean connect_to_gantryd_on_machine(const Install *install, Machine *machine,
                                              GError **error)
{
    if (machine->agent && connection_state(machine->agent) == CONNECTION_CONNECTED)
        return TRUE;
    const ClientNode *node =
        client_connect_node(install->cmd->client, machine->plan->host, error);
    machine->agent = node ? node->connection : NULL;
    return node != NULL;
}

/* Steals params. */
static json_t *call_agent(const Install *install, Machine *machine, const char *method,
                          json_t *params, GError **error)
{
    gboolean connected = connect_to_gantryd_on_machine(install, machine, error);
    return command_call_rpc(install->cmd, connected ? machine->agent : NULL, method, params,
                            error);
}

static gboolean is_quorate(const Install *install, Machine *machine, GError **error)
{
    g_autoptr(json_t) status = call_agent(install, machine, "cluster.status", NULL, error);
    if (!status)
        return FALSE;
    if (!command_check_node_is_quorate(machine->agent, status, error))
        return FALSE;

    WIRE_EACH (member_item, node, cluster_status_result(status).nodes) {
        const StoreReport report = store_report(node.store);
        const char *store = WIRE_OR(report, state, "unknown");
        if (node.local && !g_str_equal(store, "working"))
            return wire_fail(
                error, WIRE_ERROR_STATE,
                "the configuration store is %s on that node: see gantry cluster status", store);
    }
    return TRUE;
}

/* Runs a gantry command with --yes, without printing its plan or result. Steals params. */
static gboolean run_subcommand(const Install *install, const Command *command, json_t *params,
                               Connection *connection, GError **error)
{
    g_autoptr(json_t) stolen = params;
    CommandContext cmd = *install->cmd;
    json_object_update_new(params, confirm_arguments_json(&(ConfirmArguments){.yes = true}));

    cmd.command = command;
    cmd.method = command_find_rpc_method(command);
    cmd.params = stolen;
    cmd.connection = connection;
    cmd.quiet = TRUE;
    return command->run(&cmd, error);
}

/* ---- packages and accounts ---- */

static void on_output(const char *line, gpointer user)
{
    Machine *machine = user;
    char *progress = host_facts_parse_apt_progress(line);
    if (progress)
        text_replace_owned(&machine->progress, progress);
    host_facts_parse_key_value_line(machine->plan->facts, line);
}

static void start_package_install(Machine *machine)
{
    const Packages *packages = machine->packages;
    GString *input = g_string_new(NULL);
    g_string_printf(input, "%s\n%s\n",
                    packages ? packages->version : get_probed_host_fact(machine, "version"),
                    packages ? "carried" : "repository");

    for (int i = 0; packages && i < PACKAGES_COUNT; i++) {
        gsize size = 0;
        const char *bytes = g_bytes_get_data(packages->files[i], &size);
        g_autofree char *sum =
            g_compute_checksum_for_bytes(G_CHECKSUM_SHA256, packages->files[i]);
        g_string_append_printf(input, "%zu\n%s\n", size, sum);
        g_string_append_len(input, bytes, (gssize)size);
    }

    text_replace_with_copy(&machine->progress, "installing");
    ssh_shell_start(machine->shell, "install", input, on_output, machine);
}

static gboolean await_package_install(const Install *install, Machine *machine, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (install_wait_for_machines(install, &failure) &&
        ssh_shell_check_last_operation(machine->shell, &failure))
        return run_with_retry(connect_to_gantryd_on_machine, install, machine, error);
    return wire_fail(error, wire_error_code(failure), "%s%s", failure->message,
                     wire_error_code(failure) == WIRE_ERROR_FAILED
                         ? ""
                         : "; if apt has started, it keeps running");
}

/* Upgrades one node, and waits until it is back in its cluster before the next one starts. */
static gboolean upgrade_node(const Install *install, Machine *machine, GError **error)
{
    start_package_install(machine);
    return await_package_install(install, machine, error) &&
           (!host_facts_has_key(machine->plan->facts, "quorate") ||
            run_with_retry(is_quorate, install, machine, error));
}

static gboolean create_admin_account(const Install *install, Machine *machine, GError **error)
{
    GString *input = g_string_new(get_probed_host_fact(machine, "admin"));
    g_string_append_c(input, '\n');

    text_replace_with_copy(&machine->progress, "account");
    ssh_shell_start(machine->shell, "account", input, on_output, machine);
    if (!install_wait_for_machines(install, error))
        return FALSE;
    if (!ssh_shell_check_last_operation(machine->shell, error))
        return FALSE;

    if (host_facts_has_key(machine->plan->facts, "keyless"))
        add_host_install_warning(
            machine, "your login has no authorized_keys to copy: give the new account a "
                     "password with passwd");
    return TRUE;
}

/* ---- steps run by the agents ---- */

static gboolean create_bridge(const Install *install, Machine *machine, GError **error)
{
    NetworkPlanParams options = {.network = get_probed_host_fact(machine, "nic"),
                                 .act = "bridge"};
    g_autoptr(json_t) plan =
        call_agent(install, machine, "network.plan", network_plan_params_json(&options), error);
    if (!plan)
        return FALSE;

    STRINGS_EACH (warning, network_plan_result(plan).warnings)
        add_host_install_warning(machine, warning);

    NetworkBridgeParams params = {.network = options.network};
    /* Drop the stored agent connection, since creating the bridge may break it. */
    return run_subcommand(install, command_find("network", "bridge"),
                          network_bridge_params_json(&params), g_steal_pointer(&machine->agent),
                          error);
}

static gboolean create_cluster(const Install *install, Machine *machine, GError **error)
{
    const Plan *plan = install->plan;
    ClusterCreateParams params = {
        .name = plan->cluster, .link0 = plan->links[0], .link1 = plan->links[1]};

    if (!run_with_retry(connect_to_gantryd_on_machine, install, machine, error))
        return FALSE;
    if (!command_run_task(install->cmd, machine->agent, "cluster.create",
                          cluster_create_params_json(&params), error))
        return FALSE;
    return run_with_retry(is_quorate, install, machine, error);
}

static gboolean join_cluster(const Install *install, Machine *machine, GError **error)
{
    Machine *first = install->machines->pdata[0];
    if (!run_with_retry(is_quorate, install, first, error))
        return FALSE;
    g_autoptr(json_t) hosts = json_pack("[s]", machine->plan->host);
    json_t *params =
        join_arguments_json(&(JoinArguments){.node = wire_strings_from_json(hosts)});
    return run_subcommand(install, command_find("cluster", "join"), params, first->agent,
                          error) &&
           run_with_retry(is_quorate, install, machine, error);
}

static gboolean check_storage_available(const Install *install, Machine *machine,
                                        GError **error)
{
    g_autoptr(json_t) list = call_agent(install, machine, "storage.list", NULL, error);
    if (!list)
        return FALSE;

    const char *reason = "it is not listed";
    WIRE_EACH (storage_item, storage, storage_list_result(list).storages) {
        if (text_is_any(storage.state, "available"))
            return TRUE;
        reason = WIRE_OR(storage, reason, "it is not available");
    }
    return wire_fail(error, WIRE_ERROR_STATE, "the storage does not work on %s: %s",
                     machine->plan->host, reason);
}

/* Adds a storage if none exists. Checks again, as the agent may have been down at planning. */
static gboolean ensure_default_storage(const Install *install, Machine *machine, GError **error)
{
    StorageAddParams params = {
        .storage = PLAN_STORAGE, .kind = "dir", .path = PLAN_STORAGE_PATH};
    g_autoptr(json_t) list = call_agent(install, machine, "storage.list", NULL, error);
    if (!list)
        return FALSE;
    if (json_array_size(storage_list_result(list).storages))
        return TRUE;

    g_autoptr(json_t) added =
        call_agent(install, machine, "storage.add", storage_add_params_json(&params), error);
    return added != NULL;
}

static gboolean add_storage(const Install *install, Machine *machine, GError **error)
{
    if (!run_with_retry(ensure_default_storage, install, machine, error))
        return FALSE;
    PTR_EACH (Machine, member, install->machines)
        if (!run_with_retry(check_storage_available, install, member, error))
            return FALSE;
    return TRUE;
}

static gboolean grant_admin_role(const Install *install, Machine *machine, GError **error)
{
    RoleSetParams params = {.who = get_probed_host_fact(machine, "admin"), .role = "admin"};
    g_autoptr(json_t) answer =
        call_agent(install, machine, "role.set", role_set_params_json(&params), error);
    return answer != NULL;
}

static gboolean grant_admin_role_with_retry(const Install *install, Machine *machine,
                                            GError **error)
{
    return run_with_retry(grant_admin_role, install, machine, error);
}

/* ---- running the plan ---- */

static const struct {
    Step *run;
    void (*start)(Machine *machine); /* non-NULL if the step runs on all machines at once */
    const char *doing;
} steps[STEP_COUNT] = {
    [STEP_UPGRADE] = {upgrade_node, NULL, "upgrading"},
    [STEP_PACKAGES] = {await_package_install, start_package_install, "installing the packages"},
    [STEP_ACCOUNT] = {create_admin_account, NULL, "setting up the account"},
    [STEP_BRIDGE] = {create_bridge, NULL, "making the bridge"},
    [STEP_CREATE] = {create_cluster, NULL, "creating the cluster"},
    [STEP_JOIN] = {join_cluster, NULL, "joining the cluster"},
    [STEP_STORAGE] = {add_storage, NULL, "adding the storage"},
    [STEP_ROLE] = {grant_admin_role_with_retry, NULL, "setting the role"},
};

/* Runs one step on all machines. For a parallel step, reports every machine's failure. */
static void run_install_step_on_machines(const Install *install, PlanStep step,
                                         GString *failures)
{
    PTR_EACH (Machine, machine, install->machines) {
        if (!steps[step].start || !machine->plan->steps[step])
            continue;
        command_print_prose(install->cmd, "%s: %s\n", machine->plan->host, steps[step].doing);
        steps[step].start(machine);
    }

    PTR_EACH (Machine, machine, install->machines) {
        if (!steps[step].start && failures->len)
            break;
        g_autoptr(GError) error = NULL;
        if (!machine->plan->steps[step])
            continue;

        if (!steps[step].start)
            command_print_prose(install->cmd, "%s: %s\n", machine->plan->host,
                                steps[step].doing);
        gboolean ok = steps[step].run(install, machine, &error);
        machine->plan->states[step] = ok ? STEP_DONE : STEP_FAILED;
        if (!ok)
            g_string_append_printf(failures, "%s failed on %s: %s. ", steps[step].doing,
                                   machine->plan->host, error->message);
    }
}

gboolean install_apply_plan(const Install *install, GError **error)
{
    g_autoptr(GString) failures = g_string_new(NULL);
    for (PlanStep step = 0; step < STEP_COUNT && !failures->len; step++)
        run_install_step_on_machines(install, step, failures);
    return !failures->len || wire_fail(error, WIRE_ERROR_FAILED,
                                       "%sRun the same command again to resume", failures->str);
}
