#include "base/check.h"
#include "broker/group/share_internal.h"

/* Keeps track of the partitions for which the share coordinator has a group's state. Each arrow is a record.
 *
 *             subscribed, or given an offset                  the task has succeeded
 *     (none) ────────────────────────────────► initializing ────────────────────────► initialized
 *        ▲                                          │                                      │
 *        └──────────────────────── deleting ◄───────┴──────────────────────────────────────┘
 *          the task has succeeded               DeleteShareGroupOffsets, DeleteGroups
 *
 * Always: 1. A task begins only when its record has committed. So the next coordinator finishes it, and no state is left behind.
 *         2. Only AlterShareGroupOffsets initializes a partition that is initialized, because that forgets its acknowledgements.
 * The share coordinator itself drops the state of a deleted topic. Here, such a topic is left out of the next record. */

enum { RETRY_MS = 1000 };

/* ---- Sets of partitions ---- */

/* whole_topics: `gone` has the form of share_progress.deleting. */
static struct assignment without(struct arena *a, struct assignment all, struct assignment gone,
                                 bool whole_topics)
{
    struct assignment rest = assignment_alloc(a, all.n);

    for (int32_t i = 0; i < all.n; i++)
        if (!assignment_find(gone, all.v[i].topic_id, whole_topics ? 0 : all.v[i].partition))
            rest.v[rest.n++] = all.v[i];
    return rest;
}

static struct assignment topics_of(struct arena *a, struct assignment partitions)
{
    struct assignment topics = assignment_alloc(a, assignment_count_topics(partitions));

    while (partitions.n > 0)
        topics.v[topics.n++].topic_id = assignment_next_topic(&partitions).v[0].topic_id;
    return topics;
}

static struct assignment partitions_of(const struct step *s, struct assignment topics)
{
    VECTOR(struct assigned) all = {0};

    for (int32_t i = 0; i < topics.n; i++) {
        const struct image_topic *t = group_topic_by_id(s->gs, topics.v[i].topic_id);

        for (int32_t j = 0; t && j < (int32_t)t->partitions.count; j++)
            *vector_add(&s->fx->arena, &all) = (struct assigned){.topic_id = t->id, .partition = j};
    }
    return (struct assignment){all.v, all.n};
}

static struct assignment subscribed_topics(const struct step *s, const struct consumer_group *cg)
{
    struct assignment topics = assignment_alloc(&s->fx->arena, (int32_t)cg->topics.count);

    map_each (struct subscribed_topic, sub, &cg->topics) {
        const struct image_topic *t = group_topic_by_name(s->gs, sub->name);

        if (t)
            topics.v[topics.n++].topic_id = t->id;
    }
    return assignment_normalize(topics);
}

struct assignment share_topics_with_state(const struct step *s, const struct share_progress *progress)
{
    struct arena *a = &s->fx->arena;
    struct assignment topics =
        topics_of(a, assignment_union(a, progress->initializing, progress->initialized));

    return assignment_existing(s, assignment_union(a, topics, progress->deleting));
}

/* ---- Beginning a task ---- */

static struct share_task *task_new(struct step *s, struct slice group, struct assignment partitions,
                                   struct step_request *r)
{
    struct share_task *task = heap_alloc(s->gs->heap, sizeof(*task));
    struct arena *a = &task->arena;

    arena_init(a, s->gs->heap, SIZE_MAX);
    task->group_id = arena_copy(a, group);
    task->request = r;
    task->partitions = assignment_alloc(a, partitions.n);
    task->start_offsets = arena_alloc(a, (size_t)partitions.n * sizeof(task->start_offsets[0]));
    task->results = arena_alloc(a, (size_t)partitions.n * sizeof(task->results[0]));
    for (int32_t i = 0; i < partitions.n; i++) {
        task->partitions.v[task->partitions.n++] = partitions.v[i];
        task->start_offsets[i] = -1;
    }
    s->gs->unfinished.share_task = task;
    return task;
}

void share_task_free(struct groups *gs, struct share_task *task)
{
    if (task)
        arena_drop(&task->arena);
    heap_free(gs->heap, task);
}

struct share_task *share_begin_initializing(struct step *s, struct slice group,
                                            const struct consumer_group *cg, struct assignment partitions,
                                            int32_t state_epoch, struct step_request *r)
{
    struct arena *a = &s->fx->arena;
    struct share_progress progress = cg ? cg->share->progress : (struct share_progress){0};
    struct share_task *task = task_new(s, group, partitions, r);

    task->state_epoch = state_epoch;
    progress.initializing =
        assignment_union(a, progress.initializing, without(a, partitions, progress.initialized, false));
    share_record_progress(s, group, progress);
    return task;
}

