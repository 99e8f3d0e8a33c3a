#include "backend/storage/image/image.h"

#include "backend/base/bytes.h"

#include <string.h>

enum {
    SECTOR = 512,
    QCOW_CLUSTER_BITS_MIN = 9,
    QCOW_CLUSTER_BITS_MAX = 21,
    QCOW2_HEADER = 72,
    QCOW3_HEADER = 104,
    QCOW_INCOMPATIBLE_CORRUPT = 1 << 1,
    QCOW_EXTENSIONS_MAX = 32,
    QCOW_INCOMPATIBLE_DATA_FILE = 1 << 2,
    VDI_DIFFERENCING = 4,
    VHD_FIXED = 2,
    VHD_DIFFERENCING = 4,
    MBR_ENTRIES = 446,
    MBR_ENTRY = 16,
    MBR_SIGNATURE = 510,
    MBR_PROTECTIVE = 0xee,
    TAR_NAME = 100,
};

#define QCOW_BACKING_FORMAT 0xe2792acau /* a header extension's type */

static gboolean range_fits_in_buffer(size_t length, guint64 at, guint64 size)
{
    return at <= length && size <= length - at;
}

/* These read an integer at an offset. They return 0 if it lies beyond the buffer. */
static guint64 read_be(const guint8 *head, size_t length, size_t at, size_t size)
{
    return range_fits_in_buffer(length, at, size) ? bytes_get_be(head + at, size) : 0;
}

static guint64 read_le(const guint8 *head, size_t length, size_t at, size_t size)
{
    return range_fits_in_buffer(length, at, size) ? bytes_get_le(head + at, size) : 0;
}

static void set_virtual_size(StorageImage *image, guint64 size)
{
    if (size > G_MAXINT64)
        image->damaged = TRUE;
    else
        image->size = size;
}

/* The backing file name is in the first cluster, which may extend beyond the buffer. The name
 * is then unknown, but the image is not marked damaged. */
static void read_backing_file_name(const guint8 *head, size_t length, StorageImage *image,
                                   guint64 first_cluster)
{
    guint64 at = read_be(head, length, 8, 8), size = read_be(head, length, 16, 4);
    if (at == 0 || size == 0)
        return;

    image->dependent = TRUE;
    if (size > STORAGE_BACKING_MAX || !range_fits_in_buffer(first_cluster, at, size))
        image->damaged = TRUE;
    else if (range_fits_in_buffer(length, at, size))
        memcpy(image->backing, head + at, size); /* the rest is zeros */
}

/* The extensions follow the header: each a type, a length, and data padded to a multiple of
 * 8. */
static void read_backing_format(const guint8 *head, size_t length, StorageImage *image,
                                guint64 at)
{
    for (int i = 0; i < QCOW_EXTENSIONS_MAX && at < length; i++) {
        guint64 type = read_be(head, length, at, 4), size = read_be(head, length, at + 4, 4);
        if (type == 0)
            return;

        at += 8;
        if (type == QCOW_BACKING_FORMAT) {
            if (size <= STORAGE_FORMAT_MAX && at + size <= length)
                memcpy(image->backing_format, head + at, size);
            return;
        }
        at += (size + 7) & ~(guint64)7;
    }
}

static void probe_qcow(const guint8 *head, size_t length, StorageImage *image)
{
    guint64 version = read_be(head, length, 4, 4);
    if (version == 1) {
        image->format = "qcow";
        set_virtual_size(image, read_be(head, length, 24, 8));
        image->encrypted = read_be(head, length, 36, 4) != 0;
        read_backing_file_name(head, length, image, STORAGE_IMAGE_HEAD);
        return;
    }

    guint64 cluster_bits = read_be(head, length, 20, 4);
    const gboolean known_version = version == 2 || version == 3;
    const gboolean valid_clusters =
        cluster_bits >= QCOW_CLUSTER_BITS_MIN && cluster_bits <= QCOW_CLUSTER_BITS_MAX;
    if (!known_version || !valid_clusters ||
        length < (version == 2 ? QCOW2_HEADER : QCOW3_HEADER)) {
        image->damaged = TRUE;
        return;
    }

    guint64 incompatible = version == 3 ? read_be(head, length, 72, 8) : 0;
    image->dependent = image->data_file = (incompatible & QCOW_INCOMPATIBLE_DATA_FILE) != 0;
    image->damaged = (incompatible & QCOW_INCOMPATIBLE_CORRUPT) != 0;
    set_virtual_size(image, read_be(head, length, 24, 8));
    image->encrypted = read_be(head, length, 32, 4) != 0;

    read_backing_file_name(head, length, image, (guint64)1 << cluster_bits);
    read_backing_format(head, length, image,
                        version == 2 ? QCOW2_HEADER : read_be(head, length, 100, 4));
}

