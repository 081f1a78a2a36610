/* Writes and reads packs and runs. These are their layouts, in the notation of encoding.h:
 *
 *     pack     an object with, for each run, its batches and then its index
 *     index    a document: topic id 16, partition 4, first offset 8, list of blocks, list of aborted
 *     block    end offset 8, max timestamp 8, length 4, XXH3 8. It begins where the one before ends, in offsets and in bytes
 *     aborted  producer id 8, first 8, last 8, stable 8
 *     run      first 8, end 8, max timestamp 8, bytes 4, chain 8, ref of the index
 *
 * A writer's invariants, which assert_writer() checks:
 *  1. At most one run is open. Batches go only into an open run, and a pack is uploaded only while no run is
 *     open.
 *  2. A run's batches lie directly behind the index of the previous run, and directly before the run's own
 *     index. Readers rely on that, because struct run has only the size of the batches, and not their
 *     position.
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
        encode_int(to, 8, v[i].chain);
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
        r->chain = decode_int(d, 8);
        r->index = decode_ref(d);
        decode_require(d, r->first <= r->end);
        decode_require(d, r->index.id.kind == OBJECT_PACK && r->index.len > 0);
        decode_require(d, r->bytes <= r->index.at); /* the batches lie before the index */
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

/* The argument of decode_index(): the run that the index must match, and where the decoded index goes. */
struct index_read {
    const struct run *run;
    struct run_index *index;
};

/* Decodes the blocks of a run's index. Only each block's end offset and length are stored, because a block
 * begins where the previous block ends. */
static void decode_blocks(struct decoder *d, const struct run *run, struct run_index *index)
{
    int64_t offset = decode_natural(d, 8);
    int64_t at = (int64_t)run->index.at - run->bytes;

    decode_require(d, offset == run->first);
    decode_vector(d, &index->blocks, BLOCK_ROW_BYTES);
    each (b, index->blocks) {
        *b = (struct run_block){.first = offset, .ref = {.id = run->index.id, .at = (uint32_t)at}};
        b->end = decode_natural(d, 8);
        b->max_timestamp = (int64_t)decode_int(d, 8);
        b->ref.len = (uint32_t)decode_int(d, 4);
        b->ref.checksum = decode_int(d, 8);
        decode_require(d, b->first < b->end && b->ref.len >= BATCH_HEAD &&
                              b->max_timestamp <= run->max_timestamp);
        offset = b->end;
        at += b->ref.len;
    }
    /* The blocks must cover all bytes of the run, and all its offsets unless the run has no batch. */
    decode_require(d, at == run->index.at);
    decode_require(d, index->blocks.n == 0 || offset == run->end);
}

