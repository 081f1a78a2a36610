/* A log's manifest says what its files must contain. What differs from it is damaged.
 *
 * 1. Each segment has its row in memory (segment.row), also if its files are missing. An append extends the row from the bytes in memory.
 * 2. The offsets between a row's end and the next row's base never had batches in this log.
 * 3. A row of a verified log is taken from the disk only if the bytes were checked against the row before.
 * 4. Only an unverified log has `unscanned` segments. Their rows have the size and the end that were found on the disk; max_timestamp and
 *    headers_crc mean nothing. */
#pragma once
#include "proto/batch.h"

struct log;

/* ---- rows; pure ---- */

struct manifest_row {
    int64_t base;
    int64_t end;           /* the offset after its last batch; base: it has none */
    int64_t size;          /* of .log */
    int64_t max_timestamp; /* -1: none */
    uint32_t headers_crc;  /* of the headers of all its batches, one after the other */
    uint32_t aborted_n;    /* rows of .txnindex */
    uint32_t aborted_crc;  /* of that file */
    bool compacted;        /* it has a gap, or a batch that compaction has changed */
};

struct manifest_row manifest_row_empty(int64_t base);
void manifest_row_add(struct manifest_row *row, const struct batch_view *header); /* header->p isn't used */
/* True if both describe the same batches. .txnindex isn't compared: it depends on where the log began when a marker was appended. */
bool manifest_rows_match(const struct manifest_row *a, const struct manifest_row *b);

/* ---- the manifest of a log; on the log's loop. The first three also work on a lent log and on a view ---- */

bool log_is_verified(const struct log *log);
/* True if compaction has changed the log, or it has copied a gap or a compacted batch. It stays true. */
bool log_was_compacted(const struct log *log);
/* The leader epochs before this offset come from the manifest or from appends. Later ones were read from the batches after a crash, where no
 * CRC covers them. The next append confirms them. It is log_start() for an unverified log. */
int64_t log_vouched_end(const struct log *log);
/* The next checkpoint saves these two. No segment may be `unscanned` for the first. */
void log_set_verified(struct log *log);
void log_set_compacted(struct log *log);
