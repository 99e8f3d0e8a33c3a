#include "backend/guest/spec/pending.h"

#include "backend/base/error.h"
#include "backend/wire/message.h"

/* The live and the saved configuration of the guest, or of one disk, NIC or device. */
typedef struct {
    const GuestSpecPart *part;
    char *name; /* NULL: the guest */
    const void *now;
    void *next;
} ItemPair;

static void clear_running_vs_saved_item(gpointer pair)
{
    g_free(((ItemPair *)pair)->name);
}

static void append_running_vs_saved_item(GArray *pairs, ItemPair pair)
{
    g_array_append_val(pairs, pair);
}

static GArray *pair_running_and_saved_hardware(const GuestSpec *running, const GuestSpec *saved)
{
    GArray *pairs = g_array_new(FALSE, FALSE, sizeof(ItemPair));
    g_array_set_clear_func(pairs, clear_running_vs_saved_item);
    append_running_vs_saved_item(
        pairs, (ItemPair){&guest_spec_part_guest, NULL, running, (void *)(gintptr)saved});

    for (int turn = 0; turn < 2; turn++) {
        const GuestSpec *spec = turn ? running : saved;
        for (const GuestDiskSpec *one = spec->disks; one; one = one->next)
            if (one->name && !(turn && guest_spec_disk(saved, one->name)))
                append_running_vs_saved_item(
                    pairs, (ItemPair){&guest_spec_part_disk, g_strdup(one->name),
                                      guest_spec_disk(running, one->name),
                                      guest_spec_disk(saved, one->name)});

        for (const GuestNicSpec *one = spec->nics; one; one = one->next)
            if (!(turn && guest_spec_nic(saved, one->index)))
                append_running_vs_saved_item(
                    pairs,
                    (ItemPair){&guest_spec_part_nic, g_strdup_printf("net%d", (int)one->index),
                               guest_spec_nic(running, one->index),
                               guest_spec_nic(saved, one->index)});

        for (const GuestDeviceSpec *one = spec->devices; one; one = one->next)
            if (one->name && !(turn && guest_spec_find_device(saved, one->name)))
                append_running_vs_saved_item(
                    pairs, (ItemPair){&guest_spec_part_device, g_strdup(one->name),
                                      guest_spec_find_device(running, one->name),
                                      guest_spec_find_device(saved, one->name)});
    }
    return pairs;
}

/* Returns whether the field has a change that waits for the next start. Skips fields that are
 * measured, or derived from another field whose change is reported. */
static gboolean is_field_pending(const ItemPair *pair, const WireMember *field)
{
    return !text_is_any(field->name, "size", "format", "nvram", "id", "unknown", "remembered",
                        "managed") &&
           guest_field_differs(field, pair->now, pair->next) &&
           guest_field_differs(field, pair->next, pair->now);
}

static char *format_qualified_field_name(const ItemPair *pair, const WireMember *field)
{
    return pair->name ? g_strconcat(pair->name, ".", field->name, NULL) : g_strdup(field->name);
}

static json_t *format_field_value(const ItemPair *pair, const WireMember *field,
                                  const void *object)
{
    const WireParameter *row = &pair->part->rows[field - pair->part->fields];
    g_autoptr(json_t) value = guest_field_get(field, object);
    g_autofree char *text = value ? wire_parameter_to_text(row, value) : NULL;
    return text ? wire_json_string_new(row->secret ? GUEST_PASSWORD_HIDDEN : text) : NULL;
}

/* Describes a whole disk, NIC or device by its source. */
static json_t *describe_device_by_host_resource(const ItemPair *pair, const void *object)
{
    static const char *const names[] = {"mapping", "source", "volume", "bridge", "network"};
    for (size_t i = 0; object && i < G_N_ELEMENTS(names); i++) {
        const WireMember *field = guest_spec_find_field(pair->part, names[i]);
        json_t *text = field ? format_field_value(pair, field, object) : NULL;
        if (text)
            return text;
    }
    return object ? json_string("present") : NULL;
}

static void add_pending_change(json_t *list, const char *item, json_t *now, json_t *next)
{
    json_array_append_new(list, json_pack("{s:o,s:o*,s:o*}", "item", wire_json_string_new(item),
                                          "now", now, "next", next));
}

/* The setting stays on, but loses its effect. */
static void add_ending_discards(json_t *list, const GuestSpec *running, const GuestSpec *saved)
{
    for (const GuestDiskSpec *disk = running->disks; disk; disk = disk->next) {
        const GuestDiskSpec *next =
            disk->leaks_discards ? guest_spec_disk(saved, disk->name) : NULL;
        if (!next || !next->discard)
            continue;

        g_autofree char *item = g_strconcat(disk->name, ".discard", NULL);
        add_pending_change(list, item, json_string("yes"), json_string("without effect"));
    }
}

