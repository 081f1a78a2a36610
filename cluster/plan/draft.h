/* The private structs of the planner, which decides where replicas should move. The "draft" is the planner's
 * working copy of the cluster's replica assignment. A "goal" is one aim of the planner, such as emptying a
 * broker or evening out the traffic. Each goal changes the draft in turn, the most urgent goal first. plan.c
 * returns the whole result, and balance.c only the first changes. README.md lists the goals and their rules.
 *
 * In these structs, a "candidate" is a broker, and a "planned" is a partition. A "measure" is one kind of
 * load, such as bytes. A "gap" is the difference in a measure between two brokers.
 *
 * Loop:   any.
 * Memory: everything is allocated from the draft's arena.
 *
 * 1. The draft treats a reassignment that is in progress as if it had finished.
 * 2. Sizes are capped, so that eight times their sum doesn't overflow.
 * 3. No move relies on disk space that another move has yet to free. */
#pragma once
#include "base/crowded_disk.h"
#include "cluster/balance.h"

/* How full a move may make the target's disk, in percent, depending on the move's purpose. The limits are
 * some way apart, so that one goal of the planner doesn't undo the work of another goal. */
enum fill_limit {
    FILL_TO_SHARE = 75,
    FILL_TO_MEND = CROWDED_DISK_PERCENT,
    /* The highest level at which `weir status` doesn't warn. If a move has this limit or a lower limit, the
     * disk must also stay within this level after a day's growth of its logs. */
    FILL_TO_ALARM = 84,
    FILL_ON_REQUEST = 90 /* only for moves that the operator has asked for */
};

/* A file system. It may hold several log directories, even those of several brokers on one host. */
struct disk {
    int64_t total, used;
    int64_t logs;               /* The part of `used` that the replicas known to the planner take. */
    int64_t incoming, outgoing; /* the bytes that running and planned moves have yet to add and to remove */
    /* By how many bytes the replicas that the disk has or will get have grown in the last day. May be
     * negative. */
    int64_t growth;
};

enum measure {
    BYTES, /* The bytes of a broker's replicas. Tiny and tiered partitions count as 0 (see planned.weight). */
    REPLICAS,
    RECEIVED, /* the bytes per second that a broker receives, from producers and from leaders */
    TRAFFIC,  /* The bytes per second that a broker receives, plus those that it sends as a leader. */
    MEASURES
};

/* A broker as the planner sees it, with the load that the broker would have after the moves planned so
 * far. */
struct candidate {
    const struct view_broker *broker;
    int index;
    /* The index of the broker's rack. A broker without broker.rack counts as a rack of its own. -1 if the
     * broker isn't registered. */
    int rack;
    bool is_up;     /* the broker is unfenced, and has responded */
    bool is_usable; /* the broker may get replicas and leaderships */
    bool leaves, is_gone;
    bool is_overdue; /* the broker is gone for so long that its replicas may move to any rack */
    bool is_held;    /* an operator has recently moved load off the broker */
    /* True if the broker has long been down, and the other brokers' disks lack the room for some of its
     * replicas. */
    bool is_irreplaceable;
    bool has_replicas; /* true if the broker has replicas, even if all of them are moving away */
    /* True if no replica may move off the broker for now, even if the broker should be emptied. */
    bool keeps_replicas;
    /* Whether the plan so far moves a replica off this broker (has_given), and whether it moves a replica
     * onto this broker (has_taken). */
    bool has_given, has_taken;
    /* True if a move to even out the load was ruled out because this broker's disks lack the room. */
    bool lacks_room;
    bool is_preferred; /* the broker is in the rack that should have the leaders */
    int64_t load[MEASURES];
    int64_t first_load[MEASURES]; /* The broker's load before any planned move. */
    int leaders;
    int copies;       /* how many running copies of replicas the broker sends or receives */
    int64_t incoming; /* the bytes of replicas that the broker has yet to receive */
    int n_dirs;
    /* The disk of each log directory; NULL for a directory of unknown size. */
    struct disk **disk_of_dir;
    /* The disks of the log directories in which the broker may put a new replica. */
    VECTOR(struct disk *) open_disks;
};

