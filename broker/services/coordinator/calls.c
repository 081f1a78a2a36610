#include "broker/services/coordinator/calls.h"
#include "broker/security/quotas.h"
#include "proto/keys.h"
#include "proto/wire.h"

/* ---- on the coordinator's loop ---- */

void coordinator_call_use_quota(const struct coordinator_call *call, int64_t before_ns)
{
    const struct serving_loop *owner = call->shard->owner;
    const struct quota_client client = {request_payer(call->calls->from), call->request.client_id};

    (void)quotas_use(owner->node->quotas, owner->image, &client, QUOTA_REQUESTS,
                     (double)(loop_spent(owner->loop) - before_ns), QUOTA_COUNT, loop_now(owner->loop));
}

/* Lets the core decide the call. The time counts against the client's request quota only for groups, because
 * only there can a small request take long, by causing an assignment. */
static void run_core(struct coordinator *c, struct coordinator_call *call, struct step_time now)
{
    const bool is_timed = c->kind == &group_coordinator && c->owner->image->quotas.count > 0;
    const int64_t before_ns = is_timed ? loop_spent(c->owner->loop) : 0;

    c->kind->request(c->core, &call->request, now, c->fx);
    if (is_timed)
        coordinator_call_use_quota(call, before_ns);
    if (c->kind->decided)
        c->kind->decided(c, call);
}

/* Returns true for an offset commit while the coordinator's log is written faster than its disk can follow.
 * Such a commit is refused, and the client retries. If the commit waited here instead, it could overwrite a
 * later commit, and would delay the heartbeats on its connection. */
static bool yields_to_disk(const struct coordinator *c, int16_t api)
{
    const struct partition_id id = {c->topic_id, c->partition};
    struct partition *p;

    return (api == API_OffsetCommit || api == API_TxnOffsetCommit) &&
           partition_find(c->owner->partitions, &id, &p) == E_OK && partition_floods_disk(p);
}

void coordinator_call_decide(struct coordinator_call *call)
{
    struct coordinator *c;
    enum err err = coordinator_find(call->shard->owner, call->calls->kind, call->item.id.index, &c);

    if (!err && yields_to_disk(c, call->request.api))
        err = E_COORDINATOR_LOAD_IN_PROGRESS;
    if (err) {
        coordinator_call_return(call, err);
        return;
    }
    if (c->kind->defer && c->kind->defer(c, call))
        return;
    const struct step_time now = coordinator_now(c);

    call->request.commits_alone = coordinator_commits_alone(c);
    run_core(c, call, now);
    coordinator_finish_step(c, now);
}

bool coordinator_call_may(const struct coordinator_call *call, enum acl_operation op, enum acl_resource type,
                          struct slice name)
{
    const struct request *r = call->calls->from;
    const struct serving_loop *owner = call->shard->owner;
    const struct acl_question q = {
        .who = *r->principal, .ip = r->peer->ip, .operation = op, .type = type, .name = name};

    return !owner->node->authorizer || authorizer_allows(owner->node->authorizer, owner->image, &q);
}

static void continue_listing(struct shard_turn *turn)
{
    coordinator_call_decide(container_of(turn, struct coordinator_call, next_step));
}

void coordinator_call_return(struct coordinator_call *call, enum err err)
{
    /* A long listing goes on in a further step, after the loop has done other work. */
    if (!err && call->request.listing.continues) {
        call->request.listing.continues = false;
        shard_await_turn(call->shard, &call->next_step, continue_listing);
        return;
    }
    if (err)
        call->calls->kind->refuse(&call->request, err);
    shard_release(call->shard);
}

static void on_call_arrived(struct shard *shard, struct scatter_item *item)
{
    struct coordinator_call *call = container_of(item, struct coordinator_call, item);

    shard_hold(shard); /* until coordinator_call_return() */
    call->shard = shard;
    call->request.arena = &shard->arena;
    call->calls->run(call);
}

static bool waits_for_other_members(int16_t api)
{
    return api == API_JoinGroup || api == API_SyncGroup;
}

/* Runs after this loop's calls were decided. Each call that still waits has a hold on the shard, beside the
 * shard's own hold. */
static void on_all_calls_arrived(struct shard *shard)
{
    struct coordinator_calls *calls = shard->scatter->state;

    if (calls->release_frame && shard->holds > 1)
        request_release_frame(calls->from, &calls->release, true);
    if (shard->holds > 1)
        shard_enter_phase(shard, waits_for_other_members(calls->common.api) ? TIME_IDLE : TIME_REMOTE);
    shard_release(shard);
}

/* ---- on the request's loop ---- */

