/* Drop-down lists in forms, and the corrections of the palette. */
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "tests/unit/tui/terminal.h"
#include "tui/app/action/correction.h"
#include "tui/app/action/search.h"
#include "tui/app/form/network_form.h"
#include "tui/view/views.h"
#include "tui/widget/choices.h"
#include "tui/widget/dialog.h"
#include "tui/widget/method_form.h"

#include <locale.h>
#include <string.h>

#define OPEN "\001"
#define DOWN "\002"

static const WireParameter rows[] = {
    {"zone", WIRE_TYPE_STRING, .offers = "node.zones"},
    {"pool", WIRE_TYPE_STRING, .names = WIRE_NAMES_POOL},
    {"guests", WIRE_TYPE_STRINGS, .max = 8, .names = WIRE_NAMES_GUEST},
    {"when", WIRE_TYPE_STRING},
    {"confirm", WIRE_TYPE_STRINGS, .max = 8},
    {"with", WIRE_TYPE_STRINGS, .max = 8, .assigns = true},
    {"ports", WIRE_TYPE_STRING, .initial = "none"},
    {"boot", WIRE_TYPE_STRINGS, .max = 8},
    {NULL},
};

typedef struct {
    json_t *params, *typed;
} Answer;

static json_t *parse(const char *text)
{
    g_autofree char *quoted = g_strdelimit(g_strdup(text), "'", '"');
    json_t *value = json_loads(quoted, JSON_DECODE_ANY, NULL);
    g_assert_nonnull(value);
    return value;
}

static void on_answer(json_t *params, json_t *typed, gpointer user)
{
    *(Answer *)user = (Answer){params, typed};
}

static Overlay *fill_form(MethodFormSetup setup, const char *keys)
{
    g_autoptr(json_t) known = parse("{'guests':{'100':false,'web100':true,'mariadb':true}}");
    g_autoptr(json_t) offers = parse(
        "{'zone':['Europe/Berlin','Europe/Bern','America/New_York'],'pool':['staging','prod'],"
        "'guests':['web100','mariadb'],'when':['mon..fri 22:00'],'boot':['sda','sdb','net0'],"
        "'ports':['none',{'value':'eno1','note':'link\\t10G'},"
        "{'value':'eth10','note':'no cable\\t1G'}]}");
    setup.parameters = rows;
    setup.title = setup.button = "Save";
    setup.spaced = "ports";
    setup.known = known;
    setup.offers = offers;
    setup.answer = on_answer;

    Overlay *form = method_form_new(&setup);
    for (; *keys; keys++) {
        Key key = (guchar)*keys;
        if (*keys == *OPEN)
            key = CHOICES_OPEN_KEY;
        else if (*keys == *DOWN)
            key = K_DOWN;
        g_assert_true(form->class->handle_key(form, key));
    }
    return form;
}

static Answer submit_form(MethodFormSetup setup, const char *keys)
{
    Answer answer = {0};
    setup.user = &answer;
    Overlay *form = fill_form(setup, keys);
    g_assert_false(form->class->handle_key(form, DIALOG_SUBMIT));
    form->class->free(form);
    return answer;
}

