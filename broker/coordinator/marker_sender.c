#include "broker/coordinator/marker_sender.h"
#include "base/check.h"
#include "broker/peer/backoff.h"
#include "broker/peer/channel.h"
#include "proto_gen.h"

enum {
    REQUESTS_MAX = 4,   /* in flight to one leader */
    MARKERS_MAX = 4000, /* of one request */
};

/* One partition of a transaction. */
struct ending_partition {
    struct list link; /* in a queue of the sender, or of a leader */
    struct ending *ending;
    struct slice topic;
    int32_t partition;
    int32_t leader_epoch; /* of the partition, when it was last looked up */
    int8_t failures;
    int64_t retry_ns;               /* when it is tried again; INT64_MAX: when there is a leader */
    struct ending_partition **slot; /* its slot in a request that is in flight */
};

_Static_assert(sizeof(struct ending_partition) <= TRANSACTION_MARKER_BYTES,
               "a transaction reserves this memory");

struct marker_target {
    struct list link;
    struct marker_sender *sender;
    int32_t broker;
    struct list queue; /* struct ending_partition.link */
    int requests;      /* in flight */
};

struct marker_request {
    struct list link;
    struct marker_target *target;
    struct arena arena;
    struct WriteTxnMarkersRequest *in;
    struct node_call call;
    int32_t n;
    /* The request's markers. An entry is NULL if its marker no longer waits for this response. */
    struct ending_partition **markers;
};

struct marker_sender {
    struct serving_loop *owner;
    struct channel *channel; /* NULL: nothing was sent yet */
    void (*written)(struct ending *e);
    struct list unsent; /* markers to be sent */
    struct msg send;    /* posted to this loop, so that the markers of one turn share a request */
    bool posted;
    struct list waiting; /* markers that have no leader or failed */
    struct timer retry;
    struct list targets;
    struct list requests;
    bool stopping;
};

/* ---- sending ---- */

static void send_unsent(struct msg *msg);
static void on_markers_response(struct node_call *call);

static void send_soon(struct marker_sender *s)
{
    if (s->posted || s->stopping || list_empty(&s->unsent))
        return;
    s->posted = true;
    loop_post(s->owner->loop, &s->send, send_unsent);
}

/* Removes a marker from the queue or the request that has it. */
static void unlink_marker(struct ending_partition *m)
{
    list_remove(&m->link);
    if (m->slot)
        *m->slot = NULL;
    m->slot = NULL;
}

static void marker_resend(struct marker_sender *s, struct ending_partition *m)
{
    unlink_marker(m);
    list_add(&s->unsent, &m->link);
}

static void finish_marker(struct marker_sender *s, struct ending_partition *m)
{
    unlink_marker(m);
    if (--m->ending->left == 0)
        s->written(m->ending); /* may drop it */
}

static void postpone_marker(struct marker_sender *s, struct ending_partition *m, int64_t retry_ns)
{
    unlink_marker(m);
    list_add(&s->waiting, &m->link);
    m->retry_ns = retry_ns;
    if (retry_ns != INT64_MAX && (list_empty(&s->retry.link) || retry_ns < s->retry.due))
        timer_set(s->owner->loop, &s->retry, retry_ns);
}

static void retry_marker_later(struct marker_sender *s, struct ending_partition *m)
{
    int64_t delay_ms = backoff_ms(m->failures, BACKOFF_FIRST_MS, BACKOFF_MAX_MS);

    if (m->failures < INT8_MAX)
        m->failures++;
    postpone_marker(s, m, loop_now(s->owner->loop) + delay_ms * NS_PER_MS);
}

static struct marker_target *find_or_add_target(struct marker_sender *s, int32_t broker)
{
    struct marker_target *t;

    list_each (it, &s->targets) {
        t = container_of(it, struct marker_target, link);
        if (t->broker == broker)
            return t;
    }
    t = heap_alloc(s->owner->node->heap, sizeof(*t));
    t->sender = s;
    t->broker = broker;
    list_init(&t->queue);
    list_add(&s->targets, &t->link);
    return t;
}

static const struct image_partition *find_partition(const struct marker_sender *s,
                                                    const struct ending_partition *m)
{
    const struct image_topic *topic = image_topic_by_name(s->owner->image, m->topic);

    return topic ? image_partition(topic, m->partition) : NULL;
}

