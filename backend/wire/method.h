/* wire/method - the table of methods: name, parameters, privilege, task or not.
 *
 * One row a method. The agent binds a handler to each row and checks every
 * request against it; the command line builds its arguments from it; the
 * manual page of the protocol is made from it. A unit test checks that every
 * row has a handler and every handler a row.
 *
 * A parameter that the row does not name is an error, as is one of another
 * type or outside its limits.
 */
#pragma once

#include "backend/base/text.h"
#include "backend/wire/vocabulary.h"

#include <glib.h>
#include <jansson.h>

#define WIRE_STRING_MAX 65536 /* default limit of a string, in bytes */

/* The form page whose fields apply only to a container from an OCI image. */
#define WIRE_PAGE_APPLICATION "Application"

typedef enum {
    WIRE_TYPE_STRING,  /* min and max limit the string's length in bytes */
    WIRE_TYPE_INTEGER, /* min and max limit the value */
    WIRE_TYPE_BOOLEAN,
    WIRE_TYPE_STRINGS, /* an array of strings, min and max are its length */
    WIRE_TYPE_GUEST,   /* a string: vm/100, 100 or a name that one guest has */
    WIRE_TYPE_TASK,    /* a string: a task's identifier */
    WIRE_TYPE_BYTES,   /* an integer; as text 512M or 20G, in powers of 1024 */
    WIRE_TYPE_OBJECT,  /* a JSON object; forms leave it out */
} WireType;

/* The kind of object that a string, or each item of a list, refers to. Forms and shell
 * completion offer the existing objects of that kind. */
typedef enum {
    WIRE_NAMES_NOTHING,
    WIRE_NAMES_GUEST,
    WIRE_NAMES_TASK,
    WIRE_NAMES_NODE,
    WIRE_NAMES_STORAGE,
    WIRE_NAMES_BRIDGE,
    WIRE_NAMES_POOL,
    WIRE_NAMES_TAG,
    WIRE_NAMES_MEDIUM, /* an image or medium; guest.media lists the choices by parameter name */
    WIRE_NAMES_FILE,   /* a literal value, or the path of a file that the client reads */
    WIRE_NAMES_BACKUP,
    WIRE_NAMES_NETWORK, /* a network defined in /etc/network/interfaces */
    /* Parts of the guest that the call operates on: */
    WIRE_NAMES_SNAPSHOT,
    WIRE_NAMES_DISK,
    WIRE_NAMES_DRIVE,
    WIRE_NAMES_UNUSED,  /* a volume detached from the guest */
    WIRE_NAMES_NIC,     /* a NIC whose settings the call changes */
    WIRE_NAMES_VM_DISK, /* a disk whose settings the call changes */
    WIRE_NAMES_DIGEST,  /* digest of the settings that the call changes */
    /* These have several spellings, which wire_parameter_from_text() normalizes: */
    WIRE_NAMES_MAC,
    WIRE_NAMES_ADDRESS, /* an IP address with its prefix length, or a word such as dhcp */
    WIRE_NAMES_SERVERS, /* space-separated IP addresses */
    WIRE_NAMES_COUNT
} WireNames;

/* What a value holds, where its WireType does not say it. This selects the value's reader in
 * backend/wire/values/, and what records may show of it. */
typedef enum {
    WIRE_SYNTAX_PLAIN, /* for a size: a number without a unit is bytes */
    /* Sizes, by what they measure and by the unit of a bare number: */
    WIRE_SYNTAX_MEMORY_MIB,
    WIRE_SYNTAX_MEMORY_GIB,
    WIRE_SYNTAX_DISK_GIB,
    WIRE_SYNTAX_RATE_BYTES,
    WIRE_SYNTAX_SSH_KEYS,  /* lines of authorized_keys */
    WIRE_SYNTAX_USER_DATA, /* for cloud-init */
    WIRE_SYNTAX_VARIABLES, /* NAME=VALUE, one in each item */
    WIRE_SYNTAX_URL,       /* is or may be an HTTP URL */
    /* These are typed openly, but may hold a password: */
    WIRE_SYNTAX_MOUNT_OPTIONS,
    WIRE_SYNTAX_KEYSTROKES,
    WIRE_SYNTAX_COMMAND, /* a program and its arguments */
} WireSyntax;

