#include "tui/prompt/ask.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "tui/screen/edit.h"
#include "tui/screen/stop.h"
#include "tui/screen/text.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

enum { LINE_MAX_LENGTH = 4096, INTERRUPT = 3, SUSPEND = 26 /* Ctrl-C and Ctrl-Z */ };

static void write_terminal(int terminal, const char *text)
{
    g_autofree char *clean = text_sanitize(text);
    (void)!write(terminal, clean, strlen(clean));
}

/* Prints a prompt and reads one line. Returns NULL at end of file or on Ctrl-C. Signal keys are
 * disabled and end the line instead, so that the terminal is always restored here; after Ctrl-Z
 * and fg the prompt is repeated. Setting the terminal mode discards type-ahead, as ssh does.
 * That happens before the prompt is printed, so an answer to a visible prompt is never
 * discarded. */
static char *prompt_line(int terminal, const char *question, gboolean echo)
{
    struct termios before, now;
    if (tcgetattr(terminal, &before) != 0)
        return NULL;

    now = before;
    now.c_lflag &= ~(tcflag_t)ISIG;
    now.c_lflag |= ICANON | IEXTEN;
    now.c_cc[VEOL] = INTERRUPT;
    now.c_cc[VEOL2] = SUSPEND;
    if (!echo)
        now.c_lflag &= ~(tcflag_t)(ECHO | ECHONL);

    char line[LINE_MAX_LENGTH];
    ssize_t got;
    for (;;) {
        (void)tcsetattr(terminal, TCSAFLUSH, &now);
        write_terminal(terminal, question);
        got = read(terminal, line, sizeof line - 1);
        (void)tcsetattr(terminal, TCSAFLUSH, &before);
        if (got <= 0 || line[got - 1] != SUSPEND)
            break;
        (void)!write(terminal, "\n", 1);
        job_control_suspend_own_group();
    }
    if (!echo || got <= 0 || line[got - 1] != '\n')
        (void)!write(terminal, "\n", 1);

    char *answer = NULL;
    if (got > 0 && !memchr(line, INTERRUPT, (size_t)got)) {
        line[got] = '\0';
        line[strcspn(line, "\r\n")] = '\0';
        answer = g_strdup(line);
    }
    explicit_bzero(line, sizeof line);
    return answer;
}

static char *format_prompt_label(const char *label)
{
    if (g_str_has_suffix(label, " "))
        return g_strdup(label);
    return g_strconcat(label, g_str_has_suffix(label, ":") ? " " : ": ", NULL);
}

gboolean prompts_are_shown_in_tui_dialog(void)
{
    return g_getenv(ASK_DIALOG_VARIABLE) != NULL;
}

/* Sends the question to the console, and takes ownership of it. Returns a new array of answers,
 * or NULL for no. */
static json_t *send_question_to_console(AskQuestion question)
{
    g_autoptr(json_t) object = ask_question_json(&question);
    g_autofree char *text = json_dumps(object, JSON_COMPACT);
    g_autofree char *line = NULL;
    size_t capacity = 0;

    /* Earlier output may have left a line unterminated. */
    (void)printf("\n%c%s\n", ASK_DIALOG_MARK, text);
    (void)fflush(stdout);

    if (getline(&line, &capacity, stdin) <= 0)
        return NULL;
    json_t *answers = json_loads(line, 0, NULL);
    explicit_bzero(line, capacity);
    return answers;
}

void ask_add_affected_guests(const json_t *guests)
{
    if (!json_array_size(guests))
        return;

    g_autofree char *text = json_dumps(guests, JSON_COMPACT);
    (void)printf("%c{\"guests\":%s}\n", ASK_DIALOG_MARK, text);
}

static char **prompt_in_console(const Prompt *prompt)
{
    g_autoptr(json_t) fields = json_array();
    for (guint i = 0; i < prompt->count; i++)
        json_array_append_new(fields, ask_field_json(&(AskField){prompt->fields[i].label,
                                                                 prompt->fields[i].echo}));

    g_autoptr(json_t) given = send_question_to_console(
        (AskQuestion){.title = prompt->title, .text = prompt->instruction, .fields = fields});
    if (!given || json_array_size(given) != prompt->count)
        return NULL;

    char **answers = g_new0(char *, prompt->count + 1);
    for (guint i = 0; i < prompt->count; i++)
        answers[i] = g_strdup(json_string_value(json_array_get(given, i)));
    return answers;
}

static char *ask_yes_or_no_on_terminal(const char *question, int seconds)
{
    g_autoptr(GString) whole = g_string_new(question);
    g_string_append(whole, " [y/N] ");
    if (seconds)
        g_string_append_printf(whole, "(undone in %d s) ", seconds);
    return ask_line(whole->str);
}

