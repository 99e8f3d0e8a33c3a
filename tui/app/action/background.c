#include "tui/app/action/background.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/subprocess.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"
#include "tui/app/form/network_form.h"
#include "tui/app/panes.h"
#include "tui/model/parameter.h"
#include "tui/prompt/ask.h"
#include "tui/screen/edit.h"
#include "tui/widget/table_records.h"

#include <errno.h>
#include <glib-unix.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { OUTPUT_MAX = 1 << 16, LINE_MAX_BYTES = 8 << 20 /* a definition, as JSON */ };
enum { MARK_ALL = -1 };

typedef struct {
    Console *console;
    char *title;
    BackgroundEnd end;
    gpointer user;
    GPid pid; /* 0 once the child has exited */
    int socket;
    guint reading, reaping, ticking; /* GSource IDs, or 0 */
    GString *line;                   /* the incomplete next line */
    GString *output;                 /* output since the last question */
    char *progress;     /* the last output line that began with a carriage return, or NULL */
    char *error_text;   /* the child's error message, or NULL */
    json_t *remedy;     /* that error's remedy, or NULL */
    WireReason reason;  /* and its reason */
    Overlay *dialog;    /* NULL: hidden */
    char *question;     /* the pending question; NULL if the dialog only shows the output */
    gint64 deadline;    /* monotonic time at which the answer defaults to no; 0: never */
    json_t *checkboxes; /* items of a checkbox dialog, which shows no text; otherwise NULL */
    json_t *guests;     /* those that the plan in `output` affects */
    bool declined;      /* the user answered no to the last question */
} BackgroundCommand;

/* ---- arguments ---- */

/* Expands one word of the template. "--link0={link0}" is omitted if it has no value; "{nodes}"
 * may expand to several arguments. */
static bool expand_placeholder_into_argv(GPtrArray *argv, const char *word,
                                         const json_t *values, GError **error)
{
    const char *brace = strchr(word, '{');
    if (!brace) {
        g_ptr_array_add(argv, g_strdup(word));
        return true;
    }

    g_autofree char *name = g_strndup(brace + 1, strcspn(brace + 1, "}"));
    const json_t *value = json_object_get(values, name);
    g_autofree char *text = wire_parameter_to_text(&(WireParameter){0}, value);
    if (json_is_null(value))
        return wire_fail(error, WIRE_ERROR_UNREACHABLE,
                         "the node is reachable only through another node: run gantry on the "
                         "target node itself, or connect directly with 'gantry -H NODE'");

    /* Expand ~/ here, because the command does not run through a shell. */
    if (g_str_equal(name, "file") && text && g_str_has_prefix(text, "~/")) {
        g_ptr_array_add(argv, g_build_filename(g_get_home_dir(), text + 2, NULL));
        return true;
    }

    if (text && *text && brace > word)
        text_array_add_printf(argv, "%.*s%s", (int)(brace - word), word, text);
    g_auto(GStrv) parts = !text || brace > word  ? NULL
                          : json_is_array(value) ? g_strsplit_set(text, ", ", -1)
                                                 : g_strsplit(text, "\n", 1);
    for (char **part = parts; part && *part; part++) {
        if (!wire_text_check_not_option(*part, error))
            return false;
        if (**part)
            g_ptr_array_add(argv, g_strdup(*part));
    }
    return true;
}

char **background_command_build_argv(const Action *action, const json_t *params, const char *at,
                                     const char *member, const char *ssh_config, GError **error)
{
    g_autoptr(GPtrArray) argv = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(json_t) values = json_pack("{s:s?,s:s?}", "at", at, "member", member);
    (void)json_object_update_missing(values, (json_t *)(gintptr)params);

    g_ptr_array_add(argv, g_strdup("gantry"));
    if (ssh_config) {
        g_ptr_array_add(argv, g_strdup("-F"));
        g_ptr_array_add(argv, g_strdup(ssh_config));
    }

    SPLIT_EACH (word, action->params, " ")
        if (!expand_placeholder_into_argv(argv, word, values, error))
            return NULL;

    g_autoptr(GPtrArray) more = is_network_add_or_edit_form(action->form)
                                    ? parameters_to_cli_argv(action->form, params, true)
                                    : NULL;
    PTR_EACH (const char, word, more) {
        if (!wire_text_check_not_option(word, error))
            return NULL;
        g_ptr_array_add(argv, g_strdup(word));
    }
    return text_array_to_strv(g_steal_pointer(&argv));
}

