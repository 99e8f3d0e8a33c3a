#include "agent/session/login.h"

#include "agent/session/tokens.h"
#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/subprocess.h"
#include "backend/peer/directory.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <security/pam_appl.h>
#include <shadow.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <unistd.h>

#define TOKEN_ACCOUNTS "token-accounts"
#define AUTH_FAILURE   "authentication failure" /* does not reveal which check failed */

enum { KEY_BYTES = 32, LINE = 512, TICKET_PARTS = 5 /* colon-separated; one is empty */ };

/* Seconds: for PAM's answer on an account, and for which each answer is reused. */
enum { STANDING_DEADLINE = 4, ENABLED_SECONDS = 20, DISABLED_SECONDS = 2 };
enum { UNKNOWN_SECONDS = 120 /* a directory that hangs must not delay every review */ };

/* The exit status of the child that asks PAM. */
typedef enum { VERDICT_ACCEPTED = 0, VERDICT_UNKNOWN = 2, VERDICT_DISABLED = 3 } Verdict;

struct Login {
    char *user, *password, *ticket, *state;
    char *token; /* the token's PATH/HASH, if a valid token was presented */
    WireRole most;
};

/* Returns the user name of "anna" or "anna@pam", or NULL for any other realm. */
static char *parse_pam_user(const char *id)
{
    const char *at = strrchr(id, '@');
    if (!at)
        return g_strdup(id);
    return strcmp(at, "@pam") == 0 ? g_strndup(id, (gsize)(at - id)) : NULL;
}

gboolean login_has_credentials(const HelloParams *params)
{
    return params->password || params->ticket || params->token;
}

Login *login_new(const HelloParams *params, const Store *store, const char *state,
                 GError **error)
{
    const char *token = params->token;
    Login *login = g_new0(Login, 1);
    login->state = g_strdup(state);
    login->most = WIRE_ROLE_ADMIN;
    login->password = g_strdup(params->password);
    login->ticket = g_strdup(params->ticket);

    if (token)
        login->token = api_token_authenticate(store, token, &login->user, &login->most);
    else if (login->password)
        login->user = parse_pam_user(WIRE_OR(*params, person, ""));
    if (login->token || login->ticket || (login->password && login->user))
        return login;

    login_free(login);
    return wire_fail_null(error, WIRE_ERROR_AUTH, AUTH_FAILURE);
}

void login_free(Login *login)
{
    if (!login)
        return;

    if (login->password)
        explicit_bzero(login->password, strlen(login->password));
    g_free(login->user);
    g_free(login->password);
    g_free(login->ticket);
    g_free(login->state);
    g_free(login->token);
    g_free(login);
}

/* ---- tickets ---- */

/* Reads the ticket key of a standalone node, creating it on first use. */
static gboolean load_standalone_node_ticket_key(const char *state, guint8 *key, GError **error)
{
    g_autofree char *path = g_build_filename(state, "ticket.key", NULL);
    g_auto(Descriptor) file = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (file < 0 && errno == ENOENT && getrandom(key, KEY_BYTES, 0) == KEY_BYTES) {
        g_autofree char *fresh = g_strdup_printf("%s.%d", path, (int)gettid());
        int made = open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        gboolean ok = made >= 0 && io_write_all(made, key, KEY_BYTES) && fsync(made) == 0;
        io_close(&made);
        /* If a concurrent login has created a key meanwhile, that key wins. */
        if (ok)
            (void)!link(fresh, path);
        (void)unlink(fresh);
        file = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    }

    ssize_t got = file < 0 ? -1 : io_read_up_to(file, key, KEY_BYTES);
    if (got < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE,
                               "cannot use the ticket signing key %s", path);
    return got == KEY_BYTES ||
           wire_fail(error, WIRE_ERROR_STORAGE,
                     "cannot use the ticket signing key %s: it is truncated. Remove it, and "
                     "the next login creates a new one",
                     path);
}

/* Gets the key that signs tickets. In a cluster it is derived from the cluster key, using
 * pseudo node names that no node can have. */
static gboolean get_ticket_key(const char *state, guint8 *key, GError **error)
{
    g_autoptr(PeerDirectory) peers = peer_directory_from_corosync(NULL);
    PeerKey derived;
    if (!peers)
        return load_standalone_node_ticket_key(state, key, error);

    if (!peer_key_derive(peers->authkey, "!api", "!ticket", &derived, error))
        return FALSE;
    memcpy(key, derived.bytes, KEY_BYTES);
    return TRUE;
}

