/* Requests of a producer with the transactional id "x", as clients of transaction.version 1 send them. They are allocated from the arena
 * of `a`. */
#pragma once
#include "tests/sim/clients/connection.h"

enum { COORDINATOR_VERSION = 3, INIT_VERSION = 4, ADD_VERSION = 3 /* versions */ };

struct txn_producer {
    int64_t id;
    int16_t epoch;
};

const void *txn_coordinator_request(struct wire_request *a);
const void *txn_init_request(struct wire_request *a, int32_t timeout_ms);
/* Adds partition 0 of the topic to the transaction. */
const void *txn_add_request(struct wire_request *a, struct txn_producer p, const char *topic);
int16_t txn_add_error(const void *response);
