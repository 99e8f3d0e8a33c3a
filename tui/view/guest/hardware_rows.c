#include "tui/view/guest/hardware_rows.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/spec_rows.h"
#include "tui/app/form/setting_groups.h"
#include "tui/model/parameter.h"
#include "tui/model/units.h"
#include "tui/widget/table_records.h"

#include <string.h>

#define AT_NEXT_START " at the next start"

/* Fields neither shown nor compared: they identify an item, or change by themselves while the
 * guest runs. */
#define IGNORED "name id index kind cdrom seed passthrough connection remembered nvram unknown"

/* Text to show before and after a field's value. If `is` is set, the entry applies only to that
 * value, and its text replaces the value. */
static const struct {
    const char *field, *is, *before, *after;
} phrases[] = {
    {"cores", "1", "1 core"},
    {"cores", NULL, "", " cores"},
    {"sockets", NULL, "", " sockets"},
    {"bios", "seabios", "BIOS"},
    {"bios", "ovmf", "UEFI"},
    {"ostype", "l26", "Linux"},
    {"ostype", "win11", "Windows 11"},
    {"ostype", "win10", "Windows 10"},
    {"ostype", "other", "another system"},
    {"vga", "std", "standard VGA"},
    {"vlan", NULL, "VLAN ", ""},
    {"readonly", "yes", "read-only"},
    {"disconnect", "yes", "disconnected"},
    {"restart", "no", "no restarts"},
    {"check", NULL, "", ""},
    {"path", NULL, "at ", ""},
    {"target", NULL, "as ", ""},
};

/* BARE fields have no label. ALWAYS fields are shown even with their default value. */
#define BARE                                                                                   \
    "volume source mapping size memory cpu machine vga boot bridge model address address6"
#define ALWAYS BARE " cores bios ostype swap"
/* Fields listed only while they have a pending change; otherwise they appear only in the
 * form. */
#define QUIET "mac ifname format bus aio shell managed machine_type"

/* Returns the label in lower case ("discard"), except for acronyms ("CPU units"). */
static char *lowercase_label(const WireParameter *row)
{
    const char *name = strcmp(row->name, "millicpus") == 0 ? "CPU limit" : row->name;
    char *label = g_strdelimit(g_strdup(row->label ? row->label : name), "_", ' ');
    if (*label && g_ascii_islower(label[1]) && !strpbrk(label + 1, G_CSET_A_2_Z))
        *label = g_ascii_tolower(*label);
    return label;
}

/* Treats absent, false, 0 and empty values alike. */
static bool is_empty_value(const json_t *value)
{
    if (!value)
        return true;
    if (json_is_integer(value))
        return json_integer_value(value) == 0;
    if (json_is_string(value))
        return json_string_length(value) == 0;
    if (json_is_array(value))
        return json_array_size(value) == 0;
    return json_is_null(value) || json_is_false(value);
}

static char *list_variable_names(const json_t *variables)
{
    GString *names = g_string_new(NULL);
    JSON_EACH (variable, variables) {
        const char *text = json_string_value(variable);
        if (text)
            text_append_item(names, ", ", "%.*s", (int)strcspn(text, "="), text);
    }
    return g_string_free(names, FALSE);
}

/* Formats a field; the caller frees the result. Returns NULL for an unchanged field that is not
 * worth showing. */
static char *describe_field(const WireParameter *row, const json_t *value, bool changed)
{
    g_autofree char *text = wire_parameter_to_text(row, value), *label = lowercase_label(row);
    if (!text || is_empty_value(value))
        return changed ? g_strconcat("no ", label, NULL) : NULL;
    if (!changed &&
        (parameter_name_in_list(row->name, QUIET) ||
         (g_strcmp0(text, row->initial) == 0 && !parameter_name_in_list(row->name, ALWAYS))))
        return NULL;

    for (size_t i = 0; i < G_N_ELEMENTS(phrases); i++)
        if (strcmp(phrases[i].field, row->name) == 0 &&
            (!phrases[i].is || strcmp(phrases[i].is, text) == 0))
            return g_strconcat(phrases[i].before, phrases[i].is ? NULL : text, phrases[i].after,
                               NULL);
    if (strcmp(row->name, "millicpus") == 0)
        return g_strdup_printf("limit %g CPUs", json_number_value(value) / 1000);
    if (row->syntax == WIRE_SYNTAX_VARIABLES)
        return list_variable_names(value);
    if (row->type == WIRE_TYPE_BOOLEAN || row->secret || row->names == WIRE_NAMES_FILE)
        return g_steal_pointer(&label);

    const char *shown =
        row->type == WIRE_TYPE_BYTES ? UNITS_BYTES(json_number_value(value)) : text;
    return parameter_name_in_list(row->name, BARE) ? g_strdup(shown)
                                                   : g_strconcat(label, " ", shown, NULL);
}

