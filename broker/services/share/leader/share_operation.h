/* How a ShareFetch or ShareAcknowledge request works on the partitions of one serving loop. An "operation" is
 * the request's work on that loop. A "ticket" is the operation's work on one partition, and holds the fetch's
 * place in that partition's queue.
 *
 *       begin ─► share_ticket_take() … ─► wait ─► acquire ─► settle ─► end
 *                applies acknowledgements  ▲─ nothing ─┘     waits for the coordinator
 *
 * Loop:   the serving loop that owns the partitions.
 * Memory: the operation and its tickets must stay valid until share_operation_end().
 * Order:  each share group has a queue of fetching tickets at each partition. Records are offered to the
 *         ticket that has waited longest.
 * Always: a ticket ends with records, or with its acknowledgements confirmed, only after the share
 *         coordinator has answered a call that began after the ticket was taken. The share coordinator fences
 *         old leaders. So a leader that doesn't know of its successor can't deliver a record whose
 *         acknowledgement the successor had confirmed. */
#pragma once
#include "broker/node/partition_id.h"
#include "broker/services/share/leader/share_client.h"
#include "broker/services/share/leader/share_read.h"

struct share_ticket {
    /* The caller sets the next three fields, and zeroes the rest. */
    struct acks acks; /* must have passed acks_are_valid() */
    bool fetches;
    bool is_new; /* the partition is new in the share session, so the group's offsets may have been reset */

    /* The results. Except for the error about an invalid acknowledgement, the errors are the same as those of
     * a Fetch request. */
    enum err fetch_err, ack_err;
    const char *ack_message;      /* the message for ack_err: a static string, or NULL */
    struct share_records records; /* the delivered records, if it has pieces; the caller must drop them */
    int64_t locks_end;            /* when the records' locks expire, on the loop's clock */

    /* private */
    struct share_operation *operation;
    struct share_partition *partition;
    struct list in_operation, in_queue, in_round;
    /* The number of the first round of calls to the share coordinator that began after the ticket was
     * taken. */
    uint64_t round;
};

struct share_operation {
    /* The caller sets the next four fields, and zeroes the rest. */
    /* The session and the limits of the fetch, which are the same for all tickets. */
    struct acquisition terms;
    struct account *user;            /* the account of the member's user */
    const atomic_bool *is_abandoned; /* becomes true when no response can reach the member any more */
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
/* Waits for records. The message `wake` is returned when a ticket of the operation is offered records or has
 * failed. It isn't returned after share_operation_settle(). Only one wait may be in progress at a time. */
void share_operation_wait(struct share_operation *v, struct msg *wake);
/* Acquires the records that are offered to the operation's tickets. With is_last_try, a ticket takes records
 * even if other tickets have waited longer. Returns true if a ticket's fetch has failed. */
bool share_operation_acquire(struct share_operation *v, struct share_budget *budget, bool is_last_try);
/* Stops waiting for records: the operation's tickets leave their queues. The message `call` is returned when
 * the share coordinator has answered, and the acquired records are in the page cache. */
void share_operation_settle(struct share_operation *v, struct msg *call);
/* Starts the locks of the acquired records, and gives the tickets their results. Call it when nothing else
 * can delay the response. */
void share_operation_end(struct share_operation *v);
