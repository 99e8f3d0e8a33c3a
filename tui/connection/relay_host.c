/* The operations on a host. Each is one SSH channel that runs one of our fixed scripts. The
 * node's arguments reach the script as lines of input, so no shell ever parses them. */
#include "tui/connection/relay_private.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "tui/connection/relay_scripts.h"
#include "tui/connection/ssh/tunnel.h"

#include <string.h>

enum { EXIT_NOT_FOUND = 5 };

static const struct {
    const char *name, *interpreter, *script;
    const char *start; /* command for starting a guest again after it was shut down */
} systems[] = {
    {"system", "sh -c",
     "printf '\\036'; if [ -d /etc/pve ] && ! grep -qs '^gantry-pvefs ' /proc/mounts; "
     "then echo proxmox; "
     "elif [ -d /vmfs/volumes ] && which vim-cmd >/dev/null; then echo esxi; fi"},
    {"proxmox", "perl -e", RELAY_PROXMOX, "'qm start NUMBER' or 'pct start NUMBER'"},
    {"esxi", "sh -c", RELAY_ESXI, "'vim-cmd vmsvc/power.on NUMBER'"},
};

struct RelayImportSourceHost {
    RelayServer *relay;
    Target *target;
    char *ssh_config;
    gboolean unattended;
    Tunnel *tunnel;    /* NULL once the session is lost; the next operation reconnects */
    GHashTable *works; /* running operations, by channel */
    /* Importing a guest takes hours, and the user may be away when the connection drops. So a
     * secret is cached and replayed once to each later SSH tunnel that shows the same
     * prompt. */
    GHashTable *secrets;       /* answers by cache_key_for_secret_prompt() */
    GHashTable *shown_prompts; /* prompts already shown by this tunnel */
    GHashTable *allowed;       /* guests that may be shut down */
    GPtrArray *shut_down;
    const char *start;
};

/* Returns the prompt's cache key, or NULL if it does not ask for a secret. */
static char *cache_key_for_secret_prompt(const Prompt *prompt)
{
    g_autoptr(GString) text = g_string_new(prompt->title);
    for (guint i = 0; i < prompt->count; i++) {
        if (prompt->fields[i].echo)
            return NULL;
        g_string_append_printf(text, "\n%s", prompt->fields[i].label);
    }

    g_string_append_printf(text, "\n%u", prompt->count);
    return g_string_free(g_steal_pointer(&text), FALSE);
}

static void on_ssh_prompt(gpointer user)
{
    const RelayImportSourceHost *host = user;
    const Prompt *prompt = tunnel_pending_prompt(host->tunnel);
    if (!prompt)
        return;

    char *question = cache_key_for_secret_prompt(prompt);
    const char *const *secret = question ? g_hash_table_lookup(host->secrets, question) : NULL;
    if (question && g_hash_table_add(host->shown_prompts, question) && secret)
        tunnel_answer_prompt(host->tunnel, secret);
    else
        host->relay->events.asked(prompt, host->relay->user);
}

static void on_tunnel_ready(gpointer user)
{
    const RelayImportSourceHost *host = user;
    relay_server_set_login_result(host->relay, NULL);
}

static void on_warning(const char *text, gpointer user)
{
    const RelayImportSourceHost *host = user;
    host->relay->events.warned(text, host->relay->user);
}

static void on_channel_ended(guint channel, int status, const char *reason, gpointer user)
{
    const RelayImportSourceHost *host = user;
    RelayOperation *work = g_hash_table_lookup(host->works, GUINT_TO_POINTER(channel));
    g_autofree char *output = g_strstrip(g_utf8_make_valid(reason, -1));
    GError *error = NULL;
    if (!work)
        return;

    WireErrorCode code = status == EXIT_NOT_FOUND ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_FAILED;
    if (status != 0)
        wire_error_set(&error, status < 0 ? WIRE_ERROR_UNREACHABLE : code, "%s: %s",
                       host->target->name,
                       *output ? output : "the remote command failed without a message");

    relay_operation_mark_finished(work, error);
    g_hash_table_remove(host->works, GUINT_TO_POINTER(channel));
    relay_server_advance_streams(host->relay);
}

static void on_tunnel_ended(const GError *error, gpointer user)
{
    RelayImportSourceHost *host = user;
    g_clear_pointer(&host->tunnel, tunnel_close);
    g_hash_table_remove_all(host->shown_prompts);

    HASH_EACH (RelayOperation, work, host->works)
        relay_operation_mark_finished(work, g_error_copy(error));
    g_hash_table_remove_all(host->works);

    relay_server_set_login_result(host->relay, error);
    relay_server_advance_streams(host->relay);
}

static void connect_host(RelayImportSourceHost *host)
{
    static const TunnelEvents events = {on_ssh_prompt, on_tunnel_ready, on_warning,
                                        on_channel_ended, on_tunnel_ended};
    if (!host->tunnel)
        host->tunnel = tunnel_new(host->target, host->ssh_config, -1, NULL, host->unattended,
                                  &events, host);
}

