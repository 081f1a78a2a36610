/* One partition's append-only log, in Kafka's format on disk (log/segment/segment.h has the files). read.h finds its records, and sync.h
 * makes them durable.
 * Loop:   a log belongs to the loop of its log_env, and every call is done when it returns. A serving loop leaves the calls that wait
 *         for the disk to the pool (lend.h, task.h).
 * Memory: an idle log uses a few hundred bytes and no descriptor. log_append() borrows its bytes for the
 *         call; log_read() returns a reference to a file and copies nothing.
 * Order:  offsets rise; an append is all or nothing to readers in this process.
 * Always: start <= end; recovered <= synced <= end; a log that is offline (log_has_failed())
 *         returns E_KAFKA_STORAGE_ERROR. On a full disk appends return E_FULL until there is space, and no data is lost.
 *         Reading damaged data returns E_CORRUPT_MESSAGE. All other data stays readable, but see log_limits.aborted.
 */
#pragma once
#include "base/containers/vector.h"
#include "log/damage/ranges.h"
#include "log/env.h"
#include "log/epochs.h"
#include "log/manifest.h"
#include "log/producers/producers.h"
#include "proto/batch.h"

/* ---- topic settings, with Kafka's names and defaults; many logs may borrow the same struct ---- */
struct log_config {
    int32_t segment_bytes;
    int32_t segment_index_bytes;
    int32_t index_interval_bytes;
    int32_t max_message_bytes;
    int32_t max_decompressed_message_bytes;
    int64_t segment_ms;
    int64_t segment_jitter_ms;
    int64_t retention_ms;    /* -1: for ever */
    int64_t retention_bytes; /* -1: any size */
    int64_t file_delete_delay_ms;
    int64_t flush_messages;
    int64_t flush_ms;
    int64_t delete_retention_ms;
    int64_t min_compaction_lag_ms;
    int64_t max_compaction_lag_ms;
    int64_t timestamp_before_max_ms;
    int64_t timestamp_after_max_ms;
    double min_cleanable_dirty_ratio;
    enum codec codec; /* used where `recompress` is set */
    int codec_level;
    bool recompress; /* compression.type isn't `producer` */
    bool cleanup_delete;
    bool cleanup_compact;
    bool append_time; /* message.timestamp.type */
    bool preallocate;
    bool durable;       /* log.durable (weir only): sync before acknowledging */
    bool restoring;     /* restore.point is set (weir only) */
    bool tiered;        /* remote.storage.enable; the rest counts only with it */
    bool copy_disabled; /* remote.log.copy.disable */
    /* The values in force; -1: no limit. */
    int64_t local_retention_ms, local_retention_bytes;
    int64_t copy_lag_ms, copy_lag_bytes;
};
void log_config_init(struct log_config *c); /* Kafka's defaults */

/* ---- open, close ---- */
struct log_start {
    struct manifest_tip tip; /* from the checkpoint: the last log_manifest_tip() */
    /* The next two count only without a manifest. */
    int64_t recovery_point; /* from the checkpoint; 0: unknown */
    int64_t start;          /* log start offset from its checkpoint; -1: the first segment's */
    int64_t hw;             /* high watermark from its checkpoint; markers after it may not be replicated */
    /* Other nodes rely on the synced records of the metadata log. Recovery may then only truncate an incomplete last append, and the log
     * must reach the offset `synced`. */
    bool is_metadata;
    int64_t synced;
    /* The directory may be a deleted topic's, so its offsets count only if partition.metadata names this topic. */
    bool needs_id;
    bool is_replicated; /* what recovery cuts off is no loss, because other brokers have it */
    struct log_dir_last_run past;
};
/* Opens the log at dir->path/name. If it has never existed, it is empty, and its first append creates the directory.
 * It has what its manifest and the tip say, and the good batches that follow them without a break; the rest is set aside. Offsets whose
 * files are missing or too short are in log_damage(), and new records go to a new segment. Missing or wrong indexes are rebuilt.
 * E_CORRUPT_MESSAGE      is_metadata, and a batch is damaged: the log line says where; the directory stays online
 * E_OFFSET_OUT_OF_RANGE  is_metadata, and the log ends before `synced`; nothing is truncated
 * E_MALFORMED            there is no manifest, and partition.metadata names another topic, or none although `needs_id` is set
 * E_FULL                 no space for what recovery has to write
 * E_KAFKA_STORAGE_ERROR  the log is offline now */
