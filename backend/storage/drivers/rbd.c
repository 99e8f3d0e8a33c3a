/* Storages of the kind `rbd`: a Ceph pool, whose volumes are images accessible from all nodes.
 *
 * The Ceph tools do the work: `rbd`, and `rados` for the free space. They find the cluster
 * through the file `config` (/etc/ceph/ceph.conf). The key of `user` is the storage's secret
 * `key`, or else comes from the node's keyring. QEMU accesses the images directly, without the
 * kernel, and gets the key through credentials.h.
 *
 * A volume has the name of its image. Incomplete volumes end in PART and are not listed. The
 * snapshot `before` is vm-101-disk-0@before. */
#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/base/wait.h"
#include "backend/storage/block/extents.h"
#include "backend/storage/clone.h"
#include "backend/storage/credentials.h"
#include "backend/storage/handle.h"
#include "backend/storage/identity.h"
#include "backend/storage/secret.h"
#include "backend/storage/stream.h"
#include "backend/storage/tool.h"
#include "backend/wire/message.h"

#include <string.h>
#include <time.h>
#include <unistd.h>

#define CONFIG "/etc/ceph/ceph.conf"
#define PART   STORAGE_TOOL_PART

extern const StorageDriver storage_driver_rbd;

enum { QUERY = STORAGE_TOOL_QUERY, CHANGE = STORAGE_TOOL_CHANGE, BULK = STORAGE_TOOL_BULK };
/* Microseconds: the default paxos_propose_interval, and the safety margin before a commit. */
enum { COMMIT_PERIOD = 1000000, COMMIT_MARGIN = 300000 };
enum { WATCH_TRIES = 15, WATCH_PAUSE = 3000000 /* microseconds */ };
enum { LIST_TRIES = 6, LIST_PAUSE = 100000 /* microseconds */ };

static const char *ceph_pool_name(const StorageConfig *storage)
{
    return wire_get_string(storage->parameters, "pool", "rbd");
}

static const char *config_path(const StorageConfig *storage)
{
    return wire_get_string(storage->parameters, "config", CONFIG);
}

static const char *user_name(const StorageConfig *storage)
{
    return wire_get_string(storage->parameters, "user", "admin");
}

/* ---- Ceph's programs ---- */

enum { ARGUMENTS_MAX = 16 };

/* Builds the command line. Without a timeout the tools would wait minutes for a monitor. rados
 * would first fetch settings from the monitors, and not report why they reject it. rbd does
 * report that, and needs those settings to create images. */
static void build_argv(const StorageConfig *storage, const char *const *command,
                       const char *keyfile, const char **argv)
{
    const char *const common[] = {"--conf",
                                  config_path(storage),
                                  "--id",
                                  user_name(storage),
                                  "--client-mount-timeout=4",
                                  "--admin-socket=",
                                  "--log-to-stderr=false"};

    size_t count = 0;
    argv[count++] = command[0];
    for (size_t i = 0; i < G_N_ELEMENTS(common); i++)
        argv[count++] = common[i];
    if (keyfile) {
        argv[count++] = "--keyfile";
        argv[count++] = keyfile;
    }
    if (strcmp(command[0], "rados") == 0)
        argv[count++] = "--no-mon-config";

    for (size_t i = 1; command[i] && count < ARGUMENTS_MAX + G_N_ELEMENTS(common); i++)
        argv[count++] = command[i];
    argv[count] = NULL;
}

/* Ceph's error messages end in an errno number and its description. */
static const StorageToolError known[] = {
    {"(2) No such file", WIRE_ERROR_NOT_FOUND, "it does not exist"},
    {"(61) No data available", WIRE_ERROR_NOT_FOUND, "it does not exist"},
    {"(17) File exists", WIRE_ERROR_STATE, "it is there already"},
    {"(16) Device or resource busy", WIRE_ERROR_BUSY,
     "it is in use by a guest or another client"},
    {"still has watchers", WIRE_ERROR_BUSY, "it is in use by a guest or another client"},
    {"(39) Directory not empty", WIRE_ERROR_BUSY, "it has snapshots"},
    {"(110) Connection timed out", WIRE_ERROR_UNAVAILABLE,
     "no monitor of the cluster answers: check its mon_host, and the network to it"},
    {"(13) Permission denied", WIRE_ERROR_UNAVAILABLE,
     "the cluster refuses the key: check the storage's key, or the keyring of its user"},
    {"(1) Operation not permitted", WIRE_ERROR_UNAVAILABLE,
     "the user may not do that: check its caps"},
    {"(28) No space", WIRE_ERROR_STORAGE, "the pool is full"},
    {NULL},
};

