/* The planner's copy of an assignment. Each goal changes the draft in turn, the most urgent one first. plan.c returns the result, and
 * balance.c the first changes. README.md has the rules.
 *
 * Loop:   any.
 * Memory: from the draft's arena.
 * Always: 1. a move in progress counts as finished
 *         2. sizes are limited, so that eight times their sum doesn't overflow
 *         3. no move counts on space that another move has yet to free */
#pragma once
#include "base/crowded_disk.h"
#include "cluster/balance.h"

/* How full a move may make a disk, in percent. The gaps keep one goal from undoing the work of another. */
enum fill_limit {
    FILL_TO_SHARE = 75,
    FILL_TO_MEND = CROWDED_DISK_PERCENT,
    /* The most at which `weir status` doesn't warn. With this limit or a lower one, a day's growth must stay below this one too. */
    FILL_TO_ALARM = 84,
    FILL_ON_REQUEST = 90 /* only for moves that the operator has asked for */
};

/* A file system. It may have several log directories, also of several brokers. */
struct disk {
    int64_t total, used;
    int64_t logs;               /* the part of `used` that replicas explain */
    int64_t incoming, outgoing; /* bytes that are yet to move */
    int64_t growth; /* in the last day, of the replicas that it has or will get; may be negative */
};

enum measure {
    BYTES, /* the sum of the partitions' weights */
    REPLICAS,
    RECEIVED, /* bytes a second, from producers and from leaders */
    TRAFFIC,  /* those, and what the broker sends as a leader */
    MEASURES
};

/* A broker. */
struct candidate {
    const struct view_broker *broker;
    int index;
    int rack;       /* a broker without broker.rack counts as a rack of its own. -1: it isn't registered */
    bool is_up;     /* unfenced, and it has responded */
    bool is_usable; /* it may get replicas and leaders */
    bool leaves, is_gone;
    bool is_held;              /* an operator has relieved it recently */
    bool is_irreplaceable;     /* it is gone, and the other disks lack the room for some of its replicas */
    bool has_replicas;         /* also if they are all moving away */
    bool keeps_replicas;       /* for now, even if it should be emptied */
    bool has_given, has_taken; /* a replica, in this draft */
    bool lacks_room;           /* for a replica of its share */
    bool is_preferred;         /* it is in the rack that should have the leaders */
    int64_t load[MEASURES];
    int64_t first_load[MEASURES]; /* before the draft's moves */
    int leaders;
    int copies;       /* in progress, which it sends or receives */
    int64_t incoming; /* bytes that it has yet to receive */
    int n_dirs;
    struct disk **disk_of_dir;        /* NULL for a directory of unknown size */
    VECTOR(struct disk *) open_disks; /* of the directories in which it may put a new replica */
};

struct planned_replica {
    struct candidate *on;
    const struct view_replica *seen; /* NULL: the draft has put it there */
};

/* All topics with a single partition count as one topic, so that they are spread like the partitions of one. */
struct planned_topic {
    VECTOR(struct planned *) parts;
    int n_replicas;
    int *replicas_on; /* see draft_topic_counts() */
    bool is_copied;   /* the draft moves one of its replicas */
};

/* Which goals may change a partition. */
enum freedom { FOR_NO_GOAL, FOR_EMPTYING, FOR_MENDING, FOR_ALL_GOALS };

/* A partition. */
struct planned {
    const struct view_partition *seen;
    struct planned_topic *topic;
    struct planned_replica *v; /* the preferred leader first */
    int64_t size;
    int64_t weight;  /* its size, or 0 if that is negligible or a move would shrink it */
    int64_t traffic; /* bytes a second from its producers */
    int64_t growth;
    int n;
    enum freedom freedom;
    bool is_moving, is_changed;
};

struct planned_move {
    struct planned *part;
    struct candidate *sender, *from, *to; /* the leader sends the copy */
    int at;                               /* the index of the replica */
    enum balance_reason reason;
    bool is_ready; /* it is right even if the moves before it never happen */
};

struct draft {
    struct arena *a;
    const struct view *view;
    struct candidate *candidates; /* as in the view. One more stands for all brokers that aren't registered */
    struct planned *parts;        /* as in the view */
    struct planned **by_size;     /* roughly sorted, the largest first */
    int n_candidates, n_usable, n_parts, n_racks;
    VECTOR(struct planned_topic *) topics;
    VECTOR(struct planned_move) moves;
    int64_t size_max;
    int64_t negligible_size;
    int64_t mean[MEASURES]; /* of the usable brokers, if they had everything; at least 1 */
    bool may_lose_racks;    /* to empty a broker */
    int fewer_racks;        /* how often that has happened */
    const char *obstacle;   /* the first thing that a goal couldn't do */
};

enum { NEGLIGIBLE_BYTES_PER_S = 500000 }; /* a gap in traffic that no broker would notice */

/* Differences between two brokers that are no reason to move anything. */
struct tolerance {
    int percent; /* of the mean; for traffic, twice as much */
    int64_t bytes, bytes_per_s;
    double chance[MEASURES]; /* a multiple of the variance that comes about by chance */
};

