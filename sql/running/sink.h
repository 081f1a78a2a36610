/* Turns the changes of a persistent query into records of its topic.
 *
 * Always: a record that the topic would refuse isn't sent, because it would fail each transaction. It is a problem of the driver instead.
 *         A time that the topic would refuse is changed, and costs no result.
 *         A key's partition is the one that Java's producer chooses. A result without a key follows its input's partition, and so its order. */
#pragma once
#include "sql/running/driver.h"

#define SQL_PARTITIONS_KEY "#partitions" /* a row of the store; task.c describes it */

struct sql_sink {
    const struct sql_source *source;
    struct sql_driver *driver;
    struct sql_encoder *encoder;
    struct sql_value *values; /* NULL: the query's columns have the topic's types */
    struct arena scratch;
    struct sql_topic_id topic_id; /* when it was opened */
    int32_t partitions;           /* the caller may lower it */

    /* What the topic accepts. */
    int64_t batch_bytes_max, before_ms_max, after_ms_max;
    bool needs_key;

    const char *warning; /* of sql_sink_check_retention() */
};

/* Returns a warning if a topic with these settings deletes the results of windows that are still open, and else NULL. */
const char *sql_sink_check_retention(struct arena *a, const struct sql_source *sink,
                                     const struct sql_select *select, const struct properties *settings);

/* The sink is zeroed, and the driver has its plan. */
bool sql_sink_open(struct sql_sink *s, const struct sql_source *source, struct sql_driver *driver,
                   struct sql_error *e);
/* Fails with a retriable error if the topic is gone, or has another id. A writer would notice the first late, and the second never. */
bool sql_sink_confirm_topic(const struct sql_sink *s, struct sql_error *e);
void sql_sink_close(struct sql_sink *s); /* also after an error */
bool sql_sink_write(struct sql_sink *s, struct sql_writer *writer, const struct sql_change *change,
                    struct sql_error *e);
