#include "agent/guest/volumes.h"

#include "agent/guest/task_needs.h"
#include "agent/guest/tasks.h"
#include "agent/storage/catalog.h"
#include "backend/storage/files.h"
#include "backend/storage/handle.h"
#include "backend/storage/image.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { VOLUMES_MAX = 1000 /* of one use, of one guest */, LAYERS_MAX = 64 };

/* ---- storages ---- */

const StorageDriver *guest_volumes_place(const json_t *catalog, const char *name,
                                         StorageContent content, StoragePlace *place,
                                         GError **error)
{
    if (name) {
        const StorageDriver *driver = storage_place_find(catalog, name, place, error);
        if (!driver || storage_holds(json_object_get(catalog, name), driver, content))
            return driver;
        return wire_fail_field_null(
            error, WIRE_ERROR_PARAMS, "storage",
            "storage %s is not for %s: take another, or let it hold them with "
            "storage add",
            name, storage_content_name(content));
    }
    g_autoptr(GPtrArray) names = storage_names(catalog);
    for (guint i = 0; i < names->len; i++) {
        const StorageDriver *driver = storage_place_find(catalog, names->pdata[i], place, NULL);
        if (driver &&
            storage_holds(json_object_get(catalog, names->pdata[i]), driver, content) &&
            driver->activate(place, NULL))
            return driver;
    }
    return wire_fail_field_null(
        error, WIRE_ERROR_NOT_FOUND, "storage",
        "no storage of this node is there that may hold %s: add one with "
        "'gantry storage add', or a directory under storages in gantryd.yaml",
        storage_content_name(content));
}

const char *guest_volumes_home(const json_t *catalog, const StorageAddress *address)
{
    g_auto(StorageHandle) volume = {0};
    return storage_handle_at(catalog, address, &volume, NULL) && !volume.adhoc
               ? volume.place.name
               : NULL;
}

guint64 guest_volumes_limit(const json_t *catalog, const char *path)
{
    g_auto(StorageHandle) volume = {0};
    return storage_handle_at_tree(catalog, path, &volume, NULL) ? volume.size : 0;
}

char *guest_volumes_name(const json_t *catalog, const StorageAddress *address, json_t *note)
{
    g_auto(StorageHandle) volume = {0};
    if (!storage_handle_at(catalog, address, &volume, NULL))
        storage_handle_adhoc(address, &volume);
    if (note && !volume.adhoc)
        json_array_append_new(note, json_pack("{s:s,s:s}", "storage", volume.place.name,
                                              "volume", volume.volume));
    return storage_handle_name(&volume);
}

/* ---- making and releasing ---- */

/* The first number of that use whose name is free. A guest that was deleted and left its disks
 * may have had the same. */
static char *free_name(const StorageDriver *driver, const StoragePlace *place,
                       const char *guest, const char *use, VolumeSpec *spec, GError **error)
{
    g_autofree char *owner = g_strdelimit(g_strdup(guest), "/", '-');
    for (int number = 0; number < VOLUMES_MAX; number++) {
        g_autoptr(GError) failure = NULL;
        g_autofree char *name = g_strdup_printf("%s-%s-%d", owner, use, number);
        spec->name = name;
        g_autofree char *volume = driver->name(spec);
        spec->name = NULL;
        if (storage_name_is_free(driver, place, volume, &failure))
            return g_steal_pointer(&name);
        if (g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_STATE))
            continue;
        g_propagate_error(error, g_steal_pointer(&failure));
        return NULL;
    }
    return wire_fail_null(error, WIRE_ERROR_LIMIT, "storage %s has %d volumes %s-%s already",
                          place->name, VOLUMES_MAX, owner, use);
}

static gboolean note_volume(GuestVolumes *volumes, const StoragePlace *place,
                            const char *volume, GError **error)
{
    json_t *list = json_object_get(volumes->note, "volumes");
    json_array_append_new(list,
                          json_pack("{s:s,s:s}", "storage", place->name, "volume", volume));
    return job_note(volumes->job, volumes->note, error);
}

