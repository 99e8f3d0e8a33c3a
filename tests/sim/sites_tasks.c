/* A site's tasks (sites_world.h). Anything may happen between two stages. */
#include "tests/sim/sites_world.h"

static void fail(Task *task)
{
    task->next = task->on_failure;
    task->on_failure = NULL;
}

static void go_on_if(gboolean has_succeeded, Task *task, Stage next)
{
    if (has_succeeded)
        task->next = next;
    else
        fail(task);
}

static void begin_task(Site *site, Task task, const char *name)
{
    for (int i = 0; i < TASKS; i++) {
        if (site->tasks[i].next)
            continue;

        task.id = ++site->world->last_id;
        site->tasks[i] = task;
        site_trace(site, "begins task %d, %s", task.id, name);
        return;
    }
}

void task_advance(Site *site, Task *task)
{
    if (!task->next)
        return;

    task->next(site, task);

    /* The stage has had its effect, but the task sees an error. */
    if (task->next && world_has_mishap(site->world)) {
        site_trace(site, "sees an error in task %d", task->id);
        fail(task);
    }
}

gboolean site_is_busy(const Site *site)
{
    for (int i = 0; i < TASKS; i++)
        if (site->tasks[i].next)
            return TRUE;
    return site->restore.backup != 0;
}

/* ---- steps ---- */

typedef enum { ANY_TASK, FREE_OR_OWN, OWN_TASK } Holder;

/* A step that returns FALSE has changed nothing. */
static gboolean take_step(Site *site, Task *task, gboolean (*step)(Site *site, Task *task),
                          Holder holder)
{
    ledger_settle(site);
    const gboolean is_free = holder == FREE_OR_OWN && !site->own.task;
    if (holder != ANY_TASK && !is_free && site->own.task != task->id)
        return FALSE;
    if (!step(site, task))
        return FALSE;

    ledger_settle(site);
    return TRUE;
}

static void set_backup(Site *site, int backup)
{
    site->own.backup = backup;
    site->world->backups[backup].begins |= G_GUINT64_CONSTANT(1) << site->own.claim.generation;
}

static gboolean offer(Site *site, Task *task)
{
    if (!ledger_advance(site, SITE_OFFER))
        return FALSE;

    site->own.task = task->id;
    return TRUE;
}

static gboolean answer(Site *site, Task *task)
{
    if (site->other.claim.offer != task->offer)
        return FALSE;
    return ledger_advance(site, task->row.is_blocked ? SITE_DECLINE : SITE_ACCEPT);
}

static gboolean hold(Site *site, Task *task)
{
    if (!ledger_advance(site, SITE_HOLD))
        return FALSE;

    site->own.runs = task->was_running;
    site->world->may_be_either |= task->was_running != site->world->should_run;
    return TRUE;
}

static gboolean give(Site *site, Task *task)
{
    if (!site->copy.files)
        return FALSE;
    if (site->copy.power != STOPPED && site->world->fault != FAULT_NO_HOLD)
        return FALSE;
    if (!ledger_advance(site, SITE_GIVE))
        return FALSE;

    set_backup(site, task->backup);
    ledger_end_task(site);
    site->world->given[site->own.claim.generation] = site->copy.writes;
    site->world->counts->handovers++;
    site->world->counts->crossings +=
        site->partner->own.seized &&
        site->partner->own.claim.generation == site->own.claim.generation;
    return TRUE;
}

static gboolean withdraw(Site *site, Task *task)
{
    ledger_end_task(site);
    if (task->is_halted && site_claim_may_run(site->own.claim) && site->copy.mark.state)
        site->copy.mark.restart = true;
    return TRUE;
}

/* due: whether the step expects that the guest is due. */
static gboolean is_plan_current(const Site *site, const Row *row, gboolean due)
{
    if (site->world->fault == FAULT_OLD_PLAN)
        return TRUE;
    if (due != (site->own.claim.standing == SITE_DUE))
        return FALSE;
    return row->generation ==
           MAX(site->own.claim.generation, site->other.claim.generation) + (due ? 0 : 1);
}

static void note_recovery(Site *site, const Row *row)
{
    World *world = site->world;
    if (site->other.deleted_in == site->own.claim.generation - 1 && !row->revives)
        world_fail(world, REVIVED);

    world->is_forced = true;
    world->counts->recoveries++;
}

