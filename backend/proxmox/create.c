/* Guests from nothing and from backups, and their configuration: POST /nodes/{node}/{kind}, and
 * PUT and POST of config.
 *
 * The keys of a call are sorted into a Plan, which becomes steps (steps.c). A new VM is made
 * bare, and then changed as any other. */
#include "backend/proxmox/config.h"
#include "backend/proxmox/keys.h"

#include <string.h>

#define GIB          (G_GINT64_CONSTANT(1) << 30)
#define DISK_GIB_MAX 65536

/* What a key says of a disk or a drive. */
typedef struct {
    json_t *parts;
    const char *file;
    char *storage;
    double size; /* GiB of a new one; -1: it names a volume */
    gboolean drive;
} Disk;

static void disk_clear(Disk *disk)
{
    json_decref(disk->parts);
    g_free(disk->storage);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Disk, disk_clear)

/* "local:32,discard=on", "local:iso/x.iso,media=cdrom". */
static gboolean read_disk(const char *key, const json_t *value, Disk *disk, GError **error)
{
    char *end;
    disk->parts = proxmox_property_parse(json_string_value(value), "file", error);
    if (!disk->parts)
        return FALSE;
    disk->file =
        wire_get_string(disk->parts, "file", wire_get_string(disk->parts, "volume", ""));
    const char *colon = strchr(disk->file, ':');
    disk->drive = strcmp(wire_get_string(disk->parts, "media", "disk"), "cdrom") == 0;
    disk->storage = colon ? g_strndup(disk->file, (gsize)(colon - disk->file)) : NULL;
    disk->size = colon ? g_ascii_strtod(colon + 1, &end) : -1;
    if (!colon || end == colon + 1 || *end || !(disk->size >= 0 && disk->size <= DISK_GIB_MAX))
        disk->size = -1;
    if (colon || *disk->file == '/' || (disk->drive && strcmp(disk->file, "none") == 0))
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_PARAMS, key, "'%s' is no volume like local:32",
                           disk->file);
}

/* Media have their short names in Gantry: local:iso/x.iso is local:x.iso. */
static json_t *medium(const char *volume)
{
    const char *colon = strchr(volume, ':');
    g_autofree char *name = g_path_get_basename(colon ? colon + 1 : volume);
    return colon ? json_sprintf("%.*s:%s", (int)(colon - volume), volume, name)
                 : wire_string(volume);
}

static gboolean refuse(const char *key, const char *why, GError **error)
{
    return wire_fail_field(error, WIRE_ERROR_PARAMS, key, "%s", why);
}

/* Every part has an effect, says what Gantry does anyway, or is refused. */
static gboolean check_parts(const char *key, const Disk *disk, GError **error)
{
    static const char known[] =
        "^((file|volume|size|format|media|import-from|cache|discard|ssd|iothread|mp|replicate)="
        ".*|"
        "backup=(1|true)|aio=(io_uring|threads)|(?!backup=).*=(0|false))$";
    const char *part;
    json_t *value;
    json_object_foreach(disk->parts, part, value)
    {
        g_autofree char *whole = g_strdup_printf("%s=%s", part, json_string_value(value));
        if (g_regex_match_simple(known, whole, 0, 0))
            continue;
        return wire_fail_field(error, WIRE_ERROR_PARAMS, key, "%s has no counterpart in Gantry",
                               whole);
    }
    return TRUE;
}

static gboolean is_on(const Disk *disk, const char *part)
{
    return g_regex_match_simple("^(1|on|yes|true)$", wire_get_string(disk->parts, part, ""),
                                G_REGEX_CASELESS, 0);
}

/* ---- from keys to a plan ---- */

typedef struct {
    const ProxmoxCall *call;
    json_t *now;   /* the keys that the guest has; NULL: it is new */
    json_t *disks; /* what Gantry calls each disk, by key; also those that come */
    json_t *steps; /* for its disks */
    json_t *words; /* of guest.set */
    json_t *cards[PROXMOX_CARDS_MAX]; /* the fields of each; the first has the guest's, too */
    gboolean attaches;                /* it gets a volume that was there before */
} Plan;

