/* weir's controllers take over the metadata log of Kafka's. Our Raft can't start on that log: it counts batches, and voters with different
 * snapshots of Kafka's would count differently. So the voters first hold one election and one commit by Kafka's rules, which need only
 * offsets and epochs. The leader then writes a snapshot with a Raft index, and all continue from it.
 *
 *                 takeover_permit()                  a snapshot with a Raft index (rules 4, 5)
 *     KAFKA'S ───────────────────────► TAKING OVER ─────────────────────────────────────────► WEIR'S
 *        ▲                                  │      ◄───────────────────────────────────────     │
 *        │                                  │                    rule 7                         │
 *        └────────── Kafka starts ──────────┴───────────────────────────────────────────────────┘
 *
 *  1. The file quorum-state says in which of these states a directory is, and has its epoch (quorum_state.h).
 *  2. No node stands for election while Kafka answers at a voter's address. Nor does it while an address is silent, unless the operator
 *     has named that voter. No data depends on this rule. It keeps a mistake from taking the majority away from Kafka for good.
 *  3. The election is Raft's (takeover_election.h). The winner appends a barrier. The others truncate what differs from its log, and copy
 *     the rest. An empty disk is in none of the three states, so it takes no part; it only keeps Kafka's epoch. But if it was
 *     formatted as a dynamic voter it votes, because the others know that directory by its id. It never stands.
 *  4. When a majority has the leader's whole log, the leader replaces the log with a snapshot. Its Raft index is its end offset.
 *  5. Every other node ends its takeover with the snapshot of any of weir's voters, if that is at least as new as its own whole log. A voter
 *     takes a new snapshot for that if it must. Late nodes join in the same way. Controllers that only observe help too, because an
 *     old log may name none of today's voters.
 *  6. So none of weir's voters has a batch from before the last takeover that it knows of. Whoever lags behind that, voter or observer,
 *     gets a snapshot, and with it the new indexes.
 *  7. A voter of weir's that has no leader, and no snapshot for rule 5, takes part in the takeover, because the majority may need it.
 *
 * Nothing that has committed is lost, and there is one leader in an epoch. In all three states a directory is the same member of one Raft
 * quorum: it votes once in an epoch, only for a log that is as new as its own, and gives up batches only for those of a leader or for a
 * committed snapshot. For the same reason Kafka can start again after any step.
 *
 * Two voters never give the same batch different indexes. All batches of an epoch are numbered by its leader, which has the snapshot of the
 * last takeover or a later one (rule 6). No index is above its end offset, so the index of rule 4 is above all that have committed before.
 * A voter that has missed a takeover, or a time under Kafka, is therefore just a follower that lags.
 *
 * Loop: the control loop, which waits for the disk here. It has nothing else to do, since there is no active controller.
 *       takeover_assist() reads one piece of a file. */
#pragma once
#include "quorum/messages.h"
#include "quorum/snapshots.h"
#include "quorum/takeover_election.h"
#include "quorum/takeover_log.h"

/* ---- offline: the caller holds the directory's lock ---- */

struct takeover_report {
    struct snapshot_id end; /* of the log */
    struct voters voters;
    char what[600]; /* after an error: the file, and what was being done */
};
/* Checks that weir can read the whole log, and permits the takeover. It may be repeated. settings: dir, node_id, directory_id, the fixed
 * voters if there are any, `joins`, and those of the log's segments.
 * E_EXISTS  the directory isn't Kafka's
 * E_INCONSISTENT_VOTER_SET  Kafka ran with other fixed voters
 * E_NOENT   Kafka has run on it, but the log of this only voter is empty */
enum err takeover_permit(struct io *io, const struct quorum_settings *settings,
                         const struct takeover_permission *permission, struct takeover_report *out);

/* ---- in a running node ---- */

struct takeover {
    const struct quorum_env *env;
    const struct peers *peers;
    struct snapshots *snapshots;
    /* The files are closed again. Without an error they are weir's now. */
    void (*ended)(struct takeover *t, enum err err, const char *what);
    struct takeover_election election;

    /* ---- takeover.c's own ---- */
    bool running, finished;
    struct takeover_log log;
    struct takeover_fetch {
        int32_t source;
        struct snapshot_id id;
        int64_t position; /* 0: no snapshot is being fetched */
        int64_t size;
        int64_t expires_ms;
    } fetch;
    int32_t failed_source; /* the node whose snapshot most recently failed to install */
    int64_t retry_at_ms;
    struct timer ticker;
    int64_t explain_at_ms;
};

/* Opens the files, which nobody else may have open. `ended` may run inside takeover_start() and takeover_deliver(). */
void takeover_start(struct takeover *t);
void takeover_stop(struct takeover *t); /* at any time; `ended` isn't called */
/* Notes the result of an attempt to connect, at any time: E_OK, or as in quorum_node_unreachable(). */
void takeover_note_connect(struct takeover *t, int32_t node, enum err result);
bool takeover_deliver(struct takeover *t, int32_t node, struct slice bytes); /* as quorum_deliver() */

/* For a voter of weir's that has got a status: sends the next piece of its snapshot, or takes a newer one (rule 5). Returns true if it
 * must take part instead (rule 7): the caller then stores `permission`, and reopens the files. */
bool takeover_assist(struct takeover *t, int32_t node, const Quorum__TakeoverStatus *status,
                     struct takeover_permission *permission);
