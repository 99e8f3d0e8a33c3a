/* Making a container: its root file system from a template, then its configuration. */
#include "backend/guest/lxc/act.h"
#include "backend/guest/lxc/fields.h"
#include "backend/guest/lxc/identity.h"
#include "backend/guest/lxc/network.h"
#include "backend/guest/lxc/root.h"
#include "backend/guest/lxc/spec.h"

#include "backend/guest/fields.h"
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

static GString *configuration(const char *name, const char *root, const char *init,
                              const LxcMapping *mapping)
{
    GString *config = g_string_new(NULL);
    line(config, "lxc.include", "/usr/share/lxc/config/common.conf");
    if (mapping->first) {
        line(config, "lxc.include", "/usr/share/lxc/config/userns.conf");
        line(config, "lxc.idmap", "u 0 %u %u", mapping->first, mapping->count);
        line(config, "lxc.idmap", "g 0 %u %u", mapping->first, mapping->count);
        /* With a writable /sys, network managers wait for udev, which hears of no device. */
        line(config, "lxc.mount.auto", "sys:mixed");
    }
    line(config, "lxc.uts.name", "%s", name);
    line(config, "lxc.rootfs.path", "dir:%s", root);
    if (strcmp(init, "busybox") == 0) {
        line(config, "lxc.signal.halt", "SIGUSR2");
        line(config, "lxc.signal.reboot", "SIGTERM");
    }
    return config;
}

static gboolean storage_failure(const char *native, GError **error)
{
    return wire_fail(error, errno == EEXIST ? WIRE_ERROR_STATE : WIRE_ERROR_STORAGE,
                     errno == EEXIST ? "%s exists already: its files are of another container"
                                     : "%s can't be made: %s",
                     native, g_strerror(errno));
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
    if (!g_file_set_contents_full(draft, own, -1, G_FILE_SET_CONTENTS_DURABLE, 0640, &failure))
        return wire_fail(error, WIRE_ERROR_STORAGE, "%s", failure->message);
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

/* Without DHCP, nobody else would tell the container of a DNS server. A new object. */
static json_t *inherit_nameservers(const json_t *given, const Job *job)
{
    json_t *fields = json_deep_copy(given);
    GuestIp v4 = guest_fields_ip(given, 0, GUEST_IPV4),
            v6 = guest_fields_ip(given, 0, GUEST_IPV6);
    if (json_object_get(given, "nameserver") || v4.mode == GUEST_IP_DHCP ||
        !((v4.address && v4.gateway) || (v6.address && v6.gateway)))
        return fields;
    g_autofree char *servers = lxc_network_node_nameservers();
    if (servers) {
        json_object_set_new(fields, "nameserver", wire_string(servers));
        job_log(job, "it uses the node's DNS servers: %s", servers);
    } else {
        job_warn(job,
                 "the node has no DNS server that the container could use: set nameserver");
    }
    return fields;
}

gboolean lxc_create(const GuestSettings *settings, const GuestWish *wish, const Job *job,
                    GError **error)
{
    const json_t *fields = wish->fields;
    const char *root = path_of(wish, GUEST_VOLUME_ROOT);
    const char *template = path_of(wish, GUEST_VOLUME_TEMPLATE);
    LxcMapping mapping = {0};
    if (!root || !template)
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "a container needs a template and a directory on this node");
    if (wire_get_boolean(fields, "unprivileged", TRUE) &&
        !lxc_mapping_find(&mapping, job, error))
        return FALSE;
    if (chown(root, mapping.first, mapping.first) < 0)
        return storage_failure(root, error);
    g_autoptr(LxcRootfs) rootfs = lxc_root_unpack(root, template, &mapping, job, error)
                                      ? lxc_rootfs_open(root, error)
                                      : NULL;
    if (!rootfs)
        return FALSE;
    g_autofree char *init = lxc_rootfs_target_name(rootfs, "sbin/init");
    if (!init)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "template",
            "%s has no /sbin/init, so the container could not start: use the "
            "template of a whole system, see 'gantry image ls'",
            template);
    g_autoptr(GString) config = configuration(wish->name, root, init, &mapping);
    g_autoptr(json_t) all = inherit_nameservers(fields, job);
    lxc_fields_put(config, wish->name, all, all);
    g_autoptr(json_t) written = lxc_fields_read(config->str);
    if (!lxc_identity_renew(rootfs, wish->name, job, error) ||
        !lxc_identity_set_login(rootfs, fields, job, error) ||
        !lxc_network_write(rootfs, NULL, written, config, job, error))
        return FALSE;
    if (access("/var/lib/lxcfs/proc", F_OK) < 0)
        job_log(job, "lxcfs does not run on this node, so the container will see the node's "
                     "memory and uptime: apt install lxcfs");
    g_autoptr(LxcHandle) tried = lxc_handle_try(config->str, error);
    return tried && lxc_config_create(wish->native, config->str, error);
}

char *lxc_spec_definition(const GuestSettings *settings, GuestSpec *spec, const Job *job,
                          GError **error)
{
    LxcMapping mapping = {0};
    if (spec->unprivileged && !lxc_mapping_find(&mapping, job, error))
        return NULL;
    return g_string_free(lxc_spec_write_new(spec, mapping.first, mapping.count), FALSE);
}
