/* Tables of records, and how columns and texts give way. */
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "tests/unit/tui/terminal.h"
#include "tui/app/action/outcomes.h"
#include "tui/screen/text.h"
#include "tui/widget/shorten.h"
#include "tui/widget/table_records.h"
#include "tui/widget/text_table.h"

#include <locale.h>
#include <string.h>

/* Frees `found`. */
static void check_text(char *found, const char *expected)
{
    g_assert_cmpstr(found, ==, expected);
    g_free(found);
}

static void test_shorten(void)
{
    const GlyphSet *ascii = &glyphs_ascii;
    check_text(shorten_text("nginx-proxy-manager", 12, ascii), "nginx-proxy~");
    check_text(shorten_name("production-kubernetes-worker-01.example.org", 18, ascii),
               "production-~ker-01");
    check_text(shorten_name("db-01.example.org", 9, ascii), "db-01.ex~");
    check_text(shorten_text("from 192.168.100.101 port 22", 18, ascii), "from ~");
    check_text(shorten_text("to 2001:db8::17", 12, ascii), "to ~");
    check_text(shorten_text("needs 16384 MiB", 10, ascii), "needs ~");
    check_text(shorten_text("192.168.100.101 10.0.0.1", 15, ascii), "192.168.100.101");
    check_text(shorten_text("192.168.100.101 10.0.0.1", 22, ascii), "192.168.100.101 ~");
    check_text(shorten_error("no mail program is installed: run 'apt install dma'", 20, ascii),
               "no mail program is ~");
    check_text(shorten_error("node2 is lost: it left the cluster", 15, ascii),
               "node2 is lost:~");

    const char *error =
        "qemu-nbd can't open /var/lib/gantry/a.raw: the file does not exist; restore it";
    check_text(shorten_error(error, 70, ascii),
               "qemu-nbd can't open ~/a.raw: the file does not exist; restore it");
    check_text(shorten_error(error, 34, ascii), "qemu-nbd~: the file does not exist");
}

static void test_every_width(void)
{
    static const char *const titles[] = {"Name", "Comment", ">Size", "Address", NULL};
    static const char *const cells[] = {"nginx-proxy-manager", "the way in for all of the web",
                                        "731 MiB", "192.168.100.101"};
    TextTable *table = text_table_new(titles);
    for (size_t i = 0; i < G_N_ELEMENTS(cells); i++)
        text_table_add_cell(table, g_strdup(cells[i]));

    for (int width = 0; width < 90; width++) {
        g_autofree char *line = text_table_format_line(table, 1, width, &glyphs_ascii);
        g_assert_cmpint(text_display_width(line, true), <=, width);
        if (width >= 35 || strchr(line, '9'))
            g_assert_nonnull(strstr(line, "192.168.100.101"));
        if (width >= 18 || strchr(line, '7'))
            g_assert_nonnull(strstr(line, "731 MiB"));
    }
    text_table_unref(table);
}

static void set_records(Table *table, const char *text)
{
    g_autofree char *quoted = g_strdelimit(g_strdup(text), "'", '"');
    g_autoptr(json_t) records = json_loads(quoted, 0, NULL);
    g_assert_nonnull(records);
    table_set_records(table, records);
}

static Table *make_table(void)
{
    static const ListColumn columns[] = {{"name", "Name"},
                                         {"node", "Node", .rank = COLUMN_MINOR},
                                         {"size", "Size", LIST_BYTES},
                                         {"note", "Note"},
                                         {"full", "Full", LIST_BAR},
                                         {0}};
    Table *table = table_new_for_records(&(RecordSetup){.columns = columns, .sort = "name"});
    set_records(table, "[{'name':'web10','node':'node1','size':2048,'full':50},"
                       "{'name':'web2','node':'node2','size':1048576,'full':100},{'name':'db','"
                       "node':'node2'}]");
    return table;
}

