/* vma: lists, verifies and extracts a vzdump archive, with the same output and file names as
 * Proxmox VE's program. It needs no agent. */
#include "agent/proxmox/terminal.h"
#include "backend/backup/name.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/formats/input.h"
#include "backend/formats/vzdump/vma.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define USAGE                                                                                  \
    "usage: vma list FILE\n"                                                                   \
    "       vma config FILE [-c NAME]\n"                                                       \
    "       vma verify FILE [-v]\n"                                                            \
    "       vma extract FILE [-v] NEW_DIRECTORY\n"                                             \
    "FILE may be compressed; - is a plain archive on standard input. vzdump makes archives,\n" \
    "and qmrestore restores them to a storage.\n"

typedef struct {
    VmaReader *reader;
    const char *config;    /* the option -c */
    const char *directory; /* the target of `extract` */
} VmaJob;

static gboolean fail_io(const char *action, const char *path, GError **error)
{
    return wire_fail_errno(error, WIRE_ERROR_STORAGE, "can't %s %s", action, path);
}

static gssize read_pipe(gpointer descriptor, void *data, size_t length, GError **error)
{
    ssize_t got = io_read_up_to(GPOINTER_TO_INT(descriptor), data, length);
    if (got < 0)
        (void)fail_io("read", "it", error);
    return got;
}

static gssize read_file(gpointer input, void *data, size_t length, GError **error)
{
    return import_input_read(input, data, length, error);
}

/* Validates the archive's configuration names, since they become file names and are printed. */
static GStrv read_vma_config_file_names(const VmaJob *job, GError **error)
{
    g_auto(GStrv) names = vma_reader_config_names(job->reader);
    for (char **name = names; *name; name++)
        if (!backup_name_part_is_valid(*name, strlen(*name)))
            return wire_fail_null(
                error, WIRE_ERROR_PARSE,
                "it is damaged: a configuration file in the archive has no proper name");
    return g_steal_pointer(&names);
}

static gboolean list_archive(const VmaJob *job, GError **error)
{
    const VmaDevice *devices = vma_reader_devices(job->reader);
    const time_t made = vma_reader_backup_timestamp(job->reader);
    g_auto(GStrv) names = read_vma_config_file_names(job, error);
    char when[64] = "unknown";
    struct tm parts;
    if (!names)
        return FALSE;

    for (char **name = names; *name; name++) {
        g_autofree char *text = vma_reader_config(job->reader, *name);
        (void)printf("CFG: size: %zu name: %s\n", strlen(text), *name);
    }
    for (guint i = 0; i < VMA_DEVICES; i++)
        if (devices[i].name)
            (void)printf("DEV: dev_id=%u size: %" G_GUINT64_FORMAT " devname: %s\n", i,
                         devices[i].size, devices[i].name);

    if (localtime_r(&made, &parts))
        (void)strftime(when, sizeof when, "%a %b %e %T %Y", &parts);
    (void)printf("CTIME: %s\n", when);
    return TRUE;
}

static gboolean show_config(const VmaJob *job, GError **error)
{
    g_autofree char *text = vma_reader_config(job->reader, job->config);
    if (!text)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND, "the archive has no %s: see 'vma list'",
                         job->config);
    (void)fputs(text, stdout);
    return TRUE;
}

/* Reads to the archive's end. disks: a descriptor per device, or NULL to only verify the
 * data. */
static gboolean extract_or_verify_extents(const VmaJob *job, const int *disks, GError **error)
{
    g_autofree VmaExtent *extent = g_new0(VmaExtent, 1);
    while (!extent->end) {
        if (!vma_reader_next(job->reader, extent, error))
            return FALSE;
        for (const VmaRun *run = extent->runs; disks && run < extent->runs + extent->count;
             run++)
            if (!io_write_all_at(disks[run->device], run->data, run->length,
                                 (off_t)run->offset))
                return fail_io("write to", job->directory, error);
    }
    return TRUE;
}

static gboolean verify_archive(const VmaJob *job, GError **error)
{
    return extract_or_verify_extents(job, NULL, error);
}

static char *disk_path(const VmaJob *job, const char *prefix, const VmaDevice *device)
{
    return g_strdup_printf("%s/%sdisk-%s.raw", job->directory, prefix, device->name);
}

static gboolean create_disk(const VmaJob *job, const VmaDevice *device, int *disk,
                            GError **error)
{
    g_autofree char *path = disk_path(job, "tmp-", device);
    *disk = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (*disk < 0 || ftruncate(*disk, (off_t)device->size) != 0)
        return fail_io("create", path, error);
    (void)printf("DEVINFO %s %" G_GUINT64_FORMAT "\n", path, device->size);
    return TRUE;
}

