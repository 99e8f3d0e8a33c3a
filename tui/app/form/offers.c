/* The choices for a form's fields, from the console's cluster state and from the form's
 * node. */
#include "tui/app/action/pending_action.h"

#include "backend/storage/document.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/storage_kinds.h"
#include "backend/wire/values/image_name.h"
#include "backend/wire/values/volume_use.h"
#include "tui/app/form/cluster_forms.h"
#include "tui/app/form/network_form.h"
#include "tui/model/firewall.h"
#include "tui/model/order.h"
#include "tui/model/parameter.h"
#include "tui/model/units.h"
#include "tui/widget/choices.h"

#include <string.h>

#define NO_SETTINGS "its current settings are unknown"

/* Adds a choice and returns it, borrowed. Takes ownership of note. note and label may be
 * NULL. */
static json_t *add_choice(const PendingAction *pending, const char *parameter, const char *word,
                          const char *label, char *note)
{
    json_t *entry = json_pack("{s:o,s:s*,s:o}", "value", wire_json_string_new(word), "label",
                              label, "note", wire_json_string_new(note));
    if (!json_object_get(pending->offers, parameter))
        json_object_set_new(pending->offers, parameter, json_array());
    json_array_append_new(json_object_get(pending->offers, parameter), entry);
    g_free(note);
    return entry;
}

void form_choices_add_default(const PendingAction *pending, const char *parameter,
                              const char *value)
{
    g_autofree char *label = g_strdup_printf("(%s)", value);
    if (*value)
        wire_set_string(add_choice(pending, parameter, "", label, NULL), "default", value);
}

/* ---- labels for fixed choices ---- */

#define KIND(name, words, proxmox, content) {#name, words, content},
static const struct {
    const char *name, *words, *content;
} storage_kinds[] = {WIRE_STORAGE_KINDS(KIND)};

static const char *const choice_labels[][3] = {
    {"type", "vm", "virtual machine"},
    {"type", "ct", "container"},
    {"ostype", "l26", "Linux"},
    {"ostype", "win11", "Windows 11, Server 2022 or 2025"},
    {"ostype", "win10", "Windows 10, Server 2016 or 2019"},
    {"ostype", "other", "another system"},
    {"bios", "seabios", "BIOS (SeaBIOS)"},
    {"bios", "ovmf", "UEFI (OVMF)"},
    {"direction", "IN", "incoming"},
    {"direction", "OUT", "outgoing"},
    {"action", "ACCEPT", "accept"},
    {"action", "DROP", "drop silently"},
    {"action", "REJECT", "reject with an error"},
};

/* Rows of {parameter, value, note}: suggested values for free-form fields, and notes on the
 * values of fixed-choice fields. */
static const char *const suggestions[][3] = {
    {"cpu", "x86-64-v2-AES", "runs on any server since 2010"},
    {"cpu", "x86-64-v3", "adds AVX2; needs Haswell or EPYC"},
    {"cpu", "x86-64-v4", "adds AVX-512"},
    {"cpu", "host", "fastest; migrates only between equal CPUs"},
    {"cpu", "kvm64", "for old systems"},
    {"role", "viewer", "sees all but secrets"},
    {"role", "operator", "starts, stops, backs up"},
    {"role", "admin", "may do everything"},
    {"proto", "tcp"},
    {"proto", "udp"},
    {"proto", "icmp"},
    {"proto", "icmpv6"},
};

/* Rows of {parameter, value, start of a guest's identifier}: what that kind of guest refuses.
 */
static const char *const unsuitable_choices[][3] = {
    {"format", "qcow2", "ct/"},
    {"format", "tree", "vm/"},
};

static void withdraw_unsuitable_choices(const PendingAction *pending, const WireParameter *row)
{
    for (size_t i = 0; i < G_N_ELEMENTS(unsuitable_choices); i++) {
        const char *const *choice = unsuitable_choices[i];
        if (g_str_equal(row->name, choice[0]) && g_str_has_prefix(pending->guest.id, choice[2]))
            wire_set_boolean(add_choice(pending, row->name, choice[1], NULL, NULL), "withdrawn",
                             TRUE);
    }
}

static void add_choice_labels(const PendingAction *pending, const WireParameter *row)
{
    g_auto(GStrv) words = g_strsplit(row->choices, "|", -1);
    const char *const *choices = (const char *const *)words;

    for (size_t i = 0; i < G_N_ELEMENTS(choice_labels); i++)
        if (strcmp(row->name, choice_labels[i][0]) == 0 &&
            g_strv_contains(choices, choice_labels[i][1]))
            (void)add_choice(pending, row->name, choice_labels[i][1], choice_labels[i][2],
                             NULL);

    for (size_t i = 0; strcmp(row->name, "kind") == 0 && i < G_N_ELEMENTS(storage_kinds); i++)
        if (g_strv_contains(choices, storage_kinds[i].name))
            (void)add_choice(pending, row->name, storage_kinds[i].name, NULL,
                             g_strdup(storage_kinds[i].words));
}

