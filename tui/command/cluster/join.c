/* cluster join: the exchange runs over the user's sessions with a member and with each joining
 * node. The member returns the data that a joiner needs (cluster.add), and the joiner applies
 * it (cluster.accept). If the joiner fails, or the session is lost in between, the member rolls
 * back. Repeating the command joins the nodes that are left. */
#include "backend/base/wait.h"
#include "backend/wire/params/cluster.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/release/version.h"
#include "backend/wire/task.h"
#include "tui/command/cluster/invite.h"
#include "tui/command/cluster/numbers.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/network/firewall.h"
#include "tui/command/network/network.h"
#include "tui/command/steps.h"
#include "tui/command/warning.h"

#include <string.h>

enum {
    LINKS = 2,
    QUORUM_SECONDS = 10, /* max. wait for quorum */
    POLL_INTERVAL = 250000
};

typedef struct {
    Connection *connection;
    const char *name;
    char *addresses[LINKS];
    json_t *guests;
    GPtrArray *changes; /* of NumberChange: renumbered guests */
} JoiningNode;

typedef struct {
    const CommandContext *cmd;
    const char *given[LINKS]; /* --link0 and --link1 */
    Connection *member; /* to a node already in the cluster; NULL if joining by invitation */
    const char *member_name;
    ClusterStatusResult status; /* the member's cluster status; owns its `json` */
    json_t *interfaces;         /* the member's network interfaces */
    const char *cluster;
    const char *addresses[LINKS]; /* the member's address on each corosync link in `links` */
    int links[LINKS];             /* the corosync link number of each of `addresses` */
    GPtrArray *joiners;           /* of JoiningNode */
    json_t *guests;               /* of the cluster */
    GHashTable *taken;            /* guest numbers in use, including the joiners' */
} Join;

static void joining_node_free(gpointer data)
{
    JoiningNode *joiner = data;
    for (int i = 0; i < LINKS; i++)
        g_free(joiner->addresses[i]);
    g_clear_pointer(&joiner->changes, g_ptr_array_unref);
    json_decref(joiner->guests);
    g_free(joiner);
}

/* ---- addresses ---- */

static gboolean choose_link_addresses(const Join *join, JoiningNode *joiner,
                                      const json_t *interfaces, GError **error)
{
    static const char *const options[] = {"link0", "link1"};
    for (int i = 0; i < LINKS && join->addresses[i]; i++) {
        joiner->addresses[i] =
            join->given[i] ? g_strdup(join->given[i])
                           : network_find_address_in_subnet(join->interfaces,
                                                            join->addresses[i], interfaces);
        if (!joiner->addresses[i])
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, options[i],
                "%s has no address in the network of %s (link %d of %s): give one "
                "with --link%d",
                joiner->name, join->addresses[i], join->links[i], join->member_name, i);
    }
    return TRUE;
}

/* ---- inspecting the nodes ---- */

/* A newly created or changed cluster takes a moment to become quorate. */
static json_t *await_quorate_status(const Join *join, GError **error)
{
    Waiter waiter = waiter_with_retry_timeout(NULL, QUORUM_SECONDS, POLL_INTERVAL);
    for (;;) {
        g_autoptr(json_t) status =
            command_call_rpc(join->cmd, join->member, "cluster.status", NULL, error);
        if (!status)
            return NULL;

        const ClusterStatusResult seen = cluster_status_result(status);
        if (seen.quorate || g_str_equal(seen.state, "none") || !wait_before_retry(&waiter))
            return g_steal_pointer(&status);
    }
}

/* Returns the guests that the agent has on record, for all nodes or for one; or NULL. */
static json_t *fetch_guests(const Join *join, Connection *connection, const char *node)
{
    g_autoptr(json_t) answer = command_call_rpc(
        join->cmd, connection, "cluster.guests",
        cluster_guests_params_json(&(ClusterGuestsParams){.node = node}), NULL);
    guest_numbers_mark_retired(join->taken, answer);
    return json_deep_copy(cluster_guests_result(answer).guests);
}

static json_t *fetch_guest_definition(const Join *join, Connection *connection, const char *id)
{
    GuestDefinitionParams params = {.guest = id, .saved = true};
    return command_call_rpc(join->cmd, connection, "guest.definition",
                            guest_definition_params_json(&params), NULL);
}

