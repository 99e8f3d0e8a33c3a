#include "backend/guest/kvm/migration/migration.h"

#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/migration/new_qemu.h"
#include "backend/guest/kvm/observe/files.h"
#include "backend/guest/kvm/snapshot/snapshots.h"
#include "backend/guest/passthrough.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- the definition on the target ---- */

/* Points a <disk> at its copy, a single image without a backing chain. A file disk that remains
 * a file keeps the other settings of its <source>. */
static void repoint_disk(xmlNode *disk, const MigrationDestination *to)
{
    xmlNode *source = kvm_edit_find_element(disk, "source");
    if (to->address.kind != STORAGE_AT_FILE || !kvm_xml_attribute(source, "file")) {
        const VolumeLocator file = {.path = to->path, .format = to->address.format};
        if (to->format) {
            kvm_disk_replace_source(disk, to->address.path || to->address.network ? &to->address
                                                                                  : &file);
            return;
        }
        kvm_edit_remove_xml_node(source);
        source = kvm_edit_add_element(disk, "source", NULL);
    }

    kvm_edit_set_attr(disk, "type", "file");
    kvm_edit_set_attr(source, "file", migration_destination_path(to));
    if (to->format)
        kvm_edit_set_attr(kvm_edit_ensure_element(disk, "driver"), "type", to->format);
    kvm_edit_remove_children(disk, "backingStore", NULL, NULL);
    kvm_edit_remove_children(disk, "mirror", NULL, NULL);
}

static gboolean disks_have_same_source(const xmlNode *one, const xmlNode *other)
{
    static const char *const keys[] = {"file", "dev", "name", "pool", "volume"};
    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++)
        if (g_strcmp0(kvm_xml_attribute_at(one, "source", keys[i]),
                      kvm_xml_attribute_at(other, "source", keys[i])) != 0)
            return FALSE;
    return TRUE;
}

/* The path of a network disk is /POOL/IMAGE. */
static gboolean disk_has_path(const xmlNode *element, const MigrationDisk *disk)
{
    const xmlNode *source = kvm_xml_child(element, "source");
    return kvm_xml_has_attribute(source, "file", disk->path) ||
           kvm_xml_has_attribute(source, "dev", disk->path) ||
           kvm_xml_has_attribute(source, "name", disk->path + 1);
}

/* element: the <disk> in the current definition; NULL for a disk that only snapshots use. */
static void rewrite_snapshot_disk_paths(xmlNode *snapshot, const MigrationDisk *disk,
                                        const xmlNode *element, const MigrationDestination *to)
{
    static const char *const files[] = {KVM_SNAPSHOT_FILES};
    for (size_t i = 0; disk->of_snapshot && i < G_N_ELEMENTS(files); i++)
        if (kvm_xml_has_attribute(snapshot, files[i], disk->path))
            kvm_edit_set_attr(snapshot, files[i], to->path);

    XML_EACH (then, snapshot, "domain/devices/disk")
        if (element ? disks_have_same_source(then, element) : disk_has_path(then, disk))
            repoint_disk(then, to);
}

char *kvm_migration_target_xml(const char *text, const MigrationOffer *offer,
                               const MigrationVerdict *verdict, GError **error)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse(text, strlen(text), error);
    for (guint i = 0; xml && i < offer->disks->len; i++) {
        const MigrationDisk *disk = offer->disks->pdata[i];
        const MigrationDestination *to =
            migration_verdict_find_disk_to_copy(verdict, disk->target);
        xmlNode *element = kvm_disk_find(xml, disk->target);
        XML_EACH (snapshot, to ? kvm_xml_root(xml) : NULL, "metadata/snapshots/snapshot")
            rewrite_snapshot_disk_paths(snapshot, disk, element, to);
        if (to && kvm_xml_child(element, "source"))
            repoint_disk(element, to);
    }
    return xml ? kvm_edit_serialize_xml(xml) : NULL;
}

char *kvm_host_uuid(KvmConnection *connection)
{
    g_autofree char *text = virConnectGetCapabilities(connection);
    g_autoptr(KvmXml) xml = kvm_xml_parse_with_any_root(text);
    return g_strdup(kvm_xml_text_at(kvm_xml_root(xml), "host/uuid"));
}

/* Parses "+64055:+64055" in <secmodel><model>dac</model><baselabel>; without DAC, QEMU is
 * root. */
static gboolean get_qemu_user(const GuestSettings *settings, uid_t *uid, gid_t *gid,
                              GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_thread_connection(settings->libvirt_uri, error);
    if (!connection)
        return FALSE;
    g_autofree char *text = virConnectGetCapabilities(connection);
    guint64 user = 0, group = 0;
    if (!text)
        return kvm_fail(error, "cannot get QEMU's user from libvirt");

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
    return TRUE;
}

