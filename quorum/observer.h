/* An observer: a node that keeps a copy of the metadata log without voting. It uses the same files as a voter, and the broker gets the same
 * callbacks in the same order. But it fetches the log, and the raft library doesn't run.
 *
 *  1. Only committed batches arrive: the fetch client drops the others that Kafka sends. So nothing in this log is ever truncated.
 *     A response that contradicts it stops the node.
 *  2. The broker gets a batch only when the batch is on this node's disk. So after a restart the node still has everything that its broker
 *     has acted on.
 *  3. One thing at a time: a fetch, a response being written or delivered, a snapshot, or a pause. So the offset of a fetch is the end of
 *     this log, and a duplicate response is ignored.
 *  4. It has caught up when this log has the barrier of the leader's epoch, and everything that had committed when this node first
 *     learned of the leader. So a voter names no leader until it has caught up itself.
 *  5. If a voter's response contradicts this log, the two logs have diverged. That counts only if the voter's epoch isn't older than that
 *     of the last known leader. A voter with an older epoch may be isolated, or a former leader, and lack what has committed since. Only
 *     the leader can report an offset as out of range, because another voter may just be replacing its log with a snapshot.
 *  6. No checksum covers the epoch of a batch, so the disk may have raised that of this log's last one. Therefore, during the start, a
 *     contradiction from an older epoch counts too if it lasts longer than a former leader could. */
#pragma once
#include "quorum/snapshots.h"

struct observer {
    const struct quorum_env *env;
    const struct delivery *delivery;
    struct entries *log;
    struct snapshots *snapshots;
    int32_t leader;                   /* as reported by the voters; -1: unknown */
    int32_t epoch;                    /* the newest epoch with a known leader; -1: none */
    enum node_program leader_program; /* in that epoch */

    /* ---- observer.c's own ---- */
    int64_t goal;       /* the committed offset when this node first learned of this leader */
    int contradictions; /* the responses in a row that have contradicted this log (rule 6) */
    bool fetch_pending; /* an ops.fetch() awaits its response */
    bool running;
    struct timer pause;
};

/* again: this node was already an observer before its files were reopened. */
void observer_start(struct observer *o, bool again);
void observer_stop(struct observer *o);
bool observer_caught_up(const struct observer *o);
void observer_fetch(struct observer *o);       /* call it when all fetched entries have been delivered */
void observer_fetch_later(struct observer *o); /* backs off after an unusable response */

enum observer_step {
    OBSERVER_WAIT,     /* wait for a snapshot or for the end of the back-off */
    OBSERVER_CONTINUE, /* store the entries that were added to `log`, if any; deliver them, and fetch more */
    OBSERVER_DIVERGED,
    OBSERVER_UNREADABLE /* an intact batch can't be read, and *err says why */
};
enum observer_step observer_on_fetch_response(struct observer *o, const struct quorum_fetched *f,
                                              enum err *err);
