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
/* Writes to the store those positions of `current` that differ from `saved`, and updates `saved`. */
bool sql_positions_save(struct sql_store *s, struct arena *a, int input, const struct sql_positions *current,
                        struct sql_positions *saved, struct sql_error *e);
/* Writes all of `positions` to the store, replacing the input's `n_before` stored positions. */
bool sql_positions_replace(struct sql_store *s, struct arena *a, int input, int n_before,
                           const struct sql_positions *positions, struct sql_error *e);

/* These two functions load and store the id of an input's topic. An id of zero means that the id is
 * unknown. */
bool sql_positions_load_id(struct sql_store *s, struct arena *a, int input, struct uuid *id,
                           struct sql_error *e);
bool sql_positions_put_id(struct sql_store *s, struct arena *a, int input, struct uuid id,
                          struct sql_error *e);
/* Call it before each commit of positions. Checks that the topic still has the id `id`, and stores that id.
 * Fails with a retriable error if the topic's id has changed. */
bool sql_positions_confirm_id(struct sql_store *s, struct arena *a, int input, const char *topic,
                              struct uuid id, struct sql_error *e);
