/* Finds what the bucket has lost of a point, for a restore that is to skip that. It reads all records once,
 * so that the plan can name each loss before anything changes. Each partition keeps only its holes, by which
 * runs.c later leaves out the same runs, and download.c the same blocks. */
#include "bucket/restore/internal.h"

static void note_loss(struct restore *r, struct restored_partition *p, int64_t first, int64_t end)
{
    if (first >= end)
        return;
    r->plan.losses++;
    *vector_add(&r->arena, &p->lost) = (struct offset_range){first, end};
    if (p->topic)
        p->topic->has_holes = true;
    restore_note(r, "%.*s-%d loses the offsets %lld to %lld.",
                 STR(image_topic_by_id(r->image, p->saved.topic)->name), p->saved.index, (long long)first,
                 (long long)end - 1);
}

/* Without its catalog, a partition begins after its tiered records. */
static void check_catalog(struct restore *r, struct restored_partition *p)
{
    struct tier_catalog catalog;

    arena_reset(&r->scratch);
    const enum err err = restore_read_catalog(&r->source, &p->saved, &r->scratch, &catalog);
    if (object_is_lost(err)) {
        note_loss(r, p, p->saved.start, p->saved.runs_from);
        p->saved.start = p->saved.runs_from;
    } else if (restore_check_bucket(r, &r->source, err)) {
        p->tiered_end = catalog.end;
        p->tiered_bytes = tier_catalog_bytes(&catalog);
    }
}

/* A pack that stays tiered is copied whole or not at all. Of any other run, the leader gets the intact
 * blocks. */
static void add_damage(struct download *d, const struct wanted_run *wanted, const struct run_result *result)
{
    struct restored_partition *p = wanted->owner;
    const struct run *run = wanted->run;
    struct ranges *holes = holes_of_list(p, run);

    if (is_tiered_run(run) && p->topic && p->topic->is_tiered)
        *vector_add(&d->restore->arena, holes) = (struct offset_range){run->first, run->end};
    else
        for (int i = 0; i < result->lost.n; i++)
            *vector_add(&d->restore->arena, holes) = result->lost.v[i];
}

/* `holes` has the damage. This adds the gaps between the runs, and makes a sorted set of all that lies in
 * `all`. */
static void complete_holes(struct restore *r, const struct runs *runs, struct offset_range all,
                           struct ranges *holes)
{
    struct ranges set = {0};

    restore_find_holes(r, runs, all, holes);
    each_value (hole, *holes)
        ranges_add(&set, r->heap, range_intersection(hole, all));
    for (holes->n = 0; holes->n < set.n; holes->n++)
        holes->v[holes->n] = set.v[holes->n];
    vector_drop(r->heap, &set);
}

/* The tier may have the first offsets of the other runs too, so a hole there loses nothing. */
static void note_holes(struct restore *r, struct restored_partition *p)
{
    complete_holes(r, &p->tiered_runs, (struct offset_range){p->saved.start, p->tiered_end},
                   &p->tiered_holes);
    complete_holes(r, &p->runs, (struct offset_range){p->saved.runs_from, p->saved.end}, &p->holes);
    for (const struct offset_range *h = p->tiered_holes.v; h < p->tiered_holes.v + p->tiered_holes.n; h++)
        note_loss(r, p, h->first, h->end);
    for (const struct offset_range *h = p->holes.v; h < p->holes.v + p->holes.n; h++)
        note_loss(r, p, max(h->first, p->tiered_end), h->end);
}

static bool check_slice(struct restore *r, void *arg)
{
    struct download d = {.restore = r, .lose = add_damage};

    each_value (p, r->partitions) {
        download_add(&d, p, &p->tiered_runs, p->saved.start);
        download_add(&d, p, &p->runs, p->saved.start);
    }
    download_run(&d);
    for (int i = 0; i < r->partitions.n && !r->err; i++)
        note_holes(r, r->partitions.v[i]);
    return !r->err;
}

bool restore_find_losses(struct restore *r, struct partition_list all)
{
    int64_t bytes = 0;

    if (!r->o.skips_damaged)
        return true;
    for (int i = 0; i < all.n && !r->err; i++) {
        if (has_catalog(all.v[i]))
            check_catalog(r, all.v[i]);
        bytes += all.v[i]->saved.bytes + all.v[i]->tiered_bytes;
    }
    restore_begin_step(r, "Looking for damage", bytes);
    restore_read_slices(r, all, check_slice, NULL);
    r->progress.step = NULL;
    return !r->err;
}
