/* Authentication, in OpenSSH's order: certificates, the agent's keys that ssh_config names, its
 * other keys, key files, then the server's prompts. A key is offered before its passphrase is
 * requested. */
#include "tui/connection/ssh/agent.h"
#include "tui/connection/ssh/encoding.h"
#include "tui/connection/ssh/tunnel_private.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "tui/connection/local.h"

#include <string.h>
#include <unistd.h>

enum { ROUNDS_MAX = 16 };

typedef enum {
    AUTH_NO,      /* this method failed */
    AUTH_YES,     /* authenticated */
    AUTH_PARTIAL, /* this method succeeded, but the server requires another one */
    AUTH_STOP,    /* cancelled or the session broke: try nothing else */
} AuthResult;

typedef struct {
    char *name;               /* the file name, or the agent's comment */
    char *text;               /* the public key, base64 */
    ssh_key public;           /* the same key parsed by libssh, or NULL if it is not known */
    char *file;               /* the private key file; NULL: only the SSH agent has the key */
    const AgentKey *in_agent; /* the same key in the SSH agent, or NULL */
} Identity;

typedef struct {
    Tunnel *tunnel;
    int tries;
    Agent *agent;          /* or NULL */
    GPtrArray *identities; /* of Identity, in the order in which they are tried */
    GString *tried;
    gboolean cancelled;
    gboolean has_untried_keys; /* the server disconnected before all keys were offered */
    /* State for libssh's passphrase callback. */
    const char *file;
    guint asked;
} Auth;

static AuthResult to_auth_result(Auth *auth, int result)
{
    switch (result) {
    case SSH_AUTH_SUCCESS:
        return AUTH_YES;
    case SSH_AUTH_PARTIAL:
        return AUTH_PARTIAL;
    case SSH_AUTH_DENIED:
        return AUTH_NO;
    default:
        return ssh_is_connected(auth->tunnel->session) && !tunnel_is_stopping(auth->tunnel)
                   ? AUTH_NO
                   : AUTH_STOP;
    }
}

static void record_auth_attempt(Auth *auth, const char *what)
{
    text_append_item(auth->tried, ", ", "%s", what);
}

static Prompt *auth_prompt_new(const Auth *auth, PromptKind kind, const char *what,
                               const char *instruction)
{
    g_autofree char *title =
        g_strdup_printf("%s: %s for %s", auth->tunnel->target->name, what, auth->tunnel->login);
    return prompt_new(kind, title, instruction);
}

/* ---- finding the keys ---- */

static void ssh_identity_free(gpointer data)
{
    Identity *identity = data;
    g_free(identity->name);
    g_free(identity->text);
    g_free(identity->file);
    ssh_key_free(identity->public);
    g_free(identity);
}

/* Returns the public key from a private key, public key or certificate file, which OpenSSH
 * reads without a passphrase. Returns NULL on failure. */
static char *read_public_key(const char *file)
{
    const char *const arguments[] = {"ssh-keygen", "-e", "-m", "RFC4716", "-f", file, NULL};
    g_autofree char *output =
        local_run_program(arguments, LOCAL_PROGRAM_SECONDS, NULL, NULL, NULL);
    if (!output)
        return NULL;

    GString *text = g_string_new(NULL);
    gboolean header = FALSE;
    SPLIT_EACH (line, output, "\n") {
        /* "Comment: ..." may continue on the next line, after a backslash. */
        if (header || strchr(line, ':'))
            header = g_str_has_suffix(line, "\\");
        else if (!g_str_has_prefix(line, "----"))
            g_string_append(text, line);
    }
    return g_string_free(text, text->len == 0);
}

/* The key blob begins with the key's type. */
static ssh_key import_public_key(const char *text)
{
    ssh_key key = NULL;
    gsize length;
    g_autofree guchar *blob = g_base64_decode(text, &length);
    g_autofree char *type = read_c_string(&(Reader){blob, length});
    if (*type)
        (void)ssh_pki_import_pubkey_base64(text, ssh_key_type_from_name(type), &key);
    return key;
}

static const AgentKey *find_key_in_ssh_agent(const Auth *auth, const char *text)
{
    PTR_EACH (const AgentKey, key, ssh_agent_get_keys(auth->agent))
        if (g_strcmp0(key->text, text) == 0)
            return key;
    return NULL;
}