/* Reads and validates the stored key: Ceph would quote a malformed key in its error message. */
static gboolean read_stored_ceph_key(const StorageConfig *storage, char **key, GError **error)
{
    g_autofree char *text = NULL;
    if (!storage_read_secret(storage, "key", &text, error))
        return FALSE;

    if (text && !g_regex_match_simple(
                    "^A[A-Za-z0-9+/]{3}([A-Za-z0-9+/]{4})+[A-Za-z0-9+/]{2}[A-Za-z0-9+/=]{2}$",
                    text, G_REGEX_DOLLAR_ENDONLY, 0))
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "storage %s: its key is not a valid Ceph key: use the output of 'ceph "
                         "auth get-key client.%s'",
                         storage->name, user_name(storage));

    *key = g_steal_pointer(&text);
    return TRUE;
}

static gboolean run_ceph_tool(const StorageConfig *storage, guint seconds, char **output,
                              GError **error, const char *const *command)
{
    const char *argv[2 * ARGUMENTS_MAX];
    g_autofree char *key = NULL;
    if (!read_stored_ceph_key(storage, &key, error))
        return FALSE;
    build_argv(storage, command, key ? "/dev/stdin" : NULL, argv);
    return storage_command_run_with_input(storage, known, argv, key, seconds, output, error);
}
#define RUN(storage, seconds, output, error, ...)                                              \
    run_ceph_tool(storage, seconds, output, error, (const char *const[]){__VA_ARGS__, NULL})

static json_t *run_ceph_tool_json(const StorageConfig *storage, GError **error,
                                  const char *const *command)
{
    g_autofree char *output = NULL;
    if (!run_ceph_tool(storage, QUERY, &output, error, command))
        return NULL;

    json_t *answer = json_loads(output, 0, NULL);
    if (!answer)
        wire_error_set(error, WIRE_ERROR_FAILED, "storage %s: %s printed no valid JSON",
                       storage->name, command[0]);
    return answer;
}
#define RUN_JSON(storage, error, ...)                                                          \
    run_ceph_tool_json(storage, error,                                                         \
                       (const char *const[]){__VA_ARGS__, "--format", "json", NULL})

/* ---- the key ---- */

/* Returns a value from the "name = value" lines of ceph-conf, or "" if it is missing. The
 * caller frees it. */
static char *get_ceph_conf_value(const char *lines, const char *name)
{
    g_autofree char *start = g_strdup_printf("\n%s = ", name);
    const char *found = strstr(lines, start), *value = found ? found + strlen(start) : "";
    return g_strndup(value, strcspn(value, "\n"));
}

/* Returns the key that the Ceph tools find on this node, or NULL if there is none, as in a
 * cluster without cephx. */
static char *read_keyring_key(const StorageConfig *storage)
{
    g_autofree char *name = g_strconcat("client.", user_name(storage), NULL);
    g_autofree char *output = NULL;
    const char *const show[] = {"ceph-conf",     "--conf", config_path(storage), "--name", name,
                                "--show-config", NULL};
    if (!program_run(show, QUERY, &output, NULL))
        return NULL;

    g_autofree char *given = get_ceph_conf_value(output, "key"),
                    *file = get_ceph_conf_value(output, "keyfile");
    g_autofree char *paths = get_ceph_conf_value(output, "keyring");
    char *key = NULL;

    if (*given)
        return g_steal_pointer(&given);
    if (g_file_get_contents(file, &key, NULL, NULL))
        return g_strstrip(key);

    g_auto(GStrv) keyrings = g_strsplit_set(paths, ",; \t", -1);
    for (char **keyring = keyrings; *keyring; keyring++) {
        const char *const print[] = {"ceph-authtool", *keyring, "--name", name,
                                     "--print-key",   NULL};
        if (access(*keyring, R_OK) == 0)
            return program_run(print, QUERY, &key, NULL) ? key : NULL;
    }
    return NULL;
}

/* Stores the Ceph key for QEMU. Call it only after the Ceph cluster has accepted the key, so
 * that a wrong key never replaces a good one. */
static gboolean save_ceph_key_for_qemu(const StorageConfig *storage, GError **error)
{
    g_autofree char *key = NULL;
    if (!read_stored_ceph_key(storage, &key, error))
        return FALSE;
    if (!key)
        key = read_keyring_key(storage);

    const StorageCredential credential = {config_path(storage), ceph_pool_name(storage),
                                          user_name(storage), key};
    if (!key)
        return TRUE;
    return storage_credential_save(storage->name, &credential, error);
}

static gboolean rbd_deactivate(const StorageConfig *storage, GError **error)
{
    storage_credential_remove(storage->name);
    return TRUE;
}

/* ---- the pool ---- */

