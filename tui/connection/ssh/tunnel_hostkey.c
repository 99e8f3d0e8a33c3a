/* Host key verification. known_hosts.h provides the known keys, and a certificate from a known
 * authority vouches for a key. For an unknown key the user is prompted, as in ssh. */
#include "tui/connection/ssh/known_hosts.h"
#include "tui/connection/ssh/tunnel_private.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "tui/connection/local.h"

#include <string.h>

typedef enum { KNOWN_NOT, KNOWN_GOOD, KNOWN_CHANGED, KNOWN_REVOKED } KnownVerdict;

typedef struct {
    const char *type;  /* "ssh-ed25519"; static */
    char *key;         /* base64 */
    char *fingerprint; /* "SHA256:..." */
} ServerKey;

static void server_key_clear(ServerKey *server_key)
{
    g_free(server_key->key);
    g_free(server_key->fingerprint);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ServerKey, server_key_clear)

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

static gboolean read_server_key(Tunnel *tunnel, ServerKey *server_key, GError **error)
{
    ssh_key key = NULL;
    char *text = NULL;
    if (ssh_get_server_publickey(tunnel->session, &key) != SSH_OK ||
        ssh_pki_export_pubkey_base64(key, &text) != SSH_OK) {
        ssh_key_free(key);
        return wire_fail(error, WIRE_ERROR_AUTH, "%s: the server sent no host key",
                         tunnel->target->name);
    }

    server_key->type = ssh_key_type_to_char(ssh_key_type(key));
    server_key->key = g_strdup(text);
    server_key->fingerprint = fingerprint(key);
    ssh_string_free_char(text);
    ssh_key_free(key);
    return TRUE;
}

/* Accepts the word yes or the fingerprint, as ssh does. */
static gboolean confirm_unknown_key(Tunnel *tunnel, const ServerKey *server_key, GError **error)
{
    const char *name = tunnel->target->name;
    g_autofree char *title = g_strdup_printf("%s: unknown host key", name);
    for (const char *again = "";; again = "\nPlease type yes, no or the fingerprint.") {
        g_autofree char *text = g_strdup_printf(
            "%s port %d has not been seen before. Its %s key has the "
            "fingerprint\n%s\nCompare it "
            "with what the machine's administrator says.%s",
            tunnel->host, tunnel->port, server_key->type, server_key->fingerprint, again);

        Prompt *prompt = prompt_new(PROMPT_HOST_KEY, title, text);
        prompt_add_field(prompt, "Trust this key (yes/no/fingerprint)", TRUE);
        char **answers = tunnel_prompt_user(tunnel, prompt);
        g_autofree char *answer = answers ? g_strstrip(g_strdup(answers[0])) : g_strdup("no");
        prompt_answers_free(answers);

        if (g_ascii_strcasecmp(answer, "yes") == 0 ||
            g_str_equal(answer, server_key->fingerprint))
            return TRUE;
        if (g_ascii_strcasecmp(answer, "no") == 0)
            break;
    }

    return wire_fail(error, WIRE_ERROR_AUTH, "%s: the unknown host key %s was not accepted",
                     name, server_key->fingerprint);
}

/* Saves the key in the user's first known_hosts file. Failure to write it is only a warning. */
static void save_host_key(Tunnel *tunnel, const ServerKey *server_key)
{
    g_auto(GStrv) files = ssh_config_paths(tunnel->config, "userknownhostsfile");
    g_autoptr(GError) failure = NULL;
    if (files[0] &&
        !known_hosts_add(files[0], tunnel->known_name,
                         ssh_config_option_is_enabled(tunnel->config, "hashknownhosts"),
                         server_key->type, server_key->key, &failure))
        tunnel_warn(tunnel, "%s: %s; the key will still be unknown next time",
                    tunnel->target->name, failure->message);
}

static gboolean handle_unknown_host_key(Tunnel *tunnel, const ServerKey *server_key,
                                        GError **error)
{
    const char *strict = ssh_config_get(tunnel->config, "stricthostkeychecking");
    gboolean asks = !strict || g_str_equal(strict, "ask");
    gboolean refuses = text_is_any(strict, "yes", "true");
    if (refuses || (asks && tunnel->unattended))
        return wire_fail(
            error, WIRE_ERROR_AUTH, "%s: the host key of %s is not known (%s %s), and %s",
            tunnel->target->name, tunnel->known_name, server_key->type, server_key->fingerprint,
            refuses ? "StrictHostKeyChecking is yes: add it to known_hosts"
                    : "there is no terminal to ask on: it was not accepted");

    if (asks && !confirm_unknown_key(tunnel, server_key, error))
        return FALSE;
    save_host_key(tunnel, server_key);
    return TRUE;
}

