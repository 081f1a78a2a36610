#include "broker/services/transaction/marker_sender.h"
#include "base/check.h"
#include "broker/peer/sender.h"
#include "net/backoff.h"
#include "proto/schema/WriteTxnMarkers.h"

enum {
    REQUESTS_MAX = 4,  /* the most requests in flight to one leader, on one channel */
    MARKERS_MAX = 500, /* in one request; another user's marker may wait behind all that are in flight */
    RETRY_MAX_MS = 512,
    MIN_ISR_RETRY_MAX_MS = 4096, /* long, because a change of the ISR ends the back-off */
    PARTITION_GONE = -2          /* marker_queue.leader of a partition that was deleted */
};

/* One partition of a transaction. */
struct ending_partition {
    struct list link; /* in a list of its queue */
    struct ending *ending;
    struct slice topic;
    int32_t partition;
    struct marker_queue *queue;     /* NULL before ending_begin(), and once the marker is written */
    struct ending_partition **slot; /* the marker's place in a request that is in flight, or NULL */
};

static_assert(sizeof(struct ending_partition) <= TRANSACTION_MARKER_BYTES,
              "a transaction reserves this memory");

/* The unwritten markers of one user for one partition. A queue exists only while it has markers. */
struct marker_queue {
    struct send_item item;
    struct marker_sender *all;
    struct slice key, topic; /* the topic is the end of the key */
    int32_t partition;
    struct uuid topic_id;                          /* in the newest image */
    int32_t leader, leader_epoch, partition_epoch; /* in the newest image */
    struct list unsent, sent;                      /* struct ending_partition.link */
};

/* The markers of a request. An entry is NULL if its marker no longer waits for this response. */
struct marker_request {
    int32_t n;
    struct ending_partition *markers[MARKERS_MAX];
};

struct marker_sender {
    struct serving_loop *owner;
    struct sender sender;
    void (*written)(struct ending *e);
    struct map queues;
    struct bytes key; /* for lookups */
};

/* ---- queues ---- */

/* After a failure, only one marker of the queue may be in flight (rule 2 of marker_sender.h). */
static bool may_send(const struct marker_queue *q)
{
    return !list_empty(&q->unsent) && q->leader != -1 && (q->item.failures == 0 || list_empty(&q->sent));
}

/* Runs after each change of a queue. Lets the queue wait for its turn if it may send, and frees the queue if
 * it is empty. */
static void queue_advance(struct marker_queue *q)
{
    struct marker_sender *s = q->all;

    if (q->item.state == SEND_IDLE && may_send(q))
        sender_queue(&q->item);
    if (list_empty(&q->unsent) && list_empty(&q->sent)) {
        sender_remove(&q->item);
        map_remove(&s->queues, q->key);
        heap_free(s->owner->node->heap, q->key.p);
        heap_free(s->owner->node->heap, q);
    }
}