static void plan_init(Plan *plan, const ProxmoxCall *call)
{
    *plan = (Plan){
        .call = call, .disks = json_object(), .steps = json_array(), .words = json_object()};
    for (int card = 0; card < PROXMOX_CARDS_MAX; card++)
        plan->cards[card] = json_object();
}

static void plan_clear(Plan *plan)
{
    json_decref(plan->now);
    json_decref(plan->disks);
    json_decref(plan->steps);
    json_decref(plan->words);
    for (int card = 0; card < PROXMOX_CARDS_MAX; card++)
        json_decref(plan->cards[card]);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Plan, plan_clear)

/* Steals params. A call that would change nothing is left out. */
static void add_step(const Plan *plan, const char *method, json_t *params)
{
    if (json_object_size(params) > 0)
        proxmox_steps_add(plan->steps, plan->call->guest, method, params);
    else
        json_decref(params);
}

static json_t *fields_of(const Plan *plan, const char *key)
{
    return plan->cards[MAX(proxmox_key_card(key), 0)];
}

/* The volume stays, as an unused disk does in Proxmox. */
static void plan_detach(const Plan *plan, const char *key)
{
    add_step(plan, "guest.disk_detach",
             json_pack("{s:O*}", "disk", json_object_get(plan->disks, key)));
    (void)json_object_del(plan->disks, key);
}

static void plan_drive(const Plan *plan, const char *key, const Disk *disk)
{
    json_t *drive = json_object_get(plan->disks, key);
    json_t *iso = strcmp(disk->file, "none") == 0 ? NULL : medium(disk->file);
    if (drive) {
        add_step(plan, iso ? "guest.insert" : "guest.eject",
                 json_pack("{s:O,s:o*}", "drive", drive, "iso", iso));
        return;
    }
    add_step(plan, "guest.drive_add", json_pack("{s:s,s:o*}", "label", key, "iso", iso));
    json_object_set_new(plan->disks, key, json_string(key));
}

/* q35 has no IDE, and every system that knows IDE's successor finds the disk there. */
static json_t *place_of(const char *key, const Disk *disk)
{
    g_autofree char *bus = g_strndup(key, strcspn(key, "0123456789"));
    return strcmp(bus, "mp") == 0 ? json_pack("{s:s,s:O*}", "label", key, "path",
                                              json_object_get(disk->parts, "mp"))
                                  : json_pack("{s:s,s:s}", "label", key, "bus",
                                              strcmp(bus, "ide") == 0 ? "sata" : bus);
}

static void plan_volume(Plan *plan, const char *key, const Disk *disk)
{
    const char *image = wire_get_string(disk->parts, "import-from", NULL);
    json_t *params = place_of(key, disk);
    plan_detach(plan, key);
    json_object_set_new(plan->disks, key, json_string(key));
    if (disk->size < 0) {
        plan->attaches = TRUE;
        g_autofree char *volume = proxmox_volume_id(disk->file, FALSE);
        json_object_set_new(params, "volume", wire_string(volume));
        add_step(plan, "guest.disk_attach", params);
        return;
    }
    json_object_set_new(params, "storage", wire_string(disk->storage));
    (void)json_object_set(params, "format", json_object_get(disk->parts, "format"));
    json_object_set_new(params, image ? "image" : "size",
                        image ? medium(image) : json_integer((json_int_t)(disk->size * GIB)));
    add_step(plan, image ? "guest.disk_import" : "guest.disk_add", params);
}

static gboolean plan_disk(Plan *plan, const char *key, const json_t *value, GError **error)
{
    g_auto(Disk) disk = {0}, old = {0};
    const json_t *before = json_object_get(plan->now, key);
    if (!read_disk(key, value, &disk, error) || !check_parts(key, &disk, error))
        return FALSE;
    gboolean same =
        before && read_disk(key, before, &old, NULL) && strcmp(old.file, disk.file) == 0;
    if (g_str_has_suffix(disk.file, ":cloudinit")) {
        json_object_set_new(plan->cards[0], "seed", wire_string(disk.storage));
        return TRUE;
    }
    if (!same && disk.drive)
        plan_drive(plan, key, &disk);
    else if (!same)
        plan_volume(plan, key, &disk);
    if (disk.drive || plan->call->kind == GUEST_KIND_CT)
        return TRUE;
    if (is_on(&disk, "iothread"))
        json_object_set(plan->cards[0], "iothread", json_true());
    add_step(plan, "guest.disk_set",
             json_pack("{s:O,s:s,s:b,s:b}", "disk", json_object_get(plan->disks, key), "cache",
                       wire_get_string(disk.parts, "cache", "none"), "discard",
                       is_on(&disk, "discard"), "ssd", is_on(&disk, "ssd")));
    return TRUE;
}

