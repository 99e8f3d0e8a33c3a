/* guest.place and guest.place_new: placement for callers other than the HA manager, namely
 * drain, recovery, the console and the command line. They change nothing. */
#include "agent/cluster/cluster.h"
#include "agent/cluster/nodes.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/rules/admission.h"
#include "agent/guest/rules/bridge.h"
#include "agent/guest/rules/obstacle.h"
#include "agent/ha/facts.h"
#include "agent/ha/manager/manager.h"
#include "agent/ha/placement/placer.h"
#include "agent/replication/document.h"
#include "backend/base/error.h"
#include "backend/placement/answer.h"
#include "backend/placement/rules.h"
#include "backend/wire/params/guest.h"

#include <stdlib.h>
#include <string.h>

enum { ANSWER_SECONDS = 30 };

gboolean ha_placement_is_ready(const Agent *agent, GError **error)
{
    if (!cluster_manager_corosync_conf(agent->cluster))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s is not in a cluster, so there is no node to choose", agent->node);

    const HaPlacer *placer = ha_manager_get_placer(agent->ha);
    return ha_members_check_known(agent, placer ? placer->members : NULL, error);
}

/* Chooses a node and returns a PlacementAnswer. Adds the guest to that node's load in
 * `cluster`. */
static json_t *place_guest(PlacementCluster *cluster, const PlacementGuest *guest,
                           const char *id)
{
    const Placement placement = placement_choose_node(cluster, guest);
    g_autofree char *reason = placement_explain_choice(cluster, guest, &placement);

    g_autoptr(json_t) nodes = json_array();
    for (guint i = 0; i < cluster->count; i++) {
        const PlacementRank *rank = &placement.ranks[i];
        g_autofree char *objection = placement_why_node_unsuitable(cluster, guest, rank);
        const PlacementOption option = {.node = cluster->nodes[rank->node].name,
                                        .suitable =
                                            (placement.suitable & 1U << rank->node) != 0,
                                        .objection = objection,
                                        .unreached = guest->gaps[rank->node].disks,
                                        .memory = cluster->nodes[rank->node].memory,
                                        .free = rank->free,
                                        .given = {.suitable = true, .free = true}};
        json_array_append_new(nodes, placement_option_json(&option));
    }

    PlacementAnswer answer = {.guest = id, .reason = reason, .nodes = nodes};
    const PlacementMember *first =
        placement_rules_find_affinity_group(cluster->rules, guest->number);
    answer.group = first && first->group_members->len > 1 ? first->number : 0;
    if (placement.node != PLACEMENT_NONE) {
        answer.node = cluster->nodes[placement.node].name;
        placement_add_guest_to_node(cluster, guest, placement.node);
    }
    return placement_answer_json(&answer);
}

/* ---- existing guests ---- */

static gboolean add_allowed_node(const HaPlacer *placer, const char *node, const char *field,
                                 guint32 *nodes, GError **error)
{
    guint index = ha_members_index(placer->members, node);
    if (index == PLACEMENT_NONE)
        return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, field,
                               "%s is not a member of the cluster", node);
    *nodes |= 1U << index;
    return TRUE;
}

/* Reads the nodes on which the guest may be placed: from its entry in params->places
 * ("vm/100=node2"), or else from params->targets. */
static gboolean read_allowed_nodes(const HaPlacer *placer, const GuestPlaceParams *params,
                                   const char *id, guint32 *nodes, GError **error)
{
    STRINGS_EACH (text, params->places)
        if (g_str_has_prefix(text, id) && text[strlen(id)] == '=')
            return add_allowed_node(placer, text + strlen(id) + 1, "places", nodes, error);

    STRINGS_EACH (text, params->targets)
        if (!add_allowed_node(placer, text, "targets", nodes, error))
            return FALSE;
    return TRUE;
}

typedef struct {
    PlacementGuest guest;
    gsize index; /* in the request */
} RequestedGuest;

static gboolean gather_guest_placement_input(const Agent *agent, const GuestPlaceParams *params,
                                             const json_t *answers, RequestedGuest *item,
                                             GError **error)
{
    const char *id = wire_strings_get_nth(params->guests, item->index);
    const int number = guest_number_in_id(id);
    if (!number)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "guests",
                               "%s is not a guest ID such as vm/100", id);

    const HaPlacer *placer = ha_manager_get_placer(agent->ha);
    gboolean is_up = !ha_node_is_lost(agent, params->from) &&
                     !cluster_manager_node_has_left(agent->cluster, params->from);
    PlacementPurpose purpose = PLACEMENT_RECOVERY;
    if (is_up)
        purpose = PLACEMENT_MIGRATION;
    else if (ha_owners_find_managed(placer->owners, number).document)
        purpose = PLACEMENT_FAILOVER;

    PlacementGuest *guest = &item->guest;
    *guest = ha_placement_build_guest_input(placer, number, purpose);
    (void)add_allowed_node(placer, params->from, "from", &guest->here, NULL);
    ha_placement_set_unmet_guest_needs(placer, answers, id, guest);
    return read_allowed_nodes(placer, params, id, &guest->named, error);
}

