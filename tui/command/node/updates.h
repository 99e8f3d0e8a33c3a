/* node/updates - the commands node updates, upgrade, reboot and shutdown, and their shared
 * helpers. */
#pragma once

#include "backend/wire/struct.h"
#include "tui/command/context.h"

/* clang-format off */
#define UPDATES(X) X(BOOLEAN, refresh, .help = "fetch the package lists first")
WIRE_STRUCT(UpdatesArguments, updates_arguments, UPDATES)

#define UPGRADE(X) \
    X(BOOLEAN, all, .help = "a rolling upgrade: all nodes, one after the other") \
    X(BOOLEAN, status, .help = "with --all: show the current or last rolling upgrade") \
    X(BOOLEAN, resume, .help = "with --all: resume after a failure, or follow the upgrade again") \
    X(BOOLEAN, abandon, .help = "with --all: end the upgrade after its current step")
WIRE_STRUCT(UpgradeArguments, upgrade_arguments, UPGRADE)
/* clang-format on */

CommandFunction command_node_updates, command_node_upgrade; /* updates.c */
CommandFunction command_node_reboot, command_node_shutdown,
    command_cluster_shutdown;             /* power.c */
CommandFunction command_node_upgrade_all; /* rolling.c */

/* ---- updates.c ---- */

/* Runs a task to its end and returns its result. Steals params. */
json_t *upgrade_run_task(const CommandContext *cmd, Connection *connection, const char *method,
                         json_t *params, GError **error);
/* Retries a read-only method until it is answered, while the agent or the machine restarts.
 * seconds: the time limit; 0 for none. Steals params. */
json_t *upgrade_call_rpc_with_retry(const CommandContext *cmd, Connection *connection,
                                    const char *method, json_t *params, guint seconds,
                                    GError **error);
/* Summarizes node.updates or a plan (g_free): "3 updates, 1 of them for security; ...". */
char *upgrade_format_summary(const json_t *survey);
/* Prints a progress line. A console dialog shows only the latest progress line, and omits it
 * from the command's final output. */
void upgrade_print_progress(const CommandContext *cmd, const char *format, ...)
    G_GNUC_PRINTF(2, 3);
/* Prints each string of an array as a line for the user. */
void upgrade_print_prefixed_lines(const CommandContext *cmd, const char *before,
                                  WireStrings texts);

/* ---- power.c ---- */

/* Prints the guests of a node.reboot plan. */
void power_print_affected_guests(const CommandContext *cmd, const json_t *guests);
