/* How the delivery states of a share partition's records are stored. The numbers are Kafka's. */
#pragma once
#include <stdint.h>

enum delivery_state {
    DELIVERY_AVAILABLE = 0,
    DELIVERY_ACQUIRED = 1, /* never stored */
    DELIVERY_ACKNOWLEDGED = 2,
    DELIVERY_ARCHIVING = 3, /* waits to be written to the dead-letter queue */
    DELIVERY_ARCHIVED = 4,
};

/* Consecutive records with the same state. A record that is in no batch has never been delivered. */
struct share_batch {
    int64_t first_offset;
    int64_t last_offset;
    int8_t delivery_state; /* enum delivery_state */
    int16_t delivery_count;
};
