/* ha - leases and the manager of high availability against bad days, from a seed.
 *
 *     ha [--seed N] [--runs N] [--events N] [--nodes N] [--fault NAME] [--trace]
 *
 * Runs worlds (ha_world.h) one after another, each from its own seed, until so many events have
 * passed or so many runs. The first promise that is broken ends it: the seed of that run is
 * printed, and `ha --seed N --runs 1 --trace` tells what happened.
 *
 * With --fault the rule is broken in the way named (backend/ha/faults.h), and it is the aim
 * that a guest runs twice, or is taken from a node that restarts and said so: the exit status
 * is 0 when one did, within the events given.
 */
#include "backend/ha/faults.h"
#include "tests/sim/ha_world.h"

#include <stdio.h>

enum { RUN_EVENTS = 20000 };

static const struct {
    const char *name;
    guint fault;
} faults[] = {
    {"long-lease", HA_FAULT_LONG_LEASE},     {"minority", HA_FAULT_MINORITY},
    {"feed-always", HA_FAULT_FEED_ALWAYS},   {"impatient", HA_FAULT_IMPATIENT},
    {"not-quiet", HA_FAULT_NOT_QUIET},       {"old-proof", HA_FAULT_OLD_PROOF},
    {"no-claim", HA_FAULT_NO_CLAIM},         {"any-session", HA_FAULT_ANY_SESSION},
    {"one-end", HA_FAULT_ONE_END},           {"same-sessions", HA_FAULT_SAME_SESSIONS},
    {"early-gift", HA_FAULT_EARLY_GIFT},     {"no-return", HA_FAULT_NO_RETURN},
    {"stretch", HA_FAULT_STRETCH},           {"short-memory", HA_FAULT_SHORT_MEMORY},
    {"early-disarm", HA_FAULT_EARLY_DISARM}, {"no-flush", HA_FAULT_NO_FLUSH},
    {"two-sole", HA_FAULT_TWO_SOLE},         {"early-give", HA_FAULT_EARLY_GIVE},
    {"old-sole", HA_FAULT_OLD_SOLE},         {"unlisted", HA_FAULT_UNLISTED},
    {"no-wait", HA_FAULT_NO_WAIT},           {"early-thaw", HA_FAULT_EARLY_THAW},
    {"long-hold", HA_FAULT_LONG_HOLD},       {"old-hold", HA_FAULT_OLD_HOLD},
};

#ifdef HA_MUTANTS
guint ha_faults;
#endif

static gboolean set_fault(const char *name)
{
#ifdef HA_MUTANTS
    for (size_t i = 0; i < G_N_ELEMENTS(faults); i++)
        if (g_str_equal(faults[i].name, name)) {
            ha_faults = faults[i].fault;
            return TRUE;
        }
    fprintf(stderr, "ha: there is no fault '%s'\n", name);
#else
    fprintf(stderr, "ha: this is built without faults, %zu of which are known\n",
            G_N_ELEMENTS(faults));
#endif
    return FALSE;
}

int main(int argc, char **argv)
{
    gint64 seed = 1, runs = G_MAXINT64, limit = 100000, events = 0, done = 0, worst = 0;
    int nodes = LEASE_NODES_MAX;
    gboolean is_traced = FALSE, ok = TRUE;
    g_autofree char *fault = NULL;
    g_autoptr(GError) error = NULL;
    const GOptionEntry entries[] = {
        {"seed", 0, 0, G_OPTION_ARG_INT64, &seed, "of the first run", "N"},
        {"runs", 0, 0, G_OPTION_ARG_INT64, &runs, "at most", "N"},
        {"events", 0, 0, G_OPTION_ARG_INT64, &limit, "of all runs", "N"},
        {"nodes", 0, 0, G_OPTION_ARG_INT, &nodes, "at most, from 2", "N"},
        {"fault", 0, 0, G_OPTION_ARG_STRING, &fault, "to be found out", "NAME"},
        {"trace", 0, 0, G_OPTION_ARG_NONE, &is_traced, "tell what happens", NULL},
        {0}};

    g_autoptr(GOptionContext) context = g_option_context_new(NULL);
    g_option_context_add_main_entries(context, entries, NULL);
    if (!g_option_context_parse(context, &argc, &argv, &error) || nodes < 2 ||
        nodes > LEASE_NODES_MAX) {
        fprintf(stderr, "ha: %s\n", error ? error->message : "2 to 32 nodes");
        return 2;
    }
    if (fault && !set_fault(fault))
        return 2;

    gint64 began = g_get_monotonic_time();
    for (; ok && done < runs && events < limit; done++) {
        HaWorld *world = ha_world_new((guint64)(seed + done), (guint)nodes, is_traced);
        ok = ha_world_run(world, RUN_EVENTS) || (fault && !world->is_wrong);
        events += (gint64)world->events;
        worst = MAX(worst, world->worst - world->lease);
        if (!ok)
            printf("BROKEN with seed %" G_GUINT64_FORMAT " (%u nodes, a lease of %.0f s): %s\n",
                   world->seed, world->node_count, (double)world->lease / 1e6, world->failure);
        ha_world_free(world);
    }

    double seconds = (double)(g_get_monotonic_time() - began) / 1e6;
    printf("%" G_GINT64_FORMAT " runs, %" G_GINT64_FORMAT
           " events in %.1f s; after the loss of one node all guests ran again within the "
           "lease and %.1f s\n",
           done, events, seconds, (double)worst / 1e6);
    return ok == !fault ? 0 : 1;
}