static void add_ssh_identity(GPtrArray *identities, const char *name, const char *text,
                             const char *file, const AgentKey *in_agent)
{
    Identity *identity = g_new(Identity, 1);
    *identity = (Identity){g_strdup(name), g_strdup(text),
                           text ? import_public_key(text) : NULL, g_strdup(file), in_agent};
    g_ptr_array_add(identities, identity);
}

static Agent *open_ssh_agent(const SshConfig *config)
{
    const char *path = ssh_config_get(config, "identityagent");
    if (!path || g_str_equal(path, "SSH_AUTH_SOCK"))
        path = ssh_config_is_none(config, "identityagent") ? NULL : g_getenv("SSH_AUTH_SOCK");
    else if (*path == '$')
        path = g_getenv(path + 1);
    return path ? ssh_agent_new(path) : NULL;
}

static void collect_ssh_identities(Auth *auth)
{
    const SshConfig *config = auth->tunnel->config;
    g_autoptr(GPtrArray) files = g_ptr_array_new();
    g_auto(GStrv) names = ssh_config_paths(config, "identityfile");
    auth->agent = open_ssh_agent(config);
    auth->identities = g_ptr_array_new_with_free_func(ssh_identity_free);

    /* IdentityFile entries come first. If the SSH agent has the key, its .pub file suffices. */
    for (char **name = names; *name; name++) {
        g_autofree char *beside = g_strconcat(*name, ".pub", NULL);
        const char *file = access(*name, R_OK) == 0 ? *name : NULL;
        g_autofree char *text =
            file || access(beside, R_OK) == 0 ? read_public_key(file ? file : beside) : NULL;
        const AgentKey *in_agent = find_key_in_ssh_agent(auth, text);
        if (file || in_agent)
            add_ssh_identity(in_agent ? auth->identities : files, *name, text, file, in_agent);
    }

    PTR_EACH (const AgentKey, key, ssh_agent_get_keys(auth->agent)) {
        gboolean named = FALSE;
        PTR_EACH (const Identity, identity, auth->identities)
            named |= identity->in_agent == key;
        if (!named && !ssh_config_option_is_enabled(config, "identitiesonly"))
            add_ssh_identity(auth->identities, key->comment, key->text, NULL, key);
    }

    g_ptr_array_extend_and_steal(auth->identities, g_steal_pointer(&files));
}

/* ---- keys ---- */

/* libssh calls this when a key's file is encrypted. */
static int on_passphrase_needed(const char *prompt, char *buffer, size_t size, int echo,
                                int verify, void *user)
{
    Auth *auth = user;
    g_autofree char *text =
        g_strconcat(auth->asked ? "Incorrect passphrase, try again.\n" : "", auth->file, NULL);
    Prompt *question = auth_prompt_new(auth, PROMPT_PASSPHRASE, "passphrase of a key", text);
    prompt_add_field(question, "Passphrase", FALSE);
    char **answers = tunnel_prompt_user(auth->tunnel, question);

    /* An empty passphrase skips this key, as in ssh. */
    gboolean given = answers && answers[0][0] && strlen(answers[0]) < size;
    auth->asked += given ? 1 : 0;
    auth->cancelled = !answers && !auth->tunnel->unattended;
    if (given)
        g_strlcpy(buffer, answers[0], size);
    prompt_answers_free(answers);
    return given ? 0 : -1;
}

static ssh_key load_private_key(Auth *auth, const char *file)
{
    auth->file = file;
    auth->asked = 0;

    for (int i = 0; i < auth->tries && !auth->cancelled; i++) {
        ssh_key key = NULL;
        guint before = auth->asked;
        if (ssh_pki_import_privkey_file(file, NULL, on_passphrase_needed, auth, &key) == SSH_OK)
            return key;
        if (auth->asked == before)
            break; /* not a key, corrupt, or no passphrase: do not ask again */
    }

    g_string_append(auth->tried, " (it could not be unlocked)");
    return NULL;
}