struct planned_replica {
    struct candidate *on;
    /* The replica as the cluster has reported it. NULL if the replica doesn't exist yet, because only the
     * plan places it on this broker. */
    const struct view_replica *seen;
};

/* A topic as the planner sees it. All topics with a single partition together count as one topic, so that
 * they are spread over the brokers like the partitions of one topic. */
struct planned_topic {
    VECTOR(struct planned *) parts;
    int n_replicas;
    /* The number of the topic's replicas on each broker. draft_topic_counts() computes it on demand. */
    int *replicas_on;
    bool is_copied; /* True if the plan so far moves one of the topic's replicas. */
};

/* Which of the planner's goals may change a partition. Each value also allows the goals of the earlier
 * values. "Emptying" moves replicas off brokers that are leaving or have long been down. "Mending" spreads
 * replicas over racks, and relieves full disks. */
enum freedom { FOR_NO_GOAL, FOR_EMPTYING, FOR_MENDING, FOR_ALL_GOALS };

/* A partition as the planner sees it, with the replicas that the partition would have after the moves planned
 * so far. */
struct planned {
    const struct view_partition *seen;
    struct planned_topic *topic;
    struct planned_replica *v; /* the replicas, with the preferred leader first */
    int64_t size;
    /* The bytes with which each replica counts in its broker's load. That is the partition's size, or 0 if
     * the size is negligible, or if a move would shrink it because the partition is tiered. */
    int64_t weight;
    int64_t traffic; /* the bytes per second that producers write to the partition */
    int64_t growth;
    int n;
    enum freedom freedom;
    bool is_moving, is_changed;
};

struct planned_move {
    struct planned *part;
    /* The replica moves from `from` to `to`. `sender` is the partition's leader, which sends the copy. */
    struct candidate *sender, *from, *to;
    int at; /* the index of the moving replica in part->v */
    enum balance_reason reason;
    /* True if the move can start now, because it doesn't depend on the plan's earlier moves. */
    bool is_ready;
};

struct draft {
    struct arena *a;
    const struct view *view;
    /* The brokers, in the same order as in view->brokers. One extra element at the end stands for all brokers
     * that aren't registered. */
    struct candidate *candidates;
    struct planned *parts;    /* the partitions, in the same order as in the view */
    struct planned **by_size; /* the partitions, roughly sorted by size, the largest first */
    int n_candidates, n_usable, n_parts, n_racks;
    VECTOR(struct planned_topic *) topics;
    VECTOR(struct planned_move) moves;
    int64_t size_max;
    int64_t negligible_size;
    /* For each kind of load (enum measure), the mean per broker if all replicas were spread over only the
     * brokers that may get replicas (candidate.is_usable). At least 1. */
    int64_t mean[MEASURES];
    bool may_lose_racks;  /* True if a move that empties a broker may leave a partition in fewer racks. */
    int fewer_racks;      /* how many moves have left a partition in fewer racks */
    const char *obstacle; /* A message about the first thing that the planner couldn't do, or NULL. */
    /* A message about the first partition that could be in one more rack if that rack had room, or NULL. */
    const char *full_rack;
};

/* A difference in traffic between two brokers that is too small to matter, in bytes per second. */
enum { NEGLIGIBLE_BYTES_PER_S = 500000 };

/* How much the loads of two brokers may differ before the planner moves anything. */
struct tolerance {
    /* The tolerated difference, in percent of the mean load. For traffic, twice this percentage is
     * tolerated. */
    int percent;
    int64_t bytes, bytes_per_s;
    /* For each kind of load, tolerates the differences that placing replicas at random would cause. A
     * difference between two brokers counts only if its square exceeds this factor times the variance of such
     * a placement. */
    double chance[MEASURES];
};

