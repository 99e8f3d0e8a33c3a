/* guest/refs_private - GuestRefs, as shared by refs.c and index.c. */
#pragma once

#include "backend/guest/file_survey.h"
#include "backend/guest/refs.h"

typedef enum {
    USE_NEEDED, /* the file, or something below it */
    USE_TREE,   /* the whole directory tree */
    USES
} PathUse;

/* Reference-counted. Once it is an entry of the index, it is immutable and has no survey. */
struct GuestRefs {
    char *node;
    GuestKind except_kind;
    char *except; /* or NULL */
    char *whom;   /* the guest or other owner of the next paths; an element of `user_list` */
    GPtrArray *user_list;
    /* Keyed by path, "device:inode" and name; each value lists the guests or other owners that
     * use it (GPtrArray of char *, borrowed). */
    GHashTable *users[USES];
    GHashTable *added; /* each added path or volume name, not canonicalized -> its last user */
    char *doubt;       /* a user whose references are not all known, and why; or NULL */
    char *image_doubt; /* the same for an image, which cannot refer to a directory */
    gboolean has_libvirt;
    FileSurvey *survey;
    GPtrArray *entries;          /* of GuestRefs: the included entries of the index */
    struct Shortcuts *shortcuts; /* refs.c */

    /* Only in an entry: */
    GArray *sources;      /* what it was derived from (index.c) */
    gboolean is_volatile; /* no file shows when it is out of date */
};

/* Notes that the entry being read holds only while the path leads to the same file. */
void guest_index_depend_on_path(GuestRefs *refs, const char *path);
