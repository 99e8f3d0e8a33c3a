#include "tui/command/install/shell.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "tui/command/install/machine_script.h"
#include "tui/connection/ssh/tunnel.h"
#include "tui/prompt/ask.h"

#include <errno.h>
#include <glib-unix.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* The exit statuses of PROBE_ROOT; 0 means the user is root. */
enum { ROOT_BY_SUDO = 10, ROOT_BY_PASSWORD, ROOT_UNAVAILABLE, SUDO_TRIES = 3, CHUNK = 65536 };

#define PROBE_ROOT                                                                             \
    "sh -c '[ $(id -u) = 0 ] && exit 0; command -v sudo || exit 12; "                          \
    "sudo -k -n true && exit 10; exit 11'"
/* Nothing may follow the password on standard input: sudo would read it as further attempts. */
#define TRY_PASSWORD "env LC_ALL=C " CONNECTION_SUDO_PASSWORD "true"
/* dd reads only the script from stdin, and leaves the remaining input for the script. */
#define RUN_SCRIPT                                                                             \
    "sh -c 'read -r size && eval \"$(dd bs=1 count=$size 2>/dev/null)\"' sh "                  \
    "\"$SSH_CONNECTION\""

typedef void EndedCallback(Shell *shell);

struct Shell {
    char *name;
    Tunnel *tunnel;
    ClientLogin *login;
    char *given_password;
    int tries; /* sudo passwords that the user has typed */
    gboolean busy;
    GError *error;

    /* The running command. It has ended once it has an exit status and its output has been
     * read. */
    EndedCallback *ended;
    int descriptor;
    guint reading, writing;
    GString *input, *line;
    gsize sent;
    ShellLine on_line;
    gpointer user;
    int status;
    char *error_output; /* NULL until the command has exited */
};

static void discard_pending_shell_input(Shell *shell)
{
    g_clear_handle_id(&shell->writing, g_source_remove);
    if (!shell->input)
        return;
    explicit_bzero(shell->input->str, shell->input->len);
    g_string_free(g_steal_pointer(&shell->input), TRUE);
}

static void close_remote_command_channel(Shell *shell)
{
    discard_pending_shell_input(shell);
    g_clear_handle_id(&shell->reading, g_source_remove);
    io_close(&shell->descriptor);
}

static void finish_command_if_done(Shell *shell)
{
    if (shell->reading || !shell->error_output)
        return;
    close_remote_command_channel(shell);
    shell->busy = FALSE;
    shell->ended(shell);
}

static gboolean on_writable(int descriptor, GIOCondition condition, gpointer user)
{
    Shell *shell = user;
    ssize_t put = send(descriptor, shell->input->str + shell->sent,
                       MIN(shell->input->len - shell->sent, CHUNK), MSG_NOSIGNAL);
    shell->sent += (gsize)MAX(put, 0);
    if (put < 0 ? errno == EAGAIN || errno == EINTR : shell->sent < shell->input->len)
        return G_SOURCE_CONTINUE;

    (void)shutdown(descriptor, SHUT_WR);
    discard_pending_shell_input(shell);
    return G_SOURCE_REMOVE;
}

static gboolean on_readable(int descriptor, GIOCondition condition, gpointer user)
{
    Shell *shell = user;
    char buffer[SHELL_LINE_MAX];
    ssize_t got = read(descriptor, buffer, sizeof buffer);
    for (ssize_t i = 0; i < got && shell->on_line; i++) {
        if (buffer[i] == '\n') {
            shell->on_line(shell->line->str, shell->user);
            g_string_truncate(shell->line, 0);
        } else if (shell->line->len < SHELL_LINE_MAX) {
            g_string_append_c(shell->line, buffer[i]);
        }
    }

    if (got > 0 || (got < 0 && (errno == EAGAIN || errno == EINTR)))
        return G_SOURCE_CONTINUE;

    shell->reading = 0;
    finish_command_if_done(shell);
    return G_SOURCE_REMOVE;
}

