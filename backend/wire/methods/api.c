/* Methods: enabling and disabling gantry-api, which serves Proxmox VE's API over HTTPS. */
#include "backend/wire/methods/table.h"

FIELDS(status_fields, FIELD("node", TEXT, "the node"),
       FIELD("on", BOOLEAN, "it serves the API"),
       FIELD("url", STRING, "where; null while it is off"),
       FIELD("fingerprint", STRING, "the SHA-256 of its certificate; null while it is off"));

#define PATH ROW("path", WIRE_TYPE_STRING, true, 1, 256, .help = "a list of the API: /storage")

static const WireParameter state_parameters[] = {
    PATH,
    {"item", WIRE_TYPE_STRING, true, 1, 256, .help = "an object in that list"},
    {"values", WIRE_TYPE_OBJECT, true, .help = "its record; empty: remove it"},
    END_OF_PARAMETERS};

const WireMethod wire_methods_api[] = {
    READ("api.status", NULL, "whether the node serves Proxmox VE's API over HTTPS, and where",
         "the members below", .fields = status_fields),
    READ("api.certificate", NULL, "the certificate that the node's HTTPS server presents",
         "certificate, as Proxmox VE's API describes one; null while the server is off"),
    CHANGE("api.enable", ADMIN, NULL, "starts the node's HTTPS server, now and at every boot",
           "the members below", .fields = status_fields),
    CHANGE("api.disable", ADMIN, NULL, "stops the node's HTTPS server, now and at every boot",
           "the members below", .fields = status_fields),
    READ_STORE("api.stated", PARAMETERS(PATH),
               "the settings of a list's objects, as the API's clients sent them",
               "the records, by item"),
    STORED("api.state", ADMIN, state_parameters,
           "records an object's settings as a client of the API sent them", "an empty object"),
    {.name = NULL},
};
