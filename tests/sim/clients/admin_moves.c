/* The requests by which the admin client moves replicas: to other brokers, to other log directories, and with throttles. The
 * responses aren't checked, because any broker may be dead. scenario_replicas.c checks where the replicas are in the end. */
#include "clients_internal.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "proto/schema/AlterReplicaLogDirs.h"
#include "proto/schema/IncrementalAlterConfigs.h"

enum { TOPIC = 2 };

static struct slice any_topic(struct admin *a, int *partition)
{
    struct clients *c = a->link.c;
    const struct client_topic *t = &c->topics[sim_below(c->s, (uint64_t)c->n_topics)];

    *partition = (int)sim_below(c->s, (uint64_t)t->partitions);
    return SLICE(t->name);
}

/* Moves a random partition to other brokers, with the same number of replicas, or cancels its move. */
static void reassign(struct admin *a)
{
    struct clients *c = a->link.c;
    struct AlterPartitionReassignmentsRequest *in = wire_in(&a->ask, API_AlterPartitionReassignments);
    struct arena *m = &a->ask.arena;
    struct AlterPartitionReassignmentsRequest_ReassignablePartition *p;
    int partition, from = (int)sim_below(c->s, (uint64_t)c->brokers);

    PROTO_ARRAY_NEW(m, AlterPartitionReassignmentsRequest_ReassignableTopic, in->topics, 1);
    in->topics.v[0].name = any_topic(a, &partition);
    PROTO_ARRAY_NEW(m, AlterPartitionReassignmentsRequest_ReassignablePartition, in->topics.v[0].partitions,
                    1);
    p = &in->topics.v[0].partitions.v[0];
    p->partition_index = partition;
    p->replicas.n = sim_below(c->s, 4) ? c->replicas : -1;
    p->replicas.v = arena_array(m, int32_t, c->replicas);
    for (int i = 0; i < c->replicas; i++)
        p->replicas.v[i] = 1 + (from + i) % c->brokers;
    (void)wire_send(&a->link.wire, &a->ask, -1, in);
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
    in->dirs.v[0].topics.v[0].name = any_topic(a, &partition);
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
    struct IncrementalAlterConfigsRequest *in = wire_in(&a->ask, API_IncrementalAlterConfigs);
    struct arena *m = &a->ask.arena;
    int partition;

    PROTO_ARRAY_NEW(m, IncrementalAlterConfigsRequest_AlterConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = TOPIC;
    in->resources.v[0].resource_name = any_topic(a, &partition);
    PROTO_ARRAY_NEW(m, IncrementalAlterConfigsRequest_AlterableConfig, in->resources.v[0].configs, 1);
    in->resources.v[0].configs.v[0].name = SLICE(name);
    in->resources.v[0].configs.v[0].value = SLICE(value);
    (void)wire_send(&a->link.wire, &a->ask, -1, in);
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
