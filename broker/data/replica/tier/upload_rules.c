#include "broker/data/replica/tier/upload_rules.h"

bool tier_has_expired(const struct log_config *settings, int64_t now_ms, int64_t max_timestamp,
                      int64_t later_bytes)
{
    const bool is_too_old =
        settings->retention_ms >= 0 && max_timestamp >= 0 && now_ms - max_timestamp > settings->retention_ms;

    return settings->cleanup_delete &&
           (is_too_old || (settings->retention_bytes >= 0 && later_bytes >= settings->retention_bytes));
}

/* A segment that is partly in the bucket doesn't count. And sizes that are in doubt must not push records out
 * of the bucket. */
static int64_t trusted_bytes(const struct tier_facts *f, const struct extent *s)
{
    return s->base >= f->tier->end && s->end <= f->trusted_end ? s->size : 0;
}

/* The start rises here only when all of the catalog has expired. So retention goes on while the bucket is
 * down, or uploads are off. */
static int64_t find_retained_start(const struct tier_facts *f, int64_t later_bytes)
{
    const struct image_tier *t = f->tier;
    int64_t start = t->end;

    if (t->start < t->end &&
        (t->oldest_end == 0 || !tier_has_expired(f->settings, f->now_ms, t->max_timestamp, later_bytes)))
        return t->start;
    each (s, *f->segments) {
        later_bytes -= trusted_bytes(f, s);
        if (s->end > f->hw || s->end > f->trusted_end ||
            !tier_has_expired(f->settings, f->now_ms, s->size > 0 ? s->max_timestamp : 0, later_bytes))
            break;
        start = max(s->end, start);
    }
    return start;
}

/* A timestamp in the future doesn't hold an upload back. */
static bool has_waited_enough(const struct tier_facts *f, const struct extent *s, int64_t later_bytes)
{
    const int64_t ms = f->settings->copy_lag_ms, bytes = f->settings->copy_lag_bytes;

    return (ms >= 0 && (s->max_timestamp <= f->now_ms - ms || s->max_timestamp > f->now_ms)) ||
           (bytes >= 0 && later_bytes >= bytes);
}

static void plan_upload(const struct tier_facts *f, struct tier_plan *plan)
{
    int64_t later_bytes = 0;

    each (segment, *f->segments)
        later_bytes += segment->size;
    for (int i = 0; i + 1 < f->segments->n && !f->settings->copy_disabled; i++) {
        const struct extent *s = &f->segments->v[i];

        later_bytes -= s->size;
        if (s->end > f->last_stable || !has_waited_enough(f, s, later_bytes))
            break;
        plan->upload_end = plan->has_hole ? 0 : s->end;
        plan->lag_bytes += s->size;
    }
}

struct tier_plan tier_plan(const struct tier_facts *f)
{
    const struct image_tier *t = f->tier;
    struct tier_plan plan = {.start = -1, .has_hole = t && t->end < f->local_start};
    int64_t start;

    if (f->is_start_confirmed && (t ? plan.has_hole && t->start == t->end : f->hw > 0))
        return (struct tier_plan){.start = f->local_start};
    if (!t)
        return plan;
    plan_upload(f, &plan);
    if (plan.has_hole && !f->is_start_confirmed)
        return plan;
    each (segment, *f->segments)
        plan.local_bytes += trusted_bytes(f, segment);
    start = find_retained_start(f, plan.local_bytes);
    if (start > t->start)
        return (struct tier_plan){.start = start, .lag_bytes = plan.lag_bytes};
    plan.trims = t->start < t->end && (t->oldest_end <= t->start ||
                                       tier_has_expired(f->settings, f->now_ms, t->oldest_timestamp,
                                                        t->bytes - t->oldest_bytes + plan.local_bytes));
    return plan;
}

/* A run expires with its newest record. So sharing one keeps no record longer than an eighth of retention.ms
 * more. */
static bool may_share_run(const struct log_config *settings, const struct extent *first,
                          const struct extent *next)
{
    return settings->retention_ms < 0 || first->max_timestamp < 0 || next->max_timestamp < 0 ||
           next->max_timestamp - first->max_timestamp <= settings->retention_ms / 8;
}

int64_t tier_next_run_end(const struct log_config *settings, const struct extents *segments,
                          int64_t upload_end, int *budget)
{
    const struct extent *v = segments->v;
    int n_due = 0, n_small = 0, n = 1;
    int64_t bytes;

    for (; n_due < segments->n && v[n_due].base < upload_end; n_due++)
        n_small += v[n_due].size < SMALL_PACK_BYTES;
    if (n_due == 0)
        return 0;
    bytes = v[0].size;
    while (n_small > *budget && n < n_due && bytes < SMALL_PACK_BYTES && may_share_run(settings, v, &v[n]))
        bytes += v[n++].size;
    if (bytes < SMALL_PACK_BYTES && *budget == 0)
        return 0;
    *budget -= bytes < SMALL_PACK_BYTES;
    return min(v[n - 1].end, upload_end);
}
