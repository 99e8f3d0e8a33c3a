/* model/issues - the agents' problems as one list, with one line for each cause. Pure.
 *
 * It adds only what a client alone can know: the nodes that it cannot reach, and what has
 * happened since its user's last visit. The doctor's advice comes last.
 *
 * An issue is a JSON object, which issue_of() reads. Only its first five members are always
 * present.
 *
 *   key       identifies it while it lasts
 *   severity  error or warning: it is open. past: it happened since the last visit.
 *             advice: the doctor's, or an accepted problem
 *   name      of its object, for people
 *   cause     what is wrong, in a few words
 *   text      the same in full
 *   lead      the text without its list of guests, if it has one
 *   node      where a task or job failed, if there are several nodes: names, with commas
 *   guests    those that it hits: a key for each -> its name
 *   time      since when, in seconds since 1970
 *   also      texts of the other problems with the same cause
 *   more      how many further objects it stands for
 *   remedy    what to do, in words; hint: the same in a few
 *   command   the remedy as a command, for people and their shells
 *   remedy_call  the remedy that Enter opens (backend/wire/remedy.h). Its `guest` may be a list
 *   page      the name of the incident's view, which Enter opens instead; storage: its storage
 *   run_on    the node on which root must run the command
 *   finding   the id with which doctor.accept silences it
 *   tasks     instead of that, its failed tasks: ID -> the index of the node
 *   object    the guest, node or storage concerned; teller: the index of the reporting node
 *   log       the task whose log has the reason; log_node: the index of its node */
#pragma once

#include "backend/wire/struct.h"
#include "tui/model/model.h"

/* clang-format off */
#define ISSUE_MEMBERS(X)                                                                       \
    X(TEXT, key) X(TEXT, severity) X(TEXT, name) X(TEXT, cause) X(TEXT, text) X(STRING, lead)  \
    X(TEXT, node) X(JSON, guests) X(NUMBER, time) X(JSON, also) X(INTEGER, more)               \
    X(STRING, remedy) X(STRING, hint) X(STRING, command) X(JSON, remedy_call) X(STRING, page)  \
    X(STRING, storage) X(STRING, run_on) X(STRING, finding) X(JSON, tasks) X(TEXT, object)     \
    X(INTEGER, teller) X(STRING, log) X(INTEGER, log_node)
/* clang-format on */
WIRE_STRUCT(Issue, issue_of, ISSUE_MEMBERS)

#define ISSUE_RESTART_AGENT "systemctl restart gantryd"
/* Begins the key of a line that stands for all advice of one check. */
#define ISSUE_CHECK_PREFIX "check/"
/* Begins the key of the line of a node that is down or silent. */
#define ISSUE_NODE_PREFIX "down "

/* All members may be zero. Times are seconds since 1970. */
typedef struct {
    double visited; /* when the previous console session ended */
    double opened;  /* when this console session began */
    /* By a node's index: its completed rows of problem.list. Without them its alarms are used.
     */
    json_t *const *problems;
    json_t *findings; /* from findings_merge() */
    json_t *accepted; /* from doctor.check */
    json_t *seen;     /* set of the tasks whose errors the user has read */
    json_t *hidden;   /* set of issue_digest() of the lines that this user has dismissed */
} IssueContext;

/* Returns a new array, the most severe first, then what hits guests, then the newest. Fills the
 * object by_guest for issues_of_guest(); it may be NULL. */
json_t *issues_collect(const Model *model, const IssueContext *context, json_t *by_guest);
/* Returns a new array with an issue for each piece of advice in the findings. */
json_t *issues_list_advice(const Model *model, const json_t *findings);
/* Returns an issue for each open problem that harms the guest, errors first; or NULL. Borrowed.
 */
const json_t *issues_of_guest(const json_t *by_guest, const ModelObject *guest);

/* Returns a short word (g_free) that stands for this line until it happens again. */
char *issue_digest(const json_t *issue);
/* Copies the id, remedy and command of one of the doctor's findings to the issue. */
void issue_set_remedy(json_t *issue, const json_t *finding);
bool issue_has_severity(const json_t *issue, const char *severity);
bool issue_is_error_or_warning(const json_t *issue);
