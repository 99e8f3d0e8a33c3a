/* Methods: enabling and disabling gantry-api, which serves Proxmox VE's API over HTTPS. */
#include "backend/wire/methods/table.h"

#define STATUS                                                                                 \
    "node; on; url and fingerprint (SHA-256, of the certificate), both null while it is off"

const WireMethod wire_methods_api[] = {
    READ("api.status", NULL, "whether the node serves Proxmox VE's API over HTTPS, and where",
         STATUS),
    CHANGE("api.enable", ADMIN, NULL, "starts the node's HTTPS server, now and at every boot",
           STATUS),
    CHANGE("api.disable", ADMIN, NULL, "stops the node's HTTPS server, now and at every boot",
           STATUS),
    {.name = NULL},
};
