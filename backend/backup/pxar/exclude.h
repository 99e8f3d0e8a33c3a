/* pxar/exclude - patterns for the paths that stay out of a container's backup. Pure.
 *
 * They are shell patterns, as those of vzdump's --exclude-path. One that begins with a slash
 * counts from the container's root; any other fits at every depth. A wildcard does not match a
 * slash. What is below a matching directory matches too.
 */
#pragma once

#include "backend/wire/struct.h"

/* path: from the container's root, "/var/log/syslog". */
gboolean exclude_matches(WireStrings patterns, const char *path);
/* The same for one pattern. */
gboolean exclude_covers(const char *pattern, const char *path);
/* Whether it may match an entry of the directory, or, if deep, anything below it. */
gboolean exclude_reaches(const char *pattern, const char *directory, gboolean deep);
