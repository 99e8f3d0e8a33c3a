#include "tui/connection/ssh/ssh_config.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "tui/connection/local.h"

#include <pwd.h>
#include <string.h>
#include <unistd.h>

struct SshConfig {
    GHashTable *values; /* keyword -> GPtrArray of char * */
    gboolean real;
};

static gboolean validate_ssh_percent_tokens(const SshConfig *config, const Target *target,
                                            GError **error);

/* Like ssh, takes the home directory from the password database, not from $HOME. user: "" is
 * the current user. */
static char *home_directory(const char *user)
{
    struct passwd entry, *found = NULL;
    char buffer[4096];
    (void)(*user ? getpwnam_r(user, &entry, buffer, sizeof buffer, &found)
                 : getpwuid_r(getuid(), &entry, buffer, sizeof buffer, &found));
    return g_strdup(found ? found->pw_dir : g_get_home_dir());
}

static void parse_config_lines(SshConfig *config, const char *text)
{
    SPLIT_EACH (line, text, "\n") {
        char *value = strchr(line, ' ');
        if (!value)
            continue;
        *value++ = '\0';

        g_autofree char *keyword = g_ascii_strdown(line, -1);
        GPtrArray *values = g_hash_table_lookup(config->values, keyword);
        if (!values) {
            values = g_ptr_array_new_with_free_func(g_free);
            g_hash_table_insert(config->values, g_steal_pointer(&keyword), values);
        }
        g_ptr_array_add(values, g_strdup(value));
    }
}

static void apply_ssh_config_defaults(SshConfig *config, const Target *target)
{
    g_autofree char *text = g_strdup_printf(
        "host %s\nhostname %s\nuser %s\nport %d\nidentityfile ~/.ssh/id_rsa\n"
        "identityfile ~/.ssh/id_ecdsa\nidentityfile ~/.ssh/id_ed25519\n"
        "userknownhostsfile ~/.ssh/known_hosts\nglobalknownhostsfile /etc/ssh/ssh_known_hosts\n"
        "pubkeyauthentication yes\npasswordauthentication yes\nkbdinteractiveauthentication "
        "yes\n"
        "stricthostkeychecking ask\n",
        target->host, target->host, target->user ? target->user : g_get_user_name(),
        target->port ? target->port : 22);
    parse_config_lines(config, text);
}

SshConfig *ssh_config_read(const char *file, const Target *target, GError **error)
{
    g_autoptr(SshConfig) config = g_new0(SshConfig, 1);
    config->values = g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                           (GDestroyNotify)g_ptr_array_unref);

    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_autofree char *port = g_strdup_printf("%d", target->port);
    g_strv_builder_add_many(builder, "ssh", "-TG", NULL);
    if (file)
        g_strv_builder_add_many(builder, "-F", file, NULL);
    /* %C depends on ssh's version, so let ssh expand it. */
    g_strv_builder_add_many(builder, "-o", "ControlPath=%C", NULL);
    if (target->user)
        g_strv_builder_add_many(builder, "-l", target->user, NULL);
    if (target->port)
        g_strv_builder_add_many(builder, "-p", port, NULL);
    g_strv_builder_add_many(builder, "--", target->host, NULL);
    g_auto(GStrv) argv = g_strv_builder_end(builder);

    g_autoptr(GError) failure = NULL;
    g_autofree char *messages = NULL;
    int status = -1;
    g_autofree char *output = local_run_program(
        (const char *const *)argv, LOCAL_PROGRAM_SECONDS, &status, &messages, &failure);
    if (!output && wire_error_code(failure) == WIRE_ERROR_TIMEOUT)
        return wire_fail_null(error, WIRE_ERROR_CONFIG,
                              "%s: %s: check the Match exec commands in its configuration",
                              target->name, failure->message);

    config->real = output != NULL;
    if (!config->real) {
        apply_ssh_config_defaults(config, target);
        return g_steal_pointer(&config);
    }
    if (status != 0)
        return wire_fail_null(error, WIRE_ERROR_CONFIG, "%s: ssh refuses its configuration: %s",
                              target->name, messages);

    parse_config_lines(config, output);
    if (!validate_ssh_percent_tokens(config, target, error))
        return NULL;
    return g_steal_pointer(&config);
}

