#include "broker/api/records/produce_batches.h"
#include "broker/node/node.h"
#include "broker/services/registry/validation/subject_cache.h"
#include "proto/recompress.h"
#include "proto/wire.h"

/* The request's loop decompresses at most UNPACKED_PER_BYTE bytes for each byte of a request, up to
 * SHORT_BYTES_MAX. So many small requests cost the loop no more than a large one. */
enum { UNPACKED_PER_BYTE = 64, SHORT_BYTES_MAX = 2 << 20 };
/* The limits for one request in the unpacker. */
enum {
    LONG_BYTES_ANY = 32 << 20,  /* bytes to decompress, in addition to UNPACKED_PER_BYTE */
    LONG_BYTES_MAX = 256 << 20, /* bytes to decompress, however large the request is */
    LONG_NS = 1000000000,
    RESULTS_BYTES_ANY = 16 << 20 /* by how much the recompressed batches may exceed the request's size */
};

/* The schema registry's subjects for the keys and the values of one topic in a request. */
struct topic_subjects {
    struct topic_subjects *next;
    struct uuid topic_id;
    struct subject_use *uses[RECORD_FIELDS]; /* NULL if that field isn't checked */
    bool is_refreshed;
};

static void finish_or_ask_registry(struct produce_batches *b);

static bool is_schema_fault(const struct batch_fault *f)
{
    return f->what == FAULT_KEY_SCHEMA || f->what == FAULT_VALUE_SCHEMA;
}

/* Tells the producer which records of its batch are invalid, and why (KIP-467). */
static void add_record_errors(struct request *r, const struct batch_rules *rules,
                              const struct batch_checked *checked,
                              struct ProduceResponse_PartitionProduceResponse *out)
{
    int n = min(checked->faults_n, BATCH_FAULTS_MAX);

    PROTO_ARRAY_NEW(&r->arena, ProduceResponse_BatchIndexAndErrorMessage, out->record_errors, n);
    for (int i = 0; i < n; i++) {
        struct bytes text;
        bytes_init(&text, r->arena.heap);
        batch_fault_text(rules, &checked->faults[i], &text);
        out->record_errors.v[i].batch_index = checked->faults[i].index;
        out->record_errors.v[i].batch_index_error_message = arena_copy(&r->arena, bytes_slice(&text));
        bytes_drop(&text);
    }
}

/* Returns a message for a fault that batch_check() reports by an error code alone, or NULL if the code says
 * enough. The first message has the words of Java's own text for the code, because applications match them. */
static const char *why_refused(struct request *r, const struct produce_batch *batch, enum err err)
{
    const int32_t max = batch->rules.max_message_bytes;

    if (err == E_MESSAGE_TOO_LARGE && batch->bytes.len > (size_t)max)
        return arena_printf(&r->arena,
                            "The batch is larger than the max message size the server will accept: it has "
                            "%zu bytes, but the topic's max.message.bytes is %d",
                            batch->bytes.len, max);
    if (err == E_MESSAGE_TOO_LARGE)
        return "The batch is too large when it is decompressed; send smaller batches";
    return err == E_INVALID_RECORD ? "A record of the batch doesn't follow the format" : NULL;
}

/* Writes into the response why a batch is invalid, and returns the error for the producer. A schema id that
 * the cache lacks isn't refused yet, because the cache may be behind: the batch then waits for the
 * registry. */
static enum err refuse_batch(struct request *r, struct produce_batch *batch,
                             const struct batch_checked *checked, enum err err)
{
    for (int i = 0; i < checked->faults_n && i < BATCH_FAULTS_MAX; i++) {
        const struct batch_fault *f = &checked->faults[i];
        char id[GUID_TEXT_LEN + 1];

        if (!is_schema_fault(f) || schema_id_is_none(f->schema))
            continue;
        if (!batch->subjects->is_refreshed) {
            batch->awaits_registry = true;
            return err;
        }

        const char *problem = subject_use_problem(
            batch->subjects->uses[f->what == FAULT_KEY_SCHEMA ? RECORD_KEY : RECORD_VALUE]);

        if (problem) {
            const char *text = arena_printf(&r->arena, "The schema id %s can't be checked now. %s",
                                            schema_id_text(f->schema, id), problem);

            batch->out->error_message = SLICE(text);
            return E_NOT_ENOUGH_REPLICAS; /* producers retry it, and know that nothing was written */
        }
    }
    add_record_errors(r, &batch->rules, checked, batch->out);
    if (checked->faults_n > 0) /* many clients show only this message */
        batch->out->error_message = batch->out->record_errors.v[0].batch_index_error_message;
    else
        batch->out->error_message =
            refusal_message(err, checked->why ? checked->why : why_refused(r, batch, err));
    return err;
}

