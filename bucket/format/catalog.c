/* Pages and catalogs are objects with one document, in the terms of encoding.h and pack.c:
 *
 *     page     list of runs
 *     summary  ref of a page, lowest offset 8, highest end 8, max timestamp 8, bytes 8, number of runs 4
 *     catalog  topic id 16, partition 4, start 8, end 8, list of summaries, list of runs, list of (epoch 4, start 8),
 *              list of the bytes of the producers' snapshot */
#include "base/check.h"
#include "bucket/format/encoding.h"

/* With full packs, a page of a catalog stands for 4 GiB. */
enum { TAIL_RUNS_MAX = 256, EPOCH_ROW_BYTES = 12 };

static struct run_page summarize(const struct run *v, int n)
{
    struct run_page page = {.first = n ? v[0].first : 0, .max_timestamp = -1, .n_runs = n};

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
    decode_require(d, page.ref.id.kind == OBJECT_PAGE && page.first <= page.end &&
                          page.n_runs <= PAGE_RUNS_MAX &&
                          page.bytes <= (int64_t)page.n_runs * OBJECT_BYTES_MAX);
    return page;
}

static void decode_page(struct decoder *d, void *runs)
{
    struct decoder ahead = *d;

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

enum err page_read(struct bucket_call *c, const struct run_page *page, struct arena *a, struct runs *out)
{
    const int before = out->n;
    enum err err = document_read(c, &page->ref, a, decode_page, out);
    const struct run_page found =
        out->n > before ? summarize(out->v + before, out->n - before) : summarize(NULL, 0);

    if (!err && (found.first != page->first || found.end != page->end || found.bytes != page->bytes ||
                 found.max_timestamp != page->max_timestamp || found.n_runs != page->n_runs))
        err = object_fail_damaged(c, &page->ref.id, "it differs from its summary");
    if (err)
        out->n = before;
    return err;
}

static bool runs_cover(const struct runs *runs, int64_t next, int64_t end)
{
    for (int i = 0; i < runs->n; next = runs->v[i++].end)
        if (runs->v[i].first != next)
            return false;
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

static bool catalog_has_no_gap(const struct tier_catalog *x)
{
    int64_t next = x->pages.n ? x->pages.v[0].first : x->tail.n ? x->tail.v[0].first : x->end;

    if (next > x->start || x->start > x->end)
        return false;
    for (int i = 0; i < x->pages.n; next = x->pages.v[i++].end)
        if (x->pages.v[i].first != next || x->pages.v[i].n_runs == 0)
            return false;
    return runs_cover(&x->tail, next, x->end);
}

static void decode_catalog(struct decoder *d, void *out)
{
    struct tier_catalog *x = out;

    x->topic = decode_uuid(d);
    x->partition = (int32_t)decode_natural(d, 4);
    x->start = decode_natural(d, 8);
    x->end = decode_natural(d, 8);
    decode_vector(d, &x->pages, PAGE_SUMMARY_BYTES);
    each (page, x->pages)
        *page = decode_page_summary(d);
    decode_runs(d, &x->tail);
    decode_require(d, catalog_has_no_gap(x));
    decode_vector(d, &x->epochs, EPOCH_ROW_BYTES);
    for (int i = 0; i < x->epochs.n; i++) {
        struct epoch_row *row = &x->epochs.v[i];

        row->epoch = (int32_t)decode_natural(d, 4);
        row->start = decode_natural(d, 8);
        decode_require(d, row->start <= x->end &&
                              (i == 0 || (row[-1].epoch < row->epoch && row[-1].start < row->start)));
    }
    x->producers = decode_slice(d);
}

enum err tier_catalog_read(struct bucket_call *c, const struct object_ref *ref, struct arena *a,
                           struct tier_catalog *out)
{
    struct tier_catalog x = {0};
    const enum err err = document_read(c, ref, a, decode_catalog, &x);

    *out = err ? (struct tier_catalog){0} : x;
    return err;
}

static void encode_catalog(const struct tier_catalog *x, struct bytes *to)
{
    bytes_add(to, x->topic.b, sizeof(x->topic.b));
    encode_int(to, 4, x->partition);
    encode_int(to, 8, x->start);
    encode_int(to, 8, x->end);
    encode_pages(to, x->pages.v, x->pages.n);
    runs_encode(x->tail.v, x->tail.n, to);
    encode_int(to, 4, x->epochs.n);
    each (epoch, x->epochs) {
        encode_int(to, 4, epoch->epoch);
        encode_int(to, 8, epoch->start);
    }
    encode_slice(to, x->producers);
}

enum err tier_catalog_write(struct bucket_call *c, struct object_stamp stamp, struct arena *a,
                            struct tier_catalog *catalog, struct object_ref *out)
{
    struct bytes b = {.heap = c->heap};
    struct run_page page;
    enum err err;

    if (!catalog_has_no_gap(catalog))
        return bucket_fail(c, E_INVALID_REQUEST, "a catalog wasn't written, because its offsets have a gap");
    while (catalog->tail.n > TAIL_RUNS_MAX) {
        if ((err = page_write(c, stamp, catalog->tail.v, TAIL_RUNS_MAX, &page)))
            return err;
        *vector_add(a, &catalog->pages) = page;
        vector_remove(&catalog->tail, 0, TAIL_RUNS_MAX);
    }
    encode_catalog(catalog, &b);
    err = document_check(c, FORMAT_VERSION, bytes_slice(&b), decode_catalog, &(struct tier_catalog){0});
    if (!err)
        err = document_write(c, OBJECT_CATALOG, stamp, bytes_slice(&b), out);
    bytes_drop(&b);
    return err;
}

static int count_runs_below(const struct runs *runs, int64_t offset)
{
    int n = 0;

    while (n < runs->n && runs->v[n].end <= offset)
        n++;
    return n;
}

static enum err trim_page(struct bucket_call *c, struct object_stamp stamp, struct arena *a,
                          struct run_page *page, int64_t start)
{
    struct runs runs;
    const enum err err = tier_page_read(c, page, a, &runs);
    const int below = count_runs_below(&runs, start);

    return below == 0 ? err : page_write(c, stamp, runs.v + below, runs.n - below, page);
}

enum err tier_catalog_trim(struct bucket_call *c, struct object_stamp stamp, struct arena *a,
                           struct tier_catalog *catalog, int64_t start)
{
    const bool had_no_gap = catalog_has_no_gap(catalog);
    int pages = 0, epochs = 0;
    enum err err;

    if (start <= catalog->start)
        return E_OK;
    while (pages < catalog->pages.n && catalog->pages.v[pages].end <= start)
        pages++;
    if (pages < catalog->pages.n && catalog->pages.v[pages].first < start &&
        (err = trim_page(c, stamp, a, &catalog->pages.v[pages], start)))
        return err;
    vector_remove(&catalog->pages, 0, pages);
    vector_remove(&catalog->tail, 0, count_runs_below(&catalog->tail, start));
    while (epochs + 1 < catalog->epochs.n && catalog->epochs.v[epochs + 1].start <= start)
        epochs++;
    vector_remove(&catalog->epochs, 0, epochs);
    if (catalog->epochs.n > 0)
        catalog->epochs.v[0].start = max(catalog->epochs.v[0].start, start);
    catalog->start = start;
    if (start > catalog->end)
        *catalog = (struct tier_catalog){
            .topic = catalog->topic, .partition = catalog->partition, .start = start, .end = start};
    /* The sweep removes the packs of the runs that were left out. So none of those may have had an offset
     * from `start` on. */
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
    for (int i = 0; i < catalog->pages.n && more; i++) {
        if (catalog->pages.v[i].end <= offset)
            continue;
        arena_reset(&a);
        err = tier_page_read(c, &catalog->pages.v[i], &a, &runs);
        more = !err && visit_runs(&runs, offset, visit, arg);
    }
    arena_drop(&a);
    if (more)
        visit_runs(&catalog->tail, offset, visit, arg);
    return err;
}