static char *sign_ticket(const guint8 *key, const char *user, guint64 time)
{
    guint8 digest[32];
    gsize size = sizeof digest;
    g_autofree char *text = g_strdup_printf("%s:%08" G_GINT64_MODIFIER "X", user, time);

    GHmac *hmac = g_hmac_new(G_CHECKSUM_SHA256, key, KEY_BYTES);
    g_hmac_update(hmac, (const guchar *)text, -1);
    g_hmac_get_digest(hmac, digest, &size);
    g_hmac_unref(hmac);
    return g_base64_encode(digest, size);
}

static char *make_ticket(const guint8 *key, const char *user)
{
    guint64 now = (guint64)wire_now_unix_seconds();
    g_autofree char *signature = sign_ticket(key, user, now);
    return g_strdup_printf("PVE:%s@pam:%08" G_GINT64_MODIFIER "X::%s", user, now, signature);
}

static gboolean equal_constant_time(const char *a, const char *b)
{
    return strlen(a) == strlen(b) && CRYPTO_memcmp(a, b, strlen(a)) == 0;
}

/* Returns the user of a valid ticket, or NULL. */
static char *verify_ticket(const guint8 *key, const char *ticket)
{
    g_auto(GStrv) parts = g_strsplit(ticket, ":", TICKET_PARTS + 1);
    guint64 time, now = (guint64)wire_now_unix_seconds();
    if (g_strv_length(parts) != TICKET_PARTS || strcmp(parts[0], "PVE") != 0 ||
        !g_ascii_string_to_unsigned(parts[2], 16, 0, G_MAXUINT32, &time, NULL))
        return NULL;

    g_autofree char *user = parse_pam_user(parts[1]);
    g_autofree char *signature = user ? sign_ticket(key, user, time) : NULL;
    /* Allow for clock skew between nodes. */
    gboolean ok = signature && equal_constant_time(signature, parts[4]) && time <= now + 300 &&
                  now <= time + LOGIN_TICKET_SECONDS;
    return ok ? g_steal_pointer(&user) : NULL;
}

/* ---- passwords ---- */

/* Asks PAM in a child process, so that the agent does not load its modules. User and password
 * go through stdin, so neither shows in the process list. Returns the child's exit status. */
static int run_pam_child(const char *option, const char *user, const char *password)
{
    const char *const arguments[] = {"/proc/self/exe", "password", option, NULL};
    g_autofree char *text = g_strdup_printf("%s\n%s\n", user, password);
    int status = -1, input = io_create_memfd("gantry-password", text);
    Subprocess child = {.errors = SUBPROCESS_ERRORS_INHERIT};

    if (input >= 0 && !strchr(user, '\n') && !strchr(password, '\n') &&
        subprocess_start(&child, arguments, input, SUBPROCESS_NULL, NULL))
        status = subprocess_wait(&child, NULL);

    explicit_bzero(text, strlen(text));
    io_close(&input);
    return WIFEXITED(status) ? WEXITSTATUS(status) : VERDICT_UNKNOWN;
}

/* If password is NULL, checks only that the account may log in. */
static gboolean check_with_pam(const char *user, const char *password)
{
    if (!password)
        return run_pam_child("--account", user, "") == VERDICT_ACCEPTED;
    return run_pam_child(NULL, user, password) == VERDICT_ACCEPTED;
}

static int pam_converse(int count, const struct pam_message **messages,
                        struct pam_response **responses, void *password)
{
    struct pam_response *made = calloc((size_t)count, sizeof *made);
    if (!made)
        return PAM_BUF_ERR;

    for (int i = 0; i < count; i++)
        if (messages[i]->msg_style == PAM_PROMPT_ECHO_OFF)
            made[i].resp = strdup(password);
    *responses = made;
    return PAM_SUCCESS;
}

/* pam_access decides by the client's address, which is not known here. */
static gboolean denial_depends_on_origin(void)
{
    g_autofree char *stack = io_read_text("/etc/pam.d/common-account");
    if (!stack)
        return FALSE;
    return g_regex_match_simple("^[^#\\n]*pam_access[.]so", stack,
                                G_REGEX_MULTILINE | G_REGEX_RAW, 0);
}

