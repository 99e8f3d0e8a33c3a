/* What a site's agent does by itself (sites_world.h). */
#include "tests/sim/sites_world.h"

/* ---- the guest ---- */

gboolean copy_has_arrived(const Site *site)
{
    const Copy *copy = &site->copy;
    if (!copy->files || !site->own.has_target)
        return FALSE;
    return copy->mark.state == MARK_NONE ||
           (copy->mark.files && copy->mark.files != copy->files);
}

static gboolean is_held(const Site *site)
{
    const MarkState state = site->copy.mark.state;
    if (state == MARK_LEAVING)
        return site->world->fault != FAULT_NO_HOLD;
    return state == MARK_ORIGINAL || state == MARK_ARRIVING;
}

gboolean copy_start(Site *site)
{
    Copy *copy = &site->copy;
    if (!copy->files || site->restore.backup || is_held(site))
        return FALSE;

    site_trace(site, "starts the guest");
    copy->power = RUNNING;
    copy->is_due_at_boot = false;
    return TRUE;
}

/* As backup_writer_new(): after all others, except those that are dated in the future. */
static gint64 date_backup(const Site *site)
{
    const World *world = site->world;
    const gint64 now = world->now + site->clock_error;
    gint64 time = now;

    for (int i = 1; i <= world->backup_count; i++) {
        const Backup *backup = &world->backups[i];
        if (backup->site == site->index && backup->time <= now + CLOCK_SKEW)
            time = MAX(time, backup->time + 1);
    }
    return time;
}

int copy_back_up(Site *site)
{
    World *world = site->world;
    if (!site->copy.files || site->is_cut_off || world->is_full || site->restore.backup)
        return 0;

    const Backup backup = {.site = site->index,
                           .generation = site->copy.mark.generation,
                           .time = date_backup(site),
                           .writes = site->copy.writes};
    g_assert(world->backup_count + 1 < BACKUPS_MAX);
    world->backups[++world->backup_count] = backup;
    site_trace(site, "takes backup %d, of generation %d", world->backup_count,
               (int)backup.generation);
    return world->backup_count;
}

/* ---- the ledger ---- */

static void mark_current(Site *site, SiteClaim claim)
{
    Mark *mark = &site->copy.mark;
    if (mark->generation != claim.generation)
        *mark = (Mark){.generation = claim.generation};
    mark->state = claim.standing == SITE_LEAVING ? MARK_LEAVING : MARK_PROTECTED;
}

static void move_mark(Site *site, SiteClaim before, SiteClaim claim)
{
    Mark *mark = &site->copy.mark;
    if (!site->copy.files)
        return;

    if (claim.standing == SITE_GONE) {
        if (mark->state == MARK_PROTECTED)
            *mark = (Mark){0};
    } else if (site_claim_has_copy(claim)) {
        mark_current(site, claim);
    } else if (site_claim_has_copy(before)) {
        *mark = (Mark){.state = MARK_ORIGINAL, .generation = before.generation};
    } else if (copy_has_arrived(site) && claim.standing != SITE_DUE) {
        *mark = (Mark){.state = MARK_ORIGINAL, .generation = claim.generation - 1};
    }
}

static void begin_generation(Site *site, SiteClaim before, SiteStep step)
{
    Record *own = &site->own;
    own->backup = 0;
    own->seized = false;
    if (own->claim.standing != SITE_DUE)
        return;

    own->has_target = false;
    own->seized = step != SITE_READ;
    if (site->other.claim.standing == SITE_UNKNOWN)
        return;

    if (before.generation <= site->other.claim.generation ||
        site->world->fault == FAULT_OLD_RUNS)
        own->runs = site->other.runs;
    if (step == SITE_READ)
        own->backup = site->other.backup;
}

