#include "backend/wire/values/image_name.h"

#include <string.h>

static const struct {
    const char *ending;
    ImageKind kind;
    gboolean packs; /* a compression suffix such as .gz may follow this extension */
} endings[] = {
    {".qcow2", IMAGE_DISK, TRUE}, {".img", IMAGE_DISK, TRUE},  {".raw", IMAGE_DISK, TRUE},
    {".vmdk", IMAGE_DISK, TRUE},  {".vhdx", IMAGE_DISK, TRUE}, {".vhd", IMAGE_DISK, TRUE},
    {".vdi", IMAGE_DISK, TRUE},   {".iso", IMAGE_CD},          {".tar", IMAGE_TEMPLATE, TRUE},
    {".tgz", IMAGE_TEMPLATE},     {".txz", IMAGE_TEMPLATE},    {".tzst", IMAGE_TEMPLATE},
    {".tbz2", IMAGE_TEMPLATE},    {".tbz", IMAGE_TEMPLATE},
};
static const char *const compressors[] = {".gz", ".xz", ".zst", ".zstd", ".bz2"};

/* Returns `length` minus the suffix `ending`, if the first `length` bytes of name end in it. */
static size_t length_without_suffix(const char *name, size_t length, const char *ending)
{
    size_t size = strlen(ending);
    return length >= size && g_ascii_strncasecmp(name + length - size, ending, size) == 0
               ? length - size
               : length;
}

ImageKind image_name_kind(const char *name, size_t *stem)
{
    size_t whole = strlen(name), inner = whole, unused;
    stem = stem ? stem : &unused;
    for (size_t i = 0; i < G_N_ELEMENTS(compressors) && inner == whole; i++)
        inner = length_without_suffix(name, whole, compressors[i]);

    for (size_t i = 0; i < G_N_ELEMENTS(endings); i++) {
        *stem = length_without_suffix(name, inner, endings[i].ending);
        if (*stem < inner && (endings[i].packs || inner == whole))
            return endings[i].kind;
    }

    *stem = whole;
    return IMAGE_UNKNOWN;
}

char *image_name_sanitize(const char *name, const char *file)
{
    size_t stem, other;
    const char *ending = image_name_kind(name, &stem)            ? name + stem
                         : file && image_name_kind(file, &other) ? file + other
                                                                 : "";
    g_autofree char *valid = g_utf8_make_valid(name, (gssize)stem);
    g_autofree char *ascii = g_str_to_ascii(valid, "C"), *lower = g_ascii_strdown(ending, -1);

    GString *clean = g_string_new(NULL);
    gboolean gap = FALSE;
    for (const char *at = ascii; *at; at++) {
        /* A leading dot would hide the file, and a leading dash would look like an option. */
        gboolean fits = g_ascii_isalnum(*at) || *at == '_' || (clean->len && strchr(".-", *at));
        if (fits)
            g_string_append_printf(clean, "%s%c", gap && clean->len ? "_" : "", *at);
        gap = !fits;
    }
    return g_string_free(g_string_append(clean, lower), FALSE);
}

char *image_name_unescape_url(const char *url)
{
    g_autofree char *path = g_strndup(url, strcspn(url, "?#"));
    char *plain = g_uri_unescape_string(path, NULL);
    return plain ? plain : g_steal_pointer(&path);
}
