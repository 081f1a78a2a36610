/* Repairs a damaged range of a log. It writes new segments for the range beside the old segments, and then
 * swaps them in (clean/swap.h). The batches come from the log itself, and from other replicas, which are
 * called "sources". A "piece" is one response of a source. A struct repair is one attempt to replace one
 * range. It runs as a task (task.h), so the log takes appends and reads meanwhile.
 *
 * Order:  call repair_prepare() and repair_new(). Run repair_task() to its end, and call repair_supply()
 *         whenever repair_needs() returns true. Then call repair_finish().
 * Always:
 * 1. A repair replaces its whole range, or changes nothing. It never changes the log's start or end offset.
 *    There are two exceptions for REPAIR_COPY. If the source contradicts the log's leader epochs, the log
 *    becomes unverified (manifest.h). If the source contradicts the batch before the range, and the log is
 *    unverified, that batch's last offset is marked as damaged, so that the next repair begins a segment
 *    earlier.
 * 2. A batch is written only if its CRC is right, and its offsets and its leader epoch continue those of the
 *    batch before it.
 * 3. Offsets stay in log_damage() until the producer state and .txnindex include their batches. After a
 *    crash, the repair is repeated.
 * 4. A repair leaves as much of the disk free as appends do.
 *
 * Loop:   that of the log, but never during log_task_work(). repair_prepare() and repair_finish() wait for
 *         the disk, so a serving loop has another thread call them (lend.h).
 * Memory: one piece and one batch. On disk, a second copy of the range. */
#pragma once
#include "log/task.h"

/* Where a repair gets the batches for its new segments. The methods differ in what guarantees that those
 * batches are the right ones. */
enum repair_method {
    /* Rebuilds one segment from its own intact batches and from any other replicas. The new segment is
     * installed only if it matches the checksums in the manifest. */
    REPAIR_MATCH,
    /* All batches come from one other replica, which the caller knows to be right. That replica's log must
     * not be compacted meanwhile. */
    REPAIR_COPY,
    /* Keeps every batch that the log can still serve, and gets only the other offsets from other replicas. */
    REPAIR_FILL
};

/* What one attempt to repair a range of a log has to do. A "source" is another replica that supplies
 * batches. */
struct repair_order {
    enum repair_method method;
    struct offset_range offsets; /* the segments that contain any of these offsets are replaced */
    int n_sources;               /* how many replicas can supply batches; source 0 is always asked first */
    bool prefers_sources;        /* REPAIR_MATCH: try other replicas' batches before the log's own */
    /* If true, offsets for which the supplying replica has no batch are copied as a gap, as is right for a
     * compacted log. If false, such a gap means that the replica can't supply those offsets. */
    bool accepts_gaps;
    /* Only for REPAIR_COPY: the replica that supplies the batches may be a Kafka broker. */
    bool accepts_kafka;
    /* Only for REPAIR_FILL: also take batches from replicas whose logs may have diverged from the leader's
     * log. */
    bool accepts_diverged;
    /* Only with `accepts_diverged`: the log's end offset as it was found on the disk. */
    int64_t loaded_end;
    /* Accept a batch from a replica whose log may have diverged only if the batch has the leader epoch that
     * this log expects at the batch's offset. Where this log knows no epoch, the batch must have the previous
     * batch's epoch. Batches before repair_piece.shared_below are exempt. */
    bool needs_known_epoch;
    /* Only for REPAIR_FILL: the offsets that the operator has declared lost for good. Where no replica has
     * such an offset, an empty batch takes its place. If this range isn't empty, other offsets that no
     * replica has stay damaged, and the repair continues instead of failing. */
    struct offset_range skip;
};

/* The response of another replica (the source) to a repair's request for batches. It covers the offsets from
 * the requested offset up to `end`. */
struct repair_piece {
    int64_t end;
    /* The source's log may have diverged. A batch is then used only if it has the leader epoch that this log
     * expects at its offset. */
    bool may_diverge;
    int64_t shared_below; /* before this offset, the source's log hasn't diverged from this log */
    /* The source can't supply these offsets: they are damaged, deleted, or beyond its log's end. */
    bool is_lacking;
    /* Unless `is_lacking` is set: all batches that the responding replica has at these offsets. The bytes
     * must stay valid until repair_needs() asks for more batches, or the repair's task has ended. */
    struct slice batches;
};

enum repair_outcome {
    OUTCOME_INTERRUPTED,
    OUTCOME_NO_SPACE,
    OUTCOME_LACKING, /* no replica can supply one of the offsets */
    OUTCOME_MISMATCH,
    OUTCOME_INSTALLED
};

struct repair;

/* Returns the offsets of the segment that contains `offset`, without those before the log start offset. */
struct offset_range repair_segment_offsets(const struct log *log, int64_t offset);
/* Returns the offsets that one repair should replace in order to mend `offset`. These are the offsets of the
 * segment that contains `offset`, and of the directly following damaged segments whose leader epochs the log
 * doesn't know. If those segments were left out, the last repaired epoch would seem to continue through
 * them. */
struct offset_range repair_offsets_to_replace(const struct log *log, int64_t offset);
/* Prepares the log for a repair. It rolls the active segment if the repair will replace that segment. The
 * manifest then covers the damaged offsets, so that recovery after a crash doesn't end the log at the damage.
 * Returns E_FULL if the disk has no room for the new segments. */
enum err repair_prepare(struct log *log, const struct repair_order *order);

struct repair *repair_new(struct log *log, const struct repair_order *order);
struct log_task *repair_task(struct repair *r);
/* True if the repair needs batches from another replica before it can continue. It sets *source to that
 * replica's index, and *offset to the first offset needed. Fetch the batches, and pass them to
 * repair_supply(). Until then, the task makes no progress. */
bool repair_needs(const struct repair *r, int *source, int64_t *offset);
/* Gives the repair the batches that repair_needs() has asked for. piece->end must be above the offset that
 * was asked for. */
void repair_supply(struct repair *r, const struct repair_piece *piece);
int64_t repair_bytes_written(const struct repair *r);

/* ---- after the task has ended, whatever its result ---- */

enum repair_outcome repair_outcome(const struct repair *r);
bool repair_has_skipped(const struct repair *r);
/* Completes a repair whose outcome is OUTCOME_INSTALLED. It rebuilds the producer state and .txnindex, and
 * takes the repaired offsets out of log_damage(). */
enum err repair_finish(const struct repair *r, struct log *log);
void repair_drop(struct repair *r);
