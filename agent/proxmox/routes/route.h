/* routes/route - helpers for defining API rows. Private to this folder.
 *
 * A row is one call of Proxmox's API. Most rows name a Gantry method: the path's guest becomes
 * its parameter "guest", the row's parameters map to those named in `maps_to`, and the
 * resulting task becomes a UPID. Rows that aggregate or convert data have a function instead.
 *
 * Tables of ProxmoxField convert object fields. */
#pragma once

#include "agent/proxmox/routes/answers.h"
#include "agent/proxmox/routes/api.h"
#include "agent/proxmox/routes/args.h"
#include "agent/proxmox/routes/replies.h"
#include "backend/base/error.h"
#include "backend/formats/pveconf/config.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/vocabulary.h"

typedef enum {
    PROXMOX_STRING, /* a string; min and max limit its length in bytes */
    PROXMOX_INTEGER,
    PROXMOX_BOOLEAN,
    PROXMOX_LIST,  /* split at commas, semicolons and blanks into an array of strings */
    PROXMOX_ARRAY, /* an array of strings; a single string is split into shell words */
    PROXMOX_TEXTS, /* an array of strings, never split */
    PROXMOX_KEY, /* guest configuration: any value, as text for backend/formats/pveconf/config.h
                  */
} ProxmoxType;

typedef struct {
    const char *name; /* scsi[n] matches any number */
    ProxmoxType type;
    gboolean required;
    gint64 min, max;     /* if both are 0, the default limits of `type` apply */
    const char *choices; /* separated by | */
    /* In a route with a method: the method parameter that this API parameter maps to. An
     * unmapped parameter is refused, unless it is a false boolean or `ignored` (without effect
     * in Gantry). A route with a handler function marks all parameters that it does not read; a
     * list in gantry-proxmox(7) is generated from these marks. */
    const char *maps_to;
    const char *word; /* for a boolean: the value to pass instead of true */
    gboolean ignored;
    gboolean refused; /* unsupported parameter: only a false or empty value is accepted */
} ProxmoxParameter;

typedef enum {
    PROXMOX_COPY,  /* unchanged */
    PROXMOX_BIT,   /* true: 1, false: 0 */
    PROXMOX_FLAG,  /* true becomes 1; false omits the field */
    PROXMOX_WHOLE, /* a number without fraction */
    PROXMOX_PART,  /* a percentage, converted to a fraction of 1 */
    PROXMOX_SINCE, /* a timestamp, converted to the seconds elapsed since */
    PROXMOX_WORDS, /* an array of strings, joined with ; */
} ProxmoxConversion;

typedef struct {
    const char *theirs, *ours;
    ProxmoxConversion form;
} ProxmoxField;

typedef struct {
    const struct ProxmoxRoute *row;
    const ProxmoxRequest *request;
    json_t *params;   /* validated and typed; includes the path's parameters */
    ProxmoxArgs args; /* `params` as a struct; does not reflect the handler's changes */
    const char *node; /* the node in the request's path, or NULL */
    int number;       /* the VMID in the request's path, or 0 */
    char *guest;      /* vm/100, from qemu/100 */
    GuestKind kind;
    const ProxmoxAgents *agents;
    ProxmoxGreeting greeting;
    const char *own; /* the node that received the request */
    gint64 *total;
    json_t *warnings;    /* see proxmox_warn() */
    gboolean *has_acted; /* a method has made a change, so the call cannot be retried */
} ProxmoxCall;

typedef struct ProxmoxRoute {
    const char *verb;
    /* {name} is a parameter, {name*} the rest of the path; {kind} is qemu or lxc, and {qemu}
     * and {lxc} are only that one. */
    const char *path;
    const ProxmoxParameter *parameters; /* array ending with a NULL name; may be NULL */
    /* Set either `method` or `answer`. answer() returns a new reference; NULL with an error is
     * a failure, and NULL without one means JSON null. */
    const char *method;
    json_t *(*answer)(const ProxmoxCall *call, GError **error);
    const char *help;
    /* The guest state that the call requires. Clients match Proxmox's own error text when the
     * state is wrong. */
    enum { PROXMOX_ANY_STATE, PROXMOX_RUNNING, PROXMOX_STOPPED } needs;
} ProxmoxRoute;

