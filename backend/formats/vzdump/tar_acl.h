/* vzdump/tar_acl - the users and groups in the ACLs of a tar become numbers, on its way to tar.
 *
 * GNU tar 1.34 writes names there even with --numeric-owner: those that the host had for the
 * container's numbers. On a name that it can't resolve, it drops the whole ACL, and the file's
 * group gets the rights of the mask. So a name whose number is the same on every Debian becomes
 * that number, and any other entry is taken out, with a warning. No length changes.
 */
#pragma once

#include "backend/base/job.h"

#define TAR_ACLS_KEPT_MAX (256 << 10) /* bytes that tar_acls_pass() may leave */

typedef struct TarAcls TarAcls;

TarAcls *tar_acls_new(const Job *job);
void tar_acls_free(TarAcls *acls);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(TarAcls, tar_acls_free)

/* Changes the archive's next bytes in place, and returns how many are done. The rest is the
 * beginning of a header: it must come again, with what follows it. */
size_t tar_acls_pass(TarAcls *acls, guint8 *data, size_t length);
