/* Reads the records with the same reader as a restore, so that both find the same damaged blocks. */
#include "tools/backup/verify.h"
#include "bucket/audit/audit.h"
#include "bucket/restore/run_reader.h"
#include "bucket/store/jobs.h"

enum {
    /* The runs are read in groups of about this many, whose lists take 50 MB. A single partition may have
     * more. */
    GROUP_RUNS = 256 << 10,
    CATALOG_BYTES = 1 << 20, /* a guess at the memory of one partition's tiered runs */
};

/* The offsets of a partition that the backup's own runs, or the tiered runs, have to supply. */
struct need {
    const struct point_partition *partition;
    int64_t first, end;
    bool is_tiered;
};

/* The state of verify_records(). */
struct verifier {
    struct verification *v;
    const struct restore_point *point;
    struct run_reader reader;  /* the owner of each of its runs is a struct need */
    struct arena group;        /* holds the runs and the needs that are in the reader */
    struct tiered_runs *tiers; /* one for each of point->partitions */
};

/* Reports those of the offsets from `first` to `end` as lost that the point needs. The range may be empty or
 * reversed, and then nothing is reported. */
static void report_loss(struct verification *v, const struct need *need, int64_t first, int64_t end,
                        enum loss_kind kind, const char *why)
{
    const struct loss loss = {need->partition, max(first, need->first), min(end, need->end), kind, why};

    if (loss.first < loss.end)
        v->on_loss(v, loss);
}

/* ---- reading runs ---- */

/* Reports the damaged blocks of a tiered run as one range. A restore copies a tiered pack whole or not at
 * all, so the message also says how much a restore would lose. */
static void report_tiered_damage(struct verification *v, const struct need *need, const struct run *run,
                                 const struct run_result *result)
{
    const struct offset_range all = {max(run->first, need->first), min(run->end, need->end)};
    struct offset_range lost = result->lost.v[0];
    struct bytes why = {.heap = v->call->heap};

    lost.end = result->lost.v[result->lost.n - 1].end;
    lost = range_intersection(lost, all);
    bytes_printf(&why, "%s", result->why);
    if (lost.first != all.first || lost.end != all.end)
        bytes_printf(&why, "; a restore into tiered storage loses the whole object, offsets %lld to %lld",
                     (long long)all.first, (long long)all.end - 1);
    bytes_add(&why, "", 1);
    if (range_is_empty(lost)) /* the damage is outside the point's offsets, but still spoils the pack */
        lost = all;
    report_loss(v, need, lost.first, lost.end, LOSS_DAMAGED_TIERED, (const char *)why.p);
    bytes_drop(&why);
}

static enum err judge_run(struct run_reader *reader, const struct wanted_run *wanted,
                          const struct run_result *result)
{
    struct verification *v = container_of(reader, struct verifier, reader)->v;
    const struct need *need = wanted->owner;

    v->on_progress(v);
    v->bytes += (int64_t)result->batches.len;
    if (result->loss && !result->lacks_pack && need->is_tiered) {
        report_tiered_damage(v, need, wanted->run, result);
        return E_OK;
    }
    each (lost, result->lost)
        report_loss(v, need, lost->first, lost->end, result->lacks_pack ? LOSS_MISSING : LOSS_DAMAGED,
                    result->why);
    return E_OK;
}

/* Adds the runs to the reader, and reports their gaps and overlaps. `runs` must be allocated from x->group.
 * `why` explains a gap. */
static void add_runs(struct verifier *verifier, struct need need, const struct runs *runs, const char *why)
{
    struct need *owner = arena_alloc(&verifier->group, sizeof(*owner));
    int64_t next = need.first;

    *owner = need;
    each (run, *runs) {
        report_loss(verifier->v, owner, next, run->first, LOSS_MISSING, why);
        report_loss(verifier->v, owner, run->first, next, LOSS_DAMAGED, "they are listed twice");
        run_reader_add(&verifier->reader, verifier->v->call->heap,
                       (struct wanted_run){.run = run, .owner = owner});
        next = run->end;
    }
    report_loss(verifier->v, owner, next, need.end, LOSS_MISSING, why);
}

