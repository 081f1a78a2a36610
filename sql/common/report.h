/* A report has the state, counters and lag of one persistent query. The process that runs the query writes
 * reports to the compacted topic _weir-sql-<service id>-status, where all other processes read them.
 * `weir status` reads the reports too, so this module doesn't depend on cluster.h. A join uses the reports to
 * wait for the queries that write its inputs (service/feeders.h). */
#pragma once
#include "base/containers/map.h"
#include "base/containers/vector.h"

#define SQL_INTERNAL_PREFIX "_weir-sql-"
#define SQL_STATUS_SUFFIX   "-status"

enum sql_query_state {
    SQL_QUERY_WAITING, /* no process runs the query */
    SQL_QUERY_RUNNING,
    SQL_QUERY_PAUSED, /* paused by a PAUSE statement, or else for the reason in the report's `error` */
    SQL_QUERY_ERROR,
    SQL_QUERY_STATES
};
const char *sql_query_state_name(enum sql_query_state state); /* Returns the state's name in upper case. */

/* The counters of a query, since the query was created. */
struct sql_counts {
    int64_t read, written;
    int64_t skipped; /* input records that couldn't be decoded, and results that couldn't be written */
    int64_t failed;  /* evaluations of expressions that have failed */
    int64_t late;
    int64_t incomplete; /* records with a field that the query's sources have no column for */
};

struct sql_report {
    /* The topic that stores the query's state. This topic's name is also the key of the Kafka record that
     * holds the report. */
    const char *state_topic;
    const char *id;
    /* The server that runs the query; NULL if no server does, as with `weir sql --file`. */
    const char *server;
    bool is_headless;
    enum sql_query_state state;
    int64_t time_ms;
    int64_t lag; /* the number of input offsets that are still to be read; -1 if unknown */
    struct sql_counts counts;
    /* The query's last error, even if the query is running again; NULL if there was none. */
    const char *error;
    int64_t error_ms;
    /* A text about the input records that were lost before the query read them, and that a user has told the
     * query to skip (RESUME … ACCEPT GAP). NULL if there are none. */
    const char *accepted_gaps;
    VECTOR(struct sql_report_input {
        const char *topic;
        /* The sum, over the topic's partitions, of the next offset that the query will read. */
        int64_t position;
    })
    inputs;
};
struct sql_reports {
    VECTOR(struct sql_report);
};

/* Returns the query's lag on one input topic. `end` is the sum of the end offsets of that topic's
 * partitions. */
static inline int64_t sql_report_input_lag(const struct sql_report_input *input, int64_t end)
{
    return end > input->position ? end - input->position : 0;
}

enum { SQL_REPORT_INTERVAL_MS = 5000, SQL_REPORT_STALE_MS = 45000 };

const char *sql_report_topic(struct arena *a, const char *service_id);
void sql_report_save(struct bytes *out, const struct sql_report *report);

/* To read the status topic, pass each of its records to sql_reports_add(), beginning with an empty map.
 * sql_reports_finish() then frees the map and returns the reports, leaving out records that aren't reports. A
 * running query whose report is too old at `now_ms` (SQL_REPORT_STALE_MS) is returned as
 * SQL_QUERY_WAITING. */
void sql_reports_add(struct map *latest, struct slice key, struct slice value);
struct sql_reports sql_reports_finish(struct map *latest, struct arena *a, int64_t now_ms);
/* Returns the report of the query with this state topic, and never NULL. A query without a report gets a
 * default one: waiting, with an unknown lag. */
const struct sql_report *sql_status_find(const struct sql_reports *reports, const char *state_topic);
