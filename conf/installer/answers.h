/* installer/answers - the file that answers an unattended installation's questions.
 *
 * answers.yaml, beside this file, shows every key. Loading checks all that does not depend on
 * the machine's disks and network ports. Time zones and keyboard layouts are checked if this
 * machine has their lists. Messages never quote a password, a key or a code. */
#pragma once

#include "conf/schema.h"

#define INSTALLER_ROOT_MIN_GIB 6
#define INSTALLER_DISKS_MAX    2

/* Returns the tree with its defaults, for the getters of conf/schema.h. Bad answers are
 * WIRE_ERROR_CONFIG, with a line "FILE:LINE:COLUMN: ..." for each; for other errors see
 * text_file_read(). */
ConfNode *conf_answers_load(const char *path, GError **error);
/* Like conf_answers_load(), for text. name is the file's name in messages. */
ConfNode *conf_answers_parse(const char *name, const char *text, GError **error);

/* Returns disks.root_size in bytes, or 0 if it is not given. */
guint64 conf_answers_root_size(const ConfNode *answers);
/* Returns an item of network.ports as the kernel spells it. The caller frees it. */
char *conf_answers_normalize_port(const char *port);
