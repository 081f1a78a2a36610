/* The size of a disk's "last space": the free bytes that are closed to the topics that have caused most of
 * the disk's recent growth (disk_growth.h). */
#pragma once
#include "base/words.h"
#include <stdint.h>

/* Returns 5 % of a disk of `total` bytes, but at most 10 GB. */
static inline int64_t last_space_bytes(int64_t total)
{
    return min(total / 20, INT64_C(10) * 1000 * 1000 * 1000);
}
