/* pvefs/cluster - what the files of /etc/pve say, and how a guest's is changed.
 *
 * Each function opens its own sessions with the agents and closes them, so
 * any thread may call it. It blocks, and asks nothing more after PVEFS_SECONDS. Texts and lists
 * are the caller's to free. What does not exist is WIRE_ERROR_NOT_FOUND.
 */
#pragma once

#include "backend/wire/vocabulary.h"

#include <glib.h>

#define PVEFS_SECONDS 120

/* A file that can be edited. */
typedef struct {
    char node[64];
    GuestKind kind;
    int number;
    /* It is a .fw file: of the guest with that number, else of that node, else of the cluster.
     * Its text is "" while there are no rules. */
    gboolean rules;
} PvefsGuest;

gboolean pvefs_guest_equal(const PvefsGuest *one, const PvefsGuest *other);

/* socket: the agent's, in all of these. */

/* The cluster's nodes; this one is the first. hurry: wait API_LIST_SECONDS only. */
GStrv pvefs_nodes(const char *socket, gboolean hurry, GError **error);
/* "100.conf" for each guest of that node and kind. */
GStrv pvefs_guests(const char *socket, const char *node, GuestKind kind, GError **error);
/* What a node's folder and firewall/ hold. */
GStrv pvefs_node_files(const char *socket, const char *node, GError **error);
GStrv pvefs_rule_files(const char *socket, GError **error);

char *pvefs_vmlist(const char *socket, GError **error);
char *pvefs_members(const char *socket, GError **error);
char *pvefs_storages(const char *socket, GError **error);

/* While the guest's node does not answer, it is the copy in the cluster's store. */
char *pvefs_guest_read(const char *socket, const PvefsGuest *guest, GError **error);
/* Applies the difference between two texts in one request, and returns when that is done. Keys
 * that are the same in both stay as they are by now; one that somebody else has changed too
 * is refused, and so are rules after any change by somebody else. */
gboolean pvefs_guest_replace(const char *socket, const PvefsGuest *guest, const char *before,
                             const char *after, GError **error);
/* The same for lines that are added to the present text. No other writer's lines are lost. */
gboolean pvefs_guest_append(const char *socket, const PvefsGuest *guest, const char *lines,
                            GError **error);
gboolean pvefs_rules_remove(const char *socket, const PvefsGuest *file, GError **error);
