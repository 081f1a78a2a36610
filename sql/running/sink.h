/* Encodes the results of a persistent query, and writes them to the query's output topic (the *sink*).
 *
 * Always: - A record that the topic would refuse isn't sent, because it would fail every transaction. It is
 *           reported through sql_driver_add_problem() instead.
 *         - A timestamp that the topic would refuse is changed, so that the result isn't lost.
 *         - A key goes to the partition that Kafka's Java producer would choose. For a result without a key,
 *           the input record's partition decides, so such results keep their order. */
#pragma once
#include "sql/running/driver.h"

/* The key under which the query's state stores how many partitions the output topic had at first. A query
 * that writes a table keeps to that number, so that no key moves to another partition. */
#define SQL_PARTITIONS_KEY "#partitions"

struct sql_sink {
    const struct sql_source *source;
    struct sql_driver *driver;
    struct sql_encoder *encoder;
    /* Room for a row that is converted to the topic's types; NULL if the query's columns already have those
     * types. */
    struct sql_value *values;
    struct arena scratch;
    struct sql_topic_id topic_id; /* the topic's id when the sink was opened */
    /* How many of the topic's partitions are written to; the caller may lower the number. */
    int32_t partitions;

    /* The topic's limits on the size and the timestamps of records, and whether it requires a key. */
    int64_t batch_bytes_max, before_ms_max, after_ms_max;
    bool needs_key;

    /* A warning that the topic's retention would delete the results of open windows, from
     * sql_sink_check_retention(); NULL if it wouldn't. */
    const char *warning;
};

/* Returns a warning if a topic with these settings would delete the results of windows that are still open.
 * Otherwise returns NULL. */
const char *sql_sink_check_retention(struct arena *a, const struct sql_source *sink,
                                     const struct sql_select *select, const struct properties *settings);

/* Prepares `s` for writing a query's results to the topic of `source`, and looks up that topic's id,
 * partitions and limits. `s` must be zeroed, and `driver->plan` must be set. */
bool sql_sink_open(struct sql_sink *s, const struct sql_source *source, struct sql_driver *driver,
                   struct sql_error *e);
/* Fails with a retriable error if the sink's topic was deleted, or has another id now. A producer would
 * notice a deletion only late, and a new id never. */
bool sql_sink_confirm_topic(const struct sql_sink *s, struct sql_error *e);
void sql_sink_close(struct sql_sink *s); /* Frees the sink. Call it also if sql_sink_open() has failed. */
bool sql_sink_write(struct sql_sink *s, struct sql_writer *writer, const struct sql_change *change,
                    struct sql_error *e);
