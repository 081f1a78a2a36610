/* A cycle of the sweeper has two steps, sweep_survey() and sweep_conclude(). Each step first waits for a
 * fresh image, and then runs in the thread pool. */
#include "broker/services/backup/sweeper.h"
#include "base/text/text.h"
#include "broker/node/bucket_health.h"
#include "broker/peer/channel.h"
#include "broker/services/backup/cut.h"
#include "broker/services/backup/fresh_image.h"
#include "broker/services/backup/owner.h"
#include "bucket/sweep/sweep.h"
#include "proto/schema/BackupCut.h"

enum {
    /* The longest pause between cycles. A restart loses up to this much of the time that the sweeper has
     * counted. */
    PAUSE_MAX_MS = 600000,
    SHORT_PAUSE_MS = 10000, /* the pause during a hold, and after a failure that is cheap to repeat */
    DOUBT_MS = 5000         /* after this long, a deposed controller no longer confirms an image */
};

struct sweeper {
    struct serving_loop *serving;
    struct channel *channel;
    struct pool_queue queue;
    struct timer timer;
    struct msg *stop; /* set when the node stops; it is returned once no cycle is running */
    struct sweep_watch watch;
    bool is_owner;
    bool sweep_has_failed; /* the problem is reported until a whole sweep succeeds */

    /* The fields from here on belong to the current cycle. */
    enum { IDLE, SURVEYING, CONCLUDING } step;
    enum { NO_DOUBT, DOUBT_WAITS, DOUBT_OVER } doubt; /* see image_may_be_stale() */
    atomic_bool canceled;
    struct fresh_image fresh;
    struct published *held; /* the image of the current step */
    struct pool_job job;
    struct bucket_call call;
    struct sweep sweep;
    enum err err;
    struct node_call notice; /* tells a broker of lost tiered objects */
};

static void wake_after(struct sweeper *s, int64_t ms)
{
    timer_set(s->serving->loop, &s->timer, io_clock(s->serving->node->io) + ms * NS_PER_MS);
}

static void on_fresh_image(struct msg *call);
static void run_step(struct pool_job *job);
static void on_step_done(struct msg *call);
static void announce_lost_tiers(struct sweeper *s);
static void notify_broker_after(struct sweeper *s, int32_t last, const struct BackupCutRequest *in);
static void on_broker_notified(struct node_call *call);
static void report_cycle(struct sweeper *s);
static void end_cycle(struct sweeper *s);

/* ---- a cycle, in the order of its steps ---- */

/* Implements sweep.find_reported_point. While the backup is off, no reported point counts. */
static uint32_t find_reported_point(const struct sweep *sweep)
{
    const struct sweeper *s = container_of(sweep, const struct sweeper, sweep);
    const struct complete_point point = complete_point_get(s->serving->node);

    return point.state == POINT_KNOWN && sweep->settings.interval_ms > 0 ? point.number : 0;
}

/* Begins a cycle, or continues the cycle that has waited because of image_may_be_stale(). */
static void on_timer(struct timer *timer)
{
    struct sweeper *s = container_of(timer, struct sweeper, timer);
    struct node *node = s->serving->node;

    if (s->doubt == DOUBT_WAITS) {
        s->doubt = DOUBT_OVER;
    } else {
        s->step = SURVEYING;
        atomic_store(&s->canceled, false);
        s->call = (struct bucket_call){.bucket = node->bucket, .heap = node->heap, .canceled = &s->canceled};
        s->sweep = (struct sweep){.call = &s->call,
                                  .cluster_id = node->cluster_id,
                                  .settings.grace_ms = config_int(node->config, C_bucket_grace_ms),
                                  .watch = &s->watch,
                                  .find_reported_point = find_reported_point,
                                  .began = io_clock(node->io)};
    }
    fresh_image_await(&s->fresh, s->serving, on_fresh_image);
}

/* Returns true if the bucket's objects are newer than the image, but nothing else says that the metadata has
 * gone back in time. The image may then only be stale, because a deposed controller has confirmed it. Only an
 * operator can end a hold, so the sweeper waits once for DOUBT_MS, and asks again before it sets a hold. */
static bool image_may_be_stale(struct sweeper *s)
{
    const struct history *h = &s->sweep.state.history;

    return s->doubt == NO_DOUBT && history_is_ahead_of(h, s->serving->image) &&
           !history_find_break(h, &s->sweep.arena);
}

