/* Each pack is read with one request. Only after a fault it is read again block by block, to find the offsets. */
#include "tools/backup/verify.h"
#include <stdlib.h>
#include <sys/param.h>

/* The offsets of a partition that one source has to supply. */
struct need {
    const struct point_partition *partition;
    int64_t first, end;
};

struct needed_run {
    struct run run;
    struct need need;
};

static void report_loss(struct verification *v, struct need need, int64_t first, int64_t end, const char *why)
{
    if (MAX(first, need.first) < MIN(end, need.end))
        v->on_loss(v, need.partition, MAX(first, need.first), MIN(end, need.end), why);
}

/* Reports the result of reading these offsets. Returns only an error that ends the verification. */
static enum err judge_read(struct verification *v, struct need need, int64_t first, int64_t end, enum err err)
{
    if (!object_is_lost(err))
        return err;
    report_loss(v, need, first, end, v->call->why);
    return E_OK;
}

static enum err verify_blocks(struct verification *v, const struct needed_run *r, struct arena *a,
                              struct bytes *buffer)
{
    struct run_index index;
    enum err err =
        judge_read(v, r->need, r->run.first, r->run.end, run_read_index(v->call, &r->run, a, &index));

    for (int i = 0; i < index.blocks.n && !err; i++) {
        const struct run_block *b = &index.blocks.v[i];
        const enum err result = run_read_blocks(v->call, b, 1, buffer);

        v->bytes += result ? 0 : b->ref.len;
        /* A restore reads whole runs, so it also fails at a block that it doesn't need. */
        const bool is_needed = b->end > r->need.first && b->first < r->need.end;
        err = judge_read(v, r->need, is_needed ? b->first : r->run.first, is_needed ? b->end : r->run.end,
                         result);
    }
    return err;
}

static enum err verify_pack(struct verification *v, const struct needed_run *needed, int n)
{
    struct bytes buffer = {.heap = v->call->heap};
    struct runs runs = {0};
    struct arena a;

    arena_init(&a, v->call->heap, SIZE_MAX);
    for (int i = 0; i < n; i++)
        *vector_add(&a, &runs) = needed[i].run;
    const enum err result =
        runs_read(v->call, runs.v, n, &buffer, arena_alloc(&a, (size_t)n * sizeof(struct slice)));
    enum err err = object_is_lost(result) ? E_OK : result;
    for (int i = 0; i < n && !err; i++) {
        if (result)
            err = verify_blocks(v, &needed[i], &a, &buffer);
        else
            v->bytes += runs.v[i].bytes;
    }
    arena_drop(&a);
    bytes_drop(&buffer);
    v->on_progress(v);
    return err;
}

/* ---- tiered records ---- */

static enum err verify_tiered_runs(struct verification *v, struct need need, const struct runs *runs)
{
    enum err err = E_OK;

    for (int i = 0; i < runs->n && !err; i++)
        if (runs->v[i].end > need.first && runs->v[i].first < need.end)
            err = verify_pack(v, &(struct needed_run){runs->v[i], need}, 1);
    return err;
}

static enum err verify_catalog(struct verification *v, const struct point_partition *p, struct arena *a)
{
    const struct need need = {p, p->start, p->runs_from};
    struct tier_catalog catalog;
    struct runs runs;
    enum err err = tier_catalog_read(v->call, &p->catalog, a, &catalog);

    if (err)
        return judge_read(v, need, need.first, need.end, err);
    report_loss(v, need, 0, catalog.start, "the catalog begins after them");
    report_loss(v, need, catalog.end, INT64_MAX, "the catalog ends before them");
    for (int i = 0; i < catalog.pages.n; i++) {
        const struct run_page *page = &catalog.pages.v[i];

        if ((err = judge_read(v, need, page->first, page->end, tier_page_read(v->call, page, a, &runs))) ||
            (err = verify_tiered_runs(v, need, &runs)))
            return err;
    }
    return verify_tiered_runs(v, need, &catalog.tail);
}

/* ---- the point's own records ---- */

static enum err read_pages(struct verification *v, const struct restore_point *point, struct arena *a,
                           struct runs *all)
{
    for (int i = 0; i < point->pages.n; i++) {
        const enum err err = page_read(v->call, &point->pages.v[i], a, all);

        if (object_is_lost(err))
            v->on_loss(v, NULL, 0, 0, v->call->why);
        else if (err)
            return err;
        if (all->n > CHOSEN_RUNS_MAX)
            return bucket_fail(v->call, E_CORRUPT_MESSAGE, "the restore point has too many parts");
    }
    return E_OK;
}

static void report_gaps(struct verification *v, struct need need, const struct runs *runs)
{
    int64_t next = need.first;

    for (int i = 0; i < runs->n; next = runs->v[i++].end) {
        report_loss(v, need, next, runs->v[i].first, "no readable page lists them");
        report_loss(v, need, runs->v[i].first, next, "they are listed twice");
    }
    report_loss(v, need, next, need.end, "no readable page lists them");
}

static int compare_packs(const void *a, const void *b)
{
    const struct object_ref *x = &((const struct needed_run *)a)->run.index,
                            *y = &((const struct needed_run *)b)->run.index;
    uint8_t first[OBJECT_REF_BYTES], second[OBJECT_REF_BYTES];

    object_ref_encode(x, first);
    object_ref_encode(y, second);
    return memcmp(first, second, sizeof(first));
}

static enum err verify_series(struct verification *v, const struct restore_point *point, struct arena *a)
{
    VECTOR(struct needed_run) needed = {0};
    struct runs all = {0};
    enum err err = read_pages(v, point, a, &all);

    if (err)
        return err;
    const struct runs *each = point_assign_runs(point, all, a);
    for (int i = 0; i < point->partitions.n; i++) {
        const struct point_partition *p = &point->partitions.v[i];
        const struct need need = {p, p->runs_from, p->end};

        if (needed.n + each[i].n > all.n)
            return bucket_fail(v->call, E_CORRUPT_MESSAGE,
                               "partitions of the restore point claim the same records");
        report_gaps(v, need, &each[i]);
        for (int k = 0; k < each[i].n; k++)
            *vector_add(a, &needed) = (struct needed_run){each[i].v[k], need};
    }
    if (needed.n > 0)
        qsort(needed.v, (size_t)needed.n, sizeof(*needed.v), compare_packs);
    for (int from = 0, to = 0; from < needed.n && !err; from = to) {
        while (to < needed.n && object_id_eq(&needed.v[to].run.index.id, &needed.v[from].run.index.id))
            to++;
        err = verify_pack(v, &needed.v[from], to - from);
    }
    return err;
}

enum err verify_point(struct verification *v, const struct restore_point *point)
{
    struct arena a;

    arena_init(&a, v->call->heap, SIZE_MAX);
    enum err err = verify_series(v, point, &a);
    for (int i = 0; i < point->partitions.n && !err; i++) {
        arena_reset(&a);
        if (point->partitions.v[i].catalog.id.kind)
            err = verify_catalog(v, &point->partitions.v[i], &a);
    }
    arena_drop(&a);
    return err;
}
