/* The subcommands that qm and pct share. */
#include "agent/guest/disks/disk_row.h"
#include "agent/proxmox/tools/tool.h"
#include "backend/base/wait.h"
#include "backend/formats/pveconf/config.h"

#include <string.h>

enum {
    SNAPSHOT_COLUMN = 30, /* output column of the time in a snapshot listing */
    STATIC_SECONDS = 10,  /* wait for the guest to configure a static IP address */
    DHCP_SECONDS = 2      /* wait for a DHCP address; short, since there may be no server */
};

#define SNAPSHOT TOOL_GUEST "/snapshot"

/* ---- output ---- */

/* Prints the keys sorted, with LXC's own settings last. */
static void print_config(const json_t *data)
{
    g_auto(GStrv) keys = proxmox_sorted_keys(data);
    g_autoptr(json_t) sorted = json_object();
    for (char **key = keys; *key; key++)
        if (!g_str_equal(*key, "lxc"))
            (void)json_object_set(sorted, *key, json_object_get(data, *key));
    (void)json_object_set(sorted, "lxc", json_object_get(data, "lxc"));

    g_autofree char *text = proxmox_config_keys_to_text(sorted);
    (void)fputs(text, stdout);
}

static void print_json_members(const json_t *object, int depth)
{
    g_auto(GStrv) keys = proxmox_sorted_keys(object);
    for (char **key = keys; *key; key++) {
        const json_t *value = json_object_get(object, *key);
        g_autofree char *text =
            json_is_object(value) ? NULL : tool_json_member_to_string(object, *key);
        (void)printf("%.*s%s:%s%s\n", depth, "\t\t\t\t", *key, text ? " " : "",
                     text ? text : "");
        if (!text)
            print_json_members(value, depth + 1);
    }
}

static int show_status(Tool *tool)
{
    g_autoptr(json_t) data =
        tool_call_proxmox_api(tool, "GET", TOOL_GUEST "/status/current", NULL);
    if (!data)
        return TOOL_FAILED;

    if (tool_get_bool_cli_option(tool, "verbose", FALSE))
        print_json_members(data, 0);
    else
        (void)printf("status: %s\n",
                     wire_get_string(data, tool->is_vm ? "qmpstatus" : "status", "unknown"));
    return 0;
}

/* Prints the children of parent, or the root snapshots if it is NULL. The list is in
 * chronological order. */
static void print_snapshot_tree(const json_t *all, const char *parent, int indent)
{
    WIRE_EACH (pve_snapshot, snapshot, all) {
        const char *below = snapshot.parent;
        if (g_strcmp0(below && wire_array_find(all, "name", below) ? below : NULL, parent) != 0)
            continue;

        gint64 seconds = snapshot.snaptime;
        g_autoptr(GDateTime) time = seconds ? g_date_time_new_from_unix_local(seconds) : NULL;
        g_autofree char *when = time ? g_date_time_format(time, "%F %T") : g_strdup("");
        const char *description =
            *snapshot.description ? snapshot.description : "no-description";
        (void)printf("%*s`-> %-*s %-23s %.*s\n", indent, "",
                     MAX(0, SNAPSHOT_COLUMN - indent - (int)strlen("`->")), snapshot.name, when,
                     (int)strcspn(description, "\n"), description);

        /* The "current" entry has no time, and a real snapshot may have the same name. */
        if (seconds)
            print_snapshot_tree(all, snapshot.name, indent + 1);
    }
}

static void print_snapshots(const json_t *data)
{
    print_snapshot_tree(data, NULL, 0);
}

/* ---- subcommands that are more than one call ---- */

static int open_console(Tool *tool)
{
    if (!g_str_equal(tool_get_command_line_option(tool, "iface", "serial0"), "serial0"))
        return tool_fail_printf("iface: serial0 is the only one that can be opened");
    if (tool_run_api_call_as_command(tool, "GET", TOOL_GUEST "/status/current", NULL))
        return TOOL_FAILED;
    return tool_spawn(json_pack("[s,s,s,s]", "gantry", "guest", "console", tool_get_vmid(tool)),
                      -1, -1);
}

/* By default a running guest runs again after a rollback. With
 * --start 0 it stays off as in Proxmox, unless the snapshot includes memory or high
 * availability wants it running. It is not stopped for a rollback that will be refused. */