static const json_t *find_pool(const json_t *report, const StorageConfig *storage)
{
    return wire_array_find(json_object_get(report, "pools"), "name", ceph_pool_name(storage));
}

/* Returns the free bytes that the pool's OSDs and quota allow, or -1. Only ceph(8) can tell. */
static gint64 query_pool_free_bytes(const StorageConfig *storage)
{
    g_autoptr(json_t) answer = RUN_JSON(storage, NULL, "ceph", "df", "detail");
    const json_t *stats = json_object_get(find_pool(answer, storage), "stats");
    const gint64 available = wire_get_integer(stats, "max_avail", -1),
                 quota = wire_get_integer(stats, "quota_bytes", 0);
    const gint64 allowed = MAX(quota - wire_get_integer(stats, "stored", 0), 0);
    return quota ? MIN(available, allowed) : available;
}

/* rados reports used and free bytes across all replicas, so divide by the replica count. */
static gboolean rbd_get_usage(const StorageConfig *storage, StorageUsage *usage, GError **error)
{
    g_autoptr(json_t) answer = RUN_JSON(storage, error, "rados", "df");
    if (!answer)
        return FALSE;

    const json_t *pool = find_pool(answer, storage);
    gint64 total = wire_get_integer(answer, "total_space", 0);
    if (!pool)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         total ? "storage %s: Ceph has no pool %s that the Ceph user can see"
                               : "storage %s: the cluster does not report the free space of "
                                 "the pool %s: are a ceph-mgr and an OSD running?",
                         storage->name, ceph_pool_name(storage));

    gint64 objects = wire_get_integer(pool, "num_objects", 0);
    gint64 copies = objects > 0 ? wire_get_integer(pool, "num_object_copies", 0) / objects : 1;
    guint64 used = (guint64)wire_get_integer(pool, "size_bytes", 0);
    guint64 left = (guint64)wire_get_integer(answer, "total_avail", 0) * 1024;

    if (!save_ceph_key_for_qemu(storage, error))
        return FALSE;

    copies = MAX(copies, 1);
    *usage = (StorageUsage){.total = (used + left) / (guint64)copies,
                            .used = used / (guint64)copies};

    const gint64 available = query_pool_free_bytes(storage);
    if (available >= 0 && usage->used + (guint64)available > 0)
        usage->total = usage->used + (guint64)available;
    return TRUE;
}

/* The storage's marker is in an xattr of the RADOS object "gantry-storage", not an image. */
static char *rbd_read_marker(const StorageConfig *storage, GError **error)
{
    char *marker = NULL;
    if (!RUN(storage, QUERY, &marker, error, "rados", "--pool", ceph_pool_name(storage),
             "getxattr", "gantry-storage", "marker"))
        return NULL;
    return marker;
}

/* rados cannot set an xattr exclusively, so every node writes the same value: Ceph's fsid. */
static gboolean rbd_create_marker(const StorageConfig *storage, GError **error)
{
    g_autofree char *fsid = NULL;
    if (!RUN(storage, QUERY, &fsid, error, "ceph", "fsid"))
        return FALSE;

    return RUN(storage, QUERY, NULL, error, "rados", "--pool", ceph_pool_name(storage),
               "setxattr", "gantry-storage", "marker", g_strstrip(fsid));
}

/* Offers the clusters' configuration files, and the pools of the chosen cluster. */
static void rbd_scan_configs_and_pools(const StorageConfig *storage, json_t *offers)
{
    g_autofree char *output = NULL;
    json_t *configs = json_array(), *pools = json_array();

    g_autoptr(GPtrArray) names = directory_list("/etc/ceph", NULL);
    PTR_EACH (const char, name, names)
        if (g_str_has_suffix(name, ".conf"))
            json_array_append_new(configs, json_sprintf("/etc/ceph/%s", name));

    (void)RUN(storage, QUERY, &output, NULL, "rados", "lspools");
    SPLIT_EACH (line, output, "\n")
        if (*line && *line != '.' && strcmp(line, "device_health_metrics") != 0)
            json_array_append_new(pools, wire_json_string_new(line));

    json_object_set_new(offers, "config", configs);
    json_object_set_new(offers, "pool", pools);
}

static gboolean rbd_activate(const StorageConfig *storage, GError **error)
{
    return RUN(storage, QUERY, NULL, error, "rbd", "ls", "--pool", ceph_pool_name(storage)) &&
           save_ceph_key_for_qemu(storage, error);
}

/* ---- volumes ---- */

static char *format_rbd_image_spec(const StorageConfig *storage, const char *volume)
{
    return g_strdup_printf("%s/%s", ceph_pool_name(storage), volume);
}

/* Returns the rows of `rbd ls --long`. It skips an image that it cannot open, and its exit
 * status tells only whether that was the last one. */
