/* migration/plan - what the two dialogs with a migration plan share (guests_plan.c and
 * drain_plan.c): a table of each guest's target, mode, size, duration and obstacles, as the
 * agents report them, and the options that both have.
 *
 * Changing an option or a target plans everything anew. A row owns its request: no callback
 * runs after it is freed. */
#pragma once

#include "backend/base/danger/consent.h"
#include "tui/app/core/core.h"
#include "tui/app/page/table_dialog.h"

typedef enum { PLAN_WAITS, PLAN_ASKED, PLAN_READY, PLAN_FAILED } PlanState;

typedef struct MovePlan MovePlan;

/* The plan of a guest or of a node. */
typedef struct {
    MovePlan *dialog;
    InventoryRef subject;
    char *title; /* "vm/102 db" */
    char *name;
    PlanState state;
    json_t *plan;
    char *trouble;
    ClusterCall *ask;
} MoveRow;

/* The first member of each dialog. */
struct MovePlan {
    Overlay overlay;
    void (*replan)(MovePlan *plan);   /* an option or a target has changed */
    void (*on_planned)(MoveRow *row); /* a move_row_ask() has ended, in any way */
    Console *console;
    Cluster *cluster;
    Model *model;
    const Action *action;
    char *node;         /* the target of a guest whose plan and user have named none */
    GPtrArray *rows;    /* of MoveRow, one for each guest */
    GHashTable *places; /* guest id -> target node that the user chose for it */
    bool with_disks, drop_snapshots;
    WireReason accepted; /* the obstacle whose box is ticked, or WIRE_REASON_OTHER */
    TableDialog list;    /* a record for each row, whose index is its "place" */
};

MoveRow *move_row_new(MovePlan *plan, const InventoryRef *subject);
void move_row_free(gpointer row);
/* Forgets the row's plan, and cancels its request. */
void move_row_reset(MoveRow *row);
/* Asks the row's node for its plan, by a method that starts a task. Steals params. */
void move_row_ask(MoveRow *row, const char *method, json_t *params);
void move_row_fail(MoveRow *row, const char *reason);
bool move_row_is_awaited(const MoveRow *row);
bool move_row_can_migrate(const MoveRow *row);
const char *move_row_get_target(const MoveRow *row);

/* Sets all but the overlay's class and the callbacks. */
void move_plan_init(MovePlan *plan, Console *console, const Action *action, const char *node);
void move_plan_clear(MovePlan *plan);
guint move_plan_count_rows(const MovePlan *plan, PlanState state);
/* Returns the row of one of the table's records. */
MoveRow *move_plan_get_row(const MovePlan *plan, const json_t *record);
/* Returns the rows without an obstacle; to be unreffed. */
GPtrArray *move_plan_list_movable(const MovePlan *plan);
/* Adds the parameters with_disks and drop_snapshots. */
void move_plan_add_options(const MovePlan *plan, json_t *params);
Consent move_plan_get_consent(const MovePlan *plan);
/* Fills the table anew from the rows. */
void move_plan_show(MovePlan *plan, bool is_loading);

/* Adds the options and the rows' obstacles. state: a line about the whole plan, or NULL. */
void move_plan_add_notes(Page *page, const MovePlan *plan, Role role, const char *state);
/* Returns what Enter does if `ready` of the guests can go; to be g_freed. */
char *move_plan_describe_enter(const MovePlan *plan, guint ready);
/* The title is the action's label, `place`, and the number of guests. status and own_keys stand
 * around the keys of move_plan_handle_key(). */
void move_plan_draw(MovePlan *plan, const char *place, const Page *notes, const char *status,
                    const char *own_keys);
/* Says why Enter does nothing. */
void move_plan_refuse_start(const MovePlan *plan, bool is_planning);
/* Handles the keys that both dialogs have. Returns false if the dialog closes. */
bool move_plan_handle_key(MovePlan *plan, Key key, bool is_planning);
const char *const *move_plan_get_key_hints(Overlay *overlay);
