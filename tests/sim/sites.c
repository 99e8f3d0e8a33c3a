/* sites - the ownership rule of two sites against random histories (sites_world.h), each from a
 * seed.
 *
 *     sites [--seed N] [--runs N] [--fault NAME] [--trace]
 *
 * The first broken promise ends it, and `sites --seed N --runs 1 --trace` tells what happened.
 * With --fault a precaution is taken out, and the exit status is 0 once a history shows the
 * harm that it prevents. */
#include "tests/sim/sites_world.h"

#include <stdio.h>

enum { STEPS = 400, HEALING_ROUNDS_MAX = 200, QUIET_ROUNDS = 4, STEP_SECONDS = 10 };

/* How often each kind of event is let happen in a history: once in so many times, or never. */
typedef struct {
    guint faults, recoveries, deletes, switches;
} Weather;

void site_trace(const Site *site, const char *format, ...)
{
    if (!site->world->is_traced)
        return;

    va_list arguments;
    va_start(arguments, format);
    g_autofree char *text = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    printf("%s %s\n", site->index ? "paris " : "berlin", text);
}

void world_fail(World *world, const char *promise)
{
    if (!world->failure)
        world->failure = promise;
}

gboolean world_has_mishap(World *world)
{
    return random_once_in(&world->random, world->mishaps);
}

/* ---- the promises ---- */

static gboolean runs(const Site *site)
{
    return site->copy.power == RUNNING;
}

/* Returns the site with the highest claim, or NULL if neither owns the guest. */
static Site *find_owner(World *world)
{
    for (Site *site = world->sites; site < world->sites + 2; site++) {
        const SiteClaim claim = site->own.claim;
        if ((site_claim_has_copy(claim) || claim.standing == SITE_DUE) &&
            claim.generation >= site->partner->own.claim.generation)
            return site;
    }
    return NULL;
}

static gboolean is_up_to_date(const Site *site)
{
    return site->other.serial == site->partner->own.serial && !site_is_busy(site);
}

/* Once a recovery is over at both sites, the promises of a handover hold again. */
static void end_recovery(World *world)
{
    if (!is_up_to_date(&world->sites[0]) || !is_up_to_date(&world->sites[1]))
        return;

    const Site *owner = find_owner(world);
    if (!owner || owner->own.claim.standing != SITE_HERE || !owner->copy.files)
        return;

    const Copy *other = &owner->partner->copy;
    if (other->files && (other->mark.state != MARK_ORIGINAL || other->power == RUNNING))
        return;

    world->is_forced = false;
    world->is_deleted = false;
    world->written = owner->copy.writes;
}

static void check_copy(World *world, const Site *site)
{
    if (!runs(site))
        return;
    if (!world->should_run && !world->may_be_either)
        world_fail(world, STARTED);
    if (world->is_forced)
        return;

    if (runs(site->partner))
        world_fail(world, TWICE);
    if (world->is_deleted)
        world_fail(world, REVIVED);
    if (site->copy.writes != world->written)
        world_fail(world, LOST);
}

static void check_always(World *world)
{
    if (world->is_forced)
        end_recovery(world);
    if (site_claims_conflict(world->sites[0].own.claim, world->sites[1].own.claim))
        world_fail(world, CONFLICT);

    check_copy(world, &world->sites[0]);
    check_copy(world, &world->sites[1]);
}

/* As in agent/site/problems.c. */
static gboolean reports_missed_writes(const Site *site)
{
    const Record *own = &site->own, *other = &site->other;
    return own->seized && other->backup && own->claim.generation == other->claim.generation &&
           own->backup != other->backup;
}

static void check_at_rest(World *world)
{
    const Site *owner = find_owner(world);
    if (runs(&world->sites[0]) && runs(&world->sites[1]))
        world_fail(world, TWICE);

    if (!owner || !owner->copy.files) {
        if (runs(&world->sites[0]) || runs(&world->sites[1]))
            world_fail(world, REVIVED);
        if (!world->is_deleted || (owner && owner->own.claim.standing != SITE_GONE))
            world_fail(world, STUCK);
        return;
    }

    if (owner->own.claim.standing != SITE_HERE || owner->own.task)
        world_fail(world, STUCK);
    if (runs(owner->partner))
        world_fail(world, TWICE);
    if (world->should_run && !runs(owner))
        world_fail(world, LEFT_OFF);

    const Writes missed = world->given[owner->own.claim.generation] & ~owner->copy.writes;
    if (missed && !reports_missed_writes(owner))
        world_fail(world, UNNOTICED);
}

/* ---- what befalls a site ---- */

