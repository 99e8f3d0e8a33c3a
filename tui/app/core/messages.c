#include "tui/app/core/messages.h"

#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/task_text.h"
#include "tui/app/action/remedy.h"
#include "tui/app/core/core.h"
#include "tui/app/page/sections.h"

enum { MESSAGE_TIME = 12 /* seconds */, MESSAGES_MAX = 200 };

struct StatusLine {
    char *message; /* the message being shown, or NULL */
    Role message_role;
    bool message_answers_dialog;
    json_t *remedy; /* action/remedy.h: that of the last error, or NULL */
    const char *remedy_label;
    InventoryRef remedy_task; /* the task that caused that error; its id may be empty */
};

static void message_free(gpointer data)
{
    Message *message = data;
    g_free(message->text);
    json_decref(message->remedy);
    json_decref(message->outcomes);
    g_free(message);
}

void console_init_messages(Console *console)
{
    console->messages = g_ptr_array_new_with_free_func(message_free);
    console->status = g_new0(struct StatusLine, 1);
}

void console_free_messages(Console *console)
{
    g_clear_pointer(&console->messages, g_ptr_array_unref);
    g_free(console->status->message);
    json_decref(console->status->remedy);
    g_clear_pointer(&console->status, g_free);
}

void console_show_message(Console *console, const Message *message)
{
    g_free(console->status->message);
    /* Rewording a message for the command palette needs the cluster model, which does not exist
     * yet for start-up warnings. */
    console->status->message =
        console->view_count
            ? command_line_reword_for_palette(console_inventory(console), message->text)
            : g_strdup(message->text);
    console->status->message_role = message->role;
    console->status->message_answers_dialog = false;

    if (message->role != ROLE_TEXT)
        console_offer_remedy(
            console, message->remedy,
            message->role == ROLE_ERROR && !console->overlays->len ? &message->task : NULL);
    console->message_until = g_get_monotonic_time() + (gint64)MESSAGE_TIME * G_USEC_PER_SEC;
    console_queue_redraw(console);
}

void message_show_and_record(Console *console, Role role, char *text, gconstpointer about,
                             const InventoryRef *task, const json_t *remedy)
{
    GPtrArray *all = console->messages;
    for (guint i = all->len; about && i-- > 0;)
        if (((const Message *)all->pdata[i])->about == about)
            g_ptr_array_remove_index(all, i);
    if (all->len == MESSAGES_MAX)
        g_ptr_array_remove_index(all, 0);

    Message *message = g_new(Message, 1);
    *message = (Message){.when = wire_now_unix_seconds(),
                         .role = role,
                         .text = text,
                         .about = about,
                         .task = task ? *task : (InventoryRef){0},
                         .remedy = json_deep_copy(remedy)};
    g_ptr_array_add(all, message);

    console_show_message(console, message);
}

void console_notify(Console *console, Role role, const char *format, ...)
{
    message_show_and_record(console, role, TEXT_FROM_ARGUMENTS(format), NULL, NULL, NULL);
}

void console_show_warnings(Console *console, const GPtrArray *warnings)
{
    PTR_EACH (const char, warning, warnings)
        console_notify(console, ROLE_WARNING, "%s", warning);
}

void console_show_refusal(Console *console, const Action *action, const char *name,
                          const char *reason)
{
    g_autoptr(json_t) params = action->command == DO_NONE && action->params
                                   ? json_loads(action->params, 0, NULL)
                                   : NULL;
    g_autofree char *title =
        name && action->method && action->where & ON_GUEST
            ? task_text_format_title(&(TaskTextFacts){action->method, name, params})
            : NULL;
    g_autofree char *wanted =
        title ? task_text_lowercase_first(title) : g_strdup(action->label);
    if (action_opens_object(action))
        console_notify(console, ROLE_WARNING, "No %s%s%s: %s", action->label,
                       name ? " of " : "", name ? name : "", reason);
    else
        console_notify(console, ROLE_WARNING, "Can't %s: %s", wanted, reason);
}

void console_show_error(Console *console, const char *title, const char *text)
{
    g_autofree char *reworded =
        command_line_reword_for_palette(console_inventory(console), text);
    console_push_overlay(console, form_new(&(FormSetup){.title = title, .text = reworded}));
}

ShownMessage console_get_shown_message(const Console *console)
{
    const struct StatusLine *status = console->status;
    return (ShownMessage){status->message, status->message_role, status->message_answers_dialog,
                          status->remedy_label};
}

void console_hide_message(Console *console)
{
    g_clear_pointer(&console->status->message, g_free);
}

void console_extend_message(Console *console, const char *more)
{
    text_set_printf(&console->status->message, "%s%s", console->status->message, more);
}

void console_show_message_in_dialog(Console *console)
{
    console->status->message_answers_dialog = true;
}

/* ---- the remedy's key ---- */

static CommandLine *resolve_for_selection(Console *console, const json_t *remedy)
{
    if (!remedy || !console->view_count)
        return NULL;

    g_autoptr(GPtrArray) selected = console_selected_objects(console);
    const ModelObject *subject = selected->len == 1 ? selected->pdata[0] : NULL;
    return remedy_resolve_for_error(console_inventory(console), remedy, subject);
}

void console_offer_remedy(Console *console, const json_t *remedy, const InventoryRef *task)
{
    wire_json_unref_and_set(&console->status->remedy, json_deep_copy(remedy));
    console->status->remedy_task = task ? *task : (InventoryRef){0};

    g_autoptr(CommandLine) line = resolve_for_selection(console, remedy);
    if (line)
        console->status->remedy_label = line->action ? line->action->label : line->view->title;
    else
        console->status->remedy_label = *console->status->remedy_task.id ? "its log" : NULL;
}

bool console_handle_suggested_fix_key(Console *console, Key key)
{
    g_autoptr(json_t) remedy = g_steal_pointer(&console->status->remedy);
    const bool offered = console->status->remedy_label != NULL;
    console->status->remedy_label = NULL;
    if (!offered || key != REMEDY_KEY)
        return false;

    g_autoptr(CommandLine) line = resolve_for_selection(console, remedy);
    if (line)
        console->hooks->run_command_line(console, line, false);
    else if (*console->status->remedy_task.id)
        console_open_view(console, view_registry_get()->of_object[OBJECT_TASK],
                          &console->status->remedy_task);
    return true;
}
