/* A broker may be alive, and still be unable to serve a partition well. So brokers report their problems in
 * their heartbeats: full or hanging disks, damaged replicas, and leaders that they can't reach. This module
 * keeps those reports on the active controller, in memory only. A new controller learns them from the next
 * heartbeats. The controller's decisions read the reports (ctl_rules.health), and decide/change.h says how
 * they change leaders and ISRs.
 *
 * A broker that has had too much work to answer fetches says so itself. While such a broker reports that it
 * is *busy*, new reports that it doesn't answer are ignored. Moving its partitions would only add to that
 * work. For the same reason, the controller's own preferred elections give a busy broker no partitions.
 *
 * A *cut* is one broker's report that it can't fetch from another broker. A cut doesn't say which of the two
 * brokers is at fault. So the broker that takes part in more cuts is blamed, and on a tie the broker that
 * reports. For example, if brokers 2 and 3 can't fetch from broker 1, broker 1 is blamed. A broker that is
 * cut off from all others takes part in every cut, so its own reports never put the blame on another broker.
 * Only cuts between active brokers (unfenced, and not shutting down) count.
 *
 * An overloaded broker is as silent as one that is cut off, and moving partitions adds to the load of all
 * brokers. So a reported cut moves nothing until the controller has *accepted* it (rules 4 to 6). All other
 * problems count at once.
 *
 * 1. Each heartbeat replaces the broker's last report. A report is forgotten when the broker's epoch changes.
 * 2. A node stores its Raft vote before it learns of a new controller, so a hanging disk can keep the node
 *    from reporting at all. Therefore a broker joins no ISR before its first report, and its directories
 *    count as hanging once that first report is overdue.
 * 3. A replica's health doesn't depend on the partition's leader or ISR, except that only a leader can be
 *    HEALTH_BLOCKING. So a change of the leader or the ISR never causes the opposite change.
 * 4. The first cut is accepted at once, and so are those of the next 3 s, because the moves can't have caused
 *    these yet. Later cuts are accepted at once if they put the blame on the same brokers.
 * 5. Any other cut waits until the earlier moves are paid for: 10 ms for each partition that was changed
 *    because of a cut, and 5 minutes at most. For example, a cut-off broker with 2,500 replicas gives way at
 *    once, and the next broker no sooner than 25 s later.
 * 6. While most brokers are accused, and for 10 s afterwards, no cut is accepted, and those that were
 *    accepted no longer count. No broker would be a better leader then.
 *
 * Loop: the control loop. The queries accept a NULL struct broker_health, which means that all brokers are
 *       healthy. */
#pragma once
#include "metadata/image.h"

/* The most damaged replicas, and the most unverified replicas, that one heartbeat can list. A replica is
 * unverified while nothing proves that its log is complete. */
enum { DAMAGED_REPLICAS_MAX = 1000, UNVERIFIED_REPLICAS_MAX = 1000 };

/* How well a replica can serve its partition, from best to worst. */
enum replica_health {
    HEALTH_GOOD,
    HEALTH_DAMAGED,  /* the replica accepts appends, but can't serve some of its records */
    HEALTH_BLOCKING, /* a damaged leader whose follower can't catch up without the damaged records */
    /* Another replica can't fetch from this replica's broker, and the controller blames this replica's broker
     * for the failure (the head of this file says how). */
    HEALTH_CUT_OFF,
    /* The replica is offline, its log directory is full or hangs, or its broker's first health report is
     * overdue. */
    HEALTH_UNWRITABLE
};

struct listed_replica {
    struct uuid topic;
    int32_t index;
    enum replica_health health;
};

struct listed_replicas {
    const struct listed_replica *v;
    int n;
};

struct BrokerHeartbeatRequest;
struct broker_health;

struct broker_health *health_new(struct heap *h);
void health_drop(struct broker_health *all);
/* Forgets all health reports of the brokers. Also forgets which brokers exist, until the next
 * health_set_image(). */
