/* Decides the next step of a rolling restart from a view of the cluster. No I/O, no clock.
 *
 *     choose a node ──may restart──► RESTART ──caller has restarted it──► wait until it is back ──► choose …
 *
 * 1. Only one node restarts at a time. The active controller comes last.
 * 2. A node restarts only if the other voters are a majority that has all committed metadata, and if each of its
 *    partitions keeps min.insync.replicas in-sync replicas without it. There are two exceptions. The caller has accepted
 *    that partitions which need all their replicas (roll_makes_unavailable()) are unavailable meanwhile. And a single voter restarts
 *    anyway. So does one of two voters if the caller allows that; otherwise the roll waits for a third, which may be joining.
 * 3. A node is back when it has caught up with the metadata after its restart. A broker has also registered again (a
 *    new broker epoch), is unfenced, which needs current metadata, and is in the ISR of all its partitions. A voter must
 *    be one again: with a new disk, it leaves the voters for a while.
 * 4. Kafka reports no broker epochs. Without them, only a view from the restarted broker itself counts, over a new connection. Others
 *    may still show a killed process as unfenced and in sync, but a new process responds only after it has registered.
 * 5. If the restarts change the program, a broker is back only if it responds as that program. Such a roll may continue an interrupted
 *    one. So a fenced broker comes first and needs no checks, and the next one waits until the replaced ones are in sync.
 *
 * The caller passes a new view again and again, and gives up if the roll makes no progress for too long. step.why says what
 * the roll is waiting for. */
#pragma once
#include "cluster/view.h"

enum {
    ROLL_NODES_MAX = 256,
    ROLL_SILENCE_MS = 5000, /* a voter that has lagged for longer doesn't count towards the majority */
    ROLL_WHY_MAX = 300
};

struct roll {
    int32_t left[ROLL_NODES_MAX]; /* nodes that haven't been restarted yet */
    int n_left;
    int32_t restarting; /* the node that is restarting; -1: none */
    bool is_broker, is_voter;
    int64_t epoch;             /* its broker epoch before the restart */
    int64_t since_ms;          /* the time of the first view after the restart; -1: none yet */
    enum node_program program; /* what the nodes must run afterwards; unknown: any */
    bool allows_unavailable;   /* one of only two voters may restart */
    bool from_new_process;     /* the caller sets this for a view as in rule 4 */
};

enum roll_action { ROLL_WAIT, ROLL_RESTART, ROLL_FINISHED };
struct roll_step {
    enum roll_action action;
    int32_t node;           /* ROLL_RESTART: the node to restart */
    char why[ROLL_WHY_MAX]; /* ROLL_WAIT: the reason, as a clause */
};

/* After ROLL_RESTART, the caller restarts the node before the next call. */
void roll_next(struct roll *r, const struct view *v, struct roll_step *out);

/* How long the current wait may take in a healthy cluster. Until then, its reason would only alarm the user. */
int roll_usual_wait_ms(const struct roll *r);

/* The order in which the remaining nodes will restart if the active controller stays the same. */
int roll_order(const struct roll *r, const struct view *v, int32_t order[ROLL_NODES_MAX]);

/* True if the partition can't be read or written while this node restarts, even if all its other replicas are in sync. */
bool roll_makes_unavailable(const struct view_partition *p, int32_t node);
/* True if the node is a fenced broker, or a controller that has lagged for longer than ROLL_SILENCE_MS. */
bool roll_is_node_down(const struct view *v, int32_t node);