static void on_all_calls_returned(struct scatter *s)
{
    const struct coordinator_calls *calls = s->state;

    (void)request_explain(
        calls->from, E_UNKNOWN_SERVER_ERROR,
        "the coordinator can't store the change, which is too large for its internal topic; see "
        "max.message.bytes of that topic");
    (void)request_explain(
        calls->from, E_COORDINATOR_NOT_AVAILABLE,
        "the coordinator can't store changes now, or has no more memory for this user; see `weir "
        "status` and `weir accounts`");
    calls->done(calls->from);
}

struct coordinator_calls *coordinator_calls_new(struct request *r, const struct coordinator_kind *kind,
                                                void (*done)(struct request *r))
{
    struct coordinator_calls *calls = arena_alloc(&r->arena, sizeof(*calls));

    calls->from = r;
    calls->kind = kind;
    calls->common = (struct step_request){.api = r->handler->key,
                                          .version = r->version,
                                          .arena = &r->arena,
                                          .user = request_account(r),
                                          .client_id = r->client_id,
                                          .connected_ns = r->connected_at,
                                          .new_producer_id = -1};
    calls->run = coordinator_call_decide;
    calls->scatter = scatter_new(r, on_call_arrived, on_all_calls_arrived, on_all_calls_returned);
    calls->scatter->uses_no_logs = true;
    calls->scatter->state = calls;
    calls->done = done;
    return calls;
}

static struct coordinator_call *call_new(struct coordinator_calls *calls, const void *in, void *out)
{
    struct coordinator_call *call = arena_alloc(&calls->from->arena, sizeof(*call));

    call->calls = calls;
    call->request = calls->common;
    call->request.in = in;
    call->request.out = out;
    list_init(&call->request.link);
    return call;
}

static const struct image_topic *coordinator_topic(const struct coordinator_calls *calls)
{
    return image_topic_by_name(calls->from->net->image, SLICE(calls->kind->topic));
}

static bool is_led_here(const struct coordinator_calls *calls, const struct image_partition *p)
{
    return p && p->leader == calls->from->net->node->id;
}

static void route_call(struct coordinator_call *call, const struct image_partition *p)
{
    call->item.id.index = partition_index(p);
    scatter_set_destination(call->calls->from, &call->item, coordinator_topic(call->calls));
    scatter_add(call->calls->scatter, &call->item);
}

struct coordinator_call *coordinator_calls_add(struct coordinator_calls *calls, struct slice key,
                                               const void *in, void *out)
{
    return coordinator_calls_add_at(calls, coordinator_partition(calls->from->net->image, calls->kind, key),
                                    in, out);
}

struct coordinator_call *coordinator_calls_add_at(struct coordinator_calls *calls,
                                                  const struct image_partition *p, const void *in, void *out)
{
    struct coordinator_call *call = call_new(calls, in, out);

    if (is_led_here(calls, p))
        route_call(call, p);
    else
        calls->kind->refuse(&call->request, E_NOT_COORDINATOR);
    return call;
}

void coordinator_calls_add_all(struct coordinator_calls *calls, const void *in)
{
    const struct image_topic *topic = coordinator_topic(calls);
    struct request *r = calls->from;

    for (int32_t i = 0; topic && i < (int32_t)topic->partitions.count; i++) {
        const struct image_partition *p = image_partition(topic, i);

        if (is_led_here(calls, p))
            route_call(call_new(calls, in, proto_new(r->handler->out, &r->arena, 1)), p);
    }
}

void coordinator_calls_refuse(const struct coordinator_calls *calls, const void *in, void *out, enum err err)
{
    struct step_request request = calls->common;

    request.in = in;
    request.out = out;
    calls->kind->refuse(&request, err);
}

void coordinator_calls_send(struct coordinator_calls *calls)
{
    scatter_send(calls->scatter);
}

static void send_added_calls(void *calls)
{
    coordinator_calls_send(calls);
}

void coordinator_calls_send_each(struct coordinator_calls *calls, int32_t n, element_fn add)
{
    request_for_each(calls->from, n, calls, add, send_added_calls);
}

struct coordinator_call *coordinator_calls_next(const struct coordinator_calls *calls,
                                                const struct coordinator_call *after)
{
    struct scatter_item *item = after ? after->item.next : NULL;

    if (!item) { /* go on with the calls of the next loop */
        const struct shard *shard = calls->scatter->shards;

        if (after)
            shard = scatter_shard(calls->scatter, after->item.owner)->next;
        item = shard ? shard->first : NULL;
    }
    return item ? container_of(item, struct coordinator_call, item) : NULL;
}
