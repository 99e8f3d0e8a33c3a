/* ssh/known_hosts - looks up a host's keys in known_hosts, as OpenSSH does.
 *
 * ssh-keygen -F finds a host's lines, since it handles patterns, hashed names and markers.
 * tunnel_hostkey.c decides what they mean for a key.
 *
 * Without ssh-keygen, libssh reads the lines; it ignores "!" in patterns. */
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

/* Appends a file's entries for a host ("host" or "[host]:port") to an array of KnownKey. A
 * missing file has no entries. */
void known_hosts_find(GPtrArray *keys, const char *file, const char *host);
/* The same for lines printed by a program. source names them in messages. */
void known_hosts_find_in(GPtrArray *keys, const char *text, const char *source,
                         const char *host);
GPtrArray *known_hosts_new(void);

/* Returns the first entry with this marker (NULL: no marker), type and key. A NULL type or key
 * matches any. */
const KnownKey *known_hosts_search(const GPtrArray *keys, const char *marker, const char *type,
                                   const char *key);

/* RevokedHostKeys: returns whether the file, a KRL or a list of keys, revokes `line`, a key or
 * certificate as "TYPE BASE64". As in ssh, a certificate in a list revokes its key, and a file
 * that is unreadable or has an invalid line revokes all keys. */
gboolean known_hosts_is_revoked_by(const char *file, const char *line);

/* Runs ssh-keygen, replacing the argument KEYGEN_INPUT with a file that contains the text.
 * Returns its output, or NULL if it failed. */
#define KEYGEN_INPUT "(input)"
char *keygen_run(const char *const *argv, const char *text);

/* Appends an entry, with the name hashed if requested. Creates the file's directory. */
gboolean known_hosts_add(const char *file, const char *host, gboolean hashed, const char *type,
                         const char *key, GError **error);
