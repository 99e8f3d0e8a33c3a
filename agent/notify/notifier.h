/* notify/notifier - tells people who look at no console what needs attention: by mail, and to
 * web addresses.
 *
 * Documents of the cluster:
 *
 *   notify/NAME   {"to": "root"} or {"to": "https://...", "format": "ntfy"}, "severity":
 * "error"
 *
 * It watches the inventory as a console does. An alarm is told when it is raised, and again
 * when it is over; one that is over before anybody was told is not told at all. A task that
 * failed is told once, but for those of a schedule, which reports each run itself. About any
 * other thing nothing is told twice within NOTIFY_PAUSE; what happens in one moment is one
 * message. Alarms about the whole cluster are told by the node that leads its store, and by
 * those that have no majority.
 *
 * Each message is a task notify.send, one for each target: so it has all rights of root, which
 * sendmail needs, and is on record. A message takes as many waiting lines as fit its receiver
 * (message.h). What could not be sent is kept and tried again, later each time. Lines that are
 * refused for good are tried one by one, and dropped when refused again; the next message says
 * how many. What was told, and what waits, is kept over a restart of the agent.
 */
#pragma once

#include "agent/agent.h"
#include "agent/local/task_info.h"
#include "agent/notify/outbox.h"

#define NOTIFY_FOLDER "notify"
#define NOTIFY_PAUSE  60 /* seconds */
/* The field of the error of a task notify.send whose message would be refused again. */
#define NOTIFY_REFUSED "text"

typedef struct Notifier Notifier;

/* The store must be loaded. */
Notifier *notifier_new(Agent *agent);
void notifier_free(Notifier *notifier);
/* A task notify.send has ended. Accepts NULL. */
void notifier_note_sent(Notifier *notifier, const TaskInfo *info);
/* Tells it in any case, as outbox_report() does. Accepts NULL. */
void notifier_report(Notifier *notifier, OutboxLevel level, const char *alarm,
                     const char *text);
