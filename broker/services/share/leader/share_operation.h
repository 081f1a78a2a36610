/* How a request uses the share partitions of one serving loop. It begins an operation there, and takes a ticket for each partition:
 *
 *     begin ─► share_ticket_take() … ─► wait ─► acquire ─► settle ─► end
 *              applies acknowledgements  ▲─ nothing ─┘     waits for the coordinator
 *
 * Loop:   the serving loop that owns the partitions.
 * Memory: the operation and its tickets are lent until share_operation_end().
 * Order:  the tickets of fetches queue at each share partition. Records are offered to the ticket that has waited longest.
 * Always: a ticket ends with records, or with its acknowledgements confirmed, only after the share coordinator has answered a call that
 *         began after the ticket was taken. The coordinator fences old leaders. So a leader that doesn't know of its successor can't deliver
 *         a record whose acknowledgement the successor had confirmed. */
#pragma once
#include "broker/node/partition_id.h"
#include "broker/services/share/leader/share_client.h"
#include "broker/services/share/leader/share_read.h"

struct share_ticket {
    /* Set by the caller, who zeroes the rest. */
    struct acks acks; /* valid ones */
    bool fetches;
    bool is_new; /* in its session, so the group's offsets may have been reset */

    /* Results. Other than for an invalid acknowledgement, the errors are those of Fetch. */
    enum err fetch_err, ack_err;
    const char *ack_message;      /* static, or NULL */
    struct share_records records; /* delivered if it has pieces, which the caller drops */
    int64_t locks_end;            /* loop time */

    /* private */
    struct share_operation *operation;
    struct share_partition *partition;
    struct list in_operation, in_queue, in_round;
    uint64_t round; /* the first one that began after the ticket was taken */
};

struct share_operation {
    /* Set by the caller, who zeroes the rest. */
    struct acquisition terms;        /* the same for all its tickets */
    struct account *user;            /* of the member */
    const atomic_bool *is_abandoned; /* no response will reach the member */
    struct share_client client;

    /* private */
    struct shares *all;
    struct group_settings *group;
    struct list tickets;
    bool has_news;
    struct msg *wake, *settled;
    int n_awaited;
};

void share_operation_begin(struct share_operation *v, struct serving_loop *owner, struct slice group_id);
void share_ticket_take(struct share_operation *v, struct share_ticket *t, const struct partition_id *id);
/* Returns `wake` when a ticket is offered records or has failed, unless the operation settles first. One call at a time. */
void share_operation_wait(struct share_operation *v, struct msg *wake);
/* Acquires the records that are offered to its tickets. On the last try, a ticket takes records even if others have waited longer.
 * Returns true if a ticket's fetch has failed. */
bool share_operation_acquire(struct share_operation *v, struct share_budget *budget, bool is_last_try);
/* Leaves the queues. Returns `call` when the coordinator has answered, and the records are in the page cache. */
void share_operation_settle(struct share_operation *v, struct msg *call);
/* Starts the locks, and gives the tickets their results. Call it when nothing else can delay the response. */
void share_operation_end(struct share_operation *v);
