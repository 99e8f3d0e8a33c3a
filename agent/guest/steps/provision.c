#include "agent/guest/steps/provision.h"

#include "agent/guest/disks/disk_row.h"
#include "agent/guest/disks/lookup.h"
#include "agent/guest/rules/access.h"
#include "agent/guest/rules/tenant.h"
#include "agent/storage/images.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/base/text_file.h"
#include "backend/formats/image.h"
#include "backend/formats/iso9660.h"
#include "backend/guest/nameservers.h"
#include "backend/guest/passthrough.h"
#include "backend/guest/spec/check.h"
#include "backend/guest/spec/cloud_init.h"
#include "backend/guest/spec/remembered.h"
#include "backend/guest/spec/root_ops.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/handle.h"
#include "backend/storage/template_cache.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/values/user_data.h"

#include <errno.h>
#include <fcntl.h>
#include <glib/gstdio.h>
#include <string.h>

enum { SNIPPET_MAX = 1 << 20 };

static gboolean is_plan(const GuestCreation *task)
{
    return task->request->id == NULL;
}

/* ---- existing volumes ---- */

/* Returns the container template for a VM image name (debian-13-ct for debian-13), if a storage
 * or an image list has it. The caller frees it. */
static char *find_ct_template_for_image(const GuestCreation *task, const char *name)
{
    g_autofree char *template = g_strconcat(name, "-ct", NULL);
    g_autoptr(json_t) images = images_read_catalog(NULL);
    g_auto(VolumeLocator) stored = {0};
    return wire_array_find(images, "name", template) ||
                   guest_volumes_find_medium(task->volumes.catalog, template, STORAGE_TEMPLATE,
                                             FALSE, &stored, NULL)
               ? g_steal_pointer(&template)
               : NULL;
}

/* field: the guest.create parameter that names the ISO, image or template to find. */
static gboolean find_iso_image_or_template(const GuestCreation *task, const char *text,
                                           const char *field, StorageContent content,
                                           gboolean downloads, VolumeLocator *address,
                                           GError **error)
{
    gboolean root = caller_is_root(task->request->caller);
    g_autoptr(GError) missing = NULL, unlisted = NULL;

    /* Only root may name a registry: skopeo can reach any host, and uses root's registry
     * logins. */
    if (content == STORAGE_TEMPLATE && g_str_has_prefix(text, "docker://")) {
        if (!root)
            return wire_fail_field(
                error, WIRE_ERROR_NOT_ALLOWED, field,
                "only root may fetch an image from a registry: upload it as an OCI archive");
        address->path = g_strdup(text);
        return TRUE;
    }

    if (guest_tenant_find_medium(task->request, task->volumes.catalog, text, content, address,
                                 &missing))
        return guest_tenant_require_public_image(task->request, task->volumes.catalog, address,
                                                 content, field, error);

    gboolean is_unknown =
        wire_error_code(missing) == WIRE_ERROR_NOT_FOUND && !strpbrk(text, ":/");
    g_autofree char *template = is_unknown && content == STORAGE_TEMPLATE
                                    ? find_ct_template_for_image(task, text)
                                    : NULL;
    if (template)
        return find_iso_image_or_template(task, template, field, content, downloads, address,
                                          error);

    if (downloads && is_unknown && images_fetch(task->request, text, task->job, &unlisted))
        return find_iso_image_or_template(task, text, field, content, FALSE, address, error);
    const GError *why =
        unlisted && wire_error_code(unlisted) != WIRE_ERROR_NOT_FOUND ? unlisted : missing;
    return wire_fail_field(error, wire_error_code(why), field, "%s: %s", field, why->message);
}

gboolean guest_provision_find_template(const GuestCreation *task, const char *text,
                                       VolumeLocator *address, GError **error)
{
    return find_iso_image_or_template(task, text, "template", STORAGE_TEMPLATE, FALSE, address,
                                      error);
}