/* Appends the description of the item's field, if it has one, to a comma-separated list. */
static void append_field(GString *text, const WireParameter *row, const json_t *item,
                         bool changed)
{
    g_autofree char *words = describe_field(row, json_object_get(item, row->name), changed);
    if (words)
        text_append_item(text, ", ", "%s", words);
}

static bool field_differs(const char *field, const json_t *now, const json_t *next)
{
    if (!now || !next || parameter_name_in_list(field, "size format managed"))
        return false;

    const json_t *a = json_object_get(now, field), *b = json_object_get(next, field);
    return !json_equal(a, b) && !(is_empty_value(a) && is_empty_value(b));
}

typedef struct {
    const json_t *next, *now; /* spec at next boot, and running spec (NULL if stopped) */
    const char *becomes;
    bool vm;
    json_t *rows;
} Hardware;

/* A setting, disk, NIC or device, with its current and its next-boot value. */
typedef struct {
    const WireParameter *parameters;
    const char *fields; /* NULL: all */
    const json_t *now, *next;
} HardwareItem;

/* Describes a hardware item, or only its pending change if it has one. Adds the names of the
 * changed fields to `changed`. */
static char *describe_hardware_item(const Hardware *hardware, const HardwareItem *item,
                                    json_t *changed)
{
    g_autoptr(GString) all = g_string_new(NULL), old = g_string_new(NULL),
                       new = g_string_new(NULL);
    const json_t *shown = item->next ? item->next : item->now;
    for (const WireParameter *row = item->parameters; row->name; row++) {
        if (parameter_name_in_list(row->name, IGNORED) ||
            (item->fields && !parameter_name_in_list(row->name, item->fields)))
            continue;
        append_field(all, row, shown, false);

        if (!field_differs(row->name, item->now, item->next))
            continue;
        json_array_append_new(changed, json_string(row->name));
        append_field(old, row, item->now, true);
        append_field(new, row, item->next, true);
    }

    if (old->len && g_string_equal(old, new))
        return g_strdup_printf("%s changed" AT_NEXT_START, new->str);
    return old->len ? g_strdup_printf("%s %s %s" AT_NEXT_START, old->str, hardware->becomes,
                                      new->str)
                    : g_strdup(all->str);
}

/* Appends a row and returns it, borrowed. Takes ownership of pending, which may be NULL. */
static json_t *add_row(const Hardware *hardware, const char *kind, const char *what,
                       const char *value, json_t *pending)
{
    json_t *row =
        json_pack("{s:s,s:o,s:o,s:o*}", "kind", kind, "what", wire_json_string_new(what),
                  "value", wire_json_string_new(value), "pending", pending);
    if (hardware->vm)
        wire_set_boolean(row, "vm", TRUE);
    json_array_append_new(hardware->rows, row);
    return row;
}

/* ---- settings ---- */

static bool any_field_applies(const Hardware *hardware, const char *fields)
{
    g_autoptr(json_t) type = json_pack("{s:s}", "type", hardware->vm ? "vm" : "ct");
    for (const WireParameter *row = wire_spec_guest; row->name; row++)
        if (parameter_name_in_list(row->name, fields) &&
            wire_parameter_condition_holds(row, type))
            return true;
    return false;
}

/* none: the text shown when nothing is set. If NULL, the row appears only for a pending
 * change. */
static void add_setting_group_row(const Hardware *hardware, const char *what,
                                  const char *fields, const char *none)
{
    g_autoptr(json_t) changed = json_array();
    g_autofree char *value = describe_hardware_item(
        hardware, &(HardwareItem){wire_spec_guest, fields, hardware->now, hardware->next},
        changed);
    bool waits = json_array_size(changed) > 0;
    if (!any_field_applies(hardware, fields) || (!none && !waits))
        return;

    json_t *row = add_row(hardware, "settings", what, *value ? value : none,
                          waits ? json_incref(changed) : NULL);
    json_object_set_new(row, "fields", json_string(fields));
    if (!*value)
        wire_set_string(row, LIST_ROLE, "dim");
}

static void add_ungrouped_settings_row(const Hardware *hardware)
{
    g_autoptr(GString) others = g_string_new(NULL);
    for (const WireParameter *row = wire_spec_guest; row->name; row++) {
        bool grouped = false;
        for (const SettingGroup *group = setting_groups; group->title; group++)
            grouped |= parameter_name_in_list(row->name, group->fields);
        if (!grouped)
            g_string_append_printf(others, "%s ", row->name);
    }

    add_setting_group_row(hardware, "Other", others->str, NULL);
}

/* ---- disks, NICs and devices ---- */

typedef struct {
    const char *member; /* of the spec */
    const WireParameter *parameters;
} SpecList;

/* What names a spec's disk, NIC or device, and tells its kind. */
#define SPEC_ITEM(X)                                                                           \
    X(STRING, name)                                                                            \
    X(STRING, source)                                                                          \
    X(INTEGER, index)                                                                          \
    X(TEXT, kind) X(STRING, volume) X(BOOLEAN, seed) X(BOOLEAN, cdrom) X(BOOLEAN, passthrough)
