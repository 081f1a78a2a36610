#include "broker/services/share/state/share_state_calls.h"
#include "base/call.h"
#include "broker/peer/sender.h"
#include "broker/services/coordinator/coordinator.h"
#include "broker/services/share/state/share_entry.h"
#include "net/backoff.h"
#include "proto/schema/FindCoordinator.h"
#include <stdlib.h>

enum {
    KEY_TYPE_SHARE = 2,     /* of FindCoordinator */
    REQUEST_WEIGHT = 5000,  /* a request takes no more calls once it has this weight: see call_weight() */
    BROKER_WEIGHT = 100000, /* the same for all requests that a sender has in flight to one broker */
    RETRY_MAX_MS = 200,     /* consumers wait this much longer than the election of a coordinator takes */
};

static const int16_t api_keys[] = {[SHARE_STATE_INITIALIZE] = API_InitializeShareGroupState,
                                   [SHARE_STATE_READ] = API_ReadShareGroupState,
                                   [SHARE_STATE_WRITE] = API_WriteShareGroupState,
                                   [SHARE_STATE_DELETE] = API_DeleteShareGroupState,
                                   [SHARE_STATE_SUMMARY] = API_ReadShareGroupStateSummary};

/* The calls of leaders have connections of their own, so that an admin client can't delay consumers. */
enum { FOR_LEADERS, FOR_OTHERS, SENDERS };

struct share_state_calls {
    struct serving_loop *owner;
    struct sender senders[SENDERS];
    struct bytes key;
    /* The creation of the topic. */
    struct channel *to_self;
    struct node_call creation;
    struct arena creation_arena;
    bool is_creating_topic;
};

struct pending_state_call {
    struct send_item item;
    struct share_state_calls *all;
    struct share_state_call *call;
    int index; /* the call's position: first among those that send_calls() has taken, then in its request */
};

/* ---- one call ---- */

static void retry_later(struct pending_state_call *p)
{
    sender_retry(&p->item, BACKOFF_FIRST_MS, RETRY_MAX_MS);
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
    struct pending_state_call *p = heap_alloc(owner->node->heap, sizeof(*p));
    const bool is_leaders = c->type == SHARE_STATE_READ || c->type == SHARE_STATE_WRITE;
    const int64_t timeout_ms =
        c->timeout_ms ? c->timeout_ms : config_int(owner->config, C_request_timeout_ms);

    p->all = owner->share_state_calls;
    p->call = c;
    c->pending = p;
    c->error_message = SLICE_NULL;
    sender_add(&p->all->senders[is_leaders ? FOR_LEADERS : FOR_OTHERS], &p->item, c->user,
               max(timeout_ms, 0));
    sender_queue(&p->item);
}

void share_state_call_cancel(struct share_state_call *c)
{
    struct pending_state_call *p = c->pending;

    if (!p)
        return;
    c->pending = NULL;
    sender_remove(&p->item);
    heap_free(p->all->owner->node->heap, p);
}

/* ---- responses ---- */

/* Returns true if a later attempt may succeed. An unknown partition is retried if this broker knows the
 * partition, because then one of the two brokers has an old metadata image. */
static bool is_retriable(const struct pending_state_call *p, enum err err)
{
    if (err != E_UNKNOWN_TOPIC_OR_PARTITION)
        return err == E_NOT_COORDINATOR || err == E_COORDINATOR_NOT_AVAILABLE ||
               err == E_COORDINATOR_LOAD_IN_PROGRESS;
    const struct image_topic *topic = image_topic_by_id(p->all->owner->image, p->call->topic_id);
    return topic && image_partition(topic, p->call->partition);
}

/* Finds a call's entry in a response, or returns NULL. weir responds in the order of the request, so the
 * search begins at the call's position. Kafka doesn't, so the search goes on through all entries. */
static const struct share_entry *find_result(struct share_entries results, const struct pending_state_call *p)
{
    for (int i = 0; i < results.n; i++) {
        const struct share_entry *e = &results.v[(p->index + i) % results.n];

        if (e->partition == p->call->partition && uuid_eq(e->topic_id, p->call->topic_id))
            return e;
    }
    return NULL;
}

