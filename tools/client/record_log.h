/* Writes and reads the records of a partition, for commands that measure or check a cluster.
 *
 * Loop:   the main thread, in a session with the cluster (session.h).
 * Memory: from the session's arena, until session_reset_arena(). */
#pragma once
#include "proto/batch.h"
#include "tools/client/session.h"

/* Queues a Produce request to the partition's leader; session_wait() sends it. `acks` is 1, or -1 for all. */
struct client_call *record_log_produce(struct tool *t, struct slice topic, int32_t partition,
                                       struct slice batch, int acks);
/* Reads the response to record_log_produce(). Returns E_OK and sets *offset to the offset of the first
 * record, or returns the broker's error. */
enum err record_log_produce_result(const struct client_call *call, int64_t *offset);

/* Queues a Fetch request to the partition's leader. `wait_ms` is how long the leader may wait for new
 * records. */
struct client_call *record_log_fetch(struct tool *t, struct slice topic, int32_t partition, int64_t offset,
                                     int wait_ms);
/* Reads the response to record_log_fetch(). Sets *batches to the record batches, and *end to the offset after
 * the last record that consumers may read. */
enum err record_log_fetch_result(const struct client_call *call, struct slice *batches, int64_t *end);
