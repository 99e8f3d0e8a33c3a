#include "backend/guest/kvm/spec/discard.h"

#include "backend/guest/kvm/disk.h"

static gboolean has_driver_option(const xmlNode *disk, const char *name, const char *value)
{
    return kvm_xml_has_attribute(kvm_xml_child(disk, "driver"), name, value);
}

static void set_driver_option(xmlNode *disk, const char *name, const char *value)
{
    kvm_edit_set_attr(kvm_edit_ensure_element(disk, "driver"), name, value);
}

static gboolean keeps_clusters(const xmlNode *disk)
{
    return has_driver_option(disk, "discard_no_unref", "on");
}

/* ---- the list ---- */

xmlNode *kvm_discard_find_list(const xmlNode *domain)
{
    return kvm_edit_find_in_namespace(domain, "metadata/discard", KVM_DISCARD_URI);
}

/* Not the document's root: a snapshot has a <domain> of its own. */
static xmlNode *find_domain(const xmlNode *disk)
{
    return disk->parent->parent;
}

static xmlNode *find_entry(const xmlNode *disk)
{
    return kvm_edit_find_element_by_attr(kvm_discard_find_list(find_domain(disk)), "disk", "",
                                         "dev", kvm_xml_attribute_at(disk, "target", "dev"));
}

static void add_entry(const xmlNode *disk)
{
    if (find_entry(disk))
        return;

    xmlNode *list = kvm_discard_find_list(find_domain(disk));
    if (!list) {
        xmlNode *metadata = kvm_edit_ensure_element(find_domain(disk), "metadata");
        list = kvm_edit_add_element(metadata, "discard", NULL);
        xmlSetNs(list, xmlNewNs(list, BAD_CAST KVM_DISCARD_URI, BAD_CAST "gantry"));
    }

    (void)kvm_edit_add_element(list, "disk", "dev", kvm_xml_attribute_at(disk, "target", "dev"),
                               NULL);
}

static void remove_entry(xmlNode *entry)
{
    xmlNode *list = entry->parent;
    kvm_edit_remove_xml_node(entry);
    kvm_edit_remove_element_if_empty(list);
}

/* ---- disks ---- */

gboolean kvm_discard_is_exposed(const xmlNode *disk)
{
    return has_driver_option(disk, "discard", "unmap") && kvm_disk_is_lvm_image(disk);
}

gboolean kvm_discard_exposes_any(const xmlNode *domain)
{
    XML_EACH (disk, domain, "devices/disk")
        if (kvm_discard_is_exposed(disk))
            return TRUE;
    return FALSE;
}

gboolean kvm_discard_is_exposed_live(const xmlNode *disk, gboolean is_set)
{
    if (!kvm_discard_is_exposed(disk))
        return FALSE;
    if (keeps_clusters(disk))
        return TRUE;

    /* A live move by 0.5.0 has turned the setting off, instead of listing the disk. */
    return is_set && !find_entry(disk);
}

/* An overlay may be on its way into an image. The group is not asked for, as a node does not
 * know its groups right after a boot, and never those of a migration's target. */
static gboolean may_write_to_image(const xmlNode *disk)
{
    return kvm_disk_is_qcow2_in_device(disk) ||
           kvm_edit_find_element(disk, "backingStore/source");
}

gboolean kvm_discard_is_withheld(const xmlNode *disk)
{
    return disk && may_write_to_image(disk) && find_entry(disk);
}

void kvm_discard_withhold(xmlNode *disk)
{
    if (!has_driver_option(disk, "discard", "unmap"))
        return;

    set_driver_option(disk, "discard", "ignore");
    set_driver_option(disk, "discard_no_unref", NULL);
    add_entry(disk);
}

static gboolean fit_disk(xmlNode *disk)
{
    if (kvm_discard_is_exposed(disk)) {
        kvm_discard_withhold(disk);
        return TRUE;
    }

    /* A disk that has become raw while its VM ran still has this, which libvirt refuses. */
    if (has_driver_option(disk, "type", "raw") && keeps_clusters(disk)) {
        set_driver_option(disk, "discard_no_unref", NULL);
        return TRUE;
    }

    xmlNode *entry = find_entry(disk);
    if (!entry || may_write_to_image(disk))
        return FALSE;

    set_driver_option(disk, "discard", "unmap");
    remove_entry(entry);
    return TRUE;
}

void kvm_discard_follow_spec(xmlNode *domain, const GuestSpec *spec)
{
    xmlNode *entry = kvm_edit_find_element(kvm_discard_find_list(domain), "disk");
    while (entry) {
        xmlNode *next = kvm_xml_next_same_name_sibling(entry);
        const char *name = kvm_xml_attribute(entry, "dev");
        const GuestDiskSpec *disk = name ? guest_spec_disk(spec, name) : NULL;
        if (!disk || !disk->discard)
            remove_entry(entry);
        entry = next;
    }

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        xmlNode *element = kvm_disk_find(domain->doc, disk->name);
        if (!element)
            continue;

        /* Another bus has given the disk another name. */
        if (disk->discard && kvm_disk_is_lvm_image(element))
            add_entry(element);
        (void)fit_disk(element);
    }
}

/* ---- definitions ---- */

void kvm_discard_mark_snapshot(xmlNode *entry)
{
    if (kvm_disks_have_lvm_image(kvm_xml_child(entry, "domain")))
        kvm_edit_set_attr(entry, KVM_SNAPSHOT_DAMAGED, "maybe");
}

gboolean kvm_discard_fit(xmlNode *domain)
{
    if (kvm_discard_exposes_any(domain))
        XML_EACH (entry, domain, "metadata/snapshots/snapshot")
            kvm_discard_mark_snapshot(entry);

    gboolean changed = FALSE;
    XML_EACH (disk, domain, "devices/disk")
        changed |= fit_disk(disk);
    return changed;
}
