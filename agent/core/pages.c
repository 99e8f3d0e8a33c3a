#include "agent/core/pages.h"

#include <dlfcn.h>
#include <glib.h>
#include <link.h>
#include <malloc.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define OWN_PAGES "Anonymous:"

/* A memory mapping from /proc/self/smaps. */
typedef struct {
    uintptr_t start, end;
    gboolean is_copy; /* file-backed and read-only */
} Mapping;

/* Parses "START-END r-xp OFFSET DEVICE INODE PATH". Returns FALSE for an attribute line. */
static gboolean parse_smaps_header_line(const char *line, Mapping *mapping)
{
    char *at;
    uintptr_t start = strtoul(line, &at, 16);
    if (at == line || *at != '-')
        return FALSE;

    uintptr_t end = strtoul(at + 1, &at, 16);
    g_auto(GStrv) words = g_strsplit(at, " ", 6);
    if (g_strv_length(words) < 5)
        return FALSE;

    *mapping = (Mapping){
        .start = start,
        .end = end,
        .is_copy = g_str_has_prefix(words[1], "r-") && strtoul(words[4], NULL, 10) != 0,
    };
    return TRUE;
}

/* Another thread may unmap any other file, and get memory of its own at the same address. */
static gboolean is_loaded_object(uintptr_t address)
{
    struct dl_find_object object;
    return _dl_find_object((void *)address, &object) == 0; /* NOLINT */
}

/* Runs once, with the loader's lock held, so that no library is unloaded meanwhile. */
static int drop_unmodified_pages(struct dl_phdr_info *first, size_t size, void *unused)
{
    char line[4096];
    Mapping mapping = {0};

    FILE *maps = fopen("/proc/self/smaps", "re");
    while (maps && fgets(line, sizeof line, maps)) {
        /* Skip mappings with anonymous pages: those hold relocations applied before the mapping
         * became read-only. */
        if (!parse_smaps_header_line(line, &mapping) && mapping.is_copy &&
            g_str_has_prefix(line, OWN_PAGES) &&
            strtoul(line + strlen(OWN_PAGES), NULL, 10) == 0 && is_loaded_object(mapping.start))
            (void)madvise((void *)mapping.start, mapping.end - mapping.start, /* NOLINT */
                          MADV_DONTNEED);
    }
    if (maps)
        (void)fclose(maps);
    return 1;
}

void process_release_reclaimable_memory(void)
{
    (void)dl_iterate_phdr(drop_unmodified_pages, NULL);
    (void)malloc_trim(0);
}
