/* The replicas of one serving loop: their roles, their high watermarks, and the requests that wait for them.
 *
 * Loop:   the serving loop that owns the partitions (node/partition_id.h).
 * Memory: a partition is loaded when it is first used, or at once if it has other replicas. A pointer to it is valid until the callback
 *         returns; a caller that waits keeps its id.
 * Order:  the loop writes all appends of one turn, the pool syncs those that must be on disk, then the loop responds. With acks=all, the
 *         high watermark rises before the response is sent. An append wakes the waiting followers. A rise of the high
 *         watermark wakes the waiting consumers at once, and reaches the followers with their next response.
 * Always: 1. high watermark <= log end; on the leader also log start <= high watermark
 *         2. with log.durable, high watermark <= what is on disk; if it was just set, consumers wait until that holds
 *         3. the high watermark of a partition never moves back while this process leads it */
#pragma once
#include "base/containers/list.h"
#include "base/pool.h"
#include "broker/data/replica/replication.h"
#include "broker/data/replica/traffic_meter.h"
#include "broker/node/partition_id.h"
#include "log/follow.h"
#include "log/log.h"
#include "log/read.h"

struct partitions;
struct partition;

/* ---- start and stop (partitions.c, follow_metadata.c) ---- */

struct partitions *partitions_new(struct serving_loop *owner); /* owner->store exists */
void partitions_on_new_image(struct partitions *ps, const struct published *old, const struct published *now);
/* True once an image shows this process as registered. Older images show what the previous process led. */
bool partitions_registered(const struct partitions *ps);
/* Stops following, and ends all waits for the high watermark: followers can't fetch from a broker that stops, so the stop would
 * otherwise wait for the timeouts of producers. */
void partitions_stop_replication(struct partitions *ps, struct msg *call);
void partitions_close(struct partitions *ps, struct msg *call); /* all logs; after log_storage_stop() */
void partitions_drop(struct partitions *ps);                    /* after its loop has ended */

/* ---- finding a partition (partitions.c) ---- */

/* Loading a partition reads its files, and its first append creates them. The pool does both. So ask partition_is_ready() first, and if
 * it isn't, call partition_prepare(). That returns `call` whether it has succeeded or not: partition_find() has the result,
 * and the log isn't lent at that moment. A partition is also ready if there is nothing to wait for: it is offline, or this broker has no
 * replica of it. */
bool partition_is_ready(struct partitions *ps, const struct partition_id *id, enum partition_use use);
void partition_prepare(struct partitions *ps, const struct partition_id *id, enum partition_use use,
                       struct msg *call);

/* Finds a partition that this node leads. Never waits: one that isn't loaded counts as not led, and the log may be lent (log.h).
 * E_UNKNOWN_TOPIC_OR_PARTITION, E_NOT_LEADER_OR_FOLLOWER, E_KAFKA_STORAGE_ERROR */
enum err partition_find(struct partitions *ps, const struct partition_id *id, struct partition **out);
/* The same, but also finds a partition that this node follows. */
enum err partition_find_replica(struct partitions *ps, const struct partition_id *id, struct partition **out);
struct partition *partition_find_loaded(struct partitions *ps, const struct partition_id *id); /* or NULL */

/* ---- a partition's state (partitions.c) ---- */

const struct partition_id *partition_id(const struct partition *p);
int64_t partition_start(const struct partition *p);       /* the first offset that clients can read */
int64_t partition_local_start(const struct partition *p); /* the first one on this broker's disk */
int64_t partition_end(const struct partition *p);
int64_t partition_synced(const struct partition *p); /* the records before it are on disk */
int64_t partition_size(const struct partition *p);   /* bytes on this broker's disk */
/* The log's purge offset (log/clean/purges.h). */
int64_t partition_purged_below(const struct partition *p);
/* This leader, its followers and the backup all have the records before this offset (purge_wait.c). 0 unless the topic is compacted. */
int64_t partition_copied_below(const struct partition *p);
const struct log_config *partition_settings(const struct partition *p);
const struct epochs *partition_leader_epochs(const struct partition *p);
const struct producers *partition_producers(const struct partition *p);
const struct ranges *partition_damage(const struct partition *p); /* the offsets that it can't serve */
bool partition_is_verified(const struct partition *p);            /* log/manifest.h */
int64_t partition_oldest_transaction_ms(const struct partition *p, int64_t now_ms);
struct log *partition_log(const struct partition *p); /* only for broker/data and for tests */
const struct replication *partition_replication(const struct partition *p); /* role, epochs, ISR */
int64_t partition_hw(const struct partition *p);
/* The last stable offset. Below it no transaction is open and all markers are replicated. Consumers with
 * isolation.level=read_committed read only up to there. */
int64_t partition_last_stable(const struct partition *p);
bool partition_leader_throttled(const struct partition *p); /* by leader.replication.throttled.replicas */
/* True if balancer.bytes.per.second applies to that follower's fetch (move.c). */
bool partition_is_backlog(const struct partition *p, int32_t follower, int64_t offset);
/* Compares the leader epoch that a client sent, or -1, with the partition's.
 * E_FENCED_LEADER_EPOCH: older than ours; E_UNKNOWN_LEADER_EPOCH: newer */
