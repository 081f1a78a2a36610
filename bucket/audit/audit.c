#include "bucket/audit/audit.h"
#include "bucket/store/jobs.h"
#include <stdio.h>

enum {
    PACK_LISTS = 16,         /* the packs are listed in parts, by the first hex digit of their folders */
    USUAL_OBJECTS = 4 << 20, /* the first listing's filter is sized for this many objects */
    FILTER_BYTES_PER_OBJECT = 4,
    /* After this many objects were asked for and found missing, the listing is believed without asking. */
    LOSSES_CONFIRMED_MAX = 64
};

/* ---- the list ---- */

/* The state that the jobs of one listing share. io_lock() guards `filter` and `n_objects`. */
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

/* Lists part `i` of the objects: a sixteenth of the packs, or the snapshots. The requests of one listing run
 * one after the other, so several listings in parallel are faster than one. */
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
    /* The filter is too full to show what is missing, so the listing is repeated with a larger filter. */
    object_filter_drop(out);
    return list_objects(c, &l, l.n_objects);
}

/* ---- a point ---- */

/* The state that the jobs of audit_point() share. */
struct auditor {
    const struct object_filter *listed;
    struct point_choice choice;
    struct io *io;
    /* For each partition of the point, how many of its offsets the readable pages list. */
    _Atomic uint64_t *n_offsets;
    /* io_lock() guards the fields from here on. */
    struct audit *result;
    struct arena *arena;
    struct object_id confirmed[LOSSES_CONFIRMED_MAX]; /* objects that a request has found missing */
    int n_confirmed;
};

/* Returns true if no request is needed to confirm that the unlisted object `id` is lost. */
static bool is_known_to_be_lost(struct auditor *auditor, const struct object_id *id)
{
    io_lock(auditor->io);
    bool is_lost = auditor->n_confirmed == LOSSES_CONFIRMED_MAX;
    for (int i = 0; i < auditor->n_confirmed && !is_lost; i++)
        is_lost = object_id_eq(id, &auditor->confirmed[i]);
    io_unlock(auditor->io);
    return is_lost;
}

/* Keeps the explanation of the first loss, for the operator. The caller holds io_lock(). */
static void note_cause(struct auditor *auditor, const struct bucket_call *c)
{
    if (!auditor->result->why[0])
        memcpy(auditor->result->why, c->why, sizeof(auditor->result->why));
}

/* Returns an error for which object_is_lost() is true if the bucket lacks the object. A listing has no
 * checksum, and may leave out an object that exists. So an object that wasn't listed gets a request of its
 * own. */
static enum err check_object(struct auditor *auditor, struct bucket_call *c, const struct object_id *id)
{
    if (!auditor->listed || object_filter_may_have(auditor->listed, object_key(id)))
        return E_OK;
    if (is_known_to_be_lost(auditor, id))
        return E_NOENT;
    const enum err err = object_check_exists(c, id);
    io_lock(auditor->io);
    if (object_is_lost(err))
        note_cause(auditor, c);
    if (object_is_lost(err) && auditor->n_confirmed < LOSSES_CONFIRMED_MAX)
        auditor->confirmed[auditor->n_confirmed++] = *id;
    io_unlock(auditor->io);
    return err;
}

/* If `err` says that an object is lost, widens *range so that it includes `loss`, and returns E_OK. Any other
 * `err` is returned as it is. */
static enum err note_if_lost(struct auditor *auditor, const struct bucket_call *c, enum err err,
                             struct lost_offsets *range, struct lost_offsets loss)
{
    if (!object_is_lost(err))
        return err;
    io_lock(auditor->io);
    note_cause(auditor, c);
    if (range_is_lost(range))
        loss = (struct lost_offsets){min(range->first, loss.first), max(range->end, loss.end), range->object};
    *range = loss;
    io_unlock(auditor->io);
    return E_OK;
}

static int index_of(const struct auditor *auditor, const struct point_partition *p)
{
    return (int)(p - auditor->choice.point->partitions.v);
}

/* Checks page number `i` of the point, and the packs that the chosen partitions need from that page. */
static enum err audit_page(struct bucket_call *c, void *state, int i)
{
    struct auditor *auditor = state;
    const struct run_page *page = auditor->choice.pages.v[i];
    struct runs runs = {0};
    struct arena a;

    arena_init(&a, c->heap, SIZE_MAX);
    enum err err = page_read(c, page, &a, &runs);
    if (object_is_lost(err)) {
        io_lock(auditor->io);
        note_cause(auditor, c);
        *vector_add(auditor->arena, &auditor->result->lost_pages) = page->ref.id;
        io_unlock(auditor->io);
        err = E_OK;
    }
    for (int k = 0; k < runs.n && !err; k++) {
        const struct run *run = &runs.v[k];
        const struct point_partition *p = point_choice_find(&auditor->choice, run);

        if (!p)
            continue;
        const int partition = index_of(auditor, p);
        const struct lost_offsets offsets = {max(run->first, p->runs_from), run->end, run->index.id};

        auditor->n_offsets[partition] += (uint64_t)(offsets.end - offsets.first);
        err = check_object(auditor, c, &run->index.id);
        err = note_if_lost(auditor, c, err, &auditor->result->partitions[partition].runs, offsets);
    }
    arena_drop(&a);
    return err;
}

/* Like note_if_lost(), for the partition's tiered records. A catalog may list more offsets than the point
 * takes from tiered storage, and those further offsets don't count. */