/* Whether the change detaches the volume, so that it can move to another bus or path. */
static gboolean is_volume_being_detached(const GuestSpec *spec, const GuestSpec *old,
                                         const char *volume)
{
    const GuestDiskSpec *before = old->disks, *disk = spec->disks;
    while (before && g_strcmp0(before->volume, volume) != 0)
        before = before->next;
    while (disk && guest_spec_find_disk_in_old_spec(old, disk) != before)
        disk = disk->next;
    return before && !disk;
}

/* Finds the volume to attach. A guest may reattach a former disk even if its snapshots still
 * refer to that disk. */
static gboolean find_volume_to_attach(const GuestCreation *task, const GuestSpec *spec,
                                      const char *text, const GuestSpec *old,
                                      VolumeLocator *address, GError **error)
{
    const GuestContext guest = guest_disk_context_from_task(task);
    g_autoptr(json_t) disks = NULL;
    if (old)
        disks = guest_disks_list_attached(&guest, error);
    else
        disks = json_array();
    if (!disks)
        return FALSE;

    g_autofree char *unused = NULL;
    if (old && g_regex_match_simple("^unused[0-9]+$", text, 0, 0)) {
        unused = guest_unused_find_volume(&guest, text, error);
        if (!unused)
            return FALSE;
    }

    if (!guest_volumes_find_disk(guest.catalog, unused ? unused : text, address, error))
        return FALSE;
    if (address->path && template_cache_is_name(address->path))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "volume",
                               "%s is a template's cache, which all new containers would get "
                               "with this guest's files: attach a copy ('gantry volume copy')",
                               text);
    if ((address->format == STORAGE_TREE) != (task->driver->volume_format == STORAGE_TREE))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "volume", "the volume %s is %s", text,
                               address->format == STORAGE_TREE
                                   ? "a directory for containers: a VM needs a disk image"
                                   : "a disk for VMs, which is never mounted; for a "
                                     "container's image of Proxmox VE, see gantry-import(7)");

    g_autofree char *name = guest_volumes_id_for_path(
        guest.catalog,
        address->path ? address->path : wire_get_string(address->network, "name", ""));
    if (!guest_tenant_check_volume(task->request, guest.catalog, name, error))
        return FALSE;

    if (address->kind == STORAGE_AT_BLOCK && address->format == STORAGE_RAW &&
        g_str_has_suffix(address->path, ".qcow2"))
        job_warn(
            task->job,
            "%s is attached as a raw disk. If it is a qcow2 volume of Proxmox VE, the guest "
            "will not find its data: detach it, and convert it with 'qemu-img convert'",
            text);

    if (is_plan(task))
        return TRUE;

    gboolean is_free = old && name && !guest_volume_belongs_to_snapshot(name) &&
                       (!guest_disks_any_uses_volume(guest.catalog, disks, name) ||
                        is_volume_being_detached(spec, old, name));
    if (is_free)
        return guest_volumes_check_unused_by_others(task->request, address, error);
    return guest_volumes_require_unused(task->request, address, error);
}

/* ---- new volumes ---- */

/* Sets the owner of a container's new directory to the container's root user. */
static gboolean set_container_volume_owner(const GuestCreation *task, const GuestSpec *spec,
                                           const GuestSpec *old, VolumeSpec *volume,
                                           GError **error)
{
    const GuestDiskSpec *root = guest_spec_disk(old, "/");
    struct stat status = {0};
    if (root && !storage_ensure_mounted(task->volumes.catalog, root->source, error))
        return FALSE;

    if (old && !root)
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "cannot add a disk to container '%s': its root file system is not a directory",
            old->name);
    if (old && stat(root->source, &status) < 0)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "cannot add a disk to container '%s' without its root file system %s: "
                         "%s. Put it back, or restore a backup over the guest",
                         old->name, root->source, g_strerror(errno));

    if (!old && spec->unprivileged &&
        !task->driver->get_mapped_root_uid(task->job, &status.st_uid, error))
        return FALSE;
    volume->uid = status.st_uid;
    volume->gid = old ? status.st_gid : status.st_uid;
    return TRUE;
}

/* Returns a scratch directory for an image import: in the disk's storage if that is file-based,
 * else in one that is. */
