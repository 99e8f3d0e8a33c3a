/* Pages of read-only text: a guest's definition, and a node's hardware. */
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/app/core/core.h"
#include "tui/app/summary/describe_node.h"
#include "tui/widget/panel.h"

enum { DEADLINE = 20000 /* ms */ };

enum { RETRY = 5 /* seconds after a failure */ };

typedef struct {
    const char *method;
    const char *title; /* before the object's name */
    void (*show)(Pager *pager, const json_t *answer, const GlyphSet *glyphs);
    gint64 again; /* refresh interval in seconds; 0: fetched once */
} TextKind;

typedef struct {
    Console *console;
    const TextKind *kind;
    InventoryRef subject;
    json_t *params;
    Pager *pager;
    ClusterCall *ask;
    gint64 asked; /* monotonic */
    char *trouble;
} TextView;

static void on_text_loaded(const json_t *result, const GError *error, gpointer user)
{
    TextView *view = user;
    view->ask = NULL;
    text_replace_with_copy(&view->trouble, error ? error->message : NULL);
    if (!error)
        view->kind->show(view->pager, result, screen_glyphs(view->console->screen));
    console_queue_redraw(view->console);
}

static void text_view_tick(gpointer data)
{
    TextView *view = data;
    const Model *model = console_inventory(view->console);
    const gint64 now = g_get_monotonic_time();
    const gint64 again = (view->trouble ? RETRY : view->kind->again) * G_USEC_PER_SEC;
    if (view->ask || (view->asked && (!again || now - view->asked < again)))
        return;

    /* If the guest's node is unreachable, ask another: all cluster nodes have the
     * definition. */
    guint node = view->subject.kind == OBJECT_GUEST
                     ? model_choose_node_to_query(model, view->subject.node)
                     : view->subject.node;
    view->asked = now;
    view->ask = cluster_call(console_current_cluster(view->console), node, view->kind->method,
                             json_incref(view->params), DEADLINE, on_text_loaded, view);
}

/* Steals params. */
static gpointer text_view_open(Console *console, const InventoryRef *subject,
                               const TextKind *kind, json_t *params)
{
    TextView *view = g_new(TextView, 1);
    *view = (TextView){console, kind, *subject, params, pager_new(false)};
    text_view_tick(view);
    return view;
}

static void text_view_close(gpointer data)
{
    TextView *view = data;
    cluster_call_cancel(&view->ask);
    pager_free(view->pager);
    json_decref(view->params);
    g_free(view->trouble);
    g_free(view);
}

static void text_view_draw(gpointer data, Screen *screen, Box box)
{
    const TextView *view = data;
    if (view->trouble || pager_is_empty(view->pager))
        panel_draw_placeholder(screen, box,
                               view->trouble ? view->trouble
                               : view->ask   ? "Waiting for an answer."
                                             : "It is empty.");
    else
        pager_draw(view->pager, screen,
                   (Box){box.row, box.column + 1, box.rows, box.columns - 2});
}

static bool text_view_handle_key(gpointer data, Key key)
{
    const TextView *view = data;
    return !pager_is_empty(view->pager) && pager_handle_key(view->pager, key);
}

static void text_view_fill_heading(gpointer data, ViewHeading *out)
{
    const TextView *view = data;
    const Model *model = console_inventory(view->console);
    const ModelObject *object = inventory_ref_resolve(&view->subject, model);
    g_snprintf(out->title, sizeof out->title, "%s %s", view->kind->title,
               object ? model_object_display_name(model, object) : view->subject.id);
}

static void text_view_append_status(gpointer data, GString *out)
{
    const TextView *view = data;
    if (!pager_is_empty(view->pager))
        pager_append_status(view->pager, out);
}

static const char *const *text_view_key_hints(gpointer data)
{
    static const char *const keys[] = {"/", "search", NULL};
    const TextView *view = data;

    return pager_is_empty(view->pager) ? NULL : keys;
}

#define TEXT_VIEW                                                                              \
    .close = text_view_close, .draw = text_view_draw, .handle_key = text_view_handle_key,      \
    .key_hints = text_view_key_hints, .tick = text_view_tick,                                  \
    .fill_heading = text_view_fill_heading, .append_status = text_view_append_status

static void load_definition_into_pager(Pager *pager, const json_t *answer,
                                       const GlyphSet *glyphs)
{
    pager_set_text(pager, guest_definition_result(answer).text);
}

static gpointer open_guest_definition_view(Console *console, const InventoryRef *subject)
{
    static const TextKind kind = {.method = "guest.definition",
                                  .title = "Definition of",
                                  .show = load_definition_into_pager};
    return text_view_open(console, subject, &kind, json_pack("{s:s}", "guest", subject->id));
}

static gpointer open_unsaved_view(Console *console, const InventoryRef *subject)
{
    static const TextKind kind = {.method = "node.unsaved",
                                  .title = "Unsaved definitions of",
                                  .show = load_definition_into_pager};
    return text_view_open(console, subject, &kind, NULL);
}

static void show_node_hardware(Pager *pager, const json_t *answer, const GlyphSet *glyphs)
{
    g_autoptr(Page) page = page_new(glyphs);
    describe_node_hardware(page, answer);
    page_load_into_pager(page, pager);
}

static gpointer node_hardware_open(Console *console, const InventoryRef *subject)
{
    static const TextKind kind = {
        .method = "node.show", .title = "Machine of", .show = show_node_hardware, .again = 2};
    return text_view_open(console, subject, &kind, NULL);
}

const ViewClass view_definition = {
    .name = "definition", .title = "Definition", .open = open_guest_definition_view, TEXT_VIEW};
const ViewClass view_unsaved = {
    .name = "unsaved", .title = "Unsaved definitions", .open = open_unsaved_view, TEXT_VIEW};
const ViewClass view_machine = {
    .name = "machine", .title = "Machine", .open = node_hardware_open, TEXT_VIEW};
