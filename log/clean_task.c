#include "log/clean_task.h"
#include "base/check.h"
#include "base/time.h"

static void end_compaction(struct clean_task *t, enum err err)
{
    t->err = err;
    t->reached = clean_reached_offset(t->clean);
    t->progress = *clean_progress(t->clean);
    clean_drop(t->clean);
    t->clean = NULL;
}

/* How long the last step's bytes take at the allowed rate. */
static int64_t charge_throttle_ns(struct clean_task *t)
{
    const struct clean_progress *p = clean_progress(t->clean);
    int64_t bytes = p->bytes_read + p->bytes_written - t->bytes;

    t->bytes += bytes;
    double ns = (double)bytes * 1e9 / t->bytes_per_second;
    return ns < 3600e9 ? (int64_t)ns : (int64_t)3600e9;
}

static void compact_long_batch(struct unpack_job *job, struct codec_cache *codecs)
{
    clean_process_long_batch(container_of(job, struct clean_task, job)->lent, codecs);
}

static void continue_compaction(struct msg *msg);

static void on_long_batch_done(struct msg *call)
{
    struct clean_task *t = container_of(call, struct clean_task, job.pooled.call);

    if (!t->clean) /* it was stopped meanwhile */
        clean_drop(t->lent);
    t->lent = NULL;
    loop_post(t->loop, &t->msg, continue_compaction);
}

static void continue_compaction(struct msg *msg)
{
    struct clean_task *t = container_of(msg, struct clean_task, msg);

    if (t->clean && clean_has_long_batch(t->clean)) {
        t->lent = t->clean;
        t->job = (struct unpack_job){.user = 0};
        unpacker_call(t->loop, t->unpacker, &t->job, compact_long_batch, on_long_batch_done);
        return;
    }
    if (t->clean) {
        enum err err = clean_step(t->clean, io_wall_ms(t->io));
        if (err == E_BUSY) {
            int64_t now = loop_now(t->loop);
            t->free_at = (t->free_at > now ? t->free_at : now) + charge_throttle_ns(t);
            t->waiting = t->free_at - now > NS_PER_MS; /* a shorter pause isn't worth a timer */
            if (t->waiting)
                timer_set(t->loop, &t->timer, t->free_at);
            else
                loop_post(t->loop, &t->msg, continue_compaction);
            return;
        }
        end_compaction(t, err);
    }
    t->done(t, t->err); /* may free t, so t must not be used after this */
}

static void on_throttle_expired(struct timer *timer)
{
    struct clean_task *t = container_of(timer, struct clean_task, timer);

    t->waiting = false;
    continue_compaction(&t->msg);
}

void clean_task_start(struct clean_task *t, struct clean *clean)
{
    ASSERT(t->bytes_per_second > 0 && t->done);
    t->clean = clean;
    t->lent = NULL;
    if (t->unpacker)
        clean_use_short_steps(clean, t->loop);
    t->bytes = 0;
    t->free_at = 0;
    t->waiting = false;
    t->timer = (struct timer){.fire = on_throttle_expired};
    list_init(&t->timer.link);
    loop_post(t->loop, &t->msg, continue_compaction);
}

void clean_task_stop(struct clean_task *t)
{
    if (!t->clean)
        return;
    if (t->lent) {
        clean_leave_log(t->lent);
        t->clean = NULL;
        t->err = E_CANCELED;
        return;
    }
    end_compaction(t, E_CANCELED);
    if (t->waiting) {
        t->waiting = false;
        timer_stop(&t->timer);
        loop_post(t->loop, &t->msg, continue_compaction);
    }
}