/* ---- the domain's state on this node ---- */

gboolean kvm_migration_query_domain_state(KvmConnection *connection, const char *native,
                                          GuestPresence *state, GError **error)
{
    g_autoptr(KvmDomain) domain = NULL;
    *state = (GuestPresence){0};
    if (!kvm_domain_find_optional(connection, native, &domain, error))
        return FALSE;
    if (!domain)
        return TRUE;

    int now = VIR_DOMAIN_NOSTATE;
    virDomainJobInfo job;
    if (virDomainGetState(domain, &now, NULL, 0) < 0)
        return virGetLastErrorCode() == VIR_ERR_NO_DOMAIN ||
               kvm_fail(error, "the state of the domain %s can't be read", native);

    state->defined = TRUE;
    state->active = now != VIR_DOMAIN_SHUTOFF && now != VIR_DOMAIN_CRASHED;
    state->paused = now == VIR_DOMAIN_PAUSED;
    /* Treat missing job info as busy: while libvirt stops a domain that has migrated, it still
     * shows as paused and has no job info. */
    state->working = state->active &&
                     (virDomainGetJobInfo(domain, &job) < 0 || job.type != VIR_DOMAIN_JOB_NONE);
    return TRUE;
}

static void abort_migration(const GuestSettings *settings, const char *native)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, NULL);
    if (domain)
        (void)virDomainAbortJob(domain);
}

static gboolean is_chowned_by_libvirt(const xmlNode *disk)
{
    return !kvm_edit_find_element(disk, "source/seclabel[@model=dac]") &&
           !kvm_xml_child(disk, "readonly") && !kvm_xml_child(disk, "shareable");
}

static gboolean is_writable_by_user(const struct stat *status, uid_t uid, gid_t gid)
{
    return uid == 0 || status->st_uid == uid || (status->st_mode & S_IWOTH) ||
           (status->st_gid == gid && (status->st_mode & S_IWGRP));
}

void kvm_migration_chown_disks(KvmDomain *domain)
{
    g_autoptr(KvmXml) xml = kvm_domain_xml(domain, 0, NULL);
    const xmlNode *root = kvm_xml_root(xml);
    const xmlNode *label = kvm_edit_find_element(root, "seclabel[@model=dac]");
    /* A DAC label such as "+64055:+110". */
    const char *owner = kvm_xml_text_at(label, "imagelabel");
    g_auto(GStrv) ids = g_strsplit_set(owner ? owner : "", "+:", -1);
    guint64 uid, gid;
    if (!kvm_xml_has_attribute(label, "relabel", "yes") || g_strv_length(ids) != 4 ||
        !kvm_xml_parse_number(ids[1], &uid) || !kvm_xml_parse_number(ids[3], &gid))
        return;

    XML_EACH (disk, root, "devices/disk") {
        const char *file = kvm_xml_attribute_at(disk, "source", "file");
        struct stat status;
        if (file && is_chowned_by_libvirt(disk) && stat(file, &status) == 0 &&
            !is_writable_by_user(&status, (uid_t)uid, (gid_t)gid))
            (void)!chown(file, (uid_t)uid, (gid_t)gid);
    }
}

static gboolean resume_domain(const GuestSettings *settings, const char *native, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;

    kvm_migration_chown_disks(domain);
    if (virDomainResume(domain) == 0)
        return TRUE;

    /* Take libvirt's error first, since reading the state resets it. */
    g_autoptr(GError) failure = NULL;
    kvm_domain_error_set(&failure, domain, "", "cannot be resumed");
    int now = VIR_DOMAIN_NOSTATE;
    return (virDomainGetState(domain, &now, NULL, 0) == 0 && now == VIR_DOMAIN_RUNNING) ||
           wire_pass(error, &failure);
}

/* Keeps the domain's disks, UEFI variables and TPM state. */
static gboolean destroy_and_undefine(KvmConnection *connection, const char *native,
                                     GError **error)
{
    GuestPresence state;
    if (!kvm_migration_query_domain_state(connection, native, &state, error))
        return FALSE;
    if (!state.defined)
        return TRUE;

    g_autoptr(KvmDomain) domain = kvm_domain_find(connection, native, error);
    if (!domain)
        return FALSE;
    if (state.active && virDomainDestroy(domain) < 0 &&
        virGetLastErrorCode() != VIR_ERR_NO_DOMAIN)
        return kvm_fail_cannot_destroy(error, domain, "cannot be stopped");

    if (virDomainUndefineFlags(domain, VIR_DOMAIN_UNDEFINE_KEEP_NVRAM |
                                           VIR_DOMAIN_UNDEFINE_KEEP_TPM |
                                           VIR_DOMAIN_UNDEFINE_CHECKPOINTS_METADATA |
                                           VIR_DOMAIN_UNDEFINE_SNAPSHOTS_METADATA) >= 0 ||
        virGetLastErrorCode() == VIR_ERR_NO_DOMAIN)
        return TRUE;

    g_autoptr(GError) failure = NULL;
    kvm_domain_error_set(&failure, domain, "the definition of ", "can't be removed");
    /* Not an error if the domain was transient: destroying it has already removed it. */
    if (kvm_migration_query_domain_state(connection, native, &state, NULL) && !state.defined)
        return TRUE;
    return wire_pass(error, &failure);
}

