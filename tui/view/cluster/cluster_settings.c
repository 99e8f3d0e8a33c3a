/* Cluster-wide settings, and whether the nodes serve Proxmox VE's API. */
#include "tui/view/list_view.h"

#include "backend/wire/params/results.h"
#include "tui/app/action/run.h"
#include "tui/view/views.h"

/* Takes each setting's label and help from the parameters of cluster.settings_set. */
static void settings_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    const json_t *settings = cluster_settings_result(answer).settings;
    for (const WireParameter *one = wire_method_find("cluster.settings_set")->parameters;
         one->name; one++) {
        json_t *value = json_object_get(settings, one->name);
        g_autofree char *text = wire_parameter_to_text(one, value);
        if (one->unit && json_integer_value(value) == 0)
            text_replace_with_copy(&text, "not set");
        else if (text && one->unit)
            text_replace_owned(&text, g_strjoin(" ", text, one->unit, NULL));

        if (value)
            json_array_append_new(
                rows, json_pack("{s:s,s:o,s:s,s:s,s:O}", "setting",
                                one->label ? one->label : one->name, "value",
                                wire_json_string_new(text && *text ? text : "none"), "about",
                                one->help, "field", one->name, one->name, value));
    }
}

static void rest_api_state_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    const ApiStatusResult api = api_status_result(answer);
    const char *url = api.url;
    json_array_append_new(
        rows,
        json_pack(
            "{s:o,s:o,s:s,s:s,s:s?}", "setting", json_sprintf("API on %s", api.node), "value",
            url ? json_sprintf("on: %s", url) : json_string("off"), "api", url ? "on" : "off",
            "about",
            "Proxmox VE's API over HTTPS, for Ansible and other tools; tokens are under Users",
            "fingerprint", api.fingerprint));
}

static void add_console_settings_row(const ListPage *page, const json_t *answer, json_t *rows)
{
    json_array_append_new(rows, json_pack("{s:s,s:s,s:b}", "setting", "This console", "value",
                                          "colours, columns and keys", "own", TRUE));
}

static void edit_cluster_setting(ListPage *page, const json_t *row)
{
    list_begin_action(page, "cluster.settings",
                      (ActionCall){.node = CALL_ANY_NODE,
                                   .name = wire_get_string(row, "setting", NULL),
                                   .now = json_deep_copy(row),
                                   .only = wire_get_string(row, "field", NULL)});
}

static void run_on_all_nodes(ListPage *page, const json_t *row, const char *action)
{
    Console *console = list_page_get_console(page);
    g_autoptr(GPtrArray) nodes = g_ptr_array_new();
    PTR_EACH (ModelNode, node,
              model_get_objects_of_kind(console_inventory(console), OBJECT_NODE))
        g_ptr_array_add(nodes, node);
    console_run_action(console, action_find(action), nodes);
}

static const ListSource sources[] = {{.method = "api.status",
                                      .ask = LIST_ASK_ALL,
                                      .shape = rest_api_state_to_rows,
                                      .optional = true},
                                     {.method = "cluster.settings", .shape = settings_to_rows},
                                     {.shape = add_console_settings_row},
                                     {0}};

static const ListColumn columns[] = {{"setting", "Setting"},
                                     {"value", "Value"},
                                     {"about", "About", .detail = true},
                                     {"fingerprint", "Fingerprint", .detail = true},
                                     {0}};

static const ListAction actions_of_settings[] = {
    {"Enter", "change", "cluster.settings", "", "field", .run = edit_cluster_setting},
    {"Enter", "switch on", "api.enable", "", "api=off", .begin = run_on_all_nodes},
    {"Enter", "switch off", "api.disable", "", "api=on", .begin = run_on_all_nodes},
    {"Enter", "open", .when = "own", .opens = &view_settings},
    {0}};

static const ListSetup settings = {
    .sources = sources, .columns = columns, .actions = actions_of_settings};

LIST_VIEW(view_cluster_settings, settings, .name = "cluster-settings",
          .title = "Cluster settings", .top = true);
