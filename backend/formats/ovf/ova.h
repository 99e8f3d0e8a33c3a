/* ovf/ova - the members of an OVA, which is a tar archive, as an origin. They are read where
 * they lie: only their heads are looked at when it is opened.
 *
 * An archive is refused if it is cut short, has a link or a device, has a name twice or one
 * that leads out of it. Formats: ustar and pax of POSIX, and GNU's long names and large
 * numbers.
 */
#pragma once

#include "backend/formats/origin.h"

#define OVA_BLOCK       512
#define OVA_MEMBERS_MAX 4096

/* Whether these first bytes are a tar's. */
gboolean ova_is_tar(const guint8 *head, size_t length);
/* WIRE_ERROR_PARSE, WIRE_ERROR_LIMIT. */
ImportOrigin *ova_open(ImportFile *archive, GError **error);
/* The first member whose name ends so in any letter case, or NULL. Borrowed. */
const char *ova_find(const ImportOrigin *ova, const char *ending);

/* The head of a regular file whose name has at most 99 bytes. time: seconds since 1970. */
void ova_write_head(guint8 head[OVA_BLOCK], const char *name, guint64 size, gint64 time);
