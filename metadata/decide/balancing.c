/* Decides a round of the balancer (metadata/balancing.h). It writes the same records as an operator's
 * requests would. */
#include "metadata/balancing.h"
#include "base/check.h"
#include "metadata/decide/change.h"
#include "metadata/holds.h"
#include "proto/records/ConfigRecord.h"
#include "proto/records/UnregisterBrokerRecord.h"

/* Each finished move and each step of the plan writes at most two records. The two settings and the
 * unregistration add one record each. */
static_assert(2 * (OWN_MOVES_MAX + BALANCING_STEPS_MAX) + 3 <= CTL_BATCH_MAX, "a round fits into one batch");

/* Returns true if the broker can be unregistered: it is listed as leaving, is fenced, and has no replica. The
 * search for a replica works in steps. If o->more is set afterwards, the answer isn't known yet. */
static bool may_unregister(const struct image *tip, int32_t id, struct ctl_out *o)
{
    const struct image_broker *b = image_broker(tip, id);
    struct walk *w = walk_get_state(o);

    if (!b || !b->reg.fenced || !broker_is_leaving(tip, id))
        return false;
    walk_resume_set(w, tip, o, id);
    for (const struct image_partition *p; (p = walk_next(w));)
        if (ids_has(partition_replicas(p), id))
            return false;
    return w->over;
}

/* Begins a change of the move's partition. Returns false if that partition was deleted, or has no leader. */
static bool begin_change(struct changer *c, const struct own_move *m, struct change *ch)
{
    const struct image_topic *t = image_topic_by_id(c->tip, m->topic);

    if (!t)
        return false;
    changer_set_topic(c, t);
    return changer_begin_change(c, m->index, ch) && ch->old.leader != NOBODY;
}

/* Handles a listed move that no longer runs. If the move has reached its target, the partition's preferred
 * leader is elected, because that leader may be the new replica. */
static void elect_if_finished(struct changer *c, const struct own_move *m, struct balancing_done *done)
{
    struct change ch;

    if (!begin_change(c, m, &ch) || partition_is_reassigning(&ch.old))
        return;
    if (!ids_has(ch.replicas, m->to) || ids_has(ch.replicas, m->from)) /* the replica hasn't moved */
        return;
    *vector_add(c->out->arena, &done->finished) = *m;
    ch.election = ELECT_PREFERRED;
    (void)changer_emit_change(c, &ch);
}

/* Returns true if a planned change of the partition may still begin. `to` is the broker that is to get a
 * replica, or NOBODY. The partition's epoch doesn't show everything that may have changed since the plan,
 * such as the replicas' health. */
static bool is_still_safe(const struct changer *c, const struct change *ch, int32_t to)
{
    const struct broker_health *health = c->out->rules->health;

    each_value (id, ch->isr)
        if (!health_is_whole(health, &ch->old, id))
            return false;
    if (partition_is_reassigning(&ch->old))
        return false;
    if (to == NOBODY)
        return true;
    return broker_is_active(c->tip, to) && health_has_writable_dir(health, to) &&
           broker_takes_replicas(c->tip, image_broker(c->tip, to));
}

/* Cancels the balancer's move of the partition, if `running` has one, and takes that move off the list. If
 * the cancellation would put records at risk, the move goes on, and is reported as stuck. */
static void cancel_move(struct changer *c, struct change *ch, struct own_moves *running,
                        struct balancing_done *done)
{
    for (int i = 0; i < running->n; i++) {
        if (!uuid_eq(running->v[i].topic, ch->old.topic) || running->v[i].index != ch->old.index)
            continue;
        if (changer_may_remove(c, ch, ch->old.adding) && !reassignment_cancel(c, ch).err) {
            *vector_add(c->out->arena, &done->cancelled) = running->v[i];
            vector_remove(running, i, 1);
        } else {
            *vector_add(c->out->arena, &done->stuck) = running->v[i];
        }
        return;
    }
}

