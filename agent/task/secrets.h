/* task/secrets - the parameters of a task that their method's row marks secret.
 *
 * The record never holds them (agent/local/task.c). A recovery needs them, though, also after a
 * reboot: the definition of an arriving guest is one. So the task's process gets them in
 * request.json, which only root reads, and the agent removes that file when the task is over.
 * A task that still waits for its turn when the agent restarts has lost them, and fails.
 */
#pragma once

#include <glib.h>
#include <jansson.h>

/* Whether any of these parameters is secret. */
gboolean task_secrets_exist(const char *method, const json_t *params);

/* Gives parameters that come from the record their secrets back, from request.json in the
 * task's directory. WIRE_ERROR_STATE when that file does not have them. Blocks. */
gboolean task_secrets_restore(int directory, const char *method, json_t *params,
                              GError **error);
