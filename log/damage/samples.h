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
 *
 * When those are confirmed, all batches are compared, by a CRC of their headers. That may cost the other replica a read of its log.
 * There is one such sample for each segment. A compacted log has one in all, because it must not be a mixture of two replicas.
 *
 * Loop: the log's. It is a task (task.h) on a log that is scanned and has no damage. */
#pragma once
#include "log/task.h"

struct log_sample {
    enum { SAMPLE_START, SAMPLE_GAP, SAMPLE_BATCH, SAMPLE_HEADERS } kind;
    /* Those before the start; the gap; those of the batch's epoch in its segment; or those of the headers. */
    struct offset_range offsets;
    struct batch_view batch; /* only the header; p is NULL */
    uint32_t headers_crc;
    bool is_within_segment; /* the start is, which the loss of segments can't cause */
};

struct log_samples {
    struct log_task task;
    VECTOR(struct log_sample);   /* the caller drops them, however the task has ended */
    uint32_t n_segments;         /* that are done */
    int64_t only_offset;         /* -1: the whole log is sampled */
    struct offset_range headers; /* end -1: it takes the other kinds of samples */
    bool is_compacted;
};

/* Takes the sample of the start at once. The task, which takes the others, needn't be run. */
void log_samples_init(struct log_samples *s, struct log *log);
/* Samples only the batch that has `offset`, if the log still has it. */
void log_samples_init_at(struct log_samples *s, struct log *log, int64_t offset);
void log_samples_init_headers(struct log_samples *s, struct log *log, struct offset_range offsets,
                              bool is_compacted);
/* Extends a headers_crc by the batches that begin before `end`. Empty ones don't count: repairs make them differently in each replica. */
uint32_t sample_add_batches(uint32_t crc, struct slice batches, int64_t end);
/* True if a row of the manifest has the headers_crc of exactly these offsets, so that nothing has to be read. */
bool log_knows_headers_crc(const struct log *log, struct offset_range offsets, uint32_t *crc);
bool log_is_between_segments(const struct log *log, int64_t offset);
/* True if the offset lies between the segments of an unverified log that shows no sign of compaction. Readers must not pass over it yet. */
bool log_may_have_lost(const struct log *log, int64_t offset);
/* On a lent log: the other replicas have refuted these offsets. So they are damaged, and the log is unverified. The start falls to the
 * first of them. */
void log_note_difference(struct log *log, struct offset_range offsets);
