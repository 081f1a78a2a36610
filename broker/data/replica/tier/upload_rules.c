#include "broker/data/replica/tier/upload_rules.h"

bool tier_has_expired(const struct log_config *settings, int64_t now_ms, int64_t max_timestamp,
                      int64_t later_bytes)
{
    const bool is_too_old =
        settings->retention_ms >= 0 && max_timestamp >= 0 && now_ms - max_timestamp > settings->retention_ms;

    const bool is_too_large = settings->retention_bytes >= 0 && later_bytes >= settings->retention_bytes;

    if (!settings->cleanup_delete)
        return false;
    return is_too_old || is_too_large;
}

/* Returns how much a segment counts towards retention.bytes. A segment that is partly in the bucket doesn't
 * count (rule 2). Nor does a segment whose size is in doubt, because it must not push records out of the
 * bucket. */
static int64_t trusted_bytes(const struct tier_facts *f, const struct extent *s)
{
    return s->base >= f->tier->end && s->end <= f->trusted_end ? s->size : 0;
}

/* Returns the partition's start after retention, as far as that can be decided without the catalog: the start
 * rises only once all tiered records have expired, and then passes the expired local segments too. So
 * retention goes on while the bucket is down, or uploads are off. `later_bytes` is the size of the log after
 * the tier. */
static int64_t find_retained_start(const struct tier_facts *f, int64_t later_bytes)
{
    const struct image_tier *t = f->tier;
    const bool has_tier_expired =
        t->oldest_end != 0 && tier_has_expired(f->settings, f->now_ms, t->max_timestamp, later_bytes);
    int64_t start = t->end;

    if (t->start < t->end && !has_tier_expired)
        return t->start;
    each (s, *f->segments) {
        const int64_t max_timestamp = s->size > 0 ? s->max_timestamp : 0; /* an empty segment counts as old */

        later_bytes -= trusted_bytes(f, s);
        if (s->end > f->hw || s->end > f->trusted_end ||
            !tier_has_expired(f->settings, f->now_ms, max_timestamp, later_bytes))
            break;
        start = max(s->end, start);
    }
    return start;
}

/* Returns true if remote.copy.lag.bytes or remote.copy.lag.ms allows the segment's upload. A timestamp in the
 * future doesn't hold an upload back. */
static bool has_waited_enough(const struct tier_facts *f, const struct extent *s, int64_t later_bytes)
{
    const int64_t lag_ms = f->settings->copy_lag_ms;
    const int64_t lag_bytes = f->settings->copy_lag_bytes;

    if (lag_bytes >= 0 && later_bytes >= lag_bytes)
        return true;
    if (lag_ms < 0)
        return false;
    return s->max_timestamp <= f->now_ms - lag_ms || s->max_timestamp > f->now_ms;
}

/* Finds the segments that are due for upload (rule 1). The last segment is the active one, and is never due.
 * Behind a hole, due segments count only as lag (rule 3). */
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

/* Returns true if the log's start should become the tier's start (rule 4): either the partition has records
 * but no tier yet, or its tier is empty and lies before the log. */
static bool adopts_local_start(const struct tier_facts *f)
{
    const struct image_tier *t = f->tier;

    if (!f->is_start_confirmed)
        return false;
    if (!t)
        return f->hw > 0;
    return t->end < f->local_start && t->start == t->end;
}

/* Returns true if the tier's oldest run has expired, or lies before the partition's start. */
static bool is_trim_due(const struct tier_facts *f, int64_t local_bytes)
{
    const struct image_tier *t = f->tier;

    if (t->start >= t->end)
        return false;
    return t->oldest_end <= t->start || tier_has_expired(f->settings, f->now_ms, t->oldest_timestamp,
                                                         t->bytes - t->oldest_bytes + local_bytes);
}

struct tier_plan tier_plan(const struct tier_facts *f)
{
    const struct image_tier *t = f->tier;
    struct tier_plan plan = {.start = -1, .has_hole = t && t->end < f->local_start};

    if (adopts_local_start(f))
        return (struct tier_plan){.start = f->local_start};
    if (!t)
        return plan;
    plan_upload(f, &plan);
    if (plan.has_hole && !f->is_start_confirmed) /* nothing expires (rule 3) */
        return plan;
    each (segment, *f->segments)
        plan.local_bytes += trusted_bytes(f, segment);

    const int64_t start = find_retained_start(f, plan.local_bytes);

    if (start > t->start)
        return (struct tier_plan){.start = start, .lag_bytes = plan.lag_bytes};
    plan.trims = is_trim_due(f, plan.local_bytes);
    return plan;
}

/* Returns true if `next` may join the run that begins with the segment `first`. A run expires with its newest
 * record, so sharing a run keeps older records longer. That may add at most an eighth of retention.ms. */
static bool may_share_run(const struct log_config *settings, const struct extent *first,
                          const struct extent *next)
{
    if (settings->retention_ms < 0 || first->max_timestamp < 0 || next->max_timestamp < 0)
        return true;
    return next->max_timestamp - first->max_timestamp <= settings->retention_ms / 8;
}

int64_t tier_next_run_end(const struct log_config *settings, const struct extents *segments,
                          int64_t upload_end, int *budget)
{
    const struct extent *v = segments->v;
    int n_due = 0;
    int n_small = 0;

    for (; n_due < segments->n && v[n_due].base < upload_end; n_due++)
        n_small += v[n_due].size < SMALL_PACK_BYTES;
    if (n_due == 0)
        return 0;

    /* Segments share a run only if the budget can't pay for each small segment alone. */
    const int n_taken_max = n_small > *budget ? n_due : 1;
    int n_taken = 1;
    int64_t bytes = v[0].size;

    while (n_taken < n_taken_max && bytes < SMALL_PACK_BYTES && may_share_run(settings, &v[0], &v[n_taken]))
        bytes += v[n_taken++].size;
    if (bytes < SMALL_PACK_BYTES) {
        if (*budget == 0)
            return 0;
        (*budget)--;
    }
    return min(v[n_taken - 1].end, upload_end);
}
