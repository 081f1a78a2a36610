#include "broker/data/replica/tier/copy_check.h"
#include "broker/data/replica/partitions_internal.h"
#include "bucket/format/catalog.h"
#include <stdio.h>
#include <stdlib.h>

enum { RUNS_PER_STEP = 32 }; /* after that many runs, the checks of other partitions have their turns */

/* Puts a lost object into the check's results, which describe the first loss and the start of the second. */
static void note_loss(struct copy_check *c, struct offset_range offsets, enum err err)
{
    if (range_is_empty(c->lost)) {
        c->lost = offsets;
        c->loss = err;
        (void)snprintf(c->why, sizeof(c->why), "%s", c->call.why);
    } else if (c->next_lost == 0) {
        c->next_lost = offsets.first;
    }
}

static void take_step(struct pool_job *job);
static enum err read_catalog(struct copy_check *c, struct arena *a, struct tier_catalog *out);
static void check_runs(struct copy_check *c, const struct tier_catalog *catalog);
static bool check_run(void *arg, const struct run *run);
static enum err read_run(struct copy_check *c, const struct run *run);
static void on_step_taken(struct msg *m);
static void continue_check(struct copy_check *c);
static void begin_rebuild(struct copy_check *c);
static void on_batches_read(struct batch_export *e);
static void put_pack(struct pool_job *job);
static void on_pack_put(struct msg *m);
static void end_rebuild(struct copy_check *c, bool is_healed);

/* ---- the steps of a check ---- */

void copy_check_start(struct copy_check *c)
{
    struct serving_loop *owner = c->all->owner;
    const struct node *node = owner->node;

    ASSERT(c->offsets.end <= c->past->end);
    c->call = (struct bucket_call){.bucket = node->bucket, .heap = node->heap, .canceled = &c->is_canceled};
    c->next = c->offsets.first;
    c->aborted.heap = node->heap;
    c->export = (struct batch_export){.owner = owner,
                                      .id = c->id,
                                      .leader_epoch = -1,
                                      .has_own_checksum = true,
                                      .aborted = &c->aborted,
                                      .done = on_batches_read};
    pool_call(owner->loop, c->queue, &c->job, take_step, on_step_taken);
}

/* Runs in the pool. Each step reads the catalog anew, and checks the next runs. The first step also takes the
 * past from the catalog. */
static void take_step(struct pool_job *job)
{
    struct copy_check *c = container_of(job, struct copy_check, job);
    struct tier_catalog catalog = {0};
    struct arena a;

    arena_init(&a, c->call.heap, SIZE_MAX);
    c->n_runs = 0;
    c->run_err = E_OK;
    c->err = read_catalog(c, &a, &catalog);
    c->all->n_answers += !c->err;
    if (object_is_lost(c->err))
        note_loss(c, (struct offset_range){0, c->past->end}, c->err);
    if (!c->err && !c->has_past) {
        epochs_merge(&c->past->epochs, &(struct epochs){.v = catalog.epochs.v, .n = catalog.epochs.n});
        bytes_add(&c->past->producers, catalog.producers.p, catalog.producers.len);
        c->has_past = true;
    }
    if (!c->err && c->next < c->offsets.end)
        check_runs(c, &catalog);
    arena_drop(&a);
}

/* Reads the catalog, and checks that it ends where the metadata says. */
static enum err read_catalog(struct copy_check *c, struct arena *a, struct tier_catalog *out)
{
    if (!c->call.bucket)
        return bucket_fail(&c->call, E_IO, "this node has no bucket.url");
    if (!c->catalog.id.kind)
        return bucket_fail(&c->call, E_CORRUPT_MESSAGE, "the metadata names no valid catalog");
    const enum err err = tier_catalog_read(&c->call, &c->catalog, a, out);

    if (err)
        return err;
    if (out->end != c->past->end || out->start == out->end)
        return bucket_fail(&c->call, E_CORRUPT_MESSAGE,
                           "its catalog ends at offset %lld, but the metadata says %lld", (long long)out->end,
                           (long long)c->past->end);
    return E_OK;
}

/* Checks the runs from c->next on. If a page of the catalog is lost, all its runs count as lost. */
static void check_runs(struct copy_check *c, const struct tier_catalog *catalog)
{
    const enum err err = tier_catalog_walk(&c->call, catalog, c->next, check_run, c);
    const struct run_page *page = catalog->pages.v;

    if (!object_is_lost(err)) {
        if (err)
            c->err = err;
        return;
    }
    while (page->end <= c->next)
        page++;
    note_loss(c, (struct offset_range){page->first, page->end}, err);
    c->next = page->end;
}

/* Checks one run. Returns false, which ends the step, after any error or if the step has done enough. A lost
 * run is no error of the check, because its pack is rebuilt next. */
static bool check_run(void *arg, const struct run *run)
{
    struct copy_check *c = arg;
    const enum err err = read_run(c, run);

    c->run = *run;
    c->next = run->end;
    c->run_err = err;
    c->err = object_is_lost(err) ? E_OK : err;
    c->all->n_answers += !c->err;
    return !err && c->next < c->offsets.end && ++c->n_runs < RUNS_PER_STEP;
}

