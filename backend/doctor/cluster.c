/* Checks of a cluster's setup. Current faults are alarms: see alarms.c. */
#include "backend/base/text.h"
#include "backend/doctor/check.h"
#include "backend/wire/params/results.h"

#include <string.h>

static json_t *get_collected_cluster_nodes(const DoctorCheckup *checkup)
{
    return doctor_get_collected_data(checkup, "cluster", "nodes");
}

static void check_agent_versions_match(DoctorCheckup *checkup)
{
    MemberItem oldest = {0}, newest = {0};
    WIRE_EACH (member_item, node, get_collected_cluster_nodes(checkup)) {
        if (node.agent && (!oldest.agent || strverscmp(node.agent, oldest.agent) < 0))
            oldest = node;
        if (node.agent && (!newest.agent || strverscmp(node.agent, newest.agent) > 0))
            newest = node;
    }

    const char *behind = WIRE_OR(oldest, name, "?");
    if (oldest.json != newest.json)
        doctor_set_remedy_command(
            checkup,
            doctor_add_finding(checkup, WARNING, NULL, "%s runs Gantry %s, and %s runs %s",
                               behind, oldest.agent, WIRE_OR(newest, name, "?"), newest.agent),
            "gantry install {object}", behind);
}

static void check_two_node_quorum(DoctorCheckup *checkup)
{
    if (json_array_size(get_collected_cluster_nodes(checkup)) == 2 &&
        !json_is_object(doctor_get_collected_data(checkup, "cluster", "device")))
        doctor_add_finding(
            checkup, WARNING, NULL,
            "the cluster has two nodes and no quorum device: when either is off, the "
            "other loses quorum and cannot make changes");
}

static void check_link_redundancy(DoctorCheckup *checkup)
{
    guint most = 0;
    WIRE_EACH (member_item, node, get_collected_cluster_nodes(checkup)) {
        guint links = 0;
        JSON_EACH (address, node.addresses)
            links += json_is_string(address);
        most = MAX(most, links);
    }

    if (json_array_size(get_collected_cluster_nodes(checkup)) > 1 && most == 1)
        doctor_add_finding(
            checkup, WARNING, NULL,
            "the cluster has only one link: a failed switch or a busy network splits it");
}

#define WATCHDOG(X) X(STRING, device) X(TEXT, state) X(BOOLEAN, punctual) X(STRING, problem)
WIRE_STRUCT(WatchdogRow, watchdog_row, WATCHDOG)

static void check_watchdog(DoctorCheckup *checkup)
{
    const char *unfenced =
        json_string_value(doctor_get_collected_data(checkup, "ha", "unfenced"));
    const size_t guests = json_array_size(doctor_get_collected_data(checkup, "ha", "guests"));
    if (unfenced) {
        json_t *finding =
            doctor_add_finding(checkup, guests ? ERROR : WARNING, NULL,
                               "%s has no watchdog for guests under high availability: %s",
                               checkup->node, unfenced);
        wire_set_boolean(finding, "advice", guests == 0);
        return;
    }

    g_autoptr(GString) states = g_string_new(NULL);
    gboolean is_punctual = FALSE;
    const char *problem = NULL;
    WIRE_EACH (watchdog_row, row, doctor_get_collected_data(checkup, "ha", "watchdogs")) {
        if (!row.device)
            continue;
        text_append_item(states, ", ", "%s %s", row.device, row.state);
        is_punctual |= row.punctual && !row.problem;
        if (row.problem)
            problem = row.problem;
    }

    json_t *risk = NULL;
    if (states->len && !is_punctual)
        risk =
            doctor_add_finding(checkup, WARNING, NULL,
                               "no watchdog of %s is known to reset it before a failover (%s)",
                               checkup->node, states->str);
    else if (problem)
        risk =
            doctor_add_finding(checkup, WARNING, NULL, "%s lacks its second watchdog (%s): %s",
                               checkup->node, states->str, problem);

    if (risk)
        wire_set_boolean(risk, "advice", TRUE);
}

static void check_node_still_in_maintenance(DoctorCheckup *checkup)
{
    const json_t *entry = wire_array_find(
        doctor_get_collected_data(checkup, "ha", "maintenance"), "node", checkup->node);
    if (entry)
        doctor_add_finding(checkup, WARNING, NULL,
                           "%s was drained by %s and is still in maintenance", checkup->node,
                           wire_get_string(entry, "by", "somebody"));
}

static void check_failover_capacity(DoctorCheckup *checkup)
{
    const NodeLossItem loss = node_loss_item(wire_array_find(
        doctor_get_collected_data(checkup, "losses", "nodes"), "node", checkup->node));
    if (json_array_size(doctor_get_collected_data(checkup, "ha", "guests")) &&
        g_str_equal(loss.borne, "no"))
        doctor_add_finding(checkup, WARNING, NULL,
                           "high availability could not tolerate the loss of %s: %s",
                           checkup->node, WIRE_OR(loss, reason, "see the preview"));
}

static void check_unconfirmed_firewall_change(DoctorCheckup *checkup)
{
    if (json_is_object(doctor_get_collected_data(checkup, "firewall", "trial")))
        doctor_add_finding(checkup, WARNING, NULL,
                           "a change of the firewall is not confirmed, and will be undone");
}

static void check_alarm_recipients(DoctorCheckup *checkup)
{
    /* A monitor gets heartbeats, but no messages. */
    JSON_EACH (target, doctor_get_collected_data(checkup, "recipients", "targets"))
        if (!wire_get_integer(target, "heartbeat", 0))
            return;

    doctor_add_finding(checkup, WARNING, NULL,
                       "nobody is notified of alarms and failed backups");
}

const Check doctor_checks_cluster[] = {
    {PROBLEM_VERSIONS, "cluster", check_agent_versions_match},
    {PROBLEM_TWO_NODES, "cluster", check_two_node_quorum},
    {PROBLEM_ONE_LINK, "cluster", check_link_redundancy},
    {PROBLEM_WATCHDOG, "ha", check_watchdog, .periodic = TRUE},
    {PROBLEM_MAINTENANCE, "ha", check_node_still_in_maintenance},
    {PROBLEM_HA_CAPACITY, "ha losses", check_failover_capacity},
    {PROBLEM_FIREWALL_UNCONFIRMED, "firewall", check_unconfirmed_firewall_change},
    {PROBLEM_NO_RECIPIENT, "recipients", check_alarm_recipients},
    {PROBLEM_NONE}};
