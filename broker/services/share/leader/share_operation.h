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
    /* The caller sets `acks`, `fetches` and `is_new`, and zeroes the other fields. */
    /* The member's acknowledgements for this partition; must have passed acks_are_valid(). */
    struct acks acks;
    bool fetches;
    bool is_new; /* the partition is new in the share session, so the group's offsets may have been reset */

    /* The results. Except for the error about an invalid acknowledgement, the errors are the same as those of
     * a Fetch request. */
    enum err fetch_err, ack_err;
    const char *ack_message; /* the message for ack_err: a static string, or NULL */
    /* The delivered records, if records.pieces isn't empty; the caller must call share_records_drop(). */
    struct share_records records;
    int64_t locks_end; /* when the records' locks expire, on the loop's clock */

    /* private */
    struct share_operation *operation;
    struct share_partition *partition;
    struct list in_operation, in_queue, in_exchange;
    /* The number of the partition's first exchange with the share coordinator that began after
     * share_ticket_take(). */
    uint64_t exchange;
};

struct share_operation {
    /* The caller sets `terms`, `user`, `is_abandoned` and `client`, and zeroes the other fields. */
    /* The share session and the limits of the fetch, which are the same for all partitions. */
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
/* Makes a ShareFetch wait for records in its partitions on this event loop. Completes the call `wake`
 * (base/call.h) when one of the partitions offers records to the fetch, or has failed. `wake` isn't completed
 * after share_operation_settle(). Only one wait may be in progress at a time. */
void share_operation_wait(struct share_operation *v, struct msg *wake);
/* Acquires records for a ShareFetch, within `budget`, from each of its partitions on this event loop at which
 * this fetch has waited longest. With is_last_try, the fetch takes records even where other fetches have
 * waited longer. Returns true if the fetch has failed for some partition. */
bool share_operation_acquire(struct share_operation *v, struct share_budget *budget, bool is_last_try);
/* Ends the request's wait for records: the request leaves the queues of its partitions. Completes `call`
 * (base/call.h) when the share coordinator has answered for those partitions, and the acquired records are in
 * the page cache. */
void share_operation_settle(struct share_operation *v, struct msg *call);
/* Starts the locks of the records that the request has acquired, and puts each partition's results into its
 * struct share_ticket. Call it when nothing else can delay the response. */
void share_operation_end(struct share_operation *v);
