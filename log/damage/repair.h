/* Writes new segments for a range of offsets beside the old ones, and swaps them in (clean/swap.h). One pass is a task (task.h), so the
 * log takes appends and reads meanwhile. The batches come from the log itself and from other replicas, the sources:
 *
 *     repair_prepare() ──► repair_new(), run repair_task() to its end, repair_supply() whenever repair_needs() ──► repair_finish()
 *
 * Always: 1. A pass replaces its whole range, or changes nothing. It never changes the log's start or end. But a REPAIR_COPY whose
 *            source contradicts the log's leader epochs leaves the log unverified. If it contradicts the batch before the range, that
 *            batch's last offset is damaged in an unverified log, so that the next pass begins a segment earlier.
 *         2. A batch is written only if its CRC is right, and its offsets and its leader epoch continue those before it.
 *         3. Offsets stay in log_damage() until producers and .txnindex have their batches. After a crash the pass is repeated.
 *         4. A pass leaves as much of the disk free as appends do.
 *
 * Loop:   the log's, but never during log_task_work(). repair_prepare() and repair_finish() wait for the disk (log.h, "lending").
 * Memory: one piece and one batch. On disk, a copy of the range. */
#pragma once
#include "log/task.h"

/* Each method has its own reason why the new segments are right. */
enum repair_method {
    /* One segment, from its own good batches and any sources. It is installed only if it matches its row of the manifest. */
    REPAIR_MATCH,
    /* All batches come from one source, for which the caller vouches. The source must not be compacted meanwhile. */
    REPAIR_COPY,
    /* Every batch that the log can serve stays, and sources supply the other offsets. */
    REPAIR_FILL
};

struct repair_order {
    enum repair_method method;
    struct offset_range offsets; /* the segments that have any of them are replaced */
    int n_sources;               /* each piece is asked of source 0 first */
    bool prefers_sources;        /* REPAIR_MATCH: to the log's own batches */
    bool accepts_gaps;           /* of a source; otherwise that source lacks the offsets */
    bool accepts_kafka;          /* REPAIR_COPY: from Kafka */
    bool accepts_diverged;       /* REPAIR_FILL: sources whose logs may not be a part of the leader's */
    int64_t loaded_end;          /* for that: the log's end as it was found on the disk */
    /* A diverged source's batch must have the leader epoch that the log expects. Where that is unknown, the previous batch's counts,
     * or any before the piece's shared_below. */
    bool needs_known_epoch;
    /* REPAIR_FILL: these offsets are given up. Empty batches replace those that no source has. Other offsets that no source has
     * then stay damaged, and don't end the pass. */
    struct offset_range skip;
};

/* What a source has from the offset that it was asked for up to `end`. */
struct repair_piece {
    int64_t end;
    bool may_diverge;     /* then a batch counts only with the leader epoch that the log expects there */
    int64_t shared_below; /* the source doesn't diverge before this offset */
    bool is_lacking;      /* they are damaged, deleted, or beyond its end */
    /* Unless it lacks them: all that it has there. Lent until the next piece is needed, or the task has ended. */
    struct slice batches;
};

enum repair_outcome {
    OUTCOME_INTERRUPTED,
    OUTCOME_NO_SPACE,
    OUTCOME_LACKING, /* no source has one of the offsets */
    OUTCOME_MISMATCH,
    OUTCOME_INSTALLED
};

struct repair;

/* The offsets of the segment that has `offset`, from the log's start on. */
struct offset_range repair_segment_offsets(const struct log *log, int64_t offset);
/* The offsets to replace in one pass: that segment, and the following damaged ones whose epochs the log doesn't know. Otherwise the last
 * repaired epoch would seem to last across them. */
struct offset_range repair_pass_offsets(const struct log *log, int64_t offset);
/* Rolls the active segment if it is to be replaced. The manifest then covers the damage, so that a crash doesn't end the log there.
 * E_FULL: there is no room for the new segments. */
enum err repair_prepare(struct log *log, const struct repair_order *order);

struct repair *repair_new(struct log *log, const struct repair_order *order);
struct log_task *repair_task(struct repair *r);
/* True if the task's next work needs the piece of *source that begins at *offset. Without it, that work does nothing. */
bool repair_needs(const struct repair *r, int *source, int64_t *offset);
void repair_supply(struct repair *r, const struct repair_piece *piece); /* its end is after that offset */
int64_t repair_bytes_written(const struct repair *r);

/* ---- after the task has ended, however it has ---- */

enum repair_outcome repair_outcome(const struct repair *r);
bool repair_has_skipped(const struct repair *r);
/* After OUTCOME_INSTALLED: rebuilds producers and .txnindex, and takes the offsets out of log_damage(). */
enum err repair_finish(const struct repair *r, struct log *log);
void repair_drop(struct repair *r);
