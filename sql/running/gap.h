/* A gap is input that a persistent query can no longer read: retention has deleted records before the query read them, or a topic no longer
 * has the records that the query has read. The query stops at a gap, until RESUME … ACCEPT GAP 'name' lets it go on with its state.
 *
 * 1. A gap's name is a hash of where the query stands, of which topics are new, of which partitions have changed or gone, and of the gaps that
 *    it has accepted before. So the name stays while retention makes the gap longer, and it fits no other loss and no later gap.
 * 2. One transaction moves the positions, writes the gap to the processing log, and notes it in the store.
 * 3. No record counts twice. A position goes back only if its topic may be a new one, or to the end of a partition that has become shorter. */
#pragma once
#include "sql/running/positions.h"
#include "sql/running/processing_log.h"

/* The inputs of a query that starts. The caller sets all fields but `accepted`. The arrays have an element for each input. */
struct sql_gap_check {
    struct sql_store *store;
    struct sql_processing_log *log; /* its query has the inputs, and the name that RESUME has given */
    struct arena *arena;
    bool is_in_catalog;
    struct sql_positions *positions;
    struct uuid *topic_ids;
    const char *accepted; /* describes the gaps that the query has accepted, the newest first; NULL: none */
};
/* Finds the topics' ids. At an accepted gap it moves the positions, and commits. At any other gap it fails, and names the statement. */
bool sql_gap_settle(struct sql_gap_check *c, struct sql_error *e);

/* For a query that runs. Fails with a retriable error if there is a gap, so that the next start decides from what is committed. */
bool sql_gap_rule_out(struct sql_cluster *c, struct arena *a, const struct sql_definition *d,
                      const struct sql_positions *positions, struct sql_error *e);
