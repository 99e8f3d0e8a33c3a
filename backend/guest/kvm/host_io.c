#include "backend/guest/kvm/host_io.h"

#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/base/text.h"
#include "backend/guest/kvm/backup/live.h"
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/spec/discard.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

enum { NATIVE_EVENTS = 2048 /* that QEMU reserves with one I/O thread */, USUAL_SECTOR = 512 };

/* ---- the node ---- */

/* Returns 0 if the kernel has no such file. */
static guint64 read_kernel_number(const char *path)
{
    g_autofree char *text = NULL;
    if (!g_file_get_contents(path, &text, NULL, NULL))
        return 0;
    return g_ascii_strtoull(text, NULL, 10);
}

static gboolean kernel_has_io_uring(void)
{
    /* The value 1 exempts this process, which is root, but not QEMU. */
    if (read_kernel_number("/proc/sys/kernel/io_uring_disabled") != 0)
        return FALSE;

    /* A kernel that permits the call gets as far as its missing argument. */
    return syscall(SYS_io_uring_setup, 1, NULL) < 0 && errno == EFAULT;
}

static gboolean kernel_has_native_aio(void)
{
    const guint64 used = read_kernel_number("/proc/sys/fs/aio-nr");
    return used + NATIVE_EVENTS <= read_kernel_number("/proc/sys/fs/aio-max-nr");
}

KvmHostIo kvm_host_io_probe(KvmConnection *connection)
{
    unsigned long qemu = 0;
    (void)virConnectGetVersion(connection, &qemu);

    return (KvmHostIo){.io_uring = kernel_has_io_uring(),
                       .native = kernel_has_native_aio(),
                       .iothreads = qemu / 1000000 >= KVM_QEMU_WITH_IOTHREADS};
}

/* ---- I/O modes ---- */

static gboolean is_on_smb(const GPtrArray *mounts, const char *path)
{
    PTR_EACH (const Mount, mount, mounts)
        if (text_is_any(mount->type, "cifs", "smb3") && g_str_has_prefix(path, mount->path) &&
            path[strlen(mount->path)] == '/')
            return TRUE;
    return FALSE;
}

/* Proxmox VE avoids io_uring on SMB and thick LVM too. NULL: QEMU's default. */
static const char *choose_mode(const xmlNode *disk, KvmHostIo host, const GPtrArray *mounts)
{
    if (!kvm_xml_has_attribute(disk, "device", "disk"))
        return NULL;

    const char *file = kvm_xml_attribute_at(disk, "source", "file");
    if (!file && !kvm_xml_attribute_at(disk, "source", "dev"))
        return NULL;

    /* A disk that is moved while it runs keeps its mode, and cached io_uring hangs on LVM. */
    if (!text_is_any(kvm_xml_attribute_at(disk, "driver", "cache"), "none", "directsync"))
        return NULL;

    const gboolean stays_file = file && !kvm_live_restore_ends_on_device(disk);
    if (stays_file && host.io_uring && !is_on_smb(mounts, file))
        return "io_uring";
    return host.native ? "native" : NULL;
}

static gboolean fit_chosen_modes(xmlNode *domain, KvmHostIo host)
{
    xmlNode *record = kvm_tuning_find_record(domain);
    if (!record)
        return FALSE;

    g_autoptr(GPtrArray) disks = g_ptr_array_new();
    XML_EACH (disk, domain, "devices/disk")
        if (!kvm_xml_attribute_at(disk, "driver", "io") || kvm_tuning_chose_io_mode(disk))
            g_ptr_array_add(disks, disk);

    const unsigned long entries = xmlChildElementCount(record);
    xmlNodeSetContent(record, NULL);

    g_autoptr(GPtrArray) mounts = mounts_read(NULL);
    gboolean changed = FALSE;
    PTR_EACH (xmlNode, disk, disks) {
        const char *mode = choose_mode(disk, host, mounts);
        if (g_strcmp0(mode, kvm_xml_attribute_at(disk, "driver", "io")) != 0) {
            kvm_edit_set_attr(kvm_edit_ensure_element(disk, "driver"), "io", mode);
            changed = TRUE;
        }
        if (mode)
            (void)kvm_edit_add_element(record, "disk", "dev",
                                       kvm_xml_attribute_at(disk, "target", "dev"), "io", mode,
                                       NULL);
    }
    return changed || entries != xmlChildElementCount(record);
}

gboolean kvm_host_io_fit_modes(xmlNode *domain, KvmHostIo host)
{
    const gboolean changed = kvm_discard_fit(domain);
    return fit_chosen_modes(domain, host) || changed;
}

gboolean kvm_host_io_fit_definition(xmlNode *domain, KvmHostIo host)
{
    const gboolean changed = kvm_host_io_fit_modes(domain, host);
    if (!kvm_tuning_has_auto_iothread(domain))
        return changed;

    g_autofree char *before = kvm_edit_print_element(domain);
    kvm_tuning_assign_iothread(domain, host.iothreads);
    g_autofree char *after = kvm_edit_print_element(domain);
    return changed || !g_str_equal(before, after);
}

