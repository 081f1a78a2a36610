#include "broker/services/share/leader/shares_internal.h"

/* ---- arriving ---- */

void share_operation_begin(struct share_operation *v, struct serving_loop *owner, struct slice group_id)
{
    v->all = owner->shares;
    v->group = group_settings_open(v->all, group_id);
    list_init(&v->tickets);
    group_settings_set_client(v->all, v->group, &v->client);
}

void share_ticket_take(struct share_operation *v, struct share_ticket *t, const struct partition_id *id)
{
    struct share_partition *sp = share_partition_open(v->all, v->group, id, v->user);

    if (!sp) { /* the fetch goes on waiting, so that its member doesn't ask again at once */
        t->fetch_err = t->fetches ? E_NOT_LEADER_OR_FOLLOWER : E_OK;
        t->ack_err = t->acks.n > 0 ? E_NOT_LEADER_OR_FOLLOWER : t->ack_err;
        return;
    }
    t->operation = v;
    t->partition = sp;
    t->round = sp->rounds_begun + 1;
    t->records.acquisition = v->terms;
    list_add(&v->tickets, &t->in_operation);
    list_init(&t->in_queue);
    if (t->fetches)
        list_add(&sp->queue, &t->in_queue);
    if (t->acks.n > 0) {
        t->ack_err = in_flight_acknowledge(&sp->in_flight, v->terms.holder, &t->acks, shares_now_ms(v->all),
                                           &t->ack_message);
        share_partition_requeue(sp);
    }
    sp->must_compare |= t->is_new;
    share_partition_advance(sp);
}

/* ---- waiting for records ---- */

static void wake_if_due(struct share_operation *v)
{
    if (!v->has_news || !v->wake)
        return;
    loop_return(v->wake);
    v->wake = NULL;
}

void share_operation_wait(struct share_operation *v, struct msg *wake)
{
    v->wake = wake;
    wake_if_due(v);
}

void share_ticket_wake(struct share_ticket *t)
{
    t->operation->has_news = true;
    wake_if_due(t->operation);
}

void share_ticket_fail_fetch(struct share_ticket *t, enum err err)
{
    t->fetch_err = err;
    list_remove(&t->in_queue);
    share_ticket_wake(t);
}

bool share_operation_acquire(struct share_operation *v, struct share_budget *budget, bool is_last_try)
{
    bool has_failed = false;

    v->has_news = false;
    group_settings_refresh(v->all, v->group);
    list_each (it, &v->tickets) {
        struct share_ticket *t = container_of(it, struct share_ticket, in_operation);

        if (is_last_try ? !list_empty(&t->in_queue) : t->partition->queue.next == &t->in_queue) {
            if (share_budget_is_left(budget))
                share_partition_acquire(t->partition, t, budget);
            share_partition_advance(t->partition);
        }
        has_failed |= t->fetch_err != E_OK;
    }
    return has_failed;
}

/* ---- leaving ---- */

static bool has_applied_acks(const struct share_ticket *t)
{
    return t->acks.n > 0 && !t->ack_err;
}

static void end_one_wait(struct share_operation *v)
{
    if (--v->n_awaited == 0)
        loop_return(v->settled);
}

void share_ticket_round_ended(struct share_ticket *t)
{
    list_remove(&t->in_round);
    end_one_wait(t->operation);
}

struct piece_job {
    struct read_job warm;
    struct share_ticket *ticket;
};

static void on_piece_warmed(struct msg *call)
{
    struct piece_job *job = container_of(call, struct piece_job, warm.pool.call);

    if (job->warm.err)
        job->ticket->fetch_err = E_KAFKA_STORAGE_ERROR;
    end_one_wait(job->ticket->operation);
}

static void warm_pieces(struct share_operation *v, struct share_ticket *t)
{
    each (piece, t->records.pieces) {
        struct piece_job *job;

        if (piece->warm)
            continue;
        job = arena_alloc(v->terms.arena, sizeof(*job));
        *job = (struct piece_job){.warm.canceled = v->is_abandoned, .ticket = t};
        v->n_awaited++;
        read_job_start(&job->warm, v->all->owner->loop, piece, on_piece_warmed);
    }
}

void share_operation_settle(struct share_operation *v, struct msg *call)
{
    v->wake = NULL;
    v->settled = call;
    v->n_awaited = 1;
    list_each (it, &v->tickets) {
        struct share_ticket *t = container_of(it, struct share_ticket, in_operation);
        struct share_partition *sp = t->partition;

        list_remove(&t->in_queue);
        if (sp->phase == SHARE_UNLOADED)
            continue;
        if ((has_applied_acks(t) || t->records.pieces.n > 0) && sp->rounds_ended < t->round) {
            v->n_awaited++;
            list_add(&sp->awaiting_round, &t->in_round);
        }
        warm_pieces(v, t);
        share_partition_advance(sp);
    }
    end_one_wait(v);
}

/* Returns false if the records must not be sent. */
static bool deliver_records(struct share_ticket *t)
{
    struct share_partition *sp = t->partition;

    if (sp->phase == SHARE_UNLOADED) {
        t->fetch_err = sp->err;
        return false;
    }
    if (!t->fetch_err && !atomic_load(t->operation->is_abandoned) &&
        !allowance_exceeded(t->operation->terms.arena->allowance))
        return share_partition_deliver(sp, t);
    in_flight_cancel(&sp->in_flight, &t->records.acquisition);
    share_partition_requeue(sp);
    share_partition_advance(sp);
    return false;
}

void share_operation_end(struct share_operation *v)
{
    list_each (it, &v->tickets) {
        struct share_ticket *t = container_of(it, struct share_ticket, in_operation);

        if (has_applied_acks(t) && t->partition->rounds_ended < t->round)
            t->ack_err = t->partition->err;
        if (t->records.pieces.n > 0 && !deliver_records(t))
            share_records_drop(&t->records);
        share_partition_unref(t->partition);
    }
    group_settings_close(v->all, v->group);
}