static void test_accepts_what_it_shows(void)
{
    static const char *const cases[][3] = {
        {"zone", "berl\r", "'Europe/Berlin'"},
        {"zone", "new york", "'America/New_York'"},
        {"zone", "ber", "'ber'"},
        {"zone", "ber" DOWN DOWN, "'Europe/Bern'"},
        {"zone", OPEN "eur" DOWN "\r", "'Europe/Bern'"},
        {"zone", "berl" OPEN "\033", "'berl'"},
        {"zone", DOWN, "'Europe/Berlin'"},
        {"zone", DOWN DOWN DOWN DOWN DOWN "x", "'America/New_Yorkx'"},
        {"guests", DOWN " ", "['mariadb']"},
        {"pool", "STAG", "'staging'"},
        {"guests", "db, web", "['mariadb','web100']"},
        {"guests", "db web", "['mariadb','web100']"},
        {"guests", "100", "['100']"},
        {"guests", OPEN " " DOWN " \r", "['web100','mariadb']"},
        {"when", "22:00", "'22:00'"},
        {"confirm", "node2 node3, node4", "['node2','node3','node4']"},
        {"with", "notes=a b,c=d", "['notes=a b','c=d']"},
        {"ports", "eth1,eno1", "'eth1 eno1'"},
        {"ports", OPEN DOWN " ", "'eno1'"},
        {"boot", " " DOWN DOWN " <", "['net0','sda']"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        const Answer answer = submit_form((MethodFormSetup){.only = cases[i][0]}, cases[i][1]);
        g_autofree char *value = json_dumps(json_object_get(answer.params, cases[i][0]),
                                            JSON_COMPACT | JSON_ENCODE_ANY);
        g_assert_cmpstr(g_strdelimit(value, "\"", '\''), ==, cases[i][2]);
        json_decref(answer.params);
        json_decref(answer.typed);
    }
}

static void test_cleared_proposal_stays_cleared(void)
{
    g_autoptr(json_t) preset = parse("{'pool':'prod'}");
    const Answer first =
        submit_form((MethodFormSetup){.only = "pool", .preset = preset}, "\025");
    const Answer second = submit_form(
        (MethodFormSetup){.only = "pool", .preset = preset, .typed = first.typed}, "");

    g_assert_cmpuint(json_object_size(second.params), ==, 0);
    json_decref(first.params);
    json_decref(first.typed);
    json_decref(second.params);
    json_decref(second.typed);
}

/* Frees the form. */
static void assert_form_shows(Overlay *form, const char *pattern)
{
    TestTerminal *terminal = test_terminal_new(24, 80);
    Screen *screen = test_terminal_screen(terminal, NULL, NULL);
    g_assert_true(screen_begin_frame(screen));
    form->class->draw(form, screen);
    screen_end_frame(screen);
    test_terminal_read(terminal);

    g_autoptr(GString) text = g_string_new(NULL);
    for (int row = 0; row < 24; row++) {
        g_autofree char *line = test_terminal_row(terminal, row);
        g_string_append_printf(text, "%s\n", line);
    }
    form->class->free(form);
    screen_close(screen);
    test_terminal_free(terminal);

    g_test_message("%s", text->str);
    g_assert_true(g_regex_match_simple(pattern, text->str, 0, 0));
}

static void test_drawing(void)
{
    g_autoptr(json_t) now = parse("{'pool':'prod'}");
    assert_form_shows(
        fill_form((MethodFormSetup){.only = "pool ports boot", .now = now}, "stag\t"),
        "staging .* was prod.*\n.*Ports.*\n.*Boot.*\n.*─ Ports ─.*\n.*none.*\n"
        ".*eno1   link      10G.*\n.*eth10  no cable  1G");

    /* The fields stay in their rows, whichever has its list shown or open. */
    SPLIT_EACH (keys, "x \t \t\t \t\t" OPEN, " ")
        assert_form_shows(fill_form((MethodFormSetup){.only = "pool ports boot"}, keys),
                          "\\A(.*\n){7}.* Pool .*\n.* Ports .*\n.* Boot ");

    g_autoptr(GError) problem = NULL;
    wire_error_set(&problem, WIRE_ERROR_PARAMS, "can't use --pool; see 'ls --pool'");
    assert_form_shows(fill_form((MethodFormSetup){.problem = problem}, ""),
                      "can't use \"Pool\"; see 'ls --pool'");
}

static Model *make_cluster(void)
{
    g_autoptr(json_t) delta =
        parse("{'watch':1,'seq':1,'ready':true,'objects':[{'kind':'node'},"
              "{'kind':'guest','id':'vm/100','name':'grafana','tags':['k8s','prod']},"
              "{'kind':'guest','id':'vm/101','name':'db2','tags':['k8s']}]}");
    Model *model = model_inventory_new();
    model_node_apply_hello(model, model_add_cluster_node(model, "node1", NULL), "node1",
                           "0.3.0", WIRE_ROLE_ADMIN);
    model_begin_node_inventory_sync(model, 0, 1);
    g_assert_cmpint(model_apply_inventory_delta(model, 0, delta, NULL), ==, MODEL_APPLIED);
    return model;
}

static void test_terse_sentences(void)
{
    static const char *const cases[][3] = {
        {"history db2", "tab.history", "{}"},
        {"set db2 memory 4G", "guest.configure", "{'memory':4294967296}"},
        {"delete snapshot tag:k8s pre-patch", "guest.snapshot.delete",
         "{'snapshot':'pre-patch'}"},
        {"snapshot db2 a description 'see #4'", "guest.snapshot",
         "{'name':'a','description':'see #4'}"},
    };

    g_autoptr(Model) model = make_cluster();
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(CommandLine) sentence = command_line_parse(model, cases[i][0], NULL);
        g_autoptr(json_t) params = parse(cases[i][2]);
        g_test_message("%s", cases[i][0]);
        g_assert_nonnull(sentence);
        g_assert_cmpstr(sentence->action->name, ==, cases[i][1]);
        g_assert_true(json_equal(sentence->params, params));
    }
}

