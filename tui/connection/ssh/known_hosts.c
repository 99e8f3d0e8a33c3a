#include "tui/connection/ssh/known_hosts.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "tui/connection/local.h"
#include "tui/connection/ssh/host_certificate.h"

#include <fcntl.h>
#include <glib/gstdio.h>
#include <libssh/libssh.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FILE_MAX = 16 << 20 };

static void known_key_free(gpointer data)
{
    KnownKey *known = data;
    g_free(known->marker);
    g_free(known->type);
    g_free(known->key);
    g_free(known->location);
    g_free(known);
}

GPtrArray *known_hosts_new(void)
{
    return g_ptr_array_new_with_free_func(known_key_free);
}

static GStrv split_words(const char *line)
{
    return g_regex_split_simple("\\s+", line + strspn(line, " \t\r"), G_REGEX_RAW, 0);
}

/* Parses "[marker] names type key [comment]", after "# Host NAME found: line NUMBER [what]". */
static void parse_known_hosts_line(GPtrArray *keys, const char *line, const char *file,
                                   const char *number)
{
    g_auto(GStrv) words = split_words(line);
    guint first = words[0] && words[0][0] == '@' ? 1 : 0;
    if (g_strv_length(words) < first + 3)
        return;

    KnownKey *known = g_new0(KnownKey, 1);
    known->marker = first ? g_strdup(words[0]) : NULL;
    known->type = g_strdup(words[first + 1]);
    /* A revoked certificate also revokes its key. */
    if (g_strcmp0(known->marker, KNOWN_MARK_REVOKED) == 0)
        known->key = host_certificate_extract_public_key(known->type, words[first + 2]);
    if (!known->key)
        known->key = g_strdup(words[first + 2]);
    known->location = g_strdup_printf("%s:%s", file, number);
    g_ptr_array_add(keys, known);
}

/* The fallback for when ssh-keygen is missing. */
static void read_keys_without_keygen(GPtrArray *keys, const char *file, const char *source,
                                     const char *host)
{
    g_autofree char *text = NULL;
    gsize length;
    if (!g_file_get_contents(file, &text, &length, NULL) || length > FILE_MAX)
        return;

    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    for (guint i = 0; lines[i]; i++) {
        struct ssh_knownhosts_entry *entry = NULL;
        const char *names = lines[i][0] == '@' ? strchr(lines[i], ' ') : lines[i];
        g_autofree char *number = g_strdup_printf("%u", i + 1);
        while (names && *names == ' ')
            names++;
        if (!names || !*names || ssh_known_hosts_parse_line(host, names, &entry) != SSH_OK)
            continue;

        ssh_knownhosts_entry_free(entry);
        parse_known_hosts_line(keys, lines[i], source, number);
    }
}

char *keygen_run(const char *const *argv, const char *text)
{
    g_autofree char *path = NULL, *output = NULL;
    int file = g_file_open_tmp("gantry-key-XXXXXX", &path, NULL), status = -1;
    if (file < 0)
        return NULL;

    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    for (; *argv; argv++)
        g_strv_builder_add(builder, g_str_equal(*argv, KEYGEN_INPUT) ? path : *argv);
    g_auto(GStrv) command = g_strv_builder_end(builder);

    if (io_write_text(file, text) && io_write_text(file, "\n"))
        output = local_run_program((const char *const *)command, LOCAL_PROGRAM_SECONDS, &status,
                                   NULL, NULL);

    close(file);
    (void)g_unlink(path);
    return status == 0 ? g_steal_pointer(&output) : NULL;
}

static void parse_keygen_output(GPtrArray *keys, const char *output, const char *file)
{
    g_autofree char *number = g_strdup("?");
    SPLIT_EACH (line, output, "\n") {
        const char *found = g_str_has_prefix(line, "# Host ") ? strstr(line, " line ") : NULL;
        if (found) {
            found += strlen(" line ");
            text_replace_owned(&number, g_strndup(found, strspn(found, "0123456789")));
        } else {
            parse_known_hosts_line(keys, line, file, number);
        }
    }
}

/* As in ssh, a missing or unreadable file has no entries. source names it in messages. */
static gboolean load_file(GPtrArray *keys, const char *file, const char *source,
                          const char *host, GError **error)
{
    enum { KEYGEN_NO_MATCH = 1 };
    if (access(file, R_OK) != 0)
        return TRUE;

    g_autofree char *keygen = g_find_program_in_path("ssh-keygen");
    if (!keygen) {
        read_keys_without_keygen(keys, file, source, host);
        return TRUE;
    }

    const char *arguments[] = {"ssh-keygen", "-F", host, "-f", file, NULL};
    int status = -1;
    g_autofree char *messages = NULL;
    g_autofree char *output =
        local_run_program(arguments, LOCAL_PROGRAM_SECONDS, &status, &messages, error);
    if (!output)
        return wire_fail_prefix(error, "cannot look up %s in %s: ", host, source);
    if (!WIFEXITED(status) || WEXITSTATUS(status) > KEYGEN_NO_MATCH)
        return wire_fail(error, WIRE_ERROR_AUTH, "ssh-keygen failed to look up %s in %s: %s",
                         host, source,
                         messages && *messages ? messages : "check that 'ssh-keygen -F' works");

    parse_keygen_output(keys, output, source);
    return TRUE;
}

GPtrArray *known_hosts_load_for_host(const SshConfig *config, const char *host, GError **error)
{
    static const char *const keywords[] = {"userknownhostsfile", "globalknownhostsfile"};
    g_autoptr(GPtrArray) known = known_hosts_new();
    for (size_t i = 0; i < G_N_ELEMENTS(keywords); i++) {
        g_auto(GStrv) files = ssh_config_paths(config, keywords[i]);
        for (char **file = files; *file; file++)
            if (!load_file(known, *file, *file, host, error))
                return NULL;
    }
    return g_steal_pointer(&known);
}