void share_begin_deleting(struct step *s, const struct group *g, struct assignment topics,
                          struct step_request *r)
{
    struct arena *a = &s->fx->arena;
    struct share_progress progress = g->consumer->share->progress;

    task_new(s, g->id, partitions_of(s, topics), r)->deletes = true;
    progress.initializing = without(a, progress.initializing, topics, true);
    progress.initialized = without(a, progress.initialized, topics, true);
    progress.deleting = assignment_union(a, progress.deleting, topics);
    share_record_progress(s, g->id, progress);
}

void share_task_appended(struct step *s, enum err err)
{
    struct share_task *task = s->gs->unfinished.share_task;

    if (!task)
        return;
    if (!err) {
        group_find(s->gs, task->group_id)->consumer->share->task = task;
        *vector_add(s->fx->arena.heap, &s->fx->tasks) = task;
        return;
    }
    if (task->request) {
        group_refuse(task->request, err);
        group_respond(s, task->request);
    }
    share_task_free(s->gs, task);
}

/* ---- Finding work ---- */

void share_check_at(struct groups *gs, struct group *g, int64_t ms)
{
    g->consumer->share->check_due = ms;
    group_wake_no_later_than(gs, g, ms);
}

bool share_may_initialize(struct step *s, struct slice group, int32_t partitions)
{
    /* The share coordinator keeps the group's id with each partition. */
    if (group_may_grow(s->gs, group_find(s->gs, group), (size_t)partitions * (ENTRY_BYTES + group.len)))
        return true;
    s->fx->no_memory_for = group;
    return false;
}

void share_check(struct step *s, struct group *g)
{
    const struct consumer_group *cg = g->consumer;
    struct share_group *sg = cg->share;
    struct arena *a = &s->fx->arena;
    struct assignment missing;

    sg->check_due = NEVER;
    if (sg->task) /* its end schedules the next check */
        return;
    missing = assignment_union(a, partitions_of(s, subscribed_topics(s, cg)),
                               assignment_existing(s, sg->progress.initializing));
    missing = without(a, missing, sg->progress.initialized, false);
    if (missing.n == 0 && sg->progress.deleting.n == 0)
        return;
    sg->check_due = s->now.ms + RETRY_MS; /* in case the task can't begin */
    if (sg->progress.deleting.n > 0)
        share_begin_deleting(s, g, sg->progress.deleting, NULL);
    else if (share_may_initialize(s, g->id, missing.n))
        share_begin_initializing(s, g->id, cg, missing, cg->epoch, NULL);
}

/* ---- The end of a task ---- */

/* A state with a later epoch comes from a late call for a deleted group of the same name. It serves as well as a new one. */
static struct assignment failed_partitions(struct arena *a, const struct share_task *task)
{
    struct assignment failed = assignment_alloc(a, task->partitions.n);

    for (int32_t i = 0; i < task->partitions.n; i++)
        if (task->results[i] && task->results[i] != E_FENCED_STATE_EPOCH)
            failed.v[failed.n++] = task->partitions.v[i];
    return failed;
}

static void record_results(struct step *s, const struct group *g, const struct share_task *task,
                           struct assignment failed)
{
    const struct consumer_group *cg = g->consumer;
    struct share_progress progress = cg->share->progress;
    struct arena *a = &s->fx->arena;

    if (task->deletes) {
        progress.deleting =
            assignment_union(a, without(a, progress.deleting, task->partitions, false), topics_of(a, failed));
    } else {
        struct assignment done = without(a, task->partitions, failed, false);

        progress.initializing = without(a, progress.initializing, done, false);
        progress.initialized = assignment_union(a, progress.initialized, done);
        if (cg->members.count > 0) /* the new partitions need a new assignment */
            share_record_group(s, g->id, group_next_epoch(cg->epoch), cg->topics_hash);
    }
    share_record_progress(s, g->id, progress);
}

void groups_share_task_done(struct groups *gs, const struct share_task *task, struct step_time now,
                            struct step_effects *fx)
{
    struct step s = group_step_begin(gs, now, fx);
    struct group *g = group_find(gs, task->group_id);
    struct share_group *sg = g->consumer->share;
    struct assignment failed = failed_partitions(&fx->arena, task);

    ASSERT(sg->task == task);
    if (failed.n < task->partitions.n)
        record_results(&s, g, task, failed);
    if (task->request)
        share_finish_request(&s, g, task);
    share_task_free(gs, sg->task);
    sg->task = NULL;
    share_check_at(gs, g, now.ms + RETRY_MS);
}
