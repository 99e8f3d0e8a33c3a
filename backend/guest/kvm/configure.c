/* Changing what a VM is set to: the elements of its definition that were asked for, and no
 * other.
 *
 * The saved definition changes first. Then, while the VM runs, what it can be given at once is
 * given to it; the rest is pending until its next start, and can be taken back until then. */
#include "backend/guest/kvm/act.h"
#include "backend/guest/kvm/fields.h"

#include "backend/guest/fields.h"
#include "backend/guest/kvm/devices.h"
#include "backend/wire/message.h"

#include <string.h>
#include <unistd.h>

enum { UNPLUG_SECONDS = 20, POLL_US = 200000 };

json_t *kvm_fields(const GuestSettings *settings, const char *native, gboolean saved,
                   GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_connect(settings->libvirt_uri, error);
    g_autoptr(KvmDomain) domain =
        connection ? kvm_domain_find(connection, native, error) : NULL;
    g_autoptr(KvmXml) xml =
        domain ? kvm_domain_xml(domain, saved ? VIR_DOMAIN_XML_INACTIVE : 0, error) : NULL;
    return xml ? kvm_fields_read(xml) : NULL;
}

static GuestSpec *read_domain(KvmDomain *domain, gboolean saved, GError **error)
{
    g_autofree char *text = virDomainGetXMLDesc(domain, saved ? VIR_DOMAIN_XML_INACTIVE : 0);
    if (!text)
        kvm_domain_error_set(error, domain, "the definition of ", "can't be read");
    return text ? kvm_spec_parse(text, error) : NULL;
}

GuestSpec *kvm_spec(const GuestSettings *settings, const char *native, gboolean saved,
                    GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_connect(settings->libvirt_uri, error);
    g_autoptr(KvmDomain) domain =
        connection ? kvm_domain_find(connection, native, error) : NULL;
    GuestSpec *spec = domain ? read_domain(domain, saved, error) : NULL;
    int autostart = 0;
    if (spec && virDomainGetAutostart(domain, &autostart) == 0)
        GUEST_SET(spec, onboot, autostart != 0);
    /* The aliases that keep a gap between NICs open are only in the saved definition. */
    g_autoptr(GuestSpec) next = spec && !saved ? read_domain(domain, TRUE, NULL) : NULL;
    for (int index = GUEST_NICS_MAX - 1; next && index >= 0; index--) {
        const GuestNicSpec *nic = guest_spec_nic(next, index);
        GuestNicSpec *same = nic ? guest_spec_nic_by_mac(spec, nic->mac) : NULL;
        if (same && !guest_spec_nic(spec, index))
            same->index = index;
    }
    return spec;
}

/* ---- what a VM that runs is given at once ---- */

static gboolean set_scheduler(KvmDomain *domain, const char *field, guint64 quota,
                              gint64 shares)
{
    virTypedParameterPtr parameters = NULL;
    int count = 0, room = 0;
    if (strcmp(field, "cpuunits") == 0)
        (void)virTypedParamsAddULLong(&parameters, &count, &room,
                                      VIR_DOMAIN_SCHEDULER_CPU_SHARES,
                                      (unsigned long long)shares);
    if (strcmp(field, "cpulimit") == 0) {
        (void)virTypedParamsAddULLong(&parameters, &count, &room,
                                      VIR_DOMAIN_SCHEDULER_GLOBAL_PERIOD, KVM_CPU_PERIOD);
        (void)virTypedParamsAddLLong(&parameters, &count, &room,
                                     VIR_DOMAIN_SCHEDULER_GLOBAL_QUOTA,
                                     quota ? (long long)quota : -1);
    }
    gboolean done = virDomainSetSchedulerParametersFlags(domain, parameters, count,
                                                         VIR_DOMAIN_AFFECT_LIVE) == 0;
    virTypedParamsFree(parameters, count);
    return done;
}

