#include "base/check.h"
#include "broker/services/share/group/share_internal.h"
#include "metadata/kinds/deleted_topics.h"
#include "proto/schema/UndeleteOffsets.h"

/* Keeps track of the partitions for which the share coordinator has a group's state. Each arrow is a record.
 *
 *             subscribed, or given an offset                  the task has succeeded
 *     (none) ────────────────────────────────► initializing ────────────────────────► initialized
 *        ▲                                          │                                      │
 *        └──────────────────────── deleting ◄───────┴──────────────────────────────────────┘
 *          the task has succeeded               DeleteShareGroupOffsets, DeleteGroups
 *
 * Always: 1. A task begins only when its record has committed. So the next coordinator knows of all state
 *         that may exist.
 *         2. Only AlterShareGroupOffsets gives an initialized partition a new state epoch, because that
 *            forgets its acknowledgements.
 * A deletion is repeated until it succeeds; an initialization, as long as a member subscribes to the topic.
 * The share coordinator itself drops the state of a deleted topic, once the topic can't be undeleted any more.
 * Here, a deleted topic is left out of the next record. */

enum {
    RETRY_MS = 1000, /* the delay between two checks grows by this much while they find work */
    RETRY_MS_MAX = 30000,
    RESTORE_INTERVAL_MS = 300000, /* see restore_states_if_due() */
};

/* ---- Sets of partitions ---- */

/* Returns the partitions of `all` that aren't in `gone`. With `whole_topics`, `gone` lists topics, each as
 * its partition 0, and all their partitions are left out. */
static struct assignment without(struct arena *a, struct assignment all, struct assignment gone,
                                 bool whole_topics)
{
    struct assignment rest = assignment_alloc(a, all.n);

    each_value (p, all)
        if (!assignment_find(gone, p.topic_id, whole_topics ? 0 : p.partition))
            rest.v[rest.n++] = p;
    return rest;
}

/* Returns the topics of these partitions, each as its partition 0. */
static struct assignment topics_of(struct arena *a, struct assignment partitions)
{
    struct assignment topics = assignment_alloc(a, assignment_count_topics(partitions));

    while (partitions.n > 0)
        topics.v[topics.n++].topic_id = assignment_next_topic(&partitions).v[0].topic_id;
    return topics;
}

/* Returns all partitions that these topics have now. Deleted topics have none. */
static struct assignment partitions_of(const struct step *s, struct assignment topics)
{
    VECTOR(struct assigned) all = {0};

    each (topic, topics) {
        const struct image_topic *t = group_topic_by_id(s->gs, topic->topic_id);

        for (int32_t j = 0; t && j < (int32_t)t->partitions.count; j++)
            *vector_add(&s->fx->arena, &all) = (struct assigned){.topic_id = t->id, .partition = j};
    }
    return (struct assignment){all.v, all.n};
}

static struct assignment subscribed_topics(const struct step *s, const struct modern_group *mg)
{
    struct assignment topics = assignment_alloc(&s->fx->arena, (int32_t)mg->topics.count);

