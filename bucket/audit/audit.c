#include "bucket/audit/audit.h"
#include "bucket/store/jobs.h"
#include <stdio.h>

enum {
    PACK_LISTS = 16, /* one for each first digit of their folders */
    USUAL_OBJECTS = 4 << 20,
    FILTER_BYTES_PER_OBJECT = 4,
    LOSSES_CONFIRMED_MAX = 64 /* after so many, the list is believed */
};

/* ---- the list ---- */

struct listing {
    struct io *io;
    struct object_filter *filter;
    int64_t n_objects;
};

static bool add_listed(void *arg, const char *name, int64_t size)
{
    struct listing *l = arg;
    struct object_id id;

    if (size == BUCKET_ARCHIVED || !object_name_parse(name, &id))
        return true;
    const uint64_t key = object_key(&id);
    io_lock(l->io);
    object_filter_add(l->filter, key);
    l->n_objects++;
    io_unlock(l->io);
    return true;
}

/* One request can't begin before the one before has ended, so the packs are listed in several parts. */
static enum err list_part(struct bucket_call *c, void *listing, int i)
{
    char prefix[BUCKET_NAME_MAX];

    if (i < PACK_LISTS)
        snprintf(prefix, sizeof(prefix), "%s%x", object_folder(OBJECT_PACK), i);
    else
        snprintf(prefix, sizeof(prefix), "%s", object_folder(OBJECT_SNAPSHOT));
    return bucket_list(c, prefix, add_listed, listing);
}

static enum err list_objects(struct bucket_call *c, struct listing *l, int64_t expected)
{
    l->n_objects = 0;
    object_filter_init(l->filter, c, expected, (size_t)expected * FILTER_BYTES_PER_OBJECT, AUDIT_PROBES);
    return bucket_for_each(c, PACK_LISTS + 1, list_part, l);
}

enum err audit_list_objects(struct bucket_call *c, struct object_filter *out)
{
    struct listing l = {.io = bucket_io(c->bucket), .filter = out};
    const enum err err = list_objects(c, &l, USUAL_OBJECTS);

    if (err || l.n_objects <= 2 * USUAL_OBJECTS)
        return err;
    object_filter_drop(out); /* it is too full to show what is missing */
    return list_objects(c, &l, l.n_objects);
}

/* ---- a point ---- */

struct auditor {
    const struct object_filter *listed;
    struct point_choice choice;
    struct io *io;
    _Atomic uint64_t *n_offsets; /* that the readable pages list of each partition */
    /* Under io_lock(). */
    struct audit *result;
    struct arena *arena;
    struct object_id confirmed[LOSSES_CONFIRMED_MAX];
    int n_confirmed;
};

static bool is_known_to_be_lost(struct auditor *x, const struct object_id *id)
{
    io_lock(x->io);
    bool is_lost = x->n_confirmed == LOSSES_CONFIRMED_MAX;
    for (int i = 0; i < x->n_confirmed && !is_lost; i++)
        is_lost = object_id_eq(id, &x->confirmed[i]);
    io_unlock(x->io);
    return is_lost;
}

/* Under io_lock(). */
static void note_cause(struct auditor *x, const struct bucket_call *c)
{
    if (!x->result->why[0])
        memcpy(x->result->why, c->why, sizeof(x->result->why));
}

/* A list has no checksum, and may leave out an object that exists. So the bucket is asked for an object that
 * wasn't listed. */
static enum err check_object(struct auditor *x, struct bucket_call *c, const struct object_id *id)
{
    if (!x->listed || object_filter_may_have(x->listed, object_key(id)))
        return E_OK;
    if (is_known_to_be_lost(x, id))
        return E_NOENT;
    const enum err err = object_check_exists(c, id);
    io_lock(x->io);
    if (object_is_lost(err))
        note_cause(x, c);
    if (object_is_lost(err) && x->n_confirmed < LOSSES_CONFIRMED_MAX)
        x->confirmed[x->n_confirmed++] = *id;
    io_unlock(x->io);
    return err;
}

/* Adds `loss` to the range if `err` says that an object is lost. Returns any other error. */
static enum err note_if_lost(struct auditor *x, const struct bucket_call *c, enum err err,
                             struct lost_offsets *range, struct lost_offsets loss)
{
    if (!object_is_lost(err))
        return err;
    io_lock(x->io);
    note_cause(x, c);
    if (range_is_lost(range))
        loss = (struct lost_offsets){min(range->first, loss.first), max(range->end, loss.end), range->object};
    *range = loss;
    io_unlock(x->io);
    return E_OK;
}

static int index_of(const struct auditor *x, const struct point_partition *p)
{
    return (int)(p - x->choice.point->partitions.v);
}

static enum err audit_page(struct bucket_call *c, void *state, int i)
{
    struct auditor *x = state;
    const struct run_page *page = x->choice.pages.v[i];
    struct runs runs = {0};
    struct arena a;

