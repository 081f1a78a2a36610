#include "broker/services/backup/pages.h"
#include <stdlib.h>

enum {
    SMALL_PAGE_RUNS = 256, /* a page with this few runs is merged with any new runs of its scope */
    /* For each so many new runs, a publication looks through one more old page for dead runs. */
    NEW_RUNS_PER_CLEANED_PAGE = PAGE_RUNS_MAX / 16,
    DEAD_RUN_MS = 4 * 3600 * 1000,    /* a few dead runs may stay in a page until the page is this old */
    SUBSCOPES = 1 << SCOPE_STEP_BITS, /* a full scope is divided into this many */
};

/* The state of draft_write_pages(). */
struct page_writer {
    struct draft *draft;
    struct bucket_call *call;
    struct object_stamp stamp;
    struct map chains; /* all chains and renewals that have runs, by their ids */
};

static void add_chain(struct page_writer *w, struct chain *chain)
{
    if (chain && chain_has_runs(chain))
        map_put(&w->chains, slice_of(&chain->saved.chain, sizeof(chain->saved.chain)), chain);
}

static struct chain *find_chain(const struct page_writer *w, const struct run *run)
{
    return map_get(&w->chains, slice_of(&run->chain, sizeof(run->chain)));
}

/* Appends the runs that some chain still needs to `to`. The dead runs are subtracted from their chains'
 * counts, so the caller must not keep them in a page. */
static void add_live_runs(struct page_writer *w, const struct runs *from, struct runs *to)
{
    each (run, *from) {
        struct chain *chain = find_chain(w, run);

        if (chain && !chain_drop_run(chain, run))
            *vector_add(w->draft->heap, to) = *run;
    }
}

/* Removes the page with the index `at` from the draft, and adds the page's live runs to `to`. */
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

/* Returns the index of a page of this scope that should be merged with `n_runs` new runs, or -1. A page is
 * merged only if it isn't much larger than the new runs. So pages grow geometrically, and each run is
 * rewritten only a few times. */
static int find_page_to_merge(const struct draft *d, struct page_scope scope, int n_runs)
{
    if (n_runs == 0)
        return -1;
    for (int i = 0; i < d->pages.n; i++) {
        const struct run_page *page = &d->pages.v[i];
        const bool is_small_enough = page->n_runs <= n_runs + n_runs / 2 + SMALL_PAGE_RUNS;
        const bool has_room = page->n_runs + n_runs <= PAGE_RUNS_MAX;

        if (scope_eq(page->scope, scope) && is_small_enough && has_room)
            return i;
    }
    return -1;
}

/* Writes the runs into new pages of this scope, and frees `runs`. The runs that don't fill a whole page are
 * merged with the scope's small pages. */
static enum err write_runs(struct page_writer *w, struct page_scope scope, struct runs *runs)
{
    struct draft *d = w->draft;
    enum err err = E_OK;

    while (!err) {
        const int at = find_page_to_merge(d, scope, runs->n % PAGE_RUNS_MAX);

        if (at < 0)
            break;
        err = take_page(w, at, runs);
    }
    for (int from = 0; !err && from < runs->n; from += PAGE_RUNS_MAX) {
        struct run_page *page = vector_add(d->heap, &d->pages);

        err = page_write(w->call, w->stamp, runs->v + from, min(runs->n - from, PAGE_RUNS_MAX), page);
        page->scope = scope;
    }
    vector_drop(d->heap, runs);
    return err;
}

/* Returns true if the page should be written again without its dead runs, which keep their packs in the
 * bucket. `runs` is the page's content. */
static bool is_worth_cleaning(const struct page_writer *w, const struct run_page *page,
                              const struct runs *runs)
{
    int n_dead = 0;

    each (run, *runs) {
        const struct chain *chain = find_chain(w, run);

        n_dead += !chain || !chain_needs_run(chain, run);
    }
    const bool is_old =
        llabs(w->stamp.ms - page->ref.id.stamp.ms) > DEAD_RUN_MS; /* the clock may have jumped back */
    const int n_tolerated = is_old ? 0 : runs->n / 4;
    return n_dead > n_tolerated;
}

/* Moves the draft's first page to the end of the list, so that all pages get their turn. If that is worth it,
 * the page is written again without its dead runs. */
