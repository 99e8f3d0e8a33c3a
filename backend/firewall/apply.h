/* firewall/apply - keeps this node's kernel filtering as the plan says, with or without an
 * agent.
 *
 * FIREWALL_PLAN has the confirmed rules of this node and its guests. It exists only while a
 * firewall is on somewhere in the cluster, and is what holds at boot. FIREWALL_RUN has what a
 * reboot must forget: which port is which guest's, the rules that are on trial, and the guests
 * that are starting. Each function here changes some of that and loads the result, under a
 * lock, so any number of processes may call them. They block, and need all rights of root.
 *
 * A port's name is not known before libvirt or LXC has made it, when the guest can already
 * send. So firewall_hold() lets no port pass traffic that does not exist yet, and
 * firewall_release() ends that in the transaction that brings the guest's rules.
 */
#pragma once

#include "backend/firewall/compile.h"
#include "backend/guest/spec/spec.h"

#define FIREWALL_PLAN "/var/lib/gantry/firewall.json"
#define FIREWALL_RUN  "/run/gantry-firewall"

#define FIREWALL_HOLD_SECONDS 300 /* a start that nobody ends holds new ports no longer */

/* site: a FirewallSite. cluster and host: the texts of their files. guests: a FirewallPlanned
 * by native identifier, for those that are on. others: the native identifiers and names of
 * those that are on and are on other nodes. */
#define FIREWALL_PLAN_MEMBERS(X)                                                               \
    X(JSON, site) X(STRING, cluster) X(STRING, host) X(JSON, guests) X(STRINGS, others)
WIRE_STRUCT(FirewallPlan, firewall_plan, FIREWALL_PLAN_MEMBERS)

/* allotted: the addresses that virtual networks have given it, a list by MAC address. */
#define FIREWALL_PLANNED(X) X(STRING, id) X(STRING, text) X(JSON, allotted)
WIRE_STRUCT(FirewallPlanned, firewall_planned, FIREWALL_PLANNED)

/* These texts hold for the node in place of the plan's, for so many seconds from when its id is
 * first seen. deadline: on CLOCK_BOOTTIME, set here. */
#define FIREWALL_TRIAL_MEMBERS(X)                                                              \
    X(STRING, id) X(STRING, cluster) X(STRING, host) X(INTEGER, seconds) X(INTEGER, deadline)
WIRE_STRUCT(FirewallTrialRules, firewall_trial_rules, FIREWALL_TRIAL_MEMBERS)

/* What the agent knows. Without a plan, all is switched off. nics: FirewallNic each, of running
 * guests; they add to those that are known. */
#define FIREWALL_UPDATE(X) X(JSON, plan) X(JSON, trial) X(JSON, nics)
WIRE_STRUCT(FirewallUpdate, firewall_update, FIREWALL_UPDATE)

/* trial: the id of the one that is in force. undo_in: seconds, when it has just begun; the
 * caller sees to a firewall_apply() then. tracking: the kernel's module, when a guest needs it.
 * problems: what is not in force, in sentences. */
#define FIREWALL_REPORT(X)                                                                     \
    X(STRING, trial) X(INTEGER, undo_in) X(STRING, tracking) X(STRINGS, problems)
WIRE_STRUCT(FirewallReport, firewall_report, FIREWALL_REPORT)

/* A new FirewallReport. update: NULL loads what is recorded, as at boot. After a failure the
 * kernel has the rules that it had. */
json_t *firewall_apply(const FirewallUpdate *update, GError **error);
/* Removes the firewall's rules from the kernel. The plan stays, so a running agent or the next
 * firewall_apply() loads them again. */
gboolean firewall_unload(GError **error);
/* Cheap when all is well: loads the rules again if they were flushed, or a hold has run out. */
gboolean firewall_verify(GError **error);

/* WIRE_ERROR_UNAVAILABLE, with the reason, when this node cannot filter itself, or guests. */
gboolean firewall_probe(gboolean for_guests, GError **error);

typedef enum { FIREWALL_NOT_PLANNED, FIREWALL_PLANNED_HERE, FIREWALL_ELSEWHERE } FirewallPlace;
/* What the plan says of a guest. name may be NULL. */
FirewallPlace firewall_place(const char *native, const char *name);

/* Before a guest of the plan gets new ports. After a failure it must not start. */
gboolean firewall_hold(const char *native, GError **error);
/* When it has them. running: NULL when it did not start. Does nothing for a guest that is not
 * in the plan. After a failure it must not run. */
gboolean firewall_release(const char *native, const GuestSpec *running, GError **error);

/* Appends a FirewallNic for each NIC of the spec. Those of a running guest have their port. */
void firewall_add_nics(json_t *nics, const char *native, const GuestSpec *spec);
/* The same NIC with the addresses that are allotted to it too: a new object. */
json_t *firewall_nic_with_allotted(const json_t *nic, const json_t *allotted);

/* A new array of the FirewallDrop that the kernel remembers, each with the target, position and
 * text of its rule where that is still in force. */
json_t *firewall_drops(GError **error);
