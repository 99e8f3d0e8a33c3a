/* connection/known_hosts - what known_hosts says of a host's key, as OpenSSH reads it.
 *
 * ssh-keygen -F finds the lines of a host: it knows patterns, hashed names and markers. What
 * they mean for a key is judged in tunnel_hostkey.c.
 *
 * Without ssh-keygen libssh reads the lines, which takes no notice of "!" in patterns.
 */
#pragma once

#include <glib.h>

#define KNOWN_MARK_REVOKED   "@revoked"
#define KNOWN_MARK_AUTHORITY "@cert-authority"

typedef struct {
    char *marker; /* one of these, or NULL */
    char *type;   /* "ssh-ed25519" */
    char *key;    /* base64 */
    char *place;  /* "file:line" */
} KnownKey;

/* Adds what a file says of a host ("host", or "[host]:port") to an array of KnownKey. A file
 * that is not there says nothing. */
void known_hosts_find(GPtrArray *keys, const char *file, const char *host);
/* The same of lines that a program has printed; source names them in messages. */
void known_hosts_find_in(GPtrArray *keys, const char *text, const char *source,
                         const char *host);
GPtrArray *known_hosts_new(void);

/* The first line with that marker (NULL: with none), type and key; NULL stands for any type or
 * key. */
const KnownKey *known_hosts_search(const GPtrArray *keys, const char *marker, const char *type,
                                   const char *key);

/* RevokedHostKeys: whether the file, a KRL or a list of keys, has this one. line: a key or a
 * certificate, "TYPE BASE64". As with ssh, a certificate in a list revokes its key, and a file
 * that can't be read, or has a line that is no key, revokes all keys. */
gboolean known_hosts_is_revoked_by(const char *file, const char *line);

/* Runs ssh-keygen with KEYGEN_INPUT among its arguments standing for a file with that text.
 * What it printed, or NULL when it failed. */
#define KEYGEN_INPUT "(input)"
char *keygen_run(const char *const *argv, const char *text);

/* Adds a line; the name is hashed if asked. The file's directory is made. */
gboolean known_hosts_add(const char *file, const char *host, gboolean hashed, const char *type,
                         const char *key, GError **error);
