#include "log/damage/samples.h"
#include "base/check.h"
#include "base/cover.h"
#include "log/log_internal.h"

enum { HEADS_AHEAD = 64 << 10 };

static void add_sample(struct log_samples *s, const struct log_sample *sample)
{
    if (sample->offsets.first < sample->offsets.end)
        *vector_add(s->task.view->env->heap, s) = *sample;
}

static enum err sample_batch(struct log_samples *s, struct segment *segment, struct offset_range run,
                             int64_t offset)
{
    struct log_sample sample = {.kind = SAMPLE_BATCH, .offsets = run};
    int64_t at;
    enum err err = segment_find(segment, offset, &at, &sample.batch);

    if (!err && sample.batch.base_offset < run.first)
        sample.offsets.first =
            sample.batch.base_offset > segment->log->start ? sample.batch.base_offset : segment->log->start;
    if (!err && sample.batch.base_offset < run.end)
        add_sample(s, &sample);
    return err == E_EOF ? E_OK : err;
}

/* Returns the offsets from `first` on that have the same leader epoch, as far as the segment's batches reach. */
static struct offset_range find_run(const struct segment *segment, int64_t first)
{
    const struct epochs *epochs = &segment->log->epochs;
    struct offset_range run = {first, segment->row.end};

    for (int i = epochs->n; i-- > 0 && epochs->v[i].start > first;)
        if (epochs->v[i].start < run.end)
            run.end = epochs->v[i].start;
    return run;
}

static enum err sample_first_inner_gap(struct log_samples *s, struct segment *segment, int64_t from)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_walk_open(&w, segment, HEADS_AHEAD);

    if (err)
        return err;
    while (!(err = segment_walk_head(&w, &v)) && v.base_offset <= from)
        from = v.last_offset < from ? from : v.last_offset + 1;
    if (!err)
        add_sample(s, &(struct log_sample){.kind = SAMPLE_GAP, .offsets = {from, v.base_offset}});
    segment_walk_close(&w);
    return err == E_EOF ? E_OK : err;
}

static uint32_t add_header(uint32_t crc, const struct batch_view *v)
{
    struct manifest_row row = {.headers_crc = crc};

    if (v->count > 0)
        manifest_row_add(&row, v);
    return row.headers_crc;
}

uint32_t sample_add_batches(uint32_t crc, struct slice batches, int64_t end)
{
    struct batch_view v;

    while (!batch_next(&batches, &v) && v.base_offset < end)
        crc = add_header(crc, &v);
    return crc;
}

bool log_knows_headers_crc(const struct log *log, struct offset_range offsets, uint32_t *crc)
{
    const struct segment *s = log_segment_at(log, offsets.first);

    if (!s || s->unscanned || s->row.compacted || s->base != offsets.first || s->row.end != offsets.end ||
        log_damage(log)->n > 0)
        return false;
    *crc = s->row.headers_crc;
    return true;
}

static enum err sample_headers(struct log_samples *s, struct segment *segment, struct offset_range offsets)
{
    struct log_sample *sample;
    struct segment_walk w;
    struct batch_view v;
    enum err err;

    offsets.end = offsets.end < s->headers.end ? offsets.end : s->headers.end;
    offsets.first = offsets.first > s->headers.first ? offsets.first : s->headers.first;
    if (log_is_verified(segment->log) && (segment->row.compacted || segment->row.end < offsets.end))
        return E_OK; /* compaction has changed its tail, so no other replica need have the same */
    if (offsets.first >= offsets.end)
        return E_OK;
    if (s->n == 0 || !s->is_compacted)
        add_sample(s, &(struct log_sample){.kind = SAMPLE_HEADERS, .offsets = offsets});
    sample = &s->v[s->n - 1];
    sample->offsets.end = offsets.end;
    if (log_knows_headers_crc(segment->log, sample->offsets, &sample->headers_crc))
        return E_OK;
    if ((err = segment_walk_to(&w, segment, offsets.first, HEADS_AHEAD)))
        return err;
    while (!(err = segment_walk_head(&w, &v)) && v.base_offset < offsets.end)
        if (v.last_offset >= offsets.first)
            sample->headers_crc = add_header(sample->headers_crc, &v);
    segment_walk_close(&w);
    return err == E_EOF ? E_OK : err;
}

