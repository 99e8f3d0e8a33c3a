/* guest/hardware_rows - a guest's spec as the rows of its Hardware tab. Pure.
 *
 * A row has:
 *     what, value   "Memory", "16 GiB → 24 GiB at the next start"
 *     kind          settings, disk, cd, seed, nic or device; leaving: it goes at the next start
 *     name          of a disk, NIC or device, as the methods take it
 *     now           and its entry in the spec
 *     fields        of settings: the parameters of guest.configure that change it
 *     pending       the items that guest.revert takes; absent when no change waits
 *     vm, medium    true where the guest is a VM, and where a drive is not empty
 *
 * A field that has no words here is shown by its label in the spec's rows.
 */
#pragma once

#include <jansson.h>

/* answer: of guest.spec. becomes: the sign between an old and a new value. */
void hardware_rows(const json_t *answer, const char *becomes, json_t *rows);
