/* Counters of what has happened to the records of one partition in one share group. Each number counts
 * records, and only grows. */
#pragma once
#include <stdint.h>

struct share_counts {
    uint64_t delivered;
    uint64_t redelivered; /* those of `delivered` that had been delivered before */
    uint64_t accepted, released, rejected;
    uint64_t expired;      /* records whose lock expired */
    uint64_t exhausted;    /* records that were given up at the delivery limit */
    uint64_t dead_letters; /* records that were written to the dead-letter topic */
};