char *ask_yes_or_no(const char *question, int seconds)
{
    if (!prompts_are_shown_in_tui_dialog())
        return ask_yes_or_no_on_terminal(question, seconds);

    g_autoptr(json_t) agreed = send_question_to_console(
        (AskQuestion){.text = question + strspn(question, "\n"), .seconds = seconds});
    return g_strdup(agreed ? "y" : "n");
}

AskAnswer ask_yes_no_or_change(const char *question, gboolean changeable)
{
    if (prompts_are_shown_in_tui_dialog()) {
        g_autoptr(json_t) answer = send_question_to_console(
            (AskQuestion){.text = question + strspn(question, "\n"), .change = changeable});
        return !answer ? ASK_NO : json_array_size(answer) ? ASK_CHANGE : ASK_YES;
    }

    g_autofree char *whole = g_strconcat(
        question, changeable ? " [y/N, or c to change the plan] " : " [y/N] ", NULL);
    g_autofree char *line = ask_line(whole);
    const char letter = line ? g_ascii_tolower(*g_strstrip(line)) : 'n';
    return letter == 'y' ? ASK_YES : letter == 'c' && changeable ? ASK_CHANGE : ASK_NO;
}

json_t *ask_select_items(const char *title, json_t *items)
{
    return send_question_to_console((AskQuestion){.title = title, .marks = items});
}

char *ask_in_editor(const char *text, const char *name, gsize max, GError **error)
{
    if (!prompts_are_shown_in_tui_dialog())
        return edit_text(text, name, max, error);

    g_autoptr(json_t) answer =
        send_question_to_console((AskQuestion){.edit = text, .name = name, .max = (gint64)max});
    const char *edited = json_string_value(json_array_get(answer, 0));
    const char *reason = json_string_value(json_array_get(answer, 1));
    if (!edited)
        return wire_fail_null(error, WIRE_ERROR_CANCELLED, "%s",
                              reason ? reason : "nothing was changed");
    return g_strdup(edited);
}

/* Under `su -c`, standard input is a terminal, but there is no controlling one. */
static int open_terminal(void)
{
    const int terminal = open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC);
    if (terminal >= 0 || !isatty(STDIN_FILENO))
        return terminal;
    return fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0);
}

static char *prompt_on_terminal(const char *question, gboolean echo)
{
    g_auto(Descriptor) terminal = open_terminal();
    if (terminal < 0)
        return NULL;
    return prompt_line(terminal, question, echo);
}

gboolean ask_can_prompt_user(void)
{
    if (prompts_are_shown_in_tui_dialog())
        return TRUE;
    g_auto(Descriptor) terminal = open_terminal();
    return terminal >= 0;
}

AskAnswers ask_on_terminal(const Prompt *prompt)
{
    if (prompts_are_shown_in_tui_dialog())
        return prompt_in_console(prompt);

    g_auto(Descriptor) terminal = open_terminal();
    if (terminal < 0)
        return NULL;

    g_autofree char *head = g_strconcat(prompt->title, "\n", prompt->instruction,
                                        *prompt->instruction ? "\n" : "", NULL);
    write_terminal(terminal, head);

    g_auto(AskAnswers) answers = g_new0(char *, prompt->count + 1);
    for (guint i = 0; i < prompt->count; i++) {
        g_autofree char *question = format_prompt_label(prompt->fields[i].label);
        answers[i] = prompt_line(terminal, question, prompt->fields[i].echo);
        if (!answers[i])
            return NULL;
    }
    return g_steal_pointer(&answers);
}

char *ask_line(const char *question)
{
    return prompt_on_terminal(question, TRUE);
}

/* Reads no further than the line's end: what follows may be a file for another option. Returns
 * NULL at the end of the input. The caller checks the length, which is above any row's limit if
 * the line was cut. */
static char *read_secret_line(void)
{
    enum { SECRET_MAX = 1 << 20 };
    g_autoptr(GString) line = g_string_new(NULL);
    char byte = '\0';
    while (byte != '\n' && line->len <= SECRET_MAX) {
        if (!io_read_all(STDIN_FILENO, &byte, 1))
            break;
        g_string_append_c(line, byte);
    }
    if (line->len == 0)
        return NULL;

    const char *secret = text_skip_bom(line->str);
    return g_strndup(secret, strcspn(secret, "\r\n"));
}

char *ask_secret(const char *label)
{
    if (!isatty(STDIN_FILENO))
        return read_secret_line();

    g_autofree char *question = format_prompt_label(label);
    return prompt_on_terminal(question, FALSE);
}

void secret_wipe_and_free(char *secret)
{
    if (secret)
        explicit_bzero(secret, strlen(secret));
    g_free(secret);
}
