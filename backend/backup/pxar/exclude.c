#include "backend/backup/pxar/exclude.h"

#include <fnmatch.h>
#include <string.h>

gboolean exclude_pattern_matches(const char *given, const char *path)
{
    size_t length = strlen(given);
    while (length > 0 && given[length - 1] == '/')
        length--;
    g_autofree char *pattern = g_strndup(given, length);

    const int flags = FNM_PATHNAME | FNM_LEADING_DIR;
    if (length == 0 || *pattern == '/')
        return length > 0 && fnmatch(pattern, path, flags) == 0;

    for (const char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/'))
        if (fnmatch(pattern, slash + 1, flags) == 0)
            return TRUE;
    return FALSE;
}

gboolean exclude_may_match_below(const char *pattern, const char *directory, gboolean deep)
{
    if (*pattern != '/')
        return TRUE;

    g_auto(GStrv) parts = g_strsplit(pattern + 1, "/", -1);
    g_auto(GStrv) names = g_strsplit(directory + 1, "/", -1);
    char **part = parts;
    for (char **name = names; *name && *part && **part; name++, part++)
        if (fnmatch(*part, *name, 0) != 0)
            return FALSE;
    return deep || !part[0] || !part[1] || !*part[1];
}
