#include "broker/data/replica/tier/upload_draft.h"
#include "base/check.h"
#include "log/producers/marker.h"
#include "log/producers/snapshot_files.h"
#include <stdlib.h>

void tier_draft_init(struct tier_draft *d, struct heap *heap, uint64_t seed, const struct image_tier *tier,
                     struct outcomes *outcomes)
{
    *d = (struct tier_draft){
        .catalog = {.topic = tier->topic, .partition = tier->index, .start = tier->start, .end = tier->end},
        .change = {.topic_id = tier->topic,
                   .partition_id = tier->index,
                   .start = tier->start,
                   .end = tier->end,
                   .catalog = SLICE(""),
                   .oldest_end = tier->oldest_end,
                   .oldest_bytes = tier->oldest_bytes,
                   .oldest_timestamp = tier->oldest_timestamp},
        .outcomes = outcomes,
        .pack = pack_writer_new(heap)};
    arena_init(&d->arena, heap, SIZE_MAX);
    d->change.old_catalog = tier->catalog.len ? arena_copy(&d->arena, tier->catalog) : SLICE("");
    producers_init(&d->producers, heap, seed);
    epochs_init(&d->epochs, heap);
    bytes_init(&d->snapshot, heap);
}

void tier_draft_drop(struct tier_draft *d)
{
    pack_writer_drop(d->pack);
    producers_drop(&d->producers);
    epochs_drop(&d->epochs);
    bytes_drop(&d->snapshot);
    arena_drop(&d->arena);
}

static bool load_producers(struct tier_draft *d)
{
    return d->catalog.producers.len == 0 ||
           !snapshot_decode_at(&d->producers, d->catalog.producers, d->catalog.end);
}

static void load_epochs(struct tier_draft *d)
{
    each (epoch, d->catalog.epochs)
        (void)epochs_assign(&d->epochs, epoch->epoch, epoch->start);
}

/* Reads the catalog `ref`, and checks it against the metadata. The catalog must end between `end_min` and the
 * tier's end, and must not start after the tier's start. */
static enum err read_catalog(struct tier_draft *d, struct bucket_call *c, const struct object_ref *ref,
                             int64_t end_min, struct tier_catalog *out)
{
    const enum err err = tier_catalog_read(c, ref, &d->arena, out);
    const bool fits =
        !err && out->start <= d->change.start && end_min <= out->end && out->end <= d->change.end;

    if (!err && !fits)
        return bucket_fail(c, E_CORRUPT_MESSAGE, "its catalog doesn't fit the offsets in the metadata");
    out->topic = d->change.topic_id; /* a restored topic has a new id */
    return err;
}

static enum err read_current_catalog(struct tier_draft *d, struct bucket_call *c, struct tier_catalog *out)
{
    struct object_ref ref;

    if (!object_ref_decode(d->change.old_catalog, &ref))
        return bucket_fail(c, E_CORRUPT_MESSAGE, "the metadata names no valid catalog");
    return read_catalog(d, c, &ref, d->change.end, out);
}

/* Takes over the leader epochs and the producers of d->catalog, so that further batches can be added. */
static enum err continue_catalog(struct tier_draft *d, struct bucket_call *c)
{
    load_epochs(d);
    if (!load_producers(d))
        return bucket_fail(c, E_CORRUPT_MESSAGE, "its catalog has invalid producers");
    return E_OK;
}

enum err tier_draft_open(struct tier_draft *d, struct bucket_call *c)
{
    if (d->change.old_catalog.len == 0)
        return E_OK;
    const enum err err = read_current_catalog(d, c, &d->catalog);

    if (err)
        return err;
    return continue_catalog(d, c);
}

/* ---- after a loss ---- */

/* Empties the draft, so that all tiered records are uploaded again. */
static void rewind_to_start(struct tier_draft *d)
{
    d->catalog = (struct tier_catalog){.topic = d->change.topic_id,
                                       .partition = d->change.partition_id,
                                       .start = d->change.start,
                                       .end = d->change.start};
    d->is_rewound = true;
}

/* Begins the draft from the catalog `previous`, because the current catalog is lost. If `previous` is unknown
 * or lost too, begins from the tier's start. The draft is trimmed to that start, because the sweep may have
 * removed the older objects, which only `previous` names. */
static enum err rewind_to_previous(struct tier_draft *d, struct bucket_call *c,
                                   const struct object_ref *previous)
{
    enum err err = E_NOENT;

    if (previous)
        err = read_catalog(d, c, previous, d->change.start + 1, &d->catalog);
    if (!err)
        err = tier_catalog_trim(c, d->stamp, &d->arena, &d->catalog, d->change.start);
    if (object_is_lost(err)) {
        rewind_to_start(d);
        return E_OK;
    }
    d->is_rewound = !err;
    if (err)
        return err;
    return continue_catalog(d, c);
}

/* If `offset` lies in one of the catalog's pages, makes that page's runs the catalog's tail, and leaves out
 * all later runs. If that page is lost, the tail is empty. */
static enum err cut_after_page(struct tier_draft *d, struct bucket_call *c, int64_t offset)
{
    struct tier_catalog *catalog = &d->catalog;

