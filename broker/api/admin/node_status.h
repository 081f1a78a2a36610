/* The bits of NodeStatus's LimitsReached: limits that a node has reached in the last LIMITS_RECENT_MINUTES. */
#pragma once

enum { LIMITS_RECENT_MINUTES = 5 };

enum node_limit {
    LIMIT_REQUEST_MEMORY = 1, /* a request had to wait for memory */
    LIMIT_REQUEST_SIZE = 2,   /* a request was too large */
    LIMIT_GROUPS = 4,         /* this and the next two: broker/node/state_memory.h */
    LIMIT_TRANSACTIONS = 8,
    LIMIT_METADATA = 16
};