/* Authenticates with the private key file, if the server accepts its public key. */
static AuthResult try_key_file(Auth *auth, const Identity *identity, ssh_key certificate)
{
    ssh_session session = auth->tunnel->session;
    ssh_key public = certificate ? certificate : identity->public;
    AuthResult result =
        public ? to_auth_result(auth, ssh_userauth_try_publickey(session, NULL, public))
               : AUTH_YES;
    if (result != AUTH_YES)
        return result;

    ssh_key private = load_private_key(auth, identity->file);
    result = auth->cancelled ? AUTH_STOP : AUTH_NO;
    if (private &&
        (!certificate || ssh_pki_copy_cert_to_privkey(certificate, private) == SSH_OK))
        result = to_auth_result(auth, ssh_userauth_publickey(session, NULL, private));
    ssh_key_free(private);
    return result;
}

/* Offers the key or certificate `text` to the server, at most once even across reconnects. */
static AuthResult try_ssh_identity(Auth *auth, const Identity *identity, const char *name,
                                   const char *text, ssh_key certificate)
{
    GHashTable *offered = auth->tunnel->offered;
    if (!g_hash_table_add(offered, g_strdup(text)))
        return AUTH_NO;

    record_auth_attempt(auth, name);
    AuthResult result;
    if (identity->in_agent) {
        g_string_append(auth->tried, " (SSH agent)");
        ssh_agent_select_key(auth->agent, auth->tunnel->session, identity->in_agent,
                             certificate ? text : NULL);
        result = to_auth_result(auth, ssh_userauth_agent(auth->tunnel->session, NULL));
    } else {
        result = try_key_file(auth, identity, certificate);
    }

    if (result == AUTH_YES || result == AUTH_PARTIAL)
        g_hash_table_remove(offered, text);
    return result;
}

/* A public key blob has a type, then the key material; a certificate has a type, a nonce, and
 * then the same key material (PROTOCOL.certkeys of OpenSSH). */
static gboolean is_certificate_for_key(const char *certificate, const char *key)
{
    gsize length, key_length;
    g_autofree guchar *blob = g_base64_decode(certificate, &length);
    g_autofree guchar *key_blob = g_base64_decode(key, &key_length);
    Reader certified = {blob, length}, numbers = {key_blob, key_length};

    (void)read_ssh_string(&certified); /* type */
    (void)read_ssh_string(&certified); /* nonce */
    (void)read_ssh_string(&numbers);   /* type */
    return numbers.left > 0 && numbers.left <= certified.left &&
           memcmp(certified.at, numbers.at, numbers.left) == 0;
}

/* Tries a certificate together with its matching key. */
static AuthResult try_certificate_auth(Auth *auth, const char *file)
{
    ssh_key certificate = NULL;
    AuthResult result = AUTH_NO;
    if (access(file, R_OK) != 0 || ssh_pki_import_cert_file(file, &certificate) != SSH_OK)
        return AUTH_NO;

    g_autofree char *text = read_public_key(file);
    PTR_EACH (const Identity, identity, text ? auth->identities : NULL)
        if (result == AUTH_NO && identity->text && is_certificate_for_key(text, identity->text))
            result = try_ssh_identity(auth, identity, file, text, certificate);
    ssh_key_free(certificate);
    return result;
}

static AuthResult try_public_key_auth(Auth *auth)
{
    AuthResult result = AUTH_NO;
    if (!auth->identities)
        collect_ssh_identities(auth);

    g_auto(GStrv) named = ssh_config_paths(auth->tunnel->config, "certificatefile");
    for (char **file = named; *file && result == AUTH_NO; file++)
        result = try_certificate_auth(auth, *file);
    PTR_EACH (const Identity, identity, auth->identities)
        if (result == AUTH_NO && identity->file) {
            g_autofree char *beside = g_strconcat(identity->file, "-cert.pub", NULL);
            result = try_certificate_auth(auth, beside);
        }

    PTR_EACH (const Identity, identity, auth->identities)
        if (result == AUTH_NO)
            result = try_ssh_identity(auth, identity, identity->name,
                                      identity->text ? identity->text : identity->name, NULL);

    /* If the server disconnected after too many keys, a new connection can offer the rest. */
    if (!ssh_is_connected(auth->tunnel->session))
        PTR_EACH (const Identity, identity, auth->identities)
            auth->has_untried_keys |= !g_hash_table_contains(
                auth->tunnel->offered, identity->text ? identity->text : identity->name);
    return result;
}