static void crash(Site *site)
{
    site_trace(site, "crashes");
    site->is_down = true;
    site->is_informed = false;
    site->copy.power = STOPPED;
    site->restore = (Restore){0};
    site->link = LINK_IDLE;
    site->slow_reading = (Record){0};

    for (int i = 0; i < TASKS; i++)
        site->tasks[i].next = NULL;
}

static void boot(Site *site)
{
    site_trace(site, "boots");
    site->is_down = false;
    site->copy.is_due_at_boot = site->copy.autostart;
    site->taken_at_boot =
        MAX(site->partner->published.claim.generation, site->partner->recovered_in);
}

static void kill_task(Site *site, Task *task)
{
    if (task->next)
        site_trace(site, "loses task %d", task->id);
    task->next = NULL;
}

/* Its node seems lost, but the task goes on. If it then dies, nobody restarts the guest. */
static void give_up_handover(Site *site, const Task *task)
{
    if (!task->next || !task->is_handover || site->own.task != task->id)
        return;

    site_trace(site, "gives up task %d", task->id);
    site->world->may_be_either = true;
    ledger_end_task(site);
    ledger_settle(site);
}

static void disturb(Site *site)
{
    Random *random = &site->world->random;
    Task *task = &site->tasks[random_once_in(random, 4) ? 1 : 0];
    const guint percent = random_below(random, 100);
    if (percent < 15) {
        crash(site);
    } else if (percent < 35) {
        site_trace(site, "is cut off");
        site->is_cut_off = true;
    } else if (percent < 45) {
        site_trace(site, "fills the store");
        site->world->is_full = true;
    } else if (percent < 75) {
        kill_task(site, task);
    } else if (percent < 80) {
        give_up_handover(site, task);
    } else {
        site->clock_error = ((gint64)random_below(random, 3) - 1) * DAY;
        site_trace(site, "has a clock that is wrong by %d s", (int)site->clock_error);
    }
}

static void write_to_disk(Site *site)
{
    World *world = site->world;
    if (!runs(site) || world->write_count == WRITES_MAX)
        return;

    site_trace(site, "writes");
    const Writes write = G_GUINT64_CONSTANT(1) << world->write_count++;
    site->copy.writes |= write;
    world->written |= write;
}

/* ---- what people do ---- */

static void delete_guest(Site *site)
{
    const gboolean is_current = site_claim_has_copy(site->own.claim);
    if (!site->copy.files || site->restore.backup)
        return;
    if (!is_current && site->copy.mark.state != MARK_ORIGINAL)
        return;

    /* Nobody deletes the original that they are taking back. */
    if (site->own.claim.standing == SITE_DUE && !site->own.backup)
        return;

    site_trace(site, "deletes %s", is_current ? "the guest" : "the original");
    site->copy = (Copy){0};
    site->world->is_deleted |= is_current;
}

static void switch_protection(Site *site)
{
    if (!site->copy.files || !site_claim_has_copy(site->own.claim))
        return;

    site->copy.is_excepted = !site->copy.is_excepted;
    site_trace(site, site->copy.is_excepted ? "excepts the guest" : "protects the guest again");
    site->world->may_be_either = true;
}

static void switch_power(Site *site)
{
    site->world->may_be_either = true;
    if (!runs(site)) {
        (void)copy_start(site);
        return;
    }

    site_trace(site, "stops the guest");
    site->copy.power = STOPPED;
}

static void stop_original(Site *site)
{
    if (site->copy.mark.state != MARK_ORIGINAL || site->copy.power != PAUSED)
        return;

    site_trace(site, "stops the original");
    site->copy.power = STOPPED;
}

static void recover(Site *site)
{
    Random *random = &site->world->random;
    const gboolean originals = random_once_in(random, 3);
    const gboolean force = random_once_in(random, 3);
    const gboolean is_named = random_once_in(random, 2);
    task_begin_recovery(site, originals, force, is_named);
}

static void act_by_hand(Site *site, const Weather *weather)
{
    Random *random = &site->world->random;
    const guint percent = random_below(random, 100);
    if (percent < 35 && !site_is_busy(site))
        task_begin_handover(site);
    else if (percent < 40)
        task_begin_handover(site);
    else if (percent < 55)
        stop_original(site);
    else if (percent < 80 && random_once_in(random, weather->recoveries))
        recover(site);
    else if (percent >= 80 && percent < 95 && random_once_in(random, weather->switches))
        switch_power(site);
    else if (percent >= 95 && percent < 98 && random_once_in(random, weather->deletes))
        delete_guest(site);
    else if (percent >= 98 && random_once_in(random, weather->deletes))
        switch_protection(site);
}

/* ---- a history ---- */

