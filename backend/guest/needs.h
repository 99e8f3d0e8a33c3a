/* guest/needs - who needs this path?
 *
 * The one question before a file or a directory is removed, overwritten or moved away. A
 * GuestNeeds holds what a number of guests need on this machine, as their definitions say:
 * disks and all images below them, layers of snapshots, media, firmware, root file systems,
 * mounts, included files. What a word of a definition means is not asked: each that is an
 * absolute path counts, since a path too many costs a question and one too few a disk.
 *
 * Two paths are the same when they lead to the same file, whatever links, bind mounts and
 * names lie between; where a file is not there, or not here, their text decides. A path is
 * needed when somebody needs it, needs something in it, or has it in a tree of his.
 *
 * A driver fills it (GuestDriver.needs, .definition_needs). guest_needs_ask() is what all acts
 * use: it answers for the whole cluster where the caller has given GuestSettings a door to it
 * (agent/guest/disks/needs.h), and for this machine else.
 */
#pragma once

#include "backend/wire/vocabulary.h"

#include <glib.h>

#define GUEST_NEEDS_PATHS_MAX 1024 /* in one question */

typedef struct GuestNeeds GuestNeeds;

/* node: who has the guests, to be named with them; NULL: this one. */
GuestNeeds *guest_needs_new(const char *node);
void guest_needs_free(GuestNeeds *needs);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestNeeds, guest_needs_free)

/* Directories of storages that do not answer: whoever looks at a file in one waits for ever.
 * From now on the text alone decides of paths in them, in the whole process. Ended by NULL;
 * copied. */
void guest_needs_avoid(const char *const *directories);
gboolean guest_needs_avoids(const char *path);
/* Whether the file is there, and none of the others (NULL: that does not matter) needs it; one
 * of such a storage is not there. */
gboolean guest_needs_reaches(const GuestNeeds *others, const char *path);

/* Leaves out the guest that the question is about. Before anything is added. */
void guest_needs_except(GuestNeeds *needs, GuestKind kind, const char *native);

/* Whose the following are. FALSE: that one is left out, nothing is to be added. */
gboolean guest_needs_begin(GuestNeeds *needs, GuestKind kind, const char *native,
                           const char *name);
/* The same for what is no guest: "a mount of this node". */
void guest_needs_begin_other(GuestNeeds *needs, const char *whom);

/* A file, or a directory as such. What is no absolute path (a pool's volume, rbd:...) counts
 * as a name, which only the same name or a path that ends in it meets. */
void guest_needs_add(GuestNeeds *needs, const char *path);
/* A directory with all that is in it. */
void guest_needs_add_tree(GuestNeeds *needs, const char *path);
/* A value of a definition: a path as a whole, or all paths in it ("file=/a,format=raw"). */
void guest_needs_add_value(GuestNeeds *needs, const char *value);

/* What stands on one of these images, lies beside it and belongs to nobody that was added: a
 * clone that was prepared and is not used yet. All of images/ and of the VMs' folders in it
 * lies beside each other. Those among the paths do not count. */
void guest_needs_add_images(GuestNeeds *needs, const GPtrArray *paths);

/* All that was added, one path a line; and the same back. */
char *guest_needs_text(const GuestNeeds *needs);
void guest_needs_add_text(GuestNeeds *needs, const char *text);

/* Who needs the path, in words ("vm web on node2, ct app1"); NULL: nobody. Caller frees. */
char *guest_needs_find(const GuestNeeds *needs, const char *path);

/* A directory of another node, in which a file of that name was made to find it by: where it
 * is here, if something is needed there. NULL: nothing is. Caller frees. */
char *guest_needs_locate(const GuestNeeds *needs, const char *directory, const char *probe);

/* ---- asking ---- */

typedef struct {
    const GPtrArray *paths; /* of char *, absolute */
    GuestKind kind;         /* of the guest that is acted on, which does not count */
    const char *native;     /* NULL: none */
    const char *beside;     /* a node that has it, too: where it was moved to; or NULL */
} GuestNeedsQuestion;

/* Asks for more than this machine. Blocks. */
typedef struct GuestNeedsDoor {
    GPtrArray *(*ask)(const GuestNeedsQuestion *question, gconstpointer user, GError **error);
    gconstpointer user;
} GuestNeedsDoor;

struct GuestSettings;

/* For each path who needs it, in words, or NULL: a new array of char *. An error when that is
 * not known, of all nodes: then nothing may be removed. Blocks. */
GPtrArray *guest_needs_ask(const struct GuestSettings *settings,
                           const GuestNeedsQuestion *question, GError **error);
/* The same for one path. FALSE when it is not known, or somebody needs it (WIRE_ERROR_BUSY). */
gboolean guest_needs_allow(const struct GuestSettings *settings,
                           const GuestNeedsQuestion *question, GError **error);
/* What all guests of this machine need, but one (native NULL: all of them). */
GuestNeeds *guest_needs_here(const struct GuestSettings *settings, const char *node,
                             GuestKind kind, const char *native, GError **error);