/* A ProxmoxParameter initializer, for use in macros that expand to parameters. */
#define PROXMOX_ONE(...)                                                                       \
    {                                                                                          \
        __VA_ARGS__                                                                            \
    }
#define PROXMOX_END        PROXMOX_ONE(.name = NULL)
#define PROXMOX_FIELDS_END PROXMOX_ONE(.theirs = NULL)
#define PROXMOX_VMID(name, required)                                                           \
    PROXMOX_ONE(name, PROXMOX_INTEGER, required, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX)

#define PROXMOX_IGNORED(name, type) PROXMOX_ONE(name, PROXMOX_##type, .ignored = TRUE)
#define PROXMOX_REFUSED(name, type) PROXMOX_ONE(name, PROXMOX_##type, .refused = TRUE)

#define GUEST_PATH "/nodes/{node}/{kind}/{vmid}"
#define VM_PATH    "/nodes/{node}/{qemu}/{vmid}"
#define CT_PATH    "/nodes/{node}/{lxc}/{vmid}"

/* The API route tables. Each ends with an entry whose verb is NULL. */
extern const ProxmoxRoute proxmox_rows_absent[], proxmox_rows_access[], proxmox_rows_agent[],
    proxmox_rows_backup[], proxmox_rows_cluster[], proxmox_rows_console[], proxmox_rows_copy[],
    proxmox_rows_create[], proxmox_rows_disk[], proxmox_rows_firewall[],
    proxmox_rows_firewall_names[], proxmox_rows_guest[], proxmox_rows_ha[],
    proxmox_rows_ha_rules[], proxmox_rows_history[], proxmox_rows_image[], proxmox_rows_node[],
    proxmox_rows_pool[], proxmox_rows_replication[], proxmox_rows_sdn[], proxmox_rows_sendkey[],
    proxmox_rows_service[], proxmox_rows_snapshot[], proxmox_rows_storage[],
    proxmox_rows_storage_config[], proxmox_rows_task[], proxmox_rows_updates[],
    proxmox_rows_bulk[], proxmox_rows_node_disks[];

/* Returns the route for verb and path, or NULL. Adds the path's parameters to params. */
const ProxmoxRoute *proxmox_route_find(const char *verb, const char *path, json_t *params);

/* A route handler that lists the API paths directly below the request's path. */
json_t *proxmox_build_api_path_listing(const ProxmoxCall *call, GError **error);

/* Validates the request's parameters and converts them to the types that the route `row`
 * declares. On failure, errors (an object) has the reason for each parameter. */
gboolean proxmox_parameters_check(const ProxmoxRoute *row, const ProxmoxRequest *request,
                                  json_t *params, json_t *errors);
/* Returns NULL if no parameter has that name. */
const ProxmoxParameter *proxmox_parameter_find(const ProxmoxParameter *parameters,
                                               const char *name);

/* ---- calling methods ---- */

/* Returns a copy of the call that is addressed to node; NULL: the node that received it. */
ProxmoxCall proxmox_call_on_node(const ProxmoxCall *call, const char *node);
/* Tells the client, once, that the answer lacks something. */
void proxmox_warn(const ProxmoxCall *call, const char *format, ...) G_GNUC_PRINTF(2, 3);
/* Warns of a call that the answer does without, unless its error (may be NULL) only says that
 * there is nothing to show. node may be NULL. */
void proxmox_warn_of_failed_call(const ProxmoxCall *call, const char *node, const char *method,
                                 const GError *error);
/* Calls an agent method on the node that the API call is addressed to. Steals params. If error
 * is NULL, a failure becomes such a warning. So does each storage in the result's "silent". */
json_t *proxmox_call_gantryd(const ProxmoxCall *call, const char *method, json_t *params,
                             GError **error);
/* Like proxmox_call_gantryd(), but returns JSON null on success, as Proxmox answers a change.
 */
