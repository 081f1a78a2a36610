#include "broker/services/backup/pages.h"
#include <stdlib.h>

enum { SMALL_PAGE_RUNS = 256, NEW_RUNS_PER_CLEANED_PAGE = PAGE_RUNS_MAX / 16 };
enum { DEAD_RUN_MS = 4 * 3600 * 1000 }; /* a few dead runs may stay in a page until the page is this old */

struct page_writer {
    struct draft *draft;
    struct bucket_call *call;
    struct object_stamp stamp;
    struct map series; /* all that have runs, by id */
};

static void add_series(struct page_writer *w, struct series *s)
{
    if (s && series_has_runs(s))
        map_put(&w->series, slice_of(&s->saved.series, sizeof(s->saved.series)), s);
}

static struct series *find_series(const struct page_writer *w, const struct run *run)
{
    return map_get(&w->series, slice_of(&run->series, sizeof(run->series)));
}

static void add_live_runs(struct page_writer *w, const struct runs *from, struct runs *to)
{
    for (int i = 0; i < from->n; i++) {
        struct series *s = find_series(w, &from->v[i]);

        if (s && !series_drop_run(s, &from->v[i]))
            *vector_add(w->draft->heap, to) = from->v[i];
    }
}

/* Removes the page from the draft, and adds its live runs to `to`. */
static enum err take_page(struct page_writer *w, int at, struct runs *to)
{
    struct runs runs = {0};
    struct arena a;

    arena_init(&a, w->draft->heap, SIZE_MAX);
    const enum err err = page_read(w->call, &w->draft->pages.v[at], &a, &runs);
    vector_remove(&w->draft->pages, at, 1);
    add_live_runs(w, &runs, to);
    arena_drop(&a);
    return err;
}

static bool scope_eq(struct page_scope a, struct page_scope b)
{
    return a.bits == b.bits && a.prefix == b.prefix;
}

/* Only pages of similar sizes are merged, so a run is rewritten a few times. Returns -1 if there is none. */
static int find_page_to_merge(const struct draft *d, struct page_scope scope, int n_runs)
{
    for (int i = 0; i < d->pages.n && n_runs > 0; i++) {
        const int n = d->pages.v[i].n_runs;

        if (scope_eq(d->pages.v[i].scope, scope) && n <= n_runs + n_runs / 2 + SMALL_PAGE_RUNS &&
            n + n_runs <= PAGE_RUNS_MAX)
            return i;
    }
    return -1;
}

/* Writes the runs into pages of that scope, together with those of its small pages. It frees `runs`. */
static enum err write_runs(struct page_writer *w, struct page_scope scope, struct runs *runs)
{
    struct draft *d = w->draft;
    enum err err = E_OK;

    for (int at; !err && (at = find_page_to_merge(d, scope, runs->n % PAGE_RUNS_MAX)) >= 0;)
        err = take_page(w, at, runs);
    for (int from = 0; !err && from < runs->n; from += PAGE_RUNS_MAX) {
        struct run_page *page = vector_add(d->heap, &d->pages);

        err = page_write(w->call, w->stamp, runs->v + from, min(runs->n - from, PAGE_RUNS_MAX), page);
        page->scope = scope;
    }
    vector_drop(d->heap, runs);
    return err;
}

static bool is_worth_cleaning(const struct page_writer *w, const struct run_page *page,
                              const struct runs *runs)
{
    int n_dead = 0;

    each (run, *runs) {
        const struct series *s = find_series(w, run);

        n_dead += !s || !series_needs_run(s, run);
    }
    return n_dead > runs->n / 4 || (n_dead > 0 && llabs(w->stamp.ms - page->ref.id.stamp.ms) > DEAD_RUN_MS);
}

/* The first page goes to the end of the list, as it is or without its dead runs. */
static enum err clean_first_page(struct page_writer *w)
{
    const struct run_page page = w->draft->pages.v[0];
    struct runs runs = {0}, live = {0};
    struct arena a;

    arena_init(&a, w->draft->heap, SIZE_MAX);
    enum err err = page_read(w->call, &page, &a, &runs);
    vector_remove(&w->draft->pages, 0, 1);
    if (!err && is_worth_cleaning(w, &page, &runs)) {
        add_live_runs(w, &runs, &live);
        err = write_runs(w, page.scope, &live);
    } else {
        *vector_add(w->draft->heap, &w->draft->pages) = page;
    }
    arena_drop(&a);
    return err;
}

/* Returns false if no scope is full. */
static bool find_full_scope(const struct draft *d, struct page_scope *out)
{
    /* The scope with 0 bits, and then the 16 with 4 bits. */
    int64_t n_runs[1 + (1 << SCOPE_STEP_BITS)] = {0};

    each (page, d->pages) {
        *out = page->scope;
        if (out->bits <= SCOPE_STEP_BITS &&
            (n_runs[out->bits ? 1 + out->prefix : 0] += page->n_runs) > SCOPE_RUNS_MAX)
            return true;
    }
    return false;
}

static enum err split_scope(struct page_writer *w, struct page_scope scope)
{
    struct runs parts[1 << SCOPE_STEP_BITS] = {0}, runs = {0};
    const int bits = scope.bits + SCOPE_STEP_BITS;
    struct draft *d = w->draft;
    enum err err = E_OK;

    for (int at = 0, n = 0; !err && at < d->pages.n; runs.n = 0) {
        if (!scope_eq(d->pages.v[at].scope, scope) || n + d->pages.v[at].n_runs > SCOPE_RUNS_MAX) {
            at++;
            continue;
        }
        n += d->pages.v[at].n_runs;
        err = take_page(w, at, &runs);
        each (run, runs) {
            const uint8_t first_byte = find_series(w, run)->saved.topic.b[0];
            struct runs *part = &parts[page_scope_of(first_byte, bits).prefix % (1 << SCOPE_STEP_BITS)];

            *vector_add(d->heap, part) = *run;
        }
    }
    vector_drop(d->heap, &runs);
    for (int i = 0; i < 1 << SCOPE_STEP_BITS; i++) {
        const struct page_scope part = {(uint8_t)bits, (uint8_t)(scope.prefix << SCOPE_STEP_BITS | i)};

        err = err ?: write_runs(w, part, &parts[i]);
        vector_drop(d->heap, &parts[i]);
    }
    return err;
}

enum err draft_write_pages(struct draft *d, struct bucket_call *c, struct object_stamp stamp)
{
    struct page_writer w = {.draft = d, .call = c, .stamp = stamp};
    /* Cleaning and splitting must be faster than runs are added. A run passes through two splits. */
    const int n_to_clean = 1 + d->new_runs.n / NEW_RUNS_PER_CLEANED_PAGE;
    const int n_to_split = 1 + 4 * (d->new_runs.n / (SCOPE_RUNS_MAX / 4));
    struct page_scope scope;
    struct runs live = {0};

    map_init(&w.series, d->heap, d->source.last_id);
    each (entry, d->entries) {
        add_series(&w, &entry->series);
        add_series(&w, entry->renewal);
    }
    add_live_runs(&w, &d->new_runs, &live);
    vector_drop(d->heap, &d->new_runs);
    const int n_old = d->pages.n;
    enum err err = write_runs(&w, (struct page_scope){0}, &live);
    for (int i = 0; !err && i < n_to_clean && i < n_old && d->pages.n > 0; i++)
        err = clean_first_page(&w);
    for (int i = 0; !err && i < n_to_split && find_full_scope(d, &scope); i++)
        err = split_scope(&w, scope);
    map_drop(&w.series);
    return err;
}
