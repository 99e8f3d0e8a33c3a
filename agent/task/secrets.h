/* task/secrets - how a task's process gets the parameters that its method's row marks secret.
 *
 * Neither the record (agent/local/task.c) nor request.json holds a secret. The agent keeps the
 * secrets in memory, and the process reads them from its standard input. That input is a file
 * in memory (memfd_create(2)) and no pipe: a megabyte would not fit into a pipe, and the agent
 * must not wait for a process to read.
 *
 * So a task that is still queued when the agent restarts has lost its secrets, and fails. A
 * recovery gets none; a task whose recovery needs one keeps it in its note, which only root
 * reads and which goes when the task is over.
 */
#pragma once

#include <glib.h>
#include <jansson.h>

/* In the agent: takes the secrets out of a request, and returns the standard input for its
 * process. The caller closes that descriptor. -1 and an error when there is no memory for it.
 */
int task_secrets_extract(json_t *request, gboolean recover, GError **error);

/* In the process: puts the secrets from standard input back into the request, and leaves
 * /dev/null there for the programs that the task starts. WIRE_ERROR_STATE when one is lost. */
gboolean task_secrets_restore(json_t *request, GError **error);
