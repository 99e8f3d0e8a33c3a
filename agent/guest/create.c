#include "agent/guest/creation.h"

#include "agent/guest/bridge.h"
#include "agent/guest/login.h"
#include "agent/guest/tasks.h"
#include "agent/storage/images.h"
#include "backend/guest/cloud_init.h"
#include "backend/guest/driver.h"
#include "backend/guest/fields.h"
#include "backend/proc/program.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <glib/gstdio.h>
#include <string.h>

enum { SEED_SECONDS = 60, DISK_MIN = 1 << 20 };
#define DISK_SIZE (G_GUINT64_CONSTANT(32) << 30)

void guest_creation_clear(GuestCreation *creation)
{
    for (size_t i = 0; i < creation->count; i++)
        storage_address_clear(&creation->addresses[i]);
    g_clear_pointer(&creation->lxc_paths, g_ptr_array_unref);
    g_clear_pointer(&creation->volumes.note, json_decref);
}

gboolean guest_creation_begin(GuestCreation *creation, const TaskRequest *request,
                              const Job *job, GError **error)
{
    GuestKind kind;
    int number;
    if (!guest_id_parse(request->object, &kind, &number))
        return wire_fail(error, WIRE_ERROR_INTERNAL, "%s is no guest", request->object);
    creation->request = request;
    creation->job = job;
    creation->driver = guest_driver_of(kind);
    creation->lxc_paths = guest_task_settings_read(request->settings, &creation->settings);
    creation->volumes =
        (GuestVolumes){.catalog = json_object_get(request->settings, "storages"),
                       .job = job,
                       .guest = request->object,
                       .note = json_pack("{s:[]}", "volumes")};
    return TRUE;
}

static const char *field(const GuestCreation *creation, const char *name)
{
    return wire_get_string(creation->request->params, name, NULL);
}

StorageAddress *guest_creation_add(GuestCreation *creation, int role)
{
    StorageAddress *address = &creation->addresses[creation->count];
    creation->list[creation->count].role = role;
    creation->list[creation->count].address = address;
    creation->count++;
    return address;
}

/* One that no storage has yet, and a list of images does, is downloaded first. */
static gboolean find_source(const GuestCreation *creation, const char *name,
                            StorageContent content, StorageAddress *address, GError **error)
{
    const char *text = field(creation, name);
    gboolean root = creation->request->uid == 0;
    g_autoptr(GError) missing = NULL, unlisted = NULL;
    if (guest_volumes_find(creation->volumes.catalog, text, content, root, address, &missing))
        return TRUE;
    if (wire_error_code(missing) == WIRE_ERROR_NOT_FOUND && !strpbrk(text, ":/")) {
        if (images_fetch(creation->request, text, creation->job, &unlisted))
            return guest_volumes_find(creation->volumes.catalog, text, content, root, address,
                                      error);
    }
    const GError *why =
        unlisted && wire_error_code(unlisted) != WIRE_ERROR_NOT_FOUND ? unlisted : missing;
    return wire_fail_field(error, wire_error_code(why), name, "%s: %s", name, why->message);
}

/* ---- volumes ---- */

static gboolean make_disk(GuestCreation *creation, GError **error)
{
    g_auto(StorageAddress) image = {0};
    gboolean copied = field(creation, "image") != NULL;
    if (copied && !find_source(creation, "image", STORAGE_IMPORT, &image, error))
        return FALSE;
    gint64 size = wire_get_integer(creation->request->params, "disk", 0);
    if (!size && !copied && json_object_get(creation->request->params, "disk"))
        return TRUE;
    if (size && size < DISK_MIN)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "disk",
                               "a disk of %d bytes is too small: say its unit, as 32G",
                               (int)size);
    StorageWish wish = {.format = creation->driver->volume_format,
                        .size = size || copied ? (guint64)size : DISK_SIZE};
    return guest_volumes_make(&creation->volumes, field(creation, "storage"), "disk", wish,
                              copied ? &image : NULL,
                              guest_creation_add(creation, GUEST_VOLUME_DISK), error);
}

static gboolean write_files(const char *directory, const json_t *files, GError **error)
{
    const char *name;
    json_t *text;
    json_object_foreach((json_t *)(gintptr)files, name, text)
    {
        g_autofree char *path = g_build_filename(directory, name, NULL);
        if (!g_file_set_contents(path, json_string_value(text), -1, error))
            return FALSE;
    }
    return TRUE;
}

void guest_creation_tidy(const json_t *note)
{
    static const char *const names[] = {"meta-data", "user-data", "network-config", "seed.iso"};
    const char *directory = wire_get_string(note, "temporary", "");
    if (!strstr(directory, "/gantry-seed-"))
        return;
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_autofree char *path = g_build_filename(directory, names[i], NULL);
        (void)g_unlink(path);
    }
    (void)g_rmdir(directory);
}

