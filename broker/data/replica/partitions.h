/* The replicas of one serving loop: whether each leads or follows, its high watermark, and the requests that
 * wait for it. A struct partition is this broker's replica of one partition, and struct partitions has all
 * replicas of one loop.
 *
 * Loop:   the serving loop that owns the partitions (node/partition_id.h).
 * Memory: a partition is loaded from the disk when it is first used, or at once if it has other replicas. A
 *         pointer to a partition is valid only until the loop's current callback returns. So a caller that
 *         waits keeps the partition's id instead.
 * Order:  the loop writes all appends of one turn, then the thread pool syncs those that must be on disk, and
 *         then the loop responds. With acks=all, the high watermark rises before the response is sent. An
 *         append wakes the followers' waiting fetches. A rise of the high watermark wakes the waiting
 *         consumers at once, and reaches the followers with their next response.
 * Always: 1. high watermark <= log end; on the leader also log start <= high watermark
 *         2. with log.durable, high watermark <= what is on disk; if log.durable was just set, consumers wait
 *            until that holds
 *         3. the high watermark of a partition never moves back while this process leads the partition */
#pragma once
#include "base/containers/list.h"
#include "base/pool.h"
#include "broker/data/replica/replication.h"
#include "broker/data/replica/traffic_meter.h"
#include "broker/node/partition_id.h"
#include "log/follow.h"
#include "log/log.h"
#include "log/read.h"

struct image_tier;
struct partitions;
struct partition;

/* ---- start and stop (partitions.c, follow_metadata.c) ---- */

/* Creates the empty set of replicas of the event loop `owner`. owner->store must exist already. */
struct partitions *partitions_new(struct serving_loop *owner);
void partitions_on_new_image(struct partitions *ps, const struct published *old, const struct published *now);
/* Returns true once the metadata has shown this process as a registered broker. Until then, the leaderships
 * in the metadata are those that this broker had before its restart. */
bool partitions_registered(const struct partitions *ps);
/* Prepares a planned stop. Partitions with followers take no further records. Completes `call` when the
 * followers have all records, or after a second (handover.c). */
void partitions_hand_over(struct partitions *ps, struct msg *call);
/* Stops fetching from leaders, ends all waits for the high watermark, and then completes `call`. Followers
 * can't fetch from a broker that stops, so without this the stop would wait for the timeouts of the
 * producers' requests. */
void partitions_stop_replication(struct partitions *ps, struct msg *call);
/* Ends all waiting requests, closes all logs of this event loop, and then completes `call`. Call it after
 * log_storage_stop(). */
void partitions_close(struct partitions *ps, struct msg *call);
/* Frees `ps`. Call it after the event loop that owns these partitions has ended. */
void partitions_drop(struct partitions *ps);

/* ---- finding a partition (partition_table.c) ---- */

/* partition_is_ready() returns true if the partition can be used without waiting for the disk. A partition
 * isn't ready until its log is loaded, and for appending, until its files are created. A partition is also
 * ready if there is nothing to wait for: it is offline, or this broker has no replica of it.
 *
 * If the partition isn't ready, call partition_prepare(), which has the thread pool load the log and create
 * the files. That function completes `call` whether it has succeeded or not. partition_find() then has the
 * result, and at that moment no job of the pool has exclusive use of the log. */
bool partition_is_ready(struct partitions *ps, const struct partition_id *id, enum partition_use use);
void partition_prepare(struct partitions *ps, const struct partition_id *id, enum partition_use use,
                       struct msg *call);

/* Sets *out to the partition `id` if this node leads it. Never waits: a partition that isn't loaded counts as
 * not led, and a job of the thread pool may still have exclusive use of the found partition's log
 * (log_is_lent() in log.h). The errors are E_UNKNOWN_TOPIC_OR_PARTITION, E_NOT_LEADER_OR_FOLLOWER and
 * E_KAFKA_STORAGE_ERROR. */
