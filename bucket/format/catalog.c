/* Pages and catalogs are objects with one document, in the terms of encoding.h and pack.c:
 *
 *     page     list of runs
 *     summary  ref of a page, lowest offset 8, highest end 8, max timestamp 8, bytes 8, number of runs 4
 *     catalog  topic id 16, partition 4, start 8, end 8, list of summaries, list of runs, list of (epoch 4, start 8),
 *              list of the bytes of the producers' snapshot */
#include "base/check.h"
#include "bucket/format/encoding.h"

enum {
    /* A catalog lists this many runs itself, before they move into a page. With full packs, such a page
     * stands for 4 GiB. */
    TAIL_RUNS_MAX = 256,
    EPOCH_ROW_BYTES = 12,
};

/* Returns the totals of a page with these runs. The page's reference is left empty. */
static struct run_page summarize(const struct run *v, int n)
{
    struct run_page page = {.first = n > 0 ? v[0].first : 0, .max_timestamp = -1, .n_runs = n};

    for (int i = 0; i < n; i++) {
        page.first = min(page.first, v[i].first);
        page.end = max(page.end, v[i].end);
        page.max_timestamp = max(page.max_timestamp, v[i].max_timestamp);
        page.bytes += v[i].bytes;
    }
    return page;
}

void encode_pages(struct bytes *to, const struct run_page *v, int n)
{
    encode_int(to, 4, n);
    for (int i = 0; i < n; i++) {
        encode_ref(to, &v[i].ref);
        encode_int(to, 8, v[i].first);
        encode_int(to, 8, v[i].end);
        encode_int(to, 8, v[i].max_timestamp);
        encode_int(to, 8, v[i].bytes);
        encode_int(to, 4, v[i].n_runs);
    }
}

struct run_page decode_page_summary(struct decoder *d)
{
    struct run_page page = {.ref = decode_ref(d)};

    page.first = decode_natural(d, 8);
    page.end = decode_natural(d, 8);
    page.max_timestamp = (int64_t)decode_int(d, 8);
    page.bytes = decode_natural(d, 8);
    page.n_runs = (int32_t)decode_natural(d, 4);
    decode_require(d, page.ref.id.kind == OBJECT_PAGE);
    decode_require(d, page.first <= page.end);
    decode_require(d, page.n_runs <= PAGE_RUNS_MAX);
    decode_require(d, page.bytes <= (int64_t)page.n_runs * OBJECT_BYTES_MAX);
    return page;
}

static void decode_page(struct decoder *d, void *runs)
{
    struct decoder ahead = *d; /* peeks at the number of runs, before decode_runs() allocates them */

    decode_require(d, decode_int(&ahead, 4) <= PAGE_RUNS_MAX);
    decode_runs(d, runs);
}

enum err page_write(struct bucket_call *c, struct object_stamp stamp, const struct run *v, int n,
                    struct run_page *out)
{
    struct run_page page = summarize(v, n);
    struct bytes b = {.heap = c->heap};

    runs_encode(v, n, &b);
    enum err err = document_check(c, FORMAT_VERSION, bytes_slice(&b), decode_page, &(struct runs){0});
    if (!err)
        err = document_write(c, OBJECT_PAGE, stamp, bytes_slice(&b), &page.ref);
    if (!err)
        *out = page;
    bytes_drop(&b);
    return err;
}

static bool totals_are_equal(const struct run_page *a, const struct run_page *b)
{
    const bool has_same_offsets = a->first == b->first && a->end == b->end;
    const bool has_same_size = a->bytes == b->bytes && a->n_runs == b->n_runs;

    return has_same_offsets && has_same_size && a->max_timestamp == b->max_timestamp;
}

enum err page_read(struct bucket_call *c, const struct run_page *page, struct arena *a, struct runs *out)
{
    const int before = out->n;
    enum err err = document_read(c, &page->ref, a, decode_page, out);
    const int n_read = out->n - before;
    const struct run_page found = summarize(n_read > 0 ? out->v + before : NULL, n_read);

    if (!err && !totals_are_equal(&found, page))
        err = object_fail_damaged(c, &page->ref.id, "it differs from its summary");
    if (err)
        out->n = before;
    return err;
}