/* ---- dialogs ---- */

static void show_progress(BackgroundCommand *self);

static char *progress_text(const BackgroundCommand *self)
{
    g_autofree char *output = g_strchomp(g_strdup(self->output->str));
    int left = (int)MAX((self->deadline - g_get_monotonic_time()) / G_USEC_PER_SEC, 0);
    g_autofree char *until =
        self->deadline ? g_strdup_printf(" Otherwise it is undone in %d s.", left) : NULL;

    if (!self->question && *output && self->progress)
        return g_strconcat(self->progress, "\n\n", output, NULL);
    if (!self->question)
        return g_strdup(*output ? output : self->progress ? self->progress : "Please wait.");
    return g_strconcat(output, *output && *self->question ? "\n\n" : "", self->question, until,
                       NULL);
}

static void refresh_dialog(const BackgroundCommand *self)
{
    g_autofree char *text = progress_text(self);
    if (self->dialog && !self->checkboxes)
        form_set_text(self->dialog, text);
    console_queue_redraw(self->console);
}

/* Closes the dialog. Returns whether one was open. */
static bool close_dialog(BackgroundCommand *self)
{
    const Overlay *dialog = g_steal_pointer(&self->dialog);
    if (dialog)
        console_remove_overlay(self->console, dialog);
    return dialog != NULL;
}

/* Sends the answers to the child, taking ownership: an array of strings, or null for none. */
static void send_prompt_answers_to_command(BackgroundCommand *self, json_t *answers)
{
    char *line = json_dumps(answers, JSON_COMPACT | JSON_ENCODE_ANY);
    /* The command's process is waiting for the user's answers to its prompt. Write errors are
     * ignored: if the process has exited, that is reported when it is reaped. */
    if (line && io_write_text(self->socket, line))
        (void)io_write_text(self->socket, "\n");
    if (line)
        explicit_bzero(line, strlen(line));
    free(line);
    json_decref(answers);

    g_clear_handle_id(&self->ticking, g_source_remove);
    g_clear_pointer(&self->question, g_free);
    g_clear_pointer(&self->progress, g_free);
    g_string_truncate(self->output, 0);
    g_clear_pointer(&self->checkboxes, json_decref);
    self->deadline = 0;
    show_progress(self);
}

static void on_dialog_hidden(const char *const *answers, gpointer user)
{
    BackgroundCommand *self = user;
    self->dialog = NULL;
    console_notify(self->console, ROLE_TEXT, "%s: continues in the background", self->title);
}

static void on_user_interrupted_command(gpointer user)
{
    BackgroundCommand *self = user;
    self->dialog = NULL;
    self->declined = true;
    if (self->pid)
        (void)kill(self->pid, SIGINT);
}

static void show_progress(BackgroundCommand *self)
{
    g_autofree char *text = progress_text(self);
    self->dialog = form_new(&(FormSetup){.title = self->title,
                                         .text = text,
                                         .leave = "hide",
                                         .other = {.key = K_CTRL('c'),
                                                   .label = "give up",
                                                   .chosen = on_user_interrupted_command},
                                         .answer = on_dialog_hidden,
                                         .user = self});
    console_push_overlay(self->console, self->dialog);
}

static void on_prompt_answered(const char *const *answers, gpointer user)
{
    BackgroundCommand *self = user;
    self->dialog = NULL;
    self->declined = !answers;
    send_prompt_answers_to_command(
        self, answers ? wire_array_from_strv((char *const *)(gintptr)answers) : json_null());
}

static void on_change_button_pressed(gpointer user)
{
    BackgroundCommand *self = user;
    self->dialog = NULL;
    send_prompt_answers_to_command(self, json_pack("[s]", "change"));
}

static GPtrArray *list_checkbox_items(const char *typed, gpointer user)
{
    const BackgroundCommand *self = user;
    GPtrArray *items = picker_items_new();
    bool all_marked = true, singly = false;
    WIRE_EACH (ask_mark, one, self->checkboxes) {
        PickerItem *item = picker_add(items, (int)items->len, one.label, one.note);
        item->refusal = g_strdup(one.refusal);
        item->checked = one.marked;
        all_marked &= one.marked || one.refusal;
        singly |= one.singly;
    }

    if (items->len > 1 && !singly)
        picker_add(items, MARK_ALL, "all", NULL)->checked = all_marked;
    return items;
}

