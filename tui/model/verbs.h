/* model/verbs - what methods do, in people's words: "start", "Starting", "started". Pure. */
#pragma once

#include "tui/model/model.h"

typedef struct {
    const char *method;
    const char *plain;    /* "start" */
    const char *now;      /* "Starting" */
    const char *done;     /* "started" */
    bool sends, receives; /* the two halves of a move, each a task of its node */
} Verb;

/* Never NULL; of a method without a verb all three are NULL. */
const Verb *verb_of(const char *method);
/* "start"; of a method without a verb its words: "cluster add". Into buffer. */
const char *verb_plain(const char *method, char *buffer, size_t size);

/* FALSE for what another task shows already: the far half of a move. A TableScope whose user is
 * the model. */
bool task_is_whole(const ModelObject *object, gpointer model);

/* "start ct/101 web1" */
void task_say_what(const ModelTask *task, char *buffer, size_t size);
/* How far it is, or what came of it: "62%  copying vda", "done in 3s", "the name is taken". */
void task_say_how(const ModelTask *task, char *buffer, size_t size);
