/* Translates a push query or a persistent query into Flink SQL, including the definitions of the tables that
 * the query uses.
 *
 * Always: the translation refuses every construct whose results tests/applications/test_flink.py hasn't
 *         compared with a real Flink. The output contains no login settings. */
#pragma once
#include "sql/flow/plan.h"

struct sql_flink_query {
    const struct sql_plan *plan;
    const char *brokers;
    const char *sink_topic; /* the topic for the query's results; NULL if the rows go to the client */
};

/* Returns the query as Flink SQL, allocated in the plan's arena. The function reads a sample of each input
 * topic, because Flink needs each field's name exactly as the records spell it. */
const char *sql_flink_print(struct sql_cluster *cluster, const struct sql_flink_query *query,
                            struct sql_error *e);
