/* Who did what: the audit of all nodes as one list, newest first. */
#include "backend/wire/phrase.h"
#include "backend/wire/task.h"
#include "tui/app/console_private.h"

#include "backend/wire/message.h"
#include "tui/model/audit.h"
#include "tui/model/verbs.h"
#include "tui/view/page.h"

#include <string.h>

enum { DEADLINE = 15000 /* ms */, AGAIN = 10 /* s */, ROWS = 500, WORDS_MAX = 200 };

typedef struct AuditView AuditView;

/* What one node answered. */
typedef struct {
    AuditView *view;
    char *node;
    json_t *entries; /* NULL: nothing yet */
    char *trouble;   /* why it did not answer; or NULL */
    Ask *ask;
} Part;

struct AuditView {
    Console *console;
    Pager *pager;
    GPtrArray *parts;
    gint64 asked; /* monotonic */
};

static void part_free(gpointer data)
{
    Part *part = data;
    ask_drop(&part->ask);
    json_decref(part->entries);
    g_free(part->trouble);
    g_free(part->node);
    g_free(part);
}

/* ---- the entries of all nodes as one list ---- */

static json_t *merge(const AuditView *view)
{
    g_autoptr(json_t) logs = json_object();
    for (guint i = 0; i < view->parts->len; i++) {
        const Part *part = view->parts->pdata[i];
        if (part->entries)
            json_object_set(logs, part->node, part->entries);
    }
    return audit_merge(logs, G_MAXSIZE);
}

/* "name=db2 node=node2", without what stands in a column of its own. */
static char *say_params(const json_t *params)
{
    GString *text = g_string_new(NULL);
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)params, key, value)
    {
        if (strcmp(key, "guest") == 0 || strcmp(key, "confirm") == 0 || text->len > WORDS_MAX)
            continue;
        g_autofree char *word = json_is_string(value)
                                    ? g_strdup(json_string_value(value))
                                    : json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
        g_string_append_printf(text, "%s%s=%s", text->len ? " " : "", key, word ? word : "?");
    }
    return g_string_free(text, FALSE);
}

/* What came of it: of a task, as the list of tasks has it. */
static char *say_result(const Model *model, const json_t *entry)
{
    const char *result = wire_get_string(entry, "result", "");
    const ModelNode *node = model_node_by_name(model, wire_get_string(entry, "node", ""));
    const ModelObject *task =
        node && *result ? model_find(model, node->base.node, OBJECT_TASK, result) : NULL;
    char text[256];
    if (!task)
        return g_strdup(task_id_check(result) ? "" : result);
    task_say_how((const ModelTask *)task, text, sizeof text);
    return g_strdup(text);
}

static void add_row(PageTable *table, const Model *model, const json_t *entry)
{
    const char *id = wire_get_string(entry, "object", "");
    const ModelGuest *guest = *id ? model_find_guest(model, id) : NULL;
    g_autofree char *params = say_params(json_object_get(entry, "params"));
    g_autofree char *result = say_result(model, entry);
    page_table_add(table, page_when(entry, "time"));
    page_table_add(table, g_strdup(wire_get_string(entry, "who", "?")));
    page_table_add(table, phrase_title_of(entry));
    page_table_add(table, g_strjoin(guest ? " " : "", id, guest ? guest->name : "", NULL));
    page_table_add(table, g_strdup(wire_get_string(entry, "node", "?")));
    page_table_add(table, g_strjoin(*result && *params ? "   " : "", result, params, NULL));
}

static void show(AuditView *view)
{
    static const char *const titles[] = {"When", "By", "What", "On", "Node", "Result", NULL};
    const Model *model = console_model(view->console);
    g_autoptr(Page) page = page_new(screen_glyphs(view->console->screen));
    g_autoptr(json_t) rows = merge(view);
    PageTable *table = page_table_new(titles);
    for (guint i = 0; i < view->parts->len; i++) {
        const Part *part = view->parts->pdata[i];
        g_autofree char *text =
            part->trouble ? g_strdup_printf("%s: %s", part->node, part->trouble) : NULL;
        if (text)
            page_line(page, ROLE_WARNING, text);
    }
    for (guint i = 0; i < json_array_size(rows); i++)
        add_row(table, model, json_array_get(rows, i));
    page_table_put(page, table);
    page_show(page, view->pager);
    console_changed(view->console);
}

/* ---- asking ---- */

static void on_entries(const json_t *result, const GError *error, gpointer user)
{
    Part *part = user;
    part->ask = NULL;
    g_clear_pointer(&part->trouble, g_free);
    if (error) {
        part->trouble = g_strdup(error->message);
    } else {
        json_decref(part->entries);
        part->entries = json_incref(json_object_get(result, "entries"));
    }
    show(part->view);
}

static Part *part_of(AuditView *view, const char *node)
{
    for (guint i = 0; i < view->parts->len; i++)
        if (g_strcmp0(((Part *)view->parts->pdata[i])->node, node) == 0)
            return view->parts->pdata[i];
    Part *part = g_new0(Part, 1);
    part->view = view;
    part->node = g_strdup(node);
    g_ptr_array_add(view->parts, part);
    return part;
}

static void ask(AuditView *view)
{
    const GPtrArray *nodes = model_objects(console_model(view->console), OBJECT_NODE);
    gint64 now = g_get_monotonic_time();
    if (view->asked && now - view->asked < (gint64)AGAIN * G_USEC_PER_SEC)
        return;
    view->asked = now;
    for (guint i = 0; i < nodes->len; i++) {
        const ModelNode *node = nodes->pdata[i];
        Part *part = part_of(view, node->name);
        if (!part->ask && node->connection == MODEL_CONNECTION_UP)
            part->ask =
                cluster_ask(console_cluster(view->console), node->base.node, "audit.list",
                            json_pack("{s:i}", "limit", ROWS), DEADLINE, on_entries, part);
    }
}

/* ---- the view ---- */

static gpointer audit_open(Console *console, const Subject *subject)
{
    AuditView *view = g_new0(AuditView, 1);
    view->console = console;
    view->pager = pager_new(false);
    view->parts = g_ptr_array_new_with_free_func(part_free);
    ask(view);
    return view;
}

static void audit_close(gpointer data)
{
    AuditView *view = data;
    g_ptr_array_unref(view->parts);
    pager_free(view->pager);
    g_free(view);
}

static void audit_draw(gpointer data, Screen *screen, Box box)
{
    const AuditView *view = data;
    if (pager_is_empty(view->pager))
        draw_text(screen, box.row + 1, 3, box.columns - 4, ROLE_DIM, "loading");
    else
        pager_draw(view->pager, screen, (Box){box.row, 1, box.rows, box.columns - 2});
}

static bool audit_key(gpointer data, Key key)
{
    const AuditView *view = data;
    return pager_key(view->pager, key);
}

static void audit_tick(gpointer data)
{
    ask(data);
}

static void audit_describe(gpointer data, GString *out)
{
    const AuditView *view = data;
    pager_describe(view->pager, out);
}

const ViewClass view_audit = {.name = "audit",
                              .title = "Who did what",
                              .top = true,
                              .open = audit_open,
                              .close = audit_close,
                              .draw = audit_draw,
                              .key = audit_key,
                              .tick = audit_tick,
                              .describe = audit_describe};