void kvm_host_io_fit_text(char **text, gboolean (*fit)(xmlNode *domain, KvmHostIo host),
                          KvmHostIo host)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse_with_any_root(*text);
    if (fit(kvm_xml_root(xml), host))
        text_replace_owned(text, kvm_edit_serialize_xml(xml));
}

static void add_entry_if_chosen(xmlNode *record, const xmlNode *disk)
{
    if (kvm_tuning_chose_io_mode(disk))
        (void)kvm_edit_add_element(record, "disk", "dev",
                                   kvm_xml_attribute_at(disk, "target", "dev"), "io",
                                   kvm_xml_attribute_at(disk, "driver", "io"), NULL);
}

gboolean kvm_host_io_record_hotplug(KvmDomain *domain, const xmlNode *live, const xmlNode *disk,
                                    GError **error)
{
    const xmlNode *old = kvm_tuning_find_record(live);
    if (!old && !kvm_tuning_chose_io_mode(disk))
        return TRUE;

    /* libvirt adds the namespace. */
    g_autoptr(KvmXml) xml = kvm_xml_parse_with_any_root("<tuning/>");
    xmlNode *record = kvm_xml_root(xml);
    kvm_edit_set_attr(record, "iothread", kvm_xml_attribute(old, "iothread"));
    XML_EACH (present, live, "devices/disk")
        add_entry_if_chosen(record, present);
    add_entry_if_chosen(record, disk);

    g_autofree char *text = kvm_edit_print_element(record);
    if (virDomainSetMetadata(domain, VIR_DOMAIN_METADATA_ELEMENT, text, "gantry",
                             KVM_TUNING_URI, VIR_DOMAIN_AFFECT_LIVE) < 0)
        return kvm_fail(error, "cannot record the I/O mode of the disk %s in the VM's metadata",
                        kvm_xml_attribute_at(disk, "target", "dev"));
    return TRUE;
}

/* ---- sector sizes ---- */

/* Returns 0 if unknown. Does not open the device, which may hang. */
static guint64 read_sector_size(const char *device)
{
    struct stat status;
    if (stat(device, &status) < 0 || !S_ISBLK(status.st_mode))
        return 0;

    g_autofree char *base =
        g_strdup_printf("/sys/dev/block/%u:%u", major(status.st_rdev), minor(status.st_rdev));
    g_autofree char *partition = g_build_filename(base, "partition", NULL);
    const char *disk = access(partition, F_OK) == 0 ? ".." : ".";
    g_autofree char *path = g_build_filename(base, disk, "queue/logical_block_size", NULL);
    return read_kernel_number(path);
}

/* A VM that saw sectors of 512 bytes has put its GPT into the second of those. */
static gboolean has_gpt_for_usual_sectors(const char *device)
{
    g_auto(Descriptor) file = open(device, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (file < 0)
        return FALSE;

    char magic[8];
    if (io_pread_up_to(file, magic, sizeof magic, USUAL_SECTOR) != sizeof magic)
        return FALSE;
    return memcmp(magic, "EFI PART", sizeof magic) == 0;
}

static guint64 choose_first_sector_size(const char *device)
{
    const guint64 size = read_sector_size(device);
    if (size > USUAL_SECTOR && has_gpt_for_usual_sectors(device))
        return USUAL_SECTOR;
    return size;
}

static guint64 choose_sector_size(const char *device, const KvmXml *before)
{
    const xmlNode *known = kvm_edit_find_element_by_attr(kvm_xml_root(before), "devices/disk",
                                                         "source", "dev", device);
    if (!known)
        return choose_first_sector_size(device);

    guint64 size = USUAL_SECTOR;
    (void)kvm_xml_parse_number(kvm_xml_attribute_at(known, "blockio", "logical_block_size"),
                               &size);
    return size;
}

void kvm_host_io_set_sector_sizes(KvmXml *xml, const KvmXml *before, const Job *job)
{
    g_autoptr(GuestSpec) spec = kvm_spec_read(xml);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        xmlNode *element = kvm_disk_find(xml, disk->name);
        if (!disk->passthrough || !element || kvm_xml_child(element, "blockio"))
            continue;

        const gint64 size = (gint64)choose_sector_size(disk->source, before);
        if (size <= USUAL_SECTOR)
            continue;

        if (text_is_any(disk->bus, "sata", "ide"))
            job_warn(job,
                     "%s has sectors of %d bytes, but %s shows 512, so the VM will not find "
                     "its partitions: attach it to the bus scsi or virtio",
                     disk->source, (int)size, disk->bus);
        else
            (void)kvm_edit_add_element(element, "blockio", "logical_block_size",
                                       KVM_DECIMAL(size), "physical_block_size",
                                       KVM_DECIMAL(size), NULL);
    }
}
