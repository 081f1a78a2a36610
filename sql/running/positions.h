/* Saves and loads the *positions* of a persistent query: how far the query has read each input partition. The
 * positions are rows of the query's state (store.h). gap.h checks that the query can continue from them.
 *
 * Always: positions belong to one topic id. They carry over to a topic with another id only if they are all
 *         0, or if `weir restore` may have created that topic. */
#pragma once
#include "sql/running/merge.h"
#include "sql/running/store.h"

bool sql_positions_load(struct sql_store *s, struct arena *a, int input, struct sql_positions *saved,
                        struct sql_error *e);
/* Stores how far the query has read each partition of one input. Writes to the query's state only the
 * partitions in which `current` differs from `saved`, and updates `saved`. */
bool sql_positions_save(struct sql_store *s, struct arena *a, int input, const struct sql_positions *current,
                        struct sql_positions *saved, struct sql_error *e);
/* Stores how far the query has read each partition of one input. Writes all of `positions` to the query's
 * state, in place of the `n_before` positions that were stored. */
bool sql_positions_replace(struct sql_store *s, struct arena *a, int input, int n_before,
                           const struct sql_positions *positions, struct sql_error *e);

/* sql_positions_load_id() reads the id of an input's topic from the query's state, and sql_positions_put_id()
 * stores the id there. An id of zero means that the id is unknown. */
bool sql_positions_load_id(struct sql_store *s, struct arena *a, int input, struct uuid *id,
                           struct sql_error *e);
bool sql_positions_put_id(struct sql_store *s, struct arena *a, int input, struct uuid id,
                          struct sql_error *e);
/* Checks that an input topic still has the id `id`, and so hasn't been deleted and created again. Stores that
 * id in the query's state. Fails with a retriable error if the id has changed. Call it before each commit of
 * the query's input offsets. */
bool sql_positions_confirm_id(struct sql_store *s, struct arena *a, int input, const char *topic,
                              struct uuid id, struct sql_error *e);