/* ---- from the model ---- */

const ModelStorage *form_choices_find_node_storage(const PendingAction *pending,
                                                   const char *name)
{
    const ModelNode *node = pending_action_get_node(pending);
    return node ? (const ModelStorage *)model_find_object(pending->model, node->base.node,
                                                          OBJECT_STORAGE, name)
                : NULL;
}

/* Records `word` as a valid value of the parameter. If `offered` is set, the form field also
 * lists it as a choice, only once. */
static void allow_parameter_value(PendingAction *pending, const WireParameter *row,
                                  const char *word, bool offered)
{
    json_t *known = json_object_get(pending->known, row->name);
    if (!word || !*word || json_is_true(json_object_get(known, word)))
        return;
    wire_set_boolean(known, word, offered);
    if (offered)
        parameter_add_choice(pending->offers, row->name, word);
}

static void add_valid_guest_names(PendingAction *pending, const WireParameter *row,
                                  const ModelGuest *guest)
{
    const char *id = model_object_get_id(&guest->base), *number = strchr(id, '/');
    g_auto(GStrv) tags = g_strsplit_set(guest->tags ? guest->tags : "", " ,", -1);

    if (row->names == WIRE_NAMES_POOL) {
        allow_parameter_value(pending, row, guest->pool, true);
    } else if (row->names == WIRE_NAMES_TAG) {
        for (char **tag = tags; *tag; tag++)
            allow_parameter_value(pending, row, *tag, true);
    } else {
        allow_parameter_value(pending, row, id, false);
        allow_parameter_value(pending, row, number ? number + 1 : NULL, false);
        /* From a guest's own menu, offer only that guest as the one to restore over. */
        allow_parameter_value(pending, row, guest->name,
                              !*pending->guest.id || !g_str_equal(row->name, "over") ||
                                  g_str_equal(pending->guest.id, id));
    }
}

/* content: a Proxmox VE content type. A storage of an unknown kind may hold anything. */
static bool storage_kind_accepts_content(const char *kind, const char *content)
{
    for (size_t i = 0; i < G_N_ELEMENTS(storage_kinds); i++)
        if (g_strcmp0(kind, storage_kinds[i].name) == 0)
            return strstr(storage_kinds[i].content, content) != NULL;
    return true;
}

/* Another node's storage is accepted, since a backup job runs there too, but is not listed
 * among the choices. */
static void add_storage_choice(PendingAction *pending, const WireParameter *row,
                               const ModelStorage *storage, bool here)
{
    bool for_backups = g_str_has_prefix(pending->action->method, "backup.") &&
                       parameter_name_in_list(row->name, "storage from to");
    allow_parameter_value(pending, row, storage->base.id, false);
    if (!here || g_strcmp0(storage->type, "pool") == 0 ||
        (for_backups && !storage_kind_accepts_content(storage->type, "backup")))
        return;
    const char *free_space = UNITS_BYTES(storage->total - storage->used);
    (void)add_choice(pending, row->name, storage->base.id, NULL,
                     g_strcmp0(storage->state, "available") != 0 ? g_strdup("not available")
                     : storage->total > 0
                         ? g_strdup_printf("%s free%s", free_space,
                                           storage->shared == TRUE ? ", shared" : "")
                         : NULL);
}

static void add_bridge_choice(PendingAction *pending, const WireParameter *row,
                              const ModelLink *link)
{
    g_auto(GStrv) addresses = g_strsplit_set(link->addresses ? link->addresses : "", " ,", 2);
    allow_parameter_value(pending, row, link->base.id, false);
    (void)add_choice(pending, row->name, link->base.id, NULL,
                     addresses[0] && !g_str_has_prefix(addresses[0], "fe80:")
                         ? g_strdup(addresses[0])
                         : NULL);
}

/* Returns false if `node` hosts the form's guest: in a form with both a guest and a node field,
 * the node must be a different one. */
static bool differs_from_guest_node(const PendingAction *pending, const Model *model,
                                    const ModelObject *node)
{
    const char *word = wire_get_string(pending->preset, "guest", NULL);
    PTR_EACH (const ModelObject, guest, model_get_objects_of_kind(model, OBJECT_GUEST))
        if (word && guest->node == node->node && model_guest_matches_id_or_name(guest, word))
            return false;
    return true;
}

static int compare_names(gconstpointer a, gconstpointer b, gpointer model)
{
    return order_compare_text(model_object_display_name(model, *(ModelObject *const *)a),
                              model_object_display_name(model, *(ModelObject *const *)b));
}

