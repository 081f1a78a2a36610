/* Carries out the tasks of share groups (share_task.h) for the group coordinator, on its loop. */
#include "base/text/text.h"
#include "base/time.h"
#include "base/trace.h"
#include "broker/services/coordinator/coordinator.h"
#include "broker/services/group/share_hooks.h"
#include "broker/services/share/group/share_task.h"
#include "broker/services/share/state/share_state_fanout.h"

enum { LOG_INTERVAL_S = 30, GROUP_SHOWN_MAX = 200 };

/* A task first waits until its record has committed, and then calls the share coordinator for each
 * partition. */
struct running_task {
    struct list link;
    struct share_tasks *all;
    struct coordinator *coordinator; /* NULL if the task was cancelled */
    const struct share_task *task;
    struct coordinator_wait wait;
    bool waits; /* `wait` is running. It can't be cancelled, so its end frees a cancelled task. */
    struct share_state_fanout fanout;
};

static void running_task_drop(struct running_task *t)
{
    list_remove(&t->link);
    t->coordinator = NULL;
    share_state_fanout_cancel(&t->fanout);
    if (!t->waits)
        heap_free(t->fanout.owner->node->heap, t);
}

static struct share_state_call prepare_call(struct share_state_fanout *s, int32_t i)
{
    const struct share_task *task = container_of(s, struct running_task, fanout)->task;

    return (struct share_state_call){.type = task->deletes ? SHARE_STATE_DELETE : SHARE_STATE_INITIALIZE,
                                     .group_id = task->group_id,
                                     .owner = task->owner,
                                     .topic_id = task->partitions.v[i].topic_id,
                                     .partition = task->partitions.v[i].partition,
                                     .only_to_weir = task->restores,
                                     .state_epoch = task->state_epoch,
                                     .start_offset = task->start_offsets[i]};
}

/* Logs a failed call, at most once in LOG_INTERVAL_S. Members get no error, but only no partitions, so the
 * operator needs the reason. */
static void log_failure(const struct running_task *t, const struct share_state_call *call)
{
    const struct serving_loop *owner = t->fanout.owner;
    const struct image_topic *topic = image_topic_by_id(owner->image, call->topic_id);
    struct slice group = slice_head(call->group_id, GROUP_SHOWN_MAX);

    if (!topic || loop_now(owner->loop) < t->all->quiet_until_ns)
        return;
    t->all->quiet_until_ns = loop_now(owner->loop) + LOG_INTERVAL_S * NS_PER_S;
    TRACE(owner->node->io, share_task_failed, STR(group), STR(topic->name), call->partition,
          t->task->deletes ? "deleted" : "initialized",
          call->err == E_COORDINATOR_NOT_AVAILABLE ? "__share_group_state is missing or can't be written"
                                                   : err_text(call->err));
}

static void store_result(struct share_state_fanout *s, int32_t i, const struct share_state_call *call)
{
    const struct running_task *t = container_of(s, struct running_task, fanout);

    t->task->results[i] = call->err;
    /* These two errors are expected when states are restored: the state exists, or Kafka is the
     * coordinator. */
    if (call->err && call->err != E_FENCED_STATE_EPOCH && call->err != E_UNSUPPORTED_VERSION)
        log_failure(t, call);
}

static void on_calls_done(struct share_state_fanout *s)
{
    struct running_task *t = container_of(s, struct running_task, fanout);
    struct coordinator *c = t->coordinator;
    struct step_time now = coordinator_now(c);

    groups_share_task_done(c->core, t->task, now, c->fx);
    running_task_drop(t);
    coordinator_finish_step(c, now);
}

static struct share_state_fanout make_calls(struct serving_loop *owner, const struct share_task *task)
{
    return (struct share_state_fanout){.owner = owner,
                                       .user = map_hash(0, task->owner),
                                       .prepare = prepare_call,
                                       .result = store_result,
                                       .done = on_calls_done};
}

/* For an undeleted topic, the calls above follow these, which read the start offsets of the deleted topic. */
static struct share_state_call prepare_summary(struct share_state_fanout *s, int32_t i)
{
    const struct share_task *task = container_of(s, struct running_task, fanout)->task;

    return (struct share_state_call){.type = SHARE_STATE_SUMMARY,
                                     .group_id = task->group_id,
                                     .topic_id = task->deleted_id,
                                     .partition = task->partitions.v[i].partition};
}

static void store_summary(struct share_state_fanout *s, int32_t i, const struct share_state_call *call)
{
    const struct share_task *task = container_of(s, struct running_task, fanout)->task;

    task->start_offsets[i] = call->err ? -1 : min(task->start_offsets[i], call->start_offset);
    /* Kafka and weir 0.4.0 keep no state of a deleted topic, so the partition then begins anew. */
    task->results[i] = call->err == E_UNKNOWN_TOPIC_OR_PARTITION ? E_OK : call->err;
}

static void on_summaries_done(struct share_state_fanout *s)
{
    const struct share_task *task = container_of(s, struct running_task, fanout)->task;

    *s = make_calls(s->owner, task);
    s->n = task->partitions.n;
    for (int32_t i = 0; i < task->partitions.n; i++)
        if (task->results[i]) /* the whole topic is then tried again */
            s->n = 0;
    share_state_fanout_start(s);
}

/* Starts the calls, now that the task's record has committed. If it hasn't, all partitions get the error, and
 * no call is made. This function may run inside the step that began the task, so it doesn't end the task
 * itself: a fan-out without calls ends it in a step of its own. */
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
    t->fanout.n = err ? 0 : t->task->partitions.n;
    share_state_fanout_start(&t->fanout);
}

void share_task_start(struct share_tasks *all, struct coordinator *c, const struct share_task *task)
{
    struct running_task *t = heap_alloc(c->owner->node->heap, sizeof(*t));

    *t = (struct running_task){.all = all,
                               .coordinator = c,
                               .task = task,
                               .wait.done = on_intent_committed,
                               .waits = true,
                               .fanout = make_calls(c->owner, task)};
    if (!uuid_is_zero(task->deleted_id)) {
        t->fanout.prepare = prepare_summary;
        t->fanout.result = store_summary;
        t->fanout.done = on_summaries_done;
    }
    list_add(&all->running, &t->link);
    coordinator_wait(c, &t->wait);
}

void share_tasks_cancel(struct share_tasks *all, const struct coordinator *c)
{
    list_each_safe (it, &all->running) {
        struct running_task *t = container_of(it, struct running_task, link);

        if (t->coordinator == c)
            running_task_drop(t);
    }
}