static gboolean seize(Site *site, Task *task)
{
    const gboolean was_due = site->own.claim.standing == SITE_DUE;
    if (task->originals && !site->copy.files)
        return FALSE;
    if (!is_plan_current(site, &task->row, task->row.due))
        return FALSE;
    if (!ledger_advance(site, task->row.revives ? SITE_REVIVE : SITE_SEIZE))
        return FALSE;

    if (!was_due) {
        set_backup(site, task->row.backup);
        note_recovery(site, &task->row);
    }
    site->own.task = task->id;
    return TRUE;
}

static gboolean reinstate(Site *site, Task *task)
{
    if (!site->copy.files)
        return FALSE;
    if (!is_plan_current(site, &task->row, TRUE))
        return FALSE;

    /* The person has chosen to do without what was written since. */
    site->world->is_forced = true;
    site->world->given[site->own.claim.generation] = 0;
    site->own.backup = 0;
    site->copy.autostart = site->world->should_run;
    return ledger_advance(site, SITE_ARRIVE);
}

static gboolean begin(Site *site, Task *task)
{
    if (site->own.claim.standing != SITE_DUE || !is_plan_current(site, &task->row, TRUE))
        return FALSE;
    if (task->row.has_arrived != copy_has_arrived(site) && site->world->fault != FAULT_OLD_PLAN)
        return FALSE;

    site->own.task = task->id;
    if (copy_has_arrived(site))
        return TRUE;

    set_backup(site, task->row.backup);
    site->own.has_target = true;
    if (site->copy.mark.state) {
        site->copy.mark.state = MARK_ARRIVING;
        site->copy.mark.files = site->copy.files;
    }
    return TRUE;
}

static gboolean arrive(Site *site, Task *task)
{
    World *world = site->world;
    if (!site->copy.files)
        return FALSE;
    if (!ledger_advance(site, SITE_ARRIVE))
        return FALSE;

    if (!site->own.seized && world->given[site->own.claim.generation] & ~site->copy.writes)
        world_fail(world, LOST);
    site->own.has_target = false;
    site->copy.autostart = world->should_run;
    return TRUE;
}

static gboolean end(Site *site, Task *task)
{
    ledger_end_task(site);
    return TRUE;
}

/* ---- plans ---- */

/* A backup that is dated in the future comes last. */
static gint64 rank_backup(const Site *site, int index)
{
    const gint64 time = site->world->backups[index].time;
    const gboolean is_future = time > site->world->now + site->clock_error + CLOCK_SKEW;
    return is_future ? time - G_MAXINT32 : time;
}

static int search_group(const Site *site, gint64 generation, int source)
{
    const World *world = site->world;
    int best = 0;
    for (int i = 1; i <= world->backup_count; i++) {
        const Backup *backup = &world->backups[i];
        if (backup->site == site->index)
            continue;
        if (backup->generation != generation && world->fault != FAULT_ANY_GENERATION)
            continue;

        if (!best || rank_backup(site, i) > rank_backup(site, best))
            best = i;
    }
    return best ? best : source;
}

static int find_backup(const Site *site, gboolean is_exact)
{
    const Record *own = &site->own, *other = &site->other;
    if (own->claim.standing != SITE_DUE && own->claim.generation > other->claim.generation)
        return own->backup;
    if (own->claim.standing != SITE_DUE)
        return search_group(site, other->claim.generation, other->backup);

    if (is_exact || other->claim.standing == SITE_UNKNOWN)
        return own->backup;
    if (!own->seized && site->world->fault != FAULT_NEWEST_GIFT)
        return own->backup;
    return search_group(site, own->claim.generation - 1, own->backup);
}

static gboolean is_still_arriving(const Site *site)
{
    return (site->own.task || site->restore.backup) && site->world->fault != FAULT_LATE_RESTORE;
}

static void plan_restore(const Site *site, gboolean is_exact, Row *row)
{
    const Copy *copy = &site->copy;
    if (row->due && copy_has_arrived(site)) {
        row->has_arrived = true;
        return;
    }

    row->backup = find_backup(site, is_exact);
    row->is_over = copy->files != 0;
    row->has_other_guest = copy->files && copy->mark.state == MARK_NONE;
    row->is_blocked |= !row->backup || row->has_other_guest || copy->power != STOPPED;
}

