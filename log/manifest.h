/* Detects lost, truncated or exchanged segment files, which the CRCs of batches can't show. Each log has a
 * "manifest" that says what its files must contain. Whatever differs from the manifest counts as damaged.
 *
 * Words:
 * - A "row" describes one segment: its offsets, its size and its checksums.
 * - The "tip" describes the log's end, above all with the active segment's row. The tips of all logs of a log
 *   directory are saved in one checkpoint file, so that a log that only grows needs no new manifest file.
 * - A log is "verified" if a manifest shows that the log is complete. Otherwise it is "unverified", for
 *   example after Kafka has written it.
 * - A segment is "unscanned" until its batches have been read once to compute its row.
 *
 * Rules:
 * 1. Each segment has its row in memory (segment.row), even if its files are missing. An append extends the
 *    row from the bytes in memory.
 * 2. The offsets between a row's end and the next row's base offset never had batches in this log.
 * 3. A verified log computes a row from bytes on the disk only if those bytes were checked against the
 *    previous version of the row.
 * 4. Only an unverified log has unscanned segments. Their rows have the size and the end offset that were
 *    found on the disk, and their max_timestamp and headers_crc mean nothing.
 * 5. The manifest file (manifest_file.h) describes only synced bytes. A LOG_SYNC_ALL writes the file if
 *    anything but the active segment's row has changed. That row is in the tip, which the log's owner saves
 *    with its checkpoint.
 * 6. The manifest file is written before any file that it describes is truncated, deleted or replaced. If the
 *    disk is too full for that, the manifest file is removed instead. A crash before the next manifest is
 *    written then leaves the log unverified.
 * 7. Beyond what the manifest describes, recovery accepts no gap in the offsets and no falling leader epoch.
 *    So after an append with such a gap or epoch, log_flush_due() is true, and any sync writes the manifest.
 * 8. The batches that recovery finds beyond the manifest are the log's "recovered tail". Their records are
 *    accepted. But no CRC covers their leader epochs, so later manifests still mark these offsets, until the
 *    high watermark has passed them. Nothing waits for that.
 *
 * The metadata log has no manifest, because the Raft quorum keeps track of its end. That log is always
 * unverified. */
#pragma once
#include "log/damage/ranges.h"
#include "proto/batch.h"

struct log;

/* ---- rows, each of which describes one segment; no I/O ---- */

struct manifest_row {
    int64_t base;
    int64_t end;           /* the offset after the segment's last batch; `base` if it has no batch */
    int64_t size;          /* bytes in the segment's .log file */
    int64_t max_timestamp; /* -1 if no batch has a timestamp */
    uint32_t headers_crc;  /* CRC of the headers of all the segment's batches, concatenated */
    uint32_t aborted_n;    /* entries in the segment's .txnindex file */
    uint32_t aborted_crc;  /* CRC of the .txnindex file */
    bool compacted;        /* some offsets in the segment have no record, as after compaction */
    /* The length and the CRC of the segment's last batch, or 0 if they aren't known. They are saved on disk
     * only for the active segment. */
    uint32_t last_len, last_crc;
};

/* True if the batch leaves offsets without a record: either the batch doesn't begin at `end`, the offset
 * after the previous batch, or compaction has removed some of its records. */
bool batch_shows_gap(const struct batch_view *header, int64_t end);
/* Returns a checksum of the whole batch: the batch's own CRC, continued over its base offset and leader
 * epoch, which that CRC doesn't cover. */
uint32_t batch_digest(const struct batch_view *header);
struct manifest_row manifest_row_empty(int64_t base);
/* Extends the segment's description `row` by one more batch. Only the header's fields are used, and header->p
 * may be NULL. */
void manifest_row_add(struct manifest_row *row, const struct batch_view *header);
/* True if the two segment descriptions stand for the same batches. The .txnindex fields aren't compared,
 * because that file depends on where the log began when a transaction marker was appended. */
bool manifest_rows_match(const struct manifest_row *a, const struct manifest_row *b);
/* Continues `crc` over the headers of the batches that begin before the offset `end`, in the same way as
 * manifest_row.headers_crc. Batches without records are left out, because they differ between replicas. */
uint32_t batches_headers_crc(uint32_t crc, struct slice batches, int64_t end);

struct manifest_segment {
    struct manifest_row row;
    bool unscanned;
    uint32_t snapshot_crc; /* CRC of the producer snapshot at the segment's base offset; 0 if none is known */
};

/* Describes the end of a log as of its last full sync (LOG_SYNC_ALL), above all the active segment's size and
 * checksums. This "tip" is saved in the log directory's checkpoint file. It supplements one manifest file,
 * which describes the earlier segments. A zeroed tip means that the log has no manifest. */
struct manifest_tip {
    /* The number of the manifest file that describes the log's earlier segments; 1 or more. */
    int64_t generation;
    uint32_t manifest_crc;
    /* A random number that tells different copies of a partition's log apart. It is needed because each copy
     * numbers its manifest files (generations) by itself, so those numbers can't be compared. */
    uint32_t log_id;
    struct manifest_segment active;
    /* The offsets of the batches that recovery has found after the end that the manifest described. No
     * checksum covers their leader epochs, and those epochs aren't confirmed yet (rule 8 above). */
    struct offset_range recovered_tail;
    int64_t snapshot; /* the offset of the producers' newest snapshot */
    uint32_t snapshot_crc;
    bool has_producers;
};

