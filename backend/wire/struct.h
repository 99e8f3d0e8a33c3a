/* wire/struct - JSON objects as C structs, so that a mistyped key does not compile.
 *
 *     #define RESIZE_NOTE(X) X(STRING, path) X(INTEGER, bytes)
 *     WIRE_STRUCT(ResizeNote, resize_note, RESIZE_NOTE)
 *
 * declares the struct and two functions:
 *
 *     ResizeNote resize_note(const json_t *object);        NULL is an empty object
 *     json_t *resize_note_json(const ResizeNote *note);    a new object
 *
 * The parameters of each method are such a struct, made from its row when Gantry is built:
 * backend/wire/params/backup.h has BackupRunParams and backup_run_params().
 *
 * A struct borrows from the object that it was read from, its member `json`, and needs no
 * freeing. It does not follow later changes to that object. A member that is absent or of
 * another type is NULL, 0 or false, and so is its flag in `given`. TEXT is a string that is ""
 * in that case. A member is written when it is given or not zero. A key that is a C keyword
 * becomes a member with a trailing underscore. */
#pragma once

#include "backend/base/each.h"

#include <glib.h>
#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

/* A list of strings. All zero is the empty list. */
typedef struct {
    gsize count;
    const json_t *items;
} WireStrings;

/* Returns the string at `index`, or NULL if that is past the end of the list. */
const char *wire_strings_get_nth(WireStrings list, gsize index);
gboolean wire_strings_contain(WireStrings list, const char *text);
/* Returns the list as a new string vector, never NULL. The caller frees it. */
GStrv wire_strings_dup(WireStrings list);
/* Borrows an array of strings; anything else is the empty list. */
WireStrings wire_strings_from_json(const json_t *array);

/* Evaluates to the struct member, or to `fallback` if the JSON object did not have it. The
 * struct is read twice, so its address is taken: a call that decodes it does not compile. */
#define WIRE_OR(value, member, fallback)                                                       \
    ((&(value))->given.member ? (value).member : (fallback))

typedef enum {
    WIRE_MEMBER_STRING,
    WIRE_MEMBER_INTEGER,
    WIRE_MEMBER_NUMBER,
    WIRE_MEMBER_BOOLEAN,
    WIRE_MEMBER_STRINGS,
    WIRE_MEMBER_JSON, /* any JSON value, not converted */
    WIRE_MEMBER_TEXT, /* a string that reads as "" instead of NULL when absent */
} WireMemberType;

typedef struct {
    const char *name; /* NULL ends a table */
    WireMemberType type;
    size_t offset, given_offset;
} WireMember;

void wire_struct_read(const WireMember *members, const json_t *object, void *value);
json_t *wire_struct_write(const WireMember *members, const void *value);

#define WIRE_C_STRING  const char *
#define WIRE_C_TEXT    const char *
#define WIRE_C_INTEGER gint64
#define WIRE_C_NUMBER  double
#define WIRE_C_BOOLEAN bool
#define WIRE_C_STRINGS WireStrings
#define WIRE_C_JSON    const json_t *

/* NOLINTBEGIN(bugprone-macro-parentheses): the arguments are types and members */
#define STRINGS_EACH(text, list)                                                               \
    for (JsonCursor text##_at = {(list).items, 0}; text##_at.array; text##_at.array = NULL)    \
        for (const char *text;                                                                 \
             (text = wire_strings_get_nth(wire_strings_from_json(text##_at.array),             \
                                          text##_at.next++));)

/* Loops over a JSON array of objects; `read`, a WIRE_STRUCT reader, converts each to `item`. */
#define WIRE_EACH(read, item, items)                                                           \
    for (JsonCursor item##_at = {items, 0}; item##_at.array; item##_at.array = NULL)           \
        for (__typeof__(read(NULL)) item;                                                      \
             (item = read(json_array_get(item##_at.array, item##_at.next++))).json;)

#define WIRE_STRUCT_VALUE(type, member, ...) WIRE_C_##type member;
#define WIRE_STRUCT_GIVEN(type, member, ...) bool member;
#define WIRE_STRUCT_ROW(type, member, ...)                                                     \
    {#member, WIRE_MEMBER_##type, offsetof(Self, member), offsetof(Self, given.member)},

/* Declares a struct and its JSON reader. The macro ROW generates each member's WireMember. */
#define WIRE_STRUCT_READER(Type, prefix, MEMBERS, ROW)                                         \
    typedef struct {                                                                           \
        MEMBERS(WIRE_STRUCT_VALUE)                                                             \
        struct {                                                                               \
            MEMBERS(WIRE_STRUCT_GIVEN)                                                         \
        } given;                                                                               \
        json_t *json;                                                                          \
    } Type;                                                                                    \
    G_GNUC_UNUSED static inline const WireMember *prefix##_members(void)                       \
    {                                                                                          \
        typedef Type Self;                                                                     \
        static const WireMember members[] = {MEMBERS(ROW){.name = NULL}};                      \
        return members;                                                                        \
    }                                                                                          \
    G_GNUC_UNUSED static inline Type prefix(const json_t *object)                              \
    {                                                                                          \
        Type value = {.json = (json_t *)(intptr_t)object};                                     \
        wire_struct_read(prefix##_members(), object, &value);                                  \
        return value;                                                                          \
    }

#define WIRE_STRUCT(Type, prefix, MEMBERS)                                                     \
    WIRE_STRUCT_READER(Type, prefix, MEMBERS, WIRE_STRUCT_ROW)                                 \
    G_GNUC_UNUSED static inline json_t *prefix##_json(const Type *value)                       \
    {                                                                                          \
        return wire_struct_write(prefix##_members(), value);                                   \
    }
/* NOLINTEND(bugprone-macro-parentheses) */
