#include "tui/app/action/outcomes.h"

#include "backend/base/each.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "tui/app/page/table_dialog.h"

enum { NAMED = 3, REASONS = 3 };

void outcomes_add(json_t *outcomes, const char *name, const char *state, const char *reason)
{
    json_t *outcome = json_object();
    wire_set_string(outcome, "name", name);
    wire_set_string(outcome, "state", state);
    wire_set_nonempty_string(outcome, "reason", reason);
    wire_set_integer(outcome, "severity", g_str_equal(state, "failed") ? 2 : reason != NULL);
    json_array_append_new(outcomes, outcome);
}

/* Reasons that differ only in the object's name are the same. */
static char *format_reason_without_name(ObjectOutcome outcome)
{
    GString *reason = g_string_new(NULL);
    SPLIT_EACH (word, outcome.reason, " ")
        text_append_item(reason, " ", "%s", g_str_equal(word, outcome.name) ? "each" : word);
    return g_string_free(reason, FALSE);
}

static void append_group(GString *text, const char *reason, const json_t *group)
{
    const size_t count = json_array_size(group);
    g_autoptr(GString) names = g_string_new(NULL);

    for (size_t i = 0; i < MIN(count, NAMED); i++)
        text_append_item(names, ", ", "%s", object_outcome(json_array_get(group, i)).name);
    if (count > NAMED)
        g_string_append_printf(names, " and %zu more", count - NAMED);

    if (count == 1)
        reason = object_outcome(json_array_get(group, 0)).reason;

    if (g_str_has_prefix(reason, names->str) && reason[names->len] == ' ')
        text_append_item(text, "; ", "%s", reason);
    else
        text_append_item(text, "; ", "%s: %s", names->str, reason);
}

char *outcomes_summarize(const json_t *outcomes, const char *state)
{
    g_autoptr(json_t) groups = json_object();
    WIRE_EACH (object_outcome, outcome, outcomes) {
        if (!g_str_equal(outcome.state, state))
            continue;

        g_autofree char *reason = format_reason_without_name(outcome);
        if (!json_object_get(groups, reason))
            json_object_set_new(groups, reason, json_array());
        json_array_append(json_object_get(groups, reason), outcome.json);
    }

    GString *text = g_string_new(NULL);
    size_t shown = 0, others = 0;
    JSON_MEMBERS (reason, group, groups) {
        if (shown++ < REASONS)
            append_group(text, reason, group);
        else
            others += json_array_size(group);
    }
    if (others)
        g_string_append_printf(text, "; %zu more for other reasons", others);
    return g_string_free(text, FALSE);
}

void outcomes_show(Console *console, const json_t *outcomes)
{
    static const ListColumn columns[] = {
        {"name", "Name"}, {"state", "Result", LIST_STATE}, {"reason", "Why", LIST_REASON}, {0}};
    static const RecordSetup setup = {.columns = columns, .sort = "-severity name"};
    table_dialog_show(console, "Results", &setup, outcomes, NULL);
}
