/* Creates the loops of a node at its start and frees them at its end. */
#include "base/check.h"
#include "base/compression/unpacker.h"
#include "base/pool.h"
#include "broker/control/registration/log_reports.h"
#include "broker/data/replica/copy_window.h"
#include "broker/peer/channel.h"
#include "broker/server/server_internal.h"
#include <stdio.h>

/* ---- creating loops ---- */

/* Each loop has its own fetch stream to each other broker, so more loops mean smaller fetches, more system
 * calls and more connections. A broker therefore gets few loops: 4 on 32 cores (docs/benchmarks.md has what they
 * carry). It gets no fewer, because an append that blocks stalls its loop. On a small machine, half of the cores are left
 * to the kernel's network stack, the pool and Raft. */
int serving_loop_count(const struct node *n)
{
    enum { USUAL_LOOPS = 4, CORES_PER_LOOP = 8 };
    const int given = (int)config_int(n->config, C_num_serving_threads);
    const int cores = io_cores(n->io);
    const int wanted = max(cores / CORES_PER_LOOP, USUAL_LOOPS);
    const int affordable = max(cores / 2, 1);

    if (!config_is_broker(n->config))
        return 0;
    return given > 0 ? given : min(wanted, affordable);
}

static void serving_loop_on_image(struct serving_loop *serving, const struct published *old,
                                  const struct published *now)
{
    serving->image = now->image;
    serving->config = now->config;
    parts_run(OF_SERVING_LOOP, serving, (struct part_event){.kind = PART_IMAGE, .old = old, .now = now});
    if (!old)
        log_storage_start_on_loop(serving);
}

/* Notes a broker that has gone, and closes this loop's connections to it. A loop may skip images, so a broker
 * that has restarted may never appear as fenced, but only with a new epoch. */
static void on_broker_changed(void *arg, const struct image_broker *before, const struct image_broker *after)
{
    struct net_loop *n = arg;

    if (!before)
        return;
    const bool is_same_process = after && after->reg.epoch == before->reg.epoch;
    const bool has_gone = !before->reg.fenced && (!is_same_process || after->reg.fenced);
    /* A broker that shuts down closes its connections itself, once its followers have its last records. If
     * its machine vanishes first, the connections are closed when the broker registers again. */
    const bool shuts_down = is_same_process && after->reg.in_controlled_shutdown;
    const bool has_shut_down = !is_same_process && before->reg.in_controlled_shutdown;
    const bool must_disconnect = (has_gone && !shuts_down) || has_shut_down;

    if (has_gone)
        fenced_brokers_add(&n->fenced, n->node->heap, before->reg.id, loop_now(n->loop));
    if (must_disconnect && n->serving)
        channels_disconnect_broker(n->serving, before->reg.id);
}

void net_loop_on_image(struct image_slot *slot, const struct published *old, const struct published *now)
{
    struct net_loop *n = container_of(slot, struct net_loop, slot);

    n->image = now->image;
    n->config = now->config;
    if (!old || old->image->topics.root != now->image->topics.root ||
        old->image->acls.root != now->image->acls.root)
        n->access_version++;
    if (old)
        image_diff(old->image, now->image, &(struct image_diff){.broker = on_broker_changed, .arg = n});
    parts_run(OF_NET_LOOP, n, (struct part_event){.kind = PART_IMAGE, .old = old, .now = now});
    if (n->serving)
        serving_loop_on_image(n->serving, old, now);
}

struct serving_loop *serving_loop_new(struct server *s, struct net_loop *net)
{
    struct node *n = &s->node;
    struct serving_loop *serving = heap_alloc(n->heap, sizeof(*serving));

    serving->node = n;
    serving->loop = net->loop;
    serving->index = net->index - FIRST_SERVING_LOOP;
    serving->net = net;
    net->serving = serving;
    list_init(&serving->long_shards);
    list_init(&serving->broker_channels);
    serving->config = n->config;
    log_storage_add_loop(s->storage, serving);
    parts_run(OF_SERVING_LOOP, serving, (struct part_event){.kind = PART_CREATE});
    return serving;
}

struct net_loop *net_loop_start(struct server *s, int index)
{
    struct node *n = &s->node;
    struct net_loop *l = heap_alloc(n->heap, sizeof(*l));

    if (index < FIRST_SERVING_LOOP)
        snprintf(l->name, sizeof(l->name), "net-%s", index == CLUSTER_LOOP ? "cluster" : "acceptor");
    else
        snprintf(l->name, sizeof(l->name), "serving-%d", (uint16_t)(index - FIRST_SERVING_LOOP));
    l->node = n;
    l->index = index;
    l->config = n->config;
    l->controller = leader_apis_current(n->leader_apis);
    list_init(&l->broker_connections);
    l->loop = loop_start(n->io, index < FIRST_SERVING_LOOP ? LOOP_NET : LOOP_SERVING, l->name);
    pool_queue_init(&l->dialing, n->pool, DIALING_JOBS);
    parts_run(OF_NET_LOOP, l, (struct part_event){.kind = PART_CREATE});
    return l;
}

void loops_free(struct server *s)
{
    struct node *n = &s->node;

    for (int i = 0; n->serving && i < n->serving->n; i++)
        parts_run(OF_SERVING_LOOP, n->serving->v[i], (struct part_event){.kind = PART_DROP});
    for (int i = 0; i < n->n_net; i++) {
        struct net_loop *l = n->net[i];

        parts_run(OF_NET_LOOP, l, (struct part_event){.kind = PART_DROP});
        fenced_brokers_drop(&l->fenced, n->heap);
        heap_free(n->heap, l);
    }
    heap_free(n->heap, n->net);
    if (n->serving) {
        log_storage_drop(s->storage);
        for (int i = 0; i < n->serving->n; i++)
            heap_free(n->heap, n->serving->v[i]);
        copy_window_drop(n->throttles->copy_window, n->heap);
        heap_drop(n->state_memory.groups);
        heap_drop(n->state_memory.transactions);
    }
    heap_free(n->heap, n->serving);
    unpacker_drop(n->unpacker);
    pool_drop(n->pool);
    monitor_drop(s->node.monitor);
    heap_free(n->heap, n->registry_port);
    parts_run(OF_NODE, n, (struct part_event){.kind = PART_DROP});
    heap_free(n->heap, n->throttles);
    if (n->net_shared)
        net_shared_drop(n->net_shared);
    isr_changes_drop(s->isr_changes);
    heap_free(n->heap, n->lost_brokers);
    heap_free(n->heap, n->seen_addresses);
    directory_reports_drop(s->directory_reports);
    health_reports_drop(n->health);
    log_reports_drop(n->log_reports);
    leader_apis_drop(n->leader_apis);
}
