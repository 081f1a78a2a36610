/* The sender by itself, with a kind that only counts its items. In the simulator, time passes with each call of loop_spent(). */
#include "broker/peer/sender.h"
#include "metadata/image.h"
#include "tests/unit/broker/support/net_world.h"

enum { ITEMS = 1000, BROKER = 2, USER = 1 };

struct backlog {
    struct net_loop net;
    struct sender sender;
    struct send_item items[ITEMS];
    int n_routed, n_sent;
    struct msg other_work; /* waits for the loop behind the sender */
    int n_routed_before_other, n_sent_before_other;
};

static int32_t count_routed(struct send_item *item)
{
    container_of(item->sender, struct backlog, sender)->n_routed++;
    return BROKER;
}

static void count_sent(struct send_queue *q)
{
    container_of(sender_take(q)->sender, struct backlog, sender)->n_sent++;
}

static const struct sender_kind counting = {
    .weight_max = 1, .has_one_channel = true, .find_broker = count_routed, .send = count_sent};

static void add_items(struct loop *loop, void *arg)
{
    struct backlog *b = arg;

    b->net.loop = loop;
    sender_init(&b->sender, &b->net, &counting);
    for (int i = 0; i < ITEMS; i++)
        sender_add(&b->sender, &b->items[i], USER, SEND_NO_TIMEOUT);
}

static void on_other_work(struct msg *msg)
{
    struct backlog *b = container_of(msg, struct backlog, other_work);

    b->n_routed_before_other = b->n_routed;
    b->n_sent_before_other = b->n_sent;
}

static void queue_items(struct loop *loop, void *arg)
{
    struct backlog *b = arg;

    b->n_routed = b->n_sent = 0;
    for (int i = 0; i < ITEMS; i++)
        sender_queue(&b->items[i]);
    loop_post(loop, &b->other_work, on_other_work);
}

/* A long backlog doesn't hold up the loop: other work runs while items are routed and while they are sent, and all are still sent. */
TEST(sender, lets_other_work_run_during_a_backlog)
{
    struct net_world *w = net_world_new(1);
    const struct image image = {0};
    struct backlog b = {.net = {.node = &w->node, .image = &image}};

    CHECK(sim_call(w->sim, w->io, LOOP_NET, add_items, &b));
    CHECK(sim_call(w->sim, w->io, LOOP_NET, queue_items, &b));
    net_world_run(w, 1000);
    CHECK(b.n_routed_before_other > 0 && b.n_routed_before_other < ITEMS / 10);
    CHECK(b.n_routed == ITEMS && b.n_sent == ITEMS);

    /* Now the items know their broker, so only the limit on sending ends a step. */
    CHECK(sim_call(w->sim, w->io, LOOP_NET, queue_items, &b));
    net_world_run(w, 1000);
    CHECK(b.n_sent_before_other > 0 && b.n_sent_before_other < ITEMS / 10);
    CHECK(b.n_routed == 0 && b.n_sent == ITEMS);

    for (int i = 0; i < ITEMS; i++)
        sender_remove(&b.items[i]);
    sender_drop(&b.sender);
    net_world_drop(w);
}