/* Containers on two machines may have the same path, so compare their definitions too. */
static gboolean is_same_guest(const Join *join, Connection *connection, ClusterGuestItem known,
                              ClusterGuestItem guest)
{
    const char *id = WIRE_OR(known, id, "");
    if (strcmp(id, WIRE_OR(guest, id, "?")) != 0 ||
        strcmp(WIRE_OR(known, native, ""), WIRE_OR(guest, native, "?")) != 0)
        return FALSE;
    if (g_str_has_prefix(id, "vm/"))
        return TRUE;

    g_autoptr(json_t) there = fetch_guest_definition(join, join->member, id);
    g_autoptr(json_t) here = fetch_guest_definition(join, connection, id);
    return here && there &&
           g_str_equal(guest_definition_result(here).text, guest_definition_result(there).text);
}

/* A node that was a member under another name keeps its guest numbers. */
static void reserve_former_guest_ids(const Join *join, const JoiningNode *joiner)
{
    WIRE_EACH (cluster_guest_item, known, join->guests) {
        if (g_strcmp0(known.state, "left") != 0)
            continue;
        WIRE_EACH (cluster_guest_item, guest, joiner->guests)
            if (is_same_guest(join, joiner->connection, known, guest))
                guest_numbers_mark_taken(join->taken, guest.json);
    }
}

/* Reads the member's corosync links. Link 0 may be missing, since it can be removed. */
static gboolean read_member_links(Join *join, GError **error)
{
    int count = 0;
    gboolean alone = json_array_size(join->status.nodes) == 1;
    JSON_EACH (address, command_get_node_corosync_addresses(join->status.json)) {
        const size_t link = EACH_INDEX(address);
        if (!json_is_string(address))
            continue;
        if (count == LINKS)
            return wire_fail(error, WIRE_ERROR_STATE,
                             "nodes join over at most %d links: remove link %zu of the cluster "
                             "%s with gantry cluster link remove, and add it again afterwards",
                             LINKS, link, join->cluster);
        if (alone && !command_check_address_reachable(join->status.json,
                                                      json_string_value(address), NULL, error))
            return wire_fail_prefix(
                error, "link %zu must be replaced first (gantry cluster link): ", link);

        join->links[count] = (int)link;
        join->addresses[count++] = json_string_value(address);
    }

    if (count < LINKS && join->given[1])
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "link1",
                               "cluster %s has only one link: give its address with --link0",
                               join->cluster);
    return TRUE;
}

static gboolean inspect_cluster_member(Join *join, GError **error)
{
    join->status = cluster_status_result(await_quorate_status(join, error));
    if (!join->status.json)
        return FALSE;
    join->interfaces = command_call_rpc(join->cmd, join->member, "link.list", NULL, error);
    if (!join->interfaces)
        return FALSE;
    if (!command_check_node_is_quorate(join->member, join->status.json, error))
        return FALSE;

    join->member_name = connection_name(join->member);
    join->cluster = WIRE_OR(join->status, cluster, "");
    if (json_is_object(join->status.device))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "cluster %s has a quorum device, which depends on the node count and "
                         "whose certificates a new node lacks: remove it first (gantry cluster "
                         "device remove), and add it again for an even number of nodes",
                         join->cluster);

    join->guests = fetch_guests(join, join->member, NULL);
    guest_numbers_mark_listed_taken(join->taken, join->guests);
    return read_member_links(join, error);
}

/* Checks the most recently added joiner. A node outside any cluster cannot have the name of an
 * online member, and two joiners cannot share a name. */
static gboolean check_node_name_unused(const Join *join, const char *name, GError **error)
{
    const char *whose = NULL;
    WIRE_EACH (member_item, node, join->status.nodes)
        if (node.member && g_ascii_strcasecmp(node.name, name) == 0)
            whose = "has a node of that name";
    for (guint i = 0; i + 1 < join->joiners->len; i++)
        if (g_ascii_strcasecmp(((const JoiningNode *)join->joiners->pdata[i])->name, name) == 0)
            whose = "would get two nodes of that name";

    if (!whose)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE,
                     "machine %s cannot join, because the cluster %s %s: run gantry node "
                     "rename NAME on the machine first",
                     name, join->cluster, whose);
}

