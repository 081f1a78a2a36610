/* SipHash: keyed hashes, for which nobody can find collisions without knowing the key. Any thread may call
 * these functions. */
#pragma once
#include "base/mem.h"

/* Returns the 64-bit SipHash-1-3 of `in`. Use it for hash tables, which also compare the keys and so tolerate
 * a collision. */
uint64_t siphash_64(const uint64_t key[2], struct slice in);
/* Computes the 128-bit SipHash-2-4 of `in`. Use it where only the hash is kept, and equal hashes are taken to
 * mean equal inputs. */
void siphash_128(const uint64_t key[2], struct slice in, uint64_t out[2]);