RelayImportSourceHost *relay_import_source_host_new(RelayServer *relay,
                                                    const RelaySource *source)
{
    RelayImportSourceHost *host = g_new(RelayImportSourceHost, 1);
    *host = (RelayImportSourceHost){
        relay,
        connect_target_dup(source->host),
        g_strdup(source->ssh_config),
        source->unattended,
        .works = g_hash_table_new_full(NULL, NULL, NULL, relay_operation_unref),
        .secrets = g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                         (GDestroyNotify)prompt_answers_free),
        .shown_prompts = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL),
        .allowed = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL),
        .shut_down = g_ptr_array_new_null_terminated(0, g_free, TRUE)};
    connect_host(host);
    return host;
}

void relay_import_source_host_free(RelayImportSourceHost *host)
{
    if (!host)
        return;

    tunnel_close(host->tunnel);
    g_hash_table_unref(host->works);
    g_hash_table_unref(host->secrets);
    g_hash_table_unref(host->shown_prompts);
    g_hash_table_unref(host->allowed);
    g_ptr_array_unref(host->shut_down);
    connect_target_free(host->target);
    g_free(host->ssh_config);
    g_free(host);
}

void relay_server_allow_guest_shutdown(RelayServer *relay, const char *guest)
{
    if (relay->host)
        g_hash_table_add(relay->host->allowed, g_strdup(guest));
}

/* Shutting down a guest is the only operation that changes the host being imported from. */
static gboolean authorize_guest_shutdown(RelayImportSourceHost *host, const char *guest,
                                         GError **error)
{
    if (!guest || !g_hash_table_contains(host->allowed, guest))
        return wire_fail(error, WIRE_ERROR_NOT_ALLOWED,
                         "shutting down this guest on %s requires --shutdown",
                         host->target->name);
    if (!g_ptr_array_find_with_equal_func(host->shut_down, guest, g_str_equal, NULL))
        g_ptr_array_add(host->shut_down, g_strdup(guest));
    return TRUE;
}

RelayOperation *relay_run_script_on_source_host(RelayImportSourceHost *host, char *const *argv,
                                                GError **error)
{
    size_t i = 0;
    while (i < G_N_ELEMENTS(systems) && g_strcmp0(argv[0], systems[i].name) != 0)
        i++;
    if (i == G_N_ELEMENTS(systems) || !argv[1])
        return wire_fail_null(error, WIRE_ERROR_METHOD,
                              "the node requested an unknown operation");

    if (g_str_equal(argv[1], "shutdown")) {
        if (!authorize_guest_shutdown(host, argv[2], error))
            return NULL;
        host->start = systems[i].start;
    }

    g_autofree char *script = g_shell_quote(systems[i].script);
    g_autofree char *command = g_strjoin(" ", "exec", systems[i].interpreter, script, NULL);
    guint channel;
    connect_host(host);
    int descriptor = tunnel_open_exec_channel(host->tunnel, command, &channel);
    if (descriptor < 0)
        return wire_fail_null(error, WIRE_ERROR_FAILED,
                              "the client is out of file descriptors");

    /* Sending cannot block: the argument lines fit into the socket's buffer. */
    g_autofree char *joined = g_strjoinv("\n", (char **)(gintptr)(argv + 1));
    g_autofree char *lines = g_strconcat(joined, "\n\n", NULL);
    (void)io_send_all(descriptor, lines, strlen(lines));

    RelayOperation *work = relay_operation_new(descriptor);
    work->greets = TRUE;
    g_hash_table_insert(host->works, GUINT_TO_POINTER(channel), g_atomic_rc_box_acquire(work));
    return work;
}

void relay_server_answer_ssh_prompt(RelayServer *relay, const char *const *answers)
{
    const RelayImportSourceHost *host = relay->host;
    const Prompt *prompt = host->tunnel ? tunnel_pending_prompt(host->tunnel) : NULL;
    if (!prompt)
        return;

    char *question = answers ? cache_key_for_secret_prompt(prompt) : NULL;
    if (question)
        g_hash_table_insert(host->secrets, question, g_strdupv((char **)(gintptr)answers));
    tunnel_answer_prompt(host->tunnel, answers);
}

char *relay_server_format_guest_shutdowns(const RelayServer *relay)
{
    const RelayImportSourceHost *host = relay->host;
    if (!host || !g_hash_table_size(host->allowed))
        return NULL;
    if (!host->shut_down->len || !host->start)
        return g_strdup_printf("this command did not shut down any guest on %s",
                               host->target->name);

    g_autofree char *guests = g_strjoinv(", ", (char **)host->shut_down->pdata);
    return g_strdup_printf("told to shut down on %s: %s. On that host, start the guests "
                           "that were not imported, with %s",
                           host->target->name, guests, host->start);
}