void ssh_config_free(SshConfig *config)
{
    if (!config)
        return;
    g_hash_table_unref(config->values);
    g_free(config);
}

gboolean ssh_config_is_from_openssh(const SshConfig *config)
{
    return config->real;
}

const char *ssh_config_get(const SshConfig *config, const char *keyword)
{
    const GPtrArray *values = g_hash_table_lookup(config->values, keyword);
    return values && !g_str_equal(values->pdata[0], "none") ? values->pdata[0] : NULL;
}

gboolean ssh_config_option_is_enabled(const SshConfig *config, const char *keyword)
{
    const char *value = ssh_config_get(config, keyword);
    return value && !text_is_any(value, "no", "false");
}

gboolean ssh_config_is_none(const SshConfig *config, const char *keyword)
{
    return g_hash_table_contains(config->values, keyword) && !ssh_config_get(config, keyword);
}

int ssh_config_number(const SshConfig *config, const char *keyword, int otherwise)
{
    const char *value = ssh_config_get(config, keyword);
    guint64 number;
    return value && g_ascii_string_to_unsigned(value, 10, 1, G_MAXINT, &number, NULL)
               ? (int)number
               : otherwise;
}

/* ---- tokens ---- */

/* The keywords that `ssh -G` does not expand, and the tokens each accepts; $ means ${NAME}. */
static const struct {
    const char *keyword, *tokens;
} expanded[] = {
    {"proxycommand", "%hknpr"},
    {"proxyjump", "%hknpr"},
    {"identityfile", "%$CdhijkLlnpru"},
    {"certificatefile", "%$CdhijkLlnpru"},
    {"knownhostscommand", "%$CdhijkLlnpruHItKf"},
};

static const char *ssh_option_percent_tokens(const char *keyword)
{
    for (size_t i = 0; i < G_N_ELEMENTS(expanded); i++)
        if (g_str_equal(expanded[i].keyword, keyword))
            return expanded[i].tokens;
    return "";
}

/* Returns the last jump host, without its user and port. */
static char *last_jump_host(const SshConfig *config)
{
    const char *jumps = ssh_config_get(config, "proxyjump");
    const char *comma = jumps ? strrchr(jumps, ',') : NULL;
    g_autoptr(Target) last =
        jumps ? connect_target_parse(comma ? comma + 1 : jumps, NULL) : NULL;
    return g_strdup(last ? last->host : NULL);
}

/* A NULL result expands to the empty string. */
static char *expand_ssh_config_token(const SshConfig *config, char token,
                                     const SshHostQuery *query)
{
    const char *alias = ssh_config_get(config, "hostkeyalias"), *machine = g_get_host_name();
    const struct {
        char token;
        const char *value;
    } values[] = {{'%', "%"},
                  {'C', ssh_config_get(config, "controlpath")},
                  {'h', ssh_config_get(config, "hostname")},
                  {'k', alias ? alias : ssh_config_get(config, "host")},
                  {'l', machine},
                  {'n', ssh_config_get(config, "host")},
                  {'p', ssh_config_get(config, "port")},
                  {'r', ssh_config_get(config, "user")},
                  {'u', g_get_user_name()},
                  {'H', query->name},
                  {'I', query->reason},
                  {'t', query->type},
                  {'K', query->key},
                  {'f', query->fingerprint}};

    for (size_t i = 0; i < G_N_ELEMENTS(values); i++)
        if (values[i].token == token)
            return g_strdup(values[i].value);

    switch (token) {
    case 'd':
        return home_directory("");
    case 'i':
        return g_strdup_printf("%u", getuid());
    case 'L':
        return g_strndup(machine, strcspn(machine, "."));
    default:
        return last_jump_host(config);
    }
}

