/* Bringing a VM back: its disks into new volumes, its firmware's and its TPM's state under
 * passing names, then its definition; then these files get their names. Beside the old one it
 * has another name, UUID and other MACs; the caller says which. In the place of the old one it
 * has the same, and the old disks stay as they are, used by nobody: who has restored the wrong
 * backup can go back.
 *
 * The note gets {"uuid", "mark", "files": [{"from", "to", "kept"}]}. kept is the second name of
 * what was there, and mark is a text that only the restored definition has. Where that
 * definition is there, a crash is rolled forward; else the files, which nobody can know yet,
 * are removed.
 */
#include "backend/guest/kvm/restore.h"

#include "backend/backup/disk.h"
#include "backend/guest/file.h"
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/image_server.h"
#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/needs.h"
#include "backend/guest/kvm/xml.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <glib/gstdio.h>
#include <libxml/xpath.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

typedef struct {
    const GuestRestore *restore;
    KvmXml *xml;
    const KvmXml *present; /* of the VM whose place it takes; NULL: it is a new one */
    const char *uuid;
    char id[9];       /* part of the names of its files, which nobody else has */
    json_t *archives; /* target -> file of the backup */
    json_t *files;    /* of the note: each with its "blob" */
    guint64 done, all;
} Restoring;

/* ---- the definition ---- */

/* Each network card gets the address that the present VM has in its place. libvirt makes new
 * ones of those that are missing. */
static void choose_addresses(xmlNode *domain, const KvmXml *present)
{
    const xmlNode *old =
        present ? kvm_xml_child(kvm_xml_child(kvm_xml_root(present), "devices"), "interface")
                : NULL;
    xmlNode *card = kvm_edit_find(domain, "devices/interface");
    for (; card; card = kvm_edit_next(card), old = kvm_xml_next(old)) {
        const char *address = kvm_xml_attribute(kvm_xml_child(old, "mac"), "address");
        kvm_edit_remove(card, "mac", NULL, NULL);
        if (address)
            (void)kvm_edit_add(card, "mac", "address", address, NULL);
    }
}

/* What must not be there twice. Its snapshots have stayed in the old disks. */
static void make_its_own(const Restoring *restoring)
{
    xmlNode *domain = kvm_edit_root(restoring->xml);
    kvm_edit_text(domain, "name", "%s", restoring->restore->name);
    kvm_edit_text(domain, "uuid", "%s", restoring->uuid);
    kvm_edit_remove(kvm_edit_find(domain, "sysinfo/system"), "entry", "name", "uuid");
    kvm_edit_drop(kvm_edit_find(domain, "metadata/snapshots"));
    if (restoring->present || !restoring->restore->same_macs)
        choose_addresses(domain, restoring->present);
}

/* ---- small files ---- */

static void plan_small(const Restoring *restoring, const char *name, const char *path)
{
    g_autofree char *directory = g_path_get_dirname(path);
    g_autofree char *from =
        g_strdup_printf("%s/.gantry-restore-%s-%s", directory, restoring->id, name);
    json_array_append_new(restoring->files,
                          json_pack("{s:s,s:s,s:s}", "from", from, "to", path, "blob", name));
}

/* The firmware's variables get a name of their own, since those of another VM of this name may
 * be there; the definition says it. The TPM may have the keys of the disks: libvirt finds it by
 * the VM's UUID. */
static void plan_firmware(const Restoring *restoring)
{
    const BackupReader *backup = restoring->restore->backup;
    xmlNode *os = kvm_edit_element(kvm_edit_root(restoring->xml), "os");
    const char *old = kvm_xml_text(kvm_xml_child(os, "nvram"));
    g_autofree char *tpm = kvm_xml_tpm(restoring->xml);
    gboolean saved = backup_reader_has(backup, "nvram.blob");
    if (saved || old) {
        g_autofree char *directory =
            old ? g_path_get_dirname(old) : g_strdup("/var/lib/libvirt/qemu/nvram");
        g_autofree char *path = g_strdup_printf("%s/%s_VARS-%s.fd", directory,
                                                restoring->restore->name, restoring->id);
        if (saved)
            plan_small(restoring, "nvram.blob", path);
        kvm_edit_text(os, "nvram", "%s", path);
    }
    if (tpm && backup_reader_has(backup, "tpm.blob")) {
        plan_small(restoring, "tpm.blob", tpm);
        g_autofree char *kept = g_strdup_printf("%s.before-%s", tpm, restoring->id);
        json_object_set_new(
            json_array_get(restoring->files, json_array_size(restoring->files) - 1), "kept",
            wire_string(kept));
    }
}