static char *list_names(Table *table)
{
    GString *names = g_string_new(NULL);
    for (guint i = 0; i < table_filtered_count(table); i++) {
        table_move_cursor(table, i ? TABLE_DOWN : TABLE_FIRST);
        text_append_item(names, " ", "%s",
                         wire_get_string(table_record_at_cursor(table), "name", ""));
    }
    return g_string_free(names, FALSE);
}

static void test_sort_and_filter(void)
{
    static const char *const filters[][2] = {{"WEB node2", "web2"}, {"!web", "db"},
                                             {"size>2K", "web2"},   {"size<=2K", "web10"},
                                             {"name=web", ""},      {"node:1", "web10"}};
    g_autoptr(Table) table = make_table();

    check_text(list_names(table), "db web2 web10");
    table_set_sort(table, -1, true);
    check_text(list_names(table), "web10 web2 db");
    table_set_sort_from_spec(table, "-size");
    check_text(list_names(table), "web2 web10 db");
    table_set_sort_from_spec(table, "size");
    check_text(list_names(table), "web10 web2 db");

    for (size_t i = 0; i < G_N_ELEMENTS(filters); i++) {
        g_assert_true(table_set_filter(table, filters[i][0], NULL));
        check_text(list_names(table), filters[i][1]);
    }
}

static void test_marks_follow_records(void)
{
    g_autoptr(Table) table = make_table();
    table_toggle_mark(table);
    table_toggle_mark(table);

    set_records(table, "[{'name':'web10'},{'name':'a'},{'name':'a'},{'name':'web2','size':1}]");
    g_assert_cmpstr(wire_get_string(table_record_at_cursor(table), "name", ""), ==, "web10");
    g_autoptr(json_t) marked = table_selected_records(table);
    g_assert_cmpuint(json_array_size(marked), ==, 1);
    g_assert_cmpint(wire_get_integer(json_array_get(marked, 0), "size", 0), ==, 1);
    check_text(list_names(table), "a a web2 web10");
}

static void test_draw(void)
{
    g_autoptr(Table) table = make_table();
    TestTerminal *terminal = test_terminal_new(16, 60);
    Screen *screen = test_terminal_screen(terminal, NULL, NULL);

    g_assert_true(screen_begin_frame(screen));
    table_draw(table, screen, (Box){0, 0, 3, 36});
    screen_end_frame(screen);
    test_terminal_read(terminal);
    g_autofree char *row = test_terminal_row(terminal, 2);
    g_assert_true(g_regex_match_simple("^  web2 +1(.0)? MiB  ■{10} 100%$", row, 0, 0));

    GString *note = g_string_new(NULL);
    table_append_overflow_note(table, note);
    check_text(g_string_free(note, FALSE), "1 more   l: 1 more column");
    screen_close(screen);
    test_terminal_free(terminal);
}

static void test_refusal_once(void)
{
    g_autoptr(json_t) outcomes = json_array();
    for (char name[] = "a"; *name < 'f'; ++*name) {
        g_autofree char *reason = g_strconcat(name, " is running", NULL);
        outcomes_add(outcomes, name, "failed", reason);
    }
    outcomes_add(outcomes, "web", "done", NULL);
    outcomes_add(outcomes, "db", "failed", "db is locked");

    check_text(outcomes_summarize(outcomes, "failed"),
               "a, b, c and 2 more: each is running; db is locked");
}

int main(int argc, char **argv)
{
    (void)setlocale(LC_ALL, "C.UTF-8");
    g_setenv("LC_ALL", "C.UTF-8", TRUE);
    g_test_init(&argc, &argv, NULL);

    g_test_add_func("/tui-table/shorten", test_shorten);
    g_test_add_func("/tui-table/every-width", test_every_width);
    g_test_add_func("/tui-table/sort-and-filter", test_sort_and_filter);
    g_test_add_func("/tui-table/marks", test_marks_follow_records);
    g_test_add_func("/tui-table/draw", test_draw);
    g_test_add_func("/tui-table/refusal-once", test_refusal_once);
    return g_test_run();
}
