/* Shared by all fuzz targets. With FUZZ_CANARY, a target has a planted bug, and test_fuzzers.py checks that the fuzzer finds it. */
#pragma once
#include "base/check.h"
#include "base/mem.h"
#include "proto/batch.h"
#include "proto/bigend.h"
#include "tests/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);
size_t LLVMFuzzerMutate(uint8_t *data, size_t len, size_t max);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed);

/* Repairs the headers of a sequence of batches, so that mutated batches get past the first checks. The bits of `how` select what to
 * repair: 1 lengths, 2 magic, 4 checksums. */
static inline void fuzz_batches_repair(uint8_t *p, size_t len, unsigned how)
{
    while (len >= BATCH_HEAD) {
        size_t n = BATCH_PREFIX + (size_t)get_be32(p + 8);
        if (n > len || n < BATCH_HEAD) {
            if (!(how & 1))
                return;
            n = len;
            put_be32(p + 8, (uint32_t)(n - BATCH_PREFIX));
        }
        if (how & 2)
            p[BATCH_MAGIC_AT] = 2;
        if (how & 4)
            put_be32(p + BATCH_MAGIC_AT + 1, crc32c(0, p + BATCH_CRC_FROM, n - BATCH_CRC_FROM));
        p += n;
        len -= n;
    }
}
