/* model/model_private - shared by the parts of the model: objects (model.c), nodes and their
 * connections (nodes.c), watch updates (watch.c), and objects reported by several nodes
 * (duplicates.h, lost_guests.c). */
#pragma once

#include "tui/model/catalog.h"
#include "tui/model/model.h"

/* Limits on the events and objects that the console keeps from one node. */
enum { MODEL_EVENTS_MAX = 1000, MODEL_OBJECTS_MAX = 200000 };

typedef struct {
    ModelListener listener;
    gpointer user;
} ModelSubscriber;

typedef struct {
    gint64 watch; /* 0: none */
    gint64 seq;
    gboolean snapshot; /* the snapshot is still arriving */
} NodeWatch;

struct Model {
    GPtrArray *nodes;                      /* by index; NULL where one was removed */
    GPtrArray *objects[OBJECT_KIND_COUNT]; /* shown */
    GPtrArray *hidden[OBJECT_KIND_COUNT];  /* duplicates from other nodes (duplicates.h) */
    GHashTable *index[OBJECT_KIND_COUNT];  /* finds shown and hidden objects, except nodes */
    GPtrArray *waiting;                    /* queued reports on guests of still unknown nodes */
    guint leaving;                         /* count of migrated-away guests still shown */
    gint64 leave_by;                       /* when to remove migrated-away guests (monotonic) */
    NodeWatch watches[MODEL_NODES_MAX];
    GArray *subscribers;
    Catalog *catalog;
};

void model_notify_subscribers(const Model *model, ModelChange change, ModelObject *object,
                              guint64 fields);
guint64 model_get_field_change_mask(ObjectKind kind, const char *name);
/* Fills in a lookup key in the caller's storage. */
gboolean model_init_inventory_lookup_key(ModelGuest *key, guint node, ObjectKind kind,
                                         const char *id);
/* Adds a new visible object with this key to the model. Does not notify listeners. */
ModelObject *model_add_object(Model *model, const ModelGuest *key);
/* Removes and frees the object, and notifies listeners if it was shown. A hidden duplicate
 * takes its place, if there is one (duplicates.h). */
void model_remove_object(Model *model, ModelObject *object);
/* Removes all objects of a node. With `untouched`, removes only those missing from the node's
 * full inventory listing, and no events, because that listing has only the newest. */
void model_remove_objects_of_node(Model *model, guint node, gboolean untouched);
void model_set_connection_state_of_node(Model *model, ModelNode *node, ModelConnection state,
                                        const char *problem);
/* Adds a displayed guest to its node's guest counts (sign 1), or subtracts it (sign -1). */
void model_adjust_guest_counts_of_node(Model *model, const ModelObject *object, int sign);

/* ---- lost_guests.c ---- */

/* Applies the queued reports for a node whose name is now known. */
void offline_node_add_queued_guests(Model *model, ModelNode *node);
/* Drops node `reporter`'s queued report on the lost guest `id`, or all if id is NULL. */
void offline_node_drop_queued_guests(Model *model, guint reporter, const char *id);
