#include "backend/guest/lxc/template/cache.h"

#include "backend/base/error.h"
#include "backend/base/size.h"
#include "backend/guest/lxc/oci.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"

#include <string.h>

#define FACTS_FILE ".gantry-cache"

/* bytes: what the files take. digest, config: those of an OCI image. warnings: what tar
 * could not unpack, which each copy lacks. */
#define CACHE_FACTS(X) X(INTEGER, bytes) X(STRING, digest) X(JSON, config) X(STRINGS, warnings)
WIRE_STRUCT(CacheFacts, cache_facts, CACHE_FACTS)

/* Adds the bytes. */
static gboolean write_facts(const char *root, CacheFacts facts, GError **error)
{
    guint64 bytes = 0;
    if (!dir_tree_disk_usage(root, &bytes, error))
        return FALSE;

    g_autoptr(LxcRootfs) rootfs = lxc_rootfs_open(root, error);
    if (!rootfs)
        return FALSE;

    /* The template's own may be a link to another of its files. */
    if (!lxc_rootfs_remove(rootfs, FACTS_FILE, error))
        return FALSE;

    facts.bytes = (gint64)bytes;
    g_autoptr(json_t) json = cache_facts_json(&facts);
    g_autofree char *text = json_dumps(json, JSON_COMPACT);
    return lxc_rootfs_write_file(rootfs, FACTS_FILE, 0600, text, error);
}

typedef struct {
    const Job *job;
    json_t *warnings;
} Unpacking;

static void keep_warning_or_log(const char *line, gpointer user)
{
    const Unpacking *work = user;
    if (g_str_has_prefix(line, JOB_WARNING))
        wire_array_add(work->warnings, line + strlen(JOB_WARNING));
    else
        job_log(work->job, "%s", line);
}

static gboolean fill_from_archive(const char *root, const char *template,
                                  const LxcSubidRange *mapping, const Job *job, GError **error)
{
    static const JobEvents events = {.log = keep_warning_or_log};
    g_autoptr(json_t) warnings = json_array();
    Unpacking work = {job, warnings};
    const Job unpacking = {.events = &events, .user = &work, .parent = job};
    if (!lxc_unpack_template(root, template, mapping, &unpacking, error))
        return FALSE;

    return write_facts(root, (CacheFacts){.warnings = wire_strings_from_json(warnings)}, error);
}

gboolean lxc_cache_fill(const char *root, const char *template, uid_t owner, const Job *job,
                        char **digest, GError **error)
{
    const LxcSubidRange mapping = {.first = owner, .count = LXC_MAPPED_IDS};
    if (!lxc_image_is_oci(template))
        return fill_from_archive(root, template, &mapping, job, error);

    g_autoptr(LxcImage) image = lxc_image_unpack(root, template, &mapping, job, error);
    if (!image)
        return FALSE;

    const CacheFacts facts = {.digest = image->digest, .config = image->config};
    if (!write_facts(root, facts, error))
        return FALSE;

    *digest = g_strdup(image->digest);
    return TRUE;
}

/* A storage's limit stops only further writes. */
static gboolean check_fits(const GuestDiskSpec *disk, gint64 bytes, GError **error)
{
    if (!disk->size || bytes < disk->size)
        return TRUE;

    g_autofree char *needed = size_format((guint64)bytes);
    g_autofree char *size = size_format((guint64)disk->size);
    return wire_fail_field(error, WIRE_ERROR_FAILED, "disk",
                           "the template needs %s, and does not fit into a root disk of %s: "
                           "make the disk larger",
                           needed, size);
}

gboolean lxc_cache_adopt_copy(const GuestDiskSpec *disk, GuestSpec *spec, gboolean *is_oci,
                              const Job *job, GError **error)
{
    g_autoptr(LxcRootfs) rootfs = lxc_rootfs_open(disk->source, error);
    if (!rootfs)
        return FALSE;

    g_autofree char *text = lxc_rootfs_read_file(rootfs, FACTS_FILE, error);
    if (!text)
        return FALSE;

    g_autoptr(json_t) json = json_loads(text, 0, NULL);
    const CacheFacts facts = cache_facts(json);
    if (!facts.bytes)
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "the cache of %s is damaged: find it with 'gantry volume ls', delete "
                         "it, and try again",
                         disk->archive);
    if (!check_fits(disk, facts.bytes, error))
        return FALSE;
    if (!lxc_rootfs_remove(rootfs, FACTS_FILE, error))
        return FALSE;

    STRINGS_EACH (warning, facts.warnings)
        job_warn(job, "%s", warning);

    *is_oci = facts.digest != NULL;
    if (!facts.digest)
        return TRUE;

    g_autofree char *digest = g_strdup(facts.digest);
    const LxcImage image = {digest, json_object_get(json, "config")};
    return lxc_oci_set_up(disk->source, disk->archive, &image, spec, job, error);
}
