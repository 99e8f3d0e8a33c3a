/* Whether the host is the one it was: known_hosts.h says what is known, and what is not known
 * the person is asked, in ssh's words. */
#include "tui/connection/known_hosts.h"
#include "tui/connection/tunnel_private.h"

#include "backend/wire/error.h"

#include <glib/gstdio.h>
#include <string.h>
#include <unistd.h>

typedef struct {
    char *type;  /* "ssh-ed25519" */
    char *key;   /* base64 */
    char *print; /* "SHA256:..." */
} Shown;

static void shown_clear(Shown *shown)
{
    g_free(shown->type);
    g_free(shown->key);
    g_free(shown->print);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Shown, shown_clear)

static char *fingerprint(ssh_key key)
{
    unsigned char *hash = NULL;
    size_t length = 0;
    if (ssh_get_publickey_hash(key, SSH_PUBLICKEY_HASH_SHA256, &hash, &length) != SSH_OK)
        return g_strdup("?");
    char *text = ssh_get_fingerprint_hash(SSH_PUBLICKEY_HASH_SHA256, hash, length);
    char *copy = g_strdup(text ? text : "?");
    ssh_string_free_char(text);
    ssh_clean_pubkey_hash(&hash);
    return copy;
}

static gboolean take_shown(Tunnel *tunnel, Shown *shown, GError **error)
{
    ssh_key key = NULL;
    char *text = NULL;
    if (ssh_get_server_publickey(tunnel->session, &key) != SSH_OK ||
        ssh_pki_export_pubkey_base64(key, &text) != SSH_OK) {
        ssh_key_free(key);
        return wire_fail(error, WIRE_ERROR_AUTH, "%s: the server shows no host key",
                         tunnel->target->name);
    }
    shown->type = g_strdup(ssh_key_type_to_char(ssh_key_type(key)));
    shown->key = g_strdup(text);
    shown->print = fingerprint(key);
    ssh_string_free_char(text);
    ssh_key_free(key);
    return TRUE;
}

static gboolean refuse_changed(Tunnel *tunnel, const Shown *shown, const char *place,
                               GError **error)
{
    return wire_fail(
        error, WIRE_ERROR_AUTH,
        "%s: THE HOST KEY OF %s HAS CHANGED. Somebody may be listening in, or the "
        "machine was installed anew. It now shows the %s key %s; known is another "
        "one, at %s. Ask its administrator; if the new key is right, remove the old one "
        "with: ssh-keygen -R '%s'",
        tunnel->target->name, tunnel->known_name, shown->type, shown->print, place,
        tunnel->known_name);
}

static gboolean refuse_revoked(Tunnel *tunnel, const Shown *shown, const char *place,
                               GError **error)
{
    return wire_fail(
        error, WIRE_ERROR_AUTH,
        "%s: THE HOST KEY OF %s IS REVOKED, by %s. Whoever has this key (%s %s) is "
        "not to be trusted: somebody may pretend to be that machine. Ask its "
        "administrator",
        tunnel->target->name, tunnel->known_name, place, shown->type, shown->print);
}

/* The word yes or the fingerprint, as ssh wants it. */
static gboolean ask_unknown(Tunnel *tunnel, const Shown *shown, GError **error)
{
    const char *name = tunnel->target->name;
    g_autofree char *title = g_strdup_printf("%s: unknown host key", name);
    for (const char *again = "";; again = "\nPlease type yes, no or the fingerprint.") {
        g_autofree char *text =
            g_strdup_printf("%s port %d has not been seen before. Its %s key has the "
                            "fingerprint\n%s\nCompare it "
                            "with what the machine's administrator says.%s",
                            tunnel->host, tunnel->port, shown->type, shown->print, again);
        Prompt *prompt = prompt_new(PROMPT_HOST_KEY, title, text);
        prompt_add(prompt, "Trust this key (yes/no/fingerprint)", TRUE);
        char **answers = tunnel_ask(tunnel, prompt);
        g_autofree char *answer = answers ? g_strstrip(g_strdup(answers[0])) : g_strdup("no");
        prompt_answers_free(answers);
        if (g_ascii_strcasecmp(answer, "yes") == 0 || g_str_equal(answer, shown->print))
            return TRUE;
        if (g_ascii_strcasecmp(answer, "no") == 0)
            break;
    }
    return wire_fail(error, WIRE_ERROR_AUTH, "%s: the unknown host key %s was not accepted",
                     name, shown->print);
}

/* Kept in the first of the person's files. That it can't be written there keeps nobody out. */
static void remember(Tunnel *tunnel, const Shown *shown)
{
    g_auto(GStrv) files = ssh_config_paths(tunnel->config, "userknownhostsfile");
    g_autoptr(GError) failure = NULL;
    if (files[0] && !known_hosts_add(files[0], tunnel->known_name,
                                     ssh_config_is_on(tunnel->config, "hashknownhosts"),
                                     shown->type, shown->key, &failure))
        tunnel_warn(tunnel, "%s: %s; it will be unknown again", tunnel->target->name,
                    failure->message);
}

