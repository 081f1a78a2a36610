#include "broker/services/coordinator/marker_sender.h"
#include "base/check.h"
#include "base/turns.h"
#include "broker/peer/user_channels.h"
#include "net/backoff.h"
#include "proto_gen.h"

enum {
    REQUESTS_MAX = 4,  /* in flight to one leader, on one channel */
    MARKERS_MAX = 500, /* of one request; another user's marker may wait behind all that are in flight */
    /* Powers of two, like the shorter back-offs: many timers with similar but unequal delays are slow to set. */
    RETRY_MAX_MS = 512,
    MIN_ISR_RETRY_MAX_MS = 4096, /* long, because a change of the ISR ends the back-off */
    PARTITION_GONE = -2          /* in place of a leader */
};

/* One partition of a transaction. */
struct ending_partition {
    struct list link; /* in a list of its queue */
    struct ending *ending;
    struct slice topic;
    int32_t partition;
    struct marker_queue *queue;     /* NULL: it is written, or its ending has not begun */
    struct ending_partition **slot; /* its slot in a request that is in flight */
};

_Static_assert(sizeof(struct ending_partition) <= TRANSACTION_MARKER_BYTES,
               "a transaction reserves this memory");

/* The markers of one user for one partition. It exists while there are any. */
struct marker_queue {
    struct list link; /* in the turns of its leader, while it may send */
    struct marker_sender *sender;
    struct slice key, topic; /* the topic is the end of the key */
    uint64_t user;
    int channel; /* that it holds */
    int32_t partition;
    int32_t leader, leader_epoch, partition_epoch; /* in the newest image */
    struct list unsent, sent;                      /* struct ending_partition.link */
    struct backoff backoff;
};

struct marker_target {
    struct list link;
    struct marker_sender *sender;
    int32_t broker;
    int channel;
    struct turns turns; /* struct marker_queue.link */
    int requests;       /* in flight */
};

struct marker_request {
    struct marker_target *target;
    struct arena arena;
    struct WriteTxnMarkersRequest *in;
    struct node_call call;
    int32_t n;
    /* The request's markers. An entry is NULL if its marker no longer waits for this response. */
    struct ending_partition *markers[MARKERS_MAX];
};

struct marker_sender {
    struct serving_loop *owner;
    struct user_channels channels;
    void (*written)(struct ending *e);
    struct map queues;
    struct bytes key; /* for lookups */
    struct list gone; /* queues whose partitions no longer exist */
    struct msg send;  /* posted to this loop, so that the markers of one turn share a request */
    bool posted;
    struct list targets;
};

/* ---- queues ---- */

static void send_unsent(struct msg *msg);
static void on_markers_response(struct node_call *call);

static void send_soon(struct marker_sender *s)
{
    if (s->posted)
        return;
    s->posted = true;
    loop_post(s->owner->loop, &s->send, send_unsent);
}

static struct marker_target *find_or_add_target(struct marker_sender *s, int32_t broker, int channel)
{
    struct marker_target *t;

    list_each (it, &s->targets) {
        t = container_of(it, struct marker_target, link);
        if (t->broker == broker && t->channel == channel)
            return t;
    }
    t = heap_alloc(s->owner->node->heap, sizeof(*t));
    t->sender = s;
    t->broker = broker;
    t->channel = channel;
    turns_init(&t->turns, s->owner->node->heap);
    list_add(&s->targets, &t->link);
    return t;
}

/* Follows each change of a queue: lets it wait for a turn if it may send, and frees it if it is empty. */
static void queue_advance(struct marker_queue *q)
{
    struct marker_sender *s = q->sender;
    const bool awaits_retry =
        backoff_is_waiting(&q->backoff) || (q->backoff.failures > 0 && !list_empty(&q->sent));

    if (list_empty(&q->unsent) || awaits_retry || q->leader == -1) {
        list_remove(&q->link);
    } else if (list_empty(&q->link)) {
        if (q->leader == PARTITION_GONE)
            list_add(&s->gone, &q->link);
        else
            turns_add(&find_or_add_target(s, q->leader, q->channel)->turns, q->user, &q->link);
        send_soon(s);
    }
    if (list_empty(&q->unsent) && list_empty(&q->sent)) {
        backoff_reset(&q->backoff);
        user_channels_release(&s->channels, q->user);
        map_remove(&s->queues, q->key);
        heap_free(s->owner->node->heap, q->key.p);
        heap_free(s->owner->node->heap, q);
    }
}

