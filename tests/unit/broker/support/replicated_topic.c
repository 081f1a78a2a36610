#include "tests/unit/broker/support/replicated_topic.h"
#include "proto/batch.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include <stdio.h>

enum { VALUE = 100 };

struct uuid three_nodes_topic(struct three_nodes *w, int partitions, int n, const char *setting,
                              const char *value)
{
    const struct CreateTopicsResponse *out;
    struct CreateTopicsRequest *in = wire_in(&w->requests[0], API_CreateTopics);
    struct arena *a = &w->requests[0].arena;
    struct CreateTopicsRequest_CreatableTopic *t;

    PROTO_ARRAY_NEW(a, CreateTopicsRequest_CreatableTopic, in->topics, 1);
    t = &in->topics.v[0];
    t->name = SLICE("t");
    t->num_partitions = t->replication_factor = -1;
    PROTO_ARRAY_NEW(a, CreateTopicsRequest_CreatableReplicaAssignment, t->assignments, partitions);
    for (int p = 0; p < partitions; p++) {
        t->assignments.v[p].partition_index = p;
        t->assignments.v[p].broker_ids.v = arena_array(a, int32_t, n);
        t->assignments.v[p].broker_ids.n = n;
        for (int i = 0; i < n; i++)
            t->assignments.v[p].broker_ids.v[i] = i + 1;
    }
    PROTO_ARRAY_NEW(a, CreateTopicsRequest_CreatableTopicConfig, t->configs, 1);
    t->configs.v[0].name = SLICE(setting);
    t->configs.v[0].value = SLICE(value);
    out = three_nodes_request(w, 0, in);
    CHECK_EQ(out->topics.v[0].error_code, 0);
    return out->topics.v[0].topic_id;
}