static char *scratch_directory(const GuestCreation *task, const char *storage)
{
    const json_t *catalog = task->volumes.catalog;
    StorageConfig config;
    const StorageDriver *driver =
        guest_volumes_find_storage(catalog, storage, STORAGE_IMAGES, &config, NULL);
    return (driver && (driver->contents & STORAGE_ISO) && driver->activate(&config, NULL)) ||
                   storage_files_pick_image_storage(catalog, FALSE, &config)
               ? storage_files_root_path(&config)
               : g_strdup("/var/tmp");
}

/* A cloud image leaves little room, and grows into a larger disk. Much smaller images are
 * appliances, and a whole spec comes from a program that resizes the disk afterwards. */
static void warn_of_small_system_disk(const GuestCreation *task, guint64 size)
{
    const guint64 appliance = G_GUINT64_CONSTANT(128) << 20, roomy = G_GUINT64_CONSTANT(8)
                                                                     << 30;
    const GuestCreateParams params = guest_create_params(task->request->params);
    if (!params.type || params.spec || size < appliance || size >= roomy)
        return;

    g_autofree char *text = g_format_size_full(size, G_FORMAT_SIZE_IEC_UNITS);
    job_warn(task->job,
             "without --disk, the disk has only its image's %s, and will soon be full: run "
             "'gantry guest disk-resize %s %s 20G'",
             text, params.name, g_strcmp0(params.bus, "virtio") == 0 ? "vda" : "sda");
}

/* A disk is never smaller than its image. takes_cd: accept an ISO as a raw image. */
static gboolean import_disk(GuestCreation *task, const char *storage, VolumeSpec volume,
                            const VolumeLocator *from, gboolean takes_cd,
                            VolumeLocator *address, GError **error)
{
    g_autofree char *scratch = scratch_directory(task, storage);
    g_autoptr(ImportImage) image = NULL;
    if (from->kind == STORAGE_AT_FILE &&
        !(image = import_image_open(from->path, scratch, takes_cd, task->job, error)))
        return FALSE;

    if (image && !volume.size)
        warn_of_small_system_disk(task, image->size);
    if (image && volume.size && volume.size < image->size) {
        g_autofree char *size = g_format_size_full(image->size, G_FORMAT_SIZE_IEC_UNITS);
        job_warn(task->job,
                 "the disk is %s, larger than requested, because its image has that size",
                 size);
        volume.size = 0;
    }
    return guest_volumes_create(&task->volumes, storage, "disk", volume,
                                image ? &image->address : from, address, error);
}

StorageFormat guest_choose_disk_format(const json_t *catalog, const char *storage,
                                       StorageFormat usual)
{
    StorageConfig config;
    if (usual == STORAGE_QCOW2 &&
        guest_volumes_find_storage(catalog, storage, STORAGE_IMAGES, &config, NULL))
        (void)storage_format_from_name(wire_get_string(config.parameters, "format", ""),
                                       &usual);
    return usual;
}

static StorageContent get_disk_content(const GuestSpec *spec)
{
    return guest_driver_of(spec->kind)->volume_format == STORAGE_TREE ? STORAGE_ROOTDIR
                                                                      : STORAGE_IMAGES;
}

gboolean guest_provision_plan_volume(const GuestCreation *task, GuestSpec *spec,
                                     GuestDiskSpec *disk, GError **error)
{
    StorageConfig storage;
    g_autofree char *name = guest_choose_storage(task->volumes.catalog, spec, disk);
    if (!guest_volumes_find_storage(task->volumes.catalog, name, get_disk_content(spec),
                                    &storage, error))
        return FALSE;

    disk->storage = guest_spec_strdup(spec, storage.name);
    return TRUE;
}

/* A directory is probed in its parent, which the first volume of a storage has yet to create.
 */
static void shorten_to_existing_parent(char **path)
{
    for (;;) {
        g_autofree char *parent = g_path_get_dirname(*path);
        if (g_str_equal(parent, *path) || g_file_test(parent, G_FILE_TEST_IS_DIR))
            return;

        text_replace_with_copy(path, parent);
    }
}

/* For a container's disk. Where a storage has plain directories, only an image has a size. */
static gboolean wants_image_file(const GuestDiskSpec *disk)
{
    if (disk->format)
        return g_str_equal(disk->format, "raw");
    return disk->size > 0;
}