static void on_backoff_ended(struct timer *timer)
{
    queue_advance(container_of(timer, struct marker_queue, backoff.timer));
}

/* Removes a marker from its list, and from the request that has it. */
static void unlink_marker(struct ending_partition *m)
{
    list_remove(&m->link);
    if (m->slot)
        *m->slot = NULL;
    m->slot = NULL;
}

static void marker_resend(struct ending_partition *m)
{
    unlink_marker(m);
    list_add(&m->queue->unsent, &m->link);
}

static void queue_follow_image(struct marker_queue *q)
{
    const struct image_topic *topic = image_topic_by_name(q->sender->owner->image, q->topic);
    const struct image_partition *ip = topic ? image_partition(topic, q->partition) : NULL;
    const bool has_moved = !ip || ip->leader != q->leader || ip->leader_epoch != q->leader_epoch;

    if (has_moved || ip->partition_epoch != q->partition_epoch)
        backoff_reset(&q->backoff);
    if (has_moved) {
        list_remove(&q->link);
        list_each_safe (it, &q->sent)
            marker_resend(container_of(it, struct ending_partition, link));
    }
    q->leader = ip ? ip->leader : PARTITION_GONE;
    q->leader_epoch = ip ? ip->leader_epoch : -1;
    q->partition_epoch = ip ? ip->partition_epoch : -1;
}

static struct marker_queue *find_or_add_queue(struct marker_sender *s, const struct ending_partition *m)
{
    const uint64_t head[] = {m->ending->user, (uint64_t)m->partition};
    struct marker_queue *q;

    s->key.len = 0;
    bytes_add(&s->key, head, sizeof(head));
    bytes_add(&s->key, m->topic.p, m->topic.len);
    q = map_get(&s->queues, bytes_slice(&s->key));
    if (q)
        return q;
    q = heap_alloc(s->owner->node->heap, sizeof(*q));
    q->sender = s;
    q->key = heap_copy(s->owner->node->heap, bytes_slice(&s->key));
    q->topic = slice_of(q->key.p + sizeof(head), m->topic.len);
    q->user = m->ending->user;
    q->channel = user_channels_hold(&s->channels, q->user);
    q->partition = m->partition;
    list_init(&q->link);
    list_init(&q->unsent);
    list_init(&q->sent);
    backoff_init(&q->backoff, on_backoff_ended);
    queue_follow_image(q);
    map_put(&s->queues, q->key, q);
    return q;
}

static void leave_queue(struct ending_partition *m)
{
    unlink_marker(m);
    queue_advance(m->queue);
    m->queue = NULL;
}

static void finish_marker(struct marker_sender *s, struct ending_partition *m)
{
    backoff_reset(&m->queue->backoff);
    leave_queue(m);
    if (--m->ending->left == 0)
        s->written(m->ending); /* may drop it */
}

static void retry_marker_later(struct ending_partition *m, enum err err)
{
    struct marker_queue *q = m->queue;

    marker_resend(m);
    q->backoff.max_ms = err == E_NOT_ENOUGH_REPLICAS ? MIN_ISR_RETRY_MAX_MS : RETRY_MAX_MS;
    if (!backoff_is_waiting(&q->backoff))
        backoff_wait(&q->backoff, q->sender->owner->loop);
    queue_advance(q);
}

/* ---- sending ---- */