    for (int i = 0; i < catalog->pages.n; i++)
        if (catalog->pages.v[i].end > offset) {
            catalog->pages.n = i;
            catalog->end = catalog->pages.v[i].first;
            return tier_page_read(c, &catalog->pages.v[i], &d->arena, &catalog->tail);
        }
    return E_OK;
}

/* Leaves out the run with `offset`, and all that follows. Returns the result of reading that run. */
static enum err cut_before_run(struct tier_draft *d, struct bucket_call *c, int64_t offset)
{
    struct tier_catalog *catalog = &d->catalog;
    struct bytes content = {.heap = c->heap};
    struct slice batches;
    enum err err = E_OK;

    for (int i = 0; i < catalog->tail.n; i++)
        if (catalog->tail.v[i].end > offset) {
            catalog->tail.n = i;
            catalog->end = catalog->tail.v[i].first;
            err = runs_read(c, &catalog->tail.v[i], 1, &content, &batches);
        }
    bytes_drop(&content);
    return err;
}

enum err tier_draft_rewind(struct tier_draft *d, struct bucket_call *c, int64_t offset,
                           const struct object_ref *previous)
{
    struct tier_catalog current;
    enum err err = read_current_catalog(d, c, &current);

    if (object_is_lost(err))
        return rewind_to_previous(d, c, previous);
    if (err)
        return err;
    d->catalog = d->replaced = current;
    d->catalog.epochs = (typeof(current.epochs)){0}; /* new runs must not overwrite those of d->replaced */
    offset = max(offset, d->change.start);
    err = cut_after_page(d, c, offset);
    if (!err)
        err = cut_before_run(d, c, offset);
    if (!object_is_lost(err))
        return err;
    if (d->catalog.end <= d->change.start)
        rewind_to_start(d);
    d->is_rewound = true;
    return E_OK;
}

/* ---- a run ---- */

void tier_draft_begin_run(struct tier_draft *d)
{
    ASSERT(d->n_undecided == 0); /* the run before has found all its markers */
    pack_begin_run(d->pack, d->catalog.topic, d->catalog.partition, 0, d->catalog.end);
}

void tier_draft_add(struct tier_draft *d, struct slice batches)
{
    struct producer_batch b;
    struct aborted aborted;
    struct batch_view v;

    pack_add_batches(d->pack, batches);
    while (!batch_next(&batches, &v)) {
        if (v.leader_epoch >= 0)
            (void)epochs_assign(&d->epochs, v.leader_epoch, max(v.base_offset, d->catalog.start));
        /* A batch that begins before the catalog's end may have been counted already. */
        if (v.producer_id < 0 || v.last_offset < max(d->producers.end, d->catalog.end))
            continue;
        producer_batch_from_view(&v, &b);
        if (producers_describe_abort(&d->producers, &b, &aborted))
            pack_add_aborted(d->pack, &aborted);
        if (d->producers.n >= CATALOG_PRODUCERS_MAX + 4 * d->producers.open_n)
            producers_evict_older_half(&d->producers);
        producers_apply(&d->producers, &b);
        (void)producers_last_stable_offset(&d->producers, d->producers.end); /* forgets what has ended */
    }
}

static int compare_outcomes(const void *a, const void *b)
{
    const int64_t x = ((const struct outcome *)a)->producer_id;
    const int64_t y = ((const struct outcome *)b)->producer_id;

    return (x > y) - (x < y);
}

static struct outcome *find_outcome(const struct outcomes *all, int64_t producer_id)
{
    const struct outcome key = {.producer_id = producer_id};

    return all->n > 0 ? bsearch(&key, all->v, (size_t)all->n, sizeof(key), compare_outcomes) : NULL;
}

/* Lists the transactions that are open at the run's end. An outcome that an earlier run has found is kept. */
void tier_draft_end_run(struct tier_draft *d, int64_t end)
{
    struct outcomes open = {0};

    d->run_end = end;
    d->n_undecided = 0;
    for (uint32_t i = 0; i < d->producers.n && (uint32_t)open.n < d->producers.open_n; i++) {
        const struct producer *r = &d->producers.rows[i];

        if (r->txn_first < 0)
            continue;
        const struct outcome *known = find_outcome(d->outcomes, r->id);
        struct outcome outcome = {.producer_id = r->id, .first = r->txn_first, .marker = -1};

        if (known && known->first == r->txn_first)
            outcome = *known;
        *vector_add(d->arena.heap, &open) = outcome;
        d->n_undecided += outcome.marker < 0;
    }
    if (open.n > 1)
        qsort(open.v, (size_t)open.n, sizeof(*open.v), compare_outcomes);
    vector_drop(d->arena.heap, d->outcomes);
    *d->outcomes = open;
}

void tier_draft_find_markers(struct tier_draft *d, struct slice batches)
{
    struct producer_batch b;
    struct batch_view v;

    while (!batch_next(&batches, &v)) {
        struct outcome *o = v.attributes & BATCH_CONTROL ? find_outcome(d->outcomes, v.producer_id) : NULL;

        if (!o || o->marker >= 0)
            continue;
        producer_batch_from_view(&v, &b);
        o->marker = b.last_offset;
        o->aborts = b.aborts;
        d->n_undecided--;
    }
}

