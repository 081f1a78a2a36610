/* Finds a cluster's problems in a view of the cluster (view.h), for `weir status` and the status page. Each
 * problem is a "finding". The findings' severities, thresholds and texts are in findings.def. A finding is
 * either a "cause", such as a broker that is down, or an "effect" that is listed under its cause, such as
 * under-replicated partitions.
 *
 * Loop:   any. The results depend only on the arguments.
 * Memory: results are allocated from the given arena.
 *
 * 1. A problem that another problem explains is listed under that cause, and nowhere else. Likewise, each
 *    affected partition is listed only once.
 * 2. A cause is as severe as its worst effect. The most severe cause comes first.
 * 3. Each cause tells the operator what to do. */
#pragma once
#include "cluster/findings.h"
#include "cluster/view.h"

enum { FINDING_NAMES_MAX = 20 };

struct diagnosis {
    struct finding *v; /* The problems that were found. The struct works with the macros of vector.h. */
    int n, capacity;
};

struct finding {
    enum finding_id id;
    /* The severity. VERDICT_OK means that the finding is only information, and no problem. */
    enum verdict level;
    const char *what;
    /* What the operator can do about the problem. NULL if this problem is only an effect of another problem,
     * which has the advice. */
    const char *next;
    /* The topics and groups that the finding concerns, at most FINDING_NAMES_MAX of each. */
    struct view_names topics, groups;
    struct diagnosis effects; /* the problems that this finding causes, the worst first */
};

/* Returns the problems of the cluster. `flags` has the command-line flags that are needed to reach this
 * cluster, such as " --bootstrap-server a:9092". They are appended to each command that the advice
 * suggests. */
struct diagnosis diagnose(struct arena *a, const struct view *v, const char *flags);
enum verdict diagnosis_worst(const struct diagnosis *d);

/* Returns true if the broker is fenced. Also returns true if the broker doesn't respond while there is no
 * active controller that could fence it. */
bool is_broker_down(const struct view *v, const struct view_broker *b);
/* Returns the kind of the partition's problem, or FINDING_KINDS if the partition is healthy. */
enum finding_id partition_problem(const struct view *v, const struct view_partition *p);
