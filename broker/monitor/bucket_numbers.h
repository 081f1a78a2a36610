/* What a broker reports about its bucket, in the metrics and in NodeStatus. Loop: any. */
#pragma once
#include "broker/node/bucket_health.h"
#include "bucket/store/bucket.h"
#include "proto/schema/NodeStatus.h"

struct NodeStatusResponse;

struct bucket_numbers {
    struct bucket_counts counts;
    struct bucket_problem problems[BUCKET_TASKS];
    int64_t upload_lag_bytes, cache_bytes, seconds_until_full;
    int64_t points_written, partial_points_written, points_given_up;
    int64_t uploaded_bytes, renewed_bytes;
    int64_t point_interval_ms; /* 0: the backup is off */
    enum point_state point_state;
    int64_t point_age_ms; /* of struct complete_point */
};

/* NULL: the node has no bucket. `config` is that of the newest image, or NULL. */
const struct bucket_numbers *bucket_numbers_read(const struct node *node, const struct config *config,
                                                 struct arena *a);
/* `out` points into `b` afterwards. */
void bucket_numbers_report(const struct bucket_numbers *b, struct NodeStatusResponse *out);
