/* Loads the lists of runs, for one slice of the partitions at a time. A point of 20 TB has 100 million runs,
 * and all of them would take 10 GB. Each slice reads only the pages that can list its topics. */
#include "bucket/restore/internal.h"

/* The number of a partition's tiered runs is estimated from their bytes, as if each run had this size. */
enum { SMALL_TIERED_RUN = 1 << 20 };

/* Returns true if the partition's tiered runs must be in memory, because their records are downloaded. If the
 * records stay tiered and aren't checked for damage, tiers.c only copies their objects, and reads the catalog
 * page by page. */
static bool needs_tiered_runs(const struct restore *r, const struct restored_partition *p)
{
    const bool stays_tiered = p->topic && p->topic->is_tiered;
    const bool is_downloaded = !stays_tiered || r->o.skips_damaged;

    return has_catalog(p) && is_downloaded;
}

int64_t restore_estimate_runs(const struct restore *r, const struct restored_partition *p)
{
    return p->saved.n_runs + (needs_tiered_runs(r, p) ? p->tiered_bytes / SMALL_TIERED_RUN : 0);
}

static void add_runs(struct restore *r, struct runs *to, const struct runs *from)
{
    each_value (run, *from)
        *vector_add(&r->lists, to) = run;
}

/* Handles the result of reading a page or a catalog, and returns true if the read has succeeded. A lost list
 * is no error yet. It leaves a hole, which the plan may have given up. */
static bool check_list(struct restore *r, struct restored_partition *p, enum err err)
{
    if (object_is_lost(err))
        p->lost_list = arena_str(&r->lists, SLICE(r->source.why));
    else
        restore_check_bucket(r, &r->source, err);
    return !err;
}

/* Loads the partition's tiered runs, as far as the catalog and its pages can be read. */
static void read_tiered_runs(struct restore *r, struct restored_partition *p)
{
    struct tier_catalog catalog;
    struct runs page;

    arena_reset(&r->scratch);
    if (!check_list(r, p, restore_read_catalog(&r->source, &p->saved, &r->scratch, &catalog)))
        return;
    for (int i = 0; i < catalog.pages.n && !r->err; i++)
        if (check_list(r, p, tier_page_read(&r->source, &catalog.pages.v[i], &r->scratch, &page)))
            add_runs(r, &p->tiered_runs, &page);
    add_runs(r, &p->tiered_runs, &catalog.tail);
    p->tiered_end = catalog.end;
}

/* Loads the lists of runs for all of r->partitions. */
static bool read_runs(struct restore *r)
{
    int *chosen = arena_array(&r->lists, int, r->partitions.n + 1);
    int n = 0;
    struct runs *runs; /* one list for each partition that the point has, in the order of `chosen` */

    each_value (partition, r->partitions)
        if (partition->index_in_point >= 0)
            chosen[n++] = partition->index_in_point;
    const enum err err = point_read_runs(&r->source, &r->point, chosen, n, &r->lists, &runs);
    for (int i = 0; i < r->partitions.n && !r->err; i++) {
        struct restored_partition *p = r->partitions.v[i];

        check_list(r, p, err);
        if (p->index_in_point >= 0 && !r->err)
            p->runs = *runs++;
    }
    for (int i = 0; i < r->partitions.n && !r->err; i++)
        if (needs_tiered_runs(r, r->partitions.v[i]))
            read_tiered_runs(r, r->partitions.v[i]);
    return !r->err;
}

static void unload_runs(struct restore *r)
{
    each_value (p, r->partitions) {
        ASSERT(r->err || p->queue.len == 0); /* invariant 2 */
        bytes_drop(&p->queue);
        p->runs = (struct runs){0};
        p->tiered_runs = (struct runs){0};
        p->lost_list = NULL;
    }
    r->partitions = (struct partition_list){0};
    arena_drop(&r->lists);
    arena_init(&r->lists, r->heap, SIZE_MAX);
}

/* Puts the next slice into r->partitions: the partitions of `all` from the index `at` on, as long as their
 * runs fit into memory. A slice has at least one partition, unless all remaining topics have failed. Returns
 * the index after the slice. */
