#include "broker/data/replica/tier/uploader.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/tier/starts.h"
#include "broker/data/replica/tier/upload.h"
#include "broker/node/bucket_health.h"
#include <stdio.h>

enum {
    FAILURES_REPORTED = 2,       /* the operator hears of this many failures in a row */
    INTERVAL_MAX_MS = INT32_MAX, /* so that the timer's nanoseconds don't overflow */
    /* Users are told apart by a hash of their names. Two with the same hash share their turns and their
     * budget. */
    USER_SLOTS = 1024,
    /* A user's budget of small objects, which each look at the partitions renews. The loops divide the node's
     * budget among them, but each loop gets a minimum. */
    SMALL_PACKS_PER_NODE = 32,
    SMALL_PACKS_PER_LOOP_MIN = 4
};

/* Hands out the node's turns. A partition asks for a turn with a job in its user's queue. The pool serves
 * these queues in turn, and so is fair to the users across all loops. */
struct upload_turns {
    struct heap *heap;
    struct pool_queue gate;              /* each job here takes a turn; paused while all turns are taken */
    struct pool_queue users[USER_SLOTS]; /* within the gate */
    _Atomic int n_taken;
    struct pool_queue bucket; /* for the turns' requests to the bucket */
    _Atomic int n_reported;   /* the partitions whose failures are reported */
};

/* A partition that has work. It waits at the gate, has its turn, or is postponed. */
struct due_partition {
    struct upload_task task;
    struct uploader *up;
    int user; /* the slot of the topic's owner */
    struct pool_job at_gate;
    struct list link; /* in `postponed` */
    int n_failures;   /* in a row, up to FAILURES_REPORTED */
};

/* Runs one turn at a time. */
struct worker {
    struct due_partition *due; /* NULL if the worker is idle */
    struct upload upload;
};

struct uploader {
    struct serving_loop *owner;
    struct tier_starts starts;
    struct map due;                      /* partition id → struct due_partition */
    struct list postponed;               /* the due partitions that wait for the next look */
    struct worker *workers[UPLOADS_MAX]; /* NULL until the worker is needed */
    int small_packs[USER_SLOTS];         /* what is left of each user's budget */
    struct timer timer;
    bool is_ticking, is_stopped, has_missed_bucket;
    int64_t lag_bytes;   /* this loop's part of bucket_health.upload_lag_bytes */
    struct msg *stopped; /* completed when no partition is due any more */
};

/* ---- finding work ---- */

static struct due_partition *add_partition(struct uploader *up, const struct partition *p)
{
    const struct image_topic *topic = image_topic_by_id(up->owner->image, p->id.topic_id);
    struct due_partition *d = heap_alloc(up->owner->node->heap, sizeof(*d));

    d->up = up;
    d->user = topic ? (int)(map_hash(0, topic->owner) % USER_SLOTS) : 0;
    d->task = (struct upload_task){.id = p->id,
                                   .leader_epoch = p->rep.leader_epoch,
                                   .small_packs = &up->small_packs[d->user],
                                   .suspect = -1};
    list_init(&d->link);
    map_put(&up->due, partition_id_key(&d->task.id), d);
    return d;
}

static void await_turn(struct due_partition *d);
static void take_turn(struct pool_job *job);
static void on_turn_taken(struct msg *m);
static void on_turn_ended(struct upload *u);
static void count_failure(struct uploader *up, struct due_partition *d, const char *why);
static void clear_failures(struct uploader *up, struct due_partition *d);
static void forget_partition(struct uploader *up, struct due_partition *d);

/* Has the partition wait for a turn, unless it is due already. A broker without a bucket says so once. */
static void queue_partition(struct uploader *up, const struct partition *p)
{
    const struct node *node = up->owner->node;

    if (!node->bucket && !up->has_missed_bucket)
        TRACE(node->io, bucket_problem_began, "uploading to tiered storage", "this broker has no bucket.url");
    up->has_missed_bucket = !node->bucket;
    if (node->bucket && !map_get(&up->due, partition_id_key(&p->id)))
        await_turn(add_partition(up, p));
}

/* Sends the partition's new start to the controller, or queues the partition if it has other work. Returns
 * the bytes that are due for upload. */
static int64_t look_at_partition(struct uploader *up, const struct partition *p)
{
    if (!partition_leads_tier(p) || log_is_lent(p->log))
        return 0;
    const struct tier_plan plan = partition_plan_tier(p);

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
    timer_set(up->owner->loop, &up->timer, loop_now(up->owner->loop) + min(ms, INTERVAL_MAX_MS) * NS_PER_MS);
}

static void renew_budgets(struct uploader *up)
{
    const int budget = max(SMALL_PACKS_PER_NODE / up->owner->node->serving->n, SMALL_PACKS_PER_LOOP_MIN);

    for (int i = 0; i < USER_SLOTS; i++)
        up->small_packs[i] = budget;
}

