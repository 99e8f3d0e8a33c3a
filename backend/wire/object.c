#include "backend/wire/object.h"

#include "backend/wire/message.h"

#include <string.h>

static const ObjectField node_fields[] = {
    {"id", "string", NULL, "the node's name"},
    {"boot", "integer", "s since 1970", "when the machine started"},
    {"kernel", "string", NULL, "kernel release"},
    {"agent", "string", NULL, "version of gantryd"},
    {"libvirt", "string", NULL, "version of libvirt's daemon"},
    {"qemu", "string", NULL, "version of QEMU"},
    {"lxc", "string", NULL, "version of liblxc"},
    {"kvm", "boolean", NULL, "hardware virtualisation can be used"},
    {"kvm_reason", "string", NULL, "why KVM cannot be used"},
    {"host_uuid", "string", NULL, "the UUID by which libvirt identifies the host"},
    {"cpus", "integer", NULL, "logical processors"},
    {"cpu", "number", "percent", "total CPU usage, 0 to 100"},
    {"cpu_hour", "number", "percent", "average CPU usage over the last hour"},
    {"cpu_peak", "number", "percent", "CPU usage in the busiest minute of the last hour"},
    {"load", "numbers", NULL, "load average over 1, 5 and 15 minutes"},
    {"mem_total", "integer", "bytes", "memory"},
    {"mem_used", "integer", "bytes", "total minus available memory"},
    {"swap_total", "integer", "bytes", "swap"},
    {"swap_used", "integer", "bytes", "swap in use"},
    {"psi_cpu", "number", "percent", "pressure: some tasks waited for CPU, over 10 s"},
    {"psi_mem", "number", "percent", "pressure: some tasks waited for memory, over 10 s"},
    {"psi_io", "number", "percent", "pressure: some tasks waited for I/O, over 10 s"},
    {"net_in", "number", "bytes/s", "received by the physical links"},
    {"net_out", "number", "bytes/s", "sent by the physical links"},
    {"disk_read", "number", "bytes/s", "read from the disks"},
    {"disk_write", "number", "bytes/s", "written to the disks"},
    {"root_total", "integer", "bytes", "size of the root file system"},
    {"root_used", "integer", "bytes", "used space of the root file system"},
    {"updates", "integer", NULL, "packages with an available update; null until apt has lists"},
    {"security_updates", "integer", NULL, "how many of them come from a security source"},
    {"reboot_needed", "boolean", NULL, "a newer kernel is installed, or a package asks for it"},
    {"reboot_reason", "string", NULL, "why a reboot is needed"},
    {"time_offset", "number", "s", "clock offset, if a time service knows it"},
    {"cluster", "string", NULL, "the name of the node's cluster"},
    {"quorate", "boolean", NULL, "the node is in the partition that has quorum"},
    {"maintenance", "boolean", NULL, "the node was drained, and gets no guests"},
    {"members", "integer", NULL, "cluster nodes that this node sees, including itself"},
    {"cluster_size", "integer", NULL, "nodes that the cluster has"},
    {"peers", "objects", NULL,
     "the nodes of the cluster, each with name, addresses, member (whether it is online), and "
     "lost_since if it is not"},
    {"findings_changed", "integer", "s since 1970",
     "when problem.list last changed without a change of an alarm or task"},
    {"console_settings", "integer", NULL,
     "the revision of the cluster-wide console defaults, see cluster.console"},
    {"drivers", "objects", NULL,
     "the guest drivers, each with name, state (ok, stale, absent), since and reason"},
    {NULL, NULL, NULL, NULL},
};

