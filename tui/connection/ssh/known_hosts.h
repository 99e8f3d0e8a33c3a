/* ssh/known_hosts - looks up a host's keys in known_hosts, as OpenSSH does.
 *
 * ssh-keygen -F finds a host's lines, since it handles patterns, hashed names and markers.
 * tunnel_hostkey.c decides what they mean for a key.
 *
 * Without ssh-keygen, libssh reads the lines; it ignores "!" in patterns. */
#pragma once

#include "tui/connection/ssh/ssh_config.h"

#define KNOWN_MARK_REVOKED   "@revoked"
#define KNOWN_MARK_AUTHORITY "@cert-authority"

typedef struct {
    char *marker;   /* @cert-authority, @revoked, or NULL */
    char *type;     /* "ssh-ed25519" */
    char *key;      /* base64 */
    char *location; /* "file:line" */
} KnownKey;

/* Appends the entries for a host ("host" or "[host]:port") among lines printed by a program to
 * an array of KnownKey. source names the lines in messages. Fails if ssh-keygen does, since a
 * revoked key could be missed. */
gboolean known_hosts_load_from_text(GPtrArray *keys, const char *text, const char *source,
                                    const char *host, GError **error);
GPtrArray *known_hosts_new(void);
/* Returns a new array with a host's entries from all files that the configuration names, or
 * NULL if ssh-keygen fails. */
GPtrArray *known_hosts_load_for_host(const SshConfig *config, const char *host, GError **error);

/* Return the configured host's name in known_hosts, and the same without a port, as
 * certificates have it. The caller frees them. */
char *known_hosts_name(const SshConfig *config);
char *known_hosts_name_without_port(const SshConfig *config);
/* Returns whether the text is an SSH target whose host key is known. It runs ssh and
 * ssh-keygen, but connects to nothing. ssh_config: as in ssh_config_read(). */
gboolean known_hosts_has_target(const char *ssh_config, const char *text);

/* Returns the first entry with this marker (NULL: no marker), type and key. A NULL type or key
 * matches any. */
const KnownKey *known_hosts_find_entry(const GPtrArray *keys, const char *marker,
                                       const char *type, const char *key);

/* RevokedHostKeys: returns whether the file, a KRL or a list of keys, revokes `line`, a key or
 * certificate as "TYPE BASE64". As in ssh, a certificate in a list revokes its key, and a file
 * that is unreadable or has an invalid line revokes all keys. */
gboolean known_hosts_file_revokes_key(const char *file, const char *line);

/* Runs ssh-keygen, replacing the argument KEYGEN_INPUT with a file that contains the text.
 * Returns its output, or NULL if it failed. */
#define KEYGEN_INPUT "(input)"
char *keygen_run(const char *const *argv, const char *text);

/* Appends a host key to a known_hosts file, with the host name hashed if requested. Creates the
 * file's directory. */
gboolean known_hosts_add(const char *file, const char *host, gboolean hashed, const char *type,
                         const char *key, GError **error);
