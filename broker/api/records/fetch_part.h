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
    /* For a follower: true if compaction may have removed tombstones or markers from the range
     * (log/clean/purges.h). */
    bool may_be_purged;
    /* For a follower: the offset from which on the leader's log lacks no tombstone or marker. */
    int64_t purged_below;
    /* If true, `range` isn't the records yet. It is the bytes that must be in the page cache before the log
     * can find the records. */
    bool is_search;
    bool is_throttled; /* true if the records count against leader.replication.throttled.rate */
    bool is_backlog;   /* true if the records count against balancer.bytes.per.second */
    size_t len;        /* how many bytes of the range go into the response */
};

struct fetch_part {
    /* What the reader asks for. */
    struct slice topic; /* the topic's name; empty from Fetch version 13 on, which names topics by id */
    /* Before Fetch version 13, the topic id is the one that the topic's name had at the last lookup. */
    struct partition_id id;
    int32_t leader_epoch, last_fetched_epoch, max_bytes;
    int64_t offset;
    int64_t own_start; /* the follower's log start offset */
    /* The offset up to which the follower has synced its log to its disk; -1 if the request doesn't say. */
    int64_t synced;
    int64_t known_hw; /* the high watermark that the follower knows; INT64_MAX if the request doesn't say */
    /* True if the follower hasn't stored the leader's epoch on its disk yet, so that its fetch acknowledges
     * nothing. */
    bool owes_epoch;

    /* What the last read has found. */
    struct fetch_records *records; /* NULL if the read has found no records */
    int64_t hw, last_stable, log_start;
    /* The offset up to which all replicas and the backup have copied a compacted log; -1 if this reader isn't
     * told. */
    int64_t copied_below;
    /* Where the reader's log diverges from this log; the epoch is -1 if it doesn't diverge. */
    struct epoch_end diverging;
    /* The replica that the consumer should read from (KIP-392); -1 for this replica. */
    int32_t nearest;
    enum err err;
    /* True if a follower with `owes_epoch` has reached the start of the leader's epoch. */
    bool has_reached_epoch;
    bool is_refused; /* true if the request's loop has set `err`, so that the partition isn't read */
    bool is_idle; /* true if another read would find nothing new until the partition or the request changes */

    /* For fetch_set.c. */
    /* How many bytes from `offset` on the thread pool has read into the page cache. */
    uint32_t warmed;
    /* The thread pool's job that is reading this part's range now, if there is one. */
    struct fetch_job *job;
    /* The parts on the loop that owns this partition; NULL while that loop isn't known. */
    struct fetch_shard *shard;
    struct list active; /* in fetch_set.active, or in no list */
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
    bool is_broker; /* true for a follower that has the right CLUSTER_ACTION */
    bool runs_weir; /* true for a follower that runs weir, and so knows weir's own fields of Fetch */
    bool reads_committed;
    bool may_read_followers;  /* true if the consumer can read from a follower (KIP-392) */
    bool is_malformed;        /* true if max.bytes is negative, or if the isolation level is unknown */
    struct held_files *files; /* counts the files that a consumer's fetches keep open; NULL for a follower */
    uint64_t user;            /* the consumer's user */
    struct slice rack;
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
    struct fetch_found *found; /* the totals of what the fetch has found on this loop so far */
    /* True if the request has just arrived; false if it has waited and reads again. */
    bool is_first;
};

struct fetch_kind {
    enum watch_kind watches;
    /* begin(), authorize() and charge() run on the request's loop. */
    /* Fills in the fields of `reader` that depend on the kind of reader. */
    void (*begin)(struct request *r, struct fetch_reader *reader);
    bool (*authorize)(struct request *r, const struct fetch_reader *reader, struct slice topic);
    /* Counts a response against the quotas and throttles. Returns false if the response must be sent without
     * its records. */
    bool (*charge)(struct request *r, int64_t bytes, int64_t throttled_bytes, int64_t backlog_bytes);
    /* Reads one partition. Runs on the partition's loop, after the checks of fetch_part_read(). */
    enum err (*read)(const struct fetch_read *read);
};
extern const struct fetch_kind fetch_by_consumer, fetch_by_follower;

/* Returns the max.bytes that a consumer has asked for, lowered to fetch.max.bytes and to what the consumer's
 * quota allows at once. */
int64_t fetch_consumer_max_bytes(const struct request *r, int64_t asked);
/* Returns true if leaders redirect consumers to followers (KIP-392), because replica.selector.class is
 * set. */
bool fetch_selects_replicas(const struct serving_loop *owner);

/* Initializes a part, which must be zeroed. */
void fetch_part_init(struct fetch_part *part, struct slice topic, struct uuid topic_id, int32_t index);
void fetch_part_ask(struct fetch_part *part, const struct FetchRequest_FetchPartition *in);
bool fetch_parts_share_topic(const struct fetch_part *a, const struct fetch_part *b);
/* Reads one partition of a fetch, and stores the results in read->part. `err` is the result of the caller's
 * lookup of read->partition. If part->err is E_PENDING afterwards, call partition_prepare() and then read
 * again. */
void fetch_part_read(const struct fetch_read *read, enum err err);
/* Finds the records from the part's fetch offset up to the offset `up_to`, but at most about `max_bytes`, and
 * stores them in part->records. For use in fetch_kind.read(). */
enum err fetch_part_find_records(const struct fetch_read *read, int64_t up_to, int64_t max_bytes);
/* Frees the part's records, if it has any, and subtracts them from the totals in `found`. */
void fetch_part_drop_records(struct fetch_part *part, struct heap *heap, struct fetch_found *found);
