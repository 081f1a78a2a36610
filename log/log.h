/* Stores the record batches of one partition in an append-only log, in Kafka's format on disk.
 * log/segment/segment.h describes the files, read.h finds records, and sync.h makes records durable.
 *
 * A log has four offsets: `start` (the log start offset), `end` (the log end offset), `synced` (the records
 * before it are on disk) and `recovered` (the recovery point: the indexes before it are on disk too).
 *
 * Loop:   a log belongs to the event loop of its log_env, and every call is complete when it returns. A loop
 *         that serves clients must not wait for the disk, so such a loop has the thread pool make the calls
 *         that wait (lend.h, task.h).
 * Memory: an idle log uses a few hundred bytes and no file descriptor. log_append() borrows the caller's
 *         bytes only during the call. log_read() returns a reference to a file, and copies nothing.
 * Order:  offsets rise. Readers in this process see all of an append or none of it.
 * Always: start <= end, and recovered <= synced <= end.
 * Errors: a log that is offline (log_has_failed()) returns E_KAFKA_STORAGE_ERROR. On a full disk, appends
 *         return E_FULL until there is space, and no data is lost. Reading damaged data returns
 *         E_CORRUPT_MESSAGE. All other data stays readable, with one exception for read_committed consumers:
 *         see log_limits.aborted in read.h. */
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
    int64_t retention_ms;    /* -1: no limit by age */
    int64_t retention_bytes; /* -1: no limit by size */
    int64_t file_delete_delay_ms;
    int64_t flush_messages;
    int64_t flush_ms;
    int64_t delete_retention_ms;
    int64_t min_compaction_lag_ms;
    int64_t max_compaction_lag_ms;
    int64_t timestamp_before_max_ms;
    int64_t timestamp_after_max_ms;
    double min_cleanable_dirty_ratio;
    enum codec codec; /* the codec for appended batches, if `recompress` is set */
    int codec_level;
    bool recompress; /* compression.type names a codec, instead of `producer` */
    bool cleanup_delete;
    bool cleanup_compact;
    bool append_time; /* message.timestamp.type is LogAppendTime */
    bool preallocate;
    bool durable;       /* log.durable (weir only): sync records before acknowledging them */
    bool restoring;     /* restore.point is set (weir only): a restore is filling the topic */
    bool tiered;        /* remote.storage.enable; the fields below apply only if it is set */
    bool copy_disabled; /* remote.log.copy.disable */
    /* The effective limits for the segments that a tiered log keeps on the local disk. -1 means no limit. */
    int64_t local_retention_ms, local_retention_bytes;
    int64_t copy_lag_ms, copy_lag_bytes;
};
void log_config_init(struct log_config *c); /* fills `c` with Kafka's defaults */

/* ---- open, close ---- */
struct log_start {
    /* The log's end and its last segment's checksums (log_manifest_tip()), from the last checkpoint. */
    struct manifest_tip tip;
    /* `recovery_point` and `start` are used only if the log has no manifest (manifest.h). */
    int64_t recovery_point; /* from the checkpoint file; 0 if it is unknown */
    /* The log start offset from the checkpoint file. With -1, the log starts at its first segment's base
     * offset. */
    int64_t start;
    /* The high watermark from the checkpoint file. Transaction markers after it may not be replicated yet. */
    int64_t hw;
    /* True for the metadata log. Other nodes rely on the synced records of that log. So recovery may truncate
     * only an incomplete last append, and fails if the log ends before the offset in the next field,
     * `synced`. */
    bool is_metadata;
    int64_t synced;
    /* True if the directory may be left over from a deleted topic of the same name. The directory's offsets
     * are then accepted only if its partition.metadata has this topic's id. */
    bool needs_id;
    /* Other brokers have the partition's records too, so records that recovery cuts off aren't lost. */
    bool is_replicated;
    /* Not zero if the log's topic is being undeleted, and the log may be kept under this earlier id of the
     * topic (dir/kept.h). */
    struct uuid deleted_id;
    struct log_dir_last_run past;
};
/* Opens and recovers the log in the directory dir->path/name. A log that has never existed is empty, and its
 * first append creates the directory.
 *
 * The opened log has the batches that its manifest and from->tip describe (manifest.h), and the valid batches
 * that follow without a break. Any later bytes are moved to a separate file (set_aside.h). Offsets whose
 * files are missing or too short are listed in log_damage(), and new records then go to a new segment.
 * Missing or wrong indexes are rebuilt. Errors:
 * - E_CORRUPT_MESSAGE: a batch of the metadata log is damaged. The server's log says where. The log
 *   directory stays online.
 * - E_OFFSET_OUT_OF_RANGE: the metadata log ends before from->synced. Nothing is truncated.
 * - E_MALFORMED: the log has no manifest, and partition.metadata names another topic, or names none
 *   although `needs_id` is set.
 * - E_FULL: the disk has no space for what recovery has to write.
 * - E_KAFKA_STORAGE_ERROR: the log is offline now. */
