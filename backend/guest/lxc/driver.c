/* guest/lxc - the LXC driver's GuestDriver table. */
#include "backend/guest/driver.h"
#include "backend/base/error.h"
#include "backend/guest/backup/backup.h"
#include "backend/guest/disks.h"
#include "backend/guest/lxc/action.h"
#include "backend/guest/lxc/application/cut.h"
#include "backend/guest/lxc/application/log.h"
#include "backend/guest/lxc/application/supply.h"
#include "backend/guest/lxc/application/tune.h"
#include "backend/guest/lxc/network/nics.h"
#include "backend/guest/lxc/observe/describe.h"
#include "backend/guest/lxc/observe/forks.h"
#include "backend/guest/lxc/observe/observe.h"
#include "backend/guest/lxc/observe/port.h"
#include "backend/guest/lxc/observe/traits.h"
#include "backend/guest/lxc/refs.h"
#include "backend/guest/lxc/root.h"
#include "backend/guest/lxc/spec/hotplug.h"
#include "backend/guest/lxc/spec/raw.h"
#include "backend/guest/lxc/spec/spec.h"
#include "backend/guest/lxc/terminal/stream.h"
#include "backend/guest/spec/root_ops.h"

static char *build_new_container_path(const GuestSettings *settings, const char *name,
                                      GError **error)
{
    if (settings->lxc_paths && settings->lxc_paths[0])
        return g_build_filename(settings->lxc_paths[0], name, NULL);
    return wire_fail_null(
        error, WIRE_ERROR_UNAVAILABLE,
        "this node's gantryd.yaml names no directory for containers (lxc.paths)");
}

static char *container_path_after_rename(const char *native, const char *name)
{
    g_autofree char *directory = g_path_get_dirname(native);
    return g_build_filename(directory, name, NULL);
}

static GuestSpec *read_spec(const char *definition, GError **error)
{
    return lxc_spec_read(definition);
}

const GuestDriver guest_driver_lxc = {
    .name = "lxc",
    .kind = GUEST_KIND_CT,
    .noun = "container",
    .label = "containers",
    .definition_format = "lxc-config",
    .hangs_alone = TRUE,
    .volume_format = STORAGE_TREE,
    .generate_native_id = build_new_container_path,
    .renamed_native_id = container_path_after_rename,
    .observe = lxc_start_observing_containers,
    .observe_stop = lxc_stop_observing_containers,
    .observe_refresh = lxc_request_container_refresh,
    .describe = lxc_describe,
    .get_spec = lxc_get_spec,
    .parse_traits = lxc_traits_parse,
    .read_spec = read_spec,
    .definition_from_spec = lxc_definition_from_spec,
    .get_definition = lxc_get_definition,
    .supply_init = lxc_application_supply_init,
    .cut_output = lxc_cut_output,
    .read_output = lxc_application_read_output,
    .redact_definition = lxc_redact_definition,
    .collect_paths_in_use = lxc_collect_paths_in_use,
    .collect_definition_paths = lxc_collect_paths_in_definition,
    .find_unreachable_disks = lxc_find_unreachable_disks,
    .preview_delete = lxc_preview_delete,
    .run_action = lxc_run_action,
    .recover = lxc_recover_interrupted_action,
    .get_mapped_root_uid = lxc_get_mapped_root_uid,
    .create = lxc_create,
    .tune = lxc_application_tune,
    .change = lxc_change_definition,
    .hotplug = lxc_hotplug,
    .set_ports = lxc_nics_handle_start,
    .release_ports = lxc_nics_handle_stop,
    .recover_define = lxc_undo_partial_create,
    .list_volumes = lxc_list_volumes,
    .clone = lxc_clone,
    .reapply_changes = lxc_reboot_reapply_changes,
    .stream = lxc_run_console_or_command,
    .probe_port = lxc_probe_port,
    .find_reached_process_limit = lxc_find_reached_process_limit,
    .roots = &guest_root_ops_lxc,
    .disks = &guest_disks_lxc,
    .mover = &guest_mover_lxc,
    .saver = &guest_saver_lxc,
};
