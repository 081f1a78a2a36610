#include "broker/data/replica/tier/uploader.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/tier/starts.h"
#include "broker/data/replica/tier/tier.h"
#include "broker/data/replica/tier/upload.h"
#include "broker/node/bucket_health.h"
#include <stdio.h>
#include <sys/param.h>

enum { FAILURES_REPORTED = 2, INTERVAL_MAX_MS = INT32_MAX };

struct upload_turns {
    struct heap *heap;
    struct pool_queue gate; /* a job here takes a turn. It is paused while all are taken */
    _Atomic int n_taken;
    struct pool_queue bucket;
    _Atomic int n_reported; /* partitions */
};

/* A partition that has work. */
struct due_partition {
    struct upload_task task;
    struct list link; /* in `waiting` or `failed`, unless it has its turn */
    int n_failures;   /* in a row, up to FAILURES_REPORTED */
};

struct worker {
    struct uploader *up;
    struct due_partition *due; /* NULL: it is idle */
    struct pool_job at_gate;
    struct upload upload;
    struct msg *stopped;
};

struct uploader {
    struct serving_loop *owner;
    struct tier_starts starts;
    struct map due; /* by partition id */
    struct list waiting, failed;
    struct worker *workers[UPLOADS_MAX]; /* NULL: not needed so far */
    struct timer timer;
    bool is_ticking, is_stopped, has_missed_bucket;
    int64_t lag_bytes; /* its part of bucket_health's */
};

/* ---- failures ---- */

static void clear_failures(struct uploader *up, struct due_partition *d)
{
    struct node *node = up->owner->node;

    if (d->n_failures == FAILURES_REPORTED && --node->upload_turns->n_reported == 0 && !up->is_stopped)
        bucket_problem_set(node, BUCKET_UPLOADS, NULL);
    d->n_failures = 0;
}

static void count_failure(struct uploader *up, struct due_partition *d, const char *why)
{
    const struct image_topic *topic = image_topic_by_id(up->owner->image, d->task.id.topic_id);
    char name[PARTITION_NAME_SIZE], text[PARTITION_NAME_SIZE + BUCKET_WHY_MAX + 2];

    if (d->n_failures < FAILURES_REPORTED && ++d->n_failures == FAILURES_REPORTED)
        up->owner->node->upload_turns->n_reported++;
    if (d->n_failures < FAILURES_REPORTED || !topic)
        return;
    (void)partition_dir_name(topic->name, d->task.id.index, name);
    (void)snprintf(text, sizeof(text), "%s: %s", name, why);
    bucket_problem_set(up->owner->node, BUCKET_UPLOADS, text);
}

static void forget_partition(struct uploader *up, struct due_partition *d)
{
    clear_failures(up, d);
    list_remove(&d->link);
    map_remove(&up->due, partition_id_key(&d->task.id));
    vector_drop(up->owner->node->heap, &d->task.outcomes);
    heap_free(up->owner->node->heap, d);
}

/* ---- turns ---- */

static void start_workers(struct uploader *up);

static void take_turn(struct pool_job *job)
{
    struct upload_turns *turns = container_of(job, struct worker, at_gate)->up->owner->node->upload_turns;

    if (++turns->n_taken == UPLOADS_MAX)
        pool_queue_pause(&turns->gate);
}

static void on_turn_taken(struct msg *m)
{
    struct worker *w = container_of(m, struct worker, at_gate.call);

    upload_start(&w->upload, &w->due->task);
}

static void on_turn_ended(struct upload *u)
{
    struct worker *w = container_of(u, struct worker, upload);
    struct uploader *up = w->up;
    struct upload_turns *turns = up->owner->node->upload_turns;
    struct due_partition *d = w->due;

    if (turns->n_taken-- == UPLOADS_MAX)
        pool_queue_resume(&turns->gate);
    w->due = NULL;
    if (up->is_stopped || (!u->why[0] && !u->has_committed)) {
        forget_partition(up, d);
    } else if (u->why[0]) {
        count_failure(up, d, u->why);
        list_add(&up->failed, &d->link);
    } else {
        if (!d->task.has_trimmed)
            clear_failures(up, d);
        list_add(&up->waiting, &d->link);
    }
    if (w->stopped)
        loop_return(w->stopped);
    start_workers(up);
}

static void start_workers(struct uploader *up)
{
    struct node *node = up->owner->node;

    for (int i = 0; i < UPLOADS_MAX && !list_empty(&up->waiting); i++) {
        struct worker *w = up->workers[i];

        if (!w) {
            w = up->workers[i] = heap_alloc(node->heap, sizeof(*w));
            w->up = up;
            upload_init(&w->upload, up->owner, &node->upload_turns->bucket, on_turn_ended);
        }
        if (w->due)
            continue;
        w->due = list_first(&up->waiting, struct due_partition, link);
        list_remove(&w->due->link);
        pool_call(up->owner->loop, &node->upload_turns->gate, &w->at_gate, take_turn, on_turn_taken);
    }
}

/* ---- finding work ---- */

