#include "backend/formats/boot_probe.h"

#include "backend/base/bytes.h"
#include "backend/base/each.h"

#include <string.h>

#define GPT_MAGIC            "EFI PART"
#define EFI_SYSTEM_PARTITION "\x28\x73\x2a\xc1\x1f\xf8\xd2\x11\xba\x4b\x00\xa0\xc9\x3e\xc9\x3b"
#define BIOS_BOOT_PARTITION  "Hah!IdontNeedEFI"
#define HAS(at, magic)       (memcmp(at, magic, sizeof(magic) - 1) == 0)

enum { SECTOR = 512, LARGE_SECTOR = 4096 };
enum {
    MBR_ENTRIES = 446,
    MBR_ENTRY = 16,
    MBR_END = 510,
    MBR_TYPE = 4,
    MBR_START = 8,
    MBR_EFI = 0xef
};
enum {
    GPT_ENTRIES = 2 * SECTOR,
    GPT_ENTRY = 128,
    GPT_START = 32,
    GPT_FLAGS = 48,
    GPT_BIOS_BOOTABLE = 4
};
enum { FAT_ENTRY = 32, FAT_ATTRIBUTES = 11, FAT_LABEL = 0x08, FAT_DIRECTORY = 0x10 };
enum { FAT12_CLUSTERS = 4085, READS_MAX = 4096, DEPTH_MAX = 3 };

BootLayout boot_probe_parse_partitions(const guint8 *head)
{
    const gboolean gpt = HAS(head + SECTOR, GPT_MAGIC), mbr = HAS(head + MBR_END, "\x55\xaa");
    const guint8 *start = NULL;
    gboolean bios = !gpt && head[0] != 0; /* MBR boot code; cloud images also support UEFI */

    for (size_t at = GPT_ENTRIES; gpt && at < BOOT_PROBE_HEAD; at += GPT_ENTRY) {
        bios |= HAS(head + at, BIOS_BOOT_PARTITION) || head[at + GPT_FLAGS] & GPT_BIOS_BOOTABLE;
        if (!start && HAS(head + at, EFI_SYSTEM_PARTITION))
            start = head + at + GPT_START;
    }
    for (size_t at = MBR_ENTRIES; mbr && !gpt && !start && at < MBR_END; at += MBR_ENTRY)
        if (head[at + MBR_TYPE] == MBR_EFI)
            start = head + at + MBR_START;

    const gboolean unpartitioned_volume = HAS(head, "XFSB") || HAS(head, "LUKS") ||
                                          HAS(head + SECTOR, "LABELONE") ||
                                          HAS(head + 1080, "\x53\xef") /* ext4 */;
    BootLayout layout = {.large_sectors = !gpt && HAS(head + LARGE_SECTOR, GPT_MAGIC),
                         .recognized = gpt || mbr || unpartitioned_volume};
    if (start) {
        layout.efi_offset = SECTOR * bytes_get_le(start, gpt ? 5 : 4);
        layout.uefi_only = !bios;
    }
    return layout;
}

typedef struct {
    BootProbeRead read;
    gpointer user;
    guint reads;
    guint64 table, root, data; /* offsets on the disk */
    guint64 cluster_size, clusters;
    guint bits;       /* bits per FAT entry */
    GPtrArray *files; /* the paths found below \EFI */
} Fat;

static gboolean read_fat_volume_bytes(Fat *fat, guint64 offset, void *data, size_t length)
{
    return fat->reads++ < READS_MAX && fat->read(fat->user, offset, data, length);
}

/* Returns the next cluster in a FAT chain, or 0 at its end. */
static guint64 next_fat_cluster(Fat *fat, guint64 cluster)
{
    guint8 bytes[4];
    const guint64 bit = cluster * fat->bits;
    if (!cluster || !read_fat_volume_bytes(fat, fat->table + bit / 8, bytes, sizeof bytes))
        return 0;
    const guint64 next = bytes_get_le(bytes, 4) >> bit % 8 & ((1u << MIN(fat->bits, 28)) - 1);
    return next >= 2 && next < fat->clusters + 2 ? next : 0;
}

static void list_directory(Fat *fat, guint64 cluster, const char *path, guint depth);

