/* A copy of a container's configuration, with a name, addresses and SSH host keys of its own.
 */
#include "backend/guest/lxc/act.h"
#include "backend/guest/lxc/config.h"
#include "backend/guest/lxc/identity.h"

#include "backend/guest/lxc/mounts.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>
#include <unistd.h>

static char *read_config(const GuestSettings *settings, const char *native, GError **error)
{
    const char *path;
    g_autofree char *name = NULL;
    int directory = lxc_native_split(settings, native, &path, &name, error)
                        ? lxc_directory_open(path, name, error)
                        : -1;
    char *text = directory < 0 ? NULL : lxc_config_read(directory, error);
    if (directory >= 0)
        (void)close(directory);
    return text;
}

gboolean lxc_volumes(const GuestSettings *settings, const char *native, GuestVolumeFound found,
                     gpointer user, GError **error)
{
    g_autofree char *text = read_config(settings, native, error);
    if (!text)
        return FALSE;
    g_autofree char *above = g_path_get_dirname(native), *name = g_path_get_basename(native);
    if (lxc_monitor_listens(above, name))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "container '%s' can't be copied while it runs: shut it down", name);
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(text);
    if (!lxc_mounts_find(mounts, "/"))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "container '%s' can't be copied: its root file system is no directory",
                         name);
    for (guint i = 0; i < mounts->len; i++) {
        const LxcMount *mount = mounts->pdata[i];
        const StorageAddress address = {STORAGE_AT_FILE, mount->source, NULL, STORAGE_TREE};
        if (mount->own)
            found(&(GuestVolume){GUEST_VOLUME_ROOT, &address}, user);
    }
    return TRUE;
}

gboolean lxc_clone(const GuestSettings *settings, const char *source, const GuestWish *wish,
                   const Job *job, GError **error)
{
    g_autofree char *text = read_config(settings, source, error);
    if (!text)
        return FALSE;
    g_autofree char *named = lxc_config_set(text, "lxc.uts.name", wish->name);
    g_autoptr(GString) config = g_string_new(named);
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(text);
    for (guint i = 0, next = 0; i < mounts->len; i++) {
        const LxcMount *mount = mounts->pdata[i];
        if (mount->own && next < wish->volume_count)
            lxc_mounts_move(config, mount, wish->volumes[next++].address->path);
        else
            job_log(job, "%s is the node's directory %s: both containers use it", mount->inside,
                    mount->source);
    }
    g_autoptr(LxcRootfs) root = lxc_rootfs_open(wish->volumes[0].address->path, error);
    return root && lxc_identity_renew(root, wish->name, job, error) &&
           lxc_change(wish->name, config, wish->fields, job, error) &&
           lxc_config_create(wish->native, config->str, error);
}