/* The periodic look. The postponed partitions queue first, so that they get the renewed budgets. */
static void look_at_partitions(struct timer *t)
{
    struct uploader *up = container_of(t, struct uploader, timer);
    struct bucket_health *health = up->owner->node->bucket_health;
    int64_t lag_bytes = 0;

    renew_budgets(up);
    list_each_safe (it, &up->postponed)
        await_turn(container_of(it, struct due_partition, link));
    list_each (it, &up->owner->partitions->loaded)
        lag_bytes += look_at_partition(up, container_of(it, struct partition, link));
    if (health)
        health->upload_lag_bytes += lag_bytes - up->lag_bytes;
    up->lag_bytes = lag_bytes;
    set_timer(up);
}

/* Reacts to a tier's new start. That start may end the wait of a DeleteRecords. And if the tier is empty, the
 * first upload has waited for that start, and needn't wait for the next look too. */
static void on_tier_changed(void *arg, const struct image_tier *before, const struct image_tier *after)
{
    struct uploader *up = arg;

    if (!after)
        return;
    if (before && before->start == after->start)
        return;
    struct partition *p =
        partition_find_loaded(up->owner->partitions, &(struct partition_id){after->topic, after->index});

    if (!p)
        return;
    waits_follower_fetched(p);
    if (after->start == after->end)
        (void)look_at_partition(up, p);
}

void uploader_on_new_image(struct uploader *up, const struct published *old, const struct published *now)
{
    const bool may_have_work = up->owner->node->bucket || now->image->tiers.count > 0;

    if (up->is_stopped || !may_have_work)
        return;
    if (!up->is_ticking && image_feature(now->image, FEATURE_WEIR) >= WEIR_VERSION_TIERS) {
        renew_budgets(up);
        set_timer(up);
    }
    if (old)
        image_diff(old->image, now->image, &(struct image_diff){.tier = on_tier_changed, .arg = up});
}

/* A reader that meets a loss calls this function every second. So the partition gets no turn at once, but
 * waits for the next look. */
void tier_suspect_loss(const struct partition *p, int64_t offset)
{
    struct uploader *up = p->all->owner->uploader;

    if (!partition_leads_tier(p) || up->is_stopped || !up->owner->node->bucket)
        return;
    struct due_partition *d = map_get(&up->due, partition_id_key(&p->id));

    if (!d) {
        d = add_partition(up, p);
        list_add(&up->postponed, &d->link);
    }
    d->task.suspect = max(offset, 0);
}

/* Carries out DeleteRecords on the leader of a tiered topic: asks the controller to raise the partition's
 * start to `offset`. partition_start() rises when the controller has committed that. The bucket isn't needed
 * for this. */
static void tier_delete_before(struct partition *p, int64_t offset)
{
    if (offset > partition_start(p))
        tier_starts_raise(&p->all->owner->uploader->starts, &p->id, offset, false);
}

/* ---- turns ---- */

static void await_turn(struct due_partition *d)
{
    const struct serving_loop *owner = d->up->owner;

    list_remove(&d->link);
    pool_call(owner->loop, &owner->node->upload_turns->users[d->user], &d->at_gate, take_turn, on_turn_taken);
}

/* Runs in the pool, when the gate lets the partition through. Closes the gate behind the last turn. */
static void take_turn(struct pool_job *job)
{
    struct upload_turns *turns =
        container_of(job, struct due_partition, at_gate)->up->owner->node->upload_turns;

    if (++turns->n_taken == UPLOADS_MAX)
        pool_queue_pause(&turns->gate);
}

static void release_turn(struct upload_turns *turns)
{
    if (turns->n_taken-- == UPLOADS_MAX)
        pool_queue_resume(&turns->gate);
}

/* Returns an idle worker, and creates it if needed. There always is one, because a loop may have as many
 * workers as the node has turns. */
static struct worker *find_idle_worker(struct uploader *up)
{
    struct node *node = up->owner->node;
    int i = 0;

    while (up->workers[i] && up->workers[i]->due) {
        i++;
        ASSERT(i < UPLOADS_MAX);
    }
    if (!up->workers[i]) {
        up->workers[i] = heap_alloc(node->heap, sizeof(struct worker));
        upload_init(&up->workers[i]->upload, up->owner, &node->upload_turns->bucket, on_turn_ended);
    }
    return up->workers[i];
}

/* Starts the partition's turn, or gives the turn back if it would be of no use. */
static void on_turn_taken(struct msg *m)
{
    struct due_partition *d = container_of(m, struct due_partition, at_gate.call);
    struct uploader *up = d->up;
    const struct partition *p = partition_find_loaded(up->owner->partitions, &d->task.id);

    if (up->is_stopped) {
        release_turn(up->owner->node->upload_turns);
        forget_partition(up, d);
    } else if (p && upload_must_wait(&d->task, p)) {
        release_turn(up->owner->node->upload_turns);
        list_add(&up->postponed, &d->link);
    } else {
        struct worker *w = find_idle_worker(up);

        w->due = d;
        upload_start(&w->upload, &d->task);
    }
}