/* Downloads and checks the runs that are in the reader, and frees their lists. */
static enum err read_group(struct verifier *verifier)
{
    const enum err err = run_reader_read(&verifier->reader, verifier->v->call);

    arena_reset(&verifier->group);
    return err;
}

/* ---- the point's own records ---- */

/* Verifies the backup's own runs of one group of partitions, beginning at the index *next. Advances *next
 * past that group. */
static enum err verify_group(struct verifier *verifier, int *next)
{
    const struct restore_point *point = verifier->point;
    struct bucket_call *c = verifier->v->call;
    VECTOR(int) chosen = {0};

    for (int64_t n_runs = 0; *next < point->partitions.n && n_runs < GROUP_RUNS; ++*next) {
        *vector_add(&verifier->group, &chosen) = *next;
        n_runs += point->partitions.v[*next].n_runs;
    }

    /* A lost page leaves gaps, which add_runs() reports with the explanation in c->why. */
    struct runs *runs;
    const enum err err = point_read_runs(c, point, chosen.v, chosen.n, &verifier->group, &runs);
    if (err && !object_is_lost(err))
        return err;
    for (int i = 0; i < chosen.n; i++) {
        const struct point_partition *p = &point->partitions.v[chosen.v[i]];

        /* A hostile point could make many partitions share one long chain, and so exhaust the memory. */
        if (verifier->reader.n + runs[i].n > CHOSEN_RUNS_MAX)
            return bucket_fail(c, E_CORRUPT_MESSAGE,
                               "partitions of the restore point claim the same records");
        add_runs(verifier, (struct need){p, p->runs_from, p->end, .is_tiered = false}, &runs[i], c->why);
    }
    return read_group(verifier);
}

/* ---- tiered records ---- */

/* What a partition's catalog and its pages list. */
struct tiered_runs {
    struct runs runs; /* on the heap */
    char *why;        /* explains the first of those objects that is lost; NULL if none is */
};

/* If `err` says that an object is lost, keeps the explanation, and returns E_OK. Any other `err` is returned
 * as it is. */
static enum err note_if_lost(struct bucket_call *c, struct tiered_runs *tier, enum err err)
{
    if (!object_is_lost(err))
        return err;
    if (!tier->why)
        tier->why = heap_str(c->heap, SLICE(c->why));
    return E_OK;
}

static void keep_needed_runs(struct heap *heap, const struct point_partition *p, const struct runs *runs,
                             struct runs *to)
{
    each (run, *runs)
        if (run->end > p->start && run->first < p->runs_from)
            *vector_add(heap, to) = *run;
}

/* A job that reads the catalog and the pages of partition number `i`, as far as they aren't lost. */
static enum err list_tiered_runs(struct bucket_call *c, void *state, int i)
{
    const struct verifier *verifier = state;
    const struct point_partition *p = &verifier->point->partitions.v[i];
    struct tiered_runs *tier = &verifier->tiers[i];
    struct tier_catalog catalog;
    struct runs page;
    struct arena a;

    if (!p->catalog.id.kind)
        return E_OK;
    arena_init(&a, c->heap, SIZE_MAX);
    enum err err = note_if_lost(c, tier, tier_catalog_read(c, &p->catalog, &a, &catalog));
    for (int k = 0; k < catalog.pages.n && !err; k++) {
        err = note_if_lost(c, tier, tier_page_read(c, &catalog.pages.v[k], &a, &page));
        keep_needed_runs(c->heap, p, &page, &tier->runs);
    }
    keep_needed_runs(c->heap, p, &catalog.tail, &tier->runs);
    arena_drop(&a);
    return err;
}

