/* Writes and reads the topic that has the status reports of persistent queries. */
#include "sql/running/reporter.h"
#include <pthread.h>

struct sql_reporter {
    pthread_mutex_t lock;
    struct sql_cluster *cluster;
    struct arena scratch;
    const char *service_id;
    struct sql_writer *writer; /* NULL before the first report, and after a failure */
    int64_t retry_ms;          /* After a failure, reports are dropped until this time. */
};

/* The newest segment isn't compacted, and each reader reads all of it, so segments are as small as Kafka
 * allows. The topic has no retention, so that a report which nobody renews stays. */
bool sql_reports_create_topic(struct sql_cluster *c, struct arena *a, const char *service_id,
                              struct sql_error *e)
{
    struct property settings[] = {{.name = "cleanup.policy", .value = "compact"},
                                  {.name = "segment.bytes", .value = "1048576"}};

    return sql_cluster_create_own_topic(c, a, sql_report_topic(a, service_id), NULL,
                                        &(struct properties){.v = settings, .n = 2}, e);
}

bool sql_reports_read(struct sql_cluster *c, struct arena *a, const char *service_id, struct sql_reports *out,
                      struct sql_error *e)
{
    const char *topic = sql_report_topic(a, service_id);
    struct sql_record record;
    enum sql_read read;
    int32_t partitions;
    struct map latest;

    *out = (struct sql_reports){0};
    if (!sql_cluster_count_partitions(c, topic, &partitions, e))
        return false;
    if (partitions == 0)
        return true;

    struct sql_reader *reader = sql_reader_open_whole(c, topic, e);
    if (!reader)
        return false;
    map_init(&latest, a->heap, sql_cluster_random(c));
    while ((read = sql_read_record(c, reader, &record, e)) == SQL_READ_RECORD)
        sql_reports_add(&latest, record.key, record.value);
    sql_reader_close(reader);
    *out = sql_reports_finish(&latest, a, sql_cluster_wall_ms(c));
    return read == SQL_READ_END;
}

struct sql_reporter *sql_reporter_new(struct heap *heap, struct sql_cluster *c, const char *service_id)
{
    struct sql_reporter *r = heap_alloc(heap, sizeof(*r));

    *r = (struct sql_reporter){.lock = PTHREAD_MUTEX_INITIALIZER, .cluster = c, .service_id = service_id};
    arena_init(&r->scratch, heap, SIZE_MAX);
    return r;
}

void sql_reporter_drop(struct sql_reporter *r)
{
    struct heap *heap = r->scratch.heap;
    struct sql_error ignored;

    if (r->writer)
        (void)sql_writer_commit(r->writer, &ignored);
    sql_writer_close(r->writer);
    arena_drop(&r->scratch);
    heap_free(heap, r);
}

static bool send_record(struct sql_reporter *r, const struct sql_record *record)
{
    struct sql_error ignored;

    arena_reset(&r->scratch);
    if (!r->writer && sql_reports_create_topic(r->cluster, &r->scratch, r->service_id, &ignored))
        r->writer = sql_writer_open(r->cluster, NULL, &ignored);
    return r->writer &&
           sql_writer_send(r->writer, sql_report_topic(&r->scratch, r->service_id), record, &ignored);
}

void sql_reporter_send_record(struct sql_reporter *r, const char *key, struct slice value)
{
    const struct sql_record record = {.timestamp = -1, .key = SLICE(key), .value = value};

    pthread_mutex_lock(&r->lock);
    if (sql_cluster_monotonic_ms(r->cluster) >= r->retry_ms && !send_record(r, &record)) {
        sql_writer_close(r->writer);
        r->writer = NULL;
        r->retry_ms = sql_cluster_monotonic_ms(r->cluster) + SQL_REPORT_INTERVAL_MS;
    }
    pthread_mutex_unlock(&r->lock);
}

void sql_reporter_send(struct sql_reporter *r, const char *state_topic, const struct sql_report *report)
{
    struct bytes value = {.heap = r->scratch.heap};

    if (report)
        sql_report_save(&value, report);
    sql_reporter_send_record(r, state_topic, bytes_slice(&value));
    bytes_drop(&value);
}