static SiteClaim get_other_claim(const Site *site, SiteStep step)
{
    const Fault fault = site->world->fault;
    SiteClaim other = site->other.claim;
    if (fault == FAULT_NO_TOMBSTONE && step == SITE_SEIZE && other.standing == SITE_GONE)
        other.standing = SITE_HERE;

    if (fault == FAULT_EARLY_START && site->own.claim.standing == SITE_READY &&
        other.standing == SITE_OFFERED) {
        other.standing = SITE_AWAY;
        other.generation++;
    }
    return other;
}

gboolean ledger_advance(Site *site, SiteStep step)
{
    const SiteClaim before = site->own.claim;
    if (!site_claim_advance(&site->own.claim, get_other_claim(site, step), step))
        return FALSE;
    if (site->own.claim.standing == SITE_UNKNOWN)
        return TRUE;

    move_mark(site, before, site->own.claim);
    if (site->own.claim.generation != before.generation)
        begin_generation(site, before, step);
    return TRUE;
}

void ledger_end_task(Site *site)
{
    Mark *mark = &site->copy.mark;
    const gboolean restarts = site->own.claim.standing == SITE_LEAVING && site->own.runs;
    const gboolean is_untouched = mark->state == MARK_ARRIVING && !copy_has_arrived(site);

    site->own.task = 0;
    (void)ledger_advance(site, SITE_WITHDRAW);
    if (restarts && mark->state)
        mark->restart = true;
    if (is_untouched)
        mark->state = MARK_ORIGINAL;
}

static gboolean has_task_died(const Site *site)
{
    if (!site->own.task || site->world->fault == FAULT_NO_WITHDRAWAL)
        return FALSE;

    for (int i = 0; i < TASKS; i++)
        if (site->tasks[i].next && site->tasks[i].id == site->own.task)
            return FALSE;
    return TRUE;
}

static void end_dead_task(Site *site)
{
    const gboolean has_arrived = site->own.claim.standing == SITE_HERE;
    ledger_end_task(site);
    if (has_arrived && site->own.runs && site->copy.mark.state &&
        site->world->fault != FAULT_NO_START)
        site->copy.mark.restart = true;
}

static gboolean should_protect(const Copy *copy)
{
    if (copy->mark.state == MARK_ORIGINAL || copy->mark.state == MARK_ARRIVING)
        return FALSE;
    return copy->files && !copy->is_excepted;
}

static gboolean is_state_meant(const Site *site)
{
    if (site->copy.is_due_at_boot && site->world->fault != FAULT_BOOT_RUNS)
        return FALSE;
    return !site->copy.mark.restart && site->is_informed;
}

static void describe_guest(Site *site)
{
    const gboolean runs = site->copy.power != STOPPED;
    if (!site->own.task && (runs || is_state_meant(site)))
        site->own.runs = runs;
}

static void forget_first_generation(Site *site)
{
    Record *own = &site->own;
    const gboolean is_forgotten =
        own->claim.standing == SITE_GONE ||
        (own->claim.standing == SITE_AWAY && site->other.claim.standing == SITE_UNKNOWN);
    if (is_forgotten && own->claim.generation == 1 && !site->copy.files)
        *own = (Record){.serial = own->serial, .deleted_in = own->deleted_in};
}

static gboolean is_same_entry(const Record *a, const Record *b)
{
    return a->claim.generation == b->claim.generation &&
           a->claim.standing == b->claim.standing && a->claim.offer == b->claim.offer &&
           a->backup == b->backup && a->task == b->task && a->runs == b->runs &&
           a->has_target == b->has_target && a->deleted_in == b->deleted_in;
}

static void write_ledger(Site *site)
{
    Record *own = &site->own;
    if (is_same_entry(own, &site->stored))
        return;

    own->serial++;
    site->stored = *own;
    site_trace(site, "stores record %d: %s in generation %d, offer %d, backup %d, task %d%s",
               (int)own->serial, site_standing_name(own->claim.standing),
               (int)own->claim.generation, (int)own->claim.offer, own->backup, own->task,
               own->runs ? ", runs" : "");
}