static void run_job(Site *site)
{
    if (site->copy.mark.state == MARK_PROTECTED)
        (void)copy_back_up(site);
}

/* The first task is the fastest, so that the others act on old news. */
static void advance_some_task(Site *site)
{
    Random *random = &site->world->random;
    task_advance(site,
                 &site->tasks[random_once_in(random, 6) ? 1 + random_below(random, 2) : 0]);
}

static void take_turn(Site *site, const Weather *weather)
{
    Random *random = &site->world->random;
    const guint percent = random_below(random, 100);
    if (site->is_down) {
        if (percent < 15)
            boot(site);
        return;
    }

    if (percent < 30)
        advance_some_task(site);
    else if (percent < 57)
        link_advance(site);
    else if (percent < 63)
        monitor_receive(site);
    else if (percent < 68)
        chores_run(site);
    else if (percent < 72)
        restore_finish(site);
    else if (percent < 79)
        write_to_disk(site);
    else if (percent < 81)
        run_job(site);
    else if (percent < 82)
        link_finish_late_calls(site);
    else if (percent < 84)
        ledger_settle(site);
    else if (percent < 87)
        site->is_cut_off = false;
    else if (percent < 88)
        site->world->is_full = false;
    else if (percent < 96)
        act_by_hand(site, weather);
    else if (random_once_in(random, weather->faults))
        disturb(site);
}

static void work(Site *site)
{
    World *world = site->world;
    world->now += STEP_SECONDS;
    link_finish_late_calls(site);
    do
        link_advance(site);
    while (site->link != LINK_IDLE);

    chores_run(site);
    monitor_receive(site);
    restore_finish(site);
    for (int i = 0; i < TASKS; i++)
        task_advance(site, &site->tasks[i]);
    check_always(world);
}

static gboolean is_quiet(const Site *site)
{
    return is_up_to_date(site) && site->published.serial == site->own.serial;
}

/* No task runs into a timeout here, so one that waits for ever is found. */
static void come_to_rest(World *world)
{
    int quiet = 0;
    for (int round = 0; round < HEALING_ROUNDS_MAX && quiet < QUIET_ROUNDS; round++) {
        work(&world->sites[0]);
        work(&world->sites[1]);
        quiet = is_quiet(&world->sites[0]) && is_quiet(&world->sites[1]) ? quiet + 1 : 0;
    }

    if (quiet < QUIET_ROUNDS)
        world_fail(world, STUCK);
}

/* A person finishes a recovery, as its problem asks. A handover needs nobody. */
static void finish_by_hand(World *world, Site *owner)
{
    if (owner->own.claim.standing == SITE_DUE && owner->own.seized) {
        stop_original(owner);
        task_begin_recovery(owner, !owner->own.backup, FALSE, FALSE);
        come_to_rest(world);
    }

    if (world->may_be_either && !runs(owner))
        (void)copy_start(owner);
}

static void heal(World *world)
{
    world->mishaps = 0;
    world->is_full = false;
    for (Site *site = world->sites; site < world->sites + 2; site++) {
        site_trace(site, "has no more faults");
        site->is_cut_off = false;
        site->copy.is_excepted = false;
        if (site->is_down)
            boot(site);
    }
    come_to_rest(world);

    Site *owner = find_owner(world);
    if (owner)
        finish_by_hand(world, owner);
    check_at_rest(world);
}

/* Whatever has happened, the guest can change sites again. */
static void hand_over_once_more(World *world)
{
    Site *owner = find_owner(world);
    if (!owner || !owner->copy.files)
        return;

    stop_original(owner->partner);
    write_to_disk(owner);
    task_begin_handover(owner);
    come_to_rest(world);

    if (find_owner(world) != owner->partner)
        world_fail(world, STUCK);
    check_at_rest(world);
}

static void set_up(World *world)
{
    for (int i = 0; i < 2; i++)
        world->sites[i] = (Site){
            .world = world, .partner = &world->sites[1 - i], .index = i, .is_informed = true};

    world->now = (gint64)100 * DAY;
    world->should_run = !random_once_in(&world->random, 8);
    world->sites[0].copy = (Copy){.files = ++world->last_id,
                                  .power = world->should_run ? RUNNING : STOPPED,
                                  .autostart = world->should_run};
    ledger_settle(&world->sites[0]);
}

static guint choose_rate(Random *random)
{
    static const guint rates[] = {0, 0, 1, 1, 4};
    return rates[random_below(random, G_N_ELEMENTS(rates))];
}

