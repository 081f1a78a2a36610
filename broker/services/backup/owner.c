#include "broker/services/backup/owner.h"
#include "base/check.h"
#include "base/text/text.h"
#include "broker/services/backup/attempt.h"
#include "broker/services/backup/fresh_image.h"
#include <stdio.h>

enum {
    FIRST_ATTEMPT_MS = 3000, /* a new owner waits this long, so that the leaders can settle */
    /* After a failure, the back-off begins at a sixteenth of backup.interval.ms, and doubles this many
     * times. */
    RETRY_DOUBLINGS = 4,
    /* After a failure, commits run freely for this many times as long as the attempt may have held them. */
    PAUSE_PER_FAILED_HOLD = 4,
    /* A point may be partial after this many attempts without a usable point. An ordinary change of leaders
     * is over by then. */
    ATTEMPTS_UNTIL_PARTIAL = 3
};

struct backup_owner {
    struct serving_loop *serving;
    struct channel *channel;
    struct pool_queue queue;
    struct timer timer;            /* begins the next attempt */
    int64_t owns_since_ns;         /* 0 while this broker isn't the owner */
    bool is_busy;                  /* an attempt is running */
    bool has_ended_attempt;        /* since this broker has become the owner */
    bool was_deposed;              /* another broker may have been the owner meanwhile, and resign() is due */
    int64_t ended_ns;              /* when the last attempt has ended */
    int n_given_up, n_catching_up; /* see struct attempt */
    int n_incomplete;              /* attempts since the last usable point */
    int64_t last_point_ns;  /* when the last attempt began that has written a point, even a partial one */
    int64_t rest_bytes_max; /* see struct attempt */
    struct msg *stopped;    /* set when the node stops; it is returned once no attempt is running */
    struct fresh_image fresh;
    struct published *held; /* the attempt's metadata */
    int n_calls;            /* the attempt's requests that await their responses */
    /* The thread pool uses these fields during a stage. */
    struct pool_job job;
    struct draft draft;
    struct attempt attempt;
    enum attempt_need need;
};

static bool may_own(const struct image_broker *b)
{
    for (int i = 0; i < b->reg.n_features; i++)
        if (slice_is(b->reg.features[i].name, BROKER_LACKS_BUCKET))
            return false;
    return !b->reg.fenced;
}

bool backup_is_owner(const struct serving_loop *serving)
{
    struct image_brokers it = image_brokers_all(serving->image);
    const struct image_broker *b = image_brokers_next(&it);

    while (b && !may_own(b))
        b = image_brokers_next(&it);
    return b && b == image_broker(serving->image, serving->node->id) &&
           partitions_registered(serving->partitions);
}

/* ---- between attempts ---- */

/* Returns backup.interval.ms, capped so that it doesn't overflow in nanoseconds. */
static int64_t interval_ns(const struct backup_owner *o)
{
    return min(config_int(o->serving->config, C_backup_interval_ms), INT32_MAX) * NS_PER_MS;
}

/* Returns when the next attempt begins. The pause after an attempt is never shorter than the time for which
 * that attempt has held the removals, so that retention and compaction get their turn. */
static int64_t next_attempt_ns(const struct backup_owner *o)
{
    const struct attempt *last = &o->attempt;

    if (!o->has_ended_attempt)
        return o->owns_since_ns + min(interval_ns(o), FIRST_ATTEMPT_MS * NS_PER_MS);
    if (last->hurries)
        return o->ended_ns + last->held_ns;
    if (last->outcome == ATTEMPT_WRITTEN)
        return max(last->began_ns + interval_ns(o), o->ended_ns + last->held_ns);

    const int64_t backoff = interval_ns(o) >> max(RETRY_DOUBLINGS + 1 - o->n_given_up, 0);
    const int64_t for_commits = PAUSE_PER_FAILED_HOLD * min(last->held_ns, COMMIT_HOLD_MS * NS_PER_MS);
    return o->ended_ns + max(backoff, max(for_commits, last->held_ns));
}

/* Forgets all that this broker has known as the owner. */
static void resign(struct backup_owner *o)
{
    o->owns_since_ns = 0;
    o->n_given_up = 0;
    o->n_catching_up = 0;
    o->n_incomplete = 0;
    o->has_ended_attempt = false;
    o->was_deposed = false;
    timer_stop(&o->timer);
    draft_close(&o->draft); /* the next owner's points will be newer than this draft */
    o->serving->node->bucket_health->writes_points = false;
    bucket_problem_set(o->serving->node, BUCKET_POINTS, NULL);
}

/* Takes up or gives up the ownership, as the current image says, and sets the timer for the next attempt.
 * While an attempt is running, this function only notes a loss of the ownership, and end_attempt() calls it
 * again. */
