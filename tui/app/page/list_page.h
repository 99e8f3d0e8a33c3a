/* page/list_page - a list with a cursor, made from a description: where its rows come from, its
 * columns, and its actions. view/guest/pools.c is a whole example.
 *
 * A row is a JSON object. The page asks its sources every few seconds while it is shown, and at
 * once when an action has been answered or a task has ended. The cursor stays with its row.
 * Rows stay when their node stops answering; the page then says why they are old.
 *
 * An action is a row of app/action/action.c: that has the form, the question and the message.
 * The page only says on which key it is, and which parameters the selected row gives.
 */
#pragma once

#include "tui/app/action/call.h"
#include "tui/app/page/page.h"
#include "tui/app/page/view.h"

#define LIST_ROLE "(role)"

typedef struct ListPage ListPage;

typedef enum {
    LIST_TEXT,    /* a string, a flag as yes or no, a list with commas */
    LIST_NUMBER,  /* to the right */
    LIST_BYTES,   /* to the right */
    LIST_WHEN,    /* seconds since 1970 */
    LIST_STATE,   /* a word with its glyph and colour */
    LIST_PROBLEM, /* red, and below the list in full where there is no room for the detail */
} ListFormat;

/* Columns that have no room are left out from the right, and so are those without any value.
 * The detail has them all. */
typedef struct {
    const char *member; /* of the row */
    const char *title;  /* "" in all columns: the list has no headings */
    ListFormat format;
    bool detail; /* only in the detail */
} ListColumn;

typedef enum {
    LIST_ASK_CLUSTER, /* any one node: action_member() */
    LIST_ASK_SUBJECT, /* the node of the page's subject; a guest's present one */
    LIST_ASK_ALL, /* every node; rows with the same identity are one, whose "node" has all */
} ListAsk;

typedef struct {
    const char *method; /* NULL: nobody is asked, and `shape` makes rows of what is at hand */
    const char *member; /* the array of rows in the answer */
    ListAsk ask;
    const char *params;  /* JSON; may be NULL */
    const char *subject; /* the parameter that gets the subject's id; may be NULL */
    /* Appends the rows, in place of `member`. They must be new objects or copies. Without a
     * method, answer is NULL. A row's LIST_ROLE may be "dim", "warning" or "error". */
    void (*shape)(const ListPage *page, const json_t *answer, json_t *rows);
    bool optional; /* its failure is not shown: an older agent or a lesser role refuses it */
} ListSource;

/* Of several actions on one key, those that fit the row are offered in a menu. Enter without an
 * action shows the row's detail. */
typedef struct {
    const char *keys;   /* "Enter", "+ n": the first is shown; NULL: only in the menu */
    const char *label;  /* in the last line; NULL: not there */
    const char *action; /* its name in app/action/action.c */
    /* The parameters that the row gives: "storage=id name" takes storage from its "id", and
     * name from its "name". Those that the row lacks are left out. "": none, but it needs a
     * row. A guest that is the page's subject is given as "guest". NULL: the action is done as
     * anywhere else, and needs no row. */
    const char *given;
    const char
        *when; /* only for such rows: "kind=disk|cd"; "owner" has one; "!owner" has none */
    const char *now; /* the row's member with the present values for the form; "": the row */
    bool whole; /* the method replaces all values, so the form sends the unchanged ones too */
    const char *only; /* the only fields that the form has, with spaces; NULL: all */
    /* A method that answers with the present values, and takes the given parameters. */
    const char *now_method;
    /* A sentence on what is lost with this row, to be g_freed. May be NULL. */
    char *(*loss)(const ListPage *page, const json_t *row);
    /* In place of calling the action. row is NULL where none is needed. */
    void (*run)(ListPage *page, const json_t *row);
} ListAction;