static gboolean fill_small(const Restoring *restoring, const json_t *file, GError **error)
{
    const GuestRestore *restore = restoring->restore;
    const char *path = wire_get_string(file, "from", "");
    g_autoptr(GBytes) content =
        backup_reader_blob(restore->backup, wire_get_string(file, "blob", ""), error);
    g_autofree char *directory = g_path_get_dirname(path);
    g_autoptr(GError) failure = NULL;
    if (!content)
        return FALSE;
    (void)guest_directories_make(directory); /* writing to it tells what is wrong */
    if (g_file_set_contents_full(path, g_bytes_get_data(content, NULL),
                                 (gssize)g_bytes_get_size(content),
                                 G_FILE_SET_CONTENTS_CONSISTENT, 0600, &failure))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be written: %s", path,
                     failure->message);
}

static gboolean define(const Restoring *restoring, KvmConnection *connection, GError **error)
{
    xmlChar *text = NULL;
    int size = 0;
    xmlDocDumpMemory(restoring->xml, &text, &size);
    g_autoptr(KvmDomain) domain = kvm_define(connection, (const char *)text, 0);
    xmlFree(text);
    if (!domain)
        kvm_error_set(error, "the restored VM can't be defined");
    return domain != NULL;
}

/* ---- the disks ---- */

static gboolean is_wanted(const json_t *wanted, const char *target)
{
    size_t index;
    const json_t *word;
    json_array_foreach(wanted, index, word)
    {
        if (g_strcmp0(json_string_value(word), target) == 0)
            return TRUE;
    }
    return !json_array_size(wanted);
}

static gboolean check_wanted(const Restoring *restoring, GError **error)
{
    const json_t *word;
    size_t index;
    json_array_foreach(restoring->restore->disks, index, word)
    {
        const char *wanted = json_string_value(word), *target;
        if (json_object_get(restoring->archives, wanted) &&
            kvm_disk_find(restoring->xml, wanted))
            continue;
        g_autoptr(GString) there = g_string_new(NULL);
        json_t *archive;
        json_object_foreach(restoring->archives, target, archive)
        {
            g_string_append_printf(there, " %s", target);
        }
        return wire_fail_field(
            error, WIRE_ERROR_NOT_FOUND, "disks", "the %s has no disk %s; the backup has%s",
            json_object_get(restoring->archives, wanted) ? "VM" : "backup", wanted, there->str);
    }
    return TRUE;
}

/* Of a disk that comes back, else -1. */
static gint64 saved_size(const Restoring *restoring, const KvmXmlDisk *disk)
{
    const char *archive =
        wire_get_string(restoring->archives, disk->target ? disk->target : "", "");
    return is_wanted(restoring->restore->disks, disk->target)
               ? backup_file_size(restoring->restore->backup->manifest, archive)
               : -1;
}

/* A storage wants free space for all of a new disk. Where it has less, a thin disk is made as
 * large as its data, and then grown. QEMU refuses to write past the page cache to a raw file
 * that does not end at a block's end. */
static gboolean make_disk(const GuestRestore *restore, const KvmXmlDisk *disk,
                          const BackupIndex *index, StorageAddress *address, GError **error)
{
    const guint64 block = 4096, whole = (index->size + block - 1) / block * block;
    const int role = disk->seed ? GUEST_VOLUME_SEED : GUEST_VOLUME_DISK;
    const char *old = disk->network ? disk->network : disk->path;
    StorageWish wish = {.format = disk->seed ? STORAGE_RAW : STORAGE_QCOW2,
                        .size = index->size};
    g_autoptr(GError) failure = NULL;
    if (!restore->make(restore, role, old, wish, address, &failure)) {
        wish.size = (disk_data_size(index) / CHUNK_SIZE + 1) * CHUNK_SIZE;
        if (wire_error_code(failure) != WIRE_ERROR_STORAGE || wish.size >= index->size) {
            g_propagate_error(error, g_steal_pointer(&failure));
            return FALSE;
        }
        if (!restore->make(restore, role, old, wish, address, error))
            return FALSE;
        job_warn(
            restore->job,
            "disk %s is larger than the free space of its storage: its data fits, but the VM "
            "can fill the storage",
            disk->target);
    }
    gboolean raw = address->kind == STORAGE_AT_FILE && address->format == STORAGE_RAW;
    guint64 size = raw ? whole : index->size;
    if (size > index->size)
        job_log(restore->job, "disk %s is rounded up to a multiple of 4 KiB", disk->target);
    return size == wish.size || restore->resize(restore, address->format, size, error);
}

