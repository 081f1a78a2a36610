/* Packs and runs, in the terms of encoding.h:
 *
 *     pack     an object with, for each run, its batches and then its index
 *     index    a document: topic id 16, partition 4, first offset 8, list of blocks, list of aborted
 *     block    end offset 8, max timestamp 8, length 4, XXH3 8. It begins where the one before ends, in offsets and in bytes
 *     aborted  producer id 8, first 8, last 8, stable 8
 *     run      first 8, end 8, max timestamp 8, bytes 4, series 8, ref of the index
 *
 * A writer's invariants, which assert_writer() checks:
 *  1. At most one run is open. Batches go only into an open run, and a pack is uploaded only without one.
 *  2. A run's batches lie directly behind the index of the run before, and directly before its own index.
 *     Readers rely on that: a run has no position of its batches, only their size.
 * The batches come from a disk or a bucket. So offsets that are out of order are no bug, but an error of
 * pack_upload(). */
#include "base/check.h"
#include "bucket/format/encoding.h"
#include "proto/batch.h"

enum { RUN_BYTES = 36 + OBJECT_REF_BYTES, BLOCK_ROW_BYTES = 28, ABORTED_ROW_BYTES = 32 };

void runs_encode(const struct run *v, int n, struct bytes *to)
{
    encode_int(to, 4, n);
    for (int i = 0; i < n; i++) {
        encode_int(to, 8, v[i].first);
        encode_int(to, 8, v[i].end);
        encode_int(to, 8, v[i].max_timestamp);
        encode_int(to, 4, v[i].bytes);
        encode_int(to, 8, v[i].series);
        encode_ref(to, &v[i].index);
    }
}

void decode_runs(struct decoder *d, struct runs *out)
{
    for (int left = decode_count(d, RUN_BYTES); left > 0 && !d->failed; left--) {
        struct run *r = vector_add(d->arena, out);

        r->first = decode_natural(d, 8);
        r->end = decode_natural(d, 8);
        r->max_timestamp = (int64_t)decode_int(d, 8);
        r->bytes = (uint32_t)decode_int(d, 4);
        r->series = decode_int(d, 8);
        r->index = decode_ref(d);
        decode_require(d, r->first <= r->end && r->index.id.kind == OBJECT_PACK && r->bytes <= r->index.at &&
                              r->index.len > 0);
    }
}

bool runs_decode(struct slice bytes, struct arena *a, struct runs *out)
{
    struct decoder d = {.rest = bytes, .arena = a};
    const int before = out->n;

    decode_runs(&d, out);
    if (!decode_is_complete(&d))
        out->n = before;
    return decode_is_complete(&d);
}

/* ---- reading ---- */

#define BAD_RECORDS "its records don't match their checksum or their index"

struct index_read {
    const struct run *run;
    struct run_index *index;
};

static void decode_blocks(struct decoder *d, const struct run *run, struct run_index *x)
{
    int64_t offset = decode_natural(d, 8), at = (int64_t)run->index.at - run->bytes;

    decode_require(d, offset == run->first);
    decode_vector(d, &x->blocks, BLOCK_ROW_BYTES);
    each (b, x->blocks) {
        *b = (struct run_block){.first = offset, .ref = {.id = run->index.id, .at = (uint32_t)at}};
        b->end = offset = decode_natural(d, 8);
        b->max_timestamp = (int64_t)decode_int(d, 8);
        b->ref.len = (uint32_t)decode_int(d, 4);
        b->ref.checksum = decode_int(d, 8);
        decode_require(d, b->first < b->end && b->ref.len >= BATCH_HEAD &&
                              b->max_timestamp <= run->max_timestamp);
        at += b->ref.len;
    }
    decode_require(d, at == run->index.at && (x->blocks.n == 0 || offset == run->end));
}

