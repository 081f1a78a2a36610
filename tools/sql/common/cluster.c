/* The calls of cluster.h that are made of its other calls, and so exist only once. */
#include "tools/sql/common/cluster.h"

enum { WAIT_MS = 100, SHARED_REPLICAS_MAX = 3 };

bool sql_cluster_create_own_topic(struct sql_cluster *c, struct arena *a, const char *name, const char *like,
                                  const struct properties *settings, struct sql_error *e)
{
    struct sql_topic topic = {name, 1, -1};
    struct sql_topics all;
    int32_t partitions;

    if (!sql_cluster_count_partitions(c, name, &partitions, e))
        return false;
    if (partitions > 0)
        return true;
    if (!sql_cluster_list_topics(c, a, &all, e))
        return false;
    for (int i = 0; i < all.n; i++)
        if (all.v[i].replicas > topic.replicas && (!like || strcmp(all.v[i].name, like) == 0))
            topic.replicas = all.v[i].replicas;
    if (!like && topic.replicas > SHARED_REPLICAS_MAX)
        topic.replicas = SHARED_REPLICAS_MAX;
    return sql_cluster_create_topic(c, &topic, settings, e);
}

bool sql_cluster_list_offsets(struct sql_cluster *c, struct arena *a, const char *topic, int64_t time_ms,
                              struct sql_offsets *out, struct sql_error *e)
{
    *out = (struct sql_offsets){0};
    if (!sql_cluster_count_partitions(c, topic, &out->n, e))
        return false;
    out->v = arena_alloc(a, out->n * sizeof(*out->v));
    if (out->n > 0 && !sql_cluster_find_offsets(c, topic, out->n, time_ms, out->v, e))
        return false;
    for (int i = 0; i < out->n; i++)
        out->sum += out->v[i];
    return true;
}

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