/* Starts the current step in the thread pool, once the controller has confirmed the image. */
static void on_fresh_image(struct msg *call)
{
    struct sweeper *s = container_of(call, struct sweeper, fresh.call);

    if (s->fresh.err || atomic_load(&s->canceled)) {
        s->err = bucket_fail(&s->call, E_TIMEOUT,
                             "no controller has confirmed that this broker's metadata is current");
        end_cycle(s);
    } else if (image_may_be_stale(s)) {
        s->doubt = DOUBT_WAITS;
        wake_after(s, DOUBT_MS);
    } else {
        s->held = slot_hold(&s->serving->net->slot);
        s->sweep.settings.interval_ms = config_int(s->held->config, C_backup_interval_ms);
        s->sweep.settings.retention_ms = config_int(s->held->config, C_backup_retention_ms);
        pool_call(s->serving->loop, &s->queue, &s->job, run_step, on_step_done);
    }
}

static void run_step(struct pool_job *job)
{
    struct sweeper *s = container_of(job, struct sweeper, job);

    if (s->step == SURVEYING)
        s->err = sweep_survey(&s->sweep, s->held->image);
    else
        s->err = sweep_conclude(&s->sweep, s->held->image);
}

/* Back on the loop after a step: goes on to the conclusion, or ends the cycle. */
static void on_step_done(struct msg *call)
{
    struct sweeper *s = container_of(call, struct sweeper, job.call);

    slot_release(&s->serving->net->slot, s->held);
    if (s->step == CONCLUDING) {
        const bool is_backup_off = s->sweep.settings.interval_ms == 0;

        if (is_backup_off && s->sweep.damage.tiers.n > 0)
            announce_lost_tiers(s);
        else
            end_cycle(s);
        return;
    }

    /* During a hold, only the result of an audit needs a conclusion. */
    const bool has_nothing_to_conclude = s->sweep.hold[0] && !s->sweep.is_audited;
    if (s->err || has_nothing_to_conclude || atomic_load(&s->canceled)) {
        end_cycle(s);
        return;
    }
    /* The operator learns of damage at once, and not only when the cycle ends. */
    if (s->sweep.is_audited && s->sweep.damage.why.len > 0)
        bucket_problem_set(s->serving->node, BUCKET_SWEEP, s->sweep.roots_why);
    s->step = CONCLUDING;
    fresh_image_await(&s->fresh, s->serving, on_fresh_image);
}

/* Tells all brokers which partitions have lost tiered objects, with a CUT_SURVEY. Replicas upload such
 * objects again when a survey names their partition. While the backup is off, no attempt sends a survey, so
 * the sweeper has to. */
static void announce_lost_tiers(struct sweeper *s)
{
    const struct backup_damage *damage = &s->sweep.damage;
    struct BackupCutRequest *in = proto_new(&BackupCutRequest_type, &s->sweep.arena, 1);

    in->attempt = 1; /* any id but 0, because a survey holds nothing */
    in->step = CUT_SURVEY;
    PROTO_ARRAY_NEW(&s->sweep.arena, BackupCutRequest_LostTier, in->lost_tiers, damage->tiers.n);
    for (int i = 0; i < damage->tiers.n; i++)
        in->lost_tiers.v[i] =
            (struct BackupCutRequest_LostTier){damage->tiers.v[i].topic, damage->tiers.v[i].index};
    if (!atomic_load(&s->canceled))
        report_cycle(s);
    notify_broker_after(s, -1, in);
}

static bool is_next_to_notify(const struct image_broker *b, int32_t last)
{
    return !b->reg.fenced && b->reg.id > last;
}

/* Sends the notice `in` to the first unfenced broker whose id is above `last`. After the last broker, the
 * cycle ends. */
static void notify_broker_after(struct sweeper *s, int32_t last, const struct BackupCutRequest *in)
{
    struct image_brokers brokers = image_brokers_all(s->serving->image);
    const struct image_broker *b = image_brokers_next(&brokers);

    while (b && !is_next_to_notify(b, last))
        b = image_brokers_next(&brokers);
    if (!b || atomic_load(&s->canceled)) {
        end_cycle(s);
        return;
    }
    s->notice = (struct node_call){.to = to_node(b->reg.id),
                                   .api_key = API_BackupCut,
                                   .only_to_weir = true,
                                   .as_broker = true,
                                   .in = in,
                                   .arena = &s->sweep.arena,
                                   .done = on_broker_notified};
    channel_send(s->channel, &s->notice);
}

/* An error is ignored here, because the next cycle repeats the notice. */
static void on_broker_notified(struct node_call *call)
{
    notify_broker_after(container_of(call, struct sweeper, notice), call->to.node, call->in);
}

