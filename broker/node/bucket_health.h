/* The counters and the current problems of tiered storage and of the backup, which both keep their data in
 * the bucket. The monitor shows these figures on the status page and as metrics. Any loop may use the
 * functions. */
#pragma once
#include "base/io.h"

enum bucket_task {
    BUCKET_UPLOADS, /* uploads to tiered storage fail */
    BUCKET_READS,   /* an object that a read needs is missing or damaged */
    BUCKET_POINTS,  /* the backup's last attempt has written no complete restore point */
    BUCKET_SWEEP,   /* the last search for unused objects has failed */
    BUCKET_HOLD,    /* no object is removed from the bucket until the operator allows it */
    BUCKET_TASKS
};
enum { BUCKET_PROBLEM_MAX = 600 };

struct bucket_problem {
    int64_t since_ms; /* when the problem began, by the wall clock; 0 if there is no problem */
    char text[BUCKET_PROBLEM_MAX];
};

/* The backup's newest restore point that is known to be complete. The age of that point is the one figure
 * that says whether the backup works. A nearly complete point (bucket/format/point.h) counts as complete here,
 * because a restore takes it. */
struct complete_point {
    enum point_state {
        POINT_UNKNOWN, /* there is no complete restore point, or this broker hasn't heard of it yet */
        POINT_KNOWN,
        /* Objects of the newest complete restore point are missing or damaged, so no restore point is known
         * to be complete. */
        POINT_BROKEN
    } state;
    /* The time of the restore point, by this broker's wall clock. With POINT_UNKNOWN, the time since which
     * this broker has waited for a point. */
    int64_t ms;
    /* The restore point's number, which only the broker that writes the restore points knows; 0 on other
     * brokers. */
    uint32_t number;
};

struct bucket_health {
    /* Bytes of closed segments that aren't uploaded yet, in the partitions that this broker leads. */
    _Atomic int64_t upload_lag_bytes;
    _Atomic int64_t cache_bytes;
    /* The time until the first log directory is full; 0 if no directory is filling. */
    _Atomic int64_t seconds_until_full;
    atomic_bool writes_points;
    _Atomic int64_t points_written, partial_points_written, points_given_up;
    _Atomic int64_t uploaded_bytes,
        /* The bytes that all leaders have uploaded for the restore points that this broker writes.
         * `renewed_bytes` is the part of `uploaded_bytes` that was uploaded a second time, to free space in
         * the bucket. */
        renewed_bytes;
    struct complete_point point;                  /* protected by io_lock() */
    struct bucket_problem problems[BUCKET_TASKS]; /* protected by io_lock() */
};

struct node;
/* Sets the text of the task's current problem, or ends the problem if `text` is NULL. Logs when a problem
 * begins and when it ends. Does nothing on a node without a bucket. */
void bucket_problem_set(struct node *node, enum bucket_task task, const char *text);
struct bucket_problem bucket_problem_get(const struct node *node, enum bucket_task task);
/* Stores which restore point of the backup is the newest complete one, for monitoring. If point.state is
 * POINT_UNKNOWN and point.ms is 0, the time that was stored before stays. So when another broker takes over
 * the backup, an old restore point doesn't suddenly look young. */
void complete_point_set(struct node *node, struct complete_point point);
struct complete_point complete_point_get(const struct node *node);