static void decode_index(struct decoder *d, void *out)
{
    const struct index_read *read = out;
    struct run_index *index = read->index;

    index->topic = decode_uuid(d);
    index->partition = (int32_t)decode_natural(d, 4);
    decode_blocks(d, read->run, index);
    decode_vector(d, &index->aborted, ABORTED_ROW_BYTES);
    each (a, index->aborted) {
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

/* Returns true if the bytes `rest` match the block's checksum, and are valid batches whose offsets rise
 * within the block's offsets. The batches are checked too, because hostile bytes may come with a valid
 * checksum. */
static bool block_is_intact(const struct run_block *block, struct slice rest)
{
    if (xxh3_64(rest) != block->ref.checksum)
        return false;

    int64_t next_offset = block->first;
    while (rest.len > 0) {
        struct batch_view batch;

        if (batch_next(&rest, &batch) != E_OK || !batch_crc_ok(&batch))
            return false;
        if (batch.base_offset < next_offset || batch.last_offset >= block->end)
            return false;
        next_offset = batch.last_offset + 1;
    }
    return true;
}

enum err run_read_blocks(struct bucket_call *c, const struct run_block *v, int n, struct bytes *to)
{
    char name[BUCKET_NAME_MAX];

    to->len = 0;
    if (n == 0)
        return E_OK;
    const size_t at = v[0].ref.at;
    const size_t len = v[n - 1].ref.at + v[n - 1].ref.len - at;
    bytes_more(to, min(len, PACK_BYTES)); /* so that the buffer needn't grow while the bytes arrive */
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

/* Checks a downloaded run against its checksums. `p` points to the run's batches, which the run's index
 * follows. */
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
    for (int i = 0; !err && i < index.blocks.n; i++) {
        const struct run_block *block = &index.blocks.v[i];

        if (!block_is_intact(block, slice_of(p, block->ref.len)))
            err = object_fail_damaged(c, &run->index.id, BAD_RECORDS);
        p += block->ref.len;
    }
    arena_drop(&a);
    return err;
}

/* One attempt of runs_read(). The bytes from `at` to `end` of the pack contain all `n` runs. */
static enum err read_runs_once(struct bucket_call *c, const struct run *v, int n, uint32_t at, uint32_t end,
                               struct bytes *to, struct slice *batches)
{
    char name[BUCKET_NAME_MAX];
    enum err err = bucket_get(c, object_name(&v[0].index.id, name), at, end - at, to);

    if (!err && to->len != end - at)
        err = object_fail_damaged(c, &v[0].index.id, "it is too short");
    for (int i = 0; i < n && !err; i++) {
        const uint32_t batches_at = v[i].index.at - v[i].bytes;

        batches[i] = slice_of(to->p + (batches_at - at), v[i].bytes);
        err = check_run(c, name, &v[i], batches[i].p);
    }
    return err;
}

enum err runs_read(struct bucket_call *c, const struct run *v, int n, struct bytes *to, struct slice *batches)
{
    uint32_t at = UINT32_MAX;
    uint32_t end = 0;

    if (n <= 0)
        return E_OK;
    for (int i = 0; i < n; i++) {
        at = min(at, v[i].index.at - v[i].bytes);
        end = max(end, v[i].index.at + v[i].index.len);
    }
    for (int attempt = 1;; attempt++) {
        const enum err err = read_runs_once(c, v, n, at, end, to, batches);

        if (err != E_CORRUPT_MESSAGE || attempt == READ_ATTEMPTS)
            return err;
    }
}

/* ---- writing ---- */

struct pack_writer {
    struct heap *heap;
    struct bytes content;
    struct runs ended; /* the finished runs; their references lack the pack's id until pack_upload() */
    bool invalid;      /* a reader would refuse one of the finished runs */
    bool has_open_run;
    /* The fields from here on describe the open run. */
    struct run run;
    struct run_index index;
    bool disordered; /* the run's batches are out of order, or one of them is incomplete */
};

/* Checks the two invariants at the top of this file. */
static void assert_writer(const struct pack_writer *w, bool has_open_run)
{
    const struct object_ref *previous_index = w->ended.n > 0 ? &w->ended.v[w->ended.n - 1].index : NULL;
    const uint32_t run_at = previous_index ? previous_index->at + previous_index->len : OBJECT_HEADER_BYTES;

    ASSERT(w->has_open_run == has_open_run);                                          /* 1 */
    ASSERT(has_open_run || w->run.bytes == 0);                                        /* 1 */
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

void pack_begin_run(struct pack_writer *w, struct uuid topic, int32_t partition, uint64_t chain,
                    int64_t first)
{
    assert_writer(w, false);
    if (w->content.len == 0)
        encode_header(&w->content, OBJECT_PACK);
    w->has_open_run = true;
    w->run = (struct run){.first = first, .end = first, .max_timestamp = -1, .chain = chain};
    w->index.topic = topic;
    w->index.partition = partition;
    w->index.blocks.n = w->index.aborted.n = 0;
    w->disordered = false;
}

/* Appends a batch to the open run. The batch begins a new block if it doesn't fit into the last block. */
static void add_batch(struct pack_writer *w, const struct batch_view *batch)
{
    struct run_block *block = w->index.blocks.n ? &w->index.blocks.v[w->index.blocks.n - 1] : NULL;

    if (!block) { /* The run's first batch may begin before the offset that pack_begin_run() has got. */
        w->run.first = min(w->run.first, batch->base_offset);
        w->run.end = w->run.first;
    }
    w->disordered |= batch->base_offset < w->run.end;
    if (!block || block->ref.len + batch->len > BLOCK_BYTES) {
        block = vector_add(w->heap, &w->index.blocks);
        *block = (struct run_block){.max_timestamp = -1, .ref.at = (uint32_t)w->content.len};
    }
    w->run.end = batch->last_offset + 1;
    block->end = w->run.end;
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
    while (batch_next(&batches, &batch) == E_OK)
        add_batch(w, &batch);
    w->disordered |= batches.len > 0;
}

/* The aborted transactions are sorted by the offsets of their markers. Most transactions arrive in that
 * order, so the search for the place begins at the end. */
void pack_add_aborted(struct pack_writer *w, const struct aborted *a)
{
    int at = w->index.aborted.n;

    assert_writer(w, true);
    for (; at > 0 && w->index.aborted.v[at - 1].last >= a->last; at--) {
        const struct aborted *known = &w->index.aborted.v[at - 1];

        if (known->producer_id == a->producer_id && known->first == a->first)
            return;
    }
    *vector_insert(w->heap, &w->index.aborted, at) = *a;
}

static void encode_index(const struct pack_writer *w, struct bytes *to)
{
    const struct run_index *index = &w->index;

    bytes_add(to, index->topic.b, sizeof(index->topic.b));
    encode_int(to, 4, index->partition);
    encode_int(to, 8, w->run.first);
    encode_int(to, 4, index->blocks.n);
    for (int i = 0; i < index->blocks.n; i++) {
        const struct run_block *b = &index->blocks.v[i];

        /* The last block reaches to the run's end, even if compaction has left no batch there. */
        encode_int(to, 8, i == index->blocks.n - 1 ? w->run.end : b->end);
        encode_int(to, 8, b->max_timestamp);
        encode_int(to, 4, b->ref.len);
        encode_int(to, 8, xxh3_64(slice_of(w->content.p + b->ref.at, b->ref.len)));
    }
    encode_int(to, 4, index->aborted.n);
    each (aborted, index->aborted) {
        encode_int(to, 8, aborted->producer_id);
        encode_int(to, 8, aborted->first);
        encode_int(to, 8, aborted->last);
        encode_int(to, 8, aborted->stable);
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
    /* This function can't return an error, so pack_upload() reports an index that a reader would refuse. */
    struct bucket_call no_bucket = {.heap = w->heap};
    if (document_check(&no_bucket, FORMAT_VERSION, bytes_slice(&fields), decode_index, &check) != E_OK)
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

/* A run's index has the checksums of the run's blocks, so the checksum of the index covers the whole run. */
bool pack_is_copy_of(const struct pack_writer *w, const struct run *run)
{
    assert_writer(w, false);
    if (w->ended.n != 1)
        return false;
    const struct object_ref *own = &w->ended.v[0].index;
    return own->at == run->index.at && own->len == run->index.len && own->checksum == run->index.checksum;
}

enum err pack_put_back(struct bucket_call *c, const struct pack_writer *w, const struct run *run)
{
    char name[BUCKET_NAME_MAX];

    ASSERT(pack_is_copy_of(w, run));
    return bucket_put(c, object_name(&run->index.id, name), bytes_slice(&w->content));
}