static void toggle_checkboxes(const json_t *checkboxes, const PickerItem *item)
{
    WIRE_EACH (ask_mark, one, checkboxes)
        if ((item->id == MARK_ALL || (size_t)item->id == EACH_INDEX(one)) && !one.refusal)
            wire_set_boolean(one.json, "marked", !item->checked);
}

/* Returns a new array, or NULL if nothing is marked. */
static json_t *list_marked_indexes(const json_t *checkboxes)
{
    g_autoptr(json_t) indexes = json_array();
    WIRE_EACH (ask_mark, one, checkboxes)
        if (one.marked)
            json_array_append_new(indexes, json_integer((json_int_t)EACH_INDEX(one)));
    return json_array_size(indexes) ? g_steal_pointer(&indexes) : NULL;
}

static bool on_checkbox_picker_event(PickerEvent what, const PickerItem *item, gpointer user)
{
    BackgroundCommand *self = user;
    g_autoptr(json_t) before = list_marked_indexes(self->checkboxes);
    /* If nothing is marked, Enter selects the item at the cursor. */
    if (what == PICKER_TOGGLED || (what == PICKER_CHOSEN && !before))
        toggle_checkboxes(self->checkboxes, item);
    if (what != PICKER_CHOSEN && what != PICKER_LEFT)
        return true;

    json_t *answer = what == PICKER_LEFT ? json_null() : list_marked_indexes(self->checkboxes);
    if (!answer)
        return false;
    self->dialog = NULL;
    self->declined = what == PICKER_LEFT;
    send_prompt_answers_to_command(self, answer);
    return true;
}

static void show_checkbox_picker(BackgroundCommand *self, const char *title)
{
    static const char *const keys[] = {"Space", "mark", "Enter", "go on", "Esc", "leave", NULL};
    self->dialog = picker_new(&(PickerSetup){.title = title,
                                             .toggles = true,
                                             .keys = keys,
                                             .items = list_checkbox_items,
                                             .picked = on_checkbox_picker_event,
                                             .user = self});
    console_push_overlay(self->console, self->dialog);
}

static gboolean on_tick(gpointer user)
{
    BackgroundCommand *self = user;
    refresh_dialog(self);
    if (g_get_monotonic_time() < self->deadline)
        return G_SOURCE_CONTINUE;

    self->ticking = 0;
    (void)close_dialog(self);
    send_prompt_answers_to_command(self, json_null());
    return G_SOURCE_REMOVE;
}

/* Runs the editor, which takes over the terminal. Meanwhile the background command's process
 * keeps its own connection alive. */
static void answer_prompt_in_editor(BackgroundCommand *self, AskQuestion question)
{
    g_autoptr(GError) error = NULL;
    screen_suspend(self->console->screen);
    g_autofree char *text =
        edit_text(question.edit, WIRE_OR(question, name, "text"), (gsize)question.max, &error);
    screen_resume(self->console->screen);
    send_prompt_answers_to_command(
        self, text ? json_pack("[o]", wire_json_string_new(text))
                   : json_pack("[n,o]", wire_json_string_new(error->message)));
}

/* Moves the affected guests into a new table. Returns NULL if there are none. */
static Table *take_affected_guests(const BackgroundCommand *self)
{
    static const ListColumn columns[] = {{"name", "Guest"}, {"text", "Plan", LIST_REASON}, {0}};
    if (!json_array_size(self->guests))
        return NULL;

    Table *table = table_new_for_records(&(RecordSetup){.columns = columns});
    table_set_records(table, self->guests);
    json_array_clear(self->guests);
    return table;
}

