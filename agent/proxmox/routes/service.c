/* A node's services and its log. */
#include "agent/proxmox/routes/route.h"

#include <string.h>

enum { SYSLOG_LIMIT = 50, LINES_MAX = 5000 };

/* Maps a Proxmox daemon to the service that does its work in Gantry. */
static const char *gantry_service_name(const char *name)
{
    static const char *const names[][2] = {
        {"pvedaemon", "gantryd"},       {"pve-cluster", "gantryd"},
        {"pvestatd", "gantryd"},        {"pvescheduler", "gantryd"},
        {"pveproxy", "gantry-api"},     {"pve-firewall", "gantry-firewall"},
        {"syslog", "systemd-journald"}, {"sshd", "ssh"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++)
        if (g_str_equal(names[i][0], name))
            return names[i][1];
    return name;
}

static const ProxmoxField fields[] = {{"service", "service"},     {"name", "service"},
                                      {"desc", "description"},    {"state", "sub"},
                                      {"active-state", "active"}, {"unit-state", "boot"},
                                      PROXMOX_FIELDS_END};

static json_t *list_services(const ProxmoxCall *call, GError **error)
{
    return proxmox_objects_from_gantry_array(
        proxmox_rpc_get_result_field(call, "node.services", NULL, "services", error), fields);
}

static json_t *show_service(const ProxmoxCall *call, GError **error)
{
    const char *name = call->args.service;
    g_autoptr(json_t) rows =
        proxmox_rpc_get_result_field(call, "node.services", NULL, "services", error);
    const json_t *row = wire_array_find(rows, "service", gantry_service_name(name));
    if (rows && !row)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "no such service '%s'", name);
    return proxmox_object_from_gantry(row, fields);
}

/* Runs the service action named by the last word of the path. */
static json_t *run_service_action(const ProxmoxCall *call, GError **error)
{
    const char *name = gantry_service_name(call->args.service);
    return proxmox_start_task(
        call, "node.service",
        json_pack("{s:s,s:s}", "service", name, "action", strrchr(call->row->path, '/') + 1),
        name, error);
}

/* Returns the journal's lines, framed by the cursors of the first and the last entry. */
static json_t *read_journal(const ProxmoxCall *call, GError **error)
{
    json_t *params = json_pack("{s:i}", "lines", LINES_MAX);
    if (call->args.given.since)
        wire_set_string_printf(params, "since", "@%" G_GINT64_FORMAT, call->args.since);
    if (call->args.given.until)
        wire_set_string_printf(params, "until", "@%" G_GINT64_FORMAT, call->args.until);
    if (call->args.lastentries > 0)
        proxmox_copy_param(params, "lines", call, "lastentries");
    proxmox_copy_param(params, "after", call, "startcursor");
    proxmox_copy_param(params, "before", call, "endcursor");

    g_autoptr(json_t) answer = proxmox_call_gantryd(call, "node.journal", params, error);
    if (!answer)
        return NULL;

    const NodeJournalResult journal = node_journal_result(answer);
    const json_t *entries = journal.entries;
    const char *end = WIRE_OR(journal, cursor, "");
    json_t *lines =
        json_pack("[s]", wire_get_string(json_array_get(entries, 0), "cursor", end));
    WIRE_EACH (journal_entry_item, entry, entries)
        json_array_append_new(lines, json_string(WIRE_OR(entry, line, NULL)));
    json_array_append_new(lines, json_string(end));
    return lines;
}

/* Returns a page of the newest LINES_MAX lines, numbered from 1. */
static json_t *read_syslog_page(const ProxmoxCall *call, GError **error)
{
    json_t *params = json_pack("{s:i}", "lines", LINES_MAX);
    proxmox_copy_param(params, "since", call, "since");
    proxmox_copy_param(params, "until", call, "until");
    if (call->args.service)
        json_object_set_new(params, "unit",
                            json_pack("[s]", gantry_service_name(call->args.service)));

    g_autoptr(json_t) entries =
        proxmox_rpc_get_result_field(call, "node.journal", params, "entries", error);

    g_autoptr(json_t) lines = json_array();
    WIRE_EACH (journal_entry_item, entry, entries)
        wire_array_add(lines, entry.line);
    return entries ? proxmox_paginate_log(call, lines, SYSLOG_LIMIT) : NULL;
}

static const ProxmoxParameter journal_parameters[] = {
    {"since", PROXMOX_INTEGER, .max = G_MAXUINT32},
    {"until", PROXMOX_INTEGER, .max = G_MAXUINT32},
    {"lastentries", PROXMOX_INTEGER, .min = 0, .max = LINES_MAX},
    {"startcursor", PROXMOX_STRING, .max = 256},
    {"endcursor", PROXMOX_STRING, .max = 256},
    PROXMOX_END};

static const ProxmoxParameter syslog_parameters[] = {
    {"start", PROXMOX_INTEGER, .max = G_MAXINT32},
    {"limit", PROXMOX_INTEGER, .max = G_MAXINT32},
    {"since", PROXMOX_STRING, .max = 64},
    {"until", PROXMOX_STRING, .max = 64},
    {"service", PROXMOX_STRING, .max = 128},
    PROXMOX_END};

#define SERVICE_PATH "/nodes/{node}/services/{service}"

const ProxmoxRoute proxmox_rows_service[] = {
    {"GET", "/nodes/{node}/services", .answer = list_services,
     .help = "the services of a node"},
    {"GET", SERVICE_PATH, .answer = proxmox_build_api_path_listing,
     .help = "a service's directory index"},
    {"GET", SERVICE_PATH "/state", .answer = show_service, .help = "the state of a service"},
    {"POST", SERVICE_PATH "/start", .answer = run_service_action, .help = "starts a service"},
    {"POST", SERVICE_PATH "/stop", .answer = run_service_action, .help = "stops a service"},
    {"POST", SERVICE_PATH "/restart", .answer = run_service_action,
     .help = "restarts a service"},
    {"POST", SERVICE_PATH "/reload", .answer = run_service_action, .help = "reloads a service"},
    {"GET", "/nodes/{node}/journal", journal_parameters, .answer = read_journal,
     .help = "the journal of a node"},
    {"GET", "/nodes/{node}/syslog", syslog_parameters, .answer = read_syslog_page,
     .help = "the log of a node, in pages"},
    {.verb = NULL},
};
