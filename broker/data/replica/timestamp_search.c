#include "broker/data/replica/timestamp_search.h"
#include "base/call.h"

static bool is_too_late(const struct timestamp_search *s, struct loop *loop)
{
    return atomic_load(&s->is_canceled) || loop_now(loop) > s->deadline;
}

/* True if the record that was looked for may be among the damaged ones: they come just before the one that was found, or end the range. */
static bool may_have_missed(const struct log *log, const struct log_search *s)
{
    return ranges_contain(log_damage(log),
                          (s->found.offset < 0 || s->largest ? s->up_to : s->found.offset) - 1);
}

static void resume(struct msg *step)
{
    struct timestamp_search *s = container_of(step, struct timestamp_search, step);

    s->resume(s);
}

static void search_batch_on_unpacker(struct unpack_job *job, struct codec_cache *codecs)
{
    struct timestamp_search *s = container_of(job, struct timestamp_search, job);

    if (is_too_late(s, job->pooled.loop)) {
        log_range_drop(&s->search.batch);
        s->job_err = E_REQUEST_TIMED_OUT;
    } else {
        s->job_err = log_search_batch(&s->search, s->owner->node->heap, codecs);
    }
}

static void on_batch_searched(struct msg *call)
{
    resume(&container_of(call, struct timestamp_search, job.pooled.call)->step);
}

static void on_range_warmed(struct msg *call)
{
    struct timestamp_search *s = container_of(call, struct timestamp_search, warm.pool.call);

    s->job_err = s->warm.err == E_CANCELED ? E_REQUEST_TIMED_OUT : s->warm.err;
    if (s->job_err)
        log_range_drop(&s->search.batch);
    s->job.user = s->user;
    if (s->search.batch.file)
        unpacker_call(s->owner->loop, s->owner->node->unpacker, &s->job, search_batch_on_unpacker,
                      on_batch_searched);
    else
        s->resume(s);
}

/* Gets what the search needs for its next step. A batch for the unpacker is warmed first, so that no disk holds up the unpacker. */
static enum err resume_later(struct timestamp_search *s, const struct partition *p)
{
    const struct serving_loop *owner = s->owner;
    const struct log_range *range = s->search.cold.file ? &s->search.cold : &s->search.batch;

    if (range->file) {
        s->warm.canceled = &s->is_canceled;
        store_warm(owner->loop, partition_dir(owner->partitions, p), range, &s->warm, on_range_warmed);
        log_range_drop(&s->search.cold);
    } else {
        partition_prepare(owner->partitions, partition_id(p), FOR_READING,
                          call_begin(owner->loop, &s->step, resume));
    }
    return E_PENDING;
}

enum err timestamp_search_step(struct timestamp_search *s, struct partition *p, int64_t timestamp,
                               int64_t up_to, struct log_at *at)
{
    enum err err;

    if (s->job_err)
        return s->job_err;
    if (is_too_late(s, s->owner->loop))
        return E_REQUEST_TIMED_OUT;
    if (!partition_is_ready(s->owner->partitions, partition_id(p), FOR_READING))
        return resume_later(s, p);
    if (s->search.phase == SEARCH_NEW)
        s->search = (struct log_search){.timestamp = timestamp,
                                        .largest = timestamp == LARGEST_TIMESTAMP,
                                        .up_to = up_to,
                                        .short_on = s->owner->loop};
    err = log_search(partition_log(p), &s->search);
    *at = s->search.found;
    if (!err && may_have_missed(partition_log(p), &s->search))
        return E_KAFKA_STORAGE_ERROR;
    return err == E_COLD || err == E_PENDING ? resume_later(s, p) : err;
}

void timestamp_search_reset(struct timestamp_search *s)
{
    s->search.phase = SEARCH_NEW;
    s->job_err = E_OK;
}
