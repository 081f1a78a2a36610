/* A worker is the thread of one persistent query. The thread checks the permissions of the query's creator,
 * runs the query, reports the query's status, and restarts the query after any error.
 *
 * Loop: the service's thread (service.h) calls these functions. */
#pragma once
#include "sql/catalog/catalog.h"
#include "sql/running/task.h"
#include "sql/service/feeders.h"
#include "sql/service/service.h"
#include <pthread.h>

/* What the workers of a service share. */
struct sql_workplace {
    struct heap *heap;
    struct sql_cluster *cluster; /* is used only as the argument of sql_cluster_fork() */
    struct sql_service_options options;
    struct sql_reporter *reporter;
    /* The last time at which the consumer group confirmed that this process keeps all its current queries. A
     * worker that has failed restarts its query only after a newer confirmation. So a process that the group
     * has dropped doesn't fence the query's new owner. */
    _Atomic int64_t confirmed_ms;
};
void sql_workplace_notice(const struct sql_workplace *place, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

struct sql_worker {
    struct sql_output output;
    struct sql_workplace *place;
    struct sql_cluster *cluster; /* interrupting this handle ends the thread */
    struct arena arena;
    const struct sql_definition *definition;
    struct sql_feeders feeders;
    int64_t version;
    atomic_bool is_paused, has_ended;
    pthread_t thread;

    /* ---- only the worker's thread uses the rest ---- */
    struct sql_task *task;
    bool has_rights;
    struct sql_error refusal;
    int64_t rights_due_ms;
};

/* Starts the thread for a query. The worker keeps its own copies of `query` and `feeders`. */
struct sql_worker *sql_worker_start(struct sql_workplace *place, const struct sql_stored_query *query,
                                    const struct sql_feeders *feeders, struct sql_error *e);

/* Why a worker is stopped. */
enum sql_farewell {
    SQL_QUERY_MOVES, /* the query goes to another worker, which reports its status from now on */
    SQL_QUERY_STAYS, /* the query still exists, but this process ends */
    SQL_QUERY_ENDS,
};
/* Waits for the thread, and frees the worker. */
void sql_worker_stop(struct sql_worker *w, enum sql_farewell farewell);
