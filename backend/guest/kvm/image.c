#include "backend/guest/kvm/image.h"

#include "backend/base/io.h"
#include "backend/guest/refs.h"
#include "backend/storage/image/image.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static size_t read_be32(const guint8 *bytes)
{
    guint32 value;
    memcpy(&value, bytes, sizeof value);
    return GUINT32_FROM_BE(value);
}

/* Returns the name (g_free) from its header extension, or NULL: see QEMU's qcow2.txt. */
static char *read_data_file_name(const guint8 *head, size_t length)
{
    enum { HEADER_LENGTH_AT = 100, EXTENSION_HEAD = 8, DATA_FILE = 0x44415441 };
    if (length < HEADER_LENGTH_AT + sizeof(guint32))
        return NULL;

    for (size_t at = read_be32(head + HEADER_LENGTH_AT); at <= length - EXTENSION_HEAD;) {
        const size_t type = read_be32(head + at), size = read_be32(head + at + 4);
        at += EXTENSION_HEAD;
        if (type == 0 || size > length - at)
            return NULL;
        if (type == DATA_FILE)
            return g_strndup((const char *)head + at, size);
        at += (size + 7) / 8 * 8;
    }
    return NULL;
}

/* Returns 0 or an errno. Leaves *image alone unless the path is a regular file: opening a
 * device or a pipe can have side effects. */
static int probe_disk_image_header(const char *path, StorageImage *image, char **data_file)
{
    struct stat info;
    g_auto(Descriptor) handle = open(path, O_PATH | O_CLOEXEC);
    if (handle < 0)
        return errno;
    if (fstat(handle, &info) != 0)
        return errno;
    if (!S_ISREG(info.st_mode))
        return 0;

    g_autofree char *link = g_strdup_printf("/proc/self/fd/%d", handle);
    g_auto(Descriptor) file = open(link, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return errno;

    g_autofree guint8 *head = g_malloc(STORAGE_IMAGE_HEAD);
    const ssize_t got = io_pread_up_to(file, head, STORAGE_IMAGE_HEAD, 0);
    if (got < 0)
        return errno;

    storage_image_probe(head, (size_t)got, image);
    if (image->data_file && g_str_equal(image->format, "qcow2"))
        *data_file = read_data_file_name(head, (size_t)got);
    return 0;
}

static char *resolve_backing_name(const char *path, const char *name)
{
    const char *plain = g_str_has_prefix(name, "file:") ? name + strlen("file:") : name;
    const char *colon = strchr(plain, ':'), *slash = strchr(plain, '/');
    if (*plain == '/' || (colon && (!slash || colon < slash)))
        return g_strdup(plain);
    g_autofree char *directory = g_path_get_dirname(path);
    return g_build_filename(directory, plain, NULL);
}

FileBacking kvm_image_read_backing(const char *path, const char *format)
{
    FileBacking backing = {0};
    if (!format || g_str_equal(format, "raw"))
        return backing;

    StorageImage image = {.format = "raw"};
    g_autofree char *data_file = NULL;
    const int error = probe_disk_image_header(path, &image, &data_file);
    if (file_error_is_failure(error))
        return (FileBacking){.error = error};
    if (!g_str_equal(image.format, format))
        return backing;

    if (data_file)
        backing.data = resolve_backing_name(path, data_file);
    if (*image.backing)
        backing.path = resolve_backing_name(path, image.backing);
    if (*image.backing && *image.backing_format)
        backing.format = g_strdup(image.backing_format);
    return backing;
}

char *kvm_image_backing_file(const char *path, const char *format, char **below)
{
    g_auto(FileBacking) backing = kvm_image_read_backing(path, format);
    *below = g_steal_pointer(&backing.format);
    return g_steal_pointer(&backing.path);
}

json_t *kvm_image_backing_chain(const char *path, const char *format)
{
    enum { CHAIN_MAX = 64 };
    json_t *chain = json_array();
    while (path && *path == '/' && !guest_refs_path_is_unresponsive(path) &&
           json_array_size(chain) < CHAIN_MAX) {
        g_autofree char *kind = NULL, *below = kvm_image_backing_file(path, format, &kind);
        if (!below)
            break;

        json_t *link = json_pack("{s:o,s:o}", "source", wire_json_string_new(below), "format",
                                 wire_json_string_new(kind));
        json_array_append_new(chain, link);
        path = wire_get_string(link, "source", NULL);
        format = wire_get_string(link, "format", NULL);
    }
    return chain;
}
