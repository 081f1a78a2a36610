/* Reads one partition for a Fetch request. A "part" is one partition of a fetch: what the request asks of the
 * partition, and what the last read has found. The "reader" is the sender of the request. There are two kinds
 * of readers: consumers (fetch_consumer.c) and followers (fetch_follower.c).
 * Loop: fetch_set.h says when a part belongs to the request's loop, and when to its partition's loop. */
#pragma once
#include "broker/data/replica/watchers.h"
#include "broker/request/held_files.h"
#include "broker/request/request.h"
#include "proto/schema/Fetch.h"

/* The records that a read of one partition has found, as a range of a file. */
struct fetch_records {
    struct log_range range;
    struct held_files *held_in;
    /* The aborted transactions in the range, for a consumer with read_committed. */
    struct aborted_list aborted;
    /* For a follower: compaction may have removed tombstones and transaction markers from the leader's log
     * below this offset, but has removed none from this offset on. */
    int64_t purged_below;
    /* If true, `range` isn't the records yet. Instead it is the bytes that the log must search to find the
     * records, and that must first be loaded into the page cache. */
    bool is_search;
    bool is_throttled; /* true if the records count against leader.replication.throttled.rate */
    /* True if the records count against balancer.bytes.per.second, because they are old records that a
     * follower copies for a move of the balancer. */
    bool is_backlog;
    size_t len; /* how many bytes of the range go into the response */
};

struct fetch_part {
    /* The fields from here to `owes_epoch` say what the Fetch request asks of this partition. */
    struct slice topic; /* the topic's name; empty from Fetch version 13 on, which names topics by id */
    /* The topic's id and the partition's number. Before Fetch version 13 a request has only the topic's name,
     * so this is the id that the name had at the last lookup. */
    struct partition_id id;
    int32_t leader_epoch, last_fetched_epoch, max_bytes;
    int64_t offset;
    int64_t own_start; /* the follower's log start offset */
    /* The offset up to which the follower has synced its log to its disk; -1 if the request doesn't say. */
    int64_t synced;
    int64_t known_hw;   /* the high watermark that the follower knows; INT64_MAX if the request doesn't say */
    bool lacks_space;   /* true if the follower's disk has no room for this topic (replica/floods.h) */
    bool has_consumers; /* true if consumers read the partition from the follower */
    /* True if the follower hasn't stored the leader's epoch on its disk yet. Until it has, its fetch offset
     * doesn't count as an acknowledgement of records. */
    bool owes_epoch;

    /* The fields from here to `is_idle` have the result of the last read of this partition. */
    struct fetch_records *records; /* NULL if the read has found no records */
    int64_t hw, last_stable, log_start;
    /* The offset up to which all replicas and the backup have copied a compacted log. -1 if the response
     * doesn't report that offset to this fetcher. */
    int64_t copied_below;
    /* Where the fetcher's log diverges from this broker's log. The epoch is -1 if the logs don't diverge. */
    struct epoch_end diverging;
    /* The replica that the consumer should read from (KIP-392); -1 for this replica. */
    int32_t nearest;
    enum err err;
    /* True if a follower that hasn't stored the leader's epoch yet (`owes_epoch`) is in the ISR, and has all
     * records of earlier epochs. The response then tells the follower that it may store the epoch. */
    bool has_reached_epoch;
    /* True if the request's checks have refused this partition and set `err`, so that the partition isn't
     * read. */
    bool is_refused;
    bool is_idle; /* true if another read would find nothing new until the partition or the request changes */

    /* The remaining fields are for fetch_set.c. */
    /* How many bytes from `offset` on the thread pool has read into the page cache. */
    uint32_t warmed;
    /* The thread pool's job that is loading this partition's records from the disk now, or NULL. */
    struct fetch_job *job;
    /* The group of the fetch's partitions that the same event loop owns as this partition. NULL while that
     * loop isn't known. */
    struct fetch_shard *shard;
    /* The node in the list of partitions that may go into the next response (fetch_set.active), or in no
     * list. */
    struct list active;
    struct list in_shard;
    struct watch watch;
};

/* The totals of what the reads of several partitions of a fetch have found. */
struct fetch_found {
    int64_t bytes, aborted_rows;
    int ranges, searches;
    bool has_remote; /* true if records are being downloaded from tiered storage */
    bool is_urgent;  /* true if the response must be sent now, even with less than min.bytes */
};