typedef struct {
    const char *name;
    WireType type;
    bool required;
    gint64 min, max;     /* limits, see WireType; both 0: the type's default limits */
    const char *choices; /* allowed values of a string or list, separated by | */
    const char *help;    /* may end with BY_DEFAULT() */
    const char *unit;    /* unit of a numeric value: "s", "MB/s" */
    WireNames names;
    WireSyntax syntax;
    bool secret;   /* write-only; hidden by wire_method_redact_params() */
    bool verbatim; /* for a list: items may begin with "-" */
    bool assigns;  /* a list of NAME=VALUE parameters for another method; may hold secrets */
    bool admin;    /* only administrators may pass it, whatever the method's role */

    /* Form layout and defaults, for methods with many parameters. All may be NULL. */
    const char *label; /* display name; default: name */
    const char *page;  /* form page that shows this field; default: the previous field's page */
    /* Condition for the parameter to apply: "type=vm", "kind=dir|btrfs". In a form it can also
     * test the guest's type, its state, and "running=vm" for a running VM. */
    const char *when;
    const char *initial; /* default value, as text; see wire_method_add_defaults() */
    const char *offers;  /* method that lists this parameter's choices: it takes the parameters
                            entered so far, and returns `offers`, keyed by parameter */
    struct {
        const char *when, *initial;
    } unless;                 /* a default that replaces `initial` if its condition holds */
    const char *loses;        /* data that this parameter destroys; see WireMethod */
    const char *default_text; /* the placeholder of an empty form field; see BY_DEFAULT() */
    bool typed_twice;         /* a new secret, which a terminal asks for once more */
} WireParameter;

/* Describes what omitting a parameter means, in its help and in its form field:
 *
 *     .help = "only this recipient" BY_DEFAULT("all") */
#define BY_DEFAULT(text) "; default: " text, .default_text = (text)

typedef struct {
    const char *name;                /* noun.verb */
    WireRole role;                   /* the minimum role that may call it */
    bool task;                       /* replies {"task": id} and continues as a task */
    bool audited;                    /* calls are audited; set for all mutating methods */
    const WireParameter *parameters; /* terminated by a row without a name; may be NULL */
    const char *help;
    const char *result;   /* a description of the result */
    bool stored;          /* writes to the store: rate-limited per user */
    bool command;         /* exposed as `gantry NOUN VERB`, with the same parameters */
    bool documents;       /* reads the store: refused while the store is unreadable */
    const char *words;    /* name of the CLI command, if it differs from the method's name */
    bool waits;           /* replies when a task or stream ends, however late */
    bool sends, receives; /* the task is the source or the destination side of a migration */
    /* Describes what the method irreversibly destroys: "the backup is deleted for good". The
     * console shows this and has the user type a name to confirm. */
    const char *loses;
    /* Descriptions of the method's (or its task's) result; see result.h. Both may be NULL. */
    const struct WireField *fields;
    const struct WireList *lists;
    /* The task acts on the whole cluster, and any node can run it. Its schedule can run
     * once per cluster (agent/schedule/claims.h). */
    bool cluster_wide;
} WireMethod;

/* Returns the table of all RPC methods, terminated by a row without a name. */
const WireMethod *wire_method_get_all(void);
const WireMethod *wire_method_find(const char *name);

/* Checks params (an object) against the method's declared parameters. Fails with
 * WIRE_ERROR_PARAMS, naming the field and what was expected. */
gboolean wire_method_check_params(const WireMethod *method, const json_t *params,
                                  GError **error);

/* Like wire_method_check_params(), for a command or a form; messages begin with the subject. */
gboolean wire_parameters_validate_values(const char *subject, const WireParameter *parameters,
                                         const json_t *params, GError **error);

/* Returns a new copy of params that is safe for replies and records: secret parameters are
 * replaced by WIRE_REDACTED. If the method is unknown, as in a record from an older agent, all
 * parameters are replaced. */
json_t *wire_method_redact_params(const char *method, const json_t *params);

/* Adds to validated params the defaults of omitted parameters that apply to the call. */
void wire_method_add_defaults(const WireMethod *method, json_t *params);

/* Returns the parameter's default, as text, for a call with these params, or NULL. */
const char *wire_parameter_default(const WireParameter *parameter, const json_t *params);
/* Returns NULL if the method has no such parameter. */
const WireParameter *wire_parameter_find(const WireMethod *method, const char *name);
const WireParameter *wire_parameters_find(const WireParameter *parameters, const char *name);

/* Returns whether the parameter applies to a call with these params (see `when`). */
gboolean wire_parameter_condition_holds(const WireParameter *parameter, const json_t *params);

/* wire_parameter_get_object_kind() returns the kind of object that the parameter refers to,
 * based on its `names` or its type. wire_object_kind_display_name() returns the noun for that
 * kind, e.g. "guest". */
WireNames wire_parameter_get_object_kind(const WireParameter *parameter);
const char *wire_object_kind_display_name(WireNames names);

/* Describes a parameter's type: "a whole number from 0 to 3600". The caller frees it. */
char *wire_parameter_describe_valid_values(const WireParameter *parameter);

/* Parses a command-line argument into a value of the parameter's type (lists are split at
 * commas). Accepts common spellings: 4 GiB, Yes, a choice in any case. Fails with
 * WIRE_ERROR_PARAMS if the text is invalid. */
json_t *wire_parameter_from_text(const WireParameter *parameter, const char *text,
                                 GError **error);
/* Formats a value as text. Returns NULL if there is no value. The caller frees it. */
char *wire_parameter_to_text(const WireParameter *row, const json_t *value);
