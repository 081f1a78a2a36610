/* The transaction coordinator of one DISK loop. The pure core (broker/transaction/) decides, and this file:
 *
 *   - gives requests and the time to the core
 *   - appends the core's records to __transaction_state, and answers when they have committed
 *   - when a transaction ends, has its partitions' leaders write the markers (marker_sender.h)
 *
 * Loop: the DISK loop's; transaction_call.answered runs there too, at once or later. */
#pragma once
#include "broker/coordinator/coordinator.h"
#include "broker/transaction/transaction.h"

struct transaction_coordinator *transaction_coordinator_new(struct disk_loop *disk);
/* After partitions_adopted(). */
void transaction_coordinator_adopted(struct transaction_coordinator *tc, const struct published *old,
                                     const struct published *now);
/* Requests that wait, and all later ones, are answered NOT_COORDINATOR. `stopped` runs on this loop when the
 * NET loops have finished their part. They must run until then. */
void transaction_coordinator_stop(struct transaction_coordinator *tc, struct msg *call);
void transaction_coordinator_drop(struct transaction_coordinator *tc); /* after its loop has stopped */

/* The part of a request that goes to one partition of __transaction_state. */
struct transaction_call {
    struct transaction_request request; /* answered by its `out`, errors of the coordinator included */
    struct coordinator_wait wait;
    void (*answered)(struct transaction_call *call);
};
void transaction_coordinator_call(struct transaction_coordinator *tc, int32_t partition,
                                  struct transaction_call *call);
