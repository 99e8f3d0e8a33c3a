/* model/verbs - what methods do, in people's words: "start", "Starting", "started". Pure. */
#pragma once

#include "backend/wire/method.h"
#include "tui/model/model.h"

/* The verb in the method's row. Never NULL; its words are NULL when the row has none. */
const WireVerb *verb_of(const char *method);
/* "start"; of a method without a verb its words: "cluster add". Into buffer. */
const char *verb_plain(const char *method, char *buffer, size_t size);

/* FALSE for what another task shows already: the far half of a move. A TableScope whose user is
 * the model. */
bool task_is_whole(const ModelObject *object, gpointer model);

/* "start ct/101 web1" */
void task_say_what(const ModelTask *task, char *buffer, size_t size);
/* How far it is, or what came of it: "62%  copying vda", "done in 3s", "the name is taken". */
void task_say_how(const ModelTask *task, char *buffer, size_t size);