enum err log_open(struct log_env *env, struct log_dir *dir, const char *name, const struct uuid *topic_id,
                  const struct log_config *config, const struct log_start *from, struct log **out);
/* log_new() and log_load() are the two halves of log_open(). log_new() touches no file, and returns an empty
 * log that may be read. Nothing is written to the log before log_load() has succeeded. If log_load() fails,
 * the log is empty again. */
struct log *log_new(struct log_env *env, struct log_dir *dir, const char *name, const struct uuid *topic_id,
                    const struct log_config *config);
/* Names the user to whom the memory of the log's producer state is charged. A null slice means that the user
 * is unknown. Call it before log_load(). */
void log_set_owner(struct log *log, struct slice name);
/* Like log_new(), but takes the environment, the topic id and the owning user from `log`. */
struct log *log_new_like(const struct log *log, struct log_dir *dir, const char *name,
                         const struct log_config *config);
enum err log_load(struct log *log, const struct log_start *from);
bool log_is_loaded(const struct log *log);
/* Does in advance the work for which the next append would have to wait for the disk. For a new log, it
 * creates the partition's directory and the first segment. Otherwise it loads what appends need from the
 * active segment's files. */
enum err log_prepare_appends(struct log *log);
bool log_is_prepared(const struct log *log);
/* log_finish() prepares up to FINISH_MAX logs for a clean shutdown: it syncs everything and writes producer
 * snapshots, so that the next start needn't scan the logs. The logs must be in one log directory, and are
 * synced together. It returns the first error. */
enum { FINISH_MAX = 64 };
enum err log_finish(struct log *const *v, int n);
enum err log_close(struct log *log); /* calls log_finish() unless the log is offline, and frees the log */
void log_abandon(struct log *log);   /* frees the log without syncing */
/* Truncates the records that were appended since the last successful sync. Call it after a sync has failed.
 * Otherwise a restarted broker would read those records from the page cache, without knowing that they aren't
 * on disk. */
void log_truncate_unsynced(struct log *log);
/* Deletes the log, and frees `log`. The partition's directory is renamed at once, and the rename is synced.
 * The files are removed after file.delete.delay.ms. */
enum err log_delete(struct log *log, int64_t now_ms);
/* Like log_delete(), but doesn't sync the rename, so that many deletions can share one sync in
 * log_deletions_sync(). Call log_deletions_sync() before you create a log with the name of a deleted one. An
 * I/O error in that sync takes the log directory offline. The log need not be loaded. Returns E_MALFORMED,
 * and leaves the directory, if the directory belongs to another topic. */
enum err log_delete_unsynced(struct log *log, int64_t now_ms);
/* Like log_delete_unsynced(), but gives the directory the name `kept_name` (dir/kept.h), and leaves its files.
 * *is_kept is false if the log had no directory, or if the disk was too full for the rename. */
enum err log_keep_unsynced(struct log *log, const char *kept_name, int64_t now_ms, bool *is_kept);
void log_deletions_sync(struct log_env *env);
/* Renames the partition's directory, without a sync. Returns E_FULL if the disk is full (try again later),
 * and E_EXISTS if another directory has that name. */
enum err log_rename(struct log *log, const char *name);
/* Makes log_rename() durable, by syncing the parent of the partition's directory. */
enum err log_sync_name(struct log *log);
/* Frees a log whose directory was already renamed to a name ending in -delete, with a sync. The files are
 * removed after file.delete.delay.ms. */
