/* doctor/kinds - the one table of the kinds of problems, whose rows are in kinds.inc. Pure. */
#pragma once

#include <glib.h>

typedef enum {
    PROBLEM_NONE, /* its row describes a key that only another release knows */
#define KIND(name, ...) PROBLEM_##name,
#include "backend/doctor/kinds.inc"
#undef KIND
    PROBLEM_TYPE_COUNT
} ProblemType;

/* Which nodes' problems have one cause, and so are one line on Home and one message. */
typedef enum {
    PROBLEM_OF_NODE,    /* each node's is its own */
    PROBLEM_OF_CLUSTER, /* those with the same key */
    PROBLEM_OF_STORAGE, /* likewise, if the key ends with the name of a shared storage */
    PROBLEM_OF_PAIR,    /* all of one code: nodes raise them about each other */
} ProblemScope;

/* The form of a finding's ID. */
typedef enum {
    ABOUT_SUBJECT,     /* CODE:SUBJECT@NODE, or CODE@NODE if the key has no subject */
    ABOUT_NODE,        /* CODE@NODE */
    ABOUT_NODE_OBJECT, /* CODE:OBJECT@NODE */
    ABOUT_CLUSTER,     /* CODE */
    ABOUT_OBJECT,      /* CODE:OBJECT */
} ProblemAbout;

/* Codes and keys are stored, and other nodes and users' programs know them: never rename one.
 * From `advice` on, {node} and {object} expand to the finding's values. */
typedef struct {
    const char *code;
    /* Identifies an alarm on its node; a * stands for its subject. What a check finds has none
     * here, and is listed as check/ID. */
    const char *key;
    const char *cause;  /* a few words that follow the object's name */
    const char *remedy; /* likewise; may be NULL */
    ProblemScope scope;
    ProblemAbout about;
    guint settle;       /* seconds for which it is normal, so that it is listed but not sent */
    gboolean was_alarm; /* stored acceptances may name it alarm, or alarm:KEY[@NODE] */

    const char *advice; /* the remedy where there is room for more words */
    /* What the console offers, as the words of remedy_new(). A whole word may be {node} or
     * {object}. `command` is only for people and their shells. */
    const char *const *call;
    const char *command, *run_on;
    const char *causes; /* the IDs of the findings that explain it, space-separated */
    /* Likewise, but the doctor lists both, and {object} is the key's subject. */
    const char *follows;
} ProblemKind;

const ProblemKind *problem_kind_get(ProblemType type);
/* Returns the row for a problem's key. That of an unknown key has no cause. */
const ProblemKind *problem_kind_find(const char *key);

/* Returns the new key of an alarm. subject is NULL if the kind's key has none. */
char *problem_format_key(ProblemType type, const char *subject);
/* The reverse. subject may be NULL; it gets a new string, or NULL if the key has none. */
ProblemType problem_parse_key(const char *key, char **subject);
/* Returns the first kind with this code, or PROBLEM_NONE. */
ProblemType problem_parse_code(const char *code);