/* Reads the number that the new definition has for it. */
static gboolean apply_scheduler(KvmDomain *domain, const KvmXml *saved, const char *field)
{
    const xmlNode *tune = kvm_xml_child(kvm_xml_root(saved), "cputune");
    guint64 quota = 0, shares = access("/sys/fs/cgroup/cgroup.controllers", F_OK) ? 1024 : 100;
    (void)kvm_xml_number(kvm_xml_text(kvm_xml_child(tune, "global_quota")), &quota);
    (void)kvm_xml_number(kvm_xml_text(kvm_xml_child(tune, "shares")), &shares);
    return set_scheduler(domain, field, quota, (gint64)MIN(shares, G_MAXINT32));
}

/* The balloon gives back what is above, and takes it again up to the memory that it started
 * with. */
static gboolean apply_memory(KvmDomain *domain, const KvmXml *saved, const char *field)
{
    guint64 bytes;
    const xmlNode *root = kvm_xml_root(saved);
    const xmlNode *now = kvm_xml_child(root, "currentMemory");
    if (!kvm_xml_bytes(now ? now : kvm_xml_child(root, "memory"), &bytes) ||
        bytes / 1024 > virDomainGetMaxMemory(domain))
        return FALSE;
    return virDomainSetMemoryFlags(domain, (unsigned long)(bytes / 1024),
                                   VIR_DOMAIN_AFFECT_LIVE) == 0 &&
           strcmp(field, "balloon") == 0;
}

static const struct {
    const char *field;
    gboolean (*apply)(KvmDomain *domain, const KvmXml *saved, const char *field);
} at_once[] = {
    {"cpulimit", apply_scheduler},
    {"cpuunits", apply_scheduler},
    {"balloon", apply_memory},
    {"memory", apply_memory},
};

/* The same card may have another number in the definition that runs. */
static xmlNode *find_by_mac(KvmXml *xml, const char *mac)
{
    xmlNode *card = xml ? kvm_card_find(kvm_edit_root(xml), 0) : NULL;
    while (card &&
           g_strcmp0(kvm_xml_attribute(kvm_xml_child(card, "mac"), "address"), mac) != 0)
        card = kvm_edit_next(card);
    return card;
}

static gboolean tell_qemu(KvmDomain *domain, xmlNode *card,
                          int (*call)(virDomainPtr domain, const char *xml, unsigned flags))
{
    g_autofree char *text = card ? kvm_edit_print_element(card) : NULL;
    return text && call(domain, text, VIR_DOMAIN_AFFECT_LIVE) == 0;
}

/* The system inside has to let go of the card, and takes its time. */
static void await_unplugged(const KvmAct *act, const char *mac)
{
    gint64 end = g_get_monotonic_time() + (gint64)UNPLUG_SECONDS * G_USEC_PER_SEC;
    while (g_get_monotonic_time() < end && job_continue(act->job, NULL)) {
        g_autoptr(KvmXml) live = kvm_domain_xml(act->domain, 0, NULL);
        if (!find_by_mac(live, mac))
            return;
        g_usleep(POLL_US);
    }
}

/* Field by field, since libvirt refuses all of a change when it refuses a part. */
static void update_card(KvmDomain *domain, int number, const char *mac, const json_t *changes)
{
    static const char *const bases[] = {"bridge", "vlan", "rate", "disconnect"};
    for (size_t i = 0; i < G_N_ELEMENTS(bases); i++) {
        const json_t *value = json_object_get(changes, guest_field_of_card(number, bases[i]));
        g_autoptr(KvmXml) live = value ? kvm_domain_xml(domain, 0, NULL) : NULL;
        xmlNode *card = find_by_mac(live, mac);
        if (card)
            kvm_card_put(card, bases[i], value);
        (void)tell_qemu(domain, card, virDomainUpdateDeviceFlags);
    }
}

/* mac: what the card had before the change; NULL: it is new. */
static void apply_card(const KvmAct *act, int number, const char *mac, const json_t *changes)
{
    if (guest_fields_remove_card(changes, number)) {
        g_autoptr(KvmXml) live = kvm_domain_xml(act->domain, 0, NULL);
        if (tell_qemu(act->domain, find_by_mac(live, mac), virDomainDetachDeviceFlags))
            await_unplugged(act, mac);
    } else if (mac) {
        update_card(act->domain, number, mac, changes);
    } else if (json_object_get(changes, guest_field_of_card(number, "bridge"))) {
        /* With the slot that libvirt has chosen, so the system keeps its name for the card. */
        g_autoptr(KvmXml) saved = kvm_domain_xml(act->domain, VIR_DOMAIN_XML_INACTIVE, NULL);
        xmlNode *card = saved ? kvm_card_find(kvm_edit_root(saved), number) : NULL;
        if (!tell_qemu(act->domain, card, virDomainAttachDeviceFlags))
            job_log(act->job, "net%d can't be plugged in now: %s", number,
                    virGetLastErrorMessage());
    }
}

