/* command/context - the state of a running command, shared helpers, and the command functions.
 */
#pragma once

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "tui/command/client.h"
#include "tui/command/table.h"

enum { ANSWER_DEADLINE = 60000 /* ms, for a call that does not wait for a task */ };

struct CommandContext {
    Client *client;
    const Command *command;
    const WireMethod *method;
    const CommandOptions *options;
    json_t *params;          /* the parsed arguments, validated against the parameter table */
    const GPtrArray *guests; /* see Arguments */
    Connection *connection;  /* connection to the command's target node, if known */
    json_t
        *results; /* an array that collects command_print_result()'s JSON output; may be NULL */
    gboolean no_wait;
    gboolean quiet; /* run as a step of another command: do not print the plan or result */
    int *status;    /* the exit status */
};

/* Prints the error to standard error, and returns its exit status. */
int command_report_error(const GError *error);
/* These write to standard output and return TRUE; a failure sets the status. They print a value
 * in the requested format, raw text, a line without control characters, and a table. */
gboolean command_print_result(const CommandContext *cmd, const json_t *value);
gboolean command_print_text(const CommandContext *cmd, const char *text);
gboolean command_print_line(const CommandContext *cmd, const char *format, ...)
    G_GNUC_PRINTF(2, 3);
gboolean command_print_table(const CommandContext *cmd, const CommandColumn *columns,
                             const json_t *rows);
/* Prints a line for the user to standard error, without control characters. */
void command_print_notice(const char *format, ...) G_GNUC_PRINTF(1, 2);
/* Returns TRUE if the output is human-readable, not JSON or YAML. */
gboolean command_is_human_output(const CommandContext *cmd);
/* Returns TRUE, and tells the user, if an edited text is unchanged. */
gboolean command_report_if_unchanged(const char *before, const char *after);
/* Asks a question, unless --yes is given: see ask_yes_or_no(). */
gboolean command_ask_yes_no(const CommandContext *cmd, const char *question, int seconds);

/* Returns TRUE if standard input is a terminal, wherever the output goes, and --yes was not
 * given. */
gboolean command_should_confirm(const CommandContext *cmd);
/* Asks an interactive user to confirm a command that destroys data of subject. Fails with
 * CANCELLED if declined. */
gboolean command_confirm_data_loss(const CommandContext *cmd, const char *subject,
                                   GError **error);
/* Whether the word is the object's id, the number in that id, or its name. */
gboolean command_id_or_name_matches(const json_t *object, const char *word);

/* Returns the connection to the command's target node: the only one, or the one with the guest
 * or task. Returns NULL with an error if there is none or several. */
Connection *command_find_connection(const CommandContext *cmd, GError **error);
/* Returns a new object with the command's parameters, limited to those the method accepts. */
json_t *command_params_for_method(const CommandContext *cmd, const WireMethod *method);
/* Like client_call(), with the usual deadline. */
json_t *command_send_rpc(const CommandContext *cmd, Connection *connection, const char *method,
                         json_t *params, GError **error);
/* Like command_send_rpc(), passing those of the command's parameters that the method accepts.
 */
json_t *command_call_with_command_params(const CommandContext *cmd, Connection *connection,
                                         const char *method, GError **error);
/* Like command_send_rpc(), on the client's node with that index; fails with the node's error if
 * it is not connected. */
json_t *command_call_node(const CommandContext *cmd, guint index, const char *method,
                          json_t *params, GError **error);
/* Finds the node, and calls the command's method there. connection may be NULL. */
json_t *command_call_method(const CommandContext *cmd, Connection **connection, GError **error);
/* Attaches to the stream named in an RPC reply. Returns -1 on error, or if `answer` is NULL. */
int command_open_stream(Connection *connection, const json_t *answer, GError **error);
/* Waits for the stream named in answer to end; returns its result or fails with its error. */
json_t *command_await_stream_end(const CommandContext *cmd, Connection *connection,
                                 const json_t *answer, GError **error);

/* Returns a new array of the `NOUN ls` rows with this name. Fails with NOT_FOUND if none. */
json_t *command_find_rows_by_name(const CommandContext *cmd, const char *name, GError **error);

/* Prompts for the parameter `confirm`, if the method has one and it was not given. */
gboolean command_confirm_by_typing_name(const CommandContext *cmd, GError **error);
/* Waits for a task to end, showing progress on a terminal. Returns the final task object. */
json_t *command_wait_task(const CommandContext *cmd, Connection *connection, const char *task,
                          GError **error);