static void forget_failures(struct marker_queue *q)
{
    q->item.failures = 0;
    if (q->item.state == SEND_BACKING_OFF)
        sender_withdraw(&q->item);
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

/* Takes over the partition's state from the newest image. Any change ends the back-off, and a new leader gets
 * the markers in flight again. */
static void queue_follow_image(struct marker_queue *q)
{
    const struct image_topic *topic = image_topic_by_name(q->all->owner->image, q->topic);
    const struct image_partition *ip = topic ? image_partition(topic, q->partition) : NULL;
    const bool is_same_partition = ip && uuid_eq(topic->id, q->topic_id);
    const bool has_moved =
        !is_same_partition || ip->leader != q->leader || ip->leader_epoch != q->leader_epoch;

    if (has_moved || ip->partition_epoch != q->partition_epoch)
        forget_failures(q);
    if (has_moved) {
        sender_withdraw(&q->item);
        list_each_safe (it, &q->sent)
            marker_resend(container_of(it, struct ending_partition, link));
    }
    q->topic_id = ip ? topic->id : (struct uuid){};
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
    q->all = s;
    q->key = heap_copy(s->owner->node->heap, bytes_slice(&s->key));
    q->topic = slice_of(q->key.p + sizeof(head), m->topic.len);
    q->partition = m->partition;
    list_init(&q->unsent);
    list_init(&q->sent);
    sender_add(&s->sender, &q->item, m->ending->user, SEND_NO_TIMEOUT);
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

static void finish_marker(struct ending_partition *m)
{
    struct marker_sender *s = m->queue->all;

    forget_failures(m->queue);
    leave_queue(m);
    if (--m->ending->left == 0)
        s->written(m->ending); /* may free the ending */
}

static void retry_marker_later(struct ending_partition *m, enum err err)
{
    struct marker_queue *q = m->queue;

    marker_resend(m);
    if (q->item.state != SEND_BACKING_OFF)
        sender_retry(&q->item, BACKOFF_FIRST_MS,
                     err == E_NOT_ENOUGH_REPLICAS ? MIN_ISR_RETRY_MAX_MS : RETRY_MAX_MS);
}

/* ---- sending ---- */

/* Groups the partitions by transaction and by topic, as the request needs them. */
static struct WriteTxnMarkersRequest *build_request(struct arena *a, const struct marker_request *r)
{
    struct WriteTxnMarkersRequest *in = proto_new(&WriteTxnMarkersRequest_type, a, 1);
    int32_t *indexes = arena_array(a, int32_t, r->n);

    PROTO_ARRAY_NEW(a, WriteTxnMarkersRequest_WritableTxnMarker, in->markers, r->n);
    in->markers.n = 0;
    for (int32_t i = 0; i < r->n;) {
        const struct ending *e = r->markers[i]->ending;
        struct WriteTxnMarkersRequest_WritableTxnMarker *w = &in->markers.v[in->markers.n++];
        int32_t end = i;

        while (end < r->n && r->markers[end]->ending == e)
            end++;
        w->producer_id = e->producer_id;
        w->producer_epoch = e->epoch;
        w->transaction_result = e->commit;
        w->coordinator_epoch = e->coordinator_epoch;
        w->transaction_version = (int8_t)e->version;
        PROTO_ARRAY_NEW(a, WriteTxnMarkersRequest_WritableTxnMarkerTopic, w->topics, end - i);
        w->topics.n = 0;
        while (i < end) {
            struct WriteTxnMarkersRequest_WritableTxnMarkerTopic *t = &w->topics.v[w->topics.n++];
            struct slice name = r->markers[i]->topic;

            t->name = arena_copy(a, name);
            t->topic_id = r->markers[i]->queue->topic_id;
            t->partition_indexes.v = &indexes[i];
            for (; i < end && r->markers[i]->topic.p == name.p; i++)
                t->partition_indexes.v[t->partition_indexes.n++] = r->markers[i]->partition;
        }
    }
    return in;
}

static int32_t find_leader(struct send_item *item)
{
    return container_of(item, struct marker_queue, item)->leader;
}

/* Returns the next marker of the queue whose turn it is, or NULL. */
static struct ending_partition *take_marker(struct send_queue *from)
{
    for (struct send_item *item; (item = sender_take(from));) {
        struct marker_queue *q = container_of(item, struct marker_queue, item);
        struct ending_partition *m = list_first(&q->unsent, struct ending_partition, link);

        if (may_send(q)) {
            list_remove(&m->link);
            list_add(&q->sent, &m->link);
            queue_advance(q);
            return m;
        }
    }
    return NULL;
}

static void send_markers(struct send_queue *from)
{
    struct ending_partition *m = take_marker(from);
    struct send_request *request;
    struct marker_request *r;

    if (!m)
        return;
    request = sender_new_request(from);
    request->state = r = arena_alloc(&request->arena, sizeof(*r));
    r->n = 0;
    do {
        m->slot = &r->markers[r->n++];
        *m->slot = m;
    } while (r->n < MARKERS_MAX && (m = take_marker(from)));
    request->call = (struct node_call){
        .api_key = API_WriteTxnMarkers, .as_broker = true, .in = build_request(&request->arena, r)};
    sender_send(request);
}

/* A deleted partition needs no marker, so its marker counts as written. If the topic is created again, the new
 * topic has none of this transaction's records (rule 1 under "Topics that are deleted or created again" in
 * README.md). A partition that exists, but has no leader, waits for the next metadata image. */
static void on_no_leader(struct send_item *item, enum err why)
{
    struct marker_queue *q = container_of(item, struct marker_queue, item);

    if (q->leader == PARTITION_GONE)
        finish_marker(list_first(&q->unsent, struct ending_partition, link));
}

/* ---- responses ---- */

/* Returns the response's error for one marker. The markers of a transaction follow each other, so the search
 * begins at *at, where the previous marker was found. */
static enum err marker_error(const struct WriteTxnMarkersResponse *out, const struct ending_partition *m,
                             int32_t *at)
{
    for (int32_t i = 0; i < out->markers.n; i++) {
        int32_t place = (*at + i) % out->markers.n;
        const struct WriteTxnMarkersResponse_WritableTxnMarkerResult *r = &out->markers.v[place];

        for (int32_t j = 0; r->producer_id == m->ending->producer_id && j < r->topics.n; j++) {
            if (!slice_eq(r->topics.v[j].name, m->topic))
                continue;
            each (partition, r->topics.v[j].partitions)
                if (partition->partition_index == m->partition) {
                    *at = place;
                    return err_of_wire(partition->error_code);
                }
        }
    }
    return E_UNKNOWN_SERVER_ERROR;
}

static void on_markers_response(struct send_request *request)
{
    const struct marker_request *r = request->state;
    int32_t at = 0;

    for (int32_t i = 0; i < r->n; i++) {
        struct ending_partition *m = r->markers[i];

        if (!m)
            continue;
        const enum err err = request->call.err ? request->call.err : marker_error(request->call.out, m, &at);

        /* INVALID_PRODUCER_EPOCH means that the partition knows a later epoch of this producer, so this
         * transaction has already ended there. */
        if (!err || err == E_INVALID_PRODUCER_EPOCH)
            finish_marker(m);
        else
            retry_marker_later(m, err);
    }
}

static const struct sender_kind MARKERS = {.purpose = "transactions",
                                           .weight_max = REQUESTS_MAX,
                                           .find_broker = find_leader,
                                           .send = send_markers,
                                           .responded = on_markers_response,
                                           .failed = on_no_leader};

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
    /* A transaction without partitions gets a dummy, whose topic doesn't exist, and so counts as written. */
    e->n = max(e->n, 1);
    e->left = e->n;
    e->partitions = m = arena_array(&e->arena, *e->partitions, e->n);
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

bool ending_waits_only_for(const struct ending *e, partition_test test, const void *arg)
{
    int32_t n_passed = 0;

    for (const struct ending_partition *m = e->partitions; m < e->partitions + e->n; m++)
        n_passed += m->queue && test(arg, m->topic, m->partition);
    return n_passed == e->left; /* before ending_begin(), no marker has a queue */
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
    sender_init(&s->sender, owner->net, &MARKERS);
    return s;
}

void marker_sender_stop(struct marker_sender *s, struct msg *call)
{
    ASSERT(s->queues.count == 0);
    sender_stop(&s->sender, call);
}

void marker_sender_drop(struct marker_sender *s)
{
    sender_drop(&s->sender);
    map_drop(&s->queues);
    bytes_drop(&s->key);
    heap_free(s->owner->node->heap, s);
}
