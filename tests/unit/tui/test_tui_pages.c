#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "tests/unit/tui/terminal.h"
#include "tui/app/action/action_menu.h"
#include "tui/app/form/setting_groups.h"
#include "tui/app/page/page.h"
#include "tui/app/page/tabs.h"
#include "tui/app/summary/describe_guest.h"
#include "tui/app/summary/describe_node.h"
#include "tui/app/summary/history.h"
#include "tui/model/parameter.h"
#include "tui/screen/markup.h"
#include "tui/view/home/home_layout.h"
#include "tui/widget/form.h"

#include <locale.h>
#include <math.h>
#include <string.h>

static void check_row(TestTerminal *terminal, int row, const char *expected)
{
    g_autofree char *text = test_terminal_row(terminal, row);
    g_assert_cmpstr(text, ==, expected);
}

static void draw(Pager *pager, Screen *screen, TestTerminal *terminal, int rows, int columns)
{
    g_assert_true(screen_begin_frame(screen));
    pager_draw(pager, screen, (Box){0, 0, rows, columns});
    screen_end_frame(screen);
    test_terminal_read(terminal);
}

/* A followed log keeps showing its newest line past the limit, however the lines arrive. */
static void test_limit(void)
{
    TestTerminal *terminal = test_terminal_new(16, 60);
    Screen *screen = test_terminal_screen(terminal, NULL, NULL);
    g_autofree char *filler = g_strnfill(1023, 'x');
    g_autofree char *overlong = g_strnfill(PAGER_MAX + 1, 'y');
    g_autoptr(Pager) pager = pager_new(true);

    for (guint i = 0; i < PAGER_MAX / 1024 + 1; i++)
        pager_add_line(pager, filler, &(PagerStyle){0});
    pager_add_line(pager, "newest", &(PagerStyle){0});
    draw(pager, screen, terminal, 4, 20);
    check_row(terminal, 3, "newest");

    pager_append(pager, overlong, PAGER_MAX + 1);
    pager_append(pager, "\nlast\n", 6);
    draw(pager, screen, terminal, 4, 20);
    check_row(terminal, 3, "last");

    screen_close(screen);
    test_terminal_free(terminal);
}

/* A long line goes on below, set in, at spaces; w cuts it and back. */
static void test_wrap(void)
{
    TestTerminal *terminal = test_terminal_new(16, 60);
    Screen *screen = test_terminal_screen(terminal, NULL, NULL);
    g_autoptr(Pager) pager = pager_new(false);
    PagerStyle look = {.role = ROLE_TEXT, .label = 4, .hang = 4};
    pager_add_line(pager, "key one two three four five six", &look);
    pager_add_line(pager, "aaaaaaaaaabbbbbbbbbbccccc", &(PagerStyle){0});
    pager_add_line(pager, "end", &(PagerStyle){0});

    draw(pager, screen, terminal, 6, 20);
    check_row(terminal, 0, "key one two three");
    check_row(terminal, 1, "    four five six");
    check_row(terminal, 2, "aaaaaaaaaabbbbbbbbbb");
    check_row(terminal, 3, "ccccc");
    check_row(terminal, 4, "end");

    /* By rows, not by lines, and no further than the end. */
    draw(pager, screen, terminal, 4, 20);
    g_assert_true(pager_handle_key(pager, 'j'));
    draw(pager, screen, terminal, 4, 20);
    check_row(terminal, 0, "    four five six");

    g_assert_true(pager_handle_key(pager, 'j'));
    draw(pager, screen, terminal, 4, 20);
    check_row(terminal, 0, "    four five six");
    check_row(terminal, 3, "end");

    g_assert_true(pager_handle_key(pager, 'k'));
    draw(pager, screen, terminal, 4, 20);
    check_row(terminal, 0, "key one two three");

    g_assert_true(pager_handle_key(pager, 'w'));
    draw(pager, screen, terminal, 4, 20);
    check_row(terminal, 0, "key one two three f…");
    check_row(terminal, 2, "end");

    g_assert_true(pager_handle_key(pager, 'l'));
    draw(pager, screen, terminal, 4, 20);
    check_row(terminal, 0, "two three four five…");

    screen_close(screen);
    test_terminal_free(terminal);
}

/* Returns the first of 16 rows that has the text. */
static int find_row(const TestTerminal *terminal, const char *wanted)
{
    for (int row = 0; row < 16; row++) {
        g_autofree char *text = test_terminal_row(terminal, row);
        if (strstr(text, wanted))
            return row;
    }
    g_error("no row has '%s'", wanted);
}

#define LONG_ADDRESS "2001:db8:1234:5678:9abc:def0:1234:5678/64"
#define LINK_ADDRESS "fe80::5054:ff:fe12:3456/64"