/* Takes ownership of input. */
static void run_command(Shell *shell, const char *command, GString *input, EndedCallback *ended)
{
    g_clear_pointer(&shell->error_output, g_free);
    g_string_truncate(shell->line, 0);
    shell->input = input;
    shell->sent = 0;
    shell->ended = ended;

    shell->descriptor = tunnel_open_exec_channel(shell->tunnel, command, NULL);
    shell->busy = shell->descriptor >= 0;
    if (!shell->busy) {
        discard_pending_shell_input(shell);
        wire_error_set(&shell->error, WIRE_ERROR_FAILED, "out of file descriptors");
        return;
    }

    shell->reading = g_unix_fd_add(shell->descriptor, G_IO_IN, on_readable, shell);
    shell->writing = g_unix_fd_add(shell->descriptor, G_IO_OUT, on_writable, shell);
}

/* ---- becoming root ---- */

static EndedCallback on_password_tried;

static void try_password(Shell *shell, const char *password)
{
    GString *input = g_string_new(password);
    secret_wipe_and_free(shell->login->sudo_password);
    shell->login->sudo_password = g_strdup(password);
    g_string_append_c(input, '\n');
    run_command(shell, TRY_PASSWORD, input, on_password_tried);
}

/* Prompts for the sudo password and tries it. Returns FALSE if none is given. */
static gboolean ask_password(Shell *shell)
{
    g_autofree char *title = g_strdup_printf("%s: password for sudo", shell->name);
    g_autoptr(Prompt) prompt =
        prompt_new(PROMPT_PASSWORD, title, shell->tries++ ? "Incorrect, try again." : "");
    prompt_add_field(prompt, "Password", FALSE);

    g_auto(AskAnswers) answers = ask_on_terminal(prompt);
    if (answers)
        try_password(shell, answers[0]);
    return answers != NULL;
}

static void on_password_tried(Shell *shell)
{
    if (shell->status == 0)
        return;
    /* Check sudo's message, since it uses the same exit status for every kind of refusal. */
    if (!strstr(shell->error_output, "incorrect password") &&
        !strstr(shell->error_output, "try again"))
        wire_error_set(&shell->error, WIRE_ERROR_NOT_ALLOWED,
                       "sudo does not make you root (%s): log in as root, or as a user of the "
                       "group sudo",
                       shell->error_output);
    else if (shell->given_password || shell->tries == SUDO_TRIES || !ask_password(shell))
        wire_error_set(
            &shell->error, WIRE_ERROR_AUTH,
            "sudo says that the password is wrong: use the password of the SSH login user");
}

static void on_sudo_probed(Shell *shell)
{
    const char *known = shell->given_password ? shell->given_password : shell->login->password;
    shell->login->sudo = shell->status != 0;
    if (shell->status == 0 || shell->status == ROOT_BY_SUDO)
        return;

    if (shell->status == ROOT_UNAVAILABLE)
        wire_error_set(&shell->error, WIRE_ERROR_NOT_ALLOWED,
                       "you are not root on the host, and it has no sudo: log in as root, or "
                       "run on the host, after su -: apt install sudo; adduser USER sudo");
    else if (shell->status != ROOT_BY_PASSWORD)
        wire_error_set(&shell->error, WIRE_ERROR_NOT_ALLOWED,
                       "cannot run shell commands (status %d%s%s): check whether your key has "
                       "a forced command",
                       shell->status, *shell->error_output ? ", " : "", shell->error_output);
    else if (known)
        try_password(shell, known);
    else if (!ask_password(shell))
        wire_error_set(&shell->error, WIRE_ERROR_AUTH,
                       "sudo wants a password, and none was given: use a terminal, or "
                       "--sudo-password - with the password on standard input");
}

/* ---- the session ---- */

static void on_ssh_prompt(gpointer user)
{
    Shell *shell = user;
    const Prompt *prompt = tunnel_pending_prompt(shell->tunnel);
    if (!prompt)
        return;

    g_auto(AskAnswers) answers = ask_on_terminal(prompt);
    client_login_cache_secret(shell->login, prompt, (const char *const *)answers);
    tunnel_answer_prompt(shell->tunnel, (const char *const *)answers);
}

