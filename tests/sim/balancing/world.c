/* The nodes of the scenario `balancing`, and where its replicas are. */
#include "world.h"
#include "tests/sim/damage/stored_files.h"
#include <stdio.h>

/* ---- nodes ---- */

void balancing_make_nodes(struct world *w)
{
    struct arena *a = &w->arena;
    const char *const sets[] = {
        "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093",
        "min.insync.replicas=2",
        "offsets.topic.replication.factor=3",
        "offsets.topic.num.partitions=1",
        "transaction.state.log.replication.factor=3",
        "transaction.state.log.num.partitions=1",
        "transaction.state.log.min.isr=2",
        "replica.lag.time.max.ms=3000",
        "leader.imbalance.check.interval.seconds=3",
        "balancer.interval.ms=1000",
        "balancer.window.ms=12000",
        arena_printf(a, "balancer.hold.ms=%d", HOLD_MS),
        BAD_DISKS_SETTINGS,
        "log.flush.offset.checkpoint.interval.ms=3000",
        w->weak ? "log.durable=false" : "log.durable=true",
        arena_printf(a, "replica.fetch.response.max.bytes=%d", FETCH_BYTES),
        arena_printf(a, "balancer.max.moves=%d", w->max_moves),
        arena_printf(a, "balancer.bytes.per.second=%lld", (long long)w->bytes_per_s),
        arena_printf(a, "balancer.replace.after.ms=%lld", (long long)(w->replace_after_ns / NS_PER_MS))};

    for (int i = 1; i <= w->n; i++) {
        w->nodes[i] = weir_node_new_as(w->s, i, i <= VIEW_VOTERS ? WEIR_NODE_BOTH : WEIR_NODE_BROKER,
                                       draw(w, 0, 3) ? 1 : 2, sets, sizeof(sets) / sizeof(sets[0]));
        if (w->racks) {
            w->rack[i] = draw(w, 0, 4) ? 1 + i % w->racks : draw(w, 1, w->racks);
            weir_node_set(w->nodes[i], arena_printf(a, "broker.rack=zone%d", w->rack[i]));
            sim_note(w->s, "SETTING node %d is in rack %d", i, w->rack[i]);
        }
        if (w->leader_rack)
            weir_node_set(w->nodes[i], arena_printf(a, "balancer.leader.rack=zone%d", w->leader_rack));
    }
}

uint32_t balancing_present(const struct world *w)
{
    return (NODE_BIT(w->n + 1) - NODE_BIT(1)) & ~w->view->absent;
}

uint32_t balancing_staying(const struct world *w)
{
    return balancing_present(w) & ~w->leaving;
}

uint32_t balancing_rack(const struct world *w, int rack)
{
    uint32_t nodes = 0;

    for (int i = 1; i <= w->n; i++)
        nodes |= w->rack[i] == rack ? NODE_BIT(i) : 0;
    return nodes;
}

int balancing_count_racks(const struct world *w, uint32_t nodes)
{
    int n = 0;

    for (int rack = 1; rack <= w->racks; rack++)
        n += (nodes & balancing_rack(w, rack)) != 0;
    return n;
}

int balancing_draw_node(const struct world *w, uint32_t nodes)
{
    if (!nodes)
        return 0;
    for (int skipped = draw(w, 1, count_nodes(nodes)); skipped > 1; skipped--)
        nodes &= nodes - 1;
    return __builtin_ctz(nodes);
}

bool balancing_is_down(struct world *w, int node)
{
    struct weir_node *n = w->nodes[node];

    if (n->io && !sim_up(w->s, node)) /* sim_fail_at() has ended it */
        weir_node_crash(n, sim_crashed(w->s, node));
    return !n->io || (!sim_paused(w->s, node) && weir_node_over(n));
}

void balancing_start_nodes(void *world)
{
    struct world *w = world;

    for (int i = 1; i <= w->n; i++)
        if (balancing_present(w) & ~w->held & NODE_BIT(i) && balancing_is_down(w, i))
            weir_node_start(w->nodes[i]);
}

void balancing_stop(struct world *w, int node)
{
    if (!balancing_is_down(w, node) && !sim_paused(w->s, node))
        weir_node_stop(w->nodes[node]);
    for (int i = 0; i < 30 && !balancing_is_down(w, node); i++)
        balancing_run(w, 100);
    weir_node_crash(w->nodes[node], SIM_PROCESS);
}

void balancing_kill(struct world *w, int node)
{
    const bool power = (!w->weak || node == w->weak) && draw(w, 0, 1);

    tally_add(TALLY_balancing_power_cuts, power);
    weir_node_crash(w->nodes[node], power ? SIM_POWER : SIM_PROCESS);
}

void balancing_run(struct world *w, int ms)
{
    (void)sim_run(w->s, NULL, NULL, ms * NS_PER_MS);
}

/* ---- replicas ---- */

struct placed balancing_partition(const struct image_topic *topic, int32_t index)
{
    struct meta_record r;

    partition_record(topic, image_partition(topic, index), &r);
    return (struct placed){topic, r.partition, node_set_of(r.partition.replicas),
                           node_set_of(r.partition.isr)};
}

struct placement balancing_partitions(const struct world *w, struct arena *a)
{
    struct image_topics topics = image_topics_from(w->image, SLICE_NULL);
    struct placement all = {0};

    for (const struct image_topic *t; (t = image_topics_next(&topics));)
        for (int32_t i = 0; image_partition(t, i); i++)
            *vector_add(a, &all) = balancing_partition(t, i);
    return all;
}

uint32_t balancing_holders(const struct world *w)
{
    struct image_topics topics = image_topics_from(w->image, SLICE_NULL);
    uint32_t nodes = 0;

    for (const struct image_topic *t; (t = image_topics_next(&topics));)
        for (int32_t i = 0; image_partition(t, i); i++)
            nodes |= balancing_partition(t, i).replicas;
    return nodes;
}

static void add_segment_size(void *sum, const char *path, bool is_dir, int64_t size)
{
    *(int64_t *)sum += path_ends_with(path, ".log") ? size : 0;
}

int64_t balancing_replica_bytes(const struct world *w, const struct placed *p, int node)
{
    int64_t sum = 0;
    char folder[64];

    for (int dir = 0; dir < w->nodes[node]->n_dirs && sum == 0; dir++) {
        snprintf(folder, sizeof(folder), DISKS_ROOT "/%d/%.*s-%d", dir, QUOTED(p->topic->name),
                 p->state.index);
        sim_files(w->s, node, folder, add_segment_size, &sum);
    }
    return sum;
}

struct slice balancing_setting(const struct world *w, const char *name)
{
    return image_config(w->image, CONFIG_BROKER, SLICE(""), name);
}