static void run_history(World *world, guint64 seed)
{
    Random *random = &world->random;
    random_seed(random, seed);
    set_up(world);

    Weather weather = {.faults = 1 + random_below(random, 4)};
    weather.recoveries = choose_rate(random);
    weather.deletes = choose_rate(random);
    weather.switches = 2 * choose_rate(random);
    world->mishaps = 15 * choose_rate(random);

    /* One site may be much slower than the other, and that changes. */
    guint share = 50;
    for (int step = 0; step < STEPS && !world->failure; step++) {
        if (random_once_in(random, 40))
            share = 10 + 40 * random_below(random, 3);

        world->now += STEP_SECONDS;
        take_turn(&world->sites[random_below(random, 100) < share], &weather);
        check_always(world);
    }

    if (!world->failure)
        heal(world);
    if (!world->failure)
        hand_over_once_more(world);
}

/* ---- the program ---- */

static const struct FaultRow {
    const char *name, *harm;
    Fault fault;
} faults[] = {
    {"no-hold", LOST, FAULT_NO_HOLD},
    {"early-start", TWICE, FAULT_EARLY_START},
    {"take-back", TWICE, FAULT_TAKE_BACK},
    {"no-gate", UNGATED, FAULT_NO_GATE},
    {"no-pause", TWICE, FAULT_NO_PAUSE},
    {"by-date", STUCK, FAULT_BY_DATE},
    {"any-serial", STUCK, FAULT_ANY_SERIAL},
    {"any-generation", SUPERSEDED, FAULT_ANY_GENERATION},
    {"no-tombstone", REVIVED, FAULT_NO_TOMBSTONE},
    {"no-withdrawal", STUCK, FAULT_NO_WITHDRAWAL},
    {"old-plan", LOST, FAULT_OLD_PLAN},
    {"newest-gift", LOST, FAULT_NEWEST_GIFT},
    {"late-restore", SUPERSEDED, FAULT_LATE_RESTORE},
    {"no-start", LEFT_OFF, FAULT_NO_START},
    {"old-runs", LEFT_OFF, FAULT_OLD_RUNS},
    {"unpublished", UNGATED, FAULT_UNPUBLISHED},
    {"boot-runs", LEFT_OFF, FAULT_BOOT_RUNS},
};

static const struct FaultRow *find_fault(const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(faults); i++)
        if (g_strcmp0(faults[i].name, name) == 0)
            return &faults[i];
    return NULL;
}

/* fault may be NULL. Returns whether a promise was broken; with a fault, the one that it should
 * break. */
static gboolean run_histories(int seed, int count, const struct FaultRow *fault,
                              gboolean is_traced)
{
    g_autofree Backup *backups = g_new0(Backup, BACKUPS_MAX);
    Counts counts = {0};

    for (int run = seed; run < seed + count; run++) {
        World world = {.fault = fault ? fault->fault : FAULT_NONE,
                       .is_traced = is_traced,
                       .backups = backups,
                       .counts = &counts};
        run_history(&world, (guint64)run);
        if (!world.failure || (fault && !g_str_equal(world.failure, fault->harm)))
            continue;

        printf("BROKEN with seed %d: %s\n", run, world.failure);
        return TRUE;
    }

    printf("%d histories with %" G_GUINT64_FORMAT " handovers and %" G_GUINT64_FORMAT
           " recoveries, of which %" G_GUINT64_FORMAT " crossed, and nothing found\n",
           count, counts.handovers, counts.recoveries, counts.crossings);
    return FALSE;
}

int main(int argc, char **argv)
{
    int seed = 1, count = 1000;
    gboolean is_traced = FALSE;
    g_autofree char *name = NULL;
    const GOptionEntry entries[] = {
        {"seed", 0, 0, G_OPTION_ARG_INT, &seed, "of the first history", "N"},
        {"runs", 0, 0, G_OPTION_ARG_INT, &count, "histories", "N"},
        {"fault", 0, 0, G_OPTION_ARG_STRING, &name, "to be found", "NAME"},
        {"trace", 0, 0, G_OPTION_ARG_NONE, &is_traced, "tell what happens", NULL},
        {0}};

    g_autoptr(GError) error = NULL;
    g_autoptr(GOptionContext) context = g_option_context_new(NULL);
    g_option_context_add_main_entries(context, entries, NULL);
    if (!g_option_context_parse(context, &argc, &argv, &error)) {
        fprintf(stderr, "sites: %s\n", error->message);
        return 2;
    }

    const struct FaultRow *fault = find_fault(name);
    if (name && !fault) {
        fprintf(stderr, "sites: there is no fault '%s'\n", name);
        return 2;
    }

    const gboolean is_broken = run_histories(seed, count, fault, is_traced);
    return is_broken == (fault != NULL) ? 0 : 1;
}
