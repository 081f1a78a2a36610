/* Decides the next step of a rolling restart (a "roll") from a view of the cluster (view.h). It does no I/O,
 * and reads no clock. A "voter" is a controller in the Raft quorum.
 *
 *     choose a node ──may restart──► RESTART ──caller has restarted it──► wait until it is back ──► choose …
 *
 * The caller calls roll_next() again and again, each time with a new view, and gives up if the roll makes no
 * progress for too long. roll_step.why says what the roll is waiting for.
 *
 * 1. Only one node restarts at a time. The active controller comes last.
 * 2. A node restarts only if the other voters are a majority that has all committed metadata, and if each of
 *    the node's partitions keeps min.insync.replicas in-sync replicas without the node. There are two
 *    exceptions. First, a partition that needs all its replicas (roll_makes_unavailable()) doesn't block the
 *    roll, because the caller has accepted that such a partition is unavailable meanwhile. Second, the only
 *    voter of a quorum restarts anyway, and so does one of two voters if the caller allows that. Otherwise
 *    the roll waits for a third voter, which may be joining.
 * 3. A node is back when it has caught up with the metadata after its restart. A broker must also have
 *    registered again with a new broker epoch, be unfenced (which needs current metadata), and be in the ISR
 *    of all its partitions. A voter must also be a voter again, because a voter with a new disk leaves the
 *    quorum for a while.
 * 4. Apache Kafka reports no broker epochs. Without epochs, only a view that the restarted broker itself has
 *    supplied over a new connection shows that the broker is back. Other brokers may still show a killed
 *    process as unfenced and in sync, but a new process responds only after it has registered.
 * 5. A roll may replace the program, such as Kafka by weir. A broker is then back only if it responds as the
 *    new program. Such a roll may continue an interrupted roll. So a fenced broker comes first and needs no
 *    checks, and the next broker waits until the brokers that were already replaced are in sync. */
#pragma once
#include "cluster/view.h"

enum {
    ROLL_NODES_MAX = 256,
    /* A voter that has lagged behind the active controller for longer than this doesn't count towards the
     * quorum's majority. */
    ROLL_SILENCE_MS = 5000,
    ROLL_WHY_MAX = 300
};

struct roll {
    int32_t left[ROLL_NODES_MAX]; /* nodes that haven't been restarted yet */
    int n_left;
    int32_t restarting; /* the id of the node that is restarting, or -1 if none is */
    bool is_broker, is_voter;
    int64_t epoch; /* the restarting node's broker epoch before its restart */
    /* The time of the first snapshot of the cluster's state (struct view) after the node's restart, or -1 if
     * there has been no such snapshot yet. */
    int64_t since_ms;
    /* The program (weir or Kafka) that the nodes must run after their restarts. If it is unknown, any program
     * will do. */
    enum node_program program;
    /* True if a voter may restart even in a quorum of only two voters, which makes the quorum unavailable
     * meanwhile. */
    bool allows_unavailable;
    /* The caller sets this if the cluster's state that it passes to roll_next() comes from the restarted
     * broker itself, over a new connection. Apache Kafka reports no broker epochs, so only that proves that
     * the broker's new process runs (rule 4 above). */
    bool from_new_process;
};

enum roll_action { ROLL_WAIT, ROLL_RESTART, ROLL_FINISHED };
struct roll_step {
    enum roll_action action;
    int32_t node;           /* for ROLL_RESTART, the id of the node to restart */
    char why[ROLL_WHY_MAX]; /* for ROLL_WAIT, what the roll waits for, as a clause for a message */
};

/* Decides the next step of a rolling restart from the cluster's state `v`. If the step is ROLL_RESTART, the
 * caller must restart that node before it calls this function again. */
void roll_next(struct roll *r, const struct view *v, struct roll_step *out);

/* Returns how long the current wait of a rolling restart may take in a healthy cluster. Until that time has
 * passed, the caller shouldn't show the wait's reason, which would only alarm the user. */
int roll_usual_wait_ms(const struct roll *r);

/* Fills `order` with the remaining nodes, in the order in which they will restart if the active controller
 * stays the same. Returns the number of nodes. */
int roll_order(const struct roll *r, const struct view *v, int32_t order[ROLL_NODES_MAX]);

/* Returns true if the partition can't be read or written while this node restarts, even if all the
 * partition's other replicas are in sync. */
bool roll_makes_unavailable(const struct view_partition *p, int32_t node);
/* Returns true if the node is a fenced broker, or a controller that has lagged for longer than
 * ROLL_SILENCE_MS. */
bool roll_is_node_down(const struct view *v, int32_t node);