static void decode_index(struct decoder *d, void *out)
{
    const struct index_read *read = out;
    struct run_index *x = read->index;

    x->topic = decode_uuid(d);
    x->partition = (int32_t)decode_natural(d, 4);
    decode_blocks(d, read->run, x);
    decode_vector(d, &x->aborted, ABORTED_ROW_BYTES);
    each (a, x->aborted) {
        a->producer_id = (int64_t)decode_int(d, 8);
        a->first = decode_natural(d, 8);
        a->last = decode_natural(d, 8);
        a->stable = (int64_t)decode_int(d, 8);
        decode_require(d, a->first <= a->last);
    }
}

enum err run_read_index(struct bucket_call *c, const struct run *run, struct arena *a, struct run_index *out)
{
    const enum err err = document_read(c, &run->index, a, decode_index, &(struct index_read){run, out});

    if (err)
        *out = (struct run_index){0};
    return err;
}

static bool block_is_intact(const struct run_block *block, struct slice rest)
{
    struct batch_view batch;

    if (xxh3_64(rest) != block->ref.checksum)
        return false;
    for (int64_t next = block->first; rest.len > 0; next = batch.last_offset + 1)
        if (batch_next(&rest, &batch) || !batch_crc_ok(&batch) || batch.base_offset < next ||
            batch.last_offset >= block->end)
            return false;
    return true;
}

enum err run_read_blocks(struct bucket_call *c, const struct run_block *v, int n, struct bytes *to)
{
    char name[BUCKET_NAME_MAX];

    to->len = 0;
    if (n == 0)
        return E_OK;
    const size_t at = v[0].ref.at, len = v[n - 1].ref.at + v[n - 1].ref.len - at;
    bytes_more(to, min(len, PACK_BYTES)); /* so that it needn't grow while the bytes arrive */
    for (int attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
        const enum err err = bucket_get(c, object_name(&v[0].ref.id, name), (int64_t)at, len, to);
        bool intact = !err && to->len == len;

        for (int i = 0; i < n && intact; i++)
            intact = block_is_intact(&v[i], slice_of(to->p + (v[i].ref.at - at), v[i].ref.len));
        if (err || intact)
            return err;
    }
    to->len = 0;
    return object_fail_damaged(c, &v[0].ref.id, BAD_RECORDS);
}

/* `p` has its batches and its index. */
static enum err check_run(struct bucket_call *c, const char *name, const struct run *run, const uint8_t *p)
{
    const struct slice document = slice_of(p + run->bytes, run->index.len);
    struct run_index index;
    struct arena a;

    if (xxh3_64(document) != run->index.checksum)
        return object_fail_damaged(c, &run->index.id, "its checksum is wrong");
    arena_init(&a, c->heap, SIZE_MAX);
    enum err err = document_decode(c, name, (struct decoder){.rest = document, .arena = &a}, decode_index,
                                   &(struct index_read){run, &index});
    for (int i = 0; !err && i < index.blocks.n; p += index.blocks.v[i++].ref.len)
        if (!block_is_intact(&index.blocks.v[i], slice_of(p, index.blocks.v[i].ref.len)))
            err = object_fail_damaged(c, &run->index.id, BAD_RECORDS);
    arena_drop(&a);
    return err;
}

enum err runs_read(struct bucket_call *c, const struct run *v, int n, struct bytes *to, struct slice *batches)
{
    enum err err = n > 0 ? E_CORRUPT_MESSAGE : E_OK;
    uint32_t at = UINT32_MAX, end = 0;
    char name[BUCKET_NAME_MAX];

    for (int i = 0; i < n; i++) {
        at = min(at, v[i].index.at - v[i].bytes);
        end = max(end, v[i].index.at + v[i].index.len);
    }
    for (int attempt = 0; attempt < READ_ATTEMPTS && err == E_CORRUPT_MESSAGE; attempt++) {
        err = bucket_get(c, object_name(&v[0].index.id, name), at, end - at, to);
        if (!err && to->len != end - at)
            err = object_fail_damaged(c, &v[0].index.id, "it is too short");
        for (int i = 0; i < n && !err; i++) {
            batches[i] = slice_of(to->p + (v[i].index.at - v[i].bytes - at), v[i].bytes);
            err = check_run(c, name, &v[i], batches[i].p);
        }
    }
    return err;
}