static json_t *query_whole_images(const StorageConfig *storage, GError **error)
{
    g_autofree char *key = NULL;
    if (!read_stored_ceph_key(storage, &key, error))
        return NULL;

    const char *const command[] = {
        "rbd", "ls", "--long", "--pool", ceph_pool_name(storage), "--format", "json", NULL};
    const char *argv[2 * ARGUMENTS_MAX];
    build_argv(storage, command, key ? "/dev/stdin" : NULL, argv);

    g_autofree char *output = NULL;
    if (!program_run_with_input_ignore_status(argv, key, QUERY, &output, error))
        return wire_fail_prefix_null(error, "storage %s: ", storage->name);

    json_t *images = json_loads(output, 0, NULL);
    if (images)
        return images;

    /* It has failed as a whole, and this call gives the cause. */
    return RUN_JSON(storage, error, "rbd", "ls", "--long", "--pool", ceph_pool_name(storage));
}

/* Returns a new array of the names that have no row in images. */
static json_t *find_unopened_images(const json_t *names, const json_t *images)
{
    g_autoptr(json_t) opened = json_object();
    JSON_EACH (image, images)
        wire_set_boolean(opened, wire_get_string(image, "image", ""), TRUE);

    json_t *unopened = json_array();
    JSON_EACH (item, names) {
        const char *name = json_string_value(item);
        if (name && !json_object_get(opened, name) && !g_str_has_suffix(name, PART))
            json_array_append(unopened, item);
    }
    return unopened;
}

/* Returns a row for each image; one that cannot be opened has only its name. Another task may
 * rename or remove an image between the two queries, so it must fail twice in a row. */
static json_t *query_images(const StorageConfig *storage, GError **error)
{
    g_autoptr(json_t) images = NULL;
    g_autoptr(json_t) unopened = NULL;
    g_autoptr(json_t) before = NULL;
    Waiter waiter = waiter_with_max_attempts(NULL, LIST_TRIES, LIST_PAUSE);
    do {
        g_autoptr(json_t) names =
            RUN_JSON(storage, error, "rbd", "ls", "--pool", ceph_pool_name(storage));
        if (json_array_size(names) == 0)
            return g_steal_pointer(&names);

        wire_json_unref_and_set(&images, query_whole_images(storage, error));
        if (!images)
            return NULL;

        wire_json_unref_and_set(&before, unopened);
        unopened = find_unopened_images(names, images);
        if (json_array_size(unopened) == 0 || json_equal(unopened, before))
            break;
    } while (wait_before_retry(&waiter));

    JSON_EACH (name, unopened)
        if (wire_array_has(before, json_string_value(name)))
            json_array_append_new(images, json_pack("{s:O}", "image", name));
    return g_steal_pointer(&images);
}

static gboolean rbd_list(const StorageConfig *storage, StorageListing *listing, GError **error)
{
    g_autoptr(json_t) images = query_images(storage, error);
    if (!images)
        return FALSE;

    StorageListing found = storage_listing_new();
    JSON_EACH (image, images) {
        const char *name = wire_get_string(image, "image", "");
        const json_t *parent = json_object_get(image, "parent");
        if (json_object_get(image, "snapshot") || g_str_has_suffix(name, PART))
            continue;
        found.more = found.volumes->len >= STORAGE_VOLUMES_MAX;
        if (found.more)
            break;

        StorageVolume volume = {.name = g_strdup(name),
                                .format = "raw",
                                .size = (guint64)wire_get_integer(image, "size", 0),
                                .damaged = !json_object_get(image, "size")};
        if (parent)
            volume.backing = g_strdup_printf("%s/%s@%s", wire_get_string(parent, "pool", ""),
                                             wire_get_string(parent, "image", ""),
                                             wire_get_string(parent, "snapshot", ""));
        storage_listing_add(&found, volume);
    }

    g_ptr_array_sort(found.volumes, storage_volume_compare);
    *listing = found;
    return TRUE;
}

static void fill_rbd_address(const StorageConfig *storage, const char *volume,
                             VolumeLocator *address)
{
    g_autofree char *image = format_rbd_image_spec(storage, volume);
    *address = (VolumeLocator){
        .kind = STORAGE_AT_NETWORK,
        .network = json_pack("{s:s,s:s,s:s,s:s}", "protocol", "rbd", "name", image, "config",
                             config_path(storage), "user", user_name(storage)),
        .format = STORAGE_RAW};

    json_object_set_new(address->network, "credential", json_string(storage->name));
    g_autofree char *key = storage_credential_find_key_file(address->network);
    if (!key)
        (void)json_object_del(address->network, "credential");
}

