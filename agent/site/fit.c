#include "agent/site/fit.h"

#include "agent/backup/recovery/remap.h"
#include "agent/backup/recovery/untrusted.h"
#include "agent/core/inventory.h"
#include "agent/firewall/documents.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/mappings.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/rules/admission.h"
#include "agent/guest/rules/obstacle.h"
#include "agent/site/backups.h"
#include "agent/site/ledger.h"
#include "agent/storage/catalog.h"
#include "agent/storage/media.h"
#include "agent/store/document.h"
#include "backend/base/proc.h"
#include "backend/firewall/file.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/handle.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/site.h"

enum { DEADLINE = 120000 }; /* ms */

typedef struct {
    GuestSettings settings; /* owns its storages and mappings */
    char *site, *node;
    json_t *pairing, *guests, *firewall, *space;
    json_t *originals; /* their definitions, by key */
} Order;

static void order_free(gpointer data)
{
    Order *order = data;
    json_decref((json_t *)(gintptr)order->settings.storages);
    json_decref((json_t *)(gintptr)order->settings.mappings);
    g_free(order->site);
    g_free(order->node);
    json_decref(order->pairing);
    json_decref(order->guests);
    json_decref(order->firewall);
    json_decref(order->space);
    json_decref(order->originals);
    g_free(order);
}

typedef struct {
    const Order *order;
    SitePairing pairing;
    SiteFound found;
    GuestSpec *spec;
    const GuestSpec *present; /* the original's, or NULL */
    json_t *obstacles, *warnings, *space;
} Fitting;

static void check_trust(const Fitting *self)
{
    g_autofree char *privilege =
        self->pairing.trust ? NULL : backup_untrusted_find_privilege(self->spec);
    if (privilege)
        wire_array_add_printf(self->obstacles,
                              "it would get %s: allow that with 'gantry cluster site-set %s "
                              "--trust'",
                              privilege, self->order->site);
}

/* Returns the storage's name (g_free), or NULL for the default. */
static char *choose_storage(const Fitting *self, const GuestDiskSpec *disk)
{
    const GuestDiskSpec *now = guest_spec_disk(self->present, disk->name);
    if (!now || !now->source)
        return g_strdup(backup_remap_storage(self->pairing.storages, self->found.facts, disk));

    g_autofree char *volume = NULL;
    return g_strdup(
        storage_name_for_location(self->order->settings.storages, now->source, &volume));
}

static void place_disk(const Fitting *self, const GuestDiskSpec *disk, SiteDiskSize size)
{
    const json_t *catalog = self->order->settings.storages;
    const StorageContent content = disk->path ? STORAGE_ROOTDIR : STORAGE_IMAGES;
    g_autofree char *name = choose_storage(self, disk);
    g_autoptr(GError) missing = NULL, failure = NULL;
    StorageConfig config;

    const StorageDriver *driver =
        guest_volumes_find_storage(catalog, name, content, &config, &missing);
    if (!driver && name)
        driver = guest_volumes_find_storage(catalog, NULL, content, &config, &failure);
    if (!driver) {
        wire_array_add_printf(self->obstacles, "%s has no storage for its disk %s: %s",
                              self->order->node, disk->name, missing->message);
        return;
    }

    if (missing)
        wire_array_add_printf(self->warnings, "its disk %s goes to storage %s: %s", disk->name,
                              config.name, missing->message);
    const gint64 bytes = driver->thin ? size.data : MAX(size.size, size.data);
    wire_set_integer(self->space, config.name,
                     wire_get_integer(self->space, config.name, 0) + bytes);
}

static void warn_of_disks_left(const Fitting *self)
{
    for (const GuestDiskSpec *disk = self->present->disks; disk; disk = disk->next)
        if (disk->own && !disk->seed && disk->name && !guest_spec_disk(self->spec, disk->name))
            wire_array_add_printf(
                self->warnings,
                "it returns without its original's disk %s, which is detached "
                "and kept",
                disk->name);
}

/* Leaves the spec with only what the node must have already. */
static void place_disks(const Fitting *self)
{
    for (const GuestDiskSpec *disk = self->spec->disks; disk; disk = disk->next) {
        const SiteDiskSize size =
            site_disk_size(disk->name ? json_object_get(self->found.sizes, disk->name) : NULL);
        if (size.json)
            place_disk(self, disk, size);
        else if (disk->passthrough && disk->path)
            wire_array_add_printf(self->warnings,
                                  "%s is a directory of the node, whose files stay behind",
                                  disk->path);
        else if (disk->cdrom && !disk->own && disk->address.path &&
                 !g_file_test(disk->address.path, G_FILE_TEST_EXISTS))
            wire_array_add_printf(self->warnings, "its drive %s is empty, as %s lacks %s",
                                  disk->name, self->order->node, disk->source);

        if (size.json || disk->own || disk->cdrom)
            guest_spec_remove_device(self->spec, disk);
    }
}

static void connect_nics(const Fitting *self)
{
    for (GuestNicSpec *nic = self->spec->nics; self->present && nic; nic = nic->next) {
        const GuestNicSpec *now = guest_spec_find_old_nic(self->present, self->spec, nic);
        if (now)
            guest_nic_copy_network(self->spec, nic, now);
    }

    g_autoptr(GError) failure = NULL;
    if (!backup_remap_bridges(self->pairing.bridges, self->spec, self->present, &failure))
        wire_array_add(self->obstacles, failure->message);
}

