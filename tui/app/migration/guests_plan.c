/* The plan of migrating some guests to a node. Enter migrates those that have no obstacle, or
 * the marked ones of them.
 *
 * Each guest is planned by a task on its node (guest.plan). At most ASKED of these run at once,
 * so that many marked guests do not flood an agent. */
#include "backend/wire/message.h"
#include "backend/wire/values/accept.h"
#include "tui/app/migration/migrate.h"
#include "tui/app/migration/plan.h"
#include "tui/app/work/send.h"

enum { ASKED = 4 };

typedef struct {
    MovePlan plan;
    guint mode; /* index of modes */
} GuestsPlan;

/* Migration modes for guest.plan; "automatic" chooses one by the guest's state. */
static const struct {
    const char *mode, *words;
} modes[] = {
    {NULL, "automatic"}, {"live", "live"}, {"restart", "by a restart"}, {"offline", "stopped"}};

static guint count_awaited(const MovePlan *plan)
{
    return move_plan_count_rows(plan, PLAN_WAITS) + move_plan_count_rows(plan, PLAN_ASKED);
}

static json_t *build_params(const MoveRow *row)
{
    const GuestsPlan *self = (const GuestsPlan *)row->dialog;
    json_t *params = json_object();
    wire_set_string(params, "node", move_row_get_target(row));
    move_plan_add_options(&self->plan, params);
    wire_set_nonempty_string(params, "mode", modes[self->mode].mode);
    return accept_attach(params, move_plan_get_consent(&self->plan), NULL);
}

static void ask_for_next_plans(MovePlan *plan)
{
    guint asked = move_plan_count_rows(plan, PLAN_ASKED);
    for (guint i = 0; i < plan->rows->len && asked < ASKED; i++) {
        MoveRow *row = plan->rows->pdata[i];
        if (row->state != PLAN_WAITS)
            continue;
        const ModelObject *object =
            inventory_ref_resolve_same_identity(&row->subject, plan->model);
        if (!object) {
            move_row_fail(row, INVENTORY_REF_GONE);
            continue;
        }

        row->subject.node = object->node;
        json_t *params = build_params(row);
        wire_set_string(params, "guest", row->subject.id);
        move_row_ask(row, "guest.plan", params);
        asked++;
    }

    move_plan_show(plan, count_awaited(plan) > 0);
}

static void on_planned(MoveRow *row)
{
    ask_for_next_plans(row->dialog);
}

static void replan(MovePlan *plan)
{
    PTR_EACH (MoveRow, row, plan->rows)
        move_row_reset(row);
    ask_for_next_plans(plan);
}

/* Returns the rows that Enter would migrate; to be unreffed. */
static GPtrArray *list_rows_to_migrate(const MovePlan *plan)
{
    if (!table_marked_count(plan->list.table, NULL))
        return move_plan_list_movable(plan);

    GPtrArray *rows = g_ptr_array_new();
    g_autoptr(json_t) marked = table_selected_records(plan->list.table);
    JSON_EACH (record, marked)
        if (move_row_can_migrate(move_plan_get_row(plan, record)))
            g_ptr_array_add(rows, move_plan_get_row(plan, record));
    return rows;
}

/* Returns false if the plan is not ready or no guest can migrate. */
static bool start_migrations(const MovePlan *plan)
{
    g_autoptr(GPtrArray) going = list_rows_to_migrate(plan);
    if (count_awaited(plan) || going->len == 0) {
        move_plan_refuse_start(plan, count_awaited(plan) > 0);
        return false;
    }

    GArray *work = work_new();
    PTR_EACH (const MoveRow, row, going) {
        g_autoptr(json_t) params = build_params(row);
        work_add_subject(work, plan->action, plan->model, &row->subject, params);
    }
    work_send(plan->console, plan->action, work, move_plan_get_consent(plan), NULL);
    return true;
}

static void draw(Overlay *overlay, Screen *screen)
{
    GuestsPlan *self = (GuestsPlan *)overlay;
    MovePlan *plan = &self->plan;
    const guint all = plan->rows->len, open = count_awaited(plan);
    g_autoptr(GPtrArray) going = list_rows_to_migrate(plan);

    g_autofree char *place = g_strdup_printf(
        "to %s", all == 1 ? move_row_get_target(plan->rows->pdata[0]) : plan->node);
    g_autofree char *status = open ? g_strdup_printf("checked %u of %u", all - open, all)
                                   : move_plan_describe_enter(plan, going->len);
    g_autofree char *keys = g_strconcat("  o ", modes[self->mode].words, NULL);
    g_autoptr(Page) notes = page_new(screen_glyphs(screen));
    move_plan_add_notes(notes, plan, ROLE_TEXT, NULL);
    move_plan_draw(plan, place, notes, status, keys);
}

static bool handle_key(Overlay *overlay, Key key)
{
    GuestsPlan *self = (GuestsPlan *)overlay;
    MovePlan *plan = &self->plan;
    if (key == K_ENTER && !plan->list.filtering)
        return !start_migrations(plan);

    if (key == 'o' && !plan->list.filtering) {
        self->mode = (self->mode + 1) % G_N_ELEMENTS(modes);
        replan(plan);
        return true;
    }
    return move_plan_handle_key(plan, key, count_awaited(plan) > 0);
}

static void guests_plan_free(Overlay *overlay)
{
    move_plan_clear((MovePlan *)overlay);
    g_free(overlay);
}

void console_open_migration_plan(Console *console, const Action *action, GArray *subjects,
                                 const char *node)
{
    static const OverlayClass class = {.draw = draw,
                                       .handle_key = handle_key,
                                       .key_hints = move_plan_get_key_hints,
                                       .free = guests_plan_free};

    GuestsPlan *self = g_new(GuestsPlan, 1);
    *self = (GuestsPlan){{.overlay.class = &class, .replan = replan, .on_planned = on_planned}};
    move_plan_init(&self->plan, console, action, node);
    ARRAY_EACH (const InventoryRef, subject, subjects)
        g_ptr_array_add(self->plan.rows, move_row_new(&self->plan, subject));

    console_push_overlay(console, &self->plan.overlay);
    ask_for_next_plans(&self->plan);
}
