/* spec/fields - a spec's fields by their flat names, and what addresses mean. Pure.
 *
 * The flat form is a JSON object: what guest.fields shows and guest.configure takes, and how a
 * definition keeps the fields that it has no place for. A field of one device has the device's
 * name in front: "net1.bridge", "sdb.cache". The first NIC needs no name: "bridge". In a
 * change, null unsets a field.
 *
 * Most fields are hardware. The others are for the system inside: its addresses, and who may
 * log in. A VM reads those from cloud-init's seed, and a container has them in its own files.
 */
#pragma once

#include "backend/guest/spec/spec.h"

/* "bridge" of "net1.bridge". Borrowed from the name. */
const char *guest_field_base(const char *name);
/* "net1.bridge"; just "bridge" of the first. The name is interned. */
const char *guest_field_of_nic(gint64 index, const char *base);
gboolean guest_field_is_inside(const char *name);
/* An address or a gateway of a NIC, of either family. */
gboolean guest_field_is_address(const char *name);
/* Whether any of them is for the system inside. */
gboolean guest_fields_tell_inside(const json_t *fields);

/* The fields that guest.fields shows: a new object. With all, every field of the spec. */
json_t *guest_fields_of(const GuestSpec *spec, gboolean all);
/* Those of them in which two specs differ, with old's values or null: a new object. */
json_t *guest_fields_diff(const GuestSpec *old, const GuestSpec *spec, gboolean all);
/* Changes the spec as guest.configure's parameters say. A bridge makes a NIC, and the bridge
 * "none" removes it; a VM's later NICs move up. A disk's field without a disk is for all that
 * the guest writes to. WIRE_ERROR_PARAMS for a field or a device that the guest does not have.
 */
gboolean guest_fields_apply(GuestSpec *spec, const json_t *changes, GError **error);
/* Only sets the values, and passes over those that have no place. */
void guest_fields_overlay(GuestSpec *spec, const json_t *fields);
/* Checks the form of addresses, SSH keys and names. WIRE_ERROR_PARAMS names the field. */
gboolean guest_fields_check(const json_t *fields, GError **error);

/* A definition keeps the fields that it has no place for as one line of JSON. */
typedef gboolean (*GuestFieldFilter)(const char *name);
/* text may be NULL. */
void guest_fields_unpack(GuestSpec *spec, const char *text, GuestFieldFilter is_kept);
/* The new text, with the keys of the old one that this version does not know; NULL: it would
 * say nothing. The caller frees it. */
char *guest_fields_pack(const GuestSpec *spec, const char *text, GuestFieldFilter is_kept);

typedef enum { GUEST_IPV4, GUEST_IPV6, GUEST_IP_FAMILIES } GuestIpFamily;

/* How a NIC gets its address of one family. The texts are borrowed from the NIC. */
typedef struct {
    enum { GUEST_IP_NONE, GUEST_IP_STATIC, GUEST_IP_DHCP, GUEST_IP_AUTO /* SLAAC */ } mode;
    const char *address; /* with its prefix length; NULL unless static */
    const char *gateway; /* may be NULL */
    gboolean on_link;    /* the gateway is outside the subnet, and needs a route of its own */
} GuestIp;

/* A value that is no address counts as not given. nic may be NULL. */
GuestIp guest_nic_ip(const GuestNicSpec *nic, GuestIpFamily family);
/* Whether it uses DHCP by default: it is net0, with no IPv4 setting and no static IPv6. */
gboolean guest_nic_defaults_to_dhcp(const GuestNicSpec *nic);

/* A random address with QEMU's prefix. The caller frees it. */
char *guest_mac_new(void);