static void test_addresses_stay_whole(void)
{
    TestTerminal *terminal = test_terminal_new(16, 80);
    Screen *screen = test_terminal_screen(terminal, NULL, NULL);
    g_autoptr(Pager) pager = pager_new(false);
    pager_add_line(pager, " Addresses     " LONG_ADDRESS " 10.0.0.1/8 " LINK_ADDRESS,
                   &(PagerStyle){.role = ROLE_TEXT, .label = 15, .hang = 15});

    for (int columns = (int)strlen(LONG_ADDRESS); columns <= 80; columns++) {
        draw(pager, screen, terminal, 16, columns);
        g_assert_cmpint(find_row(terminal, LONG_ADDRESS), <=, 1);
        g_assert_cmpint(find_row(terminal, LINK_ADDRESS) + 1, ==,
                        pager_count_rows(pager, columns));
    }
    screen_close(screen);
    test_terminal_free(terminal);
}

static int find_colour(const TestTerminal *terminal, const char *wanted)
{
    int red, green, blue;
    test_terminal_colour(terminal, find_row(terminal, wanted), 5, &red, &green, &blue);
    return red << 16 | green << 8 | blue;
}

/* The mark colours all rows of its paragraph, and the wording colours nothing. */
static void test_form_warning(void)
{
    TestTerminal *terminal = test_terminal_new(16, 60);
    Screen *screen = test_terminal_screen(terminal, NULL, NULL);
    Overlay *form = form_new(&(FormSetup){
        .title = "Restore",
        .text = "Ordinary\n\nWarning-server is running.\n" FORM_MARK_WARNING
                "Everything that was written since the backup is lost irrevocably."});
    g_assert_true(screen_begin_frame(screen));
    form->class->draw(form, screen);
    screen_end_frame(screen);
    test_terminal_read(terminal);

    g_assert_cmpint(find_row(terminal, "irrevocably"), ==, find_row(terminal, "Ordinary") + 4);
    g_assert_cmpint(find_colour(terminal, "Warning"), ==, find_colour(terminal, "Ordinary"));
    g_assert_cmpint(find_colour(terminal, " Everything"), !=,
                    find_colour(terminal, "Ordinary"));
    g_assert_cmpint(find_colour(terminal, "irrevocably"), ==,
                    find_colour(terminal, "Everything"));

    g_autofree char *copied = form->class->text_to_copy(form);
    g_assert_null(strstr(copied, FORM_MARK_WARNING));

    form->class->free(form);
    screen_close(screen);
    test_terminal_free(terminal);
}

static void test_page(void)
{
    static const char *const titles[] = {"Name", ">Size", "Empty", "Where", NULL};
    g_autoptr(Page) page = page_new(&glyphs_ascii);
    page_add_section_heading(page, "First");
    page_add_label_and_value(page, "Label", "two\nlines\033[2J");
    page_add_label_and_value(page, "Unknown", NULL);
    page_add_section_heading(page, "Second");

    TextTable *table = text_table_new(titles);
    const char *const cells[] = {"a", "1", NULL, "/x", "long one", NULL, "", "/y"};
    for (size_t i = 0; i < G_N_ELEMENTS(cells); i++)
        text_table_add_cell(table, g_strdup(cells[i]));
    page_add_table(page, table);
    page_add_table(page, text_table_new(titles));

    g_autofree char *bar = page_format_usage_bar(page, 4, 50);
    g_assert_cmpstr(bar, ==, "##..  50%");
    g_assert_null(page_format_usage_bar(page, 4, NAN));

    g_assert_cmpstr(page_get_plain_text(page), ==,
                    "First\n Label          two lines\uFFFD[2J\n Unknown        -\n"
                    "\nSecond\n Name      Size  Where\n a            1  /x\n"
                    " long one     -  /y\n");
}

/* The line of the page that begins with a word. */
static void assert_line(const Page *page, const char *line)
{
    g_autofree char *wanted = g_strdup_printf("\n %s\n", line);
    if (!strstr(page_get_plain_text(page), wanted))
        g_test_message("%s", page_get_plain_text(page));
    g_assert_nonnull(strstr(page_get_plain_text(page), wanted));
}

static void test_remarks(void)
{
    g_autoptr(json_t) shown = json_pack("{s:s}", "waits_for", "db");
    g_autoptr(Page) page = page_new(&glyphs_full);
    ModelGuest guest;

    model_object_init(&guest.base, OBJECT_GUEST);
    describe_guest_remarks(page, &guest, NULL, NULL);
    g_assert_cmpstr(page_get_plain_text(page), ==, "");

    guest.persistent = FALSE;
    describe_guest_remarks(page, &guest, NULL, shown);
    g_assert_true(g_str_has_prefix(page_get_plain_text(page), " Transient "));
    assert_line(page, "Waits for      db");
    model_object_clear(&guest.base);
}

