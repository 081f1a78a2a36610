/* The judge of the scenario `outages`. It follows every copy of every record on the disks, and so knows who has removed it: a fault, or
 * the node itself.
 *
 * It demands each record that was acknowledged with acks=all while the ISR had two members or more, and on intact disks also with one.
 * Such a record leaves an intact replica only by retention, compaction, a user's deletion or a finished move. There are three exceptions,
 * which follow from the faults and the commands, and never from what a node says:
 *
 *  1. The faults have destroyed every copy in the ISR. Beyond a replica's checkpoint, a copy survives only in an unbroken run of batches.
 *     Before a log's first sync, a copy also needs its directory's topic id.
 *  2. They have left the only copy on a node that returned after the election's timeout. One that fails again has a new timeout.
 *  3. An operator has forced or allowed an unclean election. That includes what the old ISR acknowledges until it learns of it.
 *
 * Two more have their proofs in ../README.md:
 *
 *  4. Its last copy is on the bad disk, beside a misdirected batch or behind a destroyed header, and no checksum can confirm it. That node
 *     must set it aside, or report it as damaged.
 *  5. Its last copy is on the bad disk, in a folder that has lost both its manifest and its topic id. That node must keep it as a stray.
 *
 * An exception ends when all replicas have the record again. After 2 and 3, an intact replica must set its copy aside, and say so in its
 * log and to `weir status`. Besides:
 *  - with log.durable, a power cut takes no demanded record from an intact replica
 *  - no intact replica stores a record that damage has made up, or one from inside another's value
 *  - a node that has never had a bad disk finds no damaged batch on it, and its status isn't critical without a cause
 *  - a consumer of an intact replica gets valid batches, misses no demanded record, and is told which transactions were aborted
 *
 * Partitions have their numbers in the cluster_watch. A failure prints the partition's story first. */
#pragma once
#include "proto/schema/Fetch.h"
#include "tests/sim/damage/bad_disks.h"

enum { REPLICAS = 3 };
#define SMUGGLED_KEY "smuggled" /* of the records in a batch that is only a value */

struct ledger_rules {
    int min_isr;
    bool durable;
    bool allows_unclean;
    int64_t election_timeout_ns;
    int64_t return_ns; /* how long the controller may need to hear of a node that is back */
};

enum alarm {
    ALARM_NONE,
    ALARM_NOTE,
    ALARM_CRITICAL
}; /* of `weir status`, about records that are set aside */
enum commit { COMMIT_NOT_REQUESTED, COMMIT_REQUESTED, COMMIT_ACKNOWLEDGED };

/* A partition's part of a fetch response. */
struct fetched {
    int node;
    int64_t asked_ns, offset;
    bool read_committed;
    const struct FetchResponse_PartitionData *data;
};

struct ledger *ledger_new(struct bad_disks *disks, struct ledger_rules rules);
void ledger_drop(struct ledger *l);

/* ---- what clients and the operator do ---- */

/* commit: the state of the record's transaction, which the client keeps up to date; NULL: it is in none. */
void ledger_note_acknowledged(struct ledger *l, int partition, int leader, const struct record *r,
                              const enum commit *commit);
void ledger_note_deletion(struct ledger *l, int partition, int64_t below);
/* An unclean election is requested (+1), or has been answered (-1). */
void ledger_note_forced_election(struct ledger *l, int partition, int change);
/* The leader says that no replica has these offsets. Returns true if an exception explains that. The operator then gives them up. */
bool ledger_give_up(struct ledger *l, int partition, int64_t first, int64_t last);
void ledger_note_unreachable(struct ledger *l, uint32_t nodes); /* from now on, although they may run */
void ledger_note_stop(struct ledger *l, int node); /* it may run for a while, but can't be elected */
/* Checks a response, and returns the offset at which the consumer goes on. */
int64_t ledger_check_fetched(struct ledger *l, int partition, const struct fetched *f);

/* ---- verdicts ---- */

/* True if an exception has applied to a record that ends or describes one of the partition's transactions. That may then stay open. */
bool ledger_has_lost_transaction(const struct ledger *l, int partition);
/* True if its last ISR was one node, which has since lost a log directory or its identity. A destroyed disk looks like one that isn't
 * mounted, and has the only copy of acknowledged records. So only the operator can end the wait. It is also true if the leader from an
 * unclean election loses its disk before the ISR has min.insync.replicas members again. A replica that wins a clean election from
 * outside counts as an ISR only once it has proposed one (metadata/election/witnesses.h, rule 1). */
bool ledger_awaits_lost_disk(const struct ledger *l, int partition);
/* True if the leader has reported offsets that misdirected batches on several disks keep it from repairing. Fails if a record is gone. */
bool ledger_awaits_backup(struct ledger *l);
/* Fails if a demanded record lies outside of the offsets that the leader offers. */
void ledger_check_range(struct ledger *l, int partition, int64_t start, int64_t end);
/* Returns which replica lacks a demanded record, or NULL. */
const char *ledger_find_missing(struct ledger *l);
void ledger_check_reports(struct ledger *l, int node, enum alarm shown); /* at the end */
/* Prints the faults, and the story of the partitions that `text` names. */
void ledger_print_story(const struct ledger *l, const char *text);