/* Returns FALSE if the plan has no row for the guest. */
static gboolean build_plan(const Site *site, Task *task)
{
    const Record *own = &site->own, *other = &site->other;
    SiteClaim claim = own->claim, seen = other->claim;
    if (site->world->fault == FAULT_NO_TOMBSTONE && seen.standing == SITE_GONE)
        seen.standing = SITE_HERE;

    /* Only a guest that the record remembers as deleted; the search in backups is left out. */
    const gboolean revives = task->is_named && seen.standing == SITE_GONE &&
                             other->deleted_in == seen.generation &&
                             own->claim.standing != SITE_DUE;
    if (!site_claim_advance(&claim, seen, revives ? SITE_REVIVE : SITE_SEIZE))
        return FALSE;

    const gboolean due = own->claim.standing == SITE_DUE;
    const gboolean is_newer_here = due || own->claim.generation > other->claim.generation;
    task->row = (Row){.generation = claim.generation,
                      .due = due,
                      .revives = revives,
                      .runs = is_newer_here ? own->runs : other->runs,
                      .is_blocked = is_still_arriving(site)};

    if (task->originals)
        task->row.is_blocked |= !site->copy.files;
    else
        plan_restore(site, task->is_receiver, &task->row);
    return TRUE;
}

/* ---- an arrival ---- */

static void check_restored_backup(Site *site)
{
    const Backup *backup = &site->world->backups[site->restore.backup];
    if (site->own.claim.standing != SITE_DUE)
        return;

    const gint64 previous = site->own.claim.generation - 1;
    if (backup->generation != previous && !(backup->begins >> previous & 1))
        world_fail(site->world, SUPERSEDED);
}

void restore_finish(Site *site)
{
    Copy *copy = &site->copy;
    const Restore restore = site->restore;
    if (!restore.backup)
        return;

    site_trace(site, "has restored backup %d", restore.backup);
    check_restored_backup(site);
    site->restore = (Restore){0};
    copy->files = ++site->world->last_id;
    copy->writes = site->world->backups[restore.backup].writes;

    /* The hook lets an arriving guest pass. */
    if (restore.is_live && copy->mark.state != MARK_ORIGINAL &&
        copy->mark.state != MARK_LEAVING)
        copy->power = RUNNING;
}

static void end_arrival(Site *site, Task *task)
{
    (void)take_step(site, task, end, FREE_OR_OWN);
    task->next = NULL;
}

static void report_failure(Site *site, Task *task)
{
    site->world->may_be_either |= site->own.claim.standing == SITE_HERE;
    end_arrival(site, task);
}

static void start_guest(Site *site, Task *task)
{
    go_on_if(!task->row.runs || copy_start(site), task, end_arrival);
}

static void take_arrival(Site *site, Task *task)
{
    go_on_if(take_step(site, task, arrive, OWN_TASK), task, start_guest);
}

static void await_restore(Site *site, Task *task)
{
    if (!site->restore.backup)
        task->next = take_arrival;
}

static void begin_restore(Site *site, Task *task)
{
    const Copy *copy = &site->copy;
    if (site->restore.backup || task->row.is_over != (copy->files != 0) ||
        copy->power != STOPPED) {
        fail(task);
        return;
    }

    /* Only a VM is restored live. */
    const gboolean is_live = task->row.runs && random_once_in(&site->world->random, 2);
    site->restore = (Restore){.backup = task->row.backup, .is_live = is_live};
    task->next = await_restore;
}

static void begin_arrival(Site *site, Task *task)
{
    task->on_failure = report_failure;
    go_on_if(take_step(site, task, begin, FREE_OR_OWN), task,
             task->row.has_arrived ? take_arrival : begin_restore);
}

/* ---- site.receive ---- */

static void answer_offer(Site *site, Task *task)
{
    (void)take_step(site, task, answer, ANY_TASK);
    task->next = NULL;
}

static void receive(Site *site, Task *task)
{
    const SiteClaim own = site->own.claim;
    task->next = NULL;
    task->offer = site->other.claim.offer;
    if (!build_plan(site, task))
        return;

    const Row *row = &task->row;
    if (site_claim_is_asked(own, site->other.claim))
        task->next = answer_offer;
    else if (own.agreed && (row->has_arrived || (row->backup && !row->has_other_guest)))
        task->next = begin_arrival;
}