/* Parameters of the request that are no keys of the configuration, or are read by themselves.
 */
static gboolean is_of_call(const char *name)
{
    static const char *const words[] = {
        "node",       "kind",   "vmid",    "start",       "storage",  "digest",
        "delete",     "revert", "archive", "force",       "unique",   "restore",
        "ostemplate", "pool",   "tags",    "description", "template", "background_delay",
        NULL};
    return g_strv_contains(words, name);
}

static char *text_of(const json_t *value)
{
    if (json_is_boolean(value))
        return g_strdup(json_is_true(value) ? "1" : "0");
    return json_is_integer(value) ? json_dumps(value, JSON_ENCODE_ANY)
                                  : g_strdup(json_string_value(value));
}

/* Clients send back what they have read, and that changes nothing. */
static gboolean plan_key(Plan *plan, const char *key, GError **error)
{
    const json_t *value = json_object_get(plan->call->params, key);
    g_autofree char *text = text_of(value), *old = text_of(json_object_get(plan->now, key));
    if (is_of_call(key) || g_str_has_prefix(key, "boot") || g_strcmp0(text, old) == 0 ||
        (!plan->now && strcmp(key, "rootfs") == 0))
        return TRUE;
    if (g_str_has_prefix(key, "unused"))
        return refuse(key, "a disk becomes unused when its own key is deleted", error);
    return proxmox_key_is_disk(key)
               ? plan_disk(plan, key, value, error)
               : proxmox_keys_read(plan->call->kind, key, text, fields_of(plan, key), error);
}

static void plan_deleted(const Plan *plan, const char *key)
{
    if (!json_object_get(plan->now, key) && strcmp(key, "tpmstate0") != 0 &&
        strcmp(key, "rng0") != 0)
        return;
    if (strcmp(key, "tags") == 0)
        json_object_set_new(plan->words, "tags", json_array());
    else if (strcmp(key, "description") == 0)
        json_object_set_new(plan->words, "notes", json_string(""));
    else if (g_str_has_prefix(key, "unused"))
        proxmox_steps_add(plan->steps, NULL, "volume.delete",
                          json_pack("{s:O,s:O}", "volume", json_object_get(plan->now, key),
                                    "confirm", json_object_get(plan->now, key)));
    else if (proxmox_key_is_disk(key))
        plan_detach(plan, key);
    else if (g_str_has_prefix(key, "net") && proxmox_key_card(key) >= 0)
        json_object_set_new(fields_of(plan, key), "bridge", json_string("none"));
    else
        proxmox_keys_delete(plan->call->kind, key, fields_of(plan, key));
}

static void append_to(json_t *object, const char *list, const char *word)
{
    if (!json_object_get(object, list))
        json_object_set_new(object, list, json_array());
    json_array_append_new(json_object_get(object, list), wire_string(word));
}

static gboolean plan_reverted(const Plan *plan, const char *key, GError **error)
{
    g_autoptr(json_t) fields = json_object();
    const char *field;
    json_t *unused;
    proxmox_keys_delete(plan->call->kind, key, fields);
    json_object_foreach(fields, field, unused)
    {
        g_autofree char *name = proxmox_card_field(proxmox_key_card(key), field);
        append_to(plan->cards[0], "revert", name);
    }
    return json_object_size(fields) > 0 ||
           refuse("revert", "only processors, memory, cards and such can be taken back", error);
}

/* letter: c for disks, d for drives, n for the network, as the older form of `boot` has them.
 */
