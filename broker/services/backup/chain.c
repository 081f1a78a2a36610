#include "broker/services/backup/chain.h"

enum {
    /* A chain is "scattered" if it has more than SCATTERED_RUNS runs, whose average size is below
     * SCATTERED_RUN_BYTES. A restore needs a request for each run, and a renewal saves that request at the
     * cost of uploading at most 16 KiB. */
    SCATTERED_RUNS = 256,
    SCATTERED_RUN_BYTES = 16 << 10,
    /* Runs below this size share their packs, and keep the other runs in those packs from being removed. */
    SHARING_RUN_BYTES = PACK_BYTES / 4,
    SLACK_BYTES = 64 << 10, /* keeps a tiny compacted partition from being renewed again and again */
    OVERDUE_FACTOR = 16,    /* a chain that is this many times as large as its compacted log starts over */
    SHORTEST_LIFETIME_MS = 3 * 3600 * 1000, /* each further enum lifetime is four times as long */
    NEW_BYTES_PER_CREDIT = 4,               /* see renewal_credit_after() */
    CREDIT_PER_POINT = 1 << 20
};
#define CREDIT_MAX (INT64_C(16) << 30) /* limits the burst of renewals after a long time without any */

struct chain chain_from_point(const struct point_partition *saved, int64_t last_complete_point_ms)
{
    /* A point doesn't store has_caught_up. But a base that began before the last complete point has reached
     * that point's offsets. */
    return (struct chain){.saved = *saved,
                          .goal = {.start = saved->start, .runs_from = saved->runs_from},
                          .proven_epoch = -1,
                          .rewrites = -1,
                          .has_caught_up = saved->base_ms <= last_complete_point_ms};
}

bool chain_has_runs(const struct chain *chain)
{
    return chain->saved.runs_from < chain->saved.end;
}

bool chain_is_proven(const struct chain *chain)
{
    return chain->proven_epoch == chain->goal.log.leader_epoch;
}

bool chain_is_complete(const struct chain *chain)
{
    return chain_is_proven(chain) && chain->saved.end == chain->goal.log.end;
}

int64_t chain_backlog_bytes(const struct chain *chain)
{
    const struct log_status *log = &chain->goal.log;

    if (chain->saved.end >= log->end)
        return 0;
    if (chain->saved.end <= log->start)
        return log->bytes;
    /* The estimate assumes that the log's bytes are evenly spread over its offsets. */
    return (int64_t)((__int128)log->bytes * (log->end - chain->saved.end) / (log->end - log->start));
}

void chain_begin_base(struct chain *chain, struct chain_source *source)
{
    struct point_partition *p = &chain->saved;

    p->start = chain->goal.start;
    p->runs_from = chain->goal.runs_from;
    p->end = p->runs_from;
    p->chain = ++source->last_id;
    p->base_ms = source->now_ms;
    p->bytes = 0;
    p->n_runs = 0;
    p->last_digest = 0;
    chain->proven_epoch = chain->goal.log.leader_epoch; /* an empty chain has no last batch to prove */
    chain->rewrites = -1;
    chain->has_caught_up = false;
}

/* Returns true if the leader's log no longer has the records that the chain has uploaded. Either the log has
 * become shorter than the chain, or a repair has changed its records. The counts of repairs can be compared
 * only within one leader epoch. */
static bool has_log_lost_records(const struct chain *chain, const struct log_status *log)
{
    const bool is_amended =
        chain->proven_epoch == log->leader_epoch && chain->goal.log.amendments != log->amendments;
    const bool is_shorter = log->end < chain->saved.end;

    if (!chain_has_runs(chain))
        return false;
    return is_shorter || is_amended;
}

/* Returns true if the chain's runs can serve for the goal. They can't if they end before the first offset
 * that the goal needs from runs. Nor can they if there would be a gap between the tiered records and the
 * first run. */
static bool runs_serve_goal(const struct chain *chain, const struct chain_goal *goal)
{
    const struct point_partition *p = &chain->saved;
    const bool is_tiered = p->start < p->runs_from || goal->start < goal->runs_from;
    const bool leaves_gap = is_tiered && goal->runs_from < p->runs_from;

    return chain_has_runs(chain) && p->end > goal->runs_from && !leaves_gap;
}

bool chain_set_goal(struct chain *chain, const struct chain_goal *goal, struct chain_source *source)
{
    struct point_partition *p = &chain->saved;
    const bool is_lost = has_log_lost_records(chain, &goal->log);

    chain->goal = *goal;
    if (!chain_is_proven(chain))
        chain->rewrites = -1; /* a new leader has its own count */
    if (is_lost || !runs_serve_goal(chain, goal)) {
        chain_begin_base(chain, source);
    } else if (goal->runs_from >= p->runs_from) {
        /* The chain's start never falls, though a new leader may still have records that the old leader had
         * deleted. */
        p->start = goal->start;
        p->runs_from = goal->runs_from;
    }
    return !is_lost;
}

