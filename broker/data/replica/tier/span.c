#include "broker/data/replica/tier/span.h"
#include "base/check.h"
#include "broker/data/replica/tier/cache_file.h"
#include <stdlib.h>

/* A block remembers a batch's position this often, so that a search for an offset reads little of the
 * file. */
enum { POSITION_EVERY_BYTES = 16 << 10 };

void span_content_init(struct span_content *c, struct heap *heap, const struct span *span,
                       const struct span_content *parent)
{
    *c = (struct span_content){.span = *span, .heap = heap};
    if (!parent)
        return;
    each (transaction, parent->aborted)
        if (transaction->last >= span->first && transaction->first < span->end)
            *vector_add(heap, &c->aborted) = *transaction;
}

void span_content_drop(struct span_content *c)
{
    vector_drop(c->heap, &c->children);
    vector_drop(c->heap, &c->aborted);
    vector_drop(c->heap, &c->positions);
    if (c->file)
        file_unref(c->file);
    c->file = NULL;
}

static int compare_offset_to_span(const void *key, const void *element)
{
    const int64_t offset = *(const int64_t *)key;
    const struct span *span = element;

    if (offset < span->first)
        return -1;
    return offset >= span->end ? 1 : 0;
}

const struct span *span_child_at(const struct span_content *c, int64_t offset)
{
    if (c->children.n == 0)
        return NULL;
    return bsearch(&offset, c->children.v, (size_t)c->children.n, sizeof(struct span),
                   compare_offset_to_span);
}

int64_t span_position_before(const struct span_content *block, int64_t offset)
{
    int64_t at = 0;

    for (int i = 0; i < block->positions.n && block->positions.v[i].offset <= offset; i++)
        at = block->positions.v[i].at;
    return at;
}

/* ---- loading children ---- */

static void add_runs(struct span_content *c, const struct runs *runs)
{
    each (run, *runs) {
        *vector_add(c->heap, &c->children) =
            (struct span){SPAN_RUN, run->first, run->end, run->max_timestamp, run->bytes, .run = *run};
    }
}

static enum err load_catalog(struct bucket_call *call, struct arena *a, struct span_content *c)
{
    struct tier_catalog catalog = {0};
    const enum err err = tier_catalog_read(call, &c->span.catalog, a, &catalog);

    if (err)
        return err;
    each (page, catalog.pages) {
        *vector_add(c->heap, &c->children) =
            (struct span){SPAN_PAGE, page->first, page->end, page->max_timestamp, page->bytes, .page = *page};
    }
    add_runs(c, &catalog.tail);
    return E_OK;
}

static enum err load_page(struct bucket_call *call, struct arena *a, struct span_content *c)
{
    struct runs runs = {0};
    const enum err err = page_read(call, &c->span.page, a, &runs);

    if (!err)
        add_runs(c, &runs);
    return err;
}

static int compare_markers(const void *a, const void *b)
{
    const struct aborted *x = a;
    const struct aborted *y = b;

    return (x->last > y->last) - (x->last < y->last);
}

/* Reads the run's index, which lists its blocks and its aborted transactions. */
static enum err load_run(struct bucket_call *call, struct arena *a, struct span_content *c)
{
    struct run_index index = {0};
    const enum err err = run_read_index(call, &c->span.run, a, &index);

    if (err)
        return err;
    each (block, index.blocks) {
        *vector_add(c->heap, &c->children) = (struct span){
            SPAN_BLOCK, block->first, block->end, block->max_timestamp, block->ref.len, .block = *block};
    }
    each_value (transaction, index.aborted)
        *vector_add(c->heap, &c->aborted) = transaction;
    if (c->aborted.n > 0)
        qsort(c->aborted.v, (size_t)c->aborted.n, sizeof(*c->aborted.v), compare_markers);
    return E_OK;
}

/* Checks the invariant of span.h, because the bucket's objects aren't trusted. */
static bool is_covered_by_children(const struct span_content *c)
{
    const struct span *v = c->children.v;
    const int n = c->children.n;

    if (n == 0)
        return c->span.kind == SPAN_RUN && c->span.bytes == 0;
    for (int i = 0; i < n; i++) {
        const bool continues = i == 0 || v[i].first == v[i - 1].end;

        if (!continues || v[i].end < v[i].first)
            return false;
    }
    return v[0].first <= c->span.first && v[n - 1].end >= c->span.end;
}

static enum err load_children(struct bucket_call *call, struct span_content *c)
{
    struct arena a;
    enum err err;

    arena_init(&a, call->heap, SIZE_MAX);
    if (c->span.kind == SPAN_CATALOG)
        err = load_catalog(call, &a, c);
    else if (c->span.kind == SPAN_PAGE)
        err = load_page(call, &a, c);
    else
        err = load_run(call, &a, c);
    arena_drop(&a);
    if (!err && !is_covered_by_children(c))
        return bucket_fail(call, E_CORRUPT_MESSAGE, "the partition's catalog lacks some offsets");
    return err;
}

/* ---- loading blocks ---- */

/* Writes a block's batches to its cache file, and notes where some of them begin. */
static enum err store_block(struct bucket_call *call, const char *dir, struct slice batches,
                            struct span_content *c)
{
    const enum err err = cache_file_write(bucket_io(call->bucket), dir, batches, &c->file);
    int64_t last_at = 0;
    struct batch_view v;

    if (err)
        return bucket_fail(call, err, "they can't be cached in %s: %s", dir, err_text(err));
    for (struct slice rest = batches; !batch_next(&rest, &v); c->batches_end = v.last_offset + 1) {
        if (v.p - batches.p - last_at < POSITION_EVERY_BYTES)
            continue;
        last_at = v.p - batches.p;
        *vector_add(c->heap, &c->positions) = (struct batch_position){v.base_offset, last_at};
    }
    return E_OK;
}

/* Downloads adjacent blocks with one request, and gives each block a file of its own. */
static enum err load_blocks(struct bucket_call *call, const char *dir, struct span_content *const *v, int n)
{
    struct run_block blocks[SPANS_PER_LOAD] = {0};
    struct bytes batches = {.heap = call->heap};
    size_t at = 0;

    ASSERT(n <= SPANS_PER_LOAD);
    for (int i = 0; i < n; i++)
        blocks[i] = v[i]->span.block;

    enum err err = run_read_blocks(call, blocks, n, &batches);

    for (int i = 0; i < n && !err; at += blocks[i++].ref.len)
        err = store_block(call, dir, slice_of(batches.p + at, blocks[i].ref.len), v[i]);
    bytes_drop(&batches);
    return err;
}

bool spans_are_adjacent_blocks(const struct span *a, const struct span *b)
{
    if (a->kind != SPAN_BLOCK || b->kind != SPAN_BLOCK)
        return false;
    return object_id_eq(&a->block.ref.id, &b->block.ref.id) && a->block.ref.at + a->bytes == b->block.ref.at;
}

enum err spans_load(struct bucket_call *call, const char *dir, struct span_content *const *v, int n)
{
    if (!call->bucket)
        return bucket_fail(call, E_IO, "bucket.url isn't set on this broker");
    if (v[0]->span.kind == SPAN_BLOCK)
        return load_blocks(call, dir, v, n);
    return load_children(call, v[0]);
}
