#include "backend/doctor/doctor.h"

#include "backend/base/text.h"
#include "backend/doctor/check.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"

#include <string.h>

#define PLAIN G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "-_./"

static const Check *const tables[] = {doctor_checks_machine, doctor_checks_cluster,
                                      doctor_checks_guests};

json_t *doctor_get_collected_data(const DoctorCheckup *checkup, const char *source,
                                  const char *member)
{
    json_t *fact = json_object_get(checkup->facts, source);
    return member ? json_object_get(fact, member) : fact;
}

gboolean doctor_node_is_in_cluster(const DoctorCheckup *checkup)
{
    return json_is_string(doctor_get_collected_data(checkup, "node", "cluster"));
}

/* ---- findings ---- */

typedef char *EscapeFunction(const char *word);

static char *sanitize_word_for_plain_text(const char *word)
{
    return wire_text_sanitize(word, -1, FALSE);
}

char *doctor_quote_argument(const char *word)
{
    g_autofree char *clean = sanitize_word_for_plain_text(word);
    return *clean && !clean[strspn(clean, PLAIN "@:")] ? g_steal_pointer(&clean)
                                                       : g_shell_quote(clean);
}

static char *escape_as_id(const char *word)
{
    return g_strcanon(g_strdup(word), PLAIN, '_');
}

/* Expands placeholders in a single pass, since an object's name may itself contain braces. */
static json_t *expand_template(const DoctorCheckup *checkup, const char *form,
                               const char *object, EscapeFunction *escape)
{
    if (!form)
        return json_null();

    g_autoptr(GString) text = g_string_new(NULL);
    for (const char *at = form; *at; at++) {
        const char *value = g_str_has_prefix(at, "{node}") ? checkup->node : NULL;
        if (g_str_has_prefix(at, "{object}"))
            value = object ? object : "";

        g_autofree char *escaped = value ? escape(value) : g_strndup(at, 1);
        g_string_append(text, escaped);
        if (value)
            at = strchr(at, '}');
    }
    return wire_json_string_new(text->str);
}

void doctor_set_remedy_command(const DoctorCheckup *checkup, json_t *finding,
                               const char *command, const char *argument)
{
    /* Quotes do not keep a program from reading a word as an option. */
    if (command && argument && *argument == '-' && strstr(command, "{object}"))
        command = NULL;

    json_object_set_new(finding, "command",
                        expand_template(checkup, command, argument, doctor_quote_argument));
}

void doctor_set_remedy_call(const DoctorCheckup *checkup, json_t *finding,
                            const char *const *call, const char *object)
{
    json_object_set_new(finding, REMEDY_MEMBER, json_null());
    if (!call)
        return;

    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    for (const char *const *word = call; *word; word++) {
        if (g_str_equal(*word, "{node}"))
            g_strv_builder_add(builder, checkup->node);
        else if (g_str_equal(*word, "{object}"))
            g_strv_builder_add(builder, object ? object : "");
        else
            g_strv_builder_add(builder, *word);
    }

    g_auto(GStrv) words = g_strv_builder_end(builder);
    json_t *remedy = remedy_new((const char *const *)words);
    if (remedy)
        json_object_set_new(finding, REMEDY_MEMBER, remedy);
}

void doctor_add_finding_causes(const DoctorCheckup *checkup, json_t *finding,
                               const char *causes, const char *object)
{
    SPLIT_EACH (form, causes, " ")
        json_array_append_new(json_object_get(finding, "causes"),
                              expand_template(checkup, form, object, escape_as_id));
}

json_t *doctor_add_finding(DoctorCheckup *checkup, Severity severity, const char *object,
                           const char *format, ...)
{
    static const char *const forms[] = {[ABOUT_SUBJECT] = ":{object}@{node}",
                                        [ABOUT_NODE] = "@{node}",
                                        [ABOUT_NODE_OBJECT] = ":{object}@{node}",
                                        [ABOUT_CLUSTER] = "",
                                        [ABOUT_OBJECT] = ":{object}"};
    const ProblemKind *kind = checkup->kind;
    g_autofree char *form = g_strconcat(kind->code, forms[kind->about], NULL);
    g_autoptr(json_t) id = expand_template(checkup, form, object, escape_as_id);
    json_t *finding = wire_array_find(checkup->findings, "id", json_string_value(id));
    if (finding &&
        (severity == WARNING || g_str_equal(finding_item(finding).severity, "error")))
        return finding;
    if (!finding) {
        finding = json_object();
        json_array_append_new(checkup->findings, finding);
    }
    g_autofree char *raw = TEXT_FROM_ARGUMENTS(format),
                    *text = sanitize_word_for_plain_text(raw);
    gboolean is_here = kind->about != ABOUT_CLUSTER && kind->about != ABOUT_OBJECT;
    json_object_update_new(
        finding,
        json_pack("{s:O,s:s,s:s,s:s?,s:s,s:o,s:n,s:o,s:[]}", "id", id, "check", kind->code,
                  "severity", severity == ERROR ? "error" : "warning", "node",
                  is_here ? checkup->node : NULL, "text", text, "remedy",
                  expand_template(checkup, kind->advice, object, doctor_quote_argument),
                  "command", "run_on",
                  expand_template(checkup, kind->run_on, object, sanitize_word_for_plain_text),
                  "causes"));

    wire_set_string(finding, "object", object ? object : checkup->node);
    wire_set_boolean(finding, "advice", checkup->gives_advice && severity == WARNING);
    doctor_set_remedy_command(checkup, finding, kind->command, object);
    doctor_set_remedy_call(checkup, finding, kind->call, object);
    doctor_add_finding_causes(checkup, finding, kind->causes, object);
    return finding;
}

