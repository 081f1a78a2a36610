#include "quorum/delivery.h"
#include "metadata/image_check.h"

void delivery_init(struct delivery *d, const struct quorum_env *env)
{
    *d = (struct delivery){
        .env = env, .leader = -1, .epoch = -1, .leader_epoch = -1, .submitted_end = &d->submitted};
    list_init(&d->confirms);
}

void delivery_drop(struct delivery *d)
{
    if (d->draft)
        image_unref(d->draft, d->env->free_list);
    d->draft = NULL;
}

/* ---- requests that wait ---- */

void delivery_await_entry(struct delivery *d, struct quorum_entry *e)
{
    e->msg.next = NULL;
    *d->submitted_end = &e->msg;
    d->submitted_end = &e->msg.next;
}

static void complete_oldest_submission(struct delivery *d, enum err err)
{
    struct quorum_entry *e = container_of(d->submitted, struct quorum_entry, msg);

    d->submitted = e->msg.next;
    if (!d->submitted)
        d->submitted_end = &d->submitted;
    e->done(e, err); /* may free `e` */
}

void delivery_end_entries(struct delivery *d, enum err err)
{
    ASSERT(!d->leads); /* so no entry is added meanwhile */
    while (d->submitted)
        complete_oldest_submission(d, err);
}

void delivery_await_confirm(struct delivery *d, struct quorum_confirm *c)
{
    list_add(&d->confirms, &c->link);
}

void delivery_end_confirms(struct delivery *d, int64_t last_round, enum err err)
{
    struct list over; /* a separate list, because `done` may add a new request */
    struct quorum_confirm *c;

    list_init(&over);
    while ((c = list_first(&d->confirms, struct quorum_confirm, link)) && c->round <= last_round) {
        list_remove(&c->link);
        list_add(&over, &c->link);
    }
    while ((c = list_first(&over, struct quorum_confirm, link))) {
        list_remove(&c->link);
        c->done(c, err); /* may free `c` */
    }
}

/* ---- committed entries ---- */

void delivery_resume(struct delivery *d, const struct entries *log, struct image *image, int32_t epoch)
{
    d->index = log->first - 1;
    if ((d->loaded || d->draft) && log->base <= d->reached.offset) {
        image_unref(image, d->env->free_list);
        while (entries_offset(log, d->index + 1) < d->reached.offset)
            d->index++;
        return;
    }
    d->barrier_epoch = epoch;
    d->reached = (struct snapshot_id){log->base, epoch};
    if (d->loaded) {
        d->env->ops.installed(d->env->ops.arg, image);
        return;
    }
    delivery_drop(d);
    d->draft = image_draft(image, d->env->free_list);
    image_unref(image, d->env->free_list);
}

static enum err replay_into_draft(struct delivery *d, struct slice batch, char why[REFUSAL_TEXT_MAX])
{
    struct arena a;
    enum err err;

    arena_init(&a, d->env->heap, SIZE_MAX);
    err = image_replay_batch(d->draft, d->env->free_list, batch, &a, why);
    arena_drop(&a);
    return err;
}

enum err delivery_deliver_entry(struct delivery *d, const struct entry *e, size_t *replayed,
                                char why[REFUSAL_TEXT_MAX])
{
    d->index++;
    d->reached = (struct snapshot_id){e->last_offset + 1, e->epoch};
    d->bytes += (int64_t)e->batch.len;
    if (e->kind == ENTRY_BARRIER)
        d->barrier_epoch = e->epoch;
    if (d->submitted && container_of(d->submitted, struct quorum_entry, msg)->last_offset == e->last_offset) {
        complete_oldest_submission(d, E_OK);
        return E_OK;
    }
    *replayed += e->batch.len;
    if (!d->loaded)
        return replay_into_draft(d, e->batch, why);
    return d->env->ops.committed(d->env->ops.arg, e->batch, why);
}

void delivery_caught_up(struct delivery *d)
{
    if (d->loaded)
        return;
    image_seal(d->draft);
    d->loaded = true;
    d->env->ops.loaded(d->env->ops.arg, d->draft);
    d->draft = NULL;
}

/* ---- the leader ---- */

void delivery_stop_leading(struct delivery *d)
{
    d->leads = false;
    delivery_end_confirms(d, INT64_MAX, E_NOT_CONTROLLER);
}

void delivery_report_leader(struct delivery *d, int32_t leader, int32_t epoch, int64_t next_offset)
{
    bool led = d->leads, leads = next_offset >= 0;

    if (!d->loaded || (leader == d->leader && epoch == d->epoch && leads == led))
        return;
    ASSERT(!(led && leads)); /* nobody leads until the barrier of the new epoch has committed */
    d->leader = leader;
    d->epoch = epoch;
    d->leads = leads;
    if (leader >= 0)
        d->leader_epoch = epoch;
    if (led)
        delivery_stop_leading(d);
    d->env->ops.leader(d->env->ops.arg, leader, epoch, leads, next_offset);
    if (led)
        delivery_end_entries(d, E_NOT_CONTROLLER);
}
