#include "tui/app/problem_feed.h"

#include "backend/base/each.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

enum { DEADLINE = 30000, GATHER = 100 }; /* ms */
/* Seconds. A failed task expires without notice. */
enum { ASK_AGAIN = 15 };

typedef struct {
    ProblemFeed *feed;
    guint node;
    ClusterCall *call;
    gint64 due;              /* monotonic */
    gint64 findings_changed; /* the node's, when it was last asked */
} Source;

struct ProblemFeed {
    Cluster *cluster;
    Model *model;
    void (*changed)(gpointer user);
    gpointer user;
    guint timer;
    Source sources[MODEL_NODES_MAX];
    json_t *lists[MODEL_NODES_MAX];
};

/* Without an answer, the node's alarms are shown, which the watch keeps current. */
static void on_listed(const json_t *result, const GError *error, gpointer user)
{
    Source *source = user;
    ProblemFeed *feed = source->feed;
    g_autoptr(json_t) before = feed->lists[source->node];
    json_t *problems = json_deep_copy(problem_list_result(result).problems);

    source->call = NULL;
    feed->lists[source->node] = problems;

    if (error || json_array_size(problems) > 0)
        source->due = MIN(source->due, g_get_monotonic_time() + ASK_AGAIN * G_TIME_SPAN_SECOND);
    if (feed->changed && before != problems && !json_equal(before, problems))
        feed->changed(feed->user);
}

void problem_feed_poll(ProblemFeed *feed)
{
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(feed->model, OBJECT_NODE)) {
        Source *source = &feed->sources[node->base.node];
        if (source->call || node->connection != MODEL_CONNECTION_UP || node->ready != TRUE)
            continue;
        if (g_get_monotonic_time() < source->due &&
            source->findings_changed == node->findings_changed)
            continue;

        json_t *params = json_pack("{s:b}", "tasks", TRUE);
        *source = (Source){feed, node->base.node, .due = G_MAXINT64,
                           .findings_changed = node->findings_changed};
        source->call = cluster_call(feed->cluster, source->node, "problem.list", params,
                                    DEADLINE, on_listed, source);
    }
}

static gboolean on_gathered(gpointer user)
{
    ProblemFeed *feed = user;
    feed->timer = 0;
    problem_feed_poll(feed);
    return G_SOURCE_REMOVE;
}

static void ask_soon(ProblemFeed *feed, guint node)
{
    feed->sources[node].due = 0;
    if (!feed->timer)
        feed->timer = g_timeout_add(GATHER, on_gathered, feed);
}

static void forget_node(ProblemFeed *feed, guint node)
{
    cluster_call_cancel(&feed->sources[node].call);
    g_clear_pointer(&feed->lists[node], json_decref);
    feed->sources[node].due = 0;
}

static void on_model_changed(ModelChange change, ModelObject *object, guint64 fields,
                             gpointer user)
{
    ProblemFeed *feed = user;

    if (object->kind == OBJECT_ALARM) {
        /* The model shows only one node's copy of some alarms. */
        for (guint node = 0; node < model_node_count(feed->model); node++)
            if (node == object->node || g_str_has_prefix(object->id, "cluster/"))
                ask_soon(feed, node);
    } else if (object->kind == OBJECT_TASK) {
        if (g_strcmp0(((ModelTask *)object)->state, "failed") == 0)
            ask_soon(feed, object->node);
    } else if (object->kind == OBJECT_NODE) {
        if (change == MODEL_GONE || ((ModelNode *)object)->connection != MODEL_CONNECTION_UP)
            forget_node(feed, object->node);
    }
}

ProblemFeed *problem_feed_new(Cluster *cluster, void (*changed)(gpointer user), gpointer user)
{
    ProblemFeed *feed = g_new0(ProblemFeed, 1);
    feed->cluster = cluster;
    feed->model = cluster_get_inventory_model(cluster);
    feed->changed = changed;
    feed->user = user;
    model_add_change_listener(feed->model, on_model_changed, feed);
    return feed;
}

void problem_feed_free(ProblemFeed *feed)
{
    model_remove_change_listener(feed->model, on_model_changed, feed);
    g_clear_handle_id(&feed->timer, g_source_remove);
    for (guint node = 0; node < MODEL_NODES_MAX; node++)
        forget_node(feed, node);
    g_free(feed);
}

bool problem_feed_is_asking(const ProblemFeed *feed)
{
    for (guint node = 0; node < MODEL_NODES_MAX; node++)
        if (feed->sources[node].call)
            return true;
    return false;
}

json_t *const *problem_feed_get_lists(const ProblemFeed *feed)
{
    return feed->lists;
}
