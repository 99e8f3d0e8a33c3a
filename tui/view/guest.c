/* One guest: its tabs. */
#include "tui/app/console_private.h"

#include "backend/wire/message.h"
#include "tui/view/describe_guest.h"
#include "tui/view/guest_pages.h"
#include "tui/view/object_summary.h"
#include "tui/view/tabbed.h"
#include "tui/widget/panel.h"

enum { DEADLINE = 20000 /* ms */ };

/* ---- tabs that are a text ---- */

typedef struct {
    Console *console;
    Pager *pager;
    Ask *ask;
    void (*show)(Page *page, const json_t *answer); /* NULL: the answer's text */
} TextTab;

static void on_text(const json_t *result, const GError *error, gpointer user)
{
    TextTab *tab = user;
    g_autoptr(Page) page = page_new(screen_glyphs(tab->console->screen));
    tab->ask = NULL;
    if (error || !tab->show) {
        pager_set(tab->pager, error ? error->message : wire_get_string(result, "text", ""));
    } else {
        tab->show(page, result);
        page_show(page, tab->pager);
    }
    console_changed(tab->console);
}

static TextTab *text_open(Console *console, const Subject *subject, const char *method,
                          const char *parameter)
{
    TextTab *tab = g_new0(TextTab, 1);
    tab->console = console;
    tab->pager = pager_new(false);
    tab->ask = cluster_ask(console_cluster(console),
                           model_node_spokesman(console_model(console), subject->node), method,
                           json_pack("{s:s}", parameter, subject->id), DEADLINE, on_text, tab);
    return tab;
}

static void text_close(gpointer data)
{
    TextTab *tab = data;
    ask_drop(&tab->ask);
    pager_free(tab->pager);
    g_free(tab);
}

static void text_draw(gpointer data, Screen *screen, Box box)
{
    const TextTab *tab = data;
    if (tab->ask)
        panel_say_empty(screen, box, "loading");
    else
        pager_draw(tab->pager, screen,
                   (Box){box.row, box.column + 1, box.rows, box.columns - 2});
}

static bool text_key(gpointer data, Key key)
{
    const TextTab *tab = data;
    return pager_key(tab->pager, key);
}

static void text_describe(gpointer data, GString *out)
{
    const TextTab *tab = data;
    pager_describe(tab->pager, out);
}

#define TEXT_TAB                                                                               \
    .close = text_close, .draw = text_draw, .key = text_key, .describe = text_describe

static gpointer definition_open(Console *console, const Subject *subject)
{
    return text_open(console, subject, "guest.definition", "guest");
}

static gpointer details_open(Console *console, const Subject *subject)
{
    TextTab *tab = text_open(console, subject, "guest.show", "guest");
    tab->show = describe_hardware;
    return tab;
}

static const ViewClass definition_tab = {.open = definition_open, TEXT_TAB};
static const ViewClass details_tab = {.open = details_open, TEXT_TAB};

/* ---- its tasks ---- */

typedef struct {
    Subject subject;
    Table *table;
} TasksTab;

static gpointer tasks_open(Console *console, const Subject *subject)
{
    TasksTab *tab = g_new0(TasksTab, 1);
    tab->subject = *subject;
    tab->table = table_new(console_model(console),
                           &(TableSetup){.kind = OBJECT_TASK,
                                         .columns = "created what owner how",
                                         .sort = "-created",
                                         .scope = subject_has_task,
                                         .user = &tab->subject,
                                         .empty = "No task yet. What you do to this guest "
                                                  "is listed here, with its log."});
    return tab;
}

static void tasks_close(gpointer data)
{
    TasksTab *tab = data;
    table_free(tab->table);
    g_free(tab);
}

static Table *tasks_table(gpointer data)
{
    const TasksTab *tab = data;
    return tab->table;
}

static void tasks_draw(gpointer data, Screen *screen, Box box)
{
    table_draw(tasks_table(data), screen, box);
}

static const ViewClass tasks_tab = {
    .open = tasks_open, .close = tasks_close, .draw = tasks_draw, .table = tasks_table};

static gpointer guest_open(Console *console, const Subject *subject)
{
    static const TabbedTab tabs[] = {
        {"Summary", &view_object_summary},
        {"Hardware", &view_guest_hardware},
        {"Snapshots", &view_guest_snapshots},
        {"Backups", &view_guest_backups},
        {"Tasks", &tasks_tab},
        {"Details", &details_tab},
        {"Definition", &definition_tab},
        {NULL, NULL},
    };
    return tabbed_open(console, subject, tabs);
}

const ViewClass view_guest = {
    .name = "guest", .title = "Guest", .where = IN_CHARTS, .open = guest_open, TABBED_VIEW};
