/* routes/row - what the files of this folder write their rows with. For them only.
 *
 * A row is one call of Proxmox's API. Most name a method of Gantry: the guest of the path
 * becomes its parameter "guest", the row's parameters become those they name in `gives`, and
 * the task that it starts becomes a UPID. Rows that gather or turn something have a function.
 *
 * Fields of objects are turned by tables of ProxmoxField.
 */
#pragma once

#include "agent/proxmox/routes/api.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/vocabulary.h"

typedef enum {
    PROXMOX_STRING, /* min and max are its length in bytes */
    PROXMOX_INTEGER,
    PROXMOX_BOOLEAN,
    PROXMOX_LIST,  /* cut at commas, semicolons and blanks: an array of strings */
    PROXMOX_ARRAY, /* the same, and only a single word is cut: as a shell would */
    PROXMOX_TEXTS, /* an array of strings, of which none is cut */
    PROXMOX_KEY,   /* of a guest's configuration: any value, as a text for
                      backend/formats/pveconf/config.h */
} ProxmoxType;

typedef struct {
    const char *name; /* scsi[n]: with any number there */
    ProxmoxType type;
    gboolean required;
    gint64 min, max;     /* both 0: the type's own limits */
    const char *choices; /* words with | between */
    /* In a row with a method: the method's parameter. One that names none is refused, unless it
     * is a false boolean, or idle: Gantry has nothing that it would change. A row with a
     * function marks all that it does not read: docs/api-parameters.md is made of the marks. */
    const char *gives;
    const char *word; /* of a boolean: given when it is true, instead of true */
    gboolean idle;
    gboolean refused; /* in any row: it may only be false or empty */
} ProxmoxParameter;

typedef struct {
    const struct ProxmoxRow *row;
    json_t *params;   /* checked and typed; those of the path too */
    const char *path; /* as it was asked for */
    const char *node; /* NULL: none in the path */
    int number;       /* of the guest; 0: none in the path */
    char *guest;      /* vm/100, from qemu/100 */
    GuestKind kind;
    const ProxmoxAgents *agents;
    const json_t *greeting; /* see ProxmoxAgents */
    const char *own;        /* the node that is asked first */
    gint64 *total;
    const ProxmoxFile *file;
    const char *client; /* see ProxmoxRequest */
    struct ProxmoxConsole *console;
    gboolean *has_acted; /* a method has changed something, so the call can't begin anew */
} ProxmoxCall;

typedef struct ProxmoxRow {
    const char *verb;
    /* {name} is a parameter, {name*} the rest of the path; {kind} is qemu or lxc, and {qemu}
     * and {lxc} are only that one. */
    const char *path;
    const ProxmoxParameter *parameters; /* ended by one without a name; may be NULL */
    /* One of these. The function returns a new reference; NULL with error set is a failure,
     * without it null. */
    const char *method;
    json_t *(*answer)(const ProxmoxCall *call, GError **error);
    const char *help;
    /* The call is for a guest that runs, or for one that is stopped. Clients look for Proxmox's
     * own words when it is refused for that. */
    enum { PROXMOX_ANY_STATE, PROXMOX_RUNNING, PROXMOX_STOPPED } needs;
} ProxmoxRow;

/* clang-format off */
#define PROXMOX_END        {.name = NULL}
#define PROXMOX_FIELDS_END {NULL, NULL, PROXMOX_COPY}
/* A parameter, for macros that stand for one or several. */
#define PROXMOX_ONE(...)   {__VA_ARGS__}
/* clang-format on */
#define PROXMOX_VMID(name, required)                                                           \
    PROXMOX_ONE(name, PROXMOX_INTEGER, required, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX)

#define PROXMOX_IDLE(name, type)    PROXMOX_ONE(name, PROXMOX_##type, .idle = TRUE)
#define PROXMOX_REFUSED(name, type) PROXMOX_ONE(name, PROXMOX_##type, .refused = TRUE)

/* What release 0.1.0 took on lists that were always empty. */
#define PROXMOX_ONCE_TAKEN(name) PROXMOX_ONE(name, PROXMOX_STRING, .idle = TRUE)

#define GUEST_PATH "/nodes/{node}/{kind}/{vmid}"
#define VM_PATH    "/nodes/{node}/{qemu}/{vmid}"
#define CT_PATH    "/nodes/{node}/{lxc}/{vmid}"

/* Each ended by a row without a verb. */
extern const ProxmoxRow proxmox_rows_absent[], proxmox_rows_access[], proxmox_rows_agent[],
    proxmox_rows_backup[], proxmox_rows_cluster[], proxmox_rows_console[], proxmox_rows_copy[],
    proxmox_rows_create[], proxmox_rows_disk[], proxmox_rows_firewall[],
    proxmox_rows_firewall_names[], proxmox_rows_guest[], proxmox_rows_ha[],
    proxmox_rows_ha_rules[], proxmox_rows_history[], proxmox_rows_image[], proxmox_rows_node[],
    proxmox_rows_pool[], proxmox_rows_replication[], proxmox_rows_sdn[], proxmox_rows_sendkey[],
    proxmox_rows_service[], proxmox_rows_snapshot[], proxmox_rows_storage[],
    proxmox_rows_storage_config[], proxmox_rows_task[], proxmox_rows_updates[];

