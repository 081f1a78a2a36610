/* Finds the runs of some partitions in the pages of a point. */
#include "bucket/format/encoding.h"
#include "bucket/format/point.h"
#include "bucket/store/jobs.h"
#include <stdlib.h>

static int compare_runs(const void *a, const void *b)
{
    const struct run *x = a, *y = b;

    return COMPARE(x->series, y->series) ?: COMPARE(x->end, y->end);
}

/* Returns the index of the first run that is of this series and ends after `offset`, or would follow such a
 * one. */
static int find_run(const struct runs *sorted, uint64_t series, int64_t offset)
{
    const struct run key = {.series = series, .end = offset};
    int low = 0, high = sorted->n;

    while (low < high) {
        const int middle = low + (high - low) / 2;

        if (compare_runs(&sorted->v[middle], &key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Also leaves out empty runs, and those that are listed twice. */
static void sort_runs(struct runs *runs)
{
    int n = 0;

    if (runs->n > 1)
        qsort(runs->v, (size_t)runs->n, sizeof(*runs->v), compare_runs);
    each (run, *runs)
        if (run->first < run->end && (n == 0 || compare_runs(&runs->v[n - 1], run)))
            runs->v[n++] = *run;
    runs->n = n;
}

static struct runs runs_of_partition(const struct runs *sorted, const struct point_partition *p)
{
    const int from = find_run(sorted, p->series, p->runs_from),
              n = find_run(sorted, p->series, p->end) - from;

    return (struct runs){.v = n ? sorted->v + from : NULL, .n = n, .capacity = n};
}

struct runs *point_assign_runs(const struct restore_point *point, struct runs all, struct arena *a)
{
    struct runs *each = arena_array(a, struct runs, point->partitions.n);

    sort_runs(&all);
    for (int i = 0; i < point->partitions.n; i++)
        each
            [i] = runs_of_partition(&all, &point->partitions.v[i]);
    return each;
}

bool point_runs_are_complete(const struct point_partition *p, const struct runs *runs)
{
    int64_t next = p->runs_from;

    for (int i = 0; i < runs->n; next = runs->v[i++].end)
        if (runs->v[i].first > next || (i > 0 && runs->v[i].first < next))
            return false;
    return next == p->end;
}

/* ---- choosing partitions ---- */

const struct point_partition *point_choice_at(const struct point_choice *x, int i)
{
    return &x->point->partitions.v[x->chosen ? x->chosen[i] : i];
}

static bool choice_needs_page(const bool has_first_byte[UINT8_MAX + 1], struct page_scope scope)
{
    for (int byte = 0; byte <= UINT8_MAX; byte++)
        if (has_first_byte[byte] && page_scope_has(scope, (uint8_t)byte))
            return true;
    return false;
}

void point_choice_init(struct point_choice *x, struct bucket_call *c, const struct restore_point *point,
                       const int *chosen, int n)
{
    bool has_first_byte[UINT8_MAX + 1] = {0};
    uint64_t seed;

    *x = (struct point_choice){.point = point, .chosen = chosen, .n = chosen ? n : point->partitions.n};
    io_random(bucket_io(c->bucket), &seed, sizeof(seed));
    map_init(&x->by_series, c->heap, seed);
    for (int i = 0; i < x->n; i++) {
        const struct point_partition *p = point_choice_at(x, i);

        if (p->runs_from == p->end)
            continue;
        map_put(&x->by_series, slice_of(&p->series, sizeof(p->series)), (void *)p);
        has_first_byte[p->topic.b[0]] = true;
    }
    for (int i = 0; i < point->pages.n; i++)
        if (choice_needs_page(has_first_byte, point->pages.v[i].scope))
            *vector_add(c->heap, &x->pages) = &point->pages.v[i];
}

void point_choice_drop(struct point_choice *x)
{
    vector_drop(x->by_series.heap, &x->pages);
    map_drop(&x->by_series);
}

const struct point_partition *point_choice_find(const struct point_choice *x, const struct run *run)
{
    const struct point_partition *p = map_get(&x->by_series, slice_of(&run->series, sizeof(run->series)));

    return p && run->end > p->runs_from && run->end <= p->end ? p : NULL;
}

/* ---- reading their runs ---- */

struct collection {
    struct point_choice choice;
    /* Under io_lock(). */
    struct runs runs;
    enum err loss; /* of a page */
    char why[BUCKET_WHY_MAX];
};

static enum err collect_page(struct bucket_call *c, void *state, int i)
{
    struct collection *x = state;
    struct runs page = {0};
    struct arena a;
    int n = 0;

    arena_init(&a, c->heap, SIZE_MAX);
    enum err err = page_read(c, x->choice.pages.v[i], &a, &page);
    for (int k = 0; k < page.n; k++)
        if (point_choice_find(&x->choice, &page.v[k]))
            page.v[n++] = page.v[k];
    io_lock(bucket_io(c->bucket));
    if (object_is_lost(err)) {
        x->loss = err;
        memcpy(x->why, c->why, sizeof(x->why));
        err = E_OK;
    } else if (n > CHOSEN_RUNS_MAX - x->runs.n) {
        err = bucket_fail(c, E_NOMEM, "the restore point has too many parts for one partition");
    }
    for (int k = 0; k < n && !err; k++)
        *vector_add(c->heap, &x->runs) = page.v[k];
    io_unlock(bucket_io(c->bucket));
    arena_drop(&a);
    return err;
}

enum err point_read_runs(struct bucket_call *c, const struct restore_point *point, const int *chosen, int n,
                         struct arena *a, struct runs **out)
{
    struct collection x = {0};

    point_choice_init(&x.choice, c, point, chosen, n);
    enum err err = bucket_for_each(c, x.choice.pages.n, collect_page, &x);
    sort_runs(&x.runs);
    const struct runs sorted = {
        .v = (struct run *)arena_copy(a, slice_of(x.runs.v, (size_t)x.runs.n * sizeof(*x.runs.v))).p,
        .n = x.runs.n};
    *out = arena_array(a, **out, x.choice.n);
    for (int i = 0; i < x.choice.n; i++) {
        const struct point_partition *p = point_choice_at(&x.choice, i);

        (*out)[i] = runs_of_partition(&sorted, p);
        if (!err && !point_runs_are_complete(p, &(*out)[i]))
            err = x.loss ? bucket_fail(c, x.loss, "%s", x.why)
                         : object_fail_damaged(c, &point->id, "the offsets of a partition have a gap");
    }
    vector_drop(c->heap, &x.runs);
    point_choice_drop(&x.choice);
    return err;
}
