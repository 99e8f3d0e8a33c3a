/* backup/sha256 - multi-buffer SHA-256 of several messages of equal length.
 *
 * The rounds of a single message depend on each other, but eight messages in parallel fill the
 * vector registers. OpenSSL has no such interface. Verification checks every digest with
 * OpenSSL.
 */
#pragma once

#include "backend/backup/index.h"

enum { SHA256_LANES = 8, SHA256_SUFFIX_MAX = 32 };

/* Whether sha256_multibuffer() works on this processor, and is faster than OpenSSL. */
gboolean sha256_has_multibuffer(void);
/* Computes the digest of each message followed by the suffix, which may be empty. Needs AVX2,
 * which sha256_has_multibuffer() implies. */
void sha256_multibuffer(const guint8 *const messages[SHA256_LANES], size_t length,
                        const guint8 *suffix, size_t suffix_length,
                        ChunkDigest digests[SHA256_LANES]);