extern const ProxmoxRow proxmox_rows_bulk[], proxmox_rows_node_disks[];

/* The row of a call, or NULL. params gets the parameters of the path. */
const ProxmoxRow *proxmox_row_find(const char *verb, const char *path, json_t *params);

/* The answer of a row that lists what is below its path. */
json_t *proxmox_children(const ProxmoxCall *call, GError **error);

/* Checks and types the request's parameters against the row. On failure errors (an object) has
 * the reasons by parameter. */
gboolean proxmox_parameters_check(const ProxmoxRow *row, const ProxmoxRequest *request,
                                  json_t *params, json_t *errors);
/* NULL: none has that name. */
const ProxmoxParameter *proxmox_parameter_find(const ProxmoxParameter *parameters,
                                               const char *name);

/* ---- asking ---- */

/* A method of the call's node; steals params. */
json_t *proxmox_ask(const ProxmoxCall *call, const char *method, json_t *params,
                    GError **error);
/* The list that is a member of its answer: a new reference. */
json_t *proxmox_ask_list(const ProxmoxCall *call, const char *method, json_t *params,
                         const char *member, GError **error);
/* A method whose only parameter is the guest of the path. */
json_t *proxmox_ask_guest(const ProxmoxCall *call, const char *method, GError **error);
/* Whether the node says that the guest of the path is not in the state that the row needs. */
gboolean proxmox_state_is_wrong(const ProxmoxCall *call);
/* Calls a method with the guest of the path and what the row's parameters give; a task that it
 * starts becomes its UPID, else the answer is null. */
json_t *proxmox_act(const ProxmoxCall *call, const char *method, GError **error);
/* The same with other parameters (stolen), of a task that is about object. */
json_t *proxmox_start(const ProxmoxCall *call, const char *method, json_t *params,
                      const char *object, GError **error);
/* For calls whose answer says that it is done: waits for the task, and answers its result, a
 * new object. After hours that is WIRE_ERROR_TIMEOUT, and the task goes on. Steals params. */
json_t *proxmox_finish(const ProxmoxCall *call, const char *method, json_t *params,
                       GError **error);

/* The same for what a method has answered already, which may be NULL. */
json_t *proxmox_await(const ProxmoxCall *call, json_t *started, GError **error);

/* ---- one call of theirs that is several of ours (steps.c) ---- */

/* Adds a call on that guest to steps, an array. Steals params; with NULL nothing is added. */
void proxmox_steps_add(json_t *steps, const char *guest, const char *method, json_t *params);
/* Starts them, and answers with one task, whose type is that of the method `as`. */
json_t *proxmox_steps_start(const ProxmoxCall *call, const json_t *steps, const char *as,
                            GError **error);
/* The UPID of what a method has answered, or NULL. */
json_t *proxmox_task_name(const ProxmoxCall *call, const char *method, const char *object,
                          const json_t *result);
/* Puts a parameter of the call into params under our name, if the call has it. */
void proxmox_pass(json_t *params, const char *ours, const ProxmoxCall *call,
                  const char *theirs);
/* Whether the call's `delete` names that parameter. */
gboolean proxmox_deletes(const ProxmoxCall *call, const char *name);
/* Puts a limit in KiB/s, their `bwlimit`, into params as our `bandwidth`, unless it is 0. */
gboolean proxmox_pass_bandwidth(json_t *params, const ProxmoxCall *call, GError **error);

/* Whether "vm:100", or "100", names the guest with that id. */
gboolean proxmox_guest_is(const char *id, const char *sid);
/* That guest, of whichever node, as cluster.guests has it: a new reference. */
json_t *proxmox_guest_find(const ProxmoxCall *call, const char *sid, GError **error);

/* ---- high availability (ha.c) ---- */

/* Whether the guest of the path is under it: {"managed": 0 or 1}, and its state; a new object.
 */
json_t *proxmox_ha_of(const ProxmoxCall *call);
gboolean proxmox_ha_has(const ProxmoxCall *call);
/* Takes the guest of the path out of it and of its group, if it is in. */
gboolean proxmox_ha_purge(const ProxmoxCall *call, GError **error);
/* Their word for the state of a guest of ha.list. */
const char *proxmox_ha_state(const json_t *guest);

/* ---- turning objects ---- */

typedef enum {
    PROXMOX_COPY,  /* as it is */
    PROXMOX_BIT,   /* true: 1, false: 0 */
    PROXMOX_FLAG,  /* true: 1, false: left out */
    PROXMOX_WHOLE, /* a number without fraction */
    PROXMOX_PART,  /* percent: a fraction of 1 */
    PROXMOX_SINCE, /* a time: the seconds since then */
    PROXMOX_WORDS, /* an array of strings: one, with ; between */
} ProxmoxForm;

typedef struct {
    const char *theirs, *ours;
    ProxmoxForm form;
} ProxmoxField;

/* Adds to object what source has of the fields; null and absent ones are left out. */
void proxmox_fields_add(json_t *object, const json_t *source, const ProxmoxField *fields);
/* The same as a new object; NULL when source is. */
json_t *proxmox_object(const json_t *source, const ProxmoxField *fields);

/* The rows of all tables, one after another: the first after NULL, with *table 0; NULL at the
 * end. */
const ProxmoxRow *proxmox_row_after(const ProxmoxRow *row, size_t *table);
