#include "agent/firewall/lockout.h"

#include "agent/cluster/cluster.h"
#include "agent/firewall/documents.h"
#include "agent/firewall/site.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/firewall/logins.h"
#include "backend/wire/message.h"
#include "backend/wire/params/firewall.h"
#include "backend/wire/params/results.h"

#include <string.h>

#define ORIGIN "" /* pseudo node name for the node that the request comes from */
#define ADVICE "Add a rule for it first, or put it into the IP set management"

enum { ASK_DEADLINE = 20000 /* ms */, SSH_PORT = 22 };

/* Input of a node's lockout check. site: a FirewallSite. logins: an array of FirewallLogin. */
#define NODE_ACCESS(X) X(JSON, site) X(JSON, logins)
WIRE_STRUCT(NodeAccess, node_access, NODE_ACCESS)

/* ---- querying the nodes ---- */

/* dest may be NULL. A dual-stack socket shows IPv4 addresses with the prefix ::ffff:. */
static json_t *describe_local_login(const Agent *agent, const char *source, const char *dest,
                                    gint64 port)
{
    g_autofree char *iface = NULL, *own = NULL;
    if (g_str_has_prefix(source, "::ffff:") && strchr(source, '.'))
        source += strlen("::ffff:");
    firewall_find_route_source_address(agent, source, strchr(source, ':') ? 6 : 4, &iface,
                                       &own);
    return firewall_login_json(&(FirewallLogin){source, dest ? dest : own, port, iface});
}

static gboolean is_loopback(const json_t *login)
{
    const char *source = firewall_login(login).source;
    return g_str_has_prefix(source, "127.") || g_str_equal(source, "::1");
}

/* Describes this node's addresses and SSH logins. Logins that come from other nodes count only
 * if there are no direct ones, since they may bypass the very rule that locks a user out. */
json_t *firewall_networks_and_logins_json(const Agent *agent, const json_t *logins)
{
    g_autoptr(json_t) site = firewall_read_node_networks(agent), direct = json_array(),
                      detours = json_array();
    WIRE_EACH (firewall_login, login, logins)
        if (!is_loopback(login.json))
            json_array_append_new(
                wire_strings_contain(firewall_site(site).members, login.source) ? detours
                                                                                : direct,
                describe_local_login(agent, login.source, login.dest, login.port));
    return node_access_json(&(NodeAccess){site, json_array_size(direct) ? direct : detours});
}

#define ACCESS_QUERY(X) X(STRING, socket) X(STRING, own) X(STRING, origin) X(STRINGS, nodes)
WIRE_STRUCT(AccessQuery, access_query, ACCESS_QUERY)

static gpointer query_access_paths(gpointer data, GError **error)
{
    const AccessQuery query = access_query(data);
    json_t *access_paths = json_object();

    STRINGS_EACH (node, query.nodes) {
        const char *other = g_str_equal(node, query.own) ? NULL : node;
        g_autoptr(json_t) status =
            agent_call_node(query.socket, other, "firewall.status",
                            firewall_status_params_json(&(FirewallStatusParams){true}), NULL);
        (void)json_object_set(access_paths, node, json_object_get(status, "ways"));
    }

    (void)json_object_set(access_paths, ORIGIN, json_object_get(access_paths, query.origin));
    return access_paths;
}

void firewall_query_ssh_logins(const Agent *agent, const char *origin, const json_t *nodes,
                               WorkerDone done, gpointer user)
{
    origin = origin ? origin : agent->node;
    g_autoptr(json_t) known = cluster_manager_list_nodes(agent->cluster),
                      asked = json_pack("[s]", origin);
    WIRE_EACH (cluster_node_item, node, known) {
        const char *name = WIRE_OR(node, name, origin);
        if (node.member && wire_array_has(nodes, name) && !wire_array_has(asked, name))
            wire_array_add(asked, name);
    }

    g_autoptr(json_t) query = access_query_json(&(AccessQuery){
        agent->config->socket, agent->node, origin, wire_strings_from_json(asked)});
    worker_submit_json_in_out(agent->workers, "the logins of nodes", ASK_DEADLINE,
                              query_access_paths, json_deep_copy(query), done, user);
}

/* ---- comparing one node's old and new rules ---- */

enum { BEFORE, AFTER, TIMES };

typedef struct {
    const char *name;
    json_t *site, *logins;
    FirewallFile *cluster[TIMES], *host[TIMES];
    FirewallPolicy *policy[TIMES];
} Node;

static void node_clear(Node *node)
{
    for (int time = 0; time < TIMES; time++) {
        firewall_policy_free(node->policy[time]);
        firewall_file_free(node->cluster[time]);
        firewall_file_free(node->host[time]);
    }
    json_decref(node->site);
    json_decref(node->logins);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Node, node_clear)

/* Returns a copy of the SSH login `here` as if it were made to `node`, assuming that the node's
 * interfaces have the same names. */
static json_t *translate_login_to_node(const Node *node, const json_t *here)
{
    FirewallLogin login = firewall_login(here);
    const WireStrings local = firewall_site(node->site).local;
    g_autofree char *dest = NULL;
    for (gsize i = 0; !dest && i < local.count; i++) {
        const char *network = wire_strings_get_nth(local, i);
        if (!strchr(network, ':') == !strchr(login.source, ':'))
            dest = g_strndup(network, strcspn(network, "/"));
    }

    login.dest = dest ? dest : login.dest;
    return firewall_login_json(&login);
}