static void show_prompt(BackgroundCommand *self, AskQuestion question)
{
    const char *title = WIRE_OR(question, title, self->title);
    const gint64 seconds = question.seconds;
    bool watched = close_dialog(self);
    if (question.edit) {
        /* If the dialog was hidden, the user is typing in a view: open no editor. */
        if (watched)
            answer_prompt_in_editor(self, question);
        else
            send_prompt_answers_to_command(self, json_pack("[n,s]", "nothing was changed"));
        return;
    }
    wire_json_unref_and_set(&self->checkboxes, json_deep_copy(question.marks));
    if (self->checkboxes) {
        show_checkbox_picker(self, title);
        return;
    }
    text_replace_with_copy(&self->question, question.text);
    self->deadline = seconds ? g_get_monotonic_time() + seconds * G_USEC_PER_SEC : 0;
    if (seconds && !self->ticking)
        self->ticking = g_timeout_add_seconds(1, on_tick, self);
    g_autofree char *text = progress_text(self);
    FormSetup form = {.title = title,
                      .text = text,
                      .consent = question.fields ? "answer" : "yes",
                      .difference = true,
                      .uncalled = !watched,
                      .count = (guint)MIN(json_array_size(question.fields), FORM_FIELDS_MAX),
                      .answer = on_prompt_answered,
                      .user = self};

    g_autofree char *plan = g_strchomp(g_strdup(self->output->str));
    form.table = take_affected_guests(self);
    if (form.table) {
        form.text = plan;
        form.closing = self->question;
    }

    if (question.change) {
        form.other.key = 'c';
        form.other.label = "change the plan";
        form.other.chosen = on_change_button_pressed;
    }
    for (guint i = 0; i < form.count; i++) {
        const AskField field = ask_field(json_array_get(question.fields, i));
        form.fields[i] = (FormField){field.label, NULL, !field.echo};
    }
    self->dialog = form_new(&form);
    console_push_overlay(self->console, self->dialog);
}

/* ---- the child process ---- */

static void handle_command_output_line(BackgroundCommand *self, const char *line)
{
    g_autoptr(json_t) object = *line == ASK_DIALOG_MARK ? json_loads(line + 1, 0, NULL) : NULL;
    const AskQuestion question = ask_question(object);
    if (question.reason) {
        self->reason = wire_reason_from_name(question.reason);
        wire_json_unref_and_set(&self->remedy, remedy_copy_from(object));
        return;
    }
    if (question.guests) {
        JSON_EACH (guest, question.guests)
            json_array_append(self->guests, guest);
        return;
    }
    if (object && self->pid) {
        show_prompt(self, question);
        return;
    }
    if (*line == '\r') {
        text_replace_with_copy(&self->progress, line + 1);
        refresh_dialog(self);
        return;
    }

    if (g_str_has_prefix(line, "gantry: ")) {
        line += strlen("gantry: ");
        text_replace_with_copy(&self->error_text, line);
    }
    if (!object && (self->output->len || *line) && self->output->len < OUTPUT_MAX)
        g_string_append_printf(self->output, "%s\n", line);
    refresh_dialog(self);
}

/* Reads the child's available output. Returns FALSE at end of file. */
static bool read_lines(BackgroundCommand *self)
{
    char piece[8192];
    ssize_t size;
    while ((size = recv(self->socket, piece, sizeof piece, MSG_DONTWAIT)) > 0) {
        if (self->line->len < LINE_MAX_BYTES)
            g_string_append_len(self->line, piece, size);

        for (const char *end; (end = memchr(self->line->str, '\n', self->line->len));) {
            g_autofree char *line = g_strndup(self->line->str, (gsize)(end - self->line->str));
            g_string_erase(self->line, 0, end - self->line->str + 1);
            handle_command_output_line(self, line);
        }
    }
    return size < 0 && (errno == EAGAIN || errno == EINTR);
}

static gboolean on_readable(int socket, GIOCondition condition, gpointer user)
{
    BackgroundCommand *self = user;
    if (read_lines(self))
        return G_SOURCE_CONTINUE;
    self->reading = 0;
    return G_SOURCE_REMOVE;
}

static void finish_background_command(BackgroundCommand *self, const GError *error)
{
    Console *console = self->console;
    bool watched = close_dialog(self);
    console->pending -= console->pending > 0;
    console->background = g_slist_remove(console->background, self);

    g_clear_handle_id(&self->reading, g_source_remove);
    g_clear_handle_id(&self->reaping, g_source_remove);
    g_clear_handle_id(&self->ticking, g_source_remove);
    (void)close(self->socket);

    self->end(g_strchomp(self->output->str), error, watched, self->user);

    g_string_free(self->line, TRUE);
    g_string_free(self->output, TRUE);
    g_free(self->title);
    g_free(self->progress);
    g_free(self->error_text);
    json_decref(self->remedy);
    g_free(self->question);
    json_decref(self->checkboxes);
    json_decref(self->guests);
    g_free(self);
}

