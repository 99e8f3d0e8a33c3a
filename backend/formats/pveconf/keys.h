/* pveconf/keys - looks up keys and options in the schema, and splits a key's value into its
 * options. Rows are static; the caller frees arrays and JSON. */
#pragma once

#include "backend/formats/pveconf/schema.h"

gboolean proxmox_key_is_option(const ProxmoxKey *row);
/* Returns the row of a key such as "net0", or NULL. */
const ProxmoxKey *proxmox_key_find(GuestKind kind, const char *name);
/* Returns the first schema row with a value for the Proxmox key: the key's own row or, if the
 * key has options, the row of its first option. */
const ProxmoxKey *proxmox_key_first_row(const ProxmoxKey *key);
/* Returns the row of the same key's next option, or NULL. */
const ProxmoxKey *proxmox_key_next_option(const ProxmoxKey *row);
const ProxmoxKey *proxmox_key_find_option(const ProxmoxKey *key, const char *option);

/* Lists the Proxmox keys that the guest may have, plus those in `more`, in schema order. */
GPtrArray *proxmox_key_list_for_guest(const ProxmoxKeyContext *guest, const json_t *more);

/* Splits the value of a Proxmox configuration key into a JSON object of option strings. For a
 * key without options, the whole value is stored under key->name. text may be NULL. */
json_t *proxmox_key_split_options(const ProxmoxKey *key, const char *text, GError **error);
/* Joins options into a new JSON string. Returns NULL if there are none. */
json_t *proxmox_key_join_options(const ProxmoxKey *key, json_t *options);
