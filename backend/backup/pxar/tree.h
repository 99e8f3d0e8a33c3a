/* Reading directories by descriptor, for what walks a guest's files. */
#pragma once

#include "backend/backup/pxar/archive.h"

#include <fcntl.h>
#include <sys/stat.h>

/* All names but "." and "..", in the order of their bytes. NULL and errno: it can't be read. */
GPtrArray *tree_names(int directory);
/* The same for the directory at a path of the archive (-1: there is none), with the names that
 * lead to its volumes. */
GPtrArray *tree_names_at(const ArchiveSource *source, const char *path, int directory);
/* Returns the volume at path, or NULL. Sets *leads if there is a volume at or below path. */
const ArchiveVolume *tree_volume_at(const ArchiveSource *source, const char *path,
                                    gboolean *leads);
/* Not through a symbolic link; -1 when it is none or has gone. */
int tree_open_directory(int parent, const char *name);
/* The directory that holds the last component of a relative path of any length, reached through
 * no symbolic link and no "..". *name points to that component. -1 and errno. */
int tree_open_parent(int root, const char *path, const char **name);

/* Whether an open directory, whose parent is on `device`, is another file system that is
 * mounted there. A btrfs subvolume has a device of its own and is not. */
gboolean tree_is_mount(int directory, const struct stat *status, dev_t device);
/* Lets this process keep a directory open for each level of the deepest tree. */
void tree_allow_depth(void);
