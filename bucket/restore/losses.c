/* Finds out which offsets of a point the bucket has lost, for a restore with --skip-damaged. All records are
 * read once, so that the plan can name each loss before anything changes. Each partition keeps only its
 * "holes", which are the lost ranges of offsets. By those holes, runs.c later leaves out the same runs, and
 * download.c the same blocks. */
#include "bucket/restore/internal.h"

/* Adds to the plan that the partition loses the offsets from `first` to `end`, unless that range is empty. */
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

/* Reads the size of the partition's tiered records from its catalog. If the catalog is lost, so are all
 * tiered records, and the partition begins after them. */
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

/* Adds the lost offsets of a run to the partition's holes. A pack that stays tiered is copied whole or not at
 * all, so any damage costs its whole run. Of any other run, the leader gets the intact blocks. */
static void add_damage(struct download *d, const struct wanted_run *wanted, const struct run_result *result)
{
    struct restored_partition *p = wanted->owner;
    const struct run *run = wanted->run;
    struct ranges *holes = holes_of_list(p, run);

    if (is_tiered_run(run) && p->topic && p->topic->is_tiered)
        *vector_add(&d->restore->arena, holes) = (struct offset_range){run->first, run->end};
    else
        each_value (lost, result->lost)
            *vector_add(&d->restore->arena, holes) = lost;
}

/* `holes` has the damage within the runs. This function adds the gaps between the runs. Then it sorts and
 * merges the holes, and cuts them to the range `all`. */
static void complete_holes(struct restore *r, const struct runs *runs, struct offset_range all,
                           struct ranges *holes)
{
    struct ranges set = {0};

    restore_find_holes(r, runs, all, holes);
    each_value (hole, *holes)
        ranges_add(&set, r->heap, range_intersection(hole, all));
    for (int i = 0; i < set.n; i++) /* merging has made no more holes, so they fit */
        holes->v[i] = set.v[i];
    holes->n = set.n;
    vector_drop(r->heap, &set);
}

/* Completes the partition's holes, and adds them to the plan. The tiered records may reach into the backup's
 * own runs. A hole in those runs loses nothing where tiered storage has the same offsets. */
static void note_holes(struct restore *r, struct restored_partition *p)
{
    complete_holes(r, &p->tiered_runs, (struct offset_range){p->saved.start, p->tiered_end},
                   &p->tiered_holes);
    complete_holes(r, &p->runs, (struct offset_range){p->saved.runs_from, p->saved.end}, &p->holes);
    each (hole, p->tiered_holes)
        note_loss(r, p, hole->first, hole->end);
    each (hole, p->holes)
        note_loss(r, p, max(hole->first, p->tiered_end), hole->end);
}

/* Downloads all records of the loaded partitions, only to find their holes. */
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
        struct restored_partition *p = all.v[i];

        if (has_catalog(p))
            check_catalog(r, p);
        bytes += p->saved.bytes + p->tiered_bytes;
    }
    restore_begin_step(r, "Looking for damage", bytes);
    restore_read_slices(r, all, check_slice, NULL);
    r->progress.step = NULL;
    return !r->err;
}
