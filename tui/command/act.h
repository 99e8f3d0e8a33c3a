/* command/act - a command while it runs, what all commands share, and their functions. */
#pragma once

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"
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
    gboolean quiet; /* a step of another command: its plan and its result are not shown */
    int *status;    /* to exit with */
};

/* Says on standard error what went wrong. Returns its exit status. */
int act_complain(const GError *error);
/* These write to standard output and return TRUE; a failure sets the status. A value in the
 * format asked for, a text as it is, a line without control characters. */
gboolean act_print(const Act *act, const json_t *value);
gboolean act_write(const Act *act, const char *text);
gboolean act_line(const Act *act, const char *format, ...) G_GNUC_PRINTF(2, 3);
/* A line on standard error, for the person, without control characters. */
void act_remark(const char *format, ...) G_GNUC_PRINTF(1, 2);
/* Whether the output is for a person: not JSON or YAML. */
gboolean act_is_table(const Act *act);
/* Whether an edited text is as it was, which the person is then told. */
gboolean act_is_unchanged(const char *before, const char *after);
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
/* The same at the client's node of that index; its error if it is not connected. */
json_t *act_call_node(const Act *act, guint index, const char *method, json_t *params,
                      GError **error);
/* Finds the node, and calls the command's method there. connection may be NULL. */
json_t *act_call_method(const Act *act, Connection **connection, GError **error);
/* Joins the stream that an answer names; -1 also without an answer. */
int act_open_stream(Connection *connection, const json_t *answer, GError **error);
/* Waits for that stream's end, and fails with its error; how it ended. */
json_t *act_end_stream(const Act *act, Connection *connection, const json_t *answer,
                       GError **error);

/* The rows of the noun's ls that have this name, as a new array; NOT_FOUND when none has. */
json_t *act_find_rows(const Act *act, const char *name, GError **error);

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
/* The parameters of a call about that task; a new object. */
json_t *act_task_params(const char *task);

/* ---- the functions of the commands, by file ---- */

/* show.c: over all nodes where nothing names an object */
ActFunction act_list, act_show, act_show_row, act_image_stored, act_text, act_whoami, act_api;
/* What several nodes see alike is one row, with all of them. */
ActFunction act_list_shared;
/* A list that is the same at all nodes of a cluster: one of them is asked. */
ActFunction act_list_once;
/* set.c. act_set() goes by the method that adds such an object: it must exist, and keeps what
 * is not given. */
ActFunction act_set, act_guest_set, act_storage_set, act_image_remove;
ActFunction act_change, act_guest_delete, act_log, act_events; /* task.c */
ActFunction act_audit;                                         /* audit.c */
ActFunction act_doctor, act_doctor_accept;                     /* node/doctor.c */
ActFunction act_node_log, act_node_service;                    /* node/service.c */
ActFunction act_backup_all, act_backup_prune;                  /* backup/backup.c */
ActFunction act_backup_files, act_backup_get;                  /* backup/files.c */
ActFunction act_cluster_status;                                /* cluster/cluster.c */
ActFunction act_cluster_join;                                  /* cluster/join.c */
ActFunction act_cluster_quorum_device;                         /* cluster/quorum_device.c */
ActFunction act_cluster_rekey, act_cluster_remove;             /* cluster/rekey.c */
ActFunction act_cluster_address, act_cluster_link,
    act_cluster_rename;                                     /* cluster/reconfigure.c */
ActFunction act_cluster_settings;                           /* cluster/settings.c */
ActFunction act_console_settings;                           /* cluster/console_settings.c */
ActFunction act_disk_wipe;                                  /* node/disk.c */
ActFunction act_guest_create;                               /* guest/create.c */
ActFunction act_guest_edit, act_guest_notes;                /* guest/definition.c */
ActFunction act_guest_migrate;                              /* guest/migrate.c */
ActFunction act_node_drain, act_guest_recover, act_arrange; /* node/drain.c */
ActFunction act_ha_freeze, act_ha_preview;                  /* cluster/ha.c */
ActFunction act_import;                                     /* guest/import.c */
ActFunction act_install;                                    /* install/run.c */
ActFunction act_network_set, act_network_restore;           /* network/networks.c */
ActFunction act_node_password;                              /* node/password.c */
ActFunction act_export;                                     /* guest/export.c */
ActFunction act_image_put;                                  /* upload.c */
ActFunction act_console, act_exec;                          /* guest/stream.c */
ActFunction act_display, act_screenshot;                    /* guest/display.c */
ActFunction act_view;                                       /* guest/view.c */