static void scan_fat_entry(Fat *fat, const guint8 *entry, const char *parent, guint depth)
{
    if (!g_ascii_isalnum(entry[0]) || entry[FAT_ATTRIBUTES] & FAT_LABEL) /* or long-name part */
        return;

    g_autofree char *stem = g_strchomp(g_strndup((const char *)entry, 8)),
                    *extension = g_strchomp(g_strndup((const char *)entry + 8, 3));
    g_autofree char *path =
        g_strconcat(parent, "\\", stem, *extension ? "." : "", extension, NULL);
    const guint64 high = fat->bits == 32 ? bytes_get_le(entry + 20, 2) : 0,
                  cluster = high << 16 | bytes_get_le(entry + 26, 2);

    if (!(entry[FAT_ATTRIBUTES] & FAT_DIRECTORY))
        g_ptr_array_add(fat->files, g_steal_pointer(&path));
    else if (cluster >= 2 && depth < DEPTH_MAX && g_str_has_prefix(path, "\\EFI"))
        list_directory(fat, cluster, path, depth + 1);
}

/* Cluster 0 is the fixed root directory of FAT12 and FAT16. */
static void list_directory(Fat *fat, guint64 cluster, const char *path, guint depth)
{
    guint8 entry[FAT_ENTRY];
    do {
        const guint64 begin =
                          cluster ? fat->data + (cluster - 2) * fat->cluster_size : fat->root,
                      end = cluster ? begin + fat->cluster_size : fat->data;
        for (guint64 at = begin; at < end; at += FAT_ENTRY) {
            if (!read_fat_volume_bytes(fat, at, entry, sizeof entry) || !entry[0])
                return;
            scan_fat_entry(fat, entry, path, depth);
        }
    } while ((cluster = next_fat_cluster(fat, cluster)));
}

/* The offsets are those of the BIOS parameter block in Microsoft's FAT specification. */
static void list_fat_files(Fat *fat, guint64 offset)
{
    guint8 boot[SECTOR];
    if (!read_fat_volume_bytes(fat, offset, boot, sizeof boot))
        return;

    const guint64 sector = bytes_get_le(boot + 11, 2), short_table = bytes_get_le(boot + 22, 2),
                  sectors = MAX(bytes_get_le(boot + 19, 2), bytes_get_le(boot + 32, 4));
    fat->cluster_size = sector * boot[13];
    if (!fat->cluster_size)
        return;

    fat->table = offset + sector * bytes_get_le(boot + 14, 2);
    fat->root = fat->table +
                sector * boot[16] * (short_table ? short_table : bytes_get_le(boot + 36, 4));
    fat->data = fat->root + FAT_ENTRY * bytes_get_le(boot + 17, 2);
    fat->clusters = (offset + sector * sectors - fat->data) / fat->cluster_size;
    fat->bits = 32;
    if (short_table)
        fat->bits = fat->clusters < FAT12_CLUSTERS ? 12 : 16;

    list_directory(fat, short_table ? 0 : bytes_get_le(boot + 44, 4), "", 0);
}

char *boot_probe_find_efi_loader(BootProbeRead read, gpointer user, guint64 efi_offset)
{
    /* In order of preference: with Secure Boot, GRUB starts only through shim. */
    static const char *const loaders[] = {"SHIM(X64)?", "BOOTMGFW", "GRUB(X64)?", "SYSTEM~1",
                                          "LOADER"};

    g_autoptr(GPtrArray) files = g_ptr_array_new_with_free_func(g_free);
    list_fat_files(&(Fat){read, user, .files = files}, efi_offset);
    if (g_ptr_array_find_with_equal_func(files, "\\EFI\\BOOT\\BOOTX64.EFI", g_str_equal, NULL))
        return NULL;

    for (size_t i = 0; i < G_N_ELEMENTS(loaders); i++) {
        g_autofree char *pattern = g_strdup_printf("^\\\\EFI[ -~]*\\\\%s\\.EFI\\z", loaders[i]);
        PTR_EACH (const char, file, files)
            if (g_regex_match_simple(pattern, file, G_REGEX_RAW, 0))
                return g_strdup(file);
    }
    return NULL;
}
