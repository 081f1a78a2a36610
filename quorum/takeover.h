/* In a migration from Kafka, weir's controllers *take over* the metadata log that Kafka's controllers have
 * left. weir's Raft can't simply start on that log: it numbers the batches (the Raft index), and voters with
 * different snapshots from Kafka would number them differently. So the voters first hold one election and one
 * commit by Kafka's rules, which need only offsets and epochs. The leader then writes a snapshot with a Raft
 * index, and all voters continue from that snapshot.
 *
 * A metadata directory is in one of three states:
 *
 *                 takeover_permit()                  a snapshot with a Raft index (rules 4, 5)
 *     KAFKA'S ───────────────────────► TAKING OVER ─────────────────────────────────────────► WEIR'S
 *        ▲                                  │      ◄───────────────────────────────────────     │
 *        │                                  │                    rule 7                         │
 *        └────────── Kafka starts ──────────┴───────────────────────────────────────────────────┘
 *
 * 1. The file quorum-state says in which of these states a directory is, and has the directory's epoch
 *    (quorum_state.h).
 * 2. No node stands for election while Kafka answers at a voter's address. Nor does a node stand while a
 *    voter's address is silent, unless the operator has declared that voter gone. The safety of the data
 *    doesn't depend on this rule. The rule keeps an operator's mistake from taking the majority away from
 *    Kafka for good.
 * 3. The election is Raft's (takeover_election.h). The winner appends a barrier, the first batch of its
 *    epoch. The other voters truncate what differs from the winner's log, and copy the rest. An empty disk is
 *    in none of the three states, so it takes no part, and only keeps Kafka's epoch. The exception is an
 *    empty disk that was formatted as a dynamic voter: it votes, because the others know that directory by
 *    its id, but it never stands for election.
 * 4. When a majority has the leader's whole log, the leader replaces its log with a snapshot. The snapshot's
 *    Raft index is its end offset.
 * 5. Every other node ends its takeover by fetching a snapshot from any voter in the state WEIR'S. The
 *    snapshot must be at least as new as the fetching node's whole log; the voter writes a new snapshot for
 *    that if it must. Nodes that come late join in the same way. Controllers that are only observers offer
 *    their snapshots too, because an old log may name none of today's voters.
 * 6. So no voter in the state WEIR'S has a batch from before the last takeover that it knows of. A voter or
 *    observer that lags behind that takeover gets a snapshot, and with it the new Raft indexes.
 * 7. A voter in the state WEIR'S that has no leader, and no snapshot for rule 5, takes part in the takeover,
 *    because the majority may need that voter.
 *
 * Why nothing that has committed is lost, and an epoch has only one leader: in all three states, a directory
 * is the same member of one Raft quorum. It votes once in an epoch, and only for a log that is as new as its
 * own. It drops batches only for those of a leader, or for a committed snapshot. For the same reason, Kafka
 * can start again after any step.
 *
 * Why two voters never give the same batch different indexes: all batches of an epoch are numbered by that
 * epoch's leader, which has the snapshot of the last takeover or a later snapshot (rule 6). No batch's index
 * is above its end offset, so the index of rule 4 is above all indexes that have committed before. A voter
 * that has missed a takeover, or a time under Kafka, is therefore just a follower that lags.
 *
 * Loop: the control loop, which waits for the disk here. The loop has nothing else to do, since there is no
 *       active controller. takeover_assist() reads only one piece of a file. */
#pragma once
#include "quorum/messages.h"
#include "quorum/snapshots.h"
#include "quorum/takeover_election.h"
#include "quorum/takeover_log.h"

/* ---- offline: the caller holds the directory's lock ---- */

struct takeover_report {
    struct snapshot_id end; /* the log's end offset, and the epoch of its last batch */
    struct voters voters;
    char what[600]; /* after an error: the file, and what was being done */
};
/* Implements `weir migrate take-over`: checks that weir can read Kafka's whole metadata log, and stores the
 * permission to take that log over. The call may be repeated. Of `settings`, it uses dir, node_id,
 * directory_id, the fixed voters if there are any, `joins`, and the settings of the log's segments. The
 * errors:
 *   E_EXISTS                  the directory doesn't belong to Kafka
 *   E_INCONSISTENT_VOTER_SET  Kafka ran with other fixed voters
 *   E_NOENT                   Kafka has run on the directory as the only voter, but the log is empty */
enum err takeover_permit(struct io *io, const struct quorum_settings *settings,
                         const struct takeover_permission *permission, struct takeover_report *out);

/* ---- in a running node ---- */

struct takeover {
    const struct quorum_env *env;
    const struct peers *peers;
    struct snapshots *snapshots;
    /* Called when the takeover of Kafka's metadata log has ended, and the takeover's code has closed the
     * log's files. If `err` is E_OK, the files now belong to weir. */
    void (*ended)(struct takeover *t, enum err err, const char *what);
    struct takeover_election election;

    /* ---- takeover.c's own ---- */
    bool running, finished;
    struct takeover_log log;
    struct takeover_fetch {
        int32_t source;
        struct snapshot_id id;
        int64_t position; /* the next byte to fetch; 0 if no snapshot is being fetched */
        int64_t size;
        int64_t expires_ms;
    } fetch;
    int32_t failed_source; /* the node whose snapshot most recently failed to install */
    int64_t retry_at_ms;
    struct timer ticker;
    int64_t explain_at_ms;
};

/* Begins to take over the metadata log that Kafka's controllers have left, in a running node. Opens the log's
 * files, which nobody else may have open. The callback t->ended may run inside takeover_start() and
 * takeover_deliver(). */
void takeover_start(struct takeover *t);
/* Stops the takeover, without calling t->ended. Allowed at any time. */
void takeover_stop(struct takeover *t);
/* Notes the result of an attempt to connect to a node, and may be called at any time. `result` is E_OK,
 * E_REFUSED if the port refuses, E_UNSUPPORTED_VERSION if Kafka answers there, or another error. */
void takeover_note_connect(struct takeover *t, int32_t node, enum err result);
/* Handles a message from another controller during the takeover. Returns false if the message is
 * malformed. */
bool takeover_deliver(struct takeover *t, int32_t node, struct slice bytes);

/* Helps the controller `node`, which reports in `status` that it is still taking over Kafka's metadata log.
 * Call this on a voter that already runs weir's Raft. The function sends `node` the next piece of this
 * voter's snapshot, or first writes a newer snapshot (rule 5). Returns true if this voter must instead take
 * part in the takeover itself (rule 7). The function has then filled `permission`, and the caller must store
 * that permission and reopen the files. */
bool takeover_assist(struct takeover *t, int32_t node, const Quorum__TakeoverStatus *status,
                     struct takeover_permission *permission);
