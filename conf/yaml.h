/* conf/yaml - parses a YAML file into a tree of nodes with source locations.
 *
 * This is the first stage of reading a configuration; conf/schema.h then validates the tree.
 *
 * Only a simple subset of YAML is accepted: one document with mappings (scalar keys), sequences
 * and scalars. These are refused, with file, line and column: anchors and aliases (a few lines
 * could expand to gigabytes), tags, directives, a second document, duplicate keys, control
 * characters in a value, invalid UTF-8, and more than CONF_SIZE_MAX bytes, CONF_NODES_MAX nodes
 * or CONF_DEPTH_MAX levels.
 *
 * Scalars are kept as text, and the schema determines their type, so a user called "no" or a
 * node called "1e3" stays as written.
 *
 * Errors are WIRE_ERROR_CONFIG, in the form "FILE:LINE:COLUMN: what was expected"; lines and
 * columns count from 1, columns in characters. A missing file is WIRE_ERROR_NOT_FOUND; other
 * open errors are WIRE_ERROR_CONFIG. */
#pragma once

#include <glib.h>

#define CONF_SIZE_MAX  (1u << 20)
#define CONF_DEPTH_MAX 16u
#define CONF_NODES_MAX 20000u

typedef enum { CONF_NODE_SCALAR, CONF_NODE_SEQUENCE, CONF_NODE_MAPPING } ConfNodeKind;

typedef struct ConfNode ConfNode;
struct ConfNode {
    ConfNodeKind kind;
    char *key;          /* its key in a mapping; else NULL */
    char *text;         /* of a scalar; never NULL there */
    gboolean plain;     /* a scalar without quotes */
    gboolean given;     /* present in the file; FALSE for a default */
    gint64 number;      /* set by the schema: the integer, boolean or choice */
    const char *file;   /* the file's name, interned */
    guint line, column; /* of the value, from 1 */
    guint key_line, key_column;
    GPtrArray *children; /* owned ConfNode *, in the file's order; not in a scalar */
};

/* Reads and parses. An empty file is an empty mapping. */
ConfNode *conf_yaml_load(const char *path, GError **error);
/* Like conf_yaml_load(), for text. name is the file name in messages. */
ConfNode *conf_yaml_parse(const char *name, const char *text, size_t length, GError **error);

/* Creates a node that is not in the file, with the location of parent. */
ConfNode *conf_node_new(ConfNodeKind kind, const char *key, const ConfNode *parent);
void conf_node_free(ConfNode *node);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ConfNode, conf_node_free)

/* Sets WIRE_ERROR_CONFIG, with the node's location before the message. */
void conf_node_error(const ConfNode *node, GError **error, const char *format, ...)
    G_GNUC_PRINTF(3, 4);
#define conf_node_fail(...) (conf_node_error(__VA_ARGS__), FALSE)
/* Like conf_node_error(), with the location of the node's key. */
void conf_node_key_error(const ConfNode *node, GError **error, const char *format, ...)
    G_GNUC_PRINTF(3, 4);
