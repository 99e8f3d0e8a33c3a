/* pveconf/property - the small syntaxes of Proxmox VE: booleans, property strings, the names of
 * volumes. The texts may come from anywhere. */
#pragma once

#include <glib.h>
#include <jansson.h>

/* choices: words with | between. */
gboolean proxmox_is_one_of(const char *word, const char *choices);
/* 1, on, yes and true, and their opposites, in any case. FALSE: it is none of these. */
gboolean proxmox_boolean_parse(const char *text, gboolean *on);

/* "scsi[n]" is scsi with a number; any other pattern is the name itself. */
gboolean proxmox_name_fits(const char *pattern, const char *name);
/* "32G" and "1.5T"; without a unit it is bytes. FALSE leaves *bytes as it is. */
gboolean proxmox_size_parse(const char *text, gint64 *bytes);
/* In the largest unit that leaves no rest. The caller frees it. */
char *proxmox_size_print(gint64 bytes);

/* The keys of an object, sorted. */
GStrv proxmox_sorted_keys(const json_t *object);

/* A property string as an object of strings: "local:web.qcow2,discard=on" with first "file" is
 * {"file": "local:web.qcow2", "discard": "on"}. first: the name of a part without one, or NULL.
 * WIRE_ERROR_PARAMS for a part that has no name, or one that is there already. */
json_t *proxmox_property_parse(const char *text, const char *first, GError **error);
/* Back: the part named first stands first, without its name, and the others sorted behind it.
 */
char *proxmox_property_print(const json_t *parts, const char *first);

/* A volume's name without its storage in Proxmox's form, or (not theirs) in Gantry's:
 *
 *   iso/x.iso                 template/iso/x.iso
 *   101/vm-101-disk-0.qcow2   images/101/vm-101-disk-0.qcow2
 *
 * images/vm-101-disk-0.qcow2 has that name of Proxmox's, too, unless COMPAT_VOLUME_IDS applies;
 * volume_name_means() finds the way back to it. A name that has no other form stays. *content
 * is set when the folder says what it is. The caller frees the text. */
char *proxmox_volume_rename(const char *name, gboolean theirs, const char **content);
/* The same of STORAGE:NAME. A path stays. */
char *proxmox_volume_id(const char *id, gboolean theirs);
/* What Gantry finds an image or a template by: it sorts them into folders by their endings, so
 * the folder is left out. */
char *proxmox_medium_id(const char *id);
/* Whether it asks for a new volume of so many GiB: "local:32", or "32". */
gboolean proxmox_volume_is_new(const char *id, double *gib);
