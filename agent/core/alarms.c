#include "agent/core/alarms.h"

#include "agent/core/inventory.h"
#include "backend/base/each.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/quote.h"
#include "backend/wire/remedy.h"

/* Percent at which an alarm is raised, and below which it is cleared. */
enum { SPACE_RAISE = 90, SPACE_CLEAR = 88, SPACE_ERROR = 97 };

typedef struct {
    ProblemType type;
    char *key, *object;
    gconstpointer owner;       /* see alarms_replace(); or NULL */
    char *text, *first_text;   /* the alarm's current message, and its first one */
    gboolean logged_elsewhere; /* another module logs when this alarm is raised or cleared */
    EventSeverity severity;
    json_t *remedy; /* as it was raised; JSON null: the default */
    json_t *guests; /* JSON null: one cause */
    json_t *quote;  /* or NULL */
    json_t *fields; /* what it sets in its ProblemItem */
    gint64 news_time;
    gboolean held;
} Alarm;

struct AlarmList {
    GPtrArray *found; /* of Alarm */
    GHashTable *kept; /* keys, or the forms of keys that their kinds have */
};

struct AlarmTable {
    Agent *agent;
    ProblemRules rules;
    GHashTable *raised; /* key -> Alarm */
    json_t *facts, *checked, *unraised, *accepted;
    struct DoctorMonitor *checker;
    gint64 announced; /* the node's findings_changed */
    json_t *problems; /* made from the above on demand; NULL after a change */
};

static void alarm_free(gpointer data)
{
    Alarm *alarm = data;
    g_free(alarm->key);
    g_free(alarm->object);
    g_free(alarm->text);
    g_free(alarm->first_text);
    json_decref(alarm->remedy);
    json_decref(alarm->guests);
    json_decref(alarm->quote);
    json_decref(alarm->fields);
    g_free(alarm);
}

AlarmTable *alarms_new(Agent *agent, ProblemRules rules)
{
    AlarmTable *alarms = g_new0(AlarmTable, 1);
    alarms->agent = agent;
    alarms->rules = rules;
    alarms->raised = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, alarm_free);
    alarms->facts = json_pack("{s:s}", "name", agent->node);
    return alarms;
}

void alarms_free(AlarmTable *alarms)
{
    if (!alarms)
        return;

    g_hash_table_destroy(alarms->raised);
    json_decref(alarms->facts);
    json_decref(alarms->checked);
    json_decref(alarms->unraised);
    json_decref(alarms->accepted);
    json_decref(alarms->problems);
    g_free(alarms);
}

static json_t *choose_remedy(const AlarmTable *alarms, const Alarm *alarm)
{
    if (json_is_object(alarm->remedy))
        return json_deep_copy(alarm->remedy);

    g_autoptr(json_t) item = json_object();
    wire_set_string(item, "id", alarm->key);
    wire_set_string(item, "object", alarm->object);
    g_autoptr(json_t) described = alarms->rules.describe_alarm(alarms->facts, item);
    return json_incref(json_object_get(described, REMEDY_MEMBER));
}

static void publish_alarm(AlarmTable *alarms, const Alarm *alarm, gboolean is_new)
{
    const Agent *agent = alarms->agent;
    json_t *fields = json_object();
    wire_set_string(fields, "node", agent->node);
    wire_set_string(fields, "severity", alarm->severity == EVENT_ERROR ? "error" : "warning");
    wire_set_string(fields, "object", alarm->object);
    wire_set_string(fields, "text", alarm->text);
    quote_set(fields, alarm->quote);
    if (is_new)
        wire_set_integer(fields, "since", wire_now_unix_seconds());
    json_object_set_new(fields, REMEDY_MEMBER, choose_remedy(alarms, alarm));

    g_clear_pointer(&alarms->problems, json_decref);
    inventory_update(agent->inventory, OBJECT_ALARM, alarm->key, fields);
}

static gboolean is_unchanged(const Alarm *before, const Alarm *alarm)
{
    if (before->severity != alarm->severity || !g_str_equal(before->text, alarm->text))
        return FALSE;
    if (before->quote != alarm->quote && !json_equal(before->quote, alarm->quote))
        return FALSE;
    if (!json_equal(before->remedy, alarm->remedy))
        return FALSE;
    return json_equal(before->guests, alarm->guests) &&
           json_equal(before->fields, alarm->fields);
}

static gboolean has_new_guest(const Alarm *before, const Alarm *alarm)
{
    JSON_EACH (guest, alarm->guests)
        if (!wire_array_has(before->guests, json_string_value(guest)))
            return TRUE;
    return FALSE;
}

static json_t *collect_fields(const Problem *problem)
{
    json_t *fields = json_object();
    wire_set_nonempty_string(fields, "cause", problem->cause);
    wire_set_nonempty_string(fields, "details", problem->details);
    wire_set_nonempty_string(fields, "task", problem->task);

    const json_t *affects = problem->affects ? problem->affects : problem->guests;
    if (json_is_array(affects))
        json_object_set_new(fields, "affects", json_deep_copy(affects));
    return fields;
}

