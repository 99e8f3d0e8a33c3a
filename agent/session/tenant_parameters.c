#include "agent/session/tenant_parameters.h"

#include "backend/base/each.h"
#include "backend/base/error.h"

/* Both lists are separated by spaces. `guest` needs no entry, since the caller's role on it is
 * always checked; nor does a parameter with WireParameter.admin. */
typedef struct {
    const char *method, *open, *closed;
} TenantParameters;

#define NIC     "bridge model mac mtu rate disconnect address gateway address6 gateway6 "
#define DISK_IO "cache discard ssd read_bps write_bps read_iops write_iops "
#define HARDWARE                                                                               \
    "ostype sockets cores cpu cpulimit cpuunits memory balloon swap numa bios secureboot tpm " \
    "balloon_min machine machine_type scsi_controller vga serial agent rng iothread "
#define SYSTEM                                                                                 \
    "nameserver searchdomain user password sshkeys shell upgrade userdata check timezone "
#define APPLICATION                                                                            \
    "env env_file entrypoint command run_as workdir stop_signal restart share_data "
#define BACKUP                                                                                 \
    "storage notes chunk_size full full_days freeze_timeout no_freeze mode stop_timeout "      \
    "format exclude_disks exclude_paths bandwidth test_timeout "
#define RESTORE                                                                                \
    "backup name number over to disks drop_snapshots same_macs hostname unprivileged unique "  \
    "old_settings "                                                                            \
    "replace_disks salvage bandwidth storage "
#define CLONE                                                                                  \
    "name snapshot target storage format linked start number address address6 hostname "       \
    "gateway gateway6 "
#define UPDATE                                                                                 \
    "template trial timeout leave_data force require_check reboot restart keep if_possible "
#define OF_NODE "vlan affinity hostnodes hugepages nesting fuse keyctl "

static const TenantParameters table[] = {
    /* The methods of pool_roles.c. */
    {"guest.create",
     .open = NIC DISK_IO HARDWARE SYSTEM APPLICATION
     "type name start onboot unprivileged number pool tags "
     "image iso press_key template storage disk format volume bus spec",
     .closed = OF_NODE},
    {"guest.configure",
     .open = NIC DISK_IO HARDWARE SYSTEM APPLICATION
     "digest seed boot hotplug vcpus revert unset unset_env",
     .closed = OF_NODE},
    {"guest.nic_add", .open = NIC "queues", .closed = "vlan no_firewall"},
    {"guest.nic_set", .open = NIC "nic queues unset", .closed = "vlan no_firewall"},
    {"guest.nic_remove", .open = "nic"},
    {"guest.delete", .open = "confirm disks all_disks owned_only unused unschedule purge"},
    {"guest.removal", .open = "disks all_disks owned_only unused"},
    {"guest.shell", .open = "rows columns"},
    {"guest.exec", .open = "command timeout framed"},
    {"guest.start", .open = "paused"},
    {"guest.shutdown", .open = "timeout then if_running"},
    {"guest.stop", .open = "if_running"},
    {"guest.reboot", .open = "timeout apply"},
    {"guest.sendkey", .open = "keys hold"},
    {"guest.console", .open = "rows columns take what"},
    {"guest.logs", .open = "lines cursor"},
    {"guest.journal", .open = "lines cursor"},
    {"guest.processes", .open = "limit"},
    {"guest.snapshot", .open = "name memory description"},
    {"guest.rollback", .open = "snapshot start discard_newer old_settings"},
    {"guest.snapshot_delete", .open = "snapshot"},
    {"guest.snapshot_set", .open = "snapshot description"},
    {"snapshot.protect", .open = "snapshot off"},
    {"snapshot.drop", .open = "job until"},
    {"action.run", .open = "work guests parallel in_turn title"},
    {"task.sequence", .open = "title steps"},
    {"guest.clone", .open = CLONE},
    {"guest.clone_plan", .open = CLONE},
    {"guest.change", .open = "spec digest password live"},
    {"guest.rename", .open = "name"},
    {"guest.disk_add", .open = "size storage format bus path label copy"},
    {"guest.disk_import", .open = "image storage format bus label"},
    {"guest.disk_attach", .open = "volume bus path label"},
    {"guest.disk_detach", .open = "disk"},
    {"guest.disk_resize", .open = "disk size grow"},
    {"guest.disk_set", .open = DISK_IO "disk bus aio unset"},
    {"guest.disk_backup", .open = "disk state"},
    {"guest.drive_add", .open = "iso label"},
    {"guest.insert", .open = "iso drive"},
    {"guest.eject", .open = "drive"},
    {"guest.set",
     .open = "tags add_tags remove_tags notes description pool protection revision"},
    {"guest.set_plan",
     .open = "tags add_tags remove_tags notes description pool protection revision"},
    {"guest.autostart", .open = "enable order delay without_quorum"},
    {"guest.template", .open = "off"},
    {"guest.agent", .open = "command arguments"},
    {"volume.delete", .open = "volume confirm inserted"},
    {"backup.run", .open = BACKUP, .closed = "namespace scratch"},
    {"backup.all", .open = BACKUP "guests except tags pools parallel",
     .closed = "namespace scratch"},
    {"backup.restore", .open = RESTORE, .closed = "trust"},
    {"backup.restore_plan", .open = RESTORE, .closed = "trust"},
    {"backup.config", .open = "backup storage"},
    {"backup.files", .open = "backup path from itself pattern cursor once storage"},
    {"backup.read", .open = "backup path once storage"},
    {"backup.restore_file", .open = "backup path storage", .closed = "trust"},
    {"guest.files", .open = "path from itself pattern cursor"},
    {"guest.read", .open = "path"},
    {"undo.file", .open = "path kept"},
    {"backup.get", .open = "backup path no_tar storage"},
    {"backup.set", .open = "backup notes storage"},
    {"backup.delete", .open = "backup storage"},
    {"firewall.add", .open = "target rule at digest client"},
    {"firewall.set", .open = "target pos rule enabled to digest client"},
    {"firewall.remove", .open = "target pos digest client"},
    {"firewall.enable", .open = "target digest client"},
    {"firewall.disable", .open = "target digest client"},
    {"firewall.option", .open = "target options digest client"},
    {"firewall.alias_add", .open = "target name address comment rename digest client"},
    {"firewall.alias_remove", .open = "target name digest client"},
    {"firewall.ipset_add", .open = "target name addresses comment rename digest client"},
    {"firewall.ipset_remove", .open = "target name addresses digest client"},
    {"task.cancel", .open = "task"},
    {"guest.revert", .open = "items"},
    {"guest.update", .open = UPDATE},
    {"guest.update_plan", .open = UPDATE},
    {"undo.guest", .open = "change"},
    {"undo.run", .open = "of entry method redo brief"},
    {"guest.enroll_keys", .open = "bitlocker_suspended"},
    {"guest.tune", .open = "keep plan"},
    {"image.put", .open = "image storage size checksum replace keep_case"},
    {"user.set", .open = "user sshkeys", .closed = "shell comment role pool guest guests"},

    /* The methods of privacy.c, whose replies are filtered. */
    {"watch.open", .open = "kinds"},
    {"watch.close", .open = "watch"},
    {"stream.resize", .open = "stream rows columns"},
    {"stream.wait", .open = "stream"},
    {"token.add", .open = "name user role days"},
    {"token.set", .open = "name user role days"},
    {"token.remove", .open = "name user"},
    {"node.history", .open = "span since step former"},
    {"guest.place_new", .open = "type memory storage bridge image iso template vlan here"},
    {"guest.show", .open = "brief"},
    {"guest.spec", .open = "snapshot"},
    {"guest.definition", .open = "saved"},
    {"guest.rollback_plan", .open = "snapshot start old_settings"},
    {"guest.agent_info", .open = "command"},
    {"session.ping", .open = "with_revision"},
    {"task.show", .open = "task"},
    {"task.log", .open = "task offset"},
    {"problem.list", .open = "tasks"},
    {"task.seen", .open = "task"},
    {"task.label", .open = "task label"},
    {"task.wait", .open = "task timeout"},
    {"firewall.list", .open = "target hits"},
    {"firewall.status", .open = "ways"},
    {"firewall.drops", .open = "target"},
    {"guest.list", .open = "fields rows"},
    {"guest.why", .open = "at"},
    {"guest.updates", .open = "guests packages"},
    {"guest.history", .open = "kind limit"},
    {"undo.last", .open = "entry method redo"},
    {"cluster.guests", .open = "node search named"},
    {"pool.usage", .open = "pool"},
    {"task.list", .open = "limit brief"},
    {"event.list", .open = "limit"},
    {"backup.list", .open = "of storage brief"},
    {"snapshot.list", .open = "of job"},
    {"replica.list", .open = "here"},
    {"volume.list", .open = "storage unused"},
    {"storage.show", .open = "storage"},
    {"vnet.addresses", .open = "vnet"},
    {"vnet.forwards", .open = "vnet"},
};