void ledger_settle(Site *site)
{
    (void)ledger_advance(site, SITE_READ);
    if (has_task_died(site))
        end_dead_task(site);
    (void)ledger_advance(site, should_protect(&site->copy) ? SITE_PROTECT : SITE_DROP);

    const SiteClaim claim = site->own.claim;
    if (site_claim_has_copy(claim) && claim.standing != SITE_GONE && site->copy.files)
        describe_guest(site);
    if (claim.standing == SITE_GONE && !site->copy.files)
        site->own.deleted_in = claim.generation;

    forget_first_generation(site);
    write_ledger(site);
}

/* ---- the link ---- */

static void take_record(Site *site, const Record *record)
{
    if (record->serial > site->other.serial || site->world->fault == FAULT_ANY_SERIAL) {
        site_trace(site, "has read record %d", (int)record->serial);
        site->other = *record;
    }
    ledger_settle(site);
}

static void put_record(Site *site, const Record *record)
{
    const gboolean is_current = site->world->fault == FAULT_BY_DATE
                                    ? record->time > site->published.time
                                    : record->serial > site->published.serial;
    if (!is_current)
        return;

    site_trace(site, "has published record %d", (int)record->serial);
    site->published = *record;
}

static void read_record(Site *site)
{
    if (site->is_cut_off)
        return;
    if (world_has_mishap(site->world)) {
        site->slow_reading = site->partner->published;
        return;
    }

    site->reading = site->partner->published;
    site->link = LINK_HAS_READ;
}

static void store_reading(Site *site)
{
    take_record(site, &site->reading);
    site->is_informed = true;

    site->writing = site->own;
    site->writing.time = site->world->now + site->clock_error;
    site->link = site->published.serial < site->own.serial ? LINK_WRITES : LINK_IDLE;
}

static void take_gift_back(Site *site)
{
    SiteClaim *claim = &site->own.claim;
    if (claim->standing != SITE_AWAY || !site->own.backup)
        return;

    claim->standing = SITE_HERE;
    claim->generation--;
    site->copy.mark.restart = site->own.runs;
    ledger_settle(site);
}

static void write_record(Site *site)
{
    site->link = LINK_IDLE;
    if (site->world->is_full)
        return;

    if (!site->is_cut_off && !world_has_mishap(site->world)) {
        put_record(site, &site->writing);
        return;
    }

    if (random_once_in(&site->world->random, 2))
        site->late_write = site->writing;
    if (site->world->fault == FAULT_TAKE_BACK)
        take_gift_back(site);
}

void link_advance(Site *site)
{
    if (site->link == LINK_IDLE)
        read_record(site);
    else if (site->link == LINK_HAS_READ)
        store_reading(site);
    else
        write_record(site);
}

void link_finish_late_calls(Site *site)
{
    if (site->late_write.serial)
        put_record(site, &site->late_write);
    if (site->slow_reading.serial)
        take_record(site, &site->slow_reading);

    site->late_write = (Record){0};
    site->slow_reading = (Record){0};
}

/* ---- chores, and autostart ---- */

static void start_by_itself(Site *site)
{
    Copy *copy = &site->copy;
    const gboolean is_protected = copy->mark.state == MARK_PROTECTED;
    if (is_protected && !site->is_informed && site->world->fault != FAULT_NO_GATE)
        return;
    if (!copy_start(site))
        return;

    copy->mark.restart = false;
    if (is_protected && site->taken_at_boot > copy->mark.generation)
        world_fail(site->world, UNGATED);
}

void chores_run(Site *site)
{
    Copy *copy = &site->copy;
    if (copy->mark.state != MARK_ORIGINAL) {
        if (copy->mark.restart || copy->is_due_at_boot)
            start_by_itself(site);
        return;
    }

    copy->is_due_at_boot = false;
    if (copy->power == RUNNING && site->world->fault != FAULT_NO_PAUSE) {
        site_trace(site, "pauses the original");
        copy->power = PAUSED;
    }
}