enum err partition_epoch_check(const struct partition *p, int32_t current_leader_epoch);
/* Where the records of a leader epoch end (OffsetForLeaderEpoch). The current epoch counts even if it has no records yet.
 * The result's epoch is -1 if nothing is known. */
struct epoch_end partition_epoch_end(const struct partition *p, int32_t epoch);
/* Compares a follower's claim with this leader's. */
struct follow_answer partition_answer_follower(const struct partition *p, int32_t replica, int64_t offset,
                                               int32_t last_epoch);
/* The records before `offset` were deleted on purpose, so an unverified log that starts there hasn't lost any. */
void partition_note_deleted(struct partition *p, int64_t offset);
int64_t partition_confirmed_start(const struct partition *p); /* as in struct follow_source */
/* True while the log may have lost its first segments, which another replica has. No reader may move on to its start yet. */
bool partition_start_is_unconfirmed(const struct partition *p);
/* True if this leader may tell a client that the partition ends before `offset` (replication.h). If not, waiting fetches are woken
 * when it may. */
bool partition_confirm_end(struct partitions *ps, struct partition *p, int64_t offset, int64_t valid_ms);

/* ---- a leader writes (commit.c) ---- */

/* Appends record batches in the current leader epoch, and sets a->leader_epoch. If a->flush_due is set, a flush has begun. A caller that
 * responds without waiting for the high watermark has to wait for that flush.
 * Errors: those of log_append(). E_KAFKA_STORAGE_ERROR also if damage may hide the producer's last batch. */
enum err partition_append(struct partitions *ps, struct partition *p, struct log_append *a);
/* Call it with the result of each batch of a Produce request, also E_OK. Returns the error for the producer. */
enum err partition_note_produce(struct partition *p, enum err err);
/* How long a producer pauses after such an append, because the disk is behind (storage/back_pressure.h). */
int32_t partition_pause_ms(const struct partition *p, size_t appended);
bool partition_floods_disk(const struct partition *p); /* see write_back_is_flooded_by() */
/* Returns `call`, which may be NULL, when the records that the log has now are on disk, or the sync has failed, or the partition is gone.
 * partition_synced() tells which. Also for followers. */
void partition_flush(struct partitions *ps, struct partition *p, struct msg *call);
/* True if log.durable was just set, and records below the high watermark aren't on disk yet. */
bool partition_awaits_first_flush(const struct partition *p);
/* Deletes the records before `offset`, in all sources. E_OFFSET_OUT_OF_RANGE: it is above the high watermark. */
enum err partition_delete_records(struct partition *p, int64_t offset);

/* The totals that producers and coordinators have appended while this process led the partition. */
struct received {
    uint64_t bytes, records;
};
struct received partition_received(const struct partition *p);
struct traffic partition_traffic(struct partition *p);             /* as a leader or a follower (move.c) */
uint64_t partitions_replicated_bytes(const struct partitions *ps); /* copied from leaders (follower.c) */

/* ---- waiting for the followers (waits.c) ---- */

/* `done` runs once, on this loop: E_OK, E_NOT_ENOUGH_REPLICAS_AFTER_APPEND, E_REQUEST_TIMED_OUT, E_NOT_LEADER_OR_FOLLOWER,
 * E_UNKNOWN_TOPIC_OR_PARTITION (the topic was deleted), E_KAFKA_STORAGE_ERROR. */
struct hw_wait {
    struct list link, all;
    int64_t last_offset;
    int64_t deadline;        /* loop time */
    bool ends_below_min_isr; /* it doesn't wait for replicas to return to the ISR */
    void (*done)(struct hw_wait *w, enum err err);
};
/* Waits until the high watermark has passed w->last_offset, and the offsets of earlier waits. */
void partition_wait_for_hw(struct partitions *ps, struct partition *p, struct hw_wait *w);
/* Waits until all live replicas have deleted the records before w->last_offset. */
void partition_wait_deleted(struct partitions *ps, struct partition *p, struct hw_wait *w);

/* ---- a leader and its followers (isr.c) ---- */

/* The last leader epoch that the replica has stored, and the offset up to which its log is known to be a part of that leader's. */
struct epoch_end partition_followed_epoch(const struct partition *p);
/* True if Kafka has run up to that epoch, so that nothing is stored. */
bool partition_is_written_by_kafka(const struct partition *p);
/* A follower fetches from `offset`, so it has all records before it. This is what raises the high watermark.
 * E_NOT_LEADER_OR_FOLLOWER: it isn't a replica, or that process isn't the registered one any more */
enum err partition_on_follower_fetch(struct partitions *ps, struct partition *p, int32_t replica,
                                     int64_t broker_epoch, int64_t log_start, int64_t offset);
/* Returns the preferred read replica (KIP-392): a live in-sync replica in `rack` that has `offset`, or else this broker. */
int32_t partition_nearest_replica(const struct partitions *ps, const struct partition *p, struct slice rack,
                                  int64_t offset);