static Verdict ask_pam_service(const char *service, const char *user,
                               const struct pam_conv *conversation)
{
    pam_handle_t *pam = NULL;
    if (pam_start(service, user, conversation, &pam) != PAM_SUCCESS)
        return VERDICT_UNKNOWN;

    const int status = pam_acct_mgmt(pam, PAM_SILENT);
    (void)pam_end(pam, status);

    if (status == PAM_PERM_DENIED && denial_depends_on_origin())
        return VERDICT_ACCEPTED;
    if (status == PAM_ACCT_EXPIRED || status == PAM_PERM_DENIED)
        return VERDICT_DISABLED;
    if (status == PAM_SUCCESS || status == PAM_NEW_AUTHTOK_REQD)
        return VERDICT_ACCEPTED;
    return VERDICT_UNKNOWN;
}

/* A policy may close one service to a good account, as sssd does with those that it does not
 * know. So an account is disabled only if both ways in are closed. */
static Verdict ask_standing(const char *user, const struct pam_conv *conversation)
{
    (void)alarm(STANDING_DEADLINE);

    const Verdict verdict = ask_pam_service("gantry", user, conversation);
    if (verdict != VERDICT_DISABLED)
        return verdict;
    return ask_pam_service("sshd", user, conversation);
}

int login_pam_check_main(int argc, char **argv)
{
    char user[LINE], password[LINE];
    pam_handle_t *pam = NULL;
    const struct pam_conv conversation = {pam_converse, password};
    if (!fgets(user, sizeof user, stdin) || !fgets(password, sizeof password, stdin))
        return 2;
    user[strcspn(user, "\n")] = '\0';
    password[strcspn(password, "\n")] = '\0';
    if (argc > 1 && g_str_equal(argv[1], "--standing"))
        return (int)ask_standing(user, &conversation);

    int status = pam_start("gantry", user, &conversation, &pam);
    if (status == PAM_SUCCESS && argc == 1)
        status = pam_authenticate(pam, PAM_DISALLOW_NULL_AUTHTOK);
    if (status == PAM_SUCCESS)
        status = pam_acct_mgmt(pam, 0);
    (void)pam_end(pam, status);
    return status == PAM_SUCCESS ? 0 : 1;
}

/* ---- disabled accounts ---- */

typedef struct {
    gboolean disabled;
    gint64 valid_until; /* monotonic */
} Standing;

static GMutex standings_lock;
static GHashTable *standings; /* user -> Standing */

static Standing recall_standing(const char *user)
{
    g_mutex_lock(&standings_lock);
    const Standing *known = standings ? g_hash_table_lookup(standings, user) : NULL;
    const Standing standing = known ? *known : (Standing){0};
    g_mutex_unlock(&standings_lock);
    return standing;
}

static void remember_standing(const char *user, Standing standing)
{
    g_mutex_lock(&standings_lock);
    if (!standings)
        standings = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_hash_table_replace(standings, g_strdup(user), g_memdup2(&standing, sizeof standing));
    g_mutex_unlock(&standings_lock);
}

static gboolean is_disabled_by_pam(const char *user)
{
    Standing standing = recall_standing(user);
    if (g_get_monotonic_time() < standing.valid_until)
        return standing.disabled;

    const int verdict = run_pam_child("--standing", user, "");
    if (verdict == VERDICT_ACCEPTED || verdict == VERDICT_DISABLED)
        standing.disabled = verdict == VERDICT_DISABLED;

    gint64 seconds = UNKNOWN_SECONDS;
    if (verdict == VERDICT_ACCEPTED)
        seconds = ENABLED_SECONDS;
    else if (verdict == VERDICT_DISABLED)
        seconds = DISABLED_SECONDS;

    standing.valid_until = g_get_monotonic_time() + seconds * G_USEC_PER_SEC;
    remember_standing(user, standing);
    return standing.disabled;
}

Identity *login_resolve_account(const char *user, WireRole most)
{
    Identity *identity = identity_resolve_user_name(user, most);
    if (identity->disabled || identity->uid == CALLER_NO_UID ||
        identity_is_root_account(identity->uid))
        return identity;

    identity->disabled = is_disabled_by_pam(user);
    return identity;
}