enum err partition_find(struct partitions *ps, const struct partition_id *id, struct partition **out);
/* Like partition_find(), but also finds a partition that this node follows. */
enum err partition_find_replica(struct partitions *ps, const struct partition_id *id, struct partition **out);
/* Returns the partition, whatever its role, or NULL if it isn't loaded. */
struct partition *partition_find_loaded(struct partitions *ps, const struct partition_id *id);

/* ---- a partition's state (partition_state.c, flaws.c) ---- */

const struct partition_id *partition_id(const struct partition *p);
/* Returns the first offset that clients can read, which may be in tiered storage. */
int64_t partition_start(const struct partition *p);
/* Returns the first offset on this broker's disk. */
int64_t partition_local_start(const struct partition *p);
/* Returns the metadata about the partition's "tier", the range of offsets whose records are in the bucket
 * (KIP-405). The result is valid until the loop's current callback returns. Returns NULL if the topic isn't
 * tiered, or if the leader hasn't told the controller the partition's start offset yet.
 *
 *     tier start          local start        tier end                 high watermark
 *         ├──────── the bucket ─┼────────────────┤
 *                               ├────────── this replica's log ─────────────┼───
 *
 * The tier's start is the partition's start. DeleteRecords and retention first raise the tier's start in the
 * metadata, and the replicas then follow the metadata. So a replica of a tiered topic deletes nothing while
 * the metadata has no tier, and nothing at or above the tier's end. */
const struct image_tier *partition_tier(const struct partition *p);
int64_t partition_end(const struct partition *p);
/* Returns the offset below which all records are synced to the disk. */
int64_t partition_synced(const struct partition *p);
int64_t partition_size(const struct partition *p); /* bytes on this broker's disk */
/* Returns the log's purge offset: from that offset on, compaction has removed no tombstone or transaction
 * marker (log/clean/purges.h). */
int64_t partition_purged_below(const struct partition *p);
/* Returns the offset below which this leader, its followers and the backup all have the records
 * (purge_wait.c). Returns 0 unless the topic is compacted. */
int64_t partition_copied_below(const struct partition *p);
const struct log_config *partition_settings(const struct partition *p);
const struct epochs *partition_leader_epochs(const struct partition *p);
const struct producers *partition_producers(const struct partition *p);
/* Returns the offsets that this replica can't serve, because they are damaged on its disk. */
const struct ranges *partition_damage(const struct partition *p);
/* Returns true if a manifest proves the log to be complete (log/manifest.h). */
bool partition_is_verified(const struct partition *p);
/* Returns how often missing records were found in the log, or a copy from another replica has replaced the
 * log. If the count rises, what was read from the log before may be wrong or incomplete. */
uint32_t partition_corrections(const struct partition *p);
/* Returns true for the leader, and for a follower whose log the leader has found to match its own, as far as
 * the follower's log reaches. */
bool partition_agrees_with_leader(const struct partition *p);
int64_t partition_oldest_transaction_ms(const struct partition *p, int64_t now_ms);
/* Returns the replica's log. Only broker/data and tests may call this function. */
struct log *partition_log(const struct partition *p);
/* Returns the replica's replication state: its role, the epochs and the ISR. */
const struct replication *partition_replication(const struct partition *p);
int64_t partition_hw(const struct partition *p);
/* Returns the last stable offset. Below that offset no transaction is open, and all markers are replicated.
 * Consumers with isolation.level=read_committed read only up to there. */
int64_t partition_last_stable(const struct partition *p);
/* Returns true if leader.replication.throttled.replicas names this replica. */
bool partition_leader_throttled(const struct partition *p);
/* Returns true if the throttle balancer.bytes.per.second applies to that follower's fetch from `offset`,
 * because the fetch copies old records for a move of the balancer (move.c). */
bool partition_is_backlog(const struct partition *p, int32_t follower, int64_t offset);
/* Compares the leader epoch that a client has sent with the partition's. Returns E_FENCED_LEADER_EPOCH if the
 * client's epoch is older, and E_UNKNOWN_LEADER_EPOCH if it is newer. The epoch -1 always passes. */
enum err partition_epoch_check(const struct partition *p, int32_t current_leader_epoch);
/* Returns where the records of a leader epoch end, for OffsetForLeaderEpoch. The current epoch counts even if
 * it has no records yet. The result's epoch is -1 if nothing is known. */
