/* Writes the results of a persistent query to its topic, in the transaction of its store.
 *
 * A stream's record has the key, timestamp and headers of its input record, unless a column replaces them.
 * A table's record has its group as the key, and the group's highest timestamp. A group that leaves the table gets a tombstone. */
#pragma once
#include "tools/sql/continuous/continuous.h"
#include "tools/sql/writing/encoder.h"
#include "tools/sql/writing/store.h"

struct sql_sink {
    /* The caller sets these fields. */
    const char *topic;
    struct sql_store *store;
    struct arena *scratch;   /* is reset for each record */
    int32_t same_partitions; /* the number of partitions, if the input has as many; else 0 */

    struct sql_encoder encoder;
    bool copies_value;
    bool has_written; /* since sql_sink_init() */
    int n_keys;
    const char *key_type; /* NULL: the store hasn't been asked yet */
};

/* Fails if the query's result can't be written. With `copies_value`, each record keeps the bytes of its input record's value. */
bool sql_sink_init(struct sql_sink *sink, struct arena *a, const struct sql_statement *statement,
                   const struct sql_continuous_info *info, bool copies_value, struct sql_error *e);
/* Fails unless the topic belongs to the state: a new query needs a topic without records, and any other query the one that it has
 * written to. The store may be closed, but the check is complete only if it is open. */
bool sql_sink_check_topic(struct sql_sink *sink, struct sql_database *d, bool is_new_query,
                          struct sql_error *e);
bool sql_sink_write(void *sink, const struct sql_change *change, struct sql_error *e);