static void add_boot_kind(const Plan *plan, char letter, json_t *boot)
{
    const char *only =
                   letter == 'c' ? wire_get_string(plan->call->params, "bootdisk", NULL) : NULL,
               *key;
    json_t *name;
    json_object_foreach(plan->disks, key, name)
    {
        const char *text =
            wire_get_string(plan->call->params, key, wire_get_string(plan->now, key, ""));
        if (letter == (strstr(text, "media=cdrom") ? 'd' : 'c') && !strstr(text, "cloudinit") &&
            (!only || strcmp(only, key) == 0))
            append_to(boot, "boot", json_string_value(name));
    }
    if (letter == 'n' &&
        (json_object_get(plan->call->params, "net0") || json_object_get(plan->now, "net0")))
        append_to(boot, "boot", "net0");
}

/* "order=scsi0;net0", or "cdn". As in Proxmox, a device that is not there is passed over. */
static json_t *plan_boot(const Plan *plan)
{
    const json_t *params = plan->call->params;
    const char *text = wire_get_string(
        params, "boot", plan->now && !json_object_get(params, "bootdisk") ? "" : "cdn");
    json_t *boot = json_object();
    gboolean ordered = g_str_has_prefix(text, "order=");
    g_auto(GStrv) keys = g_strsplit(ordered ? text + strlen("order=") : "", ";", -1);
    for (char **key = keys; *key; key++)
        if (json_object_get(plan->disks, *key) ||
            (proxmox_key_card(*key) >= 0 &&
             (json_object_get(params, *key) || json_object_get(plan->now, *key))))
            append_to(boot, "boot", wire_get_string(plan->disks, *key, *key));
    for (; !ordered && *text && plan->call->kind == GUEST_KIND_VM; text++)
        add_boot_kind(plan, *text, boot);
    return boot;
}

static gint by_name(gconstpointer a, gconstpointer b)
{
    return strverscmp(*(char *const *)a, *(char *const *)b);
}

/* In the order of the keys, so that the guest finds scsi0 before scsi1. */
static gboolean plan_keys(Plan *plan, GError **error)
{
    const ProxmoxCall *call = plan->call;
    g_autoptr(GPtrArray) keys = g_ptr_array_new();
    const char *key;
    json_t *value;
    size_t index;
    json_array_foreach(json_object_get(call->params, "delete"), index, value)
    {
        plan_deleted(plan, json_string_value(value));
    }
    json_array_foreach(json_object_get(call->params, "revert"), index, value)
    {
        if (!plan_reverted(plan, json_string_value(value), error))
            return FALSE;
    }
    json_object_foreach(call->params, key, value)
    {
        g_ptr_array_add(keys, (gpointer)(gintptr)key);
    }
    g_ptr_array_sort(keys, by_name);
    for (guint i = 0; i < keys->len; i++)
        if (!plan_key(plan, keys->pdata[i], error))
            return FALSE;
    return TRUE;
}

/* ---- from a plan to steps ---- */

/* Moves fields (names, with blanks between) to a new object. Null is no value there. */
static json_t *take_out(json_t *fields, const char *names)
{
    g_auto(GStrv) each = g_strsplit(names, " ", -1);
    json_t *taken = json_object();
    for (char **name = each; *name; name++) {
        if (!json_is_null(json_object_get(fields, *name)))
            (void)json_object_set(taken, *name, json_object_get(fields, *name));
        (void)json_object_del(fields, *name);
    }
    return taken;
}

/* An agent of 0.1.0 refuses to unset an IPv6 field, and none of its guests has one. */
static gboolean needs_unset(const Plan *plan, const char *field)
{
    g_autofree char *now = plan->now ? json_dumps(plan->now, JSON_COMPACT) : NULL;
    return now && (!g_str_has_suffix(field, "6") || strstr(now, "ip6=") || strstr(now, "gw6="));
}

/* Methods take no null: they have `unset`. A new object. */
static json_t *as_params(const Plan *plan, json_t *fields)
{
    json_t *params = json_object(), *value;
    const char *field;
    json_object_foreach(fields, field, value)
    {
        if (!json_is_null(value))
            json_object_set(params, field, value);
        else if (needs_unset(plan, field))
            append_to(params, "unset", field);
    }
    return params;
}

