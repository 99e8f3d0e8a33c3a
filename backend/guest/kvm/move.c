#include "backend/guest/kvm/move.h"

#include "backend/wire/message.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- the definition at its new place ---- */

static void remove_children(xmlNode *node, const char *name)
{
    for (xmlNode *child = node->children, *next; child; child = next) {
        next = child->next;
        if (child->type == XML_ELEMENT_NODE && strcmp((const char *)child->name, name) == 0) {
            xmlUnlinkNode(child);
            xmlFreeNode(child);
        }
    }
}

/* A copied disk is one image without anything below it. */
static void move_disk(xmlNode *disk, const MoveVerdict *verdict)
{
    const char *target = kvm_xml_attribute(kvm_xml_child(disk, "target"), "dev");
    const MovePlace *place = move_verdict_find(verdict, target);
    xmlNode *source = (xmlNode *)(gintptr)kvm_xml_child(disk, "source");
    if (!place || !place->copy || !source)
        return;
    (void)xmlSetProp(disk, BAD_CAST "type", BAD_CAST "file");
    (void)xmlUnsetProp(source, BAD_CAST "pool");
    (void)xmlUnsetProp(source, BAD_CAST "volume");
    (void)xmlSetProp(source, BAD_CAST "file", BAD_CAST place->path);
    remove_children(disk, "backingStore");
    remove_children(disk, "mirror");
}

char *kvm_move_xml(const char *text, const MoveVerdict *verdict, GError **error)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse(text, strlen(text), error);
    xmlChar *dumped = NULL;
    int size = 0;
    if (!xml)
        return NULL;
    const xmlNode *disk = kvm_xml_child(kvm_xml_child(kvm_xml_root(xml), "devices"), "disk");
    for (; disk; disk = kvm_xml_next(disk))
        move_disk((xmlNode *)(gintptr)disk, verdict);
    xmlDocDumpMemory(xml, &dumped, &size);
    char *moved = g_strndup((const char *)dumped, (gsize)MAX(size, 0));
    xmlFree(dumped);
    return moved;
}

char *kvm_host_uuid(KvmConnection *connection)
{
    static const char begin[] = "<uuid>", end[] = "</uuid>";
    char *text = virConnectGetCapabilities(connection), *uuid = NULL;
    const char *from = text ? strstr(text, begin) : NULL;
    const char *to = from ? strstr(from, end) : NULL;
    if (to)
        uuid = g_strndup(from + strlen(begin), (gsize)(to - from) - strlen(begin));
    free(text);
    return uuid;
}

/* "+64055:+64055" of <secmodel><model>dac</model><baselabel>; without DAC it is root. */
gboolean kvm_move_owner(KvmConnection *connection, uid_t *uid, gid_t *gid, GError **error)
{
    char *text = virConnectGetCapabilities(connection);
    guint64 user = 0, group = 0;
    if (!text) {
        kvm_error_set(error, "libvirt does not say who QEMU runs as");
        return FALSE;
    }
    const char *model = strstr(text, "<model>dac</model>");
    const char *label = model ? strstr(model, "<baselabel") : NULL;
    label = label ? strstr(label, ">+") : NULL;
    if (label) {
        char *rest = NULL;
        user = g_ascii_strtoull(label + 2, &rest, 10);
        group = g_str_has_prefix(rest, ":+") ? g_ascii_strtoull(rest + 2, NULL, 10) : user;
    }
    *uid = (uid_t)user;
    *gid = (gid_t)group;
    free(text);
    return TRUE;
}

gboolean kvm_move_define(KvmConnection *connection, const char *xml, gboolean autostart,
                         GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_define(connection, xml, 0);
    if (!domain) {
        kvm_error_set(error, "it can't be defined here");
        return FALSE;
    }
    if (autostart)
        (void)virDomainSetAutostart(domain, 1);
    return TRUE;
}

/* ---- where it is ---- */

gboolean kvm_move_state(KvmConnection *connection, const char *native, GuestPresence *state,
                        GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(KvmDomain) domain = kvm_domain_find(connection, native, &failure);
    *state = (GuestPresence){0};
    if (!domain) {
        if (g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND))
            return TRUE;
        g_propagate_error(error, g_steal_pointer(&failure));
        return FALSE;
    }
    int now = VIR_DOMAIN_NOSTATE, reason = 0;
    virDomainJobInfo job;
    if (virDomainGetState(domain, &now, &reason, 0) < 0) {
        if (virGetLastErrorCode() == VIR_ERR_NO_DOMAIN)
            return TRUE;
        kvm_error_set(error, "the state of the domain %s can't be read", native);
        return FALSE;
    }
    state->defined = TRUE;
    state->active = now != VIR_DOMAIN_SHUTOFF && now != VIR_DOMAIN_CRASHED;
    state->paused = now == VIR_DOMAIN_PAUSED;
    state->working = state->active && virDomainGetJobInfo(domain, &job) == 0 &&
                     job.type != VIR_DOMAIN_JOB_NONE;
    return TRUE;
}