static enum err note_if_tier_lost(struct auditor *auditor, const struct bucket_call *c, enum err err,
                                  const struct point_partition *p, struct lost_offsets loss)
{
    loss.first = max(loss.first, p->start);
    loss.end = min(loss.end, p->runs_from);
    return note_if_lost(auditor, c, err, &auditor->result->partitions[index_of(auditor, p)].tiered, loss);
}

/* Returns true if the point takes some of the offsets from `first` to `end` from tiered storage. */
static bool tier_needs(const struct point_partition *p, int64_t first, int64_t end)
{
    return end > p->start && first < p->runs_from;
}

static enum err audit_tiered_runs(struct auditor *auditor, struct bucket_call *c,
                                  const struct point_partition *p, const struct runs *runs)
{
    each (run, *runs) {
        if (!tier_needs(p, run->first, run->end))
            continue;
        enum err err = check_object(auditor, c, &run->index.id);
        err =
            note_if_tier_lost(auditor, c, err, p, (struct lost_offsets){run->first, run->end, run->index.id});
        if (err)
            return err;
    }
    return E_OK;
}

/* Checks the pages of a partition's catalog, and the packs that those pages list. */
static enum err audit_tiered_pages(struct auditor *auditor, struct bucket_call *c,
                                   const struct point_partition *p, const struct tier_catalog *catalog)
{
    enum err err = E_OK;
    struct arena a;

    arena_init(&a, c->heap, SIZE_MAX);
    for (int i = 0; i < catalog->pages.n && !err; i++) {
        const struct run_page *page = &catalog->pages.v[i];
        struct runs runs; /* empty if the page is lost */

        arena_reset(&a);
        if (!tier_needs(p, page->first, page->end))
            continue;
        err = tier_page_read(c, page, &a, &runs);
        err = note_if_tier_lost(auditor, c, err, p,
                                (struct lost_offsets){page->first, page->end, page->ref.id});
        if (!err)
            err = audit_tiered_runs(auditor, c, p, &runs);
    }
    arena_drop(&a);
    return err;
}

/* Checks all objects with the tiered records of the chosen partition number `i`. */
static enum err audit_catalog(struct bucket_call *c, void *state, int i)
{
    struct auditor *auditor = state;
    const struct point_partition *p = point_choice_at(&auditor->choice, i);
    struct tier_catalog catalog; /* empty if the catalog is lost */
    struct arena a;

    if (p->start == p->runs_from)
        return E_OK;
    arena_init(&a, c->heap, SIZE_MAX);
    enum err err = tier_catalog_read(c, &p->catalog, &a, &catalog);
    err = note_if_tier_lost(auditor, c, err, p, (struct lost_offsets){p->start, p->runs_from, p->catalog.id});
    if (!err)
        err = audit_tiered_pages(auditor, c, p, &catalog);
    if (!err)
        err = audit_tiered_runs(auditor, c, p, &catalog.tail);
    arena_drop(&a);
    return err;
}

static enum err audit_snapshot(struct auditor *auditor, struct bucket_call *c,
                               const struct restore_point *point)
{
    enum err err = E_OK;

    for (int i = 0; i < point->snapshot.n && !err; i++)
        err = check_object(auditor, c, &point->snapshot.v[i].id);
    auditor->result->is_snapshot_lost = object_is_lost(err);
    return object_is_lost(err) ? E_OK : err;
}

/* Finds the partitions that have lost runs together with a page, and counts the damaged partitions. Nothing
 * says which runs a lost page had. So if the readable pages list too few offsets of a partition, all its
 * backed-up offsets count as lost. */
static void find_gaps(struct auditor *auditor, struct bucket_call *c)
{
    for (int i = 0; i < auditor->choice.n; i++) {
        const struct point_partition *p = point_choice_at(&auditor->choice, i);
        struct partition_losses *losses = &auditor->result->partitions[index_of(auditor, p)];

        if (auditor->n_offsets[index_of(auditor, p)] < (uint64_t)(p->end - p->runs_from)) {
            const enum err gap = bucket_fail(c, E_NOENT, "the offsets of a partition have a gap");

            (void)note_if_lost(auditor, c, gap, &losses->runs,
                               (struct lost_offsets){.first = p->runs_from, .end = p->end});
        }
        auditor->result->n_damaged += range_is_lost(&losses->runs) || range_is_lost(&losses->tiered);
    }
}

enum err audit_point(struct bucket_call *c, const struct object_filter *listed,
                     const struct restore_point *point, const int *chosen, int n, struct arena *a,
                     struct audit *out)
{
    const size_t n_partitions = (size_t)point->partitions.n;
    struct auditor auditor = {.listed = listed,
                              .io = bucket_io(c->bucket),
                              .n_offsets = arena_array(a, *auditor.n_offsets, n_partitions),
                              .result = out,
                              .arena = a};

    *out = (struct audit){.partitions = arena_array(a, *out->partitions, n_partitions)};
    point_choice_init(&auditor.choice, c, point, chosen, n);
    enum err err = audit_snapshot(&auditor, c, point);
    if (!err)
        err = bucket_for_each(c, auditor.choice.pages.n, audit_page, &auditor);
    if (!err)
        err = bucket_for_each(c, auditor.choice.n, audit_catalog, &auditor);
    if (!err)
        find_gaps(&auditor, c);
    point_choice_drop(&auditor.choice);
    return err;
}