/* The directory has a password's hash, so it is on the note too. */
gboolean guest_creation_seed(GuestCreation *creation, const char *storage, const json_t *fields,
                             GError **error)
{
    const TaskRequest *request = creation->request;
    g_autoptr(json_t) files = cloud_init_files(request->name, request->native, fields);
    g_autofree char *directory = g_dir_make_tmp("gantry-seed-XXXXXX", error);
    if (!directory)
        return FALSE;
    g_autofree char *image = g_build_filename(directory, "seed.iso", NULL);
    const char *words[] = {"xorriso", "-as", "mkisofs", "-quiet", "-V",      CLOUD_INIT_VOLUME,
                           "-J",      "-r",  "-o",      image,    directory, NULL};
    const StorageAddress from = {STORAGE_AT_FILE, image, NULL, STORAGE_RAW};
    json_object_set_new(creation->volumes.note, "temporary", wire_string(directory));
    gboolean made = job_note(creation->job, creation->volumes.note, error) &&
                    write_files(directory, files, error) &&
                    program_run(words, SEED_SECONDS, NULL, error) &&
                    guest_volumes_make(&creation->volumes, storage, "cloudinit",
                                       (StorageWish){.format = STORAGE_RAW}, &from,
                                       guest_creation_add(creation, GUEST_VOLUME_SEED), error);
    guest_creation_tidy(creation->volumes.note);
    return made;
}

/* An image may know cloud-init; a system that is installed from a CD is asked everything. */
static gboolean make_images(GuestCreation *creation, GError **error)
{
    const json_t *params = creation->request->params;
    gboolean seeded = field(creation, "image") || guest_fields_tell_inside(params);
    return make_disk(creation, error) &&
           (!field(creation, "iso") ||
            find_source(creation, "iso", STORAGE_ISO,
                        guest_creation_add(creation, GUEST_VOLUME_CD), error)) &&
           (!seeded ||
            guest_creation_seed(creation, field(creation, "storage"), params, error));
}

static gboolean make_tree(GuestCreation *creation, GError **error)
{
    const json_t *params = creation->request->params;
    uid_t root = 0;
    if (wire_get_boolean(params, "unprivileged", TRUE) &&
        !creation->driver->root_user(creation->job, &root, error))
        return FALSE;
    StorageWish wish = {.format = STORAGE_TREE,
                        .size = (guint64)wire_get_integer(params, "disk", 0),
                        .uid = root,
                        .gid = root};
    return find_source(creation, "template", STORAGE_TEMPLATE,
                       guest_creation_add(creation, GUEST_VOLUME_TEMPLATE), error) &&
           guest_volumes_make(&creation->volumes, field(creation, "storage"), "disk", wish,
                              NULL, guest_creation_add(creation, GUEST_VOLUME_ROOT), error);
}

/* ---- the guest ---- */

static gboolean start(const GuestCreation *creation, GError **error)
{
    const TaskRequest *request = creation->request;
    g_autoptr(json_t) none = json_object();
    json_t *result = NULL;
    gboolean started =
        creation->driver->act(&creation->settings, request->native, GUEST_ACT_START, none,
                              creation->job, &result, error);
    json_decref(result);
    if (!started)
        g_prefix_error(error, "%s %s is made, but not started: ", request->object,
                       request->name);
    return started;
}

GuestWish guest_creation_wish(const GuestCreation *creation)
{
    const TaskRequest *request = creation->request;
    return (GuestWish){request->native, request->name, request->params, creation->list,
                       creation->count};
}

gboolean guest_creation_end(const GuestCreation *creation, json_t **result, GError **error)
{
    const TaskRequest *request = creation->request;
    if (!job_note(creation->job, NULL, error))
        return FALSE;
    job_log(creation->job, "%s %s is made", request->object, request->name);
    *result = json_pack("{s:s}", "guest", request->object);
    return !wire_get_boolean(request->params, "start", FALSE) || start(creation, error);
}

gboolean guest_create_run(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error)
{
    g_auto(GuestCreation) creation = {0};
    if (!guest_creation_begin(&creation, request, job, error))
        return FALSE;
    images_fit_vm((json_t *)(gintptr)request->params, job);
    gboolean tree = creation.driver->volume_format == STORAGE_TREE;
    if (!(tree ? make_tree(&creation, error) : make_images(&creation, error)) ||
        !job_continue(job, error))
        return FALSE;
    guest_bridge_warn_of_nat(request->params, job);
    job_progress(job, -1, "writing its definition");
    const GuestWish wish = guest_creation_wish(&creation);
    if (!creation.driver->create(&creation.settings, &wish, job, error) ||
        !guest_creation_end(&creation, result, error))
        return FALSE;
    json_t *remarks = guest_login_remarks(creation.driver, request->name, request->params);
    for (size_t i = 0; i < json_array_size(remarks); i++)
        job_log(job, "%s", json_string_value(json_array_get(remarks, i)));
    json_object_set_new(*result, "remarks", remarks);
    return TRUE;
}

gboolean guest_creation_resume(GuestCreation *creation, const TaskRequest *request,
                               const Job *job, GError **error)
{
    return guest_creation_begin(creation, request, job, error) &&
           creation->driver->settle(&creation->settings, request->native, error);
}

gboolean guest_create_recover(const TaskRequest *request, const json_t *note, const Job *job,
                              char **outcome, GError **error)
{
    g_auto(GuestCreation) creation = {0};
    g_autoptr(GError) failure = NULL;
    if (!guest_creation_resume(&creation, request, job, error))
        return FALSE;
    guest_creation_tidy(note);
    g_autofree char *definition =
        creation.driver->definition(&creation.settings, request->native, TRUE, &failure);
    if (definition) {
        *outcome = g_strdup_printf("%s %s is made", request->object, request->name);
        return job_note(job, NULL, error);
    }
    if (!g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND)) {
        g_propagate_error(error, g_steal_pointer(&failure));
        return FALSE;
    }
    if (!guest_volumes_release(request, note, job, error))
        return FALSE;
    *outcome = g_strdup_printf("%s was not made, and nothing is left of it", request->name);
    return job_note(job, NULL, error);
}
