/* The calls of cluster.h that are made of its other calls, and so exist only once. */
#include "tools/sql/common/cluster.h"

enum { WAIT_MS = 100 };

enum sql_read sql_read_record(struct sql_cluster *c, struct sql_reader *reader, struct sql_record *record,
                              struct sql_error *e)
{
    while (!sql_cluster_is_interrupted(c)) {
        const enum sql_read read = sql_reader_next(reader, record, e);

        if (read == SQL_READ_WAIT)
            sql_cluster_wait(c, WAIT_MS);
        else if (read != SQL_READ_CAUGHT_UP)
            return read;
    }
    sql_fail_interrupted(e);
    return SQL_READ_FAILED;
}

bool sql_cluster_sleep_until(struct sql_cluster *c, int64_t monotonic_ms)
{
    while (!sql_cluster_is_interrupted(c)) {
        const int64_t left_ms = monotonic_ms - sql_cluster_monotonic_ms(c);

        if (left_ms <= 0)
            return true;
        sql_cluster_wait(c, left_ms < WAIT_MS ? (int)left_ms : WAIT_MS);
    }
    return false;
}

struct sql_reader *sql_reader_open_whole(struct sql_cluster *c, const char *topic, struct sql_error *e)
{
    struct sql_range range = {0};

    if (!sql_cluster_find_offsets(c, topic, 1, SQL_LOG_START, &range.start, e) ||
        !sql_cluster_find_offsets(c, topic, 1, SQL_LAST_STABLE, &range.end, e))
        return NULL;
    return sql_reader_open(c, topic, &range, 1, e);
}

struct sql_writer *sql_writer_open(struct sql_cluster *c, const char *transactional_id, struct sql_error *e)
{
    return sql_writer_open_limited(c, transactional_id, SQL_BATCH_BYTES, e);
}
