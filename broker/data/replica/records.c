#include "broker/data/replica/records.h"
#include "base/call.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/sources/source.h"
#include "log/damage/gaps.h"
#include "log/retention.h"

/* ---- sources ---- */

static const struct record_source *const SOURCES[] = {
#define SOURCE(name) &name,
#include "broker/data/replica/sources/sources.def"
#undef SOURCE
};
enum { N_SOURCES = sizeof(SOURCES) / sizeof(*SOURCES), LOCAL = N_SOURCES - 1 };

/* Returns the index of the source that serves `offset`, which is the last source that starts at or before it.
 * If there is none, returns the local log, which reports the offset as out of range. */
static int source_of(const struct partition *p, int64_t offset)
{
    for (int i = LOCAL; i >= 0; i--)
        if (SOURCES[i]->start(p) <= offset)
            return i;
    return LOCAL;
}

/* For a tiered topic the result is an estimate, because the ages of the tiered records are in the bucket.
 * Once retention has moved the partition's start, the records span about one retention period. So a record's
 * position between the start and the end then stands in for its age. */
int partition_retention_used(const struct partition *p, int64_t offset, int64_t age_ms, int64_t now_ms)
{
    const struct log_config *c = log_settings(p->log);
    const int64_t start = partition_start(p);
    const int64_t end = partition_end(p);
    const int64_t from = max(offset, start);
    const bool has_limit = c->retention_ms >= 0 || c->retention_bytes >= 0;

    if (!c->tiered)
        return log_retention_used(p->log, offset, now_ms);
    if (!c->cleanup_delete || !has_limit)
        return 0;
    if (start > 0 && from < partition_local_start(p))
        return retention_thousandths(end - from, end - start);
    return retention_thousandths(age_ms, c->retention_ms);
}

/* ---- waiting ---- */

static void begin_wait(struct record_reader *r)
{
    ASSERT(!r->is_pending);
    r->is_pending = true;
    r->err = E_OK;
    r->job = (struct read_job){.canceled = &r->is_canceled};
    r->unpack.user = r->user;
}

static void end_wait(struct record_reader *r, void (*then)(struct record_reader *r))
{
    ASSERT(r->is_pending);
    r->is_pending = false;
    then(r); /* may free the reader */
}

/* Returns the reader whose job has ended with `call`, and turns the job's result into record_reader.err. */
static struct record_reader *take_read_result(struct msg *call)
{
    struct record_reader *r = container_of(call, struct record_reader, job.pool.call);

    if (r->job.err == E_CANCELED)
        r->err = E_REQUEST_TIMED_OUT;
    else
        r->err = r->job.err ? E_KAFKA_STORAGE_ERROR : E_OK;
    return r;
}

static void on_ready(struct msg *call)
{
    struct record_reader *r = take_read_result(call);

    end_wait(r, r->resume);
}

static enum err await_log(struct record_reader *r, const struct partition_id *id)
{
    begin_wait(r);
    partition_prepare(r->owner->partitions, id, FOR_READING,
                      call_begin(r->owner->loop, &r->job.pool.call, on_ready));
    return E_PENDING;
}

static bool is_too_late(const struct record_reader *r, struct loop *loop)
{
    if (atomic_load(&r->is_canceled))
        return true;
    return r->deadline && loop_now(loop) > r->deadline;
}

static enum err await_source(struct record_reader *r, const struct partition *p)
{
    if (is_too_late(r, r->owner->loop))
        return E_REQUEST_TIMED_OUT;
    begin_wait(r);
    r->source->await(p, call_begin(r->owner->loop, &r->job.pool.call, on_ready));
    return E_PENDING;
}

static struct read_terms terms_of(const struct record_reader *r)
{
    return (struct read_terms){.user = r->user, .gives_up = r->deadline != 0};
}

/* Takes the result `err` of a source. If the source lacks something, starts to get that and returns
 * E_PENDING: a download, the log itself, or the bytes `cold` from the disk. */
static enum err await_if_needed(struct record_reader *r, const struct partition *p, enum err err,
                                struct log_range *cold)
{
    if (err == E_REMOTE)
        return await_source(r, p);
    if (err == E_PENDING)
        return await_log(r, &p->id);
    if (err != E_COLD)
        return err;
    begin_wait(r);
    read_job_start(&r->job, r->owner->loop, cold, on_ready);
    log_range_drop(cold);
    return E_PENDING;
}

bool records_are_pending(const struct record_reader *r)
{
    return r->is_pending;
}

enum err records_await_partition(struct record_reader *r, const struct partition_id *id)
{
    if (partition_is_ready(r->owner->partitions, id, FOR_READING))
        return E_OK;
    return await_log(r, id);
}

/* ---- finding records by offset ---- */

/* A log that is lent can still be read at its end, so the creation of a partition's first files delays no
 * fetch. */
bool records_are_ready(const struct partition *p, int64_t offset)
{
    return !log_is_lent(p->log) || offset == log_end(p->log);
}

