#include "backend/node/facts.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/node/text.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/utsname.h>
#include <unistd.h>

enum { SECTOR = 512, DISKS_MAX = 4096 };

static char *read_attribute(int directory, const char *path)
{
    g_autofree char *text = proc_read_attribute_file(directory, path);
    return text && *g_strstrip(text) ? untrusted_text_sanitize(text, -1) : NULL;
}

/* Returns the value if line is "key : value" with the given key, else NULL. */
static const char *line_value_for_key(const char *line, const char *key)
{
    if (strncmp(line, key, strlen(key)) != 0)
        return NULL;
    line += strlen(key);
    line += strspn(line, " \t");
    return *line == ':' ? line + 1 + strspn(line + 1, " \t") : NULL;
}

void node_facts_parse_processors(const char *text, NodeFacts *facts)
{
    g_autoptr(GHashTable) sockets = g_hash_table_new(NULL, NULL);
    g_autoptr(GHashTable) cores = g_hash_table_new(NULL, NULL);
    guint64 socket = 0, core;
    const char *line = text;

    do {
        const char *model = line_value_for_key(line, "model name");
        const char *socket_id = line_value_for_key(line, "physical id");
        const char *core_id = line_value_for_key(line, "core id");

        if (model && !facts->cpu_model)
            facts->cpu_model = untrusted_text_sanitize(model, (gssize)strcspn(model, "\n"));
        if (socket_id && proc_scan_number(&socket_id, &socket) && socket < G_MAXUINT16)
            (void)g_hash_table_add(sockets, GSIZE_TO_POINTER(socket + 1));
        if (core_id && proc_scan_number(&core_id, &core) && core < G_MAXUINT16 &&
            socket < G_MAXUINT16)
            (void)g_hash_table_add(cores, GSIZE_TO_POINTER((socket << 16 | core) + 1));
    } while (proc_scan_to_next_line(&line));

    facts->sockets = (int)g_hash_table_size(sockets);
    facts->cores = (int)g_hash_table_size(cores);
}

void node_facts_read(NodeFacts *facts)
{
    *facts = (NodeFacts){.threads = (int)sysconf(_SC_NPROCESSORS_ONLN)};

    struct utsname name;
    if (uname(&name) == 0)
        facts->kernel = untrusted_text_sanitize(name.release, -1);

    g_autofree char *system = g_get_os_info(G_OS_INFO_KEY_PRETTY_NAME);
    if (system)
        facts->system = untrusted_text_sanitize(system, -1);

    g_autofree char *processors = io_read_text("/proc/cpuinfo");
    if (processors)
        node_facts_parse_processors(processors, facts);
}

void node_facts_clear(NodeFacts *facts)
{
    g_free(facts->kernel);
    g_free(facts->system);
    g_free(facts->cpu_model);
    *facts = (NodeFacts){0};
}

static void free_node_disk_info(NodeDisk *disk)
{
    g_free(disk->name);
    g_free(disk->model);
    g_free(disk->serial);
    g_free(disk);
}

static NodeDisk *read_disk_from_sysfs(const char *name)
{
    g_autofree char *path = g_build_filename("/sys/block", name, NULL);
    g_auto(Descriptor) directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0 || faccessat(directory, "device", F_OK, 0) != 0 ||
        proc_attribute_read_number(directory, "hidden", 0) != 0)
        return NULL;

    NodeDisk *disk = g_new(NodeDisk, 1);
    *disk = (NodeDisk){
        .name = untrusted_text_sanitize(name, -1),
        .model = read_attribute(directory, "device/model"),
        .serial = read_attribute(directory, "device/serial"),
        .size = (guint64)MAX(proc_attribute_read_number(directory, "size", 0), 0) * SECTOR,
        .rotational = proc_attribute_read_number(directory, "queue/rotational", 0) != 0,
        .removable = proc_attribute_read_number(directory, "removable", 0) != 0,
        .read_only = proc_attribute_read_number(directory, "ro", 0) != 0,
    };
    if (!disk->serial)
        disk->serial = read_attribute(directory, "serial"); /* virtio's path for the serial */
    return disk;
}

static gint compare_disks(gconstpointer a, gconstpointer b)
{
    return strcmp((*(NodeDisk *const *)a)->name, (*(NodeDisk *const *)b)->name);
}

GPtrArray *node_disks_read(GError **error)
{
    g_autoptr(GPtrArray) names = directory_list("/sys/block", error);
    if (!names)
        return NULL;

    GPtrArray *disks = g_ptr_array_new_with_free_func((GDestroyNotify)free_node_disk_info);
    PTR_EACH (const char, name, names) {
        NodeDisk *disk = disks->len < DISKS_MAX ? read_disk_from_sysfs(name) : NULL;
        if (disk)
            g_ptr_array_add(disks, disk);
    }

    g_ptr_array_sort(disks, compare_disks);
    return disks;
}

gboolean node_mount_read_usage(const char *path, NodeMountUsage *use, GError **error)
{
    struct statvfs status;
    if (TEMP_FAILURE_RETRY(statvfs(path, &status)) < 0)
        return wire_fail_errno(error, WIRE_ERROR_UNAVAILABLE, "cannot read the usage of %s",
                               path);

    guint64 block = status.f_frsize ? status.f_frsize : status.f_bsize;
    guint64 blocks = status.f_blocks, unused = MIN((guint64)status.f_bfree, blocks);
    *use = (NodeMountUsage){
        .total = blocks * block,
        .used = (blocks - unused) * block,
        .available = MIN((guint64)status.f_bavail, blocks) * block,
    };
    return TRUE;
}