/* ---- resolving a login ---- */

/* PAM checks only password logins, so check here: a ticket becomes invalid when its account
 * expires or is deleted, or the password is locked. See shadow(5). */
static gboolean is_account_locked(const char *user)
{
    char buffer[4096];
    struct spwd entry, *found = NULL;
    g_autoptr(Identity) account = identity_resolve_user_name(user, WIRE_ROLE_NONE);
    gboolean locked = account->disabled || account->uid == CALLER_NO_UID ||
                      (getspnam_r(user, &entry, buffer, sizeof buffer, &found) == 0 && found &&
                       g_str_has_prefix(found->sp_pwdp, "!$"));
    explicit_bzero(buffer, sizeof buffer);
    return locked;
}

/* Records that the token's user has a local account. Returns FALSE if the user had one and it
 * is gone. */
static gboolean check_token_account_not_deleted(const char *state, const char *hash,
                                                const Identity *account)
{
    g_autofree char *directory = g_build_filename(state, TOKEN_ACCOUNTS, NULL);
    g_autofree char *path = g_build_filename(directory, hash, NULL);
    g_autoptr(GError) error = NULL;
    gboolean had = g_file_test(path, G_FILE_TEST_EXISTS);
    if (account->uid == CALLER_NO_UID)
        return !had;
    if (had || identity_is_root_account(account->uid))
        return TRUE;

    (void)g_mkdir_with_parents(directory, 0700); /* if this fails, the write below reports it */
    if (!io_replace_path(path, "", 0, 0644, &error))
        g_warning("cannot record that the API token's user %s has a local account: %s",
                  account->user, error->message);
    return TRUE;
}

void login_track_accounts_of_api_tokens(const char *state, json_t *users)
{
    g_autofree char *directory = g_build_filename(state, TOKEN_ACCOUNTS, NULL);
    g_autoptr(json_t) untracked = json_copy(users);

    g_autoptr(GPtrArray) hashes = directory_list(directory, NULL);
    PTR_EACH (const char, hash, hashes) {
        g_autofree char *path = g_build_filename(directory, hash, NULL);
        if (json_object_del(untracked, hash) != 0 && !strchr(hash, '.'))
            (void)unlink(path);
    }

    JSON_MEMBERS (hash, user, untracked) {
        g_autoptr(Identity) account =
            identity_resolve_user_name(json_string_value(user), WIRE_ROLE_NONE);
        (void)check_token_account_not_deleted(state, hash, account);
    }
}

static Identity *resolve_api_token_user(const Login *login, GError **error)
{
    g_autoptr(Identity) identity = login_resolve_account(login->user, login->most);
    g_autofree char *hash = api_token_hash_from_fingerprint(login->token);
    if (identity->disabled)
        return wire_fail_null(error, WIRE_ERROR_AUTH, AUTH_FAILURE);
    if (!check_token_account_not_deleted(login->state, hash, identity))
        return wire_fail_null(error, WIRE_ERROR_AUTH, AUTH_FAILURE);

    identity->token = g_strdup(login->token);
    return g_steal_pointer(&identity);
}

Identity *login_authenticate(const Login *login, GError **error)
{
    guint8 key[KEY_BYTES];
    if (login->token)
        return resolve_api_token_user(login, error);
    if (!get_ticket_key(login->state, key, error))
        return NULL;

    /* A client renews a ticket by sending it as the password. */
    const char *ticket = login->ticket ? login->ticket : login->password;
    g_autofree char *user = verify_ticket(key, ticket);
    if (user && ((login->user && strcmp(user, login->user) != 0) || is_account_locked(user)))
        g_clear_pointer(&user, g_free);
    /* Only PAM knows whether a directory service has disabled an account. */
    if (user && !login->ticket && !check_with_pam(user, NULL))
        g_clear_pointer(&user, g_free);

    if (!user && login->user && login->password && !g_str_has_prefix(login->password, "PVE:") &&
        check_with_pam(login->user, login->password))
        user = g_strdup(login->user);
    if (!user)
        return wire_fail_null(error, WIRE_ERROR_AUTH, AUTH_FAILURE);

    Identity *identity = identity_resolve_user_name(user, WIRE_ROLE_ADMIN);
    identity->ticket = make_ticket(key, user);
    return identity;
}
