/* placement/placement - chooses a node for a guest, and explains the choice.
 *
 * The single algorithm for failover, drain, recovery, creation, the console's suggestion, and
 * multi-guest plans (moves.h). Each node gets a verdict. Nodes are ranked by verdict, then by
 * least replica data loss, then by the guest's rules (rules.h), then by most free memory, then
 * by lowest index. Low memory never disqualifies a node, since guests seldom use all of theirs.
 *
 * Pure. agent/ha/placement/placer.h gathers the inputs. A zero or NULL input never counts
 * against a node, so a node that has reported nothing yet is not ruled out for that.
 * Strings are borrowed, sizes are bytes, and node sets are bit masks by index. */
#pragma once

#include <glib.h>

#define PLACEMENT_NODES_MAX 32
#define PLACEMENT_NONE      PLACEMENT_NODES_MAX
#define PLACEMENT_RULED_MAX 2048 /* guests that have rules */

typedef struct PlacementRule PlacementRule;
typedef struct PlacementRules PlacementRules;

typedef struct {
    const char *name;
    gboolean lost, leaving, maintenance;
    const char *unresponsive_reason; /* why the node's agent did not answer */
    const char *ha_error; /* why the node cannot run HA guests, e.g. it has no watchdog */
    gboolean outdated;    /* its release is too old for a member */
    gint64 memory;
    gint64 running, stopped; /* total memory of the guests meant to run, and of stopped ones */
} PlacementNode;

typedef struct {
    guint count;
    PlacementNode nodes[PLACEMENT_NODES_MAX];
    const PlacementRules *rules;    /* may be NULL */
    guint8 at[PLACEMENT_RULED_MAX]; /* each rule member's node, or PLACEMENT_NONE */
} PlacementCluster;

/* What a node lacks for a guest, as lists for display. */
typedef struct {
    const char *disks;     /* disks that the node cannot reach */
    gboolean disks_absent; /* `disks` names what the node does not have at all: "a replica" */
    const char *others;    /* other missing resources: media, bridges, a CPU, devices */
    const char *namesake;  /* the id of another guest with the same path on that node */
    gboolean unknown;      /* the node could not check for the guest's resources */
    gint64 loss;           /* seconds of writes that the node's replica may lack */
} PlacementMissing;

/* Which of the other guests in its affinity group move with the placed guest. */
typedef enum {
    PLACEMENT_WITH_NODE,  /* group members on the same node move too (failover, drain) */
    PLACEMENT_ALONE,      /* the rest of its affinity group does not move */
    PLACEMENT_WITH_GROUP, /* all follow it */
} PlacementGroupPolicy;

/* Decides which missing resources (PlacementMissing) disqualify a node; others only lower its
 * rank. */
typedef enum {
    PLACEMENT_FAILOVER,  /* any gap disqualifies */
    PLACEMENT_CREATION,  /* any gap disqualifies */
    PLACEMENT_RECOVERY,  /* only missing disks and name clashes rule out a node; users fix the
                            rest */
    PLACEMENT_MIGRATION, /* only a name clash excludes a node; migration copies disks and
                            rechecks */
} PlacementPurpose;

typedef struct {
    const char *name;
    int number, priority;
    PlacementPurpose purpose;
    gboolean ha;   /* the guest is managed by high availability (HA) */
    gboolean runs; /* guest is to run; if not, stopped guests' memory also counts as used */
    gint64 memory;
    guint32 here;  /* mask of the nodes that the guest is on or is migrating to */
    guint32 named; /* mask of nodes named by the user, allowed even in maintenance; 0: any */
    guint32 tried; /* mask of the nodes on which the guest failed to start */
    PlacementGroupPolicy group_policy;
    PlacementMissing gaps[PLACEMENT_NODES_MAX];
} PlacementGuest;

/* From best to worst. */
typedef enum {
    PLACEMENT_FITS,
    PLACEMENT_COPIES,
    PLACEMENT_UNKNOWN,
    PLACEMENT_SPLITS, /* a member of the guest's affinity group could not follow it */
    PLACEMENT_TRIED,
    PLACEMENT_INCOMPLETE,
    PLACEMENT_LACKS, /* this verdict and all later ones disqualify the node */
    PLACEMENT_RULED_OUT,
    PLACEMENT_NAMESAKE,
    PLACEMENT_OUTDATED,
    PLACEMENT_MAINTENANCE,
    PLACEMENT_HA_TROUBLE,
    PLACEMENT_LEAVING,
    PLACEMENT_SILENT,
    PLACEMENT_LOST,
    PLACEMENT_EXCLUDED, /* the guest is already here, or the user allowed only other nodes */
} PlacementVerdict;

typedef struct {
    guint node;
    PlacementVerdict verdict;
    gint64 free;    /* the node's free memory before placing the guest; < 0: overcommitted */
    int preference; /* score that the guest's affinity rules give the node; higher is better */
} PlacementRank;

typedef struct {
    guint node;                               /* the choice, or PLACEMENT_NONE */
    guint32 suitable;                         /* mask of the nodes that can take the guest */
    PlacementRank ranks[PLACEMENT_NODES_MAX]; /* ranking of all nodes, best first */
} Placement;

Placement placement_choose_node(const PlacementCluster *cluster, const PlacementGuest *guest);
/* Adds the guest to the load of `node`, so that later placements account for it. */
void placement_add_guest_to_node(PlacementCluster *cluster, const PlacementGuest *guest,
                                 guint node);
/* Several guests are placed in this order: by priority, then the largest first. */
int placement_compare_guests(const PlacementGuest *first, const PlacementGuest *second);

/* Returns the objection to a node, without its name: "is in maintenance"; "" if the node is
 * suitable. This and the following return text for display, which the caller frees. */
char *placement_why_node_unsuitable(const PlacementCluster *cluster,
                                    const PlacementGuest *guest, const PlacementRank *rank);
/* Explains why that node was chosen over the others, or why none was. */
char *placement_explain_choice(const PlacementCluster *cluster, const PlacementGuest *guest,
                               const Placement *placement);
/* Returns only the reasons why nodes were disqualified; "" if none was. */
char *placement_describe_rejections(const PlacementCluster *cluster,
                                    const PlacementGuest *guest, const Placement *placement);