/* ---- known keys ---- */

/* Adds the entries from KnownHostsCommand. server_key is NULL until the server presents a
 * key. */
static gboolean run_known_hosts_command(Tunnel *tunnel, const ServerKey *server_key,
                                        GError **error)
{
    const SshHostQuery query =
        server_key ? (SshHostQuery){tunnel->known_name, "HOSTNAME", server_key->type,
                                    server_key->key, server_key->fingerprint}
                   : (SshHostQuery){tunnel->known_name, "ORDER", "NONE", "NONE", "NONE"};
    g_auto(GStrv) argv = ssh_config_known_hosts_command(tunnel->config, &query);
    if (!ssh_config_get(tunnel->config, "knownhostscommand"))
        return TRUE;
    if (!argv)
        return wire_fail(error, WIRE_ERROR_CONFIG,
                         "%s: the KnownHostsCommand cannot be split into words: check its "
                         "quotes and backslashes in the SSH configuration",
                         tunnel->target->name);

    int status = -1;
    g_autofree char *output = local_run_program((const char *const *)argv,
                                                LOCAL_PROGRAM_SECONDS, &status, NULL, NULL);
    if (!output || status != 0)
        return wire_fail(error, WIRE_ERROR_AUTH, "%s: the KnownHostsCommand %s failed",
                         tunnel->target->name, argv[0]);

    return known_hosts_load_from_text(tunnel->known, output, "KnownHostsCommand",
                                      tunnel->known_name, error);
}

/* Finds a known_hosts entry with this marker (e.g. @revoked) for the host's port or port 22. */
static const KnownKey *find_known_hosts_marker_line(const Tunnel *tunnel, const char *marker,
                                                    const char *key)
{
    const KnownKey *line = known_hosts_find_entry(tunnel->known, marker, NULL, key);
    return line ? line : known_hosts_find_entry(tunnel->known_bare, marker, NULL, key);
}

/* Returns the certificate algorithms in HostKeyAlgorithms, or NULL if there are none. */
static char *get_ssh_host_cert_algorithms(const Tunnel *tunnel)
{
    const char *algorithms = ssh_config_get(tunnel->config, "hostkeyalgorithms");
    GString *list = g_string_new(NULL);
    SPLIT_EACH (one, algorithms, ",")
        if (strstr(one, "-cert-"))
            text_append_item(list, ",", "%s", one);
    return g_string_free(list, list->len == 0);
}

/* Fetching a certificate costs a connection that never authenticates, which sshd penalizes. So
 * fetch it only once, and only if it could change the verdict. */
static void decide_host_certificate_fetch(Tunnel *tunnel, gboolean key_is_good)
{
    gboolean trusts = find_known_hosts_marker_line(tunnel, KNOWN_MARK_AUTHORITY, NULL) != NULL;
    gboolean revokes = find_known_hosts_marker_line(tunnel, KNOWN_MARK_REVOKED, NULL) ||
                       ssh_config_get(tunnel->config, "revokedhostkeys");
    g_autofree char *algorithms = get_ssh_host_cert_algorithms(tunnel);

    if (tunnel->certificate_state != CERTIFICATE_UNASKED || !algorithms)
        return;
    if (key_is_good ? trusts && revokes && !tunnel->certificate : trusts || revokes)
        tunnel->certificate_state = CERTIFICATE_WANTED;
}

gboolean tunnel_load_host_keys(Tunnel *tunnel, GError **error)
{
    g_autofree char *name = known_hosts_name_without_port(tunnel->config);
    tunnel->known_name = known_hosts_name(tunnel->config);
    tunnel->known = known_hosts_load_for_host(tunnel->config, tunnel->known_name, error);
    if (!tunnel->known)
        return FALSE;

    if (!g_str_equal(name, tunnel->known_name)) {
        tunnel->known_bare = known_hosts_load_for_host(tunnel->config, name, error);
        if (!tunnel->known_bare)
            return FALSE;
    }

    if (!run_known_hosts_command(tunnel, NULL, error))
        return FALSE;

    g_autofree char *algorithms = get_ssh_host_cert_algorithms(tunnel);
    if (algorithms)
        tunnel->certificate = host_certificate_load(tunnel->known_name);
    decide_host_certificate_fetch(tunnel, tunnel->certificate ||
                                              find_known_hosts_marker_line(tunnel, NULL, NULL));
    return TRUE;
}

