#include "backend/doctor/kinds.h"

#include "backend/doctor/check.h"

#include <string.h>

#define HERE "{node}" /* for run_on */

#define NO_COROSYNC "corosync@{node} standing@{node}"
#define NO_KEEPER   "watchdog@{node} unit:gantry-keeper.service@{node} quorum " NO_COROSYNC
#define NO_PEER     "node-down:{object} agent-down:{object}"
#define NO_STORAGE  "storage-offline:{object}@{node}"

#define RECONNECT_STORAGE                                                                      \
    "connect and mount its disk, or bring its servers back; for Ceph, see 'gantry ceph "       \
    "status'"
#define BALANCE                                                                                \
    .command = "gantry cluster balance --plan", .call = CALL("cluster.balance", "plan", "yes")
#define START_AGAIN                                                                            \
    .advice = "start it again", .command = "gantry guest start {object}",                      \
    .call = CALL("guest.start", "guest", "{object}", "node", "{node}")
#define OF_VNET                                                                                \
    .about = ABOUT_NODE_OBJECT, .advice = "fix the problems that the list shows",              \
    .command = "gantry vnet ls", .call = CALL("vnet.list"),                                    \
    .causes = "packet-filter:{object}@{node}"
#define OF_SCHEDULE                                                                            \
    .about = ABOUT_NODE_OBJECT, .scope = PROBLEM_OF_CLUSTER,                                   \
    .advice = "fix the cause, and run the schedule again",                                     \
    .command = "gantry schedule run {object}",                                                 \
    .call = CALL("schedule.run", "name", "{object}")

static const ProblemKind kinds[] = {
    [PROBLEM_NONE] = {"alarm", "*"},
#define KIND(name, ...) [PROBLEM_##name] = {__VA_ARGS__},
#include "backend/doctor/kinds.inc"
#undef KIND
};

const ProblemKind *problem_kind_get(ProblemType type)
{
    return &kinds[type];
}

char *problem_format_key(ProblemType type, const char *subject)
{
    const char *form = kinds[type].key;
    const char *star = strchr(form, '*');
    if (!star)
        return g_strdup(form);

    return g_strdup_printf("%.*s%s%s", (int)(star - form), form, subject ? subject : "",
                           star + 1);
}

static gboolean has_form(const char *key, const char *form)
{
    const size_t before = strcspn(form, "*");
    if (!form[before])
        return g_str_equal(key, form);

    return strncmp(key, form, before) == 0 && g_str_has_suffix(key + before, form + before + 1);
}

static ProblemType find_type(const char *key)
{
    for (ProblemType type = PROBLEM_NONE + 1; type < PROBLEM_TYPE_COUNT; type++)
        if (kinds[type].key && has_form(key, kinds[type].key))
            return type;
    return PROBLEM_NONE;
}

static char *extract_subject(const char *key, const char *form)
{
    const char *star = strchr(form, '*');
    if (!star)
        return NULL;

    const char *start = key + (star - form);
    return g_strndup(start, strlen(start) - strlen(star + 1));
}

ProblemType problem_parse_key(const char *key, char **subject)
{
    const ProblemType type = find_type(key);
    if (subject)
        *subject = extract_subject(key, kinds[type].key);
    return type;
}

ProblemType problem_parse_code(const char *code)
{
    for (ProblemType type = PROBLEM_NONE + 1; type < PROBLEM_TYPE_COUNT; type++)
        if (g_str_equal(kinds[type].code, code))
            return type;
    return PROBLEM_NONE;
}

const ProblemKind *problem_kind_find(const char *key)
{
    if (!g_str_has_prefix(key, "check/"))
        return &kinds[find_type(key)];

    const char *id = key + strlen("check/");
    g_autofree char *code = g_strndup(id, strcspn(id, ":@"));
    return &kinds[problem_parse_code(code)];
}