json_t *guest_pending_changes(const GuestSpec *running, const GuestSpec *saved)
{
    g_autoptr(GArray) pairs = pair_running_and_saved_hardware(running, saved);
    json_t *list = json_array();
    ARRAY_EACH (const ItemPair, pair, pairs) {
        if (!pair->now || !pair->next) {
            add_pending_change(list, pair->name,
                               describe_device_by_host_resource(pair, pair->now),
                               describe_device_by_host_resource(pair, pair->next));
            continue;
        }

        for (const WireMember *field = pair->part->fields; field->name; field++) {
            g_autofree char *item = format_qualified_field_name(pair, field);
            if (is_field_pending(pair, field))
                add_pending_change(list, item, format_field_value(pair, field, pair->now),
                                   format_field_value(pair, field, pair->next));
        }
    }

    add_ending_discards(list, running, saved);
    return list;
}

/* ---- reverting ---- */

static gboolean is_change_selected_for_revert(WireStrings items, const char *name)
{
    return items.count == 0 || (name && wire_strings_contain(items, name));
}

/* Returns whether `changes` includes this setting or device, or one of the device's fields. */
static gboolean is_setting_or_device_in_changes(const json_t *changes, const char *item)
{
    g_autofree char *prefix = g_strconcat(item, ".", NULL);
    JSON_EACH (change, changes) {
        const char *name = wire_get_string(change, "item", "");
        if (g_str_equal(name, item) || g_str_has_prefix(name, prefix))
            return TRUE;
    }
    return FALSE;
}

static void restore_removed_device(GuestSpec *spec, const ItemPair *pair)
{
    if (pair->part == &guest_spec_part_disk) {
        GuestDiskSpec *disk = guest_spec_add_disk(spec);
        *disk = *(const GuestDiskSpec *)pair->now;
        disk->next = NULL;
    } else if (pair->part == &guest_spec_part_nic) {
        GuestNicSpec *nic = guest_spec_add_nic(spec, 0);
        *nic = *(const GuestNicSpec *)pair->now;
        nic->next = NULL;
        /* Unset the connection type: the field is read-only, and "veth" and "bridge" are the
         * defaults for a new NIC on a bridge. */
        if (text_is_any(nic->connection, "veth", "bridge"))
            nic->connection = NULL;
    } else {
        GuestDeviceSpec *device = guest_spec_add_device(spec);
        *device = *(const GuestDeviceSpec *)pair->now;
        device->next = NULL;
    }
}

static void revert_fields(GuestSpec *spec, const ItemPair *pair, WireStrings items)
{
    for (const WireMember *field = pair->part->fields; field->name; field++) {
        g_autofree char *item = format_qualified_field_name(pair, field);
        if (!is_field_pending(pair, field) ||
            !(is_change_selected_for_revert(items, pair->name) ||
              is_change_selected_for_revert(items, item)) ||
            g_strv_contains(pair->part->fixed, field->name))
            continue;

        (void)guest_field_set(spec, field, pair->next, guest_field_get(field, pair->now));
        if (g_str_equal(field->name, "volume"))
            guest_spec_set_disk_source(spec, pair->next,
                                       &((const GuestDiskSpec *)pair->now)->address);
    }
}

gboolean guest_pending_revert(GuestSpec *spec, const GuestSpec *running, WireStrings items,
                              GError **error)
{
    g_autoptr(GArray) pairs = pair_running_and_saved_hardware(running, spec);
    g_autoptr(json_t) changes = guest_pending_changes(running, spec);
    const char *chipset = spec->machine;

    ARRAY_EACH (const ItemPair, pair, pairs) {
        if (pair->now && pair->next)
            revert_fields(spec, pair, items);
        else if (pair->next && is_change_selected_for_revert(items, pair->name))
            guest_spec_remove_device(spec, pair->next);
        else if (pair->now && is_change_selected_for_revert(items, pair->name))
            restore_removed_device(spec, pair);
    }
    if (g_strcmp0(chipset, spec->machine) != 0)
        spec->machine_type = running->machine_type;

    STRINGS_EACH (item, items)
        if (!is_setting_or_device_in_changes(changes, item))
            return wire_fail_field(
                error, WIRE_ERROR_NOT_FOUND, "items",
                "%s has no pending change of %s: 'gantry guest pending' lists "
                "them",
                spec->name, item);
    return TRUE;
}
