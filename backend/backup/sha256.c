/* Variable and function names follow FIPS 180-4, the SHA-256 standard. */
#include "backend/backup/sha256.h"

#include <string.h>

#ifdef __x86_64__
#include <immintrin.h>
#include <sys/platform/x86.h>

enum { BLOCK = 64, LENGTH_BYTES = 8, PREFETCH = 512 };
enum { VECTOR_LANES = SHA256_LANES_MAX, EXTENSION_LANES = 2 };

/* A SIMD vector with one 32-bit word from each of the messages hashed in parallel. */
typedef guint32 WordVector __attribute__((vector_size(4 * VECTOR_LANES)));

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

/* ---- eight messages in vectors ---- */

#define INLINE static inline __attribute__((always_inline, target("avx2")))

/* Loads four big-endian words from each SHA-256 lane's input, starting at byte `at`. */
INLINE void load_sha256_input_words(WordVector w[4], const guint8 *const data[VECTOR_LANES],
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
INLINE void compress_blocks(WordVector state[8], const guint8 *const data[VECTOR_LANES],
                            size_t length)
{
    for (size_t at = 0; at < length; at += BLOCK) {
        WordVector v[8], w[16];
        UNROLL
        for (int i = 0; i < VECTOR_LANES; i++)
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
compress_avx2(WordVector state[8], const guint8 *const data[VECTOR_LANES], size_t length)
{
    compress_blocks(state, data, length);
}

/* AVX-512VL is used for its rotate instructions and 32 registers. 512-bit vectors would lower
 * the clock of older Xeons, also for the guests. */
__attribute__((target("avx512vl"))) static void
compress_avx512(WordVector state[8], const guint8 *const data[VECTOR_LANES], size_t length)
{
    compress_blocks(state, data, length);
}

/* ---- two messages with the SHA extensions ---- */

#define INLINE_SHA static inline __attribute__((always_inline, target("sha,ssse3")))

/* The working variables, in the order that the instructions want. */
typedef struct {
    __m128i abef, cdgh;
} Variables;

/* Returns the words of rounds 4t to 4t + 3. w holds the sixteen words before them. */
INLINE_SHA __m128i next_four_words(const __m128i w[4], const guint8 *block, size_t t)
{
    const __m128i swap = _mm_setr_epi8(3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12);
    if (t < 4)
        return _mm_shuffle_epi8(_mm_loadu_si128((const void *)(block + 16 * t)), swap);

    const __m128i sum = _mm_add_epi32(_mm_sha256msg1_epu32(w[t & 3], w[(t + 1) & 3]),
                                      _mm_alignr_epi8(w[(t + 3) & 3], w[(t + 2) & 3], 4));
    return _mm_sha256msg2_epu32(sum, w[(t + 3) & 3]);
}

/* Rounds 4t to 4t + 3. */
INLINE_SHA void four_rounds(Variables *v, __m128i w[4], const guint8 *block, size_t t)
{
    w[t & 3] = next_four_words(w, block, t);

    const __m128i sum = _mm_add_epi32(w[t & 3], _mm_loadu_si128((const void *)(K + 4 * t)));
    v->cdgh = _mm_sha256rnds2_epu32(v->cdgh, v->abef, sum);
    v->abef = _mm_sha256rnds2_epu32(v->abef, v->cdgh, _mm_unpackhi_epi64(sum, sum));
}

INLINE_SHA void compress_two_blocks(Variables state[2], const guint8 *first,
                                    const guint8 *second)
{
    Variables v[2] = {state[0], state[1]};
    __m128i w[2][4];
    UNROLL
    for (size_t t = 0; t < 16; t++) {
        four_rounds(&v[0], w[0], first, t);
        four_rounds(&v[1], w[1], second, t);
    }

    UNROLL
    for (size_t lane = 0; lane < 2; lane++) {
        state[lane].abef = _mm_add_epi32(state[lane].abef, v[lane].abef);
        state[lane].cdgh = _mm_add_epi32(state[lane].cdgh, v[lane].cdgh);
    }
}

__attribute__((target("sha,ssse3"))) static void
compress_with_extensions(WordVector state[8], const guint8 *const *data, size_t length)
{
    static const size_t order[8] = {5, 4, 1, 0, 7, 6, 3, 2};
    union {
        guint32 words[EXTENSION_LANES][8];
        Variables variables[EXTENSION_LANES];
    } packed;

    for (size_t lane = 0; lane < EXTENSION_LANES; lane++)
        for (size_t i = 0; i < 8; i++)
            packed.words[lane][i] = state[order[i]][lane];

    for (size_t at = 0; at < length; at += BLOCK)
        compress_two_blocks(packed.variables, data[0] + at, data[1] + at);

    for (size_t lane = 0; lane < EXTENSION_LANES; lane++)
        for (size_t i = 0; i < 8; i++)
            state[order[i]][lane] = packed.words[lane][i];
}

/* ---- whole messages ---- */

typedef struct {
    size_t lanes;
    void (*compress)(WordVector state[8], const guint8 *const *data, size_t length);
} Method;

/* The fastest comes first. glibc's checks honour GLIBC_TUNABLES, but its macro for AVX512VL
 * overflows an int. */
static Method choose_method(void)
{
    if (CPU_FEATURE_ACTIVE(AVX512F) && __builtin_cpu_supports("avx512vl"))
        return (Method){VECTOR_LANES, compress_avx512};
    if (CPU_FEATURE_ACTIVE(SHA) && CPU_FEATURE_ACTIVE(SSSE3))
        return (Method){EXTENSION_LANES, compress_with_extensions};
    if (CPU_FEATURE_ACTIVE(AVX2))
        return (Method){VECTOR_LANES, compress_avx2};
    return (Method){1, NULL};
}

size_t sha256_lanes(void)
{
    return choose_method().lanes;
}

void sha256_multibuffer(const guint8 *const *messages, size_t length, const guint8 *suffix,
                        size_t suffix_length, ChunkDigest *digests)
{
    const Method method = choose_method();
    g_assert(method.compress && suffix_length <= SHA256_SUFFIX_MAX);

    const size_t rest = length % BLOCK, end = rest + suffix_length;
    const size_t padded = (end + LENGTH_BYTES) / BLOCK * BLOCK + BLOCK;
    const guint64 bits = GUINT64_TO_BE((guint64)(length + suffix_length) * 8);
    guint8 room[SHA256_LANES_MAX][2 * BLOCK] = {0};
    const guint8 *tails[SHA256_LANES_MAX] = {0};
    /* Without AVX enabled, the compiler would align `state` to only 16 bytes. */
    _Alignas(sizeof(WordVector)) WordVector state[8] = {0};

    for (size_t lane = 0; lane < method.lanes; lane++) {
        memcpy(room[lane], messages[lane] + length - rest, rest);
        if (suffix_length > 0)
            memcpy(room[lane] + rest, suffix, suffix_length);
        room[lane][end] = 0x80;
        memcpy(room[lane] + padded - LENGTH_BYTES, &bits, LENGTH_BYTES);
        tails[lane] = room[lane];
        for (size_t i = 0; i < 8; i++)
            state[i][lane] = H[i];
    }

    method.compress(state, messages, length - rest);
    method.compress(state, tails, padded);
    explicit_bzero(room, sizeof room); /* wipe the copy of the suffix, which is a secret key */

    for (size_t lane = 0; lane < method.lanes; lane++)
        for (size_t i = 0; i < 8; i++)
            memcpy(digests[lane].bytes + 4 * i, &(guint32){GUINT32_TO_BE(state[i][lane])}, 4);
}

#else

size_t sha256_lanes(void)
{
    return 1;
}

void sha256_multibuffer(const guint8 *const *messages, size_t length, const guint8 *suffix,
                        size_t suffix_length, ChunkDigest *digests)
{
    g_assert_not_reached();
}

#endif