bool chain_add_run(struct chain *chain, const struct run *run)
{
    struct point_partition *p = &chain->saved;
    /* The first run may begin before the chain does, because the start of a base may lie inside a batch. */
    const bool continues_chain = chain_has_runs(chain) ? run->first == p->end : run->first <= p->end;

    if (run->chain != p->chain || !continues_chain)
        return false;
    if (run->end <= p->end || run->end > chain->goal.log.end)
        return false;
    p->end = run->end;
    /* The counts come from a point in the bucket, so they may be so large that they would overflow. */
    if (p->bytes < INT64_MAX - run->bytes)
        p->bytes += run->bytes;
    if (p->n_runs < INT32_MAX)
        p->n_runs++;
    chain->has_caught_up |= p->end == chain->goal.log.end;
    return true;
}

bool chain_needs_run(const struct chain *chain, const struct run *run)
{
    return run->end > chain->saved.runs_from;
}

bool chain_drop_run(struct chain *chain, const struct run *run)
{
    struct point_partition *p = &chain->saved;

    if (chain_needs_run(chain, run))
        return false;
    p->bytes = p->bytes > run->bytes ? p->bytes - run->bytes : 0;
    if (p->n_runs > 0)
        p->n_runs--;
    return true;
}

/* Returns true if a point can have the tiered records `tier` in front of the chain's runs, without a gap.
 * Sets *catalog in that case. */
static bool can_join_tier(const struct chain *chain, const struct image_tier *tier,
                          struct object_ref *catalog)
{
    if (!tier || tier->start >= tier->end)
        return false;
    if (chain_has_runs(chain) && tier->end < chain->saved.runs_from)
        return false;
    return object_ref_decode(tier->catalog, catalog) && catalog->id.kind == OBJECT_CATALOG;
}

struct point_partition chain_join_tier(const struct chain *chain, const struct image_tier *tier)
{
    struct point_partition p = chain->saved;

    if (!can_join_tier(chain, tier, &p.catalog)) {
        p.catalog = (struct object_ref){0};
        p.start = p.runs_from;
        return p;
    }
    p.start = tier->start;
    p.runs_from = tier->end;
    p.end = chain_has_runs(chain) ? max(p.end, tier->end) : tier->end;
    return p;
}

enum lifetime lifetime_of(const struct log_config *settings, bool is_tiered)
{
    if (settings->cleanup_compact)
        return LIFETIME_COMPACTED;

    const bool has_retention = settings->cleanup_delete && settings->retention_ms >= 0;
    int64_t ms = has_retention ? settings->retention_ms : INT64_MAX;
    /* The backup needs a tiered partition's run only until the run's segment is closed and tiered. */
    if (is_tiered)
        ms = min(ms, settings->segment_ms);

    int64_t limit_ms = SHORTEST_LIFETIME_MS;
    for (enum lifetime lifetime = LIFETIME_SHORTEST; lifetime < LIFETIME_COMPACTED; lifetime++) {
        if (ms <= limit_ms)
            return lifetime;
        limit_ms *= 4;
    }
    return LIFETIME_UNLIMITED;
}

enum renewal chain_renewal(const struct chain *chain, enum lifetime lifetime, int64_t now_ms,
                           int64_t retention_ms)
{
    const struct point_partition *p = &chain->saved;
    const bool is_compacted = lifetime == LIFETIME_COMPACTED;
    const int64_t log_bytes = chain->goal.log.bytes;
    /* A factor between 1 and 2 that differs for each chain, so that chains that have begun together aren't
     * renewed together. */
    const double spread = 1 + (double)(map_hash(p->chain, SLICE("")) % 1024) / 1024;

    /* An unverified log may lack records, so it must not replace a chain. */
    if (!chain_has_runs(chain) || !chain->goal.log.is_trusted)
        return RENEWAL_NONE;

    /* The chain of a compacted log keeps the records that compaction has removed. */
    if (is_compacted && p->bytes / OVERDUE_FACTOR - PACK_BYTES > log_bytes)
        return RENEWAL_OVERDUE;
    if (is_compacted && p->bytes / 2 - SLACK_BYTES > log_bytes)
        return RENEWAL_DUE;

    const bool is_scattered =
        p->n_runs > SCATTERED_RUNS * spread && p->n_runs > p->bytes / SCATTERED_RUN_BYTES;
    if (is_scattered)
        return RENEWAL_DUE;

    /* Small runs that never expire would keep their packs, with other partitions' expired runs, forever. */
    const bool never_expires = lifetime >= LIFETIME_COMPACTED;
    const bool shares_packs = p->n_runs > p->bytes / SHARING_RUN_BYTES;
    const bool is_old = (double)(now_ms - p->base_ms) > (double)retention_ms * spread;
    if (never_expires && shares_packs && is_old)
        return RENEWAL_DUE;
    return RENEWAL_NONE;
}

int64_t renewal_credit_after(int64_t credit, int64_t new_bytes, int64_t renewed_bytes, bool is_point)
{
    const int64_t earned = new_bytes / NEW_BYTES_PER_CREDIT + (is_point ? CREDIT_PER_POINT : 0);

    return min(credit + earned - renewed_bytes, CREDIT_MAX);
}
