/* Finds the runs of some partitions in the pages of a restore point. point.h declares these functions. */
#include "bucket/format/encoding.h"
#include "bucket/format/point.h"
#include "bucket/store/jobs.h"
#include <stdlib.h>

/* Orders runs by their chain, and within a chain by their offsets. */
static int compare_runs(const void *a, const void *b)
{
    const struct run *x = a, *y = b;

    if (x->chain != y->chain)
        return COMPARE(x->chain, y->chain);
    return COMPARE(x->end, y->end);
}

/* Returns the index of the first run of this chain that ends after `offset`. If there is no such run, returns
 * the index at which it would stand. */
static int find_run(const struct runs *sorted, uint64_t chain, int64_t offset)
{
    const struct run key = {.chain = chain, .end = offset};
    int low = 0;
    int high = sorted->n;

    while (low < high) {
        const int middle = low + (high - low) / 2;

        if (compare_runs(&sorted->v[middle], &key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Sorts the runs for find_run(). Drops empty runs, and runs that are listed twice. */
static void sort_runs(struct runs *runs)
{
    int n = 0;

    if (runs->n > 1)
        qsort(runs->v, (size_t)runs->n, sizeof(*runs->v), compare_runs);
    each (run, *runs) {
        const bool is_duplicate = n > 0 && compare_runs(&runs->v[n - 1], run) == 0;

        if (run->first < run->end && !is_duplicate)
            runs->v[n++] = *run;
    }
    runs->n = n;
}

/* Returns the part of `sorted` that the partition needs, without copying it. */
static struct runs runs_of_partition(const struct runs *sorted, const struct point_partition *p)
{
    const int from = find_run(sorted, p->chain, p->runs_from);
    const int n = find_run(sorted, p->chain, p->end) - from;

    return (struct runs){.v = n ? sorted->v + from : NULL, .n = n, .capacity = n};
}

struct runs *point_assign_runs(const struct restore_point *point, struct runs all, struct arena *a)
{
    struct runs *by_partition = arena_array(a, struct runs, point->partitions.n);

    sort_runs(&all);
    for (int i = 0; i < point->partitions.n; i++)
        by_partition[i] = runs_of_partition(&all, &point->partitions.v[i]);
    return by_partition;
}

bool point_runs_are_complete(const struct point_partition *p, const struct runs *runs)
{
    int64_t next = p->runs_from;

    for (int i = 0; i < runs->n; i++) {
        const bool leaves_gap = runs->v[i].first > next;
        const bool overlaps = i > 0 && runs->v[i].first < next; /* only the first run may begin earlier */

        if (leaves_gap || overlaps)
            return false;
        next = runs->v[i].end;
    }
    return next == p->end;
}

/* ---- choosing partitions ---- */

const struct point_partition *point_choice_at(const struct point_choice *choice, int i)
{
    return &choice->point->partitions.v[choice->chosen ? choice->chosen[i] : i];
}

/* Returns true if a page with this scope can list a chosen topic. has_first_byte[b] says whether the id of
 * some chosen topic begins with the byte b. */
static bool choice_needs_page(const bool has_first_byte[UINT8_MAX + 1], struct page_scope scope)
{
    for (int byte = 0; byte <= UINT8_MAX; byte++)
        if (has_first_byte[byte] && page_scope_has(scope, (uint8_t)byte))
            return true;
    return false;
}

void point_choice_init(struct point_choice *choice, struct bucket_call *c, const struct restore_point *point,
                       const int *chosen, int n)
{
    bool has_first_byte[UINT8_MAX + 1] = {0};
    uint64_t seed;

    *choice = (struct point_choice){.point = point, .chosen = chosen, .n = chosen ? n : point->partitions.n};
    io_random(bucket_io(c->bucket), &seed, sizeof(seed));
    map_init(&choice->by_chain, c->heap, seed);
    for (int i = 0; i < choice->n; i++) {
        const struct point_partition *p = point_choice_at(choice, i);

        if (p->runs_from == p->end) /* the partition needs no run */
            continue;
        map_put(&choice->by_chain, slice_of(&p->chain, sizeof(p->chain)), (void *)p);
        has_first_byte[p->topic.b[0]] = true;
    }
    each (page, point->pages)
        if (choice_needs_page(has_first_byte, page->scope))
            *vector_add(c->heap, &choice->pages) = page;
}

void point_choice_drop(struct point_choice *choice)
{
    vector_drop(choice->by_chain.heap, &choice->pages);
    map_drop(&choice->by_chain);
}

const struct point_partition *point_choice_find(const struct point_choice *choice, const struct run *run)
{
    const struct point_partition *p = map_get(&choice->by_chain, slice_of(&run->chain, sizeof(run->chain)));

    return p && run->end > p->runs_from && run->end <= p->end ? p : NULL;
}

/* ---- reading their runs ---- */

/* The state that the jobs of point_read_runs() share. */
struct collection {
    struct point_choice choice;
    /* io_lock() guards the fields from here on. */
    struct runs runs;
    enum err loss; /* the error of a page that is missing or damaged; `why` explains it */
    char why[BUCKET_WHY_MAX];
};

/* Downloads one page, and collects the runs in it that the chosen partitions need. A lost page isn't an error
 * yet, because the chosen partitions may need none of that page's runs. */
static enum err collect_page(struct bucket_call *c, void *state, int i)
{
    struct collection *collection = state;
    struct runs page = {0};
    struct arena a;
    int n = 0;

    arena_init(&a, c->heap, SIZE_MAX);
    enum err err = page_read(c, collection->choice.pages.v[i], &a, &page);
    each (run, page)
        if (point_choice_find(&collection->choice, run))
            page.v[n++] = *run;
    io_lock(bucket_io(c->bucket));
    if (object_is_lost(err)) {
        collection->loss = err;
        memcpy(collection->why, c->why, sizeof(collection->why));
        err = E_OK;
    } else if (n > CHOSEN_RUNS_MAX - collection->runs.n) {
        err = bucket_fail(c, E_NOMEM, "the restore point has too many parts for one partition");
    }
    for (int k = 0; k < n && !err; k++)
        *vector_add(c->heap, &collection->runs) = page.v[k];
    io_unlock(bucket_io(c->bucket));
    arena_drop(&a);
    return err;
}

enum err point_read_runs(struct bucket_call *c, const struct restore_point *point, const int *chosen, int n,
                         struct arena *a, struct runs **out)
{
    struct collection collection = {0};

    point_choice_init(&collection.choice, c, point, chosen, n);
    enum err err = bucket_for_each(c, collection.choice.pages.n, collect_page, &collection);
    sort_runs(&collection.runs);

    /* The jobs have collected the runs on the heap, but the result belongs into the caller's arena. */
    const struct slice copy =
        arena_copy(a, slice_of(collection.runs.v, (size_t)collection.runs.n * sizeof(*collection.runs.v)));
    const struct runs sorted = {.v = (struct run *)copy.p, .n = collection.runs.n};
    *out = arena_array(a, **out, collection.choice.n);
    for (int i = 0; i < collection.choice.n; i++) {
        const struct point_partition *p = point_choice_at(&collection.choice, i);

        (*out)[i] = runs_of_partition(&sorted, p);
        if (err || point_runs_are_complete(p, &(*out)[i]))
            continue;
        if (collection.loss) /* a lost page is the likely cause of the gap */
            err = bucket_fail(c, collection.loss, "%s", collection.why);
        else
            err = object_fail_damaged(c, &point->id, "the offsets of a partition have a gap");
    }
    vector_drop(c->heap, &collection.runs);
    point_choice_drop(&collection.choice);
    return err;
}
