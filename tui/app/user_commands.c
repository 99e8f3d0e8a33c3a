/* User-defined commands (commands: in config.yaml). They run on this machine, for one object at
 * a time, without a shell or a terminal. Their output is shown in a pager; leaving it
 * terminates any command that is still running. */
#include "tui/app/console_private.h"

#include "backend/base/each.h"
#include "backend/base/io.h"
#include "backend/base/subprocess.h"
#include "tui/app/user_commands.h"

#include <errno.h>
#include <fcntl.h>
#include <glib-unix.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

enum { LISTED = 8, PIECE = 16384, PIECES = 64 };

/* A requested command. Its argvs are built at once, since the objects may disappear. */
typedef struct {
    Console *console;
    char *name;
    GPtrArray *argvs; /* char ** */

    /* The following members are set once the command's output view is open. */
    Pager *pager;
    guint next; /* index into argvs */
    GPid pid;   /* 0 if no command is running */
    int output; /* the command's output pipe, or -1 */
    guint reading, waiting;
} UserCommandRun;

static void user_command_run_free(gpointer data)
{
    UserCommandRun *run = data;
    g_ptr_array_unref(run->argvs);
    g_free(run->name);
    g_free(run);
}

static void spawn_next_command(UserCommandRun *run);

/* Reads one chunk of output. Returns FALSE at end of file or on an error. */
static bool read_output(const UserCommandRun *run)
{
    char piece[PIECE];
    ssize_t got = read(run->output, piece, sizeof piece);
    if (got > 0)
        pager_append(run->pager, piece, (size_t)got);
    return got > 0 || (got < 0 && (errno == EINTR || errno == EAGAIN));
}

static gboolean on_output(gint descriptor, GIOCondition condition, gpointer user)
{
    UserCommandRun *run = user;
    console_queue_redraw(run->console);
    if (read_output(run))
        return G_SOURCE_CONTINUE;
    run->reading = 0;
    return G_SOURCE_REMOVE;
}

static void add_output_line(const UserCommandRun *run, Role role, const char *text)
{
    pager_add_line(run->pager, text, &(PagerStyle){.role = (guint8)role});
}

static void close_output_pipe(UserCommandRun *run)
{
    g_clear_handle_id(&run->reading, g_source_remove);
    io_close(&run->output);
}

static void on_command_exited(GPid pid, gint status, gpointer user)
{
    UserCommandRun *run = user;
    g_autofree char *text = NULL;

    /* Read only what is in the pipe now: a child of the command may keep it open. */
    struct pollfd output = {.fd = run->output, .events = POLLIN};
    for (int i = 0; run->reading && i < PIECES && poll(&output, 1, 0) > 0; i++)
        if (!read_output(run))
            break;
    close_output_pipe(run);
    run->pid = 0;
    run->waiting = 0;

    if (WIFSIGNALED(status))
        text = g_strdup_printf("ended by signal %d", WTERMSIG(status));
    else if (WEXITSTATUS(status) != 0)
        text = g_strdup_printf("exit status %d", WEXITSTATUS(status));
    if (text)
        add_output_line(run, ROLE_ERROR, text);

    spawn_next_command(run);
    console_queue_redraw(run->console);
}

/* Runs in the child. Creates a process group, so the command's descendants can be ended too. */
static void set_up_process_for_user_command(void)
{
    (void)setpgid(0, 0);
    (void)dup2(STDOUT_FILENO, STDERR_FILENO);
    (void)signal(SIGPIPE, SIG_DFL);
}

/* A name that is not found may be mistyped in the configuration, rather than not installed. */
static void report_start_failure(UserCommandRun *run, const char *program, const GError *error)
{
    g_autofree char *path = g_find_program_in_path(program);
    if (path || strchr(program, '/')) {
        add_output_line(run, ROLE_ERROR, error->message);
        return;
    }

    g_autofree char *text =
        g_strdup_printf("%s: No such file in PATH, or it is not executable", program);
    add_output_line(run, ROLE_ERROR, text);
}

static void spawn_next_command(UserCommandRun *run)
{
    while (run->next < run->argvs->len) {
        char **argv = run->argvs->pdata[run->next++];
        g_autofree char *words = g_strjoinv(" ", argv);
        g_autoptr(GError) error = NULL;
        if (run->next > 1)
            add_output_line(run, ROLE_TEXT, "");
        add_output_line(run, ROLE_TITLE, words);

        Subprocess child = {.interactive = TRUE,
                            .errors = SUBPROCESS_ERRORS_INHERIT,
                            .set_up = set_up_process_for_user_command};
        if (!subprocess_start(&child, (const char *const *)argv, SUBPROCESS_NULL,
                              SUBPROCESS_PIPE, &error)) {
            report_start_failure(run, argv[0], error);
            run->pid = 0;
            run->output = -1;
            continue;
        }

        run->pid = child.pid;
        run->output = child.pipes[STDOUT_FILENO];
        (void)fcntl(run->output, F_SETFL, O_NONBLOCK);
        run->reading = g_unix_fd_add_full(G_PRIORITY_LOW, run->output,
                                          G_IO_IN | G_IO_HUP | G_IO_ERR, on_output, run, NULL);
        run->waiting = g_child_watch_add(run->pid, on_command_exited, run);
        return;
    }
}

static void on_reaped(GPid pid, gint status, gpointer user)
{
}

