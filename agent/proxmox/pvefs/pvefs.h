/* pvefs/pvefs - /etc/pve for scripts that were written for Proxmox VE, as a FUSE file system.
 *
 * It keeps no configuration: each look asks the cluster (cluster.h). Only a guest's file
 * can be changed, and each of these is one request that has ended when the call returns:
 *
 *   a write that appends whole lines    shells report a failed write(), but no failed close()
 *   a close by whoever opened it        not by a child, which has written only its part
 *   a rename onto it                    as sed -i and editors do
 *
 * No guest is made, moved or removed here. Names that mean nothing to Proxmox VE, at the top or
 * in a folder of guests, are plain files and folders in a directory of this node: sed's
 * temporary files, people's backups, a tool's settings.
 */
#pragma once

#define FUSE_USE_VERSION 312

#include <fuse.h>

#define PVEFS_PATH "/etc/pve"

/* The file system's private data. */
typedef struct {
    const char *socket; /* the agent's */
    const char *spare;  /* the directory of the plain files; it is made when one is */
} PvefsSettings;

extern const struct fuse_operations pvefs_operations;
