/* Bytes as an OVA: its members, its manifest and its chunks. */
#include "backend/formats/ovf/ova.h"
#include "backend/formats/ovf/package.h"
#include "tests/fuzz/foreign.h"

#include <string.h>

enum { SUM_AT = 148, SUM_SIZE = 8, MAGIC_AT = 257 };

/* Heads get the checksum that chance would miss. */
static void mend_sums(guint8 *bytes, size_t size)
{
    for (guint8 *head = bytes; head + OVA_BLOCK <= bytes + size; head += OVA_BLOCK) {
        guint sum = 0;
        if (head[MAGIC_AT] != 'u')
            continue;

        memset(head + SUM_AT, ' ', SUM_SIZE);
        for (size_t i = 0; i < OVA_BLOCK; i++)
            sum += head[i];
        (void)g_snprintf((char *)head + SUM_AT, SUM_SIZE, "%06o", sum);
    }
}

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size)
{
    g_autofree guint8 *bytes = g_memdup2(data, size);
    if (size < OVA_BLOCK)
        return 0;

    mend_sums(bytes, size);
    g_autoptr(ImportFile) archive = fuzz_input(bytes, size);
    g_autoptr(ImportOrigin) ova = ova_open(archive, NULL);
    const char *name = ova ? ova_find_by_suffix(ova, ".mf") : NULL;
    g_autoptr(ImportFile) manifest = name ? import_origin_open_file(ova, name, NULL) : NULL;
    g_autoptr(ImportOrigin) package = ova ? ovf_package_open(ova, manifest, NULL) : NULL;
    g_autoptr(ImportFile) disk =
        package ? import_origin_open_file(package, "d/disk", NULL) : NULL;
    if (!disk)
        return 0;

    g_autoptr(GBytes) content = import_file_load(disk, size, NULL);
    g_assert_nonnull(content);
    (void)ovf_package_verify(package, NULL, NULL);
    return 0;
}
