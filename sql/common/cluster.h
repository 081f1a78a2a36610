/* The interface through which the SQL engine uses a Kafka cluster and the clock. Like base/io.h, the
 * interface has two implementations: on librdkafka in weir-console, and in memory for the unit tests. A
 * `struct sql_cluster` is called a *handle*.
 *
 * Loop:   one thread for each handle. A function that takes a `struct sql_error` may block, but fails soon
 *         after the user interrupts it.
 * Always: readers see only committed records. No function creates a topic as a side effect; only
 *         sql_cluster_create_topic() creates topics. */
#pragma once
#include "base/containers/vector.h"
#include "base/text/properties.h"
#include "proto/uuid.h"
#include "sql/common/error.h"

struct sql_cluster;

int64_t sql_cluster_wall_ms(struct sql_cluster *c);
int64_t sql_cluster_monotonic_ms(struct sql_cluster *c);
bool sql_cluster_is_interrupted(struct sql_cluster *c); /* Returns true after Ctrl-C. The call is cheap. */

uint64_t sql_cluster_random(struct sql_cluster *c);

/* Returns a *fork*: a new handle to the same cluster, with the same login, for use by another thread. Any
 * thread may call this function, and the call is cheap. Ctrl-C doesn't interrupt a fork. Close the fork
 * before `c`. */
struct sql_cluster *sql_cluster_fork(struct sql_cluster *c);
/* Frees a handle from sql_cluster_fork(). `fork` may be NULL. */
void sql_cluster_close_fork(struct sql_cluster *fork);
/* With `is_interrupted`, wakes the handle's thread and makes its blocking calls fail. With false, lets the
 * handle work again. Any thread may call this function. */
void sql_cluster_set_interrupted(struct sql_cluster *c, bool is_interrupted);
/* From now on, the handle waits at most `limit_ms` for an unavailable broker. 0 restores the timeout that the
 * user has configured. */
void sql_cluster_limit_waiting(struct sql_cluster *c, int limit_ms);

/* ---- a server's work for its callers ---- */

struct sql_identity {
    const char *principal; /* such as User:alice */
    const char *host;      /* the user's IP address; NULL if the address isn't known */
};
/* Lets a SQL server charge its work to the user `who`. From now on, that user's memory account and quotas
 * (metadata/payer.h) are charged for the topics and schemas that the handle creates, and for the records of
 * the readers and writers that the handle opens. Only reading the SQL service's internal topics is still
 * charged to the server.
 * If `who` has a host, the schema registry also allows only what that user may do. If `who` has no principal,
 * the server is charged. The strings are copied. */
void sql_cluster_work_for(struct sql_cluster *c, struct sql_identity who);
/* Returns how long the user of sql_cluster_work_for() must pause writing, because the writers of all handles
 * together have exceeded that user's producer_byte_rate. A writer never pauses by itself, so a quota never
 * makes a transaction time out. */
int64_t sql_cluster_quota_wait_ms(struct sql_cluster *c);
/* Sleeps for the time that sql_cluster_quota_wait_ms() returns. Fails at once if that time is more than 30
 * s. */
bool sql_cluster_await_quota(struct sql_cluster *c, struct sql_error *e);

/* ---- topics ---- */

struct sql_topic {
    const char *name;
    int32_t partitions, replicas;
    /* Only for creating the topic: all users of the SQL server use the topic, so it is charged to the
     * server's account. */
    bool is_shared;
};
struct sql_topics {
    VECTOR(struct sql_topic);
};
/* Lists the topics that the user may see, sorted by name. */
bool sql_cluster_list_topics(struct sql_cluster *c, struct arena *a, struct sql_topics *out,
                             struct sql_error *e);
/* Sets *partitions to the topic's number of partitions, or to 0 if there is no such topic. */
bool sql_cluster_count_partitions(struct sql_cluster *c, const char *topic, int32_t *partitions,
                                  struct sql_error *e);
struct sql_topic_id {
    struct uuid uuid;
    /* True if `weir restore`, which gives a topic a new id, may have created this topic; false if it
     * certainly hasn't. */
    bool may_be_restored;
};
/* Which brokers sql_cluster_find_topic_id() asks for a topic's id. The id is zero if there is no such topic,
 * or if the cluster reports no topic ids.
 * A single broker's metadata may be out of date, so SQL_ALL_BROKERS waits until all live brokers agree. After
 * that, no live broker serves an earlier topic of the same name. */
enum sql_brokers { SQL_ANY_BROKER, SQL_ALL_BROKERS };
bool sql_cluster_find_topic_id(struct sql_cluster *c, const char *topic, enum sql_brokers asked,
                               struct sql_topic_id *id, struct sql_error *e);
