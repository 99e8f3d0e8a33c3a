/* page/list_page - a list with a cursor, built from a description of its row sources, columns
 * and actions. view/guest/pools.c is a complete example.
 *
 * A row is a JSON object, shown by widget/table_records.h. What its columns do not show in full
 * is in the detail of the selected row.
 *
 * The page polls its sources every few seconds while it is shown, and
 * at once after an action's reply or a task's end. The cursor follows its row. Rows remain when
 * their node stops responding; the page then says why they are stale.
 *
 * An action is a row of app/action/action.c, which defines its form, confirmation and message.
 * The page only sets its key, and the parameters taken from the selected row. */
#pragma once

#include "tui/app/action/call.h"
#include "tui/app/page/page.h"
#include "tui/app/page/view.h"
#include "tui/widget/table_records.h"

typedef struct ListPage ListPage;

typedef enum {
    LIST_ASK_CLUSTER, /* any one node: action_choose_node_to_query() */
    LIST_ASK_SUBJECT, /* the node of the object shown; for a guest, its current node */
    LIST_ASK_ALL,     /* all nodes; rows with one `identity` merge; "node" lists their nodes */
} ListQueryScope;

typedef struct {
    const char *method; /* method to poll; NULL: `shape` builds the rows from local data */
    const char *member; /* key of the array of rows in the reply */
    ListQueryScope ask;
    const char *params;  /* JSON; may be NULL */
    const char *subject; /* parameter that gets the ID of the page's object; may be NULL */
    /* Builds the rows, instead of reading them from the reply's array named by `member`; they
     * must be new or copied. If `method` is NULL, so is answer. A row's LIST_ROLE may be "dim",
     * "warning" or "error". */
    void (*shape)(const ListPage *page, const json_t *answer, json_t *rows);
    void (*amend)(const ListPage *page, json_t *row); /* edits a copy of each reply row */
    bool any_member; /* with LIST_ASK_SUBJECT: if the node is lost, ask another cluster node */
    bool optional;   /* hide errors: a lower role may not allow the call */
    bool privileged; /* for a user whose role forbids the call, the reply is empty */
    bool slow;       /* beside the tree, it is asked only if the cursor stays for a while */
    bool beside;     /* this query's rows are needed only for the side panel */
} ListSource;

/* Of several actions on one key, those that fit the row are offered in a menu. Enter without an
 * action shows the row's detail. An action with `given` that needs no form applies to all
 * marked rows; Enter ignores the marks. */
typedef struct {
    const char *keys;   /* key names, "Enter" or "+ n"; the first is shown; NULL: menu only */
    const char *label;  /* in the key bar; NULL: not shown there */
    const char *action; /* its name in app/action/action.c */
    /* The parameters taken from the row: "storage=id name" takes storage from its "id", and
     * name from its "name". Missing members are skipped. "": none, but a row is required. If
     * the page's subject is a guest, it is passed as "guest". NULL: the action works as
     * anywhere else, and needs no row. */
    const char *given;
    const char *when; /* row filter: "kind=disk|cd"; "owner": is set; "!owner": unset */
    const char *now;  /* row key that holds the form's current values; "": the whole row */
    bool whole; /* the method replaces all values, so the form sends the unchanged ones too */
    const char *only; /* the form's only fields, space-separated; NULL: all */
    /* RPC method that takes the `given` parameters and returns the form's current values. */
    const char *now_method;
    /* Returns a sentence on what the action destroys for this row, to be g_freed. May be
     * NULL. */
    char *(*loss)(const ListPage *page, const json_t *row);
    /* Called instead of the action's method. row is NULL if the action needs no row. */
    void (*run)(ListPage *page, const json_t *row);
    /* Like `run`, but also gets the action's name, so one function can serve several. */
    void (*begin)(ListPage *page, const json_t *row, const char *action);
    /* Takes the action's place if several rows are marked, also for Enter. It gets their array.
     */
    void (*run_marked)(ListPage *page, const json_t *rows);
    /* View to open instead, on this page's object unless it is a top-level view. */
    const ViewClass *opens;
} ListAction;

/* Arrays end with an entry that is all zero. */
typedef struct ListSetup {
    const ListSource *sources;
    /* Alternative to `sources`: list objects from the console's cluster model (all, or those on
     * the node of the page's object), with the user's own columns, sort order and marks. A row
     * then has the object's text fields, and `columns` defines what is shown below the list. */
    const TableSetup *table;
    bool
        costly; /* sources without a method make their rows once a second, not for each frame */
    const ListColumn *columns;
    const char *configured; /* the name under `columns` in config.yaml that applies; or NULL */
    const ListAction *actions;
    const char *identity; /* the members that identify a row, space-separated */
    const char *name;     /* row key of the display name; NULL: first column, or object id */
    /* Row member naming the guest part that a form edits, shown in it; or NULL. */
    const char *notice;
    const char *sort;  /* space-separated members, "-time" descends; NULL: unsorted */
    const char *guest; /* row key with a guest ID; the row then offers that guest's actions */
    const char *node;  /* row key with the node to call, if ListAction.given is NULL */
    bool about_node;   /* the page shows one node: the opened object's, else the first node */
    const char *empty; /* text for an empty list: "No pools yet. Press + to add one." */
    /* Writes the lines above the list; may be NULL. answer: the reply to the first ListSource's
     * method, or NULL. */
    void (*head)(const ListPage *page, const json_t *answer, Page *out);
    /* Appends lines to the selected row's detail, after its column values; may be NULL. */
    void (*detail)(const ListPage *page, const json_t *row, Page *out);
    /* Like detail, but only in the side panel; may be NULL. */
    void (*beside)(const ListPage *page, const json_t *row, Page *out);
    /* Draws the area that ViewClass.lay_out leaves, in place of the side panel; may be NULL.
     * row is NULL in an empty list. */
    void (*panels)(const ListPage *page, const json_t *row, Screen *screen, Box box);
    bool plain;  /* the rows say everything, so there is no detail */
    bool wide;   /* its rows are sentences, so the detail stays below them on most screens */
    guint again; /* polling interval in seconds; 0: 3 */
    bool pauses; /* while a dialog is open, it queries only after a change */
} ListSetup;

