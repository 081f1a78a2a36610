#include "bucket/restore/run_reader.h"
#include "bucket/format/encoding.h"
#include "bucket/store/jobs.h"
#include <stdlib.h>

/* One request reads across a gap of up to this size, because that takes less time than another request. */
enum { SKIPPED_BYTES_MAX = 256 << 10 };

/* A "span" is runs that lie close to each other in one pack. Each span is one job, and usually one
 * request. */
struct span {
    const struct wanted_run *v;
    int n;
    struct span_result *result; /* NULL if the span isn't read yet, was skipped, or is already taken */
};

struct span_result {
    struct arena arena;
    struct bytes bytes;      /* the last download */
    struct run_result *runs; /* one for each run of the span */
};

struct spans {
    VECTOR(struct span);
    struct run_reader *reader;
};

/* ---- the order of the requests ---- */

/* A run's rank is the time of its pack, so that the runs of one pack come together. But an owner's runs must
 * keep their order, even though the clocks of its successive leaders differ. So within an owner the rank
 * always rises. An absurd time is ignored, so that the rank can't overflow. */
void run_reader_add(struct run_reader *reader, struct heap *heap, struct wanted_run wanted)
{
    const struct wanted_run *last = reader->n > 0 ? &reader->v[reader->n - 1] : NULL;
    const int64_t ms = wanted.run->index.id.stamp.ms;
    const int64_t last_rank = last && last->owner == wanted.owner ? last->rank : -1;

    if (wanted.run->bytes == 0)
        return;
    wanted.rank = ms > last_rank && ms < INT64_MAX / 2 ? ms : last_rank + 1;
    *vector_add(heap, reader) = wanted;
    reader->bytes += wanted.run->bytes;
}

/* Orders runs by rank, then by pack, and then by their position in the pack. */
static int compare_runs(const void *left, const void *right)
{
    const struct wanted_run *a = left, *b = right;
    const struct object_ref *x = &a->run->index, *y = &b->run->index;

    if (a->rank != b->rank)
        return COMPARE(a->rank, b->rank);
    if (x->id.random != y->id.random)
        return COMPARE(x->id.random, y->id.random);
    return COMPARE(x->at, y->at);
}

/* run_at() and run_end_at() return the positions in the pack at which a run's batches begin, and at which its
 * index ends. */
static int64_t run_at(const struct run *run)
{
    return (int64_t)run->index.at - run->bytes;
}

static int64_t run_end_at(const struct run *run)
{
    return (int64_t)run->index.at + run->index.len;
}

static bool follows_closely(const struct run *a, const struct run *b)
{
    return object_id_eq(&a->index.id, &b->index.id) && run_at(b) >= run_end_at(a) &&
           run_at(b) - run_end_at(a) <= SKIPPED_BYTES_MAX;
}

/* Sorts the reader's runs into the order of the downloads, and divides them into spans. */
static void plan_spans(struct spans *spans, struct heap *heap)
{
    const struct run_reader *reader = spans->reader;

    if (reader->n > 1)
        qsort(reader->v, (size_t)reader->n, sizeof(*reader->v), compare_runs);
    for (int i = 0; i < reader->n; i++) {
        if (i == 0 || !follows_closely(reader->v[i - 1].run, reader->v[i].run))
            *vector_add(heap, spans) = (struct span){.v = &reader->v[i]};
        spans->v[spans->n - 1].n++;
    }
}

static size_t bytes_of_span(const void *spans, int i)
{
    enum { OVERHEAD_BYTES = 16 << 10 }; /* so that tiny spans, too, hold bounded memory */
    const struct span *s = &((const struct spans *)spans)->v[i];

    return (size_t)(run_end_at(s->v[s->n - 1].run) - run_at(s->v[0].run)) + OVERHEAD_BYTES;
}

/* ---- a span ---- */

/* Returns false if the caller has given up all owners of the span's runs. */
static bool is_wanted(const struct run_reader *reader, const struct span *s)
{
    for (int i = 0; i < s->n; i++)
        if (!reader->is_given_up || !reader->is_given_up(s->v[i].owner))
            return true;
    return false;
}

/* Reads all runs of the span with one request. Any damage fails the whole request. */
static enum err read_together(struct bucket_call *c, const struct span *s)
{
    struct span_result *result = s->result;
    struct run *runs = arena_array(&result->arena, struct run, s->n);
    struct slice *batches = arena_array(&result->arena, struct slice, s->n);

    for (int i = 0; i < s->n; i++)
        runs[i] = *s->v[i].run;
    const enum err err = runs_read(c, runs, s->n, &result->bytes, batches);
    for (int i = 0; i < s->n && !err; i++)
        result->runs[i].batches = batches[i];
    return err;
}

