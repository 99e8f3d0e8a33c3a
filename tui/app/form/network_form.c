#include "tui/app/form/network_form.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/model/parameter.h"

#include <string.h>

enum { TEXT_MAX = 1024 };

#define FIELD(option, kind, of, text, words, ...)                                              \
    {                                                                                          \
        option, WIRE_TYPE_##kind, .when = (of), .label = (text), .help = (words), __VA_ARGS__  \
    }
#define TEXT(option, of, text, words, ...)                                                     \
    FIELD(option, STRING, of, text, words, .max = TEXT_MAX, __VA_ARGS__)

/* An initial value given here is prefilled in the form and written to the configuration. */
#define FIELDS                                                                                 \
    TEXT("bridge-ports", "type=bridge", "Ports",                                               \
         "the bridge's ports; none for a guest-only bridge", .initial = "none"),               \
        FIELD("bridge-vlan-aware", BOOLEAN, "type=bridge", "VLAN aware",                       \
              "guests on it can have VLANs of their own"),                                     \
        TEXT("vlan-raw-device", "type=vlan", "On link",                                        \
             "the parent interface; a name like vmbr0.20 implies it"),                         \
        TEXT("vlan-id", "type=vlan", "Tag", "1 to 4094; a name like vmbr0.20 implies it"),     \
        TEXT("bond-slaves", "type=bond", "Links", "the member interfaces"),                    \
        FIELD("bond-mode", STRING, "type=bond", "Mode",                                        \
              "active-backup works with any switch; 802.3ad needs LACP on the switch",         \
              .choices =                                                                       \
                  "active-backup|802.3ad|balance-alb|balance-tlb|balance-xor|balance-rr|"      \
                  "broadcast",                                                                 \
              .initial = "active-backup"),                                                     \
        TEXT("vxlan-id", "type=vxlan", "Number", "1 to 16777215, the same on all its nodes"),  \
        TEXT("vxlan-local-tunnelip", "type=vxlan", "From address",                             \
             "the tunnel's local address on this node"),                                       \
        TEXT("vxlan-remoteip", "type=vxlan", "To addresses", "the other nodes' addresses"),    \
        FIELD("method", STRING, NULL, "Configured",                                            \
              "a static address (below), DHCP, or no address",                                 \
              .choices = "static|dhcp|manual", .page = "Addresses", .initial = "static"),      \
        FIELD("address", STRINGS, NULL, "Addresses", "with prefix length, e.g. 192.0.2.10/24", \
              .max = 64),                                                                      \
        TEXT("gateway", NULL, "Gateway", "the default gateway; on one network only"),          \
        TEXT("dns-nameservers", NULL, "DNS servers",                                           \
             "the node's DNS servers, separated by spaces"),                                   \
        TEXT("mtu", NULL, "MTU", "maximum packet size in bytes; 1500 if empty"),               \
        TEXT("post-up", NULL, "Run when up",                                                   \
             "a command, e.g. ip route add 10.0.0.0/8 via 192.0.2.1; only root may set it"),   \
    {                                                                                          \
        .name = NULL                                                                           \
    }

const WireParameter network_form_add[] = {
    {"name", WIRE_TYPE_STRING, true, 1, 15, .label = "Name", .page = "Network",
     .help = "vmbr1, vmbr0.20, bond0: up to 15 letters, digits, dots and dashes"},
    {NETWORK_FORM_TYPE, WIRE_TYPE_STRING, false, .choices = "bridge|vlan|bond|vxlan|card",
     .label = "Type", .initial = "bridge",
     .help = "a bridge connects guests; a bond combines links; VLAN and VXLAN share a link; a "
             "card is a physical NIC not yet configured"},
    FIELDS};

const WireParameter network_form_set[] = {{"network", WIRE_TYPE_STRING, true, 1, 15,
                                           .page = "Network", .names = WIRE_NAMES_NETWORK,
                                           .help = "its name"},
                                          FIELDS};

static void add_link_choice(json_t *offers, const char *field, const ModelLink *link)
{
    json_t *choice = json_object();
    wire_set_string(choice, "value", link->base.id);
    g_autofree char *note = g_strconcat(link->type, "\t", link->state, NULL);
    json_object_set_new(choice, "note", json_string(note));

    if (!json_object_get(offers, field))
        json_object_set_new(offers, field, json_array());
    json_array_append_new(json_object_get(offers, field), choice);
}

void network_form_add_choices(json_t *offers, const Model *model, guint node)
{
    /* Each field, and the link types that it accepts. A link with a master is not offered. */
    static const char *const fields[][2] = {{"bridge-ports", "physical veth bond vlan"},
                                            {"bond-slaves", "physical veth"},
                                            {"vlan-raw-device", "physical veth bond bridge"}};
    parameter_add_choice(offers, "bridge-ports", "none");
    PTR_EACH (const ModelLink, link, model_get_objects_of_kind(model, OBJECT_LINK))
        for (size_t i = 0; i < G_N_ELEMENTS(fields); i++)
            if (link->base.node == node && !link->master &&
                parameter_name_in_list(link->type, fields[i][1]))
                add_link_choice(offers, fields[i][0], link);
}

/* ---- current settings ---- */

static const char *infer_network_type(const json_t *now, const char *network)
{
    static const char *const signs[][2] = {{"bridge-ports", "bridge"},
                                           {"bond-slaves", "bond"},
                                           {"vxlan-id", "vxlan"},
                                           {"vlan-raw-device", "vlan"}};
    for (size_t i = 0; i < G_N_ELEMENTS(signs); i++)
        if (json_object_get(now, signs[i][0]))
            return signs[i][1];
    return strchr(network, '.') ? "vlan" : "card";
}

static void parse_option(json_t *now, const char *option)
{
    const char *equals = strchr(option, '=');
    g_autofree char *name = g_strndup(option, equals ? (gsize)(equals - option) : 0);
    if (strcmp(name, "address") == 0)
        parameter_add_choice(now, name, equals + 1);
    else if (*name && !json_object_get(now, name))
        wire_set_string(now, name, equals + 1);
}

json_t *network_form_current_values(const json_t *listed, const char *network)
{
    WIRE_EACH (network_item, one, network_list_result(listed).networks) {
        if (strcmp(WIRE_OR(one, name, ""), network) != 0)
            continue;

        json_t *now =
            json_pack("{s:o}", "method", wire_json_string_new(WIRE_OR(one, method, "")));
        JSON_EACH (option, one.options)
            parse_option(now, json_string_value(option));
        json_object_set_new(now, NETWORK_FORM_TYPE,
                            json_string(infer_network_type(now, network)));
        return now;
    }
    return NULL;
}

bool network_form_is_plain_bridge(const json_t *listed, const char *network)
{
    g_autoptr(json_t) now = network_form_current_values(listed, network);
    if (!json_object_get(now, "bridge-ports"))
        return false;
    return !parameter_name_in_list(wire_get_string(now, "bridge-vlan-aware", "no"), "yes on 1");
}

bool is_network_add_or_edit_form(const WireParameter *form)
{
    return form == network_form_add || form == network_form_set;
}
