/* What tiered storage and the backup tell the monitor. Any loop may use it. */
#pragma once
#include "base/io.h"

enum bucket_task {
    BUCKET_UPLOADS, /* of tiered storage */
    BUCKET_READS,   /* a needed object is missing or damaged */
    BUCKET_POINTS,  /* why the last restore point was given up */
    BUCKET_SWEEP,   /* why the last sweep has failed */
    BUCKET_HOLD,    /* why nothing is removed until the operator says so */
    BUCKET_TASKS
};
enum { BUCKET_PROBLEM_MAX = 600 };

struct bucket_problem {
    int64_t since_ms; /* wall clock; 0: there is none */
    char text[BUCKET_PROBLEM_MAX];
};

struct bucket_health {
    _Atomic int64_t upload_lag_bytes; /* closed segments that this broker leads and hasn't tiered */
    _Atomic int64_t cache_bytes;
    _Atomic int64_t seconds_until_full;    /* of the log directory that fills first; 0: none is filling */
    _Atomic int64_t points_owned_since_ms; /* 0: another broker writes the points, or none */
    _Atomic int64_t last_point_ms;         /* 0: there is none */
    _Atomic int64_t points_written, points_given_up;
    struct bucket_problem problems[BUCKET_TASKS]; /* under io_lock() */
};

struct node;
/* Logs when a problem begins and ends. A NULL text ends it. A node without a bucket ignores the call. */
void bucket_problem_set(struct node *node, enum bucket_task task, const char *text);
struct bucket_problem bucket_problem_get(const struct node *node, enum bucket_task task);
