#include "tui/view/storage/space.h"

#include "backend/wire/params/results.h"
#include "backend/wire/values/volume_use.h"
#include "tui/model/units.h"
#include "tui/view/overview.h"
#include "tui/view/storage/storage.h"
#include "tui/view/views.h"

#include <math.h>
#include <string.h>

enum { NOTABLE = 64 << 10 /* bytes */, NOTABLE_SHARE = 10 /* percent */, HOUR = 3600 };

#define ORDER "-allocation -size label"

/* ---- rows ---- */

/* Returns "+2 GiB" (g_free), or NULL if the change is unknown or tiny. */
static char *format_growth(double bytes)
{
    if (isnan(bytes) || fabs(bytes) < NOTABLE)
        return NULL;
    return g_strconcat(bytes > 0 ? "+" : "-", UNITS_BYTES(fabs(bytes)), NULL);
}

static const char *describe_use(const VolumeItem *volume)
{
    if (volume_get_use(volume->json) == VOLUME_UNUSED)
        return "unused";
    if (!volume->users)
        return "file";

    /* A directory's snapshot is a copy beside it, as in ct-102-disk-0.one. */
    const char *disk = strstr(volume->name, "-disk-");
    const bool is_copy = g_str_equal(volume->format, "tree") && disk && strchr(disk, '.');
    return is_copy ? "snapshot" : "disk";
}

static void add_volume_row(const ListPage *page, const ModelStorage *storage,
                           const VolumeItem *volume, json_t *rows)
{
    json_t *row = list_add_row(rows, volume->json);
    volume_row_add_display_fields(page, row);
    wire_set_string(row, "kind", describe_use(volume));

    g_autofree char *change = format_growth((double)volume->growth);
    wire_set_string(row, "change", change);

    const ModelObject *owner = NULL;
    if (volume->owner && volume->users)
        owner = model_find_object(list_page_get_inventory_model(page), storage->base.node,
                                  OBJECT_GUEST, volume->owner);
    if (!owner) {
        json_object_set(row, "label", json_object_get(row, "file"));
        return;
    }

    wire_set_string(row, "guest", volume->owner);
    wire_set_string(row, "label", ((const ModelGuest *)owner)->name);
}

static void add_sum_row(json_t *rows, const char *kind, const char *label, double bytes)
{
    if (bytes >= NOTABLE)
        json_array_append_new(rows, json_pack("{s:s,s:s,s:f}", "kind", kind, "label", label,
                                              "allocation", bytes));
}

/* listing: a reply of volume.list. */
static void build_rows(const ListPage *page, const ModelStorage *storage, const json_t *listing,
                       json_t *rows)
{
    if (!listing)
        return;
    const VolumeListResult result = volume_list_result(listing);
    if (json_object_get(result.silent, storage->base.id))
        return;

    g_autofree char *prefix = g_strconcat(storage->base.id, ":", NULL);
    double listed = 0;
    WIRE_EACH (volume_item, volume, result.volumes) {
        if (!g_str_has_prefix(volume.volume, prefix))
            continue;

        add_volume_row(page, storage, &volume, rows);
        listed += (double)volume.allocation;
    }

    const bool is_server = g_strcmp0(storage->type, "pbs") == 0;
    const double backups = fmax(is_server ? storage->used : storage->backup_used, 0);
    add_sum_row(rows, "backups", "(backups)", backups);
    add_sum_row(rows, "other", "(everything else)", storage->used - listed - backups);

    const double whole = fmax(storage->used, listed + backups);
    JSON_EACH (row, rows) {
        const double bytes = wire_get_number(row, "allocation", 0);
        if (bytes > 0)
            json_object_set_new(row, "share", json_real(100 * bytes / whole));
    }
}

