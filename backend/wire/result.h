/* wire/result - what a method returns, declared in its row. For a task, that is the task's
 * result.
 *
 * The declarations yield structs in backend/wire/params/results.h, the columns of the method's
 * command, and its entry in gantry-protocol(7):
 *
 *     RETURNS(fields)                          ReplicaListResult, read by replica_list_result()
 *     LISTS({"replicas", "replica", fields})   its member `replicas`, and for each item
 *                                              ReplicaItem, read by replica_item()
 *
 * A member may be null or absent, and an object may have more members than are declared. */
#pragma once

#include "backend/wire/method.h"
#include "backend/wire/struct.h"

/* The meaning of a result field's value, which determines how it is formatted. */
typedef enum {
    AS_TEXT,
    AS_BYTES,
    AS_RATE,
    AS_PERCENT,
    AS_WHEN,
    AS_SINCE,
    AS_SECONDS,
    AS_YES,
    AS_TITLE,      /* a method name, shown as the human-readable title of that call */
    AS_PARAMETERS, /* the call's parameters, shown as name=value */
    AS_USE,        /* an image's content type, shown as the CLI option that takes such images */
} WireFormat;

typedef struct WireField {
    const char *name; /* NULL ends a table */
    WireMemberType type;
    const char *help;
    const char *heading; /* column heading; NULL: no column. Columns keep this order */
    WireFormat as;
} WireField;

typedef struct WireList {
    /* Key in the result, or a path such as guests.disks; NULL ends the table. */
    const char *key;
    const char *noun; /* base name of the C struct generated for an element of the list */
    const WireField *fields;
    bool single; /* one object, not an array; the generated struct's name has no "Item" */
} WireList;

/* "string", "integer", ... */
const char *wire_struct_member_type_name(WireMemberType type);
