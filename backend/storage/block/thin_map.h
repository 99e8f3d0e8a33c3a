/* block/thin_map - which blocks a thin device of the device mapper has, by thin_dump. */
#pragma once

#include "backend/storage/block/extents.h"

/* The extents of an active device that nobody writes to, in any order. NULL: they are not
 * known, as while another program holds the pool's one snapshot of its metadata. Blocks. */
GArray *thin_map_read(const char *device);
/* Parses thin_dump's output for one device. Returns NULL if it is incomplete or
 * unrecognized. */
GArray *thin_map_parse(const char *dump);
