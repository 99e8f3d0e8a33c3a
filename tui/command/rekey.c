/* cluster rekey, and cluster remove, which offers it. The new key goes to each node over this
 * person's session with it, not from node to node: who has the old key could read it there. */
#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/cluster.h"
#include "tui/command/act.h"

#include "tui/command/steps.h"

#include <string.h>
#include <sys/random.h>

enum { KEY_BYTES = 256 /* at most what getrandom() gives whole */ };

static char *make_key(GError **error)
{
    guint8 key[KEY_BYTES];
    if (getrandom(key, sizeof key, 0) != (ssize_t)sizeof key)
        return wire_fail_null(error, WIRE_ERROR_FAILED, "this machine gives no random numbers");
    char *text = g_base64_encode(key, sizeof key);
    explicit_bzero(key, sizeof key);
    return text;
}

/* The key's name, once that node has it. */
static char *hand_over(const Act *act, Connection *connection, const char *key, GError **error)
{
    g_autoptr(json_t) taken =
        steps_ask(act, connection, "cluster.key_accept", json_pack("{s:s}", "key", key), error);
    return taken ? g_strdup(wire_get_string(taken, "key", "")) : NULL;
}

static gboolean change_key(const Act *act, Connection *member, const GPtrArray *others,
                           GError **error)
{
    g_autofree char *key = make_key(error);
    g_autofree char *name = key ? hand_over(act, member, key, error) : NULL;
    gboolean good = name != NULL;
    for (guint i = 0; good && i < others->len; i++) {
        g_autofree char *there = hand_over(act, others->pdata[i], key, error);
        good = there != NULL;
    }
    if (key)
        explicit_bzero(key, strlen(key));
    return good &&
           steps_do(act, member, "cluster.rekey", json_pack("{s:s}", "key", name), error);
}

gboolean act_cluster_rekey(const Act *act, GError **error)
{
    Connection *member;
    g_autoptr(json_t) status = steps_cluster(act, &member, error);
    g_autoptr(GPtrArray) others =
        status ? steps_others(act, status, "it would not find it with the old key", error)
               : NULL;
    if (!others)
        return FALSE;
    const char *cluster = wire_get_string(status, "cluster", "");
    g_autofree char *text = g_strdup_printf(
        "A new key for the cluster %s, of %u nodes.\n\n"
        "Each node gets it over a session of yours, then all take it at once. Nothing restarts "
        "and no guest notices. Whoever has a copy of the old key gets in no more.\n",
        cluster, others->len + 1);
    steps_say(act, text);
    if (!steps_confirm(act, "changed", error) || !change_key(act, member, others, error))
        return FALSE;
    g_autoptr(json_t) done = json_pack("{s:s}", "cluster", cluster);
    return steps_end(act, done, "the cluster has a new key\n");
}

gboolean act_cluster_remove(const Act *act, GError **error)
{
    const char *node = cluster_remove_params(act->params).node;
    if (!act_change(act, error))
        return FALSE;
    if (act->no_wait || act->options->format != OUTPUT_TABLE || *act->status != 0)
        return TRUE;
    g_autofree char *text = g_strdup_printf(
        "%s still has the cluster's key, and so has whoever gets hold of its disk.\n", node);
    steps_say(act, text);
    if (act_agrees(act, "Make a new key? [y/N] ")) {
        json_object_set_new(act->params, "yes", json_true());
        return act_cluster_rekey(act, error);
    }
    steps_say(act, "gantry cluster rekey makes a new one.\n");
    return TRUE;
}
