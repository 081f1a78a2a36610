/* Hashes for which nobody can choose collisions without knowing the key. Any thread. */
#pragma once
#include "base/mem.h"

/* SipHash-1-3, for tables that compare their keys. */
uint64_t siphash_64(const uint64_t key[2], struct slice in);
/* SipHash-2-4, where a hash stands for its input. */
void siphash_128(const uint64_t key[2], struct slice in, uint64_t out[2]);