void guest_volumes_warn_unlimited(const Job *job, const StorageDriver *driver,
                                  const StoragePlace *place, const char *volume, guint64 size)
{
    g_autofree char *text = g_format_size_full(size, G_FORMAT_SIZE_IEC_UNITS);
    if (size && !storage_driver_permits(driver, STORAGE_TREE, STORAGE_CAN_RESIZE, FALSE, NULL))
        job_warn(job,
                 "%s:%s is not limited to %s: on a %s storage a container can fill all free "
                 "space; btrfs and zfs storages have limits",
                 place->name, volume, text, driver->kind);
}

gboolean guest_volumes_make(GuestVolumes *volumes, const char *storage, const char *use,
                            VolumeSpec spec, const StorageAddress *from,
                            StorageAddress *address, GError **error)
{
    StoragePlace place;
    StorageContent content = spec.format == STORAGE_TREE ? STORAGE_ROOTDIR : STORAGE_IMAGES;
    const StorageDriver *driver =
        guest_volumes_place(volumes->catalog, storage, content, &place, error);
    if (!driver || !driver->activate(&place, error))
        return FALSE;
    if (!storage_driver_ability(driver, spec.format))
        spec.format = driver->abilities[0].format;
    if (from && spec.format == STORAGE_TREE && !spec.size)
        spec.size = guest_volumes_limit(volumes->catalog, from->path);
    g_autofree char *name = free_name(driver, &place, volumes->guest, use, &spec, error);
    if (!name)
        return FALSE;
    spec.name = name;
    g_autofree char *planned = driver->name(&spec), *volume = NULL;
    if (!note_volume(volumes, &place, planned, error))
        return FALSE;
    job_log(volumes->job, "making %s:%s", place.name, planned);
    g_autoptr(GError) failure = NULL;
    if (from ? driver->clone(&place, from, NULL, &spec, volumes->job, &volume, &failure)
             : driver->allocate(&place, &spec, &volume, &failure)) {
        if (spec.format == STORAGE_TREE)
            guest_volumes_warn_unlimited(volumes->job, driver, &place, volume, spec.size);
        return driver->locate(&place, volume, address, error);
    }
    /* Somebody was faster with that name: it is not this guest's to remove. */
    json_t *list = json_object_get(volumes->note, "volumes");
    if (g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_STATE) &&
        json_array_remove(list, json_array_size(list) - 1) == 0)
        (void)job_note(volumes->job, volumes->note, NULL);
    g_propagate_error(error, g_steal_pointer(&failure));
    return FALSE;
}

static gboolean resize(const json_t *catalog, const char *storage, const char *name,
                       guint64 size, GError **error)
{
    g_auto(StorageHandle) volume = {0};
    return storage_handle_open(catalog, storage, name, &volume, error) &&
           storage_driver_permits(volume.driver, volume.address.format, STORAGE_CAN_RESIZE,
                                  FALSE, error) &&
           volume.driver->resize(&volume, size, error);
}

gboolean guest_volumes_resize_last(const GuestVolumes *volumes, guint64 size, GError **error)
{
    const json_t *made = json_object_get(volumes->note, "volumes");
    const json_t *last = json_array_get(made, json_array_size(made) - 1);
    return resize(volumes->catalog, wire_get_string(last, "storage", ""),
                  wire_get_string(last, "volume", ""), size, error);
}

/* Whether somebody has begun to use it since. An error when that is not known. */
static gboolean is_used(const TaskRequest *request, const StorageDriver *driver,
                        const StoragePlace *place, const char *volume, GError **error)
{
    g_auto(StorageAddress) address = {0};
    return driver->locate(place, volume, &address, NULL) &&
           !guest_volumes_allow(request, &address, error);
}

