/* pvecm, ha-manager, pvesr and pvenode. */
#include "agent/proxmox/tools/tool.h"

/* ---- pvecm ---- */

/* Returns a new reference to the cluster entry of /cluster/status, or NULL. */
static json_t *find_cluster(Tool *tool)
{
    g_autoptr(json_t) entries = tool_call_proxmox_api(tool, "GET", "/cluster/status", NULL);
    json_t *cluster = wire_array_find(entries, "type", "cluster");
    if (entries && !cluster)
        (void)tool_fail_printf(
            "Error: Corosync config '/etc/pve/corosync.conf' does not exist - is "
            "this node part of a cluster?");
    return json_incref(cluster);
}

/* Proxmox's pvecm also runs corosync-quorumtool, and returns its exit status. */
static int run_quorumtool(const char *options)
{
    return tool_spawn(json_pack("[s,s]", "/usr/sbin/corosync-quorumtool", options),
                      TOOL_NO_INPUT, -1);
}

static int show_quorum(Tool *tool)
{
    g_autoptr(json_t) cluster = find_cluster(tool);
    if (!cluster)
        return TOOL_FAILED;

    const PveMember entry = pve_member(cluster);
    (void)printf("Cluster information\n-------------------\nName:             %s\n"
                 "Config Version:   %d\nTransport:        knet\nSecure auth:      on\n\n",
                 entry.name, (int)entry.version);
    return run_quorumtool("-siH");
}

static int list_members(Tool *tool)
{
    g_autoptr(json_t) cluster = find_cluster(tool);
    return cluster ? run_quorumtool("-l") : TOOL_FAILED;
}

/* ---- ha-manager ---- */

static void print_ha_status(const json_t *entries)
{
    WIRE_EACH (pve_ha_status, entry, entries)
        if (entry.sid)
            (void)printf("service %s (%s, %s)\n", WIRE_OR(entry, sid, ""), entry.node,
                         entry.state);
        else
            (void)printf("%s %s\n", entry.type, entry.status);
}

static void print_rows_as_config_sections(const json_t *data, const char *id, const char *label)
{
    g_autoptr(json_t) sorted = tool_sort_json_by_member(data, id);
    JSON_EACH (section, sorted) {
        g_auto(GStrv) keys = proxmox_sorted_keys(section);
        (void)printf("%s%s\n", label, wire_get_string(section, id, ""));
        for (char **key = keys; *key; key++) {
            g_autofree char *text = tool_json_member_to_string(section, *key);
            if (!g_str_equal(*key, id) && !proxmox_word_is_one_of(*key, "digest|type"))
                (void)printf("\t%s %s\n", *key, text);
        }
        (void)putchar('\n');
    }
}

static void print_ha_resources(const json_t *data)
{
    print_rows_as_config_sections(data, "sid", "");
}

static void print_ha_groups(const json_t *data)
{
    print_rows_as_config_sections(data, "group", "group: ");
}

/* ---- pvesr: a job cannot be disabled ---- */

static void print_replication_jobs(const json_t *data)
{
    g_autoptr(json_t) sorted = tool_sort_json_by_member(data, "guest");
    (void)printf("%-20s %-20s %10s %5s %8s\n", "JobID", "Target", "Schedule", "Rate",
                 "Enabled");
    WIRE_EACH (pve_replication, job, sorted) {
        g_autofree char *rate = tool_json_member_to_string(job.json, "rate");
        (void)printf("%-20s local/%-14s %10s %5s %8s\n", job.id, job.target,
                     WIRE_OR(job, schedule, "*/15"), *rate ? rate : "-", "yes");
    }
}

/* Formats a time for display. The caller frees the text. */
static char *format_time(gint64 seconds)
{
    g_autoptr(GDateTime) time = seconds ? g_date_time_new_from_unix_local(seconds) : NULL;
    return time ? g_date_time_format(time, "%F_%T") : g_strdup("-");
}

static void print_job_states(const json_t *data)
{
    g_autoptr(json_t) sorted = tool_sort_json_by_member(data, "guest");
    (void)printf("%-10s %-10s %-20s %20s %20s %10s %10s %s\n", "JobID", "Enabled", "Target",
                 "LastSync", "NextSync", "Duration", "FailCount", "State");

    WIRE_EACH (pve_replication, job, sorted) {
        gint64 due = job.next_sync;
        g_autofree char *last = format_time(job.last_sync);
        g_autofree char *next = format_time(due),
                        *duration = tool_json_member_to_string(job.json, "duration");
        (void)printf("%-10s %-10s local/%-14s %20s %20s %10s %10d %s\n", job.id, "Yes",
                     job.target, last, due && due <= wire_now_unix_seconds() ? "pending" : next,
                     *duration ? duration : "-", (int)job.fail_count,
                     WIRE_OR(job, error, "OK"));
    }
}

static void print_json(const json_t *data)
{
    g_autofree char *text = api_format_result(data, API_JSON_PRETTY);
    (void)fputs(text, stdout);
}