/* Decides how the partition goes on. After progress it queues again at once, and after a failure it waits for
 * the next look. A turn that couldn't heal counts as no failure: whoever has noticed the loss reports it, and
 * the partition's other work goes on. */
static void on_turn_ended(struct upload *u)
{
    struct worker *w = container_of(u, struct worker, upload);
    struct due_partition *d = w->due;
    struct uploader *up = d->up;
    const bool has_failed = u->why[0] && !u->heals;

    release_turn(up->owner->node->upload_turns);
    w->due = NULL;
    if (up->is_stopped) {
        forget_partition(up, d);
    } else if (has_failed) {
        count_failure(up, d, u->why);
        list_add(&up->postponed, &d->link);
    } else if (u->has_committed || u->heals) {
        if (u->has_committed && !d->task.has_trimmed) /* a trim doesn't show that uploads work again */
            clear_failures(up, d);
        if (u->heals)
            d->task.suspect = -1;
        await_turn(d);
    } else if (d->task.suspect >= 0) {
        list_add(&up->postponed, &d->link);
    } else {
        forget_partition(up, d);
    }
}

/* ---- failures ---- */

/* Counts a failed turn, and tells the operator if the partition has failed often enough. */
static void count_failure(struct uploader *up, struct due_partition *d, const char *why)
{
    const struct image_topic *topic = image_topic_by_id(up->owner->image, d->task.id.topic_id);
    char name[PARTITION_NAME_SIZE];
    char text[PARTITION_NAME_SIZE + BUCKET_WHY_MAX + 2];

    if (d->n_failures < FAILURES_REPORTED && ++d->n_failures == FAILURES_REPORTED)
        up->owner->node->upload_turns->n_reported++;
    if (d->n_failures < FAILURES_REPORTED || !topic)
        return;
    (void)partition_dir_name(topic->name, d->task.id.index, name);
    (void)snprintf(text, sizeof(text), "%s: %s", name, why);
    bucket_problem_set(up->owner->node, BUCKET_UPLOADS, text);
}

/* Forgets the partition's failures. The node's problem ends when no partition of any loop fails any more. */
static void clear_failures(struct uploader *up, struct due_partition *d)
{
    struct node *node = up->owner->node;

    if (d->n_failures == FAILURES_REPORTED) {
        const bool was_last = --node->upload_turns->n_reported == 0;

        if (was_last && !up->is_stopped)
            bucket_problem_set(node, BUCKET_UPLOADS, NULL);
    }
    d->n_failures = 0;
}

static void forget_partition(struct uploader *up, struct due_partition *d)
{
    clear_failures(up, d);
    list_remove(&d->link);
    map_remove(&up->due, partition_id_key(&d->task.id));
    vector_drop(up->owner->node->heap, &d->task.outcomes);
    heap_free(up->owner->node->heap, d);
    if (up->stopped && up->due.count == 0)
        loop_return(up->stopped);
}

/* ---- start and stop ---- */

struct upload_turns *upload_turns_new(struct node *node)
{
    struct upload_turns *turns = heap_alloc(node->heap, sizeof(*turns));

    turns->heap = node->heap;
    pool_queue_init(&turns->gate, node->pool, 1);
    for (int i = 0; i < USER_SLOTS; i++)
        pool_queue_init_within(&turns->users[i], &turns->gate, 1);
    pool_queue_init(&turns->bucket, node->pool, UPLOADS_MAX);
    return turns;
}

void upload_turns_drop(struct upload_turns *turns)
{
    heap_free(turns->heap, turns);
}

static const struct replica_hooks UPLOADER_HOOKS = {.delete_tiered_records = tier_delete_before};

struct uploader *uploader_new(struct serving_loop *owner)
{
    struct uploader *up = heap_alloc(owner->node->heap, sizeof(*up));
    const uint64_t seed = (uint64_t)owner->index; /* no client chooses a topic's id */

    up->owner = owner;
    tier_starts_init(&up->starts, owner, seed);
    map_init(&up->due, owner->node->heap, seed);
    list_init(&up->postponed);
    list_init(&up->timer.link);
    up->timer.fire = look_at_partitions;
    partitions_attach(owner->partitions, &UPLOADER_HOOKS);
    return up;
}

void uploader_stop(struct uploader *up, struct msg *call)
{
    struct call_group *g = call_group_new(up->owner->node->heap, up->owner->loop, call);

    up->is_stopped = true;
    timer_stop(&up->timer);
    list_each_safe (it, &up->postponed)
        forget_partition(up, container_of(it, struct due_partition, link));
    if (up->due.count > 0)
        up->stopped = call_group_add(g, NULL);
    for (int i = 0; i < UPLOADS_MAX && up->workers[i]; i++)
        upload_stop(&up->workers[i]->upload, call_group_add(g, NULL));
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
