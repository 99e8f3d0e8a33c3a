/* wire/compat - incompatible behaviours between releases, and which one this process uses.
 *
 * The cluster setting `compat` names a release. Each difference below then behaves as in that
 * release, for scripts that were written for it. Changes where the code can support both
 * releases at once are not listed.
 *
 * The setting is cluster-wide, so it is global in each process: the agent reads it from the
 * store, a task from its settings, and the Proxmox API and the command line from the agent.
 * Until then a process behaves as the current release. All functions are thread-safe. */
#pragma once

#include <glib.h>

/* The modes. The first four are the values of the setting. */
#define COMPAT_NONE "none"
#define COMPAT_0_3  "0.3" /* the differences of 0.3.0 */
#define COMPAT_0_2  "0.2" /* the differences of 0.2.0 */
#define COMPAT_0_1  "0.1" /* those of 0.1.0 and of 0.2.0 */
/* Only those of 0.1.0. That is what the value 0.1 meant to 0.3.0, so a cluster in which 0.3.0
 * has run keeps this mode until `compat` is set again. */
#define COMPAT_0_1_ONLY "0.1-only"
/* Appended to one of the last three, it adds the differences of 0.3.0. A cluster in which 0.4.0
 * has run lacks it until `compat` is set again. 0.4.0 would take such a mode for "none", so on
 * the wire and in the store it is a member of its own. */
#define COMPAT_AND_0_3 "+0.3"

/* The differences, by the last release that had the old behaviour, each with what that did.
 * docs/changes-for-scripts.md has a row for each. */
typedef enum {
    COMPAT_ROWS_OF_0_1,
    COMPAT_CREATE_DEFAULTS,  /* qm and pct create took the defaults of `gantry guest create` */
    COMPAT_CONFIG_KEYS,      /* 0.1.0 listed guest config keys that the user never set */
    COMPAT_VOLUME_IDS,       /* a disk's ID was local:images/vm-100-disk-0.qcow2 */
    COMPAT_DISK_PATHS,       /* new disks went into images/, not images/VMID/ */
    COMPAT_DISK_STORAGE,     /* disk-add used the default storage, not the first disk's */
    COMPAT_BLOCK_BACKUPS,    /* 0.1.0 backed up block disks with snapshot='no' */
    COMPAT_RESTORE_IDENTITY, /* a restored guest got a new number, UUID and MAC addresses */
    COMPAT_STALE_SELECTION,  /* selecting missing guests, or none, for a backup was allowed */
    COMPAT_MISSING_BRIDGE,   /* a NIC was allowed to name a bridge that did not exist yet */
    COMPAT_OFFLINE_STORAGE,  /* adding a storage that was not available yet was allowed */
    COMPAT_UPLOAD_EXISTS,    /* uploads and downloads used to fail if the file existed */
    COMPAT_EXEC_ENVIRONMENT, /* pct exec did not pass on the caller's environment */
    COMPAT_STOPPED_GUEST,    /* for a stopped guest, stop failed and pct exec exited with 1 */
    COMPAT_MISSING_PATH,     /* pvesm path failed for a volume that was not there */
    COMPAT_API_WORDS,     /* API values were ipv4 (now inet), gzip (now tgz), and a lower-case
                             hwaddr */
    COMPAT_CREATE_PARAMS, /* a guest create task's parameters included mac and address */
    COMPAT_NOTIFY_ALARM,  /* failed notifications all shared one warning, named "notify" */
    COMPAT_TABLES,        /* some tables had different columns and headings in 0.1.0 */

    COMPAT_ROWS_OF_0_2,
    COMPAT_CLOSED_ZONES,     /* a simple zone made through the API did not reach the LAN */
    COMPAT_SUBNET_GATEWAY,   /* a subnet without a gateway got its first address as one */
    COMPAT_OLD_SETTINGS,     /* a rollback or restore in place brought the old settings back */
    COMPAT_PENDING_NICS,     /* a running container's NICs changed at its next start */
    COMPAT_PENDING_HOTPLUG,  /* qm set left pending what it could not change in a running VM */
    COMPAT_API_DEFAULTS,     /* the API also returned settings that were not given */
    COMPAT_DESCRIPTION,      /* a VM's description kept its trailing white space */
    COMPAT_EXEC_UMASK,       /* commands and shells in containers had the umask 0077 */
    COMPAT_NO_GENERATION_ID, /* a new Windows VM had no generation ID */
    COMPAT_INSERTED_CD,      /* the API refused to delete a CD in a drive, or a missing file */
    COMPAT_TASK_DEFINITION,  /* the task of a takeover showed the guest's definition */
    COMPAT_ERROR_CODES,      /* some failures had other error codes and statuses */
    COMPAT_QCOW2_DOWNLOAD,   /* a download named .qcow2 was kept whatever it held */
    COMPAT_PURGE_JOBS,       /* qm destroy --purge left the guest in backup jobs */
    COMPAT_BORROWED_DISK,    /* a borrowed disk was its lender's again once it was detached */
    COMPAT_TABLES_0_2,       /* some tables had fewer columns, or other headings */

    COMPAT_ROWS_OF_0_3,
    COMPAT_DETACHED_PORT,   /* a port that had left its bridge stayed outside */
    COMPAT_SHORT_HOST_NAME, /* a container's /etc/hosts lacked the search domain */
    COMPAT_SHELL_EXITS,     /* an application that is a shell had no input, and ended */
    COMPAT_VOLUME_OWNER,    /* an application's empty volume belonged to root */
    COMPAT_SECTOR_SIZE,     /* a passed-through disk always had sectors of 512 bytes */
    COMPAT_VMX_ISO,         /* the import of a .vmx left its CD drives empty */
    COMPAT_TABLES_0_3,      /* guest removal had no column NODE */
} CompatDifference;

/* NULL or an unknown mode means COMPAT_NONE. */
void compat_set_emulated_release(const char *mode);
/* Returns the mode, as a static string. */
const char *compat_get_emulated_release(void);
/* Returns the mode of an agent of any release, from its version and its fields `compat` and
 * `compat_mode`. Each may be NULL. The result is static, or is `mode`. */
const char *compat_mode_of_agent(const char *version, const char *setting, const char *mode);

/* Returns the mode that also has the differences of 0.3.0, as a static string. */
const char *compat_mode_add_0_3(const char *mode);
gboolean compat_mode_has_0_3(const char *mode);
/* Return a mode's value of the setting, and of the field `compat_mode`, as static strings. */
const char *compat_mode_to_setting(const char *mode);
const char *compat_mode_to_field(const char *mode);

/* Returns whether this process must show the old behaviour. */
gboolean compat_emulates(CompatDifference difference);
