/* node/facts - slowly changing facts: the machine, its disks and file systems, virtualisation,
 * clock.
 *
 * Everything here may take a while or hang (a dead disk, a file system whose server is
 * gone), so it is called in a worker with a deadline, never in the main loop, except
 * where it says "fast". Strings are valid UTF-8 without control characters.
 */
#pragma once

#include <glib.h>

typedef struct {
    char *kernel;    /* release, as uname -r */
    char *system;    /* "Debian GNU/Linux 12 (bookworm)", or NULL */
    char *cpu_model; /* or NULL */
    int sockets;     /* 0: not known */
    int cores;       /* physical CPU cores; 0: not known */
    int threads;     /* online logical CPUs */
} NodeFacts;

/* Never fails: unknown values stay NULL or 0. Fast. */
void node_facts_read(NodeFacts *facts);
void node_facts_clear(NodeFacts *facts);
/* Parses /proc/cpuinfo into model, sockets and cores. Pure. */
void node_facts_parse_processors(const char *text, NodeFacts *facts);

/* A physical disk, as defined in metrics.h. */
typedef struct {
    char *name;   /* sda */
    char *model;  /* may be NULL */
    char *serial; /* may be NULL */
    guint64 size; /* bytes */
    gboolean rotational, removable, read_only;
} NodeDisk;

/* Returns the disks sorted by name, or NULL if they cannot be listed. */
GPtrArray *node_disks_read(GError **error);

/* A mounted file system that holds data. Omits kernel interfaces and containers' tmpfs and
 * overlay mounts. If a file system has several mounts, the one closest to its root is
 * listed. */
typedef struct {
    char *path;
    char *source;    /* device, server:/export, ... */
    char *type;      /* ext4, nfs4, fuse.sshfs, ... */
    gboolean remote; /* a network file system, which needs its server to respond */
    gboolean read_only;
} NodeMount;

#define NODE_MOUNTS_MAX 1024

void node_mount_free(NodeMount *mount);
/* Fast: touches no file system. WIRE_ERROR_UNAVAILABLE without /proc. */
GPtrArray *node_mounts_read(GError **error);
/* Like node_mounts_read(), from the result of mounts_read(). Pure. */
GPtrArray *node_mounts_filter_for_report(const GPtrArray *mounts);

typedef struct {
    guint64 total, used, available; /* bytes; available: to non-root users */
} NodeMountUsage;

/* Hangs if the file system does. Fails with WIRE_ERROR_UNAVAILABLE. */
gboolean node_mount_read_usage(const char *path, NodeMountUsage *use, GError **error);

/* Tests hardware virtualisation: opens /dev/kvm, checks its version and creates an empty VM. On
 * failure sets *reason (g_free) to the cause and the remedy. */
gboolean node_kvm_probe(char **reason);

/* The clock's synchronisation state. */
typedef struct {
    gboolean synchronised; /* a time service reports that the clock is synchronised */
    double offset;         /* seconds that this clock is ahead of the true time; or NAN */
    const char *source; /* "chrony", "kernel" or "timesyncd": the reporting service; static */
} NodeClock;

/* Queries chronyd if it is running, with a timeout of `seconds`; otherwise the kernel, whose
 * clock systemd-timesyncd and ntpd adjust. Under the agent's unit the kernel refuses
 * (ProtectClock), and systemd-timesyncd's own status is used. */
gboolean node_clock_read(guint seconds, NodeClock *clock, GError **error);
/* Reads timesyncd's status from its runtime directory. Returns FALSE if it is not running. now:
 * seconds since 1970. */
gboolean node_clock_read_timesyncd(const char *directory, gint64 now, NodeClock *clock);
/* Parses the output of "chronyc -c tracking". Pure. */
gboolean node_clock_parse_chrony(const char *text, NodeClock *clock);