/* Waits until all live brokers agree on whether the topic exists, and on its id. That matters for a new
 * topic, because each request may go to another broker, which may not know the topic yet. A broker that is
 * down delays the call, but doesn't fail it. As a side effect, the call cancels any time limit that
 * sql_cluster_limit_waiting() has set. */
bool sql_cluster_await_brokers(struct sql_cluster *c, const char *topic, struct sql_error *e);
/* Sets *partitions to the number of partitions of a topic that the caller expects to exist. If the broker
 * that is asked doesn't know the topic, the function waits up to 3 s for all live brokers to agree on whether
 * the topic exists, and asks again. *partitions is 0 if the topic is still unknown then. */
bool sql_cluster_count_needed_partitions(struct sql_cluster *c, const char *topic, int32_t *partitions,
                                         struct sql_error *e);
/* Creates a topic. Also succeeds if the topic exists already. If `topic->replicas` is -1, the cluster's
 * default applies. */
bool sql_cluster_create_topic(struct sql_cluster *c, const struct sql_topic *topic,
                              const struct properties *settings, struct sql_error *e);
/* Creates an internal topic with one partition, and with the replication factor of the topic named `like`. If
 * `like` is NULL, the new topic is charged to the server (`is_shared`), and gets the highest replication
 * factor that any topic has, but at most three. */
bool sql_cluster_create_own_topic(struct sql_cluster *c, struct arena *a, const char *name, const char *like,
                                  const struct properties *settings, struct sql_error *e);

/* Deletes a topic. Also succeeds if the topic doesn't exist. */
bool sql_cluster_delete_topic(struct sql_cluster *c, const char *topic, struct sql_error *e);
bool sql_cluster_topic_settings(struct sql_cluster *c, const char *topic, struct arena *a,
                                struct properties *out, struct sql_error *e);
/* Sets *may_expire to whether compaction may have removed a tombstone that is at most `age_ms` old. If so, a
 * reader that was last up to date `age_ms` ago may miss the tombstone, and keep a deleted key.
 * If the user may not read the topic's settings, the function assumes a compacted topic with Kafka's default
 * delete.retention.ms. */
bool sql_cluster_may_expire_tombstones(struct sql_cluster *c, struct arena *a, const char *topic,
                                       int64_t age_ms, bool *may_expire, struct sql_error *e);

enum { SQL_LAST_STABLE = -1, SQL_LOG_START = -2 };
/* Looks up one offset in each of the topic's `partitions`, and stores it in offsets[partition]. `time_ms`
 * says which offset: SQL_LAST_STABLE, SQL_LOG_START or a timestamp. For a timestamp, the result is the offset
 * of the first record at or after that time, or -1 if there is no such record. */
bool sql_cluster_find_offsets(struct sql_cluster *c, const char *topic, int32_t partitions, int64_t time_ms,
                              int64_t *offsets, struct sql_error *e);
/* One offset for each partition of a topic, and the sum of these offsets. sql_cluster_list_offsets() finds
 * them as sql_cluster_find_offsets() does. For a topic that doesn't exist, the list is empty. */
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
    /* The record has more than the 100,000 headers that librdkafka parses; `n_headers` is then 0. */
    bool has_unreadable_headers;
};

#define SQL_NO_END INT64_MAX
/* The offsets of a partition from `start` up to, but not including, `end`. The range may be empty. */
struct sql_range {
    int32_t partition;
    int64_t start, end;
};
/* Sets *has_all to whether the partition's log still has every offset of the range. An ordinary reader can't
 * tell, because it also skips transaction markers and aborted records. So this function fetches the range
 * itself. *has_all is false if the user's connection settings don't allow such a fetch. */
bool sql_cluster_has_all_offsets(struct sql_cluster *c, const char *topic, struct sql_range range,
                                 bool *has_all, struct sql_error *e);

enum sql_read {
    SQL_READ_RECORD,
    /* The reader has reached the current end of a partition that it follows without an end offset
     * (SQL_NO_END). No record is returned: only the record's `partition` and `offset` (the next offset to
     * read) are set. */
    SQL_READ_CAUGHT_UP,
    SQL_READ_WAIT,   /* nothing has arrived yet: call sql_cluster_wait() */
    SQL_READ_END,    /* all ranges have been read */
    SQL_READ_FAILED, /* an error, for example because records of a range were deleted before they were read */
};

/* A reader consumes ranges of offsets from different partitions of one topic. Each partition's records come
 * in order, but the partitions may be interleaved in any way. Several readers may read the same partition. If
 * the ranges have no end, the reader waits for unavailable brokers for ever. */
