/* core/pages - releases memory that was only needed at startup.
 *
 * libvirt, liblxc and their dependencies amount to some seventy libraries, and startup touches
 * most of their code, symbols and constants once: relocations, initialisers, tables. These
 * pages would stay mapped, although a running agent uses only a fraction of them. They are
 * clean and file-backed, so dropping them is safe: they are faulted in again from the page
 * cache. */
#pragma once

/* Drops the read-only, unmodified pages of loaded files, and returns free heap to the kernel.
 * Safe while other threads run. */
void process_release_reclaimable_memory(void);
