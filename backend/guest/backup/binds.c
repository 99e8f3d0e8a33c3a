#include "backend/guest/backup/binds.h"

#include "backend/base/directory.h"
#include "backend/guest/lxc/template/volumes.h"
#include "backend/guest/spec/application.h"
#include "backend/wire/message.h"

#include <libvirt/libvirt.h>
#include <stdlib.h>
#include <string.h>

enum { ORIGINALS_MAX = 16, FINGERPRINT_LENGTH = 16 };

/* ---- where the data is ---- */

static gboolean is_writable_bind(const GuestDiskSpec *disk)
{
    return disk->path && disk->source && !disk->own && !disk->readonly;
}

static gboolean may_hold_data(const GuestSpec *spec)
{
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (is_writable_bind(disk))
            return guest_is_application(spec);
    return FALSE;
}

/* Returns a new object, whose keys are the paths. */
static json_t *read_volumes(const GuestSpec *spec)
{
    g_autoptr(json_t) image = json_loads(spec->oci_config, 0, NULL);
    json_t *volumes = json_object();
    (void)json_object_update(volumes, json_object_get(image, "Volumes"));
    return volumes;
}

static GuestSpec *copy_with_more_volumes(const GuestSpec *spec, json_t *more)
{
    json_t *volumes = read_volumes(spec);
    (void)json_object_update(volumes, more);
    g_autoptr(json_t) image = json_pack("{s:o}", "Volumes", volumes);

    GuestSpec *copy = guest_spec_copy(spec);
    copy->oci_config = guest_spec_own_pointer(copy, json_dumps(image, JSON_COMPACT));
    return copy;
}

GuestSpec *guest_binds_follow_links(const GuestSpec *spec, const char *root)
{
    g_autoptr(LxcRootfs) tree = NULL;
    if (root && may_hold_data(spec))
        tree = lxc_rootfs_open(root, NULL); /* a start reports that failure itself */
    if (!tree)
        return guest_spec_copy(spec);

    g_autoptr(json_t) volumes = read_volumes(spec);
    g_autoptr(json_t) targets = json_object();
    JSON_MEMBERS (name, value, volumes) {
        g_autofree char *volume = g_canonicalize_filename(name, "/");
        g_autofree char *target = lxc_path_follow_links(tree, volume);
        (void)json_object_set(targets, target, value);
    }
    return copy_with_more_volumes(spec, targets);
}

/* Disks are mounted in their order, so the last one covers the others. */
static const GuestDiskSpec *find_mount_of(const GuestSpec *spec, const char *path)
{
    const GuestDiskSpec *found = NULL;
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (disk->path && path_is_within(path, disk->path))
            found = disk;
    return found;
}

/* Returns the paths (char *) within a bind that belong to a VOLUME; "" is all of it. */
static GPtrArray *list_data_paths(const GuestSpec *spec, const GuestDiskSpec *disk)
{
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);
    if (!guest_is_application(spec) || !is_writable_bind(disk))
        return paths;

    g_autoptr(json_t) volumes = read_volumes(spec);
    JSON_MEMBERS (name, unused, volumes) {
        g_autofree char *volume = g_canonicalize_filename(name, "/");
        if (path_is_within(disk->path, volume))
            g_ptr_array_add(paths, g_strdup(""));
        else if (find_mount_of(spec, volume) == disk)
            g_ptr_array_add(paths, g_strdup(volume + strlen(disk->path)));
    }
    return paths;
}

static gboolean holds_data(const GuestSpec *spec, const GuestDiskSpec *disk)
{
    g_autoptr(GPtrArray) paths = list_data_paths(spec, disk);
    return paths->len > 0;
}

gboolean guest_binds_hold_data(const GuestSpec *spec)
{
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (holds_data(spec, disk))
            return TRUE;
    return FALSE;
}