/* ---- prompts ---- */

/* Answers one round of the server's prompts. Returns AUTH_YES if it was answered. */
static AuthResult answer_interactive_prompts(Auth *auth, gboolean again)
{
    ssh_session session = auth->tunnel->session;
    int count = ssh_userauth_kbdint_getnprompts(session);
    if (count <= 0)
        return AUTH_YES; /* a server request without prompts gets an empty reply */
    if (count > PROMPT_FIELDS_MAX)
        return AUTH_NO;

    const char *name = ssh_userauth_kbdint_getname(session);
    const char *instruction = ssh_userauth_kbdint_getinstruction(session);
    g_autoptr(GString) text = g_string_new(again ? "Incorrect, try again." : NULL);
    if (name && *name)
        text_append_item(text, "\n", "%s", name);
    if (instruction && *instruction)
        text_append_item(text, "\n", "%s", instruction);

    Prompt *prompt = auth_prompt_new(auth, PROMPT_QUESTIONS, "questions", text->str);
    for (int i = 0; i < count; i++) {
        char echo = 0;
        const char *label = ssh_userauth_kbdint_getprompt(session, (unsigned)i, &echo);
        prompt_add_field(prompt, label, echo != 0);
    }

    char **answers = tunnel_prompt_user(auth->tunnel, prompt);
    auth->cancelled = !answers && !auth->tunnel->unattended;
    for (int i = 0; answers && i < count; i++)
        (void)ssh_userauth_kbdint_setanswer(session, (unsigned)i, answers[i]);
    gboolean given = answers != NULL;
    prompt_answers_free(answers);
    return auth->cancelled ? AUTH_STOP : given ? AUTH_YES : AUTH_NO;
}

static AuthResult try_keyboard_interactive(Auth *auth)
{
    ssh_session session = auth->tunnel->session;
    record_auth_attempt(auth, "keyboard-interactive");

    for (int i = 0; i < auth->tries; i++) {
        int result = ssh_userauth_kbdint(session, NULL, NULL);
        gboolean asked = FALSE;
        for (int round = 0; result == SSH_AUTH_INFO && round < ROUNDS_MAX; round++) {
            asked = asked || ssh_userauth_kbdint_getnprompts(session) > 0;
            AuthResult answered = answer_interactive_prompts(auth, i > 0 && round == 0);
            if (answered != AUTH_YES)
                return answered;
            result = ssh_userauth_kbdint(session, NULL, NULL);
        }

        AuthResult end = to_auth_result(auth, result);
        if (end != AUTH_NO || !asked)
            return end;
    }
    return AUTH_NO;
}

static AuthResult try_password(Auth *auth)
{
    if (auth->tunnel->unattended)
        return AUTH_NO;

    record_auth_attempt(auth, "password");
    for (int i = 0; i < auth->tries; i++) {
        Prompt *prompt = auth_prompt_new(auth, PROMPT_PASSWORD, "password",
                                         i ? "Incorrect, try again." : "");
        prompt_add_field(prompt, "Password", FALSE);
        char **answers = tunnel_prompt_user(auth->tunnel, prompt);
        if (!answers) {
            auth->cancelled = TRUE;
            return AUTH_STOP;
        }

        int result = ssh_userauth_password(auth->tunnel->session, NULL, answers[0]);
        prompt_answers_free(answers);
        AuthResult end = to_auth_result(auth, result);
        if (end != AUTH_NO)
            return end;
    }
    return AUTH_NO;
}

/* ---- all methods ---- */

static AuthResult try_gssapi(Auth *auth)
{
    record_auth_attempt(auth, "gssapi-with-mic");
    return to_auth_result(auth, ssh_userauth_gssapi(auth->tunnel->session));
}

