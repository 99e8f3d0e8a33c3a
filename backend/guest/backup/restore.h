/* backup/restore - a guest from a source (source.h), the same way for every driver, source and
 * kind of storage.
 *
 * The source's definition, or one that the driver writes for its spec, is checked. The disks go
 * into new volumes. Then the driver writes the definition, last, with these volumes and the
 * guest's new identity. In the place of an old guest it has that one's identity, and the old
 * disks stay as they are, used by nobody: who has restored the wrong backup can go back.
 *
 * It runs in a process of its own and may be killed at any moment: the journal leads back.
 */
#pragma once

#include "backend/backup/pxar/ids.h"
#include "backend/guest/backup/source.h"
#include "backend/guest/driver.h"

typedef struct GuestRestore {
    const GuestSettings *settings;
    GuestSource *source;
    const char *native, *name; /* of the restored guest */
    const char *uuid;          /* of a new container; NULL: a fresh one */
    const char *hostname;      /* for the system in a container; NULL: it keeps its own */
    gboolean over;             /* that guest is there, and must be off */
    /* A VM's disks by their names; none: all. A new VM has no others, and an old one keeps them
     * and its definition. */
    WireStrings disks;
    gboolean same_macs;   /* a new guest keeps the MAC addresses of the source */
    gboolean old_network; /* with over: NICs are connected as in the source, not as today */
    gboolean trusted;     /* its definition may name programs that the node runs */
    gboolean salvage;     /* go on past damaged data */
    gboolean imported;    /* the guest moves here for good, and is not only looked at */
    gboolean shut_down;   /* as in GuestSourceRead */
    /* Makes an empty volume for the disk, which the caller removes again unless a definition
     * comes to name it. */
    gboolean (*make)(const struct GuestRestore *restore, const GuestDiskSpec *disk,
                     VolumeSpec volume, StorageAddress *address, GError **error);
    /* Gets the spec with its new volumes in the driver's place, so that no guest is made and
     * the definition need not be trusted. May be NULL. */
    gboolean (*use)(const struct GuestRestore *restore, const GuestSpec *spec, GError **error);
    /* Gets the spec with its new volumes before the definition is written, and gives the seed
     * one, which no foreign source has. NULL: the guest comes back without it. */
    gboolean (*complete)(const struct GuestRestore *restore, GuestSpec *spec, GError **error);
    gpointer user;
    json_t *journal; /* the task's; the driver may add to it */
    json_t *remarks; /* sentences for the person; the driver may add some */
    const Job *job;
} GuestRestore;

gboolean guest_restore(const GuestRestore *restore, GError **error);

/* Its first step for a source without a definition, which changes nothing but the source: that
 * gets the definition that the guest will have here, names for its disks, and sentences about
 * what is left out or changed. An error says why there can't be such a guest. */
gboolean guest_restore_describe(const GuestRestore *restore, GError **error);

/* Whether only some disks of a guest that is there are replaced. */
gboolean guest_restore_is_partial(const GuestRestore *restore);

/* After a rollback, which brings back a snapshot's NICs: warns the job of each that is not
 * connected as in `before`, the guest's spec until then. NULL: there was no rollback. */
void guest_warn_reconnected(const GuestDriver *driver, const GuestSettings *settings,
                            const char *native, const GuestSpec *before, const Job *job);

/* A driver's part: GuestSaver.restorer. */
typedef struct GuestRestorer {
    /* Whether the guest can be made, or replaced; then *present is the spec that it has. */
    gboolean (*check)(const GuestRestore *restore, GuestSpec **present, GError **error);
    /* GuestDriver.spec_definition for the source's spec, fitted to this node. */
    char *(*describe)(const GuestRestore *restore, GError **error);
    /* What in a definition has the node run a program as root or gives the guest what is the
     * node's, or NULL. The caller frees it. */
    char *(*find_privilege)(const char *definition);
    /* Before all else: makes the source that of an unprivileged guest, or of a privileged one.
     * Its files must have the owners that the guest sees. NULL: there is no such difference. */
    gboolean (*convert)(const GuestRestore *restore, gboolean unprivileged, GError **error);
    /* Its users and groups on the node. NULL: no files of a guest are seen here. */
    ArchiveIds (*ids)(const char *definition);
    /* Writes saved->definition, changed by what differs in spec. present may be NULL. */
    gboolean (*define)(const GuestRestore *restore, const GuestSpec *saved, GuestSpec *spec,
                       const GuestSpec *present, GError **error);
    /* Finishes or removes what define() had made besides the definition. May be NULL. */
    gboolean (*recover)(const GuestSettings *settings, const json_t *journal, const Job *job,
                        GError **error);
} GuestRestorer;

extern const GuestRestorer guest_restorer_kvm, guest_restorer_lxc;
/* guest/kvm/backup/restore_fit.c */
char *kvm_restore_describe(const GuestRestore *restore, GError **error);