gboolean guest_volumes_release(const TaskRequest *request, const json_t *note, const Job *job,
                               GError **error)
{
    const json_t *catalog = json_object_get(request->settings, "storages");
    size_t index;
    const json_t *entry;
    json_array_foreach(json_object_get(note, "volumes"), index, entry)
    {
        StoragePlace place;
        g_autoptr(GError) user = NULL;
        const char *volume = wire_get_string(entry, "volume", "");
        const StorageDriver *driver =
            storage_place_find(catalog, wire_get_string(entry, "storage", ""), &place, error);
        if (!driver)
            return FALSE;
        if (is_used(request, driver, &place, volume, &user)) {
            if (!g_error_matches(user, WIRE_ERROR, WIRE_ERROR_BUSY)) {
                g_propagate_error(error, g_steal_pointer(&user));
                return FALSE;
            }
            job_warn(job, "%s:%s stays: %s", place.name, volume, user->message);
            continue;
        }
        if (!driver->release(&place, volume, error))
            return FALSE;
        job_log(job, "removed %s:%s", place.name, volume);
    }
    return TRUE;
}

int guest_volumes_owner(const char *volume)
{
    g_autoptr(GRegex) pattern =
        g_regex_new("[:/](?:vm|ct)-([0-9]{1,9})-[^/]*$", G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    g_autofree char *number = volume && g_regex_match(pattern, volume, 0, &match)
                                  ? g_match_info_fetch(match, 1)
                                  : NULL;
    return number ? (int)g_ascii_strtoll(number, NULL, 10) : 0;
}

gboolean guest_volumes_is_owned(const char *volume, const char *guest)
{
    g_autofree char *owner = g_strdelimit(g_strconcat(guest, "-", NULL), "/", '-');
    const char *slash = volume ? strrchr(volume, '/') : NULL;
    const char *before = slash ? slash : volume ? strchr(volume, ':') : NULL;
    return before && g_str_has_prefix(before + 1, owner);
}

gboolean guest_volumes_is_of_snapshot(const char *volume)
{
    return g_regex_match_simple(
        ":rootdir/.*[.]|[:/]ct-[0-9]+-disk-[0-9]+[.]|@|[.](memory|nvram)$", volume, G_REGEX_RAW,
        0);
}

static gboolean allow(const TaskRequest *request, const StorageAddress *address,
                      GuestNeedsQuestion question, GError **error)
{
    GuestSettings settings = {0};
    GuestNeedsDoor door = task_needs_door(request);
    g_autoptr(GPtrArray) lxc_paths = guest_task_settings_read(request->settings, &settings);
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    settings.needs = &door;
    g_ptr_array_add(paths, storage_address_needed(address));
    question.paths = paths;
    return guest_needs_allow(&settings, &question, error);
}

gboolean guest_volumes_allow(const TaskRequest *request, const StorageAddress *address,
                             GError **error)
{
    return allow(request, address, (GuestNeedsQuestion){0}, error);
}

gboolean guest_volumes_allow_own(const TaskRequest *request, const StorageAddress *address,
                                 GError **error)
{
    return allow(request, address,
                 (GuestNeedsQuestion){.kind = guest_driver_of_id(request->object)->kind,
                                      .native = request->native},
                 error);
}

/* ---- by their paths ---- */

char *guest_volumes_at(const json_t *catalog, const char *where)
{
    g_autofree char *volume = NULL;
    const char *storage = storage_name_at(catalog, where, &volume);
    return storage ? g_strdup_printf("%s:%s", storage, volume) : NULL;
}

static const StorageDriver *storage_at(const TaskRequest *request, const char *path,
                                       StoragePlace *place, char **volume, GError **error)
{
    const json_t *catalog = json_object_get(request->settings, "storages");
    const char *found = storage_name_at(catalog, path, volume);
    if (!found)
        wire_error_set(error, WIRE_ERROR_NOT_FOUND, "%s is in no storage of this node", path);
    const StorageDriver *driver =
        found ? storage_place_find(catalog, found, place, error) : NULL;
    return driver && driver->activate(place, error) ? driver : NULL;
}

gboolean guest_volumes_prepare_at(const TaskRequest *request, const char *path, GError **error)
{
    StoragePlace place;
    g_autofree char *volume = NULL;
    g_autoptr(GError) failure = NULL;
    if (storage_at(request, path, &place, &volume, &failure))
        return storage_files_make_parent(path, &(VolumeSpec){.format = STORAGE_RAW}, error);
    if (volume)
        g_propagate_error(error, g_steal_pointer(&failure));
    return !volume;
}

gboolean guest_volumes_make_at(const TaskRequest *request, const char *path, unsigned owner,
                               GError **error)
{
    StoragePlace place;
    g_autofree char *volume = NULL, *made = NULL, *name = g_path_get_basename(path);
    const StorageDriver *driver = storage_at(request, path, &place, &volume, error);
    const VolumeSpec spec = {.name = name, .format = STORAGE_TREE, .uid = owner, .gid = owner};
    g_autofree char *planned = driver ? driver->name(&spec) : NULL;
    if (!driver || strcmp(planned, volume) == 0)
        return driver && driver->allocate(&place, &spec, &made, error);
    return wire_fail(error, WIRE_ERROR_STATE, "storage %s keeps no container's files at %s",
                     place.name, path);
}

void guest_volumes_limit_at(const TaskRequest *request, const char *path, guint64 size,
                            const Job *job)
{
    StoragePlace place;
    g_autofree char *volume = NULL;
    g_autoptr(GError) failure = NULL;
    const StorageDriver *driver = storage_at(request, path, &place, &volume, &failure);
    if (!driver || !resize(json_object_get(request->settings, "storages"), place.name, volume,
                           size, &failure))
        job_warn(job, "%s has lost its size limit: %s", path, failure->message);
}

gboolean guest_volumes_remove_at(const TaskRequest *request, const char *path, GuestFile meant,
                                 GError **error)
{
    struct stat status;
    StoragePlace place;
    g_autofree char *volume = NULL;
    if (lstat(path, &status) < 0 || !S_ISDIR(status.st_mode) || status.st_dev != meant.device ||
        status.st_ino != meant.inode)
        return guest_file_remove(path, meant, error);
    const StorageDriver *driver = storage_at(request, path, &place, &volume, error);
    return driver && driver->release(&place, volume, error);
}

/* ---- what a guest is made from ---- */

static const char refusal[] = "%s can't be used: %s";

/* What the file is, from its first bytes. */
static gboolean read_image(const char *path, StorageImage *image, GError **error)
{
    guint8 head[STORAGE_IMAGE_HEAD];
    int descriptor = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    struct stat status;
    ssize_t length =
        descriptor < 0 || fstat(descriptor, &status) < 0 || !S_ISREG(status.st_mode)
            ? -1
            : pread(descriptor, head, sizeof head, 0);
    int reason = errno;
    if (descriptor >= 0)
        (void)close(descriptor);
    if (length < 0)
        return wire_fail(error, reason == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_PARAMS,
                         refusal, path,
                         descriptor < 0 ? g_strerror(reason) : "it is no plain file");
    storage_image_probe(head, (size_t)length, image);
    return TRUE;
}

static gboolean probe(StorageAddress *address, StorageContent content, GError **error)
{
    StorageImage image = {0};
    if (!read_image(address->path, &image, error))
        return FALSE;
    const char *format = image.format;
    gboolean iso = strcmp(format, "iso") == 0;
    address->format = strcmp(format, "qcow2") == 0 ? STORAGE_QCOW2 : STORAGE_RAW;
    const char *why = NULL;
    if (image.damaged)
        why = "its header is damaged";
    else if (image.dependent)
        why = "it stands on another file; make it whole with 'qemu-img convert'";
    else if (content == STORAGE_IMPORT && address->format == STORAGE_RAW && !iso &&
             strcmp(format, "raw") != 0)
        why = "it is neither qcow2 nor raw; turn it into one with 'qemu-img convert'";
    if (why)
        wire_error_set(error, WIRE_ERROR_PARAMS, refusal, address->path, why);
    return !why;
}

static const struct {
    StorageContent content;
    const char *parameter; /* of guest.create */
    const char *endings[6];
} kinds[] = {
    {STORAGE_IMPORT, "image", {".qcow2", ".raw", ".img"}},
    {STORAGE_ISO, "iso", {".iso"}},
    {STORAGE_TEMPLATE, "template", {".tar", ".tar.gz", ".tar.xz", ".tar.zst", ".tgz"}},
};

/* vm-101-disk-0 is somebody's disk, and nothing to make others from. */
static gboolean has_owner(const char *name)
{
    return (g_str_has_prefix(name, "vm-") || g_str_has_prefix(name, "ct-")) &&
           g_ascii_isdigit(name[3]);
}

/* "import/debian-13.qcow2" is meant by itself, by its last part, and by that without ending. */
static gboolean is_meant(const char *volume, const char *text, StorageContent content)
{
    const char *slash = strrchr(volume, '/'), *last = slash ? slash + 1 : volume;
    size_t length = strlen(text), kind = 0;
    /* An operator may change CDs, and must not read another guest's disk as one. */
    if (content == STORAGE_ISO &&
        (has_owner(last) || !g_regex_match_simple("\\.iso$|^(template/)?iso/", volume,
                                                  G_REGEX_CASELESS | G_REGEX_RAW, 0)))
        return FALSE;
    if (strcmp(volume, text) == 0 || strcmp(last, text) == 0)
        return TRUE;
    while (kinds[kind].content != content)
        kind++;
    for (const char *const *ending = kinds[kind].endings; *ending; ending++)
        if (strncmp(last, text, length) == 0 && strcmp(last + length, *ending) == 0)
            return TRUE;
    return FALSE;
}

typedef struct {
    const char *text;
    StorageContent content;
    char *found; /* "local:import/debian-13.qcow2" */
    gboolean several;
} Search;

static void search_storage(Search *search, const StorageDriver *driver,
                           const StoragePlace *place, StorageAddress *address)
{
    StorageListing listing = {0};
    if (!driver->activate(place, NULL) || !driver->list(place, &listing, NULL))
        return;
    for (guint i = 0; i < listing.volumes->len; i++) {
        const StorageVolume *volume = listing.volumes->pdata[i];
        g_auto(StorageAddress) at = {0};
        if (!is_meant(volume->name, search->text, search->content) ||
            !driver->locate(place, volume->name, &at, NULL) || at.format == STORAGE_TREE)
            continue;
        search->several |= search->found != NULL;
        g_free(search->found);
        search->found = g_strdup_printf("%s:%s", place->name, volume->name);
        storage_address_clear(address);
        *address = at;
        at = (StorageAddress){0};
    }
    storage_listing_clear(&listing);
}

static gboolean search_all(const json_t *catalog, Search *search, const char *storage,
                           StorageAddress *address, GError **error)
{
    g_autoptr(GPtrArray) names = storage_names(catalog);
    StoragePlace place;
    if (storage && !storage_place_find(catalog, storage, &place, error))
        return FALSE;
    for (guint i = 0; i < names->len; i++) {
        const StorageDriver *driver =
            storage_place_find(catalog, names->pdata[i], &place, NULL);
        if (driver && (storage ? strcmp(storage, names->pdata[i]) == 0
                               : storage_holds(json_object_get(catalog, names->pdata[i]),
                                               driver, search->content)))
            search_storage(search, driver, &place, address);
    }
    if (search->found && !search->several)
        return TRUE;
    if (search->several)
        wire_error_set(error, WIRE_ERROR_AMBIGUOUS,
                       "several volumes are meant by '%s', one is %s: name it whole",
                       search->text, search->found);
    else
        wire_error_set(
            error, WIRE_ERROR_NOT_FOUND,
            "there is no volume '%s' in %s%s; 'gantry guest media' lists what guests "
            "can be made from, 'gantry image ls' what can be downloaded",
            search->text, storage ? "storage " : "any storage of this node",
            storage ? storage : "");
    return FALSE;
}

gboolean guest_volumes_find(const json_t *catalog, const char *text, StorageContent content,
                            gboolean root, StorageAddress *address, GError **error)
{
    g_auto(StorageAddress) found = {.kind = STORAGE_AT_FILE};
    const char *colon = strchr(text, ':');
    if (*text == '/' && !root)
        return wire_fail(
            error, WIRE_ERROR_NOT_ALLOWED,
            "only root may name a file of the node: put %s into a storage, and name "
            "it as STORAGE:VOLUME",
            text);
    if (*text == '/') {
        found.path = g_strdup(text);
    } else {
        g_autofree char *storage = colon ? g_strndup(text, (gsize)(colon - text)) : NULL;
        Search search = {.text = colon ? colon + 1 : text, .content = content};
        gboolean good = search_all(catalog, &search, storage, &found, error);
        g_free(search.found);
        if (!good)
            return FALSE;
    }
    if (found.kind == STORAGE_AT_FILE && !probe(&found, content, error))
        return FALSE;
    *address = found;
    found = (StorageAddress){0};
    return TRUE;
}

/* ---- disks that no guest has ---- */

static gboolean is_volume(const json_t *catalog, const char *path)
{
    g_autofree char *volume = NULL;
    return storage_name_at(catalog, path, &volume) != NULL;
}

/* Whoever makes an image may write any file of the node into its header. */
static gboolean check_layers(const json_t *catalog, const char *path, GError **error)
{
    g_autofree char *at = g_strdup(path);
    for (int depth = 0; depth < LAYERS_MAX; depth++) {
        StorageImage image = {0};
        char *real = realpath(at, NULL);
        gboolean good = real && is_volume(catalog, real) && read_image(real, &image, error);
        free(real);
        if (good && !image.dependent && !image.damaged)
            return TRUE;
        if (!good || image.damaged || !*image.backing || strchr(image.backing, ':'))
            break;
        g_autofree char *directory = g_path_get_dirname(at);
        char *below = g_canonicalize_filename(image.backing, directory);
        g_free(at);
        at = below;
    }
    if (error && !*error)
        wire_error_set(error, WIRE_ERROR_PARAMS, refusal, path,
                       "it is damaged, or stands on a file that no storage has");
    return FALSE;
}

gboolean guest_volumes_find_disk(const json_t *catalog, const char *text,
                                 StorageAddress *address, GError **error)
{
    const char *colon = strchr(text, ':');
    g_autofree char *storage = g_strndup(text, colon ? (gsize)(colon - text) : 0);
    g_auto(StorageAddress) found = {0};
    StoragePlace place;
    if (!colon)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "volume",
                               "'%s' names no storage: say STORAGE:VOLUME, as 'gantry storage "
                               "show' lists them",
                               text);
    const StorageDriver *driver = storage_place_find(catalog, storage, &place, error);
    if (!driver || !driver->activate(&place, error) ||
        !driver->locate(&place, colon + 1, &found, error) ||
        (found.kind == STORAGE_AT_FILE && found.format != STORAGE_TREE &&
         !check_layers(catalog, found.path, error)))
        return FALSE;
    *address = found;
    found = (StorageAddress){0};
    return TRUE;
}

