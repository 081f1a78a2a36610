/* A server's copy of one table, and the thread that keeps the copy in step with the table's topic. Only cache.c uses it.
 *
 * 1. A copy belongs to one topic id. A topic without an id gets no copy.
 * 2. Rows from before a pause count only if the topic has the same id, no partition has become shorter, and compaction can't have removed a
 *    tombstone that the copy hasn't read. Otherwise the copy is built again.
 * 3. The thread waits for an unavailable cluster, and keeps its rows meanwhile. Any other error ends the copy. */
#pragma once
#include "sql/once/copy_file.h"
#include <pthread.h>

#define ONCE_NEVER (INT64_MIN / 2)

struct once_copy {
    struct arena arena;
    const struct sql_source *source;
    struct slice file_name; /* without its directory and its ending */
    struct sql_cluster *cluster;
    pthread_t thread;
    /* An ended copy that may still have the file open; this copy is one of its users. NULL: none. */
    struct once_copy *previous;

    atomic_int users;           /* it rises only under the cache's lock */
    atomic_bool has_ended;      /* it gets no more users */
    atomic_bool is_closed;      /* the thread has closed the file */
    atomic_bool is_unavailable; /* the cluster doesn't respond to the thread; `error` says more */
    _Atomic int64_t used_ms;
    _Atomic int64_t complete_ms; /* the copy has all that was committed by then */
    _Atomic int64_t active_ms;   /* when the thread has last made progress */
    _Atomic int64_t records, total;

    /* For the rest. Only the thread changes the contents. Others read its offsets never, and its rows only while the copy is whole. */
    pthread_mutex_t lock;
    struct once_copy_file file;
    struct sql_error error;
};

void *once_follow_topic(void *copy); /* the thread; it runs until the copy has ended */
void once_nap(void);                 /* lets another thread work for a moment of real time */