/* Groups the partitions by transaction and by topic, as the request needs them. */
static void request_fill(struct marker_request *r)
{
    int32_t *indexes = arena_alloc(&r->arena, (size_t)r->n * sizeof(*indexes));

    PROTO_ARRAY_NEW(&r->arena, WriteTxnMarkersRequest_WritableTxnMarker, r->in->markers, r->n);
    r->in->markers.n = 0;
    for (int32_t i = 0; i < r->n;) {
        const struct ending *e = r->markers[i]->ending;
        struct WriteTxnMarkersRequest_WritableTxnMarker *w = &r->in->markers.v[r->in->markers.n++];
        int32_t end = i;

        while (end < r->n && r->markers[end]->ending == e)
            end++;
        w->producer_id = e->producer_id;
        w->producer_epoch = e->epoch;
        w->transaction_result = e->commit;
        w->coordinator_epoch = e->coordinator_epoch;
        w->transaction_version = (int8_t)e->version;
        PROTO_ARRAY_NEW(&r->arena, WriteTxnMarkersRequest_WritableTxnMarkerTopic, w->topics, end - i);
        w->topics.n = 0;
        while (i < end) {
            struct WriteTxnMarkersRequest_WritableTxnMarkerTopic *t = &w->topics.v[w->topics.n++];
            struct slice name = r->markers[i]->topic;

            t->name = arena_copy(&r->arena, name);
            t->partition_indexes.v = &indexes[i];
            for (; i < end && r->markers[i]->topic.p == name.p; i++)
                t->partition_indexes.v[t->partition_indexes.n++] = r->markers[i]->partition;
        }
    }
}

static void send_queued_markers(struct marker_target *t)
{
    struct marker_sender *s = t->sender;
    struct marker_request *r = heap_alloc(s->owner->node->heap, sizeof(*r));
    struct list *turn;

    r->target = t;
    arena_init(&r->arena, s->owner->node->heap, SIZE_MAX);
    r->in = proto_new(&WriteTxnMarkersRequest_type, &r->arena, 1);
    while (r->n < MARKERS_MAX && (turn = turns_take(&t->turns))) {
        struct marker_queue *q = container_of(turn, struct marker_queue, link);
        struct ending_partition *m = list_first(&q->unsent, struct ending_partition, link);

        list_remove(&m->link);
        list_add(&q->sent, &m->link);
        m->slot = &r->markers[r->n++];
        *m->slot = m;
        queue_advance(q);
    }
    request_fill(r);
    t->requests++;
    r->call = (struct node_call){.to = to_node(t->broker),
                                 .api_key = API_WriteTxnMarkers,
                                 .in = r->in,
                                 .arena = &r->arena,
                                 .done = on_markers_response};
    channel_send(user_channel_to_brokers(&s->channels, t->channel, s->owner->net, "transactions"), &r->call);
}

static void send_unsent(struct msg *msg)
{
    struct marker_sender *s = container_of(msg, struct marker_sender, send);
    struct marker_queue *q;

    while ((q = list_first(&s->gone, struct marker_queue, link)))
        finish_marker(s, list_first(&q->unsent, struct ending_partition, link));
    for (int round = 0; round < REQUESTS_MAX; round++) /* the channels take turns, too */
        list_each (it, &s->targets) {
            struct marker_target *t = container_of(it, struct marker_target, link);

            if (t->requests < REQUESTS_MAX && !turns_empty(&t->turns))
                send_queued_markers(t);
        }
    s->posted = false;
}

/* ---- responses ---- */

/* Returns the error for one marker. A transaction's markers follow each other, so the search resumes at *at. */
static enum err marker_error(const struct WriteTxnMarkersResponse *out, const struct ending_partition *m,
                             int32_t *at)
{
    for (int32_t i = 0; i < out->markers.n; i++) {
        int32_t place = (*at + i) % out->markers.n;
        const struct WriteTxnMarkersResponse_WritableTxnMarkerResult *r = &out->markers.v[place];

        for (int32_t j = 0; r->producer_id == m->ending->producer_id && j < r->topics.n; j++) {
            if (!slice_eq(r->topics.v[j].name, m->topic))
                continue;
            for (int32_t k = 0; k < r->topics.v[j].partitions.n; k++)
                if (r->topics.v[j].partitions.v[k].partition_index == m->partition) {
                    *at = place;
                    return err_of_wire(r->topics.v[j].partitions.v[k].error_code);
                }
        }
    }
    return E_UNKNOWN_SERVER_ERROR;
}

