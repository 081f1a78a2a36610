/* Lets the backup find a time in which no transaction commits (services/backup/README.md). transaction_coordinator.c has the code.
 *
 * Loop:   a serving loop; it concerns the coordinators there.
 * Always: a commit is under way from its PrepareCommit record, or from the load of its coordinator, until all its markers are below
 *         their high watermarks. */
#pragma once
#include "broker/node/node.h"

/* While this is on, each EndTxn that asks for a commit waits. The caller limits the time. */
void commits_hold(struct serving_loop *owner, bool is_on);

struct commits {
    uint64_t n_begun;       /* ever; a hold doesn't stop those that a new coordinator finds in its log */
    struct slice oldest_id; /* of those under way, lent for this callback; null: there is none */
    int64_t oldest_began_ns;
};
struct commits commits_describe(struct serving_loop *owner);
