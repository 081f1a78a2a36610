/* The requests by which the admin client moves replicas: to other brokers, to other log directories, and with throttles. The
 * responses aren't checked, because any broker may be dead. scenario_replicas.c checks where the replicas are in the end. */
#include "clients_internal.h"
#include "proto/schema/AlterReplicaLogDirs.h"

static const char *any_topic(struct admin *a, int *partition)
{
    struct clients *c = a->link.c;
    const struct client_topic *t = &c->topics[sim_below(c->s, (uint64_t)c->n_topics)];

    *partition = (int)sim_below(c->s, (uint64_t)t->partitions);
    return t->name;
}

/* Moves a random partition to other brokers, with the same number of replicas, or cancels its move. */
static void reassign(struct admin *a)
{
    struct clients *c = a->link.c;
    const int from = (int)sim_below(c->s, (uint64_t)c->brokers);
    int partition;
    const char *topic = any_topic(a, &partition);
    const int n = sim_below(c->s, 4) ? c->replicas : 0;
    int32_t brokers[SIM_NODES_MAX];

    for (int i = 0; i < n; i++)
        brokers[i] = 1 + (from + i) % c->brokers;
    (void)wire_send(&a->link.wire, &a->ask, -1,
                    WIRE_BUILD(&a->ask, AlterPartitionReassignments, .topic = topic, .partition = partition,
                               .brokers = {brokers, n}));
}

/* Moves a replica to another log directory on the broker that this client is connected to. */
static void move_directory(struct admin *a)
{
    const char *path = sim_below(a->link.c->s, 2) ? "/data/0" : "/data/1";
    struct AlterReplicaLogDirsRequest *in = wire_in(&a->ask, API_AlterReplicaLogDirs);
    struct arena *m = &a->ask.arena;
    int partition;

    PROTO_ARRAY_NEW(m, AlterReplicaLogDirsRequest_AlterReplicaLogDir, in->dirs, 1);
    in->dirs.v[0].path = SLICE(path);
    PROTO_ARRAY_NEW(m, AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic, in->dirs.v[0].topics, 1);
    const char *topic = any_topic(a, &partition);
    in->dirs.v[0].topics.v[0].name = SLICE(topic);
    in->dirs.v[0].topics.v[0].partitions.v = arena_alloc(m, sizeof(int32_t));
    in->dirs.v[0].topics.v[0].partitions.v[0] = partition;
    in->dirs.v[0].topics.v[0].partitions.n = 1;
    (void)wire_send(&a->link.wire, &a->ask, -1, in);
}

static void throttle(struct admin *a)
{
    const char *value = sim_below(a->link.c->s, 2) ? "*" : "";
    const char *name = sim_below(a->link.c->s, 2) ? "leader.replication.throttled.replicas"
                                                  : "follower.replication.throttled.replicas";
    int partition;
    const char *topic = any_topic(a, &partition);

    (void)wire_send(&a->link.wire, &a->ask, -1,
                    WIRE_BUILD(&a->ask, IncrementalAlterConfigs, .type = CONFIG_TOPIC, .resource = topic,
                               .name = name, .value = value));
}

void admin_move(struct admin *a)
{
    switch (sim_below(a->link.c->s, 5)) {
    case 0:
        throttle(a);
        break;
    case 1:
    case 2:
        move_directory(a);
        break;
    default:
        reassign(a);
    }
}
