#include "broker/api/share/share_request.h"
#include "base/call.h"
#include "broker/api/groups/group_members.h"
#include "broker/api/partition_call.h"
#include "broker/security/quotas.h"
#include <stdlib.h>

enum { MEMBER_ID_MAX = 36 }; /* the longest form of a UUID */

/* The request's work on one serving loop. A "turn" is one call in which that loop acquires records. */
struct loop_operation {
    struct share_request *q;
    struct shard *shard;
    struct share_operation operation;
    struct msg turn, wake;
    bool has_begun;
    bool is_woken;   /* used on the request's loop: `wake` has returned */
    bool has_failed; /* the result of a turn */
};

/* ---- on the loops of the partitions ---- */

static struct share_operation *begin_operation_once(struct shard *shard)
{
    struct loop_operation *l = shard->state;

    l->operation.user = l->q->session.user;
    if (!l->has_begun)
        share_operation_begin(&l->operation, shard->owner, l->q->session.group_id);
    l->has_begun = true;
    return &l->operation;
}

static void take_ticket(struct shard *shard, struct scatter_item *item)
{
    share_ticket_take(begin_operation_once(shard), &container_of(item, struct share_part, item)->ticket,
                      &item->id);
}

static void begin_waiting(struct shard *shard)
{
    share_operation_wait(begin_operation_once(shard), &((struct loop_operation *)shard->state)->wake);
    shard_return(shard);
}

/* Acquires records on one loop. If the request has none yet and may go on, the loop waits for new records. */
static void take_turn(struct msg *call)
{
    struct loop_operation *l = container_of(call, struct loop_operation, turn);
    struct share_request *q = l->q;

    l->has_failed = share_operation_acquire(&l->operation, &q->budget, q->is_last_try);
    if (!q->is_last_try && !q->budget.is_used)
        share_operation_wait(&l->operation, &l->wake);
    loop_return(call);
}

static void end_operation(struct shard *shard)
{
    share_operation_end(&((struct loop_operation *)shard->state)->operation);
    shard_return(shard);
}

/* A request with only one loop waits for no other loop to settle, so it ends the operation at once. */
static void on_operation_settled(struct msg *call)
{
    struct loop_operation *l = container_of(call, struct loop_operation, turn);

    if (l->q->loops.n == 1)
        end_operation(l->shard);
    else
        shard_return(l->shard);
}

/* A wake that was posted earlier arrives before the shard returns. None is posted later. */
static void settle_operation(struct shard *shard)
{
    struct loop_operation *l = shard->state;

    shard_enter_phase(shard, TIME_REMOTE);
    share_operation_settle(&l->operation, call_begin(shard->owner->loop, &l->turn, on_operation_settled));
}

/* ---- responding ---- */

static void respond(struct share_request *q)
{
    timer_stop(&q->timer);
    q->fill_response(q);
    each (part, q->parts)
        share_records_drop(&(*part)->ticket.records);
    request_respond(q->r);
}

static void on_session_closed(struct msg *call)
{
    respond(container_of(call, struct share_request, session.call));
}

static void on_operations_ended(struct scatter *s)
{
    struct share_request *q = s->state;

    if (q->session.epoch == SHARE_SESSION_CLOSE)
        share_session_close(q->r, &q->session, on_session_closed);
    else
        respond(q);
}

/* No lock starts before all operations have settled. Otherwise a slow partition could use up the delivery
 * attempts of the others. */
static void on_operations_settled(struct scatter *s)
{
    s->finish = end_operation;
    s->done = on_operations_ended;
    scatter_send(s);
}

/* ---- waiting and taking turns ---- */

static void advance(struct share_request *q);

static void on_turn_ended(struct msg *call)
{
    struct loop_operation *l = container_of(call, struct loop_operation, turn);

    l->q->may_wait &= !l->has_failed;
    l->q->is_away = false;
    advance(l->q);
}

/* Gives the next loop its turn. Only loops that were woken get one, except in the last try. Returns false if
 * none of the remaining loops needs a turn. */
static bool begin_next_turn(struct share_request *q)
{
    q->budget.work = SHARE_WORK_MAX;
    while (q->next_turn < q->loops.n && q->r->conn && share_budget_is_left(&q->budget)) {
        struct loop_operation *l = q->loops.v[q->next_turn++];

        if (!l->is_woken && !q->is_last_try)
            continue;
        l->is_woken = false;
        q->is_away = true;
        loop_call(q->r->net->loop, l->shard->owner->loop, &l->turn, take_turn, on_turn_ended);
        return true;
    }
    return false;
}