static void allow_inventory_names_for_param(PendingAction *pending, const WireParameter *row,
                                            const Model *model, guint node)
{
    static const ObjectKind kinds[] = {
        [WIRE_NAMES_GUEST] = OBJECT_GUEST,     [WIRE_NAMES_NODE] = OBJECT_NODE,
        [WIRE_NAMES_STORAGE] = OBJECT_STORAGE, [WIRE_NAMES_BRIDGE] = OBJECT_LINK,
        [WIRE_NAMES_POOL] = OBJECT_GUEST,      [WIRE_NAMES_TAG] = OBJECT_GUEST};
    WireNames names = wire_parameter_get_object_kind(row);
    if (names == WIRE_NAMES_NOTHING || names == WIRE_NAMES_TASK || names >= G_N_ELEMENTS(kinds))
        return;

    json_object_set_new(pending->known, row->name, json_object());
    g_autoptr(GPtrArray) objects = g_ptr_array_new();
    PTR_EACH (ModelObject, object, model_get_objects_of_kind(model, kinds[names]))
        g_ptr_array_add(objects, object);
    g_ptr_array_sort_with_data(objects, compare_names, (gpointer)(gintptr)model);

    PTR_EACH (const ModelAny, object, objects) {
        bool here = object->base.node == node;
        if (kinds[names] == OBJECT_GUEST)
            add_valid_guest_names(pending, row, &object->guest);
        else if (names == WIRE_NAMES_NODE)
            allow_parameter_value(pending, row, ((const ModelNode *)object)->name,
                                  g_str_equal(row->name, "prefer") ||
                                      differs_from_guest_node(pending, model, &object->base));
        else if (names == WIRE_NAMES_STORAGE)
            add_storage_choice(pending, row, &object->storage, here);
        else if (here && g_strcmp0(object->link.type, "bridge") == 0)
            add_bridge_choice(pending, row, &object->link);
    }

    if (names == WIRE_NAMES_NODE &&
        wire_parameters_find(pending_action_parameters(pending), "when")) {
        allow_parameter_value(pending, row, "all", true); /* for schedules */
        allow_parameter_value(
            pending, row, "any",
            wire_parameters_find(pending_action_parameters(pending), "with") != NULL);
    }
    if (names == WIRE_NAMES_BRIDGE)
        allow_parameter_value(pending, row, "none", true);
    /* Accept any pool or tag: the console knows only those that guests have now. */
    if (names == WIRE_NAMES_POOL || names == WIRE_NAMES_TAG)
        json_object_del(pending->known, row->name);
}

static bool is_new_copy_of_backups(const PendingAction *pending)
{
    const WireParameter *rows = pending_action_parameters(pending);
    if (!rows || !wire_parameters_find(rows, "from"))
        return false;

    const WireParameter *to = wire_parameters_find(rows, "to");
    return to && to->required && to->names == WIRE_NAMES_STORAGE;
}

/* Both fields of a new copy job would begin with the first storage. */
static void propose_target_of_copies(PendingAction *pending)
{
    const ChoiceOffer first =
        choice_offer(json_array_get(json_object_get(pending->offers, "from"), 0));
    const char *from = wire_get_string(pending->preset, "from", WIRE_OR(first, value, ""));
    if (json_object_get(pending->preset, "to"))
        return;

    WIRE_EACH (choice_offer, choice, json_object_get(pending->offers, "to")) {
        const char *name = WIRE_OR(choice, value, "");
        if (g_str_equal(name, from))
            continue;

        wire_set_string(pending->preset, "to", name);
        return;
    }
    (void)json_object_del(pending->offers, "to");
}

void form_choices_fill_from_inventory(PendingAction *pending)
{
    const Model *model = pending->model;
    const ModelNode *node = pending_action_get_node(pending);
    guint index = node ? node->base.node : MODEL_NODES_MAX;

    json_object_clear(pending->offers);
    if (is_network_add_or_edit_form(pending->action->form))
        network_form_add_choices(pending->offers, model, index);
    cluster_form_fill_presets(pending->action->form, model, pending->preset);

    for (const WireParameter *row = pending_action_parameters(pending); row && row->name; row++)
        if (row->choices) {
            add_choice_labels(pending, row);
            withdraw_unsuitable_choices(pending, row);
        } else {
            allow_inventory_names_for_param(pending, row, model, index);
        }

    if (is_new_copy_of_backups(pending))
        propose_target_of_copies(pending);

    for (size_t i = 0; i < G_N_ELEMENTS(suggestions); i++)
        if (wire_parameters_find(pending_action_parameters(pending), suggestions[i][0]))
            (void)add_choice(pending, suggestions[i][0], suggestions[i][1], NULL,
                             g_strdup(suggestions[i][2]));
}

/* ---- from the node ---- */

/* Loads a guest's current settings for editing. The digest is sent back, so that the agent can
 * refuse the change if somebody else changed the guest first. */