static gboolean sync_and_rename_disk(const VmaJob *job, const VmaDevice *device, int disk,
                                     GError **error)
{
    g_autofree char *from = disk_path(job, "tmp-", device), *to = disk_path(job, "", device);
    return (fsync(disk) == 0 && rename(from, to) == 0) || fail_io("write", to, error);
}

/* A disk gets its final name once complete. After a failure, tmp-disk-* has what was
 * readable. */
static gboolean extract_archive(const VmaJob *job, GError **error)
{
    const VmaDevice *devices = vma_reader_devices(job->reader);
    g_auto(GStrv) names = read_vma_config_file_names(job, error);
    int disks[VMA_DEVICES];
    gboolean ok =
        names && (mkdir(job->directory, 0777) == 0 || fail_io("create", job->directory, error));

    for (char **name = names; ok && *name; name++) {
        g_autofree char *text = vma_reader_config(job->reader, *name);
        g_autofree char *path = g_build_filename(job->directory, *name, NULL);
        ok = io_write_path(path, text, -1, 0600, error);
    }

    for (guint i = 0; i < VMA_DEVICES; i++) {
        disks[i] = -1;
        ok = ok && (!devices[i].name || create_disk(job, devices + i, disks + i, error));
    }
    ok = ok && extract_or_verify_extents(job, disks, error);

    for (guint i = 0; i < VMA_DEVICES; i++)
        if (disks[i] >= 0) {
            ok = ok && sync_and_rename_disk(job, devices + i, disks[i], error);
            (void)close(disks[i]);
        }
    return ok;
}

static const struct Command {
    const char *name, *options; /* for getopt() */
    int operands;
    gboolean (*run)(const VmaJob *job, GError **error);
} commands[] = {{"list", "", 1, list_archive},
                {"config", "c:", 1, show_config},
                {"verify", "v", 1, verify_archive},
                {"extract", "v", 2, extract_archive}};

static gboolean run_command(const struct Command *command, const char *file, VmaJob *job,
                            gboolean verbose, GError **error)
{
    int descriptor = g_str_equal(file, "-") ? STDIN_FILENO : open(file, O_RDONLY | O_CLOEXEC);
    g_autoptr(ImportInput) input = NULL;
    struct stat status;
    if (descriptor < 0 || fstat(descriptor, &status) != 0)
        return fail_io("open", "it", error);
    if (descriptor != STDIN_FILENO && S_ISREG(status.st_mode) &&
        !(input = import_input_open(descriptor, TRUE, error)))
        return FALSE;

    g_autoptr(VmaReader) reader = NULL;
    if (input)
        reader = vma_reader_new(read_file, input, error);
    else
        reader = vma_reader_new(read_pipe, GINT_TO_POINTER(descriptor), error);
    if (!reader)
        return FALSE;
    job->reader = reader;

    if (verbose && !list_archive(job, error))
        return FALSE;
    if (!command->run(job, error))
        return FALSE;
    if (fflush(stdout) != 0)
        return fail_io("write to", "standard output", error);
    return TRUE;
}

static int print_usage_and_get_exit_status(gboolean asked)
{
    (void)fputs(USAGE, asked ? stdout : stderr);
    return asked ? 0 : 255;
}

int main(int argc, char **argv)
{
    const struct Command *command = NULL;
    g_autoptr(GError) error = NULL;
    VmaJob job = {.config = "qemu-server.conf"};
    gboolean verbose = FALSE;
    api_terminal_sanitize_output();

    for (size_t i = 0; argc > 1 && i < G_N_ELEMENTS(commands); i++)
        if (g_str_equal(commands[i].name, argv[1]))
            command = commands + i;
    if (!command)
        return print_usage_and_get_exit_status(
            argc > 1 && g_regex_match_simple("^(-h|(--)?help)$", argv[1], 0, 0));

    for (int option; (option = getopt(argc - 1, argv + 1, command->options)) != -1;) {
        if (option == '?')
            return print_usage_and_get_exit_status(FALSE);
        verbose |= option == 'v';
        job.config = option == 'c' ? optarg : job.config;
    }

    char **operands = argv + 1 + optind;
    if (argv + argc - operands != command->operands)
        return print_usage_and_get_exit_status(FALSE);
    job.directory = operands[1];

    if (run_command(command, operands[0], &job, verbose, &error))
        return 0;
    (void)fprintf(stderr, "vma: %s: %s\n", operands[0], error->message);
    return 1;
}
