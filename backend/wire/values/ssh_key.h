/* values/ssh_key - reads SSH public keys, for guests, users and nodes. Pure.
 *
 * A line is one of id_ed25519.pub or of authorized_keys, where options may precede the key; see
 * sshd(8). Messages never quote a line, which may be part of a private key.
 *
 * libssh also exports names that begin with ssh_key_; defining one here would replace it. */
#pragma once

#include <glib.h>

typedef struct {
    char *type;    /* "ED25519", as ssh names it */
    char *print;   /* "SHA256:...", as ssh-keygen -l shows it */
    char *comment; /* "anna@laptop", sanitized for terminals; "" if there is none */
    gboolean has_options;
} SshKey;

/* Splits the content of a file into trimmed lines (g_strfreev) with one key each. Accepts a
 * byte order mark, any line ending, and the format of RFC 4716. Drops empty lines, but keeps
 * comments and lines without a key. */
GStrv ssh_keys_split(const char *text);
/* Like ssh_keys_split(), for an option or a form field, where commas also separate keys and
 * names of files. */
GStrv ssh_keys_split_list(const char *text);

/* Whether the line is empty or a comment. */
gboolean ssh_key_is_comment(const char *line);
/* Whether the line has a key type and the beginning of a key, however damaged the rest is. */
gboolean ssh_key_is_present(const char *line);

/* Returns the base64 of the line's key (g_free), which identifies it whatever its options and
 * comment are. NULL for a comment, or a line without a key. */
char *ssh_key_copy_data(const char *line);
gboolean ssh_key_has_data(const char *line, const char *data);

/* Whether text holds a private key of OpenSSH or PuTTY, and what to say after the file's name.
 */
gboolean ssh_keys_contain_private(const char *text);
#define SSH_KEY_PRIVATE_REFUSAL                                                                \
    "holds a private key; give the public one, whose name ends with .pub"

/* Checks that the line is exactly one complete key or certificate, since sshd silently skips
 * any other. Fails with WIRE_ERROR_PARAMS and the cause: "it is not complete...". */
gboolean ssh_key_check(const char *line, GError **error);

/* Returns FALSE for a line without a plain key of a current type. A truncated key passes, so
 * that it can be listed and removed. */
gboolean ssh_key_parse(const char *line, SshKey *out);
void ssh_key_clear(SshKey *key);
