/* proxmox/keys - a guest's configuration keys, as those who make and change guests send them.
 * For the files of this folder. The other way is config.h.
 *
 *   memory=2048, net0=virtio,bridge=vmbr0,tag=7     memory: 2147483648, model, bridge, vlan: 7
 *
 * Each key, or part of one, is a row with the parameter of guest.create and guest.configure
 * that it becomes. What Gantry does anyway may be asked for; anything else without a
 * counterpart is refused by its name, never dropped.
 */
#pragma once

#include "backend/proxmox/property.h"
#include "backend/proxmox/row.h"

/* What is known of a guest beside its definition. Each may be NULL. */
typedef struct {
    const json_t *guest; /* as guest.show answers */
    const json_t
        *storages; /* as storage.list does: a file below a storage's path is its volume */
    json_t
        *disks; /* an object that gets what Gantry calls each disk, by its key: scsi0 is sda */
} ProxmoxFacts;

/* New objects. WIRE_ERROR_PARSE when the XML is none; an LXC configuration always has keys. */
json_t *proxmox_config_vm(const char *xml, const ProxmoxFacts *facts, GError **error);
json_t *proxmox_config_ct(const char *text, const ProxmoxFacts *facts);

/* "local:web.qcow2" of a file in the storage local, else the path itself. Caller frees. */
char *proxmox_volume_name(const char *path, const json_t *storages);

/* Whether it is the key of a disk, a drive or a mount point. */
gboolean proxmox_key_is_disk(const char *key);

#define PROXMOX_CARDS_MAX 32

/* Adds what the key means to params; null takes a field away. WIRE_ERROR_PARAMS with the key as
 * field. */
gboolean proxmox_keys_read(GuestKind kind, const char *name, const char *text, json_t *params,
                           GError **error);
/* The same for a key that goes. */
void proxmox_keys_delete(GuestKind kind, const char *name, json_t *params);
/* Adds the keys that config.h can't read from a definition, by what guest.fields says. */
void proxmox_keys_write(GuestKind kind, const json_t *fields, json_t *config);

/* 1 of net1 and of ipconfig1; -1: the key is about no network card. */
int proxmox_key_card(const char *name);
/* "net1.bridge", as guest.fields calls it. The caller frees it. */
char *proxmox_card_field(int card, const char *field);

/* The keys of the path's guest as they will hold after its next start, or as they do now
 * (guest.c). disks: as in ProxmoxFacts. An error when the call has the digest of other keys. */
json_t *proxmox_guest_config(const ProxmoxCall *call, gboolean now, json_t *disks,
                             GError **error);