enum err log_open(struct log_env *env, struct log_dir *dir, const char *name, const struct uuid *topic_id,
                  const struct log_config *config, const struct log_start *from, struct log **out);
/* The two halves of log_open(). log_new() makes no file call; its log is empty, and may be read. Nothing is written to it before log_load()
 * has succeeded. After an error the log is empty again. */
struct log *log_new(struct log_env *env, struct log_dir *dir, const char *name, const struct uuid *topic_id,
                    const struct log_config *config);
/* The user whose room the log's producers take; null: unknown. Set it before log_load(). */
void log_set_owner(struct log *log, struct slice name);
/* log_new() with the environment, topic and owner of `log`. */
struct log *log_new_like(const struct log *log, struct log_dir *dir, const char *name,
                         const struct log_config *config);
enum err log_load(struct log *log, const struct log_start *from);
bool log_is_loaded(const struct log *log);
/* Does what the next append would wait for the disk for: above all, it creates the directory and the first segment. */
enum err log_prepare_appends(struct log *log);
bool log_is_prepared(const struct log *log);
/* Syncs everything and writes producer snapshots, so that the next start scans nothing. The logs share the syncs, and must be in one
 * directory. Returns the first error. */
enum { FINISH_MAX = 64 };
enum err log_finish(struct log *const *v, int n);
enum err log_close(struct log *log); /* log_finish(), unless the log is offline; frees the log */
void log_abandon(struct log *log);   /* frees the log without syncing */
/* Call it after a failed sync. Truncates the records appended since the last successful sync, because the next process would read them from
 * the page cache without knowing that they aren't on disk. */
void log_truncate_unsynced(struct log *log);
/* Renames the directory at once, durably; its files are deleted after file.delete.delay.ms. Frees the log. */
enum err log_delete(struct log *log, int64_t now_ms);
/* Like log_delete(), but many deletions share one sync, in log_deletions_sync(). Call that before creating a log with one of these names.
 * An I/O error in it takes the directory offline. The log need not be loaded. E_MALFORMED: the directory is another topic's, and stays. */
enum err log_delete_unsynced(struct log *log, int64_t now_ms);
void log_deletions_sync(struct log_env *env);
/* Gives the log's directory another name, without a sync. E_FULL: try again. E_EXISTS: there is another directory of that name. */
enum err log_rename(struct log *log, const char *name);
enum err log_sync_name(struct log *log); /* syncs the log directory that the log is in */
/* Frees a log that durably has a -delete name. Its files are deleted after file.delete.delay.ms. */
void log_discard(struct log *log, int64_t now_ms);
void log_configure(struct log *log, const struct log_config *config); /* switches to new settings */
/* Closes files and frees buffers of a log that nobody uses. */
enum err log_release_files(struct log *log);

/* ---- accessors ---- */
int64_t log_start(const struct log *log);
int64_t log_end(const struct log *log);
int64_t log_synced(const struct log *log); /* records before it are on disk */
/* For the checkpoint: everything before it is on disk, also the indexes. */
int64_t log_recovery_point(const struct log *log);
/* How often it was truncated or restarted at another offset. */
uint32_t log_truncations(const struct log *log);
uint32_t log_rewrites(const struct log *log); /* how often compaction or a repair has replaced segments */
/* The repairs among those that may have brought other batches. */
uint32_t log_amendments(const struct log *log);
int64_t log_size(const struct log *log); /* bytes of its .log files */
/* The last stable offset, for the high watermark `hw`: the first offset of the oldest transaction that is open, or whose marker isn't
 * replicated. `hw` if there is none. Call it whenever the high watermark rises: until then the log remembers each ended transaction. */
int64_t log_last_stable(struct log *log, int64_t hw);
int64_t log_oldest_transaction_ms(struct log *log, int64_t now_ms); /* see producers_oldest_open_ms() */
const char *log_name(const struct log *log);
/* The path of the active segment; NULL: there is none yet. The caller frees it. */
char *log_active_file(const struct log *log);
struct log_dir *log_directory(const struct log *log);
/* An error of the device fails a log directory. Any other error that a log can't undo fails only that log, which can then only be deleted
 * or closed. Both last until the next start, which recovers the files as after a crash. */
