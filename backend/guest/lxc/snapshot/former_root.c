#include "backend/guest/lxc/snapshot/former_root.h"

#include "backend/guest/lxc/application/config.h"
#include "backend/guest/lxc/spec/mounts.h"
#include "backend/storage/filesystem/layer.h"

#include <string.h>

/* A copy is named VOLUME@SNAPSHOT, or VOLUME.SNAPSHOT in a directory. */
static char *get_volume_of_copy(const char *copy, const char *snapshot)
{
    if (!copy || strlen(copy) <= strlen(snapshot) || !g_str_has_suffix(copy, snapshot))
        return NULL;

    const size_t length = strlen(copy) - strlen(snapshot) - 1;
    return strchr("@.", copy[length]) ? g_strndup(copy, length) : NULL;
}

char *lxc_snapshot_get_former_root(const char *config, const char *snapshot_config,
                                   const char *snapshot)
{
    if (!lxc_application_is_configured(config) &&
        !lxc_application_is_configured(snapshot_config))
        return NULL;

    g_autofree char *copy = lxc_mounts_rootfs_path(snapshot_config);
    g_autofree char *former = get_volume_of_copy(copy, snapshot);
    g_autofree char *present = lxc_mounts_rootfs_path(config);
    if (g_strcmp0(former, present) == 0)
        return NULL;
    return g_steal_pointer(&former);
}

char *lxc_snapshot_find_former_root(const char *config, const char *snapshot_config,
                                    const char *snapshot)
{
    g_autofree char *former = lxc_snapshot_get_former_root(config, snapshot_config, snapshot);
    if (!former)
        return NULL;

    if (!g_file_test(former, G_FILE_TEST_IS_DIR) && !ext4_layer_volume_exists(former))
        return NULL;
    return g_steal_pointer(&former);
}