static gboolean restore_disk(Restoring *restoring, const KvmXmlDisk *disk, GError **error)
{
    const GuestRestore *restore = restoring->restore;
    g_autoptr(BackupIndex) index = backup_reader_index(
        restore->backup, wire_get_string(restoring->archives, disk->target, ""), error);
    g_auto(StorageAddress) address = {0};
    ImageServer images = {0};
    if (!index)
        return FALSE;
    if (!make_disk(restore, disk, index, &address, error) ||
        !image_server_start(&images, &address, storage_format_name(address.format), FALSE,
                            error))
        return FALSE;
    kvm_disk_replace_source(kvm_disk_find(restoring->xml, disk->target), &address);
    json_object_set_new(restore->note, "mark",
                        wire_string(wire_get_string(address.network, "name", address.path)));
    DiskServer server = {.socket = images.socket,
                         .name = "",
                         .what = disk->target,
                         .job = restore->job,
                         .from = 98.0 * (double)restoring->done / (double)restoring->all,
                         .to = 98.0 * (double)(restoring->done + index->size) /
                               (double)restoring->all};
    gboolean good =
        disk_restore(&server, restore->backup->session, index, restore->salvage, error);
    restoring->done += index->size;
    return image_server_stop(&images, good ? error : NULL) && good;
}

/* The restored VM must neither write to another's disk, nor fail to start for want of a CD. */
static void leave_out(const Restoring *restoring, const KvmXmlDisk *disk)
{
    xmlNode *element = kvm_disk_find(restoring->xml, disk->target);
    if (kvm_disk_is_own(disk)) {
        job_warn(restoring->restore->job, "it comes back without its disk %s", disk->target);
        kvm_edit_drop(element);
    } else if (g_strcmp0(disk->device, "cdrom") == 0 && disk->path &&
               access(disk->path, F_OK) != 0) {
        job_log(restoring->restore->job, "its drive %s is empty: %s is not on this node",
                disk->target, disk->path);
        kvm_disk_replace_source(element, NULL);
    }
}

static gboolean restore_disks(Restoring *restoring, GError **error)
{
    const GuestRestore *restore = restoring->restore;
    g_autoptr(GPtrArray) disks = kvm_xml_disks(restoring->xml);
    for (guint i = 0; i < disks->len; i++)
        restoring->all += (guint64)MAX(saved_size(restoring, disks->pdata[i]), 0);
    for (guint i = 0; i < disks->len; i++) {
        const KvmXmlDisk *disk = disks->pdata[i];
        gboolean saved = disk->target && saved_size(restoring, disk) >= 0;
        if (saved && !restore_disk(restoring, disk, error))
            return FALSE;
        if (!saved && disk->target && !(restore->over && json_array_size(restore->disks)))
            leave_out(restoring, disk);
        if (saved && disk->seed && !restore->over && !restore->same_macs)
            job_warn(restore->job,
                     "cloud-init knows its network cards by their old MACs, so it has no "
                     "network until you "
                     "give it an address of its own: gantry guest set %s --address=...",
                     restore->name);
    }
    return TRUE;
}

static gboolean fill_all(Restoring *restoring, GError **error)
{
    size_t index;
    const json_t *file;
    json_array_foreach(restoring->files, index, file)
    {
        if (!fill_small(restoring, file, error))
            return FALSE;
    }
    return TRUE;
}

/* The state of a TPM is the only file that takes the place of another. The old one gets a
 * second name first: without its keys the old disks may be worth nothing. */
static gboolean keep_old(const json_t *file, GError **error)
{
    const char *to = wire_get_string(file, "to", "");
    const char *kept = wire_get_string(file, "kept", NULL);
    if (!kept || access(wire_get_string(file, "from", ""), F_OK) != 0 || link(to, kept) == 0 ||
        errno == ENOENT || errno == EEXIST)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be kept as %s: %s", to, kept,
                     g_strerror(errno));
}