json_t *proxmox_rpc_discard_result(const ProxmoxCall *call, const char *method, json_t *params,
                                   GError **error);
/* Calls a method and returns the list in one member of its result, as a new reference. */
json_t *proxmox_rpc_get_result_field(const ProxmoxCall *call, const char *method,
                                     json_t *params, const char *member, GError **error);
json_t *proxmox_call_gantryd_for_guest(const ProxmoxCall *call, const char *method,
                                       GError **error);
/* Returns whether the guest is in the wrong state (running, stopped) for this API call. */
gboolean proxmox_guest_state_forbids_call(const ProxmoxCall *call);
/* Calls a method with the path's guest and the row's mapped parameters. Returns the UPID if it
 * starts a task, else null. */
json_t *proxmox_run_guest_action(const ProxmoxCall *call, const char *method, GError **error);
/* Calls a method with params (stolen); returns the UPID of its task on object, or null. */
json_t *proxmox_start_task(const ProxmoxCall *call, const char *method, json_t *params,
                           const char *object, GError **error);
/* For synchronous calls: starts the task, waits for it, and returns its result as a new object.
 * After some hours, fails with WIRE_ERROR_TIMEOUT while the task continues. Steals params. */
json_t *proxmox_rpc_and_wait(const ProxmoxCall *call, const char *method, json_t *params,
                             GError **error);

/* Waits for the task that `started` (a method's result, or NULL) names; returns its result. */
json_t *proxmox_await_task(const ProxmoxCall *call, json_t *started, GError **error);

/* ---- one Proxmox call that maps to several Gantry calls (steps.c) ---- */

/* Appends a call of `method` on `guest` to the array `steps`. Steals params; does nothing if
 * params is NULL. */
void proxmox_steps_append_agent_call(json_t *steps, const char *guest, const char *method,
                                     json_t *params);
/* Starts the steps as one task, whose UPID has the type of the method named by `as`. If steps
 * is NULL the task does nothing; it is for clients that expect a task. */
json_t *proxmox_start_task_sequence(const ProxmoxCall *call, const json_t *steps,
                                    const char *as, GError **error);
/* Returns the UPID for a method's result, or NULL. */
json_t *proxmox_result_to_upid(const ProxmoxCall *call, const char *method, const char *object,
                               const json_t *result);
/* Copies the Proxmox parameter `theirs`, if present, into params under the name `ours`. */
void proxmox_copy_param(json_t *params, const char *ours, const ProxmoxCall *call,
                        const char *theirs);
/* Copies parameter `theirs` to `ours`; if the call deletes it, sets `ours` to `empty`
 * (stolen). */
void proxmox_copy_or_reset_param(json_t *params, const char *ours, const ProxmoxCall *call,
                                 const char *theirs, json_t *empty);
/* Calls proxmox_copy_param() for each field, without converting values. */
void proxmox_copy_params_to_gantry(json_t *params, const ProxmoxCall *call,
                                   const ProxmoxField *fields);
/* Whether the call's `delete` names that parameter. */
gboolean proxmox_call_deletes_key(const ProxmoxCall *call, const char *name);
/* Converts Proxmox's `bwlimit` (KiB/s) into Gantry's `bandwidth` in params, unless it is 0. */
gboolean proxmox_translate_bwlimit_param(json_t *params, const ProxmoxCall *call,
                                         GError **error);

/* Whether "vm:100", or "100", names the guest with that id. */
gboolean proxmox_sid_matches(const char *id, const char *sid);
/* Finds the guest `sid` on any node. Returns its cluster.guests entry (new reference). */
json_t *proxmox_guest_find(const ProxmoxCall *call, const char *sid, GError **error);

/* ---- settings as the client stated them (echo.c) ---- */

/* Call after a successful Proxmox API call, so that settings read back exactly as the client
 * sent them. A GET restores those values in `answer`; other HTTP methods save them. */
gboolean proxmox_save_or_overlay_api_params(const ProxmoxCall *call, json_t *answer,
                                            GError **error);
