/* Finds the problems of a cluster in a view of it, for `weir status` and the status page. Their severities, limits and texts are in
 * findings.def.
 *
 * Loop:   any: a function of its arguments.
 * Memory: from the arena that is given.
 * Always: 1. A problem that another one explains is listed under that cause, and nowhere else. So is each partition.
 *         2. A cause is as severe as its worst effect, and the most severe one comes first.
 *         3. Each cause says what to do. */
#pragma once
#include "cluster/findings.h"
#include "cluster/view.h"

enum { FINDING_NAMES_MAX = 20 };

struct diagnosis {
    struct finding *v; /* a vector */
    int n, capacity;
};

struct finding {
    enum finding_id id;
    enum verdict level; /* VERDICT_OK: information, not a problem */
    const char *what;
    const char *next;                 /* what the operator can do about it; NULL for an effect */
    struct view_names topics, groups; /* the first FINDING_NAMES_MAX that it is about */
    struct diagnosis effects;         /* the worst first */
};

/* flags: what a command needs to reach this cluster, such as " --bootstrap-server a:9092". Each command in the advice gets them. */
struct diagnosis diagnose(struct arena *a, const struct view *v, const char *flags);
enum verdict diagnosis_worst(const struct diagnosis *d);

/* True if the broker is fenced, or if it is silent while there is no controller that could fence it. */
bool is_broker_down(const struct view *v, const struct view_broker *b);
/* Returns the partition's problem, or FINDING_KINDS if it is healthy. */
enum finding_id partition_problem(const struct view *v, const struct view_partition *p);
