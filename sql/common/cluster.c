/* The calls of cluster.h that are made of its other calls, and so exist only once. */
#include "sql/common/cluster.h"
#include "base/text/text.h"
#include "metadata/topic_name.h"

enum {
    WAIT_MS = 100,           /* between two tries, or two checks for an interruption */
    NEW_TOPIC_MS = 10000,    /* how long a new topic may take to show in the list of topics */
    BROKERS_WAIT_MS = 3000,  /* how long the brokers get to agree on a topic */
    SHARED_REPLICAS_MAX = 3, /* of an own topic that isn't modelled on another topic */
};

bool sql_cluster_await_brokers(struct sql_cluster *c, const char *topic, struct sql_error *e)
{
    struct sql_error failure;

    if (!topic_name_ok(SLICE(topic)))
        return true;
    sql_cluster_limit_waiting(c, BROKERS_WAIT_MS);

    const bool ok = sql_cluster_find_topic_id(c, topic, SQL_ALL_BROKERS, &(struct sql_topic_id){0}, &failure);

    sql_cluster_limit_waiting(c, 0);
    if (ok || failure.retriable)
        return true;
    *e = failure;
    return false;
}

bool sql_cluster_count_needed_partitions(struct sql_cluster *c, const char *topic, int32_t *partitions,
                                         struct sql_error *e)
{
    return sql_cluster_count_partitions(c, topic, partitions, e) &&
           (*partitions > 0 || (sql_cluster_await_brokers(c, topic, e) &&
                                sql_cluster_count_partitions(c, topic, partitions, e)));
}

/* Sets *replicas to the replicas of the topic `like`, or to the most of any topic if `like` is NULL. Each
 * request may go to another broker, which may not know a new topic yet. So this waits for `like`, instead of
 * falling back to the cluster's default, which may be a single replica. */
static bool find_replicas(struct sql_cluster *c, struct heap *heap, const char *like, int32_t *replicas,
                          struct sql_error *e)
{
    const int64_t deadline_ms = sql_cluster_monotonic_ms(c) + NEW_TOPIC_MS;

    *replicas = -1;
    do {
        struct sql_topics all;
        struct arena a;

        arena_init(&a, heap, SIZE_MAX);

        const bool ok = sql_cluster_list_topics(c, &a, &all, e);

        for (int i = 0; ok && i < all.n; i++)
            if (all.v[i].replicas > *replicas && (!like || strcmp(all.v[i].name, like) == 0))
                *replicas = all.v[i].replicas;
        arena_drop(&a);
        if (!ok || !like || *replicas > 0)
            return ok;
        if (!sql_cluster_sleep_until(c, sql_cluster_monotonic_ms(c) + WAIT_MS))
            return sql_fail_interrupted(e);
    } while (sql_cluster_monotonic_ms(c) < deadline_ms);
    sql_fail(e, "there is no topic %s", like);
    e->retriable = true;
    return false;
}

bool sql_cluster_create_own_topic(struct sql_cluster *c, struct arena *a, const char *name, const char *like,
                                  const struct properties *settings, struct sql_error *e)
{
    struct sql_topic topic = {name, 1, -1, .is_shared = !like};
    int32_t partitions;

    if (!sql_cluster_count_partitions(c, name, &partitions, e))
        return false;
    if (partitions > 0)
        return true;
    if (!find_replicas(c, a->heap, like, &topic.replicas, e))
        return false;
    if (!like && topic.replicas > SHARED_REPLICAS_MAX)
        topic.replicas = SHARED_REPLICAS_MAX;
    return sql_cluster_create_topic(c, &topic, settings, e);
}

bool sql_cluster_may_expire_tombstones(struct sql_cluster *c, struct arena *a, const char *topic,
                                       int64_t age_ms, bool *may_expire, struct sql_error *e)
{
    struct properties settings = {0};
    int64_t kept_ms = 24 * 3600 * 1000; /* Kafka's default for delete.retention.ms */

    /* If the settings may not be read, the topic is assumed to be compacted, with the default. */
    if (!sql_cluster_topic_settings(c, topic, a, &settings, e) && !e->is_denied)
        return false;
    (void)slice_int(SLICE(properties_get(&settings, "delete.retention.ms") ?: ""), 0, INT64_MAX, &kept_ms);
    *may_expire =
        strstr(properties_get(&settings, "cleanup.policy") ?: "compact", "compact") && age_ms >= kept_ms;
    return true;
}

bool sql_cluster_list_offsets(struct sql_cluster *c, struct arena *a, const char *topic, int64_t time_ms,
                              struct sql_offsets *out, struct sql_error *e)
{
    *out = (struct sql_offsets){0};
    if (!sql_cluster_count_needed_partitions(c, topic, &out->n, e))
        return false;
    out->v = arena_array(a, *out->v, out->n);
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
        sql_cluster_wait(c, (int)min(left_ms, WAIT_MS));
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

/* This waits only once, and doesn't check the quota again. Otherwise a persistent query that keeps its
 * creator at the quota would stop all statements of that user. */
bool sql_cluster_await_quota(struct sql_cluster *c, struct sql_error *e)
{
    enum { WAIT_MAX_MS = 30000 };
    const int64_t wait_ms = sql_cluster_quota_wait_ms(c);

    if (wait_ms <= WAIT_MAX_MS)
        return wait_ms == 0 || sql_cluster_sleep_until(c, sql_cluster_monotonic_ms(c) + wait_ms) ||
               sql_fail_interrupted(e);
    sql_fail(e, "you have written more than your quota producer_byte_rate allows; try again in %lld s",
             (long long)(wait_ms / 1000 + 1));
    e->retriable = true;
    return false;
}
