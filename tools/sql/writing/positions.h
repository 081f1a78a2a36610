/* Keeps in a store how far a persistent query has read its topic.
 *
 * No consumer group gets these offsets: rd_kafka_send_offsets_to_transaction() ignores its timeout while a coordinator is down. */
#pragma once
#include "tools/sql/continuous/continuous.h"
#include "tools/sql/writing/store.h"

/* Fails if the query can't continue there: unread records were deleted, or the topic was deleted and created again. */
bool sql_positions_check(struct sql_store *s, struct arena *a, const char *topic,
                         const struct sql_positions *positions, struct sql_error *e);
/* Reads and checks them. */
bool sql_positions_load(struct sql_store *s, struct arena *a, const char *topic, struct sql_positions *saved,
                        struct sql_error *e);
/* Adds the positions that differ from `saved` to the store's transaction, and updates `saved`. */
bool sql_positions_save(struct sql_store *s, struct arena *a, const struct sql_positions *current,
                        struct sql_positions *saved, struct sql_error *e);
