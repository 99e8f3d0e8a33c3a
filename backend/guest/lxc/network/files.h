/* guest/lxc/network/files - a container's addresses in the files of each network manager. Pure.
 *
 * Gantry recognises its own files by rendering the old settings again. So the text for given
 * settings must never change: containers have it on their disks.
 *
 * Formats: interfaces(5), systemd.network(5), nm-settings-keyfile(5), sysconfig.txt of
 * initscripts, and wicked's ifcfg(5) and routes(5).
 */
#pragma once

#include "backend/guest/spec/fields.h"

#include <sys/types.h>

typedef struct {
    char name[16]; /* eth0 */
    GuestIp ip[GUEST_IP_FAMILIES];
    const char *nameservers, *domains; /* separated by spaces; NULL: none */
} LxcNic;

typedef struct {
    /* Appends to the texts in files (path to GString), and adds those that are missing. */
    void (*add_nic)(const LxcNic *nic, GHashTable *files);
    const char *path, *preamble; /* config file shared by all NICs, and its header; or NULL */
    mode_t mode;
    gboolean sets_resolver; /* the network manager passes DNS settings on to resolv.conf */
} LxcNetworkFormat;

/* lxc_format_dhcpcd is for ifupdown with dhcpcd in place of dhclient. */
extern const LxcNetworkFormat lxc_format_ifupdown, lxc_format_dhcpcd, lxc_format_alpine,
    lxc_format_networkd, lxc_format_network_manager, lxc_format_network_scripts,
    lxc_format_wicked;

/* Returns the network files for spec (may be NULL): a new table from path to GString. legacy:
 * as 0.1.0 wrote them, with no route to an off-subnet gateway, and every NIC named ethN. */
GHashTable *lxc_network_render(const LxcNetworkFormat *format, const GuestSpec *spec,
                               gboolean legacy);
