/* The state of a persistent query: the rows of a cache (cache.h), in a compacted topic and in an SQLite file.
 *
 * 1. The topic is the state. Changed rows reach it in the same Kafka transaction as the results that the caller has sent to `writer`.
 * 2. Each such transaction ends with a checkpoint, which has a checksum of all rows.
 * 3. The file is a copy, and is written seldom. It names a checkpoint, and has each row as it was there or at a later checkpoint.
 *    sql_store_open() adds the records from that checkpoint on, and uses the file only if it then has the checksum of the last one. So it
 *    doesn't matter where the file comes from, or what has happened to it.
 * 4. sql_store_open() fences all other writers, commits an owner record, and reads up to that record. No earlier transaction is
 *    undecided then.
 * 5. Kafka reports a transaction's timeout as fencing, so a fenced process opens the store again. It gives up only if it finds, after its
 *    own owner record, that of a process which started later. So exactly one of two processes remains. A process
 *    to which a group has assigned the query never gives up.
 *
 * Order:  open, any number of commits, close, and again. After an error the store must be closed. */
#pragma once
#include "sql/common/cluster.h"
#include "sql/flow/cache.h"
#include "sql/types/output.h"

/* Call it before the process first uses SQLite. Otherwise each of its allocations takes a lock that all threads share. */
void sql_configure_sqlite(void);

/* Names a process. */
struct sql_owner {
    char text[40];
};
struct sql_owner sql_owner_new(struct sql_cluster *cluster);

struct sql_store {
    /* The caller sets these fields, and zeroes the others. */
    struct sql_cluster *cluster;
    struct sql_output *output; /* for notices */
    const char *topic;         /* also the transactional id */
    const char *advice;        /* a sentence that says how to start over */
    const char *directory;     /* of the file; NULL: the file is temporary */
    struct sql_owner owner;
    bool is_assigned;
    int32_t batch_bytes; /* for the writer */

    /* These are valid while the store is open. */
    struct sql_cache rows;
    struct sql_writer *writer;

    bool was_owner, has_successor; /* these outlast a close */

    /* ---- store.c's own ---- */
    enum {
        SQL_STORE_CLOSED,
        SQL_STORE_OPEN,
        SQL_STORE_IN_DOUBT /* while it opens or commits, and if that fails */
    } state;
    sqlite3 *db;                            /* always in a transaction */
    bool has_sent;                          /* a row, since the last commit */
    int64_t checkpoint_offset, file_offset; /* of the last checkpoint, and of the one that the file names */
    int64_t file_ms;                        /* when the file was committed */
    int64_t first_owner_offset;             /* of this process's first owner record */
    int64_t unseen_offset;                  /* another owner record can only be here or later */
};

bool sql_store_create_topic(struct sql_cluster *cluster, struct arena *a, const char *topic,
                            const char *results_topic, struct sql_error *e);
bool sql_store_open(struct sql_store *s, struct sql_error *e);
void sql_store_close(struct sql_store *s); /* discards what isn't committed; a closed store is fine */

/* These functions are for rows of text whose key begins with '#'. A value of NULL means that there is no such row. */
bool sql_store_get(struct sql_store *s, struct arena *a, const char *key, const char **value,
                   struct sql_error *e);
bool sql_store_put(struct sql_store *s, const char *key, const char *value, struct sql_error *e);

/* Gets the first row that was ever committed, if it has this key and never changes. The store may be closed, and no writer is fenced. */
bool sql_store_peek(struct sql_store *s, struct arena *a, const char *key, const char **value,
                    struct sql_error *e);

bool sql_store_has_changes(const struct sql_store *s);
bool sql_store_commit(struct sql_store *s, struct sql_error *e);
/* Writes the file if that is due. Call it often, while the store has no changes: it may take seconds. */
bool sql_store_update_file(struct sql_store *s, struct sql_error *e);
/* Fails if another process has opened the store. A process that has nothing to commit doesn't notice that otherwise. */
bool sql_store_check_owner(struct sql_store *s, struct sql_error *e);

/* Fails with this reason why the query can't continue, and says how to start over. */
bool sql_store_fail_for_good(const struct sql_store *s, struct sql_error *e, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
