/* Runs this process's share of the persistent queries of a service id.
 *
 * The processes of a service id are members of one consumer group. The members divide the queries among
 * themselves (assignment.h), and take over the queries of a member that leaves or dies. Each query runs on a
 * thread of its own, and is restarted after any error.
 *
 * Loop:   any one thread starts and stops a service. The service's own threads use handles from
 *         sql_cluster_fork(), and block all signals. They call the callbacks in the options, perhaps several
 *         at once.
 * Always: results stay exactly-once even while two members believe that they own a query, because the query's
 *         state topic accepts only one writer. */
#pragma once
#include "sql/once/query.h"
#include "sql/running/definition.h"

/* The options of sql_service_start(). All that they point to must outlive the service. */
struct sql_service_options {
    const char *service_id;
    /* This process's name for display, such as "host:8088". ksqlDB's CLI requires a colon and a number. */
    const char *name;
    const char *state_dir; /* the directory for the queries' files; NULL for temporary files */
    /* The server's local copies of tables, which the service tells about changes of the declared tables; may
     * be NULL. */
    struct sql_table_cache *table_cache;
    /* This process is an interactive prompt, which gets queries only while no server is alive. */
    bool is_prompt;
    /* The queries of a file, which this process divides with the servers that have the same queries. If NULL,
     * the service runs the catalog's queries. */
    const struct sql_definition *const *definitions;
    int n_definitions;

    void *user;
    /* Checks the permissions of a query's creator, before the query starts and then periodically. After a
     * retriable error, a running query goes on. Any other error pauses the query with that reason, until a
     * check succeeds. If the callback is NULL, queries that have a creator stay paused. */
    bool (*check_rights)(void *user, const struct sql_definition *d, struct sql_error *e);
    /* The time between two calls of `check_rights`; 0 means ten seconds. */
    int rights_interval_ms;
    void (*notice)(void *user, const char *text); /* gets messages for the operator; may be NULL */
};

struct sql_service;
/* Starts the service, and returns at once. If the cluster is unavailable, the service waits for it in the
 * background. Returns NULL if no thread could be started. */
struct sql_service *sql_service_start(struct heap *heap, struct sql_cluster *cluster,
                                      const struct sql_service_options *options, struct sql_error *e);
/* Stops the service's queries, leaves the group, and frees the service. `s` may be NULL. */
void sql_service_stop(struct sql_service *s);
/* Returns true if the service has joined its consumer group, and knows which queries exist. Any thread may
 * call this function. */
bool sql_service_is_healthy(const struct sql_service *s);

/* ---- for code that changes the catalog; these functions need no running service ---- */

/* Creates the state topic of a new persistent query, and reports the query as waiting. No earlier query may
 * have had that topic's name. Call it after the query's output topic exists, and before the query is added to
 * the catalog. The servers that run queries never create a state topic, so no server can rerun a terminated
 * query from its start. */
bool sql_service_prepare_query(struct heap *heap, struct sql_cluster *cluster, const char *service_id,
                               const struct sql_definition *d, struct sql_error *e);
/* Deletes a persistent query's status report and state topic, and fences the query's producer, so that the
 * query commits no more results. Call it after the query was removed from the catalog, or couldn't be added
 * to it. */
bool sql_service_remove_query(struct heap *heap, struct sql_cluster *cluster, const char *service_id,
                              const struct sql_definition *d, struct sql_error *e);
