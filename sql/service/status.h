/* Lets any process look up the persistent queries and the SQL servers of a service id. These functions create
 * nothing in the cluster.
 *
 * Memory: results are allocated in the given arena.
 * Always: a query's counters are a few seconds old, and a change of a query's state shows within about a
 *         second. */
#pragma once
#include "sql/common/cluster.h"
#include "sql/common/report.h"

struct sql_server {
    const char *name;
    const char *id; /* identifies the process, and is different for each process */
    bool is_prompt;
};
struct sql_servers {
    VECTOR(struct sql_server);
};
/* Lists the live servers and prompts that run the catalog's queries. A process that has died stays in the
 * list for about six seconds. */
bool sql_status_list_servers(struct sql_cluster *c, struct arena *a, const char *service_id,
                             struct sql_servers *out, struct sql_error *e);

/* Reads the latest status report of each query, including queries that run from a file. For a query that
 * isn't running, the function measures the current lag itself. */
bool sql_status_read(struct sql_cluster *c, struct arena *a, const char *service_id, struct sql_reports *out,
                     struct sql_error *e);