/* ---- the other operations of GuestMigrationOps ---- */

/* Sets autostart, which is not part of the definition that libvirt creates on the target. */
static void set_autostart(const GuestSettings *settings, const MigrationOffer *offered)
{
    g_autoptr(KvmDomain) domain = offered->autostart && offered->persistent
                                      ? kvm_domain_open(settings, offered->native, NULL)
                                      : NULL;
    if (domain)
        (void)virDomainSetAutostart(domain, 1);
}

static char *build_migration_target_xml(const GuestSettings *settings,
                                        const MigrationOffer *offered,
                                        const MigrationVerdict *verdict, GError **error)
{
    return kvm_migration_target_xml(offered->definition, offered, verdict, error);
}

static gboolean define_domain(const GuestSettings *settings, const char *native,
                              const char *definition, gboolean autostart, GError **error)
{
    GuestPresence presence;
    g_autoptr(KvmConnection) connection = kvm_thread_connection(settings->libvirt_uri, error);
    if (!connection || !kvm_migration_query_domain_state(connection, native, &presence, error))
        return FALSE;

    if (!presence.defined) {
        g_autoptr(KvmDomain) domain = kvm_define(connection, definition, 0);
        if (!domain)
            return kvm_fail(error, "cannot define the VM on this node");
        if (autostart)
            (void)virDomainSetAutostart(domain, 1);
    }

    guest_passthrough_apply_mappings(&guest_driver_kvm, settings, native);
    kvm_fsync_definition_dir(settings->libvirt_uri);
    return TRUE;
}

static void list_nvram_and_tpm_files(const char *definition, GPtrArray *paths)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse(definition, strlen(definition), NULL);
    const char *name = kvm_xml_text_at(kvm_xml_root(xml), "name");
    char *variables = name ? kvm_xml_nvram_path(xml, name) : NULL;
    char *tpm = name ? kvm_xml_tpm_path(xml) : NULL;

    if (variables)
        g_ptr_array_add(paths, variables);
    if (tpm)
        g_ptr_array_add(paths, tpm);
}

static gboolean is_nvram_or_tpm_file(const char *definition, const char *path)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse(definition, strlen(definition), NULL);
    const char *name = kvm_xml_text_at(kvm_xml_root(xml), "name");
    if (!name)
        return FALSE;

    g_auto(GStrv) variables = kvm_xml_possible_nvram_paths(xml, name);
    g_autofree char *tpm = kvm_xml_tpm_path(xml);
    return g_strv_contains((const char *const *)variables, path) || g_strcmp0(tpm, path) == 0;
}

static gboolean query_guest_presence(const GuestSettings *settings, const char *native,
                                     GuestPresence *presence, GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_thread_connection(settings->libvirt_uri, error);
    return connection && kvm_migration_query_domain_state(connection, native, presence, error);
}

static gboolean remove_domain(const GuestSettings *settings, const char *native, const Job *job,
                              GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_thread_connection(settings->libvirt_uri, error);
    if (!connection || !destroy_and_undefine(connection, native, error))
        return FALSE;
    /* Sync, or after a power loss the VM could be defined on both nodes. */
    kvm_fsync_definition_dir(settings->libvirt_uri);
    return TRUE;
}

const GuestMigrationOps guest_mover_kvm = {
    .build_offer = kvm_migration_build_offer,
    .check = kvm_migration_check,
    .get_disk_owner = get_qemu_user,
    .migrate_live = kvm_migration_run_live,
    .complete = set_autostart,
    .build_target_definition = build_migration_target_xml,
    .define = define_domain,
    .state_files = list_nvram_and_tpm_files,
    .is_state_file = is_nvram_or_tpm_file,
    .probe_presence = query_guest_presence,
    .abort = abort_migration,
    .resume = resume_domain,
    .remove = remove_domain,
    .undo_remove = define_domain,
    .examine_for_qemu = kvm_new_qemu_examine_vms,
};