void monitor_receive(Site *site)
{
    const SiteClaim own = site->own.claim;
    const gboolean is_due = own.standing == SITE_DUE && own.agreed && !site->own.task;
    if (!site->is_informed || (!is_due && !site_claim_is_asked(own, site->other.claim)))
        return;

    for (int i = 0; i < TASKS; i++)
        if (site->tasks[i].next && site->tasks[i].is_receiver)
            return;
    begin_task(site, (Task){.next = receive, .is_receiver = true}, "site.receive");
}

/* ---- cluster.site_recover ---- */

static void take_original(Site *site, Task *task)
{
    go_on_if(take_step(site, task, reinstate, OWN_TASK), task, start_guest);
}

/* The probe before the claim is left out: the store may fail just after it. */
static void publish_claim(Site *site, Task *task)
{
    const gboolean is_published = site->published.serial >= task->serial;
    if (!is_published && !site->is_cut_off && !site->world->is_full)
        return;
    if (!is_published && !task->force && site->world->fault != FAULT_UNPUBLISHED) {
        fail(task);
        return;
    }

    if (!task->force)
        site->recovered_in = task->row.generation;
    task->next = task->originals ? take_original : begin_arrival;
}

static void claim_guest(Site *site, Task *task)
{
    if (!take_step(site, task, seize, FREE_OR_OWN)) {
        fail(task);
        return;
    }

    task->serial = site->own.serial;
    task->on_failure = report_failure;
    task->next = publish_claim;
}

static void plan_recovery(Site *site, Task *task)
{
    go_on_if(build_plan(site, task) && !task->row.is_blocked, task, claim_guest);
}

void task_begin_recovery(Site *site, gboolean originals, gboolean force, gboolean is_named)
{
    begin_task(site,
               (Task){.next = plan_recovery,
                      .originals = originals,
                      .force = force,
                      .is_named = is_named},
               originals ? "a recovery with originals" : "a recovery");
}

/* ---- guest.handover ---- */

static void withdraw_offer(Site *site, Task *task)
{
    (void)take_step(site, task, withdraw, FREE_OR_OWN);
    task->next = NULL;
}

static void give_away(Site *site, Task *task)
{
    go_on_if(take_step(site, task, give, OWN_TASK), task, NULL);
}

static void stop_paused_guest(Site *site, Task *task)
{
    if (site->copy.power == PAUSED)
        site->copy.power = STOPPED;
    task->next = give_away;
}

static void take_last_backup(Site *site, Task *task)
{
    task->backup = copy_back_up(site);
    go_on_if(task->backup != 0, task, stop_paused_guest);
}

static void check_halted(Site *site, Task *task)
{
    go_on_if(site->copy.power != RUNNING, task, take_last_backup);
}

/* A VM reboots into a pause. */
static void halt(Site *site, Task *task)
{
    if (site->copy.power != RUNNING) {
        fail(task);
        return;
    }

    site_trace(site, "halts the guest");
    site->copy.power = random_once_in(&site->world->random, 2) ? PAUSED : STOPPED;
    task->next = check_halted;
}

static void hold_guest(Site *site, Task *task)
{
    if (!take_step(site, task, hold, OWN_TASK)) {
        fail(task);
        return;
    }

    task->is_halted = task->was_running;
    task->next = task->is_halted ? halt : check_halted;
}

static void await_acceptance(Site *site, Task *task)
{
    const SiteClaim own = site->own.claim, other = site->other.claim;
    if (own.standing == SITE_OFFERED && other.offer < own.offer)
        return;

    task->was_running = site->copy.power == RUNNING;
    go_on_if(own.standing == SITE_OFFERED && other.standing == SITE_READY &&
                 site->copy.power != PAUSED,
             task, hold_guest);
}

static void make_offer(Site *site, Task *task)
{
    if (!take_step(site, task, offer, FREE_OR_OWN)) {
        fail(task);
        return;
    }

    task->on_failure = withdraw_offer;
    task->next = await_acceptance;
}

static void take_first_backup(Site *site, Task *task)
{
    go_on_if(copy_back_up(site) != 0, task, make_offer);
}

void task_begin_handover(Site *site)
{
    if (site->copy.mark.state == MARK_PROTECTED && site->copy.power != PAUSED)
        begin_task(site, (Task){.next = take_first_backup, .is_handover = true}, "a handover");
}