/* Returns a new {ID: record} of the values that clients sent for an API list, or NULL. */
json_t *proxmox_read_saved_api_params(const ProxmoxCall *call, const char *path);
/* Returns the value of key as the API client last set it, provided that `derived` has not
 * changed since; otherwise `derived`. Borrowed. Any argument may be NULL. */
json_t *proxmox_prefer_saved_api_param(const json_t *record, const char *key, json_t *derived);
/* Replaces values in object with those the client sent, as saved in record (may be NULL). */
void proxmox_overlay_saved_api_params(const json_t *record, json_t *object);

/* ---- the configuration of the path's guest (guest/create.c) ---- */

typedef struct {
    GuestSpec *spec;    /* the configuration that applies from the guest's next start */
    const char *digest; /* of spec, for guest.change */
    json_t *config;     /* spec as Proxmox config keys, plus unusedN and Proxmox's digest */
    json_t *current;    /* the configuration keys currently in effect in the running guest */
} ProxmoxGuest;

/* Reads the guest's configuration. Also fails if the call's digest does not match it. Call
 * proxmox_guest_clear() afterwards, even on failure. */
gboolean proxmox_guest_read(const ProxmoxCall *call, ProxmoxGuest *guest, GError **error);
/* Calls guest.change with guest->spec; returns its result. password and live may be NULL. */
json_t *proxmox_guest_submit_config_change(const ProxmoxCall *call, const ProxmoxGuest *guest,
                                           const char *password, const json_t *live,
                                           GError **error);
void proxmox_guest_clear(ProxmoxGuest *guest);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ProxmoxGuest, proxmox_guest_clear)
/* Returns the name to use on the node for the guest with that number and the configured `name`:
 * NAME-NUMBER if another guest of its kind there has that name. The caller frees it. */
char *proxmox_guest_unique_name(const ProxmoxCall *call, const char *name, int number);
/* Before a start, renames a guest whose configured name differs. If the node refuses, as under
 * HA, the name stays only in the configuration. */
void proxmox_guest_apply_pending_name(const ProxmoxCall *call);
/* Returns TRUE for a VM that has been running since it was created. Telmate's Proxmox library
 * tries to start such a VM again. */
gboolean proxmox_vm_is_new_and_running(const ProxmoxCall *call);
/* Returns FALSE if the key `protection` forbids a destructive operation. action: "remove". */
gboolean proxmox_guest_check_unprotected(const ProxmoxCall *call, const char *action,
                                         GError **error);

/* ---- locks (guest/lock.c) ---- */

/* Adds Proxmox's `lock` field to `made` if the guest (a guest.list entry) is locked. */
void proxmox_guest_add_lock_field(const ProxmoxCall *call, GuestItem guest, json_t *made);
/* Call after a busy error. Waits at most until deadline (monotonic), and returns TRUE if the
 * call should be retried. Otherwise it may add the lock's name to the error. */
gboolean proxmox_guest_await_unlock(const ProxmoxCall *call, gint64 deadline, GError **refusal);

/* ---- querying all nodes (node.c) ---- */

/* Calls the methods (NULL-terminated) on all reachable nodes concurrently. Returns a new object
 * {NODE: {METHOD: RESULT}} and warns of the calls that failed. An unreachable node is null. */
json_t *proxmox_rpc_all_nodes(const ProxmoxCall *call, const char *const *methods);
/* `results` is one node's {METHOD: RESULT}. Returns a field of a method's result, or NULL. */
json_t *proxmox_node_get_result_field(const json_t *results, const char *method,
                                      const char *member);
json_t *proxmox_node_json(const char *name, const json_t *results);

/* ---- high availability (ha.c, ha_rules.c) ---- */

/* Returns the HA status of the path's guest as a new object: {"managed": 0 or 1}, and its
 * state. */
