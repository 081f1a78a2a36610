/* The records come through the reader that a restore uses. So both find the same damaged blocks. */
#include "tools/backup/verify.h"
#include "bucket/audit/audit.h"
#include "bucket/restore/run_reader.h"
#include "bucket/store/jobs.h"

enum {
    GROUP_RUNS =
        256 << 10, /* are listed in memory at a time, in about 50 MB; a single partition may have more */
    CATALOG_BYTES = 1 << 20, /* a guess at the memory of one partition's tiered runs */
};

/* The offsets of a partition that its runs, or its catalog, have to supply. */
struct need {
    const struct point_partition *partition;
    int64_t first, end;
    bool is_tiered;
};

struct verifier {
    struct verification *v;
    const struct restore_point *point;
    struct run_reader reader;  /* the owners of its runs are needs */
    struct arena group;        /* the runs and needs of the reader */
    struct tiered_runs *tiers; /* beside point->partitions */
};

static void report_loss(struct verification *v, const struct need *need, int64_t first, int64_t end,
                        enum loss_kind kind, const char *why)
{
    const struct loss loss = {need->partition, max(first, need->first), min(end, need->end), kind, why};

    if (loss.first < loss.end)
        v->on_loss(v, loss);
}

/* ---- reading runs ---- */

/* A restore copies a tiered pack whole or not at all, so it loses more than the damaged blocks. */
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
    if (range_is_empty(lost))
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
    if (result->loss && !result->lacks_pack && need->is_tiered)
        report_tiered_damage(v, need, wanted->run, result);
    else
        for (int i = 0; i < result->lost.n; i++)
            report_loss(v, need, result->lost.v[i].first, result->lost.v[i].end,
                        result->lacks_pack ? LOSS_MISSING : LOSS_DAMAGED, result->why);
    return E_OK;
}

/* `runs` are in x->group. `why` explains their gaps. */
static void add_runs(struct verifier *x, struct need need, const struct runs *runs, const char *why)
{
    struct need *owner = arena_alloc(&x->group, sizeof(*owner));
    int64_t next = need.first;

    *owner = need;
    for (int i = 0; i < runs->n; next = runs->v[i++].end) {
        report_loss(x->v, owner, next, runs->v[i].first, LOSS_MISSING, why);
        report_loss(x->v, owner, runs->v[i].first, next, LOSS_DAMAGED, "they are listed twice");
        run_reader_add(&x->reader, x->v->call->heap, (struct wanted_run){.run = &runs->v[i], .owner = owner});
    }
    report_loss(x->v, owner, next, need.end, LOSS_MISSING, why);
}

static enum err read_group(struct verifier *x)
{
    const enum err err = run_reader_read(&x->reader, x->v->call);

    arena_reset(&x->group);
    return err;
}

/* ---- the point's own records ---- */

/* Verifies the partitions from *next on, as many as make a group. */
static enum err verify_group(struct verifier *x, int *next)
{
    const struct restore_point *point = x->point;
    struct bucket_call *c = x->v->call;
    VECTOR(int) chosen = {0};
    struct runs *each;

    for (int64_t runs = 0; *next < point->partitions.n && runs < GROUP_RUNS; ++*next) {
        *vector_add(&x->group, &chosen) = *next;
        runs += point->partitions.v[*next].n_runs;
    }
    const enum err err = point_read_runs(c, point, chosen.v, chosen.n, &x->group, &each);
    if (err && !object_is_lost(err))
        return err;
    for (int i = 0; i < chosen.n; i++) {
        const struct point_partition *p = &point->partitions.v[chosen.v[i]];

        if (x->reader.n + each[i].n > CHOSEN_RUNS_MAX)
            return bucket_fail(c, E_CORRUPT_MESSAGE,
                               "partitions of the restore point claim the same records");
        add_runs(x, (struct need){p, p->runs_from, p->end, .is_tiered = false}, &each[i], c->why);
    }
    return read_group(x);
}

/* ---- tiered records ---- */

/* What a partition's catalog and its pages list. */
struct tiered_runs {
    struct runs runs; /* on the heap */
    char *why;        /* the first of these objects that is lost; NULL: none */
};