/* A mapping may have another path on each node. local: a guest of this one. */
static char *resolve_source(const GuestDiskSpec *disk, const GuestSpec *local)
{
    const char *source = disk->source;
    for (const GuestDiskSpec *same = local->disks; same && disk->mapping; same = same->next)
        if (same->source && g_strcmp0(same->mapping, disk->mapping) == 0)
            source = same->source;

    g_autofree char *real = realpath(source, NULL);
    return g_canonicalize_filename(real ? real : source, "/");
}

static GPtrArray *list_data_directories(const GuestSpec *spec, const GuestSpec *local)
{
    GPtrArray *directories = g_ptr_array_new_with_free_func(g_free);

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        g_autoptr(GPtrArray) paths = list_data_paths(spec, disk);
        PTR_EACH (const char, path, paths) {
            g_autofree char *source = resolve_source(disk, local);
            g_ptr_array_add(directories, g_build_filename(source, path, NULL));
        }
    }
    return directories;
}

GPtrArray *guest_binds_list_common_data(const GuestSpec *one, const GuestSpec *other)
{
    g_autoptr(json_t) volumes = read_volumes(one);
    g_autoptr(GuestSpec) alike = copy_with_more_volumes(other, volumes);

    GPtrArray *common = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) ours = list_data_directories(one, one);
    g_autoptr(GPtrArray) theirs = list_data_directories(alike, one);

    PTR_EACH (const char, our, ours)
        PTR_EACH (const char, their, theirs)
            if (path_is_within(our, their) || path_is_within(their, our))
                g_ptr_array_add(common, g_strdup(our));
    return common;
}

/* ---- what a backup lacks ---- */

static gboolean bind_holds_data(const GuestSpec *spec, const GuestBind *bind)
{
    return bind->disk && holds_data(spec, bind->disk);
}

json_t *guest_binds_list_excluded(const GuestSpec *spec, const char *root)
{
    g_autoptr(GuestSpec) followed = guest_binds_follow_links(spec, root);
    g_autoptr(GArray) binds = guest_binds_list(followed);
    json_t *excluded = json_array();

    ARRAY_EACH (const GuestBind, bind, binds) {
        const ExcludedBind item = {.name = bind->name,
                                   .source = bind->source ? bind->source : bind->mapping,
                                   .image_data = bind_holds_data(followed, bind),
                                   .given.image_data = true};
        json_array_append_new(excluded, excluded_bind_json(&item));
    }
    return excluded;
}

void guest_binds_report_excluded(const json_t *excluded, const Job *maker, json_t *result)
{
    if (json_array_size(excluded) == 0)
        return;

    json_object_set_new(result, "excluded_binds", json_deep_copy(excluded));

    WIRE_EACH (excluded_bind, bind, excluded) {
        const char *note = bind.image_data ? ", where the image keeps its data" : "";
        g_autofree char *text =
            g_strdup_printf("%s is not in the backup: it is the node's directory %s%s",
                            bind.name, bind.source, note);

        if (bind.unasked && maker)
            job_fall_short(
                maker,
                "%s. To include it, copy it into a volume with 'gantry guest "
                "disk-move'; to do without, run 'gantry guest disk-backup GUEST %s off'",
                text, bind.name);
        else
            wire_array_add(json_object_get(result, "remarks"), text);
    }
}

/* ---- originals and copies ---- */

/* A definition that contains a UUID is taken for that guest's, so a copy keeps only a hash. */
static char *compute_fingerprint(const char *identifier)
{
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, identifier, -1);
    return g_strndup(hash, FINGERPRINT_LENGTH);
}

static gboolean has_original(const GuestSpec *copy, const char *identifier)
{
    if (!identifier)
        return FALSE;

    g_autofree char *fingerprint = compute_fingerprint(identifier);
    return wire_strings_contain(copy->copy_of, fingerprint);
}

static gboolean have_common_original(const GuestSpec *one, const GuestSpec *other)
{
    STRINGS_EACH (original, one->copy_of)
        if (wire_strings_contain(other->copy_of, original))
            return TRUE;
    return FALSE;
}

