#include "quorum/observer.h"
#include "quorum/stamp.h"

enum { PAUSE_MS = 500, CONTRADICTED_ELECTIONS = 25 };

/* Returns the epoch of the last batch in this log, or -1 if it is empty. */
static int32_t last_epoch(const struct observer *o)
{
    return o->delivery->reached.offset > 0 ? o->delivery->reached.epoch : -1;
}

bool observer_caught_up(const struct observer *o)
{
    return o->leader >= 0 && o->delivery->reached.offset >= o->goal && last_epoch(o) == o->epoch;
}

/* ---- fetching ---- */

void observer_fetch(struct observer *o)
{
    if (!o->running || o->fetch_pending)
        return;
    ASSERT(entries_end(o->log) == o->delivery->reached.offset);
    o->fetch_pending = true;
    o->env->ops.fetch(o->env->ops.arg, o->delivery->reached.offset, last_epoch(o));
}

static void on_fetch_pause_ended(struct timer *timer)
{
    observer_fetch(container_of(timer, struct observer, pause));
}

void observer_fetch_later(struct observer *o)
{
    if (o->running)
        timer_set(o->env->control, &o->pause, loop_now(o->env->control) + (int64_t)PAUSE_MS * NS_PER_MS);
}

/* A former voter still knows its leader. Its own epoch isn't used, because it may have raised it in elections
 * that failed. */
void observer_start(struct observer *o, bool again)
{
    o->running = true;
    o->pause.fire = on_fetch_pause_ended;
    if (again)
        return;
    o->leader = o->delivery->leader;
    o->epoch = o->delivery->leader_epoch;
    o->goal = INT64_MAX;
}

void observer_stop(struct observer *o)
{
    o->running = false;
    timer_stop(&o->pause);
}

/* ---- responses ---- */

/* Adopts the leader from the response, unless a leader of a newer epoch is known. An epoch without a leader
 * is ignored, because a server that was removed while it was isolated may report epochs that no other node
 * ever reaches. Kafka continues from the epochs in its log, so its leader may have a lower epoch than a
 * leader of weir's that has committed nothing. */
static void learn_leader(struct observer *o, const struct quorum_fetched *f)
{
    if (f->epoch < (f->program == PROGRAM_KAFKA ? last_epoch(o) : o->epoch))
        return;
    if (f->leader >= 0) {
        if (f->epoch != o->epoch || o->leader < 0)
            o->goal = f->committed;
        o->epoch = f->epoch;
        o->leader_program = f->program;
    }
    o->leader = f->leader;
}

static bool is_stale_response(const struct observer *o, const struct quorum_fetched *f)
{
    if (f->offset != o->delivery->reached.offset)
        return true;
    if (f->diverges || f->err)
        return f->epoch < o->epoch || f->epoch < last_epoch(o) || (f->err && f->leader != f->node);
    return f->snapshot.offset >= 0 && (f->snapshot.offset <= f->offset || f->snapshot.epoch < last_epoch(o));
}

/* Rule 6. */
static bool is_contradicted_for_long(const struct observer *o)
{
    return (int64_t)o->contradictions * PAUSE_MS >
           (int64_t)CONTRADICTED_ELECTIONS * o->env->settings.election_ms;
}

enum observer_step observer_on_fetch_response(struct observer *o, const struct quorum_fetched *f,
                                              enum err *err)
{
    bool was_pending = o->fetch_pending;

    o->fetch_pending = false;
    if (!was_pending || !o->running)
        return OBSERVER_WAIT;
    o->contradictions =
        (f->diverges || f->err) && f->leader >= 0 && !o->delivery->loaded ? o->contradictions + 1 : 0;
    if (is_stale_response(o, f) && !is_contradicted_for_long(o)) {
        observer_fetch_later(o);
        return OBSERVER_WAIT;
    }
    if (f->diverges || f->err) {
        TRACE(o->env->io, quorum_diverged, f->node, (long long)f->offset, last_epoch(o));
        return OBSERVER_DIVERGED;
    }
    learn_leader(o, f);
    if (f->snapshot.offset >= 0) {
        if (!snapshots_fetch(o->snapshots, f->node, 0, f->snapshot))
            observer_fetch_later(o);
        return OBSERVER_WAIT;
    }
    *err = stamps_fit_log(f->batches, o->env->settings.cluster_id)
               ? entries_read(o->log, f->batches, last_epoch(o))
               : E_CORRUPT_MESSAGE;
    if (f->batches.len == 0 ||
        entries_end(o->log) > f->offset) /* what follows the valid batches is fetched again */
        return OBSERVER_CONTINUE;
    if (*err != E_CORRUPT_MESSAGE && *err != E_TRUNCATED)
        return OBSERVER_UNREADABLE;
    TRACE(o->env->io, quorum_fetch_bad, f->node, (long long)f->offset, err_text(*err));
    observer_fetch_later(o);
    return OBSERVER_WAIT;
}
