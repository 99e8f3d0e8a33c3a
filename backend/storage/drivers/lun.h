/* drivers/lun - the iSCSI sessions and LUNs of this node as the kernel has them, and their
 * stable names.
 *
 * The kernel's sdb, and a LUN's number too, mean other disks on another node or after a login.
 * So a LUN is named after the worldwide identifier that its SAN gives it:
 *
 *   LUN_LINKS/STORAGE/lun-6001405b5c...   a link to its multipath map, or else to its one path
 *   LUN_LINKS/STORAGE/.target             the name of the target
 */
#pragma once

#include <glib.h>
#include <jansson.h>

#define LUN_LINKS "/dev/gantry-iscsi"

typedef struct {
    char *name;           /* session3 */
    char *address, *port; /* of its portal */
    gboolean up;
} LunSession;

typedef struct {
    char *name;       /* lun-6001405b5c... */
    GPtrArray *paths; /* of char *: sdb, sdc */
    char *map;        /* dm-3, of multipath; or NULL */
    guint64 size;     /* bytes */
} Lun;

/* These do not contact the SAN. They return arrays of LunSession and of Lun. */
GPtrArray *lun_sessions(const char *target);
GPtrArray *lun_list(const char *target);
Lun *lun_find(const GPtrArray *luns, const char *name); /* borrowed, or NULL */
/* Whether a process has it open, or something is mounted or mapped on it. */
gboolean lun_is_used(const Lun *lun);
/* Whether a block device lies on iSCSI, Fibre Channel, NVMe-oF, multipath or a disk array, also
 * below RAID or encryption. The second takes its directory in sysfs. */
gboolean lun_is_remote(const char *device);
gboolean lun_entry_is_remote(const char *entry);

/* These block. The first finds new LUNs; the second reads size and identifier anew. */
void lun_scan(const LunSession *session);
void lun_refresh(const Lun *lun);

/* Sets the storage's symlinks to exactly these LUNs. NULL removes its directory. */
void lun_link_all(const char *storage, const char *target, const GPtrArray *luns);
gboolean lun_is_path(const char *path); /* accepts NULL */
/* Makes sure that the link leads to the LUN of its name. Blocks. */
gboolean lun_check_link(const char *path, GError **error);
/* Whether this node has mounted or mapped what the link leads to, or a partition of it. */
gboolean lun_is_claimed(const char *path);
/* The link of STORAGE:LUN, which the caller frees; NULL: that is no such name. */
char *lun_path_of_volume(const char *volume);
/* Returns a new array of all LUNs that have a link, as STORAGE:LUN. */
json_t *lun_linked_volumes(void);
