/* model/parameter - a method's parameters as people write them, in a form or in a command. */
#pragma once

#include "backend/wire/method.h"

/* In a command, this value of a secret parameter means that the command asks for the secret. */
#define PARAMETER_ASK "-"

/* The words of the command that gives these params, after its verb: the required ones, then the
 * options. With assigns, the options are NAME=VALUE. No secret is among the words. The caller
 * unrefs the array. */
GPtrArray *parameter_words(const WireParameter *rows, const json_t *params, bool assigns);
/* The same words behind `command`, quoted for a shell. The caller frees the text. */
char *parameter_command_line(const char *command, const WireParameter *rows,
                             const json_t *params, bool assigns);

/* Whether the name is one of a list with blanks between, which may be NULL. */
bool parameter_is_among(const char *name, const char *list);

/* Adds a choice for the parameter to an object of choices by parameter. */
void parameter_offer(json_t *offers, const char *parameter, const char *word);

/* For parameters that name a file (WIRE_NAMES_FILE): replaces each value that begins with "/",
 * "./" or "~/", or is a file that exists, with the lines of that file on this machine. The
 * error names the parameter. A private key is refused, since the lines go to the node and into
 * its audit log. */
gboolean parameter_read_files(const WireParameter *rows, json_t *params, GError **error);
/* The paths on this machine that begin as `typed` does, sorted; directories end with "/". With
 * nothing typed, they are the person's public SSH keys. A new array. */
json_t *parameter_find_files(const char *typed);

/* Whether these params create a guest from an image or a template with neither keys nor a
 * password. */
bool parameter_lacks_login(const WireParameter *rows, const json_t *params);
/* The files with the person's own public keys, as "~/.ssh/id_ed25519.pub": a new array.
 * Somebody who came to this machine by SSH, or has no key pair on it, has them in
 * authorized_keys. */
json_t *parameter_own_keys(void);
