/* Prints a push query or a persistent query as Flink SQL, with its tables.
 *
 * Always: it refuses all that tests/applications/test_flink.py hasn't compared on Flink. It prints no setting of the login. */
#pragma once
#include "sql/flow/plan.h"

struct sql_flink_query {
    const struct sql_plan *plan;
    const char *brokers;
    const char *sink_topic; /* NULL: the rows go to the client */
};

/* It samples the inputs, because Flink needs each field as the records spell it. The result lies in the plan's arena. */
const char *sql_flink_print(struct sql_cluster *cluster, const struct sql_flink_query *query,
                            struct sql_error *e);