static const ObjectField guest_fields[] = {
    {"id", "string", NULL, "kind/number, as vm/100"},
    {"type", "string", NULL, "vm or ct"},
    {"name", "string", NULL, "the guest's name in libvirt or LXC"},
    {"native", "string", NULL, "libvirt's UUID, or the container's path"},
    {"node", "string", NULL, "the guest's node"},
    {"state", "string", NULL,
     "unknown, stopped, running, paused, starting, stopping, saved, crashed or template"},
    {"reason", "string", NULL, "why it is in that state, in a word or two"},
    {"started", "integer", "s since 1970", "when it was started, if it runs"},
    {"start_cause", "string", NULL, "if it runs, how it was started: 'started by ben'"},
    {"stopped", "integer", "s since 1970", "when it stopped, if it is off and that is known"},
    {"stop_cause", "string", NULL, "with stopped, how it stopped: 'shut down from inside'"},
    {"vcpus", "integer", NULL, "virtual CPUs, or the CPUs that a container may use"},
    {"mem_max", "integer", "bytes", "memory it may use"},
    {"tags", "strings", NULL, "tags, sorted"},
    {"pool", "string", NULL, "the pool that it is in"},
    {"ha", "string", NULL,
     "under high availability: protected, unprotected, recovering, failed or unknown"},
    {"autostart", "boolean", NULL, "starts with the node"},
    {"persistent", "boolean", NULL, "has a saved definition"},
    {"pending", "boolean", NULL, "the saved definition differs from the live one"},
    {"agent", "boolean", NULL, "a guest agent is connected"},
    {"privileged", "boolean", NULL, "a container without user namespace"},
    {"nesting", "boolean", NULL, "a container that may mount /proc and /sys for nested ones"},
    {"image", "string", NULL, "the OCI image of a container that is an application"},
    {"addresses", "strings", NULL, "IP addresses known"},
    {"task", "string", NULL, "the task that is working on the guest, if any"},
    {"interrupted", "integer", "s since 1970",
     "when the guest was found stopped after an outage of its node, until it runs again"},
    {"last_backup", "integer", "s since 1970",
     "when its newest undamaged backup on the node's storages was made; 0: it has none"},
    {"backup_storage", "string", NULL, "the storage of that backup"},
    {"backup_days", "string", NULL,
     "a letter for each of 14 days, oldest first: s saved, f failed, d damaged, - no backup"},
    {"backup_date", "string", NULL, "the last of those days, as YYYY-MM-DD in the node's time"},
    {"disk_used", "integer", "bytes", "space that its volumes occupy, as last measured"},
    {"disk_size", "integer", "bytes", "size of its volumes, unless one has no limit"},
    {"successor", "string", NULL, "the guest that took its place while its node was lost"},
    {"shares_disks", "boolean", NULL, "with successor: both use the same disks"},
    {"site", "string", NULL, "the other site that protects it, or that has taken it over"},
    {"site_state", "string", NULL, "with site: protected, leaving, original or arriving"},
    {"copy_of", "string", NULL, "the name of the guest that this one is a restored copy of"},
    {"snapshot_refusal", "string", NULL,
     "why the storage of a running container allows no snapshot, if that is known"},
    {"snapshot_needs_stop", "boolean", NULL,
     "with snapshot_refusal: whether a snapshot is possible after a shutdown"},
    {"updates", "string", NULL, "its pending updates, if any are known: 12 (3 security)"},
    {"stale_since", "integer", "s since 1970",
     "when the driver last reported on the guest, if the driver is unresponsive or busy with "
     "it"},
    {"cpu", "number", "percent", "CPU usage relative to one CPU; 200 means two CPUs are busy"},
    {"cpu_hour", "number", "percent", "average CPU usage over the last hour"},
    {"cpu_peak", "number", "percent", "CPU usage in the busiest minute of the last hour"},
    {"mem_used", "integer", "bytes", "memory in use, as reported by the guest"},
    {"mem_rss", "integer", "bytes", "memory it occupies on the node"},
    {"disk_read", "number", "bytes/s", "read from its disks"},
    {"disk_write", "number", "bytes/s", "written to its disks"},
    {"disk_ops", "number", "1/s", "operations on its disks"},
    {"net_in", "number", "bytes/s", "received by it"},
    {"net_out", "number", "bytes/s", "sent by it"},
    {"cpu_wait", "number", "percent", "share of the last minute that it waited for a CPU"},
    {"cpu_throttled", "number", "percent", "the part of cpu_wait that its own limit caused"},
    {"disk_wait", "number", "percent", "share of the last minute that it waited for its disks"},
    {"disk_latency", "number", "ms", "time that a disk request took"},
    {"memory_wait", "number", "percent", "share of the last minute that it waited for memory"},
    {"wait", "number", "percent", "its worst wait of the last minute; null while all is well"},
    {"wait_for", "string", NULL, "with wait: cpu, disk or memory"},
    {"waiting", "string", NULL, "those two for people, such as: disk 47%"},
    {"disk_read_total", "integer", "bytes", "read from its disks since it started"},
    {"disk_write_total", "integer", "bytes", "written to its disks since it started"},
    {"net_in_total", "integer", "bytes", "received since it started"},
    {"net_out_total", "integer", "bytes", "sent since it started"},
    {NULL, NULL, NULL, NULL},
};