static void test_implausible_size(void)
{
    g_autoptr(Model) model = make_cluster();
    g_autoptr(CommandLine) bare = command_line_parse(model, "set db2 memory 32", NULL);
    g_autoptr(CommandLine) with_unit = command_line_parse(model, "set db2 memory 4G", NULL);
    g_assert_nonnull(bare);
    g_assert_nonnull(bare->doubt);
    g_assert_null(with_unit->doubt);
}

static void test_keywords(void)
{
    static const struct {
        const char *typed;
        unsigned where;
        const char *action;
    } cases[] = {
        {"history", ON_GUEST, "tab.history"},
        {"guests with snapshots", ON_GUEST, "columns.protection"},
        {"VLAN aware", ON_LINK, "network.set"},
        {"vlan aware", ON_GUEST, "view.links"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        const Action *action = search_find_action_by_keyword(cases[i].typed, cases[i].where);
        g_assert_nonnull(action);
        g_assert_cmpstr(action->name, ==, cases[i].action);
    }
}

static void test_plain_bridge(void)
{
    g_autoptr(json_t) listed =
        parse("{'networks':[{'name':'plain','options':['bridge-ports=none']},"
              "{'name':'aware','options':['bridge-ports=none','bridge-vlan-aware=on']},"
              "{'name':'ovs','options':['ovs-type=OVSBridge']}]}");
    g_assert_true(network_form_is_plain_bridge(listed, "plain"));
    g_assert_false(network_form_is_plain_bridge(listed, "aware"));
    g_assert_false(network_form_is_plain_bridge(listed, "ovs"));
    g_assert_false(network_form_is_plain_bridge(listed, "unlisted"));
}

static void test_corrections(void)
{
    static const char *const cases[][3] = {
        {"pause grafna", "grafna", "pause grafana"},
        {"puase grafana", "puase", "pause grafana"},
        {"grafna", "grafna", "grafana"},
        {"restart db2 now", "now", "restart db2"},
        {"stop db2 #later", "#later", "stop db2"},
        {"stop db2 grafna", "grafna", "stop db2 grafana"},
        {"set db2 memroy 4G", "memroy", "set db2 memory 4G"},
        {"set db2 --memroy=4G", "--memroy=4G", "set db2 --memory=4G"},
        {"set db2 memory lots cores 2", "lots", "set db2 cores 2"},
        {"snapshot tag:prd x", "tag:prd", "snapshot tag:prod x"},
        {"migrate db2 to nod1", "nod1", "migrate db2 to node1"},
        /* None of these may become a command for the selection. */
        {"stop zzz", "zzz"},
        {"drain zzz", "zzz"},
        {"clone tag:k8s x", "tag:k8s"},
    };
    g_autoptr(Model) model = make_cluster();
    g_autoptr(GPtrArray) selected = g_ptr_array_new();
    g_ptr_array_add(selected, model_find_guest_by_id(model, "vm/100"));

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(Correction) correction = correction_find(model, cases[i][0], selected);
        g_test_message("%s", cases[i][0]);
        g_assert_nonnull(correction);
        g_assert_cmpstr(correction->word, ==, cases[i][1]);
        g_assert_cmpstr(correction->text, ==, cases[i][2]);
    }
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_assert_nonnull(setlocale(LC_ALL, "C.UTF-8"));
    actions_register();
    views_register();

    g_test_add_func("/forms/accepts-what-it-shows", test_accepts_what_it_shows);
    g_test_add_func("/forms/cleared-proposal", test_cleared_proposal_stays_cleared);
    g_test_add_func("/forms/drawing", test_drawing);
    g_test_add_func("/forms/plain-bridge", test_plain_bridge);
    g_test_add_func("/palette/keywords", test_keywords);
    g_test_add_func("/palette/implausible-size", test_implausible_size);
    g_test_add_func("/palette/terse-sentences", test_terse_sentences);
    g_test_add_func("/palette/corrections", test_corrections);
    return g_test_run();
}