/* The sender of a Fetch request, which is a consumer or a follower, and the request's fields that apply to
 * all its partitions. */
struct fetch_reader {
    const struct fetch_kind *kind;
    int32_t replica; /* the follower's broker id; -1 for a consumer */
    int64_t replica_epoch;
    bool is_broker;         /* true for a follower that has the right CLUSTER_ACTION */
    bool runs_weir;         /* true for a follower that runs weir, and so knows weir's own fields of Fetch */
    bool reports_consumers; /* true for a follower that fills in fetch_part.has_consumers */
    bool reads_committed;
    bool may_read_followers;  /* true if the consumer can read from a follower (KIP-392) */
    bool follows_redirects;   /* true if the consumer's library is one that is redirected by its address */
    bool is_malformed;        /* true if max.bytes is negative, or if the isolation level is unknown */
    struct held_files *files; /* counts the files that a consumer's fetches keep open; NULL for a follower */
    uint64_t user;            /* The consumer's user, as a hash from request_user_hash(). */
    struct slice rack; /* the consumer's rack; empty if the consumer is never sent to another replica */
    struct addr peer;
    int64_t min_bytes, max_bytes;
    int64_t deadline;            /* the time, by the loop's clock, at which max.wait is over */
    struct stopwatch *stopwatch; /* the request's stopwatch, which only the request's loop may use */
};

/* The arguments for one read of one partition of a fetch. The read runs on the loop that owns the
 * partition. */
struct fetch_read {
    const struct fetch_reader *reader;
    struct serving_loop *owner;
    struct partition *partition;
    struct fetch_part *part;
    /* The totals of what the fetch has found so far in the partitions of this event loop. */
    struct fetch_found *found;
    /* True if the request has just arrived; false if it has waited and reads again. */
    bool is_first;
};

struct fetch_kind {
    enum watch_kind watches;
    /* begin(), authorize() and charge() run on the event loop that has received the request. */
    /* Fills in the fields of `reader` that differ between a consumer and a follower. */
    void (*begin)(struct request *r, struct fetch_reader *reader);
    bool (*authorize)(struct request *r, const struct fetch_reader *reader, struct slice topic);
    /* Counts a response against the quotas and throttles. Returns false if the response must be sent without
     * its records. */
    bool (*charge)(struct request *r, int64_t bytes, int64_t throttled_bytes, int64_t backlog_bytes);
    /* Reads one partition. It runs on the event loop that owns the partition, after the checks of
     * fetch_part_read(). */
    enum err (*read)(const struct fetch_read *read);
};
extern const struct fetch_kind fetch_by_consumer, fetch_by_follower;

/* Returns the max.bytes that a consumer has asked for, lowered to fetch.max.bytes and to what the consumer's
 * quota allows at once. */
int64_t fetch_consumer_max_bytes(const struct request *r, int64_t asked);
/* Returns true if setting client.rack.ranges would make leaders redirect the sender of this Fetch. */
bool fetch_consumer_is_movable(const struct request *r);
bool fetch_has_replica_selector(const struct config *config); /* true if replica.selector.class is set */

/* Initializes `part`, which is the state of one partition in a fetch. `part` must be zeroed before. */
void fetch_part_init(struct fetch_part *part, struct slice topic, struct uuid topic_id, int32_t index);
void fetch_part_ask(struct fetch_part *part, const struct FetchRequest_FetchPartition *in);
bool fetch_parts_share_topic(const struct fetch_part *a, const struct fetch_part *b);
/* Reads one partition of a fetch, and stores the results in read->part. `err` is the result of the caller's
 * lookup of read->partition. If part->err is E_PENDING afterwards, the partition's log isn't ready for
 * reading: call partition_prepare(), and read again when that has completed. */
void fetch_part_read(const struct fetch_read *read, enum err err);
/* Finds the partition's records from the fetch offset up to the offset `up_to`, but at most about
 * `max_bytes`, and stores their file range in read->part->records. This is a helper for the implementations
 * of fetch_kind.read(). */
enum err fetch_part_find_records(const struct fetch_read *read, int64_t up_to, int64_t max_bytes);
/* Frees the records that were found for this partition of a fetch, if there are any, and subtracts them from
 * the totals in `found`. */
void fetch_part_drop_records(struct fetch_part *part, struct heap *heap, struct fetch_found *found);
