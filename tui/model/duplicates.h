/* model/duplicates - one row for an object that several nodes of a cluster report.
 *
 * A migrating guest is briefly known to two nodes, and a lost node raises an alarm on each of
 * the others. One node's report of an object is its claim. Of the claims about the same object
 * one is shown and the others are hidden: they are indexed by (node, kind, id), but appear in
 * no list and cause no notifications. Two guests are the same if their nodes are in the same
 * cluster and their number, kind and libvirt or LXC identifier are equal, so two machines that
 * were never joined each keep their own vm/100.
 *
 * Precedence: a reachable node beats a lost one; then a running guest beats one that is
 * starting, paused or stopping, which beats a stopped one. On a tie the shown claim stays, to
 * avoid flapping. When another claim takes over, the two structs swap their contents: the shown
 * row remains the same object, with its mark, cursor and views, and is reported as changed.
 *
 * A migrating guest never disappears. Each node reports over its own session, so the source
 * node may be heard before the destination. A guest that is removed during its migration
 * therefore stays until another node reports it, for at most CLAIMS_LEAVE_S seconds. */
#pragma once

#include "tui/model/model_private.h"

#define CLAIMS_LEAVE_S 5

/* Call after adding a node's report of an object to the model's visible list. Returns TRUE if
 * listeners should be told of the addition, FALSE if it was hidden as a duplicate of another
 * node's report or replaced that one. */
gboolean inventory_dedup_new_object(Model *model, ModelObject *object);
/* Call after the object's fields changed. Returns TRUE if listeners should be notified. */
gboolean inventory_dedup_reselect_shown_copy(Model *model, ModelObject *object);
/* Call when the node no longer reports the object. Returns TRUE if the object stays in the
 * model anyway, because it is migrating to another node. */
gboolean inventory_defer_removal_if_migrating(Model *model, ModelObject *object);
/* Cancels a deferred removal. Call when the node still, or again, reports the object. */
void inventory_cancel_deferred_removal(Model *model, ModelObject *object);
/* Call before removing the object, so that a hidden duplicate can replace it. Returns the
 * struct to remove: the object itself, or the duplicate that it swapped contents with. */
ModelObject *inventory_dedup_show_next_copy(Model *model, ModelObject *object);
/* For objects that several nodes report, chooses again whose report is shown. Call when the
 * node became reachable, was lost or changed cluster. */
void inventory_dedup_objects_of_node(Model *model, guint node);
/* Returns the object if it is shown, otherwise the duplicate that is shown in its place. */
ModelObject *inventory_dedup_get_shown_copy(const Model *model, ModelObject *object);
/* For a guest that was not found on the node given in `key`: returns the same guest as shown on
 * another node of that cluster, or NULL. */
ModelObject *inventory_find_guest_on_other_node(const Model *model, const ModelGuest *key);
/* Returns whether another cluster node has already reported this event with the same text.
 * If only `event` names the user, the earlier report gets that name. */
gboolean inventory_dedup_event_already_seen(Model *model, ModelEvent *event);