bool records_may_be_lost(const struct partition *p, int64_t offset, bool is_for_consumer)
{
    return source_of(p, offset) == LOCAL &&
           log_may_have_lost(p->log, offset, is_for_consumer && partition_holds_back_readers(p));
}

/* Asks the source of `offset` for the batches. If compaction has left none in that source, goes on at the
 * start of the next source. Sets *source to the source that has given the result. */
static enum err find_in_sources(const struct partition *p, struct read_terms terms, int64_t offset,
                                const struct log_limits *limits, struct log_range *out,
                                const struct record_source **source)
{
    *out = (struct log_range){.base_offset = -1};
    for (int i = source_of(p, offset);; offset = SOURCES[++i]->start(p)) {
        const enum err err = SOURCES[i]->find(p, &terms, offset, limits, out);

        *source = SOURCES[i];
        if (err != E_EOF || i == LOCAL)
            return err;
    }
}

enum err records_try_find(const struct partition *p, uint64_t user, int64_t offset,
                          const struct log_limits *limits, struct log_range *out)
{
    const struct record_source *source;

    return find_in_sources(p, (struct read_terms){.user = user}, offset, limits, out, &source);
}

enum err records_find(struct record_reader *r, const struct partition *p, int64_t offset,
                      const struct log_limits *limits)
{
    ASSERT(!r->is_pending && !r->range.file);
    const enum err err = find_in_sources(p, terms_of(r), offset, limits, &r->range, &r->source);

    if (err == E_PENDING && r->has_others_waiting)
        return E_LENT;
    return await_if_needed(r, p, err, &r->range);
}

/* ---- reading them on the loop ---- */

static bool begins_with_good_batch(struct slice batches)
{
    struct batch_view first;

    return batch_view(batches, &first) == E_OK && batch_crc_ok(&first);
}

enum err records_copy(struct record_reader *r, const struct partition *p, struct bytes *to)
{
    size_t got;

    ASSERT(r->range.file);
    to->len = 0;

    enum err err = file_peek(r->range.file, r->range.at, bytes_more(to, r->range.len), r->range.len, &got);

    to->len = err ? 0 : batches_trim_partial(slice_of(to->p, got)).len;
    if (!err && !begins_with_good_batch(bytes_slice(to))) {
        r->source->note_bad_batch(p, &r->range);
        err = E_CORRUPT_MESSAGE;
    }
    err = await_if_needed(r, p, err, &r->range);
    log_range_drop(&r->range);
    return err;
}

enum err records_walk(struct record_reader *r, const struct partition *p, log_header_fn visit, void *arg)
{
    struct log_range cold = {0};

    ASSERT(r->range.file);
    const enum err err = r->source->walk(p, &r->range, visit, arg, &cold);

    log_range_drop(&r->range);
    return await_if_needed(r, p, err, &cold);
}

static enum err process_at_disk(struct read_job *job);
static void on_range_read(struct msg *call);
static void process_at_unpacker(struct unpack_job *job, struct codec_cache *codecs);
static void on_range_unpacked(struct msg *call);
static void end_processing(struct record_reader *r);
static void on_batch_read(struct msg *call);
static void search_at_unpacker(struct unpack_job *job, struct codec_cache *codecs);
static void on_batch_searched(struct msg *call);

/* ---- reading them in the pool ---- */

void records_process(struct record_reader *r, const struct partition *p, records_fn process,
                     void (*done)(struct record_reader *r))
{
    ASSERT(r->range.file);
    begin_wait(r);
    r->id = p->id;
    r->truncations = log_truncations(p->log);
    r->process = process;
    r->processed = done;
    r->job.read = r->decompresses ? NULL : process_at_disk;
    read_job_start(&r->job, r->owner->loop, &r->range, on_range_read);
}

/* Runs in the pool. Reads the range, shortens it to its intact batches, and passes these to the caller's
 * function. */
static enum err read_and_process(struct record_reader *r, struct codec_cache *codecs)
{
    struct heap *heap = r->owner->node->heap;
    struct slice all = slice_of(heap_resize(heap, NULL, r->range.len), 0);
    struct batch_view v;
    enum err err = file_read(r->range.file, r->range.at, all.p, r->range.len, &all.len);

    r->range.len = 0;
    for (struct slice rest = all; !err && !batch_next(&rest, &v) && batch_crc_ok(&v);)
        r->range.len += v.len;
    if (r->range.len > 0)
        r->process(r, slice_of(all.p, r->range.len), codecs);
    heap_free(heap, all.p);
    return err;
}

static enum err process_at_disk(struct read_job *job)
{
    return read_and_process(container_of(job, struct record_reader, job), NULL);
}

/* A reader that decompresses has only brought the range into the page cache so far. It goes to the unpacker
 * now, which a slow disk therefore doesn't hold up. */
static void on_range_read(struct msg *call)
{
    struct record_reader *r = take_read_result(call);

    if (!r->err && r->decompresses)
        unpacker_call(r->owner->loop, r->owner->node->unpacker, &r->unpack, process_at_unpacker,
                      on_range_unpacked);
    else
        end_processing(r);
}

