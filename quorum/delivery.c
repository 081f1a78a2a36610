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
    if (d->replaced)
        image_unref(d->replaced, d->env->free_list);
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

/* Ends the entry that has waited longest for its commit. Entries commit in the order of their submission. */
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

void delivery_end_confirms(struct delivery *d, int64_t last_inquiry, enum err err)
{
    struct list ended; /* a separate list, because `done` may add a new request */
    struct quorum_confirm *c;

    list_init(&ended);
    while ((c = list_first(&d->confirms, struct quorum_confirm, link))) {
        if (c->inquiry > last_inquiry)
            break;
        list_remove(&c->link);
        list_add(&ended, &c->link);
    }
    while ((c = list_first(&ended, struct quorum_confirm, link))) {
        list_remove(&c->link);
        c->done(c, err); /* may free `c` */
    }
}

/* ---- before the first image ---- */

static enum err replay_into_draft(struct delivery *d, struct slice batch, image_topic_fn deleted,
                                  char why[REFUSAL_TEXT_MAX])
{
    struct arena a;

    arena_init(&a, d->env->heap, SIZE_MAX);
    const enum err err =
        image_replay_batch_with(d->draft, d->env->free_list, batch, &a, deleted, d->env->ops.arg, why);

    arena_drop(&a);
    return err;
}

void delivery_keep_replaced(struct delivery *d, const struct entries *log, int64_t snapshot_offset)
{
    char why[REFUSAL_TEXT_MAX];
    enum err err = E_OK;

    if (!d->draft || d->replaced || snapshot_offset <= entries_end(log))
        return;
    /* A voter hasn't delivered the entries after its own snapshot, because it doesn't know that they have
     * committed. But the topics in those entries belong to this node's copy too. */
    for (uint64_t index = d->index + 1; !err && entries_at(log, index); index++)
        err = replay_into_draft(d, entries_at(log, index)->batch, NULL, why);
    if (err)
        image_unref(d->draft, d->env->free_list);
    else
        d->replaced = d->draft;
    d->draft = NULL;
}

/* Returns true if both images have a registration of the same process of the controller. */
static bool is_same_process(const struct image *before, const struct image *after, int32_t controller)
{
    const struct image_controller *a = image_controller(before, controller);
    const struct image_controller *b = image_controller(after, controller);

    return a && b && uuid_eq(a->reg.incarnation, b->reg.incarnation);
}

/* Reports the topics that this node's own copy had, and that the leader's snapshot lacks, if their deletion
 * is certain (rule 4). If this node is the leader, the registrations prove nothing: this node has restarted,
 * but isn't registered again yet. */
static void report_topics_deleted_in_snapshot(struct delivery *d, int32_t leader)
{
    struct image_topics walk = image_topics_from(d->replaced, SLICE_NULL);
    const struct image_topic *t;

    if (!d->env->ops.topic_deleted || leader == d->env->settings.node_id ||
        !is_same_process(d->replaced, d->draft, leader))
        return;
    while ((t = image_topics_next(&walk)))
        if (!image_topic_by_id(d->draft, t->id))
            d->env->ops.topic_deleted(d->env->ops.arg, t);
}

/* ---- committed entries ---- */

void delivery_resume(struct delivery *d, const struct entries *log, struct image *image, int32_t epoch)
{
    const bool has_metadata = d->loaded || d->draft;

    d->index = log->first - 1;
    /* If the delivery has already passed the snapshot, it continues at the same offset. */
    if (has_metadata && log->base <= d->reached.offset) {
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
    if (d->draft)
        image_unref(d->draft, d->env->free_list);
    d->draft = image_draft(image, d->env->free_list);
    image_unref(image, d->env->free_list);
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
        return replay_into_draft(d, e->batch, d->env->ops.topic_deleted, why);
    return d->env->ops.committed(d->env->ops.arg, e->batch, why);
}

void delivery_caught_up(struct delivery *d, int32_t leader)
{
    if (d->loaded)
        return;
    if (d->replaced) {
        report_topics_deleted_in_snapshot(d, leader);
        image_unref(d->replaced, d->env->free_list);
        d->replaced = NULL;
    }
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
    const bool led = d->leads;
    const bool leads = next_offset >= 0;
    const bool is_unchanged = leader == d->leader && epoch == d->epoch && leads == led;

    if (!d->loaded || is_unchanged)
        return;
    ASSERT(!(led && leads)); /* nobody leads until the barrier of the new epoch has committed */
    d->leader = leader;
    d->epoch = epoch;
    d->leads = leads;
    if (leader >= 0) {
        d->leader_epoch = epoch;
        d->last_leader = leader;
    }
    if (led)
        delivery_stop_leading(d);
    d->env->ops.leader(d->env->ops.arg, leader, epoch, leads, next_offset);
    if (led) /* only now, by rule 2 */
        delivery_end_entries(d, E_NOT_CONTROLLER);
}