/* Returns true if the runs follow each other without a gap or an overlap, from the offset `next` to `end`. */
static bool runs_cover(const struct runs *runs, int64_t next, int64_t end)
{
    each (run, *runs) {
        if (run->first != next)
            return false;
        next = run->end;
    }
    return next == end;
}

enum err tier_page_read(struct bucket_call *c, const struct run_page *page, struct arena *a, struct runs *out)
{
    *out = (struct runs){0};
    const enum err err = page_read(c, page, a, out);

    if (err || runs_cover(out, page->first, page->end))
        return err;
    out->n = 0;
    return object_fail_damaged(c, &page->ref.id, "its offsets have a gap");
}

/* Returns the offset at which the catalog's first run begins, or the catalog's end if it has no run. */
static int64_t first_listed_offset(const struct tier_catalog *catalog)
{
    if (catalog->pages.n > 0)
        return catalog->pages.v[0].first;
    if (catalog->tail.n > 0)
        return catalog->tail.v[0].first;
    return catalog->end;
}

/* Returns true if the catalog keeps the invariant of catalog.h, as far as the totals of its pages show. */
static bool catalog_has_no_gap(const struct tier_catalog *catalog)
{
    int64_t next = first_listed_offset(catalog);

    if (next > catalog->start || catalog->start > catalog->end)
        return false;
    each (page, catalog->pages) {
        if (page->first != next || page->n_runs == 0)
            return false;
        next = page->end;
    }
    return runs_cover(&catalog->tail, next, catalog->end);
}

static void decode_catalog(struct decoder *d, void *out)
{
    struct tier_catalog *catalog = out;

    catalog->topic = decode_uuid(d);
    catalog->partition = (int32_t)decode_natural(d, 4);
    catalog->start = decode_natural(d, 8);
    catalog->end = decode_natural(d, 8);
    decode_vector(d, &catalog->pages, PAGE_SUMMARY_BYTES);
    each (page, catalog->pages)
        *page = decode_page_summary(d);
    decode_runs(d, &catalog->tail);
    decode_require(d, catalog_has_no_gap(catalog));
    decode_vector(d, &catalog->epochs, EPOCH_ROW_BYTES);
    for (int i = 0; i < catalog->epochs.n; i++) {
        struct epoch_row *row = &catalog->epochs.v[i];

        row->epoch = (int32_t)decode_natural(d, 4);
        row->start = decode_natural(d, 8);
        decode_require(d, row->start <= catalog->end);
        if (i > 0) /* both the epochs and their start offsets must rise */
            decode_require(d, row[-1].epoch < row->epoch && row[-1].start < row->start);
    }
    catalog->producers = decode_slice(d);
}

enum err tier_catalog_read(struct bucket_call *c, const struct object_ref *ref, struct arena *a,
                           struct tier_catalog *out)
{
    struct tier_catalog catalog = {0};
    const enum err err = document_read(c, ref, a, decode_catalog, &catalog);

    *out = err ? (struct tier_catalog){0} : catalog;
    return err;
}

static void encode_catalog(const struct tier_catalog *catalog, struct bytes *to)
{
    bytes_add(to, catalog->topic.b, sizeof(catalog->topic.b));
    encode_int(to, 4, catalog->partition);
    encode_int(to, 8, catalog->start);
    encode_int(to, 8, catalog->end);
    encode_pages(to, catalog->pages.v, catalog->pages.n);
    runs_encode(catalog->tail.v, catalog->tail.n, to);
    encode_int(to, 4, catalog->epochs.n);
    each (epoch, catalog->epochs) {
        encode_int(to, 4, epoch->epoch);
        encode_int(to, 8, epoch->start);
    }
    encode_slice(to, catalog->producers);
}

enum err tier_catalog_write(struct bucket_call *c, struct object_stamp stamp, struct arena *a,
                            struct tier_catalog *catalog, struct object_ref *out)
{
    if (!catalog_has_no_gap(catalog))
        return bucket_fail(c, E_INVALID_REQUEST, "a catalog wasn't written, because its offsets have a gap");
    while (catalog->tail.n > TAIL_RUNS_MAX) {
        struct run_page page;
        const enum err err = page_write(c, stamp, catalog->tail.v, TAIL_RUNS_MAX, &page);

        if (err)
            return err;
        *vector_add(a, &catalog->pages) = page;
        vector_remove(&catalog->tail, 0, TAIL_RUNS_MAX);
    }