/* Decides the next step after any event, from the present state alone. */
static void advance(struct share_request *q)
{
    if (q->is_away)
        return;
    request_enter_phase(q->r, TIME_LOCAL);
    if (begin_next_turn(q))
        return;
    /* Nothing is acquired yet, so the turns begin anew. Once the request may wait no longer, all loops get a
     * last try, in which min.bytes doesn't apply. */
    if (!q->budget.is_used && !q->is_last_try) {
        q->next_turn = 0;
        q->is_last_try = !q->may_wait;
        if (q->is_last_try)
            q->budget.min_bytes = 0;
        if (begin_next_turn(q))
            return;
        if (q->may_wait) {
            request_enter_phase(q->r, TIME_IDLE);
            return;
        }
    }
    /* The request has its records, or gives up: settle the operations, and then respond. */
    q->is_away = true;
    q->scatter->visit = NULL;
    q->scatter->finish = settle_operation;
    q->scatter->done = q->loops.n > 1 ? on_operations_settled : on_operations_ended;
    scatter_send(q->scatter);
}

static void on_operations_begun(struct scatter *s)
{
    struct share_request *q = s->state;

    q->is_away = false;
    advance(q);
}

static void on_wake(struct msg *wake)
{
    struct loop_operation *l = container_of(wake, struct loop_operation, wake);

    l->is_woken = true;
    advance(l->q);
}

static void stop_waiting(struct request *r)
{
    struct share_request *q = r->state;

    atomic_store(&q->is_abandoned, !r->conn);
    q->may_wait = false;
    advance(q);
}

static void on_max_wait_over(struct timer *timer)
{
    stop_waiting(container_of(timer, struct share_request, timer)->r);
}

/* ---- the partitions ---- */

static struct share_part *add_part(struct share_request *q, struct partition_id id)
{
    struct share_part *part = arena_alloc(&q->r->arena, sizeof(*part));

    part->item.id = id;
    *vector_add(&q->r->arena, &q->parts) = part;
    return part;
}

struct ack_batch *share_request_add(struct share_request *q, struct uuid topic_id, int32_t index,
                                    int32_t n_acks)
{
    struct share_part *part = add_part(q, (struct partition_id){topic_id, index});

    part->has_acks = n_acks > 0;
    part->ticket.acks.n = n_acks;
    part->ticket.acks.v = arena_array(&q->r->arena, struct ack_batch, n_acks);
    return part->ticket.acks.v;
}

static void refuse_acks(struct share_part *part, enum err err, const char *why)
{
    if (part->has_acks && !part->ticket.ack_err) {
        part->ticket.ack_err = err;
        part->ticket.ack_message = why;
    }
    part->ticket.acks.n = 0;
}

static int compare_parts(const void *a, const void *b)
{
    return partition_id_compare(&(*(struct share_part *const *)a)->item.id,
                                &(*(struct share_part *const *)b)->item.id);
}

/* Sorts the parts, and merges those of the same partition. A partition that is named twice gets one response,
 * which can't confirm two lists of acknowledgements. */
static void sort_parts(struct share_request *q)
{
    int n = 0;

    if (q->parts.n > 1)
        qsort(q->parts.v, (size_t)q->parts.n, sizeof(*q->parts.v), compare_parts);
    each (part, q->parts) {
        if (n == 0 || compare_parts(&q->parts.v[n - 1], part) != 0)
            q->parts.v[n++] = *part;
        else if (!q->parts.v[n - 1]->has_acks)
            q->parts.v[n - 1] = *part;
        else if ((*part)->has_acks)
            refuse_acks(q->parts.v[n - 1], E_INVALID_REQUEST,
                        "the request has two lists of acknowledgements for this partition");
    }
    q->parts.n = n;
}

/* Makes the request fetch from all partitions of its session, and adds a part for those that the request
 * doesn't name. Both lists are sorted, so one walk merges them. */
static void add_parts_of_session(struct share_request *q)
{
    const int n_named = q->parts.n;
    int k = 0;

    each (p, q->session.partitions) {
        int order = 1;

        for (; k < n_named; k++) {
            order = partition_id_compare(&q->parts.v[k]->item.id, &p->id);
            if (order >= 0)
                break;
        }
        struct share_part *part = order == 0 ? q->parts.v[k] : add_part(q, p->id);

        part->ticket.fetches = !q->renews;
        part->ticket.is_new = p->is_new;
    }
    sort_parts(q);
}

static void send_part_to_its_loop(struct share_request *q, struct share_part *part)
{
    struct shard *shard = scatter_shard(q->scatter, part->item.owner);
    struct loop_operation *l = shard->state;

    shard_add(shard, &part->item);
    if (l->q)
        return;
    *l = (struct loop_operation){
        .q = q, .shard = shard, .operation = {.terms = q->terms, .is_abandoned = &q->is_abandoned}};
    l->operation.terms.arena = &shard->arena;
    l->operation.terms.holder = q->session.holder;
    l->operation.client =
        (struct share_client){request_user_hash(q->r), {request_payer(q->r), q->r->client_id}};
    call_begin(q->r->net->loop, &l->wake, on_wake);
    *vector_add(&q->r->arena, &q->loops) = l;
}

