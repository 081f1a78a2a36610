/* Writes and reads the records of a partition, for commands that measure or check a cluster.
 *
 * Loop:   the main thread, with a session (session.h).
 * Memory: from the session's arena, until session_reset_arena(). */
#pragma once
#include "proto/batch.h"
#include "tools/client/session.h"

/* Prepares a request to the partition's leader, which session_wait() sends. acks: 1, or -1 for all. */
struct client_call *record_log_produce(struct tool *t, struct slice topic, int32_t partition,
                                       struct slice batch, int acks);
/* Returns E_OK and the offset of the first record, or the broker's error. */
enum err record_log_produce_result(const struct client_call *call, int64_t *offset);

/* wait_ms: how long the leader may wait for new records. */
struct client_call *record_log_fetch(struct tool *t, struct slice topic, int32_t partition, int64_t offset,
                                     int wait_ms);
/* Returns the batches of records, and in `end` the offset after the last record that consumers may read. */
enum err record_log_fetch_result(const struct client_call *call, struct slice *batches, int64_t *end);