static gboolean buffer_contains_text(const guint8 *head, size_t length, const char *text)
{
    return memmem(head, length, text, strlen(text)) != NULL;
}

static void probe_vmdk(const guint8 *head, size_t length, StorageImage *image)
{
    guint64 sectors = read_le(head, length, 12, 8);
    /* A VMDK without a capacity is only a descriptor of other files. */
    image->dependent = sectors == 0 || buffer_contains_text(head, length, "parentFileNameHint");
    set_virtual_size(image, sectors > G_MAXINT64 / SECTOR ? G_MAXUINT64 : sectors * SECTOR);
}

static void probe_vdi(const guint8 *head, size_t length, StorageImage *image)
{
    image->dependent = read_le(head, length, 76, 4) == VDI_DIFFERENCING;
    set_virtual_size(image, read_le(head, length, 368, 8));
}

static void probe_vhd_image(const guint8 *head, size_t length, StorageImage *image)
{
    image->format = "vpc";
    image->dependent = read_be(head, length, 60, 4) == VHD_DIFFERENCING;
    set_virtual_size(image, read_be(head, length, 48, 8));
}

static void probe_qed(const guint8 *head, size_t length, StorageImage *image)
{
    set_virtual_size(image, read_le(head, length, 48, 8));
}

static const struct {
    const char *magic;
    size_t length, at;
    const char *format; /* probe() may correct it */
    void (*probe)(const guint8 *head, size_t length, StorageImage *image);
    gboolean packed, encrypted;
} formats[] = {
    {"QFI\xfb", 4, 0, "qcow2", probe_qcow},
    {"KDMV", 4, 0, "vmdk", probe_vmdk},
    {"# Disk DescriptorFile", 21, 0, "vmdk", NULL},
    {"\x7f\x10\xda\xbe", 4, 64, "vdi", probe_vdi},
    {"vhdxfile", 8, 0, "vhdx", NULL},
    {"conectix", 8, 0, "vpc", probe_vhd_image},
    {"QED\0", 4, 0, "qed", probe_qed},
    {"LUKS\xba\xbe", 6, 0, "luks", .encrypted = TRUE},
    {"CD001", 5, 32769, "iso", NULL},
    {"VMA\0", 4, 0, "vma", NULL},
    {"\x28\xb5\x2f\xfd", 4, 0, "zstd", NULL, TRUE},
    {"\x1f\x8b\x08", 3, 0, "gzip", NULL, TRUE},
    {"\xfd\x37zXZ\0", 6, 0, "xz", NULL, TRUE},
    {"1AY&SY", 6, 4, "bzip2", NULL, TRUE}, /* bzip2's block magic, which follows "BZh9" */
};

static gboolean has_magic(const guint8 *head, size_t length, size_t at, const char *magic,
                          size_t size)
{
    return range_fits_in_buffer(length, at, size) && memcmp(head + at, magic, size) == 0;
}

void storage_image_probe(const guint8 *head, size_t length, StorageImage *image)
{
    *image = (StorageImage){.format = "raw"};
    for (size_t i = 0; i < G_N_ELEMENTS(formats); i++) {
        if (!has_magic(head, length, formats[i].at, formats[i].magic, formats[i].length))
            continue;

        *image = (StorageImage){formats[i].format, .packed = formats[i].packed,
                                .encrypted = formats[i].encrypted};
        if (formats[i].probe)
            formats[i].probe(head, length, image);
        return;
    }
}

/* ---- imported images ---- */

#define CUT_SHORT "it is cut short; get it again"
#define ARCHIVE   "it is an archive, not a disk; unpack it, and give the disk that is in it"

static gboolean looks_like_text_file(const guint8 *head, size_t length)
{
    for (size_t i = 0; i < length; i++)
        if (g_ascii_iscntrl(head[i]) && !g_ascii_isspace(head[i]))
            return FALSE;
    return TRUE;
}

const char *storage_image_detect_html(const guint8 *head, size_t length)
{
    g_autofree char *begin = g_strndup((const char *)head, MIN(length, SECTOR));
    return looks_like_text_file(head, length) &&
                   g_regex_match_simple(
                       "^(\\xef\\xbb\\xbf)?\\s*<(!doctype|!--|\\?xml|html|head|body|error)",
                       begin, G_REGEX_CASELESS | G_REGEX_RAW, 0)
               ? "it is a web page, which a server may have sent in place of the file; get it "
                 "from the link on that page"
               : NULL;
}

