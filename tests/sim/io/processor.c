/* The shared processor of bottlenecks.h. A callback has its effects at once. Its loop then owes the processor time, and runs no further
 * callback until it has paid. */
#include "sim_impl.h"

/* A loop pays at most this much at a time, so that its share follows the number of busy loops. */
static const int64_t SLICE_NS = 1000000;

void sim_processor(struct sim *s, int node, int slowdown)
{
    ASSERT(node > 0 && node < SIM_NODES_MAX && slowdown > 0);
    s->hosts[node].slowdown = slowdown;
}

void processor_charge(struct loop *l, int64_t ns)
{
    if (l->io->s->hosts[l->io->node].slowdown)
        l->owed_ns += ns;
}

int64_t processor_pay(struct loop *l)
{
    const struct sim *s = l->io->s;
    const int64_t paid_ns = min(l->owed_ns, SLICE_NS);
    int busy_loops = 1;

    if (paid_ns == 0)
        return 0;
    list_each (it, &l->io->loops) {
        const struct loop *other = container_of(it, struct loop, link);

        busy_loops += other != l && other->free_at > s->now;
    }
    l->owed_ns -= paid_ns;
    l->paid_ns += paid_ns;
    return paid_ns * s->hosts[l->io->node].slowdown * busy_loops;
}

static bool is_serving(const struct loop *l)
{
    return l->kind == LOOP_SERVING && !l->stopped;
}

void sim_processor_add_work(struct sim *s, int node, int64_t ns)
{
    struct io *io = s->hosts[node].io;
    int serving_loops = 0;

    list_each (it, &io->loops)
        serving_loops += is_serving(container_of(it, struct loop, link));
    list_each (it, &io->loops) {
        struct loop *l = container_of(it, struct loop, link);

        if (is_serving(l)) {
            processor_charge(l, ns / serving_loops);
            loop_wake(l);
        }
    }
}
