/* Replaces the damaged offsets of a log (log_damage()) by the batches of another replica, the source. One pass uses one source. It is a task
 * (task.h), so the log takes appends and reads meanwhile:
 *
 *     repair_prepare() ──► repair_new(), run repair_task() to its end, repair_supply() whenever repair_needs() ──► repair_finish()
 *
 * The pass writes a new segment from the old one's good batches and the source's, and swaps it in when it is on disk (clean/swap.h).
 * What the source lacks too stays damaged, for a pass with another source.
 *
 * Replicas of a compacted topic differ. Filling the damaged offsets alone could bring a deleted key back: one replica may have its value,
 * and the other may have removed its tombstone already. So there the pass merges all closed segments with the source. A value stays if both
 * replicas have it, and a tombstone or a marker if either has it. No segment is swapped in before all are written.
 *
 * Always: 1. A good batch is given up only if the source has compacted it away.
 *         2. A batch is taken only if its CRC is right, and its offsets and its leader epoch fit between its neighbours.
 *         3. Offsets stay in log_damage() until producers, epochs and indexes have their batches. After a crash the pass is repeated.
 *         4. Damage is in weir-damage before its bytes are dropped. A pass that finds more ends with E_CANCELED, and is repeated.
 * The caller ensures that the source's batches are committed, that both logs agree with the leader's, and that the source isn't compacted
 * during the pass.
 *
 * Loop:   the log's, but never during log_task_work(). repair_prepare() and repair_finish() wait for the disk (log.h, "lending").
 * Memory: one piece, and one step's bytes. On disk, a copy of each segment that changes. */
#pragma once
#include "log/task.h"

/* What the source knows about the offsets from the one that was asked for up to `end`. */
struct repair_piece {
    enum piece_kind {
        PIECE_BATCHES, /* these are all the batches that it has there */
        PIECE_LACKING, /* nothing: they are damaged, deleted, or beyond its end (then `end` is INT64_MAX) */
        PIECE_GIVEN_UP /* the operator has accepted their loss: empty batches take their place */
    } kind;
    int64_t end;
    struct slice batches;    /* lent until the next piece is needed, or the task has ended */
    int64_t compacted_below; /* the source's clean_known_offset() */
};

/* Why a pass has ended with E_CANCELED, if repeating it at once won't help. */
enum repair_obstacle {
    OBSTACLE_NONE,
    OBSTACLE_NO_SPACE,  /* for the new segment */
    OBSTACLE_TOO_LARGE, /* the source is so much less compacted that its batches don't fit into the segment */
    OBSTACLE_SOURCE_BEHIND, /* the source has yet to fetch offsets that may have had a tombstone or a marker */
    OBSTACLE_DELETED_KEY    /* in a compacted log, a tombstone or a marker may be lost on both replicas */
};

struct repair_options {
    int32_t leader_epoch;    /* the partition's */
    int64_t compacted_below; /* the log's row of cleaner-offset-checkpoint */
    bool may_revive_keys;    /* the operator has accepted that a tombstone may be lost */
};

struct repair;

/* Saves what is damaged, and rolls the active segment if it is among that. */
enum err repair_prepare(struct log *log);
bool repair_is_prepared(const struct log *log);

struct repair *repair_new(struct log *log, const struct repair_options *options); /* the log is prepared */
struct log_task *repair_task(struct repair *r);
/* True if the task's next work needs the piece that begins at *offset. Without it, that work does nothing. */
bool repair_needs(const struct repair *r, int64_t *offset);
void repair_supply(struct repair *r, const struct repair_piece *piece); /* its end is after that offset */

/* ---- after the task has ended, however it has ---- */

enum repair_obstacle repair_obstacle(const struct repair *r);
const struct ranges *repair_result(const struct repair *r); /* the damaged offsets that the log has again */
enum err repair_finish(const struct repair *r, struct log *log); /* takes them out of log_damage() */
void repair_drop(struct repair *r);
