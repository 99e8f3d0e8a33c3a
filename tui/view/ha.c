/* The guests under high availability: what each is to do, what it does, whether it is
 * protected, and where it could not go. Asked of action_member(). The acts of guests work on
 * the row of the cursor. */
#include "tui/app/console_private.h"

#include "backend/wire/message.h"
#include "tui/view/answer.h"
#include "tui/view/list.h"

#include <string.h>

enum { REASON_ROWS = 3 };

static const int widths[] = {9, 14, 10, 8, 8, 8, 11, 0};

typedef struct {
    List list;
    Answer answer; /* of ha.list */
} HaView;

static void ha_tick(gpointer data)
{
    HaView *view = data;
    const ModelNode *node = action_member(console_model(view->answer.console), NULL);
    if (node)
        answer_refresh(&view->answer, node->base.node, "ha.list");
}

static gpointer ha_open(Console *console, const Subject *subject)
{
    HaView *view = g_new0(HaView, 1);
    view->answer.console = console;
    ha_tick(view);
    return view;
}

static void ha_close(gpointer data)
{
    HaView *view = data;
    answer_clear(&view->answer);
    g_free(view);
}

static const json_t *entries_of(const HaView *view)
{
    return json_object_get(view->answer.value, "guests");
}

static ModelGuest *guest_at(const HaView *view, guint index)
{
    const char *id = wire_get_string(json_array_get(entries_of(view), index), "id", NULL);
    return id ? model_find_guest(console_model(view->answer.console), id) : NULL;
}

static char *say_unfit(const json_t *entry)
{
    const json_t *nodes = json_object_get(entry, "unfit");
    GString *text = g_string_new(NULL);
    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (json_is_string(json_array_get(nodes, i)))
            g_string_append_printf(text, "%s ", json_string_value(json_array_get(nodes, i)));
    return g_string_free(text, FALSE);
}

static void draw_entry(const HaView *view, Screen *screen, Box line, guint index)
{
    const json_t *entry = json_array_get(entries_of(view), index);
    const ModelGuest *guest = guest_at(view, index);
    const char *wanted = guest_state_name(
        wire_get_boolean(entry, "wanted", FALSE) ? GUEST_STATE_RUNNING : GUEST_STATE_STOPPED);
    const char *state =
        guest && !guest->base.recalled &&
                !model_is_stale(console_model(view->answer.console), &guest->base, NULL)
            ? guest_state_name((GuestState)guest->state)
            : "unknown";
    g_autofree char *priority =
        g_strdup_printf("%d", (int)wire_get_integer(entry, "priority", 0));
    g_autofree char *unfit = say_unfit(entry);
    const char *const cells[] = {wire_get_string(entry, "id", "?"),
                                 wire_get_string(entry, "name", ""),
                                 wire_get_string(entry, "node", ""),
                                 wanted,
                                 state,
                                 priority,
                                 wire_get_string(entry, "state", ""),
                                 unfit};
    gboolean warns = *unfit || *wire_get_string(entry, "reason", "");
    Role role = strcmp(wanted, state) != 0 ? ROLE_ERROR : warns ? ROLE_WARNING : ROLE_TEXT;
    list_draw_cells(screen, line, widths,
                    list_draw_cursor(&view->list, screen, line.row, index), role, cells);
}

/* Of the guest at the cursor; it is too long for a column. */
static void draw_reason(const HaView *view, Screen *screen, int row, int columns)
{
    const char *rest =
        wire_get_string(json_array_get(entries_of(view), view->list.at), "reason", "");
    for (int i = 0; i < REASON_ROWS && *rest; i++) {
        const char *end = rest + strlen(rest);
        if (i < REASON_ROWS - 1 && end - rest > columns)
            end = g_strrstr_len(rest, MAX(columns, 0), " ");
        g_autofree char *line = end ? g_strndup(rest, (gsize)(end - rest)) : g_strdup(rest);
        draw_text(screen, row + i, 1, columns, ROLE_WARNING, line);
        rest = end && *end ? end + 1 : "";
    }
}

static void ha_draw(gpointer data, Screen *screen, Box box)
{
    static const char *const titles[] = {"Guest", "Name",     "Node", "Wanted",
                                         "State", "Priority", "HA",   "Not on"};
    HaView *view = data;
    const json_t *drained = json_object_get(view->answer.value, "maintenance");
    guint count = (guint)json_array_size(entries_of(view));
    int end = box.row + box.rows;
    if (view->answer.trouble)
        draw_text(screen, box.row++, 1, box.columns - 2, ROLE_WARNING, view->answer.trouble);
    for (size_t i = 0; i < json_array_size(drained) && (int)i < box.rows / 2; i++)
        draw_printf(screen, box.row++, 1, box.columns - 2, ROLE_WARNING,
                    "%s is in maintenance, and gets no guests",
                    wire_get_string(json_array_get(drained, i), "node", "?"));
    if (count == 0) {
        draw_text(screen, box.row, 1, box.columns - 2, ROLE_DIM,
                  view->answer.value
                      ? "No guest is under high availability: H on a guest puts it there"
                      : "loading");
        return;
    }
    list_draw_cells(screen, box, widths, ROLE_HEADING, ROLE_HEADING, titles);
    end -= REASON_ROWS;
    list_settle(&view->list, count, MAX(end - box.row - 1, 1));
    box.row++;
    for (guint i = view->list.top; i < count && box.row < end; i++, box.row++)
        draw_entry(view, screen, box, i);
    draw_reason(view, screen, end, box.columns - 2);
}

static bool ha_key(gpointer data, Key key)
{
    HaView *view = data;
    return list_key(&view->list, (guint)json_array_size(entries_of(view)), key);
}

static ModelObject *ha_object(gpointer data)
{
    const HaView *view = data;
    ModelGuest *guest = guest_at(view, view->list.at);
    return guest ? &guest->base : NULL;
}

const ViewClass view_ha = {.name = "ha",
                           .title = "High availability",
                           .top = true,
                           .open = ha_open,
                           .close = ha_close,
                           .draw = ha_draw,
                           .key = ha_key,
                           .object = ha_object,
                           .tick = ha_tick};
