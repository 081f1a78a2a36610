/* Creates the loops of a node at its start and frees them at its end. A change of num.network.threads or
 * num.io.threads takes effect at the next start. */
#include "base/check.h"
#include "base/unpacker.h"
#include "broker/api/fetch_session.h"
#include "broker/api/init_producer_id.h"
#include "broker/api/topic_rules.h"
#include "broker/coordinator/coordinator.h"
#include "broker/coordinator/transaction_check.h"
#include "broker/server/server_internal.h"
#include <stdio.h>

enum { FETCH_EVICTION_MS = 120000 };

/* ---- creating loops ---- */

void net_loop_on_image(struct image_slot *slot, const struct published *old, const struct published *now)
{
    struct net_loop *n = container_of(slot, struct net_loop, slot);

    n->image = now->image;
    n->config = now->config;
    n->topics_version += !old || old->image->topics.root != now->image->topics.root;
    net_on_new_image(n->net);
    topic_rules_on_new_image(n->rules, old, now);
    transaction_checks_on_new_image(n->transaction_checks, old);
}

void disk_loop_on_image(struct image_slot *slot, const struct published *old, const struct published *now)
{
    struct disk_loop *d = container_of(slot, struct disk_loop, slot);

    d->image = now->image;
    d->config = now->config;
    partitions_on_new_image(d->partitions, old, now);
    coordinators_on_new_image(d->coordinators, old, now);
    if (!old)
        log_storage_start_on_loop(d);
}

struct disk_loop *disk_loop_start(struct server *s, int index)
{
    struct node *n = &s->node;
    struct disk_loop *d = heap_alloc(n->heap, sizeof(*d));
    char name[24];

    snprintf(name, sizeof(name), "disk-%d", index);
    d->node = n;
    d->index = index;
    list_init(&d->long_shards);
    d->config = n->config;
    d->loop = loop_start(n->io, LOOP_DISK, name);
    log_storage_add_loop(s->storage, d);
    d->partitions = partitions_new(d);
    d->coordinators = coordinators_new(d);
    return d;
}

struct net_loop *net_loop_start(struct server *s, int index)
{
    struct node *n = &s->node;
    struct net_loop *l = heap_alloc(n->heap, sizeof(*l));
    int slots = (int)config_int(n->config, C_max_incremental_fetch_session_cache_slots);
    int started = (int)config_int(n->config, C_num_network_threads);
    int loops = client_loops(n) > started ? client_loops(n) : started;
    uint64_t seed;

    io_random(n->io, &seed, sizeof(seed));
    if (index < FIRST_CLIENT_LOOP)
        snprintf(l->name, sizeof(l->name), "net-%s", index == CLUSTER_LOOP ? "cluster" : "acceptor");
    else
        snprintf(l->name, sizeof(l->name), "net-%d", index - FIRST_CLIENT_LOOP);
    l->node = n;
    l->index = index;
    l->config = n->config;
    l->controller = leader_apis_current(n->leader_apis);
    list_init(&l->broker_connections);
    l->loop = loop_start(n->io, LOOP_NET, l->name);
    l->names = (struct host_lookups){.io = n->io, .net = l->loop};
    l->codecs = codec_cache_new(n->heap);
    l->sessions = fetch_sessions_new(n->heap, seed, (slots + loops - 1) / loops,
                                     FETCH_CLIENTS_BYTES / (size_t)loops, FETCH_EVICTION_MS);
    l->rules = heap_alloc(n->heap, sizeof(*l->rules));
    topic_rules_init(l->rules, n->heap, seed);
    l->producer_ids = producer_ids_new(l);
    l->transaction_checks = transaction_checks_new(l);
    l->net = net_new(n->net_shared, l);
    return l;
}

void loops_free(struct server *s)
{
    struct node *n = &s->node;

    for (int i = 0; i < n->n_net; i++) {
        struct net_loop *l = n->net[i];
        net_free(l->net);
        host_lookup_stop(&l->names);
        codec_cache_drop(l->codecs);
        fetch_sessions_drop(l->sessions);
        topic_rules_drop(l->rules);
        heap_free(n->heap, l->rules);
        producer_ids_drop(l->producer_ids);
        transaction_checks_drop(l->transaction_checks);
        heap_free(n->heap, l);
    }
    heap_free(n->heap, n->net);
    for (int i = 0; n->disks && i < n->disks->n; i++) {
        coordinators_drop(n->disks->v[i]->coordinators);
        partitions_drop(n->disks->v[i]->partitions);
    }
    if (n->disks) {
        log_storage_drop(s->storage);
        for (int i = 0; i < n->disks->n; i++)
            heap_free(n->heap, n->disks->v[i]);
        heap_drop(n->state_memory.groups);
        heap_drop(n->state_memory.transactions);
    }
    heap_free(n->heap, n->disks);
    unpacker_drop(n->unpacker);
    monitor_drop(s->node.monitor);
    heap_free(n->heap, n->throttles);
    if (n->net_shared)
        net_shared_drop(n->net_shared);
    isr_changes_drop(s->isr_changes);
    heap_free(n->heap, n->lost_brokers);
    directory_reports_drop(s->directory_reports);
    leader_apis_drop(n->leader_apis);
}

static void log_thread_change(struct server *s, const char *name, int wanted, int *last, int running)
{
    if (wanted != *last && wanted != running)
        TRACE(s->node.io, threads_change_deferred, name, wanted, running);
    *last = wanted;
}

void on_configured(void *arg, const struct config *config)
{
    struct server *s = arg;

    if (s->phase != RUNNING)
        return;
    if (s->node.disks)
        log_thread_change(s, "num.io.threads", (int)config_int(config, C_num_io_threads), &s->io_threads,
                          s->node.disks->n);
    log_thread_change(s, "num.network.threads", (int)config_int(config, C_num_network_threads),
                      &s->net_threads, client_loops(&s->node));
}