/* Authorizes the parts, and sends those that are led here to their loops. Returns how many of those fetch. */
static int place_parts(struct share_request *q)
{
    struct request *r = q->r;
    struct named_topic topic = {0};
    int n_fetching = 0;
    int n_calls = 0;
    /* Each request begins with another partition. The epoch is hashed for that: acknowledgements use up
     * epochs too, so the epoch itself might never select some partitions. */
    const uint32_t first =
        (uint32_t)map_hash(q->session.holder, slice_of(&q->session.epoch, sizeof(q->session.epoch)));

    for (int i = 0; i < q->parts.n; i++) {
        struct share_part *part = q->parts.v[((int64_t)first + i) % q->parts.n];

        if (!topic.topic || !uuid_eq(topic.topic->id, part->item.id.topic_id)) {
            topic.topic = image_topic_by_id(r->net->image, part->item.id.topic_id);
            topic.allowed = topic.topic && authorize(r, OP_READ, RES_TOPIC, topic.topic->name);
        }
        if (topic.topic && !acks_are_valid(&part->ticket.acks, q->renews ? ACK_RENEW : ACK_REJECT))
            refuse_acks(
                part, E_INVALID_REQUEST,
                "acknowledgements need rising offsets, and a valid type for each batch or for each offset");
        const enum err err = topic.topic ? partition_resolve(r, topic, &part->item) : E_UNKNOWN_TOPIC_ID;

        part->item.err = err;
        if (err) {
            refuse_acks(part, err, NULL);
            part->ticket.fetch_err = part->ticket.fetches ? err : E_OK;
            q->may_wait &= err != E_NOT_LEADER_OR_FOLLOWER;
        } else if (part->ticket.fetches || part->ticket.acks.n > 0) {
            n_fetching += part->ticket.fetches;
            n_calls += part->ticket.is_new || part->ticket.acks.n > 0;
            send_part_to_its_loop(q, part);
        }
    }
    request_use_quota(r, QUOTA_REQUESTS, n_calls * QUOTA_CALL_NS);
    return n_fetching;
}

/* ---- beginning ---- */

/* The member's session has been looked up and updated. Sends the partitions to their loops. */
static void on_session_used(struct msg *call)
{
    struct share_request *q = container_of(call, struct share_request, session.call);
    struct request *r = q->r;
    int n_fetching = 0;

    if (q->session.arena.chunks)
        arena_take(&r->arena, &q->session.arena);
    if (q->session.err && q->session.err != E_SHARE_SESSION_LIMIT_REACHED) {
        respond(q);
        return;
    }
    (void)request_explain(
        r, E_UNKNOWN_SERVER_ERROR,
        "the share group has no state for this partition, which was never assigned to a member");
    q->scatter = scatter_new(r, take_ticket, begin_waiting, on_operations_begun);
    q->scatter->state = q;
    q->scatter->shard_state_bytes = sizeof(struct loop_operation);
    q->scatter->must_finish = q->scatter->uses_no_logs = true; /* a share partition prepares its own log */
    /* A member for whose session there is no room waits too, or it would ask again at once. */
    if (!q->session.err) {
        add_parts_of_session(q);
        n_fetching = place_parts(q);
        q->may_wait &= n_fetching > 0;
    }
    if (n_fetching > 0)
        q->budget.min_bytes /= n_fetching;
    q->may_wait = q->may_wait && request_may_wait(r);
    if (q->may_wait)
        timer_set(r->net->loop, &q->timer, r->received_at + (int64_t)q->max_wait_ms * NS_PER_MS);
    scatter_send(q->scatter);
}

void share_request_run(struct share_request *q)
{
    struct partition_ids *forgotten = &q->session.forgotten;
    struct request *r = q->r;

    sort_parts(q);
    for (int i = 0; q->session.fetches && i < q->parts.n; i++)
        *vector_add(&r->arena, &q->session.added) = q->parts.v[i]->item.id;
    if (forgotten->n > 1)
        qsort(forgotten->v, (size_t)forgotten->n, sizeof(*forgotten->v), partition_id_compare);
    if (allowance_exceeded(r->arena.allowance)) {
        request_respond(r);
        return;
    }
    list_init(&q->timer.link);
    q->timer.fire = on_max_wait_over;
    q->may_wait = q->max_wait_ms > 0 && q->budget.records > 0;
    q->is_away = true;
    r->state = q;
    r->on_close = r->on_shutdown = stop_waiting;
    share_session_use(r, &q->session, on_session_used);
}

enum err share_request_check(const struct request *r, struct slice group_id, struct slice member_id)
{
    if (!is_share_protocol_enabled(r))
        return E_UNSUPPORTED_VERSION;
    if (!group_id.p)
        return request_explain(r, E_INVALID_REQUEST, "the group id is missing");
    if (!authorize(r, OP_READ, RES_GROUP, group_id))
        return E_GROUP_AUTHORIZATION_FAILED;
    if (member_id.len == 0 || member_id.len > MEMBER_ID_MAX)
        return request_explain(r, E_INVALID_REQUEST, "the member id is empty or too long");
    return E_OK;
}
