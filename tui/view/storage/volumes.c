/* The volumes on the storages, and the guests that use them. */
#include "tui/view/storage/storage.h"

#include "backend/wire/params/results.h"
#include "backend/wire/values/volume_use.h"
#include "tui/model/units.h"

#include <string.h>

void volume_row_add_display_fields(const ListPage *page, json_t *row)
{
    const VolumeItem volume = volume_item(row);
    const char *id = volume.volume;
    g_autofree char *storage = g_strndup(id, strcspn(id, ":"));
    g_autofree char *file = g_path_get_basename(volume.name);
    storage_row_set_node_if_unshared(page, row, storage);
    wire_set_string(row, "storage", storage);
    wire_set_string(row, "file", file);

    /* A container's directory has no size, and its allocation is measured later. */
    if (volume.size > 0)
        return;

    json_object_del(row, "size");
    if (volume.allocation == 0)
        json_object_del(row, "allocation");
}

char *volume_describe_deletion(const ListPage *page, const json_t *row)
{
    const VolumeItem volume = volume_item(row);
    g_autofree char *size = page_format_bytes(UNITS_KNOWN(volume, allocation));
    return g_strdup_printf("%s takes %s on %s.", volume.volume, size ? size : "space",
                           WIRE_OR(volume, node, ""));
}

static const char *volume_state_text(const json_t *volume)
{
    static const char *const words[] = {[VOLUME_UNUSED] = "unused", [VOLUME_IN_USE] = "in use"};
    if (volume_item(volume).damaged)
        return "damaged";
    return words[volume_get_use(volume)];
}

static void add_volume_display_fields(const ListPage *page, json_t *row)
{
    const char *owner = volume_item(row).owner;
    const ModelGuest *guest = list_page_find_guest(page, row, "owner");
    volume_row_add_display_fields(page, row);
    wire_set_string(row, "guest", guest ? guest->name : owner);
    wire_set_string(row, "state", volume_state_text(row));
}

static const ListColumn columns[] = {{"volume", "Volume"},
                                     {"size", "Size", LIST_BYTES},
                                     {"guest", "Guest"},
                                     {"state", "State", LIST_STATE},
                                     {"node", "Node"},
                                     {"allocation", "Takes", LIST_BYTES},
                                     {"format", "Format"},
                                     {"modified", "Changed", LIST_WHEN},
                                     {"users", "Needed by", .detail = true},
                                     {"backing", "Based on", .detail = true},
                                     {0}};

/* Opens the Settings tab of the guest that owns the volume; its disks are changed there. */
static void open_owning_guest_settings(ListPage *page, const json_t *row)
{
    const VolumeItem volume = volume_item(row);
    Console *console = list_page_get_console(page);
    const ModelGuest *guest = list_page_find_guest(page, row, "owner");
    if (guest)
        console_open_tab(console, &guest->base, "Settings");
    else
        console_notify(console, ROLE_TEXT, "The volume is needed by %s",
                       WIRE_OR(volume, users, ""));
}

static const ListAction actions_of_volumes[] = {
    {"Enter", "its guest", .when = "users", .run = open_owning_guest_settings},
    {"+", "create", "volume.create"},
    {"-", "delete", "volume.delete", "volume confirm=volume", "!users",
     .loss = volume_describe_deletion},
    {"z", "enlarge", "volume.resize", "volume", "!users"},
    {"c", NULL, "volume.copy", "volume", "!users"},
    {"v", NULL, "volume.snapshot", "volume", "!users"},
    {NULL, NULL, "volume.rollback", "volume", "!users"},
    {NULL, NULL, "volume.snapshot.delete", "volume", "!users"},
    {NULL, NULL, "volume.publish", "volume", "!owner"},
    {0}};

static const ListSetup volumes = {
    .sources = ONE_SOURCE(.method = "volume.list", .ask = LIST_ASK_ALL, .member = "volumes",
                          .amend = add_volume_display_fields),
    .columns = columns,
    .actions = actions_of_volumes,
    .identity = "volume " STORAGE_COPY,
    .name = "file",
    .sort = "volume node",
    .empty = "No volumes yet. The disks of guests and downloaded images are listed here. Press "
             "+ to create an empty volume.",
    .again = 15};

LIST_VIEW(view_volumes, volumes, .name = "volumes", .title = "Volumes", .top = true);