/* ---- pvenode ---- */

static void print_task_log(const json_t *lines)
{
    JSON_EACH (line, lines)
        (void)puts(wire_get_string(line, "t", ""));
}

/* ---- the subcommands ---- */

#define RESOURCES "/cluster/ha/resources"
#define GROUPS    "/cluster/ha/groups"
#define RULES     "/cluster/ha/rules"
#define JOBS      "/cluster/replication"

const Subcommand tool_rows_cluster[] = {
    {"pvecm", "status", "", .run = show_quorum, .options = ""},
    {"pvecm", "nodes", "", .run = list_members, .options = ""},
    {"pvecm", "create", .instead = "use 'gantry cluster create'"},
    {"pvecm", "add", .instead = "use 'gantry cluster join' on a member"},
    {"pvecm", "delnode", .instead = "use 'gantry cluster rm', or 'gantry cluster leave'"},
    {"pvecm", "expected", .instead = "use 'gantry cluster expected'"},
    {"pvecm", "qdevice", .instead = "use 'gantry cluster device'"},
    {"pvecm", "updatecerts",
     .instead = "nodes do not log in to each other over SSH, so this is not needed"},

    {"ha-manager", "status", "", "GET", "/cluster/ha/status/current", print_ha_status},
    {"ha-manager", "config", "", "GET", RESOURCES, print_ha_resources},
    {"ha-manager", "add", "sid", "POST", RESOURCES},
    {"ha-manager", "set", "sid", "PUT", RESOURCES "/{sid}"},
    {"ha-manager", "remove", "sid", "DELETE", RESOURCES "/{sid}"},
    {"ha-manager", "migrate|crm-command migrate", "sid node", "POST",
     RESOURCES "/{sid}/migrate"},
    {"ha-manager", "relocate|crm-command relocate", "sid node", "POST",
     RESOURCES "/{sid}/relocate"},
    {"ha-manager", "groupconfig", "", "GET", GROUPS, print_ha_groups},
    {"ha-manager", "groupadd", "group", "POST", GROUPS},
    {"ha-manager", "groupset", "group", "PUT", GROUPS "/{group}"},
    {"ha-manager", "groupremove", "group", "DELETE", GROUPS "/{group}"},
    {"ha-manager", "rules list|rules config", "", "GET", RULES, .shows = TRUE},
    {"ha-manager", "rules add", "type rule", "POST", RULES},
    {"ha-manager", "rules set", "type rule", "PUT", RULES "/{rule}"},
    {"ha-manager", "rules remove", "rule", "DELETE", RULES "/{rule}"},
    {"ha-manager", "crm-command node-maintenance",
     .instead = "use 'gantry node drain' and 'gantry node undrain'"},
    {"ha-manager", "crm-command stop", .instead = "use 'ha-manager set SID --state stopped'"},
    {"ha-manager", "crm-command disarm-ha", .instead = "use 'gantry ha freeze'"},
    {"ha-manager", "crm-command arm-ha", .instead = "use 'gantry ha thaw'"},

    {"pvesr", "list", "", "GET", JOBS, print_replication_jobs},
    {"pvesr", "status", "", "GET", "replication", print_job_states},
    {"pvesr", "read", "id", "GET", JOBS "/{id}", print_json},
    {"pvesr", "create-local-job", "id target", "POST", JOBS, NULL, "type=local"},
    {"pvesr", "update", "id", "PUT", JOBS "/{id}"},
    {"pvesr", "enable", "id", "PUT", JOBS "/{id}", NULL, "disable=0"},
    {"pvesr", "disable",
     .instead = "a job runs until 'pvesr delete' removes it with its replica"},
    {"pvesr", "delete", "id", "DELETE", JOBS "/{id}"},
    {"pvesr", "schedule-now", "id", "POST", "replication/{id}/schedule_now"},
    {"pvesr", "run", .instead = "the agent runs the jobs; 'pvesr schedule-now' starts one"},

    {"pvenode", "task list", "", "GET", "tasks", .shows = TRUE},
    {"pvenode", "task status", "upid", "GET", "tasks/{upid}/status", .shows = TRUE},
    {"pvenode", "task log", "upid", "GET", "tasks/{upid}/log", print_task_log, "limit=0"},
    {"pvenode", "startall", "", "POST", "startall", .logs = TRUE},
    {"pvenode", "stopall", "", "POST", "stopall", .logs = TRUE},
    {"pvenode", "migrateall", "target", "POST", "migrateall", .logs = TRUE},
    {"pvenode", "config", .instead = "a node has no such settings; see 'gantry help node'"},
    {"pvenode", "cert", .instead = "see gantry-api(8) for a certificate of your own"},
    {"pvenode", "acme",
     .instead = "get the certificate with an ACME client; see gantry-api(8)"},
    {"pvenode", "wakeonlan", .instead = "use the package wakeonlan"},
    {NULL},
};