/* Arrays end with an entry that is all zero. */
typedef struct ListSetup {
    const ListSource *sources;
    /* In place of sources: objects of the model, with the person's own columns, sort and marks,
     * or only those of the subject's node. A row then has the object's fields that are text,
     * and `columns` are what stands below the list. */
    const TableSetup *table;
    const ListColumn *columns;
    const ListAction *actions;
    const char *identity; /* the members that tell rows apart, with spaces */
    const char *name;  /* the member that people call a row by; NULL: the first column's, or an
                          object's id */
    const char *sort;  /* members with spaces, "-time" for descending; NULL: as they come */
    const char *guest; /* the member with a guest's id: the row then has that guest's actions */
    const char *node;  /* the member with the node that actions without `given` are about */
    bool about_node;   /* the subject is a node: that of the object it is opened with, or the
                          first */
    const char *empty; /* what fills it: "No pools yet. Press + to add one." */
    /* Lines above the list; may be NULL. answer: of the first source; NULL until it is there.
     */
    void (*head)(const ListPage *page, const json_t *answer, Page *out);
    /* More of the detail, after the columns; may be NULL. */
    void (*detail)(const ListPage *page, const json_t *row, Page *out);
    bool plain;  /* no detail below the list, where there is no room for it beside */
    guint again; /* seconds between two questions; 0: 3 */
} ListSetup;

/* setup must be static. subject may be NULL. Nobody is asked before it is drawn. */
ListPage *list_page_new(Console *console, const ListSetup *setup, const Subject *subject);
/* These fit a ViewClass, and a view with tabs calls them for the tab that is shown. */
void list_page_close(gpointer page);
void list_page_draw(gpointer page, Screen *screen, Box box);
void list_page_detail(gpointer page, Screen *screen, Box box);
bool list_page_key(gpointer page, Key key);
bool list_page_click(gpointer page, int row, int column);
const char *const *list_page_keys(gpointer page); /* valid until the next call */
void list_page_heading(gpointer page, ViewHeading *out);
void list_page_describe(gpointer page, GString *out);
Table *list_page_table(gpointer page);
ModelObject *list_page_object(gpointer page);
/* Does an action that was chosen in a menu or the search, with the selected row. FALSE when the
 * page has no such action for that row. */
bool list_page_act(gpointer page, const Action *action);

/* The same for whichever page has the action: if that is not shown, or no row fits, the person
 * is led to it. FALSE when the action needs no page. */
bool list_page_do(Console *console, const Action *action, const GPtrArray *targets);

/* Defines the view of a ListSetup, with further members of ViewClass behind it. */
#define LIST_VIEW(view, setup, ...)                                                            \
    static gpointer open_##view(Console *console, const Subject *subject)                      \
    {                                                                                          \
        return list_page_new(console, &(setup), subject);                                      \
    }                                                                                          \
    const ViewClass view = {.open = open_##view,                                               \
                            .close = list_page_close,                                          \
                            .draw = list_page_draw,                                            \
                            .detail = list_page_detail,                                        \
                            .key = list_page_key,                                              \
                            .click = list_page_click,                                          \
                            .keys_now = list_page_keys,                                        \
                            .heading = list_page_heading,                                      \
                            .describe = list_page_describe,                                    \
                            .table = list_page_table,                                          \
                            .object = list_page_object,                                        \
                            .act = list_page_act,                                              \
                            .list = &(setup),                                                  \
                            __VA_ARGS__}

Console *list_page_console(const ListPage *page);
const Subject *list_page_subject(const ListPage *page);
/* The last answer to the source of that index, of the first node that has one; or NULL. */
const json_t *list_page_answer(const ListPage *page, guint source);
/* The same of that node. */
const json_t *list_page_answer_of(const ListPage *page, guint source, guint node);
/* The index of the node that has told of a row or given an answer; CALL_ANY_NODE where any
 * would. */
guint list_page_node(const ListPage *page, const json_t *row);
/* All rows, whatever the filter. Valid until the page is drawn or gets a key. */
const json_t *list_page_rows(const ListPage *page);
/* Parameters for all sources; stolen. The page begins anew: without rows, cursor and filter. */
void list_page_set_params(ListPage *page, json_t *params);
const json_t *list_page_params(const ListPage *page); /* NULL: none were set */
/* Shows only the rows that have all these words. */
void list_page_filter(ListPage *page, const char *text);

/* page_fact_in() for a label of any length. */
void list_put_fact(Page *out, Role role, const char *label, const char *value);
/* Shows an object that has no page of its own in its list. */
void list_show_object(Console *console, const ModelObject *object);
/* A dialog with a page to read. */
void list_show_page(Console *console, const char *title, const Page *text);