static void schedule(struct backup_owner *o)
{
    struct node *node = o->serving->node;
    const bool owns = interval_ns(o) > 0 && backup_is_owner(o->serving);

    o->was_deposed |= o->owns_since_ns && !owns;
    if (o->is_busy || o->stopped)
        return;
    if (o->was_deposed)
        resign(o);
    if (owns && !o->owns_since_ns) {
        o->owns_since_ns = loop_now(o->serving->loop);
        o->last_point_ns = o->owns_since_ns;
        o->rest_bytes_max = REST_BYTES_MIN;
        node->bucket_health->writes_points = true;
        /* The previous owner may have found the point damaged, and have ended before it could report that. */
        if (complete_point_get(node).state == POINT_KNOWN)
            complete_point_set(node, (struct complete_point){.state = POINT_UNKNOWN});
    }
    if (owns)
        timer_set(o->serving->loop, &o->timer, next_attempt_ns(o));
}

/* ---- an attempt ---- */

static void release_image(struct backup_owner *o)
{
    if (o->held)
        slot_release(&o->serving->net->slot, o->held);
    o->held = NULL;
}

static void on_image_confirmed(struct msg *call);
static void start_stage(struct backup_owner *o);
static void run_stage(struct pool_job *job);
static void on_stage_ended(struct msg *call);
static void send_requests(struct backup_owner *o);
static void on_response(struct node_call *call);
static void end_attempt(struct backup_owner *o);

static void begin_attempt(struct timer *timer)
{
    struct backup_owner *o = container_of(timer, struct backup_owner, timer);
    const struct node *node = o->serving->node;
    const int64_t now = loop_now(o->serving->loop);
    /* Attempts that catch up follow each other quickly. The second condition keeps partial points an interval
     * apart all the same. */
    const bool may_be_partial =
        o->n_incomplete >= ATTEMPTS_UNTIL_PARTIAL && now - o->last_point_ns >= interval_ns(o);

    ASSERT(!o->is_busy && o->n_calls == 0);
    o->is_busy = true;
    o->attempt = (struct attempt){.node = node,
                                  .draft = &o->draft,
                                  .bucket = {.bucket = node->bucket, .heap = node->heap},
                                  .began_ns = now,
                                  .n_given_up = o->n_given_up,
                                  .n_catching_up = o->n_catching_up,
                                  .may_be_partial = may_be_partial,
                                  .rest_bytes_max = o->rest_bytes_max,
                                  .complete = complete_point_get(node)};
    fresh_image_await(&o->fresh, o->serving, on_image_confirmed);
}

/* Gives the attempt the current metadata, once the controller has confirmed it or has failed to. */
static void on_image_confirmed(struct msg *call)
{
    struct backup_owner *o = container_of(call, struct backup_owner, fresh.call);
    const bool has_begun = o->attempt.stage != NULL;

    release_image(o);
    o->held = slot_hold(&o->serving->net->slot);
    o->attempt.metadata = o->held;
    o->attempt.is_metadata_fresh = !o->fresh.err;
    /* Another owner may have written points meanwhile, and a later cut must not get a lower number than those
     * points. So an attempt that is about to begin loads its draft anew, and an attempt that has begun can't
     * confirm its cut. */
    if (o->was_deposed && has_begun)
        o->attempt.is_metadata_fresh = false;
    else if (o->was_deposed)
        draft_close(&o->draft);
    start_stage(o);
}

/* Runs the attempt's next stage in the thread pool, unless the node is stopping. */
static void start_stage(struct backup_owner *o)
{
    if (o->stopped)
        end_attempt(o);
    else
        pool_call(o->serving->loop, &o->queue, &o->job, run_stage, on_stage_ended);
}

static void run_stage(struct pool_job *job)
{
    struct backup_owner *o = container_of(job, struct backup_owner, job);

    o->need = attempt_continue(&o->attempt);
}

/* Back on the loop, provides what the stage has asked for. */
static void on_stage_ended(struct msg *call)
{
    struct backup_owner *o = container_of(call, struct backup_owner, job.call);

    complete_point_set(o->serving->node, o->attempt.complete);
    if (o->stopped || o->need == NEED_NOTHING)
        end_attempt(o);
    else if (o->need == NEED_IMAGE)
        fresh_image_await(&o->fresh, o->serving, on_image_confirmed);
    else
        send_requests(o);
}

/* Sends the requests that the stage has prepared. The next stage runs when all responses are there. */
static void send_requests(struct backup_owner *o)
{
    each (leader, o->attempt.leaders) {
        struct node_call *call = &leader->call;

        if (call->in) {
            call->done = on_response;
            o->n_calls++;
            channel_send(o->channel, call);
        }
    }
    if (o->n_calls == 0)
        start_stage(o);
}

static void on_response(struct node_call *call)
{
    struct attempt *a = container_of(call, struct attempt_leader, call)->attempt;
    struct backup_owner *o = container_of(a, struct backup_owner, attempt);

    ASSERT(o->n_calls > 0);
    if (--o->n_calls == 0)
        start_stage(o);
}

