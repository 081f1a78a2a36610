#include "broker/data/replica/tier/span.h"
#include "broker/data/replica/tier/cache_file.h"
#include <stdlib.h>

enum { POSITION_EVERY_BYTES = 16 << 10 };

void span_content_init(struct span_content *c, struct heap *heap, const struct span *span,
                       const struct span_content *parent)
{
    *c = (struct span_content){.span = *span, .heap = heap};
    for (int i = 0; parent && i < parent->aborted.n; i++)
        if (parent->aborted.v[i].last >= span->first && parent->aborted.v[i].first < span->end)
            *vector_add(heap, &c->aborted) = parent->aborted.v[i];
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

    return offset < span->first ? -1 : offset >= span->end;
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
    each (r, *runs) {
        *vector_add(c->heap, &c->children) =
            (struct span){SPAN_RUN, r->first, r->end, r->max_timestamp, r->bytes, .run = *r};
    }
}

static enum err load_catalog(struct bucket_call *call, struct arena *a, struct span_content *c)
{
    struct tier_catalog catalog = {0};
    const enum err err = tier_catalog_read(call, &c->span.catalog, a, &catalog);

    if (err)
        return err;
    each (p, catalog.pages) {
        *vector_add(c->heap, &c->children) =
            (struct span){SPAN_PAGE, p->first, p->end, p->max_timestamp, p->bytes, .page = *p};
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
    const struct aborted *x = a, *y = b;

    return (x->last > y->last) - (x->last < y->last);
}

static enum err load_run(struct bucket_call *call, struct arena *a, struct span_content *c)
{
    struct run_index index = {0};
    const enum err err = run_read_index(call, &c->span.run, a, &index);

    if (err)
        return err;
    each (b, index.blocks) {
        *vector_add(c->heap, &c->children) =
            (struct span){SPAN_BLOCK, b->first, b->end, b->max_timestamp, b->ref.len, .block = *b};
    }
    for (int i = 0; i < index.aborted.n; i++)
        *vector_add(c->heap, &c->aborted) = index.aborted.v[i];
    if (c->aborted.n > 0)
        qsort(c->aborted.v, (size_t)c->aborted.n, sizeof(*c->aborted.v), compare_markers);
    return E_OK;
}

static bool is_covered_by_children(const struct span_content *c)
{
    const struct span *v = c->children.v;
    const int n = c->children.n;

    if (n == 0)
        return c->span.kind == SPAN_RUN && c->span.bytes == 0;
    for (int i = 0; i < n; i++)
        if (v[i].end < v[i].first || (i > 0 && v[i].first != v[i - 1].end))
            return false;
    return v[0].first <= c->span.first && v[n - 1].end >= c->span.end;
}

static enum err load_children(struct bucket_call *call, struct span_content *c)
{
    struct arena a;
    enum err err;

    arena_init(&a, call->heap, SIZE_MAX);
    err = c->span.kind == SPAN_CATALOG ? load_catalog(call, &a, c)
          : c->span.kind == SPAN_PAGE  ? load_page(call, &a, c)
                                       : load_run(call, &a, c);
    arena_drop(&a);
    if (!err && !is_covered_by_children(c))
        return bucket_fail(call, E_CORRUPT_MESSAGE, "the partition's catalog lacks some offsets");
    return err;
}

/* ---- loading blocks ---- */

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

static enum err load_blocks(struct bucket_call *call, const char *dir, struct span_content *const *v, int n)
{
    struct run_block blocks[SPANS_PER_LOAD] = {0};
    struct bytes batches = {.heap = call->heap};
    size_t at = 0;
    enum err err;

    for (int i = 0; i < n; i++)
        blocks[i] = v[i]->span.block;
    err = run_read_blocks(call, blocks, n, &batches);
    for (int i = 0; i < n && !err; at += blocks[i++].ref.len)
        err = store_block(call, dir, slice_of(batches.p + at, blocks[i].ref.len), v[i]);
    bytes_drop(&batches);
    return err;
}

bool spans_are_adjacent_blocks(const struct span *a, const struct span *b)
{
    return a->kind == SPAN_BLOCK && b->kind == SPAN_BLOCK &&
           object_id_eq(&a->block.ref.id, &b->block.ref.id) && a->block.ref.at + a->bytes == b->block.ref.at;
}

enum err spans_load(struct bucket_call *call, const char *dir, struct span_content *const *v, int n)
{
    if (!call->bucket)
        return bucket_fail(call, E_IO, "bucket.url isn't set on this broker");
    return v[0]->span.kind == SPAN_BLOCK ? load_blocks(call, dir, v, n) : load_children(call, v[0]);
}
