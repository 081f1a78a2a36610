/* A running call is in one of three places:
 *
 *     lane.unsent ── send_unsent() ──► state_request.calls ── on_state_response() ──► done()
 *          ▲               │ no coordinator        │ a retriable error
 *          └─ on_timer() ─ share_state_calls.waiting ◄─┘
 *
 * While a request to a Kafka broker is in flight, later calls for that broker wait in its state_request.held. */
#include "broker/services/coordinator/share_state_calls.h"
#include "base/call.h"
#include "base/deadlines.h"
#include "base/turns.h"
#include "broker/peer/channel.h"
#include "broker/services/coordinator/coordinator.h"
#include "broker/services/share_state/share_entry.h"
#include "metadata/program.h"
#include "net/backoff.h"
#include "proto_gen.h"
#include <stdlib.h>

enum {
    KEY_TYPE_SHARE = 2,    /* of FindCoordinator */
    REQUEST_WEIGHT = 5000, /* a request takes no more calls once it has this weight: see call_weight() */
    LANE_WEIGHT = 100000,  /* the same for all requests that a lane has in flight */
    RETRY_MAX_MS = 200,    /* consumers wait this much longer than the election of a coordinator takes */
};

static const int16_t api_keys[] = {[SHARE_STATE_INITIALIZE] = API_InitializeShareGroupState,
                                   [SHARE_STATE_READ] = API_ReadShareGroupState,
                                   [SHARE_STATE_WRITE] = API_WriteShareGroupState,
                                   [SHARE_STATE_DELETE] = API_DeleteShareGroupState,
                                   [SHARE_STATE_SUMMARY] = API_ReadShareGroupStateSummary};

/* The calls of leaders have connections of their own, so that an admin client can't delay consumers. */
enum { LANE_LEADERS, LANE_OTHERS, LANES };

struct lane {
    struct share_state_calls *all;
    struct channel *channel; /* NULL: nothing was sent yet */
    struct turns unsent;
    struct list to_kafka; /* struct state_request.link: the last request to each such broker */
    struct msg send;      /* posted to this loop, so that the calls of one turn share requests */
    bool posted;
    int64_t weight; /* in flight */
};

struct share_state_calls {
    struct serving_loop *owner;
    struct lane lanes[LANES];
    struct list waiting;
    struct deadlines deadlines; /* of all calls */
    struct timer timer;
    struct bytes key;
    bool creating_topic;
    bool stopped;
};

struct pending_state_call {
    struct list link;
    struct lane *lane;
    struct share_state_call *call;
    struct deadline due; /* its retry if it waits for one, else its timeout */
    int64_t timeout_at_ms;
    int failures;
    int32_t broker;
    int index; /* among the calls of its turn, and then among those of its request */
};

struct state_request {
    struct list link;
    struct lane *lane;
    struct arena arena;
    struct node_call call;
    struct list calls, held;
    int64_t weight;
};

static void send_unsent(struct msg *msg);

/* ---- one call ---- */

static int64_t now_ms(const struct share_state_calls *all)
{
    return loop_now(all->owner->loop) / NS_PER_MS;
}

static void set_timer(struct share_state_calls *all)
{
    int64_t due_ms = deadlines_due(&all->deadlines);

    if (due_ms != INT64_MAX && !all->stopped &&
        (list_empty(&all->timer.link) || due_ms * NS_PER_MS < all->timer.due))
        timer_set(all->owner->loop, &all->timer, due_ms * NS_PER_MS);
}

static void set_due(struct pending_state_call *p, int64_t due_ms)
{
    deadline_set(&p->lane->all->deadlines, &p->due, due_ms < p->timeout_at_ms ? due_ms : p->timeout_at_ms);
    set_timer(p->lane->all);
}

static void send_soon(struct lane *lane)
{
    if (lane->posted || turns_empty(&lane->unsent))
        return;
    lane->posted = true;
    loop_post(lane->all->owner->loop, &lane->send, send_unsent);
}

static void queue_call(struct pending_state_call *p)
{
    list_remove(&p->link);
    turns_add(&p->lane->unsent, p->call->user, &p->link);
    set_due(p, INT64_MAX);
    send_soon(p->lane);
}

static void retry_later(struct pending_state_call *p)
{
    struct share_state_calls *all = p->lane->all;

    if (all->stopped) {
        queue_call(p); /* it fails there */
        return;
    }
    list_remove(&p->link);
    list_add(&all->waiting, &p->link);
    set_due(p, now_ms(all) + backoff_ms(p->failures++, BACKOFF_FIRST_MS, RETRY_MAX_MS));
}

static void finish_call(struct pending_state_call *p, enum err err)
{
    struct share_state_call *c = p->call;

    share_state_call_cancel(c);
    c->err = err;
    c->done(c);
}

