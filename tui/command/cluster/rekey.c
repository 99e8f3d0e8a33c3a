/* cluster rekey and cluster remove. A rekey sends the new key to each node over the user's
 * session, not between nodes, where a thief of the old key could pose as a member. */
#include "backend/base/text.h"
#include "backend/wire/params/cluster.h"
#include "backend/wire/params/results.h"
#include "tui/command/context.h"
#include "tui/command/steps.h"

#include <string.h>
#include <sys/random.h>

enum { KEY_BYTES = 256 /* getrandom() never does a short read at this size */ };
enum { NAMED_GUESTS_MAX = 12 };

static char *generate_random_key(GError **error)
{
    guint8 key[KEY_BYTES];
    if (getrandom(key, sizeof key, 0) != (ssize_t)sizeof key)
        return wire_fail_null(error, WIRE_ERROR_FAILED,
                              "cannot get random bytes on this machine");
    char *text = g_base64_encode(key, sizeof key);
    explicit_bzero(key, sizeof key);
    return text;
}

/* Sends the new corosync key to a node. The reply contains the key's name. */
static json_t *send_cluster_key(const CommandContext *cmd, Connection *connection,
                                const char *key, GError **error)
{
    return command_call_rpc(
        cmd, connection, "cluster.key_accept",
        cluster_key_accept_params_json(&(ClusterKeyAcceptParams){.key = key}), error);
}

static gboolean rotate_cluster_key(const CommandContext *cmd, Connection *member,
                                   const GPtrArray *others, GError **error)
{
    g_autofree char *key = generate_random_key(error);
    if (!key)
        return FALSE;

    g_autoptr(json_t) taken = send_cluster_key(cmd, member, key, error);
    gboolean ok = taken != NULL;
    for (guint i = 0; ok && i < others->len; i++) {
        g_autoptr(json_t) there = send_cluster_key(cmd, others->pdata[i], key, error);
        ok = there != NULL;
    }
    explicit_bzero(key, strlen(key));
    if (!ok)
        return FALSE;

    const ClusterRekeyParams reply = cluster_rekey_params(taken);
    ClusterRekeyParams params = {.key = WIRE_OR(reply, key, "")};
    return command_run_task(cmd, member, "cluster.rekey", cluster_rekey_params_json(&params),
                            error);
}

gboolean command_cluster_rekey(const CommandContext *cmd, GError **error)
{
    Connection *member;
    g_autoptr(json_t) status = command_get_quorate_cluster_status(cmd, &member, error);
    if (!status)
        return FALSE;
    g_autoptr(GPtrArray) others =
        command_connect_to_all_other_nodes(cmd, status, "its old key would lock it out", error);
    if (!others)
        return FALSE;

    const ClusterStatusResult seen = cluster_status_result(status);
    const char *cluster = WIRE_OR(seen, cluster, "");
    command_print_prose(
        cmd,
        "A new key for the cluster %s, of %u node%s.\n\nThe key is sent to each node over "
        "your own session, then all nodes switch to it at once. Nothing restarts and "
        "guests are not affected. Copies of the old key no longer give access.\n",
        cluster, others->len + 1, others->len ? "s" : "");
    if (!command_ask_to_continue(cmd, "changed", error))
        return FALSE;

    if (!rotate_cluster_key(cmd, member, others, error))
        return FALSE;
    return command_print_prose_or_data(cmd, json_pack("{s:s}", "cluster", cluster),
                                       "the cluster has a new key\n");
}

/* If the agent does not answer, the removal itself says why. */
static void warn_of_remaining_guests(const CommandContext *cmd, const char *node)
{
    Connection *connection = command_find_connection(cmd, NULL);
    if (!connection)
        return;

    g_autoptr(json_t) listed = command_send_rpc(cmd, connection, "cluster.guests", NULL, NULL);
    g_autoptr(GString) names = g_string_new(NULL);
    guint count = 0;
    WIRE_EACH (cluster_guest_item, guest, cluster_guests_result(listed).guests) {
        if (g_strcmp0(guest.node, node) != 0)
            continue;

        count++;
        if (count <= NAMED_GUESTS_MAX)
            text_append_item(names, ", ", "%s", WIRE_OR(guest, name, guest.id));
    }

    if (count > NAMED_GUESTS_MAX)
        g_string_append_printf(names, " and %u more", count - NAMED_GUESTS_MAX);
    if (count)
        command_print_notice(
            "Warning: %s still has the guests %s: if it is lost, 'gantry guest recover %s' "
            "brings them to other nodes, also after its removal",
            node, names->str, node);
}

gboolean command_cluster_remove(const CommandContext *cmd, GError **error)
{
    warn_of_remaining_guests(cmd, cluster_remove_params(cmd->params).node);
    return command_run_method(cmd, error);
}