static gboolean accept_unknown(Tunnel *tunnel, const Shown *shown, GError **error)
{
    const char *strict = ssh_config_get(tunnel->config, "stricthostkeychecking");
    gboolean asks = !strict || g_str_equal(strict, "ask");
    gboolean refuses = g_strcmp0(strict, "yes") == 0 || g_strcmp0(strict, "true") == 0;
    if (refuses || (asks && tunnel->unattended))
        return wire_fail(error, WIRE_ERROR_AUTH,
                         "%s: the host key of %s is not known (%s %s), and %s",
                         tunnel->target->name, tunnel->known_name, shown->type, shown->print,
                         refuses ? "StrictHostKeyChecking is yes: add it to known_hosts"
                                 : "there is no terminal to ask on: it was not accepted");
    if (asks && !ask_unknown(tunnel, shown, error))
        return FALSE;
    remember(tunnel, shown);
    return TRUE;
}

/* RevokedHostKeys: a list of keys, or a KRL. */
static gboolean is_revoked(Tunnel *tunnel, const Shown *shown)
{
    g_auto(GStrv) lists = ssh_config_paths(tunnel->config, "revokedhostkeys");
    g_autofree char *line = g_strdup_printf("%s %s\n", shown->type, shown->key);
    g_autofree char *name = NULL;
    gboolean revoked = FALSE;
    int file = lists[0] ? g_file_open_tmp("gantry-key-XXXXXX", &name, NULL) : -1;
    if (file < 0)
        return lists[0] != NULL;
    const char *const check[] = {"ssh-keygen", "-Q", "-f", lists[0], name, NULL};
    int status = -1;
    /* A list that can't be read revokes all keys, as with ssh. */
    revoked = write(file, line, strlen(line)) != (ssize_t)strlen(line) ||
              !g_spawn_sync(NULL, (char **)(gintptr)check, NULL,
                            G_SPAWN_SEARCH_PATH | G_SPAWN_STDOUT_TO_DEV_NULL |
                                G_SPAWN_STDERR_TO_DEV_NULL,
                            NULL, NULL, NULL, NULL, &status, NULL) ||
              status != 0;
    close(file);
    (void)g_unlink(name);
    return revoked;
}

/* What all files say of a name. */
static GPtrArray *recall(const Tunnel *tunnel, const char *name)
{
    static const char *const keywords[] = {"userknownhostsfile", "globalknownhostsfile"};
    GPtrArray *known = known_hosts_new();
    for (size_t i = 0; i < G_N_ELEMENTS(keywords); i++) {
        g_auto(GStrv) files = ssh_config_paths(tunnel->config, keywords[i]);
        for (char **file = files; *file; file++)
            known_hosts_find(known, *file, name);
    }
    return known;
}

/* Algorithms of keys that are known first, so that the server shows such a one. */
void tunnel_recall_host_keys(Tunnel *tunnel)
{
    const char *alias = ssh_config_get(tunnel->config, "hostkeyalias");
    const char *algorithms = ssh_config_get(tunnel->config, "hostkeyalgorithms");
    if (!tunnel->known) {
        g_autofree char *host = g_ascii_strdown(tunnel->host, -1);
        tunnel->known_name = alias || tunnel->port == 22
                                 ? g_strdup(alias ? alias : host)
                                 : g_strdup_printf("[%s]:%d", host, tunnel->port);
        tunnel->known = recall(tunnel, tunnel->known_name);
    }
    g_auto(GStrv) all = g_strsplit(algorithms ? algorithms : "", ",", -1);
    g_autoptr(GString) list = g_string_new(NULL);
    for (int pass = 0; pass < 2; pass++)
        for (char **one = all; *one; one++) {
            const char *type = g_str_has_prefix(*one, "rsa-") ? "ssh-rsa" : *one;
            if (!strstr(*one, "-cert-") && known_hosts_has(tunnel->known, type) == (pass == 0))
                g_string_append_printf(list, "%s%s", list->len ? "," : "", *one);
        }
    if (list->len)
        (void)ssh_options_set(tunnel->session, SSH_OPTIONS_HOSTKEYS, list->str);
}

static KnownVerdict judge(Tunnel *tunnel, const Shown *shown, const char **place)
{
    if (is_revoked(tunnel, shown))
        return KNOWN_REVOKED;
    KnownVerdict verdict = known_hosts_judge(tunnel->known, shown->type, shown->key, place);
    if (verdict != KNOWN_NOT || tunnel->known_name[0] != '[')
        return verdict;
    /* What is good at port 22 is good at others. */
    g_autofree char *host = g_ascii_strdown(tunnel->host, -1);
    g_autoptr(GPtrArray) plain = recall(tunnel, host);
    verdict = known_hosts_judge(plain, shown->type, shown->key, place);
    return verdict == KNOWN_CHANGED ? KNOWN_NOT : verdict;
}

gboolean tunnel_check_host_key(Tunnel *tunnel, GError **error)
{
    g_auto(Shown) shown = {0};
    const char *place = "RevokedHostKeys";
    if (!take_shown(tunnel, &shown, error))
        return FALSE;
    switch (judge(tunnel, &shown, &place)) {
    case KNOWN_GOOD:
        return TRUE;
    case KNOWN_REVOKED:
        return refuse_revoked(tunnel, &shown, place, error);
    case KNOWN_CHANGED:
        return refuse_changed(tunnel, &shown, place, error);
    default:
        return accept_unknown(tunnel, &shown, error);
    }
}