void share_state_call_start(struct serving_loop *owner, struct share_state_call *c)
{
    struct share_state_calls *all = owner->share_state_calls;
    struct pending_state_call *p = heap_alloc(owner->node->heap, sizeof(*p));

    p->call = c;
    p->lane =
        &all->lanes[c->type == SHARE_STATE_READ || c->type == SHARE_STATE_WRITE ? LANE_LEADERS : LANE_OTHERS];
    p->timeout_at_ms =
        now_ms(all) + (c->timeout_ms ? c->timeout_ms : config_int(owner->config, C_request_timeout_ms));
    list_init(&p->link);
    c->pending = p;
    c->error_message = SLICE_NULL;
    queue_call(p);
}

void share_state_call_cancel(struct share_state_call *c)
{
    struct pending_state_call *p = c->pending;

    if (!p)
        return;
    c->pending = NULL;
    list_remove(&p->link);
    deadline_set(&p->lane->all->deadlines, &p->due, INT64_MAX);
    heap_free(p->lane->all->owner->node->heap, p);
}

static struct pending_state_call *first_due_call(const struct share_state_calls *all)
{
    return container_of(deadlines_first(&all->deadlines), struct pending_state_call, due);
}

static void on_timer(struct timer *timer)
{
    struct share_state_calls *all = container_of(timer, struct share_state_calls, timer);
    int64_t now = now_ms(all);

    while (deadlines_due(&all->deadlines) <= now) {
        struct pending_state_call *p = first_due_call(all);

        if (p->timeout_at_ms <= now)
            finish_call(p, E_COORDINATOR_NOT_AVAILABLE);
        else
            queue_call(p);
    }
    set_timer(all);
}

/* ---- responses ---- */

static bool is_retriable(const struct pending_state_call *p, enum err err)
{
    const struct image_topic *topic;

    if (err != E_UNKNOWN_TOPIC_OR_PARTITION)
        return err == E_NOT_COORDINATOR || err == E_COORDINATOR_NOT_AVAILABLE ||
               err == E_COORDINATOR_LOAD_IN_PROGRESS;
    topic = image_topic_by_id(p->lane->all->owner->image, p->call->topic_id);
    return topic && image_partition(topic, p->call->partition); /* one of the two brokers has an old image */
}

/* weir responds in the order of the request, but Kafka doesn't. */
static const struct share_entry *find_result(struct share_entries results, const struct pending_state_call *p)
{
    for (int i = 0; i < results.n; i++) {
        const struct share_entry *e = &results.v[(p->index + i) % results.n];

        if (e->partition == p->call->partition && uuid_eq(e->topic_id, p->call->topic_id))
            return e;
    }
    return NULL;
}

static void take_result(struct pending_state_call *p, const struct share_entry *e, struct arena *a)
{
    struct share_state_call *c = p->call;
    enum err err = err_of_wire(e->error_code);

    if (is_retriable(p, err)) {
        retry_later(p);
        return;
    }
    if (!err && (c->type == SHARE_STATE_READ || c->type == SHARE_STATE_SUMMARY)) {
        struct share_batches batches =
            share_batches_merge(e->batches, (struct share_batches){0}, e->start_offset, a);

        c->state_epoch = e->state_epoch;
        c->start_offset = e->start_offset;
        c->batches = batches.v;
        c->batches_n = batches.n;
    }
    if (!err && c->type == SHARE_STATE_SUMMARY) {
        c->leader_epoch = e->leader_epoch;
        c->delivery_complete_count = e->delivery_complete_count;
    }
    c->error_message = e->error_message;
    finish_call(p, err);
}

static void request_free(struct state_request *r)
{
    r->lane->weight -= r->weight;
    list_remove(&r->link);
    list_each_safe (it, &r->held)
        queue_call(container_of(it, struct pending_state_call, link));
    send_soon(r->lane);
    arena_drop(&r->arena);
    heap_free(r->lane->all->owner->node->heap, r);
}

static void on_state_response(struct node_call *call)
{
    struct state_request *r = container_of(call, struct state_request, call);
    struct share_entries results = {0};
    struct pending_state_call *p;

    if (!call->err)
        results = share_entries_read(proto_api(call->api_key)->response, call->out, &r->arena);
    while ((p = list_first(&r->calls, struct pending_state_call, link))) {
        const struct share_entry *e = find_result(results, p);

        if (e)
            take_result(p, e, &r->arena);
        else if (call->err == E_UNSUPPORTED_VERSION && call->only_to_weir)
            finish_call(p, call->err);
        else if (call->err)
            retry_later(p);
        else
            finish_call(p, E_INVALID_REQUEST); /* an empty group id gets no results */
    }
    request_free(r);
}

/* ---- requests ---- */

