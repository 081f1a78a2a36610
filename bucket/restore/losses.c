/* Finds what the bucket has lost of a point, for a restore that is to skip that. It reads all records once, so that the plan can name each
 * loss before anything changes. The other steps then see only lists of intact runs, with holes between them. */
#include "bucket/restore/internal.h"

enum err restore_read_surviving_runs(struct restore *r)
{
    struct runs all = {0};

    for (int i = 0; i < r->point.pages.n; i++) {
        const enum err err = page_read(&r->source, &r->point.pages.v[i], &r->arena, &all);

        if (err && !object_is_lost(err))
            return err;
        if (all.n > CHOSEN_RUNS_MAX)
            return bucket_fail(&r->source, E_CORRUPT_MESSAGE, "the restore point has too many parts");
    }
    r->runs = point_assign_runs(&r->point, all, &r->arena);
    return E_OK;
}

static void note_loss(struct restore *r, const struct restored_partition *p, int64_t first, int64_t end)
{
    if (first >= end)
        return;
    r->plan.losses++;
    restore_note(r, "%.*s-%d loses the offsets %lld to %lld.",
                 TEXT(image_topic_by_id(r->image, p->saved.topic)->name), p->saved.index, (long long)first,
                 (long long)end - 1);
}

static void add_runs(struct restore *r, struct runs *to, const struct runs *from)
{
    for (int i = 0; i < from->n; i++)
        *vector_add(&r->arena, to) = from->v[i];
}

/* Without its catalog, a partition begins after its tiered records. */
static void list_tiered_runs(struct restore *r, struct restored_partition *p)
{
    struct tier_catalog catalog;
    struct runs page;

    arena_reset(&r->scratch);
    enum err err = restore_read_catalog(&r->source, &p->saved, &r->scratch, &catalog);
    if (object_is_lost(err)) {
        note_loss(r, p, p->saved.start, p->saved.runs_from);
        p->saved.start = p->saved.runs_from;
        return;
    }
    for (int i = 0; i < catalog.pages.n && !err; i++) {
        err = tier_page_read(&r->source, &catalog.pages.v[i], &r->scratch, &page);
        err = object_is_lost(err) ? E_OK : err;
        add_runs(r, &p->tiered_runs, &page);
    }
    add_runs(r, &p->tiered_runs, &catalog.tail);
    p->tiered_end = catalog.end;
    restore_check_bucket(r, &r->source, err);
}

static void mark_lost(struct run *run)
{
    run->end = -1;
}

/* Also removes the runs below the start, which weren't read. */
static void remove_lost_runs(struct runs *runs, int64_t start)
{
    int n = 0;

    for (int i = 0; i < runs->n; i++)
        if (runs->v[i].end > start)
            runs->v[n++] = runs->v[i];
    runs->n = n;
}

static void note_holes(struct restore *r, const struct restored_partition *p, const struct runs *runs,
                       int64_t next, int64_t end)
{
    for (int i = 0; i < runs->n; i++) {
        note_loss(r, p, next, runs->v[i].first);
        next = runs->v[i].end > next ? runs->v[i].end : next;
    }
    note_loss(r, p, next, end);
}

bool restore_find_losses(struct restore *r, struct restored_partition *const *v, int n)
{
    struct download d = {.restore = r, .lose = mark_lost};

    if (!r->o.skips_damaged)
        return true;
    for (int i = 0; i < n && !r->err; i++) {
        if (has_catalog(v[i]))
            list_tiered_runs(r, v[i]);
        download_add(&d, v[i], &v[i]->tiered_runs, v[i]->saved.start);
        download_add(&d, v[i], &v[i]->runs, v[i]->saved.start);
    }
    restore_begin_step(r, "Looking for damage", d.reader.bytes);
    download_run(&d);
    r->progress.step = NULL;
    for (int i = 0; i < n && !r->err; i++) {
        struct restored_partition *p = v[i];

        remove_lost_runs(&p->tiered_runs, p->saved.start);
        remove_lost_runs(&p->runs, p->saved.start);
        note_holes(r, p, &p->tiered_runs, p->saved.start, p->tiered_end);
        note_holes(r, p, &p->runs, has_catalog(p) ? p->tiered_end : p->saved.start, p->saved.end);
    }
    return !r->err;
}