struct epoch_end partition_epoch_end(const struct partition *p, int32_t epoch);
/* Compares a follower's fetch offset and last epoch with this leader's log. The result says whether the two
 * logs match or diverge, or whether the offset is out of range (log/follow.h). */
struct follow_answer partition_answer_follower(const struct partition *p, int32_t replica, int64_t offset,
                                               int32_t last_epoch);
/* Notes that the records before `offset` were deleted on purpose. So if the log starts at that offset, and no
 * manifest proves it complete, the broker needn't fear that the log's first segment files have gone
 * missing. */
void partition_note_deleted(struct partition *p, int64_t offset);
/* Returns the offset before which the records are known to have been deleted on purpose. That is below the
 * log's start only if the log is unverified, and may have lost files. */
int64_t partition_confirmed_start(const struct partition *p);
/* Returns true while the log's first segment files may have gone missing, and another replica may still have
 * their records. Until that is settled, no reader may skip ahead to the log's start. */
bool partition_start_is_unconfirmed(const struct partition *p);
/* Returns the offset below which records are known to be committed. That is the high watermark, with one
 * exception. Loading a log raises the high watermark to the log's start. If the start then turns out to come
 * from lost files, that high watermark proves nothing. For example, a leader without a manifest has only the
 * uncommitted offset 285 left, and its follower ends at 284. Then offset 284 may be uncommitted too. */
int64_t partition_proven_hw(const struct partition *p);
/* Returns true if this leader may tell a client that the partition ends before `offset`. For that, the
 * followers must first confirm by their fetches that this broker still leads (replication_confirm_end()). A
 * confirmation is reused for `valid_ms`. If the function returns false, the waiting fetches are woken when
 * the confirmation has come. */
bool partition_confirm_end(struct partitions *ps, struct partition *p, int64_t offset, int64_t valid_ms);

/* ---- a leader writes (commit.c) ---- */

/* Appends record batches in the current leader epoch, and sets a->leader_epoch. If a->flush_due is set
 * afterwards, a sync of the log has begun. A caller that responds without waiting for the high watermark must
 * then wait for that sync.
 *
 * The errors are those of log_append(). E_KAFKA_STORAGE_ERROR is also returned if damage in the log may hide
 * the producer's last batch, and E_NOT_LEADER_OR_FOLLOWER while this broker hands the partition over. */
enum err partition_append(struct partitions *ps, struct partition *p, struct log_append *a);
/* Turns `err`, the result of appending one batch of a Produce request, into the error to send to the
 * producer. The result is `err`, except that OUT_OF_ORDER_SEQUENCE_NUMBER becomes an error that producers
 * retry, as long as the gap in the sequence may be temporary, for example because this broker has just
 * refused an earlier batch. Call it for every batch, also with E_OK. */
enum err partition_note_produce(struct partition *p, enum err err);
/* Notes that the leader has refused a producer's batch, for whatever reason. After an undeletion, that tells the
 * leader which batch has to come first. */
void partition_note_refusal(struct partition *p, struct slice batch);
/* Returns how long a producer must pause after appending `appended` bytes, because the disk is behind
 * (storage/back_pressure.h). */
int32_t partition_pause_ms(const struct partition *p, size_t appended);
/* Returns true if appends must wait for the disk, and this log itself has at least BLOCK_BYTES unwritten
 * (write_back_is_flooded_by()). */
bool partition_floods_disk(const struct partition *p);
/* Syncs the log of a leader or a follower. Completes `call`, which may be NULL, when the records that the log
 * has now are on disk, or the sync has failed, or the partition was removed. partition_synced() tells whether
 * the sync has worked. */
void partition_flush(struct partitions *ps, struct partition *p, struct msg *call);
/* Returns true if log.durable was just set, and some records below the high watermark aren't on disk yet. */
bool partition_awaits_first_flush(const struct partition *p);
/* Deletes the records before `offset`, both on the disk and in tiered storage. Returns E_OFFSET_OUT_OF_RANGE
 * if `offset` is above the high watermark. */
