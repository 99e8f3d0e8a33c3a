/* backup/sha256 - multi-buffer SHA-256 of several messages of equal length.
 *
 * The rounds of a single message depend on each other. Eight messages in parallel fill the
 * vector registers, and two keep the unit of the SHA extensions busy. OpenSSL has no such
 * interface. Verification checks every digest with OpenSSL.
 */
#pragma once

#include "backend/backup/index.h"

enum { SHA256_LANES_MAX = 8, SHA256_SUFFIX_MAX = 32 };

/* How many messages this processor hashes at once; 1 if OpenSSL is as fast as it gets. */
size_t sha256_lanes(void);
/* Computes the digest of each of sha256_lanes() messages followed by the suffix, which may be
 * empty. Needs more than one lane. */
void sha256_multibuffer(const guint8 *const *messages, size_t length, const guint8 *suffix,
                        size_t suffix_length, ChunkDigest *digests);