/* ---- writing ---- */

struct pack_writer {
    struct heap *heap;
    struct bytes content;
    struct runs ended; /* without the pack's id */
    bool invalid;      /* no reader would take one of them */
    bool has_open_run;
    struct run run; /* the open one */
    struct run_index index;
    bool disordered; /* its batches */
};

static void assert_writer(const struct pack_writer *w, bool has_open_run)
{
    const struct object_ref *before = w->ended.n > 0 ? &w->ended.v[w->ended.n - 1].index : NULL;
    const uint32_t run_at = before ? before->at + before->len : OBJECT_HEADER_BYTES;

    ASSERT(w->has_open_run == has_open_run && (has_open_run || w->run.bytes == 0));   /* 1 */
    ASSERT(w->content.len == 0 || (uint32_t)w->content.len == run_at + w->run.bytes); /* 2 */
}

struct pack_writer *pack_writer_new(struct heap *heap)
{
    struct pack_writer *w = heap_alloc(heap, sizeof(*w));

    w->heap = w->content.heap = heap;
    return w;
}

static void make_empty(struct pack_writer *w)
{
    bytes_drop(&w->content);
    vector_drop(w->heap, &w->ended);
    vector_drop(w->heap, &w->index.blocks);
    vector_drop(w->heap, &w->index.aborted);
    *w = (struct pack_writer){.heap = w->heap, .content.heap = w->heap};
}

void pack_writer_drop(struct pack_writer *w)
{
    if (!w)
        return;
    make_empty(w);
    heap_free(w->heap, w);
}

size_t pack_size(const struct pack_writer *w)
{
    return w->content.len ? w->content.len - OBJECT_HEADER_BYTES : 0;
}

void pack_begin_run(struct pack_writer *w, struct uuid topic, int32_t partition, uint64_t series,
                    int64_t first)
{
    assert_writer(w, false);
    if (w->content.len == 0)
        encode_header(&w->content, OBJECT_PACK);
    w->has_open_run = true;
    w->run = (struct run){.first = first, .end = first, .max_timestamp = -1, .series = series};
    w->index.topic = topic;
    w->index.partition = partition;
    w->index.blocks.n = w->index.aborted.n = 0;
    w->disordered = false;
}

static void add_batch(struct pack_writer *w, const struct batch_view *batch)
{
    struct run_block *block = w->index.blocks.n ? &w->index.blocks.v[w->index.blocks.n - 1] : NULL;

    if (!block)
        w->run.first = w->run.end = min(w->run.first, batch->base_offset);
    w->disordered |= batch->base_offset < w->run.end;
    if (!block || block->ref.len + batch->len > BLOCK_BYTES) {
        block = vector_add(w->heap, &w->index.blocks);
        *block = (struct run_block){.max_timestamp = -1, .ref.at = (uint32_t)w->content.len};
    }
    block->end = w->run.end = batch->last_offset + 1;
    block->max_timestamp = max(block->max_timestamp, batch->max_timestamp);
    block->ref.len += (uint32_t)batch->len;
    w->run.max_timestamp = max(w->run.max_timestamp, batch->max_timestamp);
    w->run.bytes += (uint32_t)batch->len;
    bytes_add(&w->content, batch->p, batch->len);
}

void pack_add_batches(struct pack_writer *w, struct slice batches)
{
    struct batch_view batch;

    assert_writer(w, true);
    while (!batch_next(&batches, &batch))
        add_batch(w, &batch);
    w->disordered |= batches.len > 0;
}

/* The rows are kept in the order of their markers, in which most of them come. */
void pack_add_aborted(struct pack_writer *w, const struct aborted *a)
{
    int at = w->index.aborted.n;

    assert_writer(w, true);
    for (; at > 0 && w->index.aborted.v[at - 1].last >= a->last; at--)
        if (w->index.aborted.v[at - 1].producer_id == a->producer_id &&
            w->index.aborted.v[at - 1].first == a->first)
            return;
    *vector_insert(w->heap, &w->index.aborted, at) = *a;
}

