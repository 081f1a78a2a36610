/* What a broker reports about its S3 bucket, which holds the backup and the tiered records. The numbers go
 * into the metrics and into NodeStatus responses. Any loop may call these functions. */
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
    int64_t point_interval_ms; /* backup.interval.ms; 0 if the backup is off */
    enum point_state point_state;
    int64_t point_age_ms; /* age of the newest complete restore point (struct complete_point) */
};

/* Returns the current numbers about the bucket, allocated from `a`. `config` is the settings of the newest
 * metadata image. Returns NULL if the node has no bucket, or if `config` is NULL. */
const struct bucket_numbers *bucket_numbers_read(const struct node *node, const struct config *config,
                                                 struct arena *a);
/* Puts the bucket's numbers into a NodeStatus response. `out` then points into `b`. */
void bucket_numbers_report(const struct bucket_numbers *b, struct NodeStatusResponse *out);