void health_clear(struct broker_health *all);

enum health_news {
    NEWS_NONE,
    NEWS_FOR_MOVES, /* no problem is new, but a reassignment may have waited for this report */
    NEWS_OF_CUTS,
    NEWS_OF_REPLICAS
};
/* Updates this module's list of registered brokers from the metadata. Call it with each committed image.
 * Returns true if the set of active brokers (unfenced, and not shutting down) has changed, or if the number
 * of a broker's log directories has changed. */
bool health_set_image(struct broker_health *all, const struct image *image);
/* Stores the health problems that a broker's heartbeat lists. Returns the most urgent kind of change since
 * that broker's previous heartbeat. Ignores a heartbeat whose broker epoch differs from the epoch in the
 * image of the last health_set_image(). Each heartbeat also accepts the cuts whose wait is over. */
enum health_news health_note(struct broker_health *all, const struct BrokerHeartbeatRequest *beat,
                             int64_t now_ms);
/* Notes that `n_partitions` partitions were changed because of cuts (rule 5). */
void health_charge_moves(struct broker_health *all, int32_t n_partitions, int64_t now_ms);
/* Marks each broker that hasn't yet sent a health report to this controller as overdue. The controller then
 * treats the log directories of such a broker as if their disks hung. */
void health_set_overdue(struct broker_health *all);

/* ---- queries ---- */

bool health_has_problems(const struct broker_health *all);
/* Returns true if this controller has had no health report from the broker yet. */
bool health_await_report(const struct broker_health *all, int32_t broker);
bool health_has_writable_dir(const struct broker_health *all, int32_t broker);
/* Returns the health of the replica of partition `p` that `broker` keeps in the log directory `dir`. Reads
 * only p->topic, p->index and p->replicas. */
enum replica_health health_of_replica(const struct broker_health *all, const struct record_partition *p,
                                      int32_t broker, struct uuid dir);
/* Returns true if the broker has sent a health report, and that report lists no damage of its replica of `p`.
 * If the report's list of damaged replicas is full, the list may be incomplete, so the result is false for
 * all replicas of the broker. */
bool health_is_whole(const struct broker_health *all, const struct record_partition *p, int32_t broker);
/* Returns a copy, in `arena`, of the list of the broker's damaged and offline replicas, so that another loop
 * can read it. */
struct listed_replicas health_copy_damaged(const struct broker_health *all, int32_t broker,
                                           struct arena *arena);
/* Returns true if the broker reports its replica of `p` as unverified: no manifest (log/manifest.h) proves
 * yet that the log is complete. If the report's list is full, all replicas of the broker count as unverified.
 * An unverified replica isn't unhealthy: after an upgrade, all replicas are unverified. */
bool health_is_unverified(const struct broker_health *all, const struct record_partition *p, int32_t broker);
/* True if `follower` reports that it can't fetch from `leader`, and that cut is accepted. */
bool health_has_cut(const struct broker_health *all, int32_t follower, int32_t leader);
/* Returns the number of reports "I can't fetch from that broker" that involve `broker`: those that it makes,
 * and those that others make about it. Cuts that aren't accepted count too, so that an election which has to
 * take place anyway avoids the broker. */
int health_count_cuts(const struct broker_health *all, int32_t broker);
/* Returns true if the broker is blamed for a cut that is accepted, and so may lose its leaderships. */
bool health_is_blamed(const struct broker_health *all, int32_t broker);
bool health_is_busy(const struct broker_health *all, int32_t broker);

/* Why a cut isn't accepted. BrokerHeartbeat and NodeStatus carry these numbers. */
enum cut_wait { CUT_WAIT_NONE = 0, CUT_WAIT_BUDGET = 1, CUT_WAIT_MOST_ACCUSED = 2 };
/* Returns why a cut that the broker reports isn't accepted, or CUT_WAIT_NONE if all of them are. */
enum cut_wait health_cut_wait(const struct broker_health *all, int32_t broker);