char *known_hosts_name_without_port(const SshConfig *config)
{
    const char *alias = ssh_config_get(config, "hostkeyalias");
    return g_ascii_strdown(alias ? alias : ssh_config_get(config, "hostname"), -1);
}

char *known_hosts_name(const SshConfig *config)
{
    g_autofree char *name = known_hosts_name_without_port(config);
    int port = ssh_config_number(config, "port", 22);
    return port == 22 || ssh_config_get(config, "hostkeyalias")
               ? g_steal_pointer(&name)
               : g_strdup_printf("[%s]:%d", name, port);
}

gboolean known_hosts_has_target(const char *ssh_config, const char *text)
{
    g_autoptr(Target) target = connect_target_parse(text, NULL);
    g_autoptr(SshConfig) config =
        target && target->host ? ssh_config_read(ssh_config, target, NULL) : NULL;
    if (!config)
        return FALSE;

    g_autofree char *name = known_hosts_name(config);
    g_autoptr(GPtrArray) known = known_hosts_load_for_host(config, name, NULL);
    return known_hosts_find_entry(known, NULL, NULL, NULL) != NULL;
}

gboolean known_hosts_load_from_text(GPtrArray *keys, const char *text, const char *source,
                                    const char *host, GError **error)
{
    g_autofree char *path = NULL;
    g_autoptr(GError) failure = NULL;
    g_auto(Descriptor) file = g_file_open_tmp("gantry-key-XXXXXX", &path, &failure);
    if (file < 0)
        return wire_fail(error, WIRE_ERROR_STORAGE, "cannot look up %s in %s: %s", host, source,
                         failure->message);

    gboolean loaded;
    if (io_write_text(file, text))
        loaded = load_file(keys, path, source, host, error);
    else
        loaded = wire_fail_errno(error, WIRE_ERROR_STORAGE,
                                 "cannot write the keys from %s to %s", source, path);

    (void)g_unlink(path);
    return loaded;
}

const KnownKey *known_hosts_find_entry(const GPtrArray *keys, const char *marker,
                                       const char *type, const char *key)
{
    PTR_EACH (const KnownKey, known, keys)
        if (g_strcmp0(known->marker, marker) == 0 &&
            (!type || g_str_equal(known->type, type)) && (!key || g_str_equal(known->key, key)))
            return known;
    return NULL;
}

/* Returns NULL if the line is neither a key nor a certificate. */
static char *parse_public_key(const char *line)
{
    g_auto(GStrv) words = split_words(line);
    return words[0] && words[1] ? host_certificate_extract_public_key(words[0], words[1])
                                : NULL;
}

static gboolean is_revoked_by_list(const char *text, const char *line)
{
    g_autofree char *key = parse_public_key(line);
    SPLIT_EACH (entry, text, "\n") {
        if (!*g_strstrip(entry) || *entry == '#')
            continue;

        g_autofree char *revoked = parse_public_key(entry);
        if (!revoked || g_strcmp0(revoked, key) == 0)
            return TRUE;
    }
    return FALSE;
}

gboolean known_hosts_file_revokes_key(const char *file, const char *line)
{
    const char *const query[] = {"ssh-keygen", "-Q", "-f", file, KEYGEN_INPUT, NULL};
    g_autofree char *text = NULL;
    if (!g_file_get_contents(file, &text, NULL, NULL))
        return TRUE;

    if (!g_str_has_prefix(text, "SSHKRL\n"))
        return is_revoked_by_list(text, line);
    g_autofree char *good = keygen_run(query, line);
    return good == NULL;
}

/* Returns "|1|salt|HMAC-SHA1 of the name", as ssh-keygen -H writes it. */
static char *hash_hostname(const char *host)
{
    guchar salt[20], digest[20];
    gsize length = sizeof digest;
    for (size_t i = 0; i < sizeof salt; i++)
        salt[i] = (guchar)g_random_int_range(0, 256);

    g_autoptr(GHmac) hmac = g_hmac_new(G_CHECKSUM_SHA1, salt, sizeof salt);
    g_hmac_update(hmac, (const guchar *)host, -1);
    g_hmac_get_digest(hmac, digest, &length);

    g_autofree char *first = g_base64_encode(salt, sizeof salt);
    g_autofree char *second = g_base64_encode(digest, length);
    return g_strdup_printf("|1|%s|%s", first, second);
}

static gboolean append_line(int file, const char *line)
{
    /* An edited file may lack its final newline. */
    char last = '\n';
    const off_t end = lseek(file, 0, SEEK_END);
    const gboolean unterminated =
        end > 0 && pread(file, &last, 1, end - 1) == 1 && last != '\n';
    if (unterminated && !io_write_text(file, "\n"))
        return FALSE;

    return io_write_text(file, line);
}

gboolean known_hosts_add(const char *file, const char *host, gboolean hashed, const char *type,
                         const char *key, GError **error)
{
    g_autofree char *directory = g_path_get_dirname(file);
    g_autofree char *name = hashed ? hash_hostname(host) : g_strdup(host);
    g_autofree char *line = g_strdup_printf("%s %s %s\n", name, type, key);

    (void)g_mkdir_with_parents(directory, 0700);
    g_auto(Descriptor) descriptor = open(file, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0644);
    if (descriptor < 0 || !append_line(descriptor, line))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "the host key can't be written to %s",
                               file);
    return TRUE;
}