/* Finishes a call with its entry of the response, or retries the call. */
static void take_result(struct pending_state_call *p, const struct share_entry *e, struct arena *a)
{
    struct share_state_call *c = p->call;
    enum err err = err_of_wire(e->error_code);

    if (is_retriable(p, err)) {
        retry_later(p);
        return;
    }
    const bool returns_state = c->type == SHARE_STATE_READ || c->type == SHARE_STATE_SUMMARY;
    if (!err && returns_state) {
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

/* Finishes or retries each call of a request. Either takes the call out of r->items. */
static void on_state_response(struct send_request *r)
{
    const struct node_call *call = &r->call;
    struct share_entries results = {0};
    struct pending_state_call *p;

    if (!call->err)
        results = share_entries_read(proto_api(call->api_key)->response, call->out, &r->arena);
    while ((p = list_first(&r->items, struct pending_state_call, item.link))) {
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
}

/* ---- finding the coordinator ---- */

static void on_topic_created(struct node_call *call)
{
    struct share_state_calls *all = container_of(call, struct share_state_calls, creation);

    all->is_creating_topic = false;
    arena_drop(&all->creation_arena);
}

/* Has __share_group_state created, by sending FindCoordinator to this broker itself. That handler creates the
 * topic, or logs why it can't. */
static void create_state_topic(struct share_state_calls *all, struct uuid topic_id)
{
    struct arena *a = &all->creation_arena;

    arena_init(a, all->owner->node->heap, SIZE_MAX);
    struct FindCoordinatorRequest *in = proto_new(&FindCoordinatorRequest_type, a, 1);
    in->key_type = KEY_TYPE_SHARE;
    in->coordinator_keys.n = 1;
    in->coordinator_keys.v = arena_alloc(a, sizeof(struct slice));
    in->coordinator_keys.v[0] = arena_copy(a, share_key_text(SLICE("any"), topic_id, 0, &all->key));
    all->creation = (struct node_call){.to = to_node(all->owner->node->id),
                                       .api_key = API_FindCoordinator,
                                       .as_broker = true,
                                       .in = in,
                                       .arena = a,
                                       .done = on_topic_created};
    all->is_creating_topic = true;
    channel_send(all->to_self, &all->creation);
}

static int32_t find_coordinator_id(struct send_item *item)
{
    const struct pending_state_call *p = container_of(item, struct pending_state_call, item);
    const struct slice key =
        share_key_text(p->call->group_id, p->call->topic_id, p->call->partition, &p->all->key);
    const struct image_partition *ip = coordinator_partition(p->all->owner->image, &share_coordinator, key);

    return ip ? ip->leader : -1;
}

/* Handles a call that the sender couldn't deliver. If no coordinator is known, the call is retried, and the
 * coordinators' topic is created if it is missing. For any other reason the call fails. */
static void on_call_failed(struct send_item *item, enum err why)
{
    struct pending_state_call *p = container_of(item, struct pending_state_call, item);

    if (why != E_LEADER_NOT_AVAILABLE) {
        finish_call(p, E_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    if (!p->all->is_creating_topic &&
        !image_topic_by_name(p->all->owner->image, SLICE(share_coordinator.topic)))
        create_state_topic(p->all, p->call->topic_id);
    retry_later(p);
}

/* ---- requests ---- */

/* Estimates the memory that the coordinator needs for a call, counted in batches. Each record repeats the
 * group id. */
static int64_t call_weight(const struct share_state_call *c)
{
    enum { PER_CALL = 10, PER_READ = 100 };
    const int64_t weight = PER_CALL + (int64_t)(c->group_id.len / sizeof(struct share_batch));

    if (c->type == SHARE_STATE_WRITE)
        return weight + c->batches_n;
    if (c->type == SHARE_STATE_READ)
        return weight + PER_READ;
    return weight;
}

/* Orders calls by what a request has only once. Returns 0 if the calls can share a request. */
static int compare_requests(const struct pending_state_call *a, const struct pending_state_call *b)
{
    if (a->call->type != b->call->type)
        return a->call->type < b->call->type ? -1 : 1;
    if (a->call->only_to_weir != b->call->only_to_weir)
        return a->call->only_to_weir ? 1 : -1;
    return slice_cmp(a->call->group_id, b->call->group_id);
}

static int compare_calls(const void *left, const void *right)
{
    struct pending_state_call *const *a = left;
    struct pending_state_call *const *b = right;
    int order = compare_requests(*a, *b);

    return order ? order : (*a)->index - (*b)->index;
}

/* Returns a call's entry for a request. The batches are copied, because the call may be cancelled before the
 * request has been encoded. */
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

/* Sends the first of the n calls, and those after it that can share its request. Returns how many it has
 * sent. */
static int send_request(struct send_queue *q, struct pending_state_call **calls, int n)
{
    struct send_request *r = sender_new_request(q);
    const struct proto_api *api = proto_api(api_keys[calls[0]->call->type]);
    struct slice group_id = arena_copy(&r->arena, calls[0]->call->group_id);
    void *in = proto_new(api->request, &r->arena, 1);
    struct share_entries entries = {0};

    r->weight = 0;
    for (int i = 0; i < n && r->weight < REQUEST_WEIGHT && compare_requests(calls[0], calls[i]) == 0; i++) {
        *vector_add(&r->arena, &entries) = make_entry(calls[i]->call, group_id, &r->arena);
        calls[i]->index = i;
        list_add(&r->items, &calls[i]->item.link);
        r->weight += call_weight(calls[i]->call);
    }
    share_entries_write(entries, api->request, in, &r->arena);
    r->call = (struct node_call){
        .api_key = api->key, .as_broker = true, .only_to_weir = calls[0]->call->only_to_weir, .in = in};
    if (api->key == API_ReadShareGroupState)
        r->call.response_more = (size_t)entries.n * SHARE_BATCHES_MAX * sizeof(struct share_batch);
    sender_send(r);
    return entries.n;
}

/* Takes as many waiting calls as the broker's queue has room for, and sorts them, so that those that can
 * share a request are adjacent. Then sends them in as few requests as the weights allow. */
static void send_calls(struct send_queue *q)
{
    VECTOR(struct pending_state_call *) calls = {0};
    struct heap *heap = NULL;
    struct send_item *item;

    for (int64_t room = sender_room(q); room > 0 && (item = sender_take(q));) {
        struct pending_state_call *p = container_of(item, struct pending_state_call, item);

        heap = p->all->owner->node->heap;
        room -= call_weight(p->call);
        p->index = calls.n;
        *vector_add(heap, &calls) = p;
    }
    if (calls.n == 0)
        return;
    qsort(calls.v, (size_t)calls.n, sizeof(*calls.v), compare_calls);
    for (int sent = 0; sent < calls.n;)
        sent += send_request(q, calls.v + sent, calls.n - sent);
    vector_drop(heap, &calls);
}

static const struct sender_kind STATE_CALLS = {.purpose = "share-state",
                                               .weight_max = BROKER_WEIGHT,
                                               .waits_for_kafka = true,
                                               .has_one_channel = true,
                                               .find_broker = find_coordinator_id,
                                               .send = send_calls,
                                               .responded = on_state_response,
                                               .failed = on_call_failed};

/* ---- start and stop ---- */

struct share_state_calls *share_state_calls_new(struct serving_loop *owner)
{
    struct share_state_calls *all = heap_alloc(owner->node->heap, sizeof(*all));

    all->owner = owner;
    all->to_self = channel_to_brokers(owner->net, STATE_CALLS.purpose);
    for (int i = 0; i < SENDERS; i++)
        sender_init(&all->senders[i], owner->net, &STATE_CALLS);
    bytes_init(&all->key, owner->node->heap);
    return all;
}

void share_state_calls_stop(struct share_state_calls *all, struct msg *call)
{
    struct call_group *g = call_group_new(all->owner->node->heap, all->owner->loop, call);

    for (int i = 0; i < SENDERS; i++)
        sender_stop(&all->senders[i], call_group_add(g, NULL));
    channel_stop(all->to_self, call_group_add(g, NULL));
    call_group_close(g);
}

void share_state_calls_drop(struct share_state_calls *all)
{
    for (int i = 0; i < SENDERS; i++) {
        for (struct send_item *item; (item = sender_late_item(&all->senders[i]));)
            share_state_call_cancel(container_of(item, struct pending_state_call, item)->call);
        sender_drop(&all->senders[i]);
    }
    bytes_drop(&all->key);
    heap_free(all->owner->node->heap, all);
}
