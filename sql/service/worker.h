/* The thread of one query. It checks the creator's rights, runs the query, reports on it, and starts it again after any error.
 *
 * Loop: the service's thread calls these functions. */
#pragma once
#include "sql/catalog/catalog.h"
#include "sql/running/task.h"
#include "sql/service/feeders.h"
#include "sql/service/service.h"
#include <pthread.h>

/* What the workers of a service share. */
struct sql_workplace {
    struct heap *heap;
    struct sql_cluster *cluster; /* only to be forked */
    struct sql_service_options options;
    struct sql_reporter *reporter;
    /* When the group was last asked, with the result that all present workers keep their queries. A worker that has failed waits for a later
     * time, so that a process which the group has dropped doesn't fence its successor. */
    _Atomic int64_t confirmed_ms;
};
void sql_workplace_notice(const struct sql_workplace *place, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

struct sql_worker {
    struct sql_output output;
    struct sql_workplace *place;
    struct sql_cluster *cluster; /* interrupt it to end the thread */
    struct arena arena;
    const struct sql_definition *definition;
    struct sql_feeders feeders;
    int64_t version;
    atomic_bool is_paused, has_ended;
    pthread_t thread;

    /* ---- the thread's own ---- */
    struct sql_task *task;
    bool has_rights;
    struct sql_error refusal;
    int64_t rights_due_ms;
};

/* Copies the query and its feeders. */
struct sql_worker *sql_worker_start(struct sql_workplace *place, const struct sql_stored_query *query,
                                    const struct sql_feeders *feeders, struct sql_error *e);

enum sql_farewell {
    SQL_QUERY_MOVES, /* to another worker, which reports from now on */
    SQL_QUERY_STAYS, /* but this process ends */
    SQL_QUERY_ENDS,
};
/* Waits for the thread, and frees the worker. */
void sql_worker_stop(struct sql_worker *w, enum sql_farewell farewell);