static int compare_requested_guests(const void *first, const void *second)
{
    return placement_compare_guests(&((const RequestedGuest *)first)->guest,
                                    &((const RequestedGuest *)second)->guest);
}

static void reply_with_nodes_chosen_for_guests(const json_t *answers, gpointer user)
{
    Request *request = user;
    const GuestPlaceParams params = guest_place_params(request->params);
    g_autofree RequestedGuest *items = g_new0(RequestedGuest, params.guests.count + 1);
    g_autoptr(json_t) rows = json_array();
    PlacementCluster cluster;
    GError *error = NULL;

    for (gsize i = 0; i < params.guests.count && !error; i++) {
        items[i].index = i;
        (void)gather_guest_placement_input(request->agent, &params, answers, &items[i], &error);
        json_array_append_new(rows, json_null());
    }

    ha_placement_input_from_replies(ha_manager_get_placer(request->agent->ha), answers,
                                    &cluster);
    qsort(items, params.guests.count, sizeof *items, compare_requested_guests);
    for (gsize i = 0; i < params.guests.count && !error; i++)
        json_array_set_new(rows, items[i].index,
                           place_guest(&cluster, &items[i].guest,
                                       wire_strings_get_nth(params.guests, items[i].index)));

    if (error)
        request_fail(request, error);
    else
        request_reply_with_result(request, json_pack("{s:O}", "guests", rows));
}

void ha_placement_serve_place_guests(Request *request)
{
    const GuestPlaceParams params = guest_place_params(request->params);
    const char *only = params.guests.count == 1 ? wire_strings_get_nth(params.guests, 0) : NULL;
    GError *error = NULL;
    if (!ha_placement_is_ready(request->agent, &error)) {
        request_fail(request, error);
        return;
    }

    ha_placement_query_nodes(
        ha_manager_get_placer(request->agent->ha),
        &(HaQuery){.calls = ha_build_guest_prereq_check_rpcs(params.from, only, FALSE),
                   .except = params.from,
                   .seconds = (guint)WIRE_OR(params, timeout, ANSWER_SECONDS),
                   .done = reply_with_nodes_chosen_for_guests,
                   .drop = (GDestroyNotify)request_free,
                   .user = request});
}

/* ---- a new guest ---- */

/* A resource that a new guest needs, and the method and result list where nodes report it. */
typedef struct {
    const char *name; /* NULL: not needed */
    const char *what, *method, *list;
} RequiredResource;

enum { NEEDS = 4 };

static void read_required_resources(const GuestPlaceNewParams *params,
                                    RequiredResource needs[NEEDS])
{
    needs[0] = (RequiredResource){params->storage, "the storage", "storage.list", "storages"};
    needs[1] = (RequiredResource){params->image, "the image", "guest.media", "image"};
    needs[2] = (RequiredResource){params->iso, "the ISO image", "guest.media", "iso"};
    needs[3] = (RequiredResource){params->template, "the template", "guest.media", "template"};
}

/* Looks for name in list: by substring among images and templates, else by the object's id. */
static gboolean json_list_has_usable_item_named(const json_t *list, const char *name)
{
    JSON_EACH (one, list) {
        const char *state = wire_get_string(one, "state", "");
        if (json_is_string(one) ? strstr(json_string_value(one), name) != NULL
                                : g_str_equal(wire_get_string(one, "id", ""), name) &&
                                      !text_is_any(state, "failed", "silent"))
            return TRUE;
    }
    return FALSE;
}

/* Appends the resource to lacks[] of each node in the mask `without`, unless no node has it: a
 * medium may be given as a path, a VM may be emulated, and guest creation gives a better error
 * for a wrong name. */
static void record_resource_missing_on_nodes(char **lacks, guint32 with, guint32 without,
                                             const char *what, const char *name)
{
    for (guint i = 0; with && i < PLACEMENT_NODES_MAX; i++)
        if (without & 1U << i)
            text_replace_owned(&lacks[i],
                               g_strconcat(lacks[i] ? lacks[i] : "", lacks[i] ? ", " : "", what,
                                           name ? " " : NULL, name, NULL));
}

/* The answer of guest.place_new with `here`. */
#define NODE_ADMISSION(X) X(JSON, obstacles)
WIRE_STRUCT(NodeAdmission, node_admission, NODE_ADMISSION)

static json_t *admit_new_guest_here(const GuestPlaceNewParams *params)
{
    /* Without any bridge to default to, the obstacle is the usual one's absence. */
    g_autoptr(json_t) chosen =
        guest_nic_add_params_json(&(GuestNicAddParams){.bridge = params->bridge});
    (void)guest_bridge_resolve(chosen, NULL);
    const GuestNicAddParams nic = guest_nic_add_params(chosen);

    GuestKind kind = GUEST_KIND_VM;
    (void)guest_kind_from_name(WIRE_OR(*params, type, ""), &kind);
    g_autoptr(GuestSpec) spec = guest_spec_new(kind);
    *guest_spec_add_nic(spec, 0) =
        (GuestNicSpec){.bridge = WIRE_OR(nic, bridge, "vmbr0"), .vlan = params->vlan};

    const GuestAdmission admission = {.reason = GUEST_ADMIT_NEW, .after = spec, .starts = TRUE};
    g_autoptr(json_t) obstacles = guest_admission_list_obstacles(admission);
    return node_admission_json(&(NodeAdmission){.obstacles = obstacles});
}

