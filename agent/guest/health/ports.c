#include "agent/guest/health/ports.h"

#include "agent/guest/inventory/settings.h"
#include "agent/guest/inventory/task_target.h"
#include "agent/task/kind.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/firewall/apply.h"
#include "backend/guest/vlan.h"

#include <net/if.h>
#include <string.h>
#include <unistd.h>

enum { IP_SECONDS = 20 };

#define RESTART "shut the guest down and start it again"

#define SET_LINK(error, ...)                                                                   \
    program_run((const char *[]){"ip", "link", "set", "dev", __VA_ARGS__, NULL}, IP_SECONDS,   \
                NULL, error)

/* ---- looking ---- */

static gboolean link_has_entry(const char *link, const char *directory, const char *name)
{
    g_autofree char *path = g_build_filename("/sys/class/net", link, directory, name, NULL);
    return access(path, F_OK) == 0;
}

static gboolean is_link_down(const char *link)
{
    g_autofree char *flags = io_read_text("/sys/class/net/%s/flags", link);
    return flags && !(g_ascii_strtoull(flags, NULL, 16) & IFF_UP);
}

static gboolean is_linux_bridge(const char *link)
{
    return link_has_entry(link, "brif", NULL);
}

static gboolean has_veth_setting(const GuestSpec *live, const GuestNicSpec *nic,
                                 const char *name, const char *value)
{
    if (!live->definition || !strstr(live->definition, value))
        return FALSE;

    g_autofree char *line = g_strdup_printf("^\\h*\\Qlxc.net.%d.veth.%s\\E\\h*=\\h*[\"']?%s",
                                            (int)nic->index, name, value);
    return g_regex_match_simple(line, live->definition, G_REGEX_MULTILINE | G_REGEX_RAW, 0);
}

static gboolean needs_bridge(const GuestSpec *live, const GuestNicSpec *nic)
{
    if (!nic->bridge || !nic->tap || !*nic->tap || nic->disconnect)
        return FALSE;

    /* LXC attaches no routed port to its link. */
    return !has_veth_setting(live, nic, "mode", "router");
}

GuestPortState guest_port_get_state(const GuestSpec *live, const GuestNicSpec *nic)
{
    if (!needs_bridge(live, nic))
        return GUEST_PORT_GOOD;
    if (link_has_entry(nic->bridge, "brif", nic->tap))
        return is_link_down(nic->tap) ? GUEST_PORT_DOWN : GUEST_PORT_GOOD;

    if (!link_has_entry(nic->tap, NULL, NULL))
        return GUEST_PORT_GONE;
    if (!link_has_entry(nic->tap, "master", NULL))
        return GUEST_PORT_DETACHED;

    /* Open vSwitch does not say which of its bridges has a port. */
    if (is_linux_bridge(nic->bridge) && !link_has_entry(nic->bridge, "brif", nic->tap))
        return GUEST_PORT_MOVED;

    return is_link_down(nic->tap) ? GUEST_PORT_DOWN : GUEST_PORT_GOOD;
}

gboolean guest_port_bridge_is_down(const GuestSpec *live, const GuestNicSpec *nic)
{
    return needs_bridge(live, nic) && is_link_down(nic->bridge) && is_linux_bridge(nic->bridge);
}

/* Settings of hand-made guests that a spec does not hold, as libvirt and LXC spell them.
 * Without them a port could reach more than it should. */
static const char *find_foreign_port_setting(const GuestSpec *live, const GuestNicSpec *nic)
{
    if (has_veth_setting(live, nic, "vlan.id", "none"))
        return "veth.vlan.id = none";

    static const char *const settings[] = {"isolated='yes'", "trunk='yes'",
                                           "macTableManager='libvirt'", ".script.up"};
    for (size_t i = 0; live->definition && i < G_N_ELEMENTS(settings); i++)
        if (strstr(live->definition, settings[i]))
            return settings[i];
    return NULL;
}

gboolean guest_port_check_reconnect(const GuestSpec *live, const GuestNicSpec *nic,
                                    GError **error)
{
    if (!link_has_entry(nic->tap, NULL, NULL))
        return wire_fail(error, WIRE_ERROR_STATE, "its port was deleted: " RESTART);
    if (!link_has_entry(nic->bridge, NULL, NULL))
        return wire_fail(error, WIRE_ERROR_STATE, "this node has no bridge %s: create it first",
                         nic->bridge);
    if (!is_linux_bridge(nic->bridge))
        return wire_fail(error, WIRE_ERROR_STATE, "%s is not a Linux bridge: " RESTART,
                         nic->bridge);

    const char *setting = find_foreign_port_setting(live, nic);
    if (setting)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "only a start applies %s of the guest's definition: " RESTART,
                         setting);

    return guest_vlan_check_bridge(nic, error);
}