static void on_tunnel_ready(gpointer user)
{
    run_command(user, PROBE_ROOT, g_string_new(NULL), on_sudo_probed);
}

static void on_warning(const char *text, gpointer user)
{
    g_autofree char *clean = wire_text_sanitize(text, -1, FALSE);
    g_printerr("gantry: %s\n", clean);
}

static void on_channel_ended(guint channel, int exit_status, const char *reason, gpointer user)
{
    Shell *shell = user;
    if (!shell->busy)
        return;
    shell->status = exit_status;
    shell->error_output = g_strstrip(wire_text_sanitize(reason, -1, FALSE));
    finish_command_if_done(shell);
}

static void on_tunnel_ended(const GError *error, gpointer user)
{
    Shell *shell = user;
    close_remote_command_channel(shell);
    shell->busy = FALSE;
    if (!shell->error)
        shell->error = g_error_copy(error);
}

Shell *ssh_shell_new(const Target *target, const char *ssh_config, ClientLogin *login,
                     const char *sudo_password)
{
    static const TunnelEvents events = {on_ssh_prompt, on_tunnel_ready, on_warning,
                                        on_channel_ended, on_tunnel_ended};
    Shell *shell = g_new0(Shell, 1);
    *shell = (Shell){.name = g_strdup(target->name),
                     .login = login,
                     .given_password = g_strdup(sudo_password),
                     .busy = TRUE,
                     .descriptor = -1,
                     .line = g_string_new(NULL)};
    shell->tunnel =
        tunnel_new(target, ssh_config, -1, NULL, !ask_can_prompt_user(), &events, shell);
    return shell;
}

void ssh_shell_free(Shell *shell)
{
    if (!shell)
        return;

    close_remote_command_channel(shell);
    tunnel_close(shell->tunnel);
    g_string_free(shell->line, TRUE);
    g_clear_error(&shell->error);
    secret_wipe_and_free(shell->given_password);
    g_free(shell->error_output);
    g_free(shell->name);
    g_free(shell);
}

/* ---- functions of the script ---- */

static void set_error_from_shell_status(Shell *shell)
{
    if (shell->status < 0)
        wire_error_set(&shell->error, WIRE_ERROR_UNREACHABLE,
                       "the SSH session was interrupted");
    else if (shell->status > 0 && *shell->error_output)
        wire_error_set(&shell->error, WIRE_ERROR_FAILED, "%s", shell->error_output);
    else if (shell->status > 0)
        wire_error_set(&shell->error, WIRE_ERROR_FAILED,
                       "the remote shell exited with status %d", shell->status);
}

void ssh_shell_start(Shell *shell, const char *function, GString *input, ShellLine on_line,
                     gpointer user)
{
    static const char script[] = MACHINE_SCRIPT;
    const char *password = shell->login->sudo_password;
    if (shell->error) { /* the SSH session has failed since the last operation */
        g_string_free(input, TRUE);
        return;
    }

    char *head = g_strdup_printf("%s%s%zu\n%s%s\n", password ? password : "",
                                 password ? "\n" : "", sizeof script - 1, script, function);
    g_string_prepend(input, head);
    secret_wipe_and_free(head);

    shell->on_line = on_line;
    shell->user = user;
    run_command(shell,
                password             ? CONNECTION_SUDO_PASSWORD RUN_SCRIPT
                : shell->login->sudo ? CONNECTION_SUDO RUN_SCRIPT
                                     : RUN_SCRIPT,
                input, set_error_from_shell_status);
}

gboolean ssh_shell_is_busy(const Shell *shell)
{
    return shell->busy;
}

int ssh_shell_input_percent_sent(const Shell *shell)
{
    return shell->input && shell->input->len ? (int)(shell->sent * 100 / shell->input->len)
                                             : 100;
}

gboolean ssh_shell_check_last_operation(const Shell *shell, GError **error)
{
    if (shell->error)
        g_propagate_error(error, g_error_copy(shell->error));
    return !shell->error;
}