/* The turn counts only for a guest that starts with the node. */
static json_t *take_turn(const Plan *plan)
{
    gboolean concerned = json_object_get(plan->cards[0], "enable") ||
                         json_object_get(plan->cards[0], "order") ||
                         json_object_get(plan->cards[0], "delay");
    json_t *turn = take_out(plan->cards[0], "enable order delay");
    gboolean was = wire_get_integer(plan->now, "onboot", 0) != 0,
             is = wire_get_boolean(turn, "enable", was);
    if (!is)
        json_object_clear(turn);
    if (concerned && (is || was))
        json_object_set_new(turn, "enable", json_boolean(is));
    return turn;
}

/* Cards go last, and from the last one down, since those behind them move up. */
static void add_field_steps(const Plan *plan)
{
    gboolean goes[PROXMOX_CARDS_MAX];
    for (int card = 0; card < PROXMOX_CARDS_MAX; card++) {
        json_t *params = as_params(plan, plan->cards[card]);
        goes[card] = strcmp(wire_get_string(params, "bridge", ""), "none") == 0;
        if (goes[card])
            (void)json_object_del(params, "bridge");
        if (card > 0 && json_object_size(params) > 0)
            json_object_set_new(params, "nic", json_sprintf("net%d", card));
        add_step(plan, card > 0 ? "guest.nic_set" : "guest.configure", params);
    }
    add_step(plan, "guest.configure", plan_boot(plan));
    for (int card = PROXMOX_CARDS_MAX - 1; card >= 0; card--)
        if (goes[card])
            add_step(plan, "guest.nic_remove",
                     json_pack("{s:o}", "nic", json_sprintf("net%d", card)));
}

static void add_word_steps(const Plan *plan)
{
    const ProxmoxCall *call = plan->call;
    proxmox_pass(plan->words, "tags", call, "tags");
    proxmox_pass(plan->words, "notes", call, "description");
    proxmox_pass(plan->words, "pool", call, "pool");
    add_step(plan, "guest.set", json_incref(plan->words));
    if (wire_get_boolean(call->params, "template", FALSE) &&
        !json_object_get(plan->now, "template"))
        proxmox_steps_add(plan->steps, call->guest, "guest.template", json_object());
}

/* With PUT the answer comes when all is done; with POST it is the task. */
static json_t *change(const ProxmoxCall *call, GError **error)
{
    g_auto(Plan) plan = {0};
    plan_init(&plan, call);
    plan.now = proxmox_guest_config(call, FALSE, plan.disks, error);
    if (!plan.now || !plan_keys(&plan, error))
        return NULL;
    add_step(&plan, "guest.rename", take_out(plan.cards[0], "name"));
    add_step(&plan, "guest.autostart", take_turn(&plan));
    add_field_steps(&plan);
    add_word_steps(&plan);
    if (strcmp(call->row->verb, "POST") == 0)
        return proxmox_steps_start(call, plan.steps, "guest.configure", error);
    (void)proxmox_steps_finish(call, plan.steps, error);
    return NULL;
}

/* ---- making one ---- */

/* A container is made with its fields, for its files are written then. A size alone is in the
 * storage that is named beside it. */
static gboolean add_container(const Plan *plan, json_t *params, GError **error)
{
    const json_t *root = json_object_get(plan->call->params, "rootfs");
    g_auto(Disk) disk = {0};
    (void)json_object_update_new(params, as_params(plan, plan->cards[0]));
    json_object_clear(plan->cards[0]);
    json_object_set_new(params, "template",
                        medium(wire_get_string(plan->call->params, "ostemplate", "")));
    proxmox_pass(params, "storage", plan->call, "storage");
    if (root && !strchr(json_string_value(root), ':'))
        disk.size = g_ascii_strtod(json_string_value(root), NULL);
    else if (root &&
             (!read_disk("rootfs", root, &disk, error) || !check_parts("rootfs", &disk, error)))
        return FALSE;
    if (!(disk.size >= 0 && disk.size <= DISK_GIB_MAX))
        return refuse("rootfs", "a new root file system is STORAGE:GIB", error);
    if (disk.storage)
        json_object_set_new(params, "storage", wire_string(disk.storage));
    json_object_set_new(params, "disk", json_integer((json_int_t)(disk.size * GIB)));
    return TRUE;
}

