/* Copies records from the leaders to the follower replicas of one serving loop.
 *
 *     serving loop                              NET loop
 *     stream ───────── FetchRequest ───────► channel ─► leader
 *     append, high watermark, next request ◄ channel ◄─ leader
 *
 * For each leader there are three streams. Each has a connection of its own, because responses leave a connection in
 * order:
 *   steady     waits at the leader until there are records (replica.fetch.wait.max.ms)
 *   fresh      has the partitions that are newly followed or had an error, and hardly waits (FRESH_WAIT_MS). Before
 *              its next request, the steady stream takes over those whose response had no error
 *   throttled  has the partitions that lag and are in follower.replication.throttled.replicas. It asks for no more than
 *              follower.replication.throttled.rate allows
 * So a new partition never waits behind a long poll, and no partition waits behind a throttled one. The steady stream
 * has a fetch session (KIP-227): its requests name only partitions whose state here has changed, and the leader responds
 * only with partitions that have changed.
 *
 * Loop:   the partitions' serving loop; the connections are on one NET loop.
 * Memory: one response for each stream: replica.fetch.response.max.bytes, and one batch of the topics' max.message.bytes. The leader
 *         can have a larger batch if that setting was lowered later. The stream drops such a response and fetches it again,
 *         and may then use a quarter of the node's memory more. Only one stream of the node does so at a time.
 * Always: a partition is in one stream at most. A response for a partition counts only if the leader epoch and the
 *         end of the log are still those of the request. */
#pragma once
#include "base/io.h"
#include "base/list.h"
#include <stdint.h>

struct partition;
struct partitions;
struct fetchers;
struct fetch_stream;

/* A partition's place in a stream. */
struct following {
    struct list link;
    struct fetch_stream *stream; /* NULL: the partition isn't being fetched */
    /* The values that the last request sent for this partition. */
    int64_t sent_end;   /* our log end offset; -1: not sent yet */
    int64_t sent_start; /* our log start offset */
    int64_t sent_hw;
    int32_t sent_epoch; /* the leader epoch */
    bool ready;         /* its last response was good: the steady stream may take it */
    bool lags;          /* false: the last response showed that no committed records are missing */
};

struct fetchers *fetchers_new(struct partitions *ps);
/* Starts or stops fetching a partition after its leader or leader epoch has changed. */
void fetchers_update(struct fetchers *f, struct partition *p);
/* Stops fetching a partition. Must be called before the partition is freed. */
void fetchers_forget(struct partition *p);
/* Stops sending requests. `call` returns once nothing is left on the NET loop, which must run until then. */
void fetchers_stop(struct fetchers *f, struct msg *call);
void fetchers_drop(struct fetchers *f);