static void add_media(json_t *media, const json_t *storage, const StorageDriver *driver,
                      const StoragePlace *place)
{
    StorageListing listing = {0};
    if (!driver->activate(place, NULL) || !driver->list(place, &listing, NULL))
        return;
    for (guint i = 0; i < listing.volumes->len; i++) {
        const char *name = ((const StorageVolume *)listing.volumes->pdata[i])->name;
        const char *slash = strrchr(name, '/'), *last = slash ? slash + 1 : name;
        for (size_t k = 0; k < G_N_ELEMENTS(kinds) && !has_owner(last); k++)
            for (const char *const *ending = kinds[k].endings; *ending; ending++)
                if (g_str_has_suffix(last, *ending) &&
                    storage_holds(storage, driver, kinds[k].content)) {
                    g_autofree char *word = g_strdup_printf("%s:%s", place->name, last);
                    json_array_append_new(json_object_get(media, kinds[k].parameter),
                                          wire_string(word));
                }
    }
    storage_listing_clear(&listing);
}

json_t *guest_volumes_media(const json_t *catalog)
{
    json_t *media = json_pack("{s:[],s:[],s:[]}", "image", "iso", "template");
    g_autoptr(GPtrArray) names = storage_names(catalog);
    for (guint i = 0; i < names->len; i++) {
        StoragePlace place;
        const StorageDriver *driver =
            storage_place_find(catalog, names->pdata[i], &place, NULL);
        if (driver)
            add_media(media, json_object_get(catalog, names->pdata[i]), driver, &place);
    }
    return media;
}
