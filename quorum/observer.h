/* An observer is a node that keeps a copy of the metadata log without voting, such as a node that is only a
 * broker. An observer uses the same files as a voter, and the rest of the node ("the broker") gets the same
 * callbacks in the same order. But an observer fetches the log from the voters, and doesn't run the raft
 * library.
 *
 * 1. Only committed batches arrive, because the fetch client drops the uncommitted batches that Kafka sends.
 *    So nothing in an observer's log is ever truncated, and a response that contradicts the log stops the
 *    node.
 * 2. The broker gets a batch only when the batch is on this node's disk. So after a restart, the node still
 *    has everything that its broker has acted on.
 * 3. An observer does one thing at a time: a fetch, writing or delivering a response, a snapshot, or a pause.
 *    So the offset of a fetch is always the end of the observer's log, and a duplicate response is ignored.
 * 4. An observer has caught up when its log has the first entry of the leader's epoch, and everything that
 *    had committed when this node first learned of that leader. For that to work, a voter names no leader in
 *    its responses until the voter has caught up itself.
 * 5. If a voter's response contradicts the observer's log, the two logs have diverged. But the response
 *    counts only if the voter's epoch isn't older than the epoch of the last known leader. A voter with an
 *    older epoch may be isolated, or be a former leader, and so may lack what has committed since. Only the
 *    leader can report an offset as out of range, because another voter may just be replacing its log with a
 *    snapshot.
 * 6. No checksum covers the epoch of a batch, so a bad disk may have raised the epoch of the observer's last
 *    batch. Therefore, during the node's start, a contradiction from an older epoch counts too, if it lasts
 *    longer than a former leader could last. */
#pragma once
#include "quorum/snapshots.h"

struct observer {
    const struct quorum_env *env;
    const struct delivery *delivery;
    struct entries *log;
    struct snapshots *snapshots;
    int32_t leader;                   /* the leader that the voters report; -1 if it is unknown */
    int32_t epoch;                    /* the newest epoch with a known leader, or -1 */
    enum node_program leader_program; /* whether the leader of `epoch` runs weir or Kafka */

    /* ---- observer.c's own ---- */
    /* The offset that had committed when this node first learned of the current leader. The observer has
     * caught up when it reaches this offset. */
    int64_t goal;
    /* How many fetch responses in a row have shown that the voter's log differs from this node's log (rule
     * 6). */
    int contradictions;
    bool fetch_pending; /* an ops.fetch() awaits its response */
    bool running;
    struct timer pause;
};

/* Starts the observer, which copies the metadata log from the voters without voting. `again` is true if this
 * node was already an observer before its files were reopened; it then keeps what it knows about the
 * leader. */
void observer_start(struct observer *o, bool again);
void observer_stop(struct observer *o);
bool observer_caught_up(const struct observer *o);
/* Asks the voters for the next batches of the metadata log, through quorum_ops.fetch. Call it when all
 * entries fetched so far have been delivered to the rest of the node. */
void observer_fetch(struct observer *o);
/* Fetches again after a back-off, because a response was unusable. */
void observer_fetch_later(struct observer *o);

enum observer_step {
    OBSERVER_WAIT,     /* wait for a snapshot or for the end of the back-off */
    OBSERVER_CONTINUE, /* store the entries that were added to `log`, if any; deliver them, and fetch more */
    OBSERVER_DIVERGED,
    OBSERVER_UNREADABLE /* a batch is intact but can't be decoded; *err says why */
};
enum observer_step observer_on_fetch_response(struct observer *o, const struct quorum_fetched *f,
                                              enum err *err);
