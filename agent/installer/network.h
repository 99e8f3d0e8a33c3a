/* installer/network - the network of a node whose Set up page was not used for it. Pure.
 *
 * `network` is that section of the answers, or NULL for DHCP on the only port with a link. */
#pragma once

#include "conf/installer/answers.h"

#include <jansson.h>

/* Returns the text (g_free) of /etc/network/interfaces, with the bridge vmbr0. kernel is that
 * of net_kernel_read(). Fails with WIRE_ERROR_CONFIG if a port is missing or ambiguous. */
char *installer_network_format(const ConfNode *network, const json_t *kernel, GError **error);
/* Returns a line (g_free) about the addresses in an interfaces file, or NULL if it has none. */
char *installer_network_describe(const char *interfaces);