void three_nodes_set(struct three_nodes *w, const char *name, const char *value)
{
    struct IncrementalAlterConfigsRequest *in = wire_in(&w->requests[0], API_IncrementalAlterConfigs);
    struct arena *a = &w->requests[0].arena;
    const struct IncrementalAlterConfigsResponse *out;

    PROTO_ARRAY_NEW(a, IncrementalAlterConfigsRequest_AlterConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = CONFIG_TOPIC;
    in->resources.v[0].resource_name = SLICE("t");
    PROTO_ARRAY_NEW(a, IncrementalAlterConfigsRequest_AlterableConfig, in->resources.v[0].configs, 1);
    in->resources.v[0].configs.v[0].name = SLICE(name);
    in->resources.v[0].configs.v[0].value = SLICE(value);
    out = three_nodes_request(w, 0, in);
    CHECK_EQ(out->responses.v[0].error_code, 0);
}

struct ProduceRequest *three_nodes_produce_in(struct three_nodes *w, int i, struct uuid topic,
                                              int32_t partition, int16_t acks, int n)
{
    struct ProduceRequest *in = wire_in(&w->requests[i], API_Produce);
    struct arena *a = &w->requests[i].arena;
    struct batch_record *records = arena_array(a, struct batch_record, n);
    uint8_t *value = arena_alloc(a, VALUE);
    struct batch_spec spec;
    struct bytes batch;

    memset(value, 'v', VALUE);
    for (int k = 0; k < n; k++)
        records[k] = (struct batch_record){.key = SLICE("k"), .value = slice_of(value, VALUE)};
    batch_spec_init(&spec);
    spec.v = records;
    spec.n = n;
    bytes_init(&batch, io_heap(w->client));
    batch_build(NULL, &spec, &batch);
    in->acks = acks;
    PROTO_ARRAY_NEW(a, ProduceRequest_TopicProduceData, in->topic_data, 1);
    in->topic_data.v[0].topic_id = topic;
    PROTO_ARRAY_NEW(a, ProduceRequest_PartitionProduceData, in->topic_data.v[0].partition_data, 1);
    in->topic_data.v[0].partition_data.v[0].index = partition;
    in->topic_data.v[0].partition_data.v[0].records = arena_copy(a, bytes_slice(&batch));
    bytes_drop(&batch);
    return in;
}

void three_nodes_produce(struct three_nodes *w, int i, struct uuid topic, int32_t partition, int n)
{
    const struct ProduceResponse *out =
        three_nodes_request(w, i, three_nodes_produce_in(w, i, topic, partition, 1, n));

    CHECK_EQ(out->responses.v[0].partition_responses.v[0].error_code, 0);
}

enum err three_nodes_produce_error(const struct three_nodes *w, int i)
{
    const struct ProduceResponse *out = w->requests[i].out;

    CHECK_OK(w->requests[i].err);
    return err_of_wire(out->responses.v[0].partition_responses.v[0].error_code);
}

int16_t three_nodes_delete_records(struct three_nodes *w, int i, int64_t before)
{
    struct DeleteRecordsRequest *in = wire_in(&w->requests[i], API_DeleteRecords);
    struct arena *a = &w->requests[i].arena;
    const struct DeleteRecordsResponse *out;

    in->timeout_ms = 20000;
    PROTO_ARRAY_NEW(a, DeleteRecordsRequest_DeleteRecordsTopic, in->topics, 1);
    in->topics.v[0].name = SLICE("t");
    PROTO_ARRAY_NEW(a, DeleteRecordsRequest_DeleteRecordsPartition, in->topics.v[0].partitions, 1);
    in->topics.v[0].partitions.v[0].offset = before;
    out = three_nodes_request(w, i, in);
    return out->topics.v[0].partitions.v[0].error_code;
}

int16_t three_nodes_reassign(struct three_nodes *w, int32_t partition, struct ids brokers)
{
    struct AlterPartitionReassignmentsRequest *in = wire_in(&w->requests[0], API_AlterPartitionReassignments);
    struct arena *a = &w->requests[0].arena;
    const struct AlterPartitionReassignmentsResponse *out;
    struct AlterPartitionReassignmentsRequest_ReassignablePartition *p;

    PROTO_ARRAY_NEW(a, AlterPartitionReassignmentsRequest_ReassignableTopic, in->topics, 1);
    in->topics.v[0].name = SLICE("t");
    PROTO_ARRAY_NEW(a, AlterPartitionReassignmentsRequest_ReassignablePartition, in->topics.v[0].partitions,
                    1);
    p = &in->topics.v[0].partitions.v[0];
    p->partition_index = partition;
    p->replicas.v = (int32_t *)brokers.v;
    p->replicas.n = brokers.n ? brokers.n : -1;
    out = three_nodes_request(w, 0, in);
    CHECK_EQ(out->error_code, 0);
    return out->responses.v[0].partitions.v[0].error_code;
}

int64_t three_nodes_replica_size(const struct three_nodes *w, int i, int32_t partition)
{
    char path[64];

    snprintf(path, sizeof(path), "/data/0/t-%d/00000000000000000000.log", partition);
    return sim_file_size(w->sim, i + 1, path);
}

struct reassigning {
    const struct three_nodes *w;
    int32_t partition;
};

/* True if no running node shows the partition as being reassigned. */
static bool is_reassigned(void *arg)
{
    const struct reassigning *r = arg;

    for (int i = 0; i < N; i++) {
        const struct control *c = weir_node_control(r->w->v[i]);
        const struct image_topic *t = c ? image_topic_by_name(control_image(c), SLICE("t")) : NULL;
        const struct image_partition *p = t ? image_partition(t, r->partition) : NULL;

        if (p && p->n_adding + p->n_removing > 0)
            return false;
    }
    return true;
}

void three_nodes_wait_reassigned(struct three_nodes *w, int32_t partition)
{
    struct reassigning r = {w, partition};

    CHECK(sim_run(w->sim, is_reassigned, &r, 30000 * NS_PER_MS));
    three_nodes_run(w, 100); /* the loops of the partitions get the new metadata a little later */
}

struct search {
    const char *part;
    char path[200];
};

static void note_match(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct search *s = arg;

    if (strstr(path, s->part))
        (void)snprintf(s->path, sizeof(s->path), "%s", path);
}

void weir_node_remove_files(struct weir_node *node, const char *part)
{
    for (;;) {
        struct search s = {.part = part};

        sim_files(node->s, node->id, "/data/0", note_match, &s);
        if (!s.path[0])
            return;
        CHECK_OK(sim_file_remove(node->s, node->id, s.path));
    }
}

void three_nodes_remove_files(struct three_nodes *w, int i, const char *part)
{
    weir_node_remove_files(w->v[i], part);
}
