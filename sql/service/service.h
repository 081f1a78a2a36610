/* This process's share of the persistent queries of a service id.
 *
 * The members of a consumer group share the queries (assignment.h), and take over those of a member that leaves or dies. Each query runs on a thread
 * of its own, and is tried again after any error.
 *
 * Loop:   any one thread starts and stops a service. Its own threads use forks of the cluster, block all signals, and call the hooks, also
 *         several at once.
 * Always: results are exact even while two members believe that a query is theirs, because its store has only one writer. */
#pragma once
#include "sql/once/query.h"
#include "sql/running/definition.h"

/* All that the options point to must outlive the service. */
struct sql_service_options {
    const char *service_id;
    const char *name;                    /* of this process, for people: "host:8088" */
    const char *state_dir;               /* NULL: temporary files */
    struct sql_table_cache *table_cache; /* the service tells it about the catalog; NULL: none */
    bool is_prompt;                      /* it gets queries only while no server lives */
    /* The queries of a file, which it shares with the servers that have the same ones. NULL: those of the catalog. */
    const struct sql_definition *const *definitions;
    int n_definitions;

    void *user;
    /* Checks the rights of a query's creator, before the query starts and then periodically. After a retriable error a running query goes
     * on. Any other error pauses it with that reason, until a check succeeds. NULL: queries that have a creator stay paused. */
    bool (*check_rights)(void *user, const struct sql_definition *d, struct sql_error *e);
    int rights_interval_ms;                       /* 0: ten seconds */
    void (*notice)(void *user, const char *text); /* a line for the operator; NULL: none */
};

struct sql_service;
/* Returns at once. The service waits for an unavailable cluster. NULL: no thread could be started. */
struct sql_service *sql_service_start(struct heap *heap, struct sql_cluster *cluster,
                                      const struct sql_service_options *options, struct sql_error *e);
/* Stops its queries, leaves the group, and frees the service. NULL is fine. */
void sql_service_stop(struct sql_service *s);
/* True if it is a member of the group, and knows the queries. Any thread may ask. */
bool sql_service_is_healthy(const struct sql_service *s);

/* ---- for those who change the catalog; they need no running service ---- */

/* Call it before a new query enters the catalog, once its sink's topic exists. It creates the state's topic, whose name no query may ever have
 * had, and reports the query as waiting. Members never create that topic, so none can run a terminated query again from its start. */
bool sql_service_prepare_query(struct heap *heap, struct sql_cluster *cluster, const char *service_id,
                               const struct sql_definition *d, struct sql_error *e);
/* Call it after a query has left the catalog, or has failed to enter it. Then its state is gone, and it commits no more results. */
bool sql_service_remove_query(struct heap *heap, struct sql_cluster *cluster, const char *service_id,
                              const struct sql_definition *d, struct sql_error *e);
