/* Bytes as what a vzdump archive holds: a VMA, the beginning of a tar, a configuration, the
 * drives of the firmware and the TPM, and attributes of files. The first byte says which.
 * A configuration is also read as an fstab. */
#include "backend/formats/ovf/ova.h"
#include "backend/formats/vzdump/proxmox.h"
#include "backend/formats/vzdump/tar.h"
#include "backend/formats/vzdump/tar_acl.h"
#include "backend/formats/vzdump/vma_format.h"
#include "backend/import/browse/fstab.h"

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size);

typedef struct {
    GByteArray *bytes;
    size_t at;
} Input;

static gssize read_input(gpointer user, void *data, size_t length, GError **error)
{
    Input *input = user;
    guint8 *from = input->bytes->data + input->at;
    length = MIN(length, input->bytes->len - input->at);

    /* No other read has this length: an extent's head gets the checksum that chance would miss.
     */
    if (length == EXTENT_HEAD && input->at > HEADER_FIXED)
        (void)vma_update_checksum(from, EXTENT_HEAD, EXTENT_MD5);

    memcpy(data, from, length);
    input->at += length;
    return (gssize)length;
}

/* Most of a header is zeros. So the bytes are its first fields, the first rows of its tables,
 * its blobs, and then the extents. */
static GByteArray *expand(const guint8 *data, size_t size)
{
    enum { BLOBS = 256 };
    static const size_t parts[][2] = {{0, HEADER_SIZE + 4},
                                      {HEADER_CONFIG_NAMES, 8},
                                      {HEADER_CONFIG_DATA, 8},
                                      {HEADER_DEVICES + DEVICE_ROW, (size_t)2 * DEVICE_ROW},
                                      {HEADER_FIXED, BLOBS}};

    GByteArray *bytes =
        g_byte_array_new_take(g_malloc0(HEADER_FIXED + BLOBS), HEADER_FIXED + BLOBS);
    for (size_t i = 0; i < G_N_ELEMENTS(parts); i++) {
        const size_t length = MIN(size, parts[i][1]);
        memcpy(bytes->data + parts[i][0], data, length);
        data += length;
        size -= length;
    }

    (void)vma_update_checksum(bytes->data, bytes->len, HEADER_MD5);
    g_byte_array_append(bytes, data, (guint)size);
    return bytes;
}

/* Until the end or the first error; what comes must keep what vma.h promises. */
static void try_vma(const guint8 *data, size_t size)
{
    static VmaExtent extent;
    g_autoptr(GByteArray) bytes = expand(data, size);
    Input input = {bytes, 0};
    g_autoptr(VmaReader) reader = vma_reader_new(read_input, &input, NULL);
    g_free(reader ? vma_reader_config(reader, "qemu-server.conf") : NULL);

    while (reader && vma_reader_next(reader, &extent, NULL) && !extent.end)
        for (const VmaRun *run = extent.runs; run < extent.runs + extent.count; run++) {
            g_assert_cmpuint(run->offset + run->length, <=,
                             vma_reader_devices(reader)[run->device].size);
            g_assert_true(run->data + run->length <= extent.data + sizeof extent.data);
        }
}

static void try_source(GuestKind kind, const guint8 *data, size_t size)
{
    static const RestoreSourceOps none;
    static const ProxmoxDrive drives[] = {{"drive-scsi0", 1 << 20}, {PROXMOX_EFI_DRIVE, 4096}};
    g_autoptr(RestoreSource) source = restore_source_new(sizeof *source, &none, "fuzz");
    g_autofree char *config = g_strndup((const char *)data, size);

    if (proxmox_source_load_config(source, kind, "vm/100", config, drives, G_N_ELEMENTS(drives),
                                   NULL))
        g_assert_cmpuint(g_hash_table_size(source->contents), >, 0);

    g_autofree char *device = fstab_device_for_mount_point(config, "/srv");
    if (device)
        (void)fstab_find_disk(source->spec, device);

    proxmox_load_efi_or_tpm_drive(source, PROXMOX_EFI_DRIVE, data, size);
    proxmox_load_efi_or_tpm_drive(source, PROXMOX_TPM_DRIVE, data, size);
}

/* As they are, and as the records of an extended header, whose checksum chance would miss. */
static void try_acls(guint8 *data, size_t size)
{
    enum { SUM_AT = 148, TYPE_AT = 156 };
    g_autoptr(TarAcls) plain = tar_acls_new(NULL), extended = tar_acls_new(NULL);
    g_autofree guint8 *member = g_malloc(OVA_BLOCK + size);
    char *sum = (char *)member + SUM_AT;

    ova_write_tar_header(member, "header", size, 0);
    (void)g_snprintf(sum, TYPE_AT - SUM_AT, "%06o",
                     (guint)g_ascii_strtoull(sum, NULL, 8) + 'x' - member[TYPE_AT]);
    member[TYPE_AT] = 'x';
    memcpy(member + OVA_BLOCK, data, size);

    g_assert_cmpuint(tar_acls_rewrite(extended, member, OVA_BLOCK + size), ==,
                     OVA_BLOCK + size);
    g_assert_cmpuint(size - tar_acls_rewrite(plain, data, size), <=, TAR_ACLS_KEPT_MAX);
}

static void try_attribute(const guint8 *data, size_t size)
{
    g_autoptr(GBytes) attribute = g_bytes_new(data, size);
    const ArchiveIdmap ids = archive_idmap_from_single_range(100000, 65536);
    gboolean whole;
    for (ArchiveIdDirection direction = 0;
         direction <= ARCHIVE_TO_INSIDE && memchr(data, 0, size); direction++)
        g_bytes_unref(archive_map_ids_in_xattr(&ids, direction, attribute, &whole));
}

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size)
{
    if (size < 2)
        return 0;

    /* A buffer of just that size, so that a read past it is seen. */
    g_autofree guint8 *copy = g_memdup2(data + 1, size - 1);
    switch (*data % 5) {
    case 0:
        try_vma(copy, size - 1);
        break;
    case 1:
        g_free(tar_find_file(copy, size - 1, TAR_CONFIG));
        try_acls(copy, size - 1);
        break;
    case 2:
        try_attribute(copy, size - 1);
        break;
    default:
        try_source(*data % 5 == 3 ? GUEST_KIND_VM : GUEST_KIND_CT, copy, size - 1);
    }
    return 0;
}
