#include "quorum/observer.h"
#include "quorum/stamp.h"

enum {
    PAUSE_MS = 500,             /* the back-off after a response that was unusable */
    CONTRADICTED_ELECTIONS = 25 /* election timeouts that no former leader outlasts (rule 6) */
};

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

void observer_start(struct observer *o, bool again)
{
    o->running = true;
    o->pause.fire = on_fetch_pause_ended;
    if (again)
        return;
    /* A former voter still knows its leader. The epoch is that leader's, and not the voter's own, which may
     * have risen in elections that failed. */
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
 * ever reaches. */
static void learn_leader(struct observer *o, const struct quorum_fetched *f)
{
    /* Kafka continues from the epochs in its log, so Kafka's leader may have a lower epoch than a leader of
     * weir's that has committed nothing. */
    const int32_t lowest_epoch = f->program == PROGRAM_KAFKA ? last_epoch(o) : o->epoch;

    if (f->epoch < lowest_epoch)
        return;
    if (f->leader >= 0) {
        if (f->epoch != o->epoch || o->leader < 0) /* rule 4 */
            o->goal = f->committed;
        o->epoch = f->epoch;
        o->leader_program = f->program;
    }
    o->leader = f->leader;
}

/* Returns true if the voter says that its log doesn't contain the end of this node's log. */
static bool is_contradiction(const struct quorum_fetched *f)
{
    return f->diverges || f->err;
}

/* Returns true if the response must be ignored, because it answers an earlier fetch (rule 3), or comes from a
 * voter that may know less than this node (rule 5). */
static bool is_stale_response(const struct observer *o, const struct quorum_fetched *f)
{
    if (f->offset != o->delivery->reached.offset)
        return true;
    if (is_contradiction(f)) {
        const bool is_from_older_epoch = f->epoch < o->epoch || f->epoch < last_epoch(o);
        const bool is_error_of_follower = f->err && f->leader != f->node;

        return is_from_older_epoch || is_error_of_follower;
    }
    if (f->snapshot.offset >= 0) /* a snapshot must take this node forward */
        return f->snapshot.offset <= f->offset || f->snapshot.epoch < last_epoch(o);
    return false;
}

/* Returns true if the voters have contradicted this node's log for longer than a former leader could (rule
 * 6). */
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
    if (is_contradiction(f) && f->leader >= 0 && !o->delivery->loaded)
        o->contradictions++;
    else
        o->contradictions = 0;
    if (is_stale_response(o, f) && !is_contradicted_for_long(o)) {
        observer_fetch_later(o);
        return OBSERVER_WAIT;
    }
    if (is_contradiction(f)) {
        TRACE(o->env->io, quorum_diverged, f->node, (long long)f->offset, last_epoch(o));
        return OBSERVER_DIVERGED;
    }
    learn_leader(o, f);
    if (f->snapshot.offset >= 0) {
        if (!snapshots_fetch(o->snapshots, f->node, 0, f->snapshot))
            observer_fetch_later(o);
        return OBSERVER_WAIT;
    }
    if (stamps_fit_log(f->batches, o->env->settings.cluster_id))
        *err = entries_read(o->log, f->batches, last_epoch(o));
    else
        *err = E_CORRUPT_MESSAGE;
    /* If some batches were valid, whatever follows them is fetched again. */
    if (f->batches.len == 0 || entries_end(o->log) > f->offset)
        return OBSERVER_CONTINUE;
    /* Another fetch may bring an intact copy of a damaged batch, but doesn't help with a batch that this
     * version can't decode. */
    if (*err != E_CORRUPT_MESSAGE && *err != E_TRUNCATED)
        return OBSERVER_UNREADABLE;
    TRACE(o->env->io, quorum_fetch_bad, f->node, (long long)f->offset, err_text(*err));
    observer_fetch_later(o);
    return OBSERVER_WAIT;
}