static int stop_guest_before_rollback(Tool *tool)
{
    g_autoptr(json_t) snapshot =
        tool_call_proxmox_api(tool, "GET", SNAPSHOT "/{snapname}/config", NULL);
    if (!snapshot)
        return TOOL_FAILED;
    g_autoptr(json_t) status =
        tool_call_proxmox_api(tool, "GET", TOOL_GUEST "/status/current", NULL);
    if (!status)
        return TOOL_FAILED;

    const PveGuest guest = pve_guest(status);
    if (!g_str_equal(guest.status, "running") || pve_snapshot(snapshot).vmstate ||
        wire_get_integer(guest.ha, "managed", 0))
        return 0;

    g_autoptr(json_t) plan = tool_call_agent_and_wait_for_task(
        tool, "guest.rollback_plan",
        json_pack("{s:s,s:s}", "guest", tool_get_vmid(tool), "snapshot",
                  tool_get_command_line_option(tool, "snapname", "")));
    if (!plan)
        return TOOL_FAILED;
    if (json_array_size(json_object_get(plan, "discards")) > 0)
        return 0;

    return tool_run_api_call_as_command(tool, "POST", TOOL_GUEST "/status/stop", NULL);
}

static int run_guest_rollback_command(Tool *tool)
{
    if (!tool_get_bool_cli_option(tool, "start", TRUE) && stop_guest_before_rollback(tool))
        return TOOL_FAILED;
    return tool_call_api_and_print_result(tool);
}

static gboolean is_running_after_rollback(Tool *tool)
{
    g_autoptr(json_t) status = tool_pve_api_get_or_null(tool, TOOL_GUEST "/status/current");
    if (!g_str_equal(pve_guest(status).status, "running"))
        return FALSE;
    g_autoptr(json_t) last = tool_call_proxmox_api(
        tool, "GET", "tasks",
        json_pack("{s:s,s:s,s:s}", "vmid", tool_get_vmid(tool), "source", "all", "limit", "1"));
    return g_str_has_suffix(pve_task(json_array_get(last, 0)).type, "rollback");
}

/* Returns how many seconds after the start to wait for addresses that are still missing. */
static int seconds_to_wait_for_guest_ips(const json_t *config, const json_t *interfaces)
{
    int seconds = 0;
    JSON_MEMBERS (key, text, config) {
        g_autoptr(json_t) nic =
            g_str_has_prefix(key, "net") && json_is_string(text)
                ? proxmox_property_parse(json_string_value(text), NULL, NULL)
                : NULL;
        const char *address = wire_get_string(nic, "ip", "manual");
        const json_t *inside =
            wire_array_find(interfaces, "name", wire_get_string(nic, "name", ""));
        if (inside && !g_str_equal(address, "manual") && !json_object_get(inside, "inet") &&
            !g_str_equal(wire_get_string(nic, "link_down", "0"), "1"))
            seconds =
                MAX(seconds, g_str_equal(address, "dhcp") ? DHCP_SECONDS : STATIC_SECONDS);
    }
    return seconds;
}

void tool_await_guest_ip_addresses(Tool *tool)
{
    const gint64 started = g_get_monotonic_time();
    g_autoptr(json_t) config = tool_pve_api_get_or_null(tool, TOOL_GUEST "/config");

    Waiter waiter = waiter_with_retry_timeout(NULL, 0, G_USEC_PER_SEC / 10);
    do {
        g_autoptr(json_t) interfaces = tool_pve_api_get_or_null(tool, TOOL_GUEST "/interfaces");
        waiter.deadline =
            started + seconds_to_wait_for_guest_ips(config, interfaces) * G_TIME_SPAN_SECOND;
    } while (wait_before_retry(&waiter));
}

static int start_and_await_addresses(Tool *tool)
{
    int status = tool_call_api_and_print_result(tool);
    if (!status && !tool->is_vm)
        tool_await_guest_ip_addresses(tool);
    return status;
}

/* Succeeds without a start if the guest has been running since a rollback: scripts for Proxmox
 * start a guest after a rollback, but Gantry has already done that. */
static int start_guest(Tool *tool)
{
    return is_running_after_rollback(tool) ? 0 : start_and_await_addresses(tool);
}

/* Also wakes a VM that was suspended to disk. */
static int resume_guest(Tool *tool)
{
    g_autoptr(json_t) status = tool_pve_api_get_or_null(tool, TOOL_GUEST "/status/current");
    return g_str_equal(pve_guest(status).lock, "suspended")
               ? tool_run_api_call_as_command(tool, "POST", TOOL_GUEST "/status/start", NULL)
               : tool_call_api_and_print_result(tool);
}

