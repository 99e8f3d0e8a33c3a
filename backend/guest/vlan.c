#include "backend/guest/vlan.h"

#include "backend/proc/program.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>

enum { BRIDGE_SECONDS = 20 };

/* -1: there is no such file, as for Open vSwitch. */
static gint64 read_number(const char *link, const char *name)
{
    g_autofree char *path = g_build_filename("/sys/class/net", link, name, NULL), *text = NULL;
    return g_file_get_contents(path, &text, NULL, NULL) ? g_ascii_strtoll(text, NULL, 10) : -1;
}

gboolean guest_vlan_check_nic(const GuestNicSpec *nic, GError **error)
{
    if (!nic->vlan || !nic->bridge || read_number(nic->bridge, "bridge/stp_state") < 0 ||
        read_number(nic->bridge, "bridge/vlan_filtering") > 0)
        return TRUE;
    return wire_fail_field(
        error, WIRE_ERROR_STATE, "vlan",
        "net%d has the VLAN tag %d, but the bridge %s is not VLAN-aware: run "
        "'gantry network set %s bridge-vlan-aware=yes'",
        (int)nic->index, (int)nic->vlan, nic->bridge, nic->bridge);
}

gboolean guest_vlans_check(const GuestSpec *spec, GError **error)
{
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next)
        if (!guest_vlan_check_nic(nic, error))
            return FALSE;
    return TRUE;
}

static gboolean change(const char *port, gboolean joins, gint64 tag, GError **error)
{
    g_autofree char *number = g_strdup_printf("%d", (int)tag);
    const char *argv[] = {"bridge", "vlan", joins ? "add" : "del", "dev",      port,
                          "vid",    number, joins ? "pvid" : NULL, "untagged", NULL};
    return program_run(argv, BRIDGE_SECONDS, NULL, error);
}

/* It leaves first, so that it is never in two. */
gboolean guest_vlan_set_port(const char *port, gint64 tag, GError **error)
{
    const char *argv[] = {"bridge", "-json", "vlan", "show", "dev", port, NULL};
    g_autofree char *output = NULL;
    if (!program_run(argv, BRIDGE_SECONDS, &output, error))
        return FALSE;
    g_autoptr(json_t) ports = json_loads(output, 0, NULL);
    const json_t *vlans = json_object_get(json_array_get(ports, 0), "vlans");
    gint64 wanted = tag ? tag : read_number(port, "master/bridge/default_pvid");
    for (size_t i = 0; i < json_array_size(vlans); i++) {
        gint64 other = wire_get_integer(json_array_get(vlans, i), "vlan", wanted);
        if (other != wanted && !change(port, FALSE, other, error))
            return FALSE;
    }
    return wanted <= 0 || change(port, TRUE, wanted, error);
}