static const struct {
    const char *name, *keyword;
    int flag;
    AuthResult (*try)(Auth *auth);
} methods[] = {
    {"gssapi-with-mic", "gssapiauthentication", SSH_AUTH_METHOD_GSSAPI_MIC, try_gssapi},
    {"publickey", "pubkeyauthentication", SSH_AUTH_METHOD_PUBLICKEY, try_public_key_auth},
    {"keyboard-interactive", "kbdinteractiveauthentication", SSH_AUTH_METHOD_INTERACTIVE,
     try_keyboard_interactive},
    {"password", "passwordauthentication", SSH_AUTH_METHOD_PASSWORD, try_password},
};

/* Tries the methods that the server accepts, in the user's order of preference. */
static AuthResult try_accepted_auth_methods(Auth *auth, int accepted)
{
    const SshConfig *config = auth->tunnel->config;
    const char *preferred = ssh_config_get(config, "preferredauthentications");
    g_auto(GStrv) names = g_strsplit(
        preferred ? preferred : "gssapi-with-mic,publickey,keyboard-interactive,password", ",",
        -1);

    AuthResult result = AUTH_NO;
    for (char **name = names; *name && result == AUTH_NO; name++)
        for (size_t i = 0; i < G_N_ELEMENTS(methods); i++)
            if (g_str_equal(*name, methods[i].name) && accepted & methods[i].flag &&
                ssh_config_option_is_enabled(config, methods[i].keyword))
                result = methods[i].try(auth);
    return result;
}

static AuthResult try_auth_methods(Auth *auth)
{
    ssh_session session = auth->tunnel->session;
    AuthResult result = to_auth_result(auth, ssh_userauth_none(session, NULL));

    /* Each partial success changes which methods the server accepts next. */
    for (int round = 0; round < ROUNDS_MAX && (result == AUTH_NO || result == AUTH_PARTIAL);
         round++) {
        result = try_accepted_auth_methods(auth, ssh_userauth_list(session, NULL));
        if (result == AUTH_NO)
            break;
    }
    return result;
}

static char *format_accepted_auth_methods(ssh_session session)
{
    int accepted = ssh_userauth_list(session, NULL);
    g_autoptr(GString) names = g_string_new(NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(methods); i++)
        if (accepted & methods[i].flag)
            text_append_item(names, ", ", "%s", methods[i].name);
    if (accepted & SSH_AUTH_METHOD_HOSTBASED)
        text_append_item(names, ", ", "hostbased");
    return g_strdup(names->len ? names->str : "no supported method");
}

static void set_auth_error(const Auth *auth, GError **error)
{
    const Tunnel *tunnel = auth->tunnel;
    const char *name = tunnel->target->name;
    const char *tried = auth->tried->len ? auth->tried->str : "nothing";

    if (auth->cancelled) {
        wire_error_set(error, WIRE_ERROR_CANCELLED, "%s: signing in was cancelled", name);
    } else if (!ssh_is_connected(tunnel->session)) {
        wire_error_set(error, WIRE_ERROR_AUTH,
                       "%s closed the connection while %s signed in (tried: %s): %s", name,
                       tunnel->login, tried, ssh_get_error(tunnel->session));
    } else {
        g_autofree char *accepted = format_accepted_auth_methods(tunnel->session);
        wire_error_set(error, WIRE_ERROR_AUTH,
                       "%s denied access to %s; tried: %s; the server accepts: %s%s. Add your "
                       "public key to ~%s/.ssh/authorized_keys there, load it with ssh-add, or "
                       "name it with IdentityFile in ~/.ssh/config",
                       name, tunnel->login, tried, accepted,
                       tunnel->unattended
                           ? "; there is no terminal to ask for a password or passphrase"
                           : "",
                       tunnel->login);
    }
}

gboolean tunnel_authenticate(Tunnel *tunnel, gboolean *again, GError **error)
{
    Auth auth = {.tunnel = tunnel,
                 .tries = ssh_config_number(tunnel->config, "numberofpasswordprompts", 3),
                 .tried = g_string_new(NULL)};

    gboolean ok = try_auth_methods(&auth) == AUTH_YES;
    if (!ok) {
        *again = auth.has_untried_keys && !auth.cancelled;
        set_auth_error(&auth, error);
    }

    g_string_free(auth.tried, TRUE);
    g_clear_pointer(&auth.identities, g_ptr_array_unref);
    ssh_agent_free(auth.agent);
    return ok;
}