/* The caller frees the result. */
static char *describe_outlook(const Model *model, const ModelStorage *storage)
{
    GString *text = g_string_new(storage->base.id);
    if (storage->shared != TRUE)
        g_string_append_printf(text, " on %s", model_node_at(model, storage->base.node)->name);
    if (storage->total > 0)
        g_string_append_printf(text, ": %s free",
                               UNITS_BYTES(fmax(storage->total - storage->used, 0)));

    g_autofree char *change = format_growth(storage->growth);
    if (change)
        g_string_append_printf(text, ", %s used in 24h", change);

    const gint64 left = storage->full_at - wire_now_unix_seconds();
    if (storage->total > 0 && storage->used >= storage->total)
        g_string_append(text, ", full");
    else if (storage->full_at > 0 && left < HOUR)
        g_string_append(text, ", full within an hour");
    else if (storage->full_at > 0)
        g_string_append_printf(text, ", full in %s", UNITS_DURATION((double)left));
    return g_string_free(text, FALSE);
}

static const ListColumn columns[] = {
    {"label", "Used by"},
    {"share", "Share", LIST_SHARE},
    {"allocation", "Takes", LIST_BYTES, .rank = COLUMN_ESSENTIAL},
    {"change", "In 24h", .sort_by = "growth"},
    {"kind", "Kind"},
    {"size", "Size", LIST_BYTES},
    {"file", "Volume", .rank = COLUMN_MINOR},
    {"users", "Needed by", .detail = true},
    {0}};

/* ---- below the list of storages ---- */

static const ModelStorage *find_storage_of_row(const ListPage *page, const json_t *row)
{
    if (!row)
        return NULL;
    const StorageItem storage = storage_item(row);
    return (const ModelStorage *)model_find_object(list_page_get_inventory_model(page),
                                                   list_page_get_node_for_row(page, row),
                                                   OBJECT_STORAGE, WIRE_OR(storage, id, ""));
}

void storage_space_draw_panels(const ListPage *page, const json_t *row, Screen *screen, Box box)
{
    const ModelStorage *storage = find_storage_of_row(page, row);
    box = overview_draw_activity(page, SECTION_STORAGE, box);
    if (!storage)
        return;

    const json_t *listing = list_page_get_reply_from_node(page, 0, storage->base.node);
    const RecordSetup setup = {.columns = columns,
                               .identity = "volume kind",
                               .sort = ORDER,
                               .empty =
                                   listing ? "Nothing is listed." : "Waiting for an answer."};
    g_autoptr(json_t) rows = json_array();
    build_rows(page, storage, listing, rows);

    g_autofree char *title = describe_outlook(list_page_get_inventory_model(page), storage);
    overview_draw_records(screen, box, title, &setup, rows, json_array_size(rows),
                          "u make room");
}

void storage_space_open(ListPage *page, const json_t *row)
{
    const ModelStorage *storage = find_storage_of_row(page, row);
    if (storage)
        console_open_view_of_object(list_page_get_console(page), &view_storage_space,
                                    &storage->base);
}

/* ---- the page ---- */

static const ModelStorage *find_subject(const ListPage *page)
{
    const InventoryRef *subject = list_page_get_inventory_ref(page);
    if (subject->kind != OBJECT_STORAGE)
        return NULL;
    return (const ModelStorage *)inventory_ref_resolve(subject,
                                                       list_page_get_inventory_model(page));
}

static void listing_to_rows(const ListPage *page, const json_t *listing, json_t *rows)
{
    const ModelStorage *storage = find_subject(page);
    if (storage)
        build_rows(page, storage, listing, rows);
}

/* The agent walks containers' directories only now and then, but the total is current. */
static bool may_miss_growth(const ListPage *page)
{
    bool has_directory = false;
    double unexplained = 0;
    JSON_EACH (row, list_page_get_unfiltered_rows(page)) {
        const VolumeItem volume = volume_item(row);
        has_directory |= g_str_equal(volume.format, "tree") && !volume.given.size;
        if (g_str_equal(wire_get_string(row, "kind", ""), "other"))
            unexplained = wire_get_number(row, "share", 0);
    }
    return has_directory && unexplained >= NOTABLE_SHARE;
}