static void load_guest_settings(PendingAction *pending, const WireParameter *row,
                                const json_t *result)
{
    const GuestFieldsResult guest = guest_fields_result(result);
    if (!guest.fields)
        return;

    json_object_del(pending->offers, "revert");
    wire_json_unref_and_set(&pending->now, json_deep_copy(guest.fields));
    wire_set_nonempty_string(pending->now, "type", guest.type);
    wire_json_unref_and_set(&pending->running, json_deep_copy(guest.pending));
    JSON_MEMBERS (name, value, pending->running)
        parameter_add_choice(pending->offers, "revert", name);
    wire_set_nonempty_string(pending->given, row->name, guest.digest);
}

/* Groups the guest's DEVICE.FIELD values into one object per NIC or disk. The first NIC's
 * fields have no prefix. */
static void load_devices(PendingAction *pending, const WireParameter *row, const json_t *result)
{
    const GuestFieldsResult guest = guest_fields_result(result);
    wire_json_unref_and_set(&pending->now, json_pack("{s:s?,s:o?}", "type", guest.type, "net0",
                                                     json_deep_copy(guest.fields)));

    bool nics = row->names == WIRE_NAMES_NIC;
    if (nics && strcmp(wire_get_string(guest.fields, "bridge", ""), "none") != 0)
        parameter_add_choice(pending->offers, row->name, "net0");
    JSON_MEMBERS (name, value, guest.fields) {
        g_auto(GStrv) halves = g_strsplit(name, ".", 2);
        if (g_strv_length(halves) != 2)
            continue;

        if (!json_object_get(pending->now, halves[0])) {
            json_object_set_new(pending->now, halves[0], json_object());
            if (g_str_has_prefix(name, "net") == nics)
                parameter_add_choice(pending->offers, row->name, halves[0]);
        }
        json_object_set(json_object_get(pending->now, halves[0]), halves[1], value);
    }
}

static void load_snapshots(PendingAction *pending, const WireParameter *row,
                           const json_t *result)
{
    const json_t *snapshots = guest_snapshots_result(result).snapshots;
    for (size_t i = json_array_size(snapshots); i > 0; i--) { /* the newest first */
        const SnapshotItem snapshot = snapshot_item(json_array_get(snapshots, i - 1));
        (void)add_choice(pending, row->name, WIRE_OR(snapshot, name, ""), NULL,
                         snapshot.given.created
                             ? g_strdup(UNITS_TIMESTAMP((double)snapshot.created))
                             : NULL);
    }
}

static void load_network_settings(PendingAction *pending, const WireParameter *row,
                                  const json_t *result)
{
    wire_json_unref_and_set(
        &pending->now,
        network_form_current_values(result, wire_get_string(pending->given, row->name, "")));
}

/* Marks the offered bridges that cannot carry a VLAN, for the form's warning. */
static void mark_plain_bridges(PendingAction *pending, const WireParameter *row,
                               const json_t *result)
{
    WIRE_EACH (choice_offer, choice, json_object_get(pending->offers, row->name))
        if (network_form_is_plain_bridge(result, WIRE_OR(choice, value, "")))
            wire_set_boolean(choice.json, "plain", TRUE);
}

static void load_disk_choices(PendingAction *pending, const WireParameter *row,
                              const json_t *result)
{
    const GuestDisksResult guest = guest_disks_result(result);

    /* No disk is preselected for removal: the first is usually the boot disk. */
    if (pending->action->needs & RUN_TAKES) {
        const json_t *names = json_object_get(guest.offers, row->name);
        if (json_array_size(names))
            (void)add_choice(pending, row->name, "", NULL, NULL);
        WIRE_EACH (guest_disk_item, disk, guest.disks)
            if (disk.disk && wire_array_has(names, disk.disk))
                (void)add_choice(pending, row->name, disk.disk, NULL,
                                 g_strdup(WIRE_OR(disk, volume, disk.where)));
    }

    (void)json_object_update_missing_new(pending->offers, json_deep_copy(guest.offers));
}

/* The guest's own unused volumes come first, whichever reply arrives first. */
static void load_guest_unused_volumes(PendingAction *pending, const WireParameter *row,
                                      const json_t *result)
{
    const json_t *own = json_object_get(guest_disks_result(result).offers, row->name);
    json_t *all = json_array();
    (void)json_array_extend(all, (json_t *)(gintptr)own);
    WIRE_EACH (choice_offer, choice, json_object_get(pending->offers, row->name))
        if (!wire_array_has(own, WIRE_OR(choice, value, "")))
            json_array_append(all, choice.json);

    json_object_set_new(pending->offers, row->name, all);
}

/* Offers the volumes that no guest uses, after an empty choice, so another guest's data is
 * never preselected. No users are listed for volumes not made by Gantry; attaching checks
 * those. */