static gboolean rbd_locate_volume(const StorageConfig *storage, const char *volume,
                                  VolumeLocator *address, GError **error)
{
    g_autofree char *image = format_rbd_image_spec(storage, volume);
    if (!storage_check_volume_name(storage, volume, error) ||
        !RUN(storage, QUERY, NULL, error, "rbd", "info", image))
        return FALSE;
    fill_rbd_address(storage, volume, address);
    return TRUE;
}

/* Queries one image's size: a full listing would open every image in the pool. */
static guint64 rbd_size(const StorageConfig *storage, const char *volume)
{
    g_autofree char *image = format_rbd_image_spec(storage, volume);
    g_autoptr(json_t) info = storage_check_volume_name(storage, volume, NULL)
                                 ? RUN_JSON(storage, NULL, "rbd", "info", image)
                                 : NULL;
    return (guint64)wire_get_integer(info, "size", 0);
}

static gboolean rbd_identify(const VolumeHandle *volume, VolumeIdentity *identity,
                             GError **error)
{
    g_autofree char *image = format_rbd_image_spec(&volume->storage, volume->volume);
    g_autoptr(json_t) info = RUN_JSON(&volume->storage, error, "rbd", "info", image);
    if (!info)
        return FALSE;

    /* The prefix has the image's ID, and the time is local. */
    identity->id = g_strdup(wire_get_string(info, "block_name_prefix", ""));
    struct tm created = {.tm_isdst = -1};
    if (strptime(wire_get_string(info, "create_timestamp", ""), "%a %b %d %T %Y", &created))
        identity->created = (double)mktime(&created);
    return TRUE;
}

static char *rbd_volume_name_for_image_spec(const StorageConfig *storage, const char *location)
{
    g_autofree char *pool = g_strconcat(ceph_pool_name(storage), "/", NULL);
    return g_str_has_prefix(location, pool) ? g_strdup(location + strlen(pool)) : NULL;
}

/* Returns "/pool/image": a guest definition has no path for an image, and paths are compared by
 * suffix. */
static char *rbd_volume_path(const StorageConfig *storage, const char *volume,
                             StorageFormat format)
{
    g_autofree char *image = format_rbd_image_spec(storage, volume);
    return g_strconcat("/", image, NULL);
}

static char *format_size_option(guint64 size)
{
    return g_strdup_printf("--size=%" G_GUINT64_FORMAT "B", size);
}

static gboolean create_image(const StorageConfig *storage, const char *name,
                             const VolumeSpec *spec, GError **error)
{
    g_autofree char *image = format_rbd_image_spec(storage, name),
                    *text = format_size_option(spec->size);
    return storage_check_free_space(&storage_driver_rbd, storage, spec, error) &&
           RUN(storage, CHANGE, NULL, error, "rbd", "create", text, image);
}

static gboolean rbd_allocate(const StorageConfig *storage, const VolumeSpec *spec,
                             char **volume, GError **error)
{
    if (!storage_check_volume_name(storage, spec->name, error) ||
        !create_image(storage, spec->name, spec, error))
        return FALSE;
    *volume = storage_volume_name_from_spec(spec);
    return TRUE;
}

/* Removes an image and its snapshots. An image with linked clones stays in the trash until its
 * last clone is removed. */
