/* values/ssh_key - parses an SSH public key and computes its fingerprint. Pure.
 *
 * The input is a line of authorized_keys (options may precede the key) or of id_ed25519.pub.
 * The key blob repeats the type, which prevents a partial line from being accepted as a key. */
#pragma once

#include <glib.h>

typedef struct {
    char *type;    /* "ED25519", as ssh names it */
    char *print;   /* "SHA256:...", as ssh-keygen -l shows it */
    char *comment; /* "anna@laptop", sanitized for terminals; "" if there is none */
} SshKey;

/* Returns FALSE for a line without a key, such as a comment. */
gboolean ssh_key_parse(const char *line, SshKey *out);
void ssh_key_clear(SshKey *key);
