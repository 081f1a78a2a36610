/* Creates and removes what a query of the catalog has in the cluster. */
#include "sql/running/reporter.h"
#include "sql/running/store.h"
#include "sql/service/service.h"

static void send_report(struct heap *heap, struct sql_cluster *c, const char *service_id,
                        const char *state_topic, const struct sql_report *report)
{
    struct sql_reporter *reporter = sql_reporter_new(heap, c, service_id);

    sql_reporter_send(reporter, state_topic, report);
    sql_reporter_drop(reporter);
}

/* Puts the positions at which a new query will start into its first report, so that its lag is known before
 * it runs. */
static bool find_positions(struct sql_cluster *c, struct arena *a, const struct sql_definition *d,
                           struct sql_report *report, struct sql_error *e)
{
    for (int i = 0; i < d->inputs.n; i++) {
        struct sql_offsets starts;

        if (!sql_cluster_list_offsets(c, a, d->inputs.v[i]->topic, SQL_LOG_START, &starts, e))
            return false;
        each (start, d->starts)
            if (start->input == i && start->at.partition < starts.n)
                starts.sum += start->at.offset - starts.v[start->at.partition];
        *vector_add(a, &report->inputs) = (struct sql_report_input){d->inputs.v[i]->topic, starts.sum};
    }
    return true;
}

bool sql_service_prepare_query(struct heap *heap, struct sql_cluster *cluster, const char *service_id,
                               const struct sql_definition *d, struct sql_error *e)
{
    struct sql_report report = {
        .id = d->id, .state = SQL_QUERY_WAITING, .time_ms = sql_cluster_wall_ms(cluster), .lag = -1};
    struct arena a;

    arena_init(&a, heap, SIZE_MAX);

    const bool ok = find_positions(cluster, &a, d, &report, e) &&
                    sql_store_create_topic(cluster, &a, d->state_topic, d->sink->topic, e);

    if (ok)
        send_report(heap, cluster, service_id, d->state_topic, &report);
    arena_drop(&a);
    return ok;
}

/* Once the state's topic is deleted, no transaction of the query can get its checkpoint. Opening a producer
 * with the query's transactional id then aborts the open transaction, which would hold up the readers of the
 * results. */
bool sql_service_remove_query(struct heap *heap, struct sql_cluster *cluster, const char *service_id,
                              const struct sql_definition *d, struct sql_error *e)
{
    send_report(heap, cluster, service_id, d->state_topic, NULL);
    if (!sql_cluster_delete_topic(cluster, d->state_topic, e))
        return false;

    struct sql_writer *fence = sql_writer_open(cluster, d->state_topic, e);
    if (!fence)
        return false;
    sql_writer_close(fence);
    return true;
}