static const ObjectField storage_fields[] = {
    {"id", "string", NULL, "name of the storage on its node"},
    {"node", "string", NULL, "the storage's node"},
    {"type", "string", NULL, "dir, or the kind of libvirt pool"},
    {"path", "string", NULL, "directory or source"},
    {"filesystem", "string", NULL, "type of the file system"},
    {"shared", "boolean", NULL, "all of its nodes see the same storage"},
    {"state", "string", NULL, "available, inactive, failed or silent"},
    {"reason", "string", NULL, "what is wrong with it"},
    {"total", "integer", "bytes", "size"},
    {"used", "integer", "bytes", "in use"},
    {"backup_used", "integer", "bytes", "an estimate of the space that backups occupy"},
    {"growth", "integer", "bytes",
     "change of used in the last day, or since the agent started"},
    {"full_at", "integer", "s since 1970", "when it will be full, if within 100 days"},
    {"stale_since", "integer", "s since 1970",
     "when the storage last responded, if its state is silent"},
    {NULL, NULL, NULL, NULL},
};

static const ObjectField link_fields[] = {
    {"id", "string", NULL, "name of the link on its node"},
    {"node", "string", NULL, "the link's node"},
    {"type", "string", NULL, "physical, bridge, veth, tap, vlan, bond, loopback or other"},
    {"state", "string", NULL, "up, down or no-carrier"},
    {"mac", "string", NULL, "hardware address"},
    {"mtu", "integer", "bytes", "largest packet"},
    {"master", "string", NULL, "the bridge or bond it is a port of"},
    {"place", "string", NULL,
     "the link's position: its node, then each link from the outermost down to this one, "
     "separated by spaces"},
    {"addresses", "strings", NULL, "addresses with prefix length"},
    {"speed", "integer", "Mbit/s", "speed of a physical link"},
    {"net_in", "number", "bytes/s", "received"},
    {"net_out", "number", "bytes/s", "sent"},
    {"errors", "integer", NULL, "errors and drops since the link was made"},
    {NULL, NULL, NULL, NULL},
};

static const ObjectField task_fields[] = {
    {"id", "string", NULL, "sorts by time, names the node: 20261123T101500.123456-node1"},
    {"node", "string", NULL, "the node that runs the task"},
    {"method", "string", NULL, "the method that was called, e.g. guest.start"},
    {"object", "string", NULL, "the object that the task acts on, e.g. vm/100"},
    {"name", "string", NULL, "that object's name when it began"},
    {"title", "string", NULL, "a human-readable title: Start web"},
    {"owner", "string", NULL, "the user who requested the task"},
    {"state", "string", NULL, "queued, running, done, failed or cancelled"},
    {"progress", "number", "percent", "the task's progress, if known"},
    {"doing", "string", NULL, "the current or last step"},
    {"created", "number", "s since 1970", "when the task was requested"},
    {"started", "number", "s since 1970", "when it began"},
    {"ended", "number", "s since 1970", "when it ended"},
    {"error", "string", NULL, "why it failed"},
    {"reason", "string", NULL, "the error's reason; that of an obstacle may be accepted"},
    {"parent", "string", NULL, "the task that started it, on any node"},
    {"partial", "boolean", NULL, "it failed, since it was done in part; that part stays"},
    {"outcome", "string", NULL, "a human-readable result, once it is done: web started"},
    {"warning", "string", NULL,
     "the warnings in one line; warnings in the result lists them separately"},
    {"label", "string", NULL, "its type and ID in Proxmox VE's API, if that has started it"},
    {"log_size", "integer", "bytes", "the size of the task's log"},
    {"remedy_call", "object", NULL, "what to do about the error: method, params and node"},
    {"output", "string", NULL, "the guest's last lines, for those who may read its log"},
    {NULL, NULL, NULL, NULL},
};