static void load_unattached_volumes(PendingAction *pending, const WireParameter *row,
                                    const json_t *result)
{
    guint count = 0;
    WIRE_EACH (volume_item, volume, volume_list_result(result).volumes) {
        const char *id = volume.volume;
        if (volume.users || strstr(id, ":template/") || strstr(id, ":import/") ||
            wire_array_has(json_object_get(pending->offers, row->name), id))
            continue;

        const bool is_own = volume_get_use(volume.json) == VOLUME_UNUSED;
        if (count++ == 0)
            (void)add_choice(pending, row->name, "", NULL, NULL);
        (void)add_choice(pending, row->name, id, NULL,
                         g_strdup(is_own ? "no guest uses it" : "not made by Gantry"));
    }
}

static void cache_guest_disks(PendingAction *pending, const WireParameter *row,
                              const json_t *result)
{
    if (!pending->subjects)
        wire_json_unref_and_set(&pending->disks,
                                json_deep_copy(guest_disks_result(result).disks));
}

static void load_start_order(PendingAction *pending, const WireParameter *row,
                             const json_t *result)
{
    const GuestShowResult guest = guest_show_result(result);
    if (!pending->subjects && guest.given.start_order)
        (void)json_object_update_missing_new(
            pending->preset,
            json_pack("{s:O*,s:O*}", "order", json_object_get(guest.detail, "autostart_order"),
                      "delay", json_object_get(guest.detail, "autostart_delay")));
}

static void load_boot_devices(PendingAction *pending, const WireParameter *row,
                              const json_t *result)
{
    WIRE_EACH (guest_disk_item, disk, guest_disks_result(result).disks) {
        g_autofree char *label =
            g_strcmp0(disk.kind, "cd") == 0 ? g_strconcat(disk.disk, " (CD)", NULL) : NULL;
        if (disk.disk && *disk.disk && !parameter_name_in_list(disk.kind, "unused seed"))
            (void)add_choice(pending, row->name, disk.disk, label, NULL);
    }
    parameter_add_choice(pending->offers, row->name, "net0");
}

static void load_firewall_macros(PendingAction *pending, const WireParameter *row,
                                 const json_t *result)
{
    WIRE_EACH (firewall_macro_item, macro, firewall_macros_result(result).macros)
        (void)add_choice(pending, row->name, macro.macro, NULL,
                         g_strdup_printf("%s, %s", macro.traffic, macro.description));
}

static void load_security_groups(PendingAction *pending, const WireParameter *row,
                                 const json_t *result)
{
    WIRE_EACH (firewall_name, group, firewall_names(result).groups)
        (void)add_choice(pending, row->name, group.name, NULL, g_strdup(group.comment));
}

static void load_node_service_choices(PendingAction *pending, const WireParameter *row,
                                      const json_t *result)
{
    WIRE_EACH (service_item, service, node_services_result(result).services)
        (void)add_choice(pending, row->name, service.service, NULL, g_strdup(service.state));
}

static void load_guest_pool_choices(PendingAction *pending, const WireParameter *row,
                                    const json_t *result)
{
    json_object_del(pending->offers, row->name);
    WIRE_EACH (pool_item, pool, pool_list_result(result).pools) {
        json_t *choice =
            add_choice(pending, row->name, pool.pool, NULL, g_strdup(pool.comment));
        wire_set_boolean(choice, "shows_cluster", pool.given.private && !pool.private);
    }
}

/* Returns the space-separated content types that the form may put on its storage. */
static const char *wanted_content_types(const PendingAction *pending, const WireParameter *row)
{
    const char *method = pending->action->method;
    const char *guest = pending->subjects ? "" : wire_get_string(pending->given, "guest", "");

    if (g_str_has_prefix(method, "image."))
        return "iso template import";
    if (g_str_has_prefix(method, "backup.") && g_str_equal(row->name, "storage"))
        return "backup";
    return g_str_has_prefix(guest, "vm/")   ? "images"
           : g_str_has_prefix(guest, "ct/") ? "rootdir"
                                            : "images rootdir";
}

/* definition: the storage's entry in storage.list; if NULL, any content is accepted. */
static bool storage_accepts_content(const json_t *definition, const char *content)
{
    const StorageDocument storage = storage_document(definition);
    if (storage.given.content)
        return wire_strings_contain(storage.content, content);

    /* Translate to the Proxmox content names that storage_kinds uses. That table omits
     * "rootdir" for block storages, although they can hold containers, so test "images". */
    const char *name = g_str_equal(content, "template")  ? "vztmpl"
                       : g_str_equal(content, "rootdir") ? "images"
                                                         : content;
    return storage_kind_accepts_content(storage.kind, name);
}

/* Drops the storages that take none of the form's content. Those that take only some of it say
 * so and come last, since a required field begins with its first choice. */
