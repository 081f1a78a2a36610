/* The processing log is the topic to which persistent queries write which records they have skipped, and why.
 * A *line* is one record of that topic. The lines are written as part of the query's transactions.
 *
 * Always: no line contains a record's data. A query writes at most SQL_LOG_LINES_MAX lines in ten seconds. At
 *         each commit, one more line gives the number of problems that were left out. */
#pragma once
#include "sql/running/driver.h"

enum { SQL_LOG_LINES_MAX = 1000 };

/* The columns of the processing log, as text for a CREATE STREAM statement. */
#define SQL_PROCESSING_LOG_COLUMNS                                                                           \
    "LOGGER STRING, LEVEL STRING, `TIME` BIGINT, MESSAGE STRUCT<`TYPE` INTEGER, "                            \
    "DESERIALIZATIONERROR STRUCT<TARGET STRING, ERRORMESSAGE STRING, RECORDB64 STRING, CAUSE "               \
    "ARRAY<STRING>, `topic` STRING>, "                                                                       \
    "RECORDPROCESSINGERROR STRUCT<ERRORMESSAGE STRING, RECORD STRING, CAUSE ARRAY<STRING>>, "                \
    "PRODUCTIONERROR STRUCT<ERRORMESSAGE STRING>, "                                                          \
    "SERIALIZATIONERROR STRUCT<TARGET STRING, ERRORMESSAGE STRING, RECORD STRING, CAUSE ARRAY<STRING>, "     \
    "`topic` STRING>>, "                                                                                     \
    "QUERY_ID STRING, SOURCE_TOPIC STRING, SOURCE_PARTITION INTEGER, SOURCE_OFFSET BIGINT, REASON STRING"

const char *sql_processing_log_topic(struct arena *a, const char *service_id);

struct sql_processing_log {
    /* The caller sets these three fields and the heap of `lines`, and frees `lines` at the end. */
    struct sql_cluster *cluster;
    const char *topic;
    const struct sql_definition *query;
    struct bytes lines; /* the log's entries that aren't sent yet */

    int64_t period_end_ms, n_omitted;
    int n_in_period;
};

/* Queues an entry for the processing log. `cause` is the input record with the problem, and may be NULL. */
void sql_processing_log_add(struct sql_processing_log *log, enum sql_problem problem,
                            const struct sql_merged *cause, const char *reason);
bool sql_processing_log_send(struct sql_processing_log *log, struct sql_writer *writer, struct sql_error *e);