/* If `err` says that an object is lost, notes in *out that the `offsets` are lost, and returns E_OK. Any
 * other `err` is returned as it is. */
static enum err note_if_lost(const struct bucket_call *c, enum err err, struct offset_range offsets,
                             struct arena *a, struct run_result *out)
{
    if (!object_is_lost(err))
        return err;
    out->loss = err;
    out->why = arena_str(a, SLICE(c->why));
    *vector_add(a, &out->lost) = offsets;
    return E_OK;
}

/* Reads a damaged run block by block, and keeps the intact blocks. */
static enum err read_blocks(struct bucket_call *c, const struct run *run, struct span_result *span,
                            struct run_result *out)
{
    struct bytes intact = {.heap = c->heap};
    struct arena *a = &span->arena;
    struct run_index index;
    enum err err = note_if_lost(c, run_read_index(c, run, a, &index),
                                (struct offset_range){run->first, run->end}, a, out);

    for (int i = 0; i < index.blocks.n && !err; i++) {
        const struct run_block *b = &index.blocks.v[i];
        const enum err block_err = run_read_blocks(c, b, 1, &span->bytes);

        if (!block_err)
            bytes_add(&intact, span->bytes.p, span->bytes.len);
        err = note_if_lost(c, block_err, (struct offset_range){b->first, b->end}, a, out);
    }
    out->batches = intact.len > 0 ? arena_copy(a, bytes_slice(&intact)) : SLICE("");
    bytes_drop(&intact);
    return err;
}

/* Reads the runs of a damaged span one at a time, so that the damage costs only the blocks that it touches.
 * If the whole pack is lost, no run needs a request of its own. */
static enum err read_one_by_one(struct bucket_call *c, const struct span *s)
{
    struct span_result *result = s->result;
    const enum err pack_err = object_check_exists(c, &s->v[0].run->index.id);
    enum err err = E_OK;

    bytes_drop(&result->bytes);
    for (int i = 0; i < s->n && !err; i++) {
        const struct run *run = s->v[i].run;
        struct run_result *out = &result->runs[i];
        struct slice batches = SLICE_NULL;

        *out = (struct run_result){.batches = SLICE(""), .lacks_pack = pack_err != E_OK};
        err = pack_err;
        if (!err)
            err = runs_read(c, run, 1, &result->bytes, &batches);
        if (!err)
            out->batches = arena_copy(&result->arena, batches);
        else if (err == E_CORRUPT_MESSAGE && !pack_err && run->bytes > BLOCK_BYTES)
            err = read_blocks(c, run, result, out);
        else
            err = note_if_lost(c, err, (struct offset_range){run->first, run->end}, &result->arena, out);
    }
    bytes_drop(&result->bytes);
    return err;
}

static enum err read_span(struct bucket_call *c, void *state, int i)
{
    const struct spans *spans = state;
    struct span *s = &spans->v[i];

    if (!is_wanted(spans->reader, s))
        return E_OK;
    s->result = heap_alloc(c->heap, sizeof(*s->result));
    s->result->bytes.heap = c->heap;
    arena_init(&s->result->arena, c->heap, SIZE_MAX);
    s->result->runs = arena_array(&s->result->arena, *s->result->runs, s->n);
    const enum err err = read_together(c, s);
    if (object_is_lost(err))
        return read_one_by_one(c, s);
    return err;
}

static void drop_result(struct heap *heap, struct span *s)
{
    if (!s->result)
        return;
    arena_drop(&s->result->arena);
    bytes_drop(&s->result->bytes);
    heap_free(heap, s->result);
    s->result = NULL;
}

static enum err take_span(struct bucket_call *c, void *state, int i)
{
    const struct spans *spans = state;
    struct span *s = &spans->v[i];
    enum err err = E_OK;

    for (int k = 0; k < s->n && s->result && !err; k++)
        err = spans->reader->take(spans->reader, &s->v[k], &s->result->runs[k]);
    drop_result(c->heap, s);
    return err;
}

enum err run_reader_read(struct run_reader *reader, struct bucket_call *c)
{
    struct spans spans = {.reader = reader};

    plan_spans(&spans, c->heap);
    const enum err err = bucket_run_jobs(c, &(struct bucket_jobs){.n = spans.n,
                                                                  .at_once = BUCKET_JOBS_AT_ONCE_MAX,
                                                                  .job = read_span,
                                                                  .state = &spans,
                                                                  .take = take_span,
                                                                  .bytes_of = bytes_of_span});
    each (span, spans)
        drop_result(c->heap, span);
    vector_drop(c->heap, &spans);
    run_reader_drop(reader, c->heap);
    return err;
}

void run_reader_drop(struct run_reader *reader, struct heap *heap)
{
    vector_drop(heap, reader);
    reader->bytes = 0;
}
