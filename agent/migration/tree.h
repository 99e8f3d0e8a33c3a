/* migration/tree - a container's files over a socket, by rsync: only what differs, so that a
 * second run after the container has stopped is short.
 *
 * What is copied is a stranger's: a container that runs can put a link in the place of a
 * directory while rsync reads it. So at both ends rsync runs, by bubblewrap, where there is
 * nothing but those files and the programs of /usr, which can't be written, without a network
 * and other processes; and an rsync with known holes is refused.
 *
 * Both ends run rsync, the one at the source as its client. rsync reaches "the other
 * machine" through a program, which is gantryd itself (`gantryd join SOCKET HOST rsync
 * --server OPTIONS . DIRECTORY`): it sends the letters of OPTIONS as one line and then joins
 * its input and output to the socket. The receiving side takes those letters if they are none
 * but rsync's capabilities, and starts its own rsync with a path and long options of its own.
 * Owners, modes, links, holes, access lists and extended attributes come over as they are,
 * by number. rsync enters subvolumes and mounts alike: the caller has checked that nothing is
 * mounted in the tree, and sends what rsync does not copy (backend/storage/tree/extras.h).
 */
#pragma once

#include "backend/base/job.h"

#define MOVE_TREE_OPTIONS_MAX 200

/* Letters as in "-vlogDtprSHAXe.iLsfxCIvu". Pure. */
gboolean move_tree_options_valid(const char *options);

typedef struct {
    const char *path;   /* at the source */
    const char *socket; /* a Unix socket that leads to the target's */
    guint bandwidth;    /* MiB a second; 0: no limit */
    double from, to;    /* percent of the job's progress */
    const char *doing;  /* "copying, it still runs" */
    const Job *job;
} MoveTree;

gboolean move_tree_send(const MoveTree *tree, GError **error);
/* extras, which may be NULL, are prepared for; the caller applies them. */
gboolean move_tree_receive(const char *path, const json_t *extras, int stream, const Job *job,
                           GError **error);

/* `gantryd join`: see above. Returns its exit status. */
int move_join_main(int argc, char **argv);