static gpointer output_view_open(Console *console, const InventoryRef *subject)
{
    UserCommandRun *run = g_steal_pointer(&console->priv->handed);
    run->pager = pager_new(true);
    run->output = -1;
    spawn_next_command(run);
    return run;
}

static void output_view_close(gpointer data)
{
    UserCommandRun *run = data;
    close_output_pipe(run);
    g_clear_handle_id(&run->waiting, g_source_remove);
    if (run->pid > 0) {
        (void)kill(-run->pid, SIGTERM);
        (void)g_child_watch_add(run->pid, on_reaped, NULL);
    }

    pager_free(run->pager);
    user_command_run_free(run);
}

static void output_view_draw(gpointer data, Screen *screen, Box box)
{
    const UserCommandRun *run = data;
    pager_draw(run->pager, screen, (Box){box.row, box.column + 1, box.rows, box.columns - 2});
}

static bool output_view_handle_key(gpointer data, Key key)
{
    const UserCommandRun *run = data;
    return pager_handle_key(run->pager, key);
}

static void output_view_append_status(gpointer data, GString *out)
{
    const UserCommandRun *run = data;
    g_string_append_printf(out, " %s   ", run->name);
    if (run->pid > 0)
        g_string_append_printf(out, "running %u of %u (Esc stops)", run->next, run->argvs->len);
    else
        g_string_append(out, "has ended");
    pager_append_status(run->pager, out);
}

static const ViewClass view_own = {.name = "own",
                                   .title = "Command",
                                   .open = output_view_open,
                                   .close = output_view_close,
                                   .draw = output_view_draw,
                                   .handle_key = output_view_handle_key,
                                   .append_status = output_view_append_status};

static ObjectKind command_object_kind(const ConsoleCommand *command)
{
    return command->applies == CONSOLE_APPLIES_NODE ? OBJECT_NODE : OBJECT_GUEST;
}

bool console_user_command_applies(const ConsoleCommand *command, unsigned where)
{
    return (where & (1u << command_object_kind(command))) != 0;
}

const ConsoleCommand *console_user_command_for_key(Console *console, Key key)
{
    Key wanted;
    unsigned where = console_get_keybinding_context(console);
    for (const ConsoleCommand *own = console->options->commands; own && own->name; own++)
        if (own->key && key_parse_keystroke_name(own->key, &wanted) && wanted == key &&
            console_user_command_applies(own, where))
            return own;
    return NULL;
}

/* Takes ownership of run. */
static void open_user_command_view(UserCommandRun *run)
{
    run->console->priv->handed = run;
    console_open_view(run->console, &view_own, NULL);
}

static void on_confirmed(const char *const *answers, gpointer user)
{
    UserCommandRun **run = user;
    if (answers)
        open_user_command_view(g_steal_pointer(run));
    else
        console_notify((*run)->console, ROLE_TEXT, "%s: nothing was done", (*run)->name);
}

/* Called when the dialog is freed, possibly unanswered because the console is exiting. */
static void free_pending_user_command(gpointer user)
{
    g_clear_pointer((UserCommandRun **)user, user_command_run_free);
    g_free(user);
}

static void ask_confirmation(UserCommandRun *run)
{
    g_autoptr(GString) text = g_string_new("This runs on this machine:");
    for (guint i = 0; i < MIN(run->argvs->len, LISTED); i++) {
        g_autofree char *words = g_strjoinv(" ", run->argvs->pdata[i]);
        g_string_append_printf(text, "\n  %s", words);
    }
    if (run->argvs->len > LISTED)
        g_string_append_printf(text, "\n  and %u more", run->argvs->len - LISTED);

    g_autofree char *consent = g_strdup_printf("run it %u times", run->argvs->len);
    FormSetup form = {.title = run->name,
                      .text = text->str,
                      .consent = run->argvs->len == 1 ? "run it" : consent,
                      .danger = true,
                      .answer = on_confirmed,
                      .user = g_memdup2(&run, sizeof run),
                      .free_user = free_pending_user_command};
    console_push_overlay(run->console, form_new(&form));
}

void console_user_command_run(Console *console, const ConsoleCommand *command,
                              const GPtrArray *targets)
{
    Model *model = console_inventory(console);
    if (console->options->readonly) {
        console_notify(console, ROLE_WARNING, "Can't run %s: %s", command->name,
                       CONSOLE_READONLY);
        return;
    }

    UserCommandRun *run = g_new(UserCommandRun, 1);
    *run = (UserCommandRun){console, g_strdup(command->name),
                            g_ptr_array_new_with_free_func((GDestroyNotify)g_strfreev)};
    PTR_EACH (const ModelObject, object, targets) {
        const ModelNode *node = model_node_at(model, object->node);
        if (object->kind != command_object_kind(command))
            continue;

        g_autoptr(GError) error = NULL;
        char **argv = conf_command_expand(command, model_object_get_id(object),
                                          model_object_display_name(model, object),
                                          node ? node->name : "", &error);
        if (!argv) {
            console_notify(console, ROLE_WARNING, "Can't run %s: %s", command->name,
                           error->message);
            user_command_run_free(run);
            return;
        }
        g_ptr_array_add(run->argvs, argv);
    }

    if (run->argvs->len == 0)
        user_command_run_free(run);
    else if (command->dangerous || run->argvs->len > 1)
        ask_confirmation(run);
    else
        open_user_command_view(run);
}