static gboolean check_release(const char *node, const char *version, GError **error)
{
    if (wire_version_is_too_old(version))
        return wire_fail(error, WIRE_ERROR_STATE, "no node can join: " WIRE_TOO_OLD_FORMAT,
                         node, version);
    return TRUE;
}

static gboolean check_releases(const Join *join, Connection *joiner, GError **error)
{
    WIRE_EACH (member_item, node, join->status.nodes)
        if (!check_release(node.name, node.agent, error))
            return FALSE;

    return check_release(connection_name(joiner), connection_peer(joiner)->agent, error);
}

static gboolean inspect_joiner(Join *join, Connection *connection, GError **error)
{
    if (!check_releases(join, connection, error))
        return FALSE;

    JoiningNode *joiner = g_new0(JoiningNode, 1);
    joiner->connection = connection;
    joiner->name = connection_name(connection);
    g_ptr_array_add(join->joiners, joiner);

    g_autoptr(json_t) status =
        command_call_rpc(join->cmd, connection, "cluster.status", NULL, error);
    if (!status)
        return FALSE;
    g_autoptr(json_t) interfaces =
        command_call_rpc(join->cmd, connection, "link.list", NULL, error);
    if (!interfaces)
        return FALSE;

    const ClusterStatusResult seen = cluster_status_result(status);
    const char *present = seen.cluster;
    if (present && (strcmp(present, join->cluster) != 0 || seen.quorate))
        return wire_fail(error, WIRE_ERROR_STATE, "%s is in the cluster %s already",
                         joiner->name, present);
    if (!present && !check_node_name_unused(join, joiner->name, error))
        return FALSE;

    joiner->guests = fetch_guests(join, connection, joiner->name);
    reserve_former_guest_ids(join, joiner);
    WIRE_EACH (cluster_guest_item, known, joiner->guests ? join->guests : NULL)
        if (g_str_equal(WIRE_OR(known, node, ""), joiner->name) &&
            !wire_array_find(joiner->guests, "native", WIRE_OR(known, native, "")))
            command_print_warning(
                "the cluster lists %s %s on %s, which does not have it. "
                "After the join, restore the guest's definition from the cluster "
                "with 'gantry guest take'.",
                WIRE_OR(known, id, ""), WIRE_OR(known, name, ""), joiner->name);
    joiner->changes = guest_numbers_plan_renumbering(join->taken, joiner->guests);
    if (joiner->changes->len > 0 && wire_version_is_older(connection_peer(connection)->agent))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s cannot join yet: its guests get new numbers, and with Gantry %s "
                         "they would lose track of their backups. Upgrade it first",
                         joiner->name, connection_peer(connection)->agent);

    if (!choose_link_addresses(join, joiner, interfaces, error))
        return FALSE;
    for (int i = 0; !present && i < LINKS && joiner->addresses[i]; i++)
        if (!command_check_address_reachable(status, joiner->addresses[i],
                                             i ? "link1" : "link0", error))
            return FALSE;
    return TRUE;
}

/* Two clusters may have one name, and nodes of one name, but not the same addresses too. */
static gboolean has_joined(const Join *join, Connection *connection)
{
    const MemberItem listed =
        member_item(wire_array_find(join->status.nodes, "name", connection_name(connection)));
    if (!listed.member)
        return FALSE;

    g_autoptr(json_t) status =
        command_call_rpc(join->cmd, connection, "cluster.status", NULL, NULL);
    return json_equal(listed.addresses, command_get_node_corosync_addresses(status));
}

static gboolean inspect_nodes(Join *join, GError **error)
{
    WireStrings nodes = join_arguments(join->cmd->params).node;
    if (nodes.count > 1 && (join->given[0] || join->given[1]))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "link0",
                               "addresses can be given for one node at a time");

    if (!inspect_cluster_member(join, error))
        return FALSE;
    STRINGS_EACH (target, nodes) {
        const ClientNode *node = client_connect_node(join->cmd->client, target, error);
        if (!node)
            return FALSE;

        if (nodes.count > 1 && has_joined(join, node->connection))
            command_print_notice("%s is a member already", connection_name(node->connection));
        else if (!inspect_joiner(join, node->connection, error))
            return FALSE;
    }

    if (join->joiners->len == 0)
        return wire_fail(error, WIRE_ERROR_STATE, "they are in the cluster %s already",
                         join->cluster);
    return TRUE;
}

