/* Finds what another replica has to confirm before an unverified log counts as verified.
 *
 * A scan proves that the batches of a segment have the right CRCs, that their offsets follow each other, and that their leader epochs are
 * the log's. It can't see that files are missing or come from another log, or that the log's epochs are wrong. So there are samples of:
 *
 *     the log's start
 *     each gap between two segments
 *     the first gap within each segment, unless the topic is compacted
 *     the first and the last batch of each leader epoch in each segment
 *
 * One read of another replica answers a sample. So it doesn't matter where that replica has rolled, or whether Kafka runs it.
 * Compaction leaves other gaps in each replica, so the inside of a compacted segment can't be compared.
 *
 * Loop: the log's. It is a task (task.h) on a log that is scanned and has no damage. */
#pragma once
#include "log/task.h"

struct log_sample {
    enum { SAMPLE_START, SAMPLE_GAP, SAMPLE_BATCH } kind;
    /* Those before the start; the gap; or those of the batch's epoch in its segment. */
    struct offset_range offsets;
    struct batch_view batch; /* only the header; p is NULL */
    bool is_within_segment;  /* the start is, which the loss of segments can't cause */
};

struct log_samples {
    struct log_task task;
    VECTOR(struct log_sample); /* the caller drops them, however the task has ended */
    uint32_t n_segments;       /* that are done */
    int64_t only_offset;       /* -1: the whole log is sampled */
};

void log_samples_init(struct log_samples *s, struct log *log);
/* Samples only the batch that has `offset`, if the log still has it. */
void log_samples_init_at(struct log_samples *s, struct log *log, int64_t offset);
bool log_is_between_segments(const struct log *log, int64_t offset);
/* True if the offset lies between the segments of an unverified log that shows no sign of compaction. Readers must not pass over it yet. */
bool log_may_have_lost(const struct log *log, int64_t offset);
/* On a lent log: the other replicas have refuted these offsets. So they are damaged, and the log is unverified. The start falls to the
 * first of them. */
void log_note_difference(struct log *log, struct offset_range offsets);
