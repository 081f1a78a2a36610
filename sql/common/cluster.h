/* All that SQL needs from a Kafka cluster, and the clock. Like base/io.h, it exists twice: on librdkafka in weir-console, and in memory
 * in the unit tests.
 *
 * Loop:   one thread for each handle. A call with a `struct sql_error` may block, but fails soon after the user interrupts it.
 * Always: readers see committed records only. No call creates a topic, except sql_cluster_create_topic(). */
#pragma once
#include "base/containers/vector.h"
#include "base/text/properties.h"
#include "proto/uuid.h"
#include "sql/common/error.h"

struct sql_cluster;

int64_t sql_cluster_wall_ms(struct sql_cluster *c);
int64_t sql_cluster_monotonic_ms(struct sql_cluster *c);
bool sql_cluster_is_interrupted(struct sql_cluster *c); /* true after Ctrl-C; cheap */

uint64_t sql_cluster_random(struct sql_cluster *c);

/* Returns a handle for another thread, with the same login. Any thread may call this, and it is cheap. Ctrl-C doesn't interrupt a fork.
 * Close it before `c`. */
struct sql_cluster *sql_cluster_fork(struct sql_cluster *c);
void sql_cluster_close_fork(struct sql_cluster *fork); /* NULL is fine */
/* Interrupts one handle and wakes it, or lets it work again. Any thread may call this. */
void sql_cluster_set_interrupted(struct sql_cluster *c, bool is_interrupted);
/* From now on, the handle waits only so long for an unavailable broker. 0: as long as the user has chosen. */
void sql_cluster_limit_waiting(struct sql_cluster *c, int limit_ms);

/* ---- a server's work for its callers ---- */

struct sql_identity {
    const char *principal; /* such as User:alice */
    const char *host;      /* an IP address; NULL: it isn't known */
};
/* From now on, that user pays for the topics and schemas that the handle creates, and for the records of the readers and writers that it
 * opens: they count in that user's account and quotas (metadata/payer.h). Only reading the service's own topics stays the server's cost.
 * With a host, the registry also allows only what that user may do. No principal: the server pays. The texts are copied. */
void sql_cluster_work_for(struct sql_cluster *c, struct sql_identity who);
/* How long that user must write nothing, because the writers of any handle have exceeded its producer_byte_rate. No writer waits by itself,
 * so a quota never ends a transaction. */
int64_t sql_cluster_quota_wait_ms(struct sql_cluster *c);
/* Waits that long, but fails at once if it is more than 30 s. */
bool sql_cluster_await_quota(struct sql_cluster *c, struct sql_error *e);

/* ---- topics ---- */

struct sql_topic {
    const char *name;
    int32_t partitions, replicas;
    bool is_shared; /* for its creation: all callers use it, so the server pays for it */
};
struct sql_topics {
    VECTOR(struct sql_topic);
};
/* Lists the topics that the user may see, sorted by name. */
bool sql_cluster_list_topics(struct sql_cluster *c, struct arena *a, struct sql_topics *out,
                             struct sql_error *e);
/* Sets *partitions to 0 if there is no such topic. */
bool sql_cluster_count_partitions(struct sql_cluster *c, const char *topic, int32_t *partitions,
                                  struct sql_error *e);
struct sql_topic_id {
    struct uuid uuid;
    bool may_be_restored; /* `weir restore` gives a topic a new id. False: it hasn't made this topic */
};
/* The id is zero if there is no such topic, or if the cluster tells no ids. A broker may lag, so SQL_ALL_BROKERS waits until all that are
 * alive agree. None of them serves an earlier topic of that name afterwards. */
enum sql_brokers { SQL_ANY_BROKER, SQL_ALL_BROKERS };
bool sql_cluster_find_topic_id(struct sql_cluster *c, const char *topic, enum sql_brokers asked,
                               struct sql_topic_id *id, struct sql_error *e);
/* Succeeds if the topic exists already. replicas -1: the cluster's default. */
bool sql_cluster_create_topic(struct sql_cluster *c, const struct sql_topic *topic,
                              const struct properties *settings, struct sql_error *e);
/* Creates a topic with one partition, and as many replicas as the topic `like`. NULL: it is shared, and has as
 * many as any topic has, up to three. */
bool sql_cluster_create_own_topic(struct sql_cluster *c, struct arena *a, const char *name, const char *like,
                                  const struct properties *settings, struct sql_error *e);

/* It may be gone already. */
bool sql_cluster_delete_topic(struct sql_cluster *c, const char *topic, struct sql_error *e);
bool sql_cluster_topic_settings(struct sql_cluster *c, const char *topic, struct arena *a,
                                struct properties *out, struct sql_error *e);
/* Tells whether compaction may have removed a tombstone that is up to `age_ms` old. A reader that had all records so long ago may then keep
 * a deleted key. For a user who may not read the topic's settings, the topic is compacted, with Kafka's default delete.retention.ms. */
bool sql_cluster_may_expire_tombstones(struct sql_cluster *c, struct arena *a, const char *topic,
                                       int64_t age_ms, bool *may_expire, struct sql_error *e);

enum { SQL_LAST_STABLE = -1, SQL_LOG_START = -2 };
/* Finds one of these two offsets, or the first with a timestamp of `time_ms` or later (-1: there is none), in each partition. */
bool sql_cluster_find_offsets(struct sql_cluster *c, const char *topic, int32_t partitions, int64_t time_ms,
                              int64_t *offsets, struct sql_error *e);
