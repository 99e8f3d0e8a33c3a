#include "tui/model/findings.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/doctor/doctor.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"

#include <string.h>

json_t *findings_from_node_error(const char *node, const GError *error)
{
    static const struct {
        WireErrorCode code;
        const char *remedy;
    } unchecked[] = {
        {WIRE_ERROR_NOT_ALLOWED, "ask an administrator for a role there"},
        {WIRE_ERROR_AUTH, "check that you can log in there by SSH"},
    };

    const char *remedy = NULL;
    for (size_t i = 0; i < G_N_ELEMENTS(unchecked); i++)
        if (unchecked[i].code == wire_error_code(error))
            remedy = unchecked[i].remedy;

    const bool is_down = !remedy;
    if (is_down)
        remedy = "check that the machine is on and reachable, and that gantryd is running";

    json_t *id = json_sprintf(is_down ? "node-down:%s" : "unchecked@%s", node);
    json_t *text = json_sprintf(
        "%s %s (%s)", node, is_down ? "does not answer" : "was not checked", error->message);
    json_t *finding =
        json_pack("{s:o,s:s,s:s,s:o,s:o,s:s,s:n,s:n,s:n,s:[]}", "id", id, "check",
                  is_down ? "node-down" : "unchecked", "severity",
                  is_down ? "error" : "warning", "node", wire_json_string_new(node), "text",
                  text, "remedy", remedy, "command", REMEDY_MEMBER, "run_on", "causes");
    return json_pack("{s:[o]}", "findings", finding);
}

static gboolean is_error(const json_t *object)
{
    return g_str_equal(finding_item(object).severity, "error");
}

/* groups: cluster or standalone node -> {"findings": {id: finding}, "accepted": [..]} */
static void merge_node_findings(json_t *groups, const char *name, const json_t *answer)
{
    if (!json_object_get(groups, name))
        json_object_set_new(groups, name, json_pack("{s:{},s:[]}", "findings", "accepted"));
    json_t *group = json_object_get(groups, name), *known = json_object_get(group, "findings");
    const DoctorCheckResult checked = doctor_check_result(answer);
    JSON_EACH (acceptance, checked.accepted)
        json_array_append(json_object_get(group, "accepted"), acceptance);

    WIRE_EACH (finding_item, finding, checked.findings) {
        if (!finding.given.id)
            continue;

        const json_t *first = json_object_get(known, finding.id);
        if (!first || (is_error(finding.json) && !is_error(first)))
            json_object_set_new(known, finding.id, json_copy(finding.json));
    }
}

static gboolean has_unacknowledged_doctor_cause(const json_t *finding, const json_t *known)
{
    STRINGS_EACH (cause, finding_item(finding).causes)
        if (json_is_null(finding_item(json_object_get(known, cause)).accepted))
            return TRUE;
    return FALSE;
}

json_t *findings_merge(const json_t *answers)
{
    g_autoptr(json_t) groups = json_object();
    g_autoptr(json_t) warnings = json_array();
    json_t *errors = json_array();

    const char *home = NULL; /* first cluster seen; unresponsive nodes are listed under it */
    WIRE_EACH (doctor_check_result, answer, answers) {
        const char *name = answer.cluster ? answer.cluster : WIRE_OR(answer, node, NULL);
        if (name)
            merge_node_findings(groups, name, answer.json);
        home = home ? home : name;
    }
    WIRE_EACH (doctor_check_result, answer, answers)
        if (!answer.given.node)
            merge_node_findings(groups, home ? home : "", answer.json);

    JSON_MEMBERS (name, group, groups) {
        const json_t *known = json_object_get(group, "findings");
        JSON_MEMBERS (id, finding, known) {
            json_t *acceptance =
                doctor_find_acceptance(finding, json_object_get(group, "accepted"));
            json_object_set(finding, "accepted", acceptance ? acceptance : json_null());
        }
        JSON_MEMBERS (id, finding, known)
            if (!has_unacknowledged_doctor_cause(finding, known))
                json_array_append(is_error(finding) ? errors : warnings, finding);
    }

    (void)json_array_extend(errors, warnings);
    return errors;
}

json_t *findings_fold_nodes(const json_t *findings)
{
    g_autoptr(json_t) firsts = json_object();
    json_t *rows = json_array();

    WIRE_EACH (finding_item, finding, findings) {
        if (!finding.node || finding.run_on || json_is_object(finding.accepted)) {
            json_array_append_new(rows, json_copy(finding.json));
            continue;
        }

        g_autofree char *id = g_strndup(finding.id, strcspn(finding.id, "@"));
        g_autofree char *key =
            g_strjoin("\n", id, finding.severity, finding.text, finding.command, NULL);
        json_t *first = json_object_get(firsts, key);
        if (first) {
            wire_set_string_printf(first, "text", "%s; also on %s", finding_item(first).text,
                                   finding.node);
            continue;
        }

        first = json_copy(finding.json);
        json_object_set(firsts, key, first);
        json_array_append_new(rows, first);
    }
    return rows;
}