enum err tier_draft_upload_run(struct tier_draft *d, struct bucket_call *c)
{
    ASSERT(d->n_undecided == 0);
    /* A reader of the run must know of each transaction in it that aborts, even if the marker comes later. */
    each (o, *d->outcomes) {
        if (o->aborts)
            pack_add_aborted(
                d->pack,
                &(struct aborted){.producer_id = o->producer_id, .first = o->first, .last = o->marker});
    }
    pack_end_run(d->pack, d->run_end);

    const enum err err = pack_upload(c, d->pack, d->stamp, &d->arena, &d->catalog.tail);

    if (err)
        return err;
    /* The catalog's end, epochs and producers advance only now that the bucket has the run. */
    d->catalog.end = d->run_end;
    d->catalog.epochs.n = 0;
    each_value (epoch, d->epochs)
        *vector_add(&d->arena, &d->catalog.epochs) = epoch;
    (void)producers_expire(&d->producers, d->stamp.ms, d->producer_expiration_ms);
    d->snapshot.len = 0;
    if (d->producers.n > 0)
        snapshot_encode(&d->producers, &d->snapshot);
    d->catalog.producers = bytes_slice(&d->snapshot);
    return E_OK;
}

/* ---- the catalog ---- */

/* A walk over the catalog from its oldest run on, which raises the draft's start past all that isn't
 * needed. */
struct trim {
    struct tier_draft *draft;
    const struct log_config *settings;
    int64_t bytes; /* of the runs that the walk hasn't skipped, and of the log after them */
};

/* Puts the facts about the oldest run into the metadata, so that the leader sees without the bucket when that
 * run expires. */
static void note_oldest(struct tier_draft *d, const struct run *run)
{
    d->change.oldest_end = run->end;
    d->change.oldest_bytes = run->bytes;
    d->change.oldest_timestamp = run->bytes > 0 ? run->max_timestamp : 0;
}

/* Skips the oldest remaining page or run if it has expired, or lies before the start. Returns false if it
 * must stay. */
static bool skip_if_unneeded(struct trim *t, int64_t end, int64_t max_timestamp, int64_t bytes)
{
    struct tier_draft *d = t->draft;

    if (end > d->change.start && !tier_has_expired(t->settings, d->stamp.ms, max_timestamp, t->bytes - bytes))
        return false;
    t->bytes -= bytes;
    d->change.start = max(d->change.start, end);
    return true;
}

/* The run at which the walk stops is the new oldest run. */
static bool skip_run_if_unneeded(void *arg, const struct run *run)
{
    struct trim *t = arg;

    note_oldest(t->draft, run);
    return skip_if_unneeded(t, run->end, t->draft->change.oldest_timestamp, run->bytes);
}

enum err tier_draft_trim(struct tier_draft *d, struct bucket_call *c, const struct log_config *settings,
                         int64_t local_bytes)
{
    struct trim t = {d, settings, tier_catalog_bytes(&d->catalog) + local_bytes};
    int64_t from = 0;

    /* Whole pages are skipped first, which needs no download. */
    each (page, d->catalog.pages) {
        if (!skip_if_unneeded(&t, page->end, page->max_timestamp, page->bytes))
            break;
        from = page->end;
    }
    const enum err err = tier_catalog_walk(c, &d->catalog, from, skip_run_if_unneeded, &t);

    if (err)
        return err;
    return tier_catalog_trim(c, d->stamp, &d->arena, &d->catalog, d->change.start);
}

enum err tier_draft_write(struct tier_draft *d, struct bucket_call *c)
{
    struct AlterTierRequest_Change *change = &d->change;
    const struct tier_catalog *catalog = &d->catalog;
    struct object_ref ref;

    if (change->start >= catalog->end) /* a tier without records needs no catalog */
        return E_OK;
    if (d->replaced.end > 0) {
        ASSERT(catalog->end == d->replaced.end);
        d->catalog.epochs = d->replaced.epochs;
        d->catalog.producers = d->replaced.producers;
    }
    if (catalog->pages.n == 0)
        note_oldest(d, &catalog->tail.v[0]);

    const enum err err = tier_catalog_write(c, d->stamp, &d->arena, &d->catalog, &ref);

    if (err)
        return err;
    change->catalog = slice_of(arena_alloc(&d->arena, OBJECT_REF_BYTES), OBJECT_REF_BYTES);
    object_ref_encode(&ref, change->catalog.p);
    change->end = catalog->end;
    change->bytes = tier_catalog_bytes(catalog);
    change->last_epoch = catalog->epochs.n > 0 ? catalog->epochs.v[catalog->epochs.n - 1].epoch : -1;
    change->max_timestamp = -1;
    each (page, catalog->pages)
        change->max_timestamp = max(change->max_timestamp, page->max_timestamp);
    each (run, catalog->tail)
        change->max_timestamp = max(change->max_timestamp, run->max_timestamp);
    return E_OK;
}