gboolean guest_provision_imagine_volume(const json_t *catalog, const GuestSpec *spec,
                                        const GuestDiskSpec *disk, VolumeHandle *volume,
                                        GError **error)
{
    StorageConfig storage;
    const StorageDriver *driver = guest_volumes_find_storage(
        catalog, disk->storage, get_disk_content(spec), &storage, error);
    if (!driver)
        return FALSE;

    StorageFormat format = guest_choose_disk_format(catalog, disk->storage,
                                                    guest_driver_of(spec->kind)->volume_format);
    if (disk->format && format != STORAGE_TREE)
        (void)storage_format_from_name(disk->format, &format);
    if (format == STORAGE_QCOW2 && !storage_can_make_format(driver, &storage, format))
        format = STORAGE_RAW;

    driver = ext4_layer_pick_storage_driver(driver, format, wants_image_file(disk));
    char *name = driver->new_volume_name(&(VolumeSpec){.name = "new-disk", .format = format});
    char *path = driver->volume_path(&storage, name, format);
    if (format == STORAGE_TREE)
        shorten_to_existing_parent(&path);

    *volume = (VolumeHandle){.driver = driver,
                             .storage = storage,
                             .volume = name,
                             .address = {.path = path, .format = format}};
    return TRUE;
}

static gboolean create_disk_volume(GuestCreation *task, GuestSpec *spec, GuestDiskSpec *disk,
                                   const GuestSpec *old, VolumeLocator *address, GError **error)
{
    VolumeSpec volume = {.format = task->driver->volume_format, .size = (guint64)disk->size};
    gboolean tree = volume.format == STORAGE_TREE;
    g_auto(VolumeLocator) image = {0};
    g_autofree char *storage = guest_choose_storage(task->volumes.catalog, spec, disk);
    task->volumes.in_folder = spec->disks_in_folder;
    volume.format = guest_choose_disk_format(task->volumes.catalog, storage, volume.format);
    volume.image = tree && wants_image_file(disk);
    if (tree && guest_tenant_needs_size_limit(task->request)) {
        volume.image = TRUE;
        volume.size = volume.size ? volume.size : ext4_layer_choose_volume_size(0, 0);
    }

    if (disk->takes_files && !tree)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "copy",
                               "only a container's files can be copied to a new disk");
    if (tree && disk->format && !text_is_any(disk->format, "raw", "tree"))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "format",
                               "a container's image file must be raw, not %s", disk->format);
    if (!tree && g_strcmp0(disk->format, "tree") == 0)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "format",
                               "a VM's disk must be qcow2 or raw, not tree");
    if (disk->format && !tree)
        (void)storage_format_from_name(disk->format, &volume.format);

    if (tree && !set_container_volume_owner(task, spec, old, &volume, error))
        return FALSE;
    const char *field = tree ? "template" : "image";
    const StorageContent content = tree ? STORAGE_TEMPLATE : STORAGE_IMPORT;
    if (disk->image &&
        !find_iso_image_or_template(task, disk->image, field, content, !old, &image, error))
        return FALSE;

    if (tree && !task->volumes.plan)
        disk->archive = guest_spec_strdup(spec, image.path);

    gboolean made;
    if (disk->archive && !old && g_strcmp0(disk->path, "/") == 0)
        made = guest_volumes_create_root(&task->volumes, storage, volume, disk, address, error);
    else if (disk->image && !tree && !task->volumes.plan) /* opening an image may unpack it */
        made = import_disk(task, storage, volume, &image, spec->iso_as_disk, address, error);
    else
        made =
            guest_volumes_create(&task->volumes, storage, "disk", volume, NULL, address, error);
    if (!made)
        return FALSE;

    disk->fresh = tree;
    if (task->volumes.plan)
        return TRUE;

    if (tree && g_strcmp0(disk->format, "raw") == 0 &&
        !ext4_layer_is_container_mount(address->path))
        job_warn(task->job, "the disk is a directory, not an image file, because its storage "
                            "can limit the size of directories");
    if (disk->discard && address->kind == STORAGE_AT_BLOCK && address->format == STORAGE_QCOW2)
        job_log(task->job, GUEST_DISCARD_WITHHELD);
    if (disk->format && address->format != volume.format)
        job_warn(task->job, "the disk's format is %s, not %s: its storage supports no other",
                 storage_format_to_string(address->format), disk->format);
    return TRUE;
}