static const GuestSpec *find_copy(const GuestSpec *one, const GuestSpec *other)
{
    if (has_original(one, other->uuid))
        return one;
    if (has_original(other, one->uuid))
        return other;

    /* Either of two copies can allow it. */
    if (have_common_original(one, other))
        return other->share_data ? other : one;

    if (has_original(one, other->oci_digest))
        return one;
    if (has_original(other, one->oci_digest))
        return other;
    return NULL;
}

const GuestSpec *guest_binds_find_unallowed_copy(const GuestSpec *one, const GuestSpec *other)
{
    const GuestSpec *copy = find_copy(one, other);
    return copy && !copy->share_data ? copy : NULL;
}

/* The first original is never dropped, since it relates all copies to each other. */
static void add_original(GuestSpec *spec, const char *identifier)
{
    if (!identifier || has_original(spec, identifier))
        return;

    json_t *originals = guest_spec_own_json_ref(spec, json_array());
    STRINGS_EACH (original, spec->copy_of)
        if (json_array_size(originals) < ORIGINALS_MAX - 1)
            wire_array_add(originals, original);

    g_autofree char *fingerprint = compute_fingerprint(identifier);
    wire_array_add(originals, fingerprint);
    GUEST_SET(spec, copy_of, wire_strings_from_json(originals));
}

static char *describe_sharing(const GuestSpec *spec, const GuestBind *bind)
{
    const char *advice =
        "If both must not write there, remove it with 'gantry guest device-remove'";
    if (bind_holds_data(spec, bind))
        advice =
            "The image keeps its data there, so neither starts while the other runs. Give the "
            "copy a directory of its own, or allow it with 'gantry guest set --share-data'";

    return g_strdup_printf(
        "%s is the node's %s, which is not copied: the original may write there too. %s",
        bind->name, bind->source, advice);
}

void guest_binds_mark_copy(GuestSpec *spec, json_t *warnings)
{
    g_autoptr(GArray) binds = guest_binds_list(spec);
    ARRAY_EACH (const GuestBind, bind, binds) {
        if (!bind->source || bind->readonly)
            continue;

        g_autofree char *warning = describe_sharing(spec, bind);
        wire_array_add(warnings, warning);
    }

    GUEST_UNSET(spec, share_data);
    if (!may_hold_data(spec))
        return;

    add_original(spec, spec->uuid ? spec->uuid : spec->oci_digest);
}

static gboolean has_read_only_folders(void)
{
    const unsigned long first = 11000000; /* libvirt 11.0.0 */
    unsigned long version = 0;
    return virGetVersion(&version, NULL, NULL) == 0 && version >= first;
}

static void withdraw_warning(const GuestSpec *spec, const GuestBind *bind, json_t *warnings)
{
    if (!bind->source)
        return;

    g_autofree char *warning = describe_sharing(spec, bind);
    for (size_t i = json_array_size(warnings); i-- > 0;)
        if (g_strcmp0(json_string_value(json_array_get(warnings, i)), warning) == 0)
            (void)json_array_remove(warnings, i);
}

gboolean guest_binds_make_read_only(GuestSpec *spec, const GuestBind *bind, json_t *warnings)
{
    if (bind_holds_data(spec, bind))
        return FALSE;
    if (!bind->disk && !has_read_only_folders())
        return FALSE;

    withdraw_warning(spec, bind, warnings);

    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (disk == bind->disk)
            GUEST_SET(disk, readonly, true);
    for (GuestDeviceSpec *device = spec->devices; device; device = device->next)
        if (g_strcmp0(device->name, bind->name) == 0)
            GUEST_SET(device, readonly, true);
    return TRUE;
}

/* At the node's boot, a clone might start first and keep the original down. */
const char *guest_binds_drop_onboot(GuestSpec *clone, const char *root)
{
    if (!clone->onboot)
        return NULL;

    g_autoptr(GuestSpec) followed = guest_binds_follow_links(clone, root);
    if (!guest_binds_hold_data(followed))
        return NULL;

    GUEST_SET(clone, onboot, false);
    return "the clone does not start at boot, since it has the original's data";
}