/* ---- the plan ---- */

static void append_renumbered_guests(GString *text, const Join *join)
{
    const gsize start = text->len;
    PTR_EACH (const JoiningNode, joiner, join->joiners) {
        PTR_EACH (const NumberChange, change, joiner->changes) {
            if (text->len == start)
                g_string_append(text, "\nGuests whose numbers are taken are renumbered; tags, "
                                      "notes and everything else are kept:\n\n");
            g_string_append_printf(text, "  %-16s %s %s becomes number %d\n", joiner->name,
                                   change->id, change->name, change->number);
        }
    }
}

static void append_backup_keys(GString *text, const Join *join, const JoiningNode *joiner)
{
    g_autoptr(json_t) answer =
        command_call_rpc(join->cmd, joiner->connection, "backup.keys", NULL, NULL);
    WIRE_EACH (backup_key_item, key, backup_keys_result(answer).keys)
        g_string_append_printf(text, "\n%s has the backup key %s, which the cluster gets.\n",
                               joiner->name, WIRE_OR(key, name, ""));
}

static void print_plan(const Join *join)
{
    size_t size = json_array_size(join->status.nodes);
    g_autoptr(GString) text = g_string_new(NULL);
    g_string_append_printf(
        text, "Cluster %s has %zu node%s and config version %d. To join:\n\n", join->cluster,
        size, size == 1 ? "" : "s", (int)join->status.config_version);
    PTR_EACH (const JoiningNode, joiner, join->joiners) {
        for (int i = 0; i < LINKS && joiner->addresses[i]; i++)
            g_string_append_printf(text, "  %-12s link %d  %-16s in the network of %s\n",
                                   i ? "" : joiner->name, join->links[i], joiner->addresses[i],
                                   join->addresses[i]);
    }

    g_string_append(text, "\nEach joining node gets the cluster's key and corosync.conf, and "
                          "restarts corosync; its guests keep running. The existing members "
                          "reload corosync.conf; nothing restarts there.\n");
    if (size == 1)
        g_string_append(text, "The single-node cluster loses quorum for a few seconds, until "
                              "the first node has joined.\n");

    PTR_EACH (const JoiningNode, joiner, join->joiners)
        append_backup_keys(text, join, joiner);

    gsize usual = text->len;
    append_renumbered_guests(text, join);
    command_print_prose(join->cmd, "%s", text->str);
    if (join->cmd->quiet && text->len > usual) /* always report renumbered guests */
        command_print_notice("%s", text->str + usual);
}

/* ---- joining ---- */

/* Cancels cluster.add on the existing member, which still waits for the failed new node. */
static void cancel_cluster_add_task(const Join *join, const char *task)
{
    g_autoptr(json_t) cancelled = command_send_rpc(join->cmd, join->member, "task.cancel",
                                                   command_build_task_id_params(task), NULL);
    g_autoptr(json_t) ended =
        cancelled ? command_wait_task(join->cmd, join->member, task, NULL) : NULL;
}

static gboolean join_node_to_cluster(const Join *join, const JoiningNode *joiner,
                                     GError **error)
{
    ClusterAddParams params = {
        .node = joiner->name, .link0 = joiner->addresses[0], .link1 = joiner->addresses[1]};
    g_autoptr(json_t) added = command_call_rpc(join->cmd, join->member, "cluster.add",
                                               cluster_add_params_json(&params), error);
    if (!added)
        return FALSE;

    const TaskReply reply = task_reply(added);
    const char *task = WIRE_OR(reply, task, NULL);
    ClusterAcceptParams accept = cluster_accept_params(added);
    if (!command_run_task(join->cmd, joiner->connection, "cluster.accept",
                          cluster_accept_params_json(&accept), error)) {
        if (task)
            cancel_cluster_add_task(join, task);
        return FALSE;
    }

    if (!task || command_await_node_task(join->cmd, join->member, task, error))
        return TRUE;
    return wire_fail_prefix(error,
                            "%s has the cluster's files but is not a member (gantry -H %s "
                            "cluster leave --alone removes them): ",
                            joiner->name, joiner->name);
}