/* Whatever the VM does not take now is pending, which guest.fields tells. */
static void apply(const KvmAct *act, const KvmXml *saved, const json_t *before,
                  const json_t *changes)
{
    for (size_t i = 0; i < G_N_ELEMENTS(at_once); i++)
        if (json_object_get(changes, at_once[i].field))
            (void)at_once[i].apply(act->domain, saved, at_once[i].field);
    for (int card = 0; card < GUEST_CARDS_MAX; card++)
        apply_card(act, card, wire_get_string(before, guest_field_of_card(card, "mac"), NULL),
                   changes);
}

/* ---- the definition ---- */

/* A bridge makes the card behind the last one. */
static gboolean has_device(xmlNode *domain, const char *field, const json_t *changes)
{
    g_autofree char *device = guest_field_device(field);
    int card = guest_field_card(field);
    if (kvm_disk_has_field(guest_field_base(field)))
        return !device || (card < 0 && kvm_device_find(domain, device));
    if ((!device && !kvm_card_has_field(field)) || kvm_card_find(domain, card))
        return TRUE;
    return card >= 0 && (card == 0 || kvm_card_find(domain, card - 1)) &&
           json_object_get(changes, guest_field_of_card(card, "bridge")) &&
           !guest_fields_remove_card(changes, card);
}

static gboolean check_fields(const KvmAct *act, KvmXml *xml, const json_t *changes,
                             GError **error)
{
    const char *field;
    json_t *value;
    json_object_foreach((json_t *)(gintptr)changes, field, value)
    {
        g_autofree char *device = guest_field_device(field);
        if (!kvm_field_known(field))
            wire_error_set_field(error, WIRE_ERROR_PARAMS, field, "vm %s has no field '%s'",
                                 act->name, field);
        else if (!has_device(kvm_edit_root(xml), field, changes))
            wire_error_set_field(error, WIRE_ERROR_PARAMS, field,
                                 "vm %s has no %s: 'gantry guest fields' shows what it has",
                                 act->name, device ? device : "network card");
        else
            continue;
        return FALSE;
    }
    return TRUE;
}

static gboolean check_boot(const KvmAct *act, KvmXml *xml, const json_t *changes,
                           GError **error)
{
    size_t index;
    const json_t *name;
    json_array_foreach(json_object_get(changes, "boot"), index, name)
    {
        if (kvm_device_find(kvm_edit_root(xml), json_string_value(name)))
            continue;
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "boot",
            "vm %s has no '%s' to be started from: 'gantry guest disks' lists "
            "its disks, net0 is its first network card",
            act->name, json_string_value(name));
    }
    return TRUE;
}

gboolean kvm_act_configure(const KvmAct *act, GError **error)
{
    const json_t *changes = json_object_get(act->params, "changes");
    if (virDomainIsPersistent(act->domain) != 1)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "vm %s has no saved definition that could be changed", act->name);
    g_autoptr(KvmXml) xml =
        kvm_domain_xml(act->domain, VIR_DOMAIN_XML_INACTIVE | VIR_DOMAIN_XML_SECURE, error);
    if (!xml || !check_fields(act, xml, changes, error) ||
        !check_boot(act, xml, changes, error))
        return FALSE;
    g_autoptr(json_t) before = kvm_fields_read(xml);
    kvm_fields_put(xml, changes);
    g_autofree char *text = kvm_edit_print(xml);
    g_autoptr(KvmDomain) defined =
        kvm_define(act->connection, text, VIR_DOMAIN_DEFINE_VALIDATE);
    if (!defined) {
        kvm_error_set(error, "vm %s stays as it was, libvirt does not take the change",
                      act->name);
        return FALSE;
    }
    if (virDomainIsActive(act->domain) == 1)
        apply(act, xml, before, changes);
    return TRUE;
}