void tunnel_fetch_certificate(Tunnel *tunnel, int descriptor)
{
    g_autofree char *algorithms = get_ssh_host_cert_algorithms(tunnel);
    host_certificate_free(tunnel->certificate);
    tunnel->certificate = host_certificate_fetch(descriptor, algorithms, tunnel->timeout);
    tunnel->certificate_state = CERTIFICATE_ASKED;
    host_certificate_update_cache(tunnel->known_name, tunnel->certificate);
}

/* Returns 0 for the type of a trusted certificate's key, 1 for that of a known key, else 2. */
static int rank_key_type(const Tunnel *tunnel, const char *type)
{
    const HostCertificate *certificate = tunnel->certificate;
    if (certificate && g_str_equal(certificate->type, type) &&
        find_known_hosts_marker_line(tunnel, KNOWN_MARK_AUTHORITY, certificate->authority))
        return 0;
    return known_hosts_find_entry(tunnel->known, NULL, type, NULL) ? 1 : 2;
}

/* libssh negotiates the plain key in place of a certificate. That key is valid only together
 * with the certificate. */
static char *strip_cert_suffix(const char *algorithm)
{
    const char *suffix = strstr(algorithm, "-cert-");
    return suffix ? g_strndup(algorithm, (gsize)(suffix - algorithm)) : g_strdup(algorithm);
}

static const char *algorithm_key_type(const char *plain)
{
    return g_str_has_prefix(plain, "rsa-") ? "ssh-rsa" : plain;
}

void tunnel_order_host_key_algorithms(Tunnel *tunnel)
{
    const char *algorithms = ssh_config_get(tunnel->config, "hostkeyalgorithms");
    g_autoptr(GString) list = g_string_new(NULL);

    for (int rank = 0; rank <= 2; rank++)
        SPLIT_EACH (algorithm, algorithms, ",") {
            g_autofree char *plain = strip_cert_suffix(algorithm);
            if (rank_key_type(tunnel, algorithm_key_type(plain)) == rank &&
                (g_str_equal(plain, algorithm) || rank == 0))
                text_append_item(list, ",", "%s", plain);
        }

    if (list->len)
        (void)ssh_options_set(tunnel->session, SSH_OPTIONS_HOSTKEYS, list->str);
}

/* ---- the verdict ---- */

/* Checks the RevokedHostKeys files. */
static gboolean is_revoked(const Tunnel *tunnel, const ServerKey *server_key,
                           const HostCertificate *certificate)
{
    g_auto(GStrv) files = ssh_config_paths(tunnel->config, "revokedhostkeys");
    for (char **file = files; *file; file++) {
        g_autofree char *key = g_strjoin(" ", server_key->type, server_key->key, NULL);
        g_autofree char *authority = certificate ? g_strjoin(" ", certificate->authority_type,
                                                             certificate->authority, NULL)
                                                 : NULL;
        if (known_hosts_file_revokes_key(*file, key) ||
            (certificate && (known_hosts_file_revokes_key(*file, certificate->text) ||
                             known_hosts_file_revokes_key(*file, authority))))
            return TRUE;
    }
    return FALSE;
}

/* Returns whether HostKeyAlgorithms allows the key, alone or with its certificate. libssh falls
 * back to its own list if it supports nothing in ours, e.g. if ours has only certificates. */
static gboolean is_key_algorithm_allowed(const Tunnel *tunnel, const ServerKey *server_key)
{
    const char *algorithms = ssh_config_get(tunnel->config, "hostkeyalgorithms");
    gboolean certified =
        tunnel->certificate && g_str_equal(tunnel->certificate->key, server_key->key);

    SPLIT_EACH (one, algorithms, ",") {
        g_autofree char *plain = strip_cert_suffix(one);
        if (g_str_equal(algorithm_key_type(plain), server_key->type) &&
            (certified || g_str_equal(plain, one)))
            return TRUE;
    }
    return !algorithms;
}

/* As in ssh, an invalid certificate falls back to checking the plain key. *fault: why a
 * certificate from a trusted authority is invalid. */