static void filter_storages_by_content(PendingAction *pending, const WireParameter *row,
                                       const json_t *result)
{
    g_auto(GStrv) wanted = g_strsplit(wanted_content_types(pending, row), " ", -1);
    g_autoptr(json_t) all = json_array(), some = json_array();

    WIRE_EACH (choice_offer, choice, json_object_get(pending->offers, row->name)) {
        const char *name = WIRE_OR(choice, value, "");
        const json_t *definition =
            json_object_get(storage_list_result(result).definitions, name);
        g_autoptr(GString) taken = g_string_new(NULL);
        guint count = 0;
        for (char **content = wanted; *content; content++)
            if (storage_accepts_content(definition, *content)) {
                text_append_item(taken, ", ", "%s", *content);
                count++;
            }

        if (count == g_strv_length(wanted)) {
            json_array_append(all, choice.json);
        } else if (count) {
            const char *note = WIRE_OR(choice, note, "");
            wire_set_string_printf(choice.json, "note", "%s%sonly %s", note, *note ? "; " : "",
                                   taken->str);
            json_array_append(some, choice.json);
        } else if (!pending->at_once &&
                   g_strcmp0(wire_get_string(pending->preset, row->name, NULL), name) == 0) {
            json_object_del(pending->preset, row->name);
        }
    }

    json_array_extend(all, some);
    if (json_object_get(pending->offers, row->name))
        json_object_set(pending->offers, row->name, all);
}

/* Shows the default storage as the label of the field's empty choice. */
static void load_default_storage(PendingAction *pending, const WireParameter *row,
                                 const json_t *result)
{
    bool backups = g_str_has_prefix(pending->action->method, "backup.");
    bool writes = backups && !parameter_name_in_list(pending->action->method,
                                                     "backup.prune backup.verify backup.clean");
    const StorageDefaultsResult defaults = storage_defaults_result(result);
    const char *name = backups ? defaults.backup : defaults.vm;
    const char *other = backups ? name : WIRE_OR(defaults, ct, name);
    if (!name || !pending_action_get_node(pending))
        return;
    if (wire_array_find(json_object_get(pending->offers, row->name), "value", ""))
        return;

    const ModelStorage *storage = form_choices_find_node_storage(pending, name);
    g_autofree char *label = g_str_equal(name, other)
                                 ? g_strdup_printf("(%s)", name)
                                 : g_strdup_printf("(%s; %s for a container)", name, other);
    bool absent = storage && g_strcmp0(storage->state, "available") != 0;

    json_t *entry = add_choice(pending, row->name, "", label,
                               g_strdup(absent ? "not available"
                                        : writes && storage && storage->shared != TRUE
                                            ? "lost with its node"
                                            : "the default"));
    wire_set_string(entry, "default", name);
}

/* Stored media are named STORAGE:VOLUME; the other names come from the image catalogue. */
static void load_image_choices(PendingAction *pending, const WireParameter *row,
                               const json_t *result)
{
    JSON_MEMBERS (parameter, names, result) {
        (void)json_object_del(pending->offers, parameter);
        JSON_EACH (item, names) {
            const char *name = json_string_value(item);
            if (name)
                (void)add_choice(pending, parameter, name, NULL,
                                 strchr(name, ':') ? NULL : g_strdup("will be downloaded"));
        }
    }
}

static bool is_intact(const BackupItem *backup)
{
    return text_is_any(backup->state, "good", "partial");
}

/* Sorts this cluster's newest intact backup first, on any storage. */
static gint compare_backups(gconstpointer a, gconstpointer b)
{
    const BackupItem x = backup_item(*(json_t *const *)a), y = backup_item(*(json_t *const *)b);
    if (x.other_cluster != y.other_cluster)
        return x.other_cluster - y.other_cluster;

    const int better = is_intact(&y) - is_intact(&x);
    return better ? better : (x.time < y.time) - (x.time > y.time);
}

static void load_backups(PendingAction *pending, const WireParameter *row, const json_t *result)
{
    g_autoptr(GPtrArray) backups = g_ptr_array_new();
    JSON_EACH (one, backup_list_result(result).backups)
        g_ptr_array_add(backups, one);
    g_ptr_array_sort(backups, compare_backups);

    /* The first choice is the form's default, and an empty one leaves it to the user. */
    if (backups->len > 0 && g_str_equal(backup_item(backups->pdata[0]).state, "partial"))
        (void)add_choice(pending, row->name, "", "(choose)", g_strdup("the newest is partial"));

    PTR_EACH (const json_t, one, backups) {
        const BackupItem backup = backup_item(one);
        if (g_str_equal(backup.state, "unfinished"))
            continue;

        const char *mark = backup.earlier_guest ? " (earlier guest)" : "";
        if (backup.other_cluster)
            mark = " (other cluster)";

        g_autofree char *state = g_str_equal(backup.state, "good")
                                     ? g_strdup("")
                                     : g_strconcat(backup.state, "; ", NULL);

        json_t *entry =
            add_choice(pending, row->name, backup.id, NULL,
                       g_strdup_printf("%s%s%s on %s", state, WIRE_OR(backup, name, "it is"),
                                       mark, backup.storage));
        json_object_set_new(entry, "with",
                            json_pack("{s:s*}", "storage", WIRE_OR(backup, storage, NULL)));
    }
}