/* ---- running the checks ---- */

/* skipped: maps each fact that could not be gathered to the names of the checks needing it. */
static void run_doctor_check_if_inputs_known(DoctorCheckup *checkup, const Check *check,
                                             json_t *skipped)
{
    const ProblemKind *kind = problem_kind_get(check->type);
    gboolean is_ready = TRUE;
    SPLIT_EACH (source, check->needs, " ") {
        is_ready = is_ready && doctor_get_collected_data(checkup, source, NULL);
        json_array_append_new(json_object_get(skipped, source), json_string(kind->code));
    }

    checkup->kind = kind;
    checkup->gives_advice = !check->periodic;
    if (is_ready)
        check->judge(checkup);
}

static void report_skipped_checks(DoctorCheckup *checkup, const char *source,
                                  const json_t *names)
{
    g_autoptr(GString) list = g_string_new(NULL);
    JSON_EACH (name, names)
        text_append_item(list, ", ", "%s", json_string_value(name));

    checkup->kind = problem_kind_get(PROBLEM_UNCHECKED);
    json_t *finding = doctor_add_finding(
        checkup, WARNING, source, "%s could not check %s: %s", checkup->node,
        list->len ? list->str : source,
        wire_get_string(doctor_get_collected_data(checkup, "failed", NULL), source, "?"));
    wire_set_boolean(finding, "advice", !checkup->periodic); /* one failure may not last */
    doctor_add_finding_causes(checkup, finding, "database@{node}", NULL);

    if (!g_str_equal(source, "backups"))
        return;
    WIRE_EACH (storage_item, storage, doctor_get_collected_data(checkup, "storages", NULL))
        doctor_add_finding_causes(checkup, finding, "storage-offline:{object}@{node}",
                                  WIRE_OR(storage, id, ""));
}

static json_t *run_checks(const json_t *facts, gboolean periodic)
{
    DoctorCheckup checkup = {.facts = facts,
                             .node = wire_get_string(facts, "name", "?"),
                             .now = wire_get_integer(facts, "now", 0),
                             .findings = json_array(),
                             .periodic = periodic};
    g_autoptr(json_t) skipped = json_object();
    JSON_MEMBERS (source, why, json_object_get(facts, "failed"))
        json_object_set_new(skipped, source, json_array());

    doctor_evaluate_alarms(&checkup);
    for (size_t i = 0; i < G_N_ELEMENTS(tables); i++)
        for (const Check *check = tables[i]; check->judge; check++)
            if (check->periodic || !periodic)
                run_doctor_check_if_inputs_known(&checkup, check, skipped);

    JSON_MEMBERS (source, names, skipped)
        report_skipped_checks(&checkup, source, names);
    return checkup.findings;
}

json_t *doctor_evaluate(const json_t *facts)
{
    return run_checks(facts, FALSE);
}

json_t *doctor_evaluate_periodic(const json_t *facts)
{
    return run_checks(facts, TRUE);
}

char *doctor_translate_name(const char *name)
{
    if (!g_str_has_prefix(name, "alarm:"))
        return g_strdup(name);

    const char *start = name + strlen("alarm:");
    const char *node = start + strcspn(start, "@");
    g_autofree char *key = g_strndup(start, (gsize)(node - start));
    g_autofree char *subject = NULL;
    const ProblemKind *kind = problem_kind_get(problem_parse_key(key, &subject));
    if (!kind->was_alarm)
        return g_strdup(name);

    if (!subject)
        return g_strconcat(kind->code, node, NULL);
    return g_strconcat(kind->code, ":", subject, node, NULL);
}

gboolean doctor_finding_has_name(const json_t *finding, const char *name)
{
    if (!name)
        return FALSE;

    const FindingItem item = finding_item(finding);
    if (g_str_equal(name, "alarm") &&
        problem_kind_get(problem_parse_code(item.check))->was_alarm)
        return TRUE;
    if (g_str_equal(name, item.check))
        return TRUE;

    g_autofree char *on_any_node = g_strndup(item.id, strcspn(item.id, "@"));
    if (text_is_any(name, item.id, on_any_node))
        return TRUE;

    g_autofree char *translated = doctor_translate_name(name);
    return text_is_any(translated, item.id, on_any_node);
}

json_t *doctor_find_acceptance(const json_t *finding, const json_t *accepted)
{
    const FindingItem item = finding_item(finding);

    WIRE_EACH (accepted_item, acceptance, accepted) {
        if (!doctor_finding_has_name(finding, acceptance.finding))
            continue;
        if (!g_str_equal(item.severity, "error") ||
            g_strcmp0(acceptance.severity, "error") == 0)
            return acceptance.json;
    }
    return NULL;
}

json_t *doctor_list_check_names(void)
{
    json_t *names = json_array();
    for (ProblemType type = PROBLEM_NONE; type < PROBLEM_TYPE_COUNT; type++) {
        const char *code = problem_kind_get(type)->code;
        if (type != PROBLEM_TASK && !wire_array_has(names, code))
            wire_array_add(names, code);
    }
    return names;
}
