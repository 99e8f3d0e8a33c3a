/* task/board - the task engine joined to the rest of the agent.
 *
 * It shows tasks in the inventory, marks the objects that a task works on, turns ends
 * into events, and answers those who wait for an end. It also owns the node's
 * local database, on which tasks, audit and events are recorded.
 */
#pragma once

#include "agent/agent.h"
#include "agent/local/database.h"
#include "agent/rpc/request.h"
#include "agent/task/engine.h"

typedef struct TaskBoard TaskBoard;

/* What the board is told of the nouns, which it does not know. */
typedef struct {
    TaskKindFind find;
    /* Adds to the settings that the processes of all tasks get; and see TaskSettings.adapt. */
    void (*add_settings)(const Agent *agent, json_t *settings);
    void (*adapt_settings)(json_t *settings, const char *task);
    /* Before the kind's check(): sets the subject and the object that the call names, if any.
     */
    gboolean (*find_subject)(struct TaskStart *start, GError **error);
    /* A task works on the object, or none does any more (NULL). */
    void (*set_task)(Agent *agent, const char *object, const TaskInfo *task);
    /* Calls done() once the inventory shows the object as it is now, and then release(). FALSE:
     * there is nothing to wait for, and neither is called. */
    gboolean (*refresh)(Agent *agent, const char *object, void (*done)(gpointer user),
                        gpointer user, GDestroyNotify release);
} TaskHooks;

/* Opens the local database: audit and events can be recorded from here on. */
TaskBoard *task_board_new(Agent *agent, const TaskHooks *hooks);
/* Picks up the tasks on record; the guests must be known. read() is called each time when
 * the record was read, or could not be: before the first time no task is known. */
void task_board_start(TaskBoard *board, void (*read)(gpointer user), gpointer user);
/* Lets go of the tasks: those at work go on. */
void task_board_stop(TaskBoard *board);
void task_board_free(TaskBoard *board);
void task_board_reload(TaskBoard *board);

const TaskHooks *task_board_hooks(const TaskBoard *board);
/* NULL before task_board_start(). */
TaskEngine *task_board_engine(const TaskBoard *board);

/* The task as clients see it (task_info_json(), and its node). It counts as running until what
 * it did can be seen in the inventory and the store, so whoever polls it may rely on that. */
json_t *task_board_json(const TaskBoard *board, const TaskInfo *info, gboolean full);

/* Answers the request with the task when it has ended, or with TIMEOUT after so
 * many seconds (0: no limit). */
void task_board_wait(TaskBoard *board, const char *id, guint timeout, Request *request);