/* Each gets its name, if it has not yet. */
static gboolean name_all(const json_t *files, GError **error)
{
    size_t index;
    const json_t *file;
    json_array_foreach(files, index, file)
    {
        const char *from = wire_get_string(file, "from", "");
        const char *to = wire_get_string(file, "to", "");
        unsigned flags = json_object_get(file, "kept") ? 0 : RENAME_NOREPLACE;
        if (!keep_old(file, error))
            return FALSE;
        if (renameat2(AT_FDCWD, from, AT_FDCWD, to, flags) != 0 && errno != ENOENT)
            return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be renamed to %s: %s", from,
                             to, g_strerror(errno));
    }
    return TRUE;
}

static gboolean restore_all(Restoring *restoring, KvmConnection *connection, GError **error)
{
    json_t *note = restoring->restore->note;
    if (!check_wanted(restoring, error) || !restore_disks(restoring, error))
        return FALSE;
    make_its_own(restoring);
    if (!restoring->restore->over || !json_array_size(restoring->restore->disks))
        plan_firmware(restoring);
    json_object_set_new(note, "uuid", wire_string(restoring->uuid));
    json_object_set(note, "files", restoring->files);
    return job_note(restoring->restore->job, note, error) && fill_all(restoring, error) &&
           define(restoring, connection, error) && name_all(restoring->files, error);
}

/* ---- in the place of the old one ---- */

static gboolean may_replace(KvmDomain *domain, KvmXml *xml, GError **error)
{
    const char *name = virDomainGetName(domain);
    if (virDomainIsActive(domain) == 1 || virDomainHasManagedSaveImage(domain, 0) == 1)
        wire_error_set(error, WIRE_ERROR_STATE, "vm %s is not off: shut it down first", name);
    else if (virDomainSnapshotNum(domain, 0) > 0 ||
             kvm_edit_find(kvm_edit_root(xml), "metadata/snapshots"))
        wire_error_set(
            error, WIRE_ERROR_STATE,
            "vm %s has snapshots, which belong to its disks as they are: delete them "
            "first, or restore the backup as a new VM",
            name);
    else
        return TRUE;
    return FALSE;
}

/* What the old disks are worth is for a person to say. */
static void log_old_disks(const Restoring *restoring)
{
    g_autofree char *nvram = kvm_xml_nvram(restoring->present, restoring->restore->name);
    g_autoptr(GPtrArray) disks = kvm_xml_disks(restoring->present);
    for (guint i = 0; i < disks->len; i++) {
        const KvmXmlDisk *disk = disks->pdata[i];
        const char *where = disk->network ? disk->network : disk->path;
        if (where && kvm_disk_is_own(disk) &&
            is_wanted(restoring->restore->disks, disk->target))
            job_log(restoring->restore->job,
                    "the old disk %s stays in %s, unused: remove it when you are sure",
                    disk->target, where);
    }
    if (nvram && !json_array_size(restoring->restore->disks))
        job_log(restoring->restore->job, "its old UEFI variables stay in %s", nvram);
}

/* The definition that the restored VM gets: that of the backup; the present one when only some
 * of its disks are brought back. */
static KvmXml *read_definition(const GuestRestore *restore, KvmXml *present, GError **error)
{
    if (present && json_array_size(restore->disks))
        return xmlCopyDoc(present, 1);
    g_autoptr(GBytes) text = backup_reader_blob(restore->backup, "domain.xml.blob", error);
    return text ? kvm_xml_parse(g_bytes_get_data(text, NULL), g_bytes_get_size(text), error)
                : NULL;
}

/* What in a definition has the node run something besides the system's QEMU, or lets the VM
 * write to what is the node's; or NULL. */
