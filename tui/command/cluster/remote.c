#include "tui/command/cluster/remote.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "tui/command/context.h"
#include "tui/connection/ssh/tunnel.h"
#include "tui/prompt/ask.h"

#include <errno.h>
#include <glib-unix.h>
#include <sys/socket.h>
#include <unistd.h>

struct Remote {
    Client *client;
    char *name; /* as typed */
    Tunnel *tunnel;
    gboolean ready;
    GError *failure; /* set when the session has ended */
    /* the running command */
    guint channel;
    gboolean ended;
    int status;
    char *reason;
    GString *output;
    gboolean closed; /* the output has ended or exceeds the limit */
};

static void on_ssh_prompt(gpointer user)
{
    const Remote *self = user;
    const Prompt *prompt = tunnel_pending_prompt(self->tunnel);
    if (!prompt)
        return;
    g_auto(AskAnswers) answers = ask_on_terminal(prompt);
    tunnel_answer_prompt(self->tunnel, (const char *const *)answers);
}

static void on_tunnel_ready(gpointer user)
{
    ((Remote *)user)->ready = TRUE;
}

static void on_warning(const char *text, gpointer user)
{
    command_print_notice("gantry: %s", text);
}

static void on_channel_ended(guint channel, int exit_status, const char *reason, gpointer user)
{
    Remote *self = user;
    if (channel != self->channel)
        return;
    self->ended = TRUE;
    self->status = exit_status;
    text_replace_with_copy(&self->reason, reason);
}

static void on_tunnel_ended(const GError *error, gpointer user)
{
    Remote *self = user;
    if (!self->failure)
        self->failure = g_error_copy(error);
}

Remote *remote_shell_open(Client *client, const char *target, const CommandOptions *options,
                          GError **error)
{
    static const TunnelEvents events = {on_ssh_prompt, on_tunnel_ready, on_warning,
                                        on_channel_ended, on_tunnel_ended};
    g_autoptr(Target) parsed = connect_target_parse(target, error);
    if (!parsed)
        return NULL;
    if (!parsed->host)
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "\"%s\" is not an SSH target", target);

    g_autoptr(Remote) self = g_new0(Remote, 1);
    *self = (Remote){.client = client, .name = g_strdup(target), .output = g_string_new(NULL)};
    self->tunnel = tunnel_new(parsed, options->ssh_config, -1, NULL, !ask_can_prompt_user(),
                              &events, self);

    while (!self->ready && !self->failure)
        if (!client_iterate_main_loop(client, error))
            return NULL;
    if (self->ready)
        return g_steal_pointer(&self);
    g_propagate_prefixed_error(error, g_error_copy(self->failure), "%s: ", target);
    return NULL;
}

void remote_shell_close(Remote *self)
{
    if (!self)
        return;

    tunnel_close(self->tunnel);
    g_clear_error(&self->failure);
    g_string_free(self->output, TRUE);
    g_free(self->reason);
    g_free(self->name);
    g_free(self);
}

static gboolean on_output(int fd, GIOCondition condition, gpointer user)
{
    Remote *self = user;
    char piece[8192];
    ssize_t size = read(fd, piece, sizeof piece);
    if (size < 0 && (errno == EAGAIN || errno == EINTR))
        return G_SOURCE_CONTINUE;

    if (size > 0)
        g_string_append_len(self->output, piece, size);
    self->closed = size <= 0 || self->output->len > REMOTE_OUTPUT_MAX;
    return self->closed ? G_SOURCE_REMOVE : G_SOURCE_CONTINUE;
}

static char *get_remote_command_output(Remote *self, GError **error)
{
    g_autofree char *reason =
        g_strdelimit(g_strdup(self->reason ? self->reason : ""), "\r\n", ' ');
    if (self->failure)
        g_propagate_prefixed_error(error, g_error_copy(self->failure), "%s: ", self->name);
    else if (self->output->len > REMOTE_OUTPUT_MAX)
        wire_error_set(error, WIRE_ERROR_LIMIT, "%s: the command's output is too large",
                       self->name);
    else if (self->status != 0)
        wire_error_set(error, WIRE_ERROR_FAILED, "%s: %s", self->name,
                       *g_strstrip(reason) ? reason : "the remote command failed");
    else
        return g_strdup(self->output->str);
    return NULL;
}

char *remote_shell_run_command(Remote *self, const char *command, const char *input,
                               GError **error)
{
    g_string_set_size(self->output, 0);
    self->ended = self->closed = FALSE;
    g_auto(Descriptor) fd = tunnel_open_exec_channel(self->tunnel, command, &self->channel);
    if (fd < 0)
        return wire_fail_null(error, WIRE_ERROR_FAILED, "%s: can't run a command", self->name);
    guint source = g_unix_fd_add(fd, G_IO_IN | G_IO_HUP | G_IO_ERR, on_output, self);

    /* Writing cannot block: the input is a certificate, which fits in the socket's buffer. */
    if (input && !io_write_text(fd, input)) {
        wire_error_set_errno(error, WIRE_ERROR_FAILED, "%s: cannot send the command's input",
                             self->name);
        g_source_remove(source);
        return NULL;
    }
    (void)shutdown(fd, SHUT_WR);

    /* Stop waiting at the output limit: the rest is not read, so the command may never exit. */
    gboolean ok = TRUE;
    while (ok && !self->failure && !(self->ended && self->closed) &&
           self->output->len <= REMOTE_OUTPUT_MAX)
        ok = client_iterate_main_loop(self->client, error);
    if (!self->closed)
        g_source_remove(source);
    if (!ok)
        return NULL;

    return get_remote_command_output(self, error);
}