static void on_reaped(GPid pid, int status, gpointer user)
{
    BackgroundCommand *self = user;
    g_autoptr(GError) error = NULL;
    self->pid = 0;
    self->reaping = 0;
    (void)read_lines(self);

    if (status != 0)
        wire_error_set(&error, self->declined ? WIRE_ERROR_CANCELLED : WIRE_ERROR_FAILED, "%s",
                       self->error_text ? self->error_text
                                        : "the command failed without an error message");
    wire_error_take_remedy(&error, g_steal_pointer(&self->remedy));
    wire_error_set_reason(&error, self->reason);
    finish_background_command(self, error);
}

void background_sighup_all_commands(Console *console)
{
    while (console->background) {
        BackgroundCommand *self = console->background->data;
        (void)kill(self->pid, SIGHUP);
        self->dialog = NULL;
        finish_background_command(self, NULL);
    }
}

/* Detaches the child from the terminal, so nothing it starts can write over the console. */
static void detach_terminal(void)
{
    (void)setsid();
}

static bool spawn_child(char **argv, Consent consent, int socket, GPid *pid, GError **error)
{
    /* Use the running executable, since the file on disk may have been replaced. */
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_strv_builder_add(builder, "/proc/self/exe");
    g_strv_builder_addv(builder, (const char **)(gintptr)argv);
    g_autoptr(json_t) accepted = consent_to_json(consent);
    JSON_EACH (name, accepted)
        g_strv_builder_add_many(builder, "--accept", json_string_value(name), NULL);

    g_auto(GStrv) words = g_strv_builder_end(builder);
    g_auto(GStrv) environment =
        g_environ_setenv(g_get_environ(), ASK_DIALOG_VARIABLE, "1", TRUE);

    Subprocess child = {.interactive = TRUE,
                        .has_argv0 = TRUE,
                        .environment = (const char *const *)environment,
                        .errors = SUBPROCESS_ERRORS_TO_OUTPUT,
                        .set_up = detach_terminal};
    if (!subprocess_start(&child, (const char *const *)words, socket, socket, error))
        return false;

    *pid = child.pid;
    return true;
}

bool background_command_start(Console *console, const BackgroundRun *run, GError **error)
{
    int pair[2];
    GPid pid = 0;
    const Cluster *cluster = console_current_cluster(console);
    g_autofree char *at = cluster_get_ssh_host_if_direct(cluster, run->at),
                    *member = cluster_get_ssh_host_if_direct(cluster, run->member);
    g_autofree char *label = action_title(run->action);
    g_auto(GStrv) argv = background_command_build_argv(run->action, run->params, at, member,
                                                       console->options->ssh_config, error);
    if (!argv)
        return false;

    if (run->action->needs & RUN_IN_PANE) {
        const char *shown = run->action->needs & RUN_ON_VM ? "screen" : "output";
        g_autofree char *title = g_strdup_printf("%s of %s", shown, run->name);
        console_run_in_pane(console, title, argv);
        run->end(NULL, NULL, false, run->user);
        return true;
    }

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot start the command");
    g_auto(Descriptor) ours = pair[0];
    bool started = spawn_child(argv, run->consent, pair[1], &pid, error);
    (void)close(pair[1]);
    if (!started)
        return false;

    BackgroundCommand *self = g_new(BackgroundCommand, 1);
    *self = (BackgroundCommand){
        .console = console,
        .title = g_strconcat(label, run->name ? ": " : NULL, run->name, NULL),
        .end = run->end,
        .user = run->user,
        .pid = pid,
        .socket = g_steal_fd(&ours),
        .guests = json_array(),
        .line = g_string_new(NULL),
        .output = g_string_new(NULL)};

    self->reading =
        g_unix_fd_add(self->socket, G_IO_IN | G_IO_HUP | G_IO_ERR, on_readable, self);
    self->reaping = g_child_watch_add(pid, on_reaped, self);
    console->background = g_slist_prepend(console->background, self);
    console->pending++;
    show_progress(self);
    return true;
}
