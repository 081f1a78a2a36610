/* Keeps a persistent query with a join from running ahead of its *feeders*. The feeders are the queries, on
 * any server, that write the join's input topics, and the feeders of those queries in turn.
 *
 * The check runs in *scans*. A scan visits each feeder after that feeder's own feeders. The scan notes the
 * end offsets of the feeder's inputs, and goes on once the feeder has reported that it has read that far. The
 * noted offsets stay fixed meanwhile, so a steady flow of input doesn't prolong a scan.
 * A scan fails if a feeder isn't running, or needs more than SQL_FEEDER_DELAY_MS. The join may run while the
 * last two scans have succeeded. The second scan gives the brokers time to make visible what was committed
 * in the first. */
#pragma once
#include "sql/catalog/catalog.h"
#include "sql/common/report.h"

enum { SQL_FEEDER_DELAY_MS = 3000 };

struct sql_feeders {
    VECTOR(const struct sql_definition *);
};
/* Lists the queries that write the inputs of `d`, directly or indirectly, each after the queries that it
 * reads from. The definitions belong to `image`. For a query with a single input the list is empty, because
 * such a query's results don't depend on its pace. */
struct sql_feeders sql_feeders_find(struct arena *a, const struct sql_catalog_image *image,
                                    const struct sql_definition *d);
bool sql_feeders_equal(const struct sql_feeders *x, const struct sql_feeders *y);

/* Watches the progress of the queries that write a join's input topics, to tell when the join must wait for
 * them. The arguments of sql_feeder_watch_new() must outlive the watch. */
struct sql_feeder_watch;
struct sql_feeder_watch *sql_feeder_watch_new(struct heap *heap, struct sql_cluster *c,
                                              const char *service_id, const struct sql_feeders *feeders);
void sql_feeder_watch_drop(struct sql_feeder_watch *w);
/* Checks whether a query with a join must wait for the queries that write its input topics. Sets *awaited to
 * the id of a query to wait for, or to NULL if the join may run. Call it before each step of the joining
 * query. */
bool sql_feeder_watch_check(struct sql_feeder_watch *w, const char **awaited, struct sql_error *e);
