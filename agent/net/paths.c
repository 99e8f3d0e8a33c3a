#include "agent/net/paths.h"

#include "agent/cluster/cluster.h"
#include "agent/core/alarms.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"

enum { ROUNDS_TO_FAIL = 5, ROUNDS_TO_RECOVER = 2, FAULTS_NAMED = 3 };

/* A path that has lost a probe. */
typedef struct {
    char *name, *node, *alarm, *fault, *advice;
    guint lost, passed; /* rounds in a row */
    gint64 lost_at;     /* monotonic */
    gboolean is_current;
} Suspect;

struct PathTally {
    Agent *agent;
    GHashTable *suspects; /* by "NAME NODE" */
};

static void suspect_free(gpointer data)
{
    Suspect *suspect = data;
    g_free(suspect->name);
    g_free(suspect->node);
    g_free(suspect->alarm);
    g_free(suspect->fault);
    g_free(suspect->advice);
    g_free(suspect);
}

static gboolean has_failed(const Suspect *suspect)
{
    return suspect->lost >= ROUNDS_TO_FAIL;
}

static void count_loss(const PathTally *tally, Suspect *suspect, const PathResult *result)
{
    ClusterManager *cluster = tally->agent->cluster;
    if (!has_failed(suspect)) {
        const gint64 heard = cluster_manager_last_heard_agent(cluster, result->node);
        suspect->lost = heard > suspect->lost_at ? suspect->lost + 1 : 1;
        suspect->lost_at = g_get_monotonic_time();
        cluster_manager_ping_agents(cluster);
    }

    suspect->passed = 0;
    suspect->is_current = TRUE;
    text_replace_owned(&suspect->alarm, problem_format_key(result->type, result->wire));
    text_replace_with_copy(&suspect->fault, result->fault);
    text_replace_with_copy(&suspect->advice, result->advice);
}

void path_tally_add(PathTally *tally, const PathResult *result)
{
    g_autofree char *path = g_strconcat(result->name, " ", result->node, NULL);
    Suspect *suspect = g_hash_table_lookup(tally->suspects, path);

    if (result->state == PATH_WHOLE) {
        if (suspect && has_failed(suspect))
            suspect->is_current = ++suspect->passed < ROUNDS_TO_RECOVER;
        return;
    }

    if (!suspect) {
        suspect = g_new0(Suspect, 1);
        suspect->name = g_strdup(result->name);
        suspect->node = g_strdup(result->node);
        g_hash_table_insert(tally->suspects, g_steal_pointer(&path), suspect);
    }
    count_loss(tally, suspect, result);
}

/* The object is the end that the failed paths have in common, so that all nodes name the one
 * with the bad port. */
static void add_alarm(const PathTally *tally, AlarmList *list, const char *key,
                      const char *advice)
{
    g_autoptr(GString) faults = g_string_new(NULL);
    const char *object = NULL;
    guint count = 0;
    HASH_EACH (const Suspect, suspect, tally->suspects) {
        if (!has_failed(suspect) || !g_str_equal(suspect->alarm, key))
            continue;

        if (!object)
            object = suspect->node;
        else if (!g_str_equal(object, suspect->node))
            object = tally->agent->node;

        if (count++ < FAULTS_NAMED)
            text_append_item(faults, "; ", "%s", suspect->fault);
    }
    if (count > FAULTS_NAMED)
        g_string_append_printf(faults, "; and %u more", count - FAULTS_NAMED);

    g_autofree char *wire = NULL;
    const ProblemType type = problem_parse_key(key, &wire);
    alarm_list_add(list, EVENT_ERROR, type, wire, object, "%s: %s", faults->str, advice);
}

void path_tally_end_round(PathTally *tally)
{
    g_autoptr(json_t) failed = json_object(); /* the advice of each alarm, by its key */

    HASH_EACH (Suspect, suspect, tally->suspects) {
        if (!suspect->is_current) {
            HASH_REMOVE(suspect);
            continue;
        }

        suspect->is_current = FALSE;
        if (has_failed(suspect))
            wire_set_string(failed, suspect->alarm, suspect->advice);
    }

    AlarmList *list = alarm_list_new();
    JSON_MEMBERS (key, advice, failed)
        add_alarm(tally, list, key, json_string_value(advice));
    alarms_replace(tally->agent->alarms, tally, list);
}

json_t *path_tally_list_faults(const PathTally *tally)
{
    json_t *faults = json_object();
    HASH_EACH (const Suspect, suspect, tally->suspects)
        if (has_failed(suspect))
            wire_set_string(faults, suspect->name, suspect->fault);
    return faults;
}

PathTally *path_tally_new(Agent *agent)
{
    PathTally *tally = g_new0(PathTally, 1);
    tally->agent = agent;
    tally->suspects = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, suspect_free);
    return tally;
}

void path_tally_free(PathTally *tally)
{
    g_hash_table_unref(tally->suspects);
    g_free(tally);
}
