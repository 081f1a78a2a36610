/* What has happened to the records of a share partition. Each number counts records, and only grows. */
#pragma once
#include <stdint.h>

struct share_counts {
    uint64_t delivered;
    uint64_t redelivered; /* those of `delivered` that had been delivered before */
    uint64_t accepted, released, rejected;
    uint64_t expired;      /* their lock ran out */
    uint64_t exhausted;    /* given up at the delivery limit */
    uint64_t dead_letters; /* written to the dead-letter queue */
};