static void encode_index(const struct pack_writer *w, struct bytes *to)
{
    const struct run_index *x = &w->index;

    bytes_add(to, x->topic.b, sizeof(x->topic.b));
    encode_int(to, 4, x->partition);
    encode_int(to, 8, w->run.first);
    encode_int(to, 4, x->blocks.n);
    for (int i = 0; i < x->blocks.n; i++) {
        const struct run_block *b = &x->blocks.v[i];

        encode_int(to, 8, i == x->blocks.n - 1 ? w->run.end : b->end);
        encode_int(to, 8, b->max_timestamp);
        encode_int(to, 4, b->ref.len);
        encode_int(to, 8, xxh3_64(slice_of(w->content.p + b->ref.at, b->ref.len)));
    }
    encode_int(to, 4, x->aborted.n);
    for (int i = 0; i < x->aborted.n; i++) {
        encode_int(to, 8, x->aborted.v[i].producer_id);
        encode_int(to, 8, x->aborted.v[i].first);
        encode_int(to, 8, x->aborted.v[i].last);
        encode_int(to, 8, x->aborted.v[i].stable);
    }
}

void pack_end_run(struct pack_writer *w, int64_t end)
{
    struct index_read check = {&w->run, &(struct run_index){.partition = 0}};
    struct object_ref *ref = &w->run.index;
    struct bytes fields = {.heap = w->heap};

    assert_writer(w, true);
    w->invalid |= w->disordered || end < w->run.end;
    w->run.end = end;
    ref->at = (uint32_t)w->content.len;
    encode_index(w, &fields);
    if (document_check(&(struct bucket_call){.heap = w->heap}, FORMAT_VERSION, bytes_slice(&fields),
                       decode_index, &check))
        w->invalid = true;
    document_encode(FORMAT_VERSION, bytes_slice(&fields), &w->content);
    bytes_drop(&fields);
    ref->len = (uint32_t)(w->content.len - ref->at);
    ref->checksum = xxh3_64(slice_of(w->content.p + ref->at, ref->len));
    *vector_add(w->heap, &w->ended) = w->run;
    w->run = (struct run){0};
    w->has_open_run = false;
}

void pack_abandon_run(struct pack_writer *w)
{
    assert_writer(w, true);
    w->content.len -= w->run.bytes;
    w->run = (struct run){0};
    w->has_open_run = false;
}

enum err pack_upload(struct bucket_call *c, struct pack_writer *w, struct object_stamp stamp, struct arena *a,
                     struct runs *out)
{
    const struct object_id id = object_id_new(bucket_io(c->bucket), OBJECT_PACK, stamp);
    char name[BUCKET_NAME_MAX];
    enum err err = E_OK;

    assert_writer(w, false);
    if (w->invalid || w->content.len > OBJECT_BYTES_MAX)
        err = bucket_fail(c, E_INVALID_REQUEST, "records weren't uploaded, because %s",
                          w->invalid ? "their offsets are out of order" : "a batch is too large");
    else if (w->ended.n > 0)
        err = bucket_put(c, object_name(&id, name), bytes_slice(&w->content));
    for (int i = 0; i < w->ended.n && !err; i++) {
        w->ended.v[i].index.id = id;
        *vector_add(a, out) = w->ended.v[i];
    }
    make_empty(w);
    return err;
}

/* The index has the checksums of the blocks, so its own checksum covers the whole run. */
bool pack_is_copy_of(const struct pack_writer *w, const struct run *run)
{
    const struct object_ref *own = w->ended.n == 1 ? &w->ended.v[0].index : NULL;

    assert_writer(w, false);
    return own && own->at == run->index.at && own->len == run->index.len &&
           own->checksum == run->index.checksum;
}

enum err pack_put_back(struct bucket_call *c, const struct pack_writer *w, const struct run *run)
{
    char name[BUCKET_NAME_MAX];

    ASSERT(pack_is_copy_of(w, run));
    return bucket_put(c, object_name(&run->index.id, name), bytes_slice(&w->content));
}
