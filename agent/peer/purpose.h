/* peer/purpose - what a connection between the agents of two nodes is for.
 *
 * After the handshake (backend/peer/stream.h) the client says so in one line, and the server
 * answers with one, {"node":NAME} or {"error":{"code","message"}}:
 *
 *   {"want":"rpc","person":WHO,        a session with the agent: JSON-RPC follows, as on
 *    "role":R}                         the agent's socket after hello; with a role it is the
 *                                      person's own, with at most that one, else the agent's
 *   {"want":"reception","id":ID,       JSON lines with a reception (agent/migration/); fresh:
 * it "fresh":B}                        was just asked for and is waited for
 *   {"want":"libvirt","id":ID}         libvirtd's socket, while that reception is there
 *   {"want":"socket","id":ID,"name":N} a socket in the directory of that reception
 *   {"want":"standing"}                nothing but the answer: {"node":NAME,"member":B,
 *                                      "version":N}, whether the client is still a member, and
 * the version of corosync.conf; this alone is for those who were
 *
 * The line comes from a member, but is believed in nothing: identifiers and names that pass
 * are such that a path can be made of them (migration/place.h). Members that are not known are
 * passed over, since a newer agent may have more to say.
 */
#pragma once

#include <glib.h>
#include <jansson.h>

#define PEER_PERSON_MAX 256 /* bytes */
#define PEER_ID_BYTES   6

typedef enum {
    PEER_PURPOSE_RPC,
    PEER_PURPOSE_RECEPTION,
    PEER_PURPOSE_LIBVIRT,
    PEER_PURPOSE_SOCKET,
    PEER_PURPOSE_STANDING,
} PeerPurposeKind;

/* Strings are borrowed; NULL where the kind has none. */
typedef struct {
    PeerPurposeKind kind;
    const char *person;    /* 1 to PEER_PERSON_MAX bytes */
    const char *role;      /* only with a person; may be NULL */
    const char *pool_role; /* the same: the limit on pools, where it is higher */
    const char *token;     /* the same: the mark of the token that the person has shown */
    const char *stream;    /* the same: what that person's session turns into */
    const char *id;
    const char *name;
    gboolean fresh;
} PeerPurpose;

/* WIRE_ERROR_METHOD for a kind that is not known, WIRE_ERROR_PARAMS. Strings are the line's. */
gboolean peer_purpose_parse(const json_t *line, PeerPurpose *purpose, GError **error);
/* A new reference. */
json_t *peer_purpose_line(const PeerPurpose *purpose);

/* The identifier of a reception: a new one, random. Caller frees. */
char *peer_id_new(void);
gboolean peer_id_is_valid(const char *id);
/* A name of a socket: letters, digits, dot, dash, underscore; 1 to 80. */
gboolean peer_socket_name_is_valid(const char *name);
