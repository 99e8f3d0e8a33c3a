/* page/view - what a screen of the console is: one class, one file.
 *
 * A view draws itself from the model whenever it is asked to and keeps only
 * what is its own (a cursor, a text it asked for). What it asks of agents it
 * drops when it is closed.
 */
#pragma once

#include "tui/app/console.h"
#include "tui/cluster/cluster.h"
#include "tui/screen/draw.h"
#include "tui/widget/pager.h"
#include "tui/widget/table.h"

typedef struct Console Console;
typedef struct ViewClass ViewClass;

/* What a view is about; kept by value, so that it outlives the object. */
typedef struct {
    guint node;
    ObjectKind kind;
    char id[512];
    char what[64]; /* a second word: a tab, a page of help */
} Subject;

/* What the frame shows around a view. It comes with the class's title and nothing else. */
typedef struct {
    char title[160];
    char note[80]; /* at the right of the title; what describe() says goes to the foot then */
    Role note_role;
    char foot[48];           /* in the lower border: "2 more" */
    const char *const *tabs; /* its own, ended by NULL, in place of its section's */
    guint tab;
} ViewHeading;

struct ViewClass {
    const char *name;
    const char *title;
    bool top;       /* stands by itself: one of it, q leaves the console from it */
    unsigned where; /* added to the places of app/action/action.h */
    gpointer (*open)(Console *console, const Subject *subject);
    void (*close)(gpointer view);
    /* The box is the inside of its panel, below the tabs (app/frame.h). */
    void (*draw)(gpointer view, Screen *screen, Box box);
    /* Before the action table; TRUE when it took the key. May be NULL. */
    bool (*key)(gpointer view, Key key);
    /* Its own keys for the last line: a key, what it does, and so on, then NULL. May be NULL.
     */
    const char *const *keys;
    /* The same where they change, as from tab to tab. May be NULL, and may return NULL. */
    const char *const *(*keys_now)(gpointer view);
    /* May be NULL. Called before draw() and again after it. */
    void (*heading)(gpointer view, ViewHeading *out);
    /* Shows one of the heading's tabs, after Tab, Shift-Tab or a click. May be NULL. */
    void (*open_tab)(gpointer view, guint tab);
    /* On a wide screen: draws panels about the selected row beside the view. May be NULL. */
    void (*detail)(gpointer view, Screen *screen, Box box);
    /* On a tall screen: draws panels below a table that needs less than half of it. The detail
     * then ends where the table's panel does. May be NULL. */
    void (*below)(gpointer view, Screen *screen, Box box);
    /* Where there is no table: selects the row at that place of the screen, or says FALSE. A
     * double click is then Enter; the wheel is the arrows. May be NULL. */
    bool (*click)(gpointer view, int row, int column);
    /* A note for its panel's border. May be NULL. */
    void (*describe)(gpointer view, GString *out);
    /* The table that moves, marks and sorts. May be NULL. */
    Table *(*table)(gpointer view);
    /* The object that acts are about, where there is no table. May be NULL. */
    ModelObject *(*object)(gpointer view);
    /* Does an action with its selected row, or says FALSE: list_page_act(). May be NULL. */
    bool (*act)(gpointer view, const Action *action);
    /* What it is made from, if it is a list page. */
    const struct ListSetup *list;
    /* Once a second. May be NULL. */
    void (*tick)(gpointer view);
    /* Gets no panel: draw() fills the box with its own. */
    bool own_panels;
    /* Draws all below the status line itself and takes every key. */
    bool whole;
    /* And now wants the status line's place, too. May be NULL. */
    bool (*full)(gpointer view);
};

extern const ViewClass view_dashboard, view_nodes, view_node, view_guests, view_guest,
    view_storage, view_quorum, view_links, view_tasks, view_task, view_events, view_alarms,
    view_clusters, view_help, view_consoles, view_pane, view_audit, view_messages,
    view_settings, view_backups, view_ha, view_replicas, view_setup, view_repair;

/* Of a top view's name; NULL when there is none. */
const ViewClass *view_class_find(const char *name);

void subject_set(Subject *subject, const ModelObject *object);
/* The object, if it is still there. */
ModelObject *subject_find(const Subject *subject, const Model *model);
/* A TableScope whose user is a Subject: the tasks about a guest, or on a node. */
bool subject_has_task(const ModelObject *task, gpointer subject);
/* Subjects of several objects, to be unreffed; those that are still there. */
GArray *subjects_from(const GPtrArray *objects);
GPtrArray *subjects_find(const GArray *subjects, const Model *model);
/* Pages of text, of a guest or a node. */
extern const ViewClass view_definition, view_machine, view_node_log;
/* The firewall's pages. The id of a page's subject is the target of the rules. */
extern const ViewClass view_firewall, view_firewall_rules, view_firewall_names,
    view_firewall_options, view_firewall_drops, view_guest_firewall;
