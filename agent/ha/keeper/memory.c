/* Locks the pages that the keeper uses into memory, so that it never needs the disk, and drops
 * the rest. */
#include "agent/ha/keeper/private.h"

#include <errno.h>
#include <link.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

void keeper_mlock_process_memory(void)
{
    if (mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) < 0)
        (void)fprintf(stderr, "cannot lock memory: %s\n", g_strerror(errno));
}

/* Drops read-only segments, which can be read back from their files. */
static int drop_readonly_elf_segments(struct dl_phdr_info *object, size_t size, void *user)
{
    const ElfW(Addr) page = (ElfW(Addr))sysconf(_SC_PAGESIZE);
    for (int i = 0; i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *part = &object->dlpi_phdr[i];
        ElfW(Addr) begin = (object->dlpi_addr + part->p_vaddr) & ~(page - 1);
        ElfW(Addr) end = object->dlpi_addr + part->p_vaddr + part->p_memsz;
        if (part->p_type == PT_LOAD && !(part->p_flags & PF_W))
            (void)madvise((void *)begin, end - begin, MADV_DONTNEED_LOCKED);
    }
    return 0;
}

void keeper_drop_readonly_elf_pages(void)
{
    (void)dl_iterate_phdr(drop_readonly_elf_segments, NULL);
}