void log_discard(struct log *log, int64_t now_ms);
void log_configure(struct log *log, const struct log_config *config); /* switches to new settings */
/* Closes the files and frees the buffers of an idle log. The log reopens its files when it is used again. */
enum err log_release_files(struct log *log);

/* ---- accessors ---- */
int64_t log_start(const struct log *log);
int64_t log_end(const struct log *log);
int64_t log_synced(const struct log *log); /* the records before this offset are on disk */
/* Returns the recovery point, for the checkpoint file. All records before this offset are on disk, and so are
 * their index entries. */
int64_t log_recovery_point(const struct log *log);
/* Returns how often the log was truncated, or emptied and restarted at another offset. */
uint32_t log_truncations(const struct log *log);
uint32_t log_rewrites(const struct log *log); /* how often compaction or a repair has replaced segments */
/* Returns how many repairs may have changed which batches the log has. These repairs also count in
 * log_rewrites(). A repair that restores a segment exactly (REPAIR_MATCH) doesn't count here. */
uint32_t log_amendments(const struct log *log);
int64_t log_size(const struct log *log); /* the bytes in all its .log files */
/* Returns the last stable offset for the high watermark `hw`. That is the first offset of the oldest
 * transaction that is open, or whose marker isn't replicated yet. Without such a transaction, it is `hw`.
 * Call this whenever the high watermark rises, because the log remembers each ended transaction until
 * then. */
int64_t log_last_stable(struct log *log, int64_t hw);
/* Returns for how many ms the oldest open transaction has been open, or -1 if none is open. */
int64_t log_oldest_transaction_ms(struct log *log, int64_t now_ms);
const char *log_name(const struct log *log);
/* Returns the path of the active segment's .log file, or NULL if the log has no segment yet. The caller frees
 * the path. */
char *log_active_file(const struct log *log);
struct log_dir *log_directory(const struct log *log);
/* True if an error has taken this one log offline. An error of the device takes the whole log directory
 * offline instead. Any other error that the log can't undo fails only this log, which can then only be
 * deleted or closed. Both kinds of failure last until the next start of the process, which recovers the files
 * as after a crash. */
bool log_has_failed(const struct log *log);
bool log_is_offline(const struct log *log); /* the log has failed, or its log directory has */
bool log_is_lent(const struct log *log);    /* another thread is using the log's files now (lend.h) */
const struct log_config *log_settings(const struct log *log);
const struct epochs *log_epochs(const struct log *log);
const struct producers *log_producers(const struct log *log);
/* True if the log was to be taken back for an undeletion (log_start.deleted_id), but its directory was gone. */
bool log_lacks_kept_log(const struct log *log);
/* True if the log's topic was undeleted before `leader_epoch`, and has no batch of this producer since. The log
 * then accepts any sequence number from the producer. */
bool log_has_forgotten_producer(const struct log *log, int32_t leader_epoch, int64_t producer_id);
/* True if the log was damaged when its producer state was loaded, so that the state may lack some batches. */
bool log_producers_incomplete(const struct log *log);
struct epoch_end log_epoch_end(const struct log *log, int32_t epoch);

/* ---- damage ---- */
/* Returns the offsets whose batches are known to be damaged or missing. Reading such an offset returns
 * E_CORRUPT_MESSAGE until a repair (damage/repair.h) has replaced the batch. */
const struct ranges *log_damage(const struct log *log);
/* Adds the offsets `r` to log_damage(), as far as they lie within the log. A reader calls this when it finds
 * a batch with a wrong CRC. The call is ignored while another thread has the log (lend.h). */
void log_note_damage(struct log *log, struct offset_range r);
/* Creates the partition's directory again if it has vanished from the disk. All records then count as
 * damaged. This call waits for the disk, so a thread to which the log is handed (lend.h) makes it before its
 * other work. A serving loop that finds the directory missing has another thread run log_reindex(), which
 * calls this function. Until then, the serving loop's calls on this log return E_PENDING or E_FULL. */
enum err log_restore_dir(struct log *log);

