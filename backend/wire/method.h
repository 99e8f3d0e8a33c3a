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

#define WIRE_STRING_MAX 65536 /* bytes of a string, where its row says no other limit */

typedef enum {
    WIRE_TYPE_STRING,  /* min and max are its length in bytes */
    WIRE_TYPE_INTEGER, /* min and max are its value */
    WIRE_TYPE_BOOLEAN,
    WIRE_TYPE_STRINGS, /* an array of strings, min and max are its length */
    WIRE_TYPE_GUEST,   /* a string: vm/100, 100 or a name that one guest has */
    WIRE_TYPE_TASK,    /* a string: a task's identifier */
    WIRE_TYPE_BYTES,   /* an integer; as text 512M or 20G, in powers of 1024 */
    WIRE_TYPE_OBJECT,  /* a JSON object; forms leave it out */
} WireType;

/* What a string names, or each word of a list. Forms and the shell's completion offer the
 * objects that exist. */
typedef enum {
    WIRE_NAMES_NOTHING,
    WIRE_NAMES_GUEST,
    WIRE_NAMES_TASK,
    WIRE_NAMES_NODE,
    WIRE_NAMES_STORAGE,
    WIRE_NAMES_BRIDGE,
    WIRE_NAMES_POOL,
    WIRE_NAMES_TAG,
    WIRE_NAMES_MEDIUM, /* what guest.media lists under the parameter's name */
    WIRE_NAMES_FILE,   /* the value itself, or a file with it that the client reads */
    WIRE_NAMES_BACKUP,
    WIRE_NAMES_NETWORK, /* one that /etc/network/interfaces has */
    /* Of the guest that the call is about: */
    WIRE_NAMES_SNAPSHOT,
    WIRE_NAMES_DISK,
    WIRE_NAMES_DRIVE,
    WIRE_NAMES_UNUSED,  /* a volume that was detached from it */
    WIRE_NAMES_NIC,     /* a NIC whose settings the call changes */
    WIRE_NAMES_VM_DISK, /* a disk whose settings the call changes */
    WIRE_NAMES_DIGEST,  /* the state of the settings that the call changes */
    /* These have several spellings, which wire_parameter_from_text() makes one: */
    WIRE_NAMES_MAC,
    WIRE_NAMES_ADDRESS, /* an IP address with its prefix length, or a word such as dhcp */
    WIRE_NAMES_SERVERS, /* IP addresses, with a blank between them */
    WIRE_NAMES_COUNT
} WireNames;

typedef struct {
    const char *name;
    WireType type;
    bool required;
    gint64 min, max;     /* as above; both 0: the type's own limits */
    const char *choices; /* the words that a string or a list may have, with | between */
    const char *help;    /* an empty field of a form shows the part from "default: " on */
    const char *unit;    /* of a number: "s", "MB/s" */
    WireNames names;
    bool secret;   /* nobody reads its value again: wire_method_redact() */
    bool verbatim; /* a list whose words may begin with a dash; a file that is sent whole */
    bool assigns;  /* a list of NAME=VALUE: parameters of another method, which may be secret */
    bool admin;    /* only an administrator may give it, whoever may call the method */
    bool disturbs; /* a guest's field: writing it costs the guest something, so an unchanged
                      value is not written again */

    const char *since; /* "0.2.0": older agents refuse it; NULL: all with schedules know it */

    /* For long rows, whose form has pages. All may be NULL. */
    const char *label; /* for people; the name when absent */
    const char *page;  /* where it stands; that of the row above when absent */
    const char
        *when; /* "type=vm", "kind=dir|btrfs": it is only for calls that say so. A form also
                  knows a guest's type, its state, and "running=vm" of a running VM */
    const char *initial; /* the value when absent, as text; see wire_method_fill() */
    const char *offers; /* the method that tells what is there to choose from: it takes what was
                           said so far, and answers `offers`, words by parameter */
    struct {
        const char *when, *initial;
    } unless;          /* another initial value, for calls that say so */
    const char *loses; /* what a call loses when it has this parameter; see WireMethod */
} WireParameter;

typedef struct {
    const char *name;                /* noun.verb */
    WireRole role;                   /* the least role that may call it */
    bool task;                       /* answers {"task": id} and goes on as a task */
    bool audited;                    /* goes into the audit table (every change does) */
    const WireParameter *parameters; /* ended by one without a name; may be NULL */
    const char *help;
    const char *result; /* what comes back, in words */
    bool stored;        /* it changes the store: how often is limited for each user */
    bool command;       /* `gantry NOUN VERB` calls it, with these parameters */
    bool documents; /* it answers with what the store holds: refused where that can't be read */
    const char *words;    /* of the command that calls it, where those are not its name */
    bool waits;           /* the answer comes when a task or stream has ended, however late */
    bool sends, receives; /* the two halves of a migration, each a task of its node */
    /* What it loses for good: "the backup is deleted for good". The console says so, and has a
     * name typed. */
    const char *loses;
} WireMethod;

/* The rows, ended by one without a name. */
const WireMethod *wire_methods(void);
const WireMethod *wire_method_find(const char *name);

/* Checks params (an object) against the row. WIRE_ERROR_PARAMS with the field
 * and what was expected. */
gboolean wire_method_check(const WireMethod *method, const json_t *params, GError **error);

/* The same for the parameters of a command or a form; messages begin with the subject. */
gboolean wire_parameters_check(const char *subject, const WireParameter *parameters,
                               const json_t *params, GError **error);

/* The parameters as people may see them, in answers and on record: WIRE_REDACTED in place of
 * those that their row marks so, and of all when there is no such method (any more), as in the
 * record of an older agent. A new object. */
json_t *wire_method_redact(const char *method, const json_t *params);

/* Adds the initial values of what checked params leave out and is for such a call. */
void wire_method_fill(const WireMethod *method, json_t *params);

/* The value, as text, that the parameter has in a call with these params unless it is given; or
 * NULL. */
const char *wire_parameter_initial(const WireParameter *parameter, const json_t *params);
/* NULL: the method has none of that name. */
const WireParameter *wire_parameter_find(const WireMethod *method, const char *name);
const WireParameter *wire_parameters_find(const WireParameter *parameters, const char *name);

/* Whether the parameter is for a call with these params (see `when`). */
gboolean wire_parameter_applies(const WireParameter *parameter, const json_t *params);

/* What the parameter names, by its `names` or its type; and the noun for one such object. */
WireNames wire_parameter_names(const WireParameter *parameter);
const char *wire_names_noun(WireNames names);

/* A parameter's type in words: "a whole number from 0 to 3600". Caller frees. */
char *wire_parameter_describe(const WireParameter *parameter);

/* Turns the text of a command-line argument into a value of the parameter's
 * type (a list is split at commas). It takes the spellings that people use: 4 GiB, Yes, a
 * choice in any case. WIRE_ERROR_PARAMS when it does not fit. */
json_t *wire_parameter_from_text(const WireParameter *parameter, const char *text,
                                 GError **error);
/* The way back; NULL where there is no value. The caller frees it. */
char *wire_parameter_to_text(const WireParameter *row, const json_t *value);