static enum err clean_first_page(struct page_writer *w)
{
    const struct run_page page = w->draft->pages.v[0];
    struct runs runs = {0};
    struct arena a;

    arena_init(&a, w->draft->heap, SIZE_MAX);
    enum err err = page_read(w->call, &page, &a, &runs);
    vector_remove(&w->draft->pages, 0, 1);
    if (!err && is_worth_cleaning(w, &page, &runs)) {
        struct runs live = {0};

        add_live_runs(w, &runs, &live);
        err = write_runs(w, page.scope, &live);
    } else {
        *vector_add(w->draft->heap, &w->draft->pages) = page;
    }
    arena_drop(&a);
    return err;
}

/* Finds a scope with more than SCOPE_RUNS_MAX runs that can still be divided. Returns false if there is
 * none. */
static bool find_full_scope(const struct draft *d, struct page_scope *out)
{
    /* The counts of the scope with 0 bits, and then of the 16 scopes with 4 bits. */
    int64_t n_runs[1 + SUBSCOPES] = {0};

    each (page, d->pages) {
        if (page->scope.bits > SCOPE_STEP_BITS)
            continue;
        const int at = page->scope.bits ? 1 + page->scope.prefix : 0;

        n_runs[at] += page->n_runs;
        if (n_runs[at] > SCOPE_RUNS_MAX) {
            *out = page->scope;
            return true;
        }
    }
    return false;
}

/* Moves runs out of a full scope, into pages of the 16 scopes that are 4 bits longer. It moves at most
 * SCOPE_RUNS_MAX runs, which limits the memory. */
static enum err split_scope(struct page_writer *w, struct page_scope scope)
{
    const int bits = scope.bits + SCOPE_STEP_BITS;
    struct runs parts[SUBSCOPES] = {0};
    struct runs runs = {0};
    struct draft *d = w->draft;
    enum err err = E_OK;
    int n_taken = 0;

    /* take_page() removes the page from the list, so `at` advances only past the pages that stay. */
    for (int at = 0; !err && at < d->pages.n;) {
        const struct run_page *page = &d->pages.v[at];

        if (!scope_eq(page->scope, scope) || n_taken + page->n_runs > SCOPE_RUNS_MAX) {
            at++;
            continue;
        }
        n_taken += page->n_runs;
        runs.n = 0;
        err = take_page(w, at, &runs);
        each (run, runs) {
            const uint8_t first_byte = find_chain(w, run)->saved.topic.b[0];
            struct runs *part = &parts[page_scope_of(first_byte, bits).prefix % SUBSCOPES];

            *vector_add(d->heap, part) = *run;
        }
    }
    vector_drop(d->heap, &runs);
    for (int i = 0; i < SUBSCOPES; i++) {
        const struct page_scope part = {(uint8_t)bits, (uint8_t)(scope.prefix << SCOPE_STEP_BITS | i)};

        if (!err)
            err = write_runs(w, part, &parts[i]);
        vector_drop(d->heap, &parts[i]);
    }
    return err;
}

enum err draft_write_pages(struct draft *d, struct bucket_call *c, struct object_stamp stamp)
{
    struct page_writer w = {.draft = d, .call = c, .stamp = stamp};
    /* Cleaning and splitting must be faster than runs are added, so both grow with the number of new runs.
     * Each run goes through two splits. */
    const int n_to_clean = 1 + d->new_runs.n / NEW_RUNS_PER_CLEANED_PAGE;
    const int n_to_split = 1 + 4 * (d->new_runs.n / (SCOPE_RUNS_MAX / 4));
    struct page_scope scope;
    struct runs live = {0};

    map_init(&w.chains, d->heap, d->source.last_id);
    each (entry, d->entries) {
        add_chain(&w, &entry->chain);
        add_chain(&w, entry->renewal);
    }
    add_live_runs(&w, &d->new_runs, &live);
    vector_drop(d->heap, &d->new_runs);

    const int n_old_pages = d->pages.n; /* the pages that are written now have no dead runs to clean */
    enum err err = write_runs(&w, (struct page_scope){0}, &live);
    for (int i = 0; !err && i < min(n_to_clean, n_old_pages) && d->pages.n > 0; i++)
        err = clean_first_page(&w);
    for (int i = 0; !err && i < n_to_split && find_full_scope(d, &scope); i++)
        err = split_scope(&w, scope);
    map_drop(&w.chains);
    return err;
}
