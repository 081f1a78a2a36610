/* Keeps the positions of a persistent query in its store. gap.h checks that the query can continue from them.
 *
 * Always: positions belong to one topic id. They pass to another only if they are all 0, or if `weir restore` may have made that topic. */
#pragma once
#include "sql/running/merge.h"
#include "sql/running/store.h"

bool sql_positions_load(struct sql_store *s, struct arena *a, int input, struct sql_positions *saved,
                        struct sql_error *e);
/* Puts those that differ from `saved`, and updates that. */
bool sql_positions_save(struct sql_store *s, struct arena *a, int input, const struct sql_positions *current,
                        struct sql_positions *saved, struct sql_error *e);
/* Puts all of them, in place of `n_before` others. */
bool sql_positions_replace(struct sql_store *s, struct arena *a, int input, int n_before,
                           const struct sql_positions *positions, struct sql_error *e);

/* An id of zero is unknown. */
bool sql_positions_load_id(struct sql_store *s, struct arena *a, int input, struct uuid *id,
                           struct sql_error *e);
bool sql_positions_put_id(struct sql_store *s, struct arena *a, int input, struct uuid id,
                          struct sql_error *e);
/* Call it before each commit of positions. Stores `id`, or fails with a retriable error if the topic's id has changed. */
bool sql_positions_confirm_id(struct sql_store *s, struct arena *a, int input, const char *topic,
                              struct uuid id, struct sql_error *e);
