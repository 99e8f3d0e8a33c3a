/* ssh/ssh_config - the user's effective ssh_config for one host.
 *
 * The values come from `ssh -G`, so Match, Include and all other directives behave as in ssh.
 * Keywords are those of ssh_config(5) in lower case. This module expands what `ssh -G` leaves
 * unexpanded (tokens, ~, ${NAME}).
 *
 * If ssh is not installed, OpenSSH's defaults apply and no file is read. */
#pragma once

#include "tui/connection/target.h"

typedef struct SshConfig SshConfig;

/* file: read instead of ~/.ssh/config and /etc/ssh/ssh_config, or NULL. Fails with
 * WIRE_ERROR_CONFIG and ssh's message if ssh rejects the configuration, and for a token or
 * variable that ssh would reject. A `Match exec` may block it for LOCAL_PROGRAM_SECONDS. */
SshConfig *ssh_config_read(const char *file, const Target *target, GError **error);
void ssh_config_free(SshConfig *config);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SshConfig, ssh_config_free)

/* Returns FALSE if ssh is not installed. */
gboolean ssh_config_is_from_openssh(const SshConfig *config);
/* Returns the first value, or NULL if there is none or it is "none". */
const char *ssh_config_get(const SshConfig *config, const char *keyword);
gboolean ssh_config_is_none(const SshConfig *config, const char *keyword);
/* Returns whether the keyword has a value other than "no" and "false". */
gboolean ssh_config_option_is_enabled(const SshConfig *config, const char *keyword);
int ssh_config_number(const SshConfig *config, const char *keyword, int otherwise);
/* Returns all paths of a keyword that names files, fully expanded. The caller frees them with
 * g_strfreev(). */
char **ssh_config_paths(const SshConfig *config, const char *keyword);
/* Returns ProxyCommand or ProxyJump with its tokens (%h, %n, ...) expanded, or NULL. The caller
 * frees it. */
char *ssh_config_expand(const SshConfig *config, const char *keyword);

/* The values of KnownHostsCommand's tokens %H, %I, %t, %K and %f. */
typedef struct {
    const char *name, *reason, *type, *key, *fingerprint;
} SshHostQuery;
/* Returns the argv of KnownHostsCommand, or NULL if none is configured or it cannot be parsed.
 * The caller frees it with g_strfreev(). */
char **ssh_config_known_hosts_command(const SshConfig *config, const SshHostQuery *query);