void guest_remove_seed_directory(const json_t *journal)
{
    const char *directory = wire_get_string(journal, "temporary", "");
    g_autoptr(GError) error = NULL;
    if (strstr(directory, "/gantry-seed-") && !dir_tree_remove(directory, &error))
        g_warning("cannot remove the files of a cloud-init seed: %s", error->message);
}

/* Returns the text (g_free) of the snippet STORAGE:snippets/FILE, or NULL. */
static char *read_snippet(const json_t *catalog, const char *volume, GError **error)
{
    g_auto(GStrv) names = g_strsplit(volume, ":snippets/", 2);
    StorageConfig storage;
    /* The definition is untrusted input. */
    if (g_strv_length(names) != 2 || strchr(names[1], '/'))
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "%s is not a snippet", volume);

    const StorageDriver *driver = storage_config_find(catalog, names[0], &storage, error);
    if (!driver)
        return NULL;
    if (!driver->activate(&storage, error))
        return NULL;
    if (!(driver->contents & STORAGE_ISO))
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "storage %s is not file-based, so it has no snippets", names[0]);

    g_autofree char *root = storage_files_root_path(&storage);
    g_autofree char *path = g_build_filename(root, "snippets", names[1], NULL);
    g_autoptr(GString) bytes = io_read_file(AT_FDCWD, path, SNIPPET_MAX);
    if (!bytes)
        return wire_fail_null(
            error, WIRE_ERROR_STORAGE,
            "the snippet %s can't be used: %s: %s. It must be a file of text, "
            "of at most 1 MiB",
            volume, path, g_strerror(errno));

    g_autoptr(GError) failure = NULL;
    char *text = text_file_decode(path, bytes->str, bytes->len, NULL, &failure);
    if (!text)
        return wire_fail_null(error, WIRE_ERROR_STORAGE, "the snippet %s can't be used: %s",
                              volume, failure->message);
    return text;
}

/* Any first line passes: snippets also carry other formats, such as Ignition's. */
static void warn_about_snippet(const char *volume, const char *text, const Job *job)
{
    g_autoptr(GError) cause = NULL;
    if (!user_data_check_yaml(text, &cause))
        job_warn(job,
                 "cloud-init will ignore the snippet %s: %s; correct it, and run 'qm cloudinit "
                 "update'",
                 volume, cause->message);
}

static json_t *build_cloud_init_files(const GuestCreation *task, const GuestSpec *spec,
                                      GError **error)
{
    g_autoptr(json_t) snippets = cloud_init_snippet_names(spec), texts = json_object();
    JSON_MEMBERS (name, snippet, snippets) {
        const char *volume = json_string_value(snippet);
        g_autofree char *text = read_snippet(task->volumes.catalog, volume, error);
        if (!text)
            return NULL;

        warn_about_snippet(volume, text, task->job);
        json_object_set_new(texts, name, json_string(text));
    }

    g_autofree char *inherited = guest_nameservers_to_inherit(spec, task->job);
    GuestSpec seeded = guest_spec_copy_with_pending_name(spec);
    /* The node's name servers go only into the cloud-init seed, not the guest definition. */
    seeded.nameserver = inherited ? inherited : spec->nameserver;
    return cloud_init_to_seed_format(
        &seeded, cloud_init_render_with_snippets(&seeded, task->request->native, texts));
}

