/* Detects that a persistent query has lost input, so that the query doesn't silently give wrong results. Such
 * a loss is a *gap*. There is a gap if:
 * - retention has deleted records before the query read them;
 * - a topic no longer has the records that the query has read;
 * - compaction may have removed a table's tombstones before the query read them;
 * - or the query's results were deleted with their topic.
 * The query stops at a gap, until a user runs RESUME … ACCEPT GAP 'name'. The query then goes on with its
 * state. A *position* is the next offset that the query reads in a partition, and the *store* (store.h) holds
 * the query's state.
 *
 * 1. A gap's name is a hash of the query's positions, of which topics are new, of which partitions have
 *    changed or gone, and of the gaps that the query has accepted before. So the name stays the same while
 *    retention makes the gap longer, and matches no other loss and no later gap.
 * 2. One transaction moves the positions, writes the gap to the processing log, and notes the gap in the
 *    store.
 * 3. No record counts twice. A position goes back only if its topic may be a new topic, or to the end of a
 *    partition that has become shorter.
 * 4. A position in a table passes an offset that compaction has removed only if a tombstone at that offset
 *    couldn't have expired yet, or if that gap was accepted. For this check, the store has for each table a
 *    time at which the query had read the whole table. All unread records are younger than that time. */
#pragma once
#include "sql/running/positions.h"
#include "sql/running/processing_log.h"

/* What sql_gap_settle() needs to look for lost input when a query starts. The caller sets all fields but
 * `accepted`. The arrays have one element for each input. */
struct sql_gap_check {
    struct sql_store *store;
    /* The processing log, to which an accepted loss of input is written. `log->query` also supplies the
     * query's inputs, and the name that the user gave in RESUME … ACCEPT GAP. */
    struct sql_processing_log *log;
    struct arena *arena;
    bool is_in_catalog;
    struct sql_positions *positions;
    struct uuid *topic_ids;
    struct sql_topic_id results_id;
    int64_t written; /* how many results the query has written in all */
    /* A text about the losses of input (gaps) that the user has told the query to skip, the newest first;
     * NULL if there are none. */
    const char *accepted;
};
/* Looks for lost input (a gap) when a query starts. Also finds the ids of the input topics, and stores the id
 * of the results' topic. If the user has accepted the gap, the function moves the query's positions past the
 * gap, and commits. At any other gap it fails, with a message that gives the RESUME statement to run. */
bool sql_gap_settle(struct sql_gap_check *c, struct sql_error *e);

/* Looks for lost input (a gap) while a query runs. If there is a gap, fails with a retriable error, so that
 * the query's next start decides from the committed state. */
bool sql_gap_rule_out(struct sql_cluster *c, struct arena *a, const struct sql_definition *d,
                      const struct sql_positions *positions, struct sql_error *e);

/* Checks that a persistent query hasn't missed a tombstone of an input table because compaction removed the
 * tombstone before the query read it (rule 4 at the top of this file). Call it before the table's stored
 * offsets advance from `saved` to those of `merge`. A possible loss gives a retriable error, so that the
 * query restarts and then decides from its committed state. */
bool sql_gap_watch_tombstones(struct sql_store *s, struct arena *a, int input, const char *topic,
                              const struct sql_positions *saved, const struct sql_merge *merge,
                              struct sql_error *e);