static void marker_route(struct marker_sender *s, struct ending_partition *m)
{
    const struct image_partition *ip = find_partition(s, m);

    if (!ip) {
        finish_marker(s, m);
        return;
    }
    m->leader_epoch = ip->leader_epoch;
    if (ip->leader < 0) {
        postpone_marker(s, m, INT64_MAX);
        return;
    }
    unlink_marker(m);
    list_add(&find_or_add_target(s, ip->leader)->queue, &m->link);
}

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
    struct marker_request *r;
    int32_t n = 0;

    if (t->requests >= REQUESTS_MAX || list_empty(&t->queue) || s->stopping)
        return;
    list_each (it, &t->queue)
        if (++n == MARKERS_MAX)
            break;
    r = heap_alloc(s->owner->node->heap, sizeof(*r));
    r->target = t;
    arena_init(&r->arena, s->owner->node->heap, SIZE_MAX);
    r->in = proto_new(&WriteTxnMarkersRequest_type, &r->arena, 1);
    r->markers = arena_alloc(&r->arena, (size_t)n * sizeof(*r->markers));
    while (r->n < n) {
        struct ending_partition *m = list_first(&t->queue, struct ending_partition, link);
        unlink_marker(m);
        m->slot = &r->markers[r->n++];
        *m->slot = m;
    }
    request_fill(r);
    t->requests++;
    list_add(&s->requests, &r->link);
    r->call = (struct node_call){.to = to_node(t->broker),
                                 .api_key = API_WriteTxnMarkers,
                                 .in = r->in,
                                 .arena = &r->arena,
                                 .done = on_markers_response};
    if (!s->channel)
        s->channel = channel_to_brokers(s->owner->net, "transactions");
    channel_send(s->channel, &r->call);
}

static void send_unsent(struct msg *msg)
{
    struct marker_sender *s = container_of(msg, struct marker_sender, send);

    s->posted = false;
    while (!s->stopping && !list_empty(&s->unsent))
        marker_route(s, list_first(&s->unsent, struct ending_partition, link));
    list_each (it, &s->targets)
        send_queued_markers(container_of(it, struct marker_target, link));
}

static void retry_waiting(struct timer *timer)
{
    struct marker_sender *s = container_of(timer, struct marker_sender, retry);
    int64_t now = loop_now(s->owner->loop), next = INT64_MAX;

    list_each_safe (it, &s->waiting) {
        struct ending_partition *m = container_of(it, struct ending_partition, link);
        if (m->retry_ns <= now)
            marker_resend(s, m);
        else
            next = m->retry_ns < next ? m->retry_ns : next;
    }
    if (next != INT64_MAX)
        timer_set(s->owner->loop, &s->retry, next);
    send_soon(s);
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

    list_remove(&r->link);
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
            retry_marker_later(s, m);
    }
    send_queued_markers(r->target);
    arena_drop(&r->arena);
    heap_free(s->owner->node->heap, r);
}

static void resend_if_leader_changed(struct marker_sender *s, struct ending_partition *m)
{
    const struct image_partition *ip = find_partition(s, m);

    if (!ip || ip->leader_epoch != m->leader_epoch)
        marker_resend(s, m);
}

void marker_sender_on_new_image(struct marker_sender *s)
{
    list_each_safe (it, &s->waiting)
        resend_if_leader_changed(s, container_of(it, struct ending_partition, link));
    list_each (it, &s->requests) {
        struct marker_request *r = container_of(it, struct marker_request, link);

        for (int32_t i = 0; i < r->n; i++)
            if (r->markers[i])
                resend_if_leader_changed(s, r->markers[i]);
    }
    list_each (it, &s->targets) {
        struct marker_target *t = container_of(it, struct marker_target, link);

        list_each_safe (in, &t->queue)
            resend_if_leader_changed(s, container_of(in, struct ending_partition, link));
    }
    send_soon(s);
}

/* ---- ending transactions ---- */

void ending_init(struct ending *e, struct heap *heap, const struct transaction_end *end,
                 int32_t coordinator_epoch)
{
    struct ending_partition *m;

    *e = (struct ending){.producer_id = end->producer_id,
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
    list_init(&m->link);
    m->ending = e;
    for (int32_t i = 0; i < end->topics_n; i++) {
        struct slice topic = arena_copy(&e->arena, end->topics[i].name);

        for (int32_t j = 0; j < end->topics[i].n; j++, m++) {
            list_init(&m->link);
            m->ending = e;
            m->topic = topic;
            m->partition = end->topics[i].partitions[j];
        }
    }
}

void ending_begin(struct marker_sender *s, struct ending *e)
{
    for (int32_t i = 0; i < e->n; i++)
        list_add(&s->unsent, &e->partitions[i].link);
    send_soon(s);
}

void ending_drop(struct ending *e)
{
    for (int32_t i = 0; i < e->n; i++)
        unlink_marker(&e->partitions[i]);
    arena_drop(&e->arena);
}

/* ---- start and stop ---- */

struct marker_sender *marker_sender_new(struct serving_loop *owner, void (*written)(struct ending *e))
{
    struct marker_sender *s = heap_alloc(owner->node->heap, sizeof(*s));

    s->owner = owner;
    s->written = written;
    list_init(&s->unsent);
    list_init(&s->waiting);
    list_init(&s->targets);
    list_init(&s->requests);
    list_init(&s->retry.link);
    s->retry.fire = retry_waiting;
    return s;
}

void marker_sender_stop(struct marker_sender *s, struct msg *call)
{
    s->stopping = true;
    timer_stop(&s->retry);
    channel_stop(s->channel, call);
}

void marker_sender_drop(struct marker_sender *s)
{
    ASSERT(list_empty(&s->requests));
    list_each_safe (it, &s->targets)
        heap_free(s->owner->node->heap, container_of(it, struct marker_target, link));
    heap_free(s->owner->node->heap, s);
}
