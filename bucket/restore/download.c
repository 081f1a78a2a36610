/* Reads the runs of many partitions, in about the order in which they were written. So the runs of one pack take one request, however
 * many and small they are. It works in waves: while the batches of one are handed on, the next is read. */
#include "bucket/restore/internal.h"
#include <stdlib.h>

enum { WAVE_BYTES = 48 << 20, WAVE_SPANS = 8 * JOBS_MAX, SKIPPED_BYTES_MAX = 256 << 10 };

/* Runs that lie close to each other in one pack. */
struct span {
    const struct wanted_run *v;
    int n;
    struct bucket_call call;
    enum err err;
    struct bytes bytes;
    struct slice *batches; /* of each run */
};

struct wave {
    VECTOR(struct span);
};

struct waves {
    struct download *download;
    struct wave ready, next;
};

static int64_t run_at(const struct run *run)
{
    return (int64_t)run->index.at - run->bytes;
}

static int64_t run_end_at(const struct run *run)
{
    return (int64_t)run->index.at + run->index.len;
}

/* A run's rank is the time of its pack, but it never falls within a partition: the leaders' clocks differ. */
void download_add(struct download *d, struct restored_partition *p, const struct runs *runs, int64_t from)
{
    int64_t rank = -1, end = 0, hole_end = 0;

    for (int i = 0; i < runs->n; i++) {
        struct run *run = &runs->v[i];
        const int64_t ms = run->index.id.stamp.ms;

        hole_end = i > 0 && run->first > end ? run->first : hole_end;
        end = run->end > end ? run->end : end;
        if (run->end <= from || run->bytes == 0)
            continue;
        rank = ms > rank && ms < INT64_MAX / 2 ? ms : rank + 1;
        *vector_add(d->restore->heap, d) = (struct wanted_run){run, p, rank, hole_end};
        d->bytes += run->bytes;
    }
}

static int compare_runs(const void *left, const void *right)
{
    const struct wanted_run *a = left, *b = right;

    if (a->rank != b->rank)
        return a->rank < b->rank ? -1 : 1;
    if (a->run->index.id.random != b->run->index.id.random)
        return a->run->index.id.random < b->run->index.id.random ? -1 : 1;
    return (a->run->index.at > b->run->index.at) - (a->run->index.at < b->run->index.at);
}

static bool follows_closely(const struct run *a, const struct run *b)
{
    return object_id_eq(&a->index.id, &b->index.id) && run_at(b) >= run_end_at(a) &&
           run_at(b) - run_end_at(a) <= SKIPPED_BYTES_MAX;
}

static void plan_wave(const struct download *d, int *at, struct wave *w)
{
    const struct restore *r = d->restore;

    for (int64_t bytes = 0; *at < d->n && bytes < WAVE_BYTES && w->n < WAVE_SPANS;) {
        if (has_failed(d->v[*at].partition->topic)) {
            ++*at;
            continue;
        }
        struct span *s = vector_add(r->heap, w);

        *s = (struct span){.v = &d->v[*at], .n = 1, .call = r->source, .bytes.heap = r->heap};
        while (*at + s->n < d->n && follows_closely(s->v[s->n - 1].run, s->v[s->n].run))
            s->n++;
        *at += s->n;
        bytes += run_end_at(s->v[s->n - 1].run) - run_at(s->v[0].run);
    }
}

static enum err find_lost_runs(const struct download *d, struct span *s)
{
    for (int i = 0; i < s->n; i++) {
        const enum err err = runs_read(&s->call, s->v[i].run, 1, &s->bytes, s->batches);

        if (object_is_lost(err))
            d->lose(s->v[i].run);
        else if (err)
            return err;
    }
    return E_OK;
}

static enum err read_span(const struct download *d, struct span *s)
{
    struct run *runs = heap_alloc(s->call.heap, (size_t)s->n * sizeof(*runs));

    for (int i = 0; i < s->n; i++)
        runs[i] = *s->v[i].run;
    s->batches = heap_alloc(s->call.heap, (size_t)s->n * sizeof(*s->batches));
    s->err = runs_read(&s->call, runs, s->n, &s->bytes, s->batches);
    heap_free(s->call.heap, runs);
    if (d->lose && object_is_lost(s->err))
        s->err = find_lost_runs(d, s);
    return object_is_lost(s->err) ? E_OK : s->err;
}