static KnownVerdict verify_host_key(const Tunnel *tunnel, const ServerKey *server_key,
                                    const char **location, char **fault)
{
    const HostCertificate *certificate = tunnel->certificate;
    if (certificate && !g_str_equal(certificate->key, server_key->key))
        certificate = NULL;

    const KnownKey *revoked =
        find_known_hosts_marker_line(tunnel, KNOWN_MARK_REVOKED, server_key->key);
    if (!revoked && certificate)
        revoked =
            find_known_hosts_marker_line(tunnel, KNOWN_MARK_REVOKED, certificate->authority);
    *location = revoked ? revoked->location : "RevokedHostKeys";
    if (revoked || is_revoked(tunnel, server_key, certificate))
        return KNOWN_REVOKED;

    if (certificate &&
        find_known_hosts_marker_line(tunnel, KNOWN_MARK_AUTHORITY, certificate->authority)) {
        g_autofree char *name = known_hosts_name_without_port(tunnel->config);
        const char *algorithms = ssh_config_get(tunnel->config, "casignaturealgorithms");
        *fault =
            host_certificate_explain_invalid(certificate, name, algorithms ? algorithms : "",
                                             g_get_real_time() / G_USEC_PER_SEC);
        if (!*fault)
            return KNOWN_GOOD;
    }

    if (known_hosts_find_entry(tunnel->known, NULL, NULL, server_key->key))
        return KNOWN_GOOD;
    const KnownKey *other = known_hosts_find_entry(tunnel->known, NULL, server_key->type, NULL);
    if (!other)
        other = known_hosts_find_entry(tunnel->known, NULL, NULL, NULL);
    if (other) {
        *location = other->location;
        return KNOWN_CHANGED;
    }

    /* A key known for port 22 is accepted on other ports. */
    return known_hosts_find_entry(tunnel->known_bare, NULL, NULL, server_key->key) ? KNOWN_GOOD
                                                                                   : KNOWN_NOT;
}

gboolean tunnel_check_host_key(Tunnel *tunnel, GError **error)
{
    g_auto(ServerKey) server_key = {0};
    g_autofree char *fault = NULL;
    const char *location;
    if (!read_server_key(tunnel, &server_key, error) ||
        !run_known_hosts_command(tunnel, &server_key, error))
        return FALSE;

    KnownVerdict verdict = verify_host_key(tunnel, &server_key, &location, &fault);
    gboolean allowed = is_key_algorithm_allowed(tunnel, &server_key);
    if (verdict != KNOWN_GOOD || fault || !allowed)
        decide_host_certificate_fetch(tunnel, FALSE);
    if (tunnel->certificate_state == CERTIFICATE_WANTED)
        return wire_fail(error, WIRE_ERROR_AUTH,
                         "%s: its host certificate could not be fetched", tunnel->target->name);

    if (fault)
        tunnel_warn(tunnel, "%s: its host certificate is not accepted: %s",
                    tunnel->target->name, fault);
    if (!allowed && verdict != KNOWN_REVOKED)
        return wire_fail(error, WIRE_ERROR_AUTH,
                         "%s: HostKeyAlgorithms does not allow its %s key, and the host has no "
                         "certificate from a known authority for that key",
                         tunnel->target->name, server_key.type);

    switch (verdict) {
    case KNOWN_GOOD:
        return TRUE;
    case KNOWN_REVOKED:
        return wire_fail(
            error, WIRE_ERROR_AUTH,
            "%s: THE HOST KEY OF %s IS REVOKED, by %s. Do not trust this key (%s %s): "
            "someone may be impersonating that machine. Ask its administrator",
            tunnel->target->name, tunnel->known_name, location, server_key.type,
            server_key.fingerprint);
    case KNOWN_CHANGED:
        return wire_fail(
            error, WIRE_ERROR_AUTH,
            "%s: THE HOST KEY OF %s HAS CHANGED. Someone may be intercepting the "
            "connection, or the machine was reinstalled. It now presents the %s key "
            "%s; a different key is recorded at %s. Ask its administrator; if the new "
            "key is right, remove the old one with: ssh-keygen -R '%s'",
            tunnel->target->name, tunnel->known_name, server_key.type, server_key.fingerprint,
            location, tunnel->known_name);
    default:
        return handle_unknown_host_key(tunnel, &server_key, error);
    }
}