/* Returns true if another move may begin: fewer than `copies_max` of the running moves are copying records,
 * and the list of moves has room. The plan has counted the same, but a waiting move may have resumed since
 * then. */
static bool has_free_place(const struct image *tip, const struct own_moves *running, int copies_max)
{
    /* The loop subtracts the moves that only wait, but only until that settles the question. */
    int copies = running->n;

    for (int i = 0; i < running->n && copies >= copies_max; i++)
        copies -= !own_move_is_copying(tip, &running->v[i]);
    return copies < copies_max && running->n < OWN_MOVES_MAX;
}

/* Carries out one step of the plan: cancels a move, reorders a partition's replicas, or begins a move. Skips
 * the step if the partition has changed since the plan, or if the step is no longer safe. */
static void take_step(struct changer *c, const struct balancing_step *step, int copies_max,
                      struct own_moves *running, struct balancing_done *done)
{
    struct own_move m = step->move;
    struct change ch;

    if (!begin_change(c, &m, &ch) || ch.old.partition_epoch != step->partition_epoch)
        return;
    if (step->replicas.n == 0) {
        cancel_move(c, &ch, running, done);
        return;
    }
    if (!is_still_safe(c, &ch, m.to))
        return;
    if (m.to == NOBODY) { /* only the order changes, to give the partition another preferred leader */
        reassignment_start(c, &ch, step->replicas, ELECT_PREFERRED);
        done->reordered += ch.now.partition_epoch != ch.old.partition_epoch;
        return;
    }
    if (!has_free_place(c->tip, running, copies_max))
        return;
    reassignment_start(c, &ch, step->replicas, ELECT_ONLINE);
    m.begin_ms = max(c->out->now_ms, 0);
    *vector_add(c->out->work, running) = m;
    *vector_add(c->out->arena, &done->begun) = m;
}

void own_moves_emit(const struct image *tip, struct own_moves moves, struct ctl_out *o)
{
    const struct slice text = own_moves_encode(o->work, moves);

    if (!slice_eq(text, own_moves_text(tip)))
        ctl_emit(o, RECORD_CONFIG, false)->config =
            (struct ConfigRecord){.resource_type = CONFIG_BROKER,
                                  .resource_name = SLICE(""),
                                  .name = SLICE(SETTING_BALANCER_MOVES),
                                  .value = text};
}

/* Takes the moves that have ended off the list balancer.moves, carries out the plan's steps, and writes the
 * new list. */
static void change_partitions(const struct image *tip, const struct balancing *round,
                              struct balancing_done *done, struct ctl_out *o)
{
    const struct own_moves listed = own_moves_decode(o->work, own_moves_text(tip));
    struct own_moves running = {0};
    struct changer c;

    changer_init(&c, tip, o, true);
    each (move, listed) {
        if (own_move_is_running(tip, move))
            *vector_add(o->work, &running) = *move;
        else
            elect_if_finished(&c, move, done);
    }
    each (step, round->steps)
        take_step(&c, step, round->copies_max, &running, done);
    changer_end(&c);
    own_moves_emit(tip, running, o);
    /* All records go into one batch, so that a move's entry commits together with its reassignment (invariant
     * 1 of metadata/balancing.h). */
    for (int i = 1; i < o->records.n; i++)
        o->records.v[i].glued = true;
}

void decide_balancing(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct balancing *round = in;
    struct balancing_done *done = out;

    ASSERT(round->steps.n <= BALANCING_STEPS_MAX);
    done->has_unregistered = may_unregister(tip, round->retired, o);
    if (o->more)
        return;
    change_partitions(tip, round, done, o);

    /* Reading the holds and writing them back removes those that have expired. */
    struct hold_changes holds = holds_begin(tip, o);

    holds_emit(&holds);
    if (done->has_unregistered)
        ctl_emit(o, RECORD_UNREGISTER_BROKER, false)->unregister_broker = (struct UnregisterBrokerRecord){
            .broker_id = round->retired, .broker_epoch = image_broker(tip, round->retired)->reg.epoch};
}
