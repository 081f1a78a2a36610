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

    if (!sp) {
        /* There is no memory. The fetch isn't woken, so that its member doesn't ask again at once. */
        t->fetch_err = t->fetches ? E_NOT_LEADER_OR_FOLLOWER : E_OK;
        if (t->acks.n > 0)
            t->ack_err = E_NOT_LEADER_OR_FOLLOWER;
        return;
    }
    t->operation = v;
    t->partition = sp;
    t->exchange = sp->exchanges_begun + 1;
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
        const bool is_queued = !list_empty(&t->in_queue);
        const bool is_first = t->partition->queue.next == &t->in_queue;
        const bool has_turn = is_last_try ? is_queued : is_first;

        if (has_turn) {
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

void share_ticket_exchange_ended(struct share_ticket *t)
{
    list_remove(&t->in_exchange);
    end_one_wait(t->operation);
}

/* Reads one piece of a fetch's records into the page cache, in the thread pool. */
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

/* Starts reading the acquired records that aren't in the page cache, because a serving loop must not wait for
 * the disk when it sends them. */
static void warm_pieces(struct share_operation *v, struct share_ticket *t)
{
    each (piece, t->records.pieces) {
        if (piece->warm)
            continue;
        struct piece_job *job = arena_alloc(v->terms.arena, sizeof(*job));
        *job = (struct piece_job){.warm.canceled = v->is_abandoned, .ticket = t};
        v->n_awaited++;
        read_job_start(&job->warm, v->all->owner->loop, piece, on_piece_warmed);
    }
}

void share_operation_settle(struct share_operation *v, struct msg *call)
{
    v->wake = NULL;
    v->settled = call;
    v->n_awaited = 1; /* for this function itself, so that `call` can't return before the loop has ended */
    list_each (it, &v->tickets) {
        struct share_ticket *t = container_of(it, struct share_ticket, in_operation);
        struct share_partition *sp = t->partition;

        list_remove(&t->in_queue);
        if (sp->phase == SHARE_UNLOADED)
            continue;
        /* Records and confirmations need an exchange that began after the request arrived, as proof that this
         * broker still leads. */
        if ((has_applied_acks(t) || t->records.pieces.n > 0) && sp->exchanges_ended < t->exchange) {
            v->n_awaited++;
            list_add(&sp->awaiting_exchange, &t->in_exchange);
        }
        warm_pieces(v, t);
        share_partition_advance(sp);
    }
    end_one_wait(v);
}

/* Starts the locks of the ticket's reserved records. Returns false if the records must not be sent: the share
 * partition was unloaded, the records were released meanwhile, or they can't reach the member. In the last
 * case they become available again. */
static bool deliver_records(struct share_ticket *t)
{
    struct share_partition *sp = t->partition;

    if (sp->phase == SHARE_UNLOADED) {
        t->fetch_err = sp->err;
        return false;
    }
    const bool can_respond =
        !atomic_load(t->operation->is_abandoned) && !allowance_exceeded(t->operation->terms.arena->allowance);
    if (!t->fetch_err && can_respond)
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

        /* If the awaited exchange never ended, the share partition was unloaded, and the acknowledgements may
         * be lost. */
        if (has_applied_acks(t) && t->partition->exchanges_ended < t->exchange)
            t->ack_err = t->partition->err;
        if (t->records.pieces.n > 0 && !deliver_records(t))
            share_records_drop(&t->records);
        share_partition_unref(t->partition);
    }
    group_settings_close(v->all, v->group);
}
