#include "tui/connection/ssh_config.h"

#include "backend/wire/error.h"

#include <pwd.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

struct SshConfig {
    GHashTable *values; /* keyword -> GPtrArray of char * */
    gboolean real;
};

/* As ssh does: the home of the password database, not of $HOME. */
static const char *home_directory(void)
{
    static gsize once;
    static const char *home;
    if (g_once_init_enter(&once)) {
        struct passwd entry, *found = NULL;
        char buffer[4096];
        if (getpwuid_r(getuid(), &entry, buffer, sizeof buffer, &found) == 0 && found)
            home = g_intern_string(found->pw_dir);
        else
            home = g_intern_string(g_get_home_dir());
        g_once_init_leave(&once, 1);
    }
    return home;
}

static void take_lines(SshConfig *config, const char *text)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    for (char **line = lines; *line; line++) {
        char *value = strchr(*line, ' ');
        if (!value)
            continue;
        *value++ = '\0';
        g_autofree char *keyword = g_ascii_strdown(*line, -1);
        GPtrArray *values = g_hash_table_lookup(config->values, keyword);
        if (!values) {
            values = g_ptr_array_new_with_free_func(g_free);
            g_hash_table_insert(config->values, g_steal_pointer(&keyword), values);
        }
        g_ptr_array_add(values, g_strdup(value));
    }
}

/* ssh_config(5), for a host that no file speaks of. */
static void take_defaults(SshConfig *config, const Target *target)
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
    take_lines(config, text);
}

SshConfig *ssh_config_read(const char *file, const Target *target, GError **error)
{
    g_autoptr(SshConfig) config = g_new0(SshConfig, 1);
    config->values = g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                           (GDestroyNotify)g_ptr_array_unref);
    g_autoptr(GPtrArray) words = g_ptr_array_new();
    g_autofree char *port = g_strdup_printf("%d", target->port);
    g_ptr_array_add(words, (gpointer) "ssh");
    g_ptr_array_add(words, (gpointer) "-TG");
    const struct {
        const char *option, *value;
    } options[] = {{"-F", file},
                   {"-l", target->user},
                   {"-p", target->port ? port : NULL},
                   {"--", target->host}};
    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        if (!options[i].value)
            continue;
        g_ptr_array_add(words, (gpointer)options[i].option);
        g_ptr_array_add(words, (gpointer)options[i].value);
    }
    g_ptr_array_add(words, NULL);
    g_autofree char *output = NULL, *complaint = NULL;
    g_autoptr(GError) failure = NULL;
    int status;
    config->real = g_spawn_sync(NULL, (char **)words->pdata, NULL, G_SPAWN_SEARCH_PATH, NULL,
                                NULL, &output, &complaint, &status, &failure);
    if (!config->real) {
        take_defaults(config, target);
        return g_steal_pointer(&config);
    }
    if (status != 0) {
        g_autofree char *said = g_utf8_make_valid(g_strstrip(complaint), -1);
        return wire_fail_null(error, WIRE_ERROR_CONFIG, "%s: ssh refuses its configuration: %s",
                              target->name, said);
    }
    take_lines(config, output);
    return g_steal_pointer(&config);
}

void ssh_config_free(SshConfig *config)
{
    if (!config)
        return;
    g_hash_table_unref(config->values);
    g_free(config);
}

gboolean ssh_config_is_real(const SshConfig *config)
{
    return config->real;
}

const char *ssh_config_get(const SshConfig *config, const char *keyword)
{
    const GPtrArray *values = g_hash_table_lookup(config->values, keyword);
    return values && !g_str_equal(values->pdata[0], "none") ? values->pdata[0] : NULL;
}

gboolean ssh_config_is_on(const SshConfig *config, const char *keyword)
{
    const char *value = ssh_config_get(config, keyword);
    return value && !g_str_equal(value, "no") && !g_str_equal(value, "false");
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

/* What ssh names connections by: of this machine's name, host, port, user and jumps. */
static char *connection_hash(const SshConfig *config)
{
    g_autofree char *all = g_strconcat(
        g_get_host_name(), ssh_config_get(config, "hostname"), ssh_config_get(config, "port"),
        ssh_config_get(config, "user"), ssh_config_get(config, "proxyjump"), NULL);
    return g_compute_checksum_for_string(G_CHECKSUM_SHA1, all, -1);
}

static char *token_value(const SshConfig *config, char token)
{
    static const struct {
        char token;
        const char *keyword;
    } keywords[] = {{'h', "hostname"},     {'n', "host"}, {'p', "port"},     {'r', "user"},
                    {'k', "hostkeyalias"}, {'k', "host"}, {'j', "proxyjump"}};
    for (size_t i = 0; i < G_N_ELEMENTS(keywords); i++)
        if (keywords[i].token == token && ssh_config_get(config, keywords[i].keyword))
            return g_strdup(ssh_config_get(config, keywords[i].keyword));
    switch (token) {
    case '%':
        return g_strdup("%");
    case 'C':
        return connection_hash(config);
    case 'd':
        return g_strdup(home_directory());
    case 'i':
        return g_strdup_printf("%u", getuid());
    case 'L':
        return g_strndup(g_get_host_name(), strcspn(g_get_host_name(), "."));
    case 'l':
        return g_strdup(g_get_host_name());
    case 'u':
        return g_strdup(g_get_user_name());
    default:
        return g_strdup("");
    }
}

char *ssh_config_expand(const SshConfig *config, const char *text)
{
    GString *out = g_string_new(NULL);
    for (const char *c = text; *c; c++) {
        if (*c != '%' || !c[1]) {
            g_string_append_c(out, *c);
            continue;
        }
        g_autofree char *value = token_value(config, *++c);
        g_string_append(out, value);
    }
    return g_string_free(out, FALSE);
}

/* A leading ~/ and ${NAME} too. */
static char *expand_path(const SshConfig *config, const char *text)
{
    g_autoptr(GString) path = g_string_new(text);
    if (g_str_has_prefix(text, "~/"))
        (void)g_string_replace(path, "~", home_directory(), 1);
    gsize from = 0;
    for (char *begin; (begin = strstr(path->str + from, "${"));) {
        const char *end = strchr(begin, '}');
        if (!end)
            break;
        g_autofree char *name = g_strndup(begin + 2, (gsize)(end - begin) - 2);
        const char *value = g_getenv(name) ? g_getenv(name) : "";
        from = (gsize)(begin - path->str);
        g_string_erase(path, (gssize)from, end - begin + 1);
        g_string_insert(path, (gssize)from, value);
        from += strlen(value);
    }
    return ssh_config_expand(config, path->str);
}

/* `ssh -G` writes the files of one line without quotes: a new one begins at " /" or " ~". */
static void add_files(const SshConfig *config, const char *line, GPtrArray *paths)
{
    for (const char *begin = line, *c = line;; c++) {
        if (*c && !(*c == ' ' && (c[1] == '/' || c[1] == '~')))
            continue;
        g_autofree char *one = g_strndup(begin, (gsize)(c - begin));
        if (!g_str_equal(one, "none"))
            g_ptr_array_add(paths, expand_path(config, one));
        if (!*c)
            return;
        begin = c + 1;
    }
}

char **ssh_config_paths(const SshConfig *config, const char *keyword)
{
    GPtrArray *paths = g_ptr_array_new();
    const GPtrArray *values = g_hash_table_lookup(config->values, keyword);
    for (guint i = 0; values && i < values->len; i++)
        add_files(config, values->pdata[i], paths);
    g_ptr_array_add(paths, NULL);
    return (char **)g_ptr_array_free(paths, FALSE);
}
