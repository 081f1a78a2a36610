#include "broker/coordinator/share_tasks.h"
#include "broker/coordinator/share_state_series.h"

struct running_task {
    struct list link;
    struct coordinator *coordinator; /* NULL: cancelled */
    const struct share_task *task;
    struct coordinator_wait wait;
    bool waits; /* a wait can't be cancelled, so its end frees a cancelled task */
    struct share_state_series series;
};

static void running_task_drop(struct running_task *t)
{
    list_remove(&t->link);
    t->coordinator = NULL;
    share_state_series_cancel(&t->series);
    if (!t->waits)
        heap_free(t->series.owner->node->heap, t);
}

static struct share_state_call prepare_call(struct share_state_series *s, int32_t i)
{
    const struct share_task *task = container_of(s, struct running_task, series)->task;

    return (struct share_state_call){.type = task->deletes ? SHARE_STATE_DELETE : SHARE_STATE_INITIALIZE,
                                     .group_id = task->group_id,
                                     .topic_id = task->partitions.v[i].topic_id,
                                     .partition = task->partitions.v[i].partition,
                                     .state_epoch = task->state_epoch,
                                     .start_offset = task->start_offsets[i]};
}

static void store_result(struct share_state_series *s, int32_t i, const struct share_state_call *call)
{
    container_of(s, struct running_task, series)->task->results[i] = call->err;
}

static void on_calls_done(struct share_state_series *s)
{
    struct running_task *t = container_of(s, struct running_task, series);
    struct coordinator *c = t->coordinator;
    struct step_time now = coordinator_now(c);

    groups_share_task_done(c->core, t->task, now, c->fx);
    running_task_drop(t);
    coordinator_finish_step(c, now);
}

/* This may run inside the step that began the task. So after an error, an empty series ends the task in a step of its own. */
static void on_intent_committed(struct coordinator_wait *w, enum err err)
{
    struct running_task *t = container_of(w, struct running_task, wait);

    t->waits = false;
    if (!t->coordinator) {
        running_task_drop(t);
        return;
    }
    for (int32_t i = 0; i < t->task->partitions.n; i++)
        t->task->results[i] = err;
    t->series.n = err ? 0 : t->task->partitions.n;
    share_state_series_start(&t->series);
}

void share_task_start(struct list *running, struct coordinator *c, const struct share_task *task)
{
    struct running_task *t = heap_alloc(c->owner->node->heap, sizeof(*t));

    *t = (struct running_task){
        .coordinator = c,
        .task = task,
        .wait.done = on_intent_committed,
        .waits = true,
        .series = {
            .owner = c->owner, .prepare = prepare_call, .result = store_result, .done = on_calls_done}};
    list_add(running, &t->link);
    coordinator_wait(c, &t->wait);
}

void share_tasks_cancel(struct list *running, const struct coordinator *c)
{
    list_each_safe (it, running) {
        struct running_task *t = container_of(it, struct running_task, link);

        if (t->coordinator == c)
            running_task_drop(t);
    }
}
