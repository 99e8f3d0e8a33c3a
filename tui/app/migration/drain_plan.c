/* The plan of draining a node, or of bringing its guests back. One task on that node plans all
 * guests, and after Enter a second one moves all that can go. */
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/values/accept.h"
#include "tui/app/action/run.h"
#include "tui/app/migration/migrate.h"
#include "tui/app/migration/plan.h"
#include "tui/model/parameter.h"

typedef struct {
    MovePlan plan;
    MoveRow *node; /* the node's plan, whose guests become the rows */
    bool stay;     /* node.undrain ends maintenance, and moves no guest */
} DrainPlan;

static json_t *build_params(const DrainPlan *self)
{
    json_t *params = json_object();
    /* node.drain takes the user's choices as "vm/102=node3". */
    HASH_EACH (const char, target, self->plan.places) {
        g_autofree char *place = g_strconcat(HASH_KEY(target), "=", target, NULL);
        parameter_add_choice(params, "places", place);
    }

    move_plan_add_options(&self->plan, params);
    if (self->stay)
        wire_set_boolean(params, "stay", TRUE);
    return accept_attach(params, move_plan_get_consent(&self->plan), NULL);
}

static void on_planned(MoveRow *node)
{
    MovePlan *plan = node->dialog;
    WIRE_EACH (drained_guest_item, guest, node_drain_result(node->plan).guests) {
        MoveRow *row = g_new(MoveRow, 1);
        *row = (MoveRow){.dialog = plan, .state = PLAN_READY, .plan = json_incref(guest.json)};
        g_strlcpy(row->subject.id, WIRE_OR(guest, guest, "?"), sizeof row->subject.id);
        row->name = g_strdup(guest.name);
        row->title = g_strdup_printf("%s %s", row->subject.id, row->name);
        g_ptr_array_add(plan->rows, row);
    }
    move_plan_show(plan, false);
}

static void replan(MovePlan *plan)
{
    const DrainPlan *self = (const DrainPlan *)plan;
    g_ptr_array_set_size(plan->rows, 0);
    move_row_reset(self->node);

    json_t *params = build_params(self);
    wire_set_boolean(params, "plan", TRUE);
    move_row_ask(self->node, plan->action->method, params);
    move_plan_show(plan, true);
}

/* Returns whether no guest moves. The node can still begin or end maintenance. */
static bool is_plan_empty(const DrainPlan *self)
{
    return self->node->state == PLAN_READY && self->plan.rows->len == 0;
}

static bool offers_staying(const DrainPlan *self)
{
    return self->plan.action == action_find("node.undrain") &&
           (self->stay || self->plan.rows->len > 0);
}

/* Returns false if the plan is not ready or no guest can migrate. */
static bool start_drain(const DrainPlan *self)
{
    const MovePlan *plan = &self->plan;
    g_autoptr(GPtrArray) going = move_plan_list_movable(plan);
    if (going->len == 0 && !is_plan_empty(self)) {
        move_plan_refuse_start(plan, move_row_is_awaited(self->node));
        return false;
    }

    json_t *params = build_params(self);
    if (going->len < plan->rows->len)
        wire_set_boolean(params, "skip", TRUE);
    console_run_action_unconfirmed(plan->console, plan->action,
                                   inventory_ref_wrap_in_array(&self->node->subject), params);
    return true;
}

static char *format_status(const DrainPlan *self)
{
    if (move_row_is_awaited(self->node))
        return g_strdup("wait");
    if (is_plan_empty(self))
        return g_strdup("Enter go on");

    g_autoptr(GPtrArray) going = move_plan_list_movable(&self->plan);
    return move_plan_describe_enter(&self->plan, going->len);
}

static void draw(Overlay *overlay, Screen *screen)
{
    DrainPlan *self = (DrainPlan *)overlay;
    g_autoptr(Page) notes = page_new(screen_glyphs(screen));
    if (offers_staying(self))
        page_add_line(notes, ROLE_TEXT,
                      self->stay ? "The guests stay where they are. Press b to bring them back."
                                 : "Press b to end maintenance without bringing them back.");

    if (move_row_is_awaited(self->node))
        move_plan_add_notes(notes, &self->plan, ROLE_DIM, "Planning.");
    else
        move_plan_add_notes(notes, &self->plan, ROLE_ERROR, self->node->trouble);

    g_autofree char *status = format_status(self);
    move_plan_draw(&self->plan, self->plan.node, notes, status, "");
}

static bool handle_key(Overlay *overlay, Key key)
{
    DrainPlan *self = (DrainPlan *)overlay;
    MovePlan *plan = &self->plan;
    if (key == K_ENTER && !plan->list.filtering)
        return !start_drain(self);

    if (key == 'b' && !plan->list.filtering && offers_staying(self)) {
        self->stay = !self->stay;
        replan(plan);
        return true;
    }
    return move_plan_handle_key(plan, key, move_row_is_awaited(self->node));
}

static void drain_plan_free(Overlay *overlay)
{
    DrainPlan *self = (DrainPlan *)overlay;
    move_row_free(self->node);
    move_plan_clear(&self->plan);
    g_free(self);
}

void console_open_drain_plan(Console *console, const Action *action, const ModelObject *node)
{
    static const OverlayClass class = {.draw = draw,
                                       .handle_key = handle_key,
                                       .key_hints = move_plan_get_key_hints,
                                       .free = drain_plan_free};

    const InventoryRef subject = inventory_ref_from_object(node);
    DrainPlan *self = g_new(DrainPlan, 1);
    *self = (DrainPlan){{.overlay.class = &class, .replan = replan, .on_planned = on_planned}};
    move_plan_init(&self->plan, console, action,
                   model_object_display_name(console_inventory(console), node));
    self->node = move_row_new(&self->plan, &subject);

    console_push_overlay(console, &self->plan.overlay);
    replan(&self->plan);
}