static void queue_partition(struct uploader *up, const struct partition *p)
{
    const struct node *node = up->owner->node;
    struct due_partition *d;

    if (!node->bucket && !up->has_missed_bucket)
        TRACE(node->io, bucket_problem_began, "uploading to tiered storage", "this broker has no bucket.url");
    up->has_missed_bucket = !node->bucket;
    if (!node->bucket || map_get(&up->due, partition_id_key(&p->id)))
        return;
    d = heap_alloc(node->heap, sizeof(*d));
    d->task = (struct upload_task){.id = p->id, .leader_epoch = p->rep.leader_epoch};
    map_put(&up->due, partition_id_key(&d->task.id), d);
    list_add(&up->waiting, &d->link);
}

/* Returns its lag. */
static int64_t look_at_partition(struct uploader *up, const struct partition *p)
{
    struct tier_plan plan;

    if (!partition_leads_tier(p) || log_is_lent(p->log))
        return 0;
    plan = partition_plan_tier(p);
    if (plan.start >= 0)
        tier_starts_raise(&up->starts, &p->id, plan.start, !partition_tier(p));
    else if (plan.has_hole || plan.trims || plan.upload_end)
        queue_partition(up, p);
    return plan.lag_bytes;
}

static void set_timer(struct uploader *up)
{
    const int64_t ms = config_int(up->owner->config, C_remote_log_manager_task_interval_ms);

    up->is_ticking = true;
    timer_set(up->owner->loop, &up->timer, loop_now(up->owner->loop) + MIN(ms, INTERVAL_MAX_MS) * NS_PER_MS);
}

static void look_at_partitions(struct timer *t)
{
    struct uploader *up = container_of(t, struct uploader, timer);
    struct bucket_health *health = up->owner->node->bucket_health;
    int64_t lag_bytes = 0;

    list_each (it, &up->owner->partitions->loaded)
        lag_bytes += look_at_partition(up, container_of(it, struct partition, link));
    if (health)
        health->upload_lag_bytes += lag_bytes - up->lag_bytes;
    up->lag_bytes = lag_bytes;
    list_each_safe (it, &up->failed) {
        list_remove(it);
        list_add(&up->waiting, it);
    }
    start_workers(up);
    set_timer(up);
}

/* A new start may end the wait of a DeleteRecords, and it may have held back an upload. */
static void on_tier_changed(void *arg, const struct image_tier *before, const struct image_tier *after)
{
    struct uploader *up = arg;
    struct partition *p;

    if (!after || (before && before->start == after->start))
        return;
    p = partition_find_loaded(up->owner->partitions, &(struct partition_id){after->topic, after->index});
    if (p)
        waits_follower_fetched(p);
    if (p && after->start == after->end)
        (void)look_at_partition(up, p);
}

void uploader_on_new_image(struct uploader *up, const struct published *old, const struct published *now)
{
    if (up->is_stopped || (!up->owner->node->bucket && now->image->tiers.count == 0))
        return;
    if (!up->is_ticking && image_feature(now->image, FEATURE_WEIR) >= WEIR_VERSION_TIERS)
        set_timer(up);
    if (old)
        image_diff(old->image, now->image, &(struct image_diff){.tier = on_tier_changed, .arg = up});
    start_workers(up);
}

void tier_delete_before(struct partition *p, int64_t offset)
{
    if (offset > partition_start(p))
        tier_starts_raise(&p->all->owner->uploader->starts, &p->id, offset, false);
}

/* ---- start and stop ---- */

struct upload_turns *upload_turns_new(struct node *node)
{
    struct upload_turns *turns = heap_alloc(node->heap, sizeof(*turns));

    turns->heap = node->heap;
    pool_queue_init(&turns->gate, node->pool, 1);
    pool_queue_init(&turns->bucket, node->pool, UPLOADS_MAX);
    return turns;
}

void upload_turns_drop(struct upload_turns *turns)
{
    heap_free(turns->heap, turns);
}

struct uploader *uploader_new(struct serving_loop *owner)
{
    struct uploader *up = heap_alloc(owner->node->heap, sizeof(*up));
    const uint64_t seed = (uint64_t)owner->index; /* no client chooses a topic's id */

    up->owner = owner;
    tier_starts_init(&up->starts, owner, seed);
    map_init(&up->due, owner->node->heap, seed);
    list_init(&up->waiting);
    list_init(&up->failed);
    list_init(&up->timer.link);
    up->timer.fire = look_at_partitions;
    return up;
}

void uploader_stop(struct uploader *up, struct msg *call)
{
    struct call_group *g = call_group_new(up->owner->node->heap, up->owner->loop, call);

    up->is_stopped = true;
    timer_stop(&up->timer);
    list_each_safe (it, &up->waiting)
        forget_partition(up, container_of(it, struct due_partition, link));
    list_each_safe (it, &up->failed)
        forget_partition(up, container_of(it, struct due_partition, link));
    for (int i = 0; i < UPLOADS_MAX && up->workers[i]; i++) {
        if (up->workers[i]->due)
            up->workers[i]->stopped = call_group_add(g, NULL);
        upload_stop(&up->workers[i]->upload, call_group_add(g, NULL));
    }
    tier_starts_stop(&up->starts, call_group_add(g, NULL));
    call_group_close(g);
}

void uploader_drop(struct uploader *up)
{
    struct heap *heap = up->owner->node->heap;

    for (int i = 0; i < UPLOADS_MAX; i++)
        heap_free(heap, up->workers[i]);
    tier_starts_drop(&up->starts);
    map_drop(&up->due);
    heap_free(heap, up);
}
