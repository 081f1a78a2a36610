/* The table of all problems ("findings") that a cluster can have, from findings.def. The status page, `weir
 * status` and the alert rules all take their severities, thresholds and texts from this table. */
#pragma once
#include <stdckdint.h>
#include <stdint.h>

/* The severity of a problem. The numbers are also the exit codes of `weir status`, because Nagios and similar
 * monitoring systems expect these codes. */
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
    enum verdict severity; /* VERDICT_OK means that the finding is only information, and no problem. */
    int64_t limit;
    const char *text, *advice;
};
extern const struct finding_kind finding_kinds[FINDING_KINDS];

/* Returns a + b, or INT64_MAX if the sum overflows. Use this for counts of records that a client or another
 * node has supplied, because such counts may be arbitrarily large. */
static inline int64_t count_add(int64_t a, int64_t b)
{
    return ckd_add(&a, a, b) ? INT64_MAX : a;
}

/* Returns how full a disk is, in percent, rounded up. Returns 0 if the sizes are unknown. */
static inline int disk_percent_used(int64_t total, int64_t usable)
{
    return total > 0 && usable >= 0 && usable <= total ? 100 - (int)(100.0 * (double)usable / (double)total)
                                                       : 0;
}

/* The field LimitsReached of a NodeStatus response reports the limits that the node has reached within this
 * many minutes. Its bits are those of enum node_limit. */
enum { LIMITS_RECENT_MINUTES = 5 };

enum node_limit {
    LIMIT_REQUEST_MEMORY = 1, /* a request had to wait for memory */
    LIMIT_REQUEST_SIZE = 2,   /* a request was too large */
    /* The memory for groups has reached its limit. LIMIT_TRANSACTIONS and LIMIT_METADATA say the same for
     * transactions and for metadata. See broker/node/state_memory.h. */
    LIMIT_GROUPS = 4,
    LIMIT_TRANSACTIONS = 8,
    LIMIT_METADATA = 16,
    LIMIT_SCHEMAS = 32,
    LIMIT_SERVING_LOOP = 64 /* a serving loop was nearly out of processor time */
};
