#include "log/damage/samples.h"
#include "base/check.h"
#include "base/cover.h"
#include "log/log_internal.h"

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

    if (!err && sample.batch.base_offset < run.end)
        add_sample(s, &sample);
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

    for (int e = 0; !err && run.first < segment->row.end; run.first = run.end) {
        while (e < view->epochs.n && view->epochs.v[e].start <= run.first)
            e++;
        run.end = segment->row.end;
        if (e < view->epochs.n && view->epochs.v[e].start < run.end)
            run.end = view->epochs.v[e].start;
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
    if (!task->view && task->log->segments_n > 0)
        log_task_view(task, 0, task->log->segments_n);
    if (task->view && s->n_segments < task->view->segments_n)
        return log_task_continue(task, sample_next_segment, choose_next_step);
    return E_OK;
}

void log_samples_init(struct log_samples *s, struct log *log)
{
    *s = (struct log_samples){0};
    if (log->start > 0)
        *vector_add(log->env->heap, s) =
            (struct log_sample){.kind = SAMPLE_START, .offsets = {0, log->start}};
    log_task_init(&s->task, log, "verifying", choose_next_step);
}

bool log_starts_within_segment(const struct log *log)
{
    return log->segments_n > 0 && log->start > log->segments[0]->base;
}

bool log_may_have_lost(const struct log *log, int64_t offset)
{
    const struct segment *s;

    if (log_is_verified(log) || log_was_compacted(log) || log->config->cleanup_compact)
        return false;
    s = log_segment_at(log, offset);
    return s && offset >= s->row.end && offset >= log->start && offset < log->end;
}

void log_note_difference(struct log *log, struct offset_range offsets)
{
    ASSERT(!log_is_verified(log) && offsets.first < offsets.end);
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
