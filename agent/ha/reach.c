#include "agent/ha/reach.h"

#include "agent/cluster/cluster.h"
#include "agent/peer/session.h"
#include "backend/wire/message.h"

enum { DEADLINE = 60000, DEFINITION_PATIENCE = 15000, ASK_EVERY = 200 }; /* ms */

typedef struct {
    char *own, *guest;
    guint port;
    GPtrArray *nodes;
} Question;

static void question_free(gpointer data)
{
    Question *question = data;
    g_ptr_array_unref(question->nodes);
    g_free(question->own);
    g_free(question->guest);
    g_free(question);
}

static void note_answer(json_t *lacks, const char *node, const json_t *answer)
{
    const char *id;
    json_t *guest;
    json_object_foreach(json_object_get(answer, "guests"), id, guest)
    {
        json_t *known = json_object_get(lacks, id);
        if (json_object_get(guest, "obstacle"))
            continue;
        if (!known)
            json_object_set_new(lacks, id, known = json_object());
        /* Version 0.1.0 tells of disks only. */
        const char *disks = wire_get_string(guest, "unreached", "");
        json_object_set_new(known, node, wire_string(wire_get_string(guest, "lacks", disks)));
    }
}

/* NULL when the node does not answer. A guest that was made a moment ago has no definition in
 * that node's store yet, and the node can't judge the guest before the definition has come. */
static json_t *ask_node(PeerTarget to, const Question *question, gint64 until)
{
    for (;;) {
        json_t *params =
            json_pack("{s:o,s:b}", "node", wire_string(question->own), "managed", TRUE);
        if (question->guest)
            json_object_set_new(params, "guest", wire_string(question->guest));
        json_t *answer = peer_call(to, "recovery.look", params, NULL);
        if (!answer || !question->guest || g_get_monotonic_time() > until)
            return answer;
        const json_t *guest =
            json_object_get(json_object_get(answer, "guests"), question->guest);
        if (guest && !json_object_get(guest, "obstacle"))
            return answer;
        json_decref(answer);
        g_usleep(ASK_EVERY * G_TIME_SPAN_MILLISECOND);
    }
}

static gpointer run(gpointer data, GError **error)
{
    const Question *question = data;

    g_autoptr(PeerBook) book = peer_book_read(error);
    gint64 until = g_get_monotonic_time() + DEFINITION_PATIENCE * G_TIME_SPAN_MILLISECOND;
    json_t *lacks = book ? json_object() : NULL;
    for (guint i = 0; book && i < question->nodes->len; i++) {
        const PeerTarget to = {.person = "ha",
                               .own = question->own,
                               .node = question->nodes->pdata[i],
                               .port = question->port,
                               .book = book};
        g_autoptr(json_t) answer = ask_node(to, question, until);
        note_answer(lacks, to.node, answer);
    }
    return lacks;
}

typedef struct {
    HaReachDone done;
    gpointer user;
} Asker;

static void on_answers(gpointer result, const GError *error, gpointer user)
{
    g_autofree Asker *asker = user;
    g_autoptr(json_t) lacks = result ? result : json_object();
    asker->done(lacks, asker->user);
}

void ha_reach_ask(Agent *agent, const json_t *nodes, const char *guest, HaReachDone done,
                  gpointer user)
{
    size_t index;
    const json_t *node;
    Question *question = g_new(Question, 1);
    Asker *asker = g_new(Asker, 1);
    *asker = (Asker){done, user};
    *question = (Question){.own = g_strdup(agent->node),
                           .guest = g_strdup(guest),
                           .port = agent->config->cluster_port,
                           .nodes = g_ptr_array_new_with_free_func(g_free)};
    json_array_foreach(nodes, index, node)
    {
        const char *name = wire_get_string(node, "name", "");
        if (!g_str_equal(name, agent->node) &&
            !g_hash_table_contains(cluster_part_lost(agent->cluster), name))
            g_ptr_array_add(question->nodes, g_strdup(name));
    }
    worker_submit(agent->workers, &(WorkerJob){.key = "ha: other nodes",
                                               .deadline = DEADLINE,
                                               .run = run,
                                               .data = question,
                                               .free_data = question_free,
                                               .free_result = wire_json_free,
                                               .done = on_answers,
                                               .user = asker});
}

void ha_reach_merge(const json_t *lacks, const HaGuestDocument *before, json_t **unfit,
                    json_t **reasons)
{
    const char *node;
    json_t *what;
    size_t index;
    *unfit = json_array();
    *reasons = json_object();
    json_array_foreach(before->unfit, index, what)
    {
        node = json_string_value(what);
        if (!json_object_get(lacks, node) && !g_str_equal(node, before->node))
            json_object_set_new(*reasons, node,
                                wire_string(wire_get_string(before->lacks, node, "its disks")));
    }
    json_object_foreach((json_t *)(gintptr)lacks, node, what)
    {
        if (*json_string_value(what))
            json_object_set(*reasons, node, what);
    }
    json_object_foreach(*reasons, node, what)
    {
        json_array_append_new(*unfit, wire_string(node));
    }
}

char *ha_reach_warning(const json_t *lacks, const char *name, const char *own)
{
    guint able = 0, unable = 0;
    const char *node;
    json_t *what;
    if (json_object_size(lacks) == 0)
        return g_strdup_printf("no other node has said whether it could start %s: see gantry "
                               "cluster status",
                               name);
    GString *text = g_string_new(NULL);
    json_object_foreach((json_t *)(gintptr)lacks, node, what)
    {
        if (!*json_string_value(what)) {
            able++;
            continue;
        }
        g_string_append_printf(text, "%s%s does not reach %s", unable++ ? ", " : "", node,
                               json_string_value(what));
    }
    g_string_prepend(text, ": ");
    if (able)
        g_string_prepend(text, " can't start everywhere");
    else
        g_string_prepend(text, " could start on no other node");
    g_string_prepend(text, name);
    if (!able)
        g_string_append_printf(text, ". When %s is lost it waits for it", own);
    return g_string_free(text, unable == 0);
}