/* A guest that can't have all that was asked for goes again; a volume of before must not. */
static void add_undo(const Plan *plan, const char *name)
{
    g_autoptr(json_t) undo = json_array();
    proxmox_steps_add(undo, plan->call->guest, "guest.delete",
                      json_pack("{s:s,s:b}", "confirm", name, "all_disks", !plan->attaches));
    for (size_t i = 1; i < json_array_size(plan->steps); i++)
        json_object_set(json_array_get(plan->steps, i), "undo", json_array_get(undo, 0));
}

static gboolean plan_creation(Plan *plan, GError **error)
{
    const ProxmoxCall *call = plan->call;
    gboolean container = call->kind == GUEST_KIND_CT;
    json_t *params = json_pack("{s:s,s:i,s:o,s:i,s:s}", "type", guest_kind_name(call->kind),
                               "number", call->number, "name",
                               json_sprintf("%s%d", container ? "CT" : "VM", call->number),
                               "disk", 0, "bridge", "none");
    proxmox_steps_add(plan->steps, NULL, "guest.create", params);
    if (!plan_keys(plan, error))
        return FALSE;
    (void)json_object_update_new(params,
                                 take_out(plan->cards[0], "name machine bios secureboot"));
    add_step(plan, "guest.autostart", take_turn(plan));
    if (container && !add_container(plan, params, error))
        return FALSE;
    add_field_steps(plan);
    add_word_steps(plan);
    add_undo(plan, wire_get_string(params, "name", ""));
    return TRUE;
}

/* A backup brings its own configuration. With force it takes the place of the guest that has
 * the number. */
static gboolean plan_restore(const Plan *plan, const char *archive, GError **error)
{
    const ProxmoxCall *call = plan->call;
    const char *name = call->kind == GUEST_KIND_CT ? "hostname" : "name", *key;
    g_auto(GStrv) halves = g_strsplit(archive, ":backup/", 2);
    json_t *value;
    json_object_foreach(call->params, key, value)
    {
        if (!is_of_call(key) && strcmp(key, name) != 0)
            return refuse(key, "a restored guest is as it was: change it when it is there",
                          error);
    }
    if (g_strv_length(halves) != 2)
        return refuse("archive",
                      "a backup is STORAGE:backup/..., as the storage's content lists it",
                      error);
    g_autoptr(json_t) there = wire_get_boolean(call->params, "force", FALSE)
                                  ? proxmox_ask_guest(call, "guest.show", NULL)
                                  : NULL;
    json_t *params = json_pack("{s:s,s:s,s:b}", "storage", halves[0], "backup", halves[1],
                               "same_macs", !wire_get_boolean(call->params, "unique", FALSE));
    json_object_set_new(params, there ? "over" : "number",
                        there ? json_string(call->guest) : json_integer(call->number));
    proxmox_pass(params, "name", call, name);
    proxmox_pass(params, "to", call, "storage");
    proxmox_steps_add(plan->steps, NULL, "backup.restore", params);
    add_word_steps(plan);
    return TRUE;
}

static json_t *create(const ProxmoxCall *call, GError **error)
{
    gboolean again = wire_get_boolean(call->params, "restore", FALSE);
    const char *archive = wire_get_string(call->params, again ? "ostemplate" : "archive", NULL);
    g_auto(Plan) plan = {0};
    plan_init(&plan, call);
    if (!(archive ? plan_restore(&plan, archive, error) : plan_creation(&plan, error)))
        return NULL;
    if (wire_get_boolean(call->params, "start", FALSE))
        proxmox_steps_add(plan.steps, call->guest, "guest.start", json_object());
    return proxmox_steps_start(call, plan.steps, archive ? "backup.restore" : "guest.create",
                               error);
}

/* ---- rows ---- */

#define TEXT(name)                                                                             \
    {                                                                                          \
        (name), PROXMOX_STRING                                                                 \
    }
