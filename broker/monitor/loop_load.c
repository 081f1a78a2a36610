#include "broker/monitor/loop_load.h"
#include "cluster/findings.h"

/* A whole minute, so that a burst, such as a consumer that catches up, raises no warning. */
enum { SAMPLE_S = 60 };

/* Notes each loop's processor time, and returns the most that one loop has used since the last call. */
static int64_t sample_loops(struct loop_load *load)
{
    const struct serving_loops *serving = load->node->serving;
    int64_t most_ns = 0;

    for (int i = 0; i < serving->n; i++) {
        const int64_t cpu_ns = loop_cpu_ns(serving->v[i]->loop);

        most_ns = max(most_ns, cpu_ns - load->cpu_ns[i]);
        load->cpu_ns[i] = cpu_ns;
    }
    load->sampled_at = loop_now(load->loop);
    timer_set(load->loop, &load->timer, load->sampled_at + SAMPLE_S * NS_PER_S);
    return most_ns;
}

static void on_sample_due(struct timer *timer)
{
    struct loop_load *load = container_of(timer, struct loop_load, timer);
    const int64_t elapsed_ns = loop_now(load->loop) - load->sampled_at;
    const int64_t busy_percent = sample_loops(load) / (elapsed_ns / 100);

    if (busy_percent >= finding_kinds[FINDING_LOOP_OVERLOADED].limit)
        atomic_store(&load->overloaded_at, load->sampled_at);
}

void loop_load_start(struct loop_load *load, const struct node *node, struct loop *loop)
{
    load->node = node;
    load->loop = loop;
    load->timer.fire = on_sample_due;
    load->cpu_ns = heap_array(node->heap, *load->cpu_ns, node->serving->n);
    (void)sample_loops(load);
}

void loop_load_stop(struct loop_load *load)
{
    if (!load->cpu_ns)
        return;
    timer_stop(&load->timer);
    heap_free(load->node->heap, load->cpu_ns);
    load->cpu_ns = NULL;
}

int64_t loop_load_overloaded_at(const struct loop_load *load)
{
    return atomic_load(&load->overloaded_at);
}