/* Adds the attempt to the metrics, and shows its problem to the operator. An attempt that only catches up
 * leaves the shown problem as it is. */
static void report_outcome(struct backup_owner *o)
{
    struct node *node = o->serving->node;
    const struct attempt *a = &o->attempt;
    const bool is_nearly_complete = a->outcome == ATTEMPT_WRITTEN && a->skipped[0];
    char text[BUCKET_PROBLEM_MAX + 100];

    node->bucket_health->points_written += a->outcome == ATTEMPT_WRITTEN && !is_nearly_complete;
    node->bucket_health->partial_points_written += a->outcome == ATTEMPT_PARTIAL || is_nearly_complete;
    node->bucket_health->points_given_up += a->outcome == ATTEMPT_GIVEN_UP;
    node->bucket_health->uploaded_bytes += a->uploaded_bytes;
    node->bucket_health->renewed_bytes += a->renewed_bytes;
    snprintf(text, sizeof(text), "%s%s", a->problem,
             a->outcome == ATTEMPT_PARTIAL ? "; partial points go on" : "");
    if (is_nearly_complete && a->complete.state == POINT_BROKEN)
        snprintf(text, sizeof(text), "%s; the points may lack all records of such partitions", a->skipped);
    else if (is_nearly_complete)
        snprintf(text, sizeof(text), "%s; the points lack only the newest records of such partitions",
                 a->skipped);
    if (a->outcome != ATTEMPT_CATCHING_UP)
        bucket_problem_set(node, BUCKET_POINTS, text[0] ? text : NULL);
}

/* Takes over from the attempt what the next attempt needs to know, and schedules that attempt. */
static void end_attempt(struct backup_owner *o)
{
    const struct attempt *a = &o->attempt;

    attempt_drop(&o->attempt);
    release_image(o);
    o->is_busy = false;
    if (o->stopped) {
        loop_return(o->stopped);
        return;
    }
    o->has_ended_attempt = true;
    o->ended_ns = loop_now(o->serving->loop);
    o->n_given_up = a->problem[0] ? o->n_given_up + 1 : 0;
    o->n_catching_up = a->hurries ? o->n_catching_up + 1 : 0;
    o->n_incomplete = a->outcome == ATTEMPT_WRITTEN ? 0 : o->n_incomplete + 1;
    if (a->outcome == ATTEMPT_WRITTEN || a->outcome == ATTEMPT_PARTIAL)
        o->last_point_ns = a->began_ns;
    o->rest_bytes_max = attempt_next_rest_bytes_max(a);
    report_outcome(o);
    schedule(o);
}

/* ---- the owner as a part of the node ---- */

struct backup_owner *backup_owner_new(struct serving_loop *serving)
{
    if (!serving->node->bucket || serving->index > 0)
        return NULL;
    struct backup_owner *o = heap_alloc(serving->node->heap, sizeof(*o));
    o->serving = serving;
    o->channel = channel_to_brokers(serving->net, "backup");
    o->draft.heap = serving->node->heap;
    o->timer.fire = begin_attempt;
    list_init(&o->timer.link);
    pool_queue_init(&o->queue, serving->node->pool, 1);
    return o;
}

/* Returns true if the registration of this broker, or of a broker with a lower id, has changed between the
 * two images. Another broker may then have been the owner in between: a broker that was paused or cut off may
 * find in a single image that it was fenced and is back. This broker's next points must follow those of the
 * other owner, or a restore would take them for older. Two images share an unchanged registration, so
 * comparing the pointers is enough. */
static bool may_have_had_other_owner(const struct image *old, const struct image *now, int32_t self)
{
    struct image_brokers it = image_brokers_all(now);

    for (const struct image_broker *b; (b = image_brokers_next(&it)) && b->reg.id <= self;)
        if (b != image_broker(old, b->reg.id))
            return true;
    return false;
}

void backup_owner_on_new_image(struct backup_owner *o, const struct published *old,
                               const struct published *now)
{
    if (!o)
        return;
    o->was_deposed |=
        o->owns_since_ns && may_have_had_other_owner(old->image, now->image, o->serving->node->id);
    schedule(o);
}

void backup_owner_stop(struct backup_owner *o, struct msg *call)
{
    struct call_group *stops = call_group_new(o->serving->node->heap, o->serving->loop, call);

    o->stopped = call_group_add(stops, NULL);
    timer_stop(&o->timer);
    if (!o->is_busy)
        loop_return(o->stopped);
    channel_stop(o->channel, call_group_add(stops, NULL));
    call_group_close(stops);
}

void backup_owner_drop(struct backup_owner *o)
{
    draft_close(&o->draft);
    heap_free(o->serving->node->heap, o);
}
