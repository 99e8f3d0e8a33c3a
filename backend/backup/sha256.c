/* Variable and function names follow FIPS 180-4, the SHA-256 standard. */
#include "backend/backup/sha256.h"

#include <string.h>

#ifdef __x86_64__
#include <immintrin.h>
#include <sys/platform/x86.h>

enum { BLOCK = 64, LENGTH_BYTES = 8, PREFETCH = 512 };

/* A SIMD vector with one 32-bit word from each of the messages hashed in parallel. */
typedef guint32 WordVector __attribute__((vector_size(4 * SHA256_LANES)));

static const guint32 H[8] = {0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a,
                             0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19};
static const guint32 K[64] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4,
    0xab1c5ed5, 0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe,
    0x9bdc06a7, 0xc19bf174, 0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f,
    0x4a7484aa, 0x5cb0a9dc, 0x76f988da, 0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7,
    0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967, 0x27b70a85, 0x2e1b2138, 0x4d2c6dfc,
    0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85, 0xa2bfe8a1, 0xa81a664b,
    0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070, 0x19a4c116,
    0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7,
    0xc67178f2};

#define ROTR(x, n) ((x) >> (n) | (x) << (32 - (n)))
/* With unrolling and inlining, the arrays below stay in registers. */
#define UNROLL _Pragma("GCC unroll 64")
#define INLINE static inline __attribute__((always_inline, target("avx2")))

/* Loads four big-endian words from each SHA-256 lane's input, starting at byte `at`. */
INLINE void load_sha256_input_words(WordVector w[4], const guint8 *const data[SHA256_LANES],
                                    size_t at)
{
    const __m256i swap = _mm256_broadcastsi128_si256(
        _mm_setr_epi8(3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12));
    __m256i rows[4];
    UNROLL
    for (int i = 0; i < 4; i++)
        rows[i] = _mm256_shuffle_epi8(
            _mm256_loadu2_m128i((const void *)(data[i + 4] + at), (const void *)(data[i] + at)),
            swap);

    const __m256i a = _mm256_unpacklo_epi32(rows[0], rows[1]),
                  b = _mm256_unpacklo_epi32(rows[2], rows[3]),
                  c = _mm256_unpackhi_epi32(rows[0], rows[1]),
                  d = _mm256_unpackhi_epi32(rows[2], rows[3]);
    w[0] = (WordVector)_mm256_unpacklo_epi64(a, b);
    w[1] = (WordVector)_mm256_unpackhi_epi64(a, b);
    w[2] = (WordVector)_mm256_unpacklo_epi64(c, d);
    w[3] = (WordVector)_mm256_unpackhi_epi64(c, d);
}

/* Round t. The eight working variables rotate by index in v instead of being moved. */
INLINE void sha256_round(WordVector v[8], WordVector w[16], int t)
{
    if (t >= 16) {
        const WordVector x = w[(t - 15) & 15], y = w[(t - 2) & 15];
        w[t & 15] += (ROTR(x, 7) ^ ROTR(x, 18) ^ x >> 3) + w[(t - 7) & 15] +
                     (ROTR(y, 17) ^ ROTR(y, 19) ^ y >> 10);
    }

    const WordVector a = v[-t & 7], b = v[(1 - t) & 7], c = v[(2 - t) & 7], e = v[(4 - t) & 7],
                     f = v[(5 - t) & 7], g = v[(6 - t) & 7];
    const WordVector t1 = v[(7 - t) & 7] + K[t] + w[t & 15] + (g ^ (e & (f ^ g))) +
                          (ROTR(e, 6) ^ ROTR(e, 11) ^ ROTR(e, 25));
    v[(3 - t) & 7] += t1;
    v[(7 - t) & 7] = t1 + (ROTR(a, 2) ^ ROTR(a, 13) ^ ROTR(a, 22)) + ((a & b) | (c & (a | b)));
}

