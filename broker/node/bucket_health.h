/* What tiered storage and the backup tell the monitor. Any loop may use it. */
#pragma once
#include "base/io.h"

enum bucket_task {
    BUCKET_UPLOADS, /* of tiered storage */
    BUCKET_READS,   /* a needed object is missing or damaged */
    BUCKET_POINTS,  /* why the last attempt has given no complete restore point */
    BUCKET_SWEEP,   /* why the last sweep has failed */
    BUCKET_HOLD,    /* why nothing is removed until the operator says so */
    BUCKET_TASKS
};
enum { BUCKET_PROBLEM_MAX = 600 };

struct bucket_problem {
    int64_t since_ms; /* wall clock; 0: there is none */
    char text[BUCKET_PROBLEM_MAX];
};

/* The newest restore point that is known to be complete. Its age is the one figure that says whether the backup works. */
struct complete_point {
    enum point_state {
        POINT_UNKNOWN, /* there is none, or this broker hasn't heard of it yet */
        POINT_KNOWN,
        POINT_BROKEN /* it has lost objects, so no point is known to be complete */
    } state;
    int64_t ms; /* by this broker's wall clock. POINT_UNKNOWN: since when this broker waits for a point */
    uint32_t number; /* only on the broker that writes the points; 0: unknown */
};

struct bucket_health {
    _Atomic int64_t upload_lag_bytes; /* closed segments that this broker leads and hasn't tiered */
    _Atomic int64_t cache_bytes;
    _Atomic int64_t seconds_until_full; /* of the log directory that fills first; 0: none is filling */
    atomic_bool writes_points;
    _Atomic int64_t points_written, partial_points_written, points_given_up;
    _Atomic int64_t uploaded_bytes,
        renewed_bytes;           /* by all leaders, for this broker's points; the first includes the second */
    struct complete_point point; /* under io_lock() */
    struct bucket_problem problems[BUCKET_TASKS]; /* under io_lock() */
};

struct node;
/* Logs when a problem begins and ends. A NULL text ends it. A node without a bucket ignores the call. */
void bucket_problem_set(struct node *node, enum bucket_task task, const char *text);
struct bucket_problem bucket_problem_get(const struct node *node, enum bucket_task task);
/* With POINT_UNKNOWN and no time, the earlier time stays. So a change of the broker that writes the points hides no old age. */
void complete_point_set(struct node *node, struct complete_point point);
struct complete_point complete_point_get(const struct node *node);
