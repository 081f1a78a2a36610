/* A leader's side of a cut: it responds to BackupCut. README.md says why these steps give a consistent one.
 *
 * Loop:   each serving loop has its own holds, and marks its own partitions in short steps.
 * Always: 1. a hold ends by this broker's timer, and no request prolongs it
 *         2. no hold is needed for safety: CUT_RELEASE and copy.h find out whether something has happened all the same */
#pragma once
#include "broker/node/node.h"

enum cut_step {
    CUT_SURVEY,  /* marks all partitions, and fails if a commit is stuck */
    CUT_KEEP,    /* holds the removal of records, and marks all partitions */
    CUT_HOLD,    /* holds commits, waits for those under way, and marks __transaction_state */
    CUT_GROUPS,  /* marks the topics that have the offsets of groups */
    CUT_DATA,    /* marks all topics that have no step of their own */
    CUT_SCHEMAS, /* marks _schemas */
    CUT_RELEASE, /* lets commits go on, and fails if one has begun since CUT_HOLD */
    CUT_END,     /* ends both holds */
    CUT_REPORT   /* only tells of the new point; each step tells of the last complete one */
};
/* Within these limits, removals may be held twice as long as the last cut has needed. So a slow upload succeeds after a few attempts. */
enum { REMOVAL_HOLD_MS = 10000, REMOVAL_HOLD_MAX_MS = 120000 };
enum { COMMIT_HOLD_MS = 900 };

enum cut_step cut_step_of(struct slice topic); /* but no step marks a topic that is being restored */

struct request;
void cut_serve(struct request *r); /* it is authorized, and this broker has a bucket */

struct cut_holds *cut_holds_new(struct serving_loop *owner); /* NULL without a bucket */
void cut_holds_stop(struct cut_holds *holds, struct msg *call);
void cut_holds_drop(struct cut_holds *holds);