struct sql_reader;
struct sql_reader *sql_reader_open(struct sql_cluster *c, const char *topic, const struct sql_range *ranges,
                                   int n_ranges, struct sql_error *e);
/* Opens a reader for all records that a topic with a single partition has now. */
struct sql_reader *sql_reader_open_whole(struct sql_cluster *c, const char *topic, struct sql_error *e);
/* Gets the next record, and never waits. The record's bytes are valid until the next call. */
enum sql_read sql_reader_next(struct sql_reader *r, struct sql_record *out, struct sql_error *e);
/* Like sql_reader_next(), but waits for a record. Returns SQL_READ_RECORD, SQL_READ_END or
 * SQL_READ_FAILED. */
enum sql_read sql_read_record(struct sql_cluster *c, struct sql_reader *reader, struct sql_record *record,
                              struct sql_error *e);
/* Pauses or resumes the reading of one partition, whose range must have no end. Records that were prefetched
 * are fetched again later. */
void sql_reader_set_paused(struct sql_reader *r, int32_t partition, bool is_paused);
void sql_reader_close(struct sql_reader *r); /* Frees the reader. `r` may be NULL. */
/* Waits until something may have arrived for a reader that has returned SQL_READ_WAIT, or for at most
 * `wait_ms`. */
void sql_cluster_wait(struct sql_cluster *c, int wait_ms);
/* Sleeps until the monotonic clock shows `monotonic_ms`. Returns false if the sleep was interrupted. */
bool sql_cluster_sleep_until(struct sql_cluster *c, int64_t monotonic_ms);

/* ---- writing ---- */

struct sql_offset {
    int32_t partition;
    int64_t offset;
};

/* Returns the partition that Kafka's Java producer chooses for this key. */
int32_t sql_partition_of_key(struct slice key, int32_t partitions);

/* A writer is a Kafka producer. With a transactional id, the writer fences all earlier writers of that id,
 * and writes in transactions. With a NULL id, the writer uses no transactions.
 * After an error, the writer can only be closed. Being fenced counts as a retriable error, because a
 * transaction's timeout looks the same. */
struct sql_writer;
struct sql_writer *sql_writer_open(struct sql_cluster *c, const char *transactional_id, struct sql_error *e);
/* The usual limit on the size of a writer's batches. sql_writer_open_limited() takes another limit, for a
 * topic whose max.message.bytes may be smaller. A record above the limit is sent as a batch of its own. */
enum { SQL_BATCH_BYTES = 256 * 1024 };
struct sql_writer *sql_writer_open_limited(struct sql_cluster *c, const char *transactional_id,
                                           int32_t batch_bytes, struct sql_error *e);
/* Sends a copy of the record. If the record's partition is -1, the key decides, as in Kafka's Java producer.
 * If the timestamp is -1, the current time is used. */
bool sql_writer_send(struct sql_writer *w, const char *topic, const struct sql_record *record,
                     struct sql_error *e);
/* Waits until all sent records are acknowledged, and commits their transaction. After an error, the
 * transaction may or may not be committed. */
bool sql_writer_commit(struct sql_writer *w, struct sql_error *e);
/* Returns the partition and offset of the record of the last sql_writer_send(). Call it after a commit. */
struct sql_offset sql_writer_last_written(const struct sql_writer *w);
void sql_writer_close(struct sql_writer *w); /* Aborts an open transaction. `w` may be NULL. */
/* The producer of a closed writer may be kept for the same user's next writer. This function closes one kept
 * producer that has been unused for two minutes, if there is one. A server calls it several times a second,
 * so that users who have left cost nothing. */
void sql_cluster_expire_producer(struct sql_cluster *c);

/* ---- groups ---- */

/* Membership in a consumer group, which sql_group_join() joins in the background. Kafka requires a member to
 * subscribe to an existing topic, but the member never reads that topic. The group drops a member about six
 * seconds after its process dies. The strings given to sql_group_join() must outlive the membership. */
struct sql_membership;
struct sql_membership *sql_group_join(struct sql_cluster *c, const char *group, const char *topic,
                                      const char *name, struct sql_error *e);
/* Keeps this process a member of its consumer group, and must be called every second. After an error, call
 * sql_group_leave(). */
bool sql_group_stay(struct sql_membership *m, struct sql_error *e);
/* Leaves the consumer group, and frees the membership. `m` may be NULL. */
void sql_group_leave(struct sql_membership *m);

struct sql_members {
    VECTOR(const char *);
};
/* Lists the names of the group's members, in any order. A member that has just rejoined may be listed
 * twice. */
bool sql_group_list_members(struct sql_cluster *c, const char *group, struct arena *a,
                            struct sql_members *out, struct sql_error *e);
