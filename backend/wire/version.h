/* wire/version - this program's release, beside that of an agent which it talks to. */
#pragma once

#include <glib.h>

/* Whether a release ("0.1.0"; may be NULL, which is none) came before this program's. */
gboolean wire_version_is_older(const char *version);

/* An older agent refuses the methods and parameters that came after it. Where an error (may be
 * NULL) of the agent of that node and release can be such a refusal, its message gets the two
 * versions and the remedy. */
void wire_version_explain(GError *error, const char *node, const char *version);
