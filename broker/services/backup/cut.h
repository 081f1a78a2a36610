/* A leader's side of a "cut", which chooses a consistent start and end offset for each partition of a restore
 * point. The broker that writes the point sends one BackupCut request for each step. README.md says why these
 * steps give a consistent cut.
 *
 * A leader "reports" a partition by sending its offsets and its leader epoch. A "hold" makes something wait
 * for a short time: either the commits of transactions, or the removal of records by retention, compaction
 * and DeleteRecords.
 *
 * Loop:   each serving loop has its own holds, and reports its own partitions in short steps.
 * Always:
 * 1. A hold ends by this broker's own timer at the latest, and no request prolongs it.
 * 2. No hold is needed for safety. If a commit or a removal has happened all the same, CUT_RELEASE or the
 *    upload (copy.h) finds out. */
#pragma once
#include "broker/node/node.h"

enum cut_step {
    CUT_SURVEY, /* reports the offsets of all partitions, and fails if a transaction's commit is stuck */
    CUT_KEEP,   /* pauses the removal of records, and reports the offsets of all partitions */
    /* Pauses the commits of transactions, waits for the commits under way, and reports the offsets of the
     * partitions of __transaction_state. */
    CUT_HOLD,
    CUT_GROUPS,  /* reports the end offsets of the topics that store the groups' offsets */
    CUT_DATA,    /* reports the end offsets of all topics that no other step covers */
    CUT_SCHEMAS, /* reports the end offset of _schemas */
    CUT_RELEASE, /* resumes the commits of transactions, and fails if a commit has begun since CUT_HOLD */
    CUT_END,     /* resumes both the commits of transactions and the removal of records */
    /* Only tells the broker that a new restore point exists. The requests of all other steps also name the
     * last complete restore point. */
    CUT_REPORT
};
/* While a restore point is taken, the removal of records is paused for at most twice as long as the previous
 * attempt has needed. That time limit is at least REMOVAL_HOLD_MS, and at most REMOVAL_HOLD_MAX_MS. So a slow
 * upload succeeds after a few attempts. */
enum { REMOVAL_HOLD_MS = 10000, REMOVAL_HOLD_MAX_MS = 120000 };
enum { COMMIT_HOLD_MS = 900 };

/* Returns the step (enum cut_step) in which the leaders report this topic's end offsets for a restore point.
 * A topic that is being restored is reported in no step, whatever this function returns. */
enum cut_step cut_step_of(struct slice topic);

struct request;
/* Serves a BackupCut request, which is one step (enum cut_step) in choosing the offsets of a restore point.
 * The caller has checked that the request is authorized, and that this broker has a bucket. */
void cut_serve(struct request *r);

/* Creates the state with which one serving loop pauses the commits of transactions and the removal of
 * records, while a restore point is taken. Returns NULL if the broker has no bucket. */
struct cut_holds *cut_holds_new(struct serving_loop *owner);
void cut_holds_stop(struct cut_holds *holds, struct msg *call);
void cut_holds_drop(struct cut_holds *holds);
