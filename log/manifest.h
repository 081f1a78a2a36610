/* A log's manifest says what its files must contain. What differs from it is damaged.
 *
 * 1. Each segment has its row in memory (segment.row), also if its files are missing. An append extends the row from the bytes in memory.
 * 2. The offsets between a row's end and the next row's base never had batches in this log.
 * 3. A row of a verified log is taken from the disk only if the bytes were checked against the row before.
 * 4. Only an unverified log has `unscanned` segments. Their rows have the size and the end that were found on the disk; max_timestamp and
 *    headers_crc mean nothing.
 * 5. The file (manifest_file.h) describes only synced bytes. A LOG_SYNC_ALL writes it if anything but the active segment's row has changed.
 *    That row is in the tip, which the owner saves with its checkpoint.
 * 6. It is written before files that it describes are truncated, deleted or replaced. If a full disk refuses that, it is removed instead, and
 *    a crash before the next one leaves the log unverified.
 * 7. Beyond it, recovery believes no gap and no falling leader epoch. After such an append log_flush_due() is true, and any sync writes it.
 * 8. The batches that recovery finds beyond the manifest are the log's "recovered tail". Their records are believed. But no CRC covers
 *    their leader epochs, so later manifests still name these offsets, until the high watermark has passed them. Nothing waits for that.
 *
 * The metadata log has no manifest, because the quorum keeps its end. It is always unverified. */
#pragma once
#include "log/damage/ranges.h"
#include "proto/batch.h"

struct log;

/* ---- rows; pure ---- */

struct manifest_row {
    int64_t base;
    int64_t end;                 /* the offset after its last batch; base: it has none */
    int64_t size;                /* of .log */
    int64_t max_timestamp;       /* -1: none */
    uint32_t headers_crc;        /* of the headers of all its batches, one after the other */
    uint32_t aborted_n;          /* rows of .txnindex */
    uint32_t aborted_crc;        /* of that file */
    bool compacted;              /* it has a gap, or a batch that lacks records */
    uint32_t last_len, last_crc; /* of its last batch; 0: not known. Only a tip saves them */
};

/* True if an offset from `end` up to the end of the batch has no record. */
bool batch_shows_gap(const struct batch_view *header, int64_t end);
/* The batch's CRC, continued over its offset and leader epoch. So the digest stands for all bytes of the batch. */
uint32_t batch_digest(const struct batch_view *header);
struct manifest_row manifest_row_empty(int64_t base);
void manifest_row_add(struct manifest_row *row, const struct batch_view *header); /* header->p isn't used */
/* True if both describe the same batches. .txnindex isn't compared: it depends on where the log began when a marker was appended. */
bool manifest_rows_match(const struct manifest_row *a, const struct manifest_row *b);
/* Continues `crc` as a row does, over the batches that begin before `end`. It leaves out empty ones, which differ between replicas. */
uint32_t batches_headers_crc(uint32_t crc, struct slice batches, int64_t end);

struct manifest_segment {
    struct manifest_row row;
    bool unscanned;
    uint32_t snapshot_crc; /* of the producers' snapshot at its base; 0: none is known */
};

/* The end of a log as of its last LOG_SYNC_ALL. It extends one manifest. A zeroed tip says that there is none. */
struct manifest_tip {
    int64_t generation; /* of that manifest; from 1 on */
    uint32_t manifest_crc;
    uint32_t log_id; /* random; tells the copies of a partition apart, whose generations can't be compared */
    struct manifest_segment active;
    struct offset_range recovered_tail; /* rule 8 */
    int64_t snapshot;                   /* the offset of the producers' newest snapshot */
    uint32_t snapshot_crc;
    bool has_producers;
};

/* ---- the manifest of a log; on the log's loop. Those that change nothing also work on a lent log ---- */

/* Why a log is unverified, from the least to the most serious reason. ReadReplica sends these numbers. */
enum log_doubt {
    DOUBT_NONE,         /* it is verified */
    DOUBT_FROM_KAFKA,   /* Kafka has written it last, and weir has yet to scan it */
    DOUBT_MISSED_PURGE, /* it has all live records, but perhaps deleted ones too (clean/purges.h) */
    DOUBT_NO_MANIFEST   /* its manifest was lost or wrong, so anything may be missing */
};

const struct manifest_tip *log_manifest_tip(const struct log *log);
bool log_has_gap_between_segments(const struct log *log);
/* True if it has a gap, or a scanned batch that lacks records. */
bool log_shows_compaction(const struct log *log);
/* The offset must lie within the log. */
const struct manifest_row *log_segment_row(const struct log *log, int64_t offset);
/* True if a row has batches_headers_crc() for exactly these offsets, so that nothing has to be read. */
bool log_knows_headers_crc(const struct log *log, struct offset_range offsets, uint32_t *crc);
/* No batch up to `offset` has a later timestamp. INT64_MAX: the rows don't tell. */
int64_t log_newest_timestamp(const struct log *log, int64_t offset);
enum log_doubt log_doubt(const struct log *log);
bool log_is_verified(const struct log *log);
void log_raise_doubt(struct log *log, enum log_doubt doubt);
void log_note_written_by_kafka(struct log *log); /* that explains why it has no manifest */
/* True if compaction has changed the log, or it has copied a gap or a compacted batch. It stays true. */
bool log_was_compacted(const struct log *log);
/* The next checkpoint saves these two. No segment may be `unscanned` for the first. */
void log_set_verified(struct log *log);
void log_set_compacted(struct log *log);
void log_permit_compaction(struct log *log); /* of an unverified log, until it is closed */
/* Gives a copy that has caught up what batches don't tell: the start, that the log was compacted, and the leader epochs of removed batches.
 * E_CORRUPT_MESSAGE: one of the two is damaged or unverified, so the copy must not replace the original. */
enum err log_inherit_claim(struct log *copy, const struct log *original);

/* ---- rule 8 ---- */

struct offset_range log_recovered_tail(const struct log *log); /* empty as a rule */
void log_confirm_tail(struct log *log, int64_t below);         /* a lent log ignores it */
/* Returns where the log's epochs pass `newest_epoch`, if a bad disk explains that: no checksum covers them, and they are all in the last
 * segment. Otherwise the metadata may be what is wrong, and it returns the log's end. */
int64_t log_made_up_from(const struct log *log, int32_t newest_epoch);
