#include "backend/node/units.h"

#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/node/text.h"
#include "backend/wire/foreign.h"
#include "backend/wire/message.h"

#include <string.h>
#include <unistd.h>

/* The properties of a systemd unit, as `systemctl show` prints them. */
#define UNIT_PROPERTIES(X)                                                                     \
    X(STRING, id, "Id")                                                                        \
    X(TEXT, description, "Description")                                                        \
    X(TEXT, load, "LoadState")                                                                 \
    X(TEXT, active, "ActiveState")                                                             \
    X(TEXT, sub, "SubState")                                                                   \
    X(STRING, result, "Result")                                                                \
    X(TEXT, file_state, "UnitFileState") X(TEXT, changed, "StateChangeTimestampMonotonic")
FOREIGN_STRUCT(UnitProperties, unit_properties, UNIT_PROPERTIES)

enum { SECONDS = 20, UNIT_NAME_MAX = 255 };

gboolean node_has_systemd(void)
{
    return access("/run/systemd/system", F_OK) == 0; /* sd_booted(3) */
}

static gboolean require_systemd(GError **error)
{
    if (!node_has_systemd())
        return wire_fail(
            error, WIRE_ERROR_UNAVAILABLE,
            "systemd does not run on %s: use the tools of its own init for services",
            g_get_host_name());
    return TRUE;
}

gboolean node_unit_name_is_valid(const char *word, gboolean patterns)
{
    for (const char *at = word; *at; at++)
        if (!g_ascii_isalnum(*at) && !strchr(":-_.\\@", *at) &&
            !(patterns && strchr("*?", *at)))
            return FALSE;
    return *word && strlen(word) <= UNIT_NAME_MAX;
}

static const char *unit_state_name(UnitProperties properties)
{
    static const char *const states[][2] = {
        {"active", "running"},        {"reloading", "running"}, {"activating", "starting"},
        {"deactivating", "stopping"}, {"inactive", "stopped"},
    };

    const char *active = WIRE_OR(properties, active, "unknown");
    if (g_str_equal(active, "active") && g_str_equal(properties.sub, "exited"))
        return "done";
    if (g_str_equal(active, "inactive") && g_str_equal(properties.load, "masked"))
        return "masked";

    for (size_t i = 0; i < G_N_ELEMENTS(states); i++)
        if (g_str_equal(states[i][0], active))
            return states[i][1];
    return active;
}

static void add_systemd_unit_row(json_t *units, const json_t *shown, gint64 boot)
{
    const UnitProperties properties = unit_properties(shown);
    const char *unit = properties.id, *state = unit_state_name(properties);
    gboolean failed = g_str_equal(state, "failed");

    /* List a unit whose file is gone only if it has failed: it stays failed until it is
     * reset. */
    if (!unit || wire_array_find(units, "unit", unit) ||
        (g_str_equal(properties.load, "not-found") && !failed))
        return;

    g_autofree char *service = g_strndup(
        unit, strlen(unit) - (g_str_has_suffix(unit, ".service") ? strlen(".service") : 0));
    gint64 changed = g_ascii_strtoll(properties.changed, NULL, 10);
    json_array_append_new(
        units,
        json_pack("{s:s,s:s,s:s,s:s,s:s,s:s*,s:s,s:o?,s:s}", "service", service, "unit", unit,
                  "state", state, "active", WIRE_OR(properties, active, "unknown"), "sub",
                  WIRE_OR(properties, sub, "unknown"), "detail",
                  failed ? properties.result : NULL, "boot", properties.file_state, "since",
                  changed > 0 ? json_integer(boot + changed / G_USEC_PER_SEC) : NULL,
                  "description", properties.description));
}

/* Parses NAME=VALUE lines, with an empty line between units. */
json_t *node_units_parse_systemctl(const char *text, gint64 boot)
{
    json_t *units = json_array();
    g_autoptr(json_t) properties = json_object();
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

    for (char **raw = lines; *raw; raw++) {
        g_autofree char *line = untrusted_text_sanitize(*raw, -1);
        char *equals = strchr(line, '=');
        if (equals) {
            *equals = '\0';
            wire_set_string(properties, line, equals + 1);
        }

        if (!**raw || !raw[1]) {
            add_systemd_unit_row(units, properties, boot);
            json_object_clear(properties);
        }
    }
    return units;
}

json_t *node_units_query_systemd(const char *const *units, GError **error)
{
    static const char properties[] = "--property=Id,Description,LoadState,ActiveState,SubState,"
                                     "UnitFileState,Result,StateChangeTimestampMonotonic";
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_strv_builder_add_many(builder, "systemctl", "show", properties, "--", NULL);
    g_strv_builder_addv(builder, (const char **)(gintptr)units);
    g_auto(GStrv) argv = g_strv_builder_end(builder);

    g_autofree char *output = NULL;
    if (!require_systemd(error))
        return NULL;
    if (!program_run((const char *const *)argv, SECONDS, &output, error))
        return NULL;

    return node_units_parse_systemctl(output, (g_get_real_time() - g_get_monotonic_time()) /
                                                  G_USEC_PER_SEC);
}

json_t *node_units_list_failed(GError **error)
{
    static const char *const command[] = {
        "systemctl", "list-units", "--state=failed", "--no-legend", "--plain", "--full", NULL};
    g_autofree char *output = NULL;

    if (!require_systemd(error))
        return NULL;
    if (!program_run(command, SECONDS, &output, error))
        return NULL;

    json_t *names = json_array();
    SPLIT_EACH (line, output, "\n") {
        char *name = g_strchug(line);
        name[strcspn(name, " ")] = '\0';
        if (node_unit_name_is_valid(name, FALSE))
            json_array_append_new(names, json_string(name));
    }
    return names;
}