/* Like command_wait_task(), with the task object in *ended. Ctrl-C on a terminal asks whether
 * to detach, cancel or keep waiting. Fails unless the task succeeded. */
gboolean command_follow_task(const CommandContext *cmd, Connection *connection,
                             const char *task, json_t **ended, GError **error);
/* Follows the task that reply names, and returns its object if it succeeds. Returns NULL if
 * reply is NULL. */
json_t *command_await_task_from_reply(const CommandContext *cmd, Connection *connection,
                                      const json_t *reply, GError **error);
/* Returns the error of a failed task, borrowed. */
const char *command_get_error_text_of_task(const json_t *task);
/* Completes a command from its call's reply: follows the task, if any, and prints the result or
 * the id of the created object. Returns FALSE if answer is NULL. */
gboolean command_await_and_print_result(const CommandContext *cmd, Connection *connection,
                                        const json_t *answer, GError **error);
/* Prints the "kept", "pending" and "remarks" of a task's result to standard error. */
void command_print_task_result_notes(const json_t *result);
/* Returns new parameters for a call about that task. */
json_t *command_build_task_id_params(const char *task);

/* ---- the functions of the commands, by file ---- */

/* show.c: these commands query all nodes, unless the user names an object */
CommandFunction command_list, command_show, command_show_listed_item, command_image_list_stored,
    command_call_and_print_text, command_audit, command_node_metrics, command_whoami,
    command_api;
/* Like command_list(), and warns of what may be missing. */
CommandFunction command_guest_history;
/* Merges identical rows from several nodes into one that lists them all. */
CommandFunction command_list_from_all_members;
/* For a list that is the same on all cluster nodes: queries only one node of each cluster. */
CommandFunction command_list_rows_from_given_nodes;
/* Returns a new array with the rows of such a list. Prints failures, and sets the status. */
json_t *command_query_all_nodes(const CommandContext *cmd);
CommandFunction command_pool_list, command_pool_usage; /* guest/pools.c */
/* set.c. command_modify_object_settings() changes an existing object by calling the method that
 * creates objects of its kind. Settings that are not given keep their values. */
CommandFunction command_modify_object_settings, command_guest_set, command_storage_set,
    command_image_remove;
CommandFunction command_run_method, command_guest_delete, command_guest_removal, command_log,
    command_events;                                                 /* task.c */
CommandFunction command_doctor, command_doctor_accept;              /* node/doctor.c */
CommandFunction command_node_log, command_node_service;             /* node/service.c */
CommandFunction command_backup_all, command_backup_prune;           /* backup/backup.c */
CommandFunction command_backup_files, command_backup_download_file; /* backup/files.c */
CommandFunction command_schedule_run;                               /* backup/job_run.c */
CommandFunction command_backup_restore;                             /* backup/location.c */
CommandFunction command_backup_restore_settings;                    /* backup/settings.c */
CommandFunction command_api_switch;                                 /* cluster/api.c */
CommandFunction command_ceph_status, command_ceph_plan_and_apply;   /* cluster/ceph.c */
CommandFunction command_cluster_status;                             /* cluster/cluster.c */
CommandFunction command_cluster_join;                               /* cluster/join.c */
CommandFunction command_cluster_quorum_device;                 /* cluster/quorum_device.c */
CommandFunction command_cluster_rekey, command_cluster_remove; /* cluster/rekey.c */
CommandFunction command_cluster_set_link_address, command_cluster_link,
    command_cluster_rename;                                         /* cluster/reconfigure.c */
CommandFunction command_cluster_settings, command_console_settings; /* cluster/settings.c */
CommandFunction command_disk_wipe, command_disk_replace;            /* node/disk.c */
CommandFunction command_guest_create, command_guest_edit,
    command_guest_notes;               /* guest/definition.c */
CommandFunction command_guest_migrate; /* guest/migrate.c */
CommandFunction command_node_drain, command_guest_recover, command_rebalance; /* node/drain.c */
CommandFunction command_ha_freeze, command_ha_preview, command_replica_test;  /* cluster/ha.c */
CommandFunction command_import;                               /* guest/import.c */
CommandFunction command_install;                              /* install/run.c */
CommandFunction command_network_change, command_network_test; /* network/networks.c */
CommandFunction command_node_password;                        /* node/password.c */
CommandFunction command_export;                               /* guest/export.c */
CommandFunction command_image_upload;                         /* upload.c */
CommandFunction command_exec;                                 /* guest/exec.c */
CommandFunction command_console, command_guest_view_display;  /* guest/stream.c */
CommandFunction command_guest_display, command_screenshot;    /* guest/display.c */
