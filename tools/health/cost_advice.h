/* Decides, for `weir cost`, what a cluster's topics cost, and which changes would save most. It does no I/O:
 * cost_facts.h reads the facts.
 *
 * Memory: from facts->arena. */
#pragma once
#include "cluster/cost.h"
#include "cluster/view.h"

enum {
    COST_MONTH_S = 30 * 24 * 3600,
    COST_LOCAL_MS = 24 * 3600 * 1000, /* the advice to tier a topic leaves this much on the disks */
};

/* What is paid for: the bytes between zones in a month, and the bytes that are kept on disks and in the
 * bucket. A saving has the same form, and is negative for bytes that a change adds. */
struct bill {
    double traffic, disk, bucket;
};

struct cost_broker {
    int32_t id;
    int64_t observed_ms, uptime_ms; /* as in NodeLoad's response */
};

struct cost_user {
    struct cost_row row;
    double traffic; /* as in struct bill */
};

struct cost_topic {
    struct cost_row row; /* the name and the traffic */
    const struct view_partition *partitions;
    int n_partitions;
    struct bill bill;
    double weight;     /* orders the topics by their bills */
    int64_t unread_ms; /* for how long nobody has read the topic, as far as the brokers can vouch for it */
    /* Of the brokers with a replica, the one that has run for the shortest time. Its uptime_ms is 0 if that
     * broker hasn't reported. */
    struct cost_broker youngest;

    /* The remaining fields are read only for the topics that cost most. */
    bool has_settings, is_compacted, is_tiered;
    bool keeps_codec; /* compression.type is `producer` */
    int64_t retention_ms, retention_bytes, segment_bytes;
    /* The bytes of a sample of recent batches, as they are and with zstd. Both are 0 without a sample. */
    double sample_bytes, sample_compressed;
    /* The bytes in the segments that are older than COST_LOCAL_MS: of all replicas, and of one. */
    double old_bytes, old_bytes_once;
};

struct cost_facts {
    struct arena *arena;
    struct bill prices;      /* for a GB; negative if the user hasn't given that price */
    int64_t unread_after_ms; /* a topic is called unread after this time */
    struct view view;
    VECTOR(struct cost_broker) brokers; /* those that have reported their traffic */
    /* True if that holds on all these brokers; see NodeLoad's response. */
    bool has_rack_ranges, has_bucket, allows_tiers;
    VECTOR(struct slice) foreign_racks; /* some racks of client.rack.ranges that no broker has */
    int n_zones;
    struct cost_row total;
    struct bill bill;
    VECTOR(struct cost_user) users;   /* the most traffic between zones first */
    VECTOR(struct cost_topic) topics; /* the costliest first */
};

struct cost_advice {
    const char *kind;
    struct slice topic; /* null if the advice is for the whole cluster */
    const char *text, *command;
    struct bill saves;
    double weight;
};

struct cost_advice_list {
    VECTOR(struct cost_advice);
};

/* Completes `f`, which has the prices, the view and the brokers, from the sums of the users and the topics.
 * Both maps have struct cost_row. */
void cost_facts_sum_up(struct cost_facts *f, const struct map *users, const struct map *topics);
/* Returns the bytes of one flow that cross zones in a month, with an estimate for the peers whose zone is
 * unknown. cost_crossing_in_all() adds up all flows. */
double cost_crossing(const struct cost_facts *f, const struct cost_row *row, enum cost_flow flow);
double cost_crossing_in_all(const struct cost_facts *f, const struct cost_row *row);
/* Returns the money for the parts of the bill that have a price. */
double cost_money(const struct cost_facts *f, struct bill bill);

/* Returns true if no recent read of the topic is known, but one of its brokers hasn't watched for long enough
 * to call the topic unread. */
bool cost_lacks_watching(const struct cost_facts *f, const struct cost_topic *topic);

/* These say whether the advice needs a sample of the topic, or the sizes of its old segments. */
bool cost_wants_sample(const struct cost_topic *topic);
bool cost_wants_old_bytes(const struct cost_topic *topic);
/* Adds the old segments of a partition to its topic. `old_share` of the partition's records are old. */
void cost_add_old_segments(struct cost_topic *topic, const struct view_partition *p, double old_share);

/* Returns the changes that would each save at least a hundredth of the traffic or of the disks, the best
 * first. Each estimate is for that change alone. `flags` are appended to each command. */
struct cost_advice_list cost_advise(const struct cost_facts *f, const char *flags);