    map_each (struct subscribed_topic, sub, &mg->topics) {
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

/* Creates the step's task, which share_task_appended() starts or discards. `r` is the request that waits for
 * the task, or NULL. */
static struct share_task *task_new(struct step *s, struct slice group, struct assignment partitions,
                                   struct step_request *r)
{
    struct share_task *task = heap_alloc(s->gs->heap, sizeof(*task));
    struct arena *a = &task->arena;

    arena_init(a, s->gs->heap, SIZE_MAX);
    task->group_id = arena_copy(a, group);
    task->owner = arena_copy(a, group_next_owner(s, group));
    task->request = r;
    task->partitions = assignment_alloc(a, partitions.n);
    task->start_offsets = arena_array(a, task->start_offsets[0], partitions.n);
    task->results = arena_array(a, task->results[0], partitions.n);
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

struct share_task *share_begin_initializing(struct step *s, struct slice group, const struct modern_group *mg,
                                            struct assignment partitions, int32_t state_epoch,
                                            struct step_request *r)
{
    struct arena *a = &s->fx->arena;
    struct share_progress progress = mg ? mg->share->progress : (struct share_progress){0};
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
    struct share_progress progress = g->modern->share->progress;

    task_new(s, g->id, partitions_of(s, topics), r)->deletes = true;
    progress.initializing = without(a, progress.initializing, topics, true);
    progress.initialized = without(a, progress.initialized, topics, true);
    progress.deleting = assignment_union(a, progress.deleting, topics);
    share_record_progress(s, g->id, progress);
}

/* Hands the step's task to the caller of the core, now that the record of its intent is appended. If the
 * append has failed, the task is dropped, and its request refused. */
void share_task_appended(struct step *s, enum err err)
{
    struct share_task *task = s->gs->unfinished.share_task;

    if (!task)
        return;
    if (!err) {
        group_find(s->gs, task->group_id)->modern->share->task = task;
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
    g->modern->share->check_due = ms;
    group_wake_no_later_than(gs, g, ms);
}

bool share_may_initialize(struct step *s, struct slice group, struct assignment partitions)
{
    const struct group *g = group_find(s->gs, group);

    if (g)
        partitions = without(&s->fx->arena, partitions, g->modern->share->progress.initialized, false);
    /* The share coordinator keeps the group's id with each partition. */
    if (group_may_grow(s, g, (size_t)partitions.n * (ENTRY_BYTES + group.len)))
        return true;
    s->fx->no_memory_for = group;
    return false;
}

/* Begins to initialize the subscribed partitions that have no state. A partition that was added to a topic of
 * the group starts at offset 0. With share.auto.offset.reset=latest, its first records would be skipped
 * otherwise. */
static void initialize_missing(struct step *s, const struct group *g, struct assignment missing)
{
    const struct modern_group *mg = g->modern;
    struct assignment known = topics_of(&s->fx->arena, mg->share->progress.initialized);
    struct share_task *task = share_begin_initializing(s, g->id, mg, missing, mg->epoch, NULL);

    if (known.n == 0) /* all states are new, so none needs restoring soon */
        mg->share->restore_due = s->now.ms + RESTORE_INTERVAL_MS;
    for (int32_t i = 0; i < missing.n; i++)
        if (assignment_find(known, missing.v[i].topic_id, 0))
            task->start_offsets[i] = 0;
}

/* A power cut or a late DeleteShareGroupState can take a state from the share coordinator, and nobody could
 * fetch from its partition any more. An initialization with state epoch 0 creates such a state again, and
 * changes none that exists. */
static void restore_states_if_due(struct step *s, const struct group *g, struct assignment subscribed)
{
    struct share_group *sg = g->modern->share;

    if (subscribed.n == 0)
        return;
    if (sg->restore_due <= s->now.ms) {
        sg->restore_due = s->now.ms + RESTORE_INTERVAL_MS;
        share_begin_initializing(s, g->id, g->modern, subscribed, 0, NULL)->restores = true;
    }
    sg->check_due = sg->restore_due;
}

/* Leaves out the topics that are being undeleted. If the group initialized those, it would begin anew before
 * share_undelete_offsets() has given it its start offsets. */
static struct assignment without_closed_topics(const struct step *s, struct assignment partitions)
{
    struct assignment topics = topics_of(&s->fx->arena, partitions);
    struct assignment closed = assignment_alloc(&s->fx->arena, topics.n);
    struct uuid deleted_id;

    each_value (topic, topics)
        if (topic_is_being_undeleted(s->gs->image, group_topic_by_id(s->gs, topic.topic_id), &deleted_id))
            closed.v[closed.n++] = topic;
    return without(&s->fx->arena, partitions, closed, true);
}

void share_check(struct step *s, struct group *g)
{
    const struct modern_group *mg = g->modern;
    struct share_group *sg = mg->share;
    struct arena *a = &s->fx->arena;

    sg->check_due = NEVER;
    if (sg->task) /* the task's end schedules the next check */
        return;
    const struct assignment subscribed = partitions_of(s, subscribed_topics(s, mg));
    const struct assignment missing = without(a, subscribed, sg->progress.initialized, false);
    if (missing.n == 0 && sg->progress.deleting.n == 0) {
        sg->retry_ms = 0;
        restore_states_if_due(s, g, subscribed);
        return;
    }
    if (sg->retry_ms < RETRY_MS_MAX)
        sg->retry_ms += RETRY_MS;
    sg->check_due = s->now.ms + sg->retry_ms; /* in case the task can't begin */
    const struct assignment due = without_closed_topics(s, missing);
    if (sg->progress.deleting.n > 0)
        share_begin_deleting(s, g, sg->progress.deleting, NULL);
    else if (due.n > 0 && share_may_initialize(s, g->id, due))
        initialize_missing(s, g, due);
}

/* ---- Undeleted topics ---- */

static bool had_state_for(const struct step *s, const struct modern_group *mg, struct uuid deleted_id)
{
    const struct assignment topics = topics_of(&s->fx->arena, mg->share->progress.initialized);

    return assignment_find(topics, deleted_id, 0) ||
           group_has_saved_offsets(s->gs, mg->group->id, deleted_id);
}

static void begin_undeleting(struct step *s, const struct modern_group *mg, struct assignment partitions,
                             const struct offsets_undeletion *in)
{
    struct share_task *task = share_begin_initializing(s, mg->group->id, mg, partitions, mg->epoch, NULL);

    task->deleted_id = in->deleted_id;
    for (int32_t i = 0; i < partitions.n; i++)
        task->start_offsets[i] = undeleted_offset(in, partitions.v[i].partition, INT64_MAX);
}

/* The undeleted topic has no state yet, so even a group with members can get its start offsets. A step begins
 * only one task, so the client repeats its request until no group remains. */
void share_undelete_offsets(struct step *s, struct step_request *r)
{
    const struct offsets_undeletion *in = r->in;
    struct UndeleteOffsetsResponse_Coordinator *out = r->out;
    struct assigned topic = {.topic_id = in->topic_id};
    const struct assignment all = partitions_of(s, (struct assignment){&topic, 1});

    map_each (const struct group, g, &s->gs->by_id) {
        const struct modern_group *mg = membership_of(g, &share_type);

        if (!mg || !had_state_for(s, mg, in->deleted_id))
            continue;
        const struct assignment missing = without(&s->fx->arena, all, mg->share->progress.initialized, false);
        if (missing.n == 0) {
            out->restored++;
            continue;
        }
        out->remaining++;
        const bool is_busy = mg->share->task || mg->share->progress.deleting.n > 0;
        if (!is_busy && !s->gs->unfinished.share_task)
            begin_undeleting(s, mg, missing, in);
    }
}

/* ---- The end of a task ---- */

/* Returns the partitions that the task has finished. If a partition has failed, its whole topic is tried
 * again, or a later initialize_missing() would take it for an added partition. Only when an admin sets
 * offsets do the partitions count one by one. */
static struct assignment finished_partitions(struct arena *a, const struct share_task *task)
{
    struct assignment failed = assignment_alloc(a, task->partitions.n);
    bool whole_topics = task->deletes || !task->request;

    /* A state with a later epoch comes from a late call for a deleted group of the same name. It serves as
     * well as a new one. */
    for (int32_t i = 0; i < task->partitions.n; i++)
        if (task->results[i] && task->results[i] != E_FENCED_STATE_EPOCH)
            failed.v[failed.n++] = task->partitions.v[i];
    return without(a, task->partitions, whole_topics ? topics_of(a, failed) : failed, whole_topics);
}

/* Adds the record that moves the finished partitions on in the diagram at the top. */
static void record_results(struct step *s, const struct group *g, const struct share_task *task)
{
    const struct modern_group *mg = g->modern;
    struct share_progress progress = mg->share->progress;
    struct arena *a = &s->fx->arena;
    struct assignment done = finished_partitions(a, task);

    if (!task->deletes)
        done = without(a, done, progress.initialized, false);
    if (done.n == 0)
        return;
    if (task->deletes) {
        progress.deleting = without(a, progress.deleting, done, false);
    } else {
        progress.initializing = without(a, progress.initializing, done, false);
        progress.initialized = assignment_union(a, progress.initialized, done);
        if (mg->members.count > 0) /* the new partitions need a new assignment */
            share_record_group(s, g->id, group_next_epoch(mg->epoch), mg->topics_hash);
    }
    share_record_progress(s, g->id, progress);
}

void groups_share_task_done(struct groups *gs, const struct share_task *task, struct step_time now,
                            struct step_effects *fx)
{
    struct step s = group_step_begin(gs, now, fx);
    struct group *g = group_find(gs, task->group_id);
    struct share_group *sg = g->modern->share;

    ASSERT(sg->task == task);
    record_results(&s, g, task);
    if (task->request)
        share_finish_request(&s, g, task);
    share_task_free(gs, sg->task);
    sg->task = NULL;
    share_check_at(gs, g, now.ms + sg->retry_ms);
}