/* Names the storage of the guest's job as the default. Among several, the node chooses. */
static void load_job_storage(PendingAction *pending, const WireParameter *row,
                             const json_t *result)
{
    const char *storage = NULL;
    guint count = 0;
    WIRE_EACH (backup_job_item, job, backup_jobs_result(result).jobs) {
        if (!wire_strings_contain(job.covered, pending->guest.id))
            continue;
        if (job.storage && WIRE_OR(job, enabled, TRUE) &&
            g_strcmp0(job.storage, storage) != 0) {
            storage = job.storage;
            count++;
        }
    }
    if (!storage)
        return;

    /* The reply with the node's default storage may have come first. */
    json_t *choices = json_object_get(pending->offers, row->name);
    for (size_t i = json_array_size(choices); i > 0; i--)
        if (!*wire_get_string(json_array_get(choices, i - 1), "value", ""))
            (void)json_array_remove(choices, i - 1);

    const bool is_certain = count == 1 && !pending->subjects;
    form_choices_add_default(pending, row->name, is_certain ? storage : "a job's storage");
}

static void load_site_names(PendingAction *pending, const WireParameter *row,
                            const json_t *result)
{
    WIRE_EACH (site_item, site, cluster_sites_result(result).sites)
        parameter_add_choice(pending->offers, row->name, site.name);
}

static void load_site_settings(PendingAction *pending, const WireParameter *row,
                               const json_t *result)
{
    wire_json_unref_and_set(&pending->now,
                            json_deep_copy(cluster_site_show_result(result).settings));
}

/* Describes the agent query that supplies a form field's choices. It is selected by the kind of
 * object that the field's parameter refers to. */
typedef struct {
    WireNames names;
    const char *method;
    const char *guest; /* parameter of `method` that gets the form's guest; NULL if none */
    void (*take)(PendingAction *pending, const WireParameter *row, const json_t *result);
    const char *without; /* error if there are no choices; NULL if the form works without any */
    bool present;        /* `method` supplies current values, so it is always called */
    /* Used if `names` is unset: the parameter that gets the choices, and the space-separated
     * methods whose forms offer these choices. */
    const char *parameter, *forms;
} ChoiceSource;

static const ChoiceSource sources[] = {
    {WIRE_NAMES_SNAPSHOT, "guest.snapshots", "guest", load_snapshots, "it has no snapshot"},
    {WIRE_NAMES_DIGEST, "guest.fields", "guest", load_guest_settings, NO_SETTINGS, true},
    {WIRE_NAMES_NIC, "guest.fields", "guest", load_devices, NO_SETTINGS, true},
    {WIRE_NAMES_VM_DISK, "guest.fields", "guest", load_devices, NO_SETTINGS, true},
    {WIRE_NAMES_BACKUP, "backup.list", "of", load_backups,
     "no finished backup was found on the storages of this node"},
    {WIRE_NAMES_DISK, "guest.disks", "guest", load_disk_choices, "it has no disk"},
    {WIRE_NAMES_UNUSED, "guest.disks", "guest", load_guest_unused_volumes},
    {WIRE_NAMES_UNUSED, "volume.list", NULL, load_unattached_volumes},
    {WIRE_NAMES_DRIVE, "guest.disks", "guest", load_disk_choices},
    {WIRE_NAMES_POOL, "pool.list", NULL, load_guest_pool_choices},
    {WIRE_NAMES_MEDIUM, "guest.media", NULL, load_image_choices},
    {WIRE_NAMES_NETWORK, "network.list", NULL, load_network_settings,
     "not in /etc/network/interfaces: add a network of that name", true},
    {0, "network.list", NULL, mark_plain_bridges, .parameter = "bridge",
     .forms = "guest.nic_add guest.nic_set"},
    {0, "guest.disks", "guest", load_boot_devices, .parameter = "boot",
     .forms = "guest.configure"},
    {0, "guest.disks", "guest", cache_guest_disks, .parameter = "storage",
     .forms = "guest.clone guest.disk_add guest.disk_move"},
    {0, "guest.disks", "guest", cache_guest_disks, .parameter = "size",
     .forms = "guest.disk_resize"},
    {0, "guest.show", "guest", load_start_order, .parameter = "order",
     .forms = "guest.autostart"},
    {0, "node.services", NULL, load_node_service_choices, "it has none of the services",
     .parameter = "service", .forms = "node.restart node.service"},
    {0, "firewall.list", NULL, load_security_groups,
     "there is none yet; type ':add a security group'", .parameter = "group",
     .forms = "firewall.add"},
    {0, "cluster.sites", NULL, load_site_names, "this cluster has no second site",
     .parameter = "site", .forms = "guest.handover"},
    {0, "cluster.site_show", NULL, load_site_settings, NO_SETTINGS, true, .parameter = "site",
     .forms = "cluster.site_set"},
    {0, "firewall.macros", NULL, load_firewall_macros, .parameter = "macro",
     .forms = "firewall.add firewall.set"},
    {0, "storage.list", NULL, filter_storages_by_content, .parameter = "storage",
     .forms = "image.get image.put guest.create guest.clone guest.disk_add guest.disk_move "
              "guest.disk_import import.guest replica.add volume.create volume.copy backup.run "
              "backup.all backup.job_add backup.job_set"},
    {0, "storage.list", NULL, filter_storages_by_content, .parameter = "to",
     .forms = "backup.restore"},
    {0, "backup.jobs", NULL, load_job_storage, .parameter = "storage", .forms = "backup.run"},
    {0, "storage.defaults", NULL, load_default_storage, .parameter = "storage",
     .forms = "guest.create backup.run backup.all backup.job_add backup.job_set backup.prune "
              "backup.verify backup.clean"},
};