/* For printf(). */
#define PARTITION_FORMAT  "%.*s-%d"
#define PARTITION_ARGS(x) (int)(x)->seen->topic.len, (x)->seen->topic.p, (x)->seen->id

/* ---- draft.c ---- */

/* Partitions weigh nothing if they are so small that a broker's share of them is below `negligible_bytes`. */
struct draft draft_begin(struct arena *a, const struct view *v, struct ids leaving, int64_t negligible_bytes);
struct candidate *draft_candidate(const struct draft *d, int32_t broker); /* never NULL */
int64_t draft_limit_size(const struct draft *d, int64_t reported);
/* Its replicas on each candidate. */
const int *draft_topic_counts(const struct draft *d, struct planned_topic *t);
int32_t *draft_replica_ids(const struct draft *d, const struct planned *p);
void draft_move(struct draft *d, struct planned *p, int at, struct candidate *to, enum balance_reason reason);
void planned_count_on(const struct planned *p, struct candidate *c, int sign); /* one follower, in c's load */
void planned_count(struct planned *p, int sign); /* adds it to its brokers' loads (1), or subtracts it (-1) */
bool planned_is_on(const struct planned *p, const struct candidate *c);
/* If replica `at` were on c. */
bool planned_adds_rack(const struct planned *p, int at, const struct candidate *c);
/* The bytes that its leader sends in a second: a copy for each follower, and one for the consumers. */
int64_t planned_sent(const struct planned *p);
double planned_heat(const struct planned *p);           /* its traffic for each byte that a move would copy */
bool planned_may_lead(const struct planned *p, int at); /* in place of its present leader */
void planned_put_first(struct planned *p, int at);

/* True if its leader sends at least this fraction of a broker's mean traffic, and that isn't negligible. */
enum { BUSY_FRACTION = 200, IDLE_FRACTION = 2000 };
bool draft_sends_much(const struct draft *d, const struct planned *p, int fraction);
/* True if replica `at` could move to c without the loss of a rack, and has room there. */
bool draft_may_even_out(const struct planned *p, int at, struct candidate *c);
int64_t draft_tolerated_gap(const struct draft *d, const struct tolerance *t, enum measure k);
/* Keeps one goal from undoing the work of another. The *excess* of a measure is how far the gaps between brokers exceed the tolerance,
 * added up over all pairs of brokers. Each step of that measure's own goal lowers the excess. This is true if moving `amount` doesn't
 * raise it. So the goals can't take turns for ever. */
bool draft_has_slack(const struct draft *d, const struct tolerance *t, const struct candidate *from,
                     const struct candidate *to, enum measure k, int64_t amount);
/* True if the goals that come before this reason have the slack for moving a replica of p. */
bool draft_spares_other_goals(const struct draft *d, const struct tolerance *t, const struct planned *p,
                              const struct candidate *from, const struct candidate *to,
                              enum balance_reason reason);

/* ---- disks.c ---- */

void disks_find(struct draft *d);
/* NULL: unknown, also if r is NULL. */
struct disk *disk_of_replica(const struct candidate *c, const struct view_replica *r);
bool disks_have_room(const struct candidate *c, const struct planned *p, enum fill_limit limit);
/* True if c would put the replica on the disk that it comes from, and that has room while the copy lasts. `source` may be NULL. */
bool disks_fit_in_place(const struct candidate *c, const struct disk *source, int64_t bytes);
/* True if no disk of c would become fuller than `source` is, which may be NULL. */
bool disks_stay_below(const struct candidate *c, const struct disk *source, const struct planned *p);
/* bytes: of p, that c has yet to copy. false: they stay within the limit only if the broker uses its disks evenly. */
bool disks_reserve(struct candidate *c, const struct planned *p, int64_t bytes, enum fill_limit limit);

/* ---- the goals: mend.c, spread.c, traffic.c, share.c, leaders.c ---- */

/* Finds another broker for a replica. If there is none, the draft gets an obstacle. */
void mend_replace_replica(struct draft *d, struct planned *p, int at);
void mend_empty_brokers(struct draft *d); /* those that leave or are gone */
void mend_racks(struct draft *d);
void mend_full_disks(struct draft *d, bool is_under_way);

void spread_topics(struct draft *d, const struct tolerance *tolerance);

/* The functions that change the draft return false if nothing has changed. Otherwise another call may find more. */
bool traffic_is_known(const struct draft *d);       /* most of it is an average over a whole window */
bool traffic_is_newly_known(const struct draft *d); /* for less than a sixth of a window */
bool traffic_is_uneven(const struct draft *d, const struct tolerance *tolerance);
bool traffic_move_replicas(struct draft *d, const struct tolerance *tolerance);
bool traffic_move_leaders(struct draft *d, const struct tolerance *tolerance);

bool share_is_uneven(struct draft *d, const struct tolerance *tolerance);
bool share_even_out(struct draft *d, const struct tolerance *tolerance);

/* True if a broker leads far more partitions than one of its followers does, or has more traffic than is tolerated. */
bool leaders_are_uneven(const struct draft *d, const struct tolerance *tolerance);
/* By their numbers, as far as the tolerance for traffic allows. NULL: only partitions with next to no traffic change their leaders. */
bool leaders_even_out(struct draft *d, const struct tolerance *tolerance, bool in_total);
