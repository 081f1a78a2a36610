/* A gap is input that a persistent query can no longer read: retention has deleted records before the query read them, or a topic no longer
 * has the records that the query has read, or compaction may have removed a table's tombstones before the query read them. The query stops
 * at a gap, until RESUME … ACCEPT GAP 'name' lets it go on with its state. Results that were deleted with their topic are a gap, too.
 *
 * 1. A gap's name is a hash of where the query stands, of which topics are new, of which partitions have changed or gone, and of the gaps that
 *    it has accepted before. So the name stays while retention makes the gap longer, and it fits no other loss and no later gap.
 * 2. One transaction moves the positions, writes the gap to the processing log, and notes it in the store.
 * 3. No record counts twice. A position goes back only if its topic may be a new one, or to the end of a partition that has become shorter.
 * 4. The positions in a table pass an offset that compaction has removed only if any tombstone there must still have existed, or if that gap
 *    was accepted. So the store has, for each table, a time at which the query had read all of it. Unread records are younger than that. */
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
    struct sql_topic_id results_id;
    int64_t written;      /* the count of all its results */
    const char *accepted; /* describes the gaps that the query has accepted, the newest first; NULL: none */
};
/* Finds the inputs' ids, and puts that of the results. At an accepted gap it moves the positions, and commits. At any other gap it fails, and names the statement. */
bool sql_gap_settle(struct sql_gap_check *c, struct sql_error *e);

/* For a query that runs. Fails with a retriable error if there is a gap, so that the next start decides from what is committed. */
bool sql_gap_rule_out(struct sql_cluster *c, struct arena *a, const struct sql_definition *d,
                      const struct sql_positions *positions, struct sql_error *e);

/* Invariant 4. Call it before the positions of a table move from `saved` to those of the merge; it fails like sql_gap_rule_out(). */
bool sql_gap_watch_tombstones(struct sql_store *s, struct arena *a, int input, const char *topic,
                              const struct sql_positions *saved, const struct sql_merge *merge,
                              struct sql_error *e);