static void check_node(const Fitting *self, json_t *cache)
{
    const GuestAdmission admission = {.reason = GUEST_ADMIT_PLACE,
                                      .settings = &self->order->settings,
                                      .after = self->spec,
                                      .starts = TRUE,
                                      .cache = cache};
    g_autoptr(json_t) obstacles = guest_admission_list_obstacles(admission);

    WIRE_EACH (guest_obstacle, obstacle, obstacles) {
        if (g_str_equal(obstacle.code, OBSTACLE_NETWORK) && !self->present)
            wire_array_add_printf(
                self->obstacles,
                "%s lacks %s: add it, or map it with 'gantry cluster site-set "
                "%s --bridges OLD=NEW'",
                self->order->node, obstacle.text, self->order->site);
        else
            wire_array_add_printf(self->obstacles, "%s lacks %s", self->order->node,
                                  obstacle.text);
    }
}

/* A restore would leave such a rule out, and the guest's traffic would differ from at home. */
static void check_security_groups(const Fitting *self)
{
    const char *text = wire_get_string(self->found.facts, FIREWALL_GUEST_MEMBER, NULL);
    if (!text)
        return;

    g_autoptr(GPtrArray) problems = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(FirewallFile) own = firewall_file_parse(text, FIREWALL_GUEST, problems);
    g_autoptr(FirewallFile) cluster = firewall_file_parse(
        wire_get_string(self->order->firewall, "text", ""), FIREWALL_CLUSTER, problems);
    const FirewallSection *rules = firewall_section_find(own, FIREWALL_RULES, NULL);

    ARRAY_EACH (const FirewallLine, rule, rules ? rules->lines : NULL)
        if (!rule->off && g_strcmp0(rule->type, "group") == 0 &&
            !firewall_section_find(cluster, FIREWALL_GROUP, rule->action))
            wire_array_add_printf(self->obstacles,
                                  "this cluster lacks its security group %s: add that to the "
                                  "firewall",
                                  rule->action);
}

static json_t *fit_guest(const Order *order, const char *uuid, SiteFound found, json_t *cache)
{
    g_autoptr(json_t) obstacles = json_array(), warnings = json_array(), space = json_object();
    g_autoptr(GError) failure = NULL;
    GuestKind kind = GUEST_KIND_VM;
    (void)guest_kind_from_name(found.type, &kind);

    const GuestDriver *driver = guest_driver_of(kind);
    const char *original = wire_get_string(order->originals, uuid, NULL);
    g_autoptr(GuestSpec) present = original ? driver->read_spec(original, NULL) : NULL;
    g_autoptr(GuestSpec) spec = driver->read_spec(found.definition, &failure);
    if (!spec)
        return json_pack("{s:[s]}", "obstacles", failure->message);

    const Fitting fitting = {.order = order,
                             .pairing = site_pairing(order->pairing),
                             .found = found,
                             .spec = spec,
                             .present = present,
                             .obstacles = obstacles,
                             .warnings = warnings,
                             .space = space};
    check_trust(&fitting);
    if (present)
        warn_of_disks_left(&fitting);
    place_disks(&fitting);
    connect_nics(&fitting);
    check_node(&fitting, cache);
    check_security_groups(&fitting);

    return site_fit_json(&(SiteFit){.obstacles = wire_strings_from_json(obstacles),
                                    .warnings = wire_strings_from_json(warnings),
                                    .memory = spec->memory,
                                    .space = space});
}

static gpointer fit_guests(gpointer data, GError **error)
{
    const Order *order = data;
    g_autoptr(json_t) guests = json_object(), shared = json_array(), cache = json_object();
    JSON_MEMBERS (uuid, guest, order->guests)
        json_object_set_new(
            guests, uuid,
            fit_guest(order, uuid, site_found(site_newcomer(guest).found), cache));

    JSON_MEMBERS (name, storage, order->settings.storages)
        if (storage_is_shared_by_nodes(order->settings.storages, name))
            wire_array_add(shared, name);

    return site_room_json(&(SiteRoom){.guests = guests,
                                      .memory = (gint64)proc_memory_available(),
                                      .space = order->space,
                                      .shared = wire_strings_from_json(shared)});
}

static json_t *read_free_space(const Agent *agent, const json_t *catalog)
{
    json_t *space = json_object();
    JSON_MEMBERS (name, document, catalog) {
        const StorageItem storage =
            storage_item(inventory_find(agent->inventory, OBJECT_STORAGE, name));
        if (storage.total > 0)
            wire_set_integer(space, name, storage.total - storage.used);
    }
    return space;
}

static json_t *read_originals(const Agent *agent, const json_t *guests)
{
    json_t *definitions = json_object();
    JSON_MEMBERS (uuid, guest, guests) {
        const int number = guest_number_in_id(site_newcomer(guest).original);
        g_autofree char *text =
            number ? guest_documents_dup_text(agent->guests->documents, number, "/definition")
                   : NULL;
        wire_set_nonempty_string(definitions, uuid, text);
    }
    return definitions;
}

void site_serve_fit(Request *request)
{
    GError *error = NULL;
    const Agent *agent = request->agent;
    const SiteFitParams params = site_fit_params(request->params);
    if (!site_check_exists(agent, params.site, &error)) {
        request_fail(request, error);
        return;
    }

    Order *order = g_new(Order, 1);
    *order = (Order){.settings = agent_get_guest_settings(agent),
                     .site = g_strdup(params.site),
                     .node = g_strdup(agent->node),
                     .pairing = site_document_read(agent->store, params.site, ""),
                     .guests = json_deep_copy(params.guests),
                     .firewall = document_read(agent->store, FIREWALL_CLUSTER_PATH, NULL),
                     .originals = read_originals(agent, params.guests)};
    order->settings.storages = storage_catalog_build(agent);
    order->settings.mappings = mappings_for_this_node(agent);
    order->space = read_free_space(agent, order->settings.storages);

    request_serve_in_worker(request, "the check for another site's guests", DEADLINE,
                            fit_guests, order, order_free);
}
