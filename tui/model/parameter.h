/* model/parameter - a method's parameters as users enter them, in a form or in a command. */
#pragma once

#include "backend/wire/method.h"

/* In a command, this value for a secret parameter makes the command prompt for the secret. */
#define PARAMETER_ASK "-"

/* Returns the command-line arguments that follow the verb for these params: the required ones,
 * then the options. If `assigns` is set, options are written as NAME=VALUE. Secrets are never
 * included. The caller unrefs the array. */
GPtrArray *parameters_to_cli_argv(const WireParameter *rows, const json_t *params,
                                  bool assigns);
/* Returns `command` followed by the same arguments, shell-quoted. The caller frees the text. */
char *parameters_to_cli_command(const char *command, const WireParameter *rows,
                                const json_t *params, bool assigns);

/* Returns whether the name is in a space-separated list, which may be NULL. */
bool parameter_name_in_list(const char *name, const char *list);

/* Adds a choice for the parameter to `offers`, an object keyed by parameter. */
void parameter_add_choice(json_t *offers, const char *parameter, const char *word);

/* For parameters that take a file (WIRE_NAMES_FILE): replaces each path with the content of
 * that regular file on this machine, read according to the row's syntax. Fails with
 * WIRE_ERROR_PARAMS, naming the parameter. A private key is refused except within user data,
 * since keys go to the node and into its audit log. */
gboolean parameter_expand_file_values(const WireParameter *rows, json_t *params,
                                      GError **error);
/* The same for a command, which may block: also reads pipes, and standard input for "-".
 * Appends to `warning` if a file may have been meant otherwise than it was read. */
gboolean parameter_expand_files_and_pipes(const WireParameter *rows, json_t *params,
                                          GString *warning, GError **error);
/* Returns that warning (g_free) for params that are not expanded yet, or NULL. */
char *parameter_find_file_warning(const WireParameter *rows, const json_t *params);
/* Returns a new sorted array of the local paths that begin with `typed`; directories end with
 * "/". If nothing is typed, returns the user's public SSH keys. */
json_t *parameter_complete_path(const char *typed);

/* Whether these params create a guest from an image or a template, and give neither SSH keys
 * nor a password. */
bool parameters_give_guest_no_login(const WireParameter *rows, const json_t *params);
/* Returns a new array of the files with the user's public keys, such as
 * "~/.ssh/id_ed25519.pub". Includes authorized_keys if the user logged in over SSH or has no
 * key pair on this machine. */
json_t *parameter_list_public_key_files(void);
