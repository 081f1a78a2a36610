#include "broker/api/records/produce_batches.h"
#include "broker/node/node.h"
#include "proto/recompress.h"
#include "proto_gen.h"

/* The limit on decompressed bytes grows with the request's size, so many small requests cost the loop no more than a large one. */
enum { UNPACKED_PER_BYTE = 64, SHORT_BYTES_MAX = 2 << 20 };
enum {
    LONG_BYTES_ANY = 32 << 20,
    LONG_BYTES_MAX = 256 << 20,
    LONG_NS = 1000000000,
    RESULTS_BYTES_ANY = 16 << 20
};

static size_t at_most(size_t n, size_t max)
{
    return n < max ? n : max;
}

static void add_record_errors(struct request *r, const struct batch_rules *rules,
                              const struct batch_checked *checked,
                              struct ProduceResponse_PartitionProduceResponse *out)
{
    int n = checked->faults_n < BATCH_FAULTS_MAX ? checked->faults_n : BATCH_FAULTS_MAX;

    PROTO_ARRAY_NEW(&r->arena, ProduceResponse_BatchIndexAndErrorMessage, out->record_errors, n);
    for (int i = 0; i < n; i++) {
        struct bytes text;
        bytes_init(&text, r->arena.heap);
        batch_fault_text(rules, &checked->faults[i], &text);
        out->record_errors.v[i].batch_index = checked->faults[i].index;
        out->record_errors.v[i].batch_index_error_message = arena_copy(&r->arena, bytes_slice(&text));
        bytes_drop(&text);
    }
    if (n > 0)
        out->error_message = SLICE("One or more records have been rejected");
    else if (checked->why)
        out->error_message = SLICE(checked->why);
}

static enum err check_batch(struct request *r, struct codec_cache *codecs, struct produce_batch *batch)
{
    struct batch_checked checked;
    enum err err = batch_check(&batch->rules, codecs, batch->bytes, &checked);

    if (err && err != E_TOO_SLOW)
        add_record_errors(r, &batch->rules, &checked, batch->out);
    if (err)
        return err;
    batch->bytes = slice_of(checked.batch.p, checked.batch.len);
    batch->rules.recompress = checked.recompress;
    batch->checked = true;
    return E_OK;
}

static enum err recompress(struct heap *heap, struct codec_cache *codecs, struct produce_batch *batch)
{
    size_t max = (size_t)batch->rules.max_message_bytes;
    struct batch_view v;
    struct bytes other;
    enum err err = batch_view(batch->bytes, &v);

    bytes_init(&other, heap);
    if (!err) /* batch_check() has limited its decompressed size */
        err = batch_recompress(codecs, &v, batch->rules.codec, batch->level,
                               batch->rules.codec == CODEC_NONE ? max : INT32_MAX, &other);
    if (!err && other.len > max)
        err = E_MESSAGE_TOO_LARGE;
    if (err)
        bytes_drop(&other);
    else
        batch->recompressed = slice_of(heap_resize(heap, other.p, other.len), other.len);
    return err;
}

/* Checks a batch if it is unchecked, and recompresses it if necessary. E_TOO_SLOW: too expensive for the request's loop; the call may be
 * repeated. */
static enum err prepare_batch(struct request *r, struct codec_cache *codecs, struct produce_batch *batch,
                              bool has_capacity)
{
    struct node *node = r->net->node;
    enum err err = batch->checked ? E_OK : check_batch(r, codecs, batch);

    if (err || !batch->rules.recompress)
        return err;
    return has_capacity ? recompress(node->heap, codecs, batch) : E_TOO_SLOW;
}

static void prepare_on_unpacker(struct unpack_job *job, struct codec_cache *codecs)
{
    struct produce_batches *b = container_of(job, struct produce_batches, job);
    struct request *r = b->request;
    uint64_t spent_max =
        codec_spent(codecs) + at_most(LONG_BYTES_ANY + UNPACKED_PER_BYTE * r->frame.len, LONG_BYTES_MAX);
    size_t results = 0;
    bool used_up = atomic_load(&b->gone);

    for (struct produce_batch *batch = b->first; batch; batch = batch->next) {
        if (batch->err || (batch->checked && !batch->rules.recompress))
            continue;
        if (used_up) {
            batch->err = E_REQUEST_TIMED_OUT;
            batch->out->error_message =
                SLICE("The request has too much data to decompress; send this batch again");
            continue;
        }
        batch->err = prepare_batch(r, codecs, batch, true);
        results += batch->recompressed.len;
        used_up = codec_spent(codecs) > spent_max || results > RESULTS_BYTES_ANY + r->frame.len ||
                  unpack_job_spent(job) > LONG_NS;
    }
    unpacker_count_results(job->unpacker, (int64_t)results);
}

static void on_unpacker_done(struct msg *call)
{
    struct unpack_job *job = container_of(call, struct unpack_job, pooled.call);
    struct produce_batches *b = container_of(job, struct produce_batches, job);

    b->request->on_close = NULL;
    b->done(b);
    request_resume_connection(b->request, job->took_ns);
}

static void on_connection_closed(struct request *r)
{
    struct produce_batches *b = r->state;

    atomic_store(&b->gone, true);
}

/* Prepares the batches on the request's loop. Returns false if that is too expensive. All results are freed then, because the unpacker may
 * wait for their memory before it runs this request. */
static bool try_prepare_here(struct produce_batches *b)
{
    struct request *r = b->request;
    struct unpacker *unpacker = r->net->node->unpacker;
    enum err err = E_OK;

    codec_short_begin(r->net->codecs, r->net->loop,
                      at_most(UNPACKED_PER_BYTE * r->frame.len, SHORT_BYTES_MAX));
    for (struct produce_batch *batch = b->first; batch && err != E_TOO_SLOW; batch = batch->next) {
        err = prepare_batch(r, r->net->codecs, batch,
                            !batch->rules.recompress || unpacker_has_capacity(unpacker));
        batch->err = err == E_TOO_SLOW ? E_OK : err;
        if (batch->recompressed.p)
            unpacker_count_results(unpacker, (int64_t)batch->recompressed.len);
    }
    codec_short_end(r->net->codecs);
    for (struct produce_batch *batch = b->first; batch && err == E_TOO_SLOW; batch = batch->next)
        produce_batch_drop(r, batch);
    return err != E_TOO_SLOW;
}

void produce_batches_check(struct produce_batches *b)
{
    struct request *r = b->request;

    if (!b->first || try_prepare_here(b)) {
        b->done(b);
        return;
    }
    r->state = b;
    r->on_close = on_connection_closed;
    request_pause_connection(r);
    b->job = (struct unpack_job){.user = request_user_hash(r)};
    unpacker_call(r->net->loop, r->net->node->unpacker, &b->job, prepare_on_unpacker, on_unpacker_done);
}

void produce_batches_add(struct produce_batches *b, struct produce_batch *batch)
{
    if (b->last)
        b->last->next = batch;
    else
        b->first = batch;
    b->last = batch;
}

void produce_batch_drop(const struct request *r, struct produce_batch *batch)
{
    if (!batch->recompressed.p)
        return;
    unpacker_count_results(r->net->node->unpacker, -(int64_t)batch->recompressed.len);
    heap_free(r->net->node->heap, batch->recompressed.p);
    batch->recompressed = SLICE_NULL;
}