enum err partition_delete_records(struct partition *p, int64_t offset);

/* Returns the bytes that producers and coordinators have appended while this process led the partition. */
uint64_t partition_received_bytes(const struct partition *p);
/* Returns how many committed records a follower lacks, by its leader's last response (follower.c). */
int64_t partition_lag_behind_leader(const struct partition *p);
/* Returns the replica's average traffic, as a leader or as a follower (move.c). */
struct traffic partition_traffic(struct partition *p);
/* Returns the bytes that the follower replicas of this event loop have copied from their leaders
 * (follower.c). */
uint64_t partitions_replicated_bytes(const struct partitions *ps);

/* ---- waiting for the followers (waits.c) ---- */

/* A request's wait for the followers, for example until the high watermark has passed its records. `done`
 * runs once, on this loop, with E_OK, E_NOT_ENOUGH_REPLICAS_AFTER_APPEND, E_REQUEST_TIMED_OUT,
 * E_NOT_LEADER_OR_FOLLOWER, E_UNKNOWN_TOPIC_OR_PARTITION (the topic was deleted) or E_KAFKA_STORAGE_ERROR. */
struct hw_wait {
    struct list link, all;
    int64_t last_offset;
    int64_t deadline; /* when the wait times out, by the loop's clock */
    /* If true, the wait fails when the ISR is below min.insync.replicas, and doesn't wait for replicas to
     * return. */
    bool ends_below_min_isr;
    const struct partition *lease_for; /* set by partition_wait_for_lease(); NULL for all other waits */
    void (*done)(struct hw_wait *w, enum err err);
};
/* Calls w->done when the high watermark has passed w->last_offset, and also the offsets of the partition's
 * earlier waits. */
void partition_wait_for_hw(struct partitions *ps, struct partition *p, struct hw_wait *w);
/* Notes that a request has appended records, and looks at the partition again only after a flush. A planned
 * change of leader waits for that, because it may remove the replica, and with it the knowledge that the
 * records were committed. */
void partition_announce_wait(struct partition *p, struct hw_wait *w);
/* Call it after that flush, whatever has become of the partition. Returns true if this broker has led the
 * partition all the time, in however many leader epochs. */
bool hw_wait_withdraw(struct hw_wait *w);
/* Returns true if this leader may acknowledge records that no follower has yet, as acks=1 allows. That needs
 * the broker's lease (node/lease.h), and no change of leader may be under way. */
bool partition_may_acknowledge_alone(const struct partition *p);
/* Like partition_wait_for_hw(), but the wait also succeeds once partition_may_acknowledge_alone() is true.
 * Without a controller, the broker soon goes on without a lease, so a deadline of less than 10 s is put off.
 * With a controller, the wait lasts until the ISR has the records, or this broker has the newest metadata. */
void partition_wait_for_lease(struct partitions *ps, struct partition *p, struct hw_wait *w);
/* Calls w->done when all live replicas have deleted the records before w->last_offset. */
void partition_wait_deleted(struct partitions *ps, struct partition *p, struct hw_wait *w);

/* ---- a leader and its followers (isr.c) ---- */

/* Returns the last leader epoch that this replica has stored in the epoch journal, the node's file of the
 * offsets at which leader epochs begin (followed_epoch.c). The result also has the offset up to which this
 * replica's log is known to equal the log of that epoch's leader. */
struct epoch_end partition_followed_epoch(const struct partition *p);
/* Returns true if this broker ran Apache Kafka up to the leader epoch that partition_followed_epoch()
 * returns. The epoch journal, the node's file of the offsets at which leader epochs begin, then has no such
 * offsets for the replica. */
bool partition_is_written_by_kafka(const struct partition *p);
/* Notes that a follower fetches from `offset`, and so has all records before that offset. This is what raises
 * the high watermark. Returns E_NOT_LEADER_OR_FOLLOWER if that broker has no replica, or if `broker_epoch` is
 * older than the broker's current registration. */
enum err partition_on_follower_fetch(struct partitions *ps, struct partition *p, int32_t replica,
                                     int64_t broker_epoch, int64_t log_start, int64_t offset);