static void process_at_unpacker(struct unpack_job *job, struct codec_cache *codecs)
{
    struct record_reader *r = container_of(job, struct record_reader, unpack);

    r->err = read_and_process(r, codecs) ? E_KAFKA_STORAGE_ERROR : E_OK;
}

static void on_range_unpacked(struct msg *call)
{
    end_processing(container_of(call, struct record_reader, unpack.pooled.call));
}

/* Notes for repair that the range's first batch is damaged, and returns the reader's error. But after a
 * truncation the pool may have read other bytes than were found, which is no damage. */
static enum err note_bad_first_batch(const struct record_reader *r)
{
    const struct partition *p = partition_find_loaded(r->owner->partitions, &r->id);

    if (!p || log_is_lent(p->log) || log_truncations(p->log) != r->truncations)
        return E_OFFSET_NOT_AVAILABLE;
    r->source->note_bad_batch(p, &r->range);
    return E_CORRUPT_MESSAGE;
}

static void end_processing(struct record_reader *r)
{
    if (!r->err && r->range.len == 0)
        r->err = note_bad_first_batch(r);
    if (r->err)
        log_range_drop(&r->range);
    end_wait(r, r->processed);
}

/* ---- finding a record by timestamp ---- */

/* Returns true if the record that the current source has found is the best result so far. */
static bool is_best_result(const struct record_reader *r, struct log_at found)
{
    if (r->n_searched == 0 || r->best.offset < 0)
        return true;
    return found.offset >= 0 && found.timestamp > r->best.timestamp;
}

/* Continues the search in the sources, the oldest first, and puts the result into r->best. The first source
 * with a match has the result. Only a search for the largest timestamp has to ask all sources. */
static enum err search_sources(struct record_reader *r, const struct partition *p, int64_t timestamp,
                               int64_t up_to)
{
    const struct read_terms terms = terms_of(r);
    struct log_search *s = &r->search;

    /* Records may have moved from the log to a source that the search has passed. It then begins anew. */
    if (r->local_start != partition_local_start(p) && partition_start(p) < partition_local_start(p))
        records_end_search(r);
    r->local_start = partition_local_start(p);
    for (;; r->n_searched++) {
        if (s->phase == SEARCH_NEW)
            *s = (struct log_search){.timestamp = timestamp,
                                     .largest = timestamp == LARGEST_TIMESTAMP,
                                     .up_to = up_to,
                                     .short_on = r->owner->loop};
        r->source = SOURCES[r->n_searched];

        const enum err err = r->source->search(p, &terms, s);

        if (err)
            return err;
        if (is_best_result(r, s->found))
            r->best = s->found;

        const bool has_first_match = r->best.offset >= 0 && !s->largest;

        if (has_first_match || r->n_searched == LOCAL)
            return E_OK;
        s->phase = SEARCH_NEW;
    }
}

enum err records_search(struct record_reader *r, const struct partition *p, int64_t timestamp, int64_t up_to,
                        struct log_at *at)
{
    struct log_search *s = &r->search;

    if (r->err)
        return r->err;
    if (is_too_late(r, r->owner->loop))
        return E_REQUEST_TIMED_OUT;
    if (records_await_partition(r, &p->id))
        return E_PENDING;

    const enum err err = search_sources(r, p, timestamp, up_to);

    *at = err ? s->found : r->best;
    if (!s->batch.file)
        return await_if_needed(r, p, err, &s->cold);
    begin_wait(
        r); /* the source has found a batch that may have the record, and the pool searches that batch */
    read_job_start(&r->job, r->owner->loop, &s->batch, on_batch_read);
    return E_PENDING;
}

static void on_batch_read(struct msg *call)
{
    struct record_reader *r = take_read_result(call);

    if (r->err) {
        log_range_drop(&r->search.batch);
        end_wait(r, r->resume);
    } else {
        unpacker_call(r->owner->loop, r->owner->node->unpacker, &r->unpack, search_at_unpacker,
                      on_batch_searched);
    }
}

/* Runs in the pool. Looks for the timestamp among the records of one batch, which may need decompression. */
static void search_at_unpacker(struct unpack_job *job, struct codec_cache *codecs)
{
    struct record_reader *r = container_of(job, struct record_reader, unpack);

    if (is_too_late(r, job->pooled.loop))
        r->err = E_REQUEST_TIMED_OUT;
    else
        r->err = log_search_batch(&r->search, r->owner->node->heap, codecs);
    log_range_drop(&r->search.batch);
}

static void on_batch_searched(struct msg *call)
{
    struct record_reader *r = container_of(call, struct record_reader, unpack.pooled.call);

    end_wait(r, r->resume);
}

void records_end_search(struct record_reader *r)
{
    ASSERT(!r->is_pending);
    r->search.phase = SEARCH_NEW;
    r->n_searched = 0;
    r->err = E_OK;
}