/* Sizes are always read from the storages, so a rescan need only find unreferenced volumes. */
static int rescan_guest_volumes(Tool *tool, const char *vmid)
{
    g_autoptr(json_t) found = tool_call_agent_and_wait_for_task(
        tool, "guest.disks",
        json_pack("{s:o}", "guest", json_sprintf("%s/%s", tool->is_vm ? "vm" : "ct", vmid)));

    JSON_MEMBERS (storage, cause, json_object_get(found, "silent"))
        (void)fprintf(stderr, "WARN: could not list storage %s: %s\n", storage,
                      json_string_value(cause));

    int status = found ? 0 : TOOL_FAILED;
    WIRE_EACH (disk_row, disk, guest_disks_result(found).disks) {
        if (status || !g_str_equal(disk.kind, "unused") || disk.disk)
            continue;

        g_autofree char *volume = proxmox_volume_translate_id(disk.volume, TRUE);
        if (!tool->is_vm) {
            (void)printf("CT %s: unreferenced volume '%s'; 'pct set %s --mpN' attaches it\n",
                         vmid, volume, vmid);
            continue;
        }
        (void)printf("VM %s add unreferenced volume '%s' as unused to config\n", vmid, volume);
        if (!tool_get_bool_cli_option(tool, "dryrun", FALSE))
            status = tool_qm_add_disk_to_vm(tool, NULL, volume);
    }
    return status;
}

static int rescan_volumes(Tool *tool)
{
    g_autofree char *only = g_strdup(tool_get_command_line_option(tool, "vmid", NULL));
    (void)printf("rescan volumes...\n");
    if (only)
        return rescan_guest_volumes(tool, only);

    g_autoptr(json_t) guests = tool_call_proxmox_api(tool, "GET", "{kind}", NULL);
    int status = guests ? 0 : TOOL_FAILED;
    JSON_EACH (guest, guests) {
        g_autofree char *vmid = tool_json_member_to_string(guest, "vmid");
        json_object_set_new(tool->options, "vmid", json_string(vmid));
        status = rescan_guest_volumes(tool, vmid) ? TOOL_FAILED : status;
    }
    return status;
}

/* ---- the subcommands ---- */

#define BOTH        "qm|pct"
#define POWER(name) BOTH, name, "vmid", "POST", TOOL_GUEST "/status/" name

const Subcommand tool_rows_guest[] = {
    {"qm", "create", "vmid", "POST", "qemu", .logs = TRUE},
    {BOTH, "destroy", "vmid", "DELETE", TOOL_GUEST, .moves = TRUE},
    {BOTH, "clone", "vmid newid", "POST", TOOL_GUEST "/clone", .logs = TRUE},
    {BOTH, "template", "vmid", "POST", TOOL_GUEST "/template"},
    {BOTH, "migrate", "vmid target", "POST", TOOL_GUEST "/migrate", .logs = TRUE,
     .moves = TRUE},
    {POWER("start"), .run = start_guest},
    {POWER("stop")},
    {POWER("shutdown")},
    {POWER("reboot"), .run = start_and_await_addresses},
    {POWER("suspend")},
    {POWER("resume"), .run = resume_guest},
    {BOTH, "status", "vmid", .run = show_status, .options = "verbose"},
    {BOTH, "config", "vmid", "GET", TOOL_GUEST "/config", print_config},
    {BOTH, "pending", "vmid", "GET", TOOL_GUEST "/pending", tool_print_pending_guest_config},
    /* unlock only checks that the guest exists: a lock ends with its task, so none is ever
     * left. */
    {BOTH, "unlock", "vmid", "GET", TOOL_GUEST "/status/current"},
    {BOTH, "snapshot", "vmid snapname", "POST", SNAPSHOT},
    {BOTH, "listsnapshot", "vmid", "GET", SNAPSHOT, print_snapshots},
    {BOTH, "rollback", "vmid snapname", "POST", SNAPSHOT "/{snapname}/rollback",
     .run = run_guest_rollback_command, .options = "start", .moves = TRUE},
    {BOTH, "delsnapshot", "vmid snapname", "DELETE", SNAPSHOT "/{snapname}"},
    {"qm", "terminal|console", "vmid", .run = open_console, .options = "iface"},
    {"pct", "console|terminal", "vmid", .run = open_console, .options = ""},
    {"qm", "disk rescan|rescan", "", .run = rescan_volumes, .options = "vmid|dryrun"},
    {"pct", "rescan", "", .run = rescan_volumes, .options = "vmid|dryrun"},
    {BOTH, "remote-migrate",
     .instead = "back the guest up to a storage that both clusters have, and restore it there"},
    {NULL},
};
