#include "backend/storage/block/devmapper.h"

#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/base/subprocess.h"
#include "backend/storage/tool.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/dm-ioctl.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#define CONTROL "/dev/mapper/control"

typedef struct {
    struct dm_ioctl head;
    union {
        struct {
            guint64 sector;
            char text[64];
        } message;
        struct {
            struct dm_target_spec target;
            char arguments[512];
        } table;
    };
} Request;

static Request build_dm_ioctl_request(dev_t device, guint32 flags)
{
    Request request;
    memset(&request, 0, sizeof request);
    request.head = (struct dm_ioctl){.version = {DM_VERSION_MAJOR},
                                     .data_size = sizeof request,
                                     .data_start = sizeof request.head,
                                     .flags = flags,
                                     .dev = device};
    return request;
}

static int send_request(unsigned long command, Request *request)
{
    g_auto(Descriptor) control = open(CONTROL, O_RDWR | O_CLOEXEC);
    return control < 0 || ioctl(control, command, request) < 0 ? errno : 0;
}

GStrv devmapper_read_table(dev_t device, const char *type)
{
    Request request = build_dm_ioctl_request(device, DM_STATUS_TABLE_FLAG);
    if (!device || send_request(DM_TABLE_STATUS, &request) != 0 ||
        request.head.flags & DM_BUFFER_FULL_FLAG || request.head.target_count != 1 ||
        !g_str_equal(request.table.target.target_type, type))
        return NULL;
    return g_strsplit(g_strstrip(request.table.arguments), " ", -1);
}

/* Parses "253:2". Returns 0 if it is invalid. */
static dev_t parse_device_number(const char *word)
{
    char *rest = NULL;
    guint64 major = g_ascii_strtoull(word, &rest, 10);
    return *rest == ':'
               ? makedev((unsigned)major, (unsigned)g_ascii_strtoull(rest + 1, NULL, 10))
               : 0;
}

/* Runs in the forked child of a multithreaded process, so it makes only system calls. */
static int replace_thin_snapshot(dev_t origin, Request *delete, Request *create)
{
    Request suspend = build_dm_ioctl_request(origin, DM_SUSPEND_FLAG),
            resume = build_dm_ioctl_request(origin, 0);

    int problem = send_request(DM_TARGET_MSG, delete);
    if (problem)
        return problem;

    problem = send_request(DM_DEV_SUSPEND, &suspend);
    if (problem)
        return problem;
    problem = send_request(DM_TARGET_MSG, create);
    int stuck = send_request(DM_DEV_SUSPEND, &resume);
    return problem ? problem : stuck;
}

int devmapper_replace_with_snapshot(dev_t origin, guint32 id)
{
    g_auto(GStrv) thin = devmapper_read_table(origin, "thin");
    if (!thin || g_strv_length(thin) < 2 || g_ascii_strtoull(thin[1], NULL, 10) == id)
        return EINVAL;

    Request delete = build_dm_ioctl_request(parse_device_number(thin[0]), 0), create = delete;
    (void)g_snprintf(delete.message.text, sizeof delete.message.text, "delete %u", id);
    (void)g_snprintf(create.message.text, sizeof create.message.text, "create_snap %u %s", id,
                     thin[1]);

    int status = 0;
    pid_t child = subprocess_fork(SUBPROCESS_INHERIT);
    if (child == 0)
        _exit(replace_thin_snapshot(origin, &delete, &create));

    while (child < 0 || waitpid(child, &status, 0) < 0)
        if (child < 0 || errno != EINTR)
            return errno;
    return WIFEXITED(status) ? WEXITSTATUS(status) : EINTR;
}

/* ---- allocated blocks ---- */

enum { SECTOR = 512 };

/* The metadata of an active pool is read from a metadata snapshot, which the pool holds until
 * it is released. So this script runs to completion even if its caller is killed. Its arguments
 * are numbers. */
static const char dump_script[] =
    "dmsetup message -j ${1%:*} -m ${1#*:} 0 reserve_metadata_snap || exit; "
    "thin_dump --metadata-snap --dev-id $2 /dev/dm-$3; status=$?; "
    "dmsetup message -j ${1%:*} -m ${1#*:} 0 release_metadata_snap; exit $status";

/* Returns the value of the attribute in line, or G_MAXUINT64 if it is missing. */
static guint64 parse_number_attribute(const char *line, const char *attribute)
{
    g_autofree char *start = g_strconcat(" ", attribute, "=\"", NULL);
    const char *found = strstr(line, start);
    return found ? g_ascii_strtoull(found + strlen(start), NULL, 10) : G_MAXUINT64;
}

GArray *thin_map_parse(const char *dump)
{
    g_autoptr(GArray) extents = storage_extents_new();
    guint64 sectors = parse_number_attribute(dump, "data_block_size");
    if (sectors == G_MAXUINT64 || !strstr(dump, "</device>") || !strstr(dump, "</superblock>"))
        return NULL;

    SPLIT_EACH (line, dump, "\n") {
        if (!strstr(line, "_mapping "))
            continue;

        gboolean single = strstr(line, "<single_mapping ") != NULL;
        guint64 begin = parse_number_attribute(line, single ? "origin_block" : "origin_begin");
        guint64 length = single ? 1 : parse_number_attribute(line, "length");
        if (begin == G_MAXUINT64 || length == G_MAXUINT64)
            return NULL;

        const StorageExtent extent = {begin * sectors * SECTOR, length * sectors * SECTOR};
        g_array_append_val(extents, extent);
    }
    return g_steal_pointer(&extents);
}

/* A device with an external origin has an extra field in its table, and data in its holes. */
GArray *thin_map_read(const char *device)
{
    struct stat status;
    if (stat(device, &status) < 0 || !S_ISBLK(status.st_mode))
        return NULL;

    g_auto(GStrv) thin = devmapper_read_table(status.st_rdev, "thin");
    if (!thin || g_strv_length(thin) != 2)
        return NULL;

    g_auto(GStrv) pool = devmapper_read_table(parse_device_number(thin[0]), "thin-pool");
    dev_t metadata = pool && *pool ? parse_device_number(*pool) : 0;
    if (major(metadata) != major(status.st_rdev))
        return NULL;

    g_autofree char *minor = g_strdup_printf("%u", minor(metadata));
    const char *argv[] = {"setsid", "-fw",   "flock",     "/run/gantry-thin.lock",
                          "sh",     "-c",    dump_script, "sh",
                          thin[0],  thin[1], minor,       NULL};
    g_autofree char *dump = NULL;
    return program_run(argv, STORAGE_TOOL_CHANGE, &dump, NULL) ? thin_map_parse(dump) : NULL;
}