/* A join opens no port by itself, so the new node may be the only one without the API. */
void join_warn_if_api_is_off(const CommandContext *cmd, const json_t *member_api,
                             Connection *joiner)
{
    if (!api_status_result(member_api).on)
        return;

    g_autoptr(json_t) own = command_send_rpc(cmd, joiner, "api.status", json_object(), NULL);
    const ApiStatusResult api = api_status_result(own);
    if (!WIRE_OR(api, on, true))
        command_print_warning("the cluster serves Proxmox VE's API, but %s does not: run "
                              "'gantry api enable' again",
                              connection_name(joiner));
}

static gboolean join_nodes_to_cluster(const Join *join, GError **error)
{
    g_autoptr(json_t) rows = json_array();
    g_autoptr(json_t) api =
        command_send_rpc(join->cmd, join->member, "api.status", json_object(), NULL);
    PTR_EACH (const JoiningNode, joiner, join->joiners) {
        gboolean filtered = firewall_is_enabled_on_node(join->cmd, joiner->connection);
        if (!join_node_to_cluster(join, joiner, error))
            return FALSE;
        firewall_check_access_after_join(join->cmd, join->member, joiner->connection, filtered);
        join_warn_if_api_is_off(join->cmd, api, joiner->connection);

        command_print_prose(join->cmd, "%s is a member of %s\n", joiner->name, join->cluster);
        json_array_append_new(
            rows, json_pack("{s:s,s:s}", "node", joiner->name, "cluster", join->cluster));
    }

    return command_is_human_output(join->cmd) || command_print_result(join->cmd, rows);
}

static Join cluster_join_state_init(const CommandContext *cmd)
{
    ClusterAddParams params = cluster_add_params(cmd->params);
    return (Join){.cmd = cmd,
                  .given = {params.link0, params.link1},
                  .joiners = g_ptr_array_new_with_free_func(joining_node_free),
                  .taken = guest_numbers_new_owner_map()};
}

static void cluster_join_state_clear(Join *join)
{
    g_ptr_array_unref(join->joiners);
    g_hash_table_unref(join->taken);
    json_decref(join->guests);
    json_decref(join->status.json);
    json_decref(join->interfaces);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Join, cluster_join_state_clear)

gboolean command_cluster_join(const CommandContext *cmd, GError **error)
{
    g_auto(Join) join = cluster_join_state_init(cmd);
    join.member = command_find_connection(cmd, error);
    if (!join.member || !inspect_nodes(&join, error))
        return FALSE;
    print_plan(&join);
    return command_ask_to_continue(cmd, "changed", error) &&
           join_nodes_to_cluster(&join, error);
}

/* Plans a join by invitation. Quorum and the quorum device are not checked here: the inviting
 * member checks them when it issues the invitation, and again during the join. */
gboolean join_show_plan_for_invitation(const CommandContext *cmd, const json_t *offer,
                                       Connection *joiner, char *addresses[2], GError **error)
{
    g_auto(Join) join = cluster_join_state_init(cmd);
    join.member_name = cluster_invitation_result(offer).node;
    join.status = cluster_status_result(json_incref(json_object_get(offer, "cluster.status")));
    join.interfaces = json_incref(json_object_get(offer, "link.list"));
    join.guests =
        json_deep_copy(cluster_guests_result(json_object_get(offer, "cluster.guests")).guests);
    join.cluster = WIRE_OR(join.status, cluster, "");
    guest_numbers_mark_retired(join.taken, json_object_get(offer, "cluster.guests"));
    guest_numbers_mark_listed_taken(join.taken, join.guests);

    if (!read_member_links(&join, error) || !inspect_joiner(&join, joiner, error))
        return FALSE;

    print_plan(&join);
    for (int i = 0; i < LINKS; i++)
        addresses[i] = g_strdup(((const JoiningNode *)join.joiners->pdata[0])->addresses[i]);
    return TRUE;
}
