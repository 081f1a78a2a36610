/* Finds the problems of a cluster in a view of it. `weir status` shows them.
 *
 * Loop:   any: a function of its arguments.
 * Memory: from the arena that is given.
 * Always: the worst problem comes first, and each finding says what to do. */
#pragma once
#include "tools/client/view.h"

/* These are also the exit codes of `weir status`, because Nagios and similar systems expect them. */
enum verdict { VERDICT_OK = 0, VERDICT_WARNING = 1, VERDICT_CRITICAL = 2, VERDICT_UNKNOWN = 3 };

struct finding {
    enum verdict level; /* VERDICT_OK: information, not a problem */
    const char *what;
    const char *next; /* what the operator can do about it */
};

struct diagnosis {
    struct finding *v;
    int n;
};

/* quorum: NULL if no controller answers. */
struct diagnosis diagnose(struct arena *a, const struct view *v,
                          const struct DescribeQuorumResponse_PartitionData *quorum);
enum verdict diagnosis_worst(const struct diagnosis *f);
const char *verdict_name(enum verdict level);
