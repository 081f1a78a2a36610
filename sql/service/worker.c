/* The thread that runs one persistent query of a service. */
#include "sql/service/worker.h"
#include "base/reason.h"
#include "base/system/threads.h"
#include "sql/common/disk.h"
#include <stdio.h>

enum { RIGHTS_INTERVAL_MS = 10000, RIGHTS_RETRY_MS = 1000 };

void sql_workplace_notice(const struct sql_workplace *place, const char *fmt, ...)
{
    char text[2048];

    FORMAT_ARGUMENTS(text, fmt);
    if (place->options.notice)
        place->options.notice(place->options.user, text);
}

static void on_notice(struct sql_output *o, const char *text)
{
    sql_workplace_notice(((struct sql_worker *)o)->place, "%s", text);
}

static int64_t now_ms(const struct sql_worker *w)
{
    return sql_cluster_monotonic_ms(w->cluster);
}

/* Sleeps briefly. Returns false if the worker is interrupted. */
static bool rest(const struct sql_worker *w)
{
    return sql_cluster_sleep_until(w->cluster, now_ms(w) + SQL_TASK_PACE_MS);
}

static bool ask_for_rights(const struct sql_worker *w, struct sql_error *e)
{
    const struct sql_service_options *o = &w->place->options;

    if (o->check_rights)
        return o->check_rights(o->user, w->definition, e);
    return !w->definition->creator ||
           sql_fail(e, "only a server with logins can check the rights of its creator");
}

/* Updates w->has_rights, and tells the operator about a new refusal. If the check only fails for now, a query
 * that had the rights keeps them, and the check is repeated soon. */
static void check_rights(struct sql_worker *w)
{
    const int interval_ms = w->place->options.rights_interval_ms ?: RIGHTS_INTERVAL_MS;
    struct sql_error e = {0};
    const bool ok = ask_for_rights(w, &e);
    const bool is_unknown = !ok && e.retriable;

    w->rights_due_ms = now_ms(w) + (is_unknown ? RIGHTS_RETRY_MS : interval_ms);
    if (is_unknown && w->has_rights)
        return;
    if (!ok && (w->has_rights || strcmp(e.message, w->refusal.message) != 0))
        sql_workplace_notice(w->place, "%s: paused: %s", w->definition->id, e.message);
    w->has_rights = ok;
    w->refusal = e;
}

static bool may_run(struct sql_worker *w)
{
    if (w->is_paused)
        return false;
    if (now_ms(w) >= w->rights_due_ms)
        check_rights(w);
    return w->has_rights;
}

/* Lets the query process records, unless it must wait for its creator's quota or for a query that feeds
 * it. */
static enum sql_step take_step(struct sql_worker *w, struct sql_feeder_watch *watch, struct sql_error *e)
{
    const char *feeder;
    char awaited[256];

    if (!sql_disk_check(e))
        return SQL_STEP_FAILED;
    if (sql_cluster_quota_wait_ms(w->cluster) > 0)
        return sql_task_hold(w->task, "its creator's quota producer_byte_rate", e);
    if (!sql_feeder_watch_check(watch, &feeder, e))
        return SQL_STEP_FAILED;
    if (!feeder)
        return sql_task_step(w->task, e);
    snprintf(awaited, sizeof(awaited), "%s to catch up", feeder);
    return sql_task_hold(w->task, awaited, e);
}

/* Starts the query, and runs it. Returns true when the query has to pause or end, and false after an
 * error. */
static bool run_task(struct sql_worker *w, struct sql_error *e)
{
    if (!sql_disk_readmit(w->place->options.state_dir, e))
        return false;

    struct sql_feeder_watch *watch =
        sql_feeder_watch_new(w->place->heap, w->cluster, w->place->options.service_id, &w->feeders);
    enum sql_step step = sql_task_start(w->task, e) ? SQL_STEP_BUSY : SQL_STEP_FAILED;

    while (step != SQL_STEP_FAILED && may_run(w)) {
        step = take_step(w, watch, e);
        if (step == SQL_STEP_IDLE && !rest(w))
            break;
    }
    sql_feeder_watch_drop(watch);
    sql_task_stop(w->task);
    return sql_disk_check(e) && step != SQL_STEP_FAILED; /* An eviction explains a failed write. */
}

/* Reports the query's error, and waits until `delay_ms` after the failure. A query that has moved or was
 * terminated fails too, so the error is reported only once the service has confirmed that this process still
 * has the query. */