static void show_outlook(const ListPage *page, const json_t *listing, Page *out)
{
    const ModelStorage *storage = find_subject(page);
    if (!storage)
        return;

    g_autofree char *outlook = describe_outlook(list_page_get_inventory_model(page), storage);
    page_add_line(out, ROLE_TITLE, outlook);
    if (may_miss_growth(page))
        page_add_line(
            out, ROLE_TEXT,
            "A container's new data counts as (everything else) until it is measured.");
}

static void explain_row(const ListPage *page, const json_t *row, Page *out)
{
    const char *kind = wire_get_string(row, "kind", "");
    if (g_str_equal(kind, "other"))
        page_add_line(out, ROLE_TEXT,
                      "Snapshots, volumes that are not measured or not yours to see, and "
                      "whatever else is on the same file system or pool.");
    else if (g_str_equal(kind, "backups"))
        page_add_line(out, ROLE_TEXT,
                      "An estimate. Pruning deletes old backups, and the clean-up then frees "
                      "their space.");
    else if (!json_object_get(row, "allocation"))
        page_add_line(out, ROLE_TEXT, "The space that it takes has not been measured.");
}

/* Not by its ID alone, which guests of standalone nodes may share. */
static ModelObject *find_guest(const ListPage *page, const json_t *row)
{
    return model_find_object(list_page_get_inventory_model(page),
                             list_page_get_inventory_ref(page)->node, OBJECT_GUEST,
                             wire_get_string(row, "guest", ""));
}

static void open_guest(ListPage *page, const json_t *row)
{
    const ModelObject *guest = find_guest(page, row);
    if (guest)
        console_open_tab(list_page_get_console(page), guest, "Settings");
}

static void begin_for_guest(ListPage *page, const json_t *row, const char *action)
{
    g_autoptr(GPtrArray) targets = object_to_array(find_guest(page, row));
    if (targets->len)
        console_dispatch_action(list_page_get_console(page), action_find(action), targets);
}

static void begin_for_storage(ListPage *page, const json_t *row, const char *action)
{
    const InventoryRef *storage = list_page_get_inventory_ref(page);
    list_begin_action(page, action,
                      (ActionCall){.node = storage->node,
                                   .name = storage->id,
                                   .given = json_pack("{s:s}", "storage", storage->id)});
}

static void open_backups(ListPage *page, const json_t *row)
{
    Console *console = list_page_get_console(page);
    g_autofree char *filter =
        g_strconcat("storage=", list_page_get_inventory_ref(page)->id, NULL);
    console_open_view(console, &view_backup_list, NULL);
    list_page_set_filter(console_current_view(console)->self, filter);
}

static const ListAction actions_of_users[] = {
    {"Enter", "its guest", .when = "guest", .run = open_guest},
    {"Enter", "list them", .when = "kind=backups", .run = open_backups},
    {"M", "move disk", "guest.disk_move", .when = "guest", .begin = begin_for_guest},
    {"m", "migrate", "guest.migrate", .when = "guest", .begin = begin_for_guest},
    {"-", "delete guest", "guest.delete.disks", .when = "guest", .begin = begin_for_guest},
    {"-", "delete", "volume.delete", "volume confirm=volume", "volume !users",
     .loss = volume_describe_deletion},
    {"p", "prune", "backup.prune", .when = "kind=backups", .begin = begin_for_storage},
    {"c", "clean up", "backup.clean", .when = "kind=backups", .begin = begin_for_storage},
    {0}};

static const ListSetup space = {.sources =
                                    ONE_SOURCE(.method = "volume.list", .ask = LIST_ASK_SUBJECT,
                                               .subject = "storage", .shape = listing_to_rows),
                                .columns = columns,
                                .actions = actions_of_users,
                                .identity = "volume kind",
                                .sort = ORDER,
                                .head = show_outlook,
                                .detail = explain_row,
                                .empty = "Nothing is listed on this storage.",
                                .again = 10};

LIST_VIEW(view_storage_space, space, .name = "storage-space",
          .title = "What fills the storage");
