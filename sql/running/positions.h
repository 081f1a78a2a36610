/* Keeps the positions of a persistent query in its store, and checks that it can continue from them.
 *
 * Always: positions belong to one topic id. They pass to another only if they are all 0, or if `weir restore` may have made that topic.
 *         Then, and where an id is unknown, only sql_positions_check() can tell the topics apart. */
#pragma once
#include "sql/running/merge.h"
#include "sql/running/store.h"

bool sql_positions_load(struct sql_store *s, struct arena *a, int input, struct sql_positions *saved,
                        struct sql_error *e);
/* Puts those that differ from `saved`, and updates that. */
bool sql_positions_save(struct sql_store *s, struct arena *a, int input, const struct sql_positions *current,
                        struct sql_positions *saved, struct sql_error *e);
/* Fails if the topic has been replaced, or has lost unread records. */
bool sql_positions_check(struct sql_store *s, struct arena *a, const char *topic,
                         const struct sql_positions *positions, struct sql_error *e);
/* Call it before the topic is read or checked. Sets *id to the topic's, and fails if the positions belong to another. */
bool sql_positions_find_id(struct sql_store *s, struct arena *a, int input, const char *topic,
                           const struct sql_positions *positions, struct uuid *id, struct sql_error *e);
/* Call it before each commit of positions. Stores `id`, or fails with a retriable error if the topic's id has changed. */
bool sql_positions_confirm_id(struct sql_store *s, struct arena *a, int input, const char *topic,
                              struct uuid id, struct sql_error *e);