typedef struct {
    PendingAction *pending;
    const ChoiceSource *source;
    const WireParameter *row;
    void (*ready)(PendingAction *pending);
} ChoiceRequest;

static void on_field_choices_reply(const json_t *result, const GError *error, gpointer user)
{
    g_autofree ChoiceRequest *request = user;
    PendingAction *pending = request->pending;
    const ChoiceSource *source = request->source;
    pending_action_mark_rpc_done(pending);
    if (result)
        source->take(pending, request->row, result);

    bool known =
        source->present
            ? pending->now != NULL
            : json_array_size(json_object_get(pending->offers, request->row->name)) > 0;
    if (!known && source->without && (request->row->required || source->present) &&
        !pending->lacks)
        pending->lacks = g_strdup(error ? error->message : source->without);

    /* In a form for several guests, drop the first guest's current values, which do not apply
     * to the others. */
    if (source->present && pending->subjects) {
        json_object_clear(pending->now);
        g_clear_pointer(&pending->running, json_decref);
    }

    if (--pending->waiting == 0)
        request->ready(pending);
}

static bool choice_source_feeds(const PendingAction *pending, const ChoiceSource *source,
                                const WireParameter *row)
{
    if (!source->parameter)
        return row->names == source->names;
    return g_str_equal(row->name, source->parameter) &&
           parameter_name_in_list(pending->action->method, source->forms);
}

static bool form_asks_for(const PendingAction *pending, const WireParameter *row)
{
    if (json_object_get(pending->given, row->name))
        return false;
    return row->required || !pending->only || parameter_name_in_list(row->name, pending->only);
}

/* Returns the first form parameter whose selectable values `source` supplies, or NULL. */
static const WireParameter *find_param_fed_by_choice_source(const PendingAction *pending,
                                                            const ChoiceSource *source)
{
    for (const WireParameter *row = pending_action_parameters(pending); row && row->name; row++)
        if (choice_source_feeds(pending, source, row) &&
            (source->present || form_asks_for(pending, row)))
            return row;
    return NULL;
}

void form_choices_fetch_from_node(PendingAction *pending, void (*ready)(PendingAction *pending))
{
    for (size_t i = 0; i < G_N_ELEMENTS(sources); i++) {
        ChoiceRequest request = {pending, &sources[i],
                                 find_param_fed_by_choice_source(pending, &sources[i]), ready};
        if (!request.row)
            continue;

        json_t *params = json_object();
        if (sources[i].guest)
            json_object_set(params, sources[i].guest, json_object_get(pending->given, "guest"));
        if (sources[i].take == load_site_settings)
            json_object_set(params, "site", json_object_get(pending->given, "site"));
        pending->waiting++;
        pending_action_send_rpc(pending, sources[i].method, params, on_field_choices_reply,
                                g_memdup2(&request, sizeof request));
    }

    if (pending->waiting == 0)
        ready(pending);
}

/* Names a download after its file if no name is given. */
static void set_default_download_name(const PendingAction *pending, json_t *params)
{
    const char *url = wire_get_string(params, "url", NULL);
    if (!url || json_object_get(params, "image") ||
        !wire_parameters_find(pending_action_parameters(pending), "image"))
        return;
    g_autofree char *path = image_name_unescape_url(url);
    g_autofree char *file = g_path_get_basename(path);
    wire_set_string(params, "image", file);
}

void form_choices_add_implied_params(const PendingAction *pending, json_t *params)
{
    set_default_download_name(pending, params);
    JSON_MEMBERS (parameter, offers, pending->offers)
        JSON_EACH (one, offers)
            if (json_equal(json_object_get(one, "value"), json_object_get(params, parameter)))
                (void)json_object_update_missing(params, json_object_get(one, "with"));
}
