#include "broker/peer/sender.h"
#include "base/check.h"
#include "metadata/program.h"
#include "net/backoff.h"

/* One step of routing or sending takes at most this time and these items, so that the loop stays
 * responsive. */
enum { STEP_NS = NS_PER_MS, STEP_ITEMS = 10000 };

struct send_queue {
    struct list link;
    struct sender *sender;
    int32_t broker;
    int channel;
    struct turns turns; /* struct send_item.link */
    int64_t weight;     /* the sum of the weights of the requests in flight */
};

/* ---- queues ---- */

static struct send_queue *find_or_add_queue(struct sender *s, int32_t broker, int channel)
{
    struct send_queue *q;

    list_each (it, &s->queues) {
        q = container_of(it, struct send_queue, link);
        if (q->broker == broker && q->channel == channel)
            return q;
    }
    q = heap_alloc(s->net->node->heap, sizeof(*q));
    *q = (struct send_queue){.sender = s, .broker = broker, .channel = channel};
    turns_init(&q->turns, s->net->node->heap);
    list_add(&s->queues, &q->link);
    return q;
}

int64_t sender_room(const struct send_queue *q)
{
    const struct sender *s = q->sender;

    if (q->weight > 0 && s->kind->waits_for_kafka &&
        program_of_node(s->net->image, q->broker) == PROGRAM_KAFKA)
        return 0;
    return s->kind->weight_max - q->weight;
}

/* Returns true if item->broker was found in the current image. Finding a broker may hash a long key, so that
 * is done only once for each image. */
static bool knows_broker(const struct send_item *item)
{
    return item->image_offset == item->sender->net->image->offset;
}

static int32_t find_broker(struct send_item *item)
{
    if (!knows_broker(item))
        item->broker = item->sender->kind->find_broker(item);
    item->image_offset = item->sender->net->image->offset;
    return item->broker;
}

/* Finds the brokers of some items that have none yet, and moves the items to those brokers' queues. */
static void route_some_items(struct sender *s)
{
    const int64_t until = loop_spent(s->net->loop) + STEP_NS;
    struct list *turn;

    for (int i = 0; i < STEP_ITEMS && (turn = turns_take(&s->unrouted)); i++) {
        struct send_item *item = container_of(turn, struct send_item, link);

        item->state = SEND_IDLE;
        if (s->has_stopped)
            s->kind->failed(item, E_CANCELED);
        else if (find_broker(item) < 0)
            s->kind->failed(item, E_LEADER_NOT_AVAILABLE);
        else
            sender_queue(item);
        if (loop_spent(s->net->loop) > until)
            break;
    }
}

/* Lets each queue that has items and room send one request. Returns true if any queue has. */
static bool send_from_each_queue(struct sender *s)
{
    bool has_sent = false;

    list_each (it, &s->queues) {
        struct send_queue *q = container_of(it, struct send_queue, link);

        if (!turns_empty(&q->turns) && sender_room(q) > 0) {
            s->kind->send(q);
            has_sent = true;
        }
    }
    return has_sent;
}

/* Routes and sends items for a limited time. Returns true if there may be more to do. */
static bool flush_some(struct sender *s)
{
    route_some_items(s);
    for (const int64_t until = loop_spent(s->net->loop) + STEP_NS; send_from_each_queue(s);)
        if (loop_spent(s->net->loop) > until)
            return true;
    return !turns_empty(&s->unrouted);
}

void sender_flush(struct sender *s)
{
    (void)flush_some(s); /* sender_queue() has posted a flush for the rest */
}

static void on_flush(struct msg *msg)
{
    struct sender *s = container_of(msg, struct sender, flush);

    s->is_flush_posted = flush_some(s);
    if (s->is_flush_posted)
        loop_post(s->net->loop, msg, on_flush);
}

static void flush_soon(struct sender *s)
{
    if (s->is_flush_posted)
        return;
    s->is_flush_posted = true;
    loop_post(s->net->loop, &s->flush, on_flush);
}

/* ---- retries and timeouts ---- */

static int64_t now_ms(const struct sender *s)
{
    return loop_now(s->net->loop) / NS_PER_MS;
}

/* Makes the timer fire no later than the first deadline. A timer that is due earlier stays. */
static void set_timer(struct sender *s)
{
    const int64_t due_ms = deadlines_due(&s->deadlines);

    if (due_ms == INT64_MAX || s->has_stopped)
        return;
    if (list_empty(&s->timer.link) || due_ms * NS_PER_MS < s->timer.due)
        timer_set(s->net->loop, &s->timer, due_ms * NS_PER_MS);
}

static void set_due(struct send_item *item, int64_t retry_at_ms)
{
    deadline_set(&item->sender->deadlines, &item->due, min(retry_at_ms, item->timeout_at_ms));
    set_timer(item->sender);
}

/* Fails the items whose timeout has passed, and queues the items whose back-off is over. */
static void on_timer(struct timer *timer)
{
    struct sender *s = container_of(timer, struct sender, timer);
    const int64_t now = now_ms(s);

    while (deadlines_due(&s->deadlines) <= now) {
        struct send_item *item = container_of(deadlines_first(&s->deadlines), struct send_item, due);

        if (item->timeout_at_ms <= now) {
            s->kind->failed(item, E_TIMEOUT);
        } else {
            ASSERT(item->state == SEND_BACKING_OFF);
            sender_queue(item);
        }
    }
    set_timer(s);
}

/* ---- items ---- */

