#include "agent/guest/timeline/patch.h"

#include "backend/base/error.h"
#include "backend/wire/message.h"

static const char *const image_fields[] = {"oci_image", "oci_digest", "oci_config",
                                           "distribution", NULL};
static const char *const lists[] = {"disks", "nics", "devices", NULL};

/* Not in the definition, or renewed by Gantry. A guest keeps the SSH keys that it has got. */
static const char *const foreign_fields[] = {
    "name",        "uuid",        "genid", "identity",    "onboot",
    "start_order", "start_delay", "tags",  "description", "notes",
    "is_template", "protection",  "pool",  "sshkeys",     NULL};

/* Members of a disk, NIC or device that are measured or derived. */
static const char *const derived_members[] = {"size",    "format",     "id",
                                              "managed", "connection", NULL};

gboolean spec_patch_covers_field(const char *name)
{
    if (g_strv_contains(image_fields, name))
        return TRUE;

    const WireParameter *row = wire_parameters_find(guest_spec_part_guest.rows, name);
    if (!row || row->secret)
        return FALSE;
    return !g_strv_contains(foreign_fields, name) &&
           !g_strv_contains(guest_spec_part_guest.fixed, name);
}

gboolean spec_patch_is_data_disk(const GuestDiskSpec *disk)
{
    return disk && disk->volume && !disk->cdrom && !disk->seed && !disk->passthrough;
}

gboolean spec_patch_replaces_volume(const GuestDiskSpec *one, const GuestDiskSpec *other)
{
    return spec_patch_is_data_disk(one) && spec_patch_is_data_disk(other) &&
           g_strcmp0(one->name, other->name) == 0 && !g_str_equal(one->volume, other->volume);
}

void spec_patch_copy_image_fields(GuestSpec *spec, const GuestSpec *model)
{
    for (const char *const *name = image_fields; *name; name++) {
        const WireMember *field = guest_spec_find_field(&guest_spec_part_guest, *name);
        (void)guest_field_set(spec, field, spec, guest_field_get(field, model));
    }
}

void spec_patch_hide_secrets(const json_t *patch)
{
    JSON_MEMBERS (side, fields, patch)
        (void)json_object_del(fields, "oci_config");
}

/* ---- a spec as a flat object ---- */

static char *name_item(const char *list, const json_t *item)
{
    if (g_str_equal(list, "nics"))
        return g_strdup_printf("net%d", (int)wire_get_integer(item, "index", 0));
    return g_strdup(wire_get_string(item, "name", ""));
}

/* Returns a new object: the name of each item of the list -> a copy of the item. */
static json_t *index_list(const json_t *spec, const char *list)
{
    json_t *items = json_object();
    JSON_EACH (item, json_object_get(spec, list)) {
        g_autofree char *name = name_item(list, item);
        json_t *copy = json_deep_copy(item);
        for (const char *const *member = derived_members; *member; member++)
            (void)json_object_del(copy, *member);
        (void)json_object_set_new(items, name, copy);
    }
    return items;
}

static json_t *copy_covered_fields(const json_t *spec)
{
    json_t *fields = json_object();
    JSON_MEMBERS (name, value, spec)
        if (spec_patch_covers_field(name))
            (void)json_object_set(fields, name, value);
    return fields;
}

static gboolean is_same_value(const json_t *one, const json_t *other)
{
    return one == other || json_equal(one, other);
}

/* ---- making a patch ---- */

/* Returns a new partial spec with what `other` lacks, or has differently. */
static json_t *subtract(const json_t *spec, const json_t *other)
{
    json_t *rest = json_object();
    g_autoptr(json_t) fields = copy_covered_fields(spec);
    JSON_MEMBERS (name, value, fields)
        if (!is_same_value(value, json_object_get(other, name)))
            (void)json_object_set(rest, name, value);

    for (const char *const *list = lists; *list; list++) {
        g_autoptr(json_t) items = index_list(spec, *list);
        g_autoptr(json_t) others = index_list(other, *list);
        g_autoptr(json_t) changed = json_array();
        JSON_MEMBERS (name, item, items)
            if (!is_same_value(item, json_object_get(others, name)))
                (void)json_array_append(changed, item);
        if (json_array_size(changed))
            (void)json_object_set(rest, *list, changed);
    }
    return rest;
}

json_t *spec_patch_new(const GuestSpec *old, const GuestSpec *spec)
{
    g_autoptr(json_t) before = guest_spec_to_json(old);
    g_autoptr(json_t) after = guest_spec_to_json(spec);
    return json_pack("{s:o,s:o}", "before", subtract(before, after), "after",
                     subtract(after, before));
}

/* ---- taking it back ---- */

/* All three are objects: name -> value. */
static gboolean take_back_members(json_t *now, json_t *before, json_t *after, GError **error)
{
    g_autoptr(json_t) names = json_copy(before);
    (void)json_object_update(names, after);

    JSON_MEMBERS (name, unused, names) {
        if (!is_same_value(json_object_get(now, name), json_object_get(after, name)))
            return wire_fail(error, WIRE_ERROR_CONFLICT, "%s has changed since", name);

        json_t *old = json_object_get(before, name);
        if (old)
            (void)json_object_set(now, name, old);
        else
            (void)json_object_del(now, name);
    }
    return TRUE;
}

static gboolean take_back_fields(json_t *spec, const SpecPatch *patch, GError **error)
{
    g_autoptr(json_t) before = copy_covered_fields(patch->before);
    g_autoptr(json_t) after = copy_covered_fields(patch->after);
    return take_back_members(spec, before, after, error);
}

static gboolean take_back_list(json_t *spec, const SpecPatch *patch, const char *list,
                               GError **error)
{
    g_autoptr(json_t) now = index_list(spec, list);
    g_autoptr(json_t) before = index_list(patch->before, list);
    g_autoptr(json_t) after = index_list(patch->after, list);
    if (!take_back_members(now, before, after, error))
        return FALSE;

    json_t *items = json_array();
    JSON_MEMBERS (name, item, now)
        (void)json_array_append(items, item);
    (void)json_object_set_new(spec, list, items);
    return TRUE;
}

static gboolean check_side(GuestKind kind, const json_t *side, GError **error)
{
    if (!json_is_object(side))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "change",
                               "change must have the objects before and after");

    JSON_MEMBERS (name, value, side)
        if (!g_strv_contains(lists, name) && !spec_patch_covers_field(name))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "change",
                                   "a change of '%s' cannot be undone", name);

    g_autoptr(GuestSpec) parsed = guest_spec_from_json(kind, side, error);
    if (!parsed)
        return FALSE;

    /* guest_spec_check() sees every other field. */
    g_autoptr(json_t) image = json_object();
    for (const char *const *name = image_fields; *name; name++)
        (void)json_object_set(image, *name, json_object_get(side, *name));
    return wire_parameters_validate_values("change", guest_spec_part_guest.rows, image, error);
}

GuestSpec *spec_patch_take_back(const GuestSpec *now, const json_t *json, GError **error)
{
    const SpecPatch patch = spec_patch(json);
    if (!check_side(now->kind, patch.before, error))
        return NULL;
    if (!check_side(now->kind, patch.after, error))
        return NULL;

    g_autoptr(json_t) spec = guest_spec_to_json(now);
    if (!take_back_fields(spec, &patch, error))
        return NULL;

    for (const char *const *list = lists; *list; list++)
        if (!take_back_list(spec, &patch, *list, error))
            return NULL;
    return guest_spec_from_json(now->kind, spec, error);
}