    arena_init(&a, c->heap, SIZE_MAX);
    enum err err = page_read(c, page, &a, &runs);
    if (object_is_lost(err)) {
        io_lock(x->io);
        note_cause(x, c);
        *vector_add(x->arena, &x->result->lost_pages) = page->ref.id;
        io_unlock(x->io);
        err = E_OK;
    }
    for (const struct run *run = runs.v; run < runs.v + runs.n && !err; run++) {
        const struct point_partition *p = point_choice_find(&x->choice, run);

        if (!p)
            continue;
        const int64_t first = max(run->first, p->runs_from);
        x->n_offsets[index_of(x, p)] += (uint64_t)(run->end - first);
        err = note_if_lost(x, c, check_object(x, c, &run->index.id),
                           &x->result->partitions[index_of(x, p)].runs,
                           (struct lost_offsets){first, run->end, run->index.id});
    }
    arena_drop(&a);
    return err;
}

/* Tiered offsets outside the partition's don't count. */
static enum err note_if_tier_lost(struct auditor *x, const struct bucket_call *c, enum err err,
                                  const struct point_partition *p, struct lost_offsets loss)
{
    loss.first = max(loss.first, p->start);
    loss.end = min(loss.end, p->runs_from);
    return note_if_lost(x, c, err, &x->result->partitions[index_of(x, p)].tiered, loss);
}

static bool tier_needs(const struct point_partition *p, int64_t first, int64_t end)
{
    return end > p->start && first < p->runs_from;
}

static enum err audit_tiered_runs(struct auditor *x, struct bucket_call *c, const struct point_partition *p,
                                  const struct runs *runs)
{
    enum err err = E_OK;

    for (const struct run *run = runs->v; run < runs->v + runs->n && !err; run++)
        if (tier_needs(p, run->first, run->end))
            err = note_if_tier_lost(x, c, check_object(x, c, &run->index.id), p,
                                    (struct lost_offsets){run->first, run->end, run->index.id});
    return err;
}

static enum err audit_catalog(struct bucket_call *c, void *state, int i)
{
    struct auditor *x = state;
    const struct point_partition *p = point_choice_at(&x->choice, i);
    struct tier_catalog catalog;
    struct arena a, of_page;
    struct runs runs;

    if (p->start == p->runs_from)
        return E_OK;
    arena_init(&a, c->heap, SIZE_MAX);
    arena_init(&of_page, c->heap, SIZE_MAX);
    enum err err = note_if_tier_lost(x, c, tier_catalog_read(c, &p->catalog, &a, &catalog), p,
                                     (struct lost_offsets){p->start, p->runs_from, p->catalog.id});
    for (const struct run_page *page = catalog.pages.v; page < catalog.pages.v + catalog.pages.n && !err;
         page++) {
        arena_reset(&of_page);
        if (tier_needs(p, page->first, page->end))
            err = note_if_tier_lost(x, c, tier_page_read(c, page, &of_page, &runs), p,
                                    (struct lost_offsets){page->first, page->end, page->ref.id})
                      ?: audit_tiered_runs(x, c, p, &runs);
    }
    err = err ?: audit_tiered_runs(x, c, p, &catalog.tail);
    arena_drop(&of_page);
    arena_drop(&a);
    return err;
}

static enum err audit_snapshot(struct auditor *x, struct bucket_call *c, const struct restore_point *point)
{
    enum err err = E_OK;

    for (int i = 0; i < point->snapshot.n && !err; i++)
        err = check_object(x, c, &point->snapshot.v[i].id);
    x->result->is_snapshot_lost = object_is_lost(err);
    return object_is_lost(err) ? E_OK : err;
}

/* Only the pages say which offsets a page had. So a partition whose listed offsets are too few may have lost
 * any of them. */
static void find_gaps(struct auditor *x, struct bucket_call *c)
{
    for (int i = 0; i < x->choice.n; i++) {
        const struct point_partition *p = point_choice_at(&x->choice, i);
        struct partition_losses *losses = &x->result->partitions[index_of(x, p)];

        if (x->n_offsets[index_of(x, p)] < (uint64_t)(p->end - p->runs_from))
            (void)note_if_lost(x, c, bucket_fail(c, E_NOENT, "the offsets of a partition have a gap"),
                               &losses->runs, (struct lost_offsets){.first = p->runs_from, .end = p->end});
        x->result->n_damaged += range_is_lost(&losses->runs) || range_is_lost(&losses->tiered);
    }
}

enum err audit_point(struct bucket_call *c, const struct object_filter *listed,
                     const struct restore_point *point, const int *chosen, int n, struct arena *a,
                     struct audit *out)
{
    const size_t n_partitions = (size_t)point->partitions.n;
    struct auditor x = {.listed = listed,
                        .io = bucket_io(c->bucket),
                        .n_offsets = arena_array(a, *x.n_offsets, n_partitions),
                        .result = out,
                        .arena = a};
    enum err err;

    *out = (struct audit){.partitions = arena_array(a, *out->partitions, n_partitions)};
    point_choice_init(&x.choice, c, point, chosen, n);
    if (!(err = audit_snapshot(&x, c, point)) &&
        !(err = bucket_for_each(c, x.choice.pages.n, audit_page, &x)) &&
        !(err = bucket_for_each(c, x.choice.n, audit_catalog, &x)))
        find_gaps(&x, c);
    point_choice_drop(&x.choice);
    return err;
}