static Node load_node_firewall_policies(const Agent *agent, const json_t *access_paths,
                                        const json_t *trial, const char *name)
{
    const json_t *report = json_object_get(access_paths, name);
    Node node = {name,
                 report ? json_deep_copy(node_access(report).site)
                        : firewall_read_node_networks(agent),
                 json_array()};

    (void)json_array_extend(node.logins, json_object_get(report, "logins"));
    if (!json_array_size(node.logins))
        JSON_EACH (login, node_access(json_object_get(access_paths, ORIGIN)).logins)
            json_array_append_new(node.logins, translate_login_to_node(&node, login));

    const FirewallSite site = firewall_site(node.site);
    for (int time = 0; time < TIMES; time++) {
        const json_t *texts = time == AFTER ? trial : NULL;
        node.cluster[time] =
            firewall_read_file(agent->store, texts, FIREWALL_CLUSTER_PATH, FIREWALL_CLUSTER);
        node.host[time] = firewall_read_host_file(agent->store, texts, name);
        node.policy[time] = firewall_policy_new(&site, node.cluster[time], node.host[time]);
    }
    return node;
}

/* Returns the firewall rule that blocks this login BEFORE or AFTER the change, or NULL. */
static const FirewallStep *find_rule_that_blocks_login(const Node *node, int time,
                                                       const json_t *json)
{
    const FirewallLogin login = firewall_login(json);
    FirewallPacket packet = {.protocol = IPPROTO_TCP,
                             .sport = FIREWALL_CLIENT_PORT,
                             .dport = (int)login.port,
                             .iface = login.iface};
    if (!login.source || !firewall_range_parse(login.source, &packet.source))
        return NULL;
    packet.dest = packet.source;
    (void)firewall_range_parse(login.dest ? login.dest : login.source, &packet.dest);

    const FirewallStep *step =
        firewall_chain_evaluate(node->policy[time]->node[FIREWALL_IN], &packet);
    return step && step->verdict != FIREWALL_ACCEPT ? step : NULL;
}

static gboolean is_login_blocked_by_change(const Node *node, const json_t *login)
{
    return find_rule_that_blocks_login(node, AFTER, login) &&
           !find_rule_that_blocks_login(node, BEFORE, login);
}

/* ---- lockout check for an interactive user ---- */

static gboolean check_some_ssh_login_still_allowed(const Node *node, GError **error)
{
    const json_t *lost = NULL;
    JSON_EACH (login, node->logins) {
        if (!find_rule_that_blocks_login(node, AFTER, login))
            return TRUE;
        lost = is_login_blocked_by_change(node, login) ? login : lost;
    }
    if (lost)
        return wire_fail(error, WIRE_ERROR_UNREACHABLE,
                         "the new firewall rules would block SSH: %s could not log in to "
                         "%s again, because of '%s'",
                         firewall_login(lost).source, node->name,
                         find_rule_that_blocks_login(node, AFTER, lost)->origin->text);
    return TRUE;
}

gboolean firewall_check_lockout_for_human(const Agent *agent, const json_t *access_paths,
                                          const json_t *trial, GError **error)
{
    JSON_EACH (name, json_object_get(trial, "nodes")) {
        g_auto(Node) node =
            load_node_firewall_policies(agent, access_paths, trial, json_string_value(name));
        if (!check_some_ssh_login_still_allowed(&node, error))
            return FALSE;
    }
    return TRUE;
}

/* ---- lockout check for a program ---- */

static gboolean check_login_allowed(const Node *node, const json_t *login, const char *who,
                                    GError **error)
{
    if (!is_login_blocked_by_change(node, login))
        return TRUE;

    const FirewallLogin blocked = firewall_login(login);
    const FirewallStep *rule = find_rule_that_blocks_login(node, AFTER, login);
    return wire_fail(error, WIRE_ERROR_STATE,
                     "%s%s would no longer reach port %d of %s, because of '%s'. " ADVICE,
                     blocked.source, who, (int)blocked.port, node->name, rule->origin->text);
}

static gboolean check_ssh_logins_allowed(const Node *node, GError **error)
{
    JSON_EACH (login, node->logins) {
        const FirewallStep *step = find_rule_that_blocks_login(node, AFTER, login);
        if (step && !g_str_equal(step->origin->text, FIREWALL_BLACKLISTED) &&
            !check_login_allowed(node, login, ", from which somebody is logged in,", error))
            return FALSE;
    }
    if (firewall_chain_accepts_port(node->policy[AFTER]->node[FIREWALL_IN], SSH_PORT) ||
        !firewall_chain_accepts_port(node->policy[BEFORE]->node[FIREWALL_IN], SSH_PORT))
        return TRUE;
    return wire_fail(
        error, WIRE_ERROR_STATE,
        "nobody could reach port %d of %s any more. Accept SSH in an earlier rule, "
        "or make this change with 'gantry firewall', which tries it first",
        SSH_PORT, node->name);
}

gboolean firewall_check_lockout_for_script(const Agent *agent, const json_t *access_paths,
                                           const json_t *trial, const char *client,
                                           GError **error)
{
    g_auto(GStrv) words = g_strsplit(client, " ", 2);
    g_autoptr(json_t) here =
        g_strv_length(words) == 2
            ? describe_local_login(agent, words[0], NULL, g_ascii_strtoll(words[1], NULL, 10))
            : NULL;

    JSON_EACH (name, json_object_get(trial, "nodes")) {
        g_auto(Node) node =
            load_node_firewall_policies(agent, access_paths, trial, json_string_value(name));

        if (here && !is_loopback(here)) {
            g_autoptr(json_t) own = g_str_equal(node.name, agent->node)
                                        ? json_incref(here)
                                        : translate_login_to_node(&node, here);
            if (!check_login_allowed(&node, own, "", error))
                return FALSE;
        }
        if (!check_ssh_logins_allowed(&node, error))
            return FALSE;
    }
    return TRUE;
}