json_t *proxmox_guest_ha_status(const ProxmoxCall *call);
gboolean proxmox_guest_is_ha_managed(const ProxmoxCall *call);
/* Removes the guest named in the URL from HA and from its HA group, if it is in them. */
gboolean proxmox_ha_remove_guest(const ProxmoxCall *call, GError **error);
/* Returns Proxmox's name for the state of an ha.list entry. */
const char *proxmox_ha_state(const json_t *guest);
/* Returns the rules of rule.list as a new array. */
json_t *proxmox_ha_list_rules(const ProxmoxCall *call, GError **error);
/* Returns the guest's group, borrowed from rules, or NULL if it is in none. */
const char *proxmox_ha_find_group(const json_t *rules, const char *guest);
/* Puts the guest into the HA group; "" means none. */
gboolean proxmox_ha_set_group(const ProxmoxCall *call, const char *guest, const char *group,
                              GError **error);

/* ---- shared by several lists ---- */

/* Returns a new object with the fields that all lists of guests have. node: from node.list, or
 * NULL. cpus: the key for the CPU count (cpus, maxcpu). */
json_t *proxmox_guest_json(GuestItem guest, const json_t *node, const char *cpus);

/* Adds the guest's maxdisk, disk, pid and configured name to the object `made`, where
 * available. sizes: the result of guest.sizes, or NULL. */
void proxmox_guest_add_size_fields(const json_t *sizes, GuestItem guest, json_t *made);

/* Returns a new array of the guest.list fields needed to convert a guest to Proxmox's format;
 * requesting more wastes time on both sides. */
json_t *proxmox_guest_field_names(void);

/* storage, definitions: from storage.list. stated: the values as the client sent them, from
 * proxmox_read_saved_api_params() for /storage. definitions and stated may be NULL. The
 * result's `content` is comma-separated. */
json_t *proxmox_storage_json(const json_t *storage, const json_t *definitions,
                             const json_t *stated);
/* Returns a storage definition's allowed content as a new string; NULL if unrestricted. */
json_t *proxmox_storage_content_types(const json_t *definition);
/* Finds the storage named in the URL in `all`, which may be NULL. Returns a new reference. */
json_t *proxmox_storage_find(const ProxmoxCall *call, const json_t *all, GError **error);
/* Ejects the volume STORAGE:NAME if it is a VM's own CD. Call before deleting it. */
gboolean proxmox_eject_cloudinit_iso(const ProxmoxCall *call, const char *id, GError **error);
/* Resolves any name that a script may use for a volume to Gantry's STORAGE:VOLUME, using the
 * storage's listing. The caller frees it. Fails with WIRE_ERROR_AMBIGUOUS if several match. */
char *proxmox_volume_resolve_id(const ProxmoxCall *call, const char *id, GError **error);

/* API route handler: lists the virtual network zones, with their status on the call's node. */
json_t *proxmox_list_node_zones(const ProxmoxCall *call, GError **error);

/* API handler: lists the tasks of the node in the URL, or of all nodes. */
json_t *proxmox_list_cluster_tasks(const ProxmoxCall *call, GError **error);

/* ---- converting objects ---- */

/* Joins an array of strings into a new string. NULL if that is empty. */
json_t *proxmox_join_string_array(const json_t *words, const char *separator);
/* Converts the fields of source into object, omitting null and missing ones. */
void proxmox_add_translated_fields(json_t *object, const json_t *source,
                                   const ProxmoxField *fields);
/* Like proxmox_add_translated_fields(), but returns a new object; NULL if source is NULL. */
json_t *proxmox_object_from_gantry(const json_t *source, const ProxmoxField *fields);

/* Converts each item with proxmox_object_from_gantry(). Steals items; returns NULL if it is
 * NULL. */
json_t *proxmox_objects_from_gantry_array(json_t *items, const ProxmoxField *fields);

/* Returns the items that the call's `start` and `limit` (0: all) select, and sets its total. */
json_t *proxmox_paginate(const ProxmoxCall *call, const json_t *items, gint64 default_limit);
/* Returns the page of lines that `start` and `limit` select, as {"n": NUMBER, "t": TEXT}. */
json_t *proxmox_paginate_log(const ProxmoxCall *call, const json_t *lines,
                             gint64 default_limit);

/* Iterates over all tables' rows. Start with row NULL and *table 0; returns NULL at the end. */
const ProxmoxRoute *proxmox_route_iter_next(const ProxmoxRoute *row, size_t *table);