void kvm_move_abort(KvmConnection *connection, const char *native)
{
    g_autoptr(KvmDomain) domain = kvm_domain_find(connection, native, NULL);
    if (domain)
        (void)virDomainAbortJob(domain);
}

/* Whether libvirt gives this disk to QEMU's user, and takes it back. */
static gboolean is_relabelled(const xmlNode *disk)
{
    const xmlNode *label = kvm_xml_child(kvm_xml_child(disk, "source"), "seclabel");
    for (; label; label = kvm_xml_next(label))
        if (g_strcmp0(kvm_xml_attribute(label, "model"), "dac") == 0)
            return FALSE;
    return !kvm_xml_child(disk, "readonly") && !kvm_xml_child(disk, "shareable");
}

static gboolean may_write(const struct stat *status, uid_t uid, gid_t gid)
{
    return uid == 0 || status->st_uid == uid || (status->st_mode & S_IWOTH) ||
           (status->st_gid == gid && (status->st_mode & S_IWGRP));
}

void kvm_move_reclaim_disks(KvmDomain *domain)
{
    g_autoptr(KvmXml) xml = kvm_domain_xml(domain, 0, NULL);
    const xmlNode *root = xml ? kvm_xml_root(xml) : NULL;
    const xmlNode *label = kvm_xml_child(root, "seclabel");
    while (label && g_strcmp0(kvm_xml_attribute(label, "model"), "dac") != 0)
        label = kvm_xml_next(label);
    /* "+64055:+110" */
    const char *owner = kvm_xml_text(kvm_xml_child(label, "imagelabel"));
    g_auto(GStrv) ids = g_strsplit_set(owner ? owner : "", "+:", -1);
    guint64 uid, gid;
    if (g_strcmp0(kvm_xml_attribute(label, "relabel"), "yes") != 0 || g_strv_length(ids) != 4 ||
        !kvm_xml_number(ids[1], &uid) || !kvm_xml_number(ids[3], &gid))
        return;
    const xmlNode *disk = kvm_xml_child(kvm_xml_child(root, "devices"), "disk");
    for (; disk; disk = kvm_xml_next(disk)) {
        const char *file = kvm_xml_attribute(kvm_xml_child(disk, "source"), "file");
        struct stat status;
        if (file && is_relabelled(disk) && stat(file, &status) == 0 &&
            !may_write(&status, (uid_t)uid, (gid_t)gid))
            (void)!chown(file, (uid_t)uid, (gid_t)gid);
    }
}

gboolean kvm_move_resume(KvmConnection *connection, const char *native, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_find(connection, native, error);
    if (!domain)
        return FALSE;
    kvm_move_reclaim_disks(domain);
    if (virDomainResume(domain) == 0)
        return TRUE;
    int now = VIR_DOMAIN_NOSTATE;
    if (virDomainGetState(domain, &now, NULL, 0) == 0 && now == VIR_DOMAIN_RUNNING)
        return TRUE;
    kvm_domain_error_set(error, domain, "", "can't be let go on");
    return FALSE;
}

gboolean kvm_move_remove(KvmConnection *connection, const char *native, GError **error)
{
    GuestPresence state;
    if (!kvm_move_state(connection, native, &state, error))
        return FALSE;
    if (!state.defined)
        return TRUE;
    g_autoptr(KvmDomain) domain = kvm_domain_find(connection, native, error);
    if (!domain)
        return FALSE;
    if (state.active && virDomainDestroy(domain) < 0 &&
        virGetLastErrorCode() != VIR_ERR_NO_DOMAIN) {
        kvm_end_error_set(error, domain, "can't be ended");
        return FALSE;
    }
    if (virDomainUndefineFlags(domain, VIR_DOMAIN_UNDEFINE_KEEP_NVRAM |
                                           VIR_DOMAIN_UNDEFINE_KEEP_TPM |
                                           VIR_DOMAIN_UNDEFINE_CHECKPOINTS_METADATA |
                                           VIR_DOMAIN_UNDEFINE_SNAPSHOTS_METADATA) < 0 &&
        virGetLastErrorCode() != VIR_ERR_NO_DOMAIN) {
        /* One that was never persistent went with its end. */
        GuestPresence after;
        if (kvm_move_state(connection, native, &after, NULL) && !after.defined)
            return TRUE;
        kvm_domain_error_set(error, domain, "the definition of ", "can't be removed");
        return FALSE;
    }
    return TRUE;
}
