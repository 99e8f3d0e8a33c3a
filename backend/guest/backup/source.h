/* backup/source - what a guest is restored from: a backup, an archive, another hypervisor.
 *
 * A source has a spec and the content of some of its disks. It knows nothing of this node:
 * restore.h makes the volumes and the definition. All disks are read in one call, since a
 * stream may have them in any order. Nothing that a source yields is trusted. Calls block.
 */
#pragma once

#include "backend/backup/disk.h"
#include "backend/backup/pxar/ids.h"
#include "backend/guest/spec/spec.h"

typedef struct GuestSource GuestSource;

/* Where the content of a disk goes: a VM's into an image, a container's into a directory. */
typedef struct {
    const GuestDiskSpec *disk; /* of the source's spec */
    DiskWriter *image;
    const char *directory; /* empty */
    const char *socket;    /* of the image's NBD server, for a program that writes it instead */
} GuestSourceTarget;

typedef struct {
    const GuestSourceTarget *targets; /* disks that have none are passed over */
    guint count;
    ArchiveIds ids;   /* a container's on this node; none: it is privileged */
    gboolean salvage; /* go on past damaged data, with a warning */
    gboolean trusted; /* limits that only guard against malice do not hold */
    const Job *job;
    gboolean shut_down; /* a guest that runs where it is may be shut down there */
} GuestSourceRead;

typedef struct {
    /* Writes the disks, and sets nvram and tpm. Called once. */
    gboolean (*read)(GuestSource *source, const GuestSourceRead *read, GError **error);
    /* The most bytes that read() writes to an image. It may take as long as that. */
    gboolean (*data_size)(GuestSource *source, const GuestDiskSpec *disk,
                          const GuestSourceRead *read, guint64 *bytes, GError **error);
    /* Of what its kind has besides the members below. May be NULL. */
    void (*clear)(GuestSource *source);
} GuestSourceOps;

/* Each kind has it as the first member of a struct of its own. It owns all members. */
struct GuestSource {
    const GuestSourceOps *ops;
    char *name; /* for people */
    /* With a name, and with the `size` of each disk that has content: of a container's, its
     * limit. If it has a `definition`, that is what is restored, with all that no field says.
     */
    GuestSpec *spec;
    char *native;         /* the guest's native identifier where it was; may be NULL */
    GHashTable *contents; /* for each GuestDiskSpec that has some, what the source calls it */
    GPtrArray *warnings;  /* sentences about what does not come back */
    GBytes *nvram, *tpm;  /* a VM's UEFI variables, and swtpm's state; may be NULL */

    /* Where the guest is now, as far as the source knows. */
    gint64 number;               /* 0: it has none */
    gboolean running;            /* then read() needs shut_down */
    gboolean has_nvram, has_tpm; /* read() is going to look for them */
    guint64 stored;         /* bytes that read() is going to fetch, roughly; 0: not known */
    GPtrArray *changes;     /* sentences about what comes back in another form */
    GPtrArray *refusals;    /* sentences about what it can't be imported without */
    GStrv id_map;           /* a container's own, as values of lxc.idmap; may be NULL */
    gboolean proxmox_slots; /* a VM knows its NICs by the PCI addresses of Proxmox VE */
    char *proxmox_config;   /* the text that its spec was read from; may be NULL */
    char *firewall;         /* its rules as Proxmox VE keeps them in VMID.fw; may be NULL */
    char *cluster_firewall; /* the cluster.fw that they refer to; may be NULL */
};

/* A zeroed struct of that size, which begins with a source without a spec. */
gpointer guest_source_new(size_t size, const GuestSourceOps *ops, const char *name);
void guest_source_free(GuestSource *source);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestSource, guest_source_free)

/* NULL: the source has no content for it. */
const char *guest_source_content(const GuestSource *source, const GuestDiskSpec *disk);
/* Takes the name over. */
void guest_source_add_content(GuestSource *source, GuestDiskSpec *disk, char *name,
                              guint64 size);
void guest_source_warn(GuestSource *source, const char *format, ...) G_GNUC_PRINTF(2, 3);
void guest_source_change(GuestSource *source, const char *format, ...) G_GNUC_PRINTF(2, 3);
