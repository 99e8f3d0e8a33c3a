/* Unpacking a template, and the users that it is unpacked as: see root.h. */
#include "backend/guest/lxc/root.h"

#include "backend/proc/program.h"
#include "backend/storage/image.h"
#include "backend/wire/error.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { MAPPED = 65536, FIRST_MIN = 100000, SAID_MAX = 4096, USERMOD_SECONDS = 30 };

/* ---- users ---- */

/* The part of root's in a file of lines USER:FIRST:COUNT, and where nobody's begins. */
static guint64 read_parts(const char *path, guint64 *free)
{
    g_autofree char *text = NULL;
    guint64 own = 0;
    if (!g_file_get_contents(path, &text, NULL, NULL))
        return 0;
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    for (char **line = lines; *line; line++) {
        g_auto(GStrv) parts = g_strsplit(g_strstrip(*line), ":", 3);
        guint64 first, count;
        if (g_strv_length(parts) != 3 ||
            !g_ascii_string_to_unsigned(parts[1], 10, 0, G_MAXUINT32, &first, NULL) ||
            !g_ascii_string_to_unsigned(parts[2], 10, 0, G_MAXUINT32, &count, NULL))
            continue;
        *free = MAX(*free, first + count);
        if (!own && count >= MAPPED &&
            (strcmp(parts[0], "root") == 0 || strcmp(parts[0], "0") == 0))
            own = first;
    }
    return own;
}

gboolean lxc_mapping_foresee(LxcMapping *mapping)
{
    guint64 free = FIRST_MIN;
    guint64 users = read_parts("/etc/subuid", &free), groups = read_parts("/etc/subgid", &free);
    *mapping = (LxcMapping){(uid_t)free, MAPPED};
    return !users && !groups;
}

gboolean lxc_mapping_find(LxcMapping *mapping, const Job *job, GError **error)
{
    guint64 free = FIRST_MIN;
    guint64 users = read_parts("/etc/subuid", &free), groups = read_parts("/etc/subgid", &free);
    if (!users && !groups) {
        g_autofree char *range = g_strdup_printf("%" G_GUINT64_FORMAT "-%" G_GUINT64_FORMAT,
                                                 free, free + MAPPED - 1);
        const char *words[] = {"usermod", "--add-subuids", range, "--add-subgids",
                               range,     "root",          NULL};
        if (!program_run(words, USERMOD_SECONDS, NULL, error))
            return FALSE;
        job_log(job, "gave the users %s to containers, in /etc/subuid and /etc/subgid", range);
        users = groups = free;
    }
    if (users != groups) {
        wire_error_set(
            error, WIRE_ERROR_CONFIG,
            "/etc/subuid and /etc/subgid give other numbers to root: give it the same "
            "65536 in both, as root:100000:65536");
        return FALSE;
    }
    *mapping = (LxcMapping){(uid_t)users, MAPPED};
    return TRUE;
}

gboolean lxc_root_user(const Job *job, uid_t *user, GError **error)
{
    LxcMapping mapping;
    if (!lxc_mapping_find(&mapping, job, error))
        return FALSE;
    *user = mapping.first;
    return TRUE;
}

/* ---- tar ---- */

/* tar can't look at what it reads from a descriptor, so it is told. */
static const char *compression(int archive)
{
    static const char *const known[] = {"gzip", "xz", "zstd"};
    guint8 head[STORAGE_IMAGE_HEAD];
    ssize_t length = pread(archive, head, sizeof head, 0);
    StorageImage image;
    storage_image_probe(head, length > 0 ? (size_t)length : 0, &image);
    for (size_t i = 0; i < G_N_ELEMENTS(known); i++)
        if (strcmp(image.format, known[i]) == 0)
            return known[i];
    return NULL;
}

/* How far the archive is read says how far the work is. */
static gboolean follow(GPid process, int archive, const Job *job, int *status, GError **error)
{
    struct stat whole;
    double size = fstat(archive, &whole) == 0 && whole.st_size ? (double)whole.st_size : 1;
    while (waitpid(process, status, WNOHANG) == 0) {
        job_progress(job, 100.0 * (double)lseek(archive, 0, SEEK_CUR) / size,
                     "unpacking the template");
        if (!job_continue(job, error)) {
            (void)kill(process, SIGTERM);
            (void)waitpid(process, status, 0);
            return FALSE;
        }
        g_usleep(50000);
    }
    return TRUE;
}

static gboolean run_tar(const char *const *words, int archive, const char *name, const Job *job,
                        GError **error)
{
    GPid process;
    int status = 0, said = memfd_create("tar", MFD_CLOEXEC);
    g_autoptr(GError) failure = NULL;
    gboolean good = g_spawn_async_with_fds("/", (char **)(gintptr)words, NULL,
                                           G_SPAWN_SEARCH_PATH | G_SPAWN_DO_NOT_REAP_CHILD,
                                           NULL, NULL, &process, archive, said, said, &failure);
    if (!good)
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE, "%s can't be run: %s", words[0],
                       failure->message);
    else
        good = follow(process, archive, job, &status, error);
    if (good && status) {
        char text[SAID_MAX + 1] = "";
        if (pread(said, text, SAID_MAX, 0) <= 0)
            g_strlcpy(text, "tar does not say why", sizeof text);
        g_autofree char *valid = g_utf8_make_valid(g_strchomp(text), -1);
        wire_error_set(error, WIRE_ERROR_FAILED, "%s can't be unpacked: %s", name, valid);
        good = FALSE;
    }
    (void)close(said);
    return good;
}

gboolean lxc_root_unpack(const char *root, const char *archive, const LxcMapping *mapping,
                         const Job *job, GError **error)
{
    int file = open(archive, O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        wire_error_set(error, WIRE_ERROR_NOT_FOUND, "%s can't be opened: %s", archive,
                       g_strerror(errno));
        return FALSE;
    }
    g_autofree char *users = g_strdup_printf("u:0:%u:%u", mapping->first, mapping->count);
    g_autofree char *groups = g_strdup_printf("g:0:%u:%u", mapping->first, mapping->count);
    g_autofree char *packed = g_strconcat("--", compression(file), NULL);
    const char *words[24] = {"lxc-usernsexec", "-m", users, "-m", groups, "--"};
    size_t count = mapping->first ? 6 : 0;
    const char *const tar[] = {"tar",
                               "--extract",
                               "--file=-",
                               "--numeric-owner",
                               "--preserve-permissions",
                               "--exclude=./dev/*",
                               "--exclude=dev/*",
                               "--directory",
                               root};
    for (size_t i = 0; i < G_N_ELEMENTS(tar); i++)
        words[count++] = tar[i];
    if (packed[2])
        words[count++] = packed;
    gboolean good = run_tar(words, file, archive, job, error);
    (void)close(file);
    return good;
}
