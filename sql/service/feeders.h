/* Keeps a join from outrunning its feeders: the queries that write its inputs, or the inputs of those, on any server.
 *
 * A round visits each feeder after its own feeders. It notes where the feeder's inputs end, and goes on once the feeder has reported those
 * positions. The goal stays fixed meanwhile, so a steady flow of input doesn't prolong a round. A feeder that doesn't run, or needs more than
 * SQL_FEEDER_DELAY_MS, spoils the round. A join may run while the last two rounds were good: the second gives the brokers time to show what
 * was committed in the first. */
#pragma once
#include "sql/catalog/catalog.h"
#include "sql/common/report.h"

enum { SQL_FEEDER_DELAY_MS = 3000 };

struct sql_feeders {
    VECTOR(const struct sql_definition *);
};
/* Lists them in the order of a round; they lie in the image. A query with one input has none, because its results don't depend on its pace. */
struct sql_feeders sql_feeders_find(struct arena *a, const struct sql_catalog_image *image,
                                    const struct sql_definition *d);
bool sql_feeders_equal(const struct sql_feeders *x, const struct sql_feeders *y);

/* The arguments must outlive the watch. */
struct sql_feeder_watch;
struct sql_feeder_watch *sql_feeder_watch_new(struct heap *heap, struct sql_cluster *c,
                                              const char *service_id, const struct sql_feeders *feeders);
void sql_feeder_watch_drop(struct sql_feeder_watch *w);
/* Call it before each step. Sets *awaited to the id of a feeder, or to NULL if the join may run. */
bool sql_feeder_watch_check(struct sql_feeder_watch *w, const char **awaited, struct sql_error *e);
