/* command/act - a command while it runs, what all commands share, and their functions. */
#pragma once

#include "backend/wire/each.h"
#include "tui/command/client.h"
#include "tui/command/table.h"

enum { ANSWER_DEADLINE = 60000 /* ms, for a call that does not wait for a task */ };

struct Act {
    Client *client;
    const Command *command;
    const WireMethod *method;
    const CommandOptions *options;
    json_t *params;          /* as given, checked against the command's parameters */
    const GPtrArray *guests; /* see Arguments */
    Connection *connection;  /* of the node that the command is about, if that is known */
    json_t *results; /* an array that takes what act_print() would print as JSON; may be NULL */
    gboolean no_wait;
    int *status; /* to exit with */
};

/* Says on standard error what went wrong. Returns its exit status. */
int act_complain(const GError *error);
/* These write to standard output and return TRUE; a failure sets the status. A value in the
 * format asked for, a text as it is, a line without control characters. */
gboolean act_print(const Act *act, const json_t *value);
gboolean act_write(const Act *act, const char *text);
gboolean act_line(const Act *act, const char *format, ...) G_GNUC_PRINTF(2, 3);
/* Asks a question that ends in [y/N], unless --yes is given. */
gboolean act_agrees(const Act *act, const char *question);

/* Whether a person sits at both ends of the command, and has not said --yes. */
gboolean act_should_ask(const Act *act);
/* Asks such a person before a command that loses data, about the subject. CANCELLED on a no. */
gboolean act_accepts_loss(const Act *act, const char *subject, GError **error);
/* Whether the word is the object's id, the number in that id, or its name. */
gboolean act_is_named(const json_t *object, const char *word);

/* The one connected node that the command is about: the only one, or the one
 * that has the guest or task. NULL and an error when there is none or several. */
Connection *act_find_connection(const Act *act, GError **error);
/* Those of the given parameters that the method has; a new object. */
json_t *act_params(const Act *act, const WireMethod *method);
/* Calls and waits; steals params. Without a connection it only returns NULL, so that it can
 * follow a search that has failed. */
json_t *act_call(const Act *act, Connection *connection, const char *method, json_t *params,
                 GError **error);
/* Finds the node, and calls the command's method there. connection may be NULL. */
json_t *act_call_method(const Act *act, Connection **connection, GError **error);
/* Joins the stream that an answer names; -1 also without an answer. */
int act_open_stream(Connection *connection, const json_t *answer, GError **error);
/* Waits for that stream's end, and fails with its error; how it ended. */
json_t *act_end_stream(const Act *act, Connection *connection, const json_t *answer,
                       GError **error);

/* place.c: the node on which the cluster of that connection would create the command's guest.
 * Says why on standard error. The caller frees the name. */
char *act_choose_node(const Act *act, Connection *connection, GError **error);
/* audit.c */
gboolean act_audit(const Act *act, GError **error);
/* show.c: over all nodes where nothing names an object */
gboolean act_list(const Act *act, GError **error);
/* What several nodes see alike is one row, with all of them. */
gboolean act_list_shared(const Act *act, GError **error);
/* A list that is the same at all nodes of a cluster: one of them is asked. */
gboolean act_list_once(const Act *act, GError **error);
gboolean act_show(const Act *act, GError **error);
gboolean act_show_row(const Act *act, GError **error);
/* The rows of the noun's ls that have this name, as a new array; NOT_FOUND when none has. */
json_t *act_find_rows(const Act *act, const char *name, GError **error);
gboolean act_image_stored(const Act *act, GError **error);
gboolean act_text(const Act *act, GError **error);
gboolean act_whoami(const Act *act, GError **error);
gboolean act_api(const Act *act, GError **error);
/* backup.c */
gboolean act_backup_all(const Act *act, GError **error);
gboolean act_backup_prune(const Act *act, GError **error);
/* cluster.c */
gboolean act_cluster_status(const Act *act, GError **error);
/* join.c */
gboolean act_cluster_join(const Act *act, GError **error);
/* quorum_device.c */
gboolean act_cluster_quorum_device(const Act *act, GError **error);
/* rekey.c */
gboolean act_cluster_rekey(const Act *act, GError **error);
gboolean act_cluster_remove(const Act *act, GError **error);
/* reconfigure.c */
gboolean act_cluster_address(const Act *act, GError **error);
gboolean act_cluster_link(const Act *act, GError **error);
gboolean act_cluster_rename(const Act *act, GError **error);
/* console_settings.c */
gboolean act_console_settings(const Act *act, GError **error);
/* settings.c */
gboolean act_cluster_settings(const Act *act, GError **error);
/* migrate.c */
gboolean act_guest_migrate(const Act *act, GError **error);
/* networks.c */
gboolean act_network_set(const Act *act, GError **error);
/* create.c */
gboolean act_guest_create(const Act *act, GError **error);
/* notes.c */
gboolean act_guest_notes(const Act *act, GError **error);
/* set.c */
gboolean act_guest_set(const Act *act, GError **error);
/* By the method that adds such an object: it must exist, and keeps what is not given. */
gboolean act_set(const Act *act, GError **error);
gboolean act_image_remove(const Act *act, GError **error);
gboolean act_storage_set(const Act *act, GError **error);
/* view.c */
gboolean act_view(const Act *act, GError **error);
/* screenshot.c */
gboolean act_screenshot(const Act *act, GError **error);
/* definition.c */
gboolean act_guest_edit(const Act *act, GError **error);
/* upload.c */
gboolean act_image_put(const Act *act, GError **error);
/* drain.c */
gboolean act_node_drain(const Act *act, GError **error);
gboolean act_guest_recover(const Act *act, GError **error);
/* task.c */
gboolean act_change(const Act *act, GError **error);
gboolean act_guest_delete(const Act *act, GError **error);
/* Has the parameter `confirm` typed, where the method has one and it is not given. */
gboolean act_confirm(const Act *act, GError **error);
/* Waits for a task's end, with its progress on a terminal; the object it ended as. */
json_t *act_wait_task(const Act *act, Connection *connection, const char *task, GError **error);
/* The same; Ctrl-C on a terminal asks whether to leave it, cancel it or wait on. The object is
 * in *ended. An error for one that is not done. */
gboolean act_follow_task(const Act *act, Connection *connection, const char *task,
                         json_t **ended, GError **error);
/* Ends a command with the answer to its call: follows the task that it names, and prints
 * the result, or the id of what was created. FALSE without an answer. */
gboolean act_finish(const Act *act, Connection *connection, const json_t *answer,
                    GError **error);
/* What a task has to say to the person who waited (its result's "kept", "pending" and
 * "remarks"), on standard error. */
void act_tell_kept(const json_t *result);
gboolean act_log(const Act *act, GError **error);
gboolean act_events(const Act *act, GError **error);
/* stream.c */
gboolean act_console(const Act *act, GError **error);
gboolean act_display(const Act *act, GError **error);
gboolean act_exec(const Act *act, GError **error);
