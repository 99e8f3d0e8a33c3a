/* tools/command - one call of Proxmox's API for a command line: pvesh, qm and the others.
 *
 * Programs read the two streams: standard output has the answer and nothing else, and standard
 * error has something only if the call failed.
 */
#pragma once

#include "agent/proxmox/agents.h"
#include "agent/proxmox/tools/text.h"

typedef struct {
    ApiAgents *agents;
    ApiFormat format;
    gboolean no_header;
    gboolean quiet; /* prints no answer, and no task's log */
    gboolean terse; /* prints only the warnings of a task's log */
} ApiCommand;

/* Opens nothing yet; the socket is the one of gantryd.yaml, if that can be read. */
void api_command_init(ApiCommand *command, const char *program);
void api_command_clear(ApiCommand *command);

/* Options like -key value, --key value, --key=value and --key into params; a key that is
 * repeated becomes an array, and a password without a value is asked for. Those that are about
 * the command itself (--output-format and others) are taken out. The other arguments are added
 * to operands, borrowed. */
gboolean api_command_options(ApiCommand *command, char **argv, json_t *params,
                             GPtrArray *operands, GError **error);

/* From the terminal without an echo, or a line of standard input. NULL: none was entered. The
 * caller frees it. */
char *api_command_read_password(void);

/* Answers it. FALSE: it failed. */
gboolean api_command_call(ApiCommand *command, const char *verb, const char *path,
                          const json_t *params, ProxmoxAnswer *answer);
/* Says on standard error why. */
void api_command_complain(const ProxmoxAnswer *answer);

/* Prints what the answer is, as the format says. Of a task: its identifier in JSON, at once; in
 * the other formats what the task says, until it ends. The exit status. */
int api_command_show(ApiCommand *command, const json_t *data);
/* Shows what a task says until it ends. The exit status. */
int api_command_follow(ApiCommand *command, const char *upid);
/* The same of a task by Gantry's identifier; node NULL: this one. */
int api_command_follow_task(ApiCommand *command, const char *node, const char *id);