/* Returns the minimum disk size in sectors from the partition table, or 0 without a table. */
static guint64 last_partition_end_sector(const guint8 *head, size_t length)
{
    guint64 end = 0;
    if (has_magic(head, length, SECTOR, "EFI PART", 8))
        return read_le(head, length, SECTOR + 48, 8); /* the last usable sector */
    if (!has_magic(head, length, MBR_SIGNATURE, "\x55\xaa", 2))
        return 0;

    for (size_t at = MBR_ENTRIES; at < MBR_SIGNATURE; at += MBR_ENTRY) {
        if (head[at] & 0x7f) /* boot sector code, not a partition table */
            return 0;
        if (head[at + 4] && head[at + 4] != MBR_PROTECTIVE)
            end =
                MAX(end, read_le(head, length, at + 8, 4) + read_le(head, length, at + 12, 4));
    }
    return end;
}

/* A raw disk has no signature, so it is recognized only by ruling out other file types. */
static const char *validate_raw_image(const StorageImageFile *file, StorageImage *image)
{
    static const char *const archives[] = {"PK\x03\x04", "7z\xbc\xaf", "Rar!",
                                           "\x04\x22\x4d\x18", "\x89LZO"};
    const guint8 *head = file->head;
    if (file->size == 0)
        return "it is empty";

    if (has_magic(head, file->length, 257, "ustar", 5))
        return buffer_contains_text(head, TAR_NAME, ".ovf")
                   ? "it is an OVA archive, not a disk; unpack it with 'tar xf', and give the "
                     ".vmdk file that is in it"
                   : ARCHIVE;
    for (size_t i = 0; i < G_N_ELEMENTS(archives); i++)
        if (has_magic(head, file->length, 0, archives[i], 4))
            return ARCHIVE;

    if (storage_image_detect_html(head, file->length))
        return storage_image_detect_html(head, file->length);
    if (file->size % SECTOR && looks_like_text_file(head, file->length))
        return "it is a text file, not a disk";

    if (has_magic(file->tail, STORAGE_IMAGE_TAIL, 0, "conectix", 8) &&
        read_be(file->tail, STORAGE_IMAGE_TAIL, 60, 4) == VHD_FIXED)
        probe_vhd_image(file->tail, STORAGE_IMAGE_TAIL, image);
    return last_partition_end_sector(head, file->length) > file->size / SECTOR
               ? "it is cut short, as its partitions go on past its end; get it again"
               : NULL;
}

static const char *validate_vmdk(const StorageImageFile *file, StorageImage *image)
{
    return has_magic(file->head, file->length, 0, "KDMV", 4) &&
                   buffer_contains_text(file->head, file->length, "createType")
               ? NULL
               : "it is one part of a multi-file VMDK; give the file that ends in -flat.vmdk, "
                 "or merge the parts with 'qemu-img convert'";
}

static const char *validate_vhd_image(const StorageImageFile *file, StorageImage *image)
{
    return buffer_contains_text(file->tail, STORAGE_IMAGE_TAIL, "conectix") ? NULL : CUT_SHORT;
}

/* VDI blocks are stored contiguously, starting at the data offset. */
static const char *validate_vdi(const StorageImageFile *file, StorageImage *image)
{
    guint64 data = read_le(file->head, file->length, 344, 4),
            block = read_le(file->head, file->length, 376, 4),
            allocated = read_le(file->head, file->length, 388, 4);
    return data + block * allocated > file->size ? CUT_SHORT : NULL;
}

const char *storage_image_validate(const StorageImageFile *file, StorageImage *image)
{
    static const struct {
        const char *format, *reason;
        const char *(*validate)(const StorageImageFile *file, StorageImage *image);
    } known[] = {
        {"raw", NULL, validate_raw_image},
        {"qcow2"},
        {"vmdk", NULL, validate_vmdk},
        {"vhdx"},
        {"vpc", NULL, validate_vhd_image},
        {"vdi", NULL, validate_vdi},
        {"iso", "it is a CD, not a disk; give it as --iso"},
        {"vma", "it is a backup of Proxmox VE, not a disk; see 'gantry backup restore'"},
    };

    storage_image_probe(file->head, file->length, image);
    if (image->damaged)
        return "its header is damaged";
    if (image->dependent)
        return STORAGE_IMAGE_DEPENDENT;
    if (image->encrypted)
        return "it is encrypted; decrypt it with 'qemu-img convert'";
    if (image->packed)
        return "it is compressed twice; decompress it once";

    for (size_t i = 0; i < G_N_ELEMENTS(known); i++)
        if (g_str_equal(image->format, known[i].format))
            return known[i].validate ? known[i].validate(file, image) : known[i].reason;
    return "its format is not qcow2, raw, vmdk, vhdx, vhd or vdi; convert it with 'qemu-img "
           "convert'";
}
