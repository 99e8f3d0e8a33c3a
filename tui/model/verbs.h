/* model/verbs - what tasks do and did, in the words of backend/wire/phrase.h. Pure. */
#pragma once

#include "backend/wire/method.h"
#include "tui/model/model.h"

/* Whether it takes its guest to another node. */
bool task_migrates(const ModelTask *task);

/* FALSE for what another task shows already: the far half of a move. A TableScope whose user is
 * the model. */
bool task_is_whole(const ModelObject *object, gpointer model);

/* "Start web1", and "web1 started" for when it is done. The caller frees them. */
char *task_title(const ModelTask *task);
char *task_outcome(const ModelTask *task);
/* The title, into a buffer. */
void task_say_what(const ModelTask *task, char *buffer, size_t size);
/* For the state of its guest: "starting", "backing up". */
void task_say_verb(const ModelTask *task, char *buffer, size_t size);
/* How far it is, or what came of it: "62%  copying vda", "done in 3s", "the name is taken". */
void task_say_how(const ModelTask *task, char *buffer, size_t size);
