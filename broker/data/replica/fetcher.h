/* The replica fetcher: copies records from the leaders to the follower replicas of one serving loop.
 * follower.h applies the responses to the logs, and leader_watch.h notices a leader that doesn't respond.
 *
 * A "stream" is a sequence of Fetch requests to one leader, for some of its partitions. There are five
 * streams for each leader. Each stream has a connection of its own, because responses leave a connection in
 * order:
 *
 *     steady     waits at the leader until there are records (replica.fetch.wait.max.ms). This stream has a
 *                fetch session (KIP-227): a request names only the partitions that were in the last
 *                response, or that have joined or left the stream
 *     fresh      has the partitions that begin or resume fetching, and hardly waits (FRESH_WAIT_MS). Before
 *                its next request, the steady stream takes over those whose last response was good
 *     lagging    has the partitions that lag and aren't in the ISR
 *     throttled  has such partitions that are in follower.replication.throttled.replicas. This stream
 *                asks for no more than follower.replication.throttled.rate allows
 *     backlog    has the partitions that the balancer moves, limited by balancer.bytes.per.second (move.c)
 *
 * So a partition in the ISR never waits behind a long poll, or behind a partition that catches up. And no
 * partition waits behind a throttled partition. The last three streams catch up: each of their requests first
 * waits for its turn among all loops (copy_window.h). Each stream repeats these steps:
 *
 *     request ─► response ─► append ─► jobs in the pool sync, truncate or create logs, if needed ─► request
 *
 * A partition that would delay the others leaves its stream, and resumes later:
 * - After an error, it stays out until its back-off is over.
 * - During a slow job, it stays out until the job has ended. A stream waits JOB_WAIT_MS for its partitions'
 *   jobs, so that one request acknowledges the records of all of them. The stream doesn't wait for a
 *   partition whose last job took longer than that.
 *
 * Loop:   the partitions' serving loop, which also has the connections.
 * Memory: one response for each stream, within the limit of fetch_memory.h. A response may have the bytes
 *         that were asked for, plus one batch. That batch may exceed max.message.bytes by a quarter of the
 *         node's memory, because the setting may have been lowered since the batch was written.
 * Always: 1. A partition is in at most one stream, and has at most one job. No request names the partition
 *            while its job runs.
 *         2. A fetch offset acknowledges the records before it. So no request names a partition that must
 *            first sync its log, or report a problem to the controller.
 *         3. A response counts for a partition only if the partition has been in that stream since the
 *            request, and its log still has the same end. A new leader epoch takes the partition out of its
 *            stream. */
#pragma once
#include "base/containers/list.h"
#include "base/io.h"
#include <stdint.h>

struct partition;
struct partitions;
struct fetchers;

/* The state of one partition that this broker fetches from a leader. Only fetcher.c uses the fields. */
struct following {
    struct leader *leader; /* NULL if this broker doesn't fetch the partition */
    /* The sequence of Fetch requests (a stream) that fetches this partition; NULL while the partition waits
     * for `job` or for the timer `retry`. */
    struct fetch_stream *stream;
    struct list link; /* in a list of the partition's stream */
    struct follower_job *job;
    struct timer retry;
    /* The partition's fetch offset in the last Fetch request that named it on its current connection
     * (stream); -1 if no such request was sent. */
    int64_t sent_offset;
    int8_t failures;    /* the errors since the last good response */
    int16_t last_error; /* the newest error, as an enum err; valid only while `failures` is above 0 */
    /* True once the partition has had a response without an error on its current connection (stream). The
     * partition may then move to the leader's steady stream, which has the fetch session and waits for new
     * records. */
    bool ready;
    /* True if the partition's last job in the thread pool, such as a sync, took longer than JOB_WAIT_MS. The
     * next Fetch for the other partitions then doesn't wait for this partition's job. */
    bool slow;
};

struct fetchers *fetchers_new(struct partitions *ps);
/* Starts or stops fetching a partition, as its role demands. Call it after the partition was loaded, or its
 * leader or leader epoch has changed. */
void fetchers_update(struct fetchers *f, struct partition *p);
/* Puts the partition into the next Fetch request even if it has nothing new, so that the leader learns how
 * far this replica has synced its log, and whether its disk has room. */
void fetchers_report_state(struct partition *p);
/* Returns true if the partition isn't fetched, if its leader is unreachable, if the leader has refused the
 * partition, or if the last two requests have failed. A request that this broker has cancelled itself isn't a failure. */
bool fetchers_is_failing(const struct partition *p);
/* Returns the error of the last fetch, or E_OK if that fetch has succeeded or the leader is unreachable. */
enum err fetchers_last_refusal(const struct partition *p);
/* Stops fetching a partition for good. Must be called before the partition is freed. */
void fetchers_forget(struct partition *p);
/* Stops sending requests and starting jobs. Completes `call` when the connections have closed. */
void fetchers_stop(struct fetchers *f, struct msg *call);
void fetchers_drop(struct fetchers *f);
