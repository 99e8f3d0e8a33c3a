/* updates/packages - what an upgrade would do, and the state of dpkg's database.
 *
 * The upgrade is `apt-get dist-upgrade`, simulated over the lists that apt has: no network, no
 * locks, and nothing changes. The functions that run programs block for about a second.
 */
#pragma once

#include "backend/wire/message.h"
#include "backend/wire/struct.h"

/* `old` is absent for a package that is new, `new` for one that is removed. */
#define PACKAGE_CHANGE(X)                                                                      \
    X(STRING, package)                                                                         \
    X(STRING, old) X(STRING, new) X(STRING, origin) X(STRING, arch) X(BOOLEAN, security)
WIRE_STRUCT(PackageChange, package_change, PACKAGE_CHANGE)

/* A new object: packages (each a PackageChange), count (those to install), security (how many
 * of them) and held (the names of those that apt keeps back). idle: only when a CPU is free.
 * WIRE_ERROR_UNAVAILABLE without apt; WIRE_ERROR_FAILED with apt's own complaint. */
json_t *packages_pending(gboolean idle, GError **error);
/* The same from the output of apt-get -s. Pure. */
json_t *packages_parse_pending(const char *text);

/* A new object: versions (package, version and arch of those that a node is made of) and
 * unfinished (the names of those that dpkg has left half installed). */
json_t *packages_installed(GError **error);
/* The same from lines of "STATUS\tNAME\tVERSION\tARCH". Pure. */
json_t *packages_parse_installed(const char *text);

/* These take the result of packages_pending(). Pure. */
/* The packages to be removed that the node can't do without, with commas; or NULL. release:
 * of the running kernel. The caller frees it. */
char *packages_vital_removals(const json_t *pending, const char *release);
gboolean packages_has_removals(const json_t *pending);
/* The first package to be installed whose name fits the pattern, borrowed; or NULL. */
const char *packages_find(const json_t *pending, const char *pattern);
/* Whether a kernel is among them. */
gboolean packages_has_kernel(const json_t *pending);
/* Returns the Debian release number that the packages upgrade to, or 0 if it stays the same. */
int packages_new_release(const json_t *pending);

/* Joins an array of strings as "a, b, c", truncating a long list. The caller frees it. */
char *packages_join(const json_t *names);