static const char *find_way_out(KvmXml *xml)
{
    static const char qemu[] = "^(/usr)?/(bin|libexec)/(qemu-system-\\w+|qemu-kvm|kvm)$";
    static const struct {
        const char *what, *path;
    } ways[] = {
        {"qemu:commandline", "/*/*[local-name()='commandline' or local-name()='override']"},
        {"a script of a device",
         "/*/devices/*/*[self::script or self::downscript or self::binary]"},
        {"a second emulator", "(/*/devices/emulator)[2] | /*/devices[2]"},
        {"seclabel", "/*/seclabel[@type!='dynamic' or baselabel]"},
        {"filesystem", "/*/devices/filesystem"},
        {"hostdev", "/*/devices/hostdev | /*/devices/interface[@type='hostdev']"},
        {"a shared disk", "/*/devices/disk[shareable or @device='lun']"},
        {"a device on a file", "/*/devices/*[not(self::disk)][@type='file' or @type='dev' or "
                               "@type='pipe' or source/path]"},
        {"a log file",
         "/*/devices//log[contains(@file,'..') or not(starts-with(@file,'/var/log/'))]"},
        {"nvram", "/*/os/nvram[contains(.,'..') or (text() and "
                  "not(starts-with(.,'/var/lib/libvirt/')))]"},
    };
    const char *found =
        kvm_xml_text(kvm_xml_child(kvm_xml_child(kvm_xml_root(xml), "devices"), "emulator"));
    if (found && g_regex_match_simple(qemu, found, 0, 0))
        found = NULL;
    xmlXPathContext *context = xmlXPathNewContext(xml);
    for (size_t i = 0; !found && i < G_N_ELEMENTS(ways); i++) {
        xmlXPathObject *answer = xmlXPathEval((const xmlChar *)ways[i].path, context);
        if (!answer || xmlXPathCastToBoolean(answer))
            found = ways[i].what;
        xmlXPathFreeObject(answer);
    }
    xmlXPathFreeContext(context);
    return found;
}

static gboolean restore_as(const GuestRestore *restore, KvmConnection *connection,
                           KvmXml *present, GError **error)
{
    g_autoptr(KvmXml) xml = read_definition(restore, present, error);
    if (!xml || !guest_restore_permits(restore, find_way_out(xml), error))
        return FALSE;
    g_autofree char *random = g_uuid_string_random();
    g_autoptr(json_t) files = json_array();
    Restoring restoring = {.restore = restore,
                           .xml = xml,
                           .present = present,
                           .uuid = restore->native,
                           .archives =
                               json_deep_copy(backup_info(restore->backup->manifest).disks),
                           .files = files};
    g_strlcpy(restoring.id, random, sizeof restoring.id);
    g_autoptr(json_t) archives = restoring.archives;
    if (!restore_all(&restoring, connection, error))
        return FALSE;
    if (present)
        log_old_disks(&restoring);
    return TRUE;
}

gboolean kvm_restore(const GuestSettings *settings, const GuestRestore *restore, GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_connect(settings->libvirt_uri, error);
    if (!connection)
        return FALSE;
    if (restore->over) {
        g_autoptr(KvmDomain) old = kvm_domain_find(connection, restore->native, error);
        g_autoptr(KvmXml) present =
            old ? kvm_domain_xml(old, VIR_DOMAIN_XML_INACTIVE | VIR_DOMAIN_XML_SECURE, error)
                : NULL;
        return present && may_replace(old, present, error) &&
               restore_as(restore, connection, present, error);
    }
    g_autoptr(KvmDomain) present = virDomainLookupByName(connection, restore->name);
    if (!present)
        return restore_as(restore, connection, NULL, error);
    return wire_fail_field(error, WIRE_ERROR_CONFLICT, "name",
                           "there is a VM %s on this node: choose another name", restore->name);
}

/* Whether the definition is the restored one. */
static gboolean is_defined(KvmDomain *domain, const char *mark)
{
    char *text = virDomainGetXMLDesc(domain, VIR_DOMAIN_XML_INACTIVE);
    gboolean named = text && strstr(text, mark);
    free(text);
    return named;
}

gboolean kvm_restore_recover(const GuestSettings *settings, const json_t *note, const Job *job,
                             GError **error)
{
    size_t index;
    const json_t *file, *files = json_object_get(note, "files");
    if (!json_array_size(files))
        return TRUE;
    g_autoptr(KvmConnection) connection = kvm_connect(settings->libvirt_uri, error);
    g_autoptr(GError) failure = NULL;
    if (!connection)
        return FALSE;
    g_autoptr(KvmDomain) domain =
        kvm_domain_find(connection, wire_get_string(note, "uuid", ""), &failure);
    if (domain && is_defined(domain, wire_get_string(note, "mark", "")))
        return name_all(files, error);
    if (!domain && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND) {
        g_propagate_error(error, g_steal_pointer(&failure));
        return FALSE;
    }
    json_array_foreach(files, index, file)
    {
        const char *from = wire_get_string(file, "from", "");
        if (strstr(from, "/.gantry-restore-") && g_unlink(from) == 0)
            job_log(job, "removed %s", from);
    }
    return TRUE;
}