/* ---- the manifest of a log. Call these on the log's loop. The read-only functions also work while another
 * thread has the log ---- */

/* Why a log is unverified, which means that no manifest shows it to be complete. The reasons go from the
 * least to the most serious. weir's ReadReplica response sends these numbers, so they must not change. */
enum log_doubt {
    DOUBT_NONE,       /* the log is verified */
    DOUBT_FROM_KAFKA, /* Kafka has written the log last, and weir has yet to scan it */
    /* The log lacks no offset, but may have records that it shouldn't. Either the log has missed a tombstone
     * (clean/purges.h), or the manifest can't confirm the first segment (log_doubt_first_segment()). */
    DOUBT_WRONG_RECORDS,
    DOUBT_NO_MANIFEST, /* the log's manifest was lost or wrong, so any record may be missing */
    /* The log has no manifest, and has a gap where compaction isn't known to have run, so records probably
     * are missing (log_doubt_gaps() in damage/gaps.h). The manifest file saves this as DOUBT_NO_MANIFEST,
     * and weir 0.4.0 takes it for that too. */
    DOUBT_UNEXPLAINED_GAP
};

const struct manifest_tip *log_manifest_tip(const struct log *log);
bool log_has_gap_between_segments(const struct log *log);
/* True if some offsets of the log have no record, as after compaction: there is a gap between or within
 * segments, or a batch lacks records. Batches in segments that haven't been scanned yet don't count. */
bool log_shows_compaction(const struct log *log);
/* Returns the manifest's description of the segment that contains `offset`. The offset must lie within the
 * log. */
const struct manifest_row *log_segment_row(const struct log *log, int64_t offset);
/* Gets a checksum of batch headers without reading the batches. If `offsets` are exactly one segment, and the
 * manifest already has the batches_headers_crc() of that segment, it sets *crc and returns true. It returns
 * false for a compacted segment, for a segment whose checksums haven't been computed yet, and for a damaged
 * log. */
bool log_knows_headers_crc(const struct log *log, struct offset_range offsets, uint32_t *crc);
/* Returns an upper bound for the timestamps of all batches up to `offset`. Returns INT64_MAX if the manifest
 * lacks the timestamps of one of those segments. */
int64_t log_newest_timestamp(const struct log *log, int64_t offset);
enum log_doubt log_doubt(const struct log *log);
bool log_is_verified(const struct log *log);
void log_raise_doubt(struct log *log, enum log_doubt doubt);
/* Makes the log unverified if its first segment is damaged only among deleted records. No repair replaces
 * such a segment, so the segment would never match its checksum again, and a batch of another log could hide
 * in it. An unverified log gets the segment from another replica, and stays readable meanwhile. Returns true
 * if the log has become unverified. That happens at most once for a segment, because there may be no better
 * replica. */
bool log_doubt_first_segment(struct log *log);
/* Tells a log that its manifest is missing because Kafka has run on the directory and removed that file, and
 * not because of a fault. The log's DOUBT_NO_MANIFEST becomes the milder DOUBT_FROM_KAFKA. */
void log_note_written_by_kafka(struct log *log);
/* True if compaction has ever changed the log, or if the log has copied a gap or a compacted batch from
 * another replica. Once true, it stays true. */
bool log_was_compacted(const struct log *log);
/* log_set_verified() marks the log as known to be complete, and log_set_compacted() marks it as changed by
 * compaction. The next checkpoint saves each flag in the manifest. log_set_verified() requires that the
 * manifest has checksums for all segments (log_is_scanned()). */
void log_set_verified(struct log *log);
void log_set_compacted(struct log *log);
/* Allows compaction of this log although it is unverified (no manifest shows it to be complete). The
 * permission lasts until the log is closed. */
void log_permit_compaction(struct log *log);
/* Completes a copy of a log that has caught up with the original. The copy gets what the batches themselves
 * don't tell: the log start offset, whether the log was compacted, and the leader epochs of batches that
 * compaction has removed. Returns E_CORRUPT_MESSAGE if either log is damaged or unverified. The copy must
 * then not replace the original. */
enum err log_inherit_claim(struct log *copy, const struct log *original);

/* ---- the recovered tail (rule 8) ---- */

/* Returns the offsets of the batches that recovery has found after the end that the manifest described, as
 * far as their leader epochs aren't confirmed yet. No checksum covers those epochs. Usually the range is
 * empty. */
struct offset_range log_recovered_tail(const struct log *log);
/* Notes that the leader epochs of the batches before `below` are confirmed, and so takes those offsets out of
 * log_recovered_tail(). The call is ignored while another thread has the log (lend.h). */
void log_confirm_tail(struct log *log, int64_t below);
/* Returns the offset from which on the log's leader epochs may be the product of a bad disk. It is for a log
 * that has leader epochs above `newest_epoch`, the newest epoch that the cluster's metadata knows. The result
 * is the offset at which those higher epochs begin, provided that no checksum covers them and that they are
 * all in the last segment. Otherwise the metadata may be what is wrong, and the result is the log's end
 * offset. */
int64_t log_made_up_from(const struct log *log, int32_t newest_epoch);