/* setup must be static. subject may be NULL. No data is requested before the first draw. */
ListPage *list_page_new(Console *console, const ListSetup *setup, const InventoryRef *subject);
/* ViewClass callbacks; a tabbed view calls them for its current tab. */
void list_page_close(gpointer page);
void list_page_draw(gpointer page, Screen *screen, Box box);
void list_page_draw_detail(gpointer page, Screen *screen, Box box);
bool list_page_handle_key(gpointer page, Key key);
const char *const *list_page_build_key_hints(gpointer page); /* valid until the next call */
void list_page_fill_heading(gpointer page, ViewHeading *out);
Table *list_page_get_table(gpointer page);
ModelObject *list_page_current_object(gpointer page);
char *list_page_get_text_to_copy(gpointer page);
/* Runs an action chosen in a menu or the search on the selected row. Returns FALSE if the page
 * has no such action for that row. */
bool list_page_handle_action(gpointer page, const Action *action);
bool list_page_row_has_action(gpointer page, const Action *action);

/* Runs the action on the list page that defines it, opening that page first if necessary. If
 * the action needs a row and none is selected, tells the user to select one. Returns FALSE if
 * the action needs no page. */
bool list_page_dispatch_action(Console *console, const Action *action,
                               const GPtrArray *targets);

/* Returns TRUE if list_page_dispatch_action() would run this action of a page for that guest or
 * node. */
bool list_page_action_applies_to(const Action *action, const ModelObject *object);

/* Runs the action for a node that the user has picked, if it is one of a page. */
bool list_page_dispatch_for_node(Console *console, const Action *action, ModelObject *node);

/* Defines the view of a ListSetup, followed by further ViewClass members. */
#define LIST_VIEW(view, setup, ...)                                                            \
    static gpointer open_##view(Console *console, const InventoryRef *subject)                 \
    {                                                                                          \
        return list_page_new(console, &(setup), subject);                                      \
    }                                                                                          \
    const ViewClass view = {.open = open_##view,                                               \
                            .close = list_page_close,                                          \
                            .draw = list_page_draw,                                            \
                            .detail = list_page_draw_detail,                                   \
                            .handle_key = list_page_handle_key,                                \
                            .key_hints = list_page_build_key_hints,                            \
                            .fill_heading = list_page_fill_heading,                            \
                            .table = list_page_get_table,                                      \
                            .object = list_page_current_object,                                \
                            .handle_action = list_page_handle_action,                          \
                            .row_has = list_page_row_has_action,                               \
                            .text_to_copy = list_page_get_text_to_copy,                        \
                            .list = &(setup),                                                  \
                            __VA_ARGS__}

Console *list_page_get_console(const ListPage *page);
const InventoryRef *list_page_get_inventory_ref(const ListPage *page);
/* Returns the last reply to the polled method (ListSource) with that index, from the first node
 * that has one, preferably one that still answers; or NULL. */
const json_t *list_page_get_query_reply(const ListPage *page, guint source);
/* Like list_page_get_query_reply(), but returns the reply of the given node. */
const json_t *list_page_get_reply_from_node(const ListPage *page, guint source, guint node);
/* Returns the guest whose identifier is in that member of the row, or NULL. */
ModelGuest *list_page_find_guest(const ListPage *page, const json_t *row, const char *member);
/* Returns the index of the node that supplied a row or an answer, or CALL_ANY_NODE if any node
 * will do. */
guint list_page_get_node_for_row(const ListPage *page, const json_t *row);
/* Returns the screen rows that the whole list needs, with the lines above it. */
int list_page_preferred_height(ListPage *page);
/* Returns the guests (ListSetup.guest) of the marked rows, or else of the one at the cursor; to
 * be unreffed. */
GPtrArray *list_page_find_marked_guests(ListPage *page);
/* All rows, whatever the filter. Valid until the page is drawn or gets a key. */
const json_t *list_page_get_unfiltered_rows(const ListPage *page);
/* Sets parameters for each method the page polls; stolen. Resets rows, cursor and filter. */
void list_page_set_params(ListPage *page, json_t *params);
const json_t *list_page_get_query_params(const ListPage *page); /* NULL if none were set */
/* Shows only the rows that contain every word of `text`. */
void list_page_set_filter(ListPage *page, const char *text);

/* Shows formatted text in a read-only dialog. */
void list_show_text_dialog(Console *console, const char *title, const Page *text);
