/* Stores the state of a persistent query so that each input record counts exactly once, even across crashes.
 * The state is the rows of a cache (flow/cache.h). The rows are kept in a compacted topic, and in a local
 * SQLite file that saves reading the whole topic at a start.
 *
 * 1. The topic is the authoritative state. Changed rows reach the topic in the same Kafka transaction as the
 *    results that the caller has sent to `writer`.
 * 2. Each such transaction ends with a *checkpoint*: a record with a checksum of all rows.
 * 3. The file is only a copy, and is written seldom. The file names a checkpoint, and has each row as it was
 *    at that checkpoint or a later one. sql_store_open() applies the topic's records from that checkpoint on.
 *    It uses the file only if the rows then match the checksum of the last checkpoint. So it doesn't matter
 *    where the file comes from, or what has happened to it.
 * 4. sql_store_open() fences all other writers, commits an *owner record* that names this process, and reads
 *    the topic up to that record. By then, every earlier transaction is committed or aborted.
 * 5. Kafka reports a transaction's timeout as fencing, so a fenced process opens the store again. The process
 *    gives up only if it finds, after its own owner record, the owner record of a process that started later.
 *    So of two competing processes, exactly one remains. A process to which the SQL servers' consumer group
 *    has assigned the query never gives up.
 *
 * Order:  open, any number of commits, close; then the store may be opened again. After an error, the store
 *         must be closed. */
#pragma once
#include "sql/common/cluster.h"
#include "sql/flow/cache.h"
#include "sql/types/output.h"

/* Turns off SQLite's memory statistics, for which each allocation would take a lock that all threads share.
 * Also lets SQLite count its files (common/disk.h). Call it before the process first uses SQLite. */
void sql_configure_sqlite(void);

/* Identifies a process that runs a query. */
struct sql_owner {
    char text[40];
};
struct sql_owner sql_owner_new(struct sql_cluster *cluster);

struct sql_store {
    /* The caller sets the fields from here to `batch_bytes`, and zeroes the others. */
    struct sql_cluster *cluster;
    struct sql_output *output; /* gets notices for the user */
    const char *topic;         /* the state's topic; its name is also the transactional id */
    /* A sentence for error messages, which tells the user how to start the query over. */
    const char *advice;
    const char *directory; /* the directory of the SQLite file; NULL for a temporary file */
    struct sql_owner owner;
    bool is_assigned;
    int32_t batch_bytes; /* the limit on the size of the writer's batches */

    /* The cache of the state's rows, and the transactional producer. Both are valid while the store is
     * open. */
    struct sql_cache rows;
    struct sql_writer *writer;

    /* `was_owner`: this process has opened the store before. `has_successor`: a process that started later
     * has taken the query over. Both flags keep their values when the store is closed. */
    bool was_owner, has_successor;

    /* ---- store.c's own ---- */
    enum {
        SQL_STORE_CLOSED,
        SQL_STORE_OPEN,
        SQL_STORE_IN_DOUBT /* while the store opens or commits, and after either has failed */
    } state;
    sqlite3 *db;   /* always has an open SQLite transaction */
    bool has_sent; /* a row has been sent to the topic since the last commit */
    /* Offsets in the state's topic: of the last checkpoint (the record with a checksum that ends each
     * transaction), and of the checkpoint up to which the SQLite file is up to date. */
    int64_t checkpoint_offset, file_offset;
    int64_t file_ms; /* when the SQLite file was last committed */
    /* The offset of the first record in which this process declared itself the owner. */
    int64_t first_owner_offset;
    /* The offset in the state's topic at which to resume looking for a record with which another process has
     * taken the query over. No such record can be at a lower offset. */
    int64_t unseen_offset;
};

bool sql_store_create_topic(struct sql_cluster *cluster, struct arena *a, const char *topic,
                            const char *results_topic, struct sql_error *e);
bool sql_store_open(struct sql_store *s, struct sql_error *e);
/* Closes the store, and discards the changes that aren't committed. The store may be closed already. */
void sql_store_close(struct sql_store *s);

/* sql_store_get() reads, and sql_store_put() writes, a text value that the caller keeps in the query's state
 * for its own purposes. The key must begin with '#'. A NULL value means that there is no such row. */
bool sql_store_get(struct sql_store *s, struct arena *a, const char *key, const char **value,
                   struct sql_error *e);
bool sql_store_put(struct sql_store *s, const char *key, const char *value, struct sql_error *e);

/* Gets the value of the first row that was ever committed to the state's topic, if that row has this key. The
 * row must be one that never changes. The store needn't be open, and the call fences no writer. */
bool sql_store_peek(struct sql_store *s, struct arena *a, const char *key, const char **value,
                    struct sql_error *e);

bool sql_store_has_changes(const struct sql_store *s);
bool sql_store_commit(struct sql_store *s, struct sql_error *e);
/* Writes the local SQLite file if that is due. Call it often, but only while the store has no uncommitted
 * changes, because the write may take seconds. */
bool sql_store_update_file(struct sql_store *s, struct sql_error *e);
/* Fails if another process has opened the store. A process that has nothing to commit wouldn't notice that
 * otherwise. */
bool sql_store_check_owner(struct sql_store *s, struct sql_error *e);

/* Fails with the given reason why the query can never continue, and adds the store's `advice` on how to start
 * over. */
bool sql_store_fail_for_good(const struct sql_store *s, struct sql_error *e, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