static bool has_parameter(const char *method, const char *name)
{
    return wire_parameter_find(wire_method_find(method), name) != NULL;
}

/* No form has all settings, so each must be in the form of some row of the Settings tab. */
static void test_every_setting_has_a_row(void)
{
    const WireMethod *method = wire_method_find("guest.configure");
    for (const WireParameter *row = method->parameters; row->name; row++) {
        bool found = text_is_any(row->name, "digest", "revert") ||
                     has_parameter("guest.nic_set", row->name) ||
                     has_parameter("guest.disk_set", row->name);

        for (const SettingGroup *group = setting_groups; group->title; group++)
            found |= parameter_name_in_list(row->name, group->fields);
        if (!found)
            g_test_fail_printf("no row has the setting %s", row->name);
    }
}

static void test_setting_search(void)
{
    static const char *const cases[][3] = {
        {"nesting", "ct", "Features"},
        {"increase memory of twin", "vm", "Memory"},
        {"cloud-init", "vm", "Login"},
        {"reset root password", "ct", "Login"},
        {"boot order", "vm", "Boot order"},
        {"cpu pinning", "vm", "CPU"},
        {"nesting", "vm", NULL},
        {"change its settings", "vm", NULL},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        const SettingGroup *group = setting_groups_search(cases[i][0], cases[i][1]);
        g_test_message("%s", cases[i][0]);
        g_assert_cmpstr(group ? group->title : NULL, ==, cases[i][2]);
    }
}

/* Nothing known, or all of another kind, is no trouble. */
static void test_strange(void)
{
    static const char *const answers[] = {
        "{}", "{\"detail\":{}}", "{\"type\":\"ct\",\"detail\":{}}",
        "{\"detail\":{\"disks\":[1,null,\"x\",{}],\"nics\":{},\"balloon\":[],\"boot\":[{}]}}",
        "{\"type\":\"ct\",\"detail\":{\"networks\":[7],\"idmap\":[[]],\"memory_max\":-1}}"};

    for (size_t i = 0; i < G_N_ELEMENTS(answers); i++) {
        g_autoptr(json_t) guest = json_loads(answers[i], 0, NULL);
        g_autoptr(Page) page = page_new(&glyphs_full);
        ModelGuest known;
        model_object_init(&known.base, OBJECT_GUEST);

        describe_guest_remarks(page, &known, NULL, guest);
        describe_node_hardware(page, guest);
        g_assert_true(g_utf8_validate(page_get_plain_text(page), -1, NULL));
        model_object_clear(&known.base);
    }
}

static void test_means(void)
{
    float points[] = {1, 3, 5, NAN, NAN, NAN, 7}, out[8];
    /* Points 3 to 9 in pairs: 3, 4-5, 6-7, 8-9. */
    g_assert_cmpuint(chart_history_downsample(points, 7, 9, 8, 4, out), ==, 4);
    g_assert_cmpfloat((double)out[0], ==, 1);
    g_assert_cmpfloat((double)out[1], ==, 4);
    g_assert_true(isnan(out[2]));
    g_assert_cmpfloat((double)out[3], ==, 7);

    /* A point later the full pairs are the same. */
    float later[] = {3, 5, NAN, NAN, NAN, 7, 9};
    g_assert_cmpuint(chart_history_downsample(later, 7, 10, 8, 4, out), ==, 4);
    g_assert_cmpfloat((double)out[0], ==, 4);
    g_assert_cmpfloat((double)out[2], ==, 7);
    g_assert_cmpfloat((double)out[3], ==, 9);

    g_assert_cmpuint(chart_history_downsample(points, 0, 9, 8, 4, out), ==, 0);
}

/* Two points fill the whole width, and the span is theirs. */
static void test_curve(void)
{
    ChartCurve curve = {.count = 4, .newest = 100, .step = 5};
    float out[40];
    memcpy(curve.points + CHART_POINTS - 4, (float[]){NAN, NAN, 2, 6}, 4 * sizeof(float));
    g_assert_cmpint(chart_curve_resample(&curve, 40, out), ==, 10);
    for (guint i = 0; i < 40; i++)
        g_assert_cmpfloat((double)out[i], ==, i < 20 ? 2 : 6);

    for (curve.count = 0; curve.count < CHART_POINTS; curve.count++)
        curve.points[curve.count] = 3;
    g_assert_cmpint(chart_curve_resample(&curve, 40, out), ==, 3600);
    g_assert_cmpfloat((double)(out[0] + out[39]), ==, 6);

    curve.count = 0;
    g_assert_cmpint(chart_curve_resample(&curve, 40, out), ==, 0);
    g_assert_true(isnan(out[0]) && isnan(out[39]));
}