static enum err note_if_lost(struct bucket_call *c, struct tiered_runs *tier, enum err err)
{
    if (!object_is_lost(err))
        return err;
    tier->why = tier->why ?: heap_str(c->heap, SLICE(c->why));
    return E_OK;
}

static void keep_needed_runs(struct heap *heap, const struct point_partition *p, const struct runs *runs,
                             struct runs *to)
{
    each (run, *runs)
        if (run->end > p->start && run->first < p->runs_from)
            *vector_add(heap, to) = *run;
}

static enum err list_tiered_runs(struct bucket_call *c, void *verifier, int i)
{
    const struct verifier *x = verifier;
    const struct point_partition *p = &x->point->partitions.v[i];
    struct tiered_runs *tier = &x->tiers[i];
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

static enum err take_tiered_runs(struct bucket_call *c, void *verifier, int i)
{
    struct verifier *x = verifier;
    const struct point_partition *p = &x->point->partitions.v[i];
    struct tiered_runs *tier = &x->tiers[i];
    const struct slice copy =
        arena_copy(&x->group, slice_of(tier->runs.v, (size_t)tier->runs.n * sizeof(struct run)));

    add_runs(x, (struct need){p, p->start, p->runs_from, .is_tiered = true},
             &(struct runs){.v = (struct run *)copy.p, .n = tier->runs.n},
             tier->why ?: "the catalog doesn't have them");
    drop_tiered_runs(c->heap, tier);
    return x->reader.n >= GROUP_RUNS ? read_group(x) : E_OK;
}

static enum err verify_tiers(struct verifier *x)
{
    struct bucket_call *c = x->v->call;
    const struct bucket_jobs jobs = {.n = x->point->partitions.n,
                                     .at_once = BUCKET_JOBS_AT_ONCE,
                                     .job = list_tiered_runs,
                                     .state = x,
                                     .take = take_tiered_runs,
                                     .bytes_of = bytes_of_catalog};

    x->tiers = heap_array(c->heap, *x->tiers, jobs.n);
    const enum err err = bucket_run_jobs(c, &jobs) ?: read_group(x);
    for (int i = 0; i < jobs.n; i++)
        drop_tiered_runs(c->heap, &x->tiers[i]);
    heap_free(c->heap, x->tiers);
    return err;
}

enum err verify_records(struct verification *v, const struct restore_point *point)
{
    struct verifier x = {.v = v, .point = point, .reader.take = judge_run};
    enum err err = E_OK;

    arena_init(&x.group, v->call->heap, SIZE_MAX);
    for (int next = 0; next < point->partitions.n && !err;)
        err = verify_group(&x, &next);
    if (!err)
        err = verify_tiers(&x);
    run_reader_drop(&x.reader, v->call->heap);
    arena_drop(&x.group);
    return err;
}

/* ---- without the records ---- */

static void report_range(struct verification *v, const struct point_partition *p,
                         const struct lost_offsets *range, struct arena *a)
{
    char name[BUCKET_NAME_MAX];

    if (range_is_lost(range))
        v->on_loss(v, (struct loss){p, range->first, range->end, LOSS_MISSING,
                                    range->object.kind ? arena_printf(a, "some or all of them; %s is lost",
                                                                      object_name(&range->object, name))
                                                       : "some or all of them; no readable page lists them"});
}

enum err verify_objects_exist(struct verification *v, const struct restore_point *point)
{
    struct object_filter listed;
    struct audit audit;
    struct arena a;

    arena_init(&a, v->call->heap, SIZE_MAX);
    const enum err err =
        audit_list_objects(v->call, &listed) ?: audit_point(v->call, &listed, point, NULL, 0, &a, &audit);
    for (int i = 0; i < point->partitions.n && !err; i++) {
        report_range(v, &point->partitions.v[i], &audit.partitions[i].tiered, &a);
        report_range(v, &point->partitions.v[i], &audit.partitions[i].runs, &a);
    }
    object_filter_drop(&listed);
    arena_drop(&a);
    return err;
}