static const ObjectField event_fields[] = {
    {"id", "string", NULL, "sorts by time"},
    {"node", "string", NULL, "the node of the event"},
    {"time", "number", "s since 1970", "when"},
    {"severity", "string", NULL, "info, warning or error"},
    {"object", "string", NULL, "the affected object"},
    {"text", "string", NULL, "what happened"},
    {"code", "string", NULL,
     "task-failed, alarm-raised, alarm-cleared or other; null if it was logged without one"},
    {"who", "string", NULL, "the user who caused the event, if any"},
    {"task", "string", NULL, "the task whose end it reports, if any"},
    {"storages", "strings", NULL, "with task: the storages that its parameters or result name"},
    {"output", "string", NULL, "the guest's last lines, for those who may read its log"},
    {NULL, NULL, NULL, NULL},
};

static const ObjectField alarm_fields[] = {
    {"id", "string", NULL, "stable while the alarm is active"},
    {"node", "string", NULL, "where"},
    {"severity", "string", NULL, "warning or error"},
    {"object", "string", NULL, "the affected object"},
    {"text", "string", NULL, "what is wrong and what to do"},
    {"remedy_call", "object", NULL, "what to do: method, params and node"},
    {"since", "integer", "s since 1970", "when it began"},
    {"output", "string", NULL, "the guest's last lines, for those who may read its log"},
    {NULL, NULL, NULL, NULL},
};

/* Guests of unreachable nodes; a guest list contains only the node's own guests. */
static const ObjectField lost_guest_fields[] = {
    {"id", "string", NULL, "kind/number of a guest whose node is offline"},
    {"type", "string", NULL, "vm or ct"},
    {"name", "string", NULL,
     "the guest's name; this and all other fields are the last known values"},
    {"native", "string", NULL, "libvirt's UUID, or the container's path"},
    {"node", "string", NULL, "the offline node"},
    {"state", "string", NULL, "the last known state, as for a guest"},
    {"tags", "strings", NULL, "tags, sorted"},
    {"pool", "string", NULL, "the pool that it is in"},
    {NULL, NULL, NULL, NULL},
};

static const struct {
    const char *name;
    const ObjectField *fields;
} kinds[OBJECT_KIND_COUNT] = {
    [OBJECT_NODE] = {"node", node_fields},
    [OBJECT_GUEST] = {"guest", guest_fields},
    [OBJECT_STORAGE] = {"storage", storage_fields},
    [OBJECT_LINK] = {"link", link_fields},
    [OBJECT_TASK] = {"task", task_fields},
    [OBJECT_EVENT] = {"event", event_fields},
    [OBJECT_ALARM] = {"alarm", alarm_fields},
    [OBJECT_LOST_GUEST] = {"lost_guest", lost_guest_fields},
};

const char *object_kind_name(ObjectKind kind)
{
    return (unsigned)kind < OBJECT_KIND_COUNT ? kinds[kind].name : "?";
}

bool object_kind_from_name(const char *name, ObjectKind *out)
{
    for (int i = 0; name && i < OBJECT_KIND_COUNT; i++) {
        if (strcmp(kinds[i].name, name) == 0) {
            *out = (ObjectKind)i;
            return true;
        }
    }
    return false;
}

const ObjectField *object_kind_fields(ObjectKind kind)
{
    return (unsigned)kind < OBJECT_KIND_COUNT ? kinds[kind].fields : NULL;
}

json_t *object_find_guest_boot_disk(const json_t *disks, const char *member)
{
    json_t *found = NULL;
    JSON_EACH (disk, disks)
        if (g_str_equal(wire_get_string(disk, member, ""), "disk") &&
            (!found || wire_get_integer(disk, "boot", G_MAXINT64) <
                           wire_get_integer(found, "boot", G_MAXINT64)))
            found = disk;
    return found;
}