    struct bytes b = {.heap = c->heap};
    encode_catalog(catalog, &b);
    enum err err =
        document_check(c, FORMAT_VERSION, bytes_slice(&b), decode_catalog, &(struct tier_catalog){0});
    if (!err)
        err = document_write(c, OBJECT_CATALOG, stamp, bytes_slice(&b), out);
    bytes_drop(&b);
    return err;
}

/* Returns how many of the sorted runs end at or before `offset`. */
static int count_runs_below(const struct runs *runs, int64_t offset)
{
    int n = 0;

    while (n < runs->n && runs->v[n].end <= offset)
        n++;
    return n;
}

/* Replaces *page with a newly uploaded page that lacks the runs below `start`, so that the sweep can remove
 * the packs of those runs. */
static enum err trim_page(struct bucket_call *c, struct object_stamp stamp, struct arena *a,
                          struct run_page *page, int64_t start)
{
    struct runs runs;
    const enum err err = tier_page_read(c, page, a, &runs);

    if (err)
        return err;
    const int n_below = count_runs_below(&runs, start);
    if (n_below == 0)
        return E_OK;
    return page_write(c, stamp, runs.v + n_below, runs.n - n_below, page);
}

/* Drops the leader epochs that end at or before `start`, and lets the first remaining epoch begin no earlier
 * than `start`. */
static void trim_epochs(struct tier_catalog *catalog, int64_t start)
{
    int n_below = 0;

    while (n_below + 1 < catalog->epochs.n && catalog->epochs.v[n_below + 1].start <= start)
        n_below++;
    vector_remove(&catalog->epochs, 0, n_below);
    if (catalog->epochs.n > 0)
        catalog->epochs.v[0].start = max(catalog->epochs.v[0].start, start);
}

enum err tier_catalog_trim(struct bucket_call *c, struct object_stamp stamp, struct arena *a,
                           struct tier_catalog *catalog, int64_t start)
{
    const bool had_no_gap = catalog_has_no_gap(catalog);

    if (start <= catalog->start)
        return E_OK;

    int n_below = 0;
    while (n_below < catalog->pages.n && catalog->pages.v[n_below].end <= start)
        n_below++;
    /* Trimming the page that contains `start` can fail, so that comes before any other change of the
     * catalog. */
    if (n_below < catalog->pages.n && catalog->pages.v[n_below].first < start) {
        const enum err err = trim_page(c, stamp, a, &catalog->pages.v[n_below], start);

        if (err)
            return err;
    }
    vector_remove(&catalog->pages, 0, n_below);
    vector_remove(&catalog->tail, 0, count_runs_below(&catalog->tail, start));
    trim_epochs(catalog, start);
    catalog->start = start;
    if (start > catalog->end)
        *catalog = (struct tier_catalog){
            .topic = catalog->topic, .partition = catalog->partition, .start = start, .end = start};
    /* The sweep will remove the packs of the dropped runs. So no dropped run may have had an offset from
     * `start` on. */
    ASSERT(!had_no_gap || catalog_has_no_gap(catalog));
    return E_OK;
}

int64_t tier_catalog_bytes(const struct tier_catalog *catalog)
{
    int64_t bytes = summarize(catalog->tail.v, catalog->tail.n).bytes;

    each (page, catalog->pages)
        bytes += page->bytes;
    return bytes;
}

/* Calls visit() for the runs that end after `offset`. Returns false if visit() has stopped the walk. */
static bool visit_runs(const struct runs *runs, int64_t offset, run_fn visit, void *arg)
{
    for (int i = count_runs_below(runs, offset); i < runs->n; i++)
        if (!visit(arg, &runs->v[i]))
            return false;
    return true;
}

enum err tier_catalog_walk(struct bucket_call *c, const struct tier_catalog *catalog, int64_t offset,
                           run_fn visit, void *arg)
{
    enum err err = E_OK;
    bool more = true;
    struct runs runs;
    struct arena a;

    arena_init(&a, c->heap, SIZE_MAX);
    each (page, catalog->pages) {
        if (page->end <= offset)
            continue;
        arena_reset(&a);
        err = tier_page_read(c, page, &a, &runs);
        more = !err && visit_runs(&runs, offset, visit, arg);
        if (!more)
            break;
    }
    arena_drop(&a);
    if (more)
        visit_runs(&catalog->tail, offset, visit, arg);
    return err;
}