static void record_obstacles_of_nodes(const GuestPlaceNewParams *params, const json_t *answers,
                                      const PlacementCluster *cluster, char **lacks)
{
    guint32 fit = 0, no_bridge = 0, no_vlans = 0;

    for (guint i = 0; i < cluster->count; i++) {
        const json_t *answer = json_object_get(answers, cluster->nodes[i].name);
        const json_t *obstacles =
            node_admission(json_object_get(answer, "guest.place_new")).obstacles;
        if (!obstacles)
            continue;

        if (wire_array_find(obstacles, "code", OBSTACLE_NETWORK))
            no_bridge |= 1U << i;
        else if (wire_array_find(obstacles, "code", OBSTACLE_VLAN))
            no_vlans |= 1U << i;
        else
            fit |= 1U << i;
    }

    record_resource_missing_on_nodes(lacks, fit | no_vlans, no_bridge, "the bridge",
                                     params->bridge);
    record_resource_missing_on_nodes(lacks, fit, no_vlans, "a VLAN-aware bridge",
                                     params->bridge);
}

static void add_admission_calls(const GuestPlaceNewParams *params, json_t *calls)
{
    if (g_strcmp0(params->bridge, "none") == 0 || (!params->bridge && !params->vlan))
        return;

    const GuestPlaceNewParams question = {
        .type = params->type, .bridge = params->bridge, .vlan = params->vlan, .here = true};
    json_object_set_new(calls, "guest.place_new", guest_place_new_params_json(&question));
}

static void find_missing_resources(const Agent *agent, const GuestPlaceNewParams *params,
                                   const json_t *answers, const PlacementCluster *cluster,
                                   char **lacks)
{
    RequiredResource needs[NEEDS];
    guint32 with_kvm = 0, without_kvm = 0;

    read_required_resources(params, needs);
    for (const RequiredResource *need = needs; need < needs + NEEDS; need++) {
        guint32 with = 0, without = 0;
        for (guint i = 0; need->name && i < cluster->count; i++) {
            const json_t *answer = json_object_get(answers, cluster->nodes[i].name);
            const json_t *list =
                json_object_get(json_object_get(answer, need->method), need->list);
            *(json_list_has_usable_item_named(list, need->name) ? &with : &without) |=
                list ? 1U << i : 0;
        }
        record_resource_missing_on_nodes(lacks, with, without, need->what, need->name);
    }

    record_obstacles_of_nodes(params, answers, cluster, lacks);

    for (guint i = 0; g_strcmp0(params->type, "ct") != 0 && i < cluster->count; i++) {
        g_autoptr(json_t) node =
            cluster_nodes_read_document(agent->store, cluster->nodes[i].name);
        with_kvm |= json_is_true(json_object_get(node, "kvm")) ? 1U << i : 0;
        without_kvm |= json_is_false(json_object_get(node, "kvm")) ? 1U << i : 0;
    }
    record_resource_missing_on_nodes(lacks, with_kvm, without_kvm, "KVM", NULL);
}

static void reply_with_node_for_new_guest(const json_t *answers, gpointer user)
{
    Request *request = user;
    const GuestPlaceNewParams params = guest_place_new_params(request->params);
    PlacementGuest guest = {.purpose = PLACEMENT_CREATION, .memory = params.memory};
    PlacementCluster cluster;
    char *lacks[PLACEMENT_NODES_MAX] = {0};

    ha_placement_input_from_replies(ha_manager_get_placer(request->agent->ha), answers,
                                    &cluster);
    find_missing_resources(request->agent, &params, answers, &cluster, lacks);
    for (guint i = 0; i < cluster.count; i++)
        guest.gaps[i].others = lacks[i];

    json_t *answer = place_guest(&cluster, &guest, NULL);
    for (guint i = 0; i < cluster.count; i++)
        g_free(lacks[i]);
    request_reply_with_result(request, answer);
}

void ha_placement_serve_place_new_guest(Request *request)
{
    const GuestPlaceNewParams params = guest_place_new_params(request->params);
    if (params.here) {
        request_reply_with_result(request, admit_new_guest_here(&params));
        return;
    }

    HaQuery query = {.seconds = ANSWER_SECONDS,
                     .done = reply_with_node_for_new_guest,
                     .drop = (GDestroyNotify)request_free,
                     .user = request};
    RequiredResource needs[NEEDS];
    GError *error = NULL;
    if (!ha_placement_is_ready(request->agent, &error)) {
        request_fail(request, error);
        return;
    }
    read_required_resources(&params, needs);
    query.calls = json_object();
    for (const RequiredResource *need = needs; need < needs + NEEDS; need++)
        if (need->name)
            json_object_set_new(query.calls, need->method, json_object());
    add_admission_calls(&params, query.calls);
    ha_placement_query_nodes(ha_manager_get_placer(request->agent->ha), &query);
}
