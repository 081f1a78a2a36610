/* Finds the problems of a cluster in a view of it. `weir status` shows them. Their severities, limits and texts are
 * in broker/monitor/findings.def.
 *
 * Loop:   any: a function of its arguments.
 * Memory: from the arena that is given.
 * Always: the worst problem comes first, and each finding says what to do. */
#pragma once
#include "broker/monitor/findings.h"
#include "tools/client/view.h"

struct finding {
    enum verdict level; /* VERDICT_OK: information, not a problem */
    const char *what;
    const char *next; /* what the operator can do about it */
};

struct diagnosis {
    struct finding *v; /* a vector */
    int n, capacity;
};

struct diagnosis diagnose(struct arena *a, const struct view *v);
enum verdict diagnosis_worst(const struct diagnosis *f);
