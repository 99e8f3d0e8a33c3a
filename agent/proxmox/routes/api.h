/* routes/api - Proxmox VE's API, answered by Gantry's methods.
 *
 * A request in Proxmox's words (a verb, a path, parameters) becomes calls of methods, and what
 * they answer becomes what Proxmox's clients read. Nothing is decided here: rights, checks,
 * audit and tasks are the agents', for the person who asks them. One file a noun, one row a
 * call (row.h).
 *
 * The words, types and numbers are those of Proxmox VE 9 (https://pve.proxmox.com/pve-docs/
 * api-viewer/): times in seconds, sizes in bytes, booleans 1 and 0, whatever takes time answers
 * with the identifier of a task (upid.h), and what is not known is left out.
 *
 * Blocks as long as the agents take. Used by one thread at a time for each ProxmoxAgents.
 */
#pragma once

#include "backend/client/await.h"

/* What clients are told that they speak to. */
#define PROXMOX_RELEASE "9.0"
#define PROXMOX_VERSION PROXMOX_RELEASE ".3"

/* A call of a method, on the agent of a node; NULL: the one that is asked first. */
typedef struct {
    const char *node;
    const char *method;
    json_t *params; /* owned; NULL: none */
    json_t *result; /* owned, or NULL and then error is set */
    GError *error;
} ProxmoxQuestion;

/* The way to the agents, as one person. */
typedef struct {
    /* Asks all at once and returns when each is answered or late. */
    void (*ask)(ProxmoxQuestion *questions, guint count, gpointer user);
    /* What hello answered here: node, user, role and peers. A new reference; NULL when no agent
     * answers. */
    json_t *(*greeting)(gpointer user, GError **error);
    gpointer user;
    guint lock_seconds; /* how long a call waits for a guest that is busy */
} ProxmoxAgents;

void proxmox_question_clear(ProxmoxQuestion *question);

/* For task_await() on a task of that node. Borrows its arguments. */
TaskWatch proxmox_task_watch(const ProxmoxAgents *agents, const char *node, const char *id);

/* Whether the cluster does not see that node, as its peers (of the greeting, or of node.list)
 * say: then WIRE_ERROR_UNREACHABLE. One that is not among them is not lost. */
gboolean proxmox_peer_is_lost(const json_t *peers, const char *node, GError **error);

/* A file that comes with a request. */
typedef struct ProxmoxFile {
    guint64 size;
    /* Sends it into the stream that image.put of that node has answered with. FALSE: the file
     * has not come whole. When the node hangs up, stream.wait tells why. */
    gboolean (*send)(const struct ProxmoxFile *file, const char *node, const char *stream,
                     GError **error);
} ProxmoxFile;

typedef struct {
    const char *verb;        /* GET, POST, PUT or DELETE */
    const char *path;        /* from the first slash, percent-encoded or not */
    const json_t *params;    /* an object of strings, numbers, booleans or arrays of them */
    gboolean abbreviated;    /* the start of a parameter's name will do, as on a command line */
    const ProxmoxFile *file; /* or NULL */
    const char *client; /* "ADDRESS PORT": whose it is, and at which port it came in; or NULL */
    struct ProxmoxConsole *console; /* vncwebsocket fills it in (guest/console.h); or NULL */
} ProxmoxRequest;

/* Adds a parameter to those of a request; one that is repeated becomes an array. */
void proxmox_params_add(json_t *params, const char *name, const char *value);

typedef struct {
    guint status; /* of HTTP; 200: good */
    json_t *data; /* NULL: null */
    char *message;
    json_t *errors; /* by parameter, or NULL */
    gint64 total;   /* of a list that was cut into pages; -1 */
} ProxmoxAnswer;

void proxmox_api_answer(const ProxmoxRequest *request, const ProxmoxAgents *agents,
                        ProxmoxAnswer *answer);
void proxmox_answer_clear(ProxmoxAnswer *answer);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ProxmoxAnswer, proxmox_answer_clear)

/* The next words of all paths below this one, each once and sorted: "nodes/{node}" has
 * "qemu", "lxc" and others. NULL when there is no such path. */
GStrv proxmox_api_children(const char *path);
/* The calls of a path with their parameters, for people: text, or NULL. */
char *proxmox_api_usage(const char *path, const char *verb);
/* Why a path has no calls, and what to do instead; NULL: there is nothing to say. */
const char *proxmox_absence(const char *path);
