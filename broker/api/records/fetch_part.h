/* One partition of a fetch, and the two kinds of readers: consumers (fetch_consumer.c) and followers (fetch_follower.c).
 * Loop: fetch_set.h says when a part belongs to the request's loop, and when to its partition's. */
#pragma once
#include "broker/data/replica/watchers.h"
#include "broker/request/held_files.h"
#include "broker/request/request.h"
#include "proto/schema/Fetch.h"

/* The records that a read has found. */
struct fetch_records {
    struct log_range range;
    struct held_files *held_in;
    struct aborted_list aborted; /* for read_committed */
    bool may_be_purged;          /* for a follower: log/clean/purges.h */
    int64_t purged_below;        /* likewise */
    bool is_search;    /* `range` isn't the records yet, but what the log needs in memory to find them */
    bool is_throttled; /* they count against leader.replication.throttled.rate */
    bool is_backlog;   /* they count against balancer.bytes.per.second */
    size_t len;        /* how much of the range the response has */
};

struct fetch_part {
    /* What the reader asks for. */
    struct slice topic;     /* empty from version 13 on */
    struct partition_id id; /* before version 13, with the id that the topic had at the last lookup */
    int32_t leader_epoch, last_fetched_epoch, max_bytes;
    int64_t offset;
    int64_t own_start; /* where the follower's log starts */
    int64_t synced;    /* how far the follower's log is on its disk; -1: it doesn't say */
    int64_t known_hw;  /* the high watermark that the follower knows; INT64_MAX: it doesn't say */
    bool owes_epoch;   /* the follower hasn't stored the leader's epoch, and acknowledges nothing yet */

    /* What the last read has found. */
    struct fetch_records *records; /* NULL: none */
    int64_t hw, last_stable, log_start;
    int64_t copied_below;       /* partition_copied_below(); -1: the reader doesn't get it */
    struct epoch_end diverging; /* epoch -1: none */
    int32_t nearest;            /* the replica that the consumer should read from; -1: this one */
    enum err err;
    bool has_reached_epoch; /* which the follower owes */
    bool is_refused;        /* `err` is from the request's loop, and the partition isn't read */
    bool is_idle; /* another read would find nothing new until the partition or the request changes */

    /* For fetch_set.c. */
    uint32_t warmed;           /* the pool has read this many bytes from `offset` on into memory */
    struct fetch_job *job;     /* the pool is at it now */
    struct fetch_shard *shard; /* NULL: its loop isn't known yet */
    struct list active;        /* in fetch_set.active, or in no list */
    struct list in_shard;
    struct watch watch;
};

/* The sum of what the reads of some parts have found. */
struct fetch_found {
    int64_t bytes, aborted_rows;
    int ranges, searches;
    bool has_remote; /* records are being downloaded from the bucket */
    bool is_urgent;  /* the reader must get its response now, even with less than min.bytes */
};

/* The sender of a request, and what it asks of all partitions. */
struct fetch_reader {
    const struct fetch_kind *kind;
    int32_t replica; /* -1: a consumer */
    int64_t replica_epoch;
    bool is_broker; /* a follower that has CLUSTER_ACTION */
    bool runs_weir; /* a follower that knows weir's own fields */
    bool reads_committed;
    bool may_read_followers;  /* KIP-392 */
    bool is_malformed;        /* max.bytes is negative, or the isolation level unknown */
    struct held_files *files; /* NULL: a follower */
    uint64_t user;            /* of a consumer */
    struct slice rack;
    int64_t min_bytes, max_bytes;
    int64_t deadline;            /* loop time at which max.wait is over */
    struct stopwatch *stopwatch; /* the request's; only for its loop */
};

/* One read of a partition, on its loop. */
struct fetch_read {
    const struct fetch_reader *reader;
    struct serving_loop *owner;
    struct partition *partition;
    struct fetch_part *part;
    struct fetch_found *found; /* so far, on this loop */
    bool is_first;             /* the request has just arrived, as opposed to having waited */
};

struct fetch_kind {
    enum watch_kind watches;
    /* On the request's loop. */
    void (*begin)(struct request *r, struct fetch_reader *reader); /* completes the reader */
    bool (*authorize)(struct request *r, const struct fetch_reader *reader, struct slice topic);
    /* Counts a response against quotas and throttles. false: it must go without records. */
    bool (*charge)(struct request *r, int64_t bytes, int64_t throttled_bytes, int64_t backlog_bytes);
    /* On the partition's loop, after the checks of fetch_part_read(). */
    enum err (*read)(const struct fetch_read *read);
};
extern const struct fetch_kind fetch_by_consumer, fetch_by_follower;

/* Lowers a consumer's max.bytes to fetch.max.bytes, and to what its quota allows at once. */
int64_t fetch_consumer_max_bytes(const struct request *r, int64_t asked);
/* True if leaders send consumers to followers: replica.selector.class is set. */
bool fetch_selects_replicas(const struct serving_loop *owner);

/* Sets up a zeroed part. */
void fetch_part_init(struct fetch_part *part, struct slice topic, struct uuid topic_id, int32_t index);
void fetch_part_ask(struct fetch_part *part, const struct FetchRequest_FetchPartition *in);
bool fetch_parts_share_topic(const struct fetch_part *a, const struct fetch_part *b);
/* Sets everything that a read finds. `err` is the result of looking for read->partition. If part->err is E_PENDING then, read
 * again after partition_prepare(). */
void fetch_part_read(const struct fetch_read *read, enum err err);
/* For a kind's read(): finds the records from the part's offset up to `up_to`, but about `max_bytes` at most. */
enum err fetch_part_find_records(const struct fetch_read *read, int64_t up_to, int64_t max_bytes);
/* Frees the part's records, if it has any, and takes them out of `found`. */
void fetch_part_drop_records(struct fetch_part *part, struct heap *heap, struct fetch_found *found);
