/* Making a container: its root file system from a template, then its configuration. */
#include "backend/guest/lxc/act.h"
#include "backend/guest/lxc/fields.h"
#include "backend/guest/lxc/root.h"

#include "backend/guest/lxc/config.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DRAFT ".config.first"

static void line(GString *config, const char *key, const char *format, ...) G_GNUC_PRINTF(3, 4);
static void line(GString *config, const char *key, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    g_string_append_printf(config, "%s = ", key);
    g_string_append_vprintf(config, format, arguments);
    g_string_append_c(config, '\n');
    va_end(arguments);
}

/* ---- the configuration ---- */

static GString *configuration(const GuestWish *wish, const char *root,
                              const LxcMapping *mapping)
{
    GString *config = g_string_new(NULL);
    line(config, "lxc.include", "/usr/share/lxc/config/common.conf");
    if (mapping->first) {
        line(config, "lxc.include", "/usr/share/lxc/config/userns.conf");
        line(config, "lxc.idmap", "u 0 %u %u", mapping->first, mapping->count);
        line(config, "lxc.idmap", "g 0 %u %u", mapping->first, mapping->count);
    }
    line(config, "lxc.uts.name", "%s", wish->name);
    line(config, "lxc.rootfs.path", "dir:%s", root);
    if (lxc_root_has_busybox(root)) {
        line(config, "lxc.signal.halt", "SIGUSR2");
        line(config, "lxc.signal.reboot", "SIGTERM");
    }
    lxc_fields_put(config, wish->fields, wish->fields);
    return config;
}

static gboolean storage_failure(const char *native, GError **error)
{
    wire_error_set(error, errno == EEXIST ? WIRE_ERROR_STATE : WIRE_ERROR_STORAGE,
                   errno == EEXIST ? "%s exists already: its files are of another container"
                                   : "%s can't be made: %s",
                   native, g_strerror(errno));
    return FALSE;
}

/* The file is whole when it gets its name, and with it there is a container. */
gboolean lxc_config_create(const char *native, const char *text, GError **error)
{
    g_autofree char *path = g_build_filename(native, "config", NULL);
    g_autoptr(GError) failure = NULL;
    if (mkdir(native, 0711) < 0 && (errno != EEXIST || access(path, F_OK) == 0))
        return storage_failure(native, error);
    if (chmod(native, 0711) < 0)
        return storage_failure(native, error);
    g_autofree char *uuid = g_uuid_string_random(), *own = lxc_config_set_uuid(text, uuid);
    g_autofree char *draft = g_build_filename(native, DRAFT, NULL);
    if (!g_file_set_contents_full(draft, own, -1, G_FILE_SET_CONTENTS_DURABLE, 0640,
                                  &failure)) {
        wire_error_set(error, WIRE_ERROR_STORAGE, "%s", failure->message);
        return FALSE;
    }
    int directory = open(native, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    gboolean good = (directory >= 0 && renameat(directory, DRAFT, directory, "config") == 0 &&
                     fsync(directory) == 0) ||
                    storage_failure(path, error);
    if (directory >= 0)
        (void)close(directory);
    return good;
}

gboolean lxc_create_tidy(const GuestSettings *settings, const char *native, GError **error)
{
    g_autofree char *draft = g_build_filename(native, DRAFT, NULL);
    (void)unlink(draft);
    (void)rmdir(native);
    return TRUE;
}

static const char *path_of(const GuestWish *wish, int role)
{
    for (size_t i = 0; i < wish->volume_count; i++)
        if ((int)wish->volumes[i].role == role)
            return wish->volumes[i].address->path;
    return NULL;
}

gboolean lxc_create(const GuestSettings *settings, const GuestWish *wish, const Job *job,
                    GError **error)
{
    const json_t *fields = wish->fields;
    const char *root = path_of(wish, GUEST_VOLUME_ROOT);
    const char *template = path_of(wish, GUEST_VOLUME_TEMPLATE);
    LxcMapping mapping = {0};
    if (!root || !template) {
        wire_error_set(error, WIRE_ERROR_PARAMS,
                       "a container needs a template and a directory on this node");
        return FALSE;
    }
    if (wire_get_boolean(fields, "unprivileged", TRUE) &&
        !lxc_mapping_find(&mapping, job, error))
        return FALSE;
    if (chown(root, mapping.first, mapping.first) < 0)
        return storage_failure(root, error);
    if (!lxc_root_unpack(root, template, &mapping, job, error))
        return FALSE;
    g_autoptr(GString) config = configuration(wish, root, &mapping);
    g_autoptr(json_t) after = lxc_fields_read(config->str);
    const LxcInside inside = {.name = wish->name,
                              .after = after,
                              .password = wire_get_string(fields, "password", NULL),
                              .keys = json_object_get(fields, "sshkeys")};
    if (!lxc_root_write(root, &inside, config, error))
        return FALSE;
    g_autoptr(LxcHandle) tried = lxc_handle_try(config->str, error);
    return tried && lxc_config_create(wish->native, config->str, error);
}