static struct state_request *request_new(struct lane *lane)
{
    const struct serving_loop *owner = lane->all->owner;
    struct state_request *r = heap_alloc(owner->node->heap, sizeof(*r));

    if (!lane->channel)
        lane->channel = channel_to_brokers(owner->net, "share-state");
    r->lane = lane;
    arena_init(&r->arena, owner->node->heap, SIZE_MAX);
    list_init(&r->link);
    list_init(&r->calls);
    list_init(&r->held);
    return r;
}

static void on_topic_created(struct node_call *call)
{
    struct state_request *r = container_of(call, struct state_request, call);

    r->lane->all->creating_topic = false;
    request_free(r);
}

/* This broker's handler of FindCoordinator creates the topic, or logs why it can't. */
static void create_state_topic(struct lane *lane, struct slice key)
{
    struct state_request *r = request_new(lane);
    struct FindCoordinatorRequest *in = proto_new(&FindCoordinatorRequest_type, &r->arena, 1);

    in->key_type = KEY_TYPE_SHARE;
    in->coordinator_keys.n = 1;
    in->coordinator_keys.v = arena_alloc(&r->arena, sizeof(key));
    in->coordinator_keys.v[0] = arena_copy(&r->arena, key);
    r->call = (struct node_call){.to = to_node(lane->all->owner->node->id),
                                 .api_key = API_FindCoordinator,
                                 .in = in,
                                 .arena = &r->arena,
                                 .done = on_topic_created};
    lane->all->creating_topic = true;
    channel_send(lane->channel, &r->call);
}

/* Returns the call's coordinator, or -1. */
static int32_t find_broker(struct lane *lane, const struct share_state_call *c)
{
    struct share_state_calls *all = lane->all;
    struct slice key = share_key_text(c->group_id, c->topic_id, c->partition, &all->key);
    const struct image_partition *ip = coordinator_partition(all->owner->image, &share_coordinator, key);

    if (!ip && !all->creating_topic)
        create_state_topic(lane, share_key_text(SLICE("any"), c->topic_id, 0, &all->key));
    return ip ? ip->leader : -1;
}

/* Estimates the memory that the coordinator needs for a call, counted in batches. Each record repeats the group id. */
static int64_t call_weight(const struct share_state_call *c)
{
    enum { PER_CALL = 10, PER_READ = 100 };

    return PER_CALL + (int64_t)(c->group_id.len / sizeof(struct share_batch)) +
           (c->type == SHARE_STATE_WRITE  ? c->batches_n
            : c->type == SHARE_STATE_READ ? PER_READ
                                          : 0);
}

/* Returns 0 if the calls can share a request. */
static int compare_requests(const struct pending_state_call *a, const struct pending_state_call *b)
{
    if (a->broker != b->broker)
        return a->broker < b->broker ? -1 : 1;
    if (a->call->type != b->call->type)
        return a->call->type < b->call->type ? -1 : 1;
    if (a->call->only_to_weir != b->call->only_to_weir)
        return a->call->only_to_weir ? 1 : -1;
    return slice_cmp(a->call->group_id, b->call->group_id);
}

static int compare_calls(const void *left, const void *right)
{
    struct pending_state_call *const *a = left, *const *b = right;
    int order = compare_requests(*a, *b);

    return order ? order : (*a)->index - (*b)->index;
}

/* Copies the batches, because the call may be cancelled before the request has been encoded. */
static struct share_entry make_entry(const struct share_state_call *c, struct slice group_id, struct arena *a)
{
    int32_t n = c->type == SHARE_STATE_WRITE ? c->batches_n : 0;

    return (struct share_entry){
        .group_id = group_id,
        .owner = arena_copy(a, c->owner),
        .topic_id = c->topic_id,
        .partition = c->partition,
        .state_epoch = c->state_epoch,
        .leader_epoch = c->leader_epoch,
        .start_offset = c->start_offset,
        .delivery_complete_count = c->delivery_complete_count,
        .batches = {(void *)arena_copy(a, slice_of(c->batches, (size_t)n * sizeof(*c->batches))).p, n}};
}

