/* Property strings: several values in one, as VALUE,key=value,key=value. */
#include "backend/proxmox/config.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>

enum { PARTS_MAX = 64 };

json_t *proxmox_property_parse(const char *text, const char *first, GError **error)
{
    g_auto(GStrv) words = g_strsplit(text, ",", PARTS_MAX + 1);
    g_autoptr(json_t) parts = json_object();
    for (char **word = words; *word; word++) {
        char *equals = strchr(*word, '=');
        const char *name = equals ? *word : first;
        const char *value = equals ? equals + 1 : *word;
        if (!**word)
            continue;
        if (equals)
            *equals = '\0';
        if (!name || !*name || !*value || json_object_get(parts, name) ||
            word - words >= PARTS_MAX)
            return wire_fail_null(error, WIRE_ERROR_PARAMS, "invalid format - '%s' in '%s'",
                                  *word, text);
        json_object_set_new(parts, name, wire_string(value));
    }
    return g_steal_pointer(&parts);
}

static gint by_text(gconstpointer a, gconstpointer b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

char *proxmox_property_print(const json_t *parts, const char *first)
{
    g_autoptr(GPtrArray) names = g_ptr_array_new();
    const char *value = first ? wire_get_string(parts, first, NULL) : NULL;
    GString *text = g_string_new(value);
    const char *name;
    json_t *unused;
    /* jansson's iteration takes a non-const object but does not change it. */
    json_object_foreach((json_t *)(gintptr)parts, name, unused)
    {
        if (!value || strcmp(name, first) != 0)
            g_ptr_array_add(names, (gpointer)(gintptr)name);
    }
    g_ptr_array_sort(names, by_text);
    for (guint i = 0; i < names->len; i++)
        g_string_append_printf(text, "%s%s=%s", text->len ? "," : "", (char *)names->pdata[i],
                               wire_get_string(parts, names->pdata[i], ""));
    return g_string_free(text, FALSE);
}

/* ---- volumes ---- */

/* Proxmox names a volume by what it is, and Gantry by the folder where it lies. */
static const struct {
    const char *content, *folder;
} folders[] = {{"iso", "template/iso"}, {"vztmpl", "template/cache"}, {"import", "import"}};

char *proxmox_volume_rename(const char *name, gboolean theirs, const char **content)
{
    for (size_t i = 0; i < G_N_ELEMENTS(folders); i++) {
        const char *from = theirs ? folders[i].folder : folders[i].content;
        const char *to = theirs ? folders[i].content : folders[i].folder;
        if (!g_str_has_prefix(name, from) || name[strlen(from)] != '/')
            continue;
        *content = folders[i].content;
        return g_strconcat(to, name + strlen(from), NULL);
    }
    return g_strdup(name);
}

char *proxmox_volume_name(const char *path, const json_t *storages)
{
    for (size_t i = 0; i < json_array_size(storages); i++) {
        const json_t *storage = json_array_get(storages, i);
        const char *root = wire_get_string(storage, "path", NULL);
        size_t length = root ? strlen(root) : 0;
        const char *unused;
        if (length <= 1 || strncmp(path, root, length) != 0 || path[length] != '/')
            continue;
        g_autofree char *name = proxmox_volume_rename(path + length + 1, TRUE, &unused);
        return g_strdup_printf("%s:%s", wire_get_string(storage, "id", ""), name);
    }
    return g_strdup(path);
}