static gboolean remove_image(const StorageConfig *storage, const char *name, GError **error)
{
    g_autofree char *image = format_rbd_image_spec(storage, name);
    g_autoptr(GError) failure = NULL;

    const gboolean opens =
        RUN(storage, BULK, NULL, &failure, "rbd", "snap", "purge", "--no-progress", image);
    if (!opens && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        return wire_pass(error, &failure);

    /* A killed `rbd create` or `rbd rm` leaves parts of an image, which only this finds. */
    g_clear_error(&failure);
    if (RUN(storage, BULK, NULL, &failure, "rbd", "rm", "--no-progress",
            "--rbd-move-parent-to-trash-on-remove=true", image))
        return TRUE;
    if (wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        return wire_pass(error, &failure);
    if (!opens)
        return TRUE;

    /* `rbd rm` also reports ENOENT if a full pool refuses the image's entry in the trash. */
    g_clear_error(&failure);
    if (!RUN(storage, CHANGE, NULL, &failure, "rbd", "info", image))
        return wire_error_code(failure) == WIRE_ERROR_NOT_FOUND || wire_pass(error, &failure);
    return wire_fail(error, WIRE_ERROR_STORAGE,
                     "cannot delete %s: Ceph needs some free space even for that. Raise the "
                     "pool's quota, or its limit for a while with 'ceph osd set-full-ratio "
                     "0.97', and try again",
                     image);
}

/* Retries while busy: Ceph takes 30 seconds to drop the watch of a program killed with the
 * image open. */
static gboolean rbd_remove_partial_volume(const StorageConfig *storage, const char *volume,
                                          GError **error)
{
    g_autofree char *part = storage_temp_name_for_volume(volume);
    g_autoptr(GError) failure = NULL;
    if (!storage_check_volume_name(storage, volume, error))
        return FALSE;

    Waiter waiter = waiter_with_max_attempts(NULL, WATCH_TRIES + 1, WATCH_PAUSE);
    while (!remove_image(storage, part, &failure)) {
        if (wire_error_code(failure) != WIRE_ERROR_BUSY || !wait_before_retry(&waiter))
            return wire_pass(error, &failure);
        g_clear_error(&failure);
    }
    return TRUE;
}

/* Renames the image first, so a half-removed image is never used as a disk. Restores the name
 * if the removal fails, for example because a guest has the image open. A full pool would block
 * the rename for ever. */
static gboolean rbd_delete_volume(const StorageConfig *storage, const char *volume,
                                  GError **error)
{
    g_autofree char *part = storage_temp_name_for_volume(volume);
    g_autofree char *image = format_rbd_image_spec(storage, volume),
                    *hidden = format_rbd_image_spec(storage, part);
    g_autoptr(GError) failure = NULL;

    if (!rbd_remove_partial_volume(storage, volume, error))
        return FALSE;
    if (query_pool_free_bytes(storage) == 0)
        return remove_image(storage, volume, error);

    if (!RUN(storage, CHANGE, NULL, &failure, "rbd", "rename", image, hidden))
        return wire_error_code(failure) == WIRE_ERROR_NOT_FOUND || wire_pass(error, &failure);

    if (remove_image(storage, part, error))
        return TRUE;
    (void)RUN(storage, CHANGE, NULL, NULL, "rbd", "rename", hidden, image);
    return FALSE;
}

static gboolean rbd_resize(const VolumeHandle *volume, guint64 size, GError **error)
{
    g_autofree char *image = format_rbd_image_spec(&volume->storage, volume->volume),
                    *text = format_size_option(size);
    return RUN(&volume->storage, CHANGE, NULL, error, "rbd", "resize", "--no-progress", text,
               image);
}

/* ---- snapshots ---- */

static char *format_rbd_snapshot_name(const VolumeHandle *volume, const char *snapshot)
{
    return g_strdup_printf("%s/%s@%s", ceph_pool_name(&volume->storage), volume->volume,
                           snapshot);
}

/* Returns the snapshots oldest first, the order that incremental streams need. */
static GPtrArray *rbd_snapshots(const VolumeHandle *volume, GError **error)
{
    g_autofree char *image = format_rbd_image_spec(&volume->storage, volume->volume);
    g_autoptr(json_t) list = RUN_JSON(&volume->storage, error, "rbd", "snap", "ls", image);
    GPtrArray *names = list ? g_ptr_array_new_with_free_func(g_free) : NULL;
    JSON_EACH (item, list)
        g_ptr_array_add(names, g_strdup(wire_get_string(item, "name", "")));
    return names;
}

static gboolean run_rbd_snap(const VolumeHandle *volume, const char *command, guint seconds,
                             const char *snapshot, GError **error)
{
    g_autofree char *full = format_rbd_snapshot_name(volume, snapshot);
    return storage_check_snapshot_name(snapshot, error) &&
           RUN(&volume->storage, seconds, NULL, error, "rbd", "snap", command, "--no-progress",
               full);
}

static gboolean rbd_snapshot(const VolumeHandle *volume, const char *snapshot, const Job *job,
                             GError **error)
{
    return run_rbd_snap(volume, "create", CHANGE, snapshot, error);
}

/* Ceph blocks a disk's writes until the monitors have committed the snapshot ID, and they
 * commit once a second. Two changes to an empty image reveal that timing, so the snapshot can
 * be requested shortly before the next commit. This is only an optimization, so only a failed
 * cleanup is an error. */
static gboolean rbd_prepare_to_take_snapshot(const VolumeHandle *volume, const char *snapshot,
                                             gint64 *prepared, GError **error)
{
    const StorageConfig *storage = &volume->storage;
    g_autofree char *part = storage_temp_name_for_volume(volume->volume),
                    *image = format_rbd_image_spec(storage, part);
    g_autofree char *tick = g_strconcat(image, "@tick", NULL);

    if (!RUN(storage, CHANGE, NULL, NULL, "rbd", "create", "--size=1M",
             "--image-feature=layering", image) ||
        !RUN(storage, CHANGE, NULL, NULL, "rbd", "snap", "create", "--no-progress", tick))
        return rbd_remove_partial_volume(storage, volume->volume, error);

    gint64 first = g_get_monotonic_time();
    gboolean ticks =
        RUN(storage, CHANGE, NULL, NULL, "rbd", "snap", "rm", "--no-progress", tick);
    gint64 second = g_get_monotonic_time();
    if (!ticks || !RUN(storage, CHANGE, NULL, NULL, "rbd", "rm", "--no-progress", image))
        return rbd_remove_partial_volume(storage, volume->volume, error);

    /* Sleep until shortly before the Ceph monitors' next commit. The next rbd command needs
     * about as long to send its request as the last one ran in total. */
    gint64 now = g_get_monotonic_time(), lead = now - second + COMMIT_MARGIN;
    if (second - first > COMMIT_PERIOD / 2)
        g_usleep((gulong)(COMMIT_PERIOD - (now - second + lead) % COMMIT_PERIOD));
    return TRUE;
}

static gboolean rbd_snapshot_finish(const VolumeHandle *volume, const char *snapshot,
                                    gint64 prepared, GError **error)
{
    return rbd_snapshot(volume, snapshot, NULL, error);
}

static gboolean rbd_roll_back(const VolumeHandle *volume, const char *snapshot, gint64 staged,
                              GError **error)
{
    return run_rbd_snap(volume, "rollback", BULK, snapshot, error);
}

static gboolean rbd_snapshot_delete(const VolumeHandle *volume, const char *snapshot,
                                    GError **error)
{
    g_autoptr(GPtrArray) names = rbd_snapshots(volume, error);
    if (names && !g_ptr_array_find_with_equal_func(names, snapshot, g_str_equal, NULL))
        return rbd_remove_partial_volume(&volume->storage, volume->volume,
                                         error); /* undo a prepare step */
    return names && run_rbd_snap(volume, "rm", BULK, snapshot, error);
}

static gboolean rbd_snapshot_locate(const VolumeHandle *volume, const char *snapshot,
                                    VolumeLocator *address, GError **error)
{
    *address = volume_locator_copy(&volume->address);
    json_object_set_new(address->network, "snapshot", wire_json_string_new(snapshot));
    return TRUE;
}

/* ---- copies and streams ---- */

/* Returns the extents, including those of parent images. With the fast-diff feature they come
 * from the object map, in whole objects; otherwise Ceph queries each object. */
static GArray *rbd_list_allocated_extents(const VolumeHandle *volume, const char *snapshot)
{
    g_autofree char *image = snapshot ? format_rbd_snapshot_name(volume, snapshot)
                                      : format_rbd_image_spec(&volume->storage, volume->volume);
    g_autofree char *output = NULL;
    g_autoptr(json_t) list = RUN(&volume->storage, CHANGE, &output, NULL, "rbd", "diff",
                                 "--whole-object", "--format", "json", image)
                                 ? json_loads(output, 0, NULL)
                                 : NULL;

    g_autoptr(GArray) extents = json_is_array(list) ? storage_extents_new() : NULL;
    for (size_t i = 0; extents && i < json_array_size(list); i++) {
        gint64 offset = wire_get_integer(json_array_get(list, i), "offset", -1);
        gint64 length = wire_get_integer(json_array_get(list, i), "length", -1);
        if (offset < 0 || length < 0)
            return NULL;
        g_array_append_vals(extents, &(StorageExtent){(guint64)offset, (guint64)length}, 1);
    }
    return g_steal_pointer(&extents);
}

static gboolean rbd_begin_create(const StorageConfig *storage, const VolumeSpec *spec,
                                 VolumeHandle *part, GError **error)
{
    g_autofree char *name = storage_temp_name_for_volume(spec->name);
    if (!rbd_remove_partial_volume(storage, spec->name, error) ||
        !create_image(storage, name, spec, error))
        return FALSE;
    *part = (VolumeHandle){&storage_driver_rbd, *storage, g_steal_pointer(&name)};
    fill_rbd_address(storage, part->volume, &part->address);
    return TRUE;
}

/* The parent snapshot of a format 2 clone needs no protection: once it is removed, Ceph keeps
 * it hidden for as long as it has clones. */
static gboolean rbd_begin_linked_clone(const VolumeHandle *origin, const char *snapshot,
                                       const VolumeSpec *spec, VolumeHandle *part,
                                       GError **error)
{
    const StorageConfig *storage = &origin->storage;
    g_autofree char *name = storage_temp_name_for_volume(spec->name),
                    *image = format_rbd_image_spec(storage, name);
    g_autofree char *from = format_rbd_snapshot_name(origin, snapshot);

    if (!rbd_remove_partial_volume(storage, spec->name, error))
        return FALSE;
    if (!RUN(storage, CHANGE, NULL, error, "rbd", "clone", "--rbd-default-clone-format=2", from,
             image))
        return FALSE;

    *part = (VolumeHandle){&storage_driver_rbd, *storage, g_steal_pointer(&name)};
    fill_rbd_address(storage, part->volume, &part->address);
    return TRUE;
}

static gboolean rbd_commit_new_volume(const VolumeHandle *part, const VolumeSpec *spec,
                                      GError **error)
{
    g_autofree char *from = format_rbd_image_spec(&part->storage, part->volume);
    g_autofree char *to = format_rbd_image_spec(&part->storage, spec->name);
    return RUN(&part->storage, CHANGE, NULL, error, "rbd", "rename", from, to);
}

static gboolean rbd_clone(const StorageConfig *storage, const VolumeLocator *from,
                          const char *snapshot, const VolumeSpec *spec, const Job *job,
                          char **clone, GError **error)
{
    return storage_create_volume_generic(&storage_driver_rbd, storage, from, snapshot, spec,
                                         job, clone, error);
}

static gboolean rbd_send(const VolumeHandle *volume, const char *snapshot, const char *base,
                         StorageStream *stream, GError **error)
{
    const char *argv[2 * ARGUMENTS_MAX];
    g_autofree char *full = format_rbd_snapshot_name(volume, snapshot);
    g_autofree char *key = storage_credential_find_key_file(volume->address.network);
    build_argv(&volume->storage,
               (const char *const[]){"rbd", "export-diff", "--no-progress", full, "-",
                                     base ? "--from-snap" : NULL, base, NULL},
               key, argv);
    return storage_stream_from_program(stream, argv, FALSE, error);
}

/* The stream carries the snapshot's name and the image's size. */
static gboolean rbd_receive(const VolumeHandle *volume, const char *snapshot, const char *base,
                            StorageStream *stream, GError **error)
{
    const char *argv[2 * ARGUMENTS_MAX];
    g_autofree char *image = format_rbd_image_spec(&volume->storage, volume->volume);
    g_autofree char *key = storage_credential_find_key_file(volume->address.network);
    build_argv(&volume->storage,
               (const char *const[]){"rbd", "import-diff", "--no-progress", "-", image, NULL},
               key, argv);
    return storage_stream_to_program(stream, argv, FALSE, error);
}

/* ---- driver table ---- */

static const StorageCapability abilities[] = {
    {STORAGE_RAW,
     STORAGE_CAN_CREATE | STORAGE_CAN_RESIZE | STORAGE_CAN_SNAPSHOT | STORAGE_CAN_ROLL_BACK |
         STORAGE_CAN_CLONE | STORAGE_CAN_LINKED_CLONE | STORAGE_CAN_MOVE | STORAGE_CAN_DELETE,
     STORAGE_CAN_RESIZE | STORAGE_CAN_SNAPSHOT | STORAGE_CAN_MOVE},
};

const StorageDriver storage_driver_rbd = {
    .kind = "rbd",
    .label = "Ceph RBD",
    .parameters = "pool config user key",
    .needed = 1,
    .contents = STORAGE_IMAGES,
    .shared = TRUE,
    .thin = TRUE,
    .abilities = abilities,
    .ability_count = G_N_ELEMENTS(abilities),
    .activate = rbd_activate,
    .deactivate = rbd_deactivate,
    .get_usage = rbd_get_usage,
    .identify = rbd_identify,
    .read_marker = rbd_read_marker,
    .create_marker = rbd_create_marker,
    .list = rbd_list,
    .scan = rbd_scan_configs_and_pools,
    .locate = rbd_locate_volume,
    .size = rbd_size,
    .volume_for_location = rbd_volume_name_for_image_spec,
    .volume_path = rbd_volume_path,
    .new_volume_name = storage_volume_name_from_spec,
    .allocate = rbd_allocate,
    .remove_partial = rbd_remove_partial_volume,
    .delete_volume = rbd_delete_volume,
    .resize = rbd_resize,
    .snapshots = rbd_snapshots,
    .snapshot = rbd_snapshot,
    .snapshot_locate = rbd_snapshot_locate,
    .extents = rbd_list_allocated_extents,
    .snapshot_prepare = rbd_prepare_to_take_snapshot,
    .snapshot_finish = rbd_snapshot_finish,
    .roll_back = rbd_roll_back,
    .snapshot_delete = rbd_snapshot_delete,
    .clone = rbd_clone,
    .begin_create = rbd_begin_create,
    .commit_create = rbd_commit_new_volume,
    .begin_linked_clone = rbd_begin_linked_clone,
    .stream = "rbd",
    .send = rbd_send,
    .receive = rbd_receive,
};
