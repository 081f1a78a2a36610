/* A line of the processing log is JSON. Its members `logger`, `level`, `time` and `message` are as in ksqlDB.
 * The other members are weir's, and say where the record is. */
#include "sql/running/processing_log.h"
#include "base/text/text.h"
#include <inttypes.h>
#include <stdio.h>

enum { PERIOD_MS = 10000 };

const char *sql_processing_log_topic(struct arena *a, const char *service_id)
{
    return arena_printf(a, "%sksql_processing_log", service_id);
}

static void add_line(struct sql_processing_log *log, const char *level, enum sql_problem problem,
                     const struct sql_merged *cause, const char *reason)
{
    static const char *const members[] = {"deserializationError", "recordProcessingError", "productionError",
                                          "serializationError"};
    struct json j = {.out = &log->lines};
    char logger[300];

    snprintf(logger, sizeof(logger), "processing.%s", log->query->id);
    json_open(&j, NULL, '{');
    json_str(&j, "logger", logger);
    json_str(&j, "level", level);
    json_int(&j, "time", sql_cluster_wall_ms(log->cluster));
    json_open(&j, "message", '{');
    json_int(&j, "type", problem);
    json_open(&j, members[problem], '{');
    json_str(&j, "errorMessage", reason);
    if (problem == SQL_PROBLEM_DECODING && cause)
        json_str(&j, "topic", cause->topic);
    if (problem == SQL_PROBLEM_ENCODING)
        json_str(&j, "topic", log->query->sink->topic);
    json_close(&j, '}');
    json_close(&j, '}');
    json_str(&j, "query_id", log->query->id);
    if (cause) {
        json_str(&j, "source_topic", cause->topic);
        json_int(&j, "source_partition", cause->record->partition);
        json_int(&j, "source_offset", cause->record->offset);
    }
    json_str(&j, "reason", reason);
    json_close(&j, '}');
    bytes_add(&log->lines, "\n", 1);
}

void sql_processing_log_add(struct sql_processing_log *log, enum sql_problem problem,
                            const struct sql_merged *cause, const char *reason)
{
    const int64_t now_ms = sql_cluster_monotonic_ms(log->cluster);

    /* A query that reads the processing log writes nothing to it, because each line could cause another. */
    each_value (input, log->query->inputs)
        if (strcmp(input->topic, log->topic) == 0)
            return;
    if (now_ms >= log->period_end_ms) {
        log->period_end_ms = now_ms + PERIOD_MS;
        log->n_in_period = 0;
    }
    if (log->n_in_period < SQL_LOG_LINES_MAX) {
        log->n_in_period++;
        /* ksqlDB has no message types for weir's warnings, so they count as errors of processing. */
        if (sql_problem_is_warning(problem))
            add_line(log, "WARN", SQL_PROBLEM_EXPRESSION, cause, reason);
        else
            add_line(log, "ERROR", problem, cause, reason);
    } else {
        log->n_omitted++;
    }
}

bool sql_processing_log_send(struct sql_processing_log *log, struct sql_writer *writer, struct sql_error *e)
{
    struct sql_record record = {.partition = -1, .timestamp = -1, .key = SLICE(log->query->id)};
    char reason[64];

    if (log->n_omitted > 0) {
        snprintf(reason, sizeof(reason), "errors that aren't logged: %" PRId64, log->n_omitted);
        add_line(log, "WARN", SQL_PROBLEM_EXPRESSION, NULL, reason);
    }
    for (struct slice rest = bytes_slice(&log->lines); rest.len > 0 && slice_cut(&rest, '\n', &record.value);)
        if (!sql_writer_send(writer, log->topic, &record, e))
            return false;
    log->lines.len = log->n_omitted = 0;
    return true;
}