/* Validates a batch, and decides whether and with which codec it must be recompressed. */
static enum err check_batch(struct request *r, struct codec_cache *codecs, struct produce_batch *batch)
{
    struct batch_checked checked;
    enum err err = batch_check(&batch->rules, codecs, batch->bytes, &checked);

    if (err == E_TOO_SLOW)
        return err;
    if (err)
        return refuse_batch(r, batch, &checked, err);
    batch->bytes = slice_of(checked.batch.p, checked.batch.len);
    if (!batch->rules.recompress) { /* the topic keeps the producer's codec */
        batch->rules.codec = batch_codec(&checked.batch);
        batch->level = INT32_MIN;
    }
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
    if (err == E_MESSAGE_TOO_LARGE)
        batch->out->error_message = SLICE(
            "With the topic's compression.type, the batch is larger than the topic's max.message.bytes");
    if (err)
        bytes_drop(&other);
    else
        batch->recompressed = slice_of(heap_resize(heap, other.p, other.len), other.len);
    return err;
}

/* Checks a batch if it is unchecked, and recompresses it if necessary. Returns E_TOO_SLOW if that is too
 * expensive for the request's loop, or if the unpacker has no memory for the result. The call may then be
 * repeated. */
static enum err prepare_batch(struct request *r, struct codec_cache *codecs, struct produce_batch *batch,
                              bool has_capacity)
{
    struct node *node = r->net->node;
    enum err err = batch->checked ? E_OK : check_batch(r, codecs, batch);

    if (err || !batch->rules.recompress)
        return err;
    if (!has_capacity)
        return E_TOO_SLOW;
    return recompress(node->heap, codecs, batch);
}

