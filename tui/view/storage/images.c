/* Images to create guests from: those on the storages first, then the catalogue. */
#include "tui/view/storage/storage.h"

#include "backend/wire/params/results.h"
#include "tui/model/task_text.h"

#include <math.h>

static const struct Kind {
    const char *content; /* as image.list calls it */
    const char *endings;
    const char *words;
    const char *type, *parameter; /* of guest.create */
} kinds[] = {
    {"import", "\\.(qcow2|raw|img)$", "VM disk", "vm", "image"},
    {"iso", "\\.iso$", "VM CD", "vm", "iso"},
    {"template", "\\.(tar(\\.(gz|xz|zst))?|tgz)$", "container", "ct", "template"},
};

/* Returns NULL if the file or content type is not an image. */
static const struct Kind *find_image_kind(const char *file, const char *content)
{
    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++)
        if (file ? g_regex_match_simple(kinds[i].endings, file, G_REGEX_RAW, 0)
                 : g_strcmp0(content, kinds[i].content) == 0)
            return &kinds[i];
    return NULL;
}

bool volume_is_image(const json_t *volume)
{
    const VolumeItem item = volume_item(volume);
    return !item.owner && find_image_kind(item.name, NULL);
}

static void stored_images_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    WIRE_EACH (volume_item, volume, volume_list_result(answer).volumes) {
        if (!volume_is_image(volume.json))
            continue;

        const struct Kind *kind = find_image_kind(volume.name, NULL);
        json_t *row = list_add_row(rows, volume.json);
        volume_row_add_display_fields(page, row);
        wire_set_string(row, "for", kind->words);
        wire_set_string(row, "state", volume.damaged ? "damaged" : "stored");
    }
}

static void image_catalogue_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    WIRE_EACH (image_item, image, image_list_result(answer).images) {
        const struct Kind *kind = find_image_kind(NULL, WIRE_OR(image, content, ""));
        json_array_append_new(rows, json_pack("{s:s?,s:s?,s:s,s:s?,s:s?,s:b}", "file",
                                              image.name, "for", kind ? kind->words : NULL,
                                              "state", "catalogue", "about", image.about, "url",
                                              image.url, "listed", TRUE));
    }
}

static void show_active_image_downloads(const ListPage *page, const json_t *answer, Page *out)
{
    const WireMethod *download = wire_method_find("image.get");

    PTR_EACH (const ModelTask, task,
              model_get_objects_of_kind(list_page_get_inventory_model(page), OBJECT_TASK)) {
        char what[128], how[128];
        if (!isnan(task->ended) || !task->method || wire_method_find(task->method) != download)
            continue;

        task_format_title(task, what, sizeof what);
        task_format_status(task, how, sizeof how);
        page_add_linef(out, ROLE_ACCENT, "%s   %s", what, how);
    }
}

static void create_guest(ListPage *page, const json_t *row)
{
    const VolumeItem image = volume_item(row);
    const struct Kind *kind = find_image_kind(wire_get_string(row, "file", ""), NULL);
    if (kind)
        list_begin_action(
            page, "guest.create",
            (ActionCall){.node = list_page_get_node_for_row(page, row),
                         .preset = json_pack("{s:s,s:s?}", "type", kind->type, kind->parameter,
                                             WIRE_OR(image, volume, NULL))});
}

static const ListSource sources[] = {
    {.method = "volume.list", .ask = LIST_ASK_ALL, .shape = stored_images_to_rows},
    {.method = "image.list", .shape = image_catalogue_to_rows},
    {0}};

static const ListColumn columns[] = {{"file", "Image"},
                                     {"for", "For"},
                                     {"state", "State", LIST_STATE},
                                     {"allocation", "Size", LIST_BYTES},
                                     {"storage", "Storage"},
                                     {"node", "Node"},
                                     {"about", "About"},
                                     {"modified", "Stored", LIST_WHEN, .detail = true},
                                     {"url", "From", .detail = true},
                                     {0}};

static const ListAction actions_of_images[] = {
    {"Enter", "download", "image.get", "image=file", "listed", .only = "storage"},
    {"Enter", "create a guest", .when = "volume", .run = create_guest},
    {"+", "add", "image.url"},
    {"+", "add", "image.put"},
    {"-", "delete", "image.delete", "volume confirm=volume", "volume",
     .loss = volume_describe_deletion},
    {0}};

static const ListSetup images = {.sources = sources,
                                 .columns = columns,
                                 .actions = actions_of_images,
                                 .identity = "file volume " STORAGE_COPY,
                                 .sort = "-state file node",
                                 .head = show_active_image_downloads,
                                 .empty = "No images yet. Press + to download one from a URL, "
                                          "or to upload one from this machine.",
                                 .again = 15};

LIST_VIEW(view_images, images, .name = "images", .title = "Images", .top = true);