/* ---- attaching ---- */

static gboolean set_up_port(const char *native, const GuestSpec *live, const GuestNicSpec *nic,
                            GError **error)
{
    if (!SET_LINK(error, nic->tap, "down"))
        return FALSE;
    if (!SET_LINK(error, nic->tap, "master", nic->bridge))
        return FALSE;

    const gboolean has_vlans = nic->vlan || nic->trunks;
    if (has_vlans && !guest_vlan_apply_to_port(nic->tap, nic->vlan, nic->trunks, error))
        return FALSE;

    /* The rules know the bridge by its index, which is new if the bridge is. */
    const gboolean is_filtered =
        firewall_look_up_guest_in_plan(native, NULL) == FIREWALL_PLANNED_HERE;
    if (is_filtered && !firewall_unblock_new_bridge_ports(native, live, error))
        return FALSE;

    if (!SET_LINK(error, nic->tap, "up"))
        return FALSE;

    if (guest_port_get_state(live, nic) != GUEST_PORT_GOOD)
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "its port %s is still down or outside the bridge: see whether another "
                         "program manages it",
                         nic->tap);
    return TRUE;
}

/* The port may lack its VLANs or rules, so it must not come up inside the bridge. */
static gboolean take_port_back(const GuestNicSpec *nic, GError **error)
{
    const gboolean is_inside = link_has_entry(nic->bridge, "brif", nic->tap);
    if (is_inside && !SET_LINK(error, nic->tap, "nomaster"))
        return FALSE;

    return SET_LINK(error, nic->tap, "up");
}

static gboolean attach_port(const char *native, const GuestSpec *live, const GuestNicSpec *nic,
                            const Job *job, GError **error)
{
    if (!guest_port_check_reconnect(live, nic, error))
        return FALSE;

    const gboolean was_up = !is_link_down(nic->tap);
    if (set_up_port(native, live, nic, error))
        return TRUE;

    g_autoptr(GError) failure = NULL;
    if (was_up && !take_port_back(nic, &failure))
        job_warn(job, "the port %s may have stayed down: %s", nic->tap, failure->message);
    return FALSE;
}

gboolean guest_port_reconnect(const char *native, const GuestSpec *live,
                              const GuestNicSpec *nic, const Job *job, GError **error)
{
    if (guest_port_get_state(live, nic) == GUEST_PORT_GOOD)
        return TRUE;

    if (!attach_port(native, live, nic, job, error))
        return wire_fail_prefix(error, "cannot attach net%d to %s: ", (int)nic->index,
                                nic->bridge);

    job_log(job, "net%d is attached to %s again", (int)nic->index, nic->bridge);
    return TRUE;
}

/* ---- the task ---- */

static gboolean check_guest_runs(TaskStart *start, GError **error)
{
    const Guest *guest = guest_of_task(start);
    if (guest_state_is_active(guest->summary->state))
        return TRUE;

    return wire_fail(error, WIRE_ERROR_STATE,
                     "%s %s is not running: its NICs are connected when it starts", guest->id,
                     guest->summary->name);
}

/* Tries every NIC, and fails with the first error. */
static gboolean run_reconnect(const TaskRequest *request, const Job *job, json_t **result,
                              GError **error)
{
    const GuestSettings settings = guest_task_settings_read(request->settings);
    const GuestDriver *driver = guest_driver_for_guest_id(request->object);
    g_autoptr(GuestSpec) live = driver->get_spec(&settings, request->native, FALSE, error);
    if (!live)
        return FALSE;

    gboolean ok = TRUE;
    for (const GuestNicSpec *nic = live->nics; nic; nic = nic->next)
        if (!guest_port_reconnect(request->native, live, nic, job, ok ? error : NULL))
            ok = FALSE;
    return ok;
}

const TaskKind guest_port_task_kinds[] = {
    {.method = "guest.reconnect",
     .lane = TASK_LANE_POWER,
     .check = check_guest_runs,
     .run = run_reconnect},
    {.method = NULL},
};
