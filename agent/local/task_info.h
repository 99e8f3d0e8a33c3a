/* local/task_info - what is known of a task: the record, and how far it is.
 *
 * The record is kept in the node's database before the task begins; progress,
 * doing and log_size are read from the task's directory while it runs. See
 * object.h for the fields as they stand on the wire.
 */
#pragma once

#include "agent/local/caller.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/task.h"

typedef struct {
    char *id;       /* 20261123T101500.123456-node1 */
    char *method;   /* guest.start */
    char *object;   /* vm/100, or "" */
    char *name;     /* the object's name */
    char *native;   /* the object's native identifier, or "" */
    char *owner;    /* the name of who asked */
    Caller *caller; /* the owner's rights at that time; NULL only in a new one */
    json_t *params; /* an object */

    char *boot; /* the boot in which it was asked for */
    TaskState state;
    double created, started, ended; /* seconds since 1970; 0: not yet */
    char *error;                    /* why it failed, or NULL */
    WireErrorCode code;             /* with error */
    char *field;                    /* with error, or NULL */
    json_t *result;                 /* when done; {"outcome"} after a recovery; or NULL */
    gboolean unrecovered;           /* a note waits to be finished or undone */

    double progress; /* percent; below 0: not known */
    char *doing;     /* or NULL */
    guint64 log_size;
} TaskInfo;

/* A new one without fields: strings are "", progress is not known. */
TaskInfo *task_info_new(void);
TaskInfo *task_info_copy(const TaskInfo *info);
void task_info_free(TaskInfo *info);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(TaskInfo, task_info_free)

gboolean task_info_ended(const TaskInfo *info);

/* For people; the caller frees them. See backend/wire/phrase.h. */
char *task_info_title(const TaskInfo *info);
/* NULL unless it is done. */
char *task_info_outcome(const TaskInfo *info);
/* All its warnings in one line, or NULL. */
char *task_info_warning(const TaskInfo *info);
/* Why what this task holds can't be used now. */
char *task_info_busy(const TaskInfo *info, const char *subject);

/* The object of the wire, without its node; full adds params, without secrets, and result. */
json_t *task_info_json(const TaskInfo *info, gboolean full);
