#include "tui/model/catalog.h"

#include "backend/base/each.h"
#include "tui/model/match.h"
#include "tui/model/model_private.h"

#include <string.h>

enum { CHUNK_BYTES = 1 << 16 };

struct Catalog {
    GArray *entries;
    GStringChunk *texts;
    guint64 fields; /* the change mask of those that it copies */
    bool current;
};

void catalog_note_change(Catalog *catalog, ModelChange change, const ModelObject *object,
                         guint64 fields)
{
    if (!object || object->kind != OBJECT_GUEST)
        return;

    if (change != MODEL_CHANGED || fields & catalog->fields)
        catalog->current = false;
}

Catalog *catalog_new(void)
{
    static const char *const copied[] = {"name", "addresses", "tags", "pool"};
    Catalog *catalog = g_new0(Catalog, 1);
    catalog->entries = g_array_new(FALSE, FALSE, sizeof(CatalogEntry));
    catalog->texts = g_string_chunk_new(CHUNK_BYTES);

    for (size_t i = 0; i < G_N_ELEMENTS(copied); i++)
        catalog->fields |= model_get_field_change_mask(OBJECT_GUEST, copied[i]);
    return catalog;
}

void catalog_free(Catalog *catalog)
{
    g_array_unref(catalog->entries);
    g_string_chunk_free(catalog->texts);
    g_free(catalog);
}

static void add_guest(Catalog *catalog, const Model *model, ModelGuest *guest)
{
    const char *texts[CATALOG_TEXTS] = {
        [CATALOG_NAME] = model_object_display_name(model, &guest->base),
        [CATALOG_ID] = model_object_get_id(&guest->base),
        [CATALOG_ADDRESSES] = guest->addresses,
        [CATALOG_TAGS] = guest->tags,
        [CATALOG_POOL] = guest->pool,
    };
    CatalogEntry entry = {.guest = &guest->base};

    for (size_t i = 0; i < CATALOG_TEXTS; i++) {
        if (!texts[i])
            continue;
        entry.texts[i] = g_string_chunk_insert(catalog->texts, texts[i]);
        entry.letters |= match_get_letters(texts[i]);
    }
    g_array_append_val(catalog->entries, entry);
}

const GArray *catalog_list_guests(const Model *model)
{
    Catalog *catalog = model->catalog;
    if (catalog->current)
        return catalog->entries;

    g_array_set_size(catalog->entries, 0);
    g_string_chunk_clear(catalog->texts);
    PTR_EACH (ModelGuest, guest, model->objects[OBJECT_GUEST])
        add_guest(catalog, model, guest);

    catalog->current = true;
    return catalog->entries;
}

bool catalog_entry_is_named(const CatalogEntry *entry, const char *word)
{
    const char *id = entry->texts[CATALOG_ID];
    if (g_ascii_isdigit(*word))
        id += strlen("vm/");
    return g_str_equal(id, word) || g_str_equal(entry->texts[CATALOG_NAME], word);
}