/* A format and its arguments, which print a struct planned as topic-partition with printf(). */
#define PARTITION_FORMAT  "%.*s-%d"
#define PARTITION_ARGS(x) STR((x)->seen->topic), (x)->seen->id

/* ---- draft.c ---- */

/* Creates the planner's working copy (the "draft") of the cluster's present replica assignment. `leaving`
 * lists the brokers that are to be emptied. A partition's bytes are ignored if the partition is so small that
 * a broker with an average number of such replicas would hold less than `negligible_bytes`. */
struct draft draft_begin(struct arena *a, const struct view *v, struct ids leaving, int64_t negligible_bytes);
/* Returns the planner's struct for the broker with this id. It never returns NULL: all unregistered brokers
 * share one struct. */
struct candidate *draft_candidate(const struct draft *d, int32_t broker);
int64_t draft_limit_size(const struct draft *d, int64_t reported);
/* Returns an array with the number of the topic's replicas on each broker, indexed by candidate.index. */
const int *draft_topic_counts(const struct draft *d, struct planned_topic *t);
int32_t *draft_replica_ids(const struct draft *d, const struct planned *p);
void draft_move(struct draft *d, struct planned *p, int at, struct candidate *to, enum balance_reason reason);
/* Adds one follower replica of the partition `p` to the load of the broker `c` if `sign` is 1, or subtracts
 * it if `sign` is -1. */
void planned_count_on(const struct planned *p, struct candidate *c, int sign);
/* Adds the partition to the loads of all its brokers if `sign` is 1, or subtracts it if `sign` is -1. */
void planned_count(struct planned *p, int sign);
bool planned_is_on(const struct planned *p, const struct candidate *c);
/* Returns true if the replica at the index `at`, placed on the broker `c`, would be in a rack that none of
 * the partition's other replicas is in. */
bool planned_adds_rack(const struct planned *p, int at, const struct candidate *c);
/* Returns the bytes per second that the partition's leader sends: one copy of the produced bytes for each
 * follower, and one copy for the consumers. */
int64_t planned_sent(const struct planned *p);
/* Returns the partition's traffic divided by the bytes that a move would copy. A high value means that a
 * cheap move shifts much traffic. */
double planned_heat(const struct planned *p);
/* Returns true if the replica at the index `at` may become the partition's preferred leader. The replica's
 * broker must be usable and have no full log directory, and the leadership must not leave the rack that
 * should have the leaders. */
bool planned_may_lead(const struct planned *p, int at);
void planned_put_first(struct planned *p, int at);

/* draft_sends_much() returns true if the partition's leader sends at least 1/`fraction` of a broker's mean
 * traffic, and that mean isn't negligible. These constants are the values for `fraction`. */
enum { BUSY_FRACTION = 200, IDLE_FRACTION = 2000 };
bool draft_sends_much(const struct draft *d, const struct planned *p, int fraction);
/* Returns true if the replica at the index `at` may move to the broker `c` to even out the load: the
 * partition would lose no rack, and `c` has room for the replica. */
bool draft_may_even_out(const struct planned *p, int at, struct candidate *c);
int64_t draft_tolerated_gap(const struct draft *d, const struct tolerance *t, enum measure k);
/* Returns true if moving `amount` of the load `k`, such as bytes or traffic, from one broker to another
 * doesn't make that load more uneven. Unevenness is measured as the "excess": by how much the difference
 * between two brokers exceeds the tolerance, summed over all pairs of brokers. A move that is made to even
 * out this load lowers the excess, and a move for a less urgent goal may not raise the excess. So the
 * planner's goals can't undo each other's moves for ever. */
bool draft_has_slack(const struct draft *d, const struct tolerance *t, const struct candidate *from,
                     const struct candidate *to, enum measure k, int64_t amount);
