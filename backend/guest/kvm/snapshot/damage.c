#include "backend/guest/kvm/snapshot/damage.h"

#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/snapshot/snapshots.h"
#include "backend/guest/kvm/spec/discard.h"

#include <string.h>

static gboolean is_marked(const xmlNode *entry)
{
    return kvm_xml_attribute(entry, KVM_SNAPSHOT_DAMAGED) != NULL;
}

static gboolean has_unmarked_image(const xmlNode *record)
{
    XML_EACH (entry, record, "snapshot")
        if (!is_marked(entry) && kvm_disks_have_lvm_image(kvm_xml_child(entry, "domain")))
            return TRUE;
    return FALSE;
}

/* live may be NULL. */
static gboolean has_run_exposed(const xmlNode *live, KvmXml *saved)
{
    XML_EACH (disk, live, "devices/disk") {
        const xmlNode *next = kvm_disk_find(saved, kvm_xml_attribute_at(disk, "target", "dev"));
        if (kvm_discard_is_exposed_live(disk, kvm_discard_is_withheld(next)))
            return TRUE;
    }
    return FALSE;
}

static gboolean is_exposed(KvmDomain *domain, KvmXml *saved)
{
    if (kvm_discard_exposes_any(kvm_xml_root(saved)))
        return TRUE;
    if (virDomainIsActive(domain) != 1)
        return FALSE;

    g_autoptr(KvmXml) live = kvm_domain_settings_xml(domain, 0, NULL);
    return has_run_exposed(kvm_xml_root(live), saved);
}

/* last: the newest snapshot to mark, or NULL for all. */
static void mark_up_to(xmlNode *record, const xmlNode *last)
{
    XML_EACH (entry, record, "snapshot") {
        kvm_discard_mark_snapshot(entry);
        if (entry == last)
            return;
    }
}

void kvm_damage_mark_record(KvmDomain *domain, xmlNode *record)
{
    /* The older snapshots were there when such a one was taken. */
    const xmlNode *last = NULL;
    XML_EACH (entry, record, "snapshot")
        if (kvm_discard_exposes_any(kvm_xml_child(entry, "domain")))
            last = entry;
    if (last)
        mark_up_to(record, last);

    if (!has_unmarked_image(record))
        return;

    g_autoptr(KvmXml) saved = kvm_domain_settings_xml(domain, VIR_DOMAIN_XML_INACTIVE, NULL);
    if (is_exposed(domain, saved))
        mark_up_to(record, NULL);
}

/* Every change asks, and the record costs several times as much as the definition's text. */
static gboolean may_have_marks(KvmDomain *domain)
{
    g_autofree char *text = kvm_domain_xml_text(domain, VIR_DOMAIN_XML_INACTIVE, NULL);
    return !text || strstr(text, KVM_SNAPSHOT_DAMAGED "=") || strstr(text, "type=\"block\"");
}

gboolean kvm_damage_carry_marks(KvmDomain *domain, xmlNode *next)
{
    if (!may_have_marks(domain))
        return FALSE;

    g_autoptr(KvmXml) record = kvm_snapshots_load(domain, NULL);
    gboolean changed = FALSE;

    XML_EACH (entry, next, "metadata/snapshots/snapshot") {
        const xmlNode *old = kvm_snapshot_find(record, kvm_xml_attribute(entry, "name"));
        if (is_marked(entry) || !is_marked(old))
            continue;
        if (!kvm_xml_has_attribute(old, "created", kvm_xml_attribute(entry, "created")))
            continue;

        kvm_edit_set_attr(entry, KVM_SNAPSHOT_DAMAGED,
                          kvm_xml_attribute(old, KVM_SNAPSHOT_DAMAGED));
        changed = TRUE;
    }
    return changed;
}

static void mark_and_define(const KvmAction *action, KvmXml *saved)
{
    mark_up_to(kvm_edit_find_element(kvm_xml_root(saved), "metadata/snapshots"), NULL);
    (void)kvm_define_xml(action->connection, saved, 0);
}

void kvm_damage_store_marks(const KvmAction *action)
{
    g_autoptr(KvmXml) settings =
        kvm_domain_settings_xml(action->domain, VIR_DOMAIN_XML_INACTIVE, NULL);
    if (!kvm_disks_have_lvm_image(kvm_xml_root(settings)))
        return;
    if (virDomainIsPersistent(action->domain) != 1)
        return;

    g_autoptr(KvmXml) saved = kvm_domain_xml(action->domain, KVM_XML_EDITABLE, NULL);
    if (saved && is_exposed(action->domain, saved))
        mark_and_define(action, saved);
}

void kvm_damage_store_marks_of_memory(const KvmAction *action, const xmlNode *memory)
{
    if (!kvm_discard_exposes_any(memory))
        return;

    g_autoptr(KvmXml) saved = kvm_domain_xml(action->domain, KVM_XML_EDITABLE, NULL);
    if (saved && has_run_exposed(memory, saved))
        mark_and_define(action, saved);
}
