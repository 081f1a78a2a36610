/* Copies records from the leaders to the follower replicas of one serving loop. follower.h applies them, and leader_watch.h notices
 * a leader that doesn't answer.
 *
 * For each leader there are five streams. Each has a connection of its own, because responses leave a connection in order:
 *   steady     waits at the leader until there are records (replica.fetch.wait.max.ms). It has a fetch session (KIP-227): a request
 *              names only the partitions that were in the last response, or that have joined or left the stream
 *   fresh      has the partitions that begin or resume fetching, and hardly waits (FRESH_WAIT_MS). Before its next request, the steady
 *              stream takes over those whose last response was good
 *   lagging    has the partitions that lag and aren't in the ISR
 *   throttled  has the partitions that lag and are in follower.replication.throttled.replicas. It asks for no more than
 *              follower.replication.throttled.rate allows
 *   backlog    likewise for the balancer's moves, and balancer.bytes.per.second (move.c)
 * So a partition in the ISR never waits behind a long poll or behind one that catches up, and none waits behind a throttled one.
 *
 *     request ─► response ─► append ─► the pool syncs, truncates or creates logs, if needed ─► next request
 *
 * A partition that would delay the others leaves its stream, and resumes later:
 *   after an error     until its back-off is over
 *   for a slow job     until the job has ended. A stream waits JOB_WAIT_MS for its partitions' jobs in the pool, so that one request
 *                      acknowledges them all. It doesn't wait for a partition whose last job took longer than that.
 *
 * Loop:   the partitions' serving loop, which also has the connections.
 * Memory: one response for each stream, within the limit of fetch_memory.h. It may have what was asked for, and one batch. That may exceed
 *         max.message.bytes by a quarter of the node's memory, because the setting may have been lowered since the batch was written.
 * Always: 1. A partition is in one stream at most, and has one job at most. No request names it while the job runs.
 *         2. A fetch offset acknowledges the records before it. So no request names a partition whose flush or report is due.
 *         3. A response counts for a partition only if it has been in that stream since the request, and its log has the same end.
 *            A new leader epoch takes it out of its stream. */
#pragma once
#include "base/containers/list.h"
#include "base/io.h"
#include <stdint.h>

struct partition;
struct partitions;
struct fetchers;

/* A partition's place in the streams. Only fetcher.c uses the fields. */
struct following {
    struct leader *leader;       /* NULL: the partition isn't followed */
    struct fetch_stream *stream; /* NULL: it waits for `job` or `retry` */
    struct list link;            /* in a list of its stream */
    struct follower_job *job;
    struct timer retry;
    int64_t sent_offset; /* the fetch offset that its stream has sent last; -1: none */
    int8_t failures;     /* since the last good response */
    bool ready;          /* it had a good response in this stream: the steady stream may take it */
    bool slow;           /* its last job took longer than a stream waits */
};

struct fetchers *fetchers_new(struct partitions *ps);
/* Starts or stops fetching a partition after it was loaded, or its leader or leader epoch has changed. */
void fetchers_update(struct fetchers *f, struct partition *p);
/* Lets the next request tell how far a compacted log is synced, even if the partition is idle. */
void fetchers_report_sync(struct partition *p);
/* Stops fetching a partition for good. Must be called before the partition is freed. */
void fetchers_forget(struct partition *p);
/* Stops sending requests and starting jobs. Returns `call` when the connections have closed. */
void fetchers_stop(struct fetchers *f, struct msg *call);
void fetchers_drop(struct fetchers *f);
