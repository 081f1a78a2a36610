/* A SQL server's local copy of one table, which serves pull queries, and the thread that keeps the copy up to
 * date with the table's topic. Only cache.c uses this header.
 *
 * 1. A copy belongs to one topic id. A topic without an id gets no copy.
 * 2. When the thread continues after a pause, it keeps the old rows only if the topic has the same id, no
 *    partition has become shorter, and compaction can't have removed a tombstone that the copy hasn't read.
 *    Otherwise the copy is built again.
 * 3. The thread waits for an unavailable cluster, and keeps the rows meanwhile. Any other error ends the
 *    copy.
 * 4. All users share a copy, so the thread decodes with the server's rights. Before the copy shows anything of
 *    a record, the record's schemas are in the topic's own subjects, or else in `foreign_schemas`. A query gets
 *    nothing from the copy unless its user may see all foreign schemas. */
#pragma once
#include "sql/once/copy_file.h"
#include <pthread.h>

#define ONCE_NEVER (INT64_MIN / 2)

struct once_copy {
    struct arena arena;
    const struct sql_source *source;
    struct slice file_name; /* the name of the copy's SQLite file, without the directory and the extension */
    struct sql_cluster *cluster;
    pthread_t thread;
    /* An earlier copy of the table that has ended, but may still have the file open. This copy counts among
     * that copy's `users`. NULL if there is none. */
    struct once_copy *previous;

    atomic_int users;           /* a reference count, which is raised only under the cache's lock */
    atomic_bool has_ended;      /* the copy is no longer handed to new users */
    atomic_bool is_closed;      /* the thread has closed the file */
    atomic_bool is_unavailable; /* the cluster doesn't respond to the thread; `error` has the details */
    _Atomic int64_t used_ms;
    _Atomic int64_t complete_ms; /* the copy has all records that were committed by this time */
    _Atomic int64_t active_ms;   /* when the thread has last made progress */
    _Atomic int64_t records, total;

    /* Guards the fields below. Only the copy's thread changes the file's contents. Other threads never read
     * the file's offsets, and read its rows only once the copy has reached the topic's end (`is_whole`). */
    pthread_mutex_t lock;
    struct once_copy_file file;
    struct sql_error error;
};

/* The main function of the thread that keeps a local copy of a table up to date with the table's topic.
 * `copy` is a struct once_copy. The function runs until that copy has ended. */
void *once_follow_topic(void *copy);
void once_nap(void); /* Sleeps for a moment of real time, so that another thread can work. */