static void check_layout(Box box, const HomeSizes *needs)
{
    Box panels[HOME_PANELS];
    int area = 0;
    home_lay_out(box, needs, panels);

    for (int i = 0; i < HOME_PANELS; i++) {
        Box a = panels[i];
        if (a.rows == 0)
            continue;

        area += a.rows * a.columns;
        g_assert_cmpint(a.rows, >=, 3);
        g_assert_true(box_contains(box, a.row, a.column));
        g_assert_true(box_contains(box, a.row + a.rows - 1, a.column + a.columns - 1));

        for (int k = 0; k < i; k++) {
            Box b = panels[k];
            int row = MAX(a.row, b.row), column = MAX(a.column, b.column);
            g_assert_false(box_contains(a, row, column) && box_contains(b, row, column));
        }
    }

    g_assert_cmpint(area, ==, (gint64)box.rows * box.columns);
    g_assert_cmpint(panels[HOME_NODES].rows, >=, 4);
    g_assert_cmpint(panels[HOME_VERDICT].rows, >=, 3);
    g_assert_cmpint(panels[HOME_VERDICT].row, ==, box.row);
}

/* At every size the panels leave no void, and what is wrong and the nodes are there. */
static void test_home_layout(void)
{
    static const int counts[] = {0, 1, 3, 32, 10000};
    for (int rows = SCREEN_ROWS_MIN - 3; rows < 100; rows++)
        for (int i = 0; i < 5 * 5 * 5 * 3 * 2; i++) {
            HomeSizes needs = {.verdict = counts[i % 5],
                               .nodes = MIN(counts[i / 5 % 5], 256),
                               .storage = counts[i / 25 % 5],
                               .protection = counts[i % 5],
                               .started = i / 125 % 3 ? 9 : 0,
                               .started_first = i / 125 % 3 == 2};
            check_layout((Box){2, 0, rows, i / 375 ? 160 : 80}, &needs);
        }
}

static void test_tabs(void)
{
    static const char *const names[] = {"One", "Two", "Three", "Four", NULL};
    TestTerminal *terminal = test_terminal_new(16, 60);
    Screen *screen = test_terminal_screen(terminal, NULL, NULL);
    Box narrow = {1, 0, 1, 16};

    g_assert_true(screen_begin_frame(screen));
    tabs_draw(screen, (Box){0, 0, 1, 60}, names, 1);
    tabs_draw(screen, narrow, names, 2);
    screen_end_frame(screen);
    test_terminal_read(terminal);
    check_row(terminal, 0, " One [Two] Three  Four");
    check_row(terminal, 1, "…Two [Three]…");

    g_assert_cmpint(tabs_hit_test(narrow, names, 2, 1), ==, 1);
    g_assert_cmpint(tabs_hit_test(narrow, names, 2, 5), ==, 2);
    g_assert_cmpint(tabs_hit_test(narrow, names, 2, 16), ==, -1);

    screen_close(screen);
    test_terminal_free(terminal);
}

static void test_menu_groups(void)
{
    for (const ActionGroup *group = action_get_menu_groups(); group->title; group++)
        for (guint i = 0; i < ACTION_GROUP_MAX && group->actions[i]; i++)
            g_assert_nonnull(action_find(group->actions[i]));
}

int main(int argc, char **argv)
{
    g_setenv("LC_ALL", "C.UTF-8", TRUE);
    (void)setlocale(LC_ALL, "C.UTF-8");
    g_test_init(&argc, &argv, NULL);
    actions_register();

    g_test_add_func("/tui-pages/wrap", test_wrap);
    g_test_add_func("/tui-pages/addresses-stay-whole", test_addresses_stay_whole);
    g_test_add_func("/tui-pages/form-warning", test_form_warning);
    g_test_add_func("/tui-pages/limit", test_limit);
    g_test_add_func("/tui-pages/page", test_page);
    g_test_add_func("/tui-pages/remarks", test_remarks);
    g_test_add_func("/tui-pages/every-setting", test_every_setting_has_a_row);
    g_test_add_func("/tui-pages/setting-search", test_setting_search);
    g_test_add_func("/tui-pages/strange", test_strange);
    g_test_add_func("/tui-pages/means", test_means);
    g_test_add_func("/tui-pages/curve", test_curve);
    g_test_add_func("/tui-pages/home-layout", test_home_layout);
    g_test_add_func("/tui-pages/tabs", test_tabs);
    g_test_add_func("/tui-pages/menu-groups", test_menu_groups);
    return g_test_run();
}
