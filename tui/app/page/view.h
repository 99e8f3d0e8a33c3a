/* page/view - the interface of a console screen; each has one class and one file.
 *
 * A view draws itself from the model on request, and keeps only its own state (a cursor, a
 * fetched text). It drops its pending agent calls when it is closed. */
#pragma once

#include "tui/app/console.h"
#include "tui/cluster/cluster.h"
#include "tui/screen/draw.h"
#include "tui/widget/pager.h"
#include "tui/widget/table.h"

typedef struct Console Console;
typedef struct ViewClass ViewClass;

/* The object that a view shows; stored by value, so that it outlives the object. */
typedef struct {
    guint node;
    ObjectKind kind;
    char id[512];
    char what[64];  /* optional qualifier, such as a tab title or a help page */
    guint identity; /* hash that detects reuse of a guest's VMID; 0 for other objects */
} InventoryRef;

/* The text in the border around a view. Initially only `title` is set, from the ViewClass. */
typedef struct {
    char title[160];
    char note[80]; /* text right of the title; moves the view's status text to `foot` */
    Role note_role;
    char foot[48];           /* text in the bottom border, such as "2 more" */
    const char *const *tabs; /* NULL-terminated tab names, shown instead of the default tabs */
    guint tab;
    const char *tab_keys; /* the keys that switch the tabs; NULL: Tab; "": none */
    const char *const
        *column_sets; /* NULL-terminated names, shown right of the tabs; or NULL */
    guint column_set;
} ViewHeading;

struct ViewClass {
    const char *name;
    const char *title;
    bool top;       /* a top-level view: single instance; q quits the console */
    unsigned where; /* IN_* context flags that this view adds; see app/action/action.h */
    gpointer (*open)(Console *console, const InventoryRef *subject);
    void (*close)(gpointer view);
    /* For a top-level view: the user comes to it again from another one. May be NULL. */
    void (*reenter)(gpointer view);
    /* Draws the view. box is the inside of the view's panel, below the tabs (app/frame.h). */
    void (*draw)(gpointer view, Screen *screen, Box box);
    /* Gets keys before the action table; returns TRUE if it handled the key. May be NULL. */
    bool (*handle_key)(gpointer view, Key key);
    /* Returns whether the cursor is in a text field, which gets pasted text. May be NULL. */
    bool (*takes_text)(gpointer view);
    /* The view's keys for the key bar: pairs of key and label, then NULL. May be NULL. */
    const char *const *keys;
    /* Replaces `keys` if the hints vary, e.g. by tab. May be NULL, and may return NULL. */
    const char *const *(*key_hints)(gpointer view);
    /* Fills in the view's heading. Called before and after draw(). May be NULL. */
    void (*fill_heading)(gpointer view, ViewHeading *out);
    /* Switches to a tab of this view, after Tab, Shift-Tab or a click. May be NULL. */
    void (*open_tab)(gpointer view, guint tab);
    /* On a wide screen: draws panels about the selected row beside the view. May be NULL. */
    void (*detail)(gpointer view, Screen *screen, Box box);
    /* Returns the object whose terminal the view would draw, given that it has the keyboard; or
     * NULL if the terminal needs the whole screen. May be NULL. */
    ModelObject *(*terminal_host)(gpointer view);
    /* Narrows or shortens *panel, which is the screen's body; detail() gets the rest. Returns
     * FALSE to leave the layout to the frame. May be NULL. */
    bool (*lay_out)(gpointer view, Box *panel);
    /* With lay_out(), in place of detail(): draws the whole body around the panel. May be NULL.
     */
    void (*around)(gpointer view, Screen *screen, Box body);
    /* For a view without a table: selects the row at that screen position, or returns FALSE. A
     * double click then acts as Enter, and the wheel as the arrows. May be NULL. */
    bool (*handle_click)(gpointer view, int row, int column);
    /* Appends status text to show in the border of the view's panel. May be NULL. */
    void (*append_status)(gpointer view, GString *out);
    /* Returns the table that cursor, mark and sort commands apply to. May be NULL. */
    Table *(*table)(gpointer view);
    /* Returns the target of actions, for a view without a table of objects. May be NULL. */
    ModelObject *(*object)(gpointer view);
    /* Runs an action on the selected row, or returns FALSE: list_page_handle_action(). May be
     * NULL. */
    bool (*handle_action)(gpointer view, const Action *action);
    /* Returns whether `handle_action` would run this action on the selected row in particular.
     * May be NULL. */
    bool (*row_has)(gpointer view, const Action *action);
    /* Returns what the copy key takes from the selected row, to be g_freed, or NULL. May be
     * NULL. */
    char *(*text_to_copy)(gpointer view);
    /* The list page's definition, if the view is a list page. */
    const struct ListSetup *list;
    /* The method without which the view shows nothing; a list page needs its sources. May be
     * NULL. */
    const char *needs;
    /* Called once a second. May be NULL. */
    void (*tick)(gpointer view);
    /* The view's draw() draws its own panels, so no border is drawn around the view. */
    bool own_panels;
    /* The view draws everything below the status line, and takes every key. */
    bool whole;
    /* While it is the current view, another one that opens waits behind it. */
    bool keeps_focus;
    /* For a view with `whole` set (see above): returns TRUE while it also covers the status
     * line. May be NULL. */
    bool (*is_fullscreen)(gpointer view);
};

/* Returns false if the user's role lets the view show only a refusal. It then has no tab. */
bool view_is_permitted(const ViewClass *view, const Console *console);
/* Returns the top-level view with that name, or NULL. */
const ViewClass *view_class_find(const char *name);

/* Returns an InventoryRef that refers to the object, or an empty one if object is NULL. */
InventoryRef inventory_ref_from_object(const ModelObject *object);
/* Returns the ModelObject that the InventoryRef refers to, or NULL if it no longer exists. */
ModelObject *inventory_ref_resolve(const InventoryRef *subject, const Model *model);
#define INVENTORY_REF_GONE "it was deleted, renamed or replaced meanwhile"
/* Like inventory_ref_resolve(), for an action that the user has decided on. Numbers are reused,
 * so this returns NULL if the guest's name or native identifier differs from the one shown. */
ModelObject *inventory_ref_resolve_same_identity(const InventoryRef *subject,
                                                 const Model *model);
/* A TableScope: the tasks on a node, or about a guest on any node of its cluster. */
typedef struct {
    const Model *model;
    InventoryRef subject;
} TaskScope;
bool task_belongs_to_viewed_object(const ModelObject *task, gpointer scope);
/* Returns the newest task of a guest or node, or NULL. */
const ModelTask *task_find_newest(const Model *model, const ModelObject *object);
/* Convert cluster objects to Subjects (references that outlive them) and back, omitting objects
 * that are gone or were replaced. Unref the results. */
GArray *inventory_refs_from_objects(const GPtrArray *objects);
GArray *inventory_ref_wrap_in_array(const InventoryRef *subject);
GPtrArray *inventory_refs_resolve(const GArray *subjects, const Model *model);
GPtrArray *object_to_array(ModelObject *object); /* empty for NULL */