void sender_add(struct sender *s, struct send_item *item, uint64_t user, int64_t timeout_ms)
{
    *item = (struct send_item){
        .sender = s,
        .user = user,
        .image_offset = INT64_MIN,
        .channel = s->kind->has_one_channel ? 0 : user_channels_hold(&s->channels, user),
        .timeout_at_ms = timeout_ms == SEND_NO_TIMEOUT ? INT64_MAX : now_ms(s) + timeout_ms};
    list_init(&item->link);
    set_due(item, INT64_MAX);
}

int sender_count_items(const struct sender *s, uint64_t user)
{
    ASSERT(!s->kind->has_one_channel);
    return user_channels_count_holds(&s->channels, user);
}

void sender_withdraw(struct send_item *item)
{
    if (item->state == SEND_BACKING_OFF)
        set_due(item, INT64_MAX);
    list_remove(&item->link);
    item->state = SEND_IDLE;
}

void sender_remove(struct send_item *item)
{
    struct sender *s = item->sender;

    list_remove(&item->link);
    deadline_set(&s->deadlines, &item->due, INT64_MAX);
    if (!s->kind->has_one_channel)
        user_channels_release(&s->channels, item->user);
}

void sender_queue(struct send_item *item)
{
    struct sender *s = item->sender;

    sender_withdraw(item);
    item->state = SEND_QUEUED;
    if (s->has_stopped || !knows_broker(item) || item->broker < 0)
        turns_add(&s->unrouted, item->user, &item->link);
    else
        turns_add(&find_or_add_queue(s, item->broker, item->channel)->turns, item->user, &item->link);
    flush_soon(s);
}

void sender_retry(struct send_item *item, int64_t first_ms, int64_t max_ms)
{
    struct sender *s = item->sender;

    if (s->has_stopped) {
        sender_queue(item);
        return;
    }
    list_remove(&item->link);
    list_add(&s->backing_off, &item->link);
    item->state = SEND_BACKING_OFF;
    set_due(item, now_ms(s) + backoff_ms(item->failures, first_ms, max_ms));
    item->failures += item->failures < INT32_MAX;
}

struct send_item *sender_take(struct send_queue *q)
{
    struct list *turn = turns_take(&q->turns);

    if (!turn)
        return NULL;
    struct send_item *item = container_of(turn, struct send_item, link);

    ASSERT(item->state == SEND_QUEUED);
    item->state = SEND_IDLE;
    if (find_broker(item) == q->broker)
        return item;
    sender_queue(item); /* a newer image names another broker */
    return NULL;
}

/* ---- requests ---- */

struct send_request *sender_new_request(struct send_queue *q)
{
    struct heap *heap = q->sender->net->node->heap;
    struct send_request *r = heap_alloc(heap, sizeof(*r));

    arena_init(&r->arena, heap, SIZE_MAX);
    list_init(&r->items);
    r->weight = 1;
    r->queue = q;
    return r;
}

static void on_response(struct node_call *call)
{
    struct send_request *r = container_of(call, struct send_request, call);
    struct send_queue *q = r->queue;
    struct sender *s = q->sender;

    q->weight -= r->weight;
    s->kind->responded(r);
    ASSERT(list_empty(&r->items));
    arena_drop(&r->arena);
    heap_free(s->net->node->heap, r);
    if (!turns_empty(&q->turns))
        flush_soon(s);
}

void sender_send(struct send_request *r)
{
    struct send_queue *q = r->queue;
    struct sender *s = q->sender;
    struct channel **channel = &s->channels.v[q->channel];

    ASSERT(!s->has_stopped && r->weight > 0);
    if (!*channel)
        *channel = channel_to_brokers(s->net, s->kind->purpose);
    q->weight += r->weight;
    r->call.to = to_node(q->broker);
    r->call.arena = &r->arena;
    r->call.done = on_response;
    channel_send(*channel, &r->call);
}

/* ---- start and stop ---- */

void sender_init(struct sender *s, struct net_loop *net, const struct sender_kind *kind)
{
    *s = (struct sender){.net = net, .kind = kind, .timer.fire = on_timer};
    user_channels_init(&s->channels, net->node->heap);
    deadlines_init(&s->deadlines, net->node->heap);
    list_init(&s->queues);
    list_init(&s->backing_off);
    turns_init(&s->unrouted, net->node->heap);
    list_init(&s->timer.link);
}

void sender_stop(struct sender *s, struct msg *call)
{
    s->has_stopped = true;
    timer_stop(&s->timer);
    /* After the stop, queueing an item puts it among the unrouted items, which fail at the next flush. */
    list_each_safe (it, &s->backing_off)
        sender_queue(container_of(it, struct send_item, link));
    list_each (it, &s->queues)
        for (struct list *turn; (turn = turns_take(&container_of(it, struct send_queue, link)->turns));)
            sender_queue(container_of(turn, struct send_item, link));
    user_channels_stop(&s->channels, s->net->loop, call);
}

struct send_item *sender_late_item(struct sender *s)
{
    struct list *turn = turns_take(&s->unrouted);

    return turn ? container_of(turn, struct send_item, link) : NULL;
}

void sender_drop(struct sender *s)
{
    ASSERT(list_empty(&s->backing_off));
    turns_drop(&s->unrouted);
    list_each_safe (it, &s->queues) {
        struct send_queue *q = container_of(it, struct send_queue, link);

        ASSERT(q->weight == 0);
        turns_drop(&q->turns);
        heap_free(s->net->node->heap, q);
    }
    user_channels_drop(&s->channels);
    deadlines_drop(&s->deadlines);
}
