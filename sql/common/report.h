/* What the process that runs a persistent query tells all others about it, in the compacted topic _weir-sql-<service id>-status.
 * `weir status` reads it too, so this module needs no cluster.h. A join waits by the reports of its feeders (service/feeders.h). */
#pragma once
#include "base/containers/map.h"
#include "base/containers/vector.h"

#define SQL_INTERNAL_PREFIX "_weir-sql-"
#define SQL_STATUS_SUFFIX   "-status"

enum sql_query_state {
    SQL_QUERY_WAITING, /* no process runs it */
    SQL_QUERY_RUNNING,
    SQL_QUERY_PAUSED, /* by PAUSE, or else for the reason in `error` */
    SQL_QUERY_ERROR,
    SQL_QUERY_STATES
};
const char *sql_query_state_name(enum sql_query_state state); /* in upper case */

/* Since the query was created. */
struct sql_counts {
    int64_t read, written;
    int64_t skipped; /* records that didn't fit, and results that couldn't be written */
    int64_t failed;  /* expressions */
    int64_t late;
    int64_t incomplete; /* records with a field that the query's sources have no column for */
};

struct sql_report {
    const char *state_topic; /* the record's key */
    const char *id;
    const char *server; /* NULL: none, or `weir sql --file` */
    bool is_headless;
    enum sql_query_state state;
    int64_t time_ms;
    int64_t lag; /* offsets that are still to be read; -1: unknown */
    struct sql_counts counts;
    const char *error; /* the last one, also if the query runs again; NULL: none */
    int64_t error_ms;
    const char *accepted_gaps; /* describes the input that the query has gone on without; NULL: none */
    VECTOR(struct sql_report_input {
        const char *topic;
        int64_t position; /* the sum of the next offsets of its partitions */
    })
    inputs;
};
struct sql_reports {
    VECTOR(struct sql_report);
};

/* `end` is the sum of the ends of its partitions. */
static inline int64_t sql_report_input_lag(const struct sql_report_input *input, int64_t end)
{
    return end > input->position ? end - input->position : 0;
}

enum { SQL_REPORT_INTERVAL_MS = 5000, SQL_REPORT_STALE_MS = 45000 };

const char *sql_report_topic(struct arena *a, const char *service_id);
void sql_report_save(struct bytes *out, const struct sql_report *report);

/* To read the topic, add all its records to an empty map. Finishing drops the map, and leaves out what is no report. A running query whose
 * report is stale at `now_ms` comes out as waiting. */
void sql_reports_add(struct map *latest, struct slice key, struct slice value);
struct sql_reports sql_reports_finish(struct map *latest, struct arena *a, int64_t now_ms);
/* Never NULL: a query without a report is waiting, and its lag is unknown. */
const struct sql_report *sql_status_find(const struct sql_reports *reports, const char *state_topic);
