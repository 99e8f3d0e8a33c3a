/* conf/schema - configuration file schemas, as constant tables.
 *
 * A table is an array of ConfEntry, terminated by one without a name. Validating a tree
 * (conf/yaml.h) against it rejects unknown keys, missing keys, and values of the wrong type or
 * out of range, with file, line and column; it also fills in the defaults. After that the
 * getters below cannot fail; requesting a key that is not in the table is a programming error
 * and aborts.
 *
 *      static const ConfEntry tasks[] = {
 *          {"parallel", CONF_INTEGER, .min = 1, .max = 64, .fallback = "4",
 *           .help = "tasks that run at once"},
 *          {NULL}};
 */
#pragma once

#include "conf/yaml.h"

#include <stdbool.h>

typedef enum {
    CONF_STRING,  /* min and max are its length in bytes (0 and 0: 1 to 1024) */
    CONF_INTEGER, /* min and max are its value */
    CONF_BOOLEAN, /* true, false, yes, no, on, off */
    CONF_CHOICE,  /* one of choices; its value is the index */
    CONF_LIST,    /* min and max are its length (max 0: 1024), item its kind */
    CONF_MAPPING, /* the keys of members */
    CONF_TABLE,   /* any key, each value of the kind of item */
} ConfType;

typedef struct ConfEntry ConfEntry;
struct ConfEntry {
    const char *name;
    ConfType type;
    bool required;
    gint64 min, max;
    const char *choices;      /* separated by |: "auto|8|16" */
    const char *fallback;     /* the default; comma-separated for a list */
    const ConfEntry *members; /* of a mapping */
    const ConfEntry *item;    /* of a list or table: one entry, its name is not used */
    /* Validates a string, or the keys of a table. If it returns false, `expected` describes the
     * valid form. */
    bool (*check)(const char *text);
    const char *expected;
    const char *help; /* what it is for, one line */
};

/* Validates a tree as a mapping with these members, and fills in the defaults. */
gboolean conf_schema_apply(ConfNode *root, const ConfEntry *members, GError **error);

/* Like conf_schema_apply(), but goes on after a mistake, and adds each one's message (to be
 * g_freed) to mistakes. If root is a mapping, it then has all members; an inner mapping with a
 * mistake is replaced by its default, and other wrong values stay. */
void conf_schema_apply_all(ConfNode *root, const ConfEntry *members, GPtrArray *mistakes);

/* Removes unknown keys from a tree before validation, since the file may be from another
 * release. Adds a line (to be g_freed) to warnings for each. */
void conf_schema_prune(ConfNode *root, const ConfEntry *members, GPtrArray *warnings);
/* Removes and frees one child of a mapping or list, and adds a warning. Takes ownership of
 * why. */
void conf_drop_with_warning(ConfNode *parent, guint index, GError *why, GPtrArray *warnings);

/* Describes an entry's type and limits: "a whole number from 1 to 64". The caller frees the
 * result. */
char *conf_entry_describe(const ConfEntry *entry);

/* The member of a checked mapping. Never NULL; given is FALSE for a default. */
const ConfNode *conf_member(const ConfNode *mapping, const char *key);
/* The text of a string or choice, NULL when neither given nor defaulted. */
const char *conf_string(const ConfNode *mapping, const char *key);
/* 0 when neither given nor defaulted. */
gint64 conf_integer(const ConfNode *mapping, const char *key);
gboolean conf_boolean(const ConfNode *mapping, const char *key);
/* The index among choices. */
int conf_choice(const ConfNode *mapping, const char *key);
/* A list of strings, as a new NULL-terminated array. */
char **conf_strings(const ConfNode *mapping, const char *key);

/* The elements of a list or table (there with their key). */
guint conf_length(const ConfNode *node);
const ConfNode *conf_item(const ConfNode *node, guint index);

/* Common validators: an absolute path without "..", a Unix user or group name, and a host name
 * label or Gantry name (letters, digits, . _ -). */
bool conf_check_path(const char *text);
bool conf_check_account(const char *text);
bool conf_check_name(const char *text);