static void on_markers_response(struct node_call *call)
{
    struct marker_request *r = container_of(call, struct marker_request, call);
    struct marker_sender *s = r->target->sender;
    int32_t at = 0;

    r->target->requests--;
    for (int32_t i = 0; i < r->n; i++) {
        struct ending_partition *m = r->markers[i];
        enum err err;

        if (!m)
            continue;
        err = r->call.err ? r->call.err : marker_error(r->call.out, m, &at);
        /* The partition knows a later epoch of this producer, so this transaction has already ended there. */
        if (!err || err == E_INVALID_PRODUCER_EPOCH)
            finish_marker(s, m);
        else
            retry_marker_later(m, err);
    }
    if (!turns_empty(&r->target->turns))
        send_soon(s);
    arena_drop(&r->arena);
    heap_free(s->owner->node->heap, r);
}

void marker_sender_on_new_image(struct marker_sender *s)
{
    map_each (struct marker_queue, q, &s->queues) {
        queue_follow_image(q);
        queue_advance(q);
    }
}

/* ---- ending transactions ---- */

void ending_init(struct ending *e, struct heap *heap, const struct transaction_end *end,
                 int32_t coordinator_epoch)
{
    struct ending_partition *m;

    *e = (struct ending){.user = map_hash(0, end->owner),
                         .producer_id = end->producer_id,
                         .epoch = end->epoch,
                         .version = end->version,
                         .commit = end->commit,
                         .coordinator_epoch = coordinator_epoch};
    arena_init(&e->arena, heap, SIZE_MAX);
    e->transactional_id = arena_copy(&e->arena, end->transactional_id);
    for (int32_t i = 0; i < end->topics_n; i++)
        e->n += end->topics[i].n;
    e->left = e->n = e->n > 0 ? e->n : 1; /* without partitions: a dummy, which counts as written */
    e->partitions = m = arena_alloc(&e->arena, (size_t)e->n * sizeof(*e->partitions));
    m->ending = e;
    m->topic = SLICE("");
    for (int32_t i = 0; i < end->topics_n; i++) {
        struct slice topic = arena_copy(&e->arena, end->topics[i].name);

        for (int32_t j = 0; j < end->topics[i].n; j++, m++) {
            m->ending = e;
            m->topic = topic;
            m->partition = end->topics[i].partitions[j];
        }
    }
}

void ending_begin(struct marker_sender *s, struct ending *e)
{
    for (int32_t i = 0; i < e->n; i++) {
        struct ending_partition *m = &e->partitions[i];

        m->queue = find_or_add_queue(s, m);
        list_add(&m->queue->unsent, &m->link);
        queue_advance(m->queue);
    }
}

void ending_drop(struct ending *e)
{
    for (int32_t i = 0; i < e->n; i++)
        if (e->partitions[i].queue)
            leave_queue(&e->partitions[i]);
    arena_drop(&e->arena);
}

/* ---- start and stop ---- */

struct marker_sender *marker_sender_new(struct serving_loop *owner, void (*written)(struct ending *e))
{
    struct marker_sender *s = heap_alloc(owner->node->heap, sizeof(*s));
    uint64_t seed;

    io_random(owner->node->io, &seed, sizeof(seed));
    s->owner = owner;
    s->written = written;
    map_init(&s->queues, owner->node->heap, seed);
    bytes_init(&s->key, owner->node->heap);
    user_channels_init(&s->channels, owner->node->heap);
    list_init(&s->gone);
    list_init(&s->targets);
    return s;
}

void marker_sender_stop(struct marker_sender *s, struct msg *call)
{
    ASSERT(s->queues.count == 0);
    user_channels_stop(&s->channels, s->owner->loop, call);
}

void marker_sender_drop(struct marker_sender *s)
{
    list_each_safe (it, &s->targets) {
        struct marker_target *t = container_of(it, struct marker_target, link);

        ASSERT(t->requests == 0);
        turns_drop(&t->turns);
        heap_free(s->owner->node->heap, t);
    }
    user_channels_drop(&s->channels);
    map_drop(&s->queues);
    bytes_drop(&s->key);
    heap_free(s->owner->node->heap, s);
}
