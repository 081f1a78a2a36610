/* A leader's side of a "cut", which chooses a consistent start and end offset for each partition of a restore
 * point. The broker that writes the point sends one BackupCut request for each step. README.md says why these
 * steps give a consistent cut.
 *
 * To "mark" a partition is to report its offsets and its leader epoch. A "hold" makes something wait for a
 * short time: either the commits of transactions, or the removal of records by retention, compaction and
 * DeleteRecords.
 *
 * Loop:   each serving loop has its own holds, and marks its own partitions in short steps.
 * Always:
 * 1. A hold ends by this broker's own timer at the latest, and no request prolongs it.
 * 2. No hold is needed for safety. If a commit or a removal has happened all the same, CUT_RELEASE or the
 *    upload (copy.h) finds out. */
#pragma once
#include "broker/node/node.h"

enum cut_step {
    CUT_SURVEY, /* reports all partitions, and fails if a transaction's commit is stuck */
    CUT_KEEP,   /* pauses the removal of records, and reports all partitions */
    /* Pauses the commits of transactions, waits for the commits under way, and reports the partitions of
     * __transaction_state. */
    CUT_HOLD,
    CUT_GROUPS,  /* reports the ends of the topics that store the groups' offsets */
    CUT_DATA,    /* reports the ends of all topics that have no step of their own */
    CUT_SCHEMAS, /* reports the end of _schemas */
    CUT_RELEASE, /* resumes commits, and fails if a commit has begun since CUT_HOLD */
    CUT_END,     /* resumes both commits and the removal of records */
    /* Only tells the broker of the new restore point. (Every request also tells of the last complete
     * point.). */
    CUT_REPORT
};
/* A cut pauses the removal of records for at most twice as long as the last cut has needed, but within these
 * two limits. So a slow upload succeeds after a few attempts. */
enum { REMOVAL_HOLD_MS = 10000, REMOVAL_HOLD_MAX_MS = 120000 };
enum { COMMIT_HOLD_MS = 900 };

/* Returns the step of a cut that reports the end offsets of this topic. But no step reports a topic that is
 * being restored. */
enum cut_step cut_step_of(struct slice topic);

struct request;
/* Serves a BackupCut request. The caller has checked that the request is authorized, and that this broker has
 * a bucket. */
void cut_serve(struct request *r);

/* Creates the state with which one serving loop pauses commits and removals for a cut. Returns NULL if the
 * broker has no bucket. */
struct cut_holds *cut_holds_new(struct serving_loop *owner);
void cut_holds_stop(struct cut_holds *holds, struct msg *call);
void cut_holds_drop(struct cut_holds *holds);
