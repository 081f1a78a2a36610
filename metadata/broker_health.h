/* What brokers report in their heartbeats about their own health, as the active controller knows it. It lives in memory only: a new
 * controller learns it from the next heartbeats. It is an input of decisions (ctl_rules.health); change.h says what follows from it.
 *
 * A cut is one broker's report that it can't fetch from another. It doesn't say which of the two is at fault. So the broker that takes part
 * in more cuts is blamed, and on a tie the one that reports. A broker that is cut off from all others takes part in every cut, so its own
 * reports never put the blame on another. Only cuts between active brokers count.
 *
 * 1. Each heartbeat replaces the broker's last report. A report ends with its broker epoch.
 * 2. A node stores its vote before it learns of a new controller, so a hanging disk keeps it from reporting. Therefore a broker joins no
 *    ISR before its first report, and its directories count as hanging once that report is overdue.
 * 3. A replica's health doesn't depend on the partition's leader or ISR, except that only a leader blocks. So nothing swings back.
 *
 * Loop: the control loop. The queries accept NULL, which means that all brokers are healthy. */
#pragma once
#include "metadata/image.h"

enum { DAMAGED_REPLICAS_MAX = 1000, UNVERIFIED_REPLICAS_MAX = 1000 }; /* in one heartbeat */

/* From best to worst. */
enum replica_health {
    HEALTH_GOOD,
    HEALTH_DAMAGED,  /* it takes appends, but can't serve some of its records */
    HEALTH_BLOCKING, /* damaged, and a follower can't catch up because it needs these records */
    HEALTH_CUT_OFF,  /* its broker is blamed for a cut that another replica reports */
    HEALTH_UNWRITABLE /* it is offline, its log directory is full or hangs, or its broker's first report is overdue */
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
void health_drop(struct broker_health *a);
void health_clear(struct broker_health *a); /* forgets the brokers too, until the next image */

enum health_news {
    NEWS_NONE,
    NEWS_FOR_MOVES, /* no problem is new, but a reassignment may have waited for this report */
    NEWS_OF_CUTS,
    NEWS_OF_REPLICAS
};
/* Call it with each committed image, to keep the list of registered brokers current. Returns true if the set of active ones has changed,
 * or the number of their directories. */
bool health_set_image(struct broker_health *a, const struct image *image);
/* Notes the report in a heartbeat. Ignores a broker epoch that the last image doesn't have. Returns the most urgent kind of change. */
enum health_news health_note(struct broker_health *a, const struct BrokerHeartbeatRequest *beat);
/* The reports that are still missing are overdue now. */
void health_set_overdue(struct broker_health *a);

/* ---- queries ---- */

bool health_has_problems(const struct broker_health *a);
/* True if this controller has had no report from the broker yet. */
bool health_await_report(const struct broker_health *a, int32_t broker);
bool health_has_writable_dir(const struct broker_health *a, int32_t broker);
/* The health of the replica that `broker` keeps in `dir`. Of `p` it reads topic, index and replicas. */
enum replica_health health_of_replica(const struct broker_health *a, const struct record_partition *p,
                                      int32_t broker, struct uuid dir);
/* True if the broker has reported, and no damage of this replica. A full list stands for all replicas of the broker, here and below. */
bool health_is_whole(const struct broker_health *a, const struct record_partition *p, int32_t broker);
/* The broker's damaged and offline replicas, for another loop. */
struct listed_replicas health_copy_damaged(const struct broker_health *a, int32_t broker,
                                           struct arena *arena);
/* That is no problem: after an upgrade all replicas are unverified. */
bool health_is_unverified(const struct broker_health *a, const struct record_partition *p, int32_t broker);
/* True if `follower` reports that it can't fetch from `leader`. */
bool health_has_cut(const struct broker_health *a, int32_t follower, int32_t leader);
/* Counts the cuts that the broker reports, and those that others report about it. */
int health_count_cuts(const struct broker_health *a, int32_t broker);
