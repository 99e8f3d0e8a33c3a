/* task/launch - starts a task's process. Blocks briefly; call in a worker. */
#pragma once

#include <glib.h>
#include <jansson.h>
#include <sys/types.h>

/* Takes the secrets out of the request (secrets.h), writes the rest to request.json, and starts
 * `gantryd task` in a session of its own, with its output in the task's log. The caller owns
 * *pidfd, and reaps the process with it. */
gboolean task_launch(int tasks, const char *path, const char *id, json_t *request,
                     gboolean recover, int *pidfd, GError **error);