#define YES_OR_NO(name)                                                                        \
    {                                                                                          \
        (name), PROXMOX_BOOLEAN                                                                \
    }
/* What their values may be stands in keys.c. */
#define BOTH_KEYS                                                                              \
    {"tags", PROXMOX_LIST}, TEXT("description"), TEXT("cores"), TEXT("cpulimit"),              \
        TEXT("cpuunits"), TEXT("memory"), YES_OR_NO("onboot"), TEXT("startup"),                \
        TEXT("net[n]"), TEXT("nameserver"), TEXT("searchdomain"), TEXT("ostype"),              \
        TEXT("arch"), YES_OR_NO("protection"), YES_OR_NO("template")
#define VM_KEYS                                                                                \
    BOTH_KEYS, TEXT("name"), TEXT("sockets"), TEXT("balloon"), TEXT("cpu"), TEXT("bios"),      \
        TEXT("efidisk0"), TEXT("machine"), TEXT("vga"), TEXT("agent"), TEXT("serial0"),        \
        TEXT("rng0"), TEXT("tpmstate0"), TEXT("scsihw"), TEXT("hotplug"), TEXT("keyboard"),    \
        TEXT("smbios1"), YES_OR_NO("tablet"), YES_OR_NO("acpi"), YES_OR_NO("kvm"),             \
        YES_OR_NO("numa"), TEXT("scsi[n]"), TEXT("virtio[n]"), TEXT("sata[n]"),                \
        TEXT("ide[n]"), TEXT("boot"), TEXT("bootdisk"), TEXT("ciuser"), TEXT("cipassword"),    \
        TEXT("citype"), YES_OR_NO("ciupgrade"), TEXT("sshkeys"), TEXT("ipconfig[n]")
#define CT_KEYS                                                                                \
    BOTH_KEYS, TEXT("hostname"), TEXT("swap"), TEXT("features"), TEXT("rootfs"),               \
        TEXT("mp[n]"), TEXT("cmode"), TEXT("tty"), YES_OR_NO("console"),                       \
        YES_OR_NO("unprivileged")
#define CREATION                                                                               \
    {"vmid", PROXMOX_INTEGER, TRUE, .min = GUEST_NUMBER_MIN, .max = GUEST_NUMBER_MAX},         \
        TEXT("storage"), TEXT("pool"), YES_OR_NO("start"), YES_OR_NO("force"),                 \
        YES_OR_NO("unique")
#define CHANGE                                                                                 \
    {"delete", PROXMOX_LIST}, {"revert", PROXMOX_LIST}, TEXT("digest"),                        \
        TEXT("background_delay"), TEXT("unused[n]")

static const ProxmoxParameter vm_parameters[] = {CREATION, TEXT("archive"), VM_KEYS,
                                                 PROXMOX_END};
static const ProxmoxParameter ct_parameters[] = {CREATION,
                                                 {"ostemplate", PROXMOX_STRING, TRUE, .min = 1},
                                                 YES_OR_NO("restore"),
                                                 CT_KEYS,
                                                 TEXT("password"),
                                                 TEXT("ssh-public-keys"),
                                                 PROXMOX_END};
static const ProxmoxParameter vm_change_parameters[] = {VM_KEYS, CHANGE, PROXMOX_END};
static const ProxmoxParameter ct_change_parameters[] = {CT_KEYS, CHANGE, PROXMOX_END};

const ProxmoxRow proxmox_rows_create[] = {
    {"POST", "/nodes/{node}/{qemu}", vm_parameters, .answer = create, .help = "makes a VM"},
    {"POST", "/nodes/{node}/{lxc}", ct_parameters, .answer = create,
     .help = "makes a container from a template"},
    {"PUT", "/nodes/{node}/{qemu}/{vmid}/config", vm_change_parameters, .answer = change,
     .help = "changes what a VM is set to"},
    {"POST", "/nodes/{node}/{qemu}/{vmid}/config", vm_change_parameters, .answer = change,
     .help = "changes what a VM is set to, and answers with the task"},
    {"PUT", "/nodes/{node}/{lxc}/{vmid}/config", ct_change_parameters, .answer = change,
     .help = "changes what a container is set to"},
    {.verb = NULL},
};
