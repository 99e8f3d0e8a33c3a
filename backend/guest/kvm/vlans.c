#include "backend/guest/kvm/vlans.h"

#include "backend/guest/kvm/spec/spec.h"
#include "backend/guest/vlan.h"

#include <stdio.h>

#define VLANS_URI "urn:gantry:vlans:1"

enum { NATIVE_SINCE = 11000000 };

gboolean kvm_libvirt_supports_vlans(KvmConnection *connection)
{
    unsigned long version = 0;
    return virConnectGetLibVersion(connection, &version) != 0 || version >= NATIVE_SINCE;
}

/* ---- the metadata ---- */

static xmlNode *find_vlan_metadata(xmlNode *domain)
{
    return kvm_edit_find_in_namespace(domain, "metadata/vlans", VLANS_URI);
}

static xmlNode *find_nic_vlan_entry(xmlNode *domain, const char *mac)
{
    XML_EACH (entry, mac ? find_vlan_metadata(domain) : NULL, "nic")
        if (kvm_xml_attribute(entry, "mac") &&
            g_ascii_strcasecmp(kvm_xml_attribute(entry, "mac"), mac) == 0)
            return entry;
    return NULL;
}

gint64 kvm_vlans_find_tag(xmlNode *domain, const char *mac)
{
    guint64 tag = 0;
    (void)kvm_xml_parse_number(kvm_xml_attribute(find_nic_vlan_entry(domain, mac), "tag"),
                               &tag);
    return tag <= 4094 ? (gint64)tag : 0;
}

static void set_vlan_tag_in_metadata(xmlNode *domain, const char *mac, const char *tag)
{
    xmlNode *list = find_vlan_metadata(domain);
    kvm_edit_remove_xml_node(find_nic_vlan_entry(domain, mac));

    if (!list) {
        list = kvm_edit_add_element(kvm_edit_ensure_element(domain, "metadata"), "vlans", NULL);
        xmlSetNs(list, xmlNewNs(list, BAD_CAST VLANS_URI, BAD_CAST "gantry"));
    }
    if (tag)
        (void)kvm_edit_add_element(list, "nic", "mac", mac, "tag", tag, NULL);
}

static const char *nic_mac_address(const xmlNode *nic)
{
    return kvm_xml_attribute_at(nic, "mac", "address");
}

/* Skips trunks, and Open vSwitch ports (<virtualport>), which every libvirt version can tag. */
gboolean kvm_vlans_move_to_metadata(xmlNode *domain)
{
    gboolean moved = FALSE;
    XML_EACH (nic, domain, "devices/interface") {
        xmlNode *vlan = kvm_edit_find_element(nic, "vlan"),
                *tag = kvm_edit_find_element(vlan, "tag");
        const gboolean has_single_tag =
            tag && !kvm_xml_next_same_name_sibling(tag) && !kvm_xml_attribute(vlan, "trunk");
        const gboolean is_on_linux_bridge =
            !kvm_xml_child(nic, "virtualport") && kvm_xml_has_attribute(nic, "type", "bridge");
        if (!has_single_tag || !is_on_linux_bridge || !nic_mac_address(nic))
            continue;

        set_vlan_tag_in_metadata(domain, nic_mac_address(nic), kvm_xml_attribute(tag, "id"));
        kvm_edit_remove_xml_node(vlan);
        moved = TRUE;
    }
    return moved;
}

gboolean kvm_vlans_move_metadata_to_nics(xmlNode *domain)
{
    xmlNode *list = find_vlan_metadata(domain);
    XML_EACH (nic, domain, "devices/interface") {
        const char *tag =
            kvm_xml_attribute(find_nic_vlan_entry(domain, nic_mac_address(nic)), "tag");
        if (tag && !kvm_xml_child(nic, "vlan"))
            kvm_edit_set_attr(kvm_edit_ensure_element(nic, "vlan/tag"), "id", tag);
    }

    kvm_edit_remove_xml_node(list);
    return list != NULL;
}

/* ---- a running VM ---- */

gboolean kvm_vlans_apply(KvmXml *live, GError **error)
{
    g_autoptr(GuestSpec) spec = kvm_spec_read(live);
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next)
        if (nic->tap && (nic->trunks || kvm_vlans_find_tag(kvm_xml_root(live), nic->mac)) &&
            (!guest_vlan_check_bridge(nic, error) ||
             !guest_vlan_apply_to_port(nic->tap, nic->vlan, nic->trunks, error)))
            return FALSE;
    return TRUE;
}

gboolean kvm_vlans_set_nic_tag(KvmDomain *domain, const char *mac, gint64 tag, GError **error)
{
    g_autoptr(KvmXml) live = kvm_domain_settings_xml(domain, 0, error);
    if (!live)
        return FALSE;

    g_autoptr(GuestSpec) spec = kvm_spec_read(live);
    GuestNicSpec *nic = guest_spec_nic_by_mac(spec, mac);
    if (!nic || !nic->tap)
        return TRUE;
    if (!tag && !nic->vlan && !nic->trunks)
        return TRUE;

    nic->vlan = tag;
    if (!guest_vlan_check_bridge(nic, error))
        return FALSE;
    if (!guest_vlan_apply_to_port(nic->tap, tag, nic->trunks, error))
        return FALSE;

    set_vlan_tag_in_metadata(kvm_xml_root(live), mac, tag ? KVM_DECIMAL(tag) : NULL);
    /* libvirt adds the namespace. */
    g_autoptr(GString) list = g_string_new("<vlans>");
    for (const GuestNicSpec *one = spec->nics; one; one = one->next) {
        gint64 its = kvm_vlans_find_tag(kvm_xml_root(live), one->mac);
        if (its)
            g_string_append_printf(list, "<nic mac='%s' tag='%d'/>", one->mac, (int)its);
    }
    g_string_append(list, "</vlans>");

    if (virDomainSetMetadata(domain, VIR_DOMAIN_METADATA_ELEMENT, list->str, "gantry",
                             VLANS_URI, VIR_DOMAIN_AFFECT_LIVE) != 0)
        return kvm_fail(
            error, "the VLAN tag of the NIC %s can't be recorded in the VM's libvirt metadata",
            mac);
    return TRUE;
}

int guest_vlans_hook_main(int argc, char **argv)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *text = g_malloc(KVM_XML_MAX);
    g_autoptr(KvmXml) live = kvm_xml_parse(text, fread(text, 1, KVM_XML_MAX, stdin), &error);
    if (live && kvm_vlans_apply(live, &error))
        return 0;

    (void)fprintf(stderr, "gantry: %s\n", error->message);
    return 1;
}
