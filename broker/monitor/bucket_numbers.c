#include "broker/monitor/bucket_numbers.h"
#include "broker/node/node.h"

/* A failure of the bucket is shown for at most this long. Work that still needs the bucket tries again
 * sooner, and so renews the failure. */
enum { FAILURE_SHOWN_MS = 15 * 60 * 1000 };

const struct bucket_numbers *bucket_numbers_read(const struct node *node, const struct config *config,
                                                 struct arena *a)
{
    const struct bucket_health *health = node->bucket_health;

    if (!config || !health)
        return NULL;
    struct bucket_numbers *b = arena_alloc(a, sizeof(*b));
    const int64_t now_ms = io_wall_ms(node->io);

    bucket_count(node->bucket, &b->counts);
    if (now_ms - b->counts.last_failure_ms > FAILURE_SHOWN_MS)
        b->counts.failing_since_ms = 0;
    for (int task = 0; task < BUCKET_TASKS; task++)
        b->problems[task] = bucket_problem_get(node, task);
    b->upload_lag_bytes = health->upload_lag_bytes;
    b->cache_bytes = health->cache_bytes;
    b->seconds_until_full = health->seconds_until_full;
    b->points_written = health->points_written;
    b->points_given_up = health->points_given_up;
    b->partial_points_written = health->partial_points_written;
    b->uploaded_bytes = health->uploaded_bytes;
    b->renewed_bytes = health->renewed_bytes;

    const struct complete_point point = complete_point_get(node);
    b->point_interval_ms = config_int(config, C_backup_interval_ms);
    b->point_state = point.state;
    b->point_age_ms = now_ms > point.ms ? now_ms - point.ms : 0;
    return b;
}

void bucket_numbers_report(const struct bucket_numbers *b, struct NodeStatusResponse *out)
{
    out->bucket = (struct NodeStatusResponse_BucketStatus){
        .failure = SLICE(b->counts.failing_since_ms ? b->counts.why : ""),
        .upload_problem = SLICE(b->problems[BUCKET_UPLOADS].text),
        .read_problem = SLICE(b->problems[BUCKET_READS].text),
        .point_problem = SLICE(b->problems[BUCKET_POINTS].text),
        .sweep_problem = SLICE(b->problems[BUCKET_SWEEP].text),
        .hold_reason = SLICE(b->problems[BUCKET_HOLD].text),
        .seconds_until_full = b->seconds_until_full,
        .point_interval_ms = b->point_interval_ms,
        .has_point = b->point_state == POINT_KNOWN,
        .is_point_broken = b->point_state == POINT_BROKEN,
        .has_bucket = true,
        .point_age_ms = b->point_age_ms};
}
