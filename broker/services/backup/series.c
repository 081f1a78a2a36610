#include "broker/services/backup/series.h"

enum {
    SCATTERED_RUNS = 256,
    /* A series with smaller runs than this is scattered. So renewing it costs at most as much for each run. */
    SCATTERED_RUN_BYTES = 16 << 10,
    /* Smaller runs than this share their packs, and keep the other runs there from being removed. */
    SHARING_RUN_BYTES = PACK_BYTES / 4,
    SLACK_BYTES = 64 << 10,
    OVERDUE_FACTOR = 16,
    SHORTEST_LIFETIME_MS = 3 * 3600 * 1000,
    NEW_BYTES_PER_CREDIT = 4,
    CREDIT_PER_POINT = 1 << 20
};
#define CREDIT_MAX (INT64_C(16) << 30)

struct series series_from_point(const struct point_partition *saved, int64_t last_complete_point_ms)
{
    return (struct series){.saved = *saved,
                           .goal = {.start = saved->start, .runs_from = saved->runs_from},
                           .proven_epoch = -1,
                           .rewrites = -1,
                           .has_caught_up = saved->base_ms <= last_complete_point_ms};
}

bool series_has_runs(const struct series *s)
{
    return s->saved.runs_from < s->saved.end;
}

bool series_is_proven(const struct series *s)
{
    return s->proven_epoch == s->goal.log.leader_epoch;
}

bool series_is_complete(const struct series *s)
{
    return series_is_proven(s) && s->saved.end == s->goal.log.end;
}

int64_t series_backlog_bytes(const struct series *s)
{
    const struct log_mark *log = &s->goal.log;

    if (s->saved.end >= log->end)
        return 0;
    if (s->saved.end <= log->start)
        return log->bytes;
    return (int64_t)((__int128)log->bytes * (log->end - s->saved.end) / (log->end - log->start));
}

void series_begin_base(struct series *s, struct series_source *source)
{
    struct point_partition *p = &s->saved;

    p->start = s->goal.start;
    p->runs_from = p->end = s->goal.runs_from;
    p->series = ++source->last_id;
    p->base_ms = source->now_ms;
    p->bytes = p->n_runs = p->last_digest = 0;
    s->proven_epoch = s->goal.log.leader_epoch;
    s->rewrites = -1;
    s->has_caught_up = false;
}

bool series_set_goal(struct series *s, const struct series_goal *goal, struct series_source *source)
{
    struct point_partition *p = &s->saved;
    const bool is_amended =
        s->proven_epoch == goal->log.leader_epoch && s->goal.log.amendments != goal->log.amendments;
    const bool is_lost = series_has_runs(s) && (p->end > goal->log.end || is_amended);
    const bool is_tiered = p->start < p->runs_from || goal->start < goal->runs_from;

    s->goal = *goal;
    if (!series_is_proven(s))
        s->rewrites = -1;
    if (is_lost || !series_has_runs(s) || p->end <= goal->runs_from ||
        (is_tiered && goal->runs_from < p->runs_from)) {
        series_begin_base(s, source);
    } else if (goal->runs_from >=
               p->runs_from) { /* a new leader may still have what the old one has deleted */
        p->start = goal->start;
        p->runs_from = goal->runs_from;
    }
    return !is_lost;
}

bool series_add_run(struct series *s, const struct run *run)
{
    struct point_partition *p = &s->saved;

    /* The start of a base may lie inside a batch. */
    if (series_has_runs(s) ? run->first != p->end : run->first > p->end)
        return false;
    if (run->series != p->series || run->end <= p->end || run->end > s->goal.log.end)
        return false;
    p->end = run->end;
    p->bytes += p->bytes < INT64_MAX - run->bytes ? run->bytes : 0;
    p->n_runs += p->n_runs < INT32_MAX;
    s->has_caught_up |= p->end == s->goal.log.end;
    return true;
}

bool series_needs_run(const struct series *s, const struct run *run)
{
    return run->end > s->saved.runs_from;
}

bool series_drop_run(struct series *s, const struct run *run)
{
    struct point_partition *p = &s->saved;

    if (series_needs_run(s, run))
        return false;
    p->bytes = p->bytes > run->bytes ? p->bytes - run->bytes : 0;
    p->n_runs -= p->n_runs > 0;
    return true;
}

struct point_partition series_join_tier(const struct series *s, const struct image_tier *tier)
{
    struct point_partition p = s->saved;

    if (!tier || tier->start >= tier->end || (series_has_runs(s) && tier->end < p.runs_from) ||
        !object_ref_decode(tier->catalog, &p.catalog) || p.catalog.id.kind != OBJECT_CATALOG) {
        p.catalog = (struct object_ref){0};
        p.start = p.runs_from;
        return p;
    }
    p.start = tier->start;
    p.runs_from = tier->end;
    p.end = series_has_runs(s) ? max(p.end, tier->end) : tier->end;
    return p;
}

enum lifetime lifetime_of(const struct log_config *settings, bool is_tiered)
{
    int64_t ms = settings->cleanup_delete && settings->retention_ms >= 0 ? settings->retention_ms : INT64_MAX;
    enum lifetime lifetime = LIFETIME_SHORTEST;

    if (settings->cleanup_compact)
        return LIFETIME_COMPACTED;
    if (is_tiered) /* a run is needed until its segment is closed */
        ms = min(ms, settings->segment_ms);
    for (int64_t limit = SHORTEST_LIFETIME_MS; ms > limit; limit *= 4)
        if (++lifetime == LIFETIME_COMPACTED)
            return LIFETIME_UNLIMITED;
    return lifetime;
}

enum renewal series_renewal(const struct series *s, enum lifetime lifetime, int64_t now_ms,
                            int64_t retention_ms)
{
    const struct point_partition *p = &s->saved;
    const bool is_compacted = lifetime == LIFETIME_COMPACTED;
    const int64_t log_bytes = s->goal.log.bytes;
    /* From 1 to 2, so that series which have begun together aren't renewed together. */
    const double spread = 1 + (double)(map_hash(p->series, SLICE("")) % 1024) / 1024;
    const bool is_old = (double)(now_ms - p->base_ms) > (double)retention_ms * spread;

    if (!series_has_runs(s) || !s->goal.log.is_trusted)
        return RENEWAL_NONE;
    if (is_compacted && p->bytes / OVERDUE_FACTOR - PACK_BYTES > log_bytes)
        return RENEWAL_OVERDUE;
    if (is_compacted && p->bytes / 2 - SLACK_BYTES > log_bytes)
        return RENEWAL_DUE;
    if (p->n_runs > SCATTERED_RUNS * spread && p->n_runs > p->bytes / SCATTERED_RUN_BYTES)
        return RENEWAL_DUE;
    if (lifetime >= LIFETIME_COMPACTED && is_old && p->n_runs > p->bytes / SHARING_RUN_BYTES)
        return RENEWAL_DUE;
    return RENEWAL_NONE;
}

int64_t renewal_credit_after(int64_t credit, int64_t new_bytes, int64_t renewed_bytes, bool is_point)
{
    return min(credit + new_bytes / NEW_BYTES_PER_CREDIT + is_point * CREDIT_PER_POINT - renewed_bytes,
               CREDIT_MAX);
}
