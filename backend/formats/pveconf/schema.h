/* pveconf/schema - Proxmox VE's configuration keys, one row for each key and each option of
 * one. For config.c, which reads and writes by these rows; they are in schema_*.inc.
 *
 *   KEY("memory", MIB, GUEST(memory), "512")        a key with one value
 *   GROUP("net[n]", NIC)                            a key with options; several may share them
 *   OPTION("tag", NUMBER, NIC(vlan))                one of these
 *
 * A row is one of three classes:
 *
 *   implemented   it has a field of the spec, or a function that reads it
 *   remembered    it has neither: it does not change the guest, and only reads back
 *   refused       NONE: no value is taken
 *
 * Facts: qm.conf(5) and pct.conf(5) of Proxmox VE 9.
 */
#pragma once

#include "backend/guest/spec/spec.h"

/* Volume names that mean an empty CD drive. "cdrom" is the node's physical drive, which is
 * never passed through; Proxmox VE also leaves the drive empty on a node without one. */
#define PROXMOX_NO_MEDIUM "none|cdrom"

/* The guest, and the disk, NIC or device, that a Proxmox configuration key applies to. */
typedef struct {
    GuestSpec *spec;
    GuestDiskSpec *disk;     /* the disk whose options are being handled */
    GuestNicSpec *nic;       /* the NIC whose options are being handled */
    json_t *config;          /* Proxmox configuration key -> its value as a string */
    GHashTable *disks;       /* the spec's disks by their keys */
    gboolean trial;          /* dry run on a copy of the spec, to see if a key changes it */
    GuestDeviceSpec *device; /* the host device whose options are being handled */
} ProxmoxKeyContext;

typedef enum {
    PROXMOX_SYNTAX_TEXT,
    PROXMOX_SYNTAX_SWITCH, /* a boolean in any spelling; it reads back as 1 or 0 */
    PROXMOX_SYNTAX_NUMBER,
    PROXMOX_SYNTAX_MIB,   /* MiB in Proxmox, stored as bytes in the spec */
    PROXMOX_SYNTAX_MILLI, /* a decimal number in Proxmox, stored as thousandths in the spec */
    PROXMOX_SYNTAX_MAC,
    PROXMOX_SYNTAX_WORDS,    /* a list of words separated by commas, semicolons or spaces */
    PROXMOX_SYNTAX_SSH_KEYS, /* percent-encoded */
} ProxmoxSyntax;

enum {
    PROXMOX_KEY_OPTION = 1 << 0,
    PROXMOX_KEY_GROUP = 1 << 1,
    /* This Proxmox config key's options set fields of a disk or NIC, not of the guest. */
    PROXMOX_KEY_DISK = 1 << 2,
    PROXMOX_KEY_NIC = 1 << 3,
    PROXMOX_KEY_DEVICE = 1 << 4, /* setting or deleting the key adds or removes the device */

    PROXMOX_KEY_FIRST = 1 << 5,  /* the option may be given as a bare value, without NAME= */
    PROXMOX_KEY_KEEPS = 1 << 6,  /* if the option is omitted, its field is left unchanged */
    PROXMOX_KEY_SECRET = 1 << 7, /* a secret: never saved for the API to read back */
    /* These flags say when to output a key or option that the user never set. By default: only
     * if its value differs from Proxmox's default. */
    PROXMOX_KEY_ALWAYS = 1 << 8,
    PROXMOX_KEY_NATIVE = 1 << 9, /* always output it if the guest has no stored Proxmox keys */
    PROXMOX_KEY_QUIET = 1 << 10, /* never show */
    /* A volume property: applied only to a new volume; output shows the volume's real value. */
    PROXMOX_KEY_FACT = 1 << 11,
    /* This config key's options configure the spec's passthrough device of the same name. */
    PROXMOX_KEY_HOST = 1 << 12,
    /* This config key gives access to the node, so it is skipped on import. */
    PROXMOX_KEY_LOCAL = 1 << 13,
    PROXMOX_KEY_BASE64 = 1 << 14, /* the value is base64-encoded if smbios1 has base64=1 */
};

typedef struct {
    const char *name; /* [n], as in scsi[n], matches any number; NULL ends a table */
    unsigned role;    /* PROXMOX_KEY_OPTION, _GROUP, _DISK, _NIC, _DEVICE and _HOST bits */
    ProxmoxSyntax syntax;
    WireMember field;     /* the spec field that the key sets; field.name is NULL if none */
    const char *fallback; /* Proxmox's default value; NULL: by default the field is unset */
    unsigned flags;
    /* Accepted values, separated by |; NULL: any. Each is a pattern, optionally followed by
     * >TEXT; TEXT is then stored in the spec field instead (empty: the field is not set). With
     * PROXMOX_SYNTAX_WORDS the patterns apply to each word, and have no >TEXT. */
    const char *values;
    /* Returns FALSE if this config key has no effect, given the guest's other settings. */
    gboolean (*when)(const ProxmoxKeyContext *subject);
    /* Called after the spec field is set. text is NULL if the key or option is absent. */
    void (*read)(const ProxmoxKeyContext *subject, const char *text);
    /* If set, overrides `field` on output: returns the key's text as a new string, or NULL. */
    char *(*write)(const ProxmoxKeyContext *subject);
} ProxmoxKey;

const ProxmoxKey *proxmox_guest_config_schema(GuestKind kind);

/* Parses a Proxmox key's or option's text into a value for its spec field. JSON null leaves the
 * field unset. Returns NULL if the text is invalid. */
json_t *proxmox_key_parse_value(const ProxmoxKey *row, const char *text);
/* Formats a spec value (may be NULL) as Proxmox's text. Returns a new string or NULL. */
char *proxmox_key_format_value(const ProxmoxKey *row, const json_t *value);

/* Base64-decodes (if `decode`) or encodes the text of a PROXMOX_KEY_BASE64 option; the text of
 * other options is copied. Returns a new string, or NULL if text is NULL. */
char *proxmox_key_convert_base64_value(const ProxmoxKey *row, const ProxmoxKeyContext *subject,
                                       const char *text, gboolean decode);

/* Returns a disk's configuration key, borrowed from ProxmoxKeyContext.disks; or NULL. */
const char *proxmox_find_key_for_disk(GHashTable *disks, const GuestDiskSpec *disk);

/* Sets `lxc`, an array of [key, value], and the NUL-separated `env` in a guest's keys, or
 * removes either if it would be empty. */
void proxmox_lxc_keys_from_spec(const GuestSpec *spec, json_t *config);
/* Merges a request's `lxc` and `env` into the key `lxc`, in the syntax of the spec's field; it
 * is empty if there are no lines. Each line of the request's `lxc` is "KEY: VALUE" or "KEY =
 * VALUE", and of its `env` "NAME=VALUE". An error has one of the two as its field. An
 * application's `env` and `entrypoint` go into the spec instead. */
gboolean proxmox_lxc_keys_to_spec(GuestSpec *spec, json_t *keys, GError **error);