void alarms_announce_change(AlarmTable *alarms)
{
    /* Two changes in one second must differ. */
    alarms->announced = MAX(alarms->announced + 1, wire_now_unix_seconds());
    inventory_update(alarms->agent->inventory, OBJECT_NODE, alarms->agent->node,
                     json_pack("{s:I}", "findings_changed", (json_int_t)alarms->announced));
}

static Alarm *alarm_new(const Problem *problem)
{
    Alarm *alarm = g_new(Alarm, 1);
    *alarm = (Alarm){.type = problem->type,
                     .key = problem_format_key(problem->type, problem->subject),
                     .object = g_strdup(problem->object),
                     .text = g_strdup(problem->text),
                     .logged_elsewhere = problem->logged_elsewhere,
                     .severity = problem->severity,
                     .remedy = problem->remedy ? json_deep_copy(problem->remedy) : json_null(),
                     .guests = problem->guests ? json_deep_copy(problem->guests) : json_null(),
                     .quote = json_deep_copy(problem->quote),
                     .fields = collect_fields(problem)};
    return alarm;
}

/* Takes the alarm. */
static void raise_alarm(AlarmTable *alarms, Alarm *alarm)
{
    const Alarm *before = g_hash_table_lookup(alarms->raised, alarm->key);
    if (before && is_unchanged(before, alarm)) {
        alarm_free(alarm);
        return;
    }

    const gboolean is_news = !before || has_new_guest(before, alarm);
    alarm->first_text = g_strdup(before ? before->first_text : alarm->text);
    alarm->news_time = is_news ? wire_now_unix_seconds() : before->news_time;
    alarm->held = before && before->held;

    if (!before && !alarm->logged_elsewhere)
        event_log_add_full(alarms->agent->events,
                           &(EventDetails){EVENT_CODE_ALARM_RAISED, alarm->quote},
                           alarm->severity, alarm->object, NULL, "%s", alarm->text);
    publish_alarm(alarms, alarm, !before);
    g_hash_table_replace(alarms->raised, alarm->key, alarm);
}

void alarms_raise_problem(AlarmTable *alarms, const Problem *problem)
{
    raise_alarm(alarms, alarm_new(problem));
}

void alarms_raise(AlarmTable *alarms, EventSeverity severity, ProblemType type,
                  const char *subject, const char *object, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    alarms_raise_problem(alarms, &(Problem){type, subject, severity, object, text});
}

static void clear_alarm(AlarmTable *alarms, const char *key)
{
    const Alarm *alarm = g_hash_table_lookup(alarms->raised, key);
    if (!alarm)
        return;

    if (!alarm->logged_elsewhere)
        event_log_add_full(alarms->agent->events, &(EventDetails){EVENT_CODE_ALARM_CLEARED},
                           EVENT_INFO, NULL, NULL, "over: %s", alarm->first_text);

    g_clear_pointer(&alarms->problems, json_decref);
    inventory_remove_object(alarms->agent->inventory, OBJECT_ALARM, key);
    g_hash_table_remove(alarms->raised, key);
}

void alarms_clear(AlarmTable *alarms, ProblemType type, const char *subject)
{
    g_autofree char *key = problem_format_key(type, subject);
    clear_alarm(alarms, key);
}

gboolean alarms_is_raised(const AlarmTable *alarms, ProblemType type, const char *subject)
{
    g_autofree char *key = problem_format_key(type, subject);
    return g_hash_table_contains(alarms->raised, key);
}

AlarmList *alarm_list_new(void)
{
    AlarmList *list = g_new(AlarmList, 1);
    list->found = g_ptr_array_new();
    list->kept = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    return list;
}

void alarm_list_add_problem(AlarmList *list, const Problem *problem)
{
    Alarm *alarm = alarm_new(problem);
    g_ptr_array_add(list->found, alarm);
    g_hash_table_add(list->kept, g_strdup(alarm->key));
}

void alarm_list_add(AlarmList *list, EventSeverity severity, ProblemType type,
                    const char *subject, const char *object, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    alarm_list_add_problem(list, &(Problem){type, subject, severity, object, text});
}

void alarm_list_keep(AlarmList *list, ProblemType type, const char *subject)
{
    g_hash_table_add(list->kept, problem_format_key(type, subject ? subject : "*"));
}

static gboolean is_kept(const AlarmList *list, const Alarm *alarm)
{
    if (g_hash_table_contains(list->kept, problem_kind_get(PROBLEM_NONE)->key))
        return TRUE;
    if (g_hash_table_contains(list->kept, problem_kind_get(alarm->type)->key))
        return TRUE;
    return g_hash_table_contains(list->kept, alarm->key);
}

