/* Sums up the traffic of users and topics by zone, for `weir cost`. A zone is a rack (broker.rack). A broker
 * uses this to add up the numbers of its event loops, and the command uses it to add up the numbers of all
 * brokers. It does no I/O.
 *
 * Memory: the rows and their names are copied into the arena. */
#pragma once
#include "base/containers/map.h"

/* What the bytes were sent for, and where the broker's peer was. The API NodeLoad uses these numbers. */
enum cost_flow {
    FLOW_PRODUCERS,
    FLOW_REPLICATION,
    FLOW_CONSUMERS,
    FLOW_OTHER,
    COST_FLOWS,
    /* The part of FLOW_CONSUMERS whose consumers client.rack.ranges would send to their own zone. Only topics
     * have it. */
    FLOW_MOVABLE = COST_FLOWS
};
enum cost_zone { ZONE_UNKNOWN, ZONE_SAME, ZONE_OTHER, COST_ZONES };
enum { COST_TOTALS = COST_FLOWS * COST_ZONES, COST_RATES = COST_TOTALS + COST_ZONES };
extern const char *const cost_flow_names[COST_FLOWS];

/* `weir cost` names this rack when it fetches a sample of a topic. Such a fetch doesn't count as a read of
 * the topic, or else each run of the command would hide the topics that nobody reads. */
#define COST_SAMPLE_RACK "(sample)"

/* The traffic of one user or one topic. */
struct cost_row {
    struct slice name;
    double rates[COST_RATES]; /* bytes per second; cost_index() finds one */
    int64_t known_ms;         /* the topic has existed for at least this long; -1 if that is unknown */
    int64_t unread_ms;        /* the time since the topic's last read; -1 if no read was seen */
};

static inline int cost_index(enum cost_flow flow, enum cost_zone zone)
{
    return (int)flow * COST_ZONES + (int)zone;
}

/* Adds `row` to the row of the same name in `sums`, which maps names to struct cost_row. A rate that is
 * negative or NaN counts as 0. */
void cost_sum_add(struct map *sums, struct arena *a, const struct cost_row *row);
