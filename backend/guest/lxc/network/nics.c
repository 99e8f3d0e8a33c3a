#include "backend/guest/lxc/network/nics.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/guest/lxc/network/network.h"
#include "backend/guest/lxc/network/ports.h"
#include "backend/guest/lxc/process.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/spec/fields.h"
#include "backend/wire/message.h"

#include <net/if.h>
#include <unistd.h>

#define RECORDS   "/run/gantry-nics"
#define PORT_NAME "veth%dn%d" /* of a hotplugged NIC: init's PID and the index */

/* ---- the record ---- */

/* monitor, init: from format_process_identity(). changed: a bit for each recorded index. boot,
 * live: specs with those NICs as the monitor creates them, and as they are. ports: the live
 * NICs' ports by index. placeholders: bridges that exist only during a reboot. */
/* clang-format off */
#define RECORD_FILE(X)                                                                         \
    X(TEXT, monitor) X(TEXT, init) X(INTEGER, changed) X(JSON, boot) X(JSON, live)             \
    X(JSON, ports) X(STRINGS, placeholders)
WIRE_STRUCT(RecordFile, record_file, RECORD_FILE)
/* clang-format on */

typedef struct {
    char *path;
    json_t *json; /* the file's content, or NULL */
    guint64 changed;
    GuestSpec *boot, *live; /* never NULL */
} HotplugRecord;