static gboolean list_has(const char *list, const char *name)
{
    SPLIT_EACH (word, list, " ")
        if (g_str_equal(word, name))
            return TRUE;
    return FALSE;
}

TenantParameterRule tenant_parameters_find_rule(const WireMethod *method,
                                                const WireParameter *parameter)
{
    TenantParameters row = {0};
    for (size_t i = 0; !row.method && i < G_N_ELEMENTS(table); i++)
        if (g_str_equal(table[i].method, method->name))
            row = table[i];

    if (parameter->admin || list_has(row.closed, parameter->name))
        return TENANT_PARAMETER_CLOSED;
    if (g_str_equal(parameter->name, "guest") || list_has(row.open, parameter->name))
        return TENANT_PARAMETER_OPEN;
    return TENANT_PARAMETER_UNDECIDED;
}

static gboolean is_allowed(const WireMethod *method, const WireParameter *parameter,
                           const json_t *value)
{
    const TenantParameterRule rule = tenant_parameters_find_rule(method, parameter);
    if (rule != TENANT_PARAMETER_OPEN)
        return rule == TENANT_PARAMETER_CLOSED && json_is_false(value);

    if (g_str_equal(parameter->name, "unprivileged"))
        return json_is_true(value);
    if (g_str_equal(parameter->name, "format")) /* an archive does not record its owner */
        return g_strcmp0(json_string_value(value), "vzdump") != 0;
    return TRUE;
}

gboolean tenant_parameters_check(const Request *request, const char *pool, GError **error)
{
    for (const WireParameter *row = request->method->parameters; row && row->name; row++) {
        const json_t *value = json_object_get(request->params, row->name);
        if (value && !is_allowed(request->method, row, value))
            return wire_fail_field(
                error, WIRE_ERROR_NOT_ALLOWED, row->name,
                "this value of %s needs the role admin in the whole cluster, and %s "
                "has it only on the pool %s",
                row->name, request->user, pool && *pool ? pool : "or guest");
    }
    return TRUE;
}