/* Prepares the remaining batches in the thread pool, until the request has used up one of its limits. */
static void prepare_on_unpacker(struct unpack_job *job, struct codec_cache *codecs)
{
    struct produce_batches *b = container_of(job, struct produce_batches, job);
    struct request *r = b->request;
    uint64_t spent_max =
        codec_spent(codecs) + min(LONG_BYTES_ANY + UNPACKED_PER_BYTE * r->frame.len, (size_t)LONG_BYTES_MAX);
    size_t results = 0;
    bool used_up = atomic_load(&b->gone);

    for (struct produce_batch *batch = b->first; batch; batch = batch->next) {
        const bool is_prepared = batch->checked && !batch->rules.recompress;

        if (batch->err || is_prepared)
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

    b->unpacker_ns += job->took_ns;
    finish_or_ask_registry(b);
}

static void on_connection_closed(struct request *r)
{
    struct produce_batches *b = r->state;

    atomic_store(&b->gone, true);
}

static void pause_connection(struct produce_batches *b)
{
    if (b->has_paused)
        return;
    b->has_paused = true;
    b->request->state = b;
    b->request->on_close = on_connection_closed;
    request_pause_connection(b->request);
}

/* Prepares the batches on the request's loop. Returns false if that is too expensive. All results are freed
 * then, because the unpacker may wait for their memory before it runs this request. */
static bool try_prepare_here(struct produce_batches *b)
{
    struct request *r = b->request;
    struct unpacker *unpacker = r->net->node->unpacker;
    enum err err = E_OK;

    codec_short_begin(r->net->codecs, r->net->loop,
                      min(UNPACKED_PER_BYTE * r->frame.len, (size_t)SHORT_BYTES_MAX));
    for (struct produce_batch *batch = b->first; batch && err != E_TOO_SLOW; batch = batch->next) {
        if (batch->err)
            continue;
        err = prepare_batch(r, r->net->codecs, batch, unpacker_has_capacity(unpacker));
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
        finish_or_ask_registry(b);
        return;
    }
    pause_connection(b);
    b->job = (struct unpack_job){.user = request_user_hash(r)};
    unpacker_call(r->net->loop, r->net->node->unpacker, &b->job, prepare_on_unpacker, on_unpacker_done);
}

static void on_subjects_refreshed(struct msg *call)
{
    struct produce_batches *b = container_of(call, struct produce_batches, refreshed);

    request_enter_phase(b->request, TIME_LOCAL);
    produce_batches_check(b);
}

/* Refreshes the subjects of the batches that have an unknown schema id, and then checks these batches again.
 * Both subjects of a topic are refreshed, because the fault of a key hides the fault of its value. */
static void ask_registry(struct produce_batches *b)
{
    struct request *r = b->request;
    struct call_group *g = call_group_new(r->net->node->heap, r->net->loop,
                                          call_begin(r->net->loop, &b->refreshed, on_subjects_refreshed));

    pause_connection(b);
    request_enter_phase(r, TIME_REMOTE);
    for (struct produce_batch *batch = b->first; batch; batch = batch->next) {
        produce_batch_drop(r, batch); /* the unpacker may wait for that memory */
        if (!batch->awaits_registry)
            continue;
        for (int f = 0; f < RECORD_FIELDS; f++)
            if (batch->subjects->uses[f] && !batch->subjects->is_refreshed)
                subject_refresh(batch->subjects->uses[f], call_group_add(g, NULL));
        batch->subjects->is_refreshed = true;
        batch->awaits_registry = false;
        batch->err = E_OK;
    }
    call_group_close(g);
}

/* If a producer's first batch was refused because the registry couldn't be asked, its later batches must not
 * overtake that batch. Gives such a later batch an error after which the producer retries. */
static void postpone_if_overtaking(struct request *r, struct produce_batch *batch)
{
    const struct partition_id partition = {batch->subjects->topic_id, batch->out->index};
    struct batch_view head;

    if (batch_head(batch->bytes, &head) != E_OK)
        return;
    const bool keeps_order = subject_cache_keeps_order(
        r->net->subjects, &partition, &head, batch->err == E_NOT_ENOUGH_REPLICAS, request_user_hash(r));

    if (keeps_order || batch->err)
        return;
    produce_batch_drop(r, batch);
    batch->err = E_NOT_ENOUGH_REPLICAS;
    batch->out->error_message =
        SLICE("The schema ids of the producer's first batch couldn't be checked. It has to come first");
}

/* Runs when all batches have been checked. Reports the results, unless a batch must wait for the registry. */
static void finish_or_ask_registry(struct produce_batches *b)
{
    for (const struct produce_batch *batch = b->first; batch && b->subjects; batch = batch->next)
        if (batch->awaits_registry) {
            ask_registry(b);
            return;
        }
    for (struct produce_batch *batch = b->first; batch && b->subjects; batch = batch->next)
        if (batch->subjects)
            postpone_if_overtaking(b->request, batch);
    for (struct topic_subjects *t = b->subjects; t; t = t->next)
        for (int f = 0; f < RECORD_FIELDS; f++)
            if (t->uses[f])
                subject_use_end(t->uses[f]);
    b->request->on_close = NULL;
    b->done(b);
    if (b->has_paused)
        request_resume_connection(b->request, b->unpacker_ns);
}

void produce_batch_require_schemas(struct produce_batches *b, struct produce_batch *batch,
                                   const struct image_topic *topic, const bool fields[RECORD_FIELDS])
{
    struct request *r = b->request;
    struct topic_subjects *t = b->subjects;

    if (!t || !uuid_eq(t->topic_id, topic->id)) {
        t = arena_alloc(&r->arena, sizeof(*t));
        *t = (struct topic_subjects){.next = b->subjects, .topic_id = topic->id};
        b->subjects = t;
        for (int f = 0; f < RECORD_FIELDS; f++)
            if (fields[f])
                t->uses[f] =
                    subject_use_begin(r->net->subjects, topic->name, f, request_user_hash(r), &r->arena);
    }
    batch->subjects = t;
    for (int f = 0; f < RECORD_FIELDS; f++)
        batch->rules.schemas[f] = t->uses[f] ? &t->uses[f]->ids : NULL;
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