/* Journals and creates the temporary directory, and builds the image in it. */
static gboolean build_seed_image(GuestCreation *task, const GuestSpec *spec, json_t *files,
                                 const char *directory, const char *image, GError **error)
{
    wire_set_string(task->volumes.note, "temporary", directory);
    if (!job_save_journal(task->job, task->volumes.note, error))
        return FALSE;

    if (g_mkdir(directory, 0700) != 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", directory);

    return iso9660_write(image, cloud_init_volume_label(spec), files, error);
}

/* The temporary directory holds a password hash, so it is journaled before it is created. */
static gboolean create_cloud_init_seed(GuestCreation *task, const GuestSpec *spec,
                                       const GuestDiskSpec *disk, VolumeLocator *address,
                                       GError **error)
{
    g_autoptr(json_t) files = build_cloud_init_files(task, spec, error);
    if (!files)
        return FALSE;

    g_autofree char *storage = guest_choose_storage(task->volumes.catalog, spec, disk);
    if (task->volumes.plan)
        return guest_volumes_create(&task->volumes, storage, "cloudinit",
                                    (VolumeSpec){.format = STORAGE_RAW}, NULL, address, error);

    g_autofree char *unique = g_uuid_string_random();
    g_autofree char *directory = g_strconcat(g_get_tmp_dir(), "/gantry-seed-", unique, NULL);
    g_autofree char *image = g_build_filename(directory, "seed.iso", NULL);
    const VolumeLocator from = {STORAGE_AT_FILE, image, NULL, STORAGE_RAW};

    gboolean made = build_seed_image(task, spec, files, directory, image, error);
    if (made)
        made = guest_volumes_create(&task->volumes, storage, "cloudinit",
                                    (VolumeSpec){.format = STORAGE_RAW}, &from, address, error);

    guest_remove_seed_directory(task->volumes.note);
    return made;
}

gboolean guest_provision_volume(GuestCreation *task, GuestSpec *spec, GuestDiskSpec *disk,
                                const GuestSpec *old, GError **error)
{
    g_auto(VolumeLocator) address = {0};
    if (disk->source || (!disk->volume && !disk->seed &&
                         (disk->cdrom || guest_spec_find_disk_in_old_spec(old, disk))))
        return TRUE;
    if (!disk->volume && is_plan(task))
        return guest_provision_plan_volume(task, spec, disk, error);

    gboolean found;
    if (disk->cdrom)
        found = find_iso_image_or_template(task, disk->volume, "iso", STORAGE_ISO, !old,
                                           &address, error);
    else if (disk->volume)
        found = find_volume_to_attach(task, spec, disk->volume, old, &address, error);
    else if (disk->seed)
        found = create_cloud_init_seed(task, spec, disk, &address, error);
    else
        found = create_disk_volume(task, spec, disk, old, &address, error);
    if (!found)
        return FALSE;
    if (!disk->volume && task->volumes.plan)
        return TRUE;

    guest_spec_set_disk_source(spec, disk, &address);
    guest_spec_resolve_volume_names(spec, task->volumes.catalog);
    disk->storage = NULL;
    if (!disk->archive) /* a container records the name of its image */
        disk->image = NULL;

    /* A new container has no files yet, so GuestDriver.create does this. */
    if (old && disk->fresh &&
        !task->driver->roots->prepare_volume(task->request->native, old, disk, task->job,
                                             error))
        return FALSE;
    return job_may_continue(task->job, error);
}

gboolean guest_provision_volumes(GuestCreation *task, GuestSpec *spec, const GuestSpec *old,
                                 GError **error)
{
    if (!guest_passthrough_resolve(&task->settings, spec, old,
                                   caller_is_root(task->request->caller), task->job, error))
        return FALSE;

    for (int pass = 0; pass < 3; pass++)
        for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
            if (pass == (disk->volume ? 0
                         : disk->seed ? 2
                                      : 1) &&
                !guest_provision_volume(task, spec, disk, old, error))
                return FALSE;

    /* Two different names may resolve to the same volume. */
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        for (const GuestDiskSpec *other = disk->next; other; other = other->next)
            if (!disk->cdrom && disk->source && g_strcmp0(disk->source, other->source) == 0 &&
                !guest_spec_find_disk_in_old_spec(old, disk))
                return wire_fail_field(error, WIRE_ERROR_PARAMS, "disks",
                                       "two disks use the same volume %s", disk->volume);

    return guest_access_check(&(GuestAdmission){.reason = GUEST_ADMIT_REQUEST,
                                                .request = task->request,
                                                .before = old,
                                                .after = spec},
                              error);
}
