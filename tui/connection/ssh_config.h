/* connection/ssh_config - what the person's ssh_config means for one host.
 *
 * OpenSSH says it: the answer is that of `ssh -G`, so Match, Include and all the rest mean what
 * they mean to ssh. Keywords are those of ssh_config(5) in lower case. What `ssh -G` leaves for
 * later (tokens, ~, ${NAME}) is put in here.
 *
 * Where there is no ssh, OpenSSH's defaults hold, and no file is read.
 */
#pragma once

#include "tui/connection/target.h"

typedef struct SshConfig SshConfig;

/* file: read instead of ~/.ssh/config and /etc/ssh/ssh_config, or NULL. WIRE_ERROR_CONFIG with
 * ssh's words when it refuses, and for a token or variable that ssh would stop at. May take as
 * long as a `Match exec`. */
SshConfig *ssh_config_read(const char *file, const Target *target, GError **error);
void ssh_config_free(SshConfig *config);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SshConfig, ssh_config_free)

/* FALSE: there is no ssh here. */
gboolean ssh_config_is_real(const SshConfig *config);
/* The first value; NULL when there is none, or it is "none". */
const char *ssh_config_get(const SshConfig *config, const char *keyword);
gboolean ssh_config_is_none(const SshConfig *config, const char *keyword);
/* It has a value other than "no" and "false". */
gboolean ssh_config_is_on(const SshConfig *config, const char *keyword);
int ssh_config_number(const SshConfig *config, const char *keyword, int otherwise);
/* All values of a keyword that names files, ready to be opened. To be g_strfreev()ed. */
char **ssh_config_paths(const SshConfig *config, const char *keyword);
/* The value of ProxyCommand or ProxyJump with its tokens (%h, %n, ...) put in, or NULL. Caller
 * frees. */
char *ssh_config_expand(const SshConfig *config, const char *keyword);

/* What KnownHostsCommand is asked about: its tokens %H, %I, %t, %K and %f. */
typedef struct {
    const char *name, *reason, *type, *key, *fingerprint;
} SshHostQuery;
/* That command's arguments; NULL when there is none. To be g_strfreev()ed. */
char **ssh_config_known_hosts_command(const SshConfig *config, const SshHostQuery *query);