static int choose_slice(struct restore *r, struct partition_list all, int at)
{
    int64_t n_runs = 0;

    for (; at < all.n; at++) {
        if (has_failed(all.v[at]->topic))
            continue;
        n_runs += restore_estimate_runs(r, all.v[at]);
        if (n_runs > r->o.slice_runs && r->partitions.n > 0)
            break;
        *vector_add(&r->lists, &r->partitions) = all.v[at];
    }
    return at;
}

bool restore_read_slices(struct restore *r, struct partition_list all, slice_fn visit, void *arg)
{
    ASSERT(r->partitions.n == 0);
    for (int at = 0; at < all.n && !r->err;) {
        at = choose_slice(r, all, at);
        if (r->partitions.n > 0 && read_runs(r))
            visit(r, arg);
        unload_runs(r);
    }
    return !r->err;
}

/* ---- holes ---- */

static void add_hole(struct restore *r, struct ranges *holes, int64_t first, int64_t end)
{
    if (first < end)
        *vector_add(&r->arena, holes) = (struct offset_range){first, end};
}

void restore_find_holes(struct restore *r, const struct runs *runs, struct offset_range all,
                        struct ranges *holes)
{
    int64_t covered_end = all.first;

    each (run, *runs)
        if (run->end > covered_end) {
            add_hole(r, holes, covered_end, run->first);
            covered_end = run->end;
        }
    add_hole(r, holes, covered_end, all.end);
}

/* Returns true if the plan skips all offsets that the range `all` needs from this run. */
static bool is_given_up(const struct run *run, struct offset_range all, const struct ranges *planned)
{
    const struct offset_range needed = range_intersection((struct offset_range){run->first, run->end}, all);

    return !range_is_empty(needed) && ranges_cover(planned, needed);
}

/* Removes the runs that end before the range `all`, and the runs that the plan skips entirely. Returns false
 * if the remaining runs leave a hole that isn't among the `planned` holes. */
static bool match_plan(struct restore *r, struct runs *runs, struct offset_range all,
                       const struct ranges *planned)
{
    struct ranges found = {0};
    int n = 0;

    each (run, *runs)
        if (run->end > all.first && !is_given_up(run, all, planned))
            runs->v[n++] = *run;
    runs->n = n;
    restore_find_holes(r, runs, all, &found);
    each_value (hole, found)
        if (!ranges_cover(planned, hole))
            return false;
    return true;
}

/* Makes p->runs the runs to send to the partition's leader. If those lack offsets that the plan doesn't skip,
 * the topic fails. */
static void settle_runs(struct restore *r, struct restored_partition *p)
{
    const struct point_partition *saved = &p->saved;
    const struct offset_range backed_up = {saved->runs_from, saved->end};
    const struct offset_range tiered = {saved->start, max(p->tiered_end, saved->runs_from)};
    bool matches_plan = match_plan(r, &p->runs, backed_up, &p->holes);

    if (matches_plan && needs_tiered_runs(r, p))
        matches_plan = match_plan(r, &p->tiered_runs, tiered, &p->tiered_holes);
    if (!matches_plan) {
        const char *why = p->lost_list ?: "the point lacks some offsets of a partition";

        restore_check_read(r, p->topic, &r->source, bucket_fail(&r->source, E_CORRUPT_MESSAGE, "%s", why));
        p->runs.n = 0;
    } else if (has_catalog(p) && p->topic && !p->topic->is_tiered) {
        /* The topic won't be tiered in the target cluster, so the leader gets the tiered records first. */
        add_runs(r, &p->tiered_runs, &p->runs);
        p->runs = p->tiered_runs;
    }
}

/* The caller's callback, which settle_slice() wraps. */
struct loading {
    slice_fn visit;
    void *arg;
};

static bool settle_slice(struct restore *r, void *arg)
{
    const struct loading *l = arg;

    each_value (partition, r->partitions)
        settle_runs(r, partition);
    return !r->err && l->visit(r, l->arg);
}

bool restore_load_slices(struct restore *r, struct partition_list all, slice_fn visit, void *arg)
{
    return restore_read_slices(r, all, settle_slice, &(struct loading){visit, arg});
}
