/* model/catalog - the texts by which guests are searched, side by side in memory.
 *
 * A key in the palette searches all guests several times. Their structs and strings lie all
 * over the heap, so a walk over them mostly waits for memory. The catalog is made when it is
 * asked for, and dropped when one of its texts changes. */
#pragma once

#include "tui/model/model.h"

enum { CATALOG_NAME, CATALOG_ID, CATALOG_ADDRESSES, CATALOG_TAGS, CATALOG_POOL, CATALOG_TEXTS };

typedef struct {
    ModelObject *guest;
    guint64 letters;                  /* match_get_letters() of all texts */
    const char *texts[CATALOG_TEXTS]; /* the name and the ID are never NULL */
} CatalogEntry;

/* Returns a CatalogEntry for each shown guest, in the model's order. The array is the model's,
 * and valid until that changes. */
const GArray *catalog_list_guests(const Model *model);

/* Like model_guest_matches_id_or_name(). */
bool catalog_entry_is_named(const CatalogEntry *entry, const char *word);

/* For the model, which owns its catalog. */
typedef struct Catalog Catalog;
Catalog *catalog_new(void);
void catalog_note_change(Catalog *catalog, ModelChange change, const ModelObject *object,
                         guint64 fields);
void catalog_free(Catalog *catalog);