static void back_off(struct sql_worker *w, int delay_ms, const struct sql_error *e)
{
    const int64_t failed_ms = now_ms(w);

    do {
        if (!rest(w))
            return;
    } while (w->place->confirmed_ms <= failed_ms);
    sql_workplace_notice(w->place, "%s: %s; trying again in %d s", w->definition->id, e->message,
                         delay_ms / 1000);
    do
        sql_task_report(w->task, SQL_QUERY_ERROR, e->message);
    while (rest(w) && !w->is_paused && now_ms(w) < failed_ms + delay_ms);
}

static void *run_worker(void *arg)
{
    struct sql_worker *w = arg;
    struct sql_error e;
    struct sql_disk_use disk_use;
    int delay_ms = 0;

    sql_disk_begin(&disk_use, w->definition->creator);
    do {
        const int64_t began_ms = now_ms(w);

        if (!may_run(w)) {
            sql_task_report(w->task, SQL_QUERY_PAUSED,
                            w->is_paused || !w->refusal.message[0] ? NULL : w->refusal.message);
        } else if (!run_task(w, &e)) {
            delay_ms = sql_task_next_delay(delay_ms, now_ms(w) - began_ms);
            back_off(w, delay_ms, &e);
        }
    } while (rest(w));
    sql_disk_end(&disk_use);
    w->has_ended = true;
    return NULL;
}

/* Returns true if another query of the file writes to the same topic. That query may have started first, so
 * the topic needn't be empty. */
static bool shares_sink(const struct sql_service_options *o, const struct sql_definition *d)
{
    for (int i = 0; i < o->n_definitions; i++)
        if (o->definitions[i] != d && strcmp(o->definitions[i]->sink->topic, d->sink->topic) == 0)
            return true;
    return false;
}

static void free_worker(struct sql_worker *w)
{
    sql_task_close(w->task);
    sql_cluster_close_fork(w->cluster);
    arena_drop(&w->arena);
    heap_free(w->place->heap, w);
}

struct sql_worker *sql_worker_start(struct sql_workplace *place, const struct sql_stored_query *query,
                                    const struct sql_feeders *feeders, struct sql_error *e)
{
    const struct sql_service_options *o = &place->options;
    struct sql_worker *w = heap_alloc(place->heap, sizeof(*w));

    *w = (struct sql_worker){.output.notice = on_notice,
                             .place = place,
                             .cluster = sql_cluster_fork(place->cluster),
                             .version = query->version,
                             .is_paused = query->is_paused};
    arena_init(&w->arena, place->heap, SIZE_MAX);
    w->definition = sql_definition_copy(&w->arena, query->definition);
    /* The identity has no host, so the query keeps the server's rights in the registry. That is safe: the
     * query's columns are fixed, so it shows nothing of the schemas that it reads. */
    sql_cluster_work_for(w->cluster, (struct sql_identity){.principal = w->definition->creator});
    each_value (feeder, *feeders)
        *vector_add(&w->arena, &w->feeders) = sql_definition_copy(&w->arena, feeder);

    const struct sql_runner runner = {.heap = place->heap,
                                      .cluster = w->cluster,
                                      .output = &w->output,
                                      .service_id = o->service_id,
                                      .state_dir = o->state_dir};
    const struct sql_task_options options = {.owner = sql_owner_new(w->cluster),
                                             .reporter = place->reporter,
                                             .server = o->name,
                                             .is_in_catalog = !o->definitions,
                                             .needs_empty_sink =
                                                 o->definitions && !shares_sink(o, query->definition)};

    w->task = sql_task_new(&runner, w->definition, &options);

    const int error = system_start_thread(&w->thread, run_worker, w);

    if (!error)
        return w;
    sql_fail(e, "can't start a thread for %s: %s", w->definition->id, strerror(error));
    free_worker(w);
    return NULL;
}

void sql_worker_stop(struct sql_worker *w, enum sql_farewell farewell)
{
    sql_cluster_set_interrupted(w->cluster, true);
    pthread_join(w->thread, NULL);
    if (farewell == SQL_QUERY_ENDS)
        sql_reporter_send(w->place->reporter, w->definition->state_topic, NULL);
    else if (farewell == SQL_QUERY_STAYS && !w->is_paused)
        sql_task_report(w->task, SQL_QUERY_WAITING, NULL);
    free_worker(w);
}
