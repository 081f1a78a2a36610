/* What any process can learn about the queries and servers of a service id. It creates nothing in the cluster.
 *
 * Memory: results lie in the arena.
 * Always: counts are a few seconds old, and a change of state shows within about a second. */
#pragma once
#include "sql/common/cluster.h"
#include "sql/common/report.h"

struct sql_server {
    const char *name;
    const char *id; /* differs from process to process */
    bool is_prompt;
};
struct sql_servers {
    VECTOR(struct sql_server);
};
/* Lists the living members that run the catalog's queries. A dead one stays for about six seconds. */
bool sql_status_list_servers(struct sql_cluster *c, struct arena *a, const char *service_id,
                             struct sql_servers *out, struct sql_error *e);

/* Reads the latest report of each query, also of headless ones. The lag of a query that doesn't run is measured now. */
bool sql_status_read(struct sql_cluster *c, struct arena *a, const char *service_id, struct sql_reports *out,
                     struct sql_error *e);
