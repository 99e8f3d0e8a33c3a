/* routes/firewall - what the firewall's rows share. The path says whose firewall a call means.
 */
#pragma once

#include "agent/proxmox/routes/row.h"
#include "backend/wire/method.h"

#define FIREWALL_OF_CLUSTER "/cluster/firewall"
#define FIREWALL_OF_NODE    "/nodes/{node}/firewall"
#define FIREWALL_OF_GUEST   GUEST_PATH "/firewall"

#define FIREWALL_COMMENT PROXMOX_ONE("comment", PROXMOX_STRING, .max = 1024)
#define FIREWALL_DIGEST  PROXMOX_ONE("digest", PROXMOX_STRING, .max = 64)

/* The answer of firewall.list. */
json_t *proxmox_firewall_list(const ProxmoxCall *call, GError **error);
/* Calls a method that changes it, and returns NULL, as all such calls answer null. Steals
 * params. listed: what the change was worked out from, with its digest; may be NULL. */
json_t *proxmox_firewall_change(const ProxmoxCall *call, const char *method,
                                const json_t *listed, json_t *params, GError **error);