/* length must be a multiple of the block size. */
INLINE void compress_blocks(WordVector state[8], const guint8 *const data[SHA256_LANES],
                            size_t length)
{
    for (size_t at = 0; at < length; at += BLOCK) {
        WordVector v[8], w[16];
        UNROLL
        for (int i = 0; i < SHA256_LANES; i++)
            __builtin_prefetch(data[i] + MIN(at + PREFETCH, length));
        UNROLL
        for (size_t i = 0; i < 16; i += 4)
            load_sha256_input_words(w + i, data, at + 4 * i);

        UNROLL
        for (int i = 0; i < 8; i++)
            v[i] = state[i];
        UNROLL
        for (int t = 0; t < 64; t++)
            sha256_round(v, w, t);
        UNROLL
        for (int i = 0; i < 8; i++)
            state[i] += v[i];
    }
}

__attribute__((target("avx2"))) static void
compress_avx2(WordVector state[8], const guint8 *const data[SHA256_LANES], size_t length)
{
    compress_blocks(state, data, length);
}

/* AVX-512VL is used for its rotate instructions and 32 registers. 512-bit vectors would lower
 * the clock of older Xeons, also for the guests. */
__attribute__((target("avx512vl"))) static void
compress_avx512(WordVector state[8], const guint8 *const data[SHA256_LANES], size_t length)
{
    compress_blocks(state, data, length);
}

/* glibc's check honours GLIBC_TUNABLES, but its macro for AVX512VL overflows an int. */
static gboolean has_avx512(void)
{
    return CPU_FEATURE_ACTIVE(AVX512F) && __builtin_cpu_supports("avx512vl");
}

/* On a CPU with the SHA extensions, OpenSSL is faster than AVX2. */
gboolean sha256_has_multibuffer(void)
{
    return has_avx512() || (CPU_FEATURE_ACTIVE(AVX2) && !CPU_FEATURE_ACTIVE(SHA));
}

void sha256_multibuffer(const guint8 *const messages[SHA256_LANES], size_t length,
                        const guint8 *suffix, size_t suffix_length,
                        ChunkDigest digests[SHA256_LANES])
{
    g_assert(suffix_length <= SHA256_SUFFIX_MAX);
    void (*const hash)(WordVector *, const guint8 *const *, size_t) =
        has_avx512() ? compress_avx512 : compress_avx2;
    const size_t rest = length % BLOCK, end = rest + suffix_length;
    const size_t padded = (end + LENGTH_BYTES) / BLOCK * BLOCK + BLOCK;
    const guint64 bits = GUINT64_TO_BE((guint64)(length + suffix_length) * 8);
    guint8 room[SHA256_LANES][2 * BLOCK] = {0};
    const guint8 *tails[SHA256_LANES];
    /* Without AVX enabled, the compiler would align `state` to only 16 bytes. */
    _Alignas(sizeof(WordVector)) WordVector state[8];

    for (size_t lane = 0; lane < SHA256_LANES; lane++) {
        memcpy(room[lane], messages[lane] + length - rest, rest);
        if (suffix_length > 0)
            memcpy(room[lane] + rest, suffix, suffix_length);
        room[lane][end] = 0x80;
        memcpy(room[lane] + padded - LENGTH_BYTES, &bits, LENGTH_BYTES);
        tails[lane] = room[lane];
        for (size_t i = 0; i < 8; i++)
            state[i][lane] = H[i];
    }

    hash(state, messages, length - rest);
    hash(state, tails, padded);
    explicit_bzero(room, sizeof room); /* wipe the copy of the suffix, which is a secret key */

    for (size_t lane = 0; lane < SHA256_LANES; lane++)
        for (size_t i = 0; i < 8; i++)
            memcpy(digests[lane].bytes + 4 * i, &(guint32){GUINT32_TO_BE(state[i][lane])}, 4);
}

#else

gboolean sha256_has_multibuffer(void)
{
    return FALSE;
}

void sha256_multibuffer(const guint8 *const messages[SHA256_LANES], size_t length,
                        const guint8 *suffix, size_t suffix_length,
                        ChunkDigest digests[SHA256_LANES])
{
    g_assert_not_reached();
}

#endif
