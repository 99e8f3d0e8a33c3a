#include "backend/base/size.h"

#include <string.h>

guint64 size_unit_multiplier(const char *unit, SizeSyntax syntax)
{
    static const char prefixes[] = "KMGTP";
    static const char *const patterns[] = {[SIZE_TYPED] = "(?i)^ *([KMGTP]i?)?B?\\z",
                                           [SIZE_PROXMOX] = "^[KMGT]\\z",
                                           [SIZE_KERNEL] = "(?i)^[KMGT]B?\\z",
                                           [SIZE_SI] = "(?i)^ *(([KMGTP]i?)?B?|bytes)\\z"};
    static GRegex *compiled[G_N_ELEMENTS(patterns)];
    if (g_once_init_enter(&compiled[syntax]))
        g_once_init_leave(&compiled[syntax],
                          g_regex_new(patterns[syntax], G_REGEX_RAW, 0, NULL));

    if (*unit && !g_regex_match(compiled[syntax], unit, 0, NULL))
        return 0;

    unit += strspn(unit, " ");
    const char *prefix = *unit ? strchr(prefixes, g_ascii_toupper(*unit)) : NULL;
    guint64 bytes = 1;
    for (const char *step = prefixes; prefix && step <= prefix; step++)
        bytes *= syntax == SIZE_SI && g_ascii_toupper(unit[1]) == 'B' ? 1000 : 1024;
    return bytes;
}

gboolean size_parse(const char *text, SizeSyntax syntax, guint64 *bytes)
{
    char *end = NULL;
    const double number = g_ascii_strtod(text, &end),
                 unit = (double)size_unit_multiplier(end, syntax);
    if (end == text || unit == 0)
        return FALSE;
    if (!(number >= 0 && number * unit < 9e18))
        return FALSE;
    if (syntax == SIZE_KERNEL && end != text + strspn(text, "0123456789"))
        return FALSE;

    *bytes = (guint64)(number * unit);
    return TRUE;
}

char *size_format(guint64 bytes)
{
    return g_format_size_full(bytes, G_FORMAT_SIZE_IEC_UNITS);
}
