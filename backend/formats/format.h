/* formats/format - what guests are imported from: one row for each format, in
 * backend/import/formats.c.
 *
 * A file is recognised by its first bytes, never by its name. It has one guest or several, and
 * each opens as a GuestSource. Opening reads little and writes nothing, since a plan does it
 * too. All calls block, in the process of a task.
 *
 * The spec of such a source says what the guest is where it comes from. The plan (plan.h) finds
 * its place here:
 *
 *   name, uuid    as they are there: any text, and the SMBIOS UUID
 *   a disk        label: its place, as scsi0; bus; size; storage: its storage or datastore, if
 *                 that is known. Its content is its file or volume, which the plan shows.
 *                 Disks are in the guest's order, and `boot` has labels
 *   a NIC         bridge: the network's name, as "VM Network"; vlan, mac and model
 *
 * Whatever it has and the spec has not is a sentence in the source's warnings (it is left out)
 * or changes (it becomes something else).
 */
#pragma once

#include "backend/formats/origin.h"
#include "backend/guest/backup/source.h"

#define IMPORT_HEAD (64 << 10) /* bytes by which a file is recognised */

/* A guest of a list. */
typedef struct {
    char *id;   /* what open() takes, and people too: 100 */
    char *name; /* people may say this instead */
    GuestKind kind;
    gboolean running;
    guint64 size;    /* bytes of its disks; 0: not known */
    char *problem;   /* why it can't be imported, if that is known already; else NULL */
    GuestSpec *spec; /* enough to know it by; NULL: not read */
} ImportEntry;

/* Appends one with copies of the two texts. */
ImportEntry *import_entry_add(GPtrArray *entries, const char *id, const char *name,
                              GuestKind kind);

/* What a person has named: a file, or a host at the other end of a relay
 * (backend/import/relay.h). It outlives the sources that are opened from it. */
typedef struct {
    ImportFile *file;
    struct ImportRelay *relay; /* also of a file that is not on this node */
    gboolean for_people;       /* a list has each spec and size, even if that takes longer */
} ImportFrom;

typedef struct {
    const char *name; /* for programs: ova */
    const char *noun; /* for people: "an OVA" */
    /* length is below IMPORT_HEAD only if that is the whole file. NULL for a host. */
    gboolean (*recognise)(const guint8 *head, size_t length);
    /* NULL: such a file has one guest, and open() gets no id. */
    gboolean (*list)(const ImportFrom *from, GPtrArray *entries, const Job *job,
                     GError **error);
    GuestSource *(*open)(const ImportFrom *from, const char *id, const Job *job,
                         GError **error);
} ImportFormat;

extern const ImportFormat import_format_ova, import_format_ovf, import_format_vmx,
    import_format_vzdump, import_format_disk, import_format_proxmox_host,
    import_format_esxi_host;

/* WIRE_ERROR_PARSE says which formats there are. */
const ImportFormat *import_format_of(ImportFile *file, GError **error);
/* Of ImportEntry, which the array frees. */
GPtrArray *import_format_list(const ImportFormat *format, const ImportFrom *from,
                              const Job *job, GError **error);
