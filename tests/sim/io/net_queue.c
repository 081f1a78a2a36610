/* The access links of bottlenecks.h, and how TCP shares them. A segment waits in the outgoing queue of its sender and in the incoming queue
 * of its receiver. If one of the two is full, the segment is dropped, and its bytes stay in the sender's kernel. A sender that has other
 * segments in flight notices the loss a round trip later. Until then it goes on sending, and then it shrinks its window. Any other sender
 * waits for its retransmission timeout. So a copy overfills the queue, and a lone heartbeat pays most for that. The figures are Linux's. */
#include "net_impl.h"

enum {
    SEGMENT_BYTES = 9000, /* a jumbo frame, as in most clouds */
    WINDOW_FIRST = 10 * SEGMENT_BYTES,
    WINDOW_MIN = 2 * SEGMENT_BYTES,
    WINDOW_KEPT_PERCENT = 70, /* after a loss */
    GROWTH_PERCENT =
        53,           /* of a segment, in each round trip after a loss, as CUBIC does with a small window */
    DOUBLINGS_MAX = 6 /* of the retransmission timeout */
};
static const int64_t TIMEOUT_MIN_NS = 200 * NS_PER_MS;

void sim_access_link(struct sim *s, int node, const struct sim_access_link *link)
{
    ASSERT(node > 0 && node < SIM_NODES_MAX && link->bytes_per_s > 0 && link->standing_ns < link->queue_ns);
    s->hosts[node].outgoing.link = s->hosts[node].incoming.link = *link;
}

/* ---- the queues ---- */

static struct link_queue *outgoing_queue(const struct conn *c, int side)
{
    return &c->s->hosts[c->end[side].node].outgoing;
}

static struct link_queue *incoming_queue(const struct conn *c, int side)
{
    return &c->s->hosts[c->end[!side].node].incoming;
}

static int64_t wait_ns(const struct link_queue *q, int64_t now)
{
    return q->link.standing_ns + (q->empty_at > now ? q->empty_at - now : 0);
}

static bool is_full(const struct link_queue *q, int64_t now)
{
    return wait_ns(q, now) > q->link.queue_ns;
}

static void enqueue(struct link_queue *q, size_t bytes, int64_t now)
{
    if (q->link.bytes_per_s > 0)
        q->empty_at = max(q->empty_at, now) + (int64_t)bytes * NS_PER_S / q->link.bytes_per_s;
}

bool has_queues(const struct conn *c)
{
    const bool is_local = c->end[0].node == c->end[1].node;

    return !is_local &&
           (outgoing_queue(c, 0)->link.bytes_per_s > 0 || incoming_queue(c, 0)->link.bytes_per_s > 0);
}

/* The two queues drain at the same time, so the longer wait counts. */
int64_t queue_delay(const struct conn *c, int side)
{
    if (!has_queues(c))
        return 0;
    const int64_t outgoing_ns = wait_ns(outgoing_queue(c, side), c->s->now);
    const int64_t incoming_ns = wait_ns(incoming_queue(c, side), c->s->now);

    return max(outgoing_ns, incoming_ns);
}

/* ---- the sender ---- */

static int64_t round_trip_ns(const struct conn *c)
{
    return queue_delay(c, 0) + queue_delay(c, 1) + 2 * c->s->opt.net.max;
}

static void retransmit(struct sim *s, void *arg, int64_t side)
{
    struct conn *c = arg;
    struct congestion *g = &c->pipe[side].congestion;
    const size_t kept = g->window * WINDOW_KEPT_PERCENT / 100;

    g->threshold = max(kept, WINDOW_MIN);
    g->window = g->awaits_timeout ? WINDOW_MIN : g->threshold;
    g->awaits_timeout = false;
    g->dropped = 0;
    send_segments(c, (int)side);
    fill_kernel_buffer(&c->end[side]);
    conn_unref(c);
}

/* The losses of one round trip count as one. */
static void drop_segment(struct conn *c, int side, size_t n)
{
    struct congestion *g = &c->pipe[side].congestion;
    const bool is_first = g->dropped == 0;
    int64_t noticed_after_ns = round_trip_ns(c);

    world_event(c->s, "dropped", c->end[side].node, (int64_t)c->id, (int64_t)n);
    g->dropped += n;
    if (!is_first)
        return;
    if (c->pipe[side].wire == 0) {
        const int doublings = g->timeouts > 0 ? g->timeouts - 1 : 0; /* the first try is a tail loss probe */

        noticed_after_ns = (noticed_after_ns + TIMEOUT_MIN_NS) << doublings;
        g->timeouts += doublings < DOUBLINGS_MAX;
        g->awaits_timeout = true;
    }
    conn_at(c, c->s->now + noticed_after_ns, retransmit, side);
}

size_t queue_offer(struct conn *c, int side, size_t bytes)
{
    struct pipe *q = &c->pipe[side];
    struct congestion *g = &q->congestion;
    const int64_t now = c->s->now;
    const bool was_idle = now > q->last_arrival + TIMEOUT_MIN_NS;
    const size_t n = min(bytes, SEGMENT_BYTES);

    if (g->window == 0 || (was_idle && g->window > WINDOW_FIRST))
        g->window = WINDOW_FIRST;
    while (!g->awaits_timeout && g->dropped < kernel_len(q) && q->wire + g->dropped + n <= g->window) {
        if (is_full(outgoing_queue(c, side), now) || is_full(incoming_queue(c, side), now)) {
            drop_segment(c, side, n);
            continue;
        }
        enqueue(outgoing_queue(c, side), n, now);
        enqueue(incoming_queue(c, side), n, now);
        g->timeouts = 0;
        return n;
    }
    return 0;
}

void queue_delivered(struct conn *c, int side, size_t n)
{
    struct congestion *g = &c->pipe[side].congestion;
    const bool uses_window = g->window > 0 && 2 * (c->pipe[side].wire + g->dropped + n) >= g->window;
    const bool is_slow_start = g->threshold == 0 || g->window < g->threshold;

    if (uses_window)
        g->window += is_slow_start ? n : n * SEGMENT_BYTES * GROWTH_PERCENT / 100 / g->window;
    send_segments(c, side);
    fill_kernel_buffer(&c->end[side]);
}