/* Lost offsets may have had a transaction's marker, and the producer's next marker must not count in its place. So producers get other
 * ids after each hole. What was open there stays open, and is aborted in the end. */
static int64_t new_producer_id(int64_t id, int64_t hole_end)
{
    enum { PRIME = 1000000007 }; /* below 2^30 */

    return (id ^ (hole_end % PRIME << 32)) | RESTORED_PRODUCER;
}

static void hand_on_run(struct download *d, const struct wanted_run *wanted, struct slice batches)
{
    struct restored_partition *p = wanted->partition;
    struct batch_view batch;

    while (!d->restore->err && !has_failed(p->topic) && batch_next(&batches, &batch) == E_OK) {
        if (batch.producer_id >= 0)
            batch_producer_id_set(&batch, new_producer_id(batch.producer_id, wanted->hole_end));
        if (batch.last_offset >= p->saved.start && batch.last_offset < p->saved.end)
            d->take(d, p, &batch);
    }
}

/* Reads the runs of a span again, one by one, so that damage fails only the topic that has it. */
static void hand_on_damaged_span(struct download *d, struct span *s)
{
    for (int i = 0; i < s->n && !d->restore->err; i++) {
        struct restored_topic *t = s->v[i].partition->topic;

        if (!has_failed(t) && restore_check_read(d->restore, t, &s->call,
                                                 runs_read(&s->call, s->v[i].run, 1, &s->bytes, s->batches)))
            hand_on_run(d, &s->v[i], s->batches[0]);
    }
}

/* Also after an error, to free it. */
static void hand_on_wave(struct download *d, struct wave *w)
{
    struct restore *r = d->restore;
    int64_t bytes = 0;

    for (int i = 0; i < w->n; i++) {
        struct span *s = &w->v[i];

        if (object_is_lost(s->err))
            hand_on_damaged_span(d, s);
        else
            restore_check_bucket(r, &s->call, s->err);
        for (int k = 0; k < s->n && !r->err; k++) {
            if (d->take && !s->err)
                hand_on_run(d, &s->v[k], s->batches[k]);
            bytes += s->v[k].run->bytes;
        }
        heap_free(r->heap, s->batches);
        bytes_drop(&s->bytes);
    }
    if (w->n > 0 && !r->err && (!d->flush || d->flush(d)))
        restore_count_bytes(r, bytes);
    vector_drop(r->heap, w);
}

static void work_on_waves(void *state, int job)
{
    struct waves *w = state;

    if (job == 0)
        hand_on_wave(w->download, &w->ready);
    else
        for (int i = job - 1; i < w->next.n && read_span(w->download, &w->next.v[i]) == E_OK; i += JOBS_MAX)
            ;
}

bool download_run(struct download *d)
{
    struct restore *r = d->restore;
    struct waves w = {.download = d};
    int at = 0;

    if (d->n > 1)
        qsort(d->v, (size_t)d->n, sizeof(*d->v), compare_runs);
    do {
        w.next = (struct wave){0};
        if (!r->err)
            plan_wave(d, &at, &w.next);
        restore_run_jobs(r, work_on_waves, &w, 1 + at_most(w.next.n, JOBS_MAX));
        w.ready = w.next;
    } while (w.ready.n > 0);
    vector_drop(r->heap, d);
    return !r->err;
}

/* A coordinator, too, gives up at a batch that it can't read. */
void download_each_record(struct download *d, const struct batch_view *batch, record_fn each)
{
    struct restore *r = d->restore;
    struct record_iter it;
    struct record record;
    enum err err;

    record_iter_open(&it, r->heap, r->codecs, batch, RECORD_BYTES_MAX);
    while (!(err = record_next(&it, &record)))
        each(d, batch, &record);
    record_iter_close(&it);
    if (err != E_EOF)
        restore_fail(r, err, "The point has an unreadable batch of groups or schemas, at offset %lld.",
                     (long long)batch->base_offset);
}
