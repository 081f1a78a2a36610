/* The judge of the `shares` scenario. Clients tell it what they sent and received; it sees nothing inside a broker.
 *
 * A member *holds* a record from the response that delivers it until the member sends its acknowledgement: accept, release or reject.
 * An acknowledgement is *confirmed* if its response has no error. Accept and reject are *final*.
 *
 * 1. No record is lost. In the end each record of the log was accepted, was rejected, or may have reached the delivery limit. In the last
 *    two cases it is in the dead-letter queue, if the group has one. No other record is there, and none exceeds the limit.
 *    Compaction doesn't wait for the group, and each replica compacts by itself. So a leader may still have a record that an earlier
 *    one couldn't deliver. The auditor must show a replica that has replaced that record.
 * 2. After a final acknowledgement was confirmed, no later fetch gets the record, not even from a deposed leader.
 * 3. No two members hold a record at once. A lock ends early with the member's session, with the leadership, and when the leader loads the
 *    share partition again. The member can't see that, so the judge checks:
 *    a. If two holds of a record overlap, at most one of their acknowledgements is confirmed.
 *    b. If a broker confirms an acknowledgement or a renewal, the locks of that fetch were valid until it was sent. So until then the
 *       broker delivered none of the records that the member still held.
 * 4. With read_committed, no record of an aborted transaction is delivered.
 * 5. An offset always has the same record. */
#pragma once
#include "base/containers/vector.h"
#include "proto/batch.h"
#include "proto/keys.h"
#include "proto/wire.h"
#include "tests/sim/damage/replica_files.h"
#include "tests/sim/sim.h"

enum ack_type { ACK_GAP, ACK_ACCEPT, ACK_RELEASE, ACK_REJECT, ACK_RENEW };
/* What a producer knows about a record. One outside of a transaction counts as committed. */
enum outcome { OUTCOME_ABORTED, OUTCOME_UNKNOWN, OUTCOME_COMMITTED };

struct share_rules {
    bool read_committed, dead_letters;
    int delivery_limit;
};

/* One offset in one response to ShareFetch. Times are in ns. */
struct delivery {
    struct ledger *ledger;
    int64_t offset;
    int member, node, count;
    bool is_gap; /* the response had no record for the application there */
    int64_t fetched_at, received_at;
    enum ack_type ack;
    int64_t acked_at, confirmed_at; /* 0: not yet */
    struct delivery *previous;      /* of the same offset */
};

struct judge *judge_new(struct sim *s, struct share_rules rules);
void judge_drop(struct judge *j);
/* Returns the history of a partition, which begins empty. */
struct ledger *judge_ledger(struct judge *j, struct uuid topic_id, int32_t partition);

/* ---- for producers ---- */

uint32_t judge_begin_transaction(struct judge *j); /* returns its number; it counts as aborted */
void judge_set_outcome(struct judge *j, uint32_t transaction, enum outcome outcome);

/* ---- for members ---- */

/* Returns the judge's copy of the delivery, which is valid until judge_drop(). record: NULL for a gap. */
struct delivery *judge_delivered(struct delivery delivery, const struct batch_view *batch,
                                 const struct record *record);
/* The fetch got no response before its locks could expire. So it may have used up a delivery of any record. */
void judge_fetch_lost(struct ledger *l);
void judge_ack_sent(struct delivery *d, enum ack_type ack);
void judge_ack_confirmed(struct delivery *d);
void judge_lock_was_valid(const struct delivery *d, int64_t until);

/* ---- for the reader of the logs ---- */

/* A dead letter names its topic, but not the id. is_certain: no other topic has had that name. */
void judge_dead_letter(struct ledger *l, int64_t offset, int count, struct slice value, bool is_certain);
/* Returns what the group still owes this record of the log; NULL: nothing. */
const char *judge_debt(struct ledger *l, const struct batch_view *batch, const struct record *record);
/* True if the intact replica lacks the record, and has a newer one with its key below the group's start offset.
 * False if the broker has confirmed a reject: that record must be in the dead-letter queue. */
bool judge_compaction_excuses(struct ledger *l, const struct record *record,
                              const struct replica_files *replica, int64_t start_offset);
void judge_print_history(struct ledger *l, int64_t offset);
