/* sql/common/cluster.h in memory, for the unit tests and the fuzzer.
 *
 * The seed decides how readers interleave partitions, when they have to wait, and how late commit markers arrive. Time passes only in
 * sql_cluster_wait(), and by 1 ms for each hundred records read. Tests may read and set the fields of the struct.
 *
 * A fork has only its own `interrupted` and `limit_ms`; all else is in `root`, behind a lock that each function takes. A wait of a fork takes a real
 * millisecond, moves the clock by at most 10 ms, and calls no `on_idle`. */
#pragma once
#include "sql/common/cluster.h"
#include "tests/check.h"
#include <pthread.h>

#define MEMORY_START_MS 1798452000000 /* 2026-12-28T10:00Z */

struct memory_record {
    struct sql_record record;
    struct memory_transaction *transaction; /* NULL: none */
};
struct memory_partition {
    VECTOR(struct memory_record);
    int64_t start, end;        /* raise `start` to delete records, and `end` to leave a gap in the offsets */
    VECTOR(int64_t) compacted; /* the offsets that memory_compact() has removed */
    bool repeats_last; /* the next reader at the end gets the last record again, as from a faulty broker */
};
struct memory_topic {
    const char *name;
    struct uuid id;
    bool is_restored;
    int hidden_from_count; /* until listed_from_ms, the topic has no partitions in this count and in later ones. 0: none */
    int counts;
    int32_t replicas;
    struct properties settings;
    VECTOR(struct memory_partition) partitions;
    int64_t records_read;
    int64_t listed_from_ms; /* 0: always */
    bool is_deleted;
    bool denies_reading, denies_writing;
};

struct sql_cluster {
    int64_t now_ms;
    atomic_bool interrupted;
    bool has_payer;
    int64_t over_quota_until_ms;    /* for all payers */
    int64_t checks_until_interrupt; /* this many calls of sql_cluster_is_interrupted() set it; 0: none do */
    /* sql_cluster_wait() calls this when the readers have nothing left to read. It may append records or set `interrupted`.
     * NULL: the tenth such wait in a row sets `interrupted`. Clear `interrupted` before the next statement. */
    void (*on_idle)(struct sql_cluster *c);
    /* Comes in each call that can fail; in a commit, both before and after it takes effect. False fails the call with a retriable
     * error. While `interrupted` is set, these calls fail too. */
    bool (*on_call)(struct sql_cluster *c, const char *function);
    void *user;
    int64_t calls, failing_call; /* the call with this number fails, too; the first is 1 */
    size_t record_bytes_max;     /* writers refuse larger records */
    int64_t listing_delay_ms;    /* lists lack a new topic for so long, like those of a broker that lags */
    int64_t records_read, readers_opened;

    /* ---- memory_cluster.c's own ---- */
    struct sql_cluster *root; /* itself, unless it is a fork */
    pthread_mutex_t lock;
    VECTOR(struct sql_membership *) members;
    struct heap *heap;
    struct arena arena;
    struct test_random random;
    VECTOR(struct memory_topic *) topics;
    VECTOR(struct sql_writer *) writers;
    VECTOR(struct memory_transaction *) ended; /* the last one of each id */
    struct memory_registry *registry;          /* in the arena */
    bool reader_was_delayed;
    int idle_waits, limit_ms;
};

struct sql_cluster *memory_cluster_new(struct heap *heap, uint64_t seed);
void memory_cluster_drop(struct sql_cluster *c);

/* Declares `name` as the root of a handle, and holds its lock until the end of the block. */
#define MEMORY_LOCK(name, handle)                                                                            \
    struct sql_cluster *name __attribute__((unused, cleanup(memory_unlock))) = memory_lock(handle)
struct sql_cluster *memory_lock(struct sql_cluster *handle);
void memory_unlock(struct sql_cluster **root);
/* Counts a call that can fail, and decides whether it does. */
bool memory_call_succeeds(struct sql_cluster *handle, const char *function, struct sql_error *e);

/* Creates the topic, or adds partitions to it. */
struct memory_topic *memory_create_topic(struct sql_cluster *c, const char *name, int32_t partitions);
struct memory_topic *memory_find_topic(struct sql_cluster *c, const char *name); /* NULL: there is none */

/* These functions append a copy, and return its offset. A partition or timestamp of -1 is chosen as by sql_writer_send(). */
int64_t memory_append_record(struct sql_cluster *c, const char *topic, const struct sql_record *record);
int64_t memory_append(struct sql_cluster *c, const char *topic, int32_t partition, int64_t timestamp,
                      const char *key, const char *value); /* NULL is null */

/* Keeps the last record of each key, up to the first open transaction. */
void memory_compact(struct sql_cluster *c, const char *topic, bool remove_tombstones);
bool memory_is_committed(const struct memory_record *r);