/* Expands in a single pass: substituted text is not rescanned. query may be NULL. */
static char *expand_percent_tokens_and_env(const SshConfig *config, const char *keyword,
                                           const char *text, const SshHostQuery *query,
                                           GError **error)
{
    static const SshHostQuery none;
    const char *tokens = ssh_option_percent_tokens(keyword);
    g_autoptr(GString) out = g_string_new(NULL);

    for (const char *c = text; *c; c++) {
        if (*c == '%' && *tokens) {
            if (!*++c || *c == '$' || !strchr(tokens, *c))
                return wire_fail_null(
                    error, WIRE_ERROR_CONFIG,
                    "cannot expand %s in the SSH configuration: it does not support the token "
                    "%%%.1s. Write %%%% for a percent sign, or see TOKENS in ssh_config(5)",
                    keyword, c);
            g_autofree char *value = expand_ssh_config_token(config, *c, query ? query : &none);
            g_string_append(out, value ? value : "");
        } else if (g_str_has_prefix(c, "${") && strchr(tokens, '$')) {
            g_autofree char *name = g_strndup(c + 2, strcspn(c + 2, "}"));
            const char *value = g_getenv(name);
            c += 2 + strlen(name);
            if (!*c || !value)
                return wire_fail_null(
                    error, WIRE_ERROR_CONFIG,
                    "the ssh_config option %s names the variable %s, which is not set", keyword,
                    name);
            g_string_append(out, value);
        } else {
            g_string_append_c(out, *c);
        }
    }
    return g_string_free(g_steal_pointer(&out), FALSE);
}

static gboolean validate_ssh_percent_tokens(const SshConfig *config, const Target *target,
                                            GError **error)
{
    for (size_t i = 0; i < G_N_ELEMENTS(expanded); i++) {
        PTR_EACH (const char, value, g_hash_table_lookup(config->values, expanded[i].keyword)) {
            g_autofree char *text =
                expand_percent_tokens_and_env(config, expanded[i].keyword, value, NULL, error);
            if (!text)
                return wire_fail_prefix(error,
                                        "%s: ssh's configuration is wrong: ", target->name);
        }
    }
    return TRUE;
}

char *ssh_config_expand(const SshConfig *config, const char *keyword)
{
    const char *text = ssh_config_get(config, keyword);
    return text ? expand_percent_tokens_and_env(config, keyword, text, NULL, NULL) : NULL;
}

char **ssh_config_known_hosts_command(const SshConfig *config, const SshHostQuery *query)
{
    const char *text = ssh_config_get(config, "knownhostscommand");
    char **argv = NULL;
    if (!text || !g_shell_parse_argv(text, NULL, &argv, NULL))
        return NULL;

    for (char **word = argv + 1; *word; word++) {
        char *value =
            expand_percent_tokens_and_env(config, "knownhostscommand", *word, query, NULL);
        if (value)
            text_replace_owned(word, value);
    }
    return argv;
}

/* Also expands a leading ~/ or ~USER/. */
static char *expand_path(const SshConfig *config, const char *keyword, const char *text)
{
    size_t tilde = *text == '~' ? strcspn(text, "/") : 0;
    g_autofree char *user = tilde ? g_strndup(text + 1, tilde - 1) : NULL;
    g_autofree char *home = user ? home_directory(user) : g_strdup("");
    g_autofree char *rest =
        expand_percent_tokens_and_env(config, keyword, text + tilde, NULL, NULL);
    return g_strconcat(home, rest, NULL);
}

char **ssh_config_paths(const SshConfig *config, const char *keyword)
{
    GPtrArray *paths = g_ptr_array_new();
    PTR_EACH (const char, line, g_hash_table_lookup(config->values, keyword)) {
        /* `ssh -G` prints a line's files without quotes, so split at " /" and " ~". */
        g_auto(GStrv) files = g_regex_split_simple(" (?=[/~])", line, G_REGEX_RAW, 0);
        for (char **file = files; *file; file++)
            if (!g_str_equal(*file, "none"))
                g_ptr_array_add(paths, expand_path(config, keyword, *file));
    }
    return text_array_to_strv(paths);
}