void alarms_replace(AlarmTable *alarms, gconstpointer owner, AlarmList *list)
{
    PTR_EACH (Alarm, alarm, list->found) {
        alarm->owner = owner;
        raise_alarm(alarms, alarm);
    }

    g_autoptr(GPtrArray) ended = g_ptr_array_new_with_free_func(g_free);
    HASH_EACH (const Alarm, alarm, alarms->raised)
        if (alarm->owner == owner && !is_kept(list, alarm))
            g_ptr_array_add(ended, g_strdup(alarm->key));
    PTR_EACH (const char, key, ended)
        clear_alarm(alarms, key);

    g_ptr_array_unref(list->found);
    g_hash_table_unref(list->kept);
    g_free(list);
}

void alarms_hold(AlarmTable *alarms, const char *key, gboolean held)
{
    Alarm *alarm = g_hash_table_lookup(alarms->raised, key);
    if (!alarm || alarm->held == held)
        return;

    alarm->held = held;
    g_clear_pointer(&alarms->problems, json_decref);
}

gint64 alarms_get_news_time(const AlarmTable *alarms, const char *key)
{
    const Alarm *alarm = g_hash_table_lookup(alarms->raised, key);
    return alarm ? alarm->news_time : 0;
}

void alarms_set_unraised(AlarmTable *alarms, const json_t *unraised)
{
    g_autoptr(json_t) before = alarms->unraised;

    alarms->unraised = json_deep_copy(unraised);
    JSON_EACH (item, alarms->unraised) {
        const json_t *known = wire_array_find(before, "id", wire_get_string(item, "id", ""));
        wire_set_integer(item, "since",
                         wire_get_integer(known, "since", wire_now_unix_seconds()));
    }

    if (!json_equal(before, alarms->unraised))
        g_clear_pointer(&alarms->problems, json_decref);
}

struct DoctorMonitor *alarms_get_checker(const AlarmTable *alarms)
{
    return alarms->checker;
}

void alarms_set_checker(AlarmTable *alarms, struct DoctorMonitor *checker)
{
    alarms->checker = checker;
}

void alarms_set_checked(AlarmTable *alarms, const json_t *facts, const json_t *problems)
{
    wire_json_unref_and_set(&alarms->facts, json_copy((json_t *)(gintptr)facts));
    wire_json_unref_and_set(&alarms->checked, json_deep_copy(problems));
    g_clear_pointer(&alarms->problems, json_decref);
}

void alarms_set_accepted(AlarmTable *alarms, json_t *accepted)
{
    if (alarms->accepted && !json_equal(alarms->accepted, accepted))
        alarms_announce_change(alarms);

    wire_json_unref_and_set(&alarms->accepted, accepted);
    g_clear_pointer(&alarms->problems, json_decref);
}

static json_t *list_objects(const AlarmTable *alarms, ObjectKind kind)
{
    g_autoptr(GString) text =
        inventory_list_as_json(alarms->agent->inventory, kind, NULL, FALSE);
    return json_loadb(text->str, text->len, 0, NULL);
}

static json_t *describe_alarm(const AlarmTable *alarms, const json_t *item)
{
    const Alarm *alarm = g_hash_table_lookup(alarms->raised, wire_get_string(item, "id", ""));
    json_t *problem = alarms->rules.describe_alarm(alarms->facts, item);

    wire_set_boolean(problem, "held", !alarm || alarm->held);
    if (!alarm) {
        json_object_set_new(problem, "alarm", json_null());
        return problem;
    }

    json_object_set(problem, "guests", alarm->guests);
    (void)json_object_update(problem, alarm->fields);
    return problem;
}

json_t *alarms_list_problems(AlarmTable *alarms)
{
    if (alarms->problems)
        return json_incref(alarms->problems);

    json_t *problems = json_array();
    g_autoptr(json_t) raised = list_objects(alarms, OBJECT_ALARM);
    json_object_set_new(alarms->facts, "storages", list_objects(alarms, OBJECT_STORAGE));
    JSON_EACH (alarm, raised)
        json_array_append_new(problems, describe_alarm(alarms, alarm));
    JSON_EACH (item, alarms->unraised)
        json_array_append_new(problems, describe_alarm(alarms, item));

    JSON_EACH (problem, alarms->checked)
        if (!wire_array_find(problems, "id", wire_get_string(problem, "id", "")))
            json_array_append_new(problems, json_copy(problem));

    JSON_EACH (problem, problems)
        wire_set_boolean(problem, "accepted",
                         alarms->rules.find_acceptance(problem, alarms->accepted) != NULL);

    alarms->problems = problems;
    return json_incref(problems);
}

void alarms_check_space(AlarmTable *alarms, const char *name, guint64 used, guint64 total)
{
    double percent = total ? 100.0 * (double)used / (double)total : 0;
    if (percent >= SPACE_RAISE)
        alarms_raise(alarms, percent >= SPACE_ERROR ? EVENT_ERROR : EVENT_WARNING,
                     PROBLEM_SPACE, name, name,
                     "%s on %s is %.0f%% full: free space or make it larger", name,
                     alarms->agent->node, percent);
    else if (percent < SPACE_CLEAR)
        alarms_clear(alarms, PROBLEM_SPACE, name);
}