bool log_has_failed(const struct log *log);
bool log_is_offline(const struct log *log); /* it has failed, or its directory has */
bool log_is_lent(const struct log *log);    /* lend.h */
const struct log_config *log_settings(const struct log *log);
const struct epochs *log_epochs(const struct log *log);
const struct producers *log_producers(const struct log *log);
bool log_producers_incomplete(const struct log *log); /* the log was damaged when they were loaded */
struct epoch_end log_epoch_end(const struct log *log, int32_t epoch);

/* ---- damage ---- */
/* The offsets whose batches are known to be damaged or missing. Reading one returns E_CORRUPT_MESSAGE until repair.h has replaced it. */
const struct ranges *log_damage(const struct log *log);
/* Adds to them, as far as the log reaches. It is for whoever reads a batch and finds its CRC wrong. A lent log ignores it. */
void log_note_damage(struct log *log, struct offset_range r);
/* Makes the log's directory again if it has vanished; all records are damaged then. It waits for the disk. Call it before other work on a
 * lent log. A serving loop that misses the directory asks for log_reindex(), which calls it, and returns E_PENDING or E_FULL meanwhile. */
enum err log_restore_dir(struct log *log);

/* ---- append ---- */
enum log_origin {
    LOG_FROM_CLIENT,      /* one batch, checked by batch_check(); offsets are assigned, sequences checked */
    LOG_FROM_COORDINATOR, /* our own batches and transaction markers (marker.h); offsets are assigned */
    LOG_FROM_BACKUP,      /* any whole batches, which no setting refuses; offsets are assigned */
    LOG_FROM_LEADER       /* any batches with their offsets: replicas and raft */
};
struct log_append {
    struct slice bytes; /* whole batches, one after the other */
    enum log_origin origin;
    int32_t leader_epoch; /* assigned to them; not used FROM_LEADER */
    int64_t now_ms;       /* wall clock */
    /* For a marker: the value in WriteTxnMarkers, 0 in versions without the field. For a client's transactional batch: 2 if its producer
     * gets a new epoch for each transaction. producers_check() has the rules. */
    int8_t transaction_version;
    /* results */
    int64_t base_offset;
    int64_t last_offset;
    int64_t max_timestamp;
    bool duplicate; /* a resent batch; the offsets are those of the original */
    /* Sync before it is acknowledged: log_flush_due(), or the next roll needs that (append.c). */
    bool flush_due;
};
/* E_OK                  appended (or a duplicate, which changes nothing)
 * E_RECORD_LIST_TOO_LARGE   more than segment.bytes from a client
 * E_OUT_OF_ORDER_SEQUENCE_NUMBER, E_INVALID_PRODUCER_EPOCH, E_INVALID_TXN_STATE,
 * E_TRANSACTION_COORDINATOR_FENCED   see producers_check()
 * E_NOT_ENOUGH_REPLICAS a client's batch would open a transaction, and too many are open; producers try again
 * E_CORRUPT_MESSAGE     FROM_LEADER: an incomplete batch or a wrong CRC; earlier batches stay appended
 * E_OFFSET_OUT_OF_RANGE FROM_LEADER: begins before the log's end
 * E_FULL                nothing was appended; try again. FROM_BACKUP, E_OK may stand for only the first batches
 * E_KAFKA_STORAGE_ERROR the log is offline */
enum err log_append(struct log *log, struct log_append *a);

/* ---- truncation and retention ---- */
/* Durably truncates the log at `offset`, or at the start of the batch or damaged part that contains it. `offset` must not be below
 * log_start(); use log_restart_at() for that. */
enum err log_truncate(struct log *log, int64_t offset);
/* Deletes all records; the next append is at `offset`. An unverified log stays so: the offset may stem from its own start. */
enum err log_restart_at(struct log *log, int64_t offset, int64_t now_ms);
/* Advances the end offset to `offset` without appending. Used when copying a log whose last offsets no longer have records. */
enum err log_skip_to(struct log *log, int64_t offset, int64_t now_ms);
/* DeleteRecords: hides everything before `offset`; log_apply_retention() later deletes whole segments. E_OFFSET_OUT_OF_RANGE: past up_to. An
 * offset before the log's start changes nothing. */
enum err log_start_set(struct log *log, int64_t offset, int64_t up_to);
/* Deletes segments by time, size and log start offset, but none that reaches past up_to. Sets *removed to their number. A serving loop
 * runs this as a task instead (retention.h). */
enum err log_apply_retention(struct log *log, int64_t now_ms, int64_t up_to, int *removed);
/* Forgets producers that expired (producer.id.expiration.ms). */
void log_producers_expire(struct log *log, int64_t now_ms);