/* Sends the first of the n calls, and those after it that can share its request. Returns how many it has sent. */
static int send_request(struct lane *lane, struct pending_state_call **calls, int n)
{
    struct state_request *r = request_new(lane);
    const struct proto_api *api = proto_api(api_keys[calls[0]->call->type]);
    struct slice group_id = arena_copy(&r->arena, calls[0]->call->group_id);
    void *in = proto_new(api->request, &r->arena, 1);
    struct share_entries entries = {0};
    bool is_last_for_broker;

    for (int i = 0; i < n && r->weight < REQUEST_WEIGHT && compare_requests(calls[0], calls[i]) == 0; i++) {
        *vector_add(&r->arena, &entries) = make_entry(calls[i]->call, group_id, &r->arena);
        calls[i]->index = i;
        list_add(&r->calls, &calls[i]->link);
        r->weight += call_weight(calls[i]->call);
    }
    share_entries_write(entries, api->request, in, &r->arena);
    r->call = (struct node_call){.to = to_node(calls[0]->broker),
                                 .api_key = api->key,
                                 .only_to_weir = calls[0]->call->only_to_weir,
                                 .in = in,
                                 .arena = &r->arena,
                                 .done = on_state_response};
    if (api->key == API_ReadShareGroupState)
        r->call.response_more = (size_t)entries.n * SHARE_BATCHES_MAX * sizeof(struct share_batch);
    is_last_for_broker = entries.n == n || calls[entries.n]->broker != calls[0]->broker;
    if (is_last_for_broker && program_of_node(lane->all->owner->image, calls[0]->broker) == PROGRAM_KAFKA)
        list_add(&lane->to_kafka, &r->link);
    channel_send(lane->channel, &r->call);
    return entries.n;
}

static bool hold_if_kafka_is_busy(struct lane *lane, struct pending_state_call *p)
{
    list_each (it, &lane->to_kafka) {
        struct state_request *r = container_of(it, struct state_request, link);

        if (r->call.to.node == p->broker) {
            list_add(&r->held, &p->link);
            return true;
        }
    }
    return false;
}

static void fail_unsent(struct lane *lane)
{
    struct list failed; /* a call that `done` starts again waits for the next turn */

    list_init(&failed);
    for (struct list *turn; (turn = turns_take(&lane->unsent));)
        list_add(&failed, turn);
    while (!list_empty(&failed))
        finish_call(container_of(failed.next, struct pending_state_call, link), E_COORDINATOR_NOT_AVAILABLE);
}

static void send_unsent(struct msg *msg)
{
    struct lane *lane = container_of(msg, struct lane, send);
    struct heap *heap = lane->all->owner->node->heap;
    VECTOR(struct pending_state_call *) calls = {0};
    int64_t room = LANE_WEIGHT - lane->weight;
    struct list *turn;

    lane->posted = false;
    if (lane->all->stopped) {
        fail_unsent(lane);
        return;
    }
    while (room > 0 && (turn = turns_take(&lane->unsent))) {
        struct pending_state_call *p = container_of(turn, struct pending_state_call, link);

        room -= call_weight(p->call); /* even without a coordinator, to keep this callback short */
        p->broker = find_broker(lane, p->call);
        if (p->broker < 0) {
            retry_later(p);
            continue;
        }
        if (hold_if_kafka_is_busy(lane, p))
            continue;
        p->index = calls.n;
        *vector_add(heap, &calls) = p;
        lane->weight += call_weight(p->call);
    }
    if (calls.n > 1)
        qsort(calls.v, (size_t)calls.n, sizeof(*calls.v), compare_calls);
    for (int sent = 0; sent < calls.n;)
        sent += send_request(lane, calls.v + sent, calls.n - sent);
    vector_drop(heap, &calls);
    if (lane->weight < LANE_WEIGHT)
        send_soon(lane);
}

/* ---- start and stop ---- */

struct share_state_calls *share_state_calls_new(struct serving_loop *owner)
{
    struct share_state_calls *all = heap_alloc(owner->node->heap, sizeof(*all));

    all->owner = owner;
    for (int i = 0; i < LANES; i++) {
        all->lanes[i].all = all;
        turns_init(&all->lanes[i].unsent, owner->node->heap);
        list_init(&all->lanes[i].to_kafka);
    }
    list_init(&all->waiting);
    deadlines_init(&all->deadlines, owner->node->heap);
    list_init(&all->timer.link);
    all->timer.fire = on_timer;
    bytes_init(&all->key, owner->node->heap);
    return all;
}

void share_state_calls_stop(struct share_state_calls *all, struct msg *call)
{
    struct call_group *g = call_group_new(all->owner->node->heap, all->owner->loop, call);

    all->stopped = true;
    timer_stop(&all->timer);
    list_each_safe (it, &all->waiting)
        queue_call(container_of(it, struct pending_state_call, link));
    for (int i = 0; i < LANES; i++)
        channel_stop(all->lanes[i].channel, call_group_add(g, NULL));
    call_group_close(g);
}

void share_state_calls_drop(struct share_state_calls *all)
{
    while (deadlines_first(&all->deadlines))
        share_state_call_cancel(first_due_call(all)->call);
    for (int i = 0; i < LANES; i++)
        turns_drop(&all->lanes[i].unsent);
    deadlines_drop(&all->deadlines);
    bytes_drop(&all->key);
    heap_free(all->owner->node->heap, all);
}