static size_t bytes_of_catalog(const void *verifier, int i)
{
    return CATALOG_BYTES;
}

static void drop_tiered_runs(struct heap *heap, struct tiered_runs *tier)
{
    vector_drop(heap, &tier->runs);
    heap_free(heap, tier->why);
    tier->why = NULL;
}

/* Hands the result of list_tiered_runs() to the reader, and lets the reader download once it has a full
 * group. */
static enum err take_tiered_runs(struct bucket_call *c, void *state, int i)
{
    struct verifier *verifier = state;
    const struct point_partition *p = &verifier->point->partitions.v[i];
    struct tiered_runs *tier = &verifier->tiers[i];
    const struct slice copy =
        arena_copy(&verifier->group, slice_of(tier->runs.v, (size_t)tier->runs.n * sizeof(struct run)));

    add_runs(verifier, (struct need){p, p->start, p->runs_from, .is_tiered = true},
             &(struct runs){.v = (struct run *)copy.p, .n = tier->runs.n},
             tier->why ?: "the catalog doesn't have them");
    drop_tiered_runs(c->heap, tier);
    if (verifier->reader.n >= GROUP_RUNS)
        return read_group(verifier);
    return E_OK;
}

static enum err verify_tiers(struct verifier *verifier)
{
    struct bucket_call *c = verifier->v->call;
    const struct bucket_jobs jobs = {.n = verifier->point->partitions.n,
                                     .at_once = BUCKET_JOBS_AT_ONCE,
                                     .job = list_tiered_runs,
                                     .state = verifier,
                                     .take = take_tiered_runs,
                                     .bytes_of = bytes_of_catalog};

    verifier->tiers = heap_array(c->heap, *verifier->tiers, jobs.n);
    enum err err = bucket_run_jobs(c, &jobs);
    if (!err)
        err = read_group(verifier);
    for (int i = 0; i < jobs.n; i++)
        drop_tiered_runs(c->heap, &verifier->tiers[i]);
    heap_free(c->heap, verifier->tiers);
    return err;
}

enum err verify_records(struct verification *v, const struct restore_point *point)
{
    struct verifier verifier = {.v = v, .point = point, .reader.take = judge_run};
    enum err err = E_OK;

    arena_init(&verifier.group, v->call->heap, SIZE_MAX);
    for (int next = 0; next < point->partitions.n && !err;)
        err = verify_group(&verifier, &next);
    if (!err)
        err = verify_tiers(&verifier);
    run_reader_drop(&verifier.reader, v->call->heap);
    arena_drop(&verifier.group);
    return err;
}

/* ---- without the records ---- */

/* Reports a range that the audit has found. The audit knows only the first and the last lost offset, so the
 * offsets between them may be intact. */
static void report_range(struct verification *v, const struct point_partition *p,
                         const struct lost_offsets *range, struct arena *a)
{
    const char *why = "some or all of them; no readable page lists them";
    char name[BUCKET_NAME_MAX];

    if (!range_is_lost(range))
        return;
    if (range->object.kind)
        why = arena_printf(a, "some or all of them; %s is lost", object_name(&range->object, name));
    v->on_loss(v, (struct loss){p, range->first, range->end, LOSS_MISSING, why});
}

enum err verify_objects_exist(struct verification *v, const struct restore_point *point)
{
    struct object_filter listed;
    struct audit audit;
    struct arena a;

    arena_init(&a, v->call->heap, SIZE_MAX);
    enum err err = audit_list_objects(v->call, &listed);
    if (!err)
        err = audit_point(v->call, &listed, point, NULL, 0, &a, &audit);
    for (int i = 0; i < point->partitions.n && !err; i++) {
        report_range(v, &point->partitions.v[i], &audit.partitions[i].tiered, &a);
        report_range(v, &point->partitions.v[i], &audit.partitions[i].runs, &a);
    }
    object_filter_drop(&listed);
    arena_drop(&a);
    return err;
}
