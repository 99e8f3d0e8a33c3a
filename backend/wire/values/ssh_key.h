/* values/ssh_key - a public key of SSH, as files have it and as people compare it. Pure.
 *
 * A line of authorized_keys (options may stand before the key) or of id_ed25519.pub. The key
 * itself says its type once more, so that half of a line is not taken for one.
 */
#pragma once

#include <glib.h>

typedef struct {
    char *type;    /* "ED25519", as ssh names it */
    char *print;   /* "SHA256:...", as ssh-keygen -l shows it */
    char *comment; /* "anna@laptop", harmless for terminals; "" when it has none */
} SshKey;

/* FALSE for a line without a key, such as a remark. */
gboolean ssh_key_parse(const char *line, SshKey *out);
void ssh_key_clear(SshKey *key);
