/* corosync/change_message - the protocol by which nodes agree on a change of corosync.conf.
 *
 * All messages go to the group "gantry/1/config". Every agent is a member, and so is the
 * process making a change (the leader) while it does so. Messages have the same order
 * everywhere, so all members reach the same decision.
 *
 *      here       agent    on every membership change: its file's version and hash
 *      propose    leader   the new text, and the hash of the text it replaces
 *      prepared, refused   each agent: the text is validated and staged beside the file
 *      commit     leader   once all are prepared
 *      committed, refused  each agent: the text is active, the old file is kept
 *      keep       leader   corosync has loaded it and is quorate: delete the old file
 *      kept                each agent
 *      undo       leader   or the leader leaves the group before `keep`: each agent restores
 *      undone              the old text, with a version above the new one's, and the agent
 *                          with the lowest node number makes corosync reload it
 *      latest     agent    the text of the highest version, for agents that are behind
 *
 * Invariants: an agent takes part in one change at a time and refuses others; the active file
 * is complete and validated; versions only grow; an agent that missed the end of a change (it
 * was restarted or partitioned) has a lower version than the others and is updated by `latest`.
 *
 * `without` is the number of a node that is leaving. Its agent changes no file, and corosync
 * loads the new text only once that node is gone; otherwise it would keep expecting its votes.
 *
 * `keep` without `commit` ends a dry run: each agent has validated the text and discards it.
 *
 * `restores` marks a text that restores a link to its earlier state. Agents accept it even if
 * their host no longer has the address. */
#pragma once

#include <glib.h>

#define CHANGE_ID_MAX     128
#define CHANGE_REASON_MAX 1024

typedef enum {
    CHANGE_HERE,
    CHANGE_PROPOSE,
    CHANGE_PREPARED,
    CHANGE_REFUSED,
    CHANGE_COMMIT,
    CHANGE_COMMITTED,
    CHANGE_KEEP,
    CHANGE_KEPT,
    CHANGE_UNDO,
    CHANGE_UNDONE,
    CHANGE_LATEST,
    CHANGE_KIND_COUNT
} ChangeKind;

typedef struct {
    ChangeKind kind;
    char *change;    /* ID of the corosync.conf change; "" in `here` and `latest` messages */
    char *hash;      /* of the sender's corosync.conf (`propose`: the replaced one); or "" */
    char *text;      /* corosync.conf text in `propose` and `latest` messages; otherwise "" */
    char *reason;    /* the reason in `refused` and `undo` messages; otherwise "" */
    guint64 version; /* version of the sender's corosync.conf; 0: it has none */
    guint without;
    gboolean restores; /* in propose */
} ConfMessage;

/* Serializes a message; NULL strings are sent as "". The caller frees the result. */
char *corosync_conf_message_serialize(const ConfMessage *message);
/* Parses a message. Fails with WIRE_ERROR_PARSE if it is from another version of Gantry or from
 * another program. */
ConfMessage *corosync_conf_message_parse(const void *data, size_t size, GError **error);
void corosync_conf_message_free(ConfMessage *message);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ConfMessage, corosync_conf_message_free)

/* Returns the SHA-256 hash of a corosync.conf text. Free with g_free. */
char *corosync_conf_text_hash(const char *text);