WIRE_STRUCT(SpecItem, spec_item, SPEC_ITEM)

static char *device_display_name(const json_t *item)
{
    const SpecItem device = spec_item(item);
    const char *name = WIRE_OR(device, name, device.source);
    return name ? g_strdup(name) : g_strdup_printf("net%d", (int)device.index);
}

static const json_t *find_device(const json_t *spec, const SpecList *part, const char *name)
{
    JSON_EACH (item, json_object_get(spec, part->member)) {
        g_autofree char *its = device_display_name(item);
        if (strcmp(its, name) == 0)
            return item;
    }
    return NULL;
}

/* Returns the row's kind, and its display name in *noun. */
static const char *device_row_kind(const SpecList *part, const json_t *item, const char **noun)
{
    static const char *const devices[][2] = {
        {"pci", "PCI"}, {"usb", "USB"}, {"directory", "Directory"}};
    const SpecItem device = spec_item(item);
    bool seed = device.seed, cd = device.cdrom;

    if (part->parameters == wire_spec_disk) {
        *noun = seed ? "Cloud-init" : cd ? "CD" : "Disk";
        if (seed || cd)
            return seed ? "seed" : "cd";
        return device.passthrough ? "device" : "disk";
    }

    *noun = part->parameters == wire_spec_nic ? "Network" : "Device";
    for (size_t i = 0; i < G_N_ELEMENTS(devices); i++)
        if (strcmp(device.kind, devices[i][0]) == 0)
            *noun = devices[i][1];
    return part->parameters == wire_spec_nic ? "nic" : "device";
}

static void add_device_row(const Hardware *hardware, const SpecList *part, const char *name)
{
    const json_t *now = find_device(hardware->now, part, name);
    const json_t *next = find_device(hardware->next, part, name), *item = next ? next : now;
    const char *noun, *kind = device_row_kind(part, item, &noun);
    bool drive = text_is_any(kind, "cd", "seed");

    /* Omit a container disk's path, since the row is already named after its mount point. */
    const char *fields = drive ? "volume"
                         : hardware->vm || part->parameters != wire_spec_disk
                             ? NULL
                             : "volume mapping size readonly";
    g_autoptr(json_t) changed = json_array();
    g_autofree char *summary = describe_hardware_item(
        hardware, &(HardwareItem){part->parameters, fields, now, next}, changed);

    const char *fate = !next                   ? "removed" AT_NEXT_START ": "
                       : hardware->now && !now ? "added" AT_NEXT_START ": "
                                               : "";
    g_autofree char *what = g_strconcat(noun, " ", name, NULL);
    g_autofree char *value = g_strconcat(fate, *summary ? summary : "empty", NULL);

    json_t *row =
        add_row(hardware, next ? kind : "leaving", what, value,
                *fate || json_array_size(changed) ? json_pack("[o]", wire_json_string_new(name))
                                                  : NULL);
    wire_set_string(row, "name", name);
    json_object_set_new(row, "now", json_deep_copy(item));
    if (part->parameters == wire_spec_disk)
        wire_set_boolean(row, "mount", TRUE);
    if (drive && spec_item(item).volume)
        wire_set_boolean(row, "medium", TRUE);
}

static void add_device_rows(const Hardware *hardware, const SpecList *part)
{
    JSON_EACH (item, json_object_get(hardware->next, part->member)) {
        g_autofree char *name = device_display_name(item);
        add_device_row(hardware, part, name);
    }

    JSON_EACH (item, json_object_get(hardware->now, part->member)) {
        g_autofree char *name = device_display_name(item);
        if (!find_device(hardware->next, part, name))
            add_device_row(hardware, part, name);
    }
}

void hardware_spec_to_rows(const json_t *answer, const char *becomes, json_t *rows)
{
    static const SpecList parts[] = {
        {"disks", wire_spec_disk}, {"nics", wire_spec_nic}, {"devices", wire_spec_device}};
    enum { BEFORE_DEVICES = 5 }; /* number of setting groups listed before the devices */

    const GuestSpecResult guest = guest_spec_result(answer);
    const json_t *running = guest.running;
    const Hardware hardware = {guest.spec, json_is_object(running) ? running : NULL, becomes,
                               strcmp(guest.type, "vm") == 0, rows};

    const char *image = wire_get_string(hardware.next, "oci_image", NULL);
    if (image)
        add_row(&hardware, "image", "Image", image, NULL);

    for (size_t i = 0; hardware.next && setting_groups[i].title; i++) {
        const SettingGroup *group = &setting_groups[i];
        for (size_t p = 0; i == BEFORE_DEVICES && p < G_N_ELEMENTS(parts); p++)
            add_device_rows(&hardware, &parts[p]);
        if (group->of_application && !json_object_get(hardware.next, "oci_config"))
            continue;
        add_setting_group_row(&hardware, group->title, group->fields, group->none);
    }
    add_ungrouped_settings_row(&hardware);
}
