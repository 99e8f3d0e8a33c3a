/* proxmox/config - a guest's definition as Proxmox VE's configuration keys.
 *
 *   net0: virtio=52:54:00:24:51:3A,bridge=vmbr0
 *   scsi0: local:web.qcow2,discard=on,size=32G
 *
 * The definitions are the native ones: libvirt's domain XML (https://libvirt.org/
 * formatdomain.html) and LXC's configuration (lxc.container.conf(5)). Each key is a row that
 * says where its value stands there. Of a container, settings that no key has are listed under
 * `lxc`, as Proxmox does; of a VM they are left out.
 *
 * Numbers and booleans are JSON numbers where Proxmox's clients expect them, and strings
 * elsewhere. Pure; the texts may come from anywhere.
 */
#pragma once

#include <glib.h>
#include <jansson.h>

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

/* A volume's name without its storage in their words, "iso/x.iso" of template/iso/x.iso, or
 * (not theirs) back. *content is set when the folder says what it is. Caller frees. */
char *proxmox_volume_rename(const char *name, gboolean theirs, const char **content);

/* Whether it is the key of a disk, a drive or a mount point. */
gboolean proxmox_key_is_disk(const char *key);

/* A property string as an object of strings: "local:web.qcow2,discard=on" with first "file" is
 * {"file": "local:web.qcow2", "discard": "on"}. first: the name of a part without one, or NULL.
 * WIRE_ERROR_PARAMS for a part that has no name, or one that is there already. */
json_t *proxmox_property_parse(const char *text, const char *first, GError **error);
/* Back: the part named first stands first, without its name, and the others sorted behind it.
 */
char *proxmox_property_print(const json_t *parts, const char *first);