/* Reads the run's index, and also its wanted records if the check asks for that. Reading verifies them. */
static enum err read_run(struct copy_check *c, const struct run *run)
{
    struct bytes batches = {.heap = c->call.heap};
    struct run_index index;
    struct arena a;

    arena_init(&a, c->call.heap, SIZE_MAX);

    enum err err = run_read_index(&c->call, run, &a, &index);

    for (int i = 0; !err && c->reads_records && i < index.blocks.n; i++)
        if (index.blocks.v[i].end > c->offsets.first)
            err = run_read_blocks(&c->call, &index.blocks.v[i], 1, &batches);
    bytes_drop(&batches);
    arena_drop(&a);
    return err;
}

/* If the step has ended at a lost run, queues the check for a rebuild. */
static void on_step_taken(struct msg *m)
{
    struct copy_check *c = container_of(m, struct copy_check, job.call);
    const bool is_first = list_empty(&c->all->rebuilds);

    if (!object_is_lost(c->run_err)) {
        continue_check(c);
        return;
    }
    list_add(&c->all->rebuilds, &c->link);
    if (is_first)
        begin_rebuild(c);
}

/* Takes the next step, or ends the check. */
static void continue_check(struct copy_check *c)
{
    const bool ends_at_loss = c->reads_records && !range_is_empty(c->lost);

    if (!c->err && c->next < c->offsets.end && !ends_at_loss) {
        pool_call(c->all->owner->loop, c->queue, &c->job, take_step, on_step_taken);
        return;
    }
    if (c->err && range_is_empty(c->lost))
        (void)snprintf(c->why, sizeof(c->why), "%s", c->call.why);
    c->done(c);
}

/* ---- rebuilding a pack ---- */

/* Reads the lost run's batches from the log into a new pack. A log that has more bytes there than the run had
 * can't give the same pack, so the export stops early then. */
static void begin_rebuild(struct copy_check *c)
{
    c->export.offset = c->run.first;
    c->export.end = c->run.end;
    c->export.max_bytes = (size_t)c->run.bytes + 1;
    c->export.pack = pack_writer_new(c->call.heap);
    pack_begin_run(c->export.pack, c->id.topic_id, c->id.index, 0, c->run.first);
    export_start(&c->export);
}

static void on_batches_read(struct batch_export *e)
{
    struct copy_check *c = container_of(e, struct copy_check, export);

    if (e->err || e->offset < e->end)
        end_rebuild(c, false);
    else
        pool_call(c->all->owner->loop, c->queue, &c->job, put_pack, on_pack_put);
}

static int compare_markers(const void *a, const void *b)
{
    const struct aborted *x = a;
    const struct aborted *y = b;

    return (x->last > y->last) - (x->last < y->last);
}

/* Runs in the pool. Completes the rebuilt pack, and uploads it if it equals the lost pack. */
static void put_pack(struct pool_job *job)
{
    struct copy_check *c = container_of(job, struct copy_check, job);

    if (c->aborted.n > 1)
        qsort(c->aborted.v, (size_t)c->aborted.n, sizeof(*c->aborted.v), compare_markers);
    each_value (row, c->aborted) {
        /* The first upload gave no last stable offset to a transaction that aborts after the run. */
        if (row.last >= c->run.end)
            row.stable = 0;
        pack_add_aborted(c->export.pack, &row);
    }
    pack_end_run(c->export.pack, c->run.end);
    if (pack_is_copy_of(c->export.pack, &c->run))
        c->put_err = pack_put_back(&c->call, c->export.pack, &c->run);
    else
        c->put_err = E_CORRUPT_MESSAGE;
}

/* A pack that differs from the lost pack leaves the loss as it is. Any other error is the bucket's, and ends
 * the check. */
static void on_pack_put(struct msg *m)
{
    struct copy_check *c = container_of(m, struct copy_check, job.call);
    struct serving_loop *owner = c->all->owner;
    const struct partition *p = partition_find_loaded(owner->partitions, &c->id);

    if (c->put_err && c->put_err != E_CORRUPT_MESSAGE)
        c->err = c->put_err;
    c->all->n_answers += !c->put_err;
    if (!c->put_err && p)
        TRACE(owner->node->io, tier_heals_bucket, log_name(p->log), (long long)c->run.first,
              (long long)c->run.end - 1);
    end_rebuild(c, !c->put_err);
}

/* Lets the next check that waits rebuild its pack, and continues this check. */
static void end_rebuild(struct copy_check *c, bool is_healed)
{
    if (!is_healed)
        note_loss(c, (struct offset_range){c->run.first, c->run.end}, c->run_err);
    pack_writer_drop(c->export.pack);
    vector_drop(c->aborted.heap, &c->aborted);
    list_remove(&c->link);

    struct copy_check *next = list_first(&c->all->rebuilds, struct copy_check, link);

    if (next)
        begin_rebuild(next);
    continue_check(c);
}

void copy_check_cancel(struct copy_check *c)
{
    atomic_store(&c->is_canceled, true);
    export_cancel(&c->export);
}

void copy_checks_init(struct copy_checks *all, struct serving_loop *owner)
{
    *all = (struct copy_checks){.owner = owner};
    list_init(&all->rebuilds);
}