static void nic_hotplug_record_clear(HotplugRecord *record)
{
    g_free(record->path);
    json_decref(record->json);
    guest_spec_free(record->boot);
    guest_spec_free(record->live);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(HotplugRecord, nic_hotplug_record_clear)

typedef enum { OF_INIT, OF_MONITOR, OF_ANY } ProcessKind;

/* Identifies init or its monitor, even if the PID is reused. NULL if there is none. */
static char *format_process_identity(pid_t init, ProcessKind owner)
{
    LxcProcess process;
    if (!lxc_process_read_stat(init, &process) ||
        (owner == OF_MONITOR && !lxc_process_read_stat(process.parent, &process)))
        return NULL;
    return g_strdup_printf("%d:%" G_GUINT64_FORMAT, (int)process.pid, process.start_ticks);
}

static GuestSpec *read_nics(const json_t *json)
{
    GuestSpec *spec = json ? guest_spec_from_json(GUEST_KIND_CT, json, NULL) : NULL;
    return spec ? spec : guest_spec_new(GUEST_KIND_CT);
}

/* Loads the record of hotplugged NICs; empty if written for another init or monitor. */
static HotplugRecord hotplug_record_load(const char *native, pid_t init, ProcessKind owner)
{
    HotplugRecord record = {g_strconcat(RECORDS, native, NULL)};
    record.json = json_load_file(record.path, 0, NULL);
    g_autofree char *key =
        record.json && owner != OF_ANY ? format_process_identity(init, owner) : NULL;
    RecordFile file = record_file(record.json);
    if (owner != OF_ANY && g_strcmp0(key, owner == OF_INIT ? file.init : file.monitor) != 0)
        file = (RecordFile){0};

    record.changed = (guint64)file.changed;
    record.boot = read_nics(file.boot);
    record.live = read_nics(file.live);
    for (GuestNicSpec *nic = record.live->nics; nic; nic = nic->next)
        nic->tap = guest_spec_strdup(
            record.live, json_string_value(json_array_get(file.ports, (size_t)nic->index)));
    return record;
}

static gboolean write_file(const char *path, const json_t *json, GError **error)
{
    g_autofree char *directory = g_path_get_dirname(path), *text = json_dumps(json, 0);
    (void)g_mkdir_with_parents(directory, 0700);
    return io_replace_path(path, text, -1, 0600, NULL) ||
           wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot write %s", path);
}

static gboolean save_hotplugged_nics(const HotplugRecord *record, pid_t init, GError **error)
{
    g_autofree char *monitor = format_process_identity(init, OF_MONITOR),
                    *own = format_process_identity(init, OF_INIT);
    g_autoptr(json_t) boot = guest_spec_to_json(record->boot),
                      live = guest_spec_to_json(record->live), ports = json_array();
    for (int index = 0; index < GUEST_NICS_MAX; index++) {
        const GuestNicSpec *nic = guest_spec_nic(record->live, index);
        wire_array_add(ports, nic ? nic->tap : NULL);
    }

    g_autoptr(json_t) json = record_file_json(
        &(RecordFile){monitor, own, (gint64)record->changed, boot, live, ports});
    return write_file(record->path, json, error);
}

/* Replaces the NIC at index with a copy of nic, or removes it if nic is NULL. */
static void replace_nic(GuestSpec *spec, int index, const GuestNicSpec *nic)
{
    GuestNicSpec **link = &spec->nics;
    guest_spec_remove_device(spec, guest_spec_nic(spec, index));
    if (!nic)
        return;

    GuestNicSpec *copy = guest_spec_own_pointer(spec, g_new0(GuestNicSpec, 1));
    for (const WireMember *field = guest_spec_part_nic.fields; field->name; field++)
        (void)guest_field_set(spec, field, copy, guest_field_get(field, nic));
    copy->source = copy->bridge;
    copy->tap = guest_spec_strdup(spec, nic->tap);

    while (*link && (*link)->index < index)
        link = &(*link)->next;
    copy->next = *link;
    *link = copy;
}

static gboolean has_bit(guint64 bits, int index)
{
    return (bits >> index & 1) != 0;
}

void lxc_nics_merge_hotplugged(const char *native, pid_t init, GuestSpec *spec)
{
    g_auto(HotplugRecord) record = hotplug_record_load(native, init, OF_INIT);
    for (int index = 0; index < GUEST_NICS_MAX; index++)
        if (has_bit(record.changed, index))
            replace_nic(spec, index, guest_spec_nic(record.live, index));
}

/* ---- changing NICs ---- */

typedef struct {
    pid_t init;
    GuestSpec *live;     /* the current NIC configuration, updated after each step */
    const GuestSpec *to; /* the desired NIC configuration */
    LxcHandle *handle;   /* NULL before init runs */
    const Job *job;
    const char *config; /* the container's configuration; set only before init runs */
} Transition;

static gboolean needs_address_change(const GuestNicSpec *now, const GuestNicSpec *next)
{
    /* A DHCP lease is valid only for its network and MAC address. */
    const gboolean moves = !now || g_strcmp0(now->bridge, next->bridge) != 0 ||
                           now->vlan != next->vlan || lxc_ports_has_new_static_mac(now, next);
    for (GuestIpFamily family = 0; family < GUEST_IP_FAMILIES; family++) {
        const GuestIp old = guest_nic_ip(now, family), new = guest_nic_ip(next, family);
        if (old.mode != new.mode || g_strcmp0(old.address, new.address) != 0 ||
            g_strcmp0(old.gateway, new.gateway) != 0)
            return TRUE;
        if (moves && new.mode && !new.address)
            return TRUE;
    }
    return FALSE;
}

/* Returns whether Gantry must assign the IP address. During a boot the container's network
 * manager does that, unless LXC is configured to assign it. */
static gboolean must_assign_address(const Transition *change, gint64 index,
                                    GuestIpFamily family)
{
    g_autofree char *key =
        g_strdup_printf("lxc.net.%d.ipv%d.address", (int)index, family == GUEST_IPV6 ? 6 : 4);
    return change->handle || lxc_config_has(change->config, key);
}

/* The network manager acts first, since ifup fails if an address is already there. Static
 * addresses are then set from the node, so that they hold whatever the manager does. */
static gboolean change_nic_ip_addresses(const Transition *change, const GuestNicSpec *now,
                                        const GuestNicSpec *next, GError **error)
{
    if (now && change->handle)
        lxc_network_stop_nic(change->handle, change->live, now, change->job);
    for (GuestIpFamily family = 0; now && family < GUEST_IP_FAMILIES; family++)
        lxc_ports_remove_ip_in_container(change->init, now, family);

    if (change->handle)
        lxc_network_start_nic(change->handle, next, change->job);
    if (!lxc_ports_set_guest_link_up(change->init, next, error))
        return FALSE;

    for (GuestIpFamily family = 0; family < GUEST_IP_FAMILIES; family++)
        if (must_assign_address(change, next->index, family) &&
            !lxc_ports_add_ip_in_container(change->init, next, family, error))
            return FALSE;
    return TRUE;
}

static gboolean can_keep_veth(const GuestNicSpec *now, const GuestNicSpec *next)
{
    if (!next || !now->tap || !if_nametoindex(now->tap))
        return FALSE;
    return !next->ifname || g_str_equal(lxc_ports_guest_ifname(now), next->ifname);
}

/* Removes the NIC if it is not wanted, gets another name, or was deleted in the container. */
static gboolean unplug_obsolete_nic(const Transition *change, int index, GError **error)
{
    const GuestNicSpec *now = guest_spec_nic(change->live, index),
                       *next = guest_spec_nic(change->to, index);
    if (next && !lxc_ports_check_bridge(now, next, error))
        return FALSE;
    if (!now || can_keep_veth(now, next))
        return TRUE;

    if (change->handle)
        lxc_network_stop_nic(change->handle, change->live, now, change->job);
    if (!lxc_ports_unplug_veth(now, error))
        return FALSE;
    replace_nic(change->live, index, NULL);
    return TRUE;
}

static gboolean plug_or_change_nic(const Transition *change, int index, GError **error)
{
    const GuestNicSpec *now = guest_spec_nic(change->live, index),
                       *wanted = guest_spec_nic(change->to, index);
    if (!wanted)
        return TRUE;

    g_autofree char *port =
        now ? g_strdup(now->tap) : g_strdup_printf(PORT_NAME, (int)change->init, index);
    GuestNicSpec next = *wanted;
    next.tap = port;
    next.ifname = next.ifname || !now ? next.ifname : now->ifname;

    if (now && !lxc_ports_reconfigure_veth(change->init, now, &next, error))
        return FALSE;
    if (!now && !lxc_ports_plug(change->init, &next, error))
        return FALSE;

    const gboolean done =
        !needs_address_change(now, &next) || change_nic_ip_addresses(change, now, &next, error);
    if (!done) /* the IP addresses are unknown: record none, so the change stays pending */
        next.address = next.address6 = next.gateway = next.gateway6 = NULL;
    replace_nic(change->live, index, &next);
    return done;
}

typedef gboolean (*NicStep)(const Transition *change, int index, GError **error);

/* Returns a bitmask of the NICs for which the step failed, and sets the error of the first. */
static guint64 run_step_for_nics(const Transition *change, NicStep step, guint64 indexes,
                                 GError **error)
{
    guint64 failed = 0;
    for (int index = 0; index < GUEST_NICS_MAX; index++) {
        GError **first = failed ? NULL : error;
        if (!has_bit(indexes, index) || step(change, index, first))
            continue;

        g_prefix_error(first, "cannot change net%d of the running container: ", index);
        failed |= (guint64)1 << index;
    }
    return failed;
}

/* Unplugs first, since another NIC may reuse the name. Returns a bitmask of failed NICs. */
static guint64 apply_nic_changes(const Transition *change, guint64 indexes, GError **error)
{
    guint64 failed = run_step_for_nics(change, unplug_obsolete_nic, indexes, error);
    failed |=
        run_step_for_nics(change, plug_or_change_nic, indexes & ~failed, failed ? NULL : error);
    return failed;
}

static gboolean nic_differs(const GuestNicSpec *old, const GuestNicSpec *nic)
{
    if (!old || !nic)
        return old != nic;
    const WireMember *field = guest_spec_part_nic.fields;
    while (field->name && !guest_field_differs(field, old, nic))
        field++;
    return field->name != NULL;
}

static gboolean is_veth_or_absent(const GuestNicSpec *nic)
{
    return !nic || g_strcmp0(nic->connection, "veth") == 0;
}

/* Records a NIC before its first live change. LXC's monitor does not track `rate` and
 * `disconnect`, so `running` has their new values, and only `old` has the current ones. */
static void add_nic_to_hotplug_record(HotplugRecord *record, int index,
                                      const GuestNicSpec *running, const GuestNicSpec *old)
{
    record->changed |= (guint64)1 << index;
    replace_nic(record->boot, index, running);
    replace_nic(record->live, index, running);

    GuestNicSpec *boot = guest_spec_nic(record->boot, index),
                 *live = guest_spec_nic(record->live, index);
    if (!boot || !live)
        return;

    GUEST_UNSET(boot, rate);
    GUEST_UNSET(boot, disconnect);
    live->rate = old ? old->rate : 0;
    live->disconnect = old && old->disconnect;
}

gboolean lxc_nics_hotplug(LxcHandle *handle, const GuestSpec *running, const GuestSpec *old,
                          const GuestSpec *saved, const Job *job, GError **error)
{
    g_autofree char *native = g_build_filename(handle->config_path, handle->name, NULL);
    const pid_t init = handle->init_pid(handle);
    g_auto(HotplugRecord) record = hotplug_record_load(native, init, OF_INIT);

    guint64 indexes = 0;
    for (int index = 0; index < GUEST_NICS_MAX; index++) {
        const GuestNicSpec *now = guest_spec_nic(running, index),
                           *before = guest_spec_nic(old, index),
                           *next = guest_spec_nic(saved, index);
        if (!nic_differs(before, next) || !is_veth_or_absent(now) || !is_veth_or_absent(next))
            continue;
        indexes |= (guint64)1 << index;
        if (!has_bit(record.changed, index))
            add_nic_to_hotplug_record(&record, index, now, before);
    }
    if (!indexes)
        return TRUE;
    if (!lxc_ports_require_private_netns(init, error))
        return FALSE;
    const guint64 failed =
        apply_nic_changes(&(Transition){init, record.live, saved, handle, job}, indexes, error);
    return save_hotplugged_nics(&record, init, failed ? NULL : error) && !failed;
}

/* ---- reboots ---- */

static void remove_placeholder_bridges(const HotplugRecord *record)
{
    STRINGS_EACH (bridge, record_file(record->json).placeholders)
        lxc_ports_delete_link(bridge);
}

/* After a reboot, reapplies the live NIC changes. A NIC that cannot be changed is removed until
 * the next start: the container must boot, but not on its former network. */
static gboolean reapply_nic_changes(HotplugRecord *record, const GuestSpec *spec, pid_t init,
                                    GError **error)
{
    g_autoptr(GuestSpec) wanted = g_steal_pointer(&record->live);
    record->live = guest_spec_copy(record->boot);
    for (GuestNicSpec *nic = record->live->nics; nic; nic = nic->next)
        nic->tap = guest_spec_own_pointer(record->live, lxc_ports_find_host_veth(init, nic));

    const guint64 failed =
        apply_nic_changes(&(Transition){init, record->live, wanted, .config = spec->definition},
                          record->changed, NULL);

    for (const GuestNicSpec *nic = record->live->nics; nic; nic = nic->next)
        if (has_bit(failed, (int)nic->index) && lxc_ports_unplug_veth(nic, NULL))
            guest_spec_remove_device(record->live, nic);
    return save_hotplugged_nics(record, init, error);
}

/* Cleans up after a run whose post-stop hook has not come yet. Only the ports named after its
 * init are deleted: a name from lxc.net.N.veth.pair belongs to the new run by now. */
static void discard_record_of_earlier_run(const char *native)
{
    g_auto(HotplugRecord) record = hotplug_record_load(native, 0, OF_ANY);
    const int init = (int)g_ascii_strtoll(record_file(record.json).init, NULL, 10);
    for (const GuestNicSpec *nic = record.live->nics; nic; nic = nic->next) {
        g_autofree char *port = g_strdup_printf(PORT_NAME, init, (int)nic->index);
        if (g_strcmp0(nic->tap, port) == 0)
            (void)lxc_ports_unplug_veth(nic, NULL);
    }

    (void)unlink(record.path);
}

gboolean lxc_nics_handle_start(const char *native, const GuestSpec *spec, pid_t init,
                               GError **error)
{
    g_auto(HotplugRecord) record = hotplug_record_load(native, init, OF_MONITOR);
    remove_placeholder_bridges(&record);
    if (!record.changed)
        discard_record_of_earlier_run(native);
    return (!record.changed || reapply_nic_changes(&record, spec, init, error)) &&
           lxc_ports_apply_rate_and_link(spec, init, error);
}

void lxc_nics_handle_stop(const char *native, gboolean reboots)
{
    g_auto(HotplugRecord) record = hotplug_record_load(native, 0, OF_ANY);
    g_autoptr(json_t) placeholders = json_array();

    /* LXC runs this hook after the container counts as stopped. If it has been started again,
     * the record and the ports' names may be those of the new run. */
    if (!reboots && lxc_monitor_is_listening(native))
        return;

    /* Do this before the slow steps, during which a new run may write its record. */
    if (!reboots || !record.json)
        (void)unlink(record.path);
    remove_placeholder_bridges(&record);

    /* Delete the hotplugged ports too; LXC deletes only its own. They would last as long as the
     * network namespace, which any process can keep alive, and still answer for their
     * addresses. */
    for (const GuestNicSpec *nic = record.live->nics; nic; nic = nic->next)
        (void)lxc_ports_unplug_veth(nic, NULL);

    if (!reboots || !record.json)
        return;

    /* Create placeholders for deleted bridges: LXC's monitor still uses the old NICs, and would
     * fail to boot the container. */
    for (const GuestNicSpec *nic = record.boot->nics; nic; nic = nic->next)
        if (nic->bridge && !if_nametoindex(nic->bridge) && lxc_ports_create_bridge(nic->bridge))
            wire_array_add(placeholders, nic->bridge);
    (void)json_object_set(record.json, "placeholders", placeholders);
    (void)write_file(record.path, record.json, NULL);
}