/* The same, for all partitions. A topic that doesn't exist has none. */
struct sql_offsets {
    int64_t *v;
    int32_t n;
    int64_t sum;
};
bool sql_cluster_list_offsets(struct sql_cluster *c, struct arena *a, const char *topic, int64_t time_ms,
                              struct sql_offsets *out, struct sql_error *e);

/* ---- reading ---- */

struct sql_header {
    struct slice name, value;
};
struct sql_record {
    int32_t partition;
    int64_t offset, timestamp;
    struct slice key, value;
    const struct sql_header *headers;
    int n_headers;
    bool has_unreadable_headers; /* librdkafka parses at most 100,000; `n_headers` is then 0 */
};

#define SQL_NO_END INT64_MAX
/* The offsets of a partition from `start` to before `end`. It may be empty. */
struct sql_range {
    int32_t partition;
    int64_t start, end;
};
/* Tells whether the log still has each offset of the range. A reader can't tell that, because it also skips the markers of transactions and
 * aborted records. This fetches the range. *has_all is false if that is impossible with the user's connection settings. */
bool sql_cluster_has_all_offsets(struct sql_cluster *c, const char *topic, struct sql_range range,
                                 bool *has_all, struct sql_error *e);

enum sql_read {
    SQL_READ_RECORD,
    SQL_READ_CAUGHT_UP, /* a range without an end has no more records now; only `partition` and the next `offset` are set */
    SQL_READ_WAIT,   /* nothing has arrived yet: call sql_cluster_wait() */
    SQL_READ_END,    /* all ranges have been read */
    SQL_READ_FAILED, /* also if records of a range were deleted before they were read */
};

/* Reads ranges of different partitions of one topic: each in order, but interleaved in any way. Several readers may read the same
 * partition. If the ranges have no end, the reader waits for unavailable brokers for ever. */
struct sql_reader;
struct sql_reader *sql_reader_open(struct sql_cluster *c, const char *topic, const struct sql_range *ranges,
                                   int n_ranges, struct sql_error *e);
/* Reads what a topic with one partition has now. */
struct sql_reader *sql_reader_open_whole(struct sql_cluster *c, const char *topic, struct sql_error *e);
/* Never waits. The record's bytes are valid until the next call. */
enum sql_read sql_reader_next(struct sql_reader *r, struct sql_record *out, struct sql_error *e);
/* The same, but it waits. Returns RECORD, END or FAILED. */
enum sql_read sql_read_record(struct sql_cluster *c, struct sql_reader *reader, struct sql_record *record,
                              struct sql_error *e);
/* Holds back a range without an end, or continues it. What was fetched ahead is fetched again. */
void sql_reader_set_paused(struct sql_reader *r, int32_t partition, bool is_paused);
void sql_reader_close(struct sql_reader *r); /* NULL is fine */
/* Waits until something may have arrived for a reader that has returned SQL_READ_WAIT, or for at most `wait_ms`. */
void sql_cluster_wait(struct sql_cluster *c, int wait_ms);
bool sql_cluster_sleep_until(struct sql_cluster *c, int64_t monotonic_ms); /* false: it was interrupted */

/* ---- writing ---- */

struct sql_offset {
    int32_t partition;
    int64_t offset;
};

int32_t sql_partition_of_key(struct slice key, int32_t partitions); /* as Java's producer chooses it */

/* With a transactional id, the writer fences all earlier writers of that id, and writes in transactions. NULL: no transactions.
 * After an error it can only be closed. Being fenced is a retriable error, because a transaction's timeout looks the same. */
struct sql_writer;
struct sql_writer *sql_writer_open(struct sql_cluster *c, const char *transactional_id, struct sql_error *e);
/* The same, for a topic whose max.message.bytes may be less than SQL_BATCH_BYTES. A larger record is a batch of its own. */
enum { SQL_BATCH_BYTES = 256 * 1024 };
struct sql_writer *sql_writer_open_limited(struct sql_cluster *c, const char *transactional_id,
                                           int32_t batch_bytes, struct sql_error *e);
/* Copies the record. partition -1: by the key, as Java's producer chooses it. timestamp -1: now. */
bool sql_writer_send(struct sql_writer *w, const char *topic, const struct sql_record *record,
                     struct sql_error *e);
/* Waits until all records are acknowledged, and commits their transaction. After an error, it may or may not have committed. */
bool sql_writer_commit(struct sql_writer *w, struct sql_error *e);
/* After a commit: where the record of the last sql_writer_send() is. */
struct sql_offset sql_writer_last_written(const struct sql_writer *w);
void sql_writer_close(struct sql_writer *w); /* aborts an open transaction; NULL is fine */

/* ---- groups ---- */

/* Joins a consumer group in the background. A member must subscribe to a topic that exists, but doesn't read it. The group drops it about six
 * seconds after its death. The texts must outlive the membership. */
struct sql_membership;
struct sql_membership *sql_group_join(struct sql_cluster *c, const char *group, const char *topic,
                                      const char *name, struct sql_error *e);
/* Call it every second; after an error, leave. */
bool sql_group_stay(struct sql_membership *m, struct sql_error *e);
void sql_group_leave(struct sql_membership *m); /* NULL is fine */

struct sql_members {
    VECTOR(const char *);
};
/* Lists the names, in any order. That of a member which has just joined again may come twice. */
bool sql_group_list_members(struct sql_cluster *c, const char *group, struct arena *a,
                            struct sql_members *out, struct sql_error *e);
