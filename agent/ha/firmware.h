/* ha/firmware - UEFI variables and TPM state follow a VM through the store.
 *
 * A VM's UEFI variables and TPM state are local files and would be lost with its node. So the
 * node copies them into the store within about a second of each change:
 *
 *   ha/firmware/NUMBER
 *     {"native","node","stamp","files":[{"path","inode","mtime","size","data"}]}
 *
 * node is the node that saved them, stamp detects changes of its files, and data is
 * zlib-compressed, in base64. The node that takes over the guest restores the files before it
 * defines the guest. They contain keys, so they never appear in task parameters or method
 * results. */
#pragma once

#include "agent/core/worker.h"
#include "agent/guest/inventory/guests.h"
#include "agent/ha/owners.h"

#define HA_FIRMWARE_FOLDER "ha/firmware"

typedef struct HaFirmware HaFirmware;

/* An HA guest that is assigned to this node. */
typedef struct {
    const HaGuestDocument *document;
    const Guest *here;   /* NULL: it is not defined here */
    gboolean is_defined; /* ha.start defined it and its state files since its last move */
} HaFirmwareGuest;

HaFirmware *ha_firmware_new(const Agent *agent, const HaOwners *owners);
void ha_firmware_free(HaFirmware *firmware);
/* Saves the changed files of the guests, an array of HaFirmwareGuest, to the cluster store.
 * Does nothing while an earlier call still reads files. */
void ha_firmware_save_changes(HaFirmware *firmware, const GArray *guests);
/* Restores the guest's saved NVRAM and TPM files, unless the local ones are newer. done is
 * called once, possibly before this returns; its result is TRUE if a file has no saved copy. */
void ha_firmware_restore(const HaFirmware *firmware, const HaFirmwareGuest *local,
                         WorkerDone done, gpointer user);
/* Returns why the guest's files cannot be saved to the store, or NULL. */
const char *ha_firmware_get_error(const HaFirmware *firmware, int number);
/* Call when the guest changes its node, or is no longer under HA. */
void ha_firmware_forget(HaFirmware *firmware, int number);
