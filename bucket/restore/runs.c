/* Loads the lists of runs, for a slice of the partitions at a time. A point of 20 TB has 100 million runs,
 * and all of them would take 10 GB. Each slice reads only the pages that can have its topics. */
#include "bucket/restore/internal.h"

enum { SMALL_TIERED_RUN = 1 << 20 }; /* bytes, for an estimate */

/* A catalog that is only copied is read page by page. */
static bool needs_tiered_runs(const struct restore *r, const struct restored_partition *p)
{
    return has_catalog(p) && (r->o.skips_damaged || !p->topic || !p->topic->is_tiered);
}

int64_t restore_estimate_runs(const struct restore *r, const struct restored_partition *p)
{
    return p->saved.n_runs + (needs_tiered_runs(r, p) ? p->tiered_bytes / SMALL_TIERED_RUN : 0);
}

static void add_runs(struct restore *r, struct runs *to, const struct runs *from)
{
    for (int i = 0; i < from->n; i++)
        *vector_add(&r->lists, to) = from->v[i];
}

/* A lost list is no error yet. It leaves a hole. */
static bool check_list(struct restore *r, struct restored_partition *p, enum err err)
{
    if (object_is_lost(err))
        p->lost_list = arena_str(&r->lists, SLICE(r->source.why));
    else
        restore_check_bucket(r, &r->source, err);
    return !err;
}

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

static bool read_runs(struct restore *r)
{
    int *chosen = arena_array(&r->lists, int, r->partitions.n + 1), n = 0;
    struct runs *runs;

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
        p->runs = p->tiered_runs = (struct runs){0};
        p->lost_list = NULL;
    }
    r->partitions = (struct partition_list){0};
    arena_drop(&r->lists);
    arena_init(&r->lists, r->heap, SIZE_MAX);
}

bool restore_read_slices(struct restore *r, struct partition_list all, slice_fn visit, void *arg)
{
    ASSERT(r->partitions.n == 0);
    for (int at = 0; at < all.n && !r->err;) {
        for (int64_t runs = 0; at < all.n; at++) {
            if (has_failed(all.v[at]->topic))
                continue;
            runs += restore_estimate_runs(r, all.v[at]);
            if (runs > r->o.slice_runs && r->partitions.n > 0)
                break;
            *vector_add(&r->lists, &r->partitions) = all.v[at];
        }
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
    for (const struct run *run = runs->v; run < runs->v + runs->n; run++)
        if (run->end > all.first) {
            add_hole(r, holes, all.first, run->first);
            all.first = run->end;
        }
    add_hole(r, holes, all.first, all.end);
}

static bool is_given_up(const struct run *run, struct offset_range all, const struct ranges *planned)
{
    const struct offset_range needed = range_intersection((struct offset_range){run->first, run->end}, all);

    return !range_is_empty(needed) && ranges_cover(planned, needed);
}

/* Removes the runs that the plan has given up entirely. False: the list has another hole. */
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
    for (int i = 0; i < found.n; i++)
        if (!ranges_cover(planned, found.v[i]))
            return false;
    return true;
}

static void settle_runs(struct restore *r, struct restored_partition *p)
{
    const struct point_partition *s = &p->saved;
    const struct offset_range tiered = {s->start,
                                        p->tiered_end > s->runs_from ? p->tiered_end : s->runs_from};

    if (!match_plan(r, &p->runs, (struct offset_range){s->runs_from, s->end}, &p->holes) ||
        (needs_tiered_runs(r, p) && !match_plan(r, &p->tiered_runs, tiered, &p->tiered_holes))) {
        restore_check_read(r, p->topic, &r->source,
                           bucket_fail(&r->source, E_CORRUPT_MESSAGE, "%s",
                                       p->lost_list ?: "the point lacks some offsets of a partition"));
        p->runs.n = 0;
    } else if (has_catalog(p) && p->topic && !p->topic->is_tiered) {
        add_runs(r, &p->tiered_runs, &p->runs);
        p->runs = p->tiered_runs;
    }
}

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
