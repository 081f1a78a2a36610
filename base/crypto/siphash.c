#include "base/crypto/siphash.h"
#include "base/libc.h"

/* The steps and the constants are those of "SipHash: a fast short-input PRF", by Aumasson and Bernstein.
 * "Round" is that paper's word. */

static uint64_t rotl(uint64_t x, int by)
{
    return x << by | x >> (64 - by);
}

static inline void sip_round(uint64_t v[4])
{
    v[0] += v[1];
    v[1] = rotl(v[1], 13) ^ v[0];
    v[0] = rotl(v[0], 32);
    v[2] += v[3];
    v[3] = rotl(v[3], 16) ^ v[2];
    v[0] += v[3];
    v[3] = rotl(v[3], 21) ^ v[0];
    v[2] += v[1];
    v[1] = rotl(v[1], 17) ^ v[2];
    v[2] = rotl(v[2], 32);
}

static inline uint64_t sip_finish(uint64_t v[4], int rounds)
{
    for (int i = 0; i < rounds; i++)
        sip_round(v);
    return v[0] ^ v[1] ^ v[2] ^ v[3];
}

static uint64_t load_le(const uint8_t *p, size_t len)
{
    uint64_t v = 0;

    if (len == sizeof(v)) {
        memcpy(&v, p, sizeof(v));
        return le64toh(v);
    }
    for (size_t i = 0; i < len; i++)
        v |= (uint64_t)p[i] << (8 * i);
    return v;
}

static inline void sip_add_word(uint64_t v[4], uint64_t word, int rounds)
{
    v[3] ^= word;
    for (int i = 0; i < rounds; i++)
        sip_round(v);
    v[0] ^= word;
}

/* Mixes the key and the input into `v`. Inlining keeps `v` in registers. */
static inline __attribute__((always_inline)) void sip_absorb(uint64_t v[4], const uint64_t key[2],
                                                             struct slice in, int rounds)
{
    const uint8_t *p = in.p;
    size_t left = in.len;

    v[0] ^= key[0] ^ 0x736f6d6570736575u;
    v[1] ^= key[1] ^ 0x646f72616e646f6du;
    v[2] ^= key[0] ^ 0x6c7967656e657261u;
    v[3] ^= key[1] ^ 0x7465646279746573u;
    for (; left >= 8; p += 8, left -= 8)
        sip_add_word(v, load_le(p, 8), rounds);
    sip_add_word(v, load_le(p, left) | (uint64_t)in.len << 56, rounds);
}

uint64_t siphash_64(const uint64_t key[2], struct slice in)
{
    uint64_t v[4] = {0};

    sip_absorb(v, key, in, 1);
    v[2] ^= 0xff;
    return sip_finish(v, 3);
}

void siphash_128(const uint64_t key[2], struct slice in, uint64_t out[2])
{
    uint64_t v[4] = {[1] = 0xee};

    sip_absorb(v, key, in, 2);
    v[2] ^= 0xee;
    out[0] = sip_finish(v, 4);
    v[1] ^= 0xdd;
    out[1] = sip_finish(v, 4);
}
