/* model/object - the console's data about a cluster, as compact structs.
 *
 * There is one struct per kind in wire/object.h, with the fields that screens show. The model
 * holds ten thousand guests, so numbers are only as precise as their display (three significant
 * digits: a float), and strings are interned GRefStrings. Unknown values are NAN for a metric,
 * negative for an integer or time, NULL for a string, and MODEL_UNKNOWN for a flag. Every
 * struct begins with a ModelObject.
 *
 * Only the model creates and frees them. Other code may keep a pointer until it is notified
 * that the object is gone. */
#pragma once

#include "backend/wire/object.h"
#include "backend/wire/vocabulary.h"

#include <glib.h>

#define MODEL_UNKNOWN (-1)

typedef struct {
    guint8 kind;         /* ObjectKind */
    guint8 touched : 1;  /* set temporarily if the update being applied lists this object */
    guint8 hidden : 1;   /* another node's report of this object is shown (duplicates.h) */
    guint8 recalled : 1; /* known only from a peer, since the object's node is unreachable */
    guint8 leaving : 1;  /* migrated away; no other node reports it yet (duplicates.h) */
    guint16 node;        /* index of the object's node, for model_node_at() */
    guint32 number;      /* a guest's number; 0 for other kinds */
    char *id;            /* the object's ID, unless it is a guest */
} ModelObject;

typedef struct {
    ModelObject base;
    guint8 kind;  /* GuestKind */
    guint8 state; /* GuestState */
    gint8 autostart, persistent, pending, agent, privileged, snapshot_needs_stop, shares_disks;
    gint32 vcpus;
    gint64 started, stopped;
    char *stop_cause;
    gint64 stale_since, interrupted;
    float cpu, cpu_hour, cpu_peak, mem_max, mem_used, mem_rss;
    float disk_read, disk_write, disk_ops, net_in, net_out;
    float cpu_wait, disk_wait, memory_wait;
    float wait;     /* the worst of the last minute; NAN while all is well */
    char *wait_for; /* with wait: "cpu", "disk" or "memory" */
    char *name, *reason, *tags, *pool, *addresses, *task, *ha, *copy_of, *snapshot_refusal;
    char *native; /* the guest's identifier in libvirt or LXC */
    float disk_used, disk_size;
    gint64 last_backup; /* 0: none */
    char *backup_storage;
    char *backup_days; /* a letter a day, ending today: saved, failed, damaged, or '-' */
    char *backup_date; /* the last of backup_days, as YYYY-MM-DD */
    char *successor;   /* id of the guest that took its place while its node was lost */
    char *site,
        *site_state; /* see recovery/sites.h; NULL for a guest that no other site knows */
    char *updates;   /* the pending ones: "12 (3 security)"; or NULL */
    char *image;     /* an application's OCI image, or NULL */
    /* Set by model_set_client_side_fields(), only while a view shows these fields as columns.
     */
    gint64 backup, replica,
        snapshot; /* time of the newest backup and replica, and the oldest snapshot; 0: none */
    gint32 snapshots;
    char *trend; /* a sparkline */
} ModelGuest;

/* The state of the connection to a node. */
typedef enum {
    MODEL_CONNECTION_CONNECTING,
    MODEL_CONNECTION_UP,
    MODEL_CONNECTION_DOWN,   /* lost, will be retried */
    MODEL_CONNECTION_FAILED, /* failed; will not be retried automatically */
} ModelConnection;

/* What did not answer when a connection failed. */
typedef enum { MODEL_SILENT_UNKNOWN, MODEL_SILENT_SSH, MODEL_SILENT_AGENT } ModelSilentPart;

typedef struct {
    ModelObject base;
    guint8 connection;  /* ModelConnection */
    guint8 silent_part; /* ModelSilentPart, while the connection is down or has failed */
    gint8 ready;        /* the snapshot is complete */
    gint8 role;         /* the current user's WireRole on the node */
    /* For a user whose `role` applies only to some pools or guests: cluster_role is the role
     * everywhere else, and pool_methods lists the methods to which such a role can apply
     * (space-separated, interned). pool_methods is NULL for other users, or if unknown. */
    gint8 cluster_role;
    const char *pool_methods;
    /* Likewise, the pools and guest IDs on which the user has at least these roles. */
    const char *operator_on, *admin_on;
    gint8 kvm;
    gint8 quorate, maintenance;
    gint32 cpus, updates;
    gint32 members, cluster_size; /* cluster members this node sees, and their total */
    gint64 boot;
    gint64 findings_changed; /* when its periodic checks last had news; not above 0: never */
    gint64 heard;            /* time of its last message, in seconds since 1970 */
    gint8 lost;              /* peers report the node as lost, and it has sent nothing since */
    bool silent; /* the result of model_node_is_unresponsive() last reported to listeners */
    double time_offset;
    float cpu, cpu_hour, cpu_peak, load, mem_total, mem_used, swap_total, swap_used;
    float psi_cpu, psi_mem, psi_io, net_in, net_out, disk_read, disk_write;
    float root_total, root_used;
    char *name;    /* the node's own name, or the host connected to until that is known */
    char *target;  /* how it is reached */
    char *trouble; /* the connection's error message */
    char *kernel, *agent, *libvirt, *qemu, *lxc, *kvm_reason, *drivers;
    char *cluster;                      /* NULL: not in a cluster */
    gint32 guests, running, stopped;    /* counted by the model */
    gint32 in_state[GUEST_STATE_COUNT]; /* guests; those of a silent driver count as unknown */
    double mem_promised;                /* bytes: the sum of its active guests' memory limits */
} ModelNode;

typedef struct {
    ModelObject base;
    char *type, *path, *filesystem, *state, *reason;
    float total, used, backup_used;
    float growth; /* bytes a day */
    gint64 full_at;
    gint8 shared;
    gint64 stale_since;
} ModelStorage;

typedef struct {
    ModelObject base;
    char *type, *state, *mac, *master, *place, *addresses;
    gint32 mtu;
    gint32 speed;
    float net_in, net_out;
    gint64 errors;
    char *guest; /* name of the guest that owns this port; see model_set_client_side_fields() */
} ModelLink;

typedef struct {
    ModelObject base;
    char *method, *object, *name, *owner, *state, *doing, *error, *reason, *warning;
    char *parent;          /* the ID of the task that started it, on any node; or NULL */
    gint8 partial;         /* it has failed with a shortfall */
    char *title, *outcome; /* both NULL from an agent too old to send them; see task_text.h */
    char *remedy;          /* backend/wire/remedy.h as JSON text, or NULL */
    float progress;
    double created, started, ended;
    gint64 log_size;
} ModelTask;

typedef struct {
    ModelObject base;
    char *severity, *object, *text, *who;
    char *code;     /* backend/wire/event_codes.h; NULL if it was logged without one */
    char *task;     /* the one whose end it reports, or NULL */
    char *storages; /* those that the task names, with spaces between them; or NULL */
    double time;
} ModelEvent;

typedef struct {
    ModelObject base;
    char *severity, *object, *text;
    char *remedy; /* as JSON text, or NULL */
    gint64 since;
} ModelAlarm;

/* A union large enough for any model object except a node. */
typedef union {
    ModelObject base;
    ModelGuest guest;
    ModelStorage storage;
    ModelLink link;
    ModelTask task;
    ModelEvent event;
    ModelAlarm alarm;
} ModelAny;
