#include "backend/guest/vlan.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/guest/spec/list_syntax.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"

#include <stdio.h>

enum { BRIDGE_SECONDS = 20 };

/* Returns -1 if the file does not exist, as for Open vSwitch. */
static gint64 read_link_sysfs_number(const char *link, const char *name)
{
    g_autofree char *text = io_read_text("/sys/class/net/%s/%s", link, name);
    return text ? g_ascii_strtoll(text, NULL, 10) : -1;
}

gboolean guest_vlan_check_bridge(const GuestNicSpec *nic, GError **error)
{
    if (nic->trunks &&
        (!nic->bridge || read_link_sysfs_number(nic->bridge, "bridge/vlan_filtering") <= 0))
        return wire_fail_remedy(
            error,
            REMEDY("network.set", "network", nic->bridge, "options", "bridge-vlan-aware=yes"),
            WIRE_ERROR_STATE, "trunks",
            "net%d has trunks, which need a VLAN-aware Linux bridge: run "
            "'gantry network set %s bridge-vlan-aware=yes'",
            (int)nic->index, nic->bridge ? nic->bridge : "BRIDGE");
    if (!nic->vlan || !nic->bridge ||
        read_link_sysfs_number(nic->bridge, "bridge/stp_state") < 0 ||
        read_link_sysfs_number(nic->bridge, "bridge/vlan_filtering") > 0)
        return TRUE;
    return wire_fail_remedy(
        error,
        REMEDY("network.set", "network", nic->bridge, "options", "bridge-vlan-aware=yes"),
        WIRE_ERROR_STATE, "vlan",
        "net%d has the VLAN tag %d, but the bridge %s is not VLAN-aware: run "
        "'gantry network set %s bridge-vlan-aware=yes'",
        (int)nic->index, (int)nic->vlan, nic->bridge, nic->bridge);
}

gboolean guest_vlans_check(const GuestSpec *spec, GError **error)
{
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next)
        if (!guest_vlan_check_bridge(nic, error))
            return FALSE;
    return TRUE;
}

static void append_vlan_command(GString *batch, const char *verb, const char *port,
                                gint64 first, gint64 last, const char *flags)
{
    g_string_append_printf(batch, "vlan %s dev %s vid %d", verb, port, (int)first);
    if (last > first)
        g_string_append_printf(batch, "-%d", (int)last);
    g_string_append_printf(batch, "%s\n", flags);
}

/* Writes ranges, since a trunk may have thousands of VLANs. */
static void append_vlan_commands(GString *batch, const char *verb, const char *port,
                                 const GuestVlans *vlans)
{
    for (int first = 1, last = 1; first <= GUEST_VLAN_MAX; first = ++last) {
        while (last < GUEST_VLAN_MAX && vlans->has[last + 1] == vlans->has[first])
            last++;
        if (vlans->has[first])
            append_vlan_command(batch, verb, port, first, last, "");
    }
}

/* Removes the old VLANs first, so that the port is never in the old and new ones at once. */
gboolean guest_vlan_apply_to_port(const char *port, gint64 tag, const char *trunks,
                                  GError **error)
{
    const char *argv[] = {"bridge", "-json", "vlan", "show", "dev", port, NULL};
    g_autofree char *output = NULL;
    if (!program_run(argv, BRIDGE_SECONDS, &output, error))
        return FALSE;

    g_autoptr(json_t) ports = json_loads(output, 0, NULL);
    const json_t *vlans = json_object_get(json_array_get(ports, 0), "vlans");
    gint64 wanted = tag ? tag : read_link_sysfs_number(port, "master/bridge/default_pvid");
    GuestVlans tagged, left = {0};
    g_autoptr(GString) batch = g_string_new(NULL);
    (void)guest_vlans_parse(trunks, &tagged);

    JSON_EACH (one, vlans) {
        gint64 first = MAX(wire_get_integer(one, "vlan", 1), 1);
        gint64 last = MIN(wire_get_integer(one, "vlanEnd", first), GUEST_VLAN_MAX);
        for (gint64 other = first; other <= last; other++)
            left.has[other] = other != wanted && !tagged.has[other];
    }
    if (wanted > 0 && wanted <= GUEST_VLAN_MAX)
        tagged.has[wanted] = FALSE;

    append_vlan_commands(batch, "del", port, &left);
    append_vlan_commands(batch, "add", port, &tagged);
    if (wanted > 0)
        append_vlan_command(batch, "add", port, wanted, wanted, " pvid untagged");
    return program_run_with_input((const char *const[]){"bridge", "-batch", "-", NULL},
                                  batch->str, BRIDGE_SECONDS, NULL, error);
}

int guest_vlans_trunk_command_main(int argc, char **argv)
{
    g_autoptr(GError) error = NULL;
    GuestVlans vlans;
    if (argc != 3) {
        (void)fputs("usage: gantryd trunk PORT VLANS\n", stderr);
        return 2;
    }

    if (!guest_vlans_parse(g_strdelimit(argv[2], "\t", ' '), &vlans))
        wire_error_set(&error, WIRE_ERROR_PARAMS,
                       "expected a list such as 10 20-30, with IDs up to %d", GUEST_VLAN_MAX);
    else if (guest_vlan_apply_to_port(argv[1], 0, argv[2], &error))
        return 0;

    (void)fprintf(stderr, "gantry: %s does not carry the VLANs '%s': %s\n", argv[1], argv[2],
                  error->message);
    return 1;
}
