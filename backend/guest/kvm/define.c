/* Giving a VM a definition as a whole: one of Gantry's, or as somebody has written it. */
#include "backend/guest/kvm/snapshot/snapshots.h"
#include "backend/guest/kvm/vlans.h"

#include "backend/base/error.h"
#include "backend/base/wait.h"
#include "backend/storage/credentials.h"
#include "backend/wire/params/guest.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

enum { SETTLE_SECONDS = 10, SETTLE_POLL_US = 100000 };

/* In /run, as no call outlasts a reboot. NULL for what is no UUID. */
static char *mark_of(const char *native)
{
    return native && g_uuid_string_is_valid(native)
               ? g_strconcat("/run/gantry-defining-", native, NULL)
               : NULL;
}

/* Returns what mark_remove() takes. A call goes on without its mark. */
static char *mark_make(const char *native)
{
    char *mark = mark_of(native);
    int file = mark ? open(mark, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600) : -1;
    if (file >= 0)
        (void)close(file);
    return mark;
}

static void mark_remove(char *mark)
{
    if (mark)
        (void)unlink(mark);
    g_free(mark);
}

KvmDomain *kvm_define(KvmConnection *connection, const char *text, unsigned flags)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse(text, strlen(text), NULL);
    char *mark = xml ? mark_make(kvm_xml_text(kvm_xml_child(kvm_xml_root(xml), "uuid"))) : NULL;
    gboolean packs = xml && strstr(text, "<vlan") && !kvm_vlans_are_native(connection) &&
                     kvm_vlans_pack(kvm_edit_root(xml));
    g_autofree char *packed = packs ? kvm_edit_print(xml) : NULL;
    KvmDomain *domain = virDomainDefineXMLFlags(connection, packed ? packed : text, flags);
    mark_remove(mark);
    return domain;
}

gboolean kvm_attach(KvmDomain *domain, const char *native, const char *text, unsigned flags)
{
    /* If this fails for the disk's storage, libvirt's error names the secret. */
    (void)storage_credentials_publish(virDomainGetConnect(domain), NULL);
    char *mark = mark_make(native);
    gboolean attached = virDomainAttachDeviceFlags(domain, text, flags) == 0;
    mark_remove(mark);
    return attached;
}

gboolean kvm_settle(const GuestSettings *settings, const char *native, GError **error)
{
    g_autofree char *mark = mark_of(native);
    if (!mark || access(mark, F_OK) != 0)
        return TRUE;
    g_autoptr(KvmConnection) connection = kvm_connect_patiently(settings->libvirt_uri, error);
    if (!connection)
        return FALSE;
    /* This waits for the one step of a definition that can take long: the look at a new QEMU.
     */
    free(virConnectGetCapabilities(connection));
    g_autoptr(KvmDomain) before = kvm_domain_find(connection, native, NULL);
    Waiter waiter = wait_seconds(NULL, SETTLE_SECONDS, SETTLE_POLL_US);
    while (wait_next(&waiter)) {
        g_autoptr(KvmDomain) appeared =
            before ? NULL : kvm_domain_find(connection, native, NULL);
        if (appeared)
            break;
    }
    (void)unlink(mark);
    return TRUE;
}

/* What names it may not change here: Gantry would take it for another VM. */
static gboolean check_identity(const KvmAct *act, const KvmXml *xml, GError **error)
{
    const char *name = kvm_xml_text(kvm_xml_child(kvm_xml_root(xml), "name"));
    const char *uuid = kvm_xml_text(kvm_xml_child(kvm_xml_root(xml), "uuid"));
    const char *why = NULL;
    if (g_strcmp0(name, act->name) != 0)
        why = "use 'gantry guest rename' to change its name";
    else if (!uuid || g_ascii_strcasecmp(uuid, act->native) != 0)
        why = "its UUID must not change";
    if (why)
        wire_error_set_field(error, WIRE_ERROR_PARAMS, "text", "vm %s was not changed: %s",
                             act->name, why);
    return !why;
}

gboolean kvm_act_define(const KvmAct *act, GError **error)
{
    const char *text = WIRE_OR(guest_define_params(act->params), text, "");
    g_autoptr(KvmXml) xml = kvm_xml_parse(text, strlen(text), error);
    g_autoptr(KvmXml) now =
        xml ? kvm_domain_xml(act->domain, VIR_DOMAIN_XML_INACTIVE | VIR_DOMAIN_XML_SECURE,
                             error)
            : NULL;
    if (!now || !check_identity(act, xml, error))
        return FALSE;
    kvm_definition_keep(xml, now);
    g_autofree char *whole = kvm_edit_print(xml);
    g_autoptr(KvmDomain) defined =
        kvm_define(act->connection, whole, VIR_DOMAIN_DEFINE_VALIDATE);
    if (!defined)
        kvm_error_set(error, "vm %s was not changed, libvirt rejects the definition",
                      act->name);
    else if (virDomainIsActive(act->domain) == 1)
        job_log(act->job, "the VM is running: the definition takes effect at its next start");
    return defined != NULL;
}
