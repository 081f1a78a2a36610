/* Lets the backup hold back the commits of transactions for a moment, so that it can cut all partitions at a
 * time when no transaction is half committed (services/backup/README.md). transaction_coordinator.c has the
 * code.
 *
 * Loop:   a serving loop. Each function concerns the transaction coordinators on that loop.
 * Always: a commit counts as under way from its PrepareCommit record, or from the loading of its coordinator,
 *         until all its markers are below the high watermarks of their partitions. */
#pragma once
#include "broker/services/transaction/marker_sender.h"

/* Makes the transaction coordinators of this event loop hold back commits, or lets commits go on again. While
 * the hold is on, each EndTxn request that asks for a commit waits. The caller must limit how long the hold
 * lasts. */
void commits_hold(struct serving_loop *owner, bool is_on);

struct commits {
    /* How many transaction commits have ever begun on this event loop. The number can rise even while
     * commits_hold() holds commits back, when a new coordinator finds prepared commits in its log. */
    uint64_t n_begun;
    /* The transactional id of the oldest commit under way, or null if there is none. Valid until the current
     * callback ends. */
    struct slice oldest_id;
    int64_t oldest_began_ns;
};
/* A commit doesn't count as under way if it lacks only the markers of partitions that pass `is_skipped`. */
struct commits commits_describe(struct serving_loop *owner, partition_test is_skipped, const void *arg);