static enum err sample_next_segment(struct log_task *task)
{
    struct log_samples *s = container_of(task, struct log_samples, task);
    const struct log *view = task->view;
    const uint32_t i = s->n_segments++;
    struct segment *segment = view->segments[i];
    struct offset_range run = {.first = segment->base > view->start ? segment->base : view->start};
    enum err err = E_OK;

    if (s->headers.end >= 0)
        return sample_headers(s, segment, (struct offset_range){run.first, log_segment_end(view, i)});
    if (s->only_offset >= 0)
        return sample_batch(s, segment, find_run(segment, s->only_offset), s->only_offset);
    if (segment->row.compacted && !task->config.cleanup_compact)
        err = sample_first_inner_gap(s, segment, run.first);
    for (; !err && run.first < segment->row.end; run.first = run.end) {
        run = find_run(segment, run.first);
        err = sample_batch(s, segment, run, run.first);
        if (!err)
            err = sample_batch(s, segment, run, run.end - 1);
    }
    add_sample(s, &(struct log_sample){.kind = SAMPLE_GAP, .offsets = {run.first, log_segment_end(view, i)}});
    return err;
}

static enum err choose_next_step(struct log_task *task, enum err err)
{
    struct log_samples *s = container_of(task, struct log_samples, task);

    if (err || task->canceled)
        return err ? err : E_CANCELED;
    if (task->view && s->n_segments < task->view->segments_n)
        return log_task_continue(task, sample_next_segment, choose_next_step);
    return E_OK;
}

static enum err begin_sampling(struct log_task *task, enum err err)
{
    const int64_t offset = container_of(task, struct log_samples, task)->only_offset;
    const struct log *log = task->log;

    if (err || task->canceled)
        return err ? err : E_CANCELED;
    if (offset < 0 && log->segments_n > 0)
        log_task_view(task, 0, log->segments_n);
    else if (offset >= log->start && offset < log->end)
        log_task_view(task, log_segment_number(log, log_segment_at(log, offset)), 1);
    return choose_next_step(task, E_OK);
}

void log_samples_init_at(struct log_samples *s, struct log *log, int64_t offset)
{
    *s = (struct log_samples){.only_offset = offset, .headers.end = -1};
    log_task_init(&s->task, log, "verifying", begin_sampling);
}

void log_samples_init(struct log_samples *s, struct log *log)
{
    log_samples_init_at(s, log, -1);
    if (log->start > 0)
        *vector_add(log->env->heap, s) = (struct log_sample){
            .kind = SAMPLE_START,
            .offsets = {0, log->start},
            .is_within_segment = log->segments_n > 0 && log->start > log->segments[0]->base};
}

void log_samples_init_headers(struct log_samples *s, struct log *log, struct offset_range offsets,
                              bool is_compacted)
{
    log_samples_init_at(s, log, -1);
    s->headers = offsets;
    s->is_compacted = is_compacted;
}

bool log_is_between_segments(const struct log *log, int64_t offset)
{
    const struct segment *s = log_segment_at(log, offset);

    return s && offset >= s->row.end && offset >= log->start && offset < log->end;
}

bool log_may_have_lost(const struct log *log, int64_t offset)
{
    return !log_is_verified(log) && !log_was_compacted(log) && !log->config->cleanup_compact &&
           log_is_between_segments(log, offset);
}

void log_note_difference(struct log *log, struct offset_range offsets)
{
    ASSERT(offsets.first < offsets.end);
    log->manifest.unverified = log->manifest.dirty = true;
    TRACE(log->env->io, log_differs, log->name, (long long)offsets.first, (long long)offsets.end - 1);
    if (!log_segment_at(log, offsets.first)) {
        struct segment *missing = segment_new(log, offsets.first, "");

        COVER(verification_finds_lost_first_segments);
        missing->row.end = log->segments_n > 0 ? log->segments[0]->base : log->end;
        log_segments_splice(log, 0, 0, &missing, 1);
    }
    log->start = offsets.first < log->start ? offsets.first : log->start;
    log_note_damage(log, offsets);
    log_assert_valid(log);
}