/* Shows the cycle's hold and error to the operator, or withdraws them. A sweep's error stays visible through
 * the cycles between two sweeps, which succeed without testing anything. Reported damage needn't be kept like
 * that, because every cycle reports it anew. */
static void report_cycle(struct sweeper *s)
{
    struct node *node = s->serving->node;
    const bool is_held = s->sweep.hold[0];

    if (is_held || !s->err)
        bucket_problem_set(node, BUCKET_HOLD, is_held ? s->sweep.hold : NULL);
    if (s->sweep.is_due || is_held)
        s->sweep_has_failed = s->err && !is_held && !s->sweep.has_reported_damage;
    if (s->err || !s->sweep_has_failed)
        bucket_problem_set(node, BUCKET_SWEEP, s->err ? s->call.why : NULL);
}

/* Reports the cycle, and sets the timer for the next one. */
static void end_cycle(struct sweeper *s)
{
    const bool is_cheap_failure = s->err && !s->sweep.is_due && !s->sweep.has_reported_damage;
    const bool hurries = s->sweep.hold[0] || is_cheap_failure;
    const int64_t between_sweeps_ms = s->sweep.settings.grace_ms / SWEEPS_PER_GRACE + 1;

    if (!atomic_load(&s->canceled) && s->err != E_CANCELED)
        report_cycle(s);
    sweep_drop(&s->sweep);
    s->step = IDLE;
    s->doubt = NO_DOUBT;
    if (s->stop)
        loop_return(s->stop);
    else if (s->is_owner)
        wake_after(s, min(between_sweeps_ms, hurries ? SHORT_PAUSE_MS : PAUSE_MAX_MS));
}

/* ---- the sweeper as a part of the node ---- */

/* Cancels the running cycle, and begins no further one. A cycle that waits for its timer must be ended here,
 * because the timer is stopped. */
static void resign(struct sweeper *s)
{
    s->is_owner = false;
    s->sweep_has_failed = false;
    atomic_store(&s->canceled, true);
    timer_stop(&s->timer);
    if (s->doubt == DOUBT_WAITS)
        end_cycle(s);
}

/* Cancels the running cycle if a change of a setting may save objects that the cycle is about to remove. A
 * restore that begins may copy a doomed object again. And the operator may have raised backup.retention.ms to
 * save a point. */
static void cancel_if_outdated(void *arg, const struct image_config *before, const struct image_config *after)
{
    const struct image_config *c = after ? after : before;
    struct sweeper *s = arg;
    const bool begins_restore = after && setting_marks_restore(after);
    const bool is_backup_setting = c->type == CONFIG_BROKER && slice_starts_with(c->name, "backup.");

    if (begins_restore || is_backup_setting)
        atomic_store(&s->canceled, true);
}

void sweeper_on_new_image(struct sweeper *s, const struct published *old, const struct published *now)
{
    if (!s || s->stop)
        return;
    if (backup_is_owner(s->serving)) {
        if (s->step != IDLE)
            image_diff(old->image, now->image, &(struct image_diff){.config = cancel_if_outdated, .arg = s});
        else if (!s->is_owner || old->image->epoch != now->image->epoch)
            wake_after(s, 0); /* a new epoch of the metadata is checked at once (sweep.h) */
        s->is_owner = true;
    } else if (s->is_owner) {
        resign(s);
        bucket_problem_set(s->serving->node, BUCKET_HOLD, NULL);
        bucket_problem_set(s->serving->node, BUCKET_SWEEP, NULL);
    }
}

struct sweeper *sweeper_new(struct serving_loop *serving)
{
    if (serving->index != 0 || !serving->node->bucket)
        return NULL;
    struct sweeper *s = heap_alloc(serving->node->heap, sizeof(*s));
    s->serving = serving;
    s->channel = channel_to_brokers(serving->net, "sweeper");
    s->timer.fire = on_timer;
    pool_queue_init(&s->queue, serving->node->pool, 1);
    return s;
}

void sweeper_stop(struct sweeper *s, struct msg *call)
{
    struct call_group *stops = call_group_new(s->serving->node->heap, s->serving->loop, call);

    resign(s);
    s->stop = call_group_add(stops, NULL);
    if (s->step == IDLE)
        loop_return(s->stop);
    channel_stop(s->channel, call_group_add(stops, NULL));
    call_group_close(stops);
}

void sweeper_drop(struct sweeper *s)
{
    heap_free(s->serving->node->heap, s);
}