/* Returns true if moving a replica of `p` for this reason doesn't make a load of higher priority more uneven.
 * For example, a move to even out bytes must not make the traffic more uneven. See draft_has_slack(). */
bool draft_spares_other_goals(const struct draft *d, const struct tolerance *t, const struct planned *p,
                              const struct candidate *from, const struct candidate *to,
                              enum balance_reason reason);

/* ---- disks.c ---- */

void disks_find(struct draft *d);
/* Returns the disk that has the replica `r` on the broker `c`. Returns NULL if the disk is unknown, or if `r`
 * is NULL. */
struct disk *disk_of_replica(const struct candidate *c, const struct view_replica *r);
bool disks_have_room(const struct candidate *c, const struct planned *p, enum fill_limit limit);
/* Returns true if the broker `c` would put the moved replica on the very disk that the replica comes from
 * (`source`), and that disk has room for both copies during the move. That happens if two brokers share a
 * disk. `source` may be NULL. */
bool disks_fit_in_place(const struct candidate *c, const struct disk *source, int64_t bytes);
/* Returns true if a replica of `p` would make no disk of the broker `c` fuller than the disk `source`, from
 * which the replica comes. Returns false if `source` is NULL. */
bool disks_stay_below(const struct candidate *c, const struct disk *source, const struct planned *p);
/* Reserves space on the disks of the broker `c` for the `bytes` of the partition `p` that `c` has yet to
 * copy. Returns true if no disk gets fuller than `limit` even if the broker puts all its incoming replicas on
 * that one disk. Otherwise returns false, but still reserves the space, spread evenly over the disks. */
bool disks_reserve(struct candidate *c, const struct planned *p, int64_t bytes, enum fill_limit limit);

/* ---- the goals: mend.c, spread.c, traffic.c, share.c, leaders.c ---- */

/* Plans to move the partition's replica at the index `at` to another broker. If no broker can take the
 * replica, the reason is noted in d->obstacle. */
void mend_replace_replica(struct draft *d, struct planned *p, int at);
/* Plans to move the replicas off the brokers that are to be emptied or have long been down. */
void mend_empty_brokers(struct draft *d);
void mend_racks(struct draft *d);
void mend_full_disks(struct draft *d, bool is_under_way);

void spread_topics(struct draft *d, const struct tolerance *tolerance);

/* The *_move_*() and *_even_out() functions below add changes to the plan, and return true if they have
 * changed something. Another call may then find further changes. */

/* Returns true if most of the cluster's traffic has been measured for a whole window (balancer.window.ms, a
 * day by default). */
bool traffic_is_known(const struct draft *d);
/* Returns true if the cluster's traffic has only just become known: most of it has been measured for a whole
 * window (balancer.window.ms), but for less than a window and a sixth. */
bool traffic_is_newly_known(const struct draft *d);
bool traffic_is_uneven(const struct draft *d, const struct tolerance *tolerance);
bool traffic_move_replicas(struct draft *d, const struct tolerance *tolerance);
bool traffic_move_leaders(struct draft *d, const struct tolerance *tolerance);

bool share_is_uneven(struct draft *d, const struct tolerance *tolerance);
bool share_even_out(struct draft *d, const struct tolerance *tolerance);

/* Returns true if the leaders should be evened out. That is so if some partition's leader is on a broker that
 * leads more than about twice as many partitions as a follower's broker, or has more traffic than that broker
 * by more than the tolerance. */
bool leaders_are_uneven(const struct draft *d, const struct tolerance *tolerance);
/* Plans changes of preferred leaders, so that the brokers lead equal numbers of each topic's partitions. With
 * `in_total`, the numbers over all topics are evened out too. A leader changes only if the brokers' traffic
 * stays as even as `tolerance` demands. If `tolerance` is NULL, only partitions with almost no traffic change
 * their leaders. */
bool leaders_even_out(struct draft *d, const struct tolerance *tolerance, bool in_total);