/* ---- append ---- */
enum log_origin {
    /* One batch from a producer, validated by batch_check(). The log assigns offsets, and checks sequence
     * numbers. */
    LOG_FROM_CLIENT,
    /* Batches that this broker has built, including transaction markers (marker.h). The log assigns
     * offsets. */
    LOG_FROM_COORDINATOR,
    /* Whole batches from a restore. No topic setting refuses them. The log assigns offsets. */
    LOG_FROM_BACKUP,
    /* Batches that already have their offsets: those that a follower copies, and those of Raft. */
    LOG_FROM_LEADER
};
struct log_append {
    struct slice bytes; /* whole batches, one after the other */
    enum log_origin origin;
    int32_t leader_epoch; /* is written into the batches; ignored with LOG_FROM_LEADER */
    int64_t now_ms;       /* wall clock */
    /* For a transaction marker: the transaction version from the WriteTxnMarkers request, or 0 if the request
     * has no such field. For a client's transactional batch: 2 if the producer gets a new epoch for each
     * transaction (KIP-890). producers_check() has the rules. */
    int8_t transaction_version;
    /* An earlier state of some of the log's producers, or NULL. A retry of a batch that this state remembers
     * counts as a duplicate too, although five later batches have followed. */
    const struct producers *earlier_producers;
    /* log_append() sets the fields from here on. */
    int64_t base_offset;
    int64_t last_offset;
    int64_t max_timestamp;
    /* The producer has sent this batch before. Nothing was appended, and the offsets are those of the
     * original. */
    bool duplicate;
    /* The caller must sync the log before it acknowledges this append. Either log_flush_due() is true, for
     * example because of flush.messages, or the log can't roll its active segment before that sync
     * (append.c). */
    bool flush_due;
};
/* Appends the batches in a->bytes, and sets the result fields of `a`. Returns:
 * - E_OK: the batches were appended, or are a duplicate, which changes nothing.
 * - E_RECORD_LIST_TOO_LARGE: a client has sent more than segment.bytes.
 * - E_OUT_OF_ORDER_SEQUENCE_NUMBER, E_INVALID_PRODUCER_EPOCH, E_INVALID_TXN_STATE,
 *   E_TRANSACTION_COORDINATOR_FENCED: see producers_check().
 * - E_NOT_ENOUGH_REPLICAS: a client's batch would open a transaction, and too many are open. Producers
 *   retry on this error.
 * - E_CORRUPT_MESSAGE: LOG_FROM_LEADER: a batch is incomplete or has a wrong CRC. The batches before it
 *   stay appended.
 * - E_OFFSET_OUT_OF_RANGE: LOG_FROM_LEADER: a batch begins before the log's end.
 * - E_FULL: the disk is full, and nothing was appended. Try again later.
 * - E_KAFKA_STORAGE_ERROR: the log is offline.
 * With LOG_FROM_BACKUP, a disk that fills up during the call gives E_OK, although only the first batches were
 * appended. */
enum err log_append(struct log *log, struct log_append *a);

/* ---- truncation and retention ---- */
/* Removes the records from `offset` on, durably. If `offset` lies inside a batch or a damaged part, the log
 * is cut at the start of that batch or part. `offset` must not be below log_start(); use log_restart_at() for
 * that. */
enum err log_truncate(struct log *log, int64_t offset);
/* Deletes all records, so that the next append is at `offset`. A log that is unverified (no manifest shows it
 * to be complete) stays unverified, because the caller may have taken `offset` from this log's own start
 * offset, which may be wrong. */
enum err log_restart_at(struct log *log, int64_t offset, int64_t now_ms);
/* Advances the end offset to `offset` without appending. Used when copying a log whose last offsets no longer
 * have records. */
enum err log_skip_to(struct log *log, int64_t offset, int64_t now_ms);
/* Raises the log start offset to `offset`, as for DeleteRecords. The earlier records are only hidden, and
 * log_apply_retention() later deletes whole segments. Returns E_OFFSET_OUT_OF_RANGE if `offset` is above
 * `up_to`. An offset below the current start changes nothing. */
enum err log_start_set(struct log *log, int64_t offset, int64_t up_to);
/* Deletes the segments that are too old, exceed retention.bytes, or lie before the log start offset. A
 * segment that reaches past the offset `up_to` stays. Sets *removed to the number of deleted segments. This
 * call waits for the disk, so a serving loop uses the task in retention.h instead. */
enum err log_apply_retention(struct log *log, int64_t now_ms, int64_t up_to, int *removed);
/* Forgets producers that expired (producer.id.expiration.ms). */
void log_producers_expire(struct log *log, int64_t now_ms);
