/* The table of everything that can be wrong with a cluster (findings.def). The status page, `weir status` and the alert rules
 * take their severities, limits and texts from it. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

/* These are also the exit codes of `weir status`, because Nagios and similar systems expect them. */
enum verdict { VERDICT_OK = 0, VERDICT_WARNING = 1, VERDICT_CRITICAL = 2, VERDICT_UNKNOWN = 3 };
const char *verdict_name(enum verdict level);

enum finding_id {
#define FINDING(name, ...) FINDING_##name,
#include "cluster/findings.def"
#undef FINDING
    FINDING_KINDS
};

struct finding_kind {
    const char *name;
    enum verdict severity; /* VERDICT_OK: information, not a problem */
    int64_t limit;
    const char *text, *advice;
};
extern const struct finding_kind finding_kinds[FINDING_KINDS];

/* A replica that a move is adding doesn't have to be in sync yet. */
static inline bool is_under_replicated(int in_sync, int replicas, int adding)
{
    return in_sync < replicas - adding;
}

/* Adds numbers of records that a client or another node has chosen, so that the sum may overflow. */
static inline int64_t count_add(int64_t a, int64_t b)
{
    return __builtin_add_overflow(a, b, &a) ? INT64_MAX : a;
}

/* Rounds up. 0: the sizes are unknown. */
static inline int disk_percent_used(int64_t total, int64_t usable)
{
    return total > 0 && usable >= 0 && usable <= total ? 100 - (int)(100.0 * (double)usable / (double)total)
                                                       : 0;
}

/* The bits of NodeStatus's LimitsReached: limits that a node has reached in the last LIMITS_RECENT_MINUTES. */
enum { LIMITS_RECENT_MINUTES = 5 };

enum node_limit {
    LIMIT_REQUEST_MEMORY = 1, /* a request had to wait for memory */
    LIMIT_REQUEST_SIZE = 2,   /* a request was too large */
    LIMIT_GROUPS = 4,         /* this and the next two: broker/node/state_memory.h */
    LIMIT_TRANSACTIONS = 8,
    LIMIT_METADATA = 16,
    LIMIT_SCHEMAS = 32
};
